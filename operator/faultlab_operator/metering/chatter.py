"""Tells work from chatter, for the messages of one shape between two pods. Pure.

Work is what the load causes. Chatter, such as a keep-alive or a health check, goes on at the same rate while
the load is silent: before it has started, and after it has ended. Messages are only called chatter once that
has been seen, because a run whose targets carried nothing else cannot pass.
"""

import statistics
from collections.abc import Iterable, Mapping, Sequence
from itertools import pairwise
from typing import Final, Literal, NamedTuple, TypeAlias

from faultlab_chaos.contract.metering import CONNECT
from faultlab_operator.metering.series import Series, Span
from faultlab_operator.metering.traces import Flow, Shape

Nature: TypeAlias = Literal["work", "chatter", "unclear", "pending"]
"""`pending` is unclear so far, and may turn out to be chatter if the measurement goes on."""

SHORTEST_S: Final = 0.9
"""No rate is taken over less time, and messages that are closer together may have one cause."""
AT_ONCE_S: Final = 2.0
"""How soon after `loaded` has begun the load's first request has its consequences."""
FASTEST_PER_S: Final = 3.0
"""No keep-alive is more frequent on one connection. A worker that takes another program's jobs may be."""
PROBES_PER_S: Final = 2.0
"""What probes with a period of several seconds add up to. A few quiet seconds may miss them."""


class Times(NamedTuple):
    """The parts of a run, as far as one pod was measured in them."""

    before: Span
    """The load had not sent anything yet."""
    calm: Span
    """From the load's start to the first fault. A fault may silence chatter, or thin out work."""
    loaded: Span
    """From the load's start to the end of the fault in question."""
    after: Span
    """The load had ended, and all faults were healed."""

    @property
    def quiet(self) -> Span | None:
        """The time before the load is the better one, since a fault may leave a keep-alive dead."""
        return next((span for span in (self.before, self.after) if span.length_s >= SHORTEST_S), None)

    @property
    def under_load(self) -> list[Span]:
        return [span for span in (self.calm, self.loaded) if span.length_s >= SHORTEST_S]


class Witness(NamedTuple):
    """Messages of the same shape, at the same pod or at one of its replicas: the pod itself may be gone."""

    series: Series
    times: Times


def nature_of(
    series: Series, times: Times, replicas: Sequence[Witness], *, is_client: bool, connections: int
) -> Nature:
    """`is_client` is the pod's part in the flow, and `connections` are those that the flow uses at a time."""
    if grew_with_the_load(series, times) or _began_with_the_load(series, times):
        return "work"
    if any(series.count(span) > FASTEST_PER_S * connections * span.length_s for span in times.under_load):
        return "pending" if times.after.length_s < SHORTEST_S else "unclear"
    # A slow worker takes its first job at once, and works off its backlog after the load at the same pace.
    if is_client and times.loaded.start_s < series.times_s[0] <= times.loaded.start_s + AT_ONCE_S:
        return "unclear"
    witnesses = [Witness(series, times), *replicas]
    if any(_goes_on_without_the_load(series, times, witness) for witness in witnesses):
        return "chatter"
    return "pending" if _may_yet_recur(series, times, witnesses) else "unclear"


def grew_with_the_load(series: Series, times: Times) -> bool:
    """Whether the messages were several times as frequent under load as without it."""
    if times.quiet is None:
        return False
    # A short quiet time can fall between two bursts.
    gap_s = _usual_gap_s(series)
    missed = series.largest(times.loaded) if gap_s is None or gap_s > times.quiet.length_s / 2 else 1
    at_most = max((series.count(times.quiet) + missed) / times.quiet.length_s, 1)
    return any(series.count(span) > 3 * at_most * span.length_s for span in times.under_load)


def exceeds_probes(all_series: Sequence[Series], times: Times) -> bool:
    """Whether more came from a pod's node than the kubelet's and the operator's probes explain."""

    def rate(span: Span) -> float:
        return sum(series.count(span) for series in all_series) / span.length_s

    quiet = [rate(span) for span in (times.before, times.after) if span.length_s >= SHORTEST_S]
    return any(rate(span) > 2 * max(quiet, default=0.0) + PROBES_PER_S for span in times.under_load)


def has_events(flow: Flow, times: Times) -> bool:
    """Whether some of the flow's messages go one way, as those of a feed do. Such work does not depend on the
    load, and the load's users may still get it. Chatter is a question and its answer."""
    undisturbed = (Span(times.before.start_s, times.calm.end_s), times.after)
    counts = {False: 0, True: 0}
    for shape, series in flow.items():
        if shape.size > 0:
            counts[shape.sent] += sum(map(series.count, undisturbed))
    return max(counts.values()) > 1.4 * min(counts.values()) + 1


def handshakes(flow: Flow, natures: Mapping[Shape, Nature], times: Times, connections: int) -> list[Shape]:
    """Returns the shapes that only appear because a fault makes a keep-alive time out and connect again. They
    are new, and come once with each connection."""
    usual = [flow[shape] for shape, nature in natures.items() if nature in ("chatter", "pending")]
    usual = [series for series in usual if series.count(Span(times.before.start_s, times.calm.end_s))]
    disturbed = Span(times.calm.end_s, times.loaded.end_s)
    opened = connections_opened(flow, disturbed)
    if not usual or not opened:
        return []
    per_s = max(series.count(times.calm) for series in usual) / max(times.calm.length_s, SHORTEST_S)
    if opened > 2 * (per_s * disturbed.length_s + connections):
        return []  # Something more than the keep-alive wants to get in.
    new = [shape for shape in natures if shape.size > 0 and not flow[shape].count(times.calm)]
    return [shape for shape in new if opened / 2 <= flow[shape].count(disturbed) <= opened]


def greetings(flow: Flow, shapes: Iterable[Shape], times: Times, *, is_client: bool) -> list[Shape]:
    """Returns the shapes that a connection causes without sending anything: its opening, and what a server
    says first. None if the client sent anything."""
    opened = connections_opened(flow, times.loaded)
    if any(
        each.sent == is_client and each.size != CONNECT and flow[each].count(times.loaded) for each in flow
    ):
        return []
    return [shape for shape in shapes if flow[shape].count(times.loaded) <= opened]


def connections_opened(flow: Flow, span: Span) -> int:
    return sum(series.count(span) for shape, series in flow.items() if shape.size == CONNECT)


def _began_with_the_load(series: Series, times: Times) -> bool:
    """Whether the first message came too late for a series that had been running all along."""
    gap_s, first_s = _usual_gap_s(series), series.times_s[0]
    if gap_s is None or first_s <= times.loaded.start_s or len(series.times(times.loaded)) < 3:
        return False
    return first_s - times.before.start_s > 1.5 * gap_s + 0.5


def _goes_on_without_the_load(series: Series, times: Times, witness: Witness) -> bool:
    before, after = witness.times.before, witness.times.after
    for quiet in ([before], [after], [before, after]):
        seen_s = [time_s for span in quiet for time_s in witness.series.times(span)]
        # A single burst after the load may be the last flush of a buffer.
        if not seen_s or seen_s[-1] - seen_s[0] < SHORTEST_S:
            continue
        rate = sum(map(witness.series.count, quiet)) / sum(span.length_s for span in quiet)
        burst = max(map(witness.series.largest, quiet))
        loaded = [(series.count(span), rate * span.length_s) for span in times.under_load]
        is_not_more = all(count <= 1.3 * expected + burst for count, expected in loaded)
        # Far more traffic without the load is a start-up or a backlog, and says nothing about the rest.
        is_not_far_less = any(3 * (count + 1) >= expected for count, expected in loaded)
        if is_not_more and is_not_far_less:
            return True
    return False


def _may_yet_recur(series: Series, times: Times, witnesses: Sequence[Witness]) -> bool:
    # Of a single message it is only known that the next one took longer than the load.
    gap_s = _usual_gap_s(series) or times.after.start_s - times.loaded.start_s
    seen_s = [time_s for each in witnesses for time_s in each.series.times(each.times.after)]
    now_s = max(each.times.after.end_s for each in witnesses)
    silent_s = now_s - max(seen_s, default=times.after.start_s)
    return silent_s < 1.5 * gap_s + 1.5 and now_s - times.after.start_s < 4 * gap_s + 2


def _usual_gap_s(series: Series) -> float | None:
    gaps = [later - earlier for earlier, later in pairwise(series.times_s)]
    return statistics.median_high(gaps) if gaps else None
