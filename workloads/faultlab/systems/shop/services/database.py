"""A worker's access to its service's database."""

from collections.abc import Sequence
from typing import Any, Final

import msgspec

from faultlab.contract.shop import Order

from ..member import Member
from ..servers.commands import Install, Sql, Transaction, TransactionResult
from .contract import Service

DUPLICATE: Final = "duplicate"
_MESSAGING: Final = (
    "CREATE TABLE inbox (id text PRIMARY KEY, cancelled boolean NOT NULL DEFAULT FALSE)",
    "CREATE SEQUENCE outbox_numbers",
    "CREATE TABLE outbox (number bigint PRIMARY KEY, envelope text, sent boolean NOT NULL DEFAULT FALSE)",
    "CREATE INDEX outbox_unsent ON outbox (number) WHERE NOT sent",
    "CREATE INDEX outbox_sent ON outbox (number) WHERE sent",
)


def once(name: str) -> Sql:
    """Returns a statement that lets its transaction commit at most once for this name."""
    return Sql("INSERT INTO inbox (id) VALUES (:name) ON CONFLICT DO NOTHING", DUPLICATE, {"name": name})


class Database:
    """Creates the service's tables, and offers its books for audits."""

    def __init__(self, member: Member, service: Service) -> None:
        self._member = member
        self.service = service
        self.server = member.group[f"{service.name}-db"][0]
        member.tasks.spawn(member.set_up(self.server, Install((*service.schema, *_MESSAGING))))
        member.register_procedure("books", self._read_books)

    def transaction(self, order: Order, statements: Sequence[Sql]) -> Transaction:
        """Builds a transaction whose parameters are the order's fields, its `price`, and the time as `at`."""
        values = {**msgspec.structs.asdict(order), "price": order.price, "at": self._member.clock()}
        return Transaction(statements, values)

    async def run(self, transaction: Transaction) -> TransactionResult:
        """Runs a transaction once, and returns its rows or its refusal.

        Raises Unavailable if the database does not answer.
        """
        outcome: TransactionResult = await self._member.execute(self.server, transaction)
        return outcome

    async def query(self, statement: Sql, **values: Any) -> Sequence[Sequence[Any]]:
        """Runs a statement with these parameters in a transaction of its own, and returns its rows.

        Raises Unavailable if the database does not answer.
        """
        return (await self.run(Transaction((statement,), values))).rows

    async def _read_books(self, customer: str) -> tuple[Sequence[Sequence[Any]], int]:
        """Returns the service's entries and its total for a customer, for an audit."""
        entries = await self.query(self.service.entries, customer=customer)
        return entries, (await self.query(self.service.total, customer=customer))[0][0]
