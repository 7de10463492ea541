"""The size of each of a shop's anomalies: a `Damage` if it occurred, and its figures in any case. Pure.

A figure has the same name whatever `transactions` is, so that the three ways can be compared.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from typing import Final, NamedTuple

from faultlab.checker.shop_audit import BOOKS
from faultlab.contract.shop import FINAL
from faultlab.contract.summary import Damage, Figure, Unit
from faultlab.history.operations import Operation
from faultlab.text import format_count, join_names, pluralize
from faultlab_operator.common.formatting import format_dollars, format_duration
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.systems.shop import observations
from faultlab_operator.systems.shop.history import ShopRun
from faultlab_operator.systems.shop.losses import compute_balances
from faultlab_operator.systems.shop.onsets import find_order_onsets


class Cost(NamedTuple):
    """The size of one anomaly, as a damage and as figures."""

    damage: Damage
    """Meaningful only if the check is violated."""
    figures: tuple[Figure, ...]


def _format_count_with_was(count: int, noun: str) -> str:
    """Returns a phrase such as `1 order was` or `3 orders were`."""
    return f"{format_count(count, noun)} {pluralize(count, 'was', 'were')}"


def _make_harm_figure(name: str, label: str, value: float, unit: Unit = "count") -> Figure:
    """Returns a figure that is marked as a measure of harm."""
    return Figure(name, label, value, unit, harm=True)


def _make_cost_for_orders(shop: ShopRun, orders: Iterable[str], clause: str, *figures: Figure) -> Cost:
    """Returns a cost whose size is the first figure, dated by the times when these orders broke."""
    onsets_ns = tuple(find_order_onsets(shop, orders).values())
    return Cost(Damage(figures[0].value, figures[0].unit, clause, onsets_ns), figures)


def _make_cost_at_times(times_ns: Iterable[int], clause: str, *figures: Figure) -> Cost:
    """Returns a cost whose damage occurred at these times, and has the first figure's value and unit."""
    return Cost(Damage(figures[0].value, figures[0].unit, clause, tuple(sorted(times_ns))), figures)


def compute_overcharged_figure(shop: ShopRun) -> Figure:
    """Returns the figure of the total dollars that customers were wrongly charged."""
    amount = sum(balance.overcharged for balance in compute_balances(shop))
    return _make_harm_figure("dollarsWronglyCharged", "Wrongly charged", amount, "dollars")


def _compute_given_away_figure(shop: ShopRun) -> Figure:
    """Returns the figure of the total dollars that the shop gave away in goods and refunds."""
    amount = sum(balance.given_away for balance in compute_balances(shop))
    return _make_harm_figure("dollarsGivenAway", "Given away by the shop", amount, "dollars")


def compute_gone_wrong_figure(shop: ShopRun) -> Figure:
    """Returns the figure of how many orders broke any rule of the books."""
    return _make_harm_figure("ordersGoneWrong", "Orders gone wrong", len(shop.find_broken_orders(*BOOKS)))


def measure_money_mismatch(shop: ShopRun) -> Cost:
    """Returns the dollars wrongly charged or given away, or else by how much the accounts are off."""
    over = [balance for balance in compute_balances(shop) if balance.overcharged]
    under = [balance for balance in compute_balances(shop) if balance.undercharged]
    charged = compute_overcharged_figure(shop)
    given = _compute_given_away_figure(shop)
    orders = {balance.order for balance in (*over, *under)}
    clauses = []
    if over:
        customers = len({balance.customer for balance in over})
        clauses.append(
            f"{_format_count_with_was(customers, 'customer')} wrongly charged {format_dollars(charged.value)}"
        )
    if under:
        clauses.append(f"the shop gave away {format_dollars(given.value)} in goods and refunds")
    if clauses:
        return _make_cost_for_orders(
            shop, orders, join_names(clauses), *((charged, given) if over else (given, charged))
        )
    # The ledgers are right, so a violation lies in the accounts themselves.
    off = sum(abs(audit.books.spent - audit.compute_amount_owed()) for audit in shop.audits)
    clause = f"the customers' accounts are off by {format_dollars(off)}"
    return Cost(Damage(off, "dollars", clause), (charged, given))


def measure_stock_mismatch(shop: ShopRun) -> Cost:
    """Returns how many units of stock the inventory miscounted, by order or else from the totals."""
    wrong = [balance for balance in compute_balances(shop) if balance.miscounted_units]
    totals = max(
        (abs(audit.books.units_taken - audit.books.units_shipped) for audit in shop.audits), default=0
    )
    units = sum(balance.miscounted_units for balance in wrong) or totals
    clause = f"inventory is wrong about {format_count(units, 'unit')} of stock"
    figure = _make_harm_figure("unitsMiscounted", "Units of stock miscounted", units)
    return _make_cost_for_orders(shop, (balance.order for balance in wrong), clause, figure)


def measure_only_paid_or_shipped(shop: ShopRun) -> Cost:
    """Returns how many orders were paid but not shipped, or shipped but not paid, with the amounts."""
    unshipped = [balance for balance in compute_balances(shop) if balance.charges > 0 >= balance.parcels]
    unpaid = [balance for balance in compute_balances(shop) if balance.parcels > 0 >= balance.charges]
    clauses = []
    if unshipped:
        amount = format_dollars(sum(balance.overcharged for balance in unshipped))
        clauses.append(f"{_format_count_with_was(len(unshipped), 'order')} paid ({amount}) and not shipped")
    if unpaid:
        amount = format_dollars(sum(balance.undercharged for balance in unpaid))
        clauses.append(f"{_format_count_with_was(len(unpaid), 'order')} shipped and not paid ({amount})")
    orders = [balance.order for balance in (*unshipped, *unpaid)]
    figure = _make_harm_figure("ordersOnlyPaidOrShipped", "Orders only paid or only shipped", len(orders))
    return _make_cost_for_orders(
        shop, orders, " and ".join(clauses), figure, compute_overcharged_figure(shop)
    )


def measure_unfinished_orders(shop: ShopRun) -> Cost:
    """Returns how many orders broke the rule `ordersFinished`, by staying unfinished or half done."""
    orders = shop.find_broken_orders("ordersFinished")
    # Otherwise some have ended, but with effects that do not fit their end.
    state = "unfinished" if all(shop.get_state(order) not in FINAL for order in orders) else "half done"
    clause = f"{len(orders):,} of {format_count(len(shop.placements), 'order')} stayed {state}"
    return _make_cost_for_orders(
        shop, orders, clause, _make_harm_figure("ordersUnfinished", "Orders left unfinished", len(orders))
    )


def measure_repeated_effects(shop: ShopRun) -> Cost:
    """Returns how many orders had a step happen more than once, and what the shop gave away."""
    repeats: dict[str, list[int]] = {}
    for audit in shop.audits:
        for (_, effect), count in audit.counts.items():
            if count > 1:
                repeats.setdefault(effect, []).append(count)
    clauses = [
        f"{_format_count_with_was(len(counts), 'order')} {effect} "
        f"{'twice' if max(counts) == 2 else 'more than once'}"
        for effect, counts in sorted(repeats.items())
    ]
    orders = shop.find_broken_orders("effectsOnce")
    figure = _make_harm_figure("ordersWithRepeatedStep", "Orders with a repeated step", len(orders))
    return _make_cost_for_orders(
        shop, orders, join_names(clauses) if clauses else "", figure, _compute_given_away_figure(shop)
    )


def measure_effects_without_order(shop: ShopRun) -> Cost:
    """Returns how many orders the services acted on although the orders service never stored them."""
    orders = shop.find_broken_orders("effectsHaveOrders")
    clause = f"services acted on {format_count(len(orders), 'order')} that the orders service does not have"
    figure = _make_harm_figure("ordersInvented", "Orders acted on but never stored", len(orders))
    return _make_cost_for_orders(shop, orders, clause, figure)


def measure_broken_answers(shop: ShopRun) -> Cost:
    """Returns how many orders ended otherwise than their customers were told."""
    orders = shop.find_broken_orders("answersKept")
    clause = f"customers were told something untrue about {format_count(len(orders), 'order')}"
    return _make_cost_for_orders(
        shop, orders, clause, _make_harm_figure("answersBroken", "Orders with an untrue answer", len(orders))
    )


MEASURE_BY_CHECK: Final[dict[str, Callable[[ShopRun], Cost]]] = {
    "effectsOnce": measure_repeated_effects,
    "effectsHaveOrders": measure_effects_without_order,
    "shippedIfPaid": measure_only_paid_or_shipped,
    "moneyConserved": measure_money_mismatch,
    "ordersFinished": measure_unfinished_orders,
    "stockConserved": measure_stock_mismatch,
    "answersKept": measure_broken_answers,
}


def measure_books(shop: ShopRun) -> Cost:
    """Returns the number of orders that went wrong, with the most specific thing that happened to them."""
    orders = shop.find_broken_orders(*BOOKS)
    figures = (compute_gone_wrong_figure(shop), compute_overcharged_figure(shop))
    clause = f"{len(orders):,} of {format_count(len(shop.placements), 'order')} went wrong"
    if name := next((name for name in BOOKS if shop.problems[name]), None):
        specific = MEASURE_BY_CHECK[name](shop).damage
        if shop.find_broken_orders(name) == orders:
            return Cost(specific, figures)
        if name == "shippedIfPaid":  # A second count of orders would read as further orders.
            specific = measure_money_mismatch(shop).damage
        clause = f"{clause} and {specific.clause}"
    return _make_cost_for_orders(shop, orders, clause, *figures)


def _list_first_read_times(reads_and_orders: Iterable[tuple[Operation, str]]) -> list[int]:
    """Returns, for each distinct customer order, the start time of the first read paired with it."""
    first: dict[str, int] = {}
    for read, order in reads_and_orders:
        first.setdefault(order, read.start)
    return list(first.values())


def measure_half_done_reads(shop: ShopRun) -> Cost:
    """Returns how many orders customers saw half done, each dated by the first such read."""
    times = _list_first_read_times(observations.find_half_done_reads(shop))
    figure = _make_harm_figure("ordersSeenHalfDone", "Orders seen half done", len(times))
    return _make_cost_at_times(times, f"customers saw {format_count(len(times), 'order')} half done", figure)


def measure_unknown_progress(shop: ShopRun) -> Cost:
    """Returns how many orders showed as pending long after their first step, and the longest delay."""
    lagging_reads = list(observations.find_lagging_reads(shop))
    times = _list_first_read_times((read, order) for read, order, _ in lagging_reads)
    longest = format_duration(max((delay_ns for _, _, delay_ns in lagging_reads), default=0))
    clause = (
        f"{format_count(len(times), 'order')} still showed as pending up to {longest} after the first step"
    )
    return _make_cost_at_times(
        times, clause, _make_harm_figure("ordersProgressUnknown", "Orders with hidden progress", len(times))
    )


def measure_blocked_requests(shop: ShopRun) -> Cost:
    """Returns how many requests failed waiting for a locked row, and for how long any request was blocked."""
    waited = observations.find_blocked_requests(shop)
    doubts = observations.find_in_doubt_transactions(shop)
    # A blocked request is dated by when the holder of its lock got stuck, whatever other fault came later.
    times: list[int] = []
    for request in waited:
        open_since = (doubt.began_ns for doubt in doubts if doubt.is_open_at(request.start))
        times.append(next(open_since, request.start))
    return _make_cost_at_times(
        times,
        f"{_format_count_with_was(len(waited), 'request')} blocked by a locked row and failed",
        _make_harm_figure("requestsBlocked", "Requests blocked", len(waited)),
        _make_harm_figure(
            "blockedMs", "Time with a request blocked", _compute_covered_ns(waited) / NS_PER_MS, "ms"
        ),
    )


def _compute_covered_ns(operations: Sequence[Operation]) -> int:
    """Returns the time in which at least one of the operations, which are ordered by start, was under way."""
    total_ns = until_ns = 0
    for operation in operations:
        end_ns = operation.completed or operation.start
        total_ns += max(end_ns - max(operation.start, until_ns), 0)
        until_ns = max(until_ns, end_ns)
    return total_ns


def measure_missing_own_orders(shop: ShopRun) -> Cost:
    """Returns how many reads lacked the customer's own accepted order, and the longest such delay."""
    missing = list(observations.find_reads_missing_own_order(shop))
    longest = format_duration(max((read.start - (placed.end or 0) for read, placed in missing), default=0))
    reads = format_count(len(missing), "read")
    clause = f"{reads} lacked the customer's own order, up to {longest} after it was accepted"
    figure = _make_harm_figure("readsWithoutOwnOrder", "Reads without the customer's own order", len(missing))
    return _make_cost_at_times((read.start for read, _ in missing), clause, figure)


def measure_wrong_read_model(shop: ShopRun) -> Cost:
    """Returns how many orders a read model was still wrong about in the end, dated by their last change."""
    orders = shop.find_broken_orders("readModelsAgree")
    clause = f"a read model stayed wrong about {len(orders):,} of {format_count(len(shop.orders), 'order')}"
    # An order's last change is the event that the projector missed or misread.
    times = (shop.to_history_ns(shop.orders[order].changed_us) for order in orders)
    return _make_cost_at_times(
        times, clause, _make_harm_figure("ordersMisread", "Orders wrong in a read model", len(orders))
    )


def measure_repeated_mails(shop: ShopRun) -> Cost:
    """Returns the confirmations that were mailed again. A mail has no time, so no fault can be blamed."""
    counts: Counter[int] = Counter()
    for audit in shop.audits:
        counts.update(count for count in audit.books.mails.values() if count > 1)
    often = "twice" if counts.keys() == {2} else "more than once"
    clause = f"{_format_count_with_was(counts.total(), 'confirmation')} mailed {often}"
    return _make_cost_at_times(
        (), clause, _make_harm_figure("mailsRepeated", "Confirmations mailed again", counts.total())
    )


def measure_differing_replays(shop: ShopRun) -> Cost:
    """Returns at how many log positions a rebuilt read model differed from the original."""
    pairs = list(observations.pair_replayed_checkpoints(shop))
    times = [replay.time_ns for original, replay in pairs if original.facts.digest != replay.facts.digest]
    positions = f"{len(times):,} of {format_count(len(pairs), 'position')}"
    figure = _make_harm_figure("replayDifferences", "Positions at which a replay differed", len(times))
    return _make_cost_at_times(
        times, f"a rebuilt read model differed from the original at {positions}", figure
    )
