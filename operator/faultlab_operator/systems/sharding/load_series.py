"""A store's load at any time of a run, from the intervals in which its nodes measured it. Pure."""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from faultlab.contract.facts.sharding import MAX_INTERVAL_S, LoadInterval, LoadSample
from faultlab_operator.common.times import NS_PER_S

SEAM_NS: Final = NS_PER_S // 4
"""An interval is dated by its arrival, so it may begin a little after its predecessor has ended. A longer gap
is time without data."""


class LoadDistribution(NamedTuple):
    """The load during some time, in operations a second. A node that reported nothing is left out."""

    nodes: dict[str, float]
    refused: dict[str, float]
    shards: dict[str, float]
    led: dict[str, str]
    """The node that led each shard at the end of that time."""
    keys: dict[str, float] | None = None
    """The load of the popular keys; None if a node did not measure it."""

    @property
    def max_to_mean(self) -> float | None:
        """The busiest node's load divided by the mean; None if there was no load."""
        total = sum(self.nodes.values())
        return max(self.nodes.values()) * len(self.nodes) / total if total else None


class _Span(NamedTuple):
    start_ns: int
    end_ns: int
    interval: LoadInterval


class LoadSeries:
    """The samples of a run, each with the time of its event in nanoseconds, on any one clock."""

    def __init__(self, samples: Iterable[tuple[int, LoadSample]], *, is_drawn: bool = False) -> None:
        """A series that is drawn has a gap for an interval so long that it does not say when the node served.

        Such an interval still belongs in a mean over several seconds.
        """
        self.samples = sorted(samples, key=lambda sample: sample[0])
        self._spans: dict[str, list[_Span]] = defaultdict(list)
        for span in sorted(self._iter_spans(), key=lambda span: span.end_ns):
            if is_drawn and span.interval.seconds > MAX_INTERVAL_S:
                continue
            spans = self._spans[span.interval.node]
            follows = bool(spans) and span.start_ns < spans[-1].end_ns + SEAM_NS
            spans.append(span._replace(start_ns=spans[-1].end_ns) if follows else span)

    def _iter_spans(self) -> Iterator[_Span]:
        """Yields each interval with its times. A sample that has only means stands for the last second."""
        for at_ns, sample in self.samples:
            for interval in _list_mean_intervals(sample) if sample.intervals is None else sample.intervals:
                end_ns = at_ns - round(interval.age_s * NS_PER_S)
                yield _Span(end_ns - round(interval.seconds * NS_PER_S), end_ns, interval)

    def get_sample(self, at_ns: int) -> LoadSample:
        """Returns the first sample from this time on, or else the last. There must be one."""
        index = bisect_left(self.samples, at_ns, key=lambda sample: sample[0])
        return self.samples[min(index, len(self.samples) - 1)][1]

    def measure(self, start_ns: int, end_ns: int) -> LoadDistribution | None:
        """Returns the mean load between two times; None if no node reported any part of that time."""
        nodes: dict[str, float] = defaultdict(float)
        refused: dict[str, float] = defaultdict(float)
        shards: dict[str, float] = defaultdict(float)
        keys: dict[str, float] = defaultdict(float)
        knows_keys = True
        for node, spans in self._spans.items():
            first = bisect_right(spans, start_ns, key=lambda span: span.end_ns)
            inside = spans[first : bisect_left(spans, end_ns, key=lambda span: span.start_ns)]
            overlaps = [min(span.end_ns, end_ns) - max(span.start_ns, start_ns) for span in inside]
            known_ns = sum(overlaps)
            if known_ns <= 0:
                continue
            for overlap_ns, (_, _, interval) in zip(overlaps, inside, strict=True):
                weight = overlap_ns / known_ns
                nodes[node] += weight * interval.served
                refused[node] += weight * interval.refused
                for shard, rate in interval.shards.items():
                    shards[shard] += weight * rate
                knows_keys &= interval.keys is not None
                for key, rate in (interval.keys or {}).items():
                    keys[key] += weight * rate
        if not nodes:
            return None
        # A later sample could already show the result of a mitigation that began at `end_ns`.
        led = self.get_sample(end_ns - NS_PER_S).led
        shards = dict.fromkeys(led, 0.0) | shards
        return LoadDistribution(dict(nodes), dict(refused), shards, led, dict(keys) if knows_keys else None)


def _list_mean_intervals(sample: LoadSample) -> list[LoadInterval]:
    """Returns an interval for each node of a sample that has none. The first carries all shards' loads."""
    return [
        LoadInterval(node, 1.0, served, sample.refused.get(node, 0.0), {} if index else sample.shards)
        for index, (node, served) in enumerate(sample.nodes.items())
    ]
