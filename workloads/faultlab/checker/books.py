"""Audits a shop: its databases against each other, and against what customers were told. Pure.

The judge and the simulator apply the same rules. Each takes one customer's books, read while no message or
transaction was in flight, and yields what is wrong with them.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Final, NamedTuple

from faultlab.contract.shop import FINAL, PRICES, PROGRESS, UNDONE_BY, Books, OrderRow, short


class Told(NamedTuple):
    """A state that a customer was told about an order. `refused`: it was not placed, and never will be."""

    order: str
    state: str


class Problem(NamedTuple):
    order: str | None
    """None if it cannot be attributed to one order."""
    text: str


class Audit:
    """One customer's books, indexed by order."""

    def __init__(self, customer: str, books: Books, told: Sequence[Told] = ()) -> None:
        self.customer, self.books, self.told = customer, books, told
        self.orders: Mapping[str, OrderRow] = {row.id: row for row in books.orders}
        self.counts = Counter((entry.order, entry.effect) for entry in books.ledger)

    @cached_property
    def prices(self) -> dict[str, int]:
        """The price of every order that any database knows."""
        return {entry.order: entry.price for entry in self.books.ledger} | {
            row.id: PRICES[row.item] * row.units for row in self.books.orders
        }

    def net(self, order: str, effect: str) -> int:
        """How often an effect was applied and not compensated; negative if it was compensated too often."""
        return self.counts[order, effect] - self.counts[order, UNDONE_BY[effect]]

    def owed(self) -> int:
        """The price of what was shipped to the customer, each order counted once."""
        return sum(price for order, price in self.prices.items() if self.net(order, "shipped") > 0)


def money_conserved(audit: Audit) -> Iterator[Problem]:
    """A customer's balance fell by the price of what was shipped to her."""
    owed = audit.owed()
    if audit.books.spent != owed:
        odd = (
            each for each in audit.prices if audit.net(each, "charged") != (audit.net(each, "shipped") > 0)
        )
        text = f"{short(audit.customer)} paid ${audit.books.spent:,} for goods worth ${owed:,}"
        yield Problem(next(odd, None), text)


def stock_conserved(audit: Audit) -> Iterator[Problem]:
    """What left the shelves is in parcels."""
    books = audit.books
    odd = [order for order in audit.prices if audit.net(order, "reserved") != audit.net(order, "shipped")]
    for order in odd:
        reserved, parcels = audit.net(order, "reserved"), audit.net(order, "shipped")
        yield Problem(order, f"{short(order)} has {reserved} reservations and {parcels} parcels")
    if not odd and books.units_taken != books.units_shipped:
        yield Problem(
            None, f"{books.units_taken:,} units left the shelves and {books.units_shipped:,} were shipped"
        )


def shipped_iff_paid(audit: Audit) -> Iterator[Problem]:
    """An order is shipped if and only if it is paid."""
    for order in audit.prices:
        paid, shipped = audit.net(order, "charged") > 0, audit.net(order, "shipped") > 0
        if paid != shipped:
            yield Problem(
                order, f"{short(order)} was {'paid and not shipped' if paid else 'shipped and not paid'}"
            )


def orders_finished(audit: Audit) -> Iterator[Problem]:
    """Every order is confirmed and has all three effects, or is rejected or cancelled and has none."""
    for order, row in audit.orders.items():
        effects = [effect for effect in UNDONE_BY if audit.net(order, effect) > 0]
        if row.state not in FINAL:
            yield Problem(order, f"{short(order)} is still {row.state}, and nobody works on it")
        elif effects != (list(UNDONE_BY) if row.state == "confirmed" else []):
            yield Problem(
                order, f"{short(order)} is {row.state}, but {' and '.join(effects) or 'has no effect'}"
            )


def effects_have_orders(audit: Audit) -> Iterator[Problem]:
    """No service acted on an order that does not exist."""
    for order in audit.prices:
        if order not in audit.orders:
            effects = ", ".join(effect for each, effect in audit.counts if each == order)
            yield Problem(order, f"{short(order)} was {effects}, but the orders service has no such order")


def effects_once(audit: Audit) -> Iterator[Problem]:
    """No effect was applied twice."""
    for (order, effect), count in audit.counts.items():
        if count > 1:
            yield Problem(order, f"{short(order)} was {effect} {'twice' if count == 2 else f'{count} times'}")


def answers_kept(audit: Audit) -> Iterator[Problem]:
    """An order is in the state that a customer was told, or in one that can follow it."""
    for order, told in dict.fromkeys(audit.told):
        state = audit.orders[order].state if order in audit.orders else "absent"
        if not _can_follow(told, state):
            yield Problem(order, f"its customer was told that {short(order)} is {told}, but it is {state}")


def _can_follow(told: str, state: str) -> bool:
    if told in ("refused", "rejected") or state == "absent":
        return told in ("refused", "rejected") and state in ("absent", "rejected")
    if state == "rejected":
        return PROGRESS[told] < PROGRESS[state]
    return PROGRESS[told] <= PROGRESS[state]


def read_models_agree(audit: Audit) -> Iterator[Problem]:
    """Every projector ends with the states that the orders service has."""
    for projector, states in audit.books.read_models.items():
        for order, row in audit.orders.items():
            if states.get(order) != row.state:
                shown = f"shows it as {states[order]}" if order in states else "does not know it"
                yield Problem(order, f"{short(order)} is {row.state}, but {projector} {shown}")


def mails_once(audit: Audit) -> Iterator[Problem]:
    """No confirmation was mailed twice."""
    for order, count in audit.books.mails.items():
        if count > 1:
            yield Problem(order, f"the confirmation of {short(order)} was mailed {count} times")


AuditRule = Callable[[Audit], Iterator[Problem]]

BOOKS: Final[Mapping[str, AuditRule]] = {
    "effectsOnce": effects_once,
    "effectsHaveOrders": effects_have_orders,
    "shippedIfPaid": shipped_iff_paid,
    "moneyConserved": money_conserved,
    "ordersFinished": orders_finished,
    "stockConserved": stock_conserved,
    "answersKept": answers_kept,
}
"""What must hold in every shop, by the name of the check. The most specific rules come first."""
READ_MODELS: Final[Mapping[str, AuditRule]] = {"readModelsAgree": read_models_agree, "mailsOnce": mails_once}
