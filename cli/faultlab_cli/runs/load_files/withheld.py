"""Decides whether a file may leave the machine, whichever way it was found.

What is sent can be read by whoever may read the Scenario, and stays in the run's files.
"""

import os
import subprocess
from enum import Enum, auto
from pathlib import Path
from typing import Final

from faultlab.contract.locustfile.left_behind import Reason
from faultlab.masking.credentials import (
    contains_credential,
    contains_login,
    has_credential_name,
    has_suspicious_name,
)

_GIT_TIMEOUT_S: Final = 60
_CACHES: Final = frozenset({".git", "__pycache__", "node_modules", "site-packages"})
_ENVIRONMENT_MARKS: Final = ("pyvenv.cfg", "conda-meta")
UNLISTED_REASONS: Final = (Reason.ENVIRONMENT, Reason.EARLIER_RUN)
"""A folder that is withheld for such a reason is not even listed."""


class Explicitness(Enum):
    """How explicitly a file was requested. The more explicit, the fewer reasons can withhold it."""

    INCLUDED = auto()
    """The user named this very file with `--include`."""
    NAMED = auto()
    """The code imports it or has its name, or `--include` has its folder or a pattern."""
    BROUGHT = auto()
    """The file was only matched by a pattern or a folder in the code, or named in a data file."""


class SendPolicy:
    """Decides which files may be sent with the Locust file in `folder`."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._ignored: dict[Path, set[Path] | None] = {}

    def find_reason_to_withhold(
        self, path: Path, request: Explicitness, below: Path, content: bytes
    ) -> Reason | None:
        """Returns why the file must not be sent, or None if it may.

        An included file may always be sent, and a named file even if it looks suspect or git ignores it. The
        names of the folder `below` and of its parents are not judged.
        """
        if request is Explicitness.INCLUDED:
            return None
        real = Path(os.path.realpath(path))
        if real != path and not real.is_relative_to(os.path.realpath(below)):
            link = next(ancestor for ancestor in (path, *path.parents) if os.path.islink(ancestor))
            if not real.is_relative_to(link.parent):
                return Reason.LINK
        if not str(path).isprintable():
            return Reason.BAD_NAME
        if reason := find_reason_by_name(path, below):
            return reason
        if real != path and (reason := find_reason_by_name(real, Path(os.path.realpath(below)))):
            return reason
        if contains_credential(path.name, content):
            return Reason.CREDENTIAL
        if request is Explicitness.NAMED:
            return None
        # The folders around the code say nothing about one file.
        own_paths = [*_list_paths_below(path, self._folder), *_list_paths_below(real, self._folder)]
        if any(has_suspicious_name(own_path.name) for own_path in own_paths) or contains_login(content):
            return Reason.SUSPECT
        ignored = self._find_ignored(path)
        if ignored is None:
            return Reason.GIT_FAILED
        return None if ignored.isdisjoint(own_paths) else Reason.IGNORED

    def _find_ignored(self, path: Path) -> set[Path] | None:
        """Returns the paths that git ignores in the file's repository, or an empty set outside a repository.

        Returns None if git fails and a .gitignore may apply to the file.
        """
        repository = next((folder for folder in path.parents if os.path.exists(folder / ".git")), None)
        if repository is None:
            return set()
        if repository not in self._ignored:
            self._ignored[repository] = _list_ignored(repository)
        ignored = self._ignored[repository]
        if ignored is None:
            folders = (folder for folder in path.parents if folder.is_relative_to(repository))
            return None if any(os.path.exists(folder / ".gitignore") for folder in folders) else set()
        return ignored


def find_reason_by_name(path: Path, below: Path) -> Reason | None:
    """Returns why a path is withheld for its name or that of a folder within `below`; None if it is not."""
    for own_path in _list_paths_below(path, below):
        name = own_path.name.lower()
        is_folder = os.path.isdir(own_path)
        is_code = os.path.isfile(own_path / "__init__.py") if is_folder else name.endswith(".py")
        if not is_code and has_credential_name(name):
            return Reason.CREDENTIAL
        if name in _CACHES or (
            is_folder and any(os.path.exists(own_path / mark) for mark in _ENVIRONMENT_MARKS)
        ):
            return Reason.ENVIRONMENT
        if name.startswith("."):
            return Reason.HIDDEN
        if is_folder and all(os.path.isfile(own_path / mark) for mark in ("run.json", "events.ndjson")):
            return Reason.EARLIER_RUN
    return None


def _list_paths_below(path: Path, below: Path) -> list[Path]:
    """Returns the path and its folders, without `below` and the folders above that."""
    paths = []
    while path.parts != below.parts[: len(path.parts)]:
        paths.append(path)
        path = path.parent
    return paths


def _list_ignored(repository: Path) -> set[Path] | None:
    """Returns the files and whole folders that git ignores; None if git is missing or refuses."""
    command = ["git", "ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory"]
    try:
        process = subprocess.run(
            command, cwd=repository, capture_output=True, timeout=_GIT_TIMEOUT_S, check=True
        )
    except OSError, subprocess.SubprocessError:
        return None
    return {repository / name for name in os.fsdecode(process.stdout).split("\0") if name}
