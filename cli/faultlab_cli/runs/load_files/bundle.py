"""Packs the files that were found and may be sent, within the limits."""

import os
from collections.abc import Iterable, Mapping, Sequence
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Final

from faultlab.contract.locustfile.files import (
    LIMITS,
    MAX_FILES,
    MAX_PATH_BYTES,
    MAX_SENT_BYTES,
    MAX_UNPACKED_BYTES,
    Files,
    count_sent_bytes,
    pack,
)
from faultlab.contract.locustfile.left_behind import Reason
from faultlab.text import format_count
from faultlab_cli.errors import CliError
from faultlab_cli.runs.load_files.folders import (
    TooManyEntries,
    find_fixed_prefix,
    is_home_or_above,
    is_pattern,
    match_files,
    normalize_path,
)
from faultlab_cli.runs.load_files.search import SearchResult
from faultlab_cli.runs.load_files.withheld import Explicitness, SendPolicy
from faultlab_operator.common.formatting import format_bytes

MAX_PLAIN_TEXT_BYTES: Final = 64 * 1024
"""How much is sent as plain text, which a run's manifest and a comparison of two runs can show."""
MAX_NAMED_FILES: Final = 5
_MAX_CREDENTIAL_BYTES: Final = 32 * 1024


class Bundle:
    """The files that are sent with one Locust file or client. All paths are absolute."""

    def __init__(self, file: Path, cwd: Path, include: Sequence[str], exclude: Sequence[str]) -> None:
        """Raises CliError for an `include` pattern that matches nothing."""
        self._file = file
        self._cwd = cwd
        self._exclude = exclude
        self.contents: dict[Path, bytes] = {}
        self.not_sent: dict[Path, Reason] = {}
        """The files, folders and patterns that were found but are not sent, except those that the user
        excluded.
        """
        self.withheld: dict[Path, Reason] = {}
        """The single files that were found but are not sent, with the reason."""
        self._packed: dict[Path, str] = {}
        self._gate = SendPolicy(file.parent)
        self.included: dict[Path, Path] = {}
        """Maps each included file to the file or folder that the user named.

        Only what is below that can be withheld.
        """
        for pattern in include:
            self._include(pattern)

    def _include(self, pattern: str) -> None:
        """Adds to `included` the file, the folder's files, or the matches that one `--include` names.

        Raises CliError if there are none, or too many.
        """
        path = normalize_path(self._cwd / os.path.expanduser(pattern))
        if os.path.isfile(path):
            self.included[path] = path
            return
        full_pattern = path / "**" if os.path.isdir(path) else path
        prefix = find_fixed_prefix(full_pattern)
        try:
            files = match_files(prefix, full_pattern.relative_to(prefix).parts)
        except TooManyEntries:
            raise CliError(f"--include {pattern} has too many files: a load may have {LIMITS}") from None
        if not files:
            raise CliError(f"--include {pattern}: there is no such file")
        self.included = dict.fromkeys(files, prefix) | self.included

    def is_excluded(self, path: Path) -> bool:
        """Returns whether an `exclude` pattern matches the file or one of its folders, by name or by path.

        The Locust file and the folders above it are never excluded.
        """
        if not self._exclude:
            return False
        for candidate in (path, *path.parents):
            if self._file.is_relative_to(candidate):  # The Locust file and its folders cannot be excluded.
                break
            names = [
                candidate.name,
                str(candidate),
                self.format_path(candidate),
                os.path.relpath(candidate, self._file.parent),
            ]
            for name in names:
                if any(fnmatchcase(name, os.path.normpath(pattern)) for pattern in self._exclude):
                    return True
        return False

    def may_send(self, path: Path, request: Explicitness) -> bool:
        """Reads a file, and returns whether it is neither excluded nor to be withheld."""
        return not self.is_excluded(path) and not self._find_withholding_reason(
            path, request, _read_content(path)
        )

    def explain_unsent(self, path: Path) -> Reason:
        """Returns why a file that the search did not find is not sent. A credential is reported as such."""
        # This is called for thousands of files, so read few: credentials are small, and are not modules.
        is_read = path.suffix != ".py" and _get_file_size(path) <= _MAX_CREDENTIAL_BYTES
        content = _read_content(path) if is_read else b""
        return (
            self._gate.find_reason_to_withhold(path, Explicitness.NAMED, path.parent, content)
            or Reason.UNNAMED
        )

    def _find_withholding_reason(self, path: Path, request: Explicitness, content: bytes) -> Reason | None:
        """Returns why a file must not be sent, or None. The Locust file itself counts as included."""
        below = self.included.get(path, self._file.parent)
        request = Explicitness.INCLUDED if path in (self._file, below) else request
        return self._gate.find_reason_to_withhold(path, request, below, content)

    def fill(self, found: SearchResult) -> None:
        """Adds all files that the code names in full, and then each further group that fits.

        Records why other files are not sent. Raises CliError if the named files alone exceed the limits.
        """
        needed = self._filter_allowed(found.named, Explicitness.NAMED)
        needed += self._filter_allowed(found.matched - found.named, Explicitness.BROUGHT)
        if not self._add_if_fits(needed):
            raise CliError(self._describe_too_large(needed))
        self._add_markers(found.markers)
        self._add_groups(found.likely)
        self._add_groups(found.folders)
        for path in found.outside - self.contents.keys():
            self._withhold(path, Reason.OUTSIDE)
        # These folders are only reported: the load's pod learns from the inventory what they contain.
        far = {path: Reason.OUTSIDE for path in found.far.named if not path.is_relative_to(found.project)}
        # A path such as `/media` is more likely that of a URL.
        far |= {path: Reason.ABSOLUTE for path in found.far.absolute.values() if path.parent != Path("/")}
        sent: set[Path] = set()
        for sent_file in self.contents:
            sent.update((sent_file, *sent_file.parents))
        self.not_sent |= {
            path: reason for path, reason in far.items() if path not in sent and not self.is_excluded(path)
        }

    def _add_markers(self, markers: Iterable[Path]) -> None:
        """Adds an empty file for each marker. A folder can only be sent with a file in it."""
        for marker in sorted(markers):
            path = marker / ".empty" if os.path.isdir(marker) else marker
            if path not in self.contents and not self.is_excluded(marker):
                self.contents[path] = b""
                self._packed[path] = pack(b"")

    def _add_groups(self, candidates: Mapping[Path, list[Path] | None]) -> None:
        """Adds the groups of files that fit, the smallest first, and records the others as not sent.

        A group is sent whole or not at all. None stands for a group with too many files, and a pattern
        directly in a home folder is never sent.
        """
        groups = {
            name: self._filter_allowed(files or (), Explicitness.BROUGHT)
            for name, files in candidates.items()
        }
        for name in sorted(groups, key=lambda name: (sum(map(_get_file_size, groups[name])), name)):
            if is_pattern(name.name) and is_home_or_above(name.parent):
                self.not_sent[name] = Reason.HOME_FOLDER
                self.withheld |= dict.fromkeys(groups[name], Reason.HOME_FOLDER)
            elif candidates[name] is None or not self._add_if_fits(groups[name]):
                self.not_sent[name] = Reason.TOO_LARGE
                self.withheld |= dict.fromkeys(groups[name], Reason.TOO_LARGE)
        self.withheld = {path: reason for path, reason in self.withheld.items() if path not in self.contents}

    def _withhold(self, path: Path, reason: Reason) -> None:
        """Records why a file is not sent, unless the user has excluded the file."""
        if not self.is_excluded(path):
            self.not_sent[path] = self.withheld[path] = reason

    def _filter_allowed(self, paths: Iterable[Path], request: Explicitness) -> list[Path]:
        """Returns the new paths that may be sent, and records the others as withheld.

        Excluded paths are dropped without a record.
        """
        allowed = []
        size = 0
        for path in sorted(set(paths) - self.contents.keys() - self.not_sent.keys()):
            if self.is_excluded(path):
                continue
            # Beyond the limit the group will not be sent, whatever its files contain.
            content = _read_content(path) if size <= MAX_UNPACKED_BYTES else b""
            if reason := self._find_withholding_reason(path, request, content):
                self._withhold(path, reason)
            else:
                allowed.append(path)
                size += _get_file_size(path)
        return allowed

    def _add_if_fits(self, paths: list[Path]) -> bool:
        """Adds all the files, or none if they do not fit.

        Returns whether they fit. An unreadable file is skipped, and recorded as withheld.
        """
        paths = [path for path in paths if path not in self.contents]
        unpacked = sum(map(len, self.contents.values())) + sum(map(_get_file_size, paths))
        if len(self.contents) + len(paths) > MAX_FILES or unpacked > MAX_UNPACKED_BYTES:
            return False
        contents = dict(self.contents)
        packed = dict(self._packed)
        sent = sum(count_sent_bytes(str(path), text) for path, text in packed.items())
        for path in paths:
            try:
                content = path.read_bytes()
            except OSError:
                self._withhold(path, Reason.UNREADABLE)
                continue
            contents[path] = content
            packed[path] = pack(content)
            sent += count_sent_bytes(str(path), packed[path])
            if sent > MAX_SENT_BYTES:
                return False
        self.contents = contents
        self._packed = packed
        return True

    def _describe_too_large(self, paths: list[Path]) -> str:
        """Returns the error message for files that exceed the limits, naming the largest."""
        largest = sorted(paths, key=_get_file_size, reverse=True)[:MAX_NAMED_FILES]
        sizes = [f"{self.format_path(path)} ({format_bytes(_get_file_size(path))})" for path in largest]
        return (
            f"{self.format_path(self._file)} needs {format_count(len(paths), 'file')} of "
            f"{format_bytes(sum(map(_get_file_size, paths)))}, and a load may have {LIMITS}. The largest: "
            f"{', '.join(sizes)}. "
            "Leave files out with --exclude PATTERN, shorten them, or build them into locustfile.image"
        )

    def to_files(self, root: Path, inline: Path | None) -> Files:
        """Returns the contents by their paths within `root`, without the file `inline`.

        The smallest files are kept as plain text, and the rest are packed.
        """
        text = {}
        packed = {}
        sent = sum(count_sent_bytes(str(path), packed_text) for path, packed_text in self._packed.items())
        room = min(MAX_PLAIN_TEXT_BYTES, MAX_SENT_BYTES - sent)
        for path in sorted(
            self.contents.keys() - {inline}, key=lambda path: (len(self.contents[path]), path)
        ):
            name = str(path.relative_to(root))
            plain = _as_text(self.contents[path][: MAX_PLAIN_TEXT_BYTES + 1])
            if len(os.fsencode(name)) > MAX_PATH_BYTES or not name.isprintable():
                raise CliError(f"a load's paths have up to {MAX_PATH_BYTES} bytes of UTF-8: rename {name!r}")
            if plain is not None and count_sent_bytes(name, plain) <= room:
                text[name] = plain
                room -= count_sent_bytes(name, plain)
            else:
                packed[name] = self._packed[path]
        return Files(dict(sorted(text.items())), dict(sorted(packed.items())))

    def format_path(self, path: Path) -> str:
        """Returns the path as the user would type it: relative or absolute, whichever is shorter."""
        return min(os.path.relpath(path, self._cwd), str(path), key=len)


def _read_content(path: Path) -> bytes:
    """Returns the file's content, or empty bytes if it is unreadable or too large to be sent."""
    try:
        return path.read_bytes() if _get_file_size(path) <= MAX_UNPACKED_BYTES else b""
    except OSError:
        return b""


def _get_file_size(path: Path) -> int:
    """Returns a file's size in bytes, or 0 if the size cannot be read."""
    try:
        return path.stat().st_size
    except OSError:
        return 0  # Reading it reports the error.


def _as_text(content: bytes) -> str | None:
    """Returns the content as text if JSON and YAML keep it readable and byte for byte; otherwise None."""
    try:
        text = content.decode()
    except UnicodeDecodeError:
        return None
    return text if text.replace("\n", "").replace("\t", "").isprintable() else None
