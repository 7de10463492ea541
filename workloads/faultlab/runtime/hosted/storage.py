"""A hosted member's data directory.

`state.json` holds the directory's uuid and its durable state, and is replaced as a whole. A system with a
table appends to `table.log` instead: each record holds that state and the changed rows, so that both change
atomically. The first record is a snapshot; when the log has doubled, a new snapshot replaces the file.

A record is a magic number, the payload's length, a CRC-32, and the payload in MessagePack. Each is synced
before the next is written, so only the last can be torn. Recovery drops that one and refuses other damage.
"""

import re
import struct
import zlib
from collections.abc import Mapping
from contextlib import closing
from pathlib import Path
from typing import Any, get_args

import msgspec

from faultlab.contract.member import EXIT_DATA

from ..errors import MemberError
from ..files import FileSystem, replace_file
from .system import HostedSystem

_HEADER = struct.Struct("<4sII")
_MAGIC = b"FLT1"


class DamagedDataError(MemberError):
    """A data file is corrupt."""

    exit_code = EXIT_DATA

    def __init__(self, path: Path, cause: object) -> None:
        super().__init__(f"{path} is damaged ({cause}): restore it, or remove this member's data")


class Storage:
    """Holds the durable `state` and `rows`. `uuid` distinguishes this data from any other of the member."""

    min_log_bytes = 1024 * 1024
    """A shorter log is not compacted."""

    def __init__(self, files: FileSystem, directory: Path, system: HostedSystem, new_uuid: str) -> None:
        """Recovers the directory, or creates it under `new_uuid`. Raises OSError or `DamagedDataError`."""
        self._files = files
        self._system = system
        self._state_file = directory / "state.json"
        self._log = directory / "table.log"
        self._log_bytes = self._snapshot_bytes = 0
        self.uuid = new_uuid
        self.state = system.first
        self.rows: dict[Any, Any] = {}
        files.make_directories(directory)
        self._lock = files.lock(directory / "lock")
        try:
            self._open()
        except OSError, DamagedDataError:
            self.close()
            raise

    def save(self, state: msgspec.Struct | None, changes: Mapping[Any, Any]) -> None:
        """Makes `state` (unless None) and the changed rows durable.

        Appends to the table's log, or writes a snapshot once the log is too long. On OSError the outcome is
        unknown. Raises TypeError for rows in a system without a table.
        """
        if changes and self._system.table is None:
            raise TypeError(f"{self._system.name} uses self.table: declare its type in HostedSystem.table")
        self._apply(state, changes)
        if self._system.table is None:
            self._write_state()
        elif self._log_bytes > max(self.min_log_bytes, 2 * self._snapshot_bytes):
            self._write_snapshot()
        else:
            record = self._encode_record(self._log_bytes, state, changes)
            with closing(self._files.open(self._log)) as file:
                file.write_at(self._log_bytes, record)
                file.sync()
            self._log_bytes += len(record)

    def close(self) -> None:
        """Unlocks the directory."""
        self._lock.release()

    def _open(self) -> None:
        """Loads the state and the table from disk, or creates them, and rewrites the table as a snapshot.

        Raises DamagedDataError if a file is corrupt, or if the table has no state file beside it.
        """
        # A member that has lost its table must not pass for the one that acknowledged the rows.
        lost_table = self._system.table is not None and not self._files.exists(self._log)
        if self._files.exists(self._state_file):
            schema = tuple[str, type(self.state)]  # type: ignore[misc,valid-type]
            try:
                uuid, self.state = msgspec.json.decode(self._files.read(self._state_file), type=schema)
            except (msgspec.MsgspecError, UnicodeError) as error:
                raise DamagedDataError(self._state_file, error) from error
            if lost_table and self.state == self._system.first:
                self._write_state()
            else:
                self.uuid = uuid
        elif self._files.exists(self._log):
            raise DamagedDataError(self._state_file, "it is missing")
        else:
            self._write_state()
        if self._system.table is not None:
            if self._files.exists(self._log):
                self._replay(self._files.read(self._log))
            # Drops a torn tail, and syncs what a killed process wrote but did not sync.
            self._write_snapshot()

    def _replay(self, data: bytes) -> None:
        """Applies the log's records to the state and rows.

        Only a torn last record is tolerated. Any other bad record, or a log without an intact one, raises
        DamagedDataError.
        """
        key, value = get_args(self._system.table)
        schema = tuple[type(self.state) | None, dict[key, value | None]]  # type: ignore[misc,valid-type]
        decode = msgspec.msgpack.Decoder(schema).decode
        offset = 0
        while (payload := self._read_payload(data, offset)) is not None:
            try:
                self._apply(*decode(payload))
            except msgspec.MsgspecError as error:
                raise DamagedDataError(self._log, error) from error
            offset += _HEADER.size + len(payload)
        later_magic_offsets = (match.start() for match in re.compile(_MAGIC).finditer(data, offset))
        # An intact record behind a bad one means damage, not a torn write.
        if offset == 0 or any(self._read_payload(data, start) for start in later_magic_offsets):
            raise DamagedDataError(self._log, f"bad record at byte {offset}")

    def _apply(self, state: msgspec.Struct | None, changes: Mapping[Any, Any]) -> None:
        """Updates the state, if given, and the rows in memory. A value of None deletes its row."""
        if state is not None:
            self.state = state
        for key, value in changes.items():
            if value is None:
                self.rows.pop(key, None)
            else:
                self.rows[key] = value

    def _read_payload(self, data: bytes, offset: int) -> bytes | None:
        """Returns the payload of the record at `offset`, or None if there is no intact one."""
        start = offset + _HEADER.size
        if start > len(data):
            return None
        magic, length, checksum = _HEADER.unpack_from(data, offset)
        payload = data[start : start + length]
        intact = (magic, length, checksum) == (_MAGIC, len(payload), self._compute_checksum(offset, payload))
        return payload if intact else None

    def _encode_record(self, offset: int, state: msgspec.Struct | None, rows: Mapping[Any, Any]) -> bytes:
        """Returns a log record of the state and rows, with a header whose checksum covers `offset`."""
        payload = msgspec.msgpack.encode((state, rows))
        return _HEADER.pack(_MAGIC, len(payload), self._compute_checksum(offset, payload)) + payload

    def _compute_checksum(self, offset: int, payload: bytes) -> int:
        """Returns a CRC-32 that also covers the uuid and the offset, so that a stored value cannot pass for a
        record.
        """
        return zlib.crc32(payload, zlib.crc32(f"{self.uuid}/{offset}".encode()))

    def _write_state(self) -> None:
        """Replaces the state file with the storage's UUID and durable state as JSON."""
        replace_file(self._files, self._state_file, msgspec.json.encode((self.uuid, self.state)))

    def _write_snapshot(self) -> None:
        """Replaces the whole log with one record that holds the current state and all rows."""
        record = self._encode_record(0, self.state, self.rows)
        replace_file(self._files, self._log, record)
        self._log_bytes = self._snapshot_bytes = len(record)
