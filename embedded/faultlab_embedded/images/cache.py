"""The user's cache of programs, shared by all worlds.

    PROGRAM/VERSION-SOURCE/   an installation prefix; running containers hold a shared lock on it
    PROGRAM/tags/VERSION      the channel's nearest version to a tag, so that a second use needs no network
    PROGRAM/.faultlab-*/      work in progress; the next writer removes what an interrupted one left
    .faultlab-index/          the channel's package index
    .faultlab-code/HASH/      the files of an image that stands for a folder; locked like a prefix
    .faultlab-packages/HASH/  a virtual environment for such images, or a container's packages; likewise

A prefix appears and disappears by one rename, so readers need no lock. Writers lock PROGRAM/.
"""

import fcntl
import os
import shutil
import tempfile
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from pathlib import Path

from faultlab_embedded.images.build import Build, Progress, Source, no_progress
from faultlab_embedded.images.versions import Version, format_version, parse

_SOURCES: tuple[Source, ...] = ("conda-forge", "go", "maven")
_PARTIAL = ".faultlab-partial-"
CODE = ".faultlab-code"
PACKAGES = ".faultlab-packages"


class Cache:
    """The cache directory, laid out as the module describes. Methods that write raise OSError."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.index = root / ".faultlab-index"

    def list_builds(self, program: str = "*") -> list[Build]:
        """Returns the cached builds of the programs that match a glob pattern, sorted."""
        builds: list[Build] = []
        for source in _SOURCES:
            for prefix in self.root.glob(f"{program}/[0-9]*-{source}"):
                version = parse(prefix.name)
                if prefix.name == f"{format_version(version)}-{source}":
                    builds.append(Build(prefix.parent.name, version, source, prefix))
        return sorted(builds)

    def get_prefix(self, program: str, version: Version, source: Source) -> Path:
        """Returns the directory in which this build is, or would be, installed."""
        return self.root / program / f"{format_version(version)}-{source}"

    def add(
        self,
        program: str,
        version: Version,
        source: Source,
        install: Callable[[Path, Path], None],
        progress: Progress = no_progress,
    ) -> Build:
        """Installs a build with `install`, unless it is already cached, and returns it. See `fill`."""
        final = self.get_prefix(program, version, source)
        self.fill(final, install, progress)
        return Build(program, version, source, final)

    def fill(
        self, final: Path, install: Callable[[Path, Path], None], progress: Progress = no_progress
    ) -> None:
        """Creates the entry `final`, unless it exists or another process creates it first.

        `install(staging, final)` fills `staging`, which is then renamed to `final`. It may leave temporary
        files next to `staging`.
        """
        if final.exists():
            return
        with self._lock_for_writing(final.parent.name, progress) as scratch:
            if not final.exists():
                install(scratch / "prefix", final)
                (scratch / "prefix").rename(final)

    def list_folder_entries(self) -> list[Path]:
        """Returns the code and package directories of all images that were built from folders."""
        entries: list[Path] = []
        for kind in (CODE, PACKAGES):
            entries += self.root.glob(f"{kind}/[0-9a-f]*")
        return sorted(entries)

    def remove(self, entry: Path) -> bool:
        """Deletes a cached program, an image's files or a virtual environment, and returns whether it is
        gone. Leaves it and returns False if a container is using it.
        """
        with (
            self._lock_for_writing(entry.parent.name) as scratch,
            suppress(BlockingIOError, FileNotFoundError),
            _lock_directory(entry, fcntl.LOCK_EX | fcntl.LOCK_NB),
        ):
            entry.rename(scratch / "prefix")
        return not entry.exists()

    def remove_leftovers(self) -> None:
        """Removes the package index and the files of interrupted pulls, except where a running pull holds the
        lock.
        """
        for directory in {partial.parent for partial in self.root.glob(f"*/{_PARTIAL}*")}:
            with suppress(BlockingIOError), _lock_directory(directory, fcntl.LOCK_EX | fcntl.LOCK_NB):
                _remove_partials(directory)
        with (
            suppress(BlockingIOError, FileNotFoundError),
            _lock_directory(self.root, fcntl.LOCK_EX | fcntl.LOCK_NB),
        ):
            shutil.rmtree(self.index)

    def lock_index(self) -> AbstractContextManager[None]:
        """Returns a context manager that protects the package index from being removed."""
        self.root.mkdir(parents=True, exist_ok=True)
        return lock_in_use(self.root)

    def load_tag(self, program: str, requested: Version) -> Version | None:
        """Returns the version that the package channel offered when this version was requested before, or
        None if `store_tag` has recorded none.
        """
        try:
            return parse(self._get_tag_path(program, requested).read_text(errors="replace"))
        except OSError:
            return None

    def store_tag(self, program: str, requested: Version, offered: Version) -> None:
        """Records which version the channel offers for a requested version, for use without a network."""
        file = self._get_tag_path(program, requested)
        file.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.NamedTemporaryFile("w", dir=file.parent, delete=False) as temporary:
            temporary.write(format_version(offered))
        os.replace(temporary.name, file)

    def _get_tag_path(self, program: str, requested: Version) -> Path:
        """Returns the path of the file that records which version is offered for a requested tag."""
        return self.root / program / "tags" / (format_version(requested) or "latest")

    @contextmanager
    def _lock_for_writing(self, program: str, progress: Progress = no_progress) -> Iterator[Path]:
        """Waits for a program directory's write lock, and yields a temporary directory that is removed
        afterwards. Also removes the files of interrupted pulls.
        """
        directory = self.root / program
        directory.mkdir(parents=True, exist_ok=True)
        with ExitStack() as lock:
            try:
                lock.enter_context(_lock_directory(directory, fcntl.LOCK_EX | fcntl.LOCK_NB))
            except BlockingIOError:
                progress(f"waiting for another pull of {program.removeprefix('.faultlab-')}", 0, 0)
                lock.enter_context(_lock_directory(directory, fcntl.LOCK_EX))
            _remove_partials(directory)
            try:
                yield Path(tempfile.mkdtemp(prefix=_PARTIAL, dir=directory))
            finally:
                _remove_partials(directory)


def lock_in_use(directory: Path) -> AbstractContextManager[None]:
    """Returns a context manager that protects a cache directory from pruning.

    Raises OSError if it is gone.
    """
    return _lock_directory(directory, fcntl.LOCK_SH)


def measure_size_bytes(entry: Path) -> int:
    """Returns the total size of everything below a cache entry, without following symbolic links."""
    return sum(file.lstat().st_size for file in entry.rglob("*"))


@contextmanager
def _lock_directory(directory: Path, mode: int) -> Iterator[None]:
    """Holds a `flock` of the given mode on the directory for the duration of the block."""
    fd = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
    try:
        fcntl.flock(fd, mode)
        yield
    finally:
        os.close(fd)


def _remove_partials(directory: Path) -> None:
    """Deletes the directories that unfinished installations left in the directory."""
    for partial in directory.glob(f"{_PARTIAL}*"):
        shutil.rmtree(partial, ignore_errors=True)
