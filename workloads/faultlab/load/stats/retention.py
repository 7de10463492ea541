"""Bounds the parts of Locust's own statistics that grow for as long as a load runs."""

from typing import TYPE_CHECKING, Final

from faultlab.load.stats.errors import OTHERS

if TYPE_CHECKING:
    from locust.stats import RequestStats

MAX_HISTORY_POINTS: Final = 600
"""Beyond this, the older half of Locust's charts is thinned out, so that they still span the whole load."""
MAX_COUNT_AGE_S: Final = 600
"""How long the counts of single seconds are kept. Locust itself reads the last 12."""
MAX_ERROR_ROWS: Final = 500
"""Further rows of the table of failures are added up as `OTHERS`, for each name of a request."""


def trim_statistics(stats: RequestStats, now_s: float) -> None:
    """Applies this module's limits at the Unix time `now_s`. No total changes."""
    while len(stats.history) > MAX_HISTORY_POINTS:
        del stats.history[1 : len(stats.history) // 2 : 2]
    for entry in (stats.total, *stats.entries.values()):
        for counts in (entry.num_reqs_per_sec, entry.num_fail_per_sec):
            for second in [second for second in counts if second < now_s - MAX_COUNT_AGE_S]:
                del counts[second]
    for key in list(stats.errors)[MAX_ERROR_ROWS:]:
        row = stats.errors.pop(key)
        others = stats.errors.setdefault(row.create_key(row.method, row.name, OTHERS), row)
        if others is not row:
            others.occurrences += row.occurrences
            others.last_seen = row.last_seen
        others.error = OTHERS
