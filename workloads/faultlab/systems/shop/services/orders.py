"""Orders: keeps each order's state, as a row that is updated or as events that are appended.

Its actions are named after the state that they lead to; `place:STATE` creates the order in that state. A
state can only follow certain others, so a repeated or late action changes nothing.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Final

from faultlab.contract.shop import PROGRESS

from ..servers.commands import Sql
from .contract import Service

EXISTS: Final = "exists"
TOO_LATE: Final = "tooLate"
"""The refusals of placing and of moving an order."""

_PREDECESSORS: Final = {
    "reserved": "'pending'",
    "charged": "'pending', 'reserved'",
    "confirmed": "'pending', 'reserved', 'charged'",
    "rejected": "'pending', 'reserved', 'charged'",
    "cancelling": "'confirmed'",
    "cancelled": "'confirmed', 'cancelling'",
}

LATEST: Final = Sql(
    "SELECT id, state FROM orders WHERE customer = :customer ORDER BY placed DESC LIMIT :limit"
)
FIND: Final = Sql("SELECT id, customer, item, units FROM orders WHERE id = :id AND customer = :customer")


def _build_service(schema: Sequence[str], place: Callable[[str], str], move: Callable[[str], str]) -> Service:
    """Builds the orders service from functions that return the SQL to place an order in a state, or move it
    there.
    """
    actions: Mapping[str, Sequence[Sql]] = {
        **{f"place:{state}": (Sql(place(state), otherwise=EXISTS),) for state in ("pending", "confirmed")},
        **{state: (Sql(move(state), otherwise=TOO_LATE),) for state in _PREDECESSORS},
    }
    entries = "SELECT id, item, units, state, placed, changed FROM orders WHERE customer = :customer"
    return Service("orders", schema, actions, Sql(entries), Sql("SELECT 0"))


ROWS: Final = _build_service(
    schema=(
        "CREATE TABLE orders (id text PRIMARY KEY, customer text, item text, units integer, "
        "state text, placed bigint, changed bigint)",
        "CREATE INDEX orders_customers ON orders (customer, placed)",
    ),
    place=lambda state: (
        f"INSERT INTO orders VALUES (:id, :customer, :item, :units, '{state}', :at, :at) "
        "ON CONFLICT DO NOTHING"
    ),
    move=lambda state: (
        f"UPDATE orders SET state = '{state}', changed = :at WHERE id = :id AND state IN "
        f"({_PREDECESSORS[state]})"
    ),
)

EVENT_SOURCED: Final = _build_service(
    schema=(
        # Only the first event has the order's content. Two events that exclude each other have one version.
        "CREATE TABLE order_events (id text, version integer, event text, at bigint, "
        "customer text, item text, units integer, PRIMARY KEY (id, version))",
        "CREATE INDEX order_events_customers ON order_events (customer, at)",
        # The current state is not stored: this view derives it from the events.
        "CREATE VIEW orders AS SELECT placed.id, placed.customer, placed.item, placed.units, "
        "latest.event AS state, placed.at AS placed, latest.at AS changed "
        "FROM order_events placed JOIN order_events latest ON latest.id = placed.id "
        "WHERE placed.version = 0 "
        "AND latest.version = (SELECT max(version) FROM order_events WHERE id = placed.id)",
    ),
    place=lambda state: (
        f"INSERT INTO order_events VALUES (:id, 0, '{state}', :at, :customer, :item, :units) "
        "ON CONFLICT DO NOTHING"
    ),
    move=lambda state: (
        f"INSERT INTO order_events (id, version, event, at) SELECT id, {PROGRESS[state]}, '{state}', :at "
        "FROM (SELECT id, event FROM order_events WHERE id = :id ORDER BY version DESC LIMIT 1) latest "
        f"WHERE event IN ({_PREDECESSORS[state]}) ON CONFLICT DO NOTHING"
    ),
)
