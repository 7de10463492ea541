"""The driver of a service's PostgreSQL."""

import asyncio
import re
from functools import cache
from typing import Any, Final

import psycopg
from psycopg import errors, sql

from faultlab.contract.group import GroupMember
from faultlab.runtime.failpoints import moment

from .commands import (
    LOCK_TIMEOUT_MS,
    LOCKED,
    Finish,
    Install,
    ListPrepared,
    Prepared,
    Transaction,
    TransactionResult,
)

_MAX_CONNECTIONS: Final = 24
_PARAMETER: Final = re.compile(r":(\w+)")
_PREPARED: Final = """
SELECT gid, array(
  SELECT relname::text FROM pg_locks own
  JOIN pg_locks held USING (virtualtransaction) JOIN pg_class ON pg_class.oid = held.relation
  WHERE own.transactionid = transaction AND own.granted AND held.mode = 'RowExclusiveLock' AND relkind = 'r'
  ORDER BY relname)
FROM pg_prepared_xacts ORDER BY prepared"""

Cursor = psycopg.AsyncClientCursor[tuple[Any, ...]]


class Postgres:
    """Runs each command on a connection of its own, so that one that waits for a lock delays no other."""

    def __init__(self, server: GroupMember) -> None:
        self._server = server
        self._idle: list[psycopg.AsyncConnection[tuple[Any, ...]]] = []
        self._slots = asyncio.Semaphore(_MAX_CONNECTIONS)
        self._install: Install | None = None
        self._lacks_tables = False

    async def execute(self, command: Install | Transaction | Finish | ListPrepared) -> Any:
        """Runs a command on an idle or new connection. Any error closes it and all idle connections.

        After a command has found a table missing, the next one first repeats the Install: the server has lost
        its volume.
        """
        if isinstance(command, Install):
            self._install = command
        async with self._slots:
            connection = self._idle.pop() if self._idle else await self._connect()
            try:
                cursor = psycopg.AsyncClientCursor(connection)
                if self._lacks_tables and self._install is not None:
                    await _run(cursor, self._install)
                    self._lacks_tables = False
                result = await _run(cursor, command)
            except BaseException as error:
                self._lacks_tables |= isinstance(error, errors.UndefinedTable)
                # If the server has restarted, the idle connections are dead too.
                await connection.close()
                await self.close()
                raise
            self._idle.append(connection)
            return result

    async def close(self) -> None:
        """Closes the idle connections, but not those that are running a command."""
        while self._idle:
            await self._idle.pop().close()

    async def _connect(self) -> psycopg.AsyncConnection[tuple[Any, ...]]:
        """Opens a connection in autocommit mode as the user `shop`, with lock and network timeouts."""
        return await psycopg.AsyncConnection.connect(
            host=self._server.host,
            port=self._server.client_port,
            user="shop",
            dbname="postgres",
            options=f"-c lock_timeout={LOCK_TIMEOUT_MS}",
            sslmode="disable",
            gssencmode="disable",
            connect_timeout=2,
            tcp_user_timeout=5000,
            autocommit=True,
        )


async def _run(cursor: Cursor, command: Install | Transaction | Finish | ListPrepared) -> Any:
    """Installs the schema, runs a transaction, finishes a prepared one, or lists the prepared ones."""
    match command:
        case Transaction():
            return await _transact(cursor, command)
        case Finish(name, commit):
            verb = sql.SQL("COMMIT PREPARED {}" if commit else "ROLLBACK PREPARED {}")
            try:
                await cursor.execute(verb.format(name))
            except errors.UndefinedObject:
                return False
            return True
        case Install(statements):
            # Even CREATE ... IF NOT EXISTS would wait for the locks of prepared transactions.
            await cursor.execute("BEGIN; SELECT pg_advisory_xact_lock(0)")
            await cursor.execute("SELECT FROM pg_tables WHERE tableowner = current_user")
            await cursor.execute(";".join([*(() if cursor.rowcount else statements), "COMMIT"]))
            return None
    await cursor.execute(_PREPARED)
    return [Prepared(*row) for row in await cursor.fetchall()]


async def _transact(cursor: Cursor, transaction: Transaction) -> TransactionResult:
    """Runs a transaction and commits or prepares it; returns the last statement's rows, or a refusal.

    The refusal is LOCKED, or the `otherwise` of a statement that affected no row. All statements go in one
    round trip, and the commit in a second if it depends on their results.
    """
    commits_at_once = _may_commit_at_once(transaction)
    text, values = _build_query(transaction)
    try:
        # Without BEGIN, the statements of one query are one transaction, which commits after the last.
        await cursor.execute(text if commits_at_once else f"BEGIN;{text}", values)
    except errors.LockNotAvailable, errors.DeadlockDetected:
        if not commits_at_once:
            await cursor.execute("ROLLBACK")
        return TransactionResult(LOCKED)
    for number, statement in enumerate(transaction.statements):
        if number or not commits_at_once:
            cursor.nextset()
        if statement.otherwise and not cursor.rowcount:
            if not commits_at_once:
                await cursor.execute("ROLLBACK")
            return TransactionResult(statement.otherwise)
    rows = await cursor.fetchall() if cursor.description else []
    if transaction.moment:
        moment(transaction.moment)
    if transaction.prepare_as:
        await cursor.execute(sql.SQL("PREPARE TRANSACTION {}").format(transaction.prepare_as))
    elif not commits_at_once:
        await cursor.execute("COMMIT")
    return TransactionResult(None, rows)


def _build_query(transaction: Transaction) -> tuple[str, list[Any]]:
    """Returns all statements as one text, and the values of its parameters in their order."""
    texts: list[str] = []
    values: list[Any] = []
    for statement in transaction.statements:
        text, names = _convert_parameters(statement.text)
        known = {**transaction.values, **statement.values}
        texts.append(text)
        values += (known[name] for name in names)
    return ";".join(texts), values


def _may_commit_at_once(transaction: Transaction) -> bool:
    """Returns whether the transaction can commit in the same round trip as its statements.

    It must have no `prepare_as` and no failpoint, and either a single statement or none that can be refused
    for affecting no row (`otherwise`). A refusal then leaves nothing to roll back, since a refused statement
    changes no row.
    """
    if transaction.prepare_as or transaction.moment:
        return False
    return len(transaction.statements) == 1 or not any(
        statement.otherwise for statement in transaction.statements
    )


@cache
def _convert_parameters(text: str) -> tuple[str, list[str]]:
    """Replaces each `:name` by `%s`, and returns that text and the names in order."""
    return _PARAMETER.sub("%s", text), _PARAMETER.findall(text)
