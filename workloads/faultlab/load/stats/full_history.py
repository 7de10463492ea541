"""Locust's full history of statistics, in its own CSV format, but kept in memory and bounded.

Locust's `--csv-full-history` appends to a file for ever, and its download is neither masked nor escaped.
"""

import csv
import io
from collections.abc import Callable, Iterator
from itertools import islice
from typing import TYPE_CHECKING, Final, NamedTuple

from faultlab.contract.spreadsheets import neutralize_formulas

if TYPE_CHECKING:
    from locust.stats import RequestStats, StatsEntry

MAX_NAMES: Final = 20
"""Only the first names of requests get rows of their own. `Aggregated` counts all."""
MAX_ROWS: Final = 30_000
"""Beyond this, the older half of the samples is thinned out, so that they still span the whole load."""
_PERCENTILES: Final = (0.5, 0.66, 0.75, 0.8, 0.9, 0.95, 0.98, 0.99, 0.999, 0.9999, 1.0)
_HEADING: Final = (
    f"Timestamp,User Count,Type,Name,Requests/s,Failures/s,{','.join(f'{p * 100:g}%' for p in _PERCENTILES)},"
    "Total Request Count,Total Failure Count,Total Median Response Time,Total Average Response Time,"
    "Total Min Response Time,Total Max Response Time,Total Average Content Size\r\n"
)


class _Sample(NamedTuple):
    time_s: int
    users: int
    rows: dict[tuple[str, str], str]
    """The cells after the name, by the request's type and name."""


class FullHistory:
    """Samples of Locust's statistics. `pause` lets the process's users run between two rows."""

    def __init__(self, pause: Callable[[], object]) -> None:
        self._pause = pause
        self._samples: list[_Sample] = []
        self._row_count = 0

    def add_sample(self, stats: RequestStats, users: int, time_s: int) -> None:
        """Adds a row for each name of a request, and one for all of them, at this Unix time."""
        rows = {}
        for entry in (*islice(stats.entries.values(), MAX_NAMES), stats.total):
            rows[entry.method or "", entry.name] = _format_numbers(entry)
            self._pause()
        self._samples.append(_Sample(time_s, users, rows))
        self._row_count += len(rows)
        if self._row_count > MAX_ROWS:
            del self._samples[1 : len(self._samples) // 2 : 2]
            self._row_count = sum(len(sample.rows) for sample in self._samples)

    def format_csv(self, mask: Callable[[str], str]) -> Iterator[bytes]:
        """Yields the file in pieces. Types and names go through `mask`, and cannot be taken for formulas."""
        names: dict[tuple[str, str], str] = {}
        lines = [_HEADING]
        for time_s, users, rows in list(self._samples):
            for key, numbers in rows.items():
                if key not in names:
                    names[key] = _format_name(*(mask(str(text)) for text in key))
                lines.append(f"{time_s},{users},{names[key]},{numbers}\r\n")
            if len(lines) > 1000:
                yield "".join(lines).encode()
                lines.clear()
                self._pause()
        yield "".join(lines).encode()


def _format_name(method: str, name: str) -> str:
    """Returns the two cells of a request's type and name."""
    table = io.StringIO()
    csv.writer(table).writerows([("Type", "Name"), (method, name)])
    escaped = neutralize_formulas(table.getvalue().encode(errors="replace")).decode()
    return escaped.partition("\r\n")[2].removesuffix("\r\n")


def _format_numbers(entry: StatsEntry) -> str:
    """Returns the cells after the name. As in Locust, rates and percentiles cover about ten seconds."""
    percentiles = (
        int(entry.get_current_response_time_percentile(share) or 0) if entry.num_requests else "N/A"
        for share in _PERCENTILES
    )
    cells = (
        f"{entry.current_rps:f}", f"{entry.current_fail_per_sec:f}", *percentiles,
        entry.num_requests, entry.num_failures, entry.median_response_time, entry.avg_response_time,
        entry.min_response_time or 0, entry.max_response_time, entry.avg_content_length,
    )  # fmt: skip
    return ",".join(map(str, cells))
