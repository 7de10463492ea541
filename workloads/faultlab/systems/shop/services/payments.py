"""Payments: charges a customer's account, and refunds it."""

from typing import Final

from faultlab.contract.shop import CARD_LIMIT

from ..servers.commands import Sql
from .contract import ENTRIES, LEDGER, Service, has_been, record

CHARGE: Final = (
    Sql(
        f"INSERT INTO accounts SELECT :customer, 0 - :price WHERE :price <= {CARD_LIMIT} "
        "ON CONFLICT (customer) DO UPDATE SET balance = accounts.balance - :price",
        otherwise="declined",
    ),
    record("charged"),
)
REFUND: Final = (
    Sql(
        f"UPDATE accounts SET balance = balance + :price WHERE customer = :customer AND {has_been('charged')}"
    ),
    record("refunded", has_been("charged")),
)

PAYMENTS: Final = Service(
    "payments",
    schema=("CREATE TABLE accounts (customer text PRIMARY KEY, balance integer NOT NULL)", *LEDGER),
    actions={"charge": CHARGE, "refund": REFUND},
    entries=ENTRIES,
    total=Sql("SELECT 0 - coalesce(sum(balance), 0) FROM accounts WHERE customer = :customer"),
)
