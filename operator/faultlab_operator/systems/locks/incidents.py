"""Sentences about what went wrong with one lock: two holders, late writes and long waits. Pure."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from enum import IntEnum
from typing import Final, NamedTuple

from faultlab.contract.facts import with_facts
from faultlab.contract.facts.locks import GuardEvidence, LateWrite, TwoHolders
from faultlab.contract.locks import OVERLAP
from faultlab.contract.run import RunEvent
from faultlab.text import format_count
from faultlab_operator.common.formatting import format_history_time
from faultlab_operator.systems.locks.tenures import UNUSUAL_NS, Tenure, Wait

MAX_PER_KIND: Final = 2
"""The most sentences of each kind about one lock. The table has the totals."""


class IncidentKind(IntEnum):
    """The kinds of incident, the most important first."""

    TWO_HOLDERS = 0
    WRITE_ACCEPTED = 1
    WRITE_REFUSED = 2
    LONG_WAIT = 3


class Incident(NamedTuple):
    """One thing that went wrong."""

    time_ns: int
    kind: IncidentKind
    lock: str
    text: str


type Evidence = Mapping[TwoHolders | LateWrite, GuardEvidence]


def index_evidence(events: Sequence[RunEvent]) -> Evidence:
    """Returns the guard's evidence, by the overlap or the late write that it is about."""
    by_subject: dict[TwoHolders | LateWrite, GuardEvidence] = {}
    for _, evidence in with_facts(events, GuardEvidence):
        if subject := evidence.overlap or evidence.late_write:
            by_subject[subject] = evidence
    return by_subject


def describe_overlaps(
    tenures: Mapping[str, Tenure], events: Sequence[RunEvent], evidence: Evidence
) -> Iterator[Incident]:
    """Yields one incident for each tenure during which other clients got the lock, however many did.

    Stops after `MAX_PER_KIND` incidents.
    """
    by_first: dict[str, list[tuple[RunEvent, TwoHolders]]] = {}
    for event, holders in with_facts(events, TwoHolders):
        if event.type == OVERLAP and holders.entered in tenures and holders.inside in tenures:
            by_first.setdefault(holders.inside, []).append((event, holders))
    for (event, two), *more in list(by_first.values())[:MAX_PER_KIND]:
        # A delayed client may reach the guard after one that got the lock later.
        first, second = sorted((tenures[two.inside], tenures[two.entered]), key=lambda tenure: tenure.from_ns)
        ends_ns = _find_lease_end_ns(first, event, evidence.get(two) if first.name == two.inside else None)
        valid = "was still valid" if ends_ns is None else f"was valid until {format_history_time(ends_ns)}"
        again = f" That happened {format_count(len(more), 'more time')} during this hold." if more else ""
        holder = "another of its clients" if first.pod == second.pod else first.pod
        yield Incident(
            second.from_ns,
            IncidentKind.TWO_HOLDERS,
            two.lock,
            f"{two.lock}: at {format_history_time(second.from_ns)} {second.pod} got the lock although "
            f"{holder} had held it since {format_history_time(first.from_ns)} and its lease {valid}.{again}",
        )


def describe_late_writes(
    tenures: Mapping[str, Tenure], events: Sequence[RunEvent], evidence: Evidence
) -> Iterator[Incident]:
    """Yields an incident for each write that arrived after a later holder had entered, with its effect.

    Only the first `MAX_PER_KIND` such writes are considered.
    """
    for event, write in list(with_facts(events, LateWrite))[:MAX_PER_KIND]:
        if write.writer not in tenures or write.latest not in tenures or event.time_ns is None:
            continue
        writer = tenures[write.writer]
        write_evidence = evidence.get(write)
        accepted = write.accepted
        successor = next(
            (tenure for tenure in tenures.values() if tenure.from_ns > writer.from_ns), tenures[write.latest]
        )
        yield Incident(
            event.time_ns,
            IncidentKind.WRITE_ACCEPTED if accepted else IncidentKind.WRITE_REFUSED,
            write.lock,
            f"{write.lock}: at {format_history_time(event.time_ns)} a late write from {writer.pod} was "
            f"{_describe_write_effect(writer, write_evidence, accepted=accepted)}. "
            f"The writer got the lock at {format_history_time(writer.from_ns)}; "
            f"{_describe_handover(writer, successor, _find_lease_end_ns(writer, event, write_evidence))}.",
        )


def describe_long_waits(
    lock: str, tenures: Mapping[str, Tenure], waits: Sequence[Wait], faults: Sequence[tuple[int, int]]
) -> Iterator[Incident]:
    """Yields an incident for the longest wait during each fault, if it was unusually long."""
    unusual = sorted(
        (wait for wait in waits if wait.length_ns > UNUSUAL_NS), key=lambda wait: -wait.length_ns
    )
    longest: set[Wait | None] = set()
    for start_ns, end_ns in faults:
        during_fault = (wait for wait in unusual if wait.from_ns < end_ns and wait.until_ns > start_ns)
        longest.add(next(during_fault, None))
    for wait in [wait for wait in unusual if wait in longest][:MAX_PER_KIND]:
        outcome = "got the lock" if wait.granted else "was still without the lock"
        yield Incident(
            wait.until_ns,
            IncidentKind.LONG_WAIT,
            lock,
            f"{lock}: at {format_history_time(wait.until_ns)} a client of {wait.pod} {outcome} after waiting "
            f"{format_history_time(wait.length_ns)}; meanwhile {_describe_holders_during(wait, tenures)}.",
        )


def _describe_holders_during(wait: Wait, tenures: Mapping[str, Tenure]) -> str:
    """Returns a clause on who got the lock during the wait and who held it unusually long, or that nobody
    did.
    """
    earlier = [tenure for tenure in tenures.values() if tenure.from_ns < wait.until_ns]
    grants = Counter(tenure.pod for tenure in earlier if tenure.from_ns > wait.from_ns)
    clauses = [f"{pod} got it {format_count(count, 'time')}" for pod, count in grants.most_common()]
    clauses += [
        f"{tenure.pod} held it from {format_history_time(tenure.from_ns)} to "
        f"{format_history_time(tenure.until_ns)}"
        for tenure in earlier
        if tenure.until_ns is not None and tenure.until_ns - max(tenure.from_ns, wait.from_ns) > UNUSUAL_NS
    ][:1]
    return " and ".join(clauses) or "nobody else got it"


def _find_lease_end_ns(tenure: Tenure, event: RunEvent, evidence: GuardEvidence | None) -> int | None:
    """Returns when the lease ended. Without the guard's evidence, this is known only if it expired before the
    release."""
    if evidence is not None and evidence.lease_left_ms is not None and event.time_ns is not None:
        return event.time_ns + evidence.lease_left_ms * 1_000_000
    return tenure.until_ns if tenure.expired else None


def _describe_handover(writer: Tenure, successor: Tenure, ends_ns: int | None) -> str:
    """Describes when the successor got the lock, and whether the writer's lease was still valid then."""
    got = f"{successor.pod} got it at {format_history_time(successor.from_ns)}"
    until_ns = ends_ns if writer.until_ns is None else writer.until_ns
    if until_ns is None:
        return got
    if successor.from_ns < until_ns:
        until = "" if ends_ns is None else f" (until {format_history_time(ends_ns)})"
        return f"{got}, while the writer's lease was still valid{until}"
    ended = "its lease ran out" if writer.expired or writer.until_ns is None else "it released it"
    return f"{ended} at {format_history_time(until_ns)}, and {got}"


def _describe_write_effect(writer: Tenure, evidence: GuardEvidence | None, *, accepted: bool) -> str:
    """Returns a clause on whether a late write was accepted or refused and, given evidence, its effect on the
    value.
    """
    if evidence is None:
        return "accepted" if accepted else "refused because a higher token had been seen"
    before = "empty" if evidence.before is None else f'"{evidence.before}"'
    if accepted:
        return f'accepted and changed the value from {before} to "{evidence.after}"'
    return (
        f"refused (token {writer.token} is lower than {evidence.highest_token}), so the value stayed {before}"
    )
