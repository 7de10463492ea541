"""Translates the times of another process's clock to this one's, each with its uncertainty.

A round trip shows that the source read its clock after the question was sent, and before the answer came
(Cristian 1989). Two arguments then bound an event:

- Causality, which always holds: the event came after the question of the round trip before it, and before the
  answer of the one after it.
- The offset: the event's lies between those of the best round trips on either side. That holds if the clocks
  drift by at most `MAX_DRIFT_PPM`, apart from any change in one direction, such as a jump or a pause. It is
  not used where the two round trips contradict each other.

Wall clocks are not used, since nothing proves how well they agree. A change of a clock that comes and goes
between two round trips cannot be seen.
"""

import functools
from bisect import bisect_right
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import accumulate, groupby, pairwise
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from faultlab.history.events import Event
from faultlab.history.limits import MAX_TIME_NS

MAX_DRIFT_PPM: Final = 1000
"""NTP may correct each of two clocks by 500 ppm."""
MAX_ROUND_TRIPS: Final = 2048
"""The most that are kept of one source. Beyond that they are thinned evenly, and the uncertainty grows."""


@functools.cache
def identify_clock() -> str:
    """Returns a name that processes share if they have one CLOCK_MONOTONIC; empty if that is not known."""
    name = ""
    with suppress(OSError):
        name = Path("/proc/sys/kernel/random/boot_id").read_text()
        name += Path("/proc/self/timens_offsets").read_text()  # Only kernels with time namespaces have it.
    return " ".join(name.split())


class ClockReading(msgspec.Struct, frozen=True, rename="camel"):
    """A source's CLOCK_MONOTONIC while it answered."""

    now_ns: int
    start_ns: int
    """The time zero of its history."""
    name: str = msgspec.field(default_factory=identify_clock)


class _RoundTrip(NamedTuple):
    """The time of a source's history, and the interval of this clock in which it was read."""

    sent_ns: int
    source_ns: int
    received_ns: int

    def bound(self, source_ns: int) -> _RoundTrip:
        """Returns the interval of another time of the source, if the clocks only drift in between."""
        elapsed_ns = source_ns - self.source_ns
        drift_ns = abs(elapsed_ns) * MAX_DRIFT_PPM // 1_000_000
        return _RoundTrip(
            self.sent_ns + elapsed_ns - drift_ns, source_ns, self.received_ns + elapsed_ns + drift_ns
        )

    def contradicts(self, other: _RoundTrip) -> bool:
        """Returns whether drift cannot explain both round trips."""
        expected = self.bound(other.source_ns)
        return expected.received_ns < other.sent_ns or other.received_ns < expected.sent_ns

    def measure_width(self) -> int:
        return self.received_ns - self.sent_ns

    def find_middle(self) -> int:
        return (self.sent_ns + self.received_ns) // 2


class _Span(NamedTuple):
    """Maps the source's times [from_ns, until_ns) linearly to [to_ns, to_ns + rise_ns]."""

    from_ns: int
    until_ns: int
    to_ns: int
    rise_ns: int
    uncertainty_ns: int


class TimeMap:
    """Maps the times of one history to another's. A later time never becomes an earlier one."""

    def __init__(self, spans: Sequence[_Span]) -> None:
        self._spans = spans
        self._starts_ns = [span.from_ns for span in spans]

    def find_end_ns(self) -> int:
        """Returns a time that no translated event exceeds, even with its uncertainty; 0 if none has any."""
        ends_ns = (s.to_ns + s.rise_ns + s.uncertainty_ns for s in self._spans if s.uncertainty_ns)
        return max(ends_ns, default=0)

    def shift(self, events: list[Event]) -> list[Event]:
        """Translates the events in place, adds to their uncertainty, and returns them."""
        from_ns = until_ns = to_ns = rise_ns = run_ns = uncertainty_ns = 0
        for event in events:
            time_ns = event.time
            if not from_ns <= time_ns < until_ns:
                span = self._spans[max(bisect_right(self._starts_ns, time_ns) - 1, 0)]
                from_ns, until_ns, to_ns, rise_ns, uncertainty_ns = span
                run_ns = until_ns - from_ns
            if rise_ns == run_ns:
                event.time = time_ns - from_ns + to_ns
            else:
                event.time = (time_ns - from_ns) * rise_ns // run_ns + to_ns
            event.uncertainty_ns += uncertainty_ns
            if event.intended is not None:
                event.intended += event.time - time_ns
        return events


class SourceClock:
    """What the round trips to one source say about its clock. `name` is that of the collector's clock."""

    def __init__(self, name: str | None = None) -> None:
        self._name = identify_clock() if name is None else name
        self._is_shared = bool(self._name)
        self._trips: list[_RoundTrip] = []
        self._start_ns = 0

    def add(self, sent_ns: int, reading: ClockReading, received_ns: int) -> None:
        """Takes a round trip into account, unless a later one has overtaken it."""
        # A name is no proof by itself: a ClockFault shifts one process, and a cloned machine keeps its name.
        self._is_shared &= reading.name == self._name and sent_ns <= reading.now_ns <= received_ns
        self._start_ns = reading.start_ns
        trip = _RoundTrip(sent_ns, reading.now_ns - reading.start_ns, received_ns)
        if self._trips and trip.source_ns < self._trips[-1].source_ns:
            return
        if self._trips and trip.source_ns == self._trips[-1].source_ns:  # The clock stands still.
            trip = trip._replace(sent_ns=min(sent_ns, self._trips.pop().sent_ns))
        if len(self._trips) >= MAX_ROUND_TRIPS:
            self._trips = _thin(self._trips)
        self._trips.append(trip)

    def estimate_start_ns(self) -> int:
        """Returns the time zero of the source's history on this clock. Needs at least one round trip."""
        return self._start_ns if self._is_shared else next(_iter_spans(self._trips)).to_ns

    def build_map(self, start_ns: int) -> TimeMap:
        """Returns the map from the source's history to one that starts at `start_ns` of this clock.

        It covers the times up to the latest round trip. Needs at least one.
        """
        if self._is_shared:
            return TimeMap([_Span(0, MAX_TIME_NS, self._start_ns - start_ns, MAX_TIME_NS, 0)])
        return TimeMap([span._replace(to_ns=span.to_ns - start_ns) for span in _iter_spans(self._trips)])


def _choose_better(known: _RoundTrip, trip: _RoundTrip) -> _RoundTrip:
    """Returns the round trip that bounds the time of `trip` more closely; `trip` if they contradict."""
    is_closer = known.bound(trip.source_ns).measure_width() < trip.measure_width()
    return known if is_closer and not known.contradicts(trip) else trip


def _thin(trips: Sequence[_RoundTrip]) -> list[_RoundTrip]:
    """Divides the time into half as many periods as there are round trips, and keeps the fastest of each."""
    period_ns = 2 * abs(trips[-1].received_ns - trips[0].received_ns) // len(trips) + 1
    periods = groupby(trips, lambda trip: trip.received_ns // period_ns)
    return [min(period, key=_RoundTrip.measure_width) for _, period in periods]


def _iter_spans(measured: Sequence[_RoundTrip]) -> Iterator[_Span]:
    """Yields a span for the time of each round trip, and one for the time up to the next."""
    best_after = list(accumulate(reversed(measured), _choose_better))[::-1]
    # Only the offset bounds what happened before the first round trip.
    origin = best_after[0].bound(min(0, measured[0].source_ns) - 1)
    trips = [origin, *measured]
    best_after.insert(0, best_after[0])
    best_before = list(accumulate(trips, _choose_better))
    estimates = (
        min(before.bound(trip.source_ns), after.bound(trip.source_ns), key=_RoundTrip.measure_width)
        for trip, before, after in zip(trips, best_before, best_after, strict=True)
    )
    times_ns = list(accumulate((estimate.find_middle() for estimate in estimates), max))
    for index, (trip, following) in enumerate(pairwise([*trips, trips[-1]])):
        time_ns = times_ns[index]
        # A clock that stands still shows this time for all events between the neighbouring round trips.
        causal_ns = max(time_ns - trips[max(index - 1, 0)].sent_ns, following.received_ns - time_ns)
        yield _Span(trip.source_ns, trip.source_ns + 1, time_ns, 0, causal_ns)
        if following.source_ns <= trip.source_ns + 1:
            continue
        next_ns = times_ns[index + 1]
        uncertainty_ns = max(next_ns - trip.sent_ns, following.received_ns - time_ns)
        anchors = (best_before[index], best_after[index + 1])
        if not anchors[0].contradicts(anchors[1]):
            ends = ((trip.source_ns + 1, time_ns), (following.source_ns, next_ns))
            uncertainty_ns = min(uncertainty_ns, _measure_error(anchors, ends))
        yield _Span(trip.source_ns + 1, following.source_ns, time_ns, next_ns - time_ns, uncertainty_ns)


def _measure_error(anchors: Iterable[_RoundTrip], ends: Sequence[tuple[int, int]]) -> int:
    """Returns how far any of the round trips lets the truth be from a line between two pairs of times."""
    bounds = [(anchor.bound(source_ns), time_ns) for anchor in anchors for source_ns, time_ns in ends]
    rounding_ns = 2
    return rounding_ns + max(max(at - bound.sent_ns, bound.received_ns - at) for bound, at in bounds)
