"""Adds intervals to the load samples of runs that recorded only means over three seconds.

The history says exactly when a node refused, and how much the whole store served. How the served load was
divided among the nodes is known only from the means, so that part stays blurred by a second or two.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Sequence
from itertools import pairwise
from pathlib import Path
from typing import Final

import msgspec

from faultlab.contract.facts import with_facts
from faultlab.contract.facts.sharding import LoadInterval, LoadSample
from faultlab.contract.run import RunEvent
from faultlab.history.events import HistoryError
from faultlab.history.reading import read_events
from faultlab_operator.common.times import NS_PER_S

HALF_NS: Final = NS_PER_S // 2
MEAN_NS: Final = (7 * NS_PER_S // 2, NS_PER_S // 4)
"""How long before its event the window of a mean began and ended."""


def add_intervals(events: Sequence[RunEvent], history: Path) -> None:
    """Adds two intervals for each node to the samples that have none, if the history can be read."""
    samples = [
        (event.time_ns, event.facts, sample)
        for event, sample in with_facts(events, LoadSample)
        if sample.intervals is None and event.time_ns is not None and event.facts is not None
    ]
    if not samples:
        return
    served: list[int] = []
    refused: dict[str, list[int]] = defaultdict(list)
    try:
        for outcome in read_events(history):
            if outcome.type == "ok":
                served.append(outcome.time)
            elif outcome.error and outcome.error.startswith("BUSY "):
                refused[outcome.error.split(" ")[1]].append(outcome.time)
    except HistoryError, OSError:
        return
    # The window of the next sample is the one that is centred on a sample's own second.
    for (at_ns, facts, sample), (next_ns, _, means) in pairwise([*samples, samples[-1]]):
        mean_rate = _compute_rate(served, next_ns - MEAN_NS[0], next_ns - MEAN_NS[1])
        intervals: list[LoadInterval] = []
        for end_ns in (at_ns - HALF_NS, at_ns):
            factor = _compute_rate(served, end_ns - HALF_NS, end_ns) / mean_rate if mean_rate else 1.0
            shards = {shard: round(rate * factor, 1) for shard, rate in means.shards.items()}
            for index, node in enumerate(sample.nodes):
                refusals = _compute_rate(refused[node], end_ns - HALF_NS, end_ns)
                rate = round(means.nodes.get(node, sample.nodes[node]) * factor, 1)
                if capacity := sample.capacities.get(node):
                    rate = capacity if refusals else min(rate, capacity)
                age_s = (at_ns - end_ns) / NS_PER_S
                # Which node served a shard is not recorded, so the first carries all.
                intervals.append(LoadInterval(node, 0.5, rate, refusals, {} if index else shards, age_s))
        facts["intervals"] = msgspec.to_builtins(intervals)


def _compute_rate(times: Sequence[int], start_ns: int, end_ns: int) -> float:
    """Returns how many of the sorted times lie in a second of the interval, on average."""
    return (bisect_left(times, end_ns) - bisect_left(times, start_ns)) * NS_PER_S / (end_ns - start_ns)
