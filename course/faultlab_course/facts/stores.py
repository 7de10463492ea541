"""Facts about copies, clocks and shards. Each function serves simulated and real runs alike."""

from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Sequence
from itertools import accumulate, combinations
from typing import Final

from faultlab.checker.consistency import check_consistency
from faultlab.checker.values import freeze
from faultlab.contract.clocks import Stamp
from faultlab.contract.facts.sharding import LoadSample
from faultlab.contract.facts.stores import Repairs
from faultlab.history.operations import Operation
from faultlab_course.facts import Fact
from faultlab_course.run import Value

FACTS: Final = (
    Fact("minority_served", "percent", "Requests served on the smaller side of the cut"),
    Fact("majority_served", "percent", "Requests served on the larger side of the cut"),
    Fact("copies_agree", "flag", "All copies agreed in the end"),
    Fact("keys_differing", "count", "Keys whose copies differed in the end"),
    Fact("reads_went_back", "count", "Reads older than a read before them"),
    Fact("failed_writes_read", "count", "Reads that showed a write which had failed"),
    Fact("most_siblings", "count", "Most values that one read returned"),
    Fact("hints_delivered", "count", "Copies handed over after the cut"),
    Fact("keys_stored", "count", "Keys in the store"),
    Fact("copies_repaired", "count", "Copies repaired by comparing hashes"),
    Fact("clock_events", "count", "Events with a timestamp"),
    Fact("wall_clock_inversions", "count", "Effects before their cause, by wall clock"),
    Fact("lamport_inversions", "count", "Effects before their cause, by Lamport time"),
    Fact("concurrent_pairs", "count", "Pairs of concurrent events"),
    Fact("concurrent_but_ordered", "count", "Concurrent pairs with different Lamport times"),
    Fact("vector_entries", "count", "Entries of the largest vector"),
    Fact("clock_members", "count", "Servers"),
    Fact("busiest_share", "percent", "Share of the load on the busiest node"),
    Fact("even_share", "percent", "Share of each node under an even load"),
    Fact("keys_moved", "percent", "Keys that moved to another node"),
    Fact("keys_moved_by_modulo", "percent", "Keys that hash % n would have moved"),
    Fact("requests_served", "percent", "Requests that succeeded"),
    Fact("slowest_request_ms", "ms", "Slowest request that succeeded"),
    Fact("directory_elections", "count", "Changes of the directory's leader"),
    Fact("shards", "count", "Shards"),
    Fact("shards_asked", "count", "Shards that the query asked"),
    Fact("query_answered", "flag", "The query was answered"),
    Fact("keys_in_range", "count", "Keys in the query's range"),
    Fact("keys_counted", "count", "Keys that the query counted"),
)

_MAX_STAMPS: Final = 600
"""Every pair of events is compared, so of a long run only the latest count."""


def _compute_percent(amount: float, total: float) -> float:
    """Returns `amount` as a percentage of `total`, rounded to one decimal."""
    return round(100 * amount / total, 1)


def _compute_percent_served(operations: Sequence[Operation]) -> float:
    """Returns the percentage of the operations that succeeded. There must be at least one."""
    return _compute_percent(sum(operation.outcome == "ok" for operation in operations), len(operations))


def compute_side_facts(
    operations: Sequence[Operation], fault: tuple[int, int], cut_off: Collection[str]
) -> dict[str, Value]:
    """Returns the percentage of requests that each side of a partition served while it lasted.

    Only requests that began and ended in the partition count. `cut_off` is the minority, and a side without
    requests gets no fact.
    """
    sides: dict[str, list[Operation]] = defaultdict(list)
    for operation in operations:
        if operation.completed is not None and fault[0] <= operation.start <= operation.completed <= fault[1]:
            side = "minority_served" if operation.last_member in cut_off else "majority_served"
            sides[side].append(operation)
    return {side: _compute_percent_served(requests) for side, requests in sides.items()}


def compute_request_facts(operations: Sequence[Operation]) -> dict[str, Value]:
    """Returns the share of requests that were served in the whole run, and the slowest success."""
    ended = [operation for operation in operations if operation.completed is not None]
    took_ns = [op.end - op.start for op in ended if op.outcome == "ok" and op.end is not None]
    if not took_ns:
        return {"requests_served": 0.0}
    return {
        "requests_served": _compute_percent_served(ended),
        "slowest_request_ms": round(max(took_ns) / 1e6, 1),
    }


def compute_copy_facts(operations: Sequence[Operation], fault: tuple[int, int] | None) -> dict[str, Value]:
    """Returns the facts that reads showed about a store's copies.

    Whether the copies agree is known only if all were read at the end.
    """
    reads = [op for op in operations if op.outcome == "ok" and not op.is_write]
    siblings = [len(read.result or ()) if read.model == "siblings" else 1 for read in reads]
    failed = {(op.key, op.value) for op in operations if op.f == "write" and op.outcome != "ok"}
    facts: dict[str, Value] = {
        "failed_writes_read": sum((read.key, freeze(read.result)) in failed for read in reads),
        "keys_stored": len({op.key for op in operations if op.is_write and op.outcome == "ok"}),
        "most_siblings": max(siblings, default=0),
        "reads_went_back": _count_regressing_reads(reads),
    }
    if any(operation.f in ("update", "incr") for operation in operations):
        facts["lost_writes"] = _count_lost_changes(operations)
    eventual = check_consistency(operations, "eventual", healed_ns=fault[1] if fault else 0)
    if eventual.result != "unknown":
        facts |= {"copies_agree": eventual.result == "valid", "keys_differing": eventual.diverged_keys}
    return facts


def _count_lost_changes(operations: Sequence[Operation]) -> int:
    """Counts the acknowledged increments and siblings that the last read of their key lacks."""
    last_reads = {op.key: op for op in operations if op.outcome == "ok" and not op.is_write}
    changes: dict[str | None, list[Operation]] = defaultdict(list)
    for operation in operations:
        if operation.is_write and operation.outcome != "fail":
            changes[operation.key].append(operation)
    lost = 0
    for key, read in last_reads.items():
        due = [change for change in changes[key] if change.end is not None and change.end < read.start]
        if due and due[0].f == "incr":
            lost += max(0, len(due) - int(read.result or 0))
        elif due and due[0].f == "update":
            # An update without a reply may have replaced values too.
            replaced: set[str] = set()
            for update in changes[key]:
                replaced.update(update.value["replaces"])
            lost += len({change.value["value"] for change in due} - replaced - set(read.result or ()))
    return lost


def _count_regressing_reads(reads: Iterable[Operation]) -> int:
    """Counts the reads with a lower version than a read, by any client, that had ended before."""
    by_key: dict[str | None, list[Operation]] = defaultdict(list)
    for read in sorted(reads, key=lambda read: read.end or 0):
        by_key[read.key].append(read)
    count = 0
    for key_reads in by_key.values():
        ends = [read.end or 0 for read in key_reads]
        newest = list(accumulate((read.version or 0 for read in key_reads), max))
        for read in key_reads:
            earlier = bisect_left(ends, read.start)
            if earlier and (read.version or 0) < newest[earlier - 1]:
                count += 1
    return count


def compute_repair_facts(reports: Iterable[Repairs]) -> dict[str, Value]:
    """Adds up the delivered hints and repaired copies that a leaderless store's members have reported."""
    total: Counter[str] = Counter()
    for report in reports:
        total.update(report.counts)
    return {
        "hints_delivered": total["hints"],
        "copies_repaired": total["keys"],
    }


def compute_clock_facts(stamps: Sequence[Stamp]) -> dict[str, Value]:
    """Counts the events that wall clocks and Lamport times put before their causes.

    The vectors give the true order. Also counts concurrent pairs and the size of the vectors. Only the latest
    `_MAX_STAMPS` stamps are used.
    """
    stamps = stamps[-_MAX_STAMPS:]
    by_wall_clock: set[int] = set()
    by_lamport_time: set[int] = set()
    concurrent = ordered = 0
    for pair in combinations(enumerate(stamps), 2):
        (_, first), (_, second) = pair
        if first.concurrent_with(second):
            concurrent += 1
            ordered += first.lamport != second.lamport
            continue
        (_, cause), (number, effect) = pair if first.happened_before(second) else pair[::-1]
        # RFC 3339 times of one format sort as text.
        if effect.wall_time < cause.wall_time:
            by_wall_clock.add(number)
        if effect.lamport <= cause.lamport:
            by_lamport_time.add(number)
    return {
        "clock_events": len(stamps),
        "wall_clock_inversions": len(by_wall_clock),
        "lamport_inversions": len(by_lamport_time),
        "concurrent_pairs": concurrent,
        "concurrent_but_ordered": ordered,
        "vector_entries": max((len(stamp.vector) for stamp in stamps), default=0),
        "clock_members": len({stamp.host.partition("@")[0] for stamp in stamps}),
    }


def compute_load_facts(snapshots: Iterable[LoadSample]) -> dict[str, Value]:
    """Returns the busiest node's share of the load and an even share, in percent, over all snapshots.

    Returns no facts if there was no load.
    """
    loads: dict[str, float] = defaultdict(float)
    for snapshot in snapshots:
        for node, load in snapshot.nodes.items():
            loads[node] += load
    total = sum(loads.values())
    if not total:
        return {}
    return {
        "busiest_share": _compute_percent(max(loads.values()), total),
        "even_share": _compute_percent(1, len(loads)),
    }


def compute_movement_facts(
    slots: Sequence[int], before: Sequence[str], after: Sequence[str]
) -> dict[str, Value]:
    """Returns the percentage of keys that changed nodes, and that would have under modulo hashing.

    `slots` has each key's slot, and the others each slot's node.
    """
    old_count, new_count = len(set(before)), len(set(after))
    moved = sum(before[slot] != after[slot] for slot in slots)
    by_modulo = sum(slot % old_count != slot % new_count for slot in slots)
    return {
        "keys_moved": _compute_percent(moved, len(slots)),
        "keys_moved_by_modulo": _compute_percent(by_modulo, len(slots)),
    }
