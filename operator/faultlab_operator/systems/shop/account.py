"""Reports what became of a shop's orders, from the history and the books. Pure."""

from collections import Counter
from collections.abc import Iterator
from typing import Final

from faultlab_operator.common.formatting import dollars, format_count, format_duration, seconds
from faultlab_operator.systems.contract import ReportSection, SystemRun
from faultlab_operator.systems.shop import damage, sightings, tables
from faultlab_operator.systems.shop.history import ShopRun
from faultlab_operator.systems.shop.remarks import models_right, remarks
from faultlab_operator.systems.shop.speed import speed_figures, speed_table, speeds
from faultlab_operator.systems.shop.timeline import timeline
from faultlab_operator.systems.shop.way import way
from faultlab_operator.systems.shop.weaknesses import culprit

_NO_ORDERS: Final = "No customer ordered anything: write for example mix: {read: 40, write: 0, order: 60}."
_MOST_REMARKS: Final = 2


def account(run: SystemRun) -> ReportSection:
    """Returns the report's section. One of its tables traces the order that the headline is about."""
    shop = ShopRun(run)
    if not shop.placements:
        return ReportSection(story=(_NO_ORDERS,))
    timed, observed = timeline(shop), (*_blocked(shop), *_reads(shop), *_read_models(shop))
    if not shop.is_audited:
        explanation = f"{_sentence(shop.why_not_audited())} A longer settle gives the shop more time."
        return ReportSection(story=(*observed, explanation), timed=timed, headline=(explanation,))
    all_remarks, periods = remarks(shop), speeds(shop)
    known = shop.placements.keys() | shop.orders.keys() | shop.ledger.keys()
    example = [way(shop, remark.order) for remark in all_remarks if remark.order and remark.order in known][
        :1
    ]
    candidate_tables = (tables.books(shop), tables.damage(shop), *example, speed_table(periods))
    weakness = culprit(shop)
    return ReportSection(
        story=(*observed, *([weakness.explanation] if weakness else []), _result(shop)),
        timed=timed,
        headline=tuple(dict.fromkeys(remark.text for remark in all_remarks))[:_MOST_REMARKS],
        tables=tuple(table for table in candidate_tables if table.rows),
        figures=(damage.wrongly_charged(shop), damage.gone_wrong(shop), *speed_figures(periods)),
    )


def _sentence(clause: str) -> str:
    return f"{clause[0].upper()}{clause[1:]}."


def _result(shop: ShopRun) -> str:
    if not shop.books_balance:
        return f"The books do not balance: {damage.books(shop).damage.clause}."
    states = Counter(row.state for row in shop.orders.values())
    paid = dollars(sum(audit.books.spent for audit in shop.audits))
    placed = format_count(len(shop.placements), "order")
    return (
        f"The books balance: {states['confirmed']:,} of {placed} were shipped and paid ({paid}); "
        "the others were refused or cancelled, and cost nobody anything."
    )


def _blocked(shop: ShopRun) -> Iterator[str]:
    if waited := sightings.blocked(shop):
        longest = format_duration(max((request.completed or 0) - request.start for request in waited))
        span = f"Between {seconds(waited[0].start)} and {seconds(waited[-1].start)}"
        count = format_count(len(waited), "request")
        yield f"{span}, {count} needed a locked row, waited up to {longest} and failed."


def _reads(shop: ShopRun) -> Iterator[str]:
    """Yields a sentence for each read anomaly that the scenario asks about.

    Every saga shows them a little.
    """
    for check, anomaly, cost in (
        ("ownOrdersSeen", "ownOrderMissing", damage.own_order_missing),
        ("progressKnown", "progressUnknown", damage.progress_unknown),
        ("ordersIsolated", "halfDoneSeen", damage.half_done),
    ):
        if shop.asks_about(check, anomaly) and (cost_damage := cost(shop).damage).size:
            yield _sentence(cost_damage.clause)


def _read_models(shop: ShopRun) -> Iterator[str]:
    if shop.problems["readModelsAgree"]:
        yield _sentence(damage.wrong_read_model(shop).damage.clause)
    elif shop.is_audited and shop.audits[0].books.read_models:
        yield models_right(shop)
    if pairs := list(sightings.replayed(shop)):
        same = sum(original.facts.digest == replay.facts.digest for original, replay in pairs)
        positions = format_count(len(pairs), "earlier position")
        yield f"The rebuilt read model was the same as the original at {same:,} of {positions}."
    if shop.problems["mailsOnce"]:
        yield _sentence(damage.repeated_mails(shop).damage.clause)
