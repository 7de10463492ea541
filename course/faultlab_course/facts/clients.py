"""What the clients of a store saw. One computation serves simulated and real runs."""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Sequence
from itertools import accumulate, pairwise
from statistics import median
from typing import Any, Final

from faultlab.checker import check
from faultlab.checker.consistency import check_consistency
from faultlab.checker.values import freeze
from faultlab.history.events import Event
from faultlab.history.operations import Operation, was_served
from faultlab_course.facts import Fact
from faultlab_course.run import Series, Value

FACTS: Final = (
    Fact("fault_s", "s", "Duration of the fault"),
    Fact("write_gap_s", "s", "Longest time without an acknowledged write"),
    Fact("read_gap_s", "s", "Longest time without an answered read"),
    Fact("writes_ok", "count", "Acknowledged writes"),
    Fact("writes_failed", "count", "Writes that got an error or no answer"),
    Fact("reads_ok", "count", "Answered reads"),
    Fact("reads_failed", "count", "Reads that got an error or no answer"),
    Fact("writes_ok_in_fault", "count", "Writes acknowledged during the fault"),
    Fact("writes_failed_in_fault", "count", "Writes that failed during the fault"),
    Fact("reads_ok_in_fault", "count", "Reads answered during the fault"),
    Fact("reads_failed_in_fault", "count", "Reads that failed during the fault"),
    Fact("write_ms", "ms", "Median time of a write without a fault"),
    Fact("read_ms", "ms", "Median time of a read without a fault"),
    Fact("write_ms_in_fault", "ms", "Median time of a write"),
    Fact("read_ms_in_fault", "ms", "Median time of a read"),
    Fact("stale_reads", "count", "Reads that missed an acknowledged write"),
    Fact("lost_writes", "count", "Acknowledged writes that were lost"),
    Fact("linearizable", "flag", "Linearizable"),
    Fact("sequential", "flag", "Sequentially consistent"),
    Fact("causal", "flag", "Causally consistent"),
    Fact("read_your_writes", "flag", "Every client read its own writes"),
    Fact("monotonic_reads", "flag", "No client's reads went back in time"),
)

_MODELS = {
    "sequential": "sequential",
    "causal": "causal",
    "read_your_writes": "readYourWrites",
    "monotonic_reads": "monotonicReads",
}
_SERIES_POINTS = 40


def compute_client_facts(
    operations: Sequence[Operation], fault: tuple[int, int] | None, gaps_from_ns: int = 0
) -> dict[str, Value]:
    """Counts and times the operations. `fault` is its start and end in the history's nanoseconds.

    A latency is absent if no operation of its kind succeeded. Gaps leave out the operations that began
    before `gaps_from_ns`, when real clients were still connecting.
    """
    facts: dict[str, Value] = {"fault_s": 0.0 if fault is None else _ns_to_seconds(fault[1] - fault[0])}
    # A request that is still open when the run ends has neither succeeded nor failed.
    ended = [operation for operation in operations if operation.completed is not None]
    for kind, is_write in (("write", True), ("read", False)):
        own = [operation for operation in ended if operation.is_write == is_write]
        facts |= _compute_counts_and_latencies(kind, own, fault)
        facts[f"{kind}_gap_s"] = _ns_to_seconds(
            _find_longest_gap_ns([op for op in own if op.start >= gaps_from_ns])
        )
    by_key: dict[str | None, list[Operation]] = defaultdict(list)
    for operation in operations:
        by_key[operation.key].append(operation)
    facts["stale_reads"] = sum(map(_count_stale_reads, by_key.values()))
    facts["lost_writes"] = sum(map(_count_lost_writes, by_key.values()))
    return facts


def _compute_counts_and_latencies(
    kind: str, operations: Sequence[Operation], fault: tuple[int, int] | None
) -> dict[str, Value]:
    """Returns the counts and median latencies of ended operations of one kind, "read" or "write".

    Each fact also has an `_in_fault` form. The plain counts cover the whole run, and the plain latency only
    the time before the fault.
    """
    before = operations
    during = []
    if fault is not None:
        before = [operation for operation in operations if _get_completed_ns(operation) < fault[0]]
        during = [op for op in operations if fault[0] <= op.start and _get_completed_ns(op) <= fault[1]]
    facts: dict[str, Value] = {}
    for suffix, subset in (("", operations), ("_in_fault", during)):
        answered = sum(map(was_served, subset))
        facts[f"{kind}s_ok{suffix}"] = answered
        facts[f"{kind}s_failed{suffix}"] = len(subset) - answered
    for suffix, subset in (("", before), ("_in_fault", during)):
        if latencies := [_get_completed_ns(op) - op.start for op in subset if was_served(op)]:
            facts[f"{kind}_ms{suffix}"] = round(median(latencies) / 1e6, 1)
    return facts


def compute_consistency_facts(operations: Sequence[Operation]) -> dict[str, Value]:
    """Asks the checker which models the history satisfies. One that it cannot decide is absent."""
    verdicts = {"linearizable": check(_restore_events(operations), "mixed").result}
    for fact, model in _MODELS.items():
        verdicts[fact] = check_consistency(operations, model).result
    return {fact: verdict == "valid" for fact, verdict in verdicts.items() if verdict != "unknown"}


def compute_write_rate(operations: Sequence[Operation]) -> Series:
    """Returns a series of the acknowledged writes a second, in equal buckets of the history's time."""
    end_ns = max((operation.completed or operation.start for operation in operations), default=0) + 1
    width_ns = end_ns / _SERIES_POINTS
    counts = [0] * _SERIES_POINTS
    for operation in operations:
        if operation.is_write and operation.outcome == "ok":
            counts[int(_get_completed_ns(operation) / width_ns)] += 1
    points = [
        (round((bucket + 0.5) * width_ns / 1e6, 1), round(count * 1e9 / width_ns, 1))
        for bucket, count in enumerate(counts)
    ]
    return Series(title="Acknowledged writes a second", points=tuple(points))


def _ns_to_seconds(nanoseconds: int) -> float:
    """Converts nanoseconds to seconds, rounded to two decimals."""
    return round(nanoseconds / 1e9, 2)


def _get_completed_ns(operation: Operation) -> int:
    """Returns when an operation completed. The operation must have a completion time."""
    assert operation.completed is not None
    return operation.completed


def _find_longest_gap_ns(operations: Sequence[Operation]) -> int:
    """Returns the longest time without a success, from the first request to the end of the last."""
    if not operations:
        return 0
    successes = [_get_completed_ns(operation) for operation in operations if was_served(operation)]
    ends = [min(operation.start for operation in operations), max(map(_get_completed_ns, operations))]
    return max(later - earlier for earlier, later in pairwise(sorted(successes + ends)))


def _get_written_value(operation: Operation) -> Any:
    """Returns the value that a write stores, which for a compare-and-set is the new value."""
    return operation.value[1] if operation.f == "cas" else operation.value


def _get_acknowledged_writes(operations: Sequence[Operation]) -> list[Operation]:
    """Returns the successful writes, compare-and-sets, deletes and appends in order of completion."""
    writes = [op for op in operations if op.outcome == "ok" and op.f in ("write", "cas", "delete", "append")]
    return sorted(writes, key=_get_completed_ns)


def _get_successful_reads(operations: Sequence[Operation]) -> list[Operation]:
    return [operation for operation in operations if operation.outcome == "ok" and not operation.is_write]


def _find_write_ends(operations: Sequence[Operation]) -> dict[Any, float]:
    """Returns the latest time at which each value of a register may have been written.

    The initial value None has the time -1, and a write without an end has infinity.
    """
    ends: dict[Any, float] = {None: -1}
    for operation in operations:
        if operation.is_write and operation.outcome != "fail":
            value = freeze(_get_written_value(operation))
            ends[value] = max(ends.get(value, -1), float("inf") if operation.end is None else operation.end)
    return ends


def _parse_elements(result: Any) -> set[Any]:
    """Returns the elements of a list that was read. The lab's lists are one text, with a comma after each."""
    if isinstance(result, str):
        return {f"{element}," for element in result.split(",")[:-1]}
    return set(map(freeze, result or ()))


def find_missed_write(
    operations: Sequence[Operation], key: str, result: Any, start_ns: int
) -> Operation | None:
    """Returns the latest write of `key` that a read has missed, if it began at `start_ns` and got `result`.

    A read misses a write that was acknowledged before it began, if it returns nothing or a value that had
    been acknowledged before that write began.
    """
    writes = [operation for operation in operations if operation.key == key and operation.f == "write"]
    due = [write for write in _get_acknowledged_writes(writes) if _get_completed_ns(write) < start_ns]
    latest = max(due, key=lambda write: write.start, default=None)
    if latest is None or _find_write_ends(writes).get(freeze(result), float("inf")) >= latest.start:
        return None
    return latest


def _count_stale_reads(operations: Sequence[Operation]) -> int:
    """Counts the reads of one key that missed a write which was acknowledged before they began."""
    writes = _get_acknowledged_writes(operations)
    ends = _find_write_ends(operations)
    acknowledged_at = [_get_completed_ns(write) for write in writes]
    latest_start = list(accumulate((write.start for write in writes), max))
    stale = 0
    for read in _get_successful_reads(operations):
        known = bisect_left(acknowledged_at, read.start)
        if known and writes[0].f == "append":
            stale += not {freeze(write.value) for write in writes[:known]} <= _parse_elements(read.result)
        elif known:
            # Of two writes that overlap, either may be the later one.
            stale += ends.get(freeze(read.result), float("inf")) < latest_start[known - 1]
    return stale


def _count_lost_writes(operations: Sequence[Operation]) -> int:
    """Counts the acknowledged writes of one key that its last read should show, and does not.

    Only a read after the key's last acknowledged write counts: an earlier one may merely be stale.
    """
    writes = _get_acknowledged_writes(operations)
    last = max(_get_successful_reads(operations), key=lambda read: read.start, default=None)
    if not writes or last is None or last.start <= _get_completed_ns(writes[-1]):
        return 0
    if writes[0].f == "append":
        surviving = _parse_elements(last.result)
        return sum(freeze(write.value) not in surviving for write in writes)
    survivor_end = _find_write_ends(operations).get(freeze(last.result), float("inf"))
    return sum(write.start > survivor_end for write in writes)


def _restore_events(operations: Sequence[Operation]) -> list[Event]:
    """Turns operations back into the history's ordered events, which the check of linearizability takes."""
    numbered: list[tuple[int, Event]] = []
    for op in operations:
        numbered.append(
            (op.index, Event(op.process, "invoke", op.f, op.key, op.value, op.start, model=op.model))
        )
        if op.completion is not None:
            end = _get_completed_ns(op) if op.end is None else op.end
            numbered.append(
                (op.completion, Event(op.process, op.outcome, op.f, op.key, op.result, end, error=op.error))
            )
    return [event for _, event in sorted(numbered, key=lambda pair: pair[0])]
