"""Picks the cues for the steps of any system's run: faults, members' events, and clients' results. Pure."""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from itertools import pairwise
from typing import Final

from faultlab.contract.run import FaultRecord, RunEvent
from faultlab.course.run import Message
from faultlab.course.texts import format_duration
from faultlab.history.operations import CAS_MISMATCH, Operation
from faultlab_operator.common.formatting import format_count, names
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.course.pictures import Pictures
from faultlab_operator.judge.causality.account import worst
from faultlab_operator.judge.causality.order import Order
from faultlab_operator.judge.leadership import is_election
from faultlab_operator.systems.course import CLIENTS, FinishedRun, Injected, Moment, Teaching

MIN_STEPS: Final = 8
MAX_STEPS: Final = 29
"""The most steps that a run may have. A lesson may add one more."""
_MAX_FAULTS: Final = 3
_MAX_NEWS: Final = 8
_MAX_NEWS_OF_A_TYPE: Final = 2
_MAX_OF_THE_SYSTEM: Final = 12
LEAD_IN_NS: Final = 2 * NS_PER_S
"""How much of the healthy system a student sees."""
_SHORTEST_TALLY_NS: Final = NS_PER_S
_JUST_BEFORE_NS: Final = 3 * NS_PER_MS
"""How long before the next cue a tally is placed, so that its step does not show that cue's change yet."""
_WRITES: Final = frozenset({"write", "cas", "append", "delete", "incr", "put", "update"})


def moments_of(
    run: FinishedRun, teaching: Teaching, pictures: Pictures, of_load: Sequence[Moment]
) -> list[Moment]:
    """Returns at most `MAX_STEPS` cues, in order of time. `load_cues` follow some of the load's requests."""
    shown = pictures.shown
    specific_cues = [*list(teaching.moments(run))[:_MAX_OF_THE_SYSTEM], *of_load]
    start_ns, end_ns = _start_of(run, specific_cues), _end_of(run)
    restarts = [Moment(at_ns, f"{member} runs again.") for member, at_ns in pictures.restarts()]
    cues = [Moment(start_ns, "Everything is running, and the clients are at work.")]
    for fault in run.faults[:_MAX_FAULTS]:
        cues += _of_fault(fault, shown)
    cues += restarts[:_MAX_FAULTS]
    cues += _news(_member_events(run, teaching, pictures), start_ns, end_ns)
    cues += specific_cues
    cues += _misleading_timestamp(run)
    cues = cues[: MAX_STEPS - 1]  # Leaves room for the ending.
    cues += _ending(run, specific_cues, max(end_ns, *(cue.at_ns for cue in cues)))
    if CLIENTS in shown:
        for from_ns, until_ns in _stretches(sorted(cue.at_ns for cue in cues)):
            cues += _tally(run.operations, from_ns, until_ns)
    return sorted(cues, key=lambda cue: cue.at_ns)


def _start_of(run: FinishedRun, own: Sequence[Moment]) -> int:
    """Returns the time of the first cue: shortly before the fault, and before all `specific_cues`."""
    began_ns = run.operations[0].start
    start_ns = began_ns if run.fault is None else max(began_ns, run.fault[0] - LEAD_IN_NS)
    return min([start_ns, *(cue.at_ns - _JUST_BEFORE_NS for cue in own)])


def _end_of(run: FinishedRun) -> int:
    """Returns when the last client got its last reply, or when the last fault ended if that is later."""
    last_ns = max(operation.completed or operation.start for operation in run.operations)
    return max([last_ns, *(fault.end_ns for fault in run.faults)])


def _member_events(run: FinishedRun, teaching: Teaching, pictures: Pictures) -> list[RunEvent]:
    """Returns the events of members that are shown and up, except for events that other cues describe."""
    described = ("Started", *teaching.retold)
    return [
        event
        for event in run.events
        if event.subject in pictures.shown
        and event.type not in described
        and pictures.is_up(event.subject or "", event.time_ns or 0)
    ]


def _ending(run: FinishedRun, own: Sequence[Moment], end_ns: int) -> Iterator[Moment]:
    """Yields a cue with the final read's result, or else a plain end unless a specific cue ends the run."""
    if (lost := run.figure("writesLost")) is not None:
        missing = f"{format_count(round(lost), 'acknowledged write')} {'is' if lost == 1 else 'are'} missing"
        finding = missing if lost else "no acknowledged write is missing"
        is_of_a_queue = any(operation.f == "dequeue" for operation in run.operations)
        scope = "all remaining messages" if is_of_a_queue else "every key once more"
        yield Moment(end_ns, f"In the end the clients read {scope}: {finding}.")
    elif all(cue.at_ns < end_ns for cue in own):
        yield Moment(end_ns, "The run ends.")


def _of_fault(fault: Injected, shown: Collection[str]) -> Iterator[Moment]:
    """Yields the cues for a fault's start and, unless it is a kill, for its end."""
    record = fault.record
    pods = list(record.pods or record.onsets)
    victims, several = names(pods) if pods else "", len(pods) > 1
    if record.cut_edges:
        yield Moment(fault.start_ns, _cut(record, shown))
        yield Moment(fault.end_ns, "The network is repaired.")
    elif record.action == "kill" and victims:
        yield Moment(fault.start_ns, f"{victims} {'are' if several else 'is'} killed.")
    elif record.action == "pause" and victims:
        yield Moment(fault.start_ns, f"{victims} {'are' if several else 'is'} paused.")
        yield Moment(fault.end_ns, f"{victims} {'run' if several else 'runs'} again.")
    else:
        yield Moment(fault.start_ns, f"The lab {record.does}.")
        yield Moment(fault.end_ns, f"The lab no longer {record.does}.")


def _cut(record: FaultRecord, shown: Collection[str]) -> str:
    """Returns a sentence that says how a partition divides the members that are shown."""
    links = {(edge.source, edge.target) for edge in record.cut_edges}
    groups = _groups(links, shown)
    if len(groups) > 2:
        return f"The network splits the servers into {len(groups)} groups: {'; '.join(map(names, groups))}."
    cut_off = set(record.cut_off)
    others: set[str] = set()
    for link in links:
        if cut_off.intersection(link):
            others.update(link)
    others -= cut_off
    near, far = _among(shown, cut_off), _among(shown, others)
    if not near or not far:
        return f"The lab {record.does}."
    if all((target, source) in links for source, target in links):
        return f"The network cuts {names(near)} off from {names(far)}."
    sources = _among(shown, {source for source, _ in links})
    targets = _among(shown, {target for _, target in links})
    if not sources or not targets:
        return f"The lab {record.does}."
    return f"The network loses every message from {names(sources)} to {names(targets)}."


def _groups(links: Collection[tuple[str, str]], shown: Collection[str]) -> list[tuple[str, ...]]:
    """Returns the groups into which the cut `links` divide the members; none if they overlap as in a ring."""
    affected = _among(shown, set[str]().union(*links))
    groups: list[tuple[str, ...]] = []
    for name in affected:
        reached = tuple(other for other in affected if (name, other) not in links)
        if reached not in groups:
            groups.append(reached)
    return groups if sum(map(len, groups)) == len(affected) else []


def _among(shown: Collection[str], members: Collection[str]) -> list[str]:
    """Returns the members that are shown, in the order of `shown`."""
    return [name for name in shown if name in members]


def _news(events: Sequence[RunEvent], start_ns: int, end_ns: int) -> Iterator[Moment]:
    """Yields cues for the first few notable events of each type, preferring elections and alarms."""
    count_by_type: Counter[str] = Counter()
    picked: list[RunEvent] = []
    for event in events:
        if event.weight in ("news", "alarm") and start_ns < (event.time_ns or 0) < end_ns:
            count_by_type[event.type] += 1
            if count_by_type[event.type] <= _MAX_NEWS_OF_A_TYPE:
                picked.append(event)
    picked.sort(key=lambda event: not (is_election(event) or event.weight == "alarm"))
    for event in picked[:_MAX_NEWS]:
        yield Moment(event.time_ns or 0, f"{event.message.rstrip('.')}.")


def _misleading_timestamp(run: FinishedRun) -> Iterator[Moment]:
    """Yields a cue for the event whose wall time is furthest before its cause's, if the run has logical
    clocks.
    """
    if inversion := worst(Order(run.events).by_wall_clock):
        cause, effect = inversion.cause, inversion.effect
        yield Moment(
            # The time of an event from a fast clock is that of its arrival, which can be after its effect.
            max(cause.event.time_ns or 0, effect.event.time_ns or 0),
            f"“{cause.event.message}” has led to “{effect.event.message}”. Their Lamport times are "
            f"{cause.clocks.lamport:,} and {effect.clocks.lamport:,}. By their wall times, the second came "
            f"{format_duration(inversion.gap_ns / NS_PER_MS)} before the first.",
        )


def _stretches(times: Sequence[int]) -> list[tuple[int, int]]:
    """Returns the longest intervals between these times, halved while there would be too few steps."""
    stretches = [pair for pair in pairwise(times) if pair[1] - pair[0] >= _SHORTEST_TALLY_NS]
    stretches.sort(key=lambda pair: pair[0] - pair[1])
    while stretches and len(times) + len(stretches) < MIN_STEPS:
        from_ns, until_ns = stretches.pop(0)
        middle_ns = (from_ns + until_ns) // 2
        stretches += [(from_ns, middle_ns), (middle_ns, until_ns)]
    return stretches[: max(MAX_STEPS - len(times), 0)]


def _tally(operations: Sequence[Operation], from_ns: int, until_ns: int) -> Iterator[Moment]:
    """Yields a cue that counts the outcomes of the requests that began and ended within an interval."""
    at_ns = until_ns - _JUST_BEFORE_NS
    served: dict[str, Counter[str]] = {}
    failed: Counter[str] = Counter()
    for operation in operations:
        if operation.start < from_ns or operation.completed is None or operation.completed > at_ns:
            continue
        noun = _noun(operation)
        if operation.outcome == "ok" or operation.error == CAS_MISMATCH:
            served.setdefault(operation.last_member or "the system", Counter())[noun] += 1
        else:
            failed[noun] += 1
    clauses, messages = [], []
    for member, counts in sorted(served.items()):
        clauses.append(f"{member} says OK to {_counts(counts)}")
        most_telling = max(counts, key=lambda noun: (noun != "read", counts[noun]))
        label = f"OK: {format_count(counts[most_telling], most_telling)}"
        messages.append(Message(source=member, target=CLIENTS, label=label))
    if failed:
        clauses.append(f"{_counts(failed)} {'gets' if failed.total() == 1 else 'get'} an error or no answer")
    text = "; ".join(clauses) or "no request is answered"
    yield Moment(
        at_ns, f"In the last {format_duration((until_ns - from_ns) / NS_PER_MS)}, {text}.", tuple(messages)
    )


def _noun(operation: Operation) -> str:
    if not operation.is_write:
        return "read"
    if operation.f == "txn":
        return "transaction"
    return "write" if operation.f in _WRITES else f"{operation.f} request"


def _counts(counts: Counter[str]) -> str:
    return names([format_count(count, noun) for noun, count in counts.most_common()])
