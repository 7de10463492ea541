"""The size of each of a shop's anomalies: a `Damage` if it occurred, and its figures in any case. Pure.

A figure has the same name whatever `transactions` is, so that the three ways can be compared.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from typing import Final, NamedTuple

from faultlab.checker.books import BOOKS
from faultlab.contract.lesson import Damage, Figure, Unit
from faultlab.contract.shop import FINAL
from faultlab.history.operations import Operation
from faultlab_operator.common.formatting import dollars, format_count, format_duration, names
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.systems.shop import sightings
from faultlab_operator.systems.shop.history import ShopRun
from faultlab_operator.systems.shop.losses import balances
from faultlab_operator.systems.shop.onsets import onsets


class Cost(NamedTuple):
    """The size of one anomaly, as a damage and as figures."""

    damage: Damage
    """Meaningful only if the check is violated."""
    figures: tuple[Figure, ...]


def _were(count: int, noun: str) -> str:
    return f"{format_count(count, noun)} {'was' if count == 1 else 'were'}"


def _harm(name: str, label: str, value: float, unit: Unit = "count") -> Figure:
    return Figure(name, label, value, unit, harm=True)


def _of_orders(shop: ShopRun, orders: Iterable[str], clause: str, *figures: Figure) -> Cost:
    """Returns a cost whose size is the first figure, dated by the times when these orders broke."""
    onsets_ns = tuple(onsets(shop, orders).values())
    return Cost(Damage(figures[0].value, figures[0].unit, clause, onsets_ns), figures)


def _of_moments(times_ns: Iterable[int], clause: str, *figures: Figure) -> Cost:
    return Cost(Damage(figures[0].value, figures[0].unit, clause, tuple(sorted(times_ns))), figures)


def wrongly_charged(shop: ShopRun) -> Figure:
    amount = sum(balance.overcharged for balance in balances(shop))
    return _harm("dollarsWronglyCharged", "Wrongly charged", amount, "dollars")


def _given_away(shop: ShopRun) -> Figure:
    amount = sum(balance.given_away for balance in balances(shop))
    return _harm("dollarsGivenAway", "Given away by the shop", amount, "dollars")


def gone_wrong(shop: ShopRun) -> Figure:
    return _harm("ordersGoneWrong", "Orders gone wrong", len(shop.orders_that_break(*BOOKS)))


def money(shop: ShopRun) -> Cost:
    over = [balance for balance in balances(shop) if balance.overcharged]
    under = [balance for balance in balances(shop) if balance.undercharged]
    charged, given = wrongly_charged(shop), _given_away(shop)
    orders, clauses = {balance.order for balance in (*over, *under)}, []
    if over:
        customers = len({balance.customer for balance in over})
        clauses.append(f"{_were(customers, 'customer')} wrongly charged {dollars(charged.value)}")
    if under:
        clauses.append(f"the shop gave away {dollars(given.value)} in goods and refunds")
    if clauses:
        return _of_orders(shop, orders, names(clauses), *((charged, given) if over else (given, charged)))
    # The ledgers are right, so a violation lies in the accounts themselves.
    off = sum(abs(audit.books.spent - audit.owed()) for audit in shop.audits)
    clause = f"the customers' accounts are off by {dollars(off)}"
    return Cost(Damage(off, "dollars", clause), (charged, given))


def stock(shop: ShopRun) -> Cost:
    wrong = [balance for balance in balances(shop) if balance.miscounted_units]
    totals = max(
        (abs(audit.books.units_taken - audit.books.units_shipped) for audit in shop.audits), default=0
    )
    units = sum(balance.miscounted_units for balance in wrong) or totals
    clause = f"inventory is wrong about {format_count(units, 'unit')} of stock"
    figure = _harm("unitsMiscounted", "Units of stock miscounted", units)
    return _of_orders(shop, (balance.order for balance in wrong), clause, figure)


def paid_or_shipped(shop: ShopRun) -> Cost:
    unshipped = [balance for balance in balances(shop) if balance.charges > 0 >= balance.parcels]
    unpaid = [balance for balance in balances(shop) if balance.parcels > 0 >= balance.charges]
    clauses = []
    if unshipped:
        amount = dollars(sum(balance.overcharged for balance in unshipped))
        clauses.append(f"{_were(len(unshipped), 'order')} paid ({amount}) and not shipped")
    if unpaid:
        amount = dollars(sum(balance.undercharged for balance in unpaid))
        clauses.append(f"{_were(len(unpaid), 'order')} shipped and not paid ({amount})")
    orders = [balance.order for balance in (*unshipped, *unpaid)]
    figure = _harm("ordersOnlyPaidOrShipped", "Orders only paid or only shipped", len(orders))
    return _of_orders(shop, orders, " and ".join(clauses), figure, wrongly_charged(shop))


def unfinished(shop: ShopRun) -> Cost:
    orders = shop.orders_that_break("ordersFinished")
    # Otherwise some have ended, but with effects that do not fit their end.
    state = "unfinished" if all(shop.state_of(order) not in FINAL for order in orders) else "half done"
    clause = f"{len(orders):,} of {format_count(len(shop.placements), 'order')} stayed {state}"
    return _of_orders(shop, orders, clause, _harm("ordersUnfinished", "Orders left unfinished", len(orders)))


def repeated(shop: ShopRun) -> Cost:
    repeats: dict[str, list[int]] = {}
    for audit in shop.audits:
        for (_, effect), count in audit.counts.items():
            if count > 1:
                repeats.setdefault(effect, []).append(count)
    clauses = [
        f"{_were(len(counts), 'order')} {effect} {'twice' if max(counts) == 2 else 'more than once'}"
        for effect, counts in sorted(repeats.items())
    ]
    orders = shop.orders_that_break("effectsOnce")
    figure = _harm("ordersWithRepeatedStep", "Orders with a repeated step", len(orders))
    return _of_orders(shop, orders, names(clauses) if clauses else "", figure, _given_away(shop))


def without_order(shop: ShopRun) -> Cost:
    orders = shop.orders_that_break("effectsHaveOrders")
    clause = f"services acted on {format_count(len(orders), 'order')} that the orders service does not have"
    figure = _harm("ordersInvented", "Orders acted on but never stored", len(orders))
    return _of_orders(shop, orders, clause, figure)


def broken_answers(shop: ShopRun) -> Cost:
    orders = shop.orders_that_break("answersKept")
    clause = f"customers were told something untrue about {format_count(len(orders), 'order')}"
    return _of_orders(
        shop, orders, clause, _harm("answersBroken", "Orders with an untrue answer", len(orders))
    )


OF_BOOKS: Final[dict[str, Callable[[ShopRun], Cost]]] = {
    "effectsOnce": repeated,
    "effectsHaveOrders": without_order,
    "shippedIfPaid": paid_or_shipped,
    "moneyConserved": money,
    "ordersFinished": unfinished,
    "stockConserved": stock,
    "answersKept": broken_answers,
}


def books(shop: ShopRun) -> Cost:
    """Returns the number of orders that went wrong, with the most specific thing that happened to them."""
    orders, figures = shop.orders_that_break(*BOOKS), (gone_wrong(shop), wrongly_charged(shop))
    clause = f"{len(orders):,} of {format_count(len(shop.placements), 'order')} went wrong"
    if name := next((name for name in BOOKS if shop.problems[name]), None):
        specific = OF_BOOKS[name](shop).damage
        if shop.orders_that_break(name) == orders:
            return Cost(specific, figures)
        if name == "shippedIfPaid":  # A second count of orders would read as further orders.
            specific = money(shop).damage
        clause = f"{clause} and {specific.clause}"
    return _of_orders(shop, orders, clause, *figures)


def _first_times(seen: Iterable[tuple[Operation, str]]) -> list[int]:
    """Returns the start of the first read of each order."""
    first: dict[str, int] = {}
    for read, order in seen:
        first.setdefault(order, read.start)
    return list(first.values())


def half_done(shop: ShopRun) -> Cost:
    times = _first_times(sightings.half_done_reads(shop))
    figure = _harm("ordersSeenHalfDone", "Orders seen half done", len(times))
    return _of_moments(times, f"customers saw {format_count(len(times), 'order')} half done", figure)


def progress_unknown(shop: ShopRun) -> Cost:
    lagging_reads = list(sightings.uninformed_reads(shop))
    times = _first_times((read, order) for read, order, _ in lagging_reads)
    longest = format_duration(max((delay_ns for _, _, delay_ns in lagging_reads), default=0))
    clause = (
        f"{format_count(len(times), 'order')} still showed as pending up to {longest} after the first step"
    )
    return _of_moments(
        times, clause, _harm("ordersProgressUnknown", "Orders with hidden progress", len(times))
    )


def blocked(shop: ShopRun) -> Cost:
    waited, doubts = sightings.blocked(shop), sightings.lasting_doubts(shop)
    # A blocked request is dated by when the holder of its lock got stuck, whatever other fault came later.
    times: list[int] = []
    for request in waited:
        open_since = (doubt.began_ns for doubt in doubts if doubt.is_open_at(request.start))
        times.append(next(open_since, request.start))
    return _of_moments(
        times,
        f"{_were(len(waited), 'request')} blocked by a locked row and failed",
        _harm("requestsBlocked", "Requests blocked", len(waited)),
        _harm("blockedMs", "Time with a request blocked", _covered_ns(waited) / NS_PER_MS, "ms"),
    )


def _covered_ns(operations: Sequence[Operation]) -> int:
    """Returns the time in which at least one of the operations, which are ordered by start, was under way."""
    total_ns = until_ns = 0
    for operation in operations:
        end_ns = operation.completed or operation.start
        total_ns += max(end_ns - max(operation.start, until_ns), 0)
        until_ns = max(until_ns, end_ns)
    return total_ns


def own_order_missing(shop: ShopRun) -> Cost:
    missing = list(sightings.forgetful_reads(shop))
    longest = format_duration(max((read.start - (placed.end or 0) for read, placed in missing), default=0))
    reads = format_count(len(missing), "read")
    clause = f"{reads} lacked the customer's own order, up to {longest} after it was accepted"
    figure = _harm("readsWithoutOwnOrder", "Reads without the customer's own order", len(missing))
    return _of_moments((read.start for read, _ in missing), clause, figure)


def wrong_read_model(shop: ShopRun) -> Cost:
    orders = shop.orders_that_break("readModelsAgree")
    clause = f"a read model stayed wrong about {len(orders):,} of {format_count(len(shop.orders), 'order')}"
    # An order's last change is the event that the projector missed or misread.
    times = (shop.time_of(shop.orders[order].changed_us) for order in orders)
    return _of_moments(times, clause, _harm("ordersMisread", "Orders wrong in a read model", len(orders)))


def repeated_mails(shop: ShopRun) -> Cost:
    """Returns the confirmations that were mailed again. A mail has no time, so no fault can be blamed."""
    counts: Counter[int] = Counter()
    for audit in shop.audits:
        counts.update(count for count in audit.books.mails.values() if count > 1)
    often = "twice" if counts.keys() == {2} else "more than once"
    clause = f"{_were(counts.total(), 'confirmation')} mailed {often}"
    return _of_moments((), clause, _harm("mailsRepeated", "Confirmations mailed again", counts.total()))


def differing_replays(shop: ShopRun) -> Cost:
    pairs = list(sightings.replayed(shop))
    times = [replay.time_ns for original, replay in pairs if original.facts.digest != replay.facts.digest]
    positions = f"{len(times):,} of {format_count(len(pairs), 'position')}"
    figure = _harm("replayDifferences", "Positions at which a replay differed", len(times))
    return _of_moments(times, f"a rebuilt read model differed from the original at {positions}", figure)
