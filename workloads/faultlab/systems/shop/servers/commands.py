"""The commands that members send to their database and to the broker, and their results."""

from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple

import msgspec

from faultlab.contract.shop import Order

LOCK_TIMEOUT_MS: Final = 1000
LOCKED: Final = "locked"
"""The refusal of a transaction that gave up waiting for a row lock."""


class Sql(NamedTuple):
    """A statement with `:name` parameters, in SQL that both PostgreSQL and the simulator's SQLite accept."""

    text: str
    otherwise: str | None = None
    """If given, the statement must affect or return a row. If it does not, the transaction is rolled back and
    this is its refusal."""
    values: Mapping[str, Any] = {}
    """Parameters in addition to the transaction's."""


class TransactionResult(NamedTuple):
    """The result of a Transaction."""

    refusal: str | None = None
    """None if it was committed or prepared."""
    rows: Sequence[Sequence[Any]] = ()
    """The rows of its last statement."""

    def __repr__(self) -> str:
        # This text is in a simulation's trace, and so in the hashes that releases have printed.
        return f"Outcome(refusal={self.refusal!r}, rows={self.rows!r})"


class Install(NamedTuple):
    """Creates a service's tables, unless they exist."""

    statements: Sequence[str]


class Transaction(NamedTuple):
    """Runs statements atomically; returns a TransactionResult."""

    statements: Sequence[Sql]
    values: Mapping[str, Any] = {}
    prepare_as: str | None = None
    """Ends with PREPARE TRANSACTION under this name instead of COMMIT."""
    moment: str | None = None
    """A failpoint to mark after the statements and before the commit."""

    def __repr__(self) -> str:
        verbs = "; ".join(" ".join(statement.text.split()[:3]) for statement in self.statements)
        return f"{self.values.get('id', 'a query')}: {verbs}{'; PREPARE' if self.prepare_as else ''}"


class Finish(NamedTuple):
    """Commits or rolls back a prepared transaction, if it exists."""

    name: str
    commit: bool


class ListPrepared(NamedTuple):
    """Returns a Prepared for each transaction that is prepared and not finished."""


class Prepared(NamedTuple):
    name: str
    tables: Sequence[str]
    """The tables in which it holds row locks."""


class Envelope(msgspec.Struct, frozen=True, array_like=True):
    """An event or a command, as the broker carries it."""

    kind: str
    """The kind of message, which is also its routing key."""
    order: Order
    cancelled: bool = False
    """Whether it belongs to the customer's cancellation of the order."""

    @property
    def id(self) -> str:
        """The message's id, which is the same for all its copies."""
        return f"{self.order.id}/{self.kind}"

    def __repr__(self) -> str:
        return self.id


class Declare(NamedTuple):
    """Creates a queue or a log for each subscriber, which gets these kinds of messages."""

    subscriptions: Mapping[str, Sequence[str]]
    retention_s: int | None
    """How long logs keep messages; None makes queues."""


class Publish(NamedTuple):
    envelopes: Sequence[Envelope]
    confirm: bool
    """Whether to wait for the broker's confirm. A queue has then synced them to disk; a log has not."""


class Fetch(NamedTuple):
    """Returns a list of the next deliveries, which is empty if there is none within `wait_ms`.

    A queue returns a delivery again and again until it is acknowledged, unless it is among `unfinished`. A
    log returns those from `offset` on, or `Diverged`.
    """

    source: str
    wait_ms: int
    limit: int
    """The number of messages that the consumer works on at once."""
    unfinished: tuple[int, ...] = ()
    """The numbers of the messages that the consumer is working on."""
    offset: int | None = None
    """None for a queue."""
    follows: str | None = None
    """The `origin` of the message that the reader of a log found just before `offset`."""

    @property
    def room(self) -> int:
        """The most deliveries to return: the limit, less the messages that are still unfinished."""
        return self.limit - len(self.unfinished)


class Diverged(NamedTuple):
    """The log did not show the message that a Fetch follows, so the reader's offset may mean another now."""


class Delivery(NamedTuple):
    envelope: Envelope
    number: int
    """The message's offset in a log or, for a queue, the tag that acknowledges it."""
    origin: str = ""
    """The connection over which a log's message was published.

    No connection outlives the broker's process.
    """


class Acknowledge(NamedTuple):
    """Removes a delivery from its queue. After a lost connection it has no effect."""

    tag: int
