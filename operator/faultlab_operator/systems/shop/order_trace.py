"""Traces one order through the shop, from the history, the four databases and the events. Pure."""

from collections.abc import Iterator
from typing import Final

from faultlab.contract.facts.shop import InDoubt, LateRow, Resolution, ResumedSagas, SagaAction
from faultlab.contract.run import TableRecord
from faultlab.contract.shop import LOCKED, UNDONE_BY, strip_load_prefix
from faultlab.history.operations import Operation
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.systems.shop.history import ShopRun

TraceStep = tuple[int, str, str]
"""The time in ns, the actor, and what happened."""

_SERVICE_BY_EFFECT: Final[dict[str, str]] = {}
"""The service that is responsible for each effect, and for the compensation that undoes it."""
for _service, _effects in zip(("inventory", "payments", "shipping"), UNDONE_BY.items(), strict=True):
    _SERVICE_BY_EFFECT.update(dict.fromkeys(_effects, _service))
_SAGA_EVENTS: Final = {
    "StepTimedOut": "gave up waiting for {action}, and compensated",
    "CompensatedEarly": "had nothing to {action} yet, and left a note for the step",
    "LateStepIgnored": "was about to {action}, found the compensation's note, and did nothing",
    "DuplicateIgnored": "was asked again to {action}, and did nothing",
}


def build_order_trace(shop: ShopRun, order: str) -> TableRecord:
    """Returns a table of everything that happened to one order, in order of time."""
    steps = [*_trace_requests(shop, order), *_trace_rows(shop, order), *_trace_events(shop, order)]
    steps.sort(key=lambda step: step[0])
    rows = tuple((f"{at_ns / NS_PER_S:.3f} s", actor, action) for at_ns, actor, action in steps)
    request = shop.placements[order].value if order in shop.placements else None
    goods = f" (item {request['item']}, quantity {request['units']})" if request else ""
    return TableRecord(f"The history of {strip_load_prefix(order)}{goods}", ("at", "who", "what"), rows)


def _trace_requests(shop: ShopRun, order: str) -> Iterator[TraceStep]:
    """Yields a step for each request to place or cancel the order, and a step for each reply."""
    placed = [shop.placements[order]] if order in shop.placements else []
    for request in (*placed, *shop.list_cancellations(order)):
        yield request.start, "customer", "ordered" if request.f == "order" else "asked to cancel"
        if request.completed is not None:
            yield request.completed, "customer", _describe_reply(request)


def _describe_reply(request: Operation) -> str:
    """Returns what the customer learned, as a phrase: the result, no definite answer, or a refusal."""
    if request.outcome == "ok":
        return f"was told: {request.result}"
    if request.outcome == "info":
        return "got no definite answer"
    return "was refused: a row is locked" if (request.error or "").startswith(LOCKED) else "was refused"


def _trace_rows(shop: ShopRun, order: str) -> Iterator[TraceStep]:
    """Yields the steps that the databases recorded, each at the time when its row was written.

    In two-phase commit, that time is before the vote.
    """
    done: set[str] = set()
    for entry in shop.ledger.get(order, ()):
        again = " again" if entry.effect in done else ""
        done.add(entry.effect)
        yield shop.to_history_ns(entry.at_us), _SERVICE_BY_EFFECT[entry.effect], f"{entry.effect}{again}"
    if (row := shop.orders.get(order)) is not None:
        changed = row.changed_us != row.placed_us
        yield shop.to_history_ns(row.placed_us), "orders", "stored" if changed else f"stored as {row.state}"
        if changed:
            yield shop.to_history_ns(row.changed_us), "orders", row.state


def _trace_events(shop: ShopRun, order: str) -> Iterator[TraceStep]:
    """Yields a step for each member's report about the order: saga actions, late outbox rows and doubts."""
    for event_type, text in _SAGA_EVENTS.items():
        for report in shop.list_reports(event_type, SagaAction):
            if report.facts.order == order:
                yield report.time_ns, report.member, text.format(action=report.facts.action)
    for resumed in shop.list_reports("SagasResumed", ResumedSagas):
        if command := resumed.facts.commands.get(order):
            yield resumed.time_ns, resumed.member, f"restarted, and sent {command} again"
    for late in shop.list_reports("CommittedLate", LateRow):
        if late.facts.order == order:
            text = f"published its outbox row {late.facts.number:,}, after row {late.facts.after:,}"
            yield late.time_ns, late.member, text
    for event_type, text in (("InDoubt", "is in doubt"), ("StillPrepared", "still has it prepared")):
        for doubt in shop.list_reports(event_type, InDoubt):
            if doubt.facts.order == order:
                locks = f", with a lock in {' and '.join(doubt.facts.tables)}" if doubt.facts.tables else ""
                yield doubt.time_ns, doubt.member, f"{text}{locks}"
    for end in shop.list_reports("DoubtResolved", Resolution):
        if end.facts.order == order:
            yield end.time_ns, end.member, "committed" if end.facts.committed else "aborted"
