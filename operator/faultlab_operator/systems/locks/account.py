"""Explains what happened to each lock of a comparison, for newcomers. Pure.

Everything is derived from the run's own record: the clients' history, and what the guard saw.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from faultlab.contract.facts import with_facts
from faultlab.contract.facts.locks import LateWrite
from faultlab.contract.lesson import Damage, Figure
from faultlab.contract.locks import LOST, OVERLAP
from faultlab.contract.run import PartRecord, RunEvent
from faultlab.history.operations import Operation
from faultlab_operator.common.formatting import counted, milliseconds, names, seconds
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.systems.checks import Measurement
from faultlab_operator.systems.contract import ReportSection, Sentence, SystemRun
from faultlab_operator.systems.locks.checks import backend_of, mutual_exclusion, stale_writes_refused
from faultlab_operator.systems.locks.figures import accepted_figure, refused_figure, two_holders_figure
from faultlab_operator.systems.locks.holds import Hold, Wait, availability, holds_of, waits_of
from faultlab_operator.systems.locks.incidents import (
    Incident,
    Kind,
    evidence_of,
    late_writes,
    long_waits,
    overlaps,
)
from faultlab_operator.systems.locks.resource import LockComparisonSpec
from faultlab_operator.systems.locks.steps import (
    EXPLANATION,
    measure_steps,
    of_clients,
    step_figures,
    step_remarks,
    step_table,
)
from faultlab_operator.systems.locks.throughput import common_window, pace_of

_LEASE: Final = "Whoever gets a lock can rely on it until its lease runs out, and can renew the lease."
_VALUES: Final = "Each holder writes its own name and the number of its hold as the value."

EXPECTED: Final = {
    "mutualExclusionViolated": "two holders at once",
    "staleWriteAccepted": "a late write is accepted",
    "staleWritesRefused": "late writes are refused",
    "mutualExclusion": "one holder at a time",
}
"""Descriptions of the expectations, most significant first; the reason is given for the first."""
PREVENTED: Final = {
    "mutualExclusionViolated": "a second holder is prevented",
    "staleWriteAccepted": "a late write is prevented",
}
_NO_ORDER: Final = "a random value gives no order, so nobody can tell that the write is late"
_GREATER: Final = "each holder gets a higher token than all before it, and sends it with its writes"
WHY: Final = {
    ("redis", "mutualExclusionViolated"): "the only server forgot the lock while somebody relied on it",
    ("redlock", "mutualExclusionViolated"): "a server forgot the lock, which made a second majority possible",
    ("etcd", "mutualExclusionViolated"): "the members considered the lease expired before its holder did",
    ("raft", "mutualExclusionViolated"): "the members considered the lease expired before its holder did",
    ("redis", "staleWriteAccepted"): _NO_ORDER,
    ("redlock", "staleWriteAccepted"): _NO_ORDER,
    ("etcd", "staleWritesRefused"): _GREATER,
    ("raft", "staleWritesRefused"): _GREATER,
    ("redis", "mutualExclusion"): "one server gives the key to one client, until its lease runs out",
    ("redlock", "mutualExclusion"): "any two majorities share a server, and it gives its key to one client",
    ("etcd", "mutualExclusion"): "the members agree on one queue, and whoever is first in it has the lock",
    ("raft", "mutualExclusion"): "the members agree on one order of all requests, and the first one wins",
    ("redis-py", "mutualExclusion"): "one server gives the key to one client, until its timeout runs out",
    ("redis-py", "staleWriteAccepted"): _NO_ORDER,
    (
        "etcd3",
        "mutualExclusion",
    ): "the members agree on who created the key, which lasts as long as its lease",
    (
        "etcd3",
        "staleWriteAccepted",
    ): "etcd has a revision that could serve as a token, but this Lock drops it",
}


def account(run: SystemRun) -> ReportSection:
    """A line of the table for each lock, and sentences about what went wrong."""
    settings = LockComparisonSpec.model_validate(run.settings)
    parts, incidents = list[PartRecord](), list[Incident]()
    asked_for, general = list[Figure](), list[Figure]()
    together, evidence = common_window(run.operations, run.parts), evidence_of(run.events)
    for lock in run.parts:
        operations = [op for op in run.operations if op.key == lock]
        events = [event for event in run.events if backend_of(event) == lock]
        holds = holds_of(operations)
        waits = waits_of(operations, holds)
        happened = _happened(holds, waits, events)
        if not run.faults and settings.steps is None:
            happened += _pace(operations, settings.clients, together)
        parts.append(PartRecord(lock, *_expected(run.expect, lock, events), happened))
        asked_for += _figures_asked_for(_asked(run.expect, lock), lock, events)
        general += _general_figures(lock, holds, waits, with_faults=bool(run.faults))
        broken = [*overlaps(holds, events, evidence), *late_writes(holds, events, evidence)]
        incidents += broken or long_waits(lock, holds, waits, run.faults)
    incidents.sort()
    notes = [_LEASE] if incidents else []
    if evidence and any(each.kind in (Kind.WRITE_ACCEPTED, Kind.WRITE_REFUSED) for each in incidents):
        notes.append(_VALUES)
    headline = [each.text for each in _most_important(incidents)]
    measured = [] if settings.steps is None else measure_steps(run, settings.steps)
    if measured:
        remarks = list(step_remarks(measured))
        headline = [*remarks[:1], *headline, *remarks[1:]]
        notes += [*remarks, EXPLANATION]
    # The same figure of all locks stands together, so that they can be compared.
    general.sort(key=lambda figure: figure.unit != "ms")
    return ReportSection(
        tuple(parts),
        tuple(notes),
        tables=(step_table(measured),) if measured else (),
        timed=tuple(Sentence(each.time_ns, each.text) for each in incidents),
        headline=tuple(headline[:2]),
        figures=(*asked_for, *step_figures(measured), *general),
    )


def _figures_asked_for(asked: Sequence[str], lock: str, events: Sequence[RunEvent]) -> Iterator[Figure]:
    """What the scenario is about, even if it is zero: that is the result of a run that prevents it."""
    late = [write.accepted for _, write in with_facts(events, LateWrite)]
    if "mutualExclusionViolated" in asked:
        yield two_holders_figure(lock, sum(event.type == OVERLAP for event in events))
    if "staleWriteAccepted" in asked:
        yield accepted_figure(lock, late.count(True))
    if "staleWritesRefused" in asked:
        yield refused_figure(lock, late.count(False))


def _general_figures(
    lock: str, holds: Mapping[str, Hold], waits: Sequence[Wait], *, with_faults: bool
) -> Iterator[Figure]:
    if with_faults and waits:
        longest_ms = max(wait.length_ns for wait in waits) / NS_PER_MS
        yield Figure(f"longestWait.{lock}", f"Longest wait ({lock})", longest_ms, "ms")
    yield Figure(f"holds.{lock}", f"Holds ({lock})", len(holds))


def _most_important(incidents: Sequence[Incident]) -> list[Incident]:
    """Two, in order of time; of different kinds where there are several, since the contrast is the lesson."""
    firsts = {each.kind: each for each in reversed(incidents)}
    ranked = sorted(incidents, key=lambda each: (each is not firsts[each.kind], each.kind))
    return sorted(ranked[:2])


def losses_noticed_late(run: SystemRun) -> Measurement:
    """How many clients learned that they had lost the lock only when somebody else had got it."""
    lost, late, onsets_ns = 0, dict[str, int](), list[int]()
    for lock in run.parts:
        operations = [op for op in run.operations if op.key == lock]
        holds = holds_of(operations)
        for op in operations:
            if op.f != LOST or op.value not in holds:
                continue
            lost += 1
            if any(holds[op.value].from_ns < other.from_ns < op.start for other in holds.values()):
                late[lock] = late.get(lock, 0) + 1
                onsets_ns.append(op.start)
    count = len(onsets_ns)
    figures = (Figure("lossesHeardLate", "Lost locks noticed too late", count, harm=True),)
    if not lost:
        return Measurement(0.0, "no client lost the lock while it relied on it", figures=figures)
    if not late:
        in_time = f"{counted(lost, 'client')} lost the lock, and heard of it before anybody else got it"
        return Measurement(0.0, in_time, figures=figures)
    which = ", ".join(f"{lock} {each}" for lock, each in late.items())
    clause = (
        f"{counted(count, 'client')} of {names(list(late))} noticed a lost lock only after another had got it"
    )
    return Measurement(
        float(count),
        f"of {lost} lost holds, noticed only after a takeover ({which})",
        Damage(count, "count", clause, tuple(sorted(onsets_ns))),
        figures,
    )


def _expected(expect: Sequence[Mapping[str, str]], lock: str, events: Sequence[RunEvent]) -> tuple[str, str]:
    """Describes the scenario's expectation for this lock, and the reason for it. A changed setting may have
    prevented an anomaly."""
    came = {
        "mutualExclusionViolated": mutual_exclusion(events).violation is not None,
        "staleWriteAccepted": stale_writes_refused(events).violation is not None,
    }
    prevented = {
        entry["anomaly"]: entry["preventedBy"]
        for entry in expect
        if entry.get("of") in (None, lock)
        and entry.get("preventedBy")
        and not came.get(entry.get("anomaly", ""), True)
    }
    asked = _asked(expect, lock)
    reasons = (
        f"prevented by {prevented[name]}" if name in prevented else WHY.get((lock, name)) for name in asked
    )
    expected = ", ".join((PREVENTED if name in prevented else EXPECTED)[name] for name in asked)
    return expected, next(filter(None, reasons), "")


def _asked(expect: Sequence[Mapping[str, str]], lock: str) -> list[str]:
    """Returns the expectations for this lock, including mutual exclusion unless a violation is expected."""
    own = [entry for entry in expect if entry.get("of") in (None, lock)]
    names = {entry.get("check") or entry.get("anomaly") for entry in own}
    if "mutualExclusionViolated" not in names:
        names.add("mutualExclusion")
    return [name for name in EXPECTED if name in names]


def _happened(holds: Mapping[str, Hold], waits: Sequence[Wait], events: Sequence[RunEvent]) -> str:
    shared = sum(event.type == OVERLAP for event in events)
    late = [write.accepted for _, write in with_facts(events, LateWrite)]
    accepted, refused = late.count(True), late.count(False)
    sentences = [
        counted(len(holds), "hold"),
        f"{shared:,} while somebody else still held it" if shared else "",
        f"{counted(accepted, 'late write')} accepted" if accepted else "",
        f"{counted(refused, 'late write')} refused" if refused else "",
        f"available {100 * availability(holds, waits):.0f} % of the time",
    ]
    longest_ns = max((wait.length_ns for wait in waits), default=0)
    return f"{', '.join(filter(None, sentences))}; others waited up to {seconds(longest_ns)}"


def _pace(operations: Sequence[Operation], clients: int, during: tuple[int, int]) -> str:
    """Describes the lock's throughput, which is what remains to compare when nothing broke. Of clients that
    do the same: the holder may not."""
    pace = pace_of(of_clients(operations), clients, during)
    if pace is None:
        return ""
    waits = f"a wait of {milliseconds(pace.acquire_p50_ms)} (p50), {milliseconds(pace.acquire_p99_ms)} (p99)"
    fairness = f", fairness {pace.fairness:.2f}" if clients > 1 else ""
    return f"; {pace.holds_per_second:.0f} holds a second, {waits}{fairness}"
