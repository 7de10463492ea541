"""What the course takes from a shop's real run. Pure."""

import math
from collections.abc import Iterable, Iterator
from itertools import islice
from typing import Final

import msgspec

from faultlab.checker.shop_audit import Audit
from faultlab.contract.facts import with_facts
from faultlab.contract.facts.shop import InDoubt, ModelCheckpoint, Resolution, SagaAction
from faultlab.contract.shop import LOCKED, Books, strip_load_prefix
from faultlab.history.operations import Operation
from faultlab_course.facts import shop as shop_facts
from faultlab_course.mechanism import Panel
from faultlab_course.real_runs.systems import shop_broker
from faultlab_course.real_runs.teaching import CLIENTS, Cue, FinishedRun, Teaching
from faultlab_course.run import Message, Value
from faultlab_course.texts import format_duration
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.systems.shop.history import has_role

_LONG_READ_NS: Final = NS_PER_S


def _compute_facts(run: FinishedRun) -> dict[str, Value]:
    """Returns a lesson's facts about the requests, broker, members' reports, replays and audited books."""
    facts = shop_facts.compute_request_facts(run.operations, run.fault) | shop_broker.compute_facts(run)
    facts |= shop_facts.compute_report_facts(_collect_reports(run)) | shop_facts.compute_replay_facts(
        _collect_model_states(run)
    )
    if audits := _collect_audits(run):
        facts |= shop_facts.compute_book_facts(audits, run.operations, run.fault)
    return facts


def _collect_audits(run: FinishedRun) -> list[Audit]:
    """Returns every customer's books, or nothing if any are missing, since a subset could hide the damage."""
    books: dict[str | None, Books] = {}
    for operation in run.operations:
        if operation.f == "read" and operation.value is None and operation.outcome == "ok":
            books[operation.key] = msgspec.convert(operation.result, Books)
    if any(operation.key not in books for operation in run.operations):
        return []
    return [Audit(str(customer), customer_books) for customer, customer_books in books.items()]


def _collect_reports(run: FinishedRun) -> list[shop_facts.Report]:
    """Returns the members' reports of doubts, their resolutions and saga actions, in order of time."""
    reports = []
    for kind in (InDoubt, Resolution, SagaAction):
        for event, facts in with_facts(run.events, kind):
            if event.time_ns is not None:
                reports.append(shop_facts.Report(event.time_ns, event.type, facts))
    return sorted(reports, key=lambda report: report.time_ns)


def _collect_model_states(run: FinishedRun) -> list[shop_facts.ModelState]:
    """Returns the checkpoints of the first projector. Those of a second projector are not rebuilt models."""
    first = next((member for member in run.members if has_role(member, "projector")), None)
    return [
        shop_facts.ModelState(event.incarnation, facts.position, facts.digest)
        for event, facts in with_facts(run.events, ModelCheckpoint)
        if event.subject == first
    ]


def _iter_cues(run: FinishedRun) -> Iterator[Cue]:
    """Yields a cue for the first time since the fault that a customer met each kind of anomaly.

    Then come the cues on the transaction that was longest in doubt, and on the final outcome.
    """
    since_ns = run.fault[0] if run.fault else 0
    placed = shop_facts.find_placements(run.operations)
    reads = [
        read for read in shop_facts.find_customer_reads(run.operations) if (read.completed or 0) > since_ns
    ]
    half_done = _narrate_half_done(reads)
    missing = _narrate_missing_orders(reads, placed)
    has_projector = any(has_role(member, "projector") for member in run.members)
    source = " The shop has to get that list from the projector." if has_projector else ""
    slow = (
        _make_reply_cue(
            read,
            f"A customer has waited {format_duration(took_ns / NS_PER_MS)} for her list of orders.{source}",
            "her orders",
        )
        for read in reads
        if (took_ns := (read.completed or 0) - read.start) >= _LONG_READ_NS
    )
    blocked = (
        _make_reply_cue(request, "A customer's request fails: a row that it needs is locked.", "error")
        for request in run.operations
        if LOCKED in (request.error or "") and request.start > since_ns
    )
    for cues in (half_done, missing, slow, blocked):
        yield from islice(cues, 1)
    yield from _narrate_longest_in_doubt(run)
    yield from shop_broker.iter_cues(run)


def _narrate_half_done(reads: Iterable[Operation]) -> Iterator[Cue]:
    """Yields a cue for each order that a read showed as reserved but not paid."""
    for read in reads:
        for order in shop_facts.find_half_done_orders(read):
            if read.result[order] == "reserved":
                text = f"A customer sees her order {strip_load_prefix(order)} reserved, and not paid."
                yield _make_reply_cue(read, text, "reserved")


def _narrate_missing_orders(reads: Iterable[Operation], placed: dict[str, Operation]) -> Iterator[Cue]:
    """Yields a cue for each of a customer's own orders that a read lacked."""
    for read in reads:
        for order in map(strip_load_prefix, shop_facts.find_missing_own_orders(read, placed)):
            text = f"A customer has placed {order}, and her list of orders lacks it."
            yield _make_reply_cue(read, text, f"without {order}")


def _narrate_longest_in_doubt(run: FinishedRun) -> Iterator[Cue]:
    """Yields cues for the start and end of the longest time that a transaction was in doubt.

    Shorter ones of other orders are left out, because they would look like its end.
    """
    began = {doubt.order: event for event, doubt in reversed(list(with_facts(run.events, InDoubt)))}
    ended = {resolution.order: event for event, resolution in with_facts(run.events, Resolution)}

    def length_ns(order: str) -> float:
        return (ended[order].time_ns or 0) - (began[order].time_ns or 0) if order in ended else math.inf

    if order := max(began, key=length_ns, default=None):
        for event in filter(None, (began[order], ended.get(order))):
            yield Cue(event.time_ns or 0, f"{event.message}.")


def _draw_panels(run: FinishedRun, at_ns: int) -> Iterator[Panel]:
    """Yields the broker's panels at `at_ns` and, if the run has operations, the timeline of its orders."""
    yield from shop_broker.draw_panels(run, at_ns)
    if run.operations:
        yield shop_broker.draw_orders_timeline(run, _collect_audits(run), at_ns)


def _make_reply_cue(request: Operation, text: str, label: str) -> Cue:
    """Returns a cue at the request's completion, with an arrow from the answering member to the clients."""
    arrow = Message(source=request.last_member or "", target=CLIENTS, label=label)
    return Cue(request.completed or request.start, text, (arrow,))


TEACHING = Teaching(
    facts=_compute_facts,
    moments=_iter_cues,
    caption=shop_broker.get_caption,
    state=_draw_panels,
    hidden=shop_broker.list_hidden_members,
    covered_events=(*InDoubt.EVENTS, *Resolution.EVENTS),
)
