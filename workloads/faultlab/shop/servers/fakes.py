"""The simulator's stand-ins for PostgreSQL and RabbitMQ."""

import sqlite3
from collections import deque
from collections.abc import Sequence
from typing import Any, Final

from faultlab.sim.hosted.fakes import Fake

from .commands import (
    LOCKED,
    Acknowledge,
    Declare,
    Delivery,
    Envelope,
    Fetch,
    Finish,
    Install,
    Outcome,
    Prepared,
    Publish,
    Transaction,
)

_SLOW_EVERY: Final = 7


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
        self._installed = False
        self.prepared: dict[str, tuple[Transaction, set[tuple[str, Any]]]] = {}

    def execute(self, caller: str, command: Any) -> Any:
        del caller
        match command:
            case Install(statements):
                return None if self._installed else self._install(statements)
            case Transaction():
                return self._transact(command)
            case Finish(name, commit):
                transaction, _ = self.prepared.pop(name, (None, None))
                if transaction is not None and commit:
                    outcome = self._transact(transaction._replace(prepare_as=None))
                    assert outcome.refusal is None, "its locks kept it valid"
                self.writes += transaction is not None
                return transaction is not None
        return [
            Prepared(name, sorted({table for table, _ in rows})) for name, (_, rows) in self.prepared.items()
        ]

    def _next_number(self, _sequence: str) -> int:
        """Now and then two numbers are swapped, as if the transaction with the lower one committed later."""
        self._drawn += 1
        return self._drawn + {_SLOW_EVERY - 1: 1, 0: -1}.get(self._drawn % _SLOW_EVERY, 0)

    def _install(self, statements: Sequence[str]) -> None:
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
        self._installed = True

    def _transact(self, transaction: Transaction) -> Outcome:
        self._touched, changes = set(), self._db.total_changes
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

    def _run(self, transaction: Transaction) -> Outcome:
        rows: list[Any] = []
        for statement in transaction.statements:
            cursor = self._db.execute(statement.text, {**transaction.values, **statement.values})
            rows = cursor.fetchall()
            if any(self._touched & locked for _, locked in self.prepared.values()):
                return Outcome(LOCKED)
            if statement.otherwise and not rows and cursor.rowcount <= 0:
                return Outcome(statement.otherwise)
        return Outcome(None, rows)


class FakeRabbitMQ(Fake):
    """Queues and logs. An unconfirmed message is stored with the next command, or lost in a crash."""

    def __init__(self) -> None:
        self._subscribers: dict[str, list[str]] = {}
        self._stored: dict[str, deque[Envelope]] = {}
        self._unsynced: list[Envelope] = []
        self._held: dict[str, tuple[str, Delivery]] = {}
        """Each consumer's unacknowledged delivery, with its queue."""
        self._tag = 0

    def execute(self, caller: str, command: Any) -> Any:
        self._sync()
        match command:
            case Declare(subscriptions, _) if not self._stored:
                for name, kinds in subscriptions.items():
                    self._stored[name] = deque()
                    for kind in kinds:
                        self._subscribers.setdefault(kind, []).append(name)
            case Publish(envelopes, confirm):
                self._unsynced += envelopes
                if confirm:
                    self._sync()
            case Fetch(source, None, _):
                return self._take(caller, source)
            case Fetch(source, int(offset), _) if offset < len(self._stored[source]):
                self.writes += 1
                return Delivery(self._stored[source][offset], offset)
            case Acknowledge(tag) if caller in self._held and self._held[caller][1].number == tag:
                del self._held[caller]
        return None

    def restart(self) -> None:
        self._unsynced.clear()
        while self._held:
            source, delivery = self._held.popitem()[1]
            self._stored[source].appendleft(delivery.envelope)

    def _take(self, caller: str, source: str) -> Delivery | None:
        if caller not in self._held and self._stored[source]:
            self._tag += 1
            self._held[caller] = (source, Delivery(self._stored[source].popleft(), self._tag))
        self.writes += caller in self._held
        return self._held[caller][1] if caller in self._held else None

    def _sync(self) -> None:
        for envelope in self._unsynced:
            self.writes += 1
            for name in self._subscribers.get(envelope.kind, ()):
                self._stored[name].append(envelope)
        self._unsynced.clear()
