"""Inventory: takes an order's units off the shelves, and puts them back."""

from typing import Final

from faultlab.contract.shop import PRICES, SOLD_OUT

from ..servers.commands import Sql
from .contract import ENTRIES, LEDGER, Service, has_been, record

_OPENING_STOCK: Final = {product: 0 if product == SOLD_OUT else 100_000_000 for product in PRICES}

RESERVE: Final = (
    Sql(
        "UPDATE stock SET units = units - :units WHERE item = :item AND units >= :units",
        otherwise="outOfStock",
    ),
    record("reserved"),
)
RELEASE: Final = (
    Sql(f"UPDATE stock SET units = units + :units WHERE item = :item AND {has_been('reserved')}"),
    record("released", has_been("reserved")),
)

INVENTORY: Final = Service(
    "inventory",
    schema=(
        "CREATE TABLE stock (item text PRIMARY KEY, units integer NOT NULL)",
        *(f"INSERT INTO stock VALUES ('{product}', {units})" for product, units in _OPENING_STOCK.items()),
        *LEDGER,
    ),
    actions={"reserve": RESERVE, "release": RELEASE},
    entries=ENTRIES,
    total=Sql(f"SELECT {sum(_OPENING_STOCK.values())} - sum(units) FROM stock"),
)
