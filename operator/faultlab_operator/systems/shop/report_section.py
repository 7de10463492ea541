"""Reports what became of a shop's orders, from the history and the books. Pure."""

from collections import Counter
from collections.abc import Iterator
from typing import Final

from faultlab.checker.shop_audit import BOOKS
from faultlab.contract.run import TableRecord
from faultlab.contract.shop import FINAL
from faultlab.text import format_count
from faultlab_operator.common.formatting import (
    format_dollars,
    format_duration,
    format_history_time,
    format_number,
)
from faultlab_operator.systems.contract import ReportSection, SystemRun
from faultlab_operator.systems.shop import damage, observations
from faultlab_operator.systems.shop.history import ShopRun
from faultlab_operator.systems.shop.losses import OrderBalance, compute_balances
from faultlab_operator.systems.shop.order_trace import build_order_trace
from faultlab_operator.systems.shop.remarks import build_remarks, describe_correct_read_models
from faultlab_operator.systems.shop.speed import build_speed_table, iter_speed_figures, measure_speeds
from faultlab_operator.systems.shop.timeline import narrate_events
from faultlab_operator.systems.shop.weaknesses import find_culprit

_NO_ORDERS: Final = "No customer ordered anything: write for example mix: {read: 40, write: 0, order: 60}."
_MAX_REMARKS: Final = 2


def build_report_section(run: SystemRun) -> ReportSection:
    """Returns the report's section on what customers saw, the books, the damage and the speed.

    One of its tables traces the order that the headline is about. Without an audit it has no tables or
    figures, and says why.
    """
    shop = ShopRun(run)
    if not shop.placements:
        return ReportSection(story=(_NO_ORDERS,))
    timed = narrate_events(shop)
    observed = (
        *_describe_blocked_requests(shop),
        *_describe_read_anomalies(shop),
        *_describe_read_models(shop),
    )
    if not shop.is_audited:
        explanation = (
            f"{_to_sentence(shop.explain_missing_audit())} A longer settle gives the shop more time."
        )
        return ReportSection(story=(*observed, explanation), timed=timed, headline=(explanation,))
    all_remarks = build_remarks(shop)
    periods = measure_speeds(shop)
    known = shop.placements.keys() | shop.orders.keys() | shop.ledger.keys()
    example = [
        build_order_trace(shop, remark.order)
        for remark in all_remarks
        if remark.order and remark.order in known
    ][:1]
    candidate_tables = (
        build_books_table(shop),
        build_damage_table(shop),
        *example,
        build_speed_table(periods),
    )
    weakness = find_culprit(shop)
    return ReportSection(
        story=(*observed, *([weakness.explanation] if weakness else []), _describe_result(shop)),
        timed=timed,
        headline=tuple(dict.fromkeys(remark.text for remark in all_remarks))[:_MAX_REMARKS],
        tables=tuple(table for table in candidate_tables if table.rows),
        figures=(
            damage.compute_overcharged_figure(shop),
            damage.compute_gone_wrong_figure(shop),
            *iter_speed_figures(periods),
        ),
    )


def _to_sentence(clause: str) -> str:
    """Capitalizes the clause, and ends it with a period."""
    return f"{clause[0].upper()}{clause[1:]}."


def _describe_result(shop: ShopRun) -> str:
    """Returns a sentence on whether the books balance, with the orders shipped and paid or the damage."""
    if not shop.books_balance:
        return f"The books do not balance: {damage.measure_books(shop).damage.clause}."
    states = Counter(row.state for row in shop.orders.values())
    paid = format_dollars(sum(audit.books.spent for audit in shop.audits))
    placed = format_count(len(shop.placements), "order")
    return (
        f"The books balance: {states['confirmed']:,} of {placed} were shipped and paid ({paid}); "
        "the others were refused or cancelled, and cost nobody anything."
    )


def _describe_blocked_requests(shop: ShopRun) -> Iterator[str]:
    """Yields a sentence on how many requests failed waiting for a locked row, when and how long, if any."""
    if waited := observations.find_blocked_requests(shop):
        longest = format_duration(max((request.completed or 0) - request.start for request in waited))
        span = f"Between {format_history_time(waited[0].start)} and {format_history_time(waited[-1].start)}"
        count = format_count(len(waited), "request")
        yield f"{span}, {count} needed a locked row, waited up to {longest} and failed."


def _describe_read_anomalies(shop: ShopRun) -> Iterator[str]:
    """Yields a sentence for each read anomaly that the scenario asks about.

    Every saga shows them a little.
    """
    for check, anomaly, cost in (
        ("ownOrdersSeen", "ownOrderMissing", damage.measure_missing_own_orders),
        ("progressKnown", "progressUnknown", damage.measure_unknown_progress),
        ("ordersIsolated", "halfDoneSeen", damage.measure_half_done_reads),
    ):
        if shop.is_expected(check, anomaly) and (cost_damage := cost(shop).damage).size:
            yield _to_sentence(cost_damage.clause)


def _describe_read_models(shop: ShopRun) -> Iterator[str]:
    """Yields sentences on whether the read models and their replays were right, and on repeated mails."""
    if shop.problems["readModelsAgree"]:
        yield _to_sentence(damage.measure_wrong_read_model(shop).damage.clause)
    elif shop.is_audited and shop.audits[0].books.read_models:
        yield describe_correct_read_models(shop)
    if pairs := list(observations.pair_replayed_checkpoints(shop)):
        same = sum(original.facts.digest == replay.facts.digest for original, replay in pairs)
        positions = format_count(len(pairs), "earlier position")
        yield f"The rebuilt read model was the same as the original at {same:,} of {positions}."
    if shop.problems["mailsOnce"]:
        yield _to_sentence(damage.measure_repeated_mails(shop).damage.clause)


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
