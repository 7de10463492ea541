"""Measures each shard's failover: its leader, the successor, and how long it accepted no write. Pure."""

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

from faultlab_operator.common.formatting import counted, duration, names, seconds
from faultlab_operator.systems.contract import Sentence, SystemRun
from faultlab_operator.systems.sharding.leaders import Leader, ShardHistory


class Failover(NamedTuple):
    """One shard whose leader was hit or replaced during a fault."""

    shard: int
    fault: tuple[int, int]
    old: Leader
    new: Leader | None
    gap: tuple[int, int] | None
    """The longest time without a successful write to the shard that overlaps the wait for a new leader."""

    @property
    def gap_ns(self) -> int:
        return self.gap[1] - self.gap[0] if self.gap else 0


def failovers(run: SystemRun) -> list[Failover]:
    """Returns the failovers, ordered by fault and then by shard."""
    history, found = ShardHistory(run), []
    for (start_ns, end_ns), targets in zip(run.faults, run.targets, strict=False):
        for shard in history.shards_at(start_ns):
            old = history.leader(shard, start_ns)
            if old is None:
                continue
            new = history.successor(shard, old, start_ns, end_ns)
            # A shard that moves away from a healthy node changes its leader too, but not through the fault.
            if old.node in targets or (new is not None and old.group and new.group == old.group):
                gap = (
                    _longest_gap(history, shard, start_ns, new.since_ns if new else end_ns)
                    if old.group
                    else None
                )
                found.append(Failover(shard, (start_ns, end_ns), old, new, gap))
    return found


def _longest_gap(history: ShardHistory, shard: int, start_ns: int, end_ns: int) -> tuple[int, int] | None:
    writes = history.writes(shard, start_ns)
    if not writes:
        return None
    done = [time_ns for each in writes for time_ns in each.acknowledged]
    last_start = max(each.last_start for each in writes)
    marks = sorted([min(each.first_start for each in writes), *done, max([last_start, *done])])
    gaps = [(first, last) for first, last in pairwise(marks) if last > start_ns and first < end_ns]
    return max(gaps, key=lambda gap: gap[1] - gap[0], default=None)


def sentences(found: Sequence[Failover]) -> Iterator[Sentence]:
    led: dict[tuple[int, str], list[str]] = {}
    for each in found:
        led.setdefault((each.fault[0], each.old.node), []).append(str(each.shard))
    for (start_ns, node), shards in led.items():
        which = f"shard{'s' if len(shards) > 1 else ''} {names(shards)}"
        yield Sentence(start_ns, f"{node} led {which} when the fault began.")
    for each in found:
        if each.new is None:
            time_ns, what = each.fault[1], f"nobody took over from {each.old.node} during the fault"
        else:
            time_ns = each.new.since_ns
            moved = "" if each.new.group == each.old.group else ", when the shard moved"
            at = "at" if each.new.group else "by"
            what = f"{each.new.node} took over from {each.old.node} {at} {seconds(time_ns)}{moved}"
        if each.gap is not None:
            what += f"; no write to it succeeded for {duration(each.gap_ns)}, until {seconds(each.gap[1])}"
        yield Sentence(time_ns, f"Shard {each.shard}: {what}.")


def summary(found: Sequence[Failover]) -> str:
    """All of them in one sentence; there must be at least one."""
    clauses = []
    for who, own in (
        ("other nodes", [each for each in found if each.new]),
        ("nobody", [each for each in found if not each.new]),
    ):
        if own:
            shards = counted(len({each.shard for each in own}), "shard")
            clauses.append(f"{who} took over {shards} from {names(sorted({each.old.node for each in own}))}")
    worst = max(found, key=lambda each: each.gap_ns)
    if worst.gap:
        clauses.append(
            f"while waiting for a new leader, shard {worst.shard} went longest without a successful write, "
            f"{duration(worst.gap_ns)}"
        )
    text = "; ".join(clauses)
    return f"{text[0].upper()}{text[1:]}."
