"""Persists objects across restarts: one SQLite file, or nothing.

WAL with synchronous=NORMAL: a write is safe from the death of the process as soon as it returns, and from a
loss of power soon afterwards. Every write also moves the version, in the same transaction, so that
resourceVersions survive a restart.
"""

import contextlib
import sqlite3
from collections.abc import Iterator
from pathlib import Path

import msgspec

from faultlab_embedded.store.errors import InternalError
from faultlab_embedded.store.log import Record
from faultlab_embedded.store.upgrade import LaterFormatError, upgrade


class Database:
    """Stores objects in SQLite, or nowhere if `path` is None. Raises InternalError for an unusable file."""

    def __init__(self, path: Path | None) -> None:
        self._path = path
        self._connection: sqlite3.Connection | None = None
        self.version = 1
        if path is None:
            return
        path.parent.mkdir(parents=True, exist_ok=True)
        try:
            self._connection = sqlite3.connect(path, isolation_level=None)
            self._connection.execute("pragma synchronous=normal")
            upgrade(self._connection)
            self._connection.execute("pragma journal_mode=wal")
            self.version = dict(self._connection.execute("select key, value from meta"))["version"]
        except LaterFormatError as error:
            self.close()
            raise InternalError(f"the objects' file {path} cannot be used: {error}") from error
        except sqlite3.DatabaseError as error:
            self.close()
            raise InternalError(
                f"the objects' file {path} cannot be used ({error}): remove it to start with an empty world"
            ) from error

    def load(self) -> Iterator[Record]:
        """Yields every stored object, in the order of their versions."""
        if self._connection is None:
            return
        rows = self._connection.execute(
            "select resource, namespace, name, version, data from objects order by version"
        )
        for resource, namespace, name, version, data in rows:
            meta = msgspec.json.decode(data)["metadata"]
            yield Record(resource, namespace, name, meta["uid"], version, meta.get("labels") or {}, data)

    def put(self, record: Record) -> None:
        """Stores a record, replacing the object's previous one."""
        row = (record.resource, record.namespace, record.name, record.version, record.raw)
        self._write(record.version, "insert or replace into objects values (?, ?, ?, ?, ?)", row)

    def remove(self, record: Record) -> None:
        """Deletes an object. `record` carries the version of its removal."""
        key = (record.resource, record.namespace, record.name)
        self._write(
            record.version, "delete from objects where resource = ? and namespace = ? and name = ?", key
        )

    def _write(self, version: int, statement: str, values: tuple[object, ...]) -> None:
        """Runs the statement and stores the version in one transaction. Raises InternalError on failure."""
        if self._connection is None:
            return
        try:
            self._connection.execute("begin")
            self._connection.execute(statement, values)
            self._connection.execute("update meta set value = ? where key = 'version'", (version,))
            self._connection.execute("commit")
        except sqlite3.DatabaseError as error:
            with contextlib.suppress(sqlite3.DatabaseError):
                self._connection.execute("rollback")
            raise InternalError(f"the objects' file {self._path} cannot be written: {error}") from error

    def close(self) -> None:
        """Closes the database, which folds the write-ahead log into the file. Idempotent."""
        if self._connection is not None:
            self._connection.close()
            self._connection = None
