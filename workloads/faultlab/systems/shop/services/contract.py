"""What a service consists of, and the ledger in which three of them record their effects."""

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from ..servers.commands import Sql


class Service(NamedTuple):
    """Statements get the order's `id`, `customer`, `item`, `units` and `price`, and the time as `at`."""

    name: str
    schema: Sequence[str]
    actions: Mapping[str, Sequence[Sql]]
    """The local transaction of each step."""
    entries: Sql
    """For an audit: the rows about `:customer`."""
    total: Sql
    """For an audit: one number."""


class Step(NamedTuple):
    """One step of an order, with the events that report its results."""

    service: str
    action: str
    done: str
    refused: str
    compensation: str
    compensated: str


STEPS: Final = (
    Step("inventory", "reserve", "reserved", "outOfStock", "release", "released"),
    Step("payments", "charge", "charged", "declined", "refund", "refunded"),
    Step("shipping", "ship", "shipped", "undeliverable", "recall", "recalled"),
)
"""In order, between the order's creation and its confirmation."""
REFUSALS: Final = frozenset(step.refused for step in STEPS)

LEDGER: Final = (
    # No unique constraint: an effect that is applied twice must show twice.
    "CREATE TABLE ledger (id text, customer text, effect text, units integer, price integer, at bigint)",
    "CREATE INDEX ledger_orders ON ledger (id)",
    "CREATE INDEX ledger_customers ON ledger (customer)",
)
ENTRIES: Final = Sql("SELECT id, effect, units, price, at FROM ledger WHERE customer = :customer ORDER BY at")


def has_been(effect: str) -> str:
    """An SQL condition on the order. A compensation needs it, as it may follow a step that never happened."""
    return f"EXISTS (SELECT 1 FROM ledger WHERE id = :id AND effect = '{effect}')"


def record(effect: str, condition: str = "TRUE") -> Sql:
    """Adds an effect to the ledger."""
    return Sql(f"INSERT INTO ledger SELECT :id, :customer, '{effect}', :units, :price, :at WHERE {condition}")


def result_of(action: str) -> str:
    """What an action has done once it is committed: `charged`, or for the orders service the new state."""
    for step in STEPS:
        if action in (step.action, step.compensation):
            return step.done if action == step.action else step.compensated
    return action.removeprefix("place:")


def moment_before(action: str) -> str:
    """The moment at which a worker has been asked for an action, and has not begun it: `beforeReserve`."""
    return f"before{action.capitalize()}"
