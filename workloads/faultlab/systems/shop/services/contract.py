"""What a service consists of, and the ledger in which three of them record their effects.

A step is a list of SQL statements with guards instead of branches. So two-phase commit and sagas share it,
and the simulator can run it on SQLite without a lock manager.
"""

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from ..servers.commands import Sql


class Service(NamedTuple):
    """A service's tables and statements.

    Statements get the order's `id`, `customer`, `item`, `units` and `price`, and the time as `at`.
    """

    name: str
    schema: Sequence[str]
    actions: Mapping[str, Sequence[Sql]]
    """The local transaction of each step."""
    entries: Sql
    """The query with which an audit reads the rows about `:customer`."""
    total: Sql
    """The query with which an audit reads the service's one total."""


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
"""The steps between an order's creation and its confirmation, in order."""
REFUSALS: Final = frozenset(step.refused for step in STEPS)

LEDGER: Final = (
    # No unique constraint: an effect that is applied twice must show twice.
    "CREATE TABLE ledger (id text, customer text, effect text, units integer, price integer, at bigint)",
    "CREATE INDEX ledger_orders ON ledger (id)",
    "CREATE INDEX ledger_customers ON ledger (customer)",
)
ENTRIES: Final = Sql("SELECT id, effect, units, price, at FROM ledger WHERE customer = :customer ORDER BY at")


def has_been(effect: str) -> str:
    """Returns an SQL condition that the order has had this effect.

    A compensation needs it, because it may follow a step that never happened.
    """
    return f"EXISTS (SELECT 1 FROM ledger WHERE id = :id AND effect = '{effect}')"


def record(effect: str, condition: str = "TRUE") -> Sql:
    """Returns a statement that adds an effect to the ledger if the SQL `condition` is true."""
    return Sql(f"INSERT INTO ledger SELECT :id, :customer, '{effect}', :units, :price, :at WHERE {condition}")


def get_action_result(action: str) -> str:
    """Returns the effect of a committed action, such as `charged`, or the orders service's new state."""
    for step in STEPS:
        if action in (step.action, step.compensation):
            return step.done if action == step.action else step.compensated
    return action.removeprefix("place:")


def failpoint_before(action: str) -> str:
    """Returns the name of the failpoint just before a worker begins an action: `beforeReserve`."""
    return f"before{action.capitalize()}"
