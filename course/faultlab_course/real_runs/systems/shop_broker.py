"""What the course shows of a shop's broker in a real run: who has read how much, and what never arrived."""

from collections.abc import Iterator, Sequence
from typing import Final

from faultlab.checker.shop_audit import Audit, check_orders_finished, check_read_models_agree
from faultlab.contract.facts import with_facts
from faultlab.contract.facts.shop import OffsetJump, Work
from faultlab.contract.shop import SERVICES
from faultlab.text import format_count, join_names, pluralize
from faultlab_course.mechanism import Cell, Lane, Panel, Span, Table, Timeline, make_row
from faultlab_course.real_runs.lanes import (
    find_last_end_ns,
    get_end_ns,
    make_span,
    merge_into_spans,
    timeline,
)
from faultlab_course.real_runs.storage import PowerLoss, draw_storage, find_power_loss
from faultlab_course.real_runs.teaching import Cue, FinishedRun
from faultlab_course.run import Value
from faultlab_operator.systems.shop.history import has_role

_HARMS: Final = (
    ("ordersFinished", check_orders_finished, "never finished"),
    ("readModelsAgree", check_read_models_agree, "wrong in the read model"),
)
"""Each entry has a check, its rule, and the label for an order that breaks the rule."""
_STATES: Final = {"kill": "down", "pause": "paused"}


def compute_facts(run: FinishedRun) -> dict[str, Value]:
    """Returns how many orders were accepted, events missed by the projector, and orders misread.

    `orders_misread` is absent if the run had no read model to check.
    """
    jumps = [
        jump
        for event, jump in with_facts(run.events, OffsetJump)
        if has_role(event.subject or "", "projector")
    ]
    missed = sum(max(jump.got - jump.wanted, 0) for jump in jumps)
    # Some of the skipped offsets were the broker's own records, and not events.
    works = list(with_facts(run.events, Work))
    sent = sum(work.published.get("projector", 0) for _, work in works)
    received = sum(work.taken for event, work in works if has_role(event.subject or "", "projector"))
    if sent > received:
        missed = min(missed, sent - received)
    values: dict[str, Value] = {
        "orders_accepted": sum(op.f == "order" and op.outcome == "ok" for op in run.operations),
        "events_missed": missed,
    }
    if run.violated("readModelsAgree") is not None:
        values["orders_misread"] = round(run.get_figure("ordersMisread") or 0)
    return values


def iter_cues(run: FinishedRun) -> Iterator[Cue]:
    """Yields final cues on how many orders are unfinished, and wrong in the read model, if that was checked.

    Only the final read shows this outcome.
    """
    values = compute_facts(run)
    end_ns = max(operation.completed or operation.start for operation in run.operations)
    accepted = format_count(int(values["orders_accepted"]), "accepted order")
    if run.violated("ordersFinished") is not None:
        unfinished = round(run.get_figure("ordersUnfinished") or 0)
        yield Cue(end_ns, f"In the end, of {accepted}, the shop has left {unfinished or 'none'} unfinished.")
    if (misread := values.get("orders_misread")) is not None:
        yield Cue(end_ns, f"In the end, of {accepted}, the read model has {misread or 'none'} wrong.")


def get_caption(run: FinishedRun, member: str, at_ns: int) -> str:
    """Returns how many messages a service has taken from the broker by this time, as text."""
    member_works = [(event, work) for event, work in with_facts(run.events, Work) if event.subject == member]
    if not member_works:
        return ""
    return f"{sum(work.taken for event, work in member_works if (event.time_ns or 0) <= at_ns):,} received"


def draw_panels(run: FinishedRun, at_ns: int) -> Iterator[Panel]:
    """Yields a table of how many messages each reader has received by this time, and how many it lacks.

    If the broker loses power, its page cache and disk come first. Yields nothing if no member published.
    """
    works = list(with_facts(run.events, Work))
    roles: set[str] = set()
    for _, report in works:
        roles.update(report.published)
    loss = find_power_loss(run)
    if roles and loss and loss.tracked_from_ns <= at_ns and has_role(loss.dropped.pod, "broker"):
        yield _draw_backlog(run, loss, sorted(roles), at_ns)
    rows = []
    for role in sorted(roles):
        missing = _count_missing(run, role, at_ns)
        cell = Cell(text=f"{missing:,}", tone="warn" if missing else "plain")
        received = _count_received(run, role, at_ns)
        rows.append(make_row(role, f"{received:,}", cell, _build_offset_cell(run, role, at_ns)))
    if rows:
        note = "A missing message is on its way, waits at the broker, or is lost. Counts are approximate."
        has_offsets = any(work.offset is not None for _, work in works)
        if has_offsets:
            note += " Offsets also count the broker's own records."
        columns = ("for", "received", "missing", "next offset" if has_offsets else "")
        yield Table(title="Messages through the broker", note=note, columns=columns, rows=tuple(rows))


def _count_received(run: FinishedRun, role: str, at_ns: int) -> int:
    """Returns how many messages a role's readers have reported by this time, repeated ones included."""
    received = 0
    for event, work in with_facts(run.events, Work):
        if has_role(event.subject or "", role) and (event.time_ns or 0) <= at_ns:
            received += work.taken
    return received


def _count_missing(run: FinishedRun, role: str, at_ns: int) -> int:
    """Returns how many more messages were sent to a role than it has received.

    Services report at intervals, and a message can arrive twice, so a reader may seem to be ahead.
    """
    sent = 0
    for event, work in with_facts(run.events, Work):
        if (event.time_ns or 0) <= at_ns:
            sent += work.published.get(role, 0)
    return max(sent - _count_received(run, role, at_ns), 0)


def _draw_backlog(run: FinishedRun, loss: PowerLoss, roles: Sequence[str], at_ns: int) -> Table:
    """Returns where the broker has the messages of the reader with the longest backlog at its failure."""
    # No message moves while the broker is down, so the services' reports have caught up by its restart.
    backlogs = {role: _count_missing(run, role, loss.kill.end_ns) for role in roles}
    role = max(roles, key=lambda name: backlogs[name])
    lost = _count_missing(run, role, find_last_end_ns(run)) if run.violated("ordersFinished") else 0
    stored = _count_missing(run, role, at_ns) if at_ns < loss.kill.start_ns else backlogs[role]
    title = f"Messages waiting for {role} before the power failure"
    kept = max(backlogs[role] - lost, 0)
    for event, jump in with_facts(run.events, OffsetJump):
        if lost and has_role(event.subject or "", role) and jump.got < jump.wanted:
            # The log ended before the reader's offset, so what seems to have survived was only read twice.
            stored = max(stored - kept, 0)
            kept = 0
    return draw_storage(loss, at_ns, title=title, noun="message", stored=stored, kept=kept)


def draw_orders_timeline(run: FinishedRun, audits: Sequence[Audit], at_ns: int) -> Timeline:
    """Returns a timeline of the accepted orders and the faults.

    At the end it adds the orders that went wrong.
    """
    accepted = [
        operation for operation in run.operations if operation.f == "order" and operation.outcome == "ok"
    ]
    past = [order for order in accepted if get_end_ns(order) <= at_ns]
    lanes = [
        Lane(
            name="accepted", text=format_count(len(past), "order"), spans=merge_into_spans(past), tone="main"
        )
    ]
    lanes += _draw_fault_lanes(run, at_ns)
    for check, rule, name in _HARMS:
        if audits and at_ns >= find_last_end_ns(run) and run.violated(check) is not None:
            harmed: set[str | None] = set()
            for audit in audits:
                harmed.update(problem.order for problem in rule(audit))
            spans = merge_into_spans(order for order in accepted if order.value["order"] in harmed)
            text = format_count(len(harmed), "order")
            lanes.append(Lane(name=name, text=text, spans=spans, tone="bad" if harmed else "good"))
    return timeline("When the orders were placed", run, at_ns, lanes)


def _draw_fault_lanes(run: FinishedRun, at_ns: int) -> Iterator[Lane]:
    """Returns timeline lanes for the faults that began by `at_ns`, one for each set of targets and their
    state.
    """
    spans: dict[str, list[Span]] = {}
    for fault in run.faults:
        record = fault.record
        targets = list(record.cut_off or record.pods or record.onsets)
        state = "cut off" if record.cut_off else _STATES.get(record.action or "")
        if targets and state and fault.start_ns <= at_ns:
            name = f"{join_names(targets)} {pluralize(len(targets), 'is', 'are')} {state}"
            spans.setdefault(name, []).append(make_span(fault.start_ns, min(fault.end_ns, at_ns)))
    return (Lane(name=name, spans=tuple(lane_spans), tone="warn") for name, lane_spans in spans.items())


def list_hidden_members(run: FinishedRun) -> list[str]:
    """Returns the databases that no fault hits, which the diagram leaves out."""
    targets: set[str] = set()
    for fault in run.faults:
        if not fault.record.cut_edges:
            targets.update(fault.record.pods or ())
        targets.update(fault.record.cut_off)
    return [member for member in run.members if member not in targets and _is_database(member)]


def _is_database(member: str) -> bool:
    """Returns whether the member is the database of one of the shop's services."""
    return any(has_role(member, f"{service}-db") for service in SERVICES)


def _build_offset_cell(run: FinishedRun, role: str, at_ns: int) -> Cell:
    """Returns a cell with the latest offset that a role's readers have reported, and their latest jump."""
    # A reader reports a jump at once, but its offset only with its next summary of work.
    offsets = [(event, work.offset) for event, work in with_facts(run.events, Work)]
    detail = ""
    for event, jump in with_facts(run.events, OffsetJump):
        offsets.append((event, jump.got))
        if has_role(event.subject or "", role) and (event.time_ns or 0) <= at_ns:
            detail = f"jumped from {jump.wanted} to {jump.got}"
    text = ""
    for event, offset in sorted(offsets, key=lambda report: report[0].time_ns or 0):
        if offset is not None and has_role(event.subject or "", role) and (event.time_ns or 0) <= at_ns:
            text = str(offset)
    return Cell(text=text, detail=detail)
