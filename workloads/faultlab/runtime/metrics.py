"""Renders a member's `/metrics`. Imported on first use, because the library takes a while to load."""

from collections.abc import Iterable, Iterator, Mapping
from itertools import accumulate
from typing import Any

from prometheus_client import CollectorRegistry, generate_latest
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, HistogramMetricFamily, Metric
from prometheus_client.utils import floatToGoString

from .disk import DiskThread
from .durations import BOUNDS_S, DurationHistogram
from .resp.handler import Kind
from .resp.server import RespServer

Numbers = Mapping[str, tuple[str, float]]
"""Maps a metric's name to its help text and value."""
LabelledNumbers = Mapping[str, tuple[str, str, Mapping[Any, int]]]
"""Maps a metric's name to its help text, its label's name, and the number for each label value."""
Histograms = Mapping[str, tuple[str, str, Mapping[str, list[DurationHistogram]]]]
"""Maps a metric's name to its help text, its label's name ("" for none), and the histograms to sum for each
label value.
"""


def collect_histograms(disk: DiskThread, *servers: RespServer) -> Histograms:
    """Returns the histograms that all members have: the durations of disk jobs and of clients' requests."""
    request_durations: dict[str, list[DurationHistogram]] = {}
    for kind in (Kind.READ, Kind.WRITE):
        request_durations[kind.name.lower()] = [server.durations[kind] for server in servers]
    return {
        "disk_job_seconds": (
            "How long the disk took for a job: mostly to write and sync what was gathered meanwhile.",
            "",
            {"": [disk.durations]},
        ),
        "client_request_seconds": (
            "How long clients waited for the answers to their reads and writes; one request in 17 is timed.",
            "kind",
            request_durations,
        ),
    }


class _Collector:
    def __init__(
        self, gauges: Numbers, counters: Numbers, labelled: LabelledNumbers, histograms: Histograms
    ) -> None:
        self._gauges = gauges
        self._counters = counters
        self._labelled = labelled
        self._histograms = histograms

    def collect(self) -> Iterator[Metric]:
        """Yields the gauges, counters, labelled counters and histograms as Prometheus metric families."""
        yield from (_build_family(GaugeMetricFamily, gauge) for gauge in self._gauges.items())
        yield from (_build_family(CounterMetricFamily, counter) for counter in self._counters.items())
        for name, (documentation, label, values) in self._labelled.items():
            family = CounterMetricFamily(f"faultlab_{name}", documentation, labels=[label])
            for label_value, value in values.items():
                family.add_metric([label_value], value)
            yield family
        yield from (_build_histogram(name, *histogram) for name, histogram in self._histograms.items())

    def describe(self) -> Iterable[Metric]:
        """Returns no metric descriptions, so the registry does not check the names in advance."""
        return ()


def _build_family(
    kind: type[GaugeMetricFamily] | type[CounterMetricFamily], metric: tuple[str, tuple[str, float]]
) -> Metric:
    """Returns a Prometheus gauge or counter with one value, and the prefix `faultlab_` in its name."""
    name, (documentation, value) = metric
    return kind(f"faultlab_{name}", documentation, value=value)


def _build_histogram(
    name: str, documentation: str, label: str, histograms_by_label: Mapping[str, list[DurationHistogram]]
) -> Metric:
    """Returns a Prometheus histogram that adds up the given histograms for each label value."""
    family = HistogramMetricFamily(f"faultlab_{name}", documentation, labels=[label] if label else [])
    bounds = [*map(floatToGoString, BOUNDS_S), "+Inf"]
    for label_value, histograms in histograms_by_label.items():
        counts = accumulate(map(sum, zip(*(histogram.counts for histogram in histograms), strict=True)))
        buckets = list(zip(bounds, counts, strict=True))
        family.add_metric(
            [label_value] if label else [], buckets, sum(histogram.sum_s for histogram in histograms)
        )
    return family


def render(
    gauges: Numbers,
    counters: Numbers,
    labelled_counters: LabelledNumbers,
    histograms: Histograms | None = None,
) -> bytes:
    """Renders the metrics in Prometheus' text format, and prefixes their names with `faultlab_`."""
    registry = CollectorRegistry(auto_describe=False)
    registry.register(_Collector(gauges, counters, labelled_counters, histograms or {}))
    return generate_latest(registry)
