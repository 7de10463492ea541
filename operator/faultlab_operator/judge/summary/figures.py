"""Chooses and orders a summary's figures, and measures those that every run has. Pure.

`tests/e2e/recount/summary.py` computes each of these a second time.
"""

from array import array
from collections.abc import Iterable, Iterator, Sequence
from statistics import median
from typing import Final

from faultlab.contract.run import CheckRecord, ServiceRecord
from faultlab.contract.summary import Figure
from faultlab.history.operations import Operation
from faultlab.history.totals import compute_totals
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.judge.availability import Window, find_longest_write_gap
from faultlab_operator.judge.check_registry import get_declaration
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.lost_writes.losses import COLLECTION_WRITES
from faultlab_operator.judge.steady.fault_outcomes import count_outcomes, select_during_faults
from faultlab_operator.judge.windows import FaultWindow

KEY_WRITES: Final = frozenset({"write", "append", "cas", "incr", "update", "delete"}) | COLLECTION_WRITES
"""The operations that write a key.

A system with other operations, such as orders, reports outages and latencies in its own terms.
"""


def rank_figures(
    checks: Sequence[CheckRecord], system_figures: Iterable[Figure], general: Iterable[Figure]
) -> tuple[Figure, ...]:
    """Orders the figures for the summary, without duplicates.

    First come those of checks that broke or were meant to, then `system_figures`, then the rest. If nothing
    broke or was meant to, the figures of the scenario's expectations precede the `general` ones.
    """
    central = [check for check in checks if check.anomaly is not None or check.damage is not None]
    expected = [] if central else [check for check in checks if not get_declaration(check.check).invariant]
    by_name: dict[str, Figure] = {}
    for figure in (
        *_iter_figures(central),
        *system_figures,
        *_iter_figures(expected),
        *general,
        *_iter_figures(checks),
    ):
        by_name.setdefault(figure.name, figure)
    # A zero is the point of a run that prevents damage, but must not push real damage off the first screen.
    return tuple(sorted(by_name.values(), key=lambda figure: not (figure.harm and figure.value)))


def _iter_figures(checks: Iterable[CheckRecord]) -> Iterator[Figure]:
    for check in checks:
        yield from check.figures


def measure_store_figures(
    run: RecordedRun,
    useful_operations: Sequence[Operation],
    windows: Sequence[FaultWindow],
    failover_ms: float | None,
) -> Iterator[Figure]:
    """Yields what a store's clients noticed: failover, longest outage, operations served and latencies.

    `useful_operations` lack the lost writes.
    """
    faults = [fault.window for fault in windows]
    if failover_ms is not None:
        yield Figure("failover", "Failover", failover_ms, "ms")
    writes_keys = not KEY_WRITES.isdisjoint(compute_totals(run.operations).last_end_ns)
    gaps = [gap for fault in faults if (gap := find_longest_write_gap(useful_operations, fault)) is not None]
    longest_ms = max((gap.length_ns for gap in gaps), default=0) / NS_PER_MS
    if writes_keys and longest_ms >= run.record.load_profile.outage_ms:
        yield Figure("longestOutage", "Longest time without a successful write", longest_ms, "ms")
    yield from _measure_operations(run, faults, has_latencies=writes_keys)


def _measure_operations(
    run: RecordedRun, faults: Sequence[Window], *, has_latencies: bool
) -> Iterator[Figure]:
    """Yields the figures on how many operations were served during the faults, and how fast."""
    when = {0: "", 1: " during the fault"}.get(len(faults), " during faults")
    outcomes = count_outcomes(run, faults)
    refused = sum(count for (_, has_failed), count in outcomes.items() if has_failed)
    served = outcomes.total() - refused
    reads_ns = array("q")
    writes_ns = array("q")
    for operation in select_during_faults(run, faults):
        if operation.outcome == "ok" and operation.completed is not None:
            latencies_ns = writes_ns if operation.is_write else reads_ns
            latencies_ns.append(operation.completed - operation.invoked)
    if served or refused:
        aborts = run.record.scenario_spec.load.transactions
        label = "Aborted, refused or unanswered" if aborts else "Refused or unanswered"
        yield Figure("operationsRefused", f"{label}{when}", refused)
        yield Figure("operationsServed", f"Operations served{when}", served)
    if has_latencies and reads_ns:
        yield Figure("medianRead", f"Median read{when}", median(reads_ns) / NS_PER_MS, "ms")
    if has_latencies and writes_ns:
        yield Figure("medianWrite", f"Median write{when}", median(writes_ns) / NS_PER_MS, "ms")


def measure_service_figures(service: ServiceRecord) -> Iterator[Figure]:
    """Yields a service's failed requests, all requests and p99 during the faults, or in a run without any."""
    periods = {period.name: period for period in service.periods}
    period = periods.get("fault") or periods.get("change") or periods.get("before")
    if period is None or not period.requests:
        return
    when = "" if period.name == "before" else f" during the {period.name}"
    yield Figure("requestsFailed", f"Requests failed{when}", period.failed)
    yield Figure("requests", f"Requests{when}", period.requests)
    if period.p99_ms is not None:
        yield Figure("requestsP99", f"p99{when}", period.p99_ms, "ms")
