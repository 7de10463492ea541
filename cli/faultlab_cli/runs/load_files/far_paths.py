"""Resolves the paths in a load's code that are absolute or climb with `..` ("far" paths).

The load's pod cannot know whether such a path exists on the user's machine. It is looked up here, so that the
load can report a file that was not sent.
"""

import os
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from faultlab_cli.runs.load_files.folders import (
    TooManyEntries,
    find_fixed_prefix,
    is_home_or_above,
    is_pattern,
    match_files,
    normalize_path,
)
from faultlab_cli.runs.load_files.mentions import UNKNOWN

MAX_ABSOLUTE_PATHS: Final = 50
_SYSTEM_FOLDERS: Final = ("/dev", "/etc", "/proc", "/run", "/sys", "/usr/bin", "/usr/lib", "/var/run")
"""Code that reads these folders inspects the machine on which it runs, so the pod's own are the right ones.
"""


@dataclass
class FarPaths:
    """Where the code's climbing and absolute paths lead. All paths are absolute."""

    named: set[Path] = field(default_factory=set)
    """The folders that a climbing path or pattern names, except those above the code."""
    reached: set[Path] = field(default_factory=set)
    """The last existing folder along each other climbing path."""
    climbing_paths: set[Path] = field(default_factory=set)
    """The climbing paths themselves, each up to its last folder and with its `..`."""
    absolute: dict[str, Path] = field(default_factory=dict)
    """The absolute paths and patterns that match something here, by their text in the code, which may have
    `~`.
    """


def find_far_paths(texts: Iterable[str], starts: Sequence[Path]) -> FarPaths:
    """Resolves the texts that are climbing or absolute paths.

    `starts` are the folders where relative paths may start. The first is that of the Locust file.
    """
    far = FarPaths()
    for text in texts:
        if text.startswith(UNKNOWN) or not text.replace(UNKNOWN, "").isprintable():
            continue
        pattern = re.sub(f"{UNKNOWN}+", "*", text)
        if ".." in pattern.split("/"):
            for start in starts:
                _note_climb(far, start / pattern, starts[0])
        elif pattern.startswith(("/", "~/")) and len(far.absolute) < MAX_ABSOLUTE_PATHS:
            path = normalize_path(os.path.expanduser(pattern))
            if not _is_system_path(path) and _has_match(path):
                far.absolute[os.path.normpath(pattern)] = path
    return far


def _note_climb(far: FarPaths, climbing_path: Path, code_folder: Path) -> None:
    """Records in `far` the nearest existing folder to which a path with `..` leads, as named or as reached.

    System folders are ignored. For a file or a home folder, only the climbing path is recorded.
    """
    path = normalize_path(climbing_path)
    folder = next(ancestor for ancestor in (path, *path.parents) if os.path.isdir(ancestor))
    if _is_system_path(folder):
        return
    far.climbing_paths.add(
        next(prefix for prefix in (climbing_path, *climbing_path.parents) if normalize_path(prefix) == folder)
    )
    if os.path.isfile(path) or is_home_or_above(folder):
        return
    is_named = folder == path or is_pattern(path.relative_to(folder).parts[0])
    if is_named and not code_folder.is_relative_to(folder):
        far.named.add(folder)
    else:
        far.reached.add(folder)


def _is_system_path(path: Path) -> bool:
    """Returns whether a path is in one of `_SYSTEM_FOLDERS`, or is `/.dockerenv`."""
    return any(map(path.is_relative_to, _SYSTEM_FOLDERS)) or path == Path("/.dockerenv")


def _has_match(path: Path) -> bool:
    """Returns whether a path exists or, as a glob pattern, matches a file.

    The home folder, its parents and overly broad patterns do not count.
    """
    if os.path.exists(path):
        return not is_home_or_above(path)
    folder = find_fixed_prefix(path)
    if not is_pattern(str(path)) or (is_home_or_above(folder) and not path.suffix):
        return False  # Such as the `/*` of a computed URL.
    try:
        return bool(match_files(folder, path.relative_to(folder).parts))
    except TooManyEntries:
        return False
