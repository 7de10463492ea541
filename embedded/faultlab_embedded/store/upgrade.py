"""The formats of the objects' file, and the steps that upgrade it. All other code knows only the latest.

The key `format` of the table `meta` has the number, in every format. A new file has format 0. To change the
tables or the stored objects, append a step to `STEPS`.
"""

import sqlite3
from collections.abc import Callable
from contextlib import closing, suppress
from pathlib import Path


def _create_tables(connection: sqlite3.Connection) -> None:
    connection.execute(
        """create table if not exists objects (
            resource text not null, namespace text not null, name text not null,
            version integer not null, data blob not null,
            primary key (resource, namespace, name)
        ) without rowid"""
    )
    connection.execute(
        "create table if not exists meta (key text primary key, value integer not null) without rowid"
    )
    connection.execute("insert or ignore into meta values ('version', 1)")


STEPS: tuple[Callable[[sqlite3.Connection], None], ...] = (_create_tables,)
"""The step at index N turns format N into N + 1."""


class LaterFormatError(Exception):
    """A later release has written the file."""


def upgrade(connection: sqlite3.Connection) -> None:
    """Brings the file to the latest format in one transaction. Raises LaterFormatError or DatabaseError."""
    steps = STEPS[_read_format(connection) :]
    if not steps:
        return
    with connection:
        connection.execute("begin")
        for step in steps:
            step(connection)
        connection.execute("insert or replace into meta values ('format', ?)", (len(STEPS),))
    connection.execute("pragma wal_checkpoint")  # `check_format` does not read the write-ahead log.


def check_format(path: Path) -> None:
    """Raises LaterFormatError, and writes nothing. A missing or damaged file passes."""
    # With `mode=ro` alone, SQLite would leave the files of its write-ahead log behind.
    uri = f"{path.as_uri()}?mode=ro&immutable=1"
    with suppress(sqlite3.DatabaseError), closing(sqlite3.connect(uri, uri=True)) as connection:
        _read_format(connection)


def _read_format(connection: sqlite3.Connection) -> int:
    if not connection.execute("select 1 from sqlite_master where name = 'meta'").fetchone():
        return 0
    found: int = dict(connection.execute("select key, cast(value as integer) from meta")).get("format", 0)
    if found > len(STEPS):
        raise LaterFormatError(
            f"a later release of Faultlab has stored its objects in format {found}, "
            f"and this one reads up to format {len(STEPS)}"
        )
    return found
