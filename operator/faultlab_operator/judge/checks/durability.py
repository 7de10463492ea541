"""The durability and staleness checks: `acknowledgedWritesKept` and `freshReads`. Pure.

Linearizability only says whether all operations have an order. These checks say what became of the data:
which writes are missing, since when, and who had acknowledged them.
"""

import time
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any, Final

from msgspec.structs import replace

from faultlab.contract.own_client import CLIENT_WORKLOADS
from faultlab.contract.run import CheckRecord
from faultlab.contract.summary import Damage, Figure
from faultlab.history.operations import Operation
from faultlab.history.totals import compute_totals
from faultlab.text import format_count, join_names, pluralize
from faultlab_operator.common.formatting import format_duration, format_history_time
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.linearizability import serialize_operation
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.lost_writes import MAX_SHOWN, DurabilityResult, OverwrittenMiss, Staleness
from faultlab_operator.judge.lost_writes.key_types import StaleRead, get_end_ns
from faultlab_operator.judge.lost_writes.losses import Losses
from faultlab_operator.judge.own_client.ending import explain_rejected_reads
from faultlab_operator.judge.own_client.workloads import COLLECTIONS
from faultlab_operator.systems.damage import counted_damage, sample_onsets

NOT_SEEN_AGAIN: Final = "notSeenAgain"
"""The key in the evidence of a pass for the number of writes that may or may not have been lost."""
_ADVICE_TO_REVEAL_LOSS: Final = (
    "use a load that overwrites nothing, such as mix: {read: 20, write: 0, append: 80}, or for a store "
    "without lists keys: {distribution: sequential, count: 20000}"
)
_ADVICE_BY_WORKLOAD: Final = {
    **dict.fromkeys(CLIENT_WORKLOADS, "give writes more weight in the mix"),
    "register": "use the workload set, which overwrites nothing",
}


@dataclass
class DurabilityChecks:
    """Checks one run for lost writes and stale reads."""

    run: RecordedRun
    faults: Sequence[Window]

    def check_writes_kept(self) -> CheckRecord:
        """Fails if an acknowledged write was lost, or if a diverged member has skipped one.

        Passes only if a loss would have shown, and is `unknown` otherwise.
        """
        name = "acknowledgedWritesKept"
        started = time.perf_counter()
        durability = self.run.durability
        elapsed_ms = (time.perf_counter() - started) * 1000
        if not self.lost.total and durability.skipped:
            return _describe_divergence(
                CheckRecord(name, "fail", durability.judged, elapsed_ms), durability.skipped
            )
        if not self.lost.total and (reason := self._explain_unknown(durability)):
            return CheckRecord(name, "unknown", durability.judged, elapsed_ms, reason)
        message = "the last reads show every acknowledged write, or what was written later"
        figures = self.lost.to_figures(compute_totals(self.run.operations).last_end_ns)
        record = CheckRecord(name, "pass", durability.judged, elapsed_ms, message, figures=figures)
        if self.lost.total:
            evidence = self._build_evidence(durability)
            damage = self.lost.to_damage()
            return replace(
                record, result="fail", message=self.describe_losses(), evidence=evidence, damage=damage
            )
        if durability.excused:
            clause = f"{_describe_excused(durability.excused)} missing, and no other"
            return replace(record, message=clause, held="nothing was provably lost")
        if not durability.overwritten_misses:
            return record
        message += (
            f"; {_describe_missed_write(durability.overwritten_misses)}, "
            "which looks the same whether a copy lagged or lost it"
        )
        return replace(
            record,
            message=message,
            evidence={NOT_SEEN_AGAIN: len(durability.overwritten_misses)},
            held="every key ended with its latest write",
        )

    @cached_property
    def lost(self) -> Losses:
        """The writes that are missing in the end, and those whose loss later writes have hidden."""
        durability = self.run.durability
        covered = [
            loss.write for loss in self.run.covered_losses if loss.write.index not in self.run.missing_writes
        ]
        writes = [*durability.lost, *self.run.dropped_writes, *covered]
        return Losses(writes, durability.lost_increments, durability.is_complete)

    def _explain_unknown(self, durability: DurabilityResult) -> str:
        """Returns why the check for lost writes is undecided, or an empty string if it is decided."""
        if self.run.rival_leaders:
            return (
                f"{join_names(self.run.rival_leaders)} each claimed to be the leader during the final "
                "reads, so nobody can tell whose data will survive: set a longer settle"
            )
        if durability.undecided:
            return explain_rejected_reads(self.run.operations, self.run.client_notes) or durability.undecided
        advice = _ADVICE_BY_WORKLOAD.get(self.run.record.workload, _ADVICE_TO_REVEAL_LOSS)
        if durability.unread:
            return (
                f"{format_count(durability.unread, 'acknowledged write')} cannot be judged: "
                "nobody read them later"
            )
        if not durability.judged:
            return "no write was acknowledged on a key that can be judged"
        if durability.overwritten_misses and not self.run.record.copies_may_lag:
            return (
                f"{_describe_missed_write(durability.overwritten_misses)}, "
                f"so it was either lost or the read was stale: {advice}"
            )
        untested = [name for name, point in self.run.loss_points.items() if point not in durability.tested]
        if untested and self.run.record.workload in COLLECTIONS:
            return (
                f"a loss would have gone undetected: the store held nothing during {join_names(untested)}: "
                f"{advice}"
            )
        if untested:
            return (
                f"a loss would have gone undetected: no write from before {join_names(untested)} was read "
                f"afterwards before another replaced it: {advice}"
            )
        return ""

    def check_reads_fresh(self) -> CheckRecord:
        """Checks that each read shows at least what had been acknowledged before it began.

        A failure counts the stale reads and has the stalest as evidence. The result is `unknown` if no
        written key was read.
        """
        name = "freshReads"
        started = time.perf_counter()
        reads = self.run.staleness
        count = reads.checked
        elapsed_ms = (time.perf_counter() - started) * 1000
        if not count:
            return CheckRecord(
                name, "unknown", 0, elapsed_ms, "no read was answered on a key that was written"
            )
        figures: tuple[Figure, ...] = (Figure("staleReads", "Stale reads", reads.stale, harm=True),)
        if reads.worst is None:
            text = "every read reflects all writes acknowledged before it began"
            return CheckRecord(name, "pass", count, elapsed_ms, text, figures=figures)
        evidence = {
            "stale": [_serialize_stale_read(stale_read) for stale_read in reads.first],
            "stalest": _serialize_stale_read(reads.worst),
            "count": reads.stale,
        }
        figures += (
            Figure("stalestRead", "Out of date by up to", reads.worst_ns / NS_PER_MS, "ms", harm=True),
        )
        how_stale = f"out of date by {'' if reads.stale == 1 else 'up to '}{format_duration(reads.worst_ns)}"
        damage = counted_damage(
            reads.stale, f"read was {how_stale}", f"reads were {how_stale}", reads.starts_ns
        )
        return CheckRecord(
            name,
            "fail",
            count,
            elapsed_ms,
            _describe_stale_reads(reads),
            evidence,
            damage=damage,
            figures=figures,
        )

    def describe_losses(self) -> str:
        """Says how many acknowledged writes were lost, and when.

        Returns an empty string if none is known to be.
        """
        durability = self.run.durability
        text = [self._describe_missing(durability.lost)] if durability.lost else []
        deletes = sum(write.f == "delete" for write in durability.lost)
        if 0 < deletes < len(durability.lost):
            text.append(f"{deletes:,} of these {pluralize(deletes, 'is a delete', 'are deletes')}")
        if self.run.covered_losses:
            text.append(_describe_hidden_losses(self.run.covered_losses, besides=bool(durability.lost)))
        if dropped := len(self.run.dropped_writes):
            text.append(f"{dropped:,} more {pluralize(dropped, 'was', 'were')} dropped on arrival")
        if durability.lost and durability.excused:
            text.append(f"{_describe_excused(durability.excused)} missing too")
        if durability.lost_increments:
            increments = format_count(durability.lost_increments, "acknowledged increment")
            text.append(f"{increments} of counters {_is_or_are(durability.lost_increments)} gone")
        return "; ".join(text)

    def _describe_missing(self, writes: Sequence[Operation]) -> str:
        """Returns a clause that counts and dates the lost writes, and says how many followed the heal."""
        noun = "delete" if all(write.f == "delete" for write in writes) else "write"
        text = (
            f"{format_count(len(writes), f'acknowledged {noun}')} {_is_or_are(len(writes))} gone: "
            f"{_format_time_span(writes)}"
        )
        later = sum(1 for write in writes if self._is_after_heal(write))
        if not later:
            return text
        which = "" if len(writes) == 1 else "all of them " if later == len(writes) else f"{later:,} of them "
        cut = any(fault.cut_edges for fault in self.run.record.faults)
        return f"{text}, {which}after {'the network was healed' if cut else 'the fault was over'}"

    def _is_after_heal(self, write: Operation) -> bool:
        """Returns whether the write was acknowledged after a fault had ended, while no other was active."""
        at = write.completed or write.start
        return any(fault.end_ns <= at for fault in self.faults) and not any(
            fault.contains(at) for fault in self.faults
        )

    def _build_evidence(self, durability: DurabilityResult) -> dict[str, Any]:
        """Returns the first lost writes as JSON, with their number in total, after the heal and by member."""
        covered = self.run.covered_losses
        lost = [*durability.lost, *(loss.write for loss in covered)]
        return {
            "gone": [serialize_operation(write) for write in lost[:MAX_SHOWN]],
            "count": len(lost),
            "missedBy": [serialize_operation(loss.read) for loss in covered[:MAX_SHOWN]],
            "uncounted": durability.lost_increments,
            "afterHeal": sum(1 for write in lost if self._is_after_heal(write)),
            "acknowledgedBy": dict(Counter(write.last_member or "?" for write in lost)),
        }


def _describe_divergence(record: CheckRecord, skipped: Mapping[str, Sequence[Operation]]) -> CheckRecord:
    """Adds the message, damage and evidence for the writes that diverged members have skipped."""
    clauses: list[str] = []
    by_index: dict[int, Operation] = {}
    for member, member_writes in sorted(skipped.items()):
        count = format_count(len(member_writes), "acknowledged write")
        clauses.append(f"{member} is missing {count} that another member has")
        by_index.update((write.index, write) for write in member_writes)
    writes = sorted(by_index.values(), key=get_end_ns)
    damage = Damage(
        len(writes), "count", join_names(clauses), sample_onsets(write.completed for write in writes)
    )
    subject = "It" if len(skipped) == 1 else "Each"
    message = (
        f"{damage.clause}: {_format_time_span(writes)}. {subject} has later writes, "
        "and has stopped catching up"
    )
    evidence = {
        "operations": [serialize_operation(write) for write in writes[:MAX_SHOWN]],
        "count": len(writes),
        "diverged": sorted(skipped),
    }
    return replace(record, message=message, evidence=evidence, damage=damage)


def _serialize_stale_read(stale_read: StaleRead) -> dict[str, Any]:
    """Returns the read as JSON evidence, with the write that it missed under `newer`."""
    return {**serialize_operation(stale_read.read), "newer": serialize_operation(stale_read.newer)}


def _describe_excused(count: int) -> str:
    """Begins a sentence about the messages that dequeues with an unknown outcome may have taken."""
    return (
        f"{format_count(count, 'message')} that dequeues with an unknown outcome may have taken "
        f"{_is_or_are(count)}"
    )


def _is_or_are(count: int) -> str:
    return pluralize(count, "is", "are")


def _describe_hidden_losses(covered: Sequence[OverwrittenMiss], *, besides: bool) -> str:
    """Returns a clause that counts the lost writes that later writes covered.

    With `besides`, they are called "other" writes.
    """
    writes = format_count(len(covered), "other acknowledged write" if besides else "acknowledged write")
    were, them = ("was", "it") if len(covered) == 1 else ("were", "them")
    return f"{writes} {were} gone when clients read {them}, and later writes covered the loss"


def _describe_missed_write(covered: Sequence[OverwrittenMiss]) -> str:
    """Returns a clause about the first read that missed a write which was then overwritten."""
    read = covered[0].read
    others = f" (likewise {format_count(len(covered) - 1, 'other')})" if len(covered) > 1 else ""
    return (
        f"a read of {read.key} at {format_history_time(read.start)} missed an acknowledged write that was "
        f"overwritten before anybody saw it again{others}"
    )


def _format_time_span(writes: Sequence[Operation]) -> str:
    """Returns when the writes completed, as "from A to B", or as "the one at A" for a single write."""
    first, last = (write.completed or write.start for write in (writes[0], writes[-1]))
    return (
        f"from {format_history_time(first)} to {format_history_time(last)}"
        if len(writes) > 1
        else f"the one at {format_history_time(first)}"
    )


def _describe_stale_reads(reads: Staleness) -> str:
    """Returns a clause with the number of stale reads, the worst staleness, and the first such read."""
    read = reads.first[0].read
    return (
        f"{format_count(reads.stale, 'read')} returned a value out of date by up to "
        f"{format_duration(reads.worst_ns)}; "
        f"the first was a read of {read.key} at {format_history_time(read.start)}, from {read.last_member}"
    )
