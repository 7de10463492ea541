"""Searches the disk within bounds, because the Locust file may lie in a home folder or a huge project."""

import itertools
import os
from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Final

from faultlab_cli.runs.load_files.withheld import find_reason_by_name

MAX_ENTRIES: Final = 20_000
"""How many directory entries may be examined to match one pattern."""
_PROJECT_MARKS: Final = (".git", "pyproject.toml", "setup.py")


class TooManyEntries(Exception):
    """Matching a pattern would examine more than MAX_ENTRIES directory entries."""


def is_home_or_above(folder: Path) -> bool:
    """Returns whether the folder is the home folder or above it, and so has unrelated contents."""
    return Path(os.path.realpath(os.path.expanduser("~"))).is_relative_to(folder)


def find_project_root(folder: Path) -> Path | None:
    """Returns the root of the outermost project around the folder, up to its repository's root; or None."""
    root = None
    for ancestor in (folder, *folder.parents):
        if is_home_or_above(ancestor):
            break
        if any(os.path.exists(ancestor / mark) for mark in _PROJECT_MARKS):
            root = ancestor
        if os.path.exists(ancestor / ".git"):
            break
    return root


def normalize_path(path: str | Path) -> Path:
    """Resolves `..` in an absolute path, without following symbolic links."""
    return Path("/" + os.path.normpath(path).lstrip("/"))


def is_pattern(text: str) -> bool:
    """Returns whether the text contains a glob wildcard: `*`, `?` or `[`."""
    return any(sign in text for sign in "*?[")


def find_fixed_prefix(pattern: Path) -> Path:
    """Returns the deepest folder of the pattern that has no wildcard.

    A real folder's name may contain `[`.
    """
    folders = (parent for parent in pattern.parents if not is_pattern(str(parent)) or os.path.isdir(parent))
    return next(folders, pattern)


def match_files(folder: Path, pattern: Sequence[str]) -> list[Path]:
    """Returns the files below the folder that match the pattern, which is given as path components.

    `**` enters neither symbolic links nor withheld folders. Raises TooManyEntries.
    """
    files = []
    pending = [(folder, tuple(pattern))]
    entry_counter = itertools.count()
    while pending:
        folder, (component, *rest) = pending.pop()
        if component == "**":
            pending.append((folder, tuple(rest or ["*"])))
        for path in _list_entries(folder) if is_pattern(component) else [folder / component]:
            if next(entry_counter) > MAX_ENTRIES:
                raise TooManyEntries
            if component == "**":
                if os.path.isdir(path) and not os.path.islink(path) and not find_reason_by_name(path, folder):
                    pending.append((path, (component, *rest)))
            elif not fnmatchcase(path.name, component):
                continue
            elif rest:
                pending.append((path, tuple(rest)))
            elif os.path.isfile(path):
                files.append(path)
    return sorted(files)


def _list_entries(folder: Path) -> Iterator[Path]:
    """Yields the paths directly inside a folder, or nothing if the folder cannot be read."""
    try:
        with os.scandir(folder) as entries:
            yield from (Path(entry.path) for entry in entries)
    except OSError:
        return  # Not a folder, or not readable: nothing matches there.
