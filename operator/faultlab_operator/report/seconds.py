"""Makes a run's `seconds.csv`: the figures of the report's charts, with a row for each second. Pure."""

import csv
import io
from collections import defaultdict
from collections.abc import Iterable, Iterator
from itertools import count
from typing import Final

from faultlab.contract.load import round_percentile
from faultlab.contract.spreadsheets import neutralize_formulas
from faultlab.history.operations import Operation, was_served
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S, format_wall_ns, parse_wall_ns
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.leadership import find_leader_at, find_leadership_periods
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.report.page import build_time_axis
from faultlab_operator.report.series import Buckets, bucket_operations
from faultlab_operator.report.service import bucket_requests, find_requests_end_ns

MAX_ROWS: Final = 7 * 24 * 3600
"""The most rows of the CSV: a week's seconds. In a longer run, each row covers several seconds."""
_PERCENTILES: Final = (50, 95, 99, 100)
_HEADINGS: Final = (
    "second", "time", "operations", "ok", "errors", "unknown", "p50_ms", "p95_ms", "p99_ms", "max_ms",
    "leader", "faults",
)  # fmt: skip

_Figures = tuple[int, int, int | None, list[float]]
"""One row's successes, errors, errors with an unknown outcome, and latencies in milliseconds."""


def format_seconds(run: RecordedRun) -> bytes:
    """Returns the file. A cell without data is empty, and a run without operations has only the headings."""
    record = run.record
    buckets = bucket_operations(run.operations, min_width_ms=1000, max_buckets=MAX_ROWS)
    width_s = buckets.width_ms // 1000
    bands = build_time_axis(run, buckets).bands
    periods = find_leadership_periods(run.events, record.members.get(record.system_under_load, ()))
    zero_ns = record.load_started_at and parse_wall_ns(record.load_started_at)
    figures = _count_requests(run, buckets) if record.is_request_load else _count_operations(run, buckets)
    table = io.StringIO()
    writer = csv.writer(table)
    writer.writerow(_HEADINGS)
    for second, (ok, errors, unknown, latencies_ms) in zip(count(int(buckets.start_s), width_s), figures):
        end_s = second + width_s
        latencies_ms.sort()
        period = find_leader_at(periods, end_s * NS_PER_S - 1)
        writer.writerow(
            (
                second,
                zero_ns and format_wall_ns(zero_ns + second * NS_PER_S),
                ok + errors,
                ok,
                errors,
                unknown,
                *(round_percentile(latencies_ms, percent) for percent in _PERCENTILES),
                period and period.leader,
                " | ".join(band.label for band in bands if band.start_s < end_s and band.end_s > second),
            )
        )
    return neutralize_formulas(table.getvalue().encode(errors="replace"))


def _count_requests(run: RecordedRun, buckets: Buckets) -> Iterator[_Figures]:
    """Yields the figures of the requests that began in each bucket, until the judge stops counting."""
    if run.operations:
        start_ns = int(buckets.start_s) * NS_PER_S
        width_ns = buckets.width_ms * NS_PER_MS
        window = Window(start_ns, min(find_requests_end_ns(run), start_ns + MAX_ROWS * width_ns))
        for column in bucket_requests(run, window, width_ns):
            yield column.served, column.failed, None, column.latencies_ms


def _count_operations(run: RecordedRun, buckets: Buckets) -> Iterator[_Figures]:
    """Yields the figures of the operations that completed in each bucket."""
    latencies = _group_latencies(
        run.operations, int(buckets.start_s) * NS_PER_S, buckets.width_ms * NS_PER_MS
    )
    for bucket, latencies_ms in zip(buckets.buckets, latencies, strict=False):
        yield bucket.reads + bucket.writes, bucket.refused + bucket.unknown, bucket.unknown, latencies_ms


def _group_latencies(operations: Iterable[Operation], start_ns: int, width_ns: int) -> Iterator[list[float]]:
    """Yields the latencies of the served operations that completed in each interval, without end.

    Operations come in the order of their start, so a long run needs only the open intervals in memory.
    """
    pending: defaultdict[int, list[float]] = defaultdict(list)
    index = 0
    for operation in operations:
        while operation.start >= start_ns + (index + 1) * width_ns:
            yield pending.pop(index, [])
            index += 1
        if was_served(operation) and (completed := operation.completed) is not None:
            pending[(completed - start_ns) // width_ns].append((completed - operation.due) / NS_PER_MS)
    for later in count(index):
        yield pending.pop(later, [])
