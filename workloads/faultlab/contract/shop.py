"""What the members, the load and the judge of an OrderProcessing share: goods, orders, settings and books."""

from typing import Annotated, Final, Literal

import msgspec

PRICES: Final = {
    "book": 12,
    "candle": 5,
    "chair": 60,
    "clock": 30,
    "kettle": 25,
    "lamp": 40,
    "mug": 8,
    "piano": 300,
    "rug": 55,
    "vase": 18,
}
"""The price of one unit of each item, in dollars."""
SOLD_OUT: Final = "vase"
CARD_LIMIT: Final = 200
"""Payments declines a higher price, and so every piano."""
MAX_UNITS: Final = 9
MAX_CONCURRENCY: Final = 16
"""The most messages that a worker handles at once. Each takes one of its connections to the database."""

PROGRESS: Final = {
    "pending": 1,
    "reserved": 2,
    "charged": 3,
    "confirmed": 4,
    "rejected": 4,
    "cancelling": 5,
    "cancelled": 6,
}
"""The states of an order. It only moves to a state with a higher number."""
FINAL: Final = frozenset({"confirmed", "rejected", "cancelled"})

SERVICES: Final = ("orders", "inventory", "payments", "shipping")
"""The roles that have a database each, which has the role `SERVICE-db`."""
UNDONE_BY: Final = {"reserved": "released", "charged": "refunded", "shipped": "recalled"}
"""The effects that the ledgers record, each with the one that compensates it."""

Rule = Literal[
    "forgetDecision",
    "abortInDoubt",
    "forgetSagas",
    "forgetCancel",
    "relayAboveLast",
    "mailOnReplay",
    "skipUnfinished",
]
LOCKED: Final = "LOCKED"
"""The error code of an order that gave up waiting for a row lock."""


def strip_load_prefix(name: str) -> str:
    """Returns the name of an order or a customer without the prefix of its load."""
    return name.partition("-")[2] or name


class Order(msgspec.Struct, frozen=True, array_like=True):
    """What a customer asked for."""

    id: str
    customer: str
    item: str
    units: int

    @property
    def price(self) -> int:
        """The total price of all units."""
        return PRICES[self.item] * self.units


class Settings(msgspec.Struct, frozen=True, rename="camel"):
    """The resource's spec, flattened; the reference of OrderProcessing explains the fields."""

    transactions: Literal["none", "twoPhaseCommit", "saga"] = "saga"
    coordination: Literal["orchestration", "choreography"] = "orchestration"
    publishing: Literal["outbox", "databaseFirst", "queueFirst"] = "outbox"
    confirms: bool = True
    messages: Literal["queue", "log"] = "log"
    retention_s: int = 3600
    acknowledge: Literal["first", "last"] = "last"
    deduplicate: bool = True
    concurrency: Annotated[int, msgspec.Meta(ge=1, le=MAX_CONCURRENCY)] = MAX_CONCURRENCY
    orders: Literal["eventSourced", "rows"] = "eventSourced"
    read_model: bool = False
    wait_for_position: bool = False
    projection: Literal["correct", "ignoresCancellations"] = "correct"
    step_timeout_ms: int = 2000
    poll_ms: int = 500
    """The interval at which an idle member looks for work that nobody announces."""

    @property
    def has_coordinator(self) -> bool:
        """Whether a coordinator drives the transactions, as it does except in a choreographed saga."""
        return self.transactions != "saga" or self.coordination == "orchestration"


class OrderRow(msgspec.Struct, frozen=True, array_like=True):
    """An order as the orders service has it. Times are its wall clock, in microseconds."""

    id: str
    item: str
    units: int
    state: str
    placed_us: int
    changed_us: int


class Entry(msgspec.Struct, frozen=True, array_like=True):
    """One effect in the ledger of inventory, payments or shipping."""

    order: str
    effect: str
    units: int
    price: int
    at_us: int


class Books(msgspec.Struct, frozen=True, rename="camel"):
    """What all databases say about one customer, read while nothing is in flight."""

    orders: list[OrderRow]
    ledger: list[Entry]
    spent: int
    """How much the customer's balance has fallen, in dollars."""
    units_taken: int
    """How much the whole stock has fallen, for all customers."""
    units_shipped: int
    """The units in all customers' parcels."""
    read_models: dict[str, dict[str, str]] = {}
    """The states of the customer's orders in each projector."""
    mails: dict[str, int] = {}
    """The number of confirmation mails for each order."""


class PreparedOrder(msgspec.Struct, frozen=True, rename="camel"):
    """A transaction on which a participant has voted yes, and whose decision is overdue."""

    order: str
    coordinator: str
    seconds: int
    """Since the vote, rounded down."""
    row: str
    """The row that it has locked and that other orders may need; empty if there is none, or it is unknown."""


class WaitingOrder(msgspec.Struct, frozen=True, rename="camel"):
    """An order that needs the row of a `PreparedOrder`."""

    order: str
    row: str


class ParticipantSnapshot(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    """The `picture` in the status of a participant of two-phase commit. Both lists have the oldest few."""

    in_doubt: tuple[PreparedOrder, ...] = ()
    waiting: tuple[WaitingOrder, ...] = ()
    gave_up: int = 0
    """The number of orders that gave up waiting for a lock since the participant last had no transaction in
    doubt.
    """


class CoordinatorSnapshot(msgspec.Struct, frozen=True, rename="camel"):
    """The `picture` in the status of a coordinator of two-phase commit: its latest decision."""

    order: str
    votes: dict[str, str]
    """Each service's vote: `yes`, or why it refused. A service that did not vote in time is missing."""
    committed: bool
