"""A QuorumStore's section of a report: why reads and writes fared as they did, and what was repaired."""

from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterator
from typing import Final

from faultlab.contract.facts import with_facts
from faultlab.contract.facts.stores import Repairs
from faultlab.contract.summary import Figure
from faultlab.text import format_count
from faultlab_operator.common.formatting import format_duration, format_history_time
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.systems.contract import ReportSection, Sentence, SystemRun
from faultlab_operator.systems.leaderless.checks import find_regressions, find_resurrections
from faultlab_operator.systems.leaderless.overruled import OverruledWrites, find_overruled_writes
from faultlab_operator.systems.leaderless.resource import QuorumStoreSpec
from faultlab_operator.systems.leaderless.tables import build_tables, compute_histograms
from faultlab_operator.systems.replicas import count_sibling_reads, describe_partition_writes, is_expected

_FROZEN_NS: Final = NS_PER_S
"""If no write took effect for this long at the end of the load, the report says so."""


def build_report_section(run: SystemRun) -> ReportSection:
    """Returns the report's section on dropped, stale and concurrent values, quorums and repairs.

    Its headline is the first two sentences, led by those that explain damage.
    """
    spec = QuorumStoreSpec.model_validate(run.settings)
    tally = compute_histograms(run)
    overruled = find_overruled_writes(run.operations)
    concurrent = count_sibling_reads(run)
    repairs = _RepairTotals(run)
    story = (
        *_explain_dropped_writes(overruled),
        *_explain_expired_tombstones(run, spec),
        *_explain_failed_writes_read(run),
        *concurrent.remarks,
        *describe_partition_writes(run),
    )
    # Without hints the Merkle trees do all the repairs, and not merely those that the hints have left.
    by_trees = [] if spec.hints else [sentence.text for sentence in repairs.describe_tree_repairs()]
    quorums = list(_explain_quorums(run, spec, any_stale=tally.stale_reads > 0))
    figures = [*concurrent.figures, *repairs.iter_figures(spec)]
    if overruled.starts_ns:
        count = len(overruled.starts_ns)
        figures.insert(0, Figure("writesDroppedOnArrival", "Writes dropped on arrival", count, harm=True))
    return ReportSection(
        tables=build_tables(run, tally),
        timed=(*repairs.describe_hints(), *repairs.describe_tree_repairs()),
        story=(*story, *quorums),
        headline=(*story, *by_trees, *quorums)[:2],
        figures=tuple(figures),
    )


def _explain_dropped_writes(overruled: OverruledWrites) -> Iterator[str]:
    """Yields how many acknowledged writes last-writer-wins dropped, and for how long no write took effect at
    the end.
    """
    starts = overruled.starts_ns
    if not starts:
        return
    yield (
        f"From {format_history_time(starts[0])} on, the store acknowledged "
        f"{format_count(len(starts), 'write')} that it "
        "dropped at once, because an earlier write had a later timestamp."
    )
    last = starts[bisect_right(starts, overruled.last_effective_ns) :]
    if last and last[-1] - last[0] >= _FROZEN_NS:
        yield f"No write at all took effect in the last {format_duration(last[-1] - last[0])} of the load."


def _explain_expired_tombstones(run: SystemRun, spec: QuorumStoreSpec) -> Iterator[str]:
    """Yields a sentence if a deleted value came back after its tombstone had expired.

    A read that is merely stale can return a deleted value too, so only a read that came late enough counts.
    """
    remembered_ns = round(spec.tombstones.ms * NS_PER_MS)
    _, pairs = find_resurrections(run)
    if any(read.start - delete.start > remembered_ns for delete, read in pairs):
        yield (
            f"Members forget a delete after {format_duration(remembered_ns)}. "
            "The old value on a copy that missed it then looks like a write that the others lack."
        )


def _explain_failed_writes_read(run: SystemRun) -> Iterator[str]:
    """Yields a sentence if reads went back from a value whose write was never acknowledged.

    Yields nothing unless the scenario expects something of reads that go back.
    """
    if not is_expected(run, "readsNeverGoBack", "readWentBack"):
        return
    _, pairs = find_regressions(run)
    newer = {(read.key, read.result) for read, _ in pairs if isinstance(read.result, str)}
    if not newer:
        return
    failed = sum(
        op.f == "write" and op.outcome != "ok" and (op.key, op.value) in newer for op in run.operations
    )
    if failed:
        yield (
            "A write that misses its quorum is not undone: reads returned the values of "
            f"{format_count(failed, 'such write')}, and later reads of other copies did not."
        )


def _explain_quorums(run: SystemRun, spec: QuorumStoreSpec, *, any_stale: bool) -> Iterator[str]:
    """Yields a sentence on the trade between latency and freshness, if stale reads or slow links show it."""
    overlap = spec.write_quorum + spec.read_quorum > spec.copies
    waits = (
        f"A write waits for {spec.write_quorum} of the {spec.copies} copies and a read for {spec.read_quorum}"
    )
    if any_stale and not overlap:
        yield f"{waits}: that is fast, but a read can miss the latest write."
    elif any_stale and spec.sloppy:
        yield "Substitutes count towards a sloppy quorum, so a read can miss a write although W+R>N."
    elif (
        overlap
        and not any_stale
        and spec.copies > 1
        and any(fault.degraded_edges for fault in run.fault_records)
    ):
        yield f"{waits}: the two always share a copy, at the price of a round trip."


class _RepairTotals:
    """The sums of the members' reports of repairs."""

    def __init__(self, run: SystemRun) -> None:
        self._total: Counter[str] = Counter()
        self._times: dict[str, list[int]] = defaultdict(list)
        # Members keep comparing trees until they are deleted, so counting stops at the last operation.
        end_ns = run.operations[-1].start if run.operations else 0
        for event, repairs in with_facts(run.events, Repairs):
            if event.time_ns is not None and event.time_ns <= end_ns:
                for name, count in repairs.counts.items():
                    self._total[name] += count
                    self._times[name].append(event.time_ns)

    def describe_hints(self) -> Iterator[Sentence]:
        """Yields a sentence on how many hints were delivered and when, if there were any."""
        if self._total["hints"]:
            first, last = min(self._times["hints"]), max(self._times["hints"])
            hints = format_count(self._total["hints"], "hint")
            text = (
                f"Members delivered {hints} to the owners between {format_history_time(first)} and "
                f"{format_history_time(last)}."
            )
            yield Sentence(last, text)

    def describe_tree_repairs(self) -> Iterator[Sentence]:
        """Yields a sentence on outdated copies that Merkle trees found and the bytes exchanged, if any."""
        total = self._total
        if total["keys"]:
            yield Sentence(
                max(self._times["keys"]),
                f"Merkle trees found {format_count(total['keys'], 'outdated copy', 'outdated copies')} "
                f"({total['differingBytes']:,} bytes), for which members exchanged {total['recordBytes']:,} "
                f"bytes of records and {total['hashBytes']:,} bytes of hashes.",
            )

    def iter_figures(self, spec: QuorumStoreSpec) -> Iterator[Figure]:
        """Yields figures only for the repair that the store relies on: more would push the latencies off the
        tiles.
        """
        if spec.sloppy:
            yield Figure("hintsDelivered", "Hints delivered", self._total["hints"])
        if not spec.hints and spec.anti_entropy.ms:
            yield Figure("copiesRepaired", "Copies repaired by Merkle trees", self._total["keys"])
