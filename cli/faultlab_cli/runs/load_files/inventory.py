"""Lists the files around a Locust file that are not sent, so that the load can explain a missing file."""

import itertools
import os
from collections import deque
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from faultlab.contract.locustfile.left_behind import MAX_NAMES, MAX_PACKED_BYTES, LeftBehind, Reason
from faultlab_cli.runs.load_files.bundle import Bundle
from faultlab_cli.runs.load_files.folders import find_project_root, is_home_or_above, normalize_path
from faultlab_cli.runs.load_files.search import SearchResult
from faultlab_cli.runs.load_files.withheld import UNLISTED_REASONS, find_reason_by_name

MAX_ENTRIES_PER_FOLDER: Final = 1000
"""A limit, so that one huge folder leaves room for the others."""


def encode_left_behind(bundle: Bundle, found: SearchResult, file: Path, cwd: Path, root: Path) -> str:
    """Returns the text of `locustfile.leftBehind`, or an empty string if nothing was left behind.

    `root` is the folder to which the paths of the sent files are relative.
    """
    entries = [*bundle.withheld.items(), *_list_unsent(bundle, found, file, cwd).items()]
    entries = [(path, reason) for path, reason in entries if str(path).isprintable()][:MAX_NAMES]
    # A path that climbs and then descends can be followed only if the folders along it have names.
    climbing_paths = [
        path for path in found.far.climbing_paths if not file.is_relative_to(normalize_path(path))
    ]
    passed_folders: list[Path] = []
    for climbing_path in climbing_paths:
        passed_folders += [normalize_path(prefix) for prefix in climbing_path.parents if prefix.name == ".."]
    base = Path(os.path.commonpath([root, cwd, *passed_folders, *(path.parent for path, _ in entries)]))
    absolute = {
        text: os.fsencode(os.path.relpath(path, base)).decode(errors="replace")
        for text, path in found.far.absolute.items()
        if not bundle.is_excluded(path)
    }
    # Halve the list until it fits the size limit.
    while entries or absolute:
        files: dict[str, Reason] = {}
        folders: dict[str, Reason] = {}
        for path, reason in entries:
            (folders if os.path.isdir(path) else files)[str(path.relative_to(base))] = reason
        root_name, cwd_name = (
            os.fsencode(folder.relative_to(base)).decode(errors="replace") for folder in (root, cwd)
        )
        text = LeftBehind(root_name, cwd_name, files, folders, absolute).packed()
        if len(text) <= MAX_PACKED_BYTES:
            return text
        if not entries:
            break
        del entries[len(entries) // 2 :]
    return ""


def _list_unsent(bundle: Bundle, found: SearchResult, file: Path, cwd: Path) -> dict[Path, Reason]:
    """Returns the files that are not sent, nearest first, and the folders whose files are not all listed.

    A folder that the code's paths only pass through is listed without its subfolders.
    """
    whole = _choose_folders_to_list_whole(bundle, found, file, cwd)
    flat = [
        folder
        for folder in sorted(found.far.reached)
        if not any(map(folder.is_relative_to, whole)) and _may_list(bundle, folder, file)
    ]
    listing = _Listing(bundle, file, whole, flat)
    listing.run()
    unsent = dict(itertools.islice(listing.folders.items(), MAX_ENTRIES_PER_FOLDER)) | listing.files
    for path, reason in unsent.items():
        if reason is Reason.UNNAMED and not path.is_relative_to(found.project):
            unsent[path] = Reason.OUTSIDE
    return unsent


def _choose_folders_to_list_whole(bundle: Bundle, found: SearchResult, file: Path, cwd: Path) -> list[Path]:
    """Returns the folders that are listed with their subfolders, the Locust file's own first.

    A home folder is not among them: the names there are private, and have nothing to do with the load.
    """
    folders = [file.parent]
    if file.is_relative_to(cwd):
        folders.append(cwd)
    if project := find_project_root(file.parent):
        folders.append(project)
    folders += sorted(folder for folder in found.far.named if _may_list(bundle, folder, file))
    return [folder for folder in folders if not is_home_or_above(folder)]


class _Listing:
    """Lists, breadth first, the folders `whole` with their subfolders and the folders `flat` without."""

    def __init__(self, bundle: Bundle, file: Path, whole: Sequence[Path], flat: Sequence[Path]) -> None:
        self._bundle = bundle
        self._flat = flat
        self._queue = deque(dict.fromkeys([*whole, *flat]))
        self._seen = set(self._queue)
        self._ancestors: set[Path] = set()
        """The folders above the Locust file or above a listed folder."""
        for path in (file, *self._queue):
            self._ancestors.update(path.parents)
        self.files: dict[Path, Reason] = {}
        """The files that are not sent, with the reason."""
        self.folders: dict[Path, Reason] = {}
        """The folders whose files are not all in `files`, with the reason."""

    def run(self) -> None:
        """Lists the queued folders, including the subfolders queued meanwhile, until none is left."""
        while self._queue:
            self._list(self._queue.popleft())

    def _list(self, folder: Path) -> None:
        """Records the unsent files of one folder, and queues its subfolders.

        If the limits cut the listing short, records the folder itself too.
        """
        is_full = len(self.files) + len(self._seen) > MAX_NAMES
        paths = [] if is_full else _list_entries(folder)
        is_incomplete = is_full or len(paths) > MAX_ENTRIES_PER_FOLDER
        if is_incomplete and not (folder in self._flat and folder in self._ancestors):
            self.folders[folder] = Reason.UNNAMED
        for path in paths[:MAX_ENTRIES_PER_FOLDER]:
            if self._is_accounted_for(path):
                continue
            if os.path.isfile(path):
                self.files[path] = self._bundle.explain_unsent(path)
            elif os.path.isdir(path):
                self._add_subfolder(path, folder)

    def _is_accounted_for(self, path: Path) -> bool:
        """Returns whether a path has already been listed, or is sent, withheld or excluded."""
        bundle = self._bundle
        return (
            path in self._seen
            or path in bundle.contents
            or path in bundle.withheld
            or bundle.is_excluded(path)
        )

    def _add_subfolder(self, path: Path, parent: Path) -> None:
        """Queues a subfolder for listing, or records why the subfolder is left out as a whole."""
        self._seen.add(path)
        if parent in self._flat and path in self._ancestors:
            return
        reason = Reason.LINK if os.path.islink(path) else find_reason_by_name(path, parent)
        if reason is None and parent in self._flat:
            self.folders[path] = Reason.UNNAMED
        elif reason is None:
            self._queue.append(path)
        elif reason not in UNLISTED_REASONS:
            self.folders[path] = reason


def _may_list(bundle: Bundle, folder: Path, file: Path) -> bool:
    """Returns whether a folder that a path of the code leads to may be listed."""
    return not bundle.is_excluded(folder) and find_reason_by_name(folder, file.parent) not in UNLISTED_REASONS


def _list_entries(folder: Path) -> list[Path]:
    """Returns up to `MAX_ENTRIES_PER_FOLDER` + 1 sorted entries of a folder, or none if unreadable."""
    try:
        with os.scandir(folder) as entries:
            return sorted(Path(entry.path) for entry in itertools.islice(entries, MAX_ENTRIES_PER_FOLDER + 1))
    except OSError:
        return []  # The load could not have read it either.
