"""The tables of a shop's audit: the books, and the damage. Pure."""

from collections import Counter
from collections.abc import Iterator

from faultlab.checker.shop_audit import BOOKS
from faultlab.contract.run import TableRecord
from faultlab.contract.shop import FINAL
from faultlab.text import format_count
from faultlab_operator.common.formatting import format_dollars, format_number
from faultlab_operator.systems.shop.history import ShopRun
from faultlab_operator.systems.shop.losses import OrderBalance, compute_balances


def build_books_table(shop: ShopRun) -> TableRecord:
    """Returns a table whose rows each have two amounts that must be equal.

    The amounts in the last row differ whenever any order went wrong.
    """
    totals = shop.audits[0].books
    paid = sum(audit.books.spent for audit in shop.audits)
    shipped = sum(balance.parcels * balance.price for balance in compute_balances(shop))
    confirmed = sum(row.state == "confirmed" for row in shop.orders.values())
    parcels = sum(balance.parcels for balance in compute_balances(shop))
    wrong = shop.find_broken_orders(*BOOKS)
    placed = len(shop.placements.keys() | wrong)
    sides = (
        ("money", paid, "paid", shipped, "shipped"),
        ("stock", totals.units_taken, "units off the shelves", totals.units_shipped, "units shipped"),
        ("parcels", confirmed, "orders confirmed", parcels, "parcels"),
        ("orders", placed, "placed", placed - len(wrong), "done once, or not at all"),
    )
    rows = []
    for name, left, left_label, right, right_label in sides:
        format_amount = format_dollars if name == "money" else format_number
        difference = "none" if left == right else format_amount(abs(left - right))
        rows.append(
            (name, f"{format_amount(left)} {left_label}", f"{format_amount(right)} {right_label}", difference)
        )
    return TableRecord("The books at the end", ("", "this", "must equal this", "difference"), tuple(rows))


def _iter_money_losses(balance: OrderBalance) -> Iterator[tuple[str, int]]:
    """Yields (description, dollars) for each way in which an order can lose money. The amount may be zero."""
    yield "charged more than once" if balance.parcels > 0 else "charged, and not shipped", balance.overcharged
    yield "shipped, and not paid" if balance.charges == 0 else "refunded too often", balance.undercharged
    yield "shipped more than once", balance.given_away - balance.undercharged


def build_damage_table(shop: ShopRun) -> TableRecord:
    """Returns a table of the orders and costs for each kind of damage.

    An order can be in several rows. Only money that somebody lost is given in dollars.
    """
    money: dict[str, list[int]] = {}
    units: dict[str, list[int]] = {}
    for balance in compute_balances(shop):
        for kind, amount in _iter_money_losses(balance):
            if amount:
                money.setdefault(kind, []).append(amount)
        if balance.miscounted_units:
            kind = (
                "reserved, and not shipped"
                if balance.reservations > balance.parcels
                else "in stock, but not there"
            )
            units.setdefault(kind, []).append(balance.miscounted_units)
    rows = [
        (kind, format_number(len(amounts)), format_dollars(sum(amounts))) for kind, amounts in money.items()
    ]
    rows += [
        (kind, format_number(len(amounts)), format_count(sum(amounts), "unit"))
        for kind, amounts in units.items()
    ]
    rows += [
        (kind, format_number(count), "") for kind, count in Counter(_iter_other_damage(shop)).most_common()
    ]
    return TableRecord("The damage", ("", "orders", "cost"), tuple(rows))


def _iter_other_damage(shop: ShopRun) -> Iterator[str]:
    """Yields a description for each order's damage that has no cost in money or stock."""
    for _ in shop.find_broken_orders("effectsHaveOrders"):
        yield "acted on, but unknown to the orders service"
    for order, row in shop.orders.items():
        if row.state == "cancelling":
            yield "cancellation never finished"
        elif row.state not in FINAL:
            accepted = order in shop.placements and shop.placements[order].outcome == "ok"
            yield "accepted, and never finished" if accepted else "never finished; no definite answer"
    for _ in shop.find_broken_orders("answersKept"):
        yield "not what its customer was told"
