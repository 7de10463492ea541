"""Separates work from background traffic, for the messages of one shape between two pods. No I/O.

Work is what the load causes. Background traffic, such as a keep-alive or a health check, goes on at the same
rate while the load is silent: before it has started, and after it has ended. Messages count as background
traffic only once that has been observed, because a run whose targets carried nothing else cannot pass.
"""

import statistics
from collections.abc import Iterable, Mapping, Sequence
from itertools import pairwise
from typing import Final, Literal, NamedTuple

from faultlab_chaos.contract.metering import CONNECT
from faultlab_operator.metering.series import Series, Span
from faultlab_operator.metering.traces import Flow, Shape

type TrafficClass = Literal["work", "chatter", "unclear", "pending"]
"""The class of a stream of messages. `chatter` is background traffic.

`pending` is unclear so far, and may turn out to be background traffic if the measurement goes on.
"""

MIN_SPAN_S: Final = 0.9
"""The shortest time over which a rate is computed. Messages that are closer together may have one cause."""
FIRST_EFFECT_S: Final = 2.0
"""How soon after the start of `RunSpans.loaded` the load's first request has its effects."""
MAX_KEEP_ALIVES_PER_S: Final = 3.0
"""The highest rate of a keep-alive on one connection.

A worker that takes another program's jobs may be faster.
"""
PROBES_PER_S: Final = 2.0
"""The combined rate of probes with a period of several seconds. A few quiet seconds may miss them."""


class RunSpans(NamedTuple):
    """The periods of a run, limited to the time in which one pod was measured."""

    before: Span
    """The time before the load sent anything."""
    calm: Span
    """The time from the load's start to the first fault.

    A fault may silence background traffic, or reduce work.
    """
    loaded: Span
    """The time from the load's start to the end of the fault in question."""
    after: Span
    """The time after the load had ended and all faults were healed."""

    @property
    def quiet(self) -> Span | None:
        """A span without load that is long enough to measure, or None.

        The time before the load is preferred, since a fault may leave a keep-alive dead.
        """
        return next((span for span in (self.before, self.after) if span.length_s >= MIN_SPAN_S), None)

    @property
    def under_load(self) -> list[Span]:
        """The spans `calm` and `loaded`, each only if it lasts at least MIN_SPAN_S."""
        return [span for span in (self.calm, self.loaded) if span.length_s >= MIN_SPAN_S]


class Witness(NamedTuple):
    """Messages of the same shape, at the same pod or at one of its replicas: the pod itself may be gone."""

    series: Series
    times: RunSpans


def classify(
    series: Series, times: RunSpans, replicas: Sequence[Witness], *, is_client: bool, connections: int
) -> TrafficClass:
    """Classifies a series of messages as work or background traffic, if the measurements allow it.

    `is_client` says whether the pod is the flow's client. `connections` is the number of connections that the
    flow uses at a time.
    """
    if grew_with_the_load(series, times) or _began_with_the_load(series, times):
        return "work"
    if any(
        series.count(span) > MAX_KEEP_ALIVES_PER_S * connections * span.length_s for span in times.under_load
    ):
        return "pending" if times.after.length_s < MIN_SPAN_S else "unclear"
    # A slow worker takes its first job at once, and works off its backlog after the load at the same pace.
    if is_client and times.loaded.start_s < series.times_s[0] <= times.loaded.start_s + FIRST_EFFECT_S:
        return "unclear"
    witnesses = [Witness(series, times), *replicas]
    if any(_continues_without_load(series, times, witness) for witness in witnesses):
        return "chatter"
    return "pending" if _may_yet_recur(series, times, witnesses) else "unclear"


def grew_with_the_load(series: Series, times: RunSpans) -> bool:
    """Returns whether the messages were several times as frequent under load as without it."""
    if times.quiet is None:
        return False
    # A short quiet time can fall between two bursts.
    gap_s = _median_gap_s(series)
    missed = series.max_increment(times.loaded) if gap_s is None or gap_s > times.quiet.length_s / 2 else 1
    max_quiet_rate = max((series.count(times.quiet) + missed) / times.quiet.length_s, 1)
    return any(series.count(span) > 3 * max_quiet_rate * span.length_s for span in times.under_load)


def exceeds_probes(all_series: Sequence[Series], times: RunSpans) -> bool:
    """Returns whether more came from a pod's node than the kubelet's and the operator's probes explain."""

    def rate(span: Span) -> float:
        return sum(series.count(span) for series in all_series) / span.length_s

    quiet_rates = [rate(span) for span in (times.before, times.after) if span.length_s >= MIN_SPAN_S]
    return any(rate(span) > 2 * max(quiet_rates, default=0.0) + PROBES_PER_S for span in times.under_load)


def has_one_way_messages(flow: Flow, times: RunSpans) -> bool:
    """Returns whether some of the flow's messages go one way only, as those of a feed do.

    Such work does not depend on the load, and the load's users may still receive it. Background traffic
    always consists of a request and its response.
    """
    undisturbed = (Span(times.before.start_s, times.calm.end_s), times.after)
    counts = {False: 0, True: 0}
    for shape, series in flow.items():
        if shape.size > 0:
            counts[shape.sent] += sum(map(series.count, undisturbed))
    return max(counts.values()) > 1.4 * min(counts.values()) + 1


def find_handshakes(
    flow: Flow, classes: Mapping[Shape, TrafficClass], times: RunSpans, connections: int
) -> list[Shape]:
    """Returns the shapes that appear only because a fault makes a keep-alive time out and reconnect.

    Such shapes are new, and occur once with each connection.
    """
    keep_alives = [flow[shape] for shape, nature in classes.items() if nature in ("chatter", "pending")]
    keep_alives = [
        series for series in keep_alives if series.count(Span(times.before.start_s, times.calm.end_s))
    ]
    disturbed = Span(times.calm.end_s, times.loaded.end_s)
    opened = count_opened_connections(flow, disturbed)
    if not keep_alives or not opened:
        return []
    per_s = max(series.count(times.calm) for series in keep_alives) / max(times.calm.length_s, MIN_SPAN_S)
    if opened > 2 * (per_s * disturbed.length_s + connections):
        return []  # Something more than the keep-alive wants to get in.
    new_shapes = [shape for shape in classes if shape.size > 0 and not flow[shape].count(times.calm)]
    return [shape for shape in new_shapes if opened / 2 <= flow[shape].count(disturbed) <= opened]


def find_greetings(flow: Flow, shapes: Iterable[Shape], times: RunSpans, *, is_client: bool) -> list[Shape]:
    """Returns the shapes that a connection causes by itself: its opening, and the server's greeting.

    Returns an empty list if the client sent anything.
    """
    opened = count_opened_connections(flow, times.loaded)
    if any(
        shape.sent == is_client and shape.size != CONNECT and flow[shape].count(times.loaded)
        for shape in flow
    ):
        return []
    return [shape for shape in shapes if flow[shape].count(times.loaded) <= opened]


def count_opened_connections(flow: Flow, span: Span) -> int:
    """Returns the number of attempts to connect that the flow had within the span."""
    return sum(series.count(span) for shape, series in flow.items() if shape.size == CONNECT)


def _began_with_the_load(series: Series, times: RunSpans) -> bool:
    """Returns whether the first message came too late for a series that had been running all along."""
    gap_s = _median_gap_s(series)
    first_s = series.times_s[0]
    if gap_s is None or first_s <= times.loaded.start_s or len(series.list_growth_times(times.loaded)) < 3:
        return False
    return first_s - times.before.start_s > 1.5 * gap_s + 0.5


def _continues_without_load(series: Series, times: RunSpans, witness: Witness) -> bool:
    """Returns whether the witness saw about the same rate without the load as `series` has under load."""
    before, after = witness.times.before, witness.times.after
    for quiet in ([before], [after], [before, after]):
        message_times_s: list[float] = []
        for span in quiet:
            message_times_s += witness.series.list_growth_times(span)
        # A single burst after the load may be the last flush of a buffer.
        if not message_times_s or message_times_s[-1] - message_times_s[0] < MIN_SPAN_S:
            continue
        rate = sum(map(witness.series.count, quiet)) / sum(span.length_s for span in quiet)
        burst = max(map(witness.series.max_increment, quiet))
        loaded = [(series.count(span), rate * span.length_s) for span in times.under_load]
        is_not_more = all(count <= 1.3 * expected + burst for count, expected in loaded)
        # Far more traffic without the load is a start-up or a backlog, and says nothing about the rest.
        is_not_far_less = any(3 * (count + 1) >= expected for count, expected in loaded)
        if is_not_more and is_not_far_less:
            return True
    return False


def _may_yet_recur(series: Series, times: RunSpans, witnesses: Sequence[Witness]) -> bool:
    """Returns whether it is too soon after the load to conclude that the messages have stopped."""
    # Of a single message it is only known that the next one took longer than the load.
    gap_s = _median_gap_s(series) or times.after.start_s - times.loaded.start_s
    message_times_s: list[float] = []
    for witness in witnesses:
        message_times_s += witness.series.list_growth_times(witness.times.after)
    now_s = max(witness.times.after.end_s for witness in witnesses)
    silent_s = now_s - max(message_times_s, default=times.after.start_s)
    return silent_s < 1.5 * gap_s + 1.5 and now_s - times.after.start_s < 4 * gap_s + 2


def _median_gap_s(series: Series) -> float | None:
    """Returns the median time between readings at which the counter grew, or None for fewer than two."""
    gaps = [later - earlier for earlier, later in pairwise(series.times_s)]
    return statistics.median_high(gaps) if gaps else None
