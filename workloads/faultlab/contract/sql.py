"""The statements that the load sends to PostgreSQL. The course shows them beside a run's results."""

from typing import Final

from .load import Isolation

TABLE: Final = "faultlab_load"

_LEVELS: Final = {
    "readCommitted": "READ COMMITTED",
    "repeatableRead": "REPEATABLE READ",
    "serializable": "SERIALIZABLE",
}
_UPSERT: Final = f"INSERT INTO {TABLE} AS old VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET value ="

WRITES: Final = {
    "SET": f"{_UPSERT} $2",
    "RPUSH": f"{_UPSERT} old.value || $2",
    "CAS": f"UPDATE {TABLE} SET value = $3 WHERE key = $1 AND value = $2",
    "DEL": f"DELETE FROM {TABLE} WHERE key = $1",
    "COMMIT": "COMMIT",
}
"""The statement for each of the workload's commands, whose arguments are its parameters."""


def begin(isolation: Isolation, *, reads_only: bool) -> str:
    """Returns the first statement of a transaction."""
    return f"BEGIN ISOLATION LEVEL {_LEVELS[isolation]}{' READ ONLY' if reads_only else ''}"


def select(keys: int, *, locking: bool) -> str:
    """Returns a statement that reads this many keys, given as parameters.

    Its first column says whether the server is a replica.
    """
    lock = " FOR UPDATE" if locking else ""
    values = (f"(SELECT value FROM {TABLE} WHERE key = ${n + 1}{lock})" for n in range(keys))
    return f"SELECT pg_is_in_recovery(), {', '.join(values)}"
