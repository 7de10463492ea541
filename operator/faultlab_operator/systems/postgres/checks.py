"""Finds three anomalies of single-leader replication: two leaders, lost writes that were read, and stalls."""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable
from typing import Final, NamedTuple

from faultlab.contract.lesson import Damage, Figure
from faultlab.history.operations import Operation
from faultlab_operator.common.formatting import counted, duration, names, seconds
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.systems.checks import Check, CheckOutcome, OfHistory, Violation
from faultlab_operator.systems.contract import SystemRun
from faultlab_operator.systems.postgres.leaders import Split, split_ns, splits

STALL_NS: Final = 3 * NS_PER_S
"""A wait that no slow disk or busy machine explains."""


def acknowledged(run: SystemRun) -> list[Operation]:
    return [op for op in run.operations if op.is_write and op.outcome == "ok"]


def shown(read: Operation) -> set[str]:
    """The appended values that a read returned, each with its comma."""
    return {f"{value}," for value in str(read.result or "").split(",") if value}


def final_lists(run: SystemRun) -> dict[str, dict[str | None, set[str]]]:
    """What each member returned for each list, of the reads after the last write. All start at a leader."""
    writes = [op for op in run.operations if op.is_write]
    lists = {op.key for op in writes if op.f == "append"}
    quiet_ns = max((op.completed or op.start for op in writes), default=0)
    found: dict[str, dict[str | None, set[str]]] = defaultdict(dict)
    for op in run.operations:
        if not op.is_write and op.outcome == "ok" and op.start > quiet_ns and op.key in lists:
            found[str(op.last_member)][op.key] = shown(op)
    return dict(found)


def missing_at(lists: dict[str | None, set[str]], appends: Iterable[Operation]) -> list[Operation]:
    """The appends that these lists lack; a list that was not read proves nothing."""
    return [op for op in appends if op.f == "append" and op.key in lists and op.value not in lists[op.key]]


def missing_everywhere(run: SystemRun, appends: Iterable[Operation]) -> list[Operation]:
    merged: dict[str | None, set[str]] = defaultdict(set)
    for lists in final_lists(run).values():
        for key, values in lists.items():
            merged[key] |= values
    return missing_at(merged, appends)


def diverged(run: SystemRun) -> dict[str, list[Operation]]:
    """The acknowledged appends that each leader lacks, by name, if a split brain lasted to the end."""
    if not splits(run):
        return {}
    final, writes = final_lists(run), acknowledged(run)
    leaders = sorted(final.keys() & {event.subject for event in run.events if event.type == "LeaderElected"})
    lacking = {member: missing_at(final[member], writes) for member in leaders}
    return lacking if len(lacking) > 1 and any(lacking.values()) else {}


def single_leader(run: SystemRun) -> CheckOutcome:
    """The damage is the time with two leaders; it begins with each write that the replaced one took."""
    writes, found, lacking = acknowledged(run), splits(run), diverged(run)
    deposed = sorted((write for split in found for write in split.writes), key=lambda write: write.start)
    length_ms = split_ns(found) / NS_PER_MS
    figures = [
        Figure("splitBrain", "Time with two leaders", length_ms, "ms", harm=True),
        Figure("writesAtReplacedLeader", "Writes to a replaced leader", len(deposed), harm=True),
    ]
    if final_lists(run):
        apart = {write.index for some in lacking.values() for write in some}
        figures.insert(
            0, Figure("writesDiverged", "Writes that differ between leaders", len(apart), harm=True)
        )
    if not found:
        return CheckOutcome(len(writes), figures=tuple(figures) if writes else ())
    message = (
        f"{counted(len(deposed), 'write')} went to a leader that had been replaced; at "
        f"{seconds(deposed[0].start)} {found[0].leader} acknowledged one although {found[0].successor} had "
        "been promoted"
    )
    clause = _split_clause(found, writes, lacking)
    damage = Damage(length_ms, "ms", clause, tuple(write.start for write in deposed))
    return CheckOutcome(len(writes), Violation(message, deposed, damage), tuple(figures))


def _split_clause(found: list[Split], writes: list[Operation], lacking: dict[str, list[Operation]]) -> str:
    length = duration(split_ns(found))
    if not any(_others_took_writes(split, writes) for split in found):
        return f"a leader that had been replaced took writes for {length}"
    clause = f"{'several' if len(lacking) > 2 else 'two'} leaders took writes at once for {length}"
    if not lacking:
        return clause
    return f"{clause}, and lack {names([f'{len(some):,}' for some in lacking.values()])} acknowledged writes"


def _others_took_writes(split: Split, writes: list[Operation]) -> bool:
    start, end = split.span_ns
    return any(start <= write.start <= end and write.last_member != split.leader for write in writes)


def read_then_lost(run: SystemRun) -> list[tuple[Operation, Operation]]:
    """Appends that are gone in the end, each with the first read that returned it."""
    lost = {(op.key, op.value): op for op in missing_everywhere(run, run.operations)}
    keys = {key for key, _ in lost}
    pairs: list[tuple[Operation, Operation]] = []
    for read in run.operations:
        if not read.is_write and read.outcome == "ok" and read.key in keys:
            pairs += [(lost.pop((read.key, each)), read) for each in shown(read) if (read.key, each) in lost]
    return sorted(pairs, key=lambda pair: (pair[1].start, pair[0].start))


def observed_writes_kept(run: SystemRun) -> CheckOutcome:
    """Judges appends only: a register's later writes hide its earlier ones."""
    checked = sum(len(values) for lists in final_lists(run).values() for values in lists.values())
    pairs = read_then_lost(run)
    figures = (Figure("observedWritesLost", "Writes read and then lost", len(pairs), harm=True),)
    if not pairs:
        return CheckOutcome(checked, figures=figures if checked else ())
    write, read = pairs[0]
    clause = (
        f"{counted(len(pairs), 'write')} that clients had read {'was' if len(pairs) == 1 else 'were'} lost"
    )
    message = (
        f"{clause}; {read.last_member} returned {value_of(write)} in {read.key} at {seconds(read.start)}, "
        "and the final reads do not"
    )
    starts_ns = tuple(sorted(write.start for write, _ in pairs))
    damage = Damage(len(pairs), "count", clause, starts_ns, may_precede_fault=True)
    return CheckOutcome(checked, Violation(message, [op for pair in pairs for op in pair], damage), figures)


class Stall(NamedTuple):
    """A time from the start of a write that was left waiting until any write succeeded."""

    start_ns: int
    end_ns: int
    writes: list[Operation]
    """Those that began in it and were not refused."""

    @property
    def length_ns(self) -> int:
        return self.end_ns - self.start_ns


def longest_stall(run: SystemRun) -> Stall | None:
    """Returns the longest wait, if it lasted STALL_NS."""
    longest = _longest_wait(run)
    return longest if longest and longest.length_ns >= STALL_NS else None


def _longest_wait(run: SystemRun) -> Stall | None:
    successes = sorted(op.completed or op.start for op in acknowledged(run))
    waiting: dict[int, list[Operation]] = defaultdict(list)
    for op in run.operations:
        if op.is_write and op.outcome != "fail":
            waiting[bisect_left(successes, op.start)].append(op)
    stalls = [
        Stall(
            writes[0].start,
            successes[at] if at < len(successes) else max(op.completed or op.start for op in writes),
            writes,
        )
        for at, writes in waiting.items()
    ]
    return max(stalls, key=lambda stall: stall.length_ns, default=None)


def writes_never_stall(run: SystemRun) -> CheckOutcome:
    """The figure is the longest wait, however short."""
    checked, wait = sum(op.is_write for op in run.operations), _longest_wait(run)
    if wait is None:
        return CheckOutcome(checked)
    length_ms, stalled = wait.length_ns / NS_PER_MS, wait.length_ns >= STALL_NS
    figures = (Figure("longestWriteWait", "Longest wait for a write", length_ms, "ms", harm=stalled),)
    if not stalled:
        return CheckOutcome(checked, figures=figures)
    damage = Damage(length_ms, "ms", f"writes stalled for {duration(wait.length_ns)}", (wait.start_ns,))
    message = f"writes waited for {duration(wait.length_ns)}, from {seconds(wait.start_ns)} on"
    return CheckOutcome(checked, Violation(message, wait.writes, damage), figures)


def value_of(append: Operation) -> str:
    return repr(str(append.value).removesuffix(","))


CHECKS: Final = (
    Check(
        name="singleLeader",
        question="Did every leader stop acknowledging writes before the next was promoted?",
        held="only one leader took writes at a time",
        violated="two leaders took writes at once",
        anomaly="splitBrain",
        by=OfHistory(single_leader),
    ),
    Check(
        name="observedWritesKept",
        question="Is everything still there that a client had read?",
        held="what clients had read was kept",
        violated="writes that clients had read were lost",
        anomaly="observedWritesLost",
        by=OfHistory(observed_writes_kept),
    ),
    Check(
        name="writesNeverStall",
        question="Did writes go on without a wait of 3 s or more?",
        held="writes did not stall",
        violated="writes stalled",
        anomaly="writesStalled",
        by=OfHistory(writes_never_stall),
    ),
)
