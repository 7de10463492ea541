"""The simulator's stand-ins for PostgreSQL and RabbitMQ."""

import sqlite3
from collections import deque
from collections.abc import Sequence
from typing import Any, Final, NamedTuple

from faultlab.sim.hosted.fakes import Fake

from .commands import (
    LOCKED,
    Acknowledge,
    Declare,
    Delivery,
    Diverged,
    Envelope,
    Fetch,
    Finish,
    Install,
    Prepared,
    Publish,
    Transaction,
    TransactionResult,
)

_SWAP_EVERY: Final = 7
_WRITE_BACK_EVERY: Final = 60
"""The number of commands after which the broker's operating system writes its logs to disk."""


class FakePostgres(Fake):
    """Runs the services' own SQL on SQLite, and adds sequences, row locks and prepared transactions.

    A prepared transaction is tried, rolled back, and run again at its commit. Until then its rows are locked,
    and a transaction that needs one of them is refused at once.
    """

    def __init__(self) -> None:
        self._db = sqlite3.connect(":memory:", isolation_level=None)
        self._db.create_function("nextval", 1, self._next_number)
        self._touched: set[tuple[str, Any]] = set()
        self._db.create_function("touch", 2, lambda table, key: self._touched.add((table, key)))
        self._drawn = 0
        self.installed = False
        self.prepared: dict[str, tuple[Transaction, set[tuple[str, Any]]]] = {}

    def execute(self, caller: str, command: Any) -> Any:
        """Installs the schema, runs a transaction, finishes a prepared one, or lists the prepared ones."""
        del caller
        match command:
            case Install(statements):
                return None if self.installed else self._install(statements)
            case Transaction():
                return self._transact(command)
            case Finish(name, commit):
                transaction, _ = self.prepared.pop(name, (None, None))
                if transaction is not None and commit:
                    outcome = self._transact(transaction._replace(prepare_as=None))
                    assert outcome.refusal is None, "its locks kept it valid"
                self.writes += transaction is not None
                return transaction is not None
        listing: list[Prepared] = []
        for prepared_name, (_, rows) in self.prepared.items():
            tables = {table for table, _ in rows}
            listing.append(Prepared(prepared_name, sorted(tables)))
        return listing

    def _next_number(self, _sequence: str) -> int:
        """Returns a sequence's next number.

        Now and then two numbers are swapped, as if the transaction with the lower one committed later.
        """
        self._drawn += 1
        remainder = self._drawn % _SWAP_EVERY
        if remainder == _SWAP_EVERY - 1:
            return self._drawn + 1
        return self._drawn - 1 if remainder == 0 else self._drawn

    def _install(self, statements: Sequence[str]) -> None:
        """Creates the schema, with triggers that report each inserted or updated row."""
        for statement in statements:
            if not statement.startswith("CREATE SEQUENCE"):
                self._db.execute(statement)
        keys = self._db.execute(
            "SELECT t.name, c.name FROM sqlite_master t, pragma_table_info(t.name) c "
            "WHERE t.type = 'table' AND c.pk = 1"
        )
        for table, key in keys.fetchall():
            for change in ("INSERT", "UPDATE"):
                self._db.execute(
                    f"CREATE TRIGGER {table}_{change} AFTER {change} ON {table} "
                    f"BEGIN SELECT touch('{table}', new.{key}); END"
                )
        self.installed = True

    def _transact(self, transaction: Transaction) -> TransactionResult:
        """Runs a transaction and commits it, unless refused. To prepare, only keeps it with its locks."""
        self._touched = set()
        changes = self._db.total_changes
        self._db.execute("BEGIN")
        try:
            outcome = self._run(transaction)
            if outcome.refusal is None and transaction.prepare_as:
                self.prepared[transaction.prepare_as] = (transaction, self._touched)
            elif outcome.refusal is None:
                self._db.execute("COMMIT")
            self.writes += outcome.refusal is None and self._db.total_changes > changes
            return outcome
        finally:
            self._db.rollback()

    def _run(self, transaction: Transaction) -> TransactionResult:
        """Runs the statements and returns the last rows, or a refusal for a locked or missing row."""
        rows: list[Any] = []
        for statement in transaction.statements:
            cursor = self._db.execute(statement.text, {**transaction.values, **statement.values})
            rows = cursor.fetchall()
            if any(self._touched & locked for _, locked in self.prepared.values()):
                return TransactionResult(LOCKED)
            if statement.otherwise and not rows and cursor.rowcount <= 0:
                return TransactionResult(statement.otherwise)
        return TransactionResult(None, rows)


class _Log:
    """A stream. It never syncs: only what the operating system has written back survives a power failure."""

    def __init__(self) -> None:
        self._entries: list[Delivery] = []
        self._on_disk = 0
        self._handled = 0
        """The offset before which some reader has finished every message."""

    def append(self, envelope: Envelope, origin: str) -> None:
        """Adds a message at the next offset. The message is not on disk until `write_back`."""
        self._entries.append(Delivery(envelope, len(self._entries), origin))

    def read(self, fetch: Fetch) -> list[Delivery] | Diverged:
        """Returns the messages from the fetch's offset, or Diverged if the origin before it differs.

        Also records how far the reader has finished.
        """
        offset = fetch.offset or 0
        if fetch.follows is not None and self._get_origin_at(offset - 1) != fetch.follows:
            return Diverged()
        self._handled = max(self._handled, min((offset, *fetch.unfinished)))
        return self._entries[offset : offset + fetch.room]

    @property
    def envelopes(self) -> list[Envelope]:
        """All messages in the log, oldest first."""
        return [delivery.envelope for delivery in self._entries]

    def _get_origin_at(self, offset: int) -> str | None:
        """Returns the origin of the message at an offset, or None if the log has no such offset."""
        return self._entries[offset].origin if 0 <= offset < len(self._entries) else None

    def write_back(self) -> None:
        """Marks all messages as being on disk, so that a power failure keeps them."""
        self._on_disk = len(self._entries)

    def lose_tail(self) -> list[Envelope]:
        """Drops what is not on disk, and returns the lost messages that no reader had got past."""
        unread = self._entries[max(self._on_disk, self._handled) :]
        del self._entries[self._on_disk :]
        self._handled = min(self._handled, self._on_disk)
        return [delivery.envelope for delivery in unread]


class _Unacknowledged(NamedTuple):
    """A message that a queue has delivered, and that is not acknowledged."""

    consumer: str
    queue: str
    delivery: Delivery


class FakeRabbitMQ(Fake):
    """Queues and logs, on a machine whose every crash is a power failure.

    An unconfirmed message is stored with the next command, or lost in a crash. A queue syncs what it stores,
    and a log does not.
    """

    def __init__(self) -> None:
        self._subscribers: dict[str, list[str]] = {}
        self._queues: dict[str, deque[Envelope]] = {}
        self._logs: dict[str, _Log] = {}
        self._arriving: list[tuple[Envelope, str]] = []
        """The published messages that are not stored yet, each with its origin."""
        self._held: dict[int, _Unacknowledged] = {}
        """The unacknowledged messages by tag."""
        self._tag = self._commands = self._restarts = 0
        self.lost: dict[str, list[Envelope]] = {}
        """The messages that each log had stored, and lost before anybody had handled them."""

    def execute(self, caller: str, command: Any) -> Any:
        """Runs a Declare, Publish, Fetch or Acknowledge.

        Only a Fetch has a result. An unconfirmed message is stored only when the next command comes.
        """
        self._store()
        self._commands += 1
        if not self._commands % _WRITE_BACK_EVERY:
            self.write_back()
        match command:
            case Declare() if not self._subscribers:
                self._declare(command)
            case Publish(envelopes, confirm):
                self._arriving += ((envelope, f"{caller}/{self._restarts}") for envelope in envelopes)
                if confirm:
                    self._store()
            case Fetch(source=source, offset=offset):
                found = self._take(caller, command) if offset is None else self._logs[source].read(command)
                self.writes += found != []
                return found
            case Acknowledge(tag):
                self._held.pop(tag, None)
        return None

    def write_back(self) -> None:
        """Marks the messages of all logs as being on disk, as the operating system's write-back would."""
        for log in self._logs.values():
            log.write_back()

    def restart(self) -> None:
        """Loses unstored messages and the logs' unwritten tails, and requeues unacknowledged messages."""
        self._restarts += 1
        self._arriving.clear()
        for name, log in self._logs.items():
            self.lost.setdefault(name, []).extend(log.lose_tail())
        while self._held:
            _, held = self._held.popitem()
            self._queues[held.queue].appendleft(held.delivery.envelope)

    @property
    def subscribers(self) -> list[str]:
        """The names of the queues or logs."""
        return [*self._queues, *self._logs]

    def stored(self, name: str) -> list[Envelope]:
        """Returns all messages of a log, or those that a queue has yet to deliver."""
        return self._logs[name].envelopes if name in self._logs else list(self._queues[name])

    def list_unacknowledged(self, queue: str) -> list[tuple[str, Envelope]]:
        """Returns the messages that a queue has delivered and still keeps, each with its consumer."""
        return [
            (held.consumer, held.delivery.envelope) for held in self._held.values() if held.queue == queue
        ]

    def _declare(self, declare: Declare) -> None:
        """Creates each subscriber's queue, or its log if there is a retention, and binds its kinds."""
        for name, kinds in declare.subscriptions.items():
            if declare.retention_s is None:
                self._queues[name] = deque()
            else:
                self._logs[name] = _Log()
            for kind in kinds:
                self._subscribers.setdefault(kind, []).append(name)

    def _take(self, caller: str, fetch: Fetch) -> list[Delivery]:
        """Hands queued messages to a consumer up to its limit, and returns those it is not yet handling."""
        own = [held.delivery for held in self._held.values() if held.consumer == caller]
        queue = self._queues[fetch.source]
        while queue and len(own) < fetch.limit:
            self._tag += 1
            own.append(Delivery(queue.popleft(), self._tag))
            self._held[self._tag] = _Unacknowledged(caller, fetch.source, own[-1])
        return [delivery for delivery in own if delivery.number not in fetch.unfinished][: fetch.room]

    def _store(self) -> None:
        """Moves the messages that have arrived into the queue or log of each subscriber."""
        for envelope, origin in self._arriving:
            self.writes += 1
            for name in self._subscribers.get(envelope.kind, ()):
                if name in self._logs:
                    self._logs[name].append(envelope, origin)
                else:
                    self._queues[name].append(envelope)
        self._arriving.clear()
