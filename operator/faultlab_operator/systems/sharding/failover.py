"""Measures each shard's failover: its leader, the successor, and how long it accepted no write. Pure."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from faultlab.text import format_count, join_names, pluralize
from faultlab_operator.common.formatting import format_duration, format_history_time
from faultlab_operator.systems.contract import Sentence, SystemRun
from faultlab_operator.systems.outages import iter_outages
from faultlab_operator.systems.sharding.leaders import ShardHistory, ShardLeader


class ShardFailover(NamedTuple):
    """One shard whose leader was hit or replaced during a fault."""

    shard: int
    fault: tuple[int, int]
    old: ShardLeader
    new: ShardLeader | None
    gap: tuple[int, int] | None
    """The longest outage of writes to the shard that overlaps the wait for a new leader."""

    @property
    def gap_ns(self) -> int:
        """The length of the time without a successful write, or 0 if there was none."""
        return self.gap[1] - self.gap[0] if self.gap else 0


def find_failovers(run: SystemRun) -> list[ShardFailover]:
    """Returns a failover for each shard whose leader a fault hit, or whose group elected another during it.

    They are ordered by fault and then by shard. `new` is None if no other node took over.
    """
    history = ShardHistory(run)
    results: list[ShardFailover] = []
    for (start_ns, end_ns), targets in zip(run.faults, run.targets, strict=False):
        for shard in history.list_shards(start_ns):
            old = history.leader(shard, start_ns)
            if old is None:
                continue
            new = history.find_successor(shard, old, start_ns, end_ns)
            # A shard that moves away from a healthy node changes its leader too, but not through the fault.
            if old.node in targets or (new is not None and old.group and new.group == old.group):
                until_ns = new.since_ns if new else end_ns
                gap = _find_longest_write_gap(history, shard, start_ns, until_ns) if old.group else None
                results.append(ShardFailover(shard, (start_ns, end_ns), old, new, gap))
    return results


def _find_longest_write_gap(
    history: ShardHistory, shard: int, start_ns: int, end_ns: int
) -> tuple[int, int] | None:
    """Returns the shard's longest outage that overlaps the interval; None if nobody wrote to it then."""
    writes = history.list_writes(shard, start_ns)
    outages = iter_outages(writes, sorted(write.end_ns for write in writes if write.is_ok))
    gaps = [(first, last) for first, last in outages if last > start_ns and first < end_ns]
    return max(gaps, key=lambda gap: gap[1] - gap[0], default=None)


def narrate_failovers(shard_failovers: Sequence[ShardFailover]) -> Iterator[Sentence]:
    """Yields which shards each node led when a fault began, then who took over each and how long its writes
    stopped.
    """
    led: dict[tuple[int, str], list[str]] = {}
    for failover in shard_failovers:
        led.setdefault((failover.fault[0], failover.old.node), []).append(str(failover.shard))
    for (start_ns, node), shards in led.items():
        shards_text = f"{pluralize(len(shards), 'shard')} {join_names(shards)}"
        yield Sentence(start_ns, f"{node} led {shards_text} when the fault began.")
    for failover in shard_failovers:
        old, new = failover.old, failover.new
        if new is None:
            time_ns = failover.fault[1]
            text = f"nobody took over from {old.node} during the fault"
        else:
            time_ns = new.since_ns
            moved = "" if new.group == old.group else ", when the shard moved"
            preposition = "at" if new.group else "by"
            text = f"{new.node} took over from {old.node} {preposition} {format_history_time(time_ns)}{moved}"
        if failover.gap is not None:
            gap = f"for {format_duration(failover.gap_ns)}, until {format_history_time(failover.gap[1])}"
            text += f"; no write to it succeeded {gap}"
        yield Sentence(time_ns, f"Shard {failover.shard}: {text}.")


def summarize_failovers(shard_failovers: Sequence[ShardFailover]) -> str:
    """Says in one sentence how many shards got a new leader or none, and which went longest without a write.

    There must be at least one failover.
    """
    clauses: list[str] = []
    completed = [failover for failover in shard_failovers if failover.new]
    incomplete = [failover for failover in shard_failovers if not failover.new]
    for successor, group in (("other nodes", completed), ("nobody", incomplete)):
        if group:
            shards = format_count(len({failover.shard for failover in group}), "shard")
            old_leaders = join_names(sorted({failover.old.node for failover in group}))
            clauses.append(f"{successor} took over {shards} from {old_leaders}")
    worst = max(shard_failovers, key=lambda failover: failover.gap_ns)
    if worst.gap:
        clauses.append(
            f"while waiting for a new leader, shard {worst.shard} went longest without a successful write, "
            f"{format_duration(worst.gap_ns)}"
        )
    text = "; ".join(clauses)
    return f"{text[0].upper()}{text[1:]}."
