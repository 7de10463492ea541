"""What each order cost its customer or the shop, counted as they would count it. Pure.

An order's price is no measure of that: a piano that payments declines costs nobody anything, however long
its row stays pending.
"""

from typing import NamedTuple

from faultlab.checker.shop_audit import Audit
from faultlab_operator.systems.shop.history import ShopRun


class OrderBalance(NamedTuple):
    """One order's effects, less their compensations."""

    order: str
    customer: str
    price: int
    units: int
    reservations: int
    charges: int
    parcels: int

    @property
    def overcharged(self) -> int:
        """The dollars that the customer paid and did not owe: she owes the price once, for a parcel."""
        return max(self.charges - (self.parcels > 0), 0) * self.price

    @property
    def undercharged(self) -> int:
        """The dollars that she owes and has not paid, or got back twice."""
        return max((self.parcels > 0) - self.charges, 0) * self.price

    @property
    def given_away(self) -> int:
        """The dollars that the shop lost: `undercharged`, and the price of every parcel after the first."""
        return self.undercharged + max(self.parcels - 1, 0) * self.price

    @property
    def miscounted_units(self) -> int:
        """The number of units by which inventory is wrong about the shelves, in either direction."""
        return abs(self.reservations - self.parcels) * self.units


def compute_balances(shop: ShopRun) -> list[OrderBalance]:
    """Returns how often each order in the audited ledgers was reserved, charged and shipped.

    Compensations, such as refunds, are subtracted.
    """
    results: list[OrderBalance] = []
    for audit in shop.audits:
        units_by_order = {entry.order: entry.units for entry in audit.books.ledger}
        results += [_compute_balance(audit, order, units) for order, units in units_by_order.items()]
    return results


def _compute_balance(audit: Audit, order: str, units: int) -> OrderBalance:
    """Returns an order's price and its net numbers of reservations, charges and parcels in the audit."""
    return OrderBalance(
        order,
        audit.customer,
        audit.prices[order],
        units,
        reservations=audit.net_count(order, "reserved"),
        charges=audit.net_count(order, "charged"),
        parcels=audit.net_count(order, "shipped"),
    )
