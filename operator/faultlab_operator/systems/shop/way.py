"""Traces one order through the shop, from the history, the four databases and the events. Pure."""

from collections.abc import Iterator
from typing import Final

from faultlab.contract.facts.shop import InDoubt, LateRow, Resolution, ResumedSagas, SagaAction
from faultlab.contract.run import TableRecord
from faultlab.contract.shop import LOCKED, UNDONE_BY, strip_load_prefix
from faultlab.history.operations import Operation
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.systems.shop.history import ShopRun

Step = tuple[int, str, str]
"""The time in ns, the actor, and what happened."""

_SERVICE_OF: Final[dict[str, str]] = {}
"""The service that is responsible for each effect, and for the compensation that undoes it."""
for _service, _effects in zip(("inventory", "payments", "shipping"), UNDONE_BY.items(), strict=True):
    _SERVICE_OF.update(dict.fromkeys(_effects, _service))
_SAGA_EVENTS: Final = {
    "StepTimedOut": "gave up waiting for {action}, and compensated",
    "CompensatedEarly": "had nothing to {action} yet, and left a note for the step",
    "LateStepIgnored": "was about to {action}, found the compensation's note, and did nothing",
    "DuplicateIgnored": "was asked again to {action}, and did nothing",
}


def way(shop: ShopRun, order: str) -> TableRecord:
    """Returns a table of everything that happened to one order, in order of time."""
    steps = [*_requests(shop, order), *_stored(shop, order), *_reported(shop, order)]
    steps.sort(key=lambda step: step[0])
    rows = tuple((f"{at_ns / NS_PER_S:.3f} s", actor, action) for at_ns, actor, action in steps)
    request = shop.placements[order].value if order in shop.placements else None
    goods = f" (item {request['item']}, quantity {request['units']})" if request else ""
    return TableRecord(f"The way of {strip_load_prefix(order)}{goods}", ("at", "who", "what"), rows)


def _requests(shop: ShopRun, order: str) -> Iterator[Step]:
    placed = [shop.placements[order]] if order in shop.placements else []
    for request in (*placed, *shop.cancellations_of(order)):
        yield request.start, "customer", "ordered" if request.f == "order" else "asked to cancel"
        if request.completed is not None:
            yield request.completed, "customer", _answer(request)


def _answer(request: Operation) -> str:
    if request.outcome == "ok":
        return f"was told: {request.result}"
    if request.outcome == "info":
        return "got no definite answer"
    return "was refused: a row is locked" if (request.error or "").startswith(LOCKED) else "was refused"


def _stored(shop: ShopRun, order: str) -> Iterator[Step]:
    """Yields the steps that the databases recorded, each at the time when its row was written.

    In two-phase commit, that time is before the vote.
    """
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
        for doubt in shop.reports(event_type, InDoubt):
            if doubt.facts.order == order:
                locks = f", with a lock in {' and '.join(doubt.facts.tables)}" if doubt.facts.tables else ""
                yield doubt.time_ns, doubt.member, f"{text}{locks}"
    for end in shop.reports("DoubtResolved", Resolution):
        if end.facts.order == order:
            yield end.time_ns, end.member, "committed" if end.facts.committed else "aborted"
