"""Finds three anomalies of single-leader replication: two leaders, lost writes that were read, and stalls."""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable
from itertools import chain
from typing import Final, NamedTuple

from faultlab.contract.summary import Damage, Figure
from faultlab.history.operations import Operation
from faultlab.text import format_count, join_names, pluralize
from faultlab_operator.common.formatting import format_duration, format_history_time
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.systems.checks import Check, CheckOutcome, OfHistory, Violation
from faultlab_operator.systems.contract import SystemRun
from faultlab_operator.systems.postgres.leaders import (
    SplitBrain,
    compute_split_duration_ns,
    find_split_brains,
)

STALL_NS: Final = 3 * NS_PER_S
"""The shortest wait that counts as a stall: no slow disk or busy machine explains it."""


def select_acknowledged_writes(run: SystemRun) -> list[Operation]:
    """Returns the run's writes whose outcome is `ok`."""
    return [op for op in run.operations if op.is_write and op.outcome == "ok"]


def parse_read_values(read: Operation) -> set[str]:
    """Returns the appended values that a read returned, each with its comma."""
    return {f"{value}," for value in str(read.result or "").split(",") if value}


def collect_final_lists(run: SystemRun) -> dict[str, dict[str | None, set[str]]]:
    """Returns the values of each list by member and key, from the reads after the last write.

    All of these reads start at a leader.
    """
    writes = [op for op in run.operations if op.is_write]
    lists = {op.key for op in writes if op.f == "append"}
    quiet_ns = max((op.completed or op.start for op in writes), default=0)
    by_member: dict[str, dict[str | None, set[str]]] = defaultdict(dict)
    for op in run.operations:
        if not op.is_write and op.outcome == "ok" and op.start > quiet_ns and op.key in lists:
            by_member[str(op.last_member)][op.key] = parse_read_values(op)
    return dict(by_member)


def find_missing_appends(lists: dict[str | None, set[str]], appends: Iterable[Operation]) -> list[Operation]:
    """Returns the appends that these lists lack. Appends to a list that was not read are not counted."""
    return [op for op in appends if op.f == "append" and op.key in lists and op.value not in lists[op.key]]


def find_lost_appends(run: SystemRun, appends: Iterable[Operation]) -> list[Operation]:
    """Returns the appends that no member's final lists contain."""
    merged: dict[str | None, set[str]] = defaultdict(set)
    for lists in collect_final_lists(run).values():
        for key, values in lists.items():
            merged[key] |= values
    return find_missing_appends(merged, appends)


def find_diverged_writes(run: SystemRun) -> dict[str, list[Operation]]:
    """Returns the acknowledged appends that each leader lacks, if a split brain lasted to the end.

    Otherwise the result is empty.
    """
    if not find_split_brains(run):
        return {}
    final = collect_final_lists(run)
    writes = select_acknowledged_writes(run)
    leaders = sorted(final.keys() & {event.subject for event in run.events if event.type == "LeaderElected"})
    lacking = {member: find_missing_appends(final[member], writes) for member in leaders}
    return lacking if len(lacking) > 1 and any(lacking.values()) else {}


def check_single_leader(run: SystemRun) -> CheckOutcome:
    """Reports a violation if a leader acknowledged writes after it had been replaced.

    The damage is the time with two leaders, and its onsets are the writes that the replaced leader took.
    """
    writes = select_acknowledged_writes(run)
    split_brains = find_split_brains(run)
    lacking = find_diverged_writes(run)
    late_writes: list[Operation] = []
    for split in split_brains:
        late_writes += split.writes
    deposed_writes = sorted(late_writes, key=lambda write: write.start)
    length_ms = compute_split_duration_ns(split_brains) / NS_PER_MS
    figures = [
        Figure("splitBrain", "Time with two leaders", length_ms, "ms", harm=True),
        Figure("writesAtReplacedLeader", "Writes to a replaced leader", len(deposed_writes), harm=True),
    ]
    if collect_final_lists(run):
        diverged_indexes: set[int] = set()
        for missing in lacking.values():
            diverged_indexes.update(write.index for write in missing)
        label = "Writes that differ between leaders"
        figures.insert(0, Figure("writesDiverged", label, len(diverged_indexes), harm=True))
    if not split_brains:
        return CheckOutcome(len(writes), figures=tuple(figures) if writes else ())
    message = (
        f"{format_count(len(deposed_writes), 'write')} went to a leader that had been replaced; at "
        f"{format_history_time(deposed_writes[0].start)} {split_brains[0].leader} acknowledged one although "
        f"{split_brains[0].successor} had been promoted"
    )
    clause = _describe_split_damage(split_brains, writes, lacking)
    damage = Damage(length_ms, "ms", clause, tuple(write.start for write in deposed_writes))
    return CheckOutcome(len(writes), Violation(message, deposed_writes, damage), tuple(figures))


def _describe_split_damage(
    split_brains: list[SplitBrain], writes: list[Operation], lacking: dict[str, list[Operation]]
) -> str:
    """Returns a clause on how long replaced leaders took writes, and how many writes the leaders lack."""
    length = format_duration(compute_split_duration_ns(split_brains))
    if not any(_did_others_take_writes(split, writes) for split in split_brains):
        return f"a leader that had been replaced took writes for {length}"
    clause = f"{'several' if len(lacking) > 2 else 'two'} leaders took writes at once for {length}"
    if not lacking:
        return clause
    counts = [f"{len(missing):,}" for missing in lacking.values()]
    return f"{clause}, and lack {join_names(counts)} acknowledged writes"


def _did_others_take_writes(split: SplitBrain, writes: list[Operation]) -> bool:
    """Returns whether any of the writes went to another member while the replaced leader took writes."""
    start, end = split.span_ns
    return any(start <= write.start <= end and write.last_member != split.leader for write in writes)


def find_read_then_lost(run: SystemRun) -> list[tuple[Operation, Operation]]:
    """Returns the appends that a client read and that were later lost, each as (append, first such read).

    The pairs are ordered by the start of the read.
    """
    lost = {(op.key, op.value): op for op in find_lost_appends(run, run.operations)}
    keys = {key for key, _ in lost}
    pairs: list[tuple[Operation, Operation]] = []
    for read in run.operations:
        if not read.is_write and read.outcome == "ok" and read.key in keys:
            pairs += [
                (lost.pop((read.key, value)), read)
                for value in parse_read_values(read)
                if (read.key, value) in lost
            ]
    return sorted(pairs, key=lambda pair: (pair[1].start, pair[0].start))


def check_observed_writes_kept(run: SystemRun) -> CheckOutcome:
    """Reports a violation if an append that a client had read is gone in the end.

    Only appends are judged, because a register's later writes hide its earlier ones.
    """
    checked = 0
    for lists in collect_final_lists(run).values():
        checked += sum(map(len, lists.values()))
    pairs = find_read_then_lost(run)
    figures = (Figure("observedWritesLost", "Writes read and then lost", len(pairs), harm=True),)
    if not pairs:
        return CheckOutcome(checked, figures=figures if checked else ())
    write, read = pairs[0]
    clause = (
        f"{format_count(len(pairs), 'write')} that clients had read "
        f"{pluralize(len(pairs), 'was', 'were')} lost"
    )
    message = (
        f"{clause}; {read.last_member} returned {format_appended_value(write)} in {read.key} at "
        f"{format_history_time(read.start)}, but the final reads lack it"
    )
    starts_ns = tuple(sorted(write.start for write, _ in pairs))
    damage = Damage(len(pairs), "count", clause, starts_ns, may_precede_fault=True)
    proof = list(chain.from_iterable(pairs))
    return CheckOutcome(checked, Violation(message, proof, damage), figures)


class Stall(NamedTuple):
    """The time from the start of a write that was left waiting until any write succeeded."""

    start_ns: int
    end_ns: int
    writes: list[Operation]
    """The writes that began during the stall and were not refused."""

    @property
    def length_ns(self) -> int:
        return self.end_ns - self.start_ns


def find_longest_stall(run: SystemRun) -> Stall | None:
    """Returns the longest wait for a write, or None if it was shorter than `STALL_NS`."""
    longest = _find_longest_wait(run)
    return longest if longest and longest.length_ns >= STALL_NS else None


def _find_longest_wait(run: SystemRun) -> Stall | None:
    """Returns the longest time from a write's start until any write succeeded; None without writes.

    Writes that definitely failed do not count.
    """
    successes = sorted(op.completed or op.start for op in select_acknowledged_writes(run))
    # Group the writes by the index of the first success at or after their start.
    waiting: dict[int, list[Operation]] = defaultdict(list)
    for op in run.operations:
        if op.is_write and op.outcome != "fail":
            waiting[bisect_left(successes, op.start)].append(op)
    stalls: list[Stall] = []
    for index, writes in waiting.items():
        if index < len(successes):
            end_ns = successes[index]
        else:
            end_ns = max(op.completed or op.start for op in writes)
        stalls.append(Stall(writes[0].start, end_ns, writes))
    return max(stalls, key=lambda stall: stall.length_ns, default=None)


def check_writes_never_stall(run: SystemRun) -> CheckOutcome:
    """Reports a violation if writes waited `STALL_NS` or longer.

    The figure is the longest wait in any case.
    """
    checked = sum(op.is_write for op in run.operations)
    wait = _find_longest_wait(run)
    if wait is None:
        return CheckOutcome(checked)
    length_ms = wait.length_ns / NS_PER_MS
    stalled = wait.length_ns >= STALL_NS
    figures = (Figure("longestWriteWait", "Longest wait for a write", length_ms, "ms", harm=stalled),)
    if not stalled:
        return CheckOutcome(checked, figures=figures)
    damage = Damage(
        length_ms, "ms", f"writes stalled for {format_duration(wait.length_ns)}", (wait.start_ns,)
    )
    message = (
        f"writes waited for {format_duration(wait.length_ns)}, from {format_history_time(wait.start_ns)} on"
    )
    return CheckOutcome(checked, Violation(message, wait.writes, damage), figures)


def format_appended_value(append: Operation) -> str:
    """Returns the value that an append wrote, in quotes and without its trailing comma."""
    return repr(str(append.value).removesuffix(","))


CHECKS: Final = (
    Check(
        name="singleLeader",
        question="Did every leader stop acknowledging writes before the next was promoted?",
        held="only one leader took writes at a time",
        violated="two leaders took writes at once",
        anomaly="splitBrain",
        despite_gap="anyViolation",
        by=OfHistory(check_single_leader),
    ),
    Check(
        name="observedWritesKept",
        question="Is everything still there that a client had read?",
        held="what clients had read was kept",
        violated="writes that clients had read were lost",
        anomaly="observedWritesLost",
        despite_gap="anyViolation",
        by=OfHistory(check_observed_writes_kept),
    ),
    Check(
        name="writesNeverStall",
        question="Did writes go on without a wait of 3 s or more?",
        held="writes did not stall",
        violated="writes stalled",
        anomaly="writesStalled",
        by=OfHistory(check_writes_never_stall),
    ),
)
