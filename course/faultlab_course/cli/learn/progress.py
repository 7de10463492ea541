"""Stores the student's progress on their machine, for the terminal and the browser alike.

Each entry is a file `KIND/NAME`. So there is nothing to parse, a damaged file cannot lose other progress, and
two programs need no lock. A lesson, exercise or challenge is done if its file exists, which is empty. The
browser also keeps an exercise's code in `drafts`, and where the student is within a lesson in `places`.
"""

import contextlib
import hashlib
import os
import re
import shutil
import sys
from pathlib import Path
from typing import Annotated, Final, Literal, get_args

import msgspec

from faultlab_cli.errors import CliError
from faultlab_cli.world.lab import get_home, make_home

Kind = Literal["lessons", "exercises", "challenges", "drafts", "places"]
_KINDS_WITH_TEXT: Final = ("drafts", "places")
_REPLACED_DRAFTS: Final = "replaced-drafts"
_NAME: Final = r"\A[a-z0-9][a-z0-9-]{0,63}\Z"


class Entry(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One piece of progress."""

    kind: Kind
    name: Annotated[str, msgspec.Meta(pattern=_NAME)]
    text: str = ""


class Change(Entry, frozen=True):
    """An entry that a browser has written."""

    base: str | None = None
    """The text that this browser last got from here, if any."""


def get_progress_folder() -> Path:
    return get_home() / "progress"


def read_done(kind: Kind) -> set[str]:
    """Returns the names of the entries of a kind, such as the lessons that the student has done."""
    try:
        return {path.name for path in (get_progress_folder() / kind).iterdir() if re.match(_NAME, path.name)}
    except OSError:
        return set()


def mark_done(kind: Kind, name: str) -> None:
    """Records a lesson or exercise as done. If that cannot be saved, only prints a warning."""
    try:
        _write(kind, name, "")
    except (OSError, CliError) as error:
        print(f"faultlab: your progress was not saved: {error}", file=sys.stderr)


def merge(changes: list[Change]) -> list[Entry]:
    """Stores a browser's changes, and returns all entries. Raises OSError or CliError.

    If a change replaces a draft that this browser has never seen, that draft moves to `replaced-drafts`.
    """
    for change in changes:
        if change.kind == "drafts":
            stored = _read(change.kind, change.name)
            if stored and stored not in (change.base, change.text):
                digest = hashlib.sha256(stored.encode()).hexdigest()[:8]
                _write(_REPLACED_DRAFTS, f"{change.name}-{digest}.py", stored)
        _write(change.kind, change.name, change.text if change.kind in _KINDS_WITH_TEXT else "")
    entries = []
    for kind in get_args(Kind):
        entries += [Entry(kind, name, _read(kind, name)) for name in sorted(read_done(kind))]
    return entries


def reset() -> None:
    """Forgets all progress. Raises OSError or CliError."""
    make_home()
    for kind in (*get_args(Kind), _REPLACED_DRAFTS):
        folder = get_progress_folder() / kind
        if folder.is_dir() and not folder.is_symlink():
            shutil.rmtree(folder)
        else:
            folder.unlink(missing_ok=True)


def _read(kind: Kind, name: str) -> str:
    """Returns an entry's text, which is empty if it has none or cannot be read."""
    if kind in _KINDS_WITH_TEXT:
        with contextlib.suppress(OSError):
            return (get_progress_folder() / kind / name).read_bytes().decode(errors="replace")
    return ""


def _write(folder_name: str, name: str, text: str) -> None:
    """Replaces a file at once, so that another server never reads half of it."""
    make_home()
    folder = get_progress_folder() / folder_name
    folder.mkdir(parents=True, exist_ok=True)
    temporary = folder / f".{os.getpid()}"
    temporary.write_bytes(text.encode())
    temporary.replace(folder / name)
