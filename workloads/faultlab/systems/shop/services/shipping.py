"""Shipping: packs a parcel, and recalls it when its order is cancelled. The ledger is all that it keeps."""

from typing import Final

from ..servers.commands import Sql
from .contract import ENTRIES, LEDGER, Service, has_been, record

SHIP: Final = (
    # More than two chairs fit in no parcel.
    Sql("SELECT 1 WHERE :item <> 'chair' OR :units <= 2", otherwise="undeliverable"),
    record("shipped"),
)
RECALL: Final = (record("recalled", has_been("shipped")),)

SHIPPING: Final = Service(
    "shipping",
    schema=LEDGER,
    actions={"ship": SHIP, "recall": RECALL},
    entries=ENTRIES,
    total=Sql(
        "SELECT coalesce(sum(CASE effect WHEN 'shipped' THEN units ELSE 0 - units END), 0) FROM ledger"
    ),
)
