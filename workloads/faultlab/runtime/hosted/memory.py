"""A member's durable state: one small file, always replaced as a whole."""

from collections.abc import Callable
from pathlib import Path
from typing import Generic, TypeVar

import msgspec

from ..errors import MemberError
from ..files import FileSystem

KeptT = TypeVar("KeptT", bound=msgspec.Struct)

_FILE = "state.json"
_NEXT = "state.json.next"
_LOCK = "lock"


class Damaged(MemberError):
    """The file is there and says nothing that could be believed."""

    exit_code = 65


class Memory(Generic[KeptT]):
    """One member's directory. `uuid` tells its data from any other's, also of the same member."""

    def __init__(
        self,
        files: FileSystem,
        directory: Path,
        first: KeptT,
        new_uuid: str,
        on_durable: Callable[[KeptT], None] = lambda _kept: None,
    ) -> None:
        """Raises OSError, InUse above all, and Damaged. A first start begins with `first` and `new_uuid`,
        which are on disk when this returns. `on_durable` is told of each state from the moment on that it
        cannot be lost any more."""
        self._on_durable = on_durable
        self._files = files
        self._directory = directory
        files.make_directories(directory)
        self._lock = files.lock(directory / _LOCK)
        self.kept = first
        self.uuid = new_uuid
        path = directory / _FILE
        if not files.exists(path):
            self.save(first)
            return
        try:
            self.uuid, self.kept = msgspec.json.decode(files.read(path), type=tuple[str, type(first)])  # type: ignore[misc]
        except msgspec.MsgspecError as error:
            raise Damaged(f"{path} is damaged ({error}): restore it, or remove this member's data") from error

    def save(self, kept: KeptT) -> None:
        """Returns once `kept` is durable; raises OSError, after which nobody knows what is on disk."""
        data = msgspec.json.encode((self.uuid, kept))
        file = self._files.open(self._directory / _NEXT, create=True)
        try:
            file.truncate(0)
            file.write_at(0, data)
            file.sync()
        finally:
            file.close()
        self._files.rename(self._directory / _NEXT, self._directory / _FILE)
        self._files.sync_directory(self._directory)
        self._on_durable(kept)

    def close(self) -> None:
        """Another process may have the directory."""
        self._lock.release()
