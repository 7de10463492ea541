"""The files of a world below HOME, and how one tells whether a world is alive.

    .faultlab-home   marks the directory as the lab's
    world.log        the log of the world's process
    world.json       where to reach the world that runs (`WorldInfo`)
    alive            held locked (flock) by the world's supervisor as long as it lives; holds its PID
    temporary        exists if the state is deleted with the world (not persistent, and began empty)
    starting         locked by whoever starts or stops the world, so that two at once take turns
    hold.sock        where holders of a world that is not persistent keep a connection
    kubeconfig       mode 0600
    pki/             certificates and tokens
    state/           the registry's database
    claims/ pods/ logs/   the node's data

A lock cannot be stale: the kernel releases it when its holder dies, however it dies. So `alive` being locked
is the one sign of life, and every other file without it is a leftover.
"""

import json
import os
import shutil
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass
from pathlib import Path

from faultlab_embedded.world.errors import WorldError

with suppress(ImportError):  # Unavailable on Windows, where no world runs but this module is still imported.
    import fcntl

_POLL_S = 0.02
_MARKER = ".faultlab-home"
_STATE = ("kubeconfig", "pki", "state", "claims", "pods", "logs", "world.log.old", "temporary")
"""The names that `purge` deletes. `temporary` comes last, so that an interrupted purge is repeated."""
_WITHOUT_STATE = {"world.log", "alive", "starting", "progress", "manual.html", "lost+found"}
"""The names that an unmarked home may have while it holds no world."""


@dataclass(frozen=True, slots=True)
class WorldInfo:
    """The addresses and process ids of a running world."""

    home: str
    kubeconfig: str
    api_url: str
    """`https://127.0.0.1:PORT`"""
    pages_url: str
    """`http://127.0.0.1:PORT`"""
    pid: int
    """The supervisor's PID: SIGTERM to it ends the world."""
    world_pid: int
    """The host PID of the world's process, which is PID 1 of the pods' namespace."""
    started_at: str
    """RFC 3339, UTC."""
    persist: bool


@dataclass(frozen=True, slots=True)
class WorldHome:
    """The paths and locks in a world's home directory; see the module's docstring."""

    path: Path

    @property
    def log(self) -> Path:
        """The path of the world's log file."""
        return self.path / "world.log"

    @property
    def info(self) -> Path:
        """The path of the JSON file with the running world's URLs and process ids."""
        return self.path / "world.json"

    @property
    def alive(self) -> Path:
        """The path of the file that is locked for as long as the world runs."""
        return self.path / "alive"

    @property
    def starting(self) -> Path:
        """The path of the file that is locked while the world is being started or stopped."""
        return self.path / "starting"

    @property
    def temporary(self) -> Path:
        """The path of the file that exists if the state is to be deleted with the world."""
        return self.path / "temporary"

    @property
    def hold_socket(self) -> Path:
        """The path of the Unix socket to which clients connect to keep the world alive."""
        return self.path / "hold.sock"

    @property
    def kubeconfig(self) -> Path:
        return self.path / "kubeconfig"

    @property
    def pki(self) -> Path:
        """The path of the directory with the API server's certificates and other credentials."""
        return self.path / "pki"

    @property
    def database(self) -> Path:
        """The path of the SQLite file in which the registry stores the objects."""
        return self.path / "state" / "registry.sqlite"

    def make(self) -> None:
        """Creates or adopts the directory, accessible only to its owner.

        Raises WorldError if that fails, or if the directory is in use for something else: its `logs` or
        `state` would be taken for the world's. A home with a database needs no marker.
        """
        marker = self.path / _MARKER
        try:
            self.path.mkdir(parents=True, exist_ok=True)
            foreign = sorted(set(os.listdir(self.path)) - _WITHOUT_STATE)
            if foreign and not marker.exists() and not self.database.exists():
                raise WorldError(
                    f"{self.path} holds files that Faultlab did not create, such as {foreign[0]}: "
                    "set FAULTLAB_HOME to a new or empty directory"
                )
            self.path.chmod(0o700)
            marker.touch()
        except OSError as error:
            raise WorldError(
                f"{self.path} cannot hold a world: {error.strerror}; choose a directory of your own"
            ) from error

    def check_format(self) -> None:
        """Raises WorldError if a later release has used this home. Changes nothing."""
        if not os.path.exists(self.database):
            return
        from faultlab_embedded.store import upgrade  # Most commands need no SQLite.

        try:
            upgrade.check_format(self.database)
        except upgrade.LaterFormatError as error:
            raise WorldError(
                f"the world in {self.path} cannot start: {error}. "
                "Use that release, or set FAULTLAB_HOME to a new or empty directory"
            ) from error

    def is_alive(self) -> bool:
        """Returns whether a world is running or starting in this home."""
        if not self.alive.exists():
            return False
        try:
            fd = os.open(self.alive, os.O_RDONLY | os.O_CLOEXEC)
        except FileNotFoundError:
            return False
        try:
            fcntl.flock(fd, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
        finally:
            os.close(fd)
        return False

    def wait_dead(self, timeout_s: float) -> bool:
        """Waits until the world is gone. Returns False if it is still there after `timeout_s`."""
        deadline = time.monotonic() + timeout_s
        while self.is_alive():
            if time.monotonic() > deadline:
                return False
            time.sleep(_POLL_S)
        return True

    def lock_alive(self) -> int:
        """Takes the supervisor's lock, which claims the home for as long as the returned descriptor is open.

        Raises WorldError if the lock is taken.
        """
        fd = os.open(self.alive, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        try:
            fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as error:
            os.close(fd)
            raise WorldError(f"a world already runs in {self.path}") from error
        os.ftruncate(fd, 0)
        os.pwrite(fd, str(os.getpid()).encode(), 0)
        return fd

    def read_supervisor_pid(self) -> int | None:
        """Returns the process id of the world's supervisor from the file `alive`, or None if the file is
        missing or holds no number. The id is meaningful only while `is_alive`.
        """
        try:
            return int(self.alive.read_text())
        except FileNotFoundError, ValueError:
            return None

    @contextmanager
    def lock_start_stop(self, timeout_s: float) -> Iterator[None]:
        """Creates the home directory if necessary, and holds the lock for starting and stopping.

        Raises WorldError if the lock is not free within `timeout_s`.
        """
        self.make()
        fd = os.open(self.starting, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        try:
            deadline = time.monotonic() + timeout_s
            while True:
                try:
                    fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
                    break
                except BlockingIOError:
                    if time.monotonic() > deadline:
                        raise WorldError(
                            f"somebody else has been starting or stopping the world in {self.path}"
                            f" for {timeout_s:.0f} s; see {self.log}"
                        ) from None
                    time.sleep(_POLL_S)
            yield
        finally:
            os.close(fd)

    def read_info(self) -> WorldInfo | None:
        """Reads the info that a world wrote when it became ready, or None. The world may have died since."""
        try:
            return WorldInfo(**json.loads(self.info.read_text()))
        except FileNotFoundError, ValueError, TypeError:
            return None

    def write_info(self, info: WorldInfo) -> None:
        """Writes the running world's addresses and process ids to world.json, atomically and readable only by
        the owner.
        """
        temporary = self.info.with_suffix(".tmp")
        temporary.write_text(json.dumps(asdict(info), indent=1))
        temporary.chmod(0o600)
        temporary.replace(self.info)

    def tidy(self) -> None:
        """Removes a stopped world's world.json and socket, and all of its state if it was temporary."""
        for file in (self.info, self.hold_socket):
            file.unlink(missing_ok=True)
        if self.temporary.exists():
            self.purge()

    def purge(self) -> None:
        """Removes the state of a world that is gone. Its log and all other files stay."""
        for name in _STATE:
            entry = self.path / name
            if entry.is_dir() and not entry.is_symlink():
                shutil.rmtree(entry, ignore_errors=True)
            else:
                entry.unlink(missing_ok=True)

    def read_log_tail(self, lines: int = 15) -> str:
        """Returns the last lines of the world's log, for error messages; "" if there is no log."""
        try:
            text = self.log.read_bytes()[-8192:].decode(errors="replace")
        except FileNotFoundError:
            return ""
        return "\n".join(text.splitlines()[-lines:])
