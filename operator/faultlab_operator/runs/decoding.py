"""Decodes the JSON files of a run, which may be damaged, or come from somebody else or another release."""

from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from faultlab.contract.run import RUN_FORMAT
from faultlab.contract.run_files import RUN_FILE, VERDICT_FILE
from faultlab.history.limits import is_too_deep
from faultlab_operator.runs.errors import LaterFormatError

MAX_DEPTH: Final = 128
"""The nesting limit.

A manifest may have 100 levels and a record wraps it. Much more would overflow the stack of any reader.
"""


class _Header(msgspec.Struct):
    """The one field that `run.json` and `verdict.json` have in every format."""

    format: int = 0


def decode_stored[Shape](content: bytes, shape: type[Shape]) -> Shape:
    """Decodes JSON into the type `shape`. Raises msgspec.DecodeError, whatever is wrong with the content."""
    if is_too_deep(content, MAX_DEPTH):
        raise msgspec.DecodeError(f"it is nested deeper than the limit of {MAX_DEPTH} levels")
    try:
        return msgspec.json.decode(content, type=shape)
    except UnicodeDecodeError as error:
        raise msgspec.DecodeError("it is not UTF-8") from error


def read_numbered(path: Path) -> tuple[bytes, int]:
    """Returns the content of `run.json` or `verdict.json`, and the number of its format.

    Raises LaterFormatError, OSError or msgspec.DecodeError.
    """
    content = path.read_bytes()
    number = decode_stored(content, _Header).format
    if number > RUN_FORMAT:
        raise LaterFormatError(
            f"{path} was written by a later release of Faultlab: it has format {number}, and this release "
            f"reads up to format {RUN_FORMAT}. Upgrade Faultlab to open this run"
        )
    return content, number


def refuse_later_format(directory: Path) -> None:
    """Raises LaterFormatError if a later release wrote the run. Call it before you change a run's files."""
    for name in (RUN_FILE, VERDICT_FILE):
        with suppress(OSError, msgspec.DecodeError):
            read_numbered(directory / name)
