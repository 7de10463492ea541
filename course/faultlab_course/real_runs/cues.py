"""Picks the cues for the steps of any system's run: faults, members' events, and clients' results. Pure."""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from itertools import pairwise
from typing import Final

from faultlab.contract.run import FaultRecord, RunEvent
from faultlab.history.operations import Operation, was_served
from faultlab.text import format_count, join_names, pluralize
from faultlab_course.real_runs.step_builder import StepBuilder
from faultlab_course.real_runs.storage import PowerLoss, find_power_loss
from faultlab_course.real_runs.teaching import CLIENTS, Cue, FinishedRun, InjectedFault, Teaching
from faultlab_course.run import Message
from faultlab_course.texts import format_duration
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.judge.causality.order import CausalOrder
from faultlab_operator.judge.causality.section import find_widest_inversion
from faultlab_operator.judge.leadership import is_election

MIN_STEPS: Final = 8
MAX_STEPS: Final = 29
"""The most steps that a run may have. A lesson may add one more."""
_MAX_FAULTS: Final = 3
_MAX_EVENTS: Final = 8
_MAX_EVENTS_PER_TYPE: Final = 2
_MAX_SYSTEM_CUES: Final = 12
LEAD_IN_NS: Final = 2 * NS_PER_S
"""How much of the healthy system a student sees."""
_MIN_TALLY_NS: Final = NS_PER_S
_JUST_BEFORE_NS: Final = 3 * NS_PER_MS
"""How long before the next cue a tally is placed, so that its step does not show that cue's change yet."""
_WRITES: Final = frozenset({"write", "cas", "append", "delete", "incr", "put", "update"})


def pick_cues(
    run: FinishedRun, teaching: Teaching, step_builder: StepBuilder, load_cues: Sequence[Cue]
) -> list[Cue]:
    """Returns at most `MAX_STEPS` cues, in order of time. `load_cues` follow some of the load's requests.

    The cues cover the start, faults, restarts, members' events, the system's own cues and the ending. Counts
    of the clients' results fill the longest gaps.
    """
    shown = step_builder.shown_members
    specific_cues = [*list(teaching.moments(run))[:_MAX_SYSTEM_CUES], *load_cues]
    start_ns, end_ns = _choose_start_ns(run, specific_cues), _find_end_ns(run)
    restarts = [Cue(at_ns, f"{member} runs again.") for member, at_ns in step_builder.list_restarts()]
    cues = [Cue(start_ns, "Everything is running, and the clients are at work.")]
    for fault in run.faults[:_MAX_FAULTS]:
        cues += _narrate_fault(fault, shown, find_power_loss(run))
    cues += restarts[:_MAX_FAULTS]
    cues += _narrate_events(_select_member_events(run, teaching, step_builder), start_ns, end_ns)
    cues += specific_cues
    cues += _narrate_misleading_timestamp(run)
    cues = cues[: MAX_STEPS - 1]  # Leaves room for the ending.
    cues += _narrate_ending(run, specific_cues, max(end_ns, *(cue.at_ns for cue in cues)))
    if CLIENTS in shown:
        for from_ns, until_ns in _pick_tally_intervals(sorted(cue.at_ns for cue in cues)):
            cues += _narrate_tally(run.operations, from_ns, until_ns)
    return sorted(cues, key=lambda cue: cue.at_ns)


def _choose_start_ns(run: FinishedRun, specific_cues: Sequence[Cue]) -> int:
    """Returns the time of the first cue: shortly before the fault, and before all `specific_cues`."""
    began_ns = run.operations[0].start
    start_ns = began_ns if run.fault is None else max(began_ns, run.fault[0] - LEAD_IN_NS)
    return min([start_ns, *(cue.at_ns - _JUST_BEFORE_NS for cue in specific_cues)])


def _find_end_ns(run: FinishedRun) -> int:
    """Returns when the last client got its last reply, or when the last fault ended if that is later."""
    last_ns = max(operation.completed or operation.start for operation in run.operations)
    return max([last_ns, *(fault.end_ns for fault in run.faults)])


def _select_member_events(run: FinishedRun, teaching: Teaching, step_builder: StepBuilder) -> list[RunEvent]:
    """Returns the events of members that are shown and up, except for events that other cues describe."""
    described = ("Started", *teaching.covered_events)
    return [
        event
        for event in run.events
        if event.subject in step_builder.shown_members
        and event.type not in described
        and step_builder.is_up(event.subject or "", event.time_ns or 0)
    ]


def _narrate_ending(run: FinishedRun, specific_cues: Sequence[Cue], end_ns: int) -> Iterator[Cue]:
    """Yields a cue with the final read's result, or else a plain end unless a specific cue ends the run."""
    if (lost := run.get_figure("writesLost")) is not None:
        verb = pluralize(round(lost), "is", "are")
        missing = f"{format_count(round(lost), 'acknowledged write')} {verb} missing"
        finding = missing if lost else "no acknowledged write is missing"
        is_of_a_queue = any(operation.f == "dequeue" for operation in run.operations)
        scope = "all remaining messages" if is_of_a_queue else "every key once more"
        yield Cue(end_ns, f"In the end the clients read {scope}: {finding}.")
    elif all(cue.at_ns < end_ns for cue in specific_cues):
        yield Cue(end_ns, "The run ends.")


def _narrate_fault(fault: InjectedFault, shown: Collection[str], loss: PowerLoss | None) -> Iterator[Cue]:
    """Yields the cues for a fault's start and, unless it is a kill or a power failure, for its end."""
    record = fault.record
    pods = list(record.pods or record.onsets)
    victims = join_names(pods) if pods else ""
    several = len(pods) > 1
    if record.cut_edges:
        yield Cue(fault.start_ns, _describe_partition(record, shown))
        yield Cue(fault.end_ns, "The network is repaired.")
    elif record.power_failures:
        text = f"All data of {victims} so far counts as on the disk. From now on, only synced data does."
        yield Cue(fault.start_ns, text)
    elif loss and fault is loss.kill:
        yield Cue(fault.start_ns, f"{victims} {'lose' if several else 'loses'} power.")
    elif record.action == "kill" and victims:
        yield Cue(fault.start_ns, f"{victims} {'are' if several else 'is'} killed.")
    elif record.action == "pause" and victims:
        yield Cue(fault.start_ns, f"{victims} {'are' if several else 'is'} paused.")
        yield Cue(fault.end_ns, f"{victims} {'run' if several else 'runs'} again.")
    else:
        yield Cue(fault.start_ns, f"The lab {record.does}.")
        yield Cue(fault.end_ns, f"The lab no longer {record.does}.")


def _describe_partition(record: FaultRecord, shown: Collection[str]) -> str:
    """Returns a sentence that says how a partition divides the members that are shown."""
    links = {(edge.source, edge.target) for edge in record.cut_edges}
    groups = _find_groups(links, shown)
    if len(groups) > 2:
        return (
            f"The network splits the servers into {len(groups)} groups: {'; '.join(map(join_names, groups))}."
        )
    cut_off = set(record.cut_off)
    others: set[str] = set()
    for link in links:
        if cut_off.intersection(link):
            others.update(link)
    others -= cut_off
    near, far = _filter_visible(shown, cut_off), _filter_visible(shown, others)
    if not near or not far:
        return f"The lab {record.does}."
    if all((target, source) in links for source, target in links):
        return f"The network cuts {join_names(near)} off from {join_names(far)}."
    sources = _filter_visible(shown, {source for source, _ in links})
    targets = _filter_visible(shown, {target for _, target in links})
    if not sources or not targets:
        return f"The lab {record.does}."
    return f"The network loses every message from {join_names(sources)} to {join_names(targets)}."


def _find_groups(links: Collection[tuple[str, str]], shown: Collection[str]) -> list[tuple[str, ...]]:
    """Returns the groups into which the cut `links` divide the members; none if they overlap as in a ring."""
    affected = _filter_visible(shown, set[str]().union(*links))
    groups: list[tuple[str, ...]] = []
    for name in affected:
        reached = tuple(other for other in affected if (name, other) not in links)
        if reached not in groups:
            groups.append(reached)
    return groups if sum(map(len, groups)) == len(affected) else []


def _filter_visible(shown: Collection[str], members: Collection[str]) -> list[str]:
    """Returns the members that are shown, in the order of `shown`."""
    return [name for name in shown if name in members]


def _narrate_events(events: Sequence[RunEvent], start_ns: int, end_ns: int) -> Iterator[Cue]:
    """Yields cues for the first few notable events of each type, preferring elections and alarms."""
    count_by_type: Counter[str] = Counter()
    picked: list[RunEvent] = []
    for event in events:
        if event.weight in ("news", "alarm") and start_ns < (event.time_ns or 0) < end_ns:
            count_by_type[event.type] += 1
            if count_by_type[event.type] <= _MAX_EVENTS_PER_TYPE:
                picked.append(event)
    picked.sort(key=lambda event: not (is_election(event) or event.weight == "alarm"))
    for event in picked[:_MAX_EVENTS]:
        yield Cue(event.time_ns or 0, f"{event.message.rstrip('.')}.")


def _narrate_misleading_timestamp(run: FinishedRun) -> Iterator[Cue]:
    """Yields a cue for the event whose wall time is furthest before its cause's, if the run has logical
    clocks.
    """
    if inversion := find_widest_inversion(CausalOrder(run.events).wall_clock_inversions):
        cause = inversion.cause
        effect = inversion.effect
        yield Cue(
            # The time of an event from a fast clock is that of its arrival, which can be after its effect.
            max(cause.event.time_ns or 0, effect.event.time_ns or 0),
            f"“{cause.event.message}” has led to “{effect.event.message}”. Their Lamport times are "
            f"{cause.clocks.lamport:,} and {effect.clocks.lamport:,}. By their wall times, the second came "
            f"{format_duration(inversion.gap_ns / NS_PER_MS)} before the first.",
        )


def _pick_tally_intervals(times: Sequence[int]) -> list[tuple[int, int]]:
    """Returns the longest gaps between these times as (from_ns, until_ns), at most as many as steps are left.
    Gaps are halved while there would be too few steps.
    """
    stretches = [pair for pair in pairwise(times) if pair[1] - pair[0] >= _MIN_TALLY_NS]
    stretches.sort(key=lambda pair: pair[0] - pair[1])
    while stretches and len(times) + len(stretches) < MIN_STEPS:
        from_ns, until_ns = stretches.pop(0)
        middle_ns = (from_ns + until_ns) // 2
        stretches += [(from_ns, middle_ns), (middle_ns, until_ns)]
    return stretches[: max(MAX_STEPS - len(times), 0)]


def _narrate_tally(operations: Sequence[Operation], from_ns: int, until_ns: int) -> Iterator[Cue]:
    """Yields a cue that counts the outcomes of the requests that began and ended within an interval."""
    at_ns = until_ns - _JUST_BEFORE_NS
    served: dict[str, Counter[str]] = {}
    failed: Counter[str] = Counter()
    for operation in operations:
        if operation.start < from_ns or operation.completed is None or operation.completed > at_ns:
            continue
        noun = _name_operation(operation)
        if was_served(operation):
            served.setdefault(operation.last_member or "the system", Counter())[noun] += 1
        else:
            failed[noun] += 1
    clauses = []
    messages = []
    for member, counts in sorted(served.items()):
        clauses.append(f"{member} says OK to {_format_counts(counts)}")
        most_telling = max(counts, key=lambda noun: (noun != "read", counts[noun]))
        label = f"OK: {format_count(counts[most_telling], most_telling)}"
        messages.append(Message(source=member, target=CLIENTS, label=label))
    if failed:
        clauses.append(
            f"{_format_counts(failed)} {pluralize(failed.total(), 'gets', 'get')} an error or no answer"
        )
    text = "; ".join(clauses) or "no request is answered"
    yield Cue(
        at_ns, f"In the last {format_duration((until_ns - from_ns) / NS_PER_MS)}, {text}.", tuple(messages)
    )


def _name_operation(operation: Operation) -> str:
    """Returns the noun for an operation in narration: `read`, `write`, `transaction` or `F request`."""
    if not operation.is_write:
        return "read"
    if operation.f == "txn":
        return "transaction"
    return "write" if operation.f in _WRITES else f"{operation.f} request"


def _format_counts(counts: Counter[str]) -> str:
    """Returns the counted nouns as one phrase, the most frequent first: `3 reads and 1 write`."""
    return join_names([format_count(count, noun) for noun, count in counts.most_common()])
