"""One order's way through the shop, put together from the history, four databases and the events. Pure."""

from collections.abc import Iterator
from typing import Final

from faultlab.contract.facts.shop import Doubt, LateRow, Resolution, ResumedSagas, SagaAction
from faultlab.contract.run import TableRecord
from faultlab.contract.shop import LOCKED, UNDONE_BY, short
from faultlab.history.operations import Operation
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.systems.shop.history import ShopRun

Step = tuple[int, str, str]
"""When, who, and what."""

_SERVICE_OF: Final = {
    effect: service
    for service, pair in zip(("inventory", "payments", "shipping"), UNDONE_BY.items(), strict=True)
    for effect in pair
}
_SAGA_EVENTS: Final = {
    "StepTimedOut": "gave up waiting for {action}, and compensated",
    "CompensatedEarly": "had nothing to {action} yet, and left a note for the step",
    "LateStepIgnored": "was about to {action}, found the compensation's note, and did nothing",
    "DuplicateIgnored": "was asked again to {action}, and did nothing",
}


def way(shop: ShopRun, order: str) -> TableRecord:
    steps = [*_requests(shop, order), *_stored(shop, order), *_reported(shop, order)]
    steps.sort(key=lambda step: step[0])
    rows = tuple((f"{at_ns / NS_PER_S:.3f} s", who, what) for at_ns, who, what in steps)
    wanted = shop.placements[order].value if order in shop.placements else None
    goods = f" (item {wanted['item']}, quantity {wanted['units']})" if wanted else ""
    return TableRecord(f"The way of {short(order)}{goods}", ("at", "who", "what"), rows)


def _requests(shop: ShopRun, order: str) -> Iterator[Step]:
    placed = [shop.placements[order]] if order in shop.placements else []
    for each in (*placed, *shop.cancellations_of(order)):
        yield each.start, "customer", "ordered" if each.f == "order" else "asked to cancel"
        if each.completed is not None:
            yield each.completed, "customer", _answer(each)


def _answer(request: Operation) -> str:
    if request.outcome == "ok":
        return f"was told: {request.result}"
    if request.outcome == "info":
        return "got no definite answer"
    return "was refused: a row is locked" if (request.error or "").startswith(LOCKED) else "was refused"


def _stored(shop: ShopRun, order: str) -> Iterator[Step]:
    """A row has the time at which it was written, which in two-phase commit is before the vote."""
    done: set[str] = set()
    for entry in shop.ledger.get(order, ()):
        again = " again" if entry.effect in done else ""
        done.add(entry.effect)
        yield shop.time_of(entry.at_us), _SERVICE_OF[entry.effect], f"{entry.effect}{again}"
    if (row := shop.orders.get(order)) is not None:
        changed = row.changed_us != row.placed_us
        yield shop.time_of(row.placed_us), "orders", "stored" if changed else f"stored as {row.state}"
        if changed:
            yield shop.time_of(row.changed_us), "orders", row.state


def _reported(shop: ShopRun, order: str) -> Iterator[Step]:
    for event_type, text in _SAGA_EVENTS.items():
        for report in shop.reports(event_type, SagaAction):
            if report.facts.order == order:
                yield report.time_ns, report.member, text.format(action=report.facts.action)
    for resumed in shop.reports("SagasResumed", ResumedSagas):
        if command := resumed.facts.commands.get(order):
            yield resumed.time_ns, resumed.member, f"restarted, and sent {command} again"
    for late in shop.reports("CommittedLate", LateRow):
        if late.facts.order == order:
            text = f"published its outbox row {late.facts.number:,}, after row {late.facts.after:,}"
            yield late.time_ns, late.member, text
    for event_type, text in (("InDoubt", "is in doubt"), ("StillPrepared", "still has it prepared")):
        for doubt in shop.reports(event_type, Doubt):
            if doubt.facts.order == order:
                locks = f", with a lock in {' and '.join(doubt.facts.tables)}" if doubt.facts.tables else ""
                yield doubt.time_ns, doubt.member, f"{text}{locks}"
    for end in shop.reports("DoubtResolved", Resolution):
        if end.facts.order == order:
            yield end.time_ns, end.member, "committed" if end.facts.committed else "aborted"
