"""Decides whether a request of the user's code would have found a file that was left behind.

`file_watch.py` supplies the requests. Here, a *name* is a path as `LeftBehind` has it, below `/`.

A miss makes the run Inconclusive, even if the code catches the error. The load does not see what other
programs and C libraries open. It also overlooks files that are not in the list of those left behind, which
has a limited size and leaves out the user's home folder. So a Locust file needs a folder of its own.
"""

import glob
import os
from collections.abc import Callable, Iterable, Sequence
from fnmatch import fnmatchcase
from itertools import chain
from pathlib import Path, PurePosixPath
from typing import Final, NamedTuple

from faultlab.contract.locustfile.files import MAX_PATH_BYTES
from faultlab.contract.locustfile.left_behind import Access, LeftBehind, Miss, Reason

MAX_INCLUDES: Final = 5
_PRIVATE: Final = frozenset({Reason.CREDENTIAL, Reason.HIDDEN})
"""The reasons of files that libraries look for on their own, and that wildcards match by accident."""
_PROJECT_FILES: Final = frozenset(
    {"pyproject.toml", "setup.py", "setup.cfg", "tox.ini", "pytest.ini", "locust.conf"}
)
"""Configuration files that libraries look for on their own."""


class FileRequest(NamedTuple):
    """What the code asked the file system for."""

    access: Access
    path: str
    """The path as given, so possibly relative. For an import it is the module's path without `.py`."""
    working_directory: str
    by_library: bool = False
    """Whether a library asked, which the user's code had called."""


class MissedFiles:
    """Matches the user's file accesses against the files that were not sent.

    Create it when the load's files are laid out below `root`, and before the user's code runs.
    """

    def __init__(self, left_behind: LeftBehind, root: Path) -> None:
        self._pod_root = str(root)
        self._root = _to_name(left_behind.root)
        self._command_folder = _to_name(left_behind.command_folder)
        self._files = {_to_name(path): reason for path, reason in left_behind.files.items()}
        self._unlisted = {_to_name(path): reason for path, reason in left_behind.folders.items()}
        self._folders = set(chain.from_iterable(map(_list_parents, self._files)))
        self._sent = {self._name_of(str(path)) for path in root.rglob("*") if path.is_file()}
        self._sent_folders = set(chain.from_iterable(map(_list_parents, self._sent)))
        # `..` stops at the pod's `/`, where it may climb on to one of these on the user's machine.
        self._above_pod = [
            folder for folder in _list_parents(self._name_of("/")) if folder.startswith(_to_name("."))
        ]
        absolute = {os.path.expanduser(path): _to_name(name) for path, name in left_behind.absolute.items()}
        self._absolute = {path: name for path, name in absolute.items() if not _exists_or_matches(path)}

    def find_missed(self, request: FileRequest) -> tuple[str, list[str]]:
        """Returns the name that was asked for, and the names of the files that the request missed.

        It must not look at the disk, which would be a further request.
        """
        path = os.path.normpath(os.path.join(request.working_directory, request.path))
        if request.access != "import" and (absolute := self._find_absolute_path(path, request.access)):
            return absolute, [absolute]
        candidates = [self._name_of(path)]
        if not os.path.isabs(request.path):
            # The pod may work in the Locust file's folder, where plain Locust works in the command's.
            elsewhere = os.path.normpath(os.path.join(self._command_folder, request.path))
            if not self._was_sent(candidates[0], request.access):
                candidates.append(elsewhere)
        if not path.startswith(self._pod_root):
            candidates += [folder + path for folder in self._above_pod]
        for name in candidates:
            missed = self._find_missed(request.access, name)
            if request.by_library:
                missed = [missed_name for missed_name in missed if self._is_data(missed_name)]
            if missed:
                return name, missed
        return candidates[0], []

    def filter_still_missed(self, access: Access, requested: str, names: Sequence[str]) -> list[str]:
        """Returns the names without those that the load has since made itself.

        For a glob or a listing, a file also counts as made if the load wrote another with its extension into
        its folder.
        """
        if requested in self._absolute:
            return [] if _exists_or_matches(requested) else list(names)
        if access in ("glob", "list"):
            written = {
                folder: self._collect_written_extensions(folder)
                for folder in set(map(os.path.dirname, names))
            }
            return [
                name
                for name in names
                if _extension(name) not in written[os.path.dirname(name)]
                and not os.path.exists(self._to_pod_path(name))
            ]
        return [] if os.path.exists(self._to_pod_path(requested)) else list(names)

    def build_miss(self, access: Access, requested: str, names: Sequence[str], file: str, line: int) -> Miss:
        """Returns the `Miss` for the judge: the first missed file, why it was not sent, and what to pass to
        `--include`. Paths are as the user would type them.
        """
        if requested in self._absolute:
            typed = self._to_user_path(self._absolute[requested])
            return Miss(access, requested[:MAX_PATH_BYTES], file, line, typed, Reason.ABSOLUTE, 1, (typed,))
        display_path = os.path.basename(requested) if access == "import" else self._to_user_path(requested)
        display_path = display_path[:MAX_PATH_BYTES]
        first = names[0]
        include = tuple(map(self._to_user_path, self._suggest_includes(access, requested, names)))
        return Miss(
            access,
            display_path,
            file,
            line,
            self._to_user_path(first),
            self._get_reason(first),
            len(names),
            include,
        )

    def _find_absolute_path(self, path: str, access: Access) -> str | None:
        """Returns the known absolute path or pattern of the code that matches this request or, except for a
        probe, is a folder above it. Returns None if there is none.
        """
        parts = PurePosixPath(path).parts
        for known in self._absolute:
            if path == known or _matches(parts, PurePosixPath(known).parts):
                return known
        # A test for a file in such a folder may well fail on the user's machine too.
        folders = (folder for folder in _list_parents(path) if folder in self._absolute and access != "probe")
        return next(folders, None)

    def _find_missed(self, access: Access, name: str) -> list[str]:
        """Returns the unsent files that this access to `name` would have found on the user's machine."""
        if access == "import":
            modules = [module for module in (f"{name}/__init__.py", f"{name}.py") if module in self._files]
            return modules[:1] or [file for file in self._list_files_below(name) if file.endswith(".py")]
        if access == "list":
            # A subfolder that is missing altogether is missing from the listing too.
            return self._pick_needed(name, self._list_absent_entries(name, lambda _: True))
        if access == "glob":
            return self._find_missed_by_glob(name)
        if name in self._files:
            return [name]
        if name in self._sent or name in self._sent_folders:
            return []
        if access == "probe" and name in self._folders:
            return self._pick_needed(name, self._list_files_below(name))
        return self._find_unlisted_parent(name)

    def _find_missed_by_glob(self, pattern: str) -> list[str]:
        """Returns the unsent files that match a glob pattern and that the code probably needs."""
        parts = PurePosixPath(pattern).parts
        start = next(folder for folder in _list_parents(pattern) if not _has_wildcard(folder))
        found = [name for name in self._list_files_below(start) if _matches(PurePosixPath(name).parts, parts)]
        if parts[-1] == "*" and os.path.dirname(pattern) == start:
            found = self._list_absent_entries(start, lambda entry: not entry.startswith("."))
        return self._pick_needed(start, found, is_selective=parts[-1].strip("*.") != "")

    def _pick_needed(self, folder: str, names: list[str], *, is_selective: bool = False) -> list[str]:
        """Picks from what a listing or a wildcard would have found the files that the code probably uses.

        `is_selective` says that the request itself has already picked them, as `*.csv` does.
        """
        ordinary = [name for name in names if self._files[name] not in _PRIVATE]
        if folder not in self._sent_folders:
            return ordinary or names or self._find_unlisted_parent(folder)
        if is_selective:
            return ordinary
        # Code that lists its own folder skips the README there, by a test that cannot be seen from here.
        used = {_extension(name) for name in self._sent if os.path.dirname(name) == folder} - {".py"}
        return [
            name
            for name in ordinary
            if self._files[name] is not Reason.UNNAMED
            or _extension(name) in used
            or (not used and _extension(name) != ".py")
        ]

    def _list_absent_entries(self, folder: str, is_listed: Callable[[str], bool]) -> list[str]:
        """Returns the files in this folder, and all those in its subfolders that the pod does not have."""
        absent: list[str] = []
        for name in self._list_files_below(folder):
            entry = PurePosixPath(name).relative_to(folder).parts[0]
            if is_listed(entry) and os.path.join(folder, entry) not in self._sent_folders:
                absent.append(name)
        return absent

    def _list_files_below(self, folder: str) -> list[str]:
        """Returns the unsent files at any depth below a folder, sorted."""
        if folder not in self._folders:
            return []
        prefix = os.path.join(folder, "")
        return sorted(name for name in self._files if name.startswith(prefix))

    def _find_unlisted_parent(self, name: str) -> list[str]:
        """Returns, in a list, the innermost enclosing folder that was too large to list and of which nothing
        was sent.

        Such a folder represents its files.
        """
        around = (name, *_list_parents(name))
        return [folder for folder in around if folder in self._unlisted and folder not in self._sent_folders][
            :1
        ]

    def _was_sent(self, name: str, access: Access) -> bool:
        """Returns whether the file or folder was sent; for a glob, whether any sent file matches."""
        if access == "glob":
            parts = PurePosixPath(name).parts
            return any(_matches(PurePosixPath(sent).parts, parts) for sent in self._sent)
        return name in self._sent or name in self._sent_folders

    def _is_data(self, name: str) -> bool:
        """Returns whether an unsent file may be data: no credential, hidden file or project file."""
        return self._get_reason(name) not in _PRIVATE and os.path.basename(name) not in _PROJECT_FILES

    def _collect_written_extensions(self, folder: str) -> set[str]:
        """Returns the extensions of all files in the folder, or none if the folder was sent with the load.

        If the load has written logs there, the logs that were left behind are only older output.
        """
        if folder in self._sent_folders:
            return set()
        try:
            return set(map(_extension, os.listdir(self._to_pod_path(folder))))
        except OSError:
            return set()

    def _suggest_includes(self, access: Access, requested: str, names: Sequence[str]) -> Iterable[str]:
        """Returns the paths or patterns that the user should pass to `--include`: the names themselves if
        they are few or private, and otherwise a glob or their common folder.
        """
        if len(names) <= MAX_INCLUDES or self._get_reason(names[0]) in _PRIVATE:
            return names[:MAX_INCLUDES]  # A pattern does not send a credential.
        if access == "glob" and _extension(requested):
            return [requested]
        folder = os.path.commonpath(names)
        endings = sorted(set(map(_extension, names)))
        if folder not in self._sent_folders or len(endings) > MAX_INCLUDES or "" in endings:
            return [folder]
        is_flat = all(os.path.dirname(name) == folder for name in names)
        return [os.path.join(folder, f"*{ending}" if is_flat else f"**/*{ending}") for ending in endings]

    def _get_reason(self, name: str) -> Reason:
        """Returns why a file or folder was not sent."""
        return self._files.get(name) or self._unlisted[name]

    def _name_of(self, path_in_pod: str) -> str:
        """Converts a path in the pod to the corresponding path on the user's machine."""
        return os.path.normpath(os.path.join(self._root, os.path.relpath(path_in_pod, self._pod_root)))

    def _to_pod_path(self, name: str) -> str:
        """Converts a path on the user's machine to the corresponding path in the pod."""
        return os.path.normpath(os.path.join(self._pod_root, os.path.relpath(name, self._root)))

    def _to_user_path(self, name: str) -> str:
        """Returns the path as the user would type it, relative to the folder in which the command ran."""
        return os.path.relpath(name, self._command_folder)


def _to_name(path: str) -> str:
    """Converts a path of `LeftBehind` to a name.

    The padding keeps `..` from wrapping a path back into the tree.
    """
    return os.path.normpath("/_" * 8 + f"/{path}")


def _exists_or_matches(path: str) -> bool:
    """Returns whether the path exists or, as a glob pattern, matches anything."""
    return os.path.exists(path) or any(glob.iglob(path, recursive=True))


def _list_parents(name: str) -> list[str]:
    """Returns all folders above a path, the nearest first."""
    return [str(folder) for folder in PurePosixPath(name).parents]


def _extension(name: str) -> str:
    return os.path.splitext(name)[1]


def _has_wildcard(path: str) -> bool:
    return any(sign in path for sign in "*?[")


def _matches(parts: Sequence[str], pattern: Sequence[str]) -> bool:
    """Whether a path matches a glob, both given by their parts."""
    if not pattern or not parts:
        return not pattern and not parts
    if pattern[0] == "**":
        return len(pattern) == 1 or any(_matches(parts[skip:], pattern[1:]) for skip in range(len(parts)))
    return fnmatchcase(parts[0], pattern[0]) and _matches(parts[1:], pattern[1:])
