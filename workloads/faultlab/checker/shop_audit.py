"""Audits a shop: checks its databases against each other, and against the responses to customers. Pure.

The judge and the simulator apply the same rules. Each rule takes one customer's books, read while no message
or transaction was in flight, and yields what is wrong with them.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Final, NamedTuple

from faultlab.contract.shop import FINAL, PRICES, PROGRESS, UNDONE_BY, Books, OrderRow, strip_load_prefix


class ReportedState(NamedTuple):
    """An order's state as the shop reported it to the customer.

    `refused` means it was not placed, and never will be.
    """

    order: str
    state: str


class AuditProblem(NamedTuple):
    """One violation of an audit rule."""

    order: str | None
    """The order concerned; None if the problem cannot be attributed to one order."""
    text: str


class Audit:
    """One customer's books, indexed by order."""

    def __init__(self, customer: str, books: Books, told: Sequence[ReportedState] = ()) -> None:
        self.customer = customer
        self.books = books
        self.told = told
        self.orders: Mapping[str, OrderRow] = {row.id: row for row in books.orders}
        self.counts = Counter((entry.order, entry.effect) for entry in books.ledger)

    @cached_property
    def prices(self) -> dict[str, int]:
        """The price of every order that any database knows."""
        return {entry.order: entry.price for entry in self.books.ledger} | {
            row.id: PRICES[row.item] * row.units for row in self.books.orders
        }

    def net_count(self, order: str, effect: str) -> int:
        """Returns how often an effect was applied, minus how often it was compensated.

        The result may be negative.
        """
        return self.counts[order, effect] - self.counts[order, UNDONE_BY[effect]]

    def compute_amount_owed(self) -> int:
        """Returns the price of what was shipped to the customer, each order counted once."""
        return sum(price for order, price in self.prices.items() if self.net_count(order, "shipped") > 0)


def check_money_conserved(audit: Audit) -> Iterator[AuditProblem]:
    """Yields a problem unless the customer's balance fell by the price of what was shipped."""
    owed = audit.compute_amount_owed()
    if audit.books.spent != owed:
        mismatched = (
            order
            for order in audit.prices
            if audit.net_count(order, "charged") != (audit.net_count(order, "shipped") > 0)
        )
        text = f"{strip_load_prefix(audit.customer)} paid ${audit.books.spent:,} for goods worth ${owed:,}"
        yield AuditProblem(next(mismatched, None), text)


def check_stock_conserved(audit: Audit) -> Iterator[AuditProblem]:
    """Yields the problems unless everything that was taken from stock has been shipped."""
    books = audit.books
    mismatched = [
        order
        for order in audit.prices
        if audit.net_count(order, "reserved") != audit.net_count(order, "shipped")
    ]
    for order in mismatched:
        reserved = audit.net_count(order, "reserved")
        shipped = audit.net_count(order, "shipped")
        yield AuditProblem(
            order, f"{strip_load_prefix(order)} has {reserved} reservations and {shipped} parcels"
        )
    if not mismatched and books.units_taken != books.units_shipped:
        yield AuditProblem(
            None, f"{books.units_taken:,} units left the shelves and {books.units_shipped:,} were shipped"
        )


def check_shipped_iff_paid(audit: Audit) -> Iterator[AuditProblem]:
    """Yields a problem for each order that is shipped and not paid, or paid and not shipped."""
    for order in audit.prices:
        paid = audit.net_count(order, "charged") > 0
        shipped = audit.net_count(order, "shipped") > 0
        if paid != shipped:
            yield AuditProblem(
                order,
                (
                    f"{strip_load_prefix(order)} was "
                    f"{'paid and not shipped' if paid else 'shipped and not paid'}"
                ),
            )


def check_orders_finished(audit: Audit) -> Iterator[AuditProblem]:
    """Yields a problem for each order that has not finished cleanly.

    An order must be confirmed and have all three effects, or be rejected or cancelled and have none.
    """
    for order, row in audit.orders.items():
        effects = [effect for effect in UNDONE_BY if audit.net_count(order, effect) > 0]
        if row.state not in FINAL:
            yield AuditProblem(
                order, f"{strip_load_prefix(order)} is still {row.state}, and nobody works on it"
            )
        elif row.state == "confirmed":
            if missing := [effect for effect in UNDONE_BY if effect not in effects]:
                yield AuditProblem(
                    order, f"{strip_load_prefix(order)} is confirmed, but not {' or '.join(missing)}"
                )
        elif effects:
            yield AuditProblem(
                order, f"{strip_load_prefix(order)} is {row.state}, but still {' and '.join(effects)}"
            )


def check_effects_have_orders(audit: Audit) -> Iterator[AuditProblem]:
    """Yields a problem for each order that a service acted on, although it does not exist."""
    for order in audit.prices:
        if order not in audit.orders:
            effects = ", ".join(effect for order_id, effect in audit.counts if order_id == order)
            yield AuditProblem(
                order, f"{strip_load_prefix(order)} was {effects}, but the orders service has no such order"
            )


def check_effects_once(audit: Audit) -> Iterator[AuditProblem]:
    """Yields a problem for each effect that was applied more than once."""
    for (order, effect), count in audit.counts.items():
        if count > 1:
            yield AuditProblem(
                order,
                f"{strip_load_prefix(order)} was {effect} {'twice' if count == 2 else f'{count} times'}",
            )


def check_answers_kept(audit: Audit) -> Iterator[AuditProblem]:
    """Yields a problem for each order that is neither in the state reported to the customer nor in a later
    one.
    """
    for order, reported in dict.fromkeys(audit.told):
        state = audit.orders[order].state if order in audit.orders else "absent"
        if not _can_follow(reported, state):
            yield AuditProblem(
                order,
                f"its customer was told that {strip_load_prefix(order)} is {reported}, but it is {state}",
            )


def _can_follow(reported: str, state: str) -> bool:
    """Returns whether an order may be in `state` after its customer was told `reported`."""
    if reported in ("refused", "rejected") or state == "absent":
        return reported in ("refused", "rejected") and state in ("absent", "rejected")
    if state == "rejected":
        return PROGRESS[reported] < PROGRESS[state]
    return PROGRESS[reported] <= PROGRESS[state]


def check_read_models_agree(audit: Audit) -> Iterator[AuditProblem]:
    """Yields a problem for each order whose final state in a projector differs from the orders service's."""
    for projector, states in audit.books.read_models.items():
        for order, row in audit.orders.items():
            if states.get(order) != row.state:
                difference = f"shows it as {states[order]}" if order in states else "does not know it"
                yield AuditProblem(
                    order, f"{strip_load_prefix(order)} is {row.state}, but {projector} {difference}"
                )


def check_mails_once(audit: Audit) -> Iterator[AuditProblem]:
    """Yields a problem for each confirmation that was mailed more than once."""
    for order, count in audit.books.mails.items():
        if count > 1:
            yield AuditProblem(
                order, f"the confirmation of {strip_load_prefix(order)} was mailed {count} times"
            )


AuditRule = Callable[[Audit], Iterator[AuditProblem]]

BOOKS: Final[Mapping[str, AuditRule]] = {
    "effectsOnce": check_effects_once,
    "effectsHaveOrders": check_effects_have_orders,
    "shippedIfPaid": check_shipped_iff_paid,
    "moneyConserved": check_money_conserved,
    "ordersFinished": check_orders_finished,
    "stockConserved": check_stock_conserved,
    "answersKept": check_answers_kept,
}
"""The invariants of every shop, by the name of the check. The most specific rules come first."""
READ_MODELS: Final[Mapping[str, AuditRule]] = {
    "readModelsAgree": check_read_models_agree,
    "mailsOnce": check_mails_once,
}
