"""Lists the names of the files around a Locust file that are not sent, so that the load can tell a miss."""

import itertools
import os
from collections import deque
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from faultlab.contract.locustfile.left_behind import MOST_NAMES, MOST_PACKED_BYTES, LeftBehind, Reason
from faultlab_cli.runs.load_files.folders import is_general, normal, project_of
from faultlab_cli.runs.load_files.parcel import Parcel
from faultlab_cli.runs.load_files.search import Found
from faultlab_cli.runs.load_files.withheld import OF_NO_LOAD, why_not_by_name

MOST_IN_A_FOLDER: Final = 1000
"""So that one huge folder leaves room for the others."""


def left_behind(parcel: Parcel, found: Found, file: Path, cwd: Path, root: Path) -> str:
    """Returns the text of `locustfile.leftBehind`; empty if nothing was left. `root` is that of the files."""
    entries = [*parcel.withheld.items(), *_around(parcel, found, file, cwd).items()]
    entries = [(path, reason) for path, reason in entries if str(path).isprintable()][:MOST_NAMES]
    # A path that climbs and then descends can be followed only if the folders on its way have names.
    ways = [way for way in found.far.ways if not file.is_relative_to(normal(way))]
    passed = [normal(each) for way in ways for each in way.parents if each.name == ".."]
    base = Path(os.path.commonpath([root, cwd, *passed, *(path.parent for path, _ in entries)]))
    absolute = {
        text: os.fsencode(os.path.relpath(path, base)).decode(errors="replace")
        for text, path in found.far.absolute.items()
        if not parcel.is_excluded(path)
    }
    while entries or absolute:
        files: dict[str, Reason] = {}
        folders: dict[str, Reason] = {}
        for path, reason in entries:
            (folders if os.path.isdir(path) else files)[str(path.relative_to(base))] = reason
        root_name, cwd_name = (
            os.fsencode(each.relative_to(base)).decode(errors="replace") for each in (root, cwd)
        )
        text = LeftBehind(root_name, cwd_name, files, folders, absolute).packed()
        if len(text) <= MOST_PACKED_BYTES:
            return text
        if not entries:
            break
        del entries[len(entries) // 2 :]
    return ""


def _around(parcel: Parcel, found: Found, file: Path, cwd: Path) -> dict[Path, Reason]:
    """Returns the other files, nearest first, and the folders whose files are not all among them.

    Of a further folder that the code's paths only reach, just the entries are listed.
    """
    whole = _folders_to_list_whole(parcel, found, file, cwd)
    flat = [
        each
        for each in sorted(found.far.reached)
        if not any(map(each.is_relative_to, whole)) and _is_listed(parcel, each, file)
    ]
    listing = _Listing(parcel, file, whole, flat)
    listing.run()
    left = dict(itertools.islice(listing.folders.items(), MOST_IN_A_FOLDER)) | listing.files
    for path, reason in left.items():
        if reason is Reason.UNNAMED and not path.is_relative_to(found.project):
            left[path] = Reason.OUTSIDE
    return left


def _folders_to_list_whole(parcel: Parcel, found: Found, file: Path, cwd: Path) -> list[Path]:
    """Returns the folders that are listed with their subfolders, the Locust file's own first.

    A home folder is not among them: the names there are private, and have nothing to do with the load.
    """
    folders = [file.parent]
    if file.is_relative_to(cwd):
        folders.append(cwd)
    if project := project_of(file.parent):
        folders.append(project)
    folders += sorted(each for each in found.far.named if _is_listed(parcel, each, file))
    return [each for each in folders if not is_general(each)]


class _Listing:
    """Lists, breadth first, the folders `whole` with their subfolders and the folders `flat` without."""

    def __init__(self, parcel: Parcel, file: Path, whole: Sequence[Path], flat: Sequence[Path]) -> None:
        self._parcel = parcel
        self._flat = flat
        self._waiting = deque(dict.fromkeys([*whole, *flat]))
        self._seen = set(self._waiting)
        self._ancestors = {folder for each in (file, *self._waiting) for folder in each.parents}
        """The folders above the Locust file or above a listed folder."""
        self.files: dict[Path, Reason] = {}
        """Those that are not sent."""
        self.folders: dict[Path, Reason] = {}
        """Those whose files are not all in `files`."""

    def run(self) -> None:
        while self._waiting:
            self._list(self._waiting.popleft())

    def _list(self, folder: Path) -> None:
        is_full = len(self.files) + len(self._seen) > MOST_NAMES
        paths = [] if is_full else _entries(folder)
        is_incomplete = is_full or len(paths) > MOST_IN_A_FOLDER
        if is_incomplete and not (folder in self._flat and folder in self._ancestors):
            self.folders[folder] = Reason.UNNAMED
        for path in paths[:MOST_IN_A_FOLDER]:
            if self._is_accounted_for(path):
                continue
            if os.path.isfile(path):
                self.files[path] = self._parcel.why_left(path)
            elif os.path.isdir(path):
                self._add_subfolder(path, folder)

    def _is_accounted_for(self, path: Path) -> bool:
        parcel = self._parcel
        return (
            path in self._seen
            or path in parcel.contents
            or path in parcel.withheld
            or parcel.is_excluded(path)
        )

    def _add_subfolder(self, path: Path, parent: Path) -> None:
        self._seen.add(path)
        if parent in self._flat and path in self._ancestors:
            return
        reason = Reason.LINK if os.path.islink(path) else why_not_by_name(path, parent)
        if reason is None and parent in self._flat:
            self.folders[path] = Reason.UNNAMED
        elif reason is None:
            self._waiting.append(path)
        elif reason not in OF_NO_LOAD:
            self.folders[path] = reason


def _is_listed(parcel: Parcel, folder: Path, file: Path) -> bool:
    """Whether a folder that a path of the code leads to may be listed."""
    return not parcel.is_excluded(folder) and why_not_by_name(folder, file.parent) not in OF_NO_LOAD


def _entries(folder: Path) -> list[Path]:
    try:
        with os.scandir(folder) as entries:
            return sorted(Path(entry.path) for entry in itertools.islice(entries, MOST_IN_A_FOLDER + 1))
    except OSError:
        return []  # The load could not have read it either.
