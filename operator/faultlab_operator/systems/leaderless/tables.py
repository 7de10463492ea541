"""A QuorumStore's tables: latency against staleness, and staleness by the time since a write."""

import re
from bisect import bisect_left, bisect_right
from collections import Counter, defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import partial
from statistics import median_low
from typing import Final

from faultlab.contract.run import TableRecord
from faultlab.history.operations import Operation
from faultlab.history.table import map_keys
from faultlab.text import join_names
from faultlab_operator.common.formatting import format_duration, format_milliseconds, format_percent
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.systems.contract import SystemRun

_AGES_MS: Final = (0, 20, 40, 60, 80, 100, 150, 200, 500, 2000)
_BAR_WIDTH: Final = 25
_BASELINE: Final = "baseline"


@dataclass
class OperationHistograms:
    """Histograms of the operations. For a yes-or-no question the values are True and False."""

    by_period: dict[tuple[str, str], Counter[int]] = field(default_factory=lambda: defaultdict(Counter))
    """A histogram for each period and subject, such as `write latency` or `stale`."""
    stale_by_age: dict[int, Counter[int]] = field(default_factory=lambda: defaultdict(Counter))
    """The reads during faults, by the time since their key's last write."""
    stale_reads: int = 0


def compute_histograms(run: SystemRun) -> OperationHistograms:
    """Returns the run's histograms of latency, failures and staleness, summed over all keys."""
    total = OperationHistograms()
    for chunk in map_keys(partial(_compute_histograms_in, run), run.operations, "measuring staleness"):
        total.stale_reads += chunk.stale_reads
        for cell, counts in chunk.by_period.items():
            total.by_period[cell] += counts
        for age, counts in chunk.stale_by_age.items():
            total.stale_by_age[age] += counts
    return total


def build_tables(run: SystemRun, tally: OperationHistograms) -> tuple[TableRecord, ...]:
    """Returns the tables by period and by time since a write, leaving out a table without rows."""
    return tuple(table for table in (_build_period_table(run, tally), _build_age_table(tally)) if table.rows)


def _split_into_periods(run: SystemRun) -> list[tuple[int, str | None]]:
    """Returns (start time, name) for each period that begins when a fault starts or ends.

    The name lists the kinds of fault that are active. After a fault's end it is None, even if another fault
    goes on, because a recovery would distort that fault's row.
    """
    periods: dict[int, str | None] = {end: None for _, end in run.faults}
    for at_ns, _ in run.faults:
        faults = zip(run.faults, run.fault_records, strict=True)
        kinds = [_split_camel_case(fault.kind) for (start, end), fault in faults if start <= at_ns < end]
        periods[at_ns] = join_names(list(dict.fromkeys(kinds))) if kinds else None
    return sorted(periods.items())


def _split_camel_case(kind: str) -> str:
    """Splits a name in camel case, so that a narrow column can wrap it."""
    return re.sub(r"(?<=[a-z])(?=[A-Z])", " ", kind).lower()


def _compute_histograms_in(run: SystemRun, operations: Sequence[Operation]) -> OperationHistograms:
    """Counts these operations' latencies, failures and stale reads by period, and, outside the baseline,
    stale reads by the time since the last write.
    """
    stale = {read.index for read, _ in run.stale_reads(operations)}
    acknowledged: dict[str | None, list[int]] = defaultdict(list)
    for op in sorted(operations, key=lambda op: op.end or 0):
        if op.is_write and op.outcome == "ok":
            acknowledged[op.key].append(op.end or 0)
    periods = _split_into_periods(run)
    tally = OperationHistograms(stale_reads=len(stale))
    for op in operations:
        passed = bisect_right(periods, op.start, key=lambda period: period[0])
        period = periods[passed - 1][1] if passed else _BASELINE
        if period is None:
            continue
        kind = "write" if op.is_write else "read"
        tally.by_period[period, f"{kind} failed"][op.outcome != "ok"] += 1
        if op.outcome != "ok":
            continue
        latency_tenths_ms = round(10 * ((op.completed or 0) - op.start) / NS_PER_MS)
        tally.by_period[period, f"{kind} latency"][latency_tenths_ms] += 1
        if op.is_write:
            continue
        tally.by_period[period, "stale"][op.index in stale] += 1
        if period != _BASELINE and (earlier := bisect_left(acknowledged[op.key], op.start)):
            age_ms = (op.start - acknowledged[op.key][earlier - 1]) // NS_PER_MS
            tally.stale_by_age[_AGES_MS[bisect_right(_AGES_MS, age_ms) - 1]][op.index in stale] += 1
    return tally


def _build_period_table(run: SystemRun, tally: OperationHistograms) -> TableRecord:
    """Returns a table of each period's median latencies, and its shares of stale reads and failures."""
    periods_with_data = {period for period, _ in tally.by_period}
    rows = []
    for period in dict.fromkeys([_BASELINE, *(name for _, name in _split_into_periods(run) if name)]):
        if period in periods_with_data:
            medians = [
                _format_median(tally.by_period[period, subject])
                for subject in ("write latency", "read latency")
            ]
            shares = [
                _format_share(tally.by_period[period, subject])
                for subject in ("stale", "write failed", "read failed")
            ]
            rows.append((period, *medians, *shares))
    heads = ("during", "median write", "median read", "stale reads", "failed writes", "failed reads")
    return TableRecord("Latency from sending to reply, staleness and availability", heads, tuple(rows))


def _build_age_table(tally: OperationHistograms) -> TableRecord:
    """Returns the share of stale reads by the time since the last write, which PBS calls t-visibility.

    The table has no rows if no read was stale.
    """
    rows = []
    if any(reads[True] for reads in tally.stale_by_age.values()):
        for age, reads in sorted(tally.stale_by_age.items()):
            bar = "█" * round(_BAR_WIDTH * reads[True] / reads.total())
            rows.append(
                (f"from {format_duration(age * NS_PER_MS)}", f"{reads.total():,}", _format_share(reads), bar)
            )
    heads = ("time since the last write", "reads", "stale", "curve")
    return TableRecord("Stale reads during faults", heads, tuple(rows))


def _format_median(tenths_of_ms: Counter[int]) -> str:
    """Formats the median of a latency histogram in milliseconds; `-` if the histogram is empty."""
    return format_milliseconds(median_low(tenths_of_ms.elements()) / 10) if tenths_of_ms else "-"


def _format_share(answers: Counter[int]) -> str:
    """Formats the share of True answers as a percentage; `none` if it is zero, and `-` without answers."""
    if not answers[True]:
        return "none" if answers else "-"
    return format_percent(answers[True] / answers.total())
