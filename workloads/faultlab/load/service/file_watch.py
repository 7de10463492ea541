"""Notes when the user's code accesses a file that lies beside it on the user's machine, and was not sent.

It sees the request and not the error, so it makes no difference whether the code swallows that. Python's
audit events report opens, listings and globs. They do not report `os.stat`, which is wrapped, nor an import
that fails, for which a finder comes last. Other programs and C libraries are not seen.
"""

import os
import sys
import sysconfig
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import lru_cache, wraps
from types import FrameType
from typing import Any, Final, NamedTuple

from faultlab.contract.locustfile.left_behind import Access, LeftBehind, Miss
from faultlab.load.service.errors import UserCode
from faultlab.load.service.missed_files import FileRequest, MissedFiles

MAX_MISSES: Final = 20
_CACHE_SIZE: Final = 4096
_EVENTS: Final = frozenset(
    {"open", "os.listdir", "os.scandir", "glob.glob/2", "pathlib.Path.glob", "pathlib.Path.rglob"}
)
_STANDARD_LIBRARY: Final = (sysconfig.get_path("stdlib"), "<frozen ")
_LISTING_FUNCTIONS: Final = frozenset({"walk", "_walk", "_scandir", "fwalk", "iterdir", "copytree"})
"""The standard library's functions that pass on a whole listing. A glob lists folders too, but then picks."""
_PROBING_FUNCTIONS: Final = frozenset({"resolve", "glob", "rglob"})
"""`Path.resolve` looks at a path only for its links, and a glob is judged by its pattern."""


class _Caller(NamedTuple):
    """The innermost frame of the user's code, and what it had called."""

    file: str
    line: int
    by_library: bool
    functions: set[str]


class FileWatch:
    """Records which unsent files the user's code accesses.

    There is one in a process, since an audit hook cannot be removed. Forked workers inherit it.
    """

    def __init__(self, left_behind: LeftBehind, source: UserCode) -> None:
        self._source = source
        self._files = MissedFiles(left_behind, source.root)
        # A task may make the same request thousands of times in a second.
        self._missed_by = lru_cache(_CACHE_SIZE)(self._files.find_missed)
        self._noted: dict[tuple[Access, str], tuple[list[str], _Caller]] = {}

    def install(self) -> None:
        """Installs the audit hook, the import finder and the wrappers of `os.stat` and `os.access`."""
        sys.addaudithook(self._on_event)
        sys.meta_path.append(self)
        for name in ("stat", "access"):
            real = getattr(os, name)
            watched = self._wrap_probe(real)
            setattr(os, name, watched)
            # shutil and others look a function up in these sets before they pass it such an argument.
            for supporting in (os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks):
                if real in supporting:
                    supporting.add(watched)

    def misses(self) -> tuple[Miss, ...]:
        """Returns what was missed so far, in the order in which the code asked for it."""
        misses: list[Miss] = []
        for (access, requested), (names, caller) in list(self._noted.items()):
            names[:] = self._files.filter_still_missed(access, requested, names)
            if names:
                misses.append(self._files.build_miss(access, requested, names, caller.file, caller.line))
        return tuple(misses)

    def find_spec(self, name: str, path: Sequence[str] | None, _target: object = None) -> None:
        """Records a failed import.

        Python calls the last finder only for a module that it has found nowhere else.
        """
        for folder in sys.path if path is None else path:
            if isinstance(folder, str):
                self._record_access("import", os.path.join(folder, name.rpartition(".")[2]))

    def _wrap_probe(self, probe: Callable[..., Any]) -> Callable[..., Any]:
        """Wraps a function that tests for a path, to record the access if it returns False or raises."""

        @wraps(probe)
        def watched(path: Any, *arguments: Any, **options: Any) -> Any:
            found: Any = False
            try:
                found = probe(path, *arguments, **options)
            finally:
                if found is False:
                    self._record_access("probe", path)
            return found

        return watched

    def _on_event(self, event: str, arguments: tuple[Any, ...]) -> None:
        """Records the file access behind a Python audit event: an open, a glob or a folder's listing."""
        if event not in _EVENTS:
            return
        if event == "open":
            path, _, flags = arguments
            if not flags & os.O_CREAT:
                self._record_access("open", path)
        elif event == "glob.glob/2":
            pattern, is_recursive, root, _ = arguments
            with suppress(TypeError):
                pattern = os.fsdecode(pattern) if is_recursive else os.fsdecode(pattern).replace("**", "*")
                self._record_access("glob", os.path.join(os.fsdecode(root or ""), pattern))
        elif event.startswith("pathlib."):
            folder, pattern = arguments
            self._record_access(
                "glob", f"{folder}/**/{pattern}" if event.endswith("rglob") else f"{folder}/{pattern}"
            )
        else:
            self._record_access("list", arguments[0] or ".")

    def _record_access(self, access: Access, path: Any) -> None:
        """Notes an access by the user's code, once, if it would have found files that were not sent."""
        try:
            request = FileRequest(access, os.fsdecode(path), os.getcwd())
        except TypeError, OSError:
            return  # A file descriptor, or a working directory that is gone. The call itself deals with both.
        requested, names = self._missed_by(request)
        if not names or (access, requested) in self._noted or (caller := self._find_caller(access)) is None:
            return
        if caller.by_library:
            requested, names = self._missed_by(request._replace(by_library=True))
        is_full = sum(bool(missed) for missed, _ in self._noted.values()) >= MAX_MISSES
        if names and not is_full and _shows_need(access, caller):
            self._noted[access, requested] = list(names), caller

    def _find_caller(self, access: Access) -> _Caller | None:
        """Returns the user's frame that caused this access, directly or through a library; None if there is
        none.
        """
        by_library = False
        functions: set[str] = set()
        frame: FrameType | None = sys._getframe()
        while frame is not None:
            file = frame.f_code.co_filename
            if self._source.contains(file):
                file = os.path.relpath(file, self._source.file.parent)
                return _Caller(file, frame.f_lineno, by_library, functions)
            if file.startswith("<frozen importlib") and access != "import":
                return None  # The import system, or a library while it is being imported.
            if file != __file__:
                by_library |= "-packages/" in file or not file.startswith(_STANDARD_LIBRARY)
                functions.add(frame.f_code.co_name)
            frame = frame.f_back
        return None


def _shows_need(access: Access, caller: _Caller) -> bool:
    """Returns whether an access shows that the load needs the files.

    A library's import does not, nor does a probe by `_PROBING_FUNCTIONS` or a listing through anything but
    `_LISTING_FUNCTIONS`.
    """
    if access == "list":
        return caller.functions <= _LISTING_FUNCTIONS
    if access == "import":
        return not caller.by_library  # Libraries try to import what is optional.
    return access != "probe" or caller.functions.isdisjoint(_PROBING_FUNCTIONS)
