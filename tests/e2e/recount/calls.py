"""The calls that an HttpFault's relays counted, for each request of the load."""

import re
from collections.abc import Iterator

from . import bounds
from .endpoints_and_restarts import _on_the_clock
from .files import Json, Run
from .rules import Values, figure, rule


def _ratio(run: Run, calls: Json, windows: list[bounds.Window]) -> float:
    readings = [(_on_the_clock(run, time), count) for time, count, *_ in calls["readings"]]
    called = requested = 0
    for start, end in windows:
        first, *_, last = [reading for reading in readings if start <= reading[0] < end]
        called += last[1] - first[1]
        requested += sum(first[0] <= call.start < last[0] for call in run.calls)
    return called / requested


def _factors(run: Run) -> Iterator[float]:
    """Yields the greatest amplification factor for each expectation."""
    for entry in run.record["spec"]["expect"]:
        if (entry.get("check") or entry["anomaly"]).startswith("amplification"):
            windows = bounds._period(run, entry.get("during", "fault")).windows
            usual = bounds._period(run, entry.get("relativeTo", "before")).windows
            yield max(
                _ratio(run, calls, windows) / _ratio(run, calls, usual) for calls in run.record["calls"]
            )


@rule(r"each request caused <n> times as many calls")
def amplification(run: Run, _: re.Match[str]) -> Values:
    return [(f"{factor:.2f}",) for factor in _factors(run)]


@figure("amplification")
def amplification_figure(run: Run) -> float | None:
    return next(_factors(run), None)
