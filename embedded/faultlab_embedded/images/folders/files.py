"""The files of an image, as a table of where each comes from. Only `write` changes the disk."""

import glob
import hashlib
import json
import os
import posixpath
import re
import shutil
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

MAX_FILES = 20_000
MAX_BYTES = 256 << 20
"""The limit on an image's total size, since each container gets its own copy of the files."""
_MODIFIED_AT_S = 946_684_800
"""The time of an image's files, in the year 2000. A recent file would count as a container's write."""
_NEVER_COPIED = (".git", "__pycache__")
_RUN_FOLDER = re.compile(r".+-\d{8}-\d{6}")
"""The name of a folder that the lab writes into `results`."""
_WILDCARDS = {"**/": "(?:.*/)?", "**": ".*", "*": "[^/]*", "?": "[^/]"}


class File(NamedTuple):
    source: Path
    digest: str
    executable: bool


Tree = dict[str, File | None]
"""Files by path; None is a directory.

In a subtree, the root's path is "" and the others begin with a slash.
"""


def to_absolute(directory: str, path: str) -> str:
    """Resolves a path of the image; `..` cannot leave its root."""
    return "/" + posixpath.normpath(posixpath.join(directory, path)).lstrip("/")


def read_text(file: Path, errors: str = "strict") -> str:
    r"""Reads a file in UTF-8 or, as PowerShell's `>` writes it, UTF-16, and normalizes line ends to `\n`.

    Raises OSError and ValueError. A search for URLs passes `errors="replace"`, so that it misses no file.
    """
    content = file.read_bytes()
    with suppress(UnicodeDecodeError):
        text = content.decode(json.detect_encoding(content), errors)
        if "\0" not in text:
            return text.replace("\r\n", "\n").replace("\r", "\n")
    raise ValueError(f"{file} is not text in a known encoding: save it as UTF-8")


def get_subtree(tree: Tree, top: str) -> Tree:
    """Returns the entries at and below `top`, with paths relative to it."""
    top = top.rstrip("/")
    return {path[len(top) :]: file for path, file in tree.items() if f"{path}/".startswith(f"{top}/")}


def find_matching(tree: Tree, pattern: str) -> dict[str, Tree]:
    """Returns the subtree at each path that matches an absolute pattern."""
    if pattern == "/":
        return {"": dict(tree)}
    regex = _compile_pattern(pattern)
    return {path: get_subtree(tree, path) for path in tree if regex.fullmatch(path)}


def put(tree: Tree, path: str, file: File | None) -> None:
    """Adds a file, or a directory if `file` is None, and the directories above it."""
    while path != "/":
        tree[path] = file
        path = posixpath.dirname(path)
        file = None


def fingerprint(tree: Tree, start: str = "/") -> list[tuple[str, str, bool]]:
    """Returns a value that is equal for trees with equal contents, relative to the directory `start`."""
    return sorted(
        (posixpath.relpath(path, start), file.digest if file else "", bool(file and file.executable))
        for path, file in tree.items()
    )


def write(tree: Tree, root: Path) -> None:
    """Copies a tree's files to `root`. Raises OSError, also if a file has changed since it was listed."""
    root.mkdir(parents=True)
    for path, file in tree.items():
        target = Path(f"{root}{path}")
        (target.parent if file else target).mkdir(parents=True, exist_ok=True)
        if file:
            shutil.copyfile(file.source, target)
            target.chmod(0o755 if file.executable else 0o644)
            os.utime(target, (_MODIFIED_AT_S, _MODIFIED_AT_S))
            if _hash_file(target) != file.digest:
                raise OSError(f"{file.source} changed while it was being copied")


class BuildContext:
    """The build context: the user's folder as COPY sees it.

    Methods raise OSError, and ValueError beyond MAX_FILES or MAX_BYTES.
    """

    def __init__(self, folder: Path, ignore_file: Path) -> None:
        self._folder = folder.resolve()
        self._sizes: dict[str, int] = {}
        self._bytes = 0
        self._rules: list[tuple[re.Pattern[str], bool]] = []
        self._exceptions: list[str] = []
        self.skipped_links: list[str] = []
        """Symbolic links that were left out, because they lead out of the folder or in a circle."""
        text = read_text(ignore_file) if ignore_file.is_file() else ""
        for line in map(str.strip, text.splitlines()):
            if line and not line.startswith("#"):
                pattern = to_absolute("/", line.removeprefix("!").strip())
                self._rules.append(
                    (re.compile(f"(?:{_compile_pattern(pattern).pattern})(?:/.*)?"), line[0] != "!")
                )
                self._exceptions += [pattern] if line[0] == "!" else []

    def find_matching(self, pattern: str) -> Mapping[str, Tree]:
        """Returns the subtree at each path that matches a pattern relative to the folder."""
        relative = to_absolute("/", pattern).lstrip("/")
        names = glob.glob(relative, root_dir=self._folder, include_hidden=True) if relative else [""]
        found: dict[str, Tree] = {}
        for name in sorted(names):
            tree: Tree = {}
            top = f"/{name}".rstrip("/")
            self._walk(top, tree, ())
            if tree:
                found[top] = get_subtree(tree, top)
        return found

    def _walk(self, path: str, tree: Tree, ancestors: tuple[Path, ...]) -> None:
        """Adds the file or directory at `path` to `tree`, recursively, except what is ignored or not the
        project's own. Links that dangle, loop or leave the folder are listed in `skipped_links` instead.
        """
        ignored = bool(path) and self._is_ignored(path)
        if (ignored and not self._has_exceptions(path)) or posixpath.basename(path) in _NEVER_COPIED:
            return
        source = Path(os.path.realpath(f"{self._folder}{path}"))
        if path and _is_generated(source):
            return
        if not source.is_relative_to(self._folder) or source in ancestors or not source.exists():
            self.skipped_links += [] if ignored else [path.lstrip("/")]
        elif source.is_dir():
            if not ignored:
                self._count(path, 0)
                tree[path] = None
            for name in sorted(os.listdir(source)):
                self._walk(f"{path}/{name}", tree, (*ancestors, source))
        elif source.is_file() and not ignored:
            status = source.stat()
            self._count(path, status.st_size)
            tree[path] = File(source, _hash_file(source), bool(status.st_mode & 0o100))

    def _is_ignored(self, path: str) -> bool:
        """Returns whether .dockerignore excludes the path. The last rule that matches decides."""
        return next((ignores for rule, ignores in reversed(self._rules) if rule.fullmatch(path)), False)

    def _has_exceptions(self, directory: str) -> bool:
        """Returns whether a `!` rule may re-include something below an ignored directory."""
        return any(pattern.startswith(f"{directory}/") or "*" in pattern for pattern in self._exceptions)

    def _count(self, path: str, size: int) -> None:
        """Adds a file to the totals to copy, and raises ValueError above MAX_FILES or MAX_BYTES."""
        self._bytes += size - self._sizes.get(path, 0)
        self._sizes[path] = size
        if len(self._sizes) > MAX_FILES or self._bytes > MAX_BYTES:
            raise ValueError(
                f"more than {MAX_FILES:,} files or {MAX_BYTES >> 20} MiB to copy, reached at {path[1:]}: "
                "list what the service does not need in .dockerignore"
            )


def _is_generated(path: Path) -> bool:
    """Returns whether the path is a virtual environment, or has only results of the lab.

    Results change while a search runs, and each new pod would get another image. Raises OSError.
    """
    if path.name == "results" and path.is_dir() and (names := os.listdir(path)):
        return all(map(_RUN_FOLDER.fullmatch, names))
    if path.parent.name == "results" and _RUN_FOLDER.fullmatch(path.name):
        return True
    return os.path.exists(path / "pyvenv.cfg")


def _compile_pattern(pattern: str) -> re.Pattern[str]:
    """Translates a pattern with Docker's wildcards to a regular expression.

    Raises ValueError if it is invalid.
    """
    translated = ""
    for token in re.findall(r"\*\*/?|\[[^\]\[\\]+\]|\\?.", pattern):
        is_class = token[0] == "[" and len(token) > 1
        translated += token if is_class else _WILDCARDS.get(token) or re.escape(token[-1])
    try:
        return re.compile(translated)
    except re.error as error:
        raise ValueError(f"{pattern!r} is not a valid pattern: {error}") from error


def _hash_file(file: Path) -> str:
    """Returns the SHA-256 of the file's contents in hex."""
    with file.open("rb") as source:
        return hashlib.file_digest(source, "sha256").hexdigest()
