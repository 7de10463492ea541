"""The tables of a shop's report: the books, the damage, one order's way, and the speed. Pure."""

from collections import Counter
from collections.abc import Iterator, Sequence
from statistics import median
from typing import Final, NamedTuple

from faultlab.checker.books import BOOKS, Audit
from faultlab.contract.run import TableRecord
from faultlab.contract.shop import FINAL, UNDONE_BY, short
from faultlab_operator.common.formatting import counted, duration
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.systems.orders.history import ShopRun

_SERVICE_OF: Final = {
    effect: service
    for service, pair in zip(("inventory", "payments", "shipping"), UNDONE_BY.items(), strict=True)
    for effect in pair
}
_BASELINE_NS: Final = 5 * NS_PER_S


class Speed(NamedTuple):
    """The orders of one period. Latencies are medians, counted from when the customer was due to order."""

    period: str
    offered_per_s: float
    finished_per_s: float
    answer_ns: int | None
    finish_ns: int | None
    """Until the order was confirmed."""


def damaged_orders(shop: ShopRun) -> dict[str, int]:
    """The price of each order that breaks a rule of the books."""
    return {
        problem.order: audit.prices.get(problem.order, 0)
        for audit in shop.audits
        for rule in BOOKS.values()
        for problem in rule(audit)
        if problem.order is not None
    }


def books(shop: ShopRun) -> TableRecord:
    """Each row has the same amount according to two databases."""
    totals = shop.audits[0].books
    paid = sum(audit.books.spent for audit in shop.audits)
    confirmed = sum(row.state == "confirmed" for row in shop.orders.values())
    parcels = [
        (audit.net(order, "shipped"), price) for audit in shop.audits for order, price in audit.prices.items()
    ]
    rows = (
        ("money", f"${paid:,} paid", f"${sum(count * price for count, price in parcels):,}"),
        ("stock", f"{totals.units_taken:,} units off the shelves", f"{totals.units_shipped:,} units"),
        ("orders", f"{confirmed:,} confirmed", f"{sum(count for count, _ in parcels):,} parcels"),
    )
    return TableRecord("The books at the end", ("", "booked", "shipped"), rows)


def _losses(audit: Audit, order: str) -> Iterator[tuple[str, int]]:
    """Each kind of damage to an order, with the multiple of its price that this costs."""
    reserved, charged, shipped = (audit.net(order, effect) for effect in UNDONE_BY)
    row = audit.orders.get(order)
    yield "charged, and nothing shipped for it", charged - min(max(shipped, 0), 1)
    yield "shipped or refunded, and never paid", max(shipped, 0) - charged
    yield "taken off the shelves, and not shipped", reserved - max(shipped, 0)
    yield "on the shelves, but not really there", max(shipped, 0) - reserved
    yield "charged for an order that does not exist", charged * (row is None)
    yield "accepted, and never finished", row is not None and row.state not in FINAL


def damage(shop: ShopRun) -> TableRecord:
    orders, dollars = Counter[str](), Counter[str]()
    for audit in shop.audits:
        for order, price in audit.prices.items():
            for kind, multiple in _losses(audit, order):
                if multiple > 0:
                    orders[kind] += 1
                    dollars[kind] += multiple * price
    rows = tuple((kind, f"{orders[kind]:,}", f"${amount:,}") for kind, amount in dollars.most_common())
    return TableRecord("The damage", ("", "orders", "worth"), rows)


def way(shop: ShopRun, order: str) -> TableRecord:
    """What each database has about one order."""
    steps = [(entry.at_us, _SERVICE_OF[entry.effect], entry.effect) for entry in shop.ledger.get(order, ())]
    if (row := shop.orders.get(order)) is not None:
        if row.changed_us != row.placed_us:
            steps.append((row.changed_us, "orders", row.state))
        steps.append((row.placed_us, "orders", "placed" if row.changed_us != row.placed_us else row.state))
    rows = tuple((f"{shop.time_of(at_us) / NS_PER_S:.3f} s", *rest) for at_us, *rest in sorted(steps))
    wanted = shop.placements[order].value if order in shop.placements else None
    goods = f" ({counted(wanted['units'], wanted['item'])})" if wanted else ""
    return TableRecord(f"The way of {short(order)}{goods}", ("at", "in the database of", "it was"), rows)


def speeds(shop: ShopRun) -> list[Speed]:
    """Before the first fault and from then until the last heal; without faults, the whole run."""
    placed, faults = list(shop.placements.values()), shop.run.faults
    start_ns = placed[0].start + NS_PER_S  # Connections are opened in the first second.
    periods = {"no fault": (start_ns, placed[-1].start)}
    if faults:
        onset_ns = faults[0][0]
        periods = {
            "before the fault": (max(start_ns, onset_ns - _BASELINE_NS), onset_ns),
            "during the fault": (onset_ns, max(end for _, end in faults)),
        }
    return [_speed(shop, name, *span) for name, span in periods.items() if span[1] > span[0]]


def _speed(shop: ShopRun, period: str, start_ns: int, end_ns: int) -> Speed:
    due = {order: each for order, each in shop.placements.items() if start_ns <= each.due < end_ns}
    answered = [each.latency or 0 for each in due.values() if each.outcome == "ok"]
    finished = {order: _finished_ns(shop, order) for order in shop.placements}
    confirmed = [
        at_ns - each.due
        for order, each in due.items()
        if (at_ns := finished[order]) is not None
        and order in shop.orders
        and shop.orders[order].state == "confirmed"
    ]
    length_s = (end_ns - start_ns) / NS_PER_S
    count = sum(at_ns is not None and start_ns <= at_ns < end_ns for at_ns in finished.values())
    return Speed(period, len(due) / length_s, count / length_s, _median(answered), _median(confirmed))


def _finished_ns(shop: ShopRun, order: str) -> int | None:
    """When an order was first confirmed or rejected: by its answer, or else by the books."""
    placed, row = shop.placements[order], shop.orders.get(order)
    if placed.result in FINAL:
        return placed.completed
    if row is None or row.state not in FINAL:
        return None
    shipped = [entry.at_us for entry in shop.ledger.get(order, ()) if entry.effect == "shipped"]
    return shop.time_of(shipped[0] if row.state == "cancelled" and shipped else row.changed_us)


def _median(values: Sequence[int]) -> int | None:
    return round(median(values)) if values else None


def speed(shop: ShopRun) -> TableRecord:
    rows = tuple(
        (
            each.period,
            f"{each.offered_per_s:.1f}",
            f"{each.finished_per_s:.1f}",
            *("-" if latency is None else duration(latency) for latency in (each.answer_ns, each.finish_ns)),
        )
        for each in speeds(shop)
    )
    return TableRecord(
        "Orders, with median latencies", ("", "placed/s", "finished/s", "answered", "confirmed"), rows
    )
