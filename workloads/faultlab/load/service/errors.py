"""Tells the author of a locustfile what went wrong in it, and where."""

import os
import traceback
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from faultlab.contract.users import describe_exception
from faultlab.masking.load import SECRETS

MAX_MESSAGE_LENGTH: Final = 400
"""The most characters of an exception's own message."""
_SEND_ADVICE: Final = "send it with --include or in locustfile.files"


class LocustfileError(Exception):
    """The locustfile cannot run. The message is a sentence for its author."""


@dataclass(frozen=True)
class UserCode:
    """A Locust file, and the folder that has all its modules."""

    file: Path
    root: Path

    def contains(self, file_name: str) -> bool:
        """Returns whether a file is among the user's own."""
        return file_name.startswith(f"{self.root}/")


def explain(error: BaseException, source: UserCode) -> str:
    """Describes the error and its innermost line in the Locust file or in its modules."""
    return describe_exception(type(error).__name__, *locate(error, source), format_error_message(error))


def locate(error: BaseException, source: UserCode) -> tuple[str, int | None]:
    """Returns the error's innermost file and line in the user's code; the Locust file and None if there is
    none.
    """
    frames: list[tuple[str, int | None]] = [
        (frame.f_code.co_filename, line) for frame, line in traceback.walk_tb(error.__traceback__)
    ]
    if isinstance(error, SyntaxError):
        frames.append((error.filename or "", error.lineno))
    for name, line in reversed(frames):
        if source.contains(name):
            return os.path.relpath(name, source.file.parent), line
    return source.file.name, None


def format_error_message(error: BaseException) -> str:
    """Returns the error's own message on one line and masked, with advice if there is some."""
    text = SECRETS.mask(str(error.msg if isinstance(error, SyntaxError) else error))
    message = " ".join(text.split())[:MAX_MESSAGE_LENGTH]
    if isinstance(error, ModuleNotFoundError):
        message += f"; name its package in locustfile.requirements or, if the module is yours, {_SEND_ADVICE}"
    elif isinstance(error, FileNotFoundError):
        message += f"; if the load reads this file, {_SEND_ADVICE}"
    return message
