"""Measures when an endpoint was used, by whom, and how steadily. Pure."""

from array import array
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import pairwise
from math import sqrt
from statistics import fmean
from typing import Final, NamedTuple

from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.judge.availability import Window, iter_uncovered
from faultlab_operator.judge.steady.requests import JudgedRequest, get_status_code
from faultlab_operator.judge.steady.stalls import User

MIN_USE_NS: Final = 2 * NS_PER_S
"""A shorter use cannot be told from the logins of users who are starting."""
LONG_USE_NS: Final = 10 * NS_PER_S
"""An endpoint is in steady use after this long, or after half of the load's time before the first fault."""
ONSET_ERROR_NS: Final = 250 * NS_PER_MS
"""A fault may take effect this much sooner than its recorded onset."""


class Pace(NamedTuple):
    """How an endpoint was used before the first fault."""

    per_second: float
    """The rate without bursts: what a user sent in quick succession counts once."""
    longest_gap_ns: int

    @property
    def tolerated_gap_ns(self) -> int:
        """The longest gap after which the endpoint still counts as in use.

        It is half as long again as the longest that was seen, which a short baseline underestimates.
        """
        return self.longest_gap_ns * 3 // 2 + ONSET_ERROR_NS


class EndpointUsage:
    """The requests for one endpoint, in the order in which they began."""

    def __init__(self) -> None:
        self.starts, self.ends = array("q"), array("q")
        self.served = bytearray()
        self.has_status = bytearray()
        self.indexes: defaultdict[User, array[int]] = defaultdict(lambda: array("q"))
        """The indexes of each user's requests in the other arrays."""

    def add(self, request: JudgedRequest) -> None:
        """Appends the request's user and times, and whether it was served and got a status code."""
        has_status = get_status_code(request.operation) is not None
        self._append(request.user, request.operation.start, request.end_ns, not request.problem, has_status)

    def _append(self, user: User, start_ns: int, end_ns: int, served: int, has_status: int) -> None:
        """Appends one request to the parallel arrays, and its index to those of its user."""
        self.indexes[user].append(len(self.starts))
        self.starts.append(start_ns)
        self.ends.append(end_ns)
        self.served.append(served)
        self.has_status.append(has_status)

    def select_user(self, user: User) -> EndpointUsage:
        """Returns a copy that has only the requests that this user of the load sent to the endpoint."""
        user_usage = EndpointUsage()
        for index in self.indexes[user]:
            user_usage._append(
                user, self.starts[index], self.ends[index], self.served[index], self.has_status[index]
            )
        return user_usage

    def count_before(self, time_ns: int) -> int:
        """Returns the number of requests that began before the time."""
        return bisect_left(self.starts, time_ns)

    def get_indexes_before(self, time_ns: int) -> dict[User, Sequence[int]]:
        """Returns the indexes of the requests that had begun by this time, for each user who had any."""
        count = self.count_before(time_ns)
        return {
            user: indexes[: bisect_left(indexes, count)]
            for user, indexes in self.indexes.items()
            if indexes[0] < count
        }

    def get_starts(self, indexes: Sequence[int]) -> list[int]:
        return [self.starts[index] for index in indexes]

    def count_served(self, indexes: Sequence[int]) -> int:
        return sum(self.served[index] for index in indexes)

    def count_served_in(self, window: Window) -> int:
        """Returns how many of the requests that began within the window were served."""
        return sum(self.served[self.count_before(window.start_ns) : self.count_before(window.end_ns)])

    def iter_gaps(self, end_ns: int) -> Iterator[Window]:
        """Yields the intervals up to `end_ns` in which no request was open."""
        return iter_uncovered(zip(self.starts, self.ends, strict=True), Window(self.starts[0], end_ns))

    def find_longest_user_gap_ns(self, window: Window) -> int:
        """Returns the longest gap between the requests of any single user in the window, or 0 if none."""
        return max(self._iter_user_gaps(window), default=0)

    def _iter_user_gaps(self, window: Window) -> Iterator[int]:
        """Yields the time from each request to the same user's next, where both began in the window."""
        first = self.count_before(window.start_ns)
        for indexes in self.get_indexes_before(window.end_ns).values():
            for earlier, later in pairwise(indexes[bisect_left(indexes, first) :]):
                yield self.starts[later] - self.starts[earlier]

    def measure_steady_pace(self, before: Window) -> Pace | None:
        """Returns the pace before the first fault, or None unless the endpoint was served again and again.

        `before` is the time from the start of the users' work to the first fault.
        """
        onset_ns = before.end_ns
        served = self.count_served_in(Window(0, onset_ns))
        if served < 2:
            return None
        length_ns = onset_ns - self.starts[0]
        if length_ns < max(MIN_USE_NS, min(before.length_ns // 2, LONG_USE_NS)):
            return None
        gap_ns = find_longest_gap_ns(self.starts[: self.count_before(onset_ns)])
        if gap_ns > length_ns / 2:
            return None
        by_user = [self.get_starts(indexes) for indexes in self.get_indexes_before(onset_ns).values()]
        # While users are being started, their logins are steady too. But none of them comes back to it.
        if not any(starts[-1] - starts[0] >= min(length_ns // 2, LONG_USE_NS) for starts in by_user):
            return None
        occasions = sum(_count_bursts_once(starts, gap_ns // 3) for starts in by_user)
        return Pace((min(served, occasions) - 1) * NS_PER_S / length_ns, gap_ns)

    def has_fallen_by(self, missing: float, window: Window, onset_ns: int) -> bool:
        """Returns whether the window had at least `missing` fewer requests than the earlier rate predicts.

        The drop must also exceed what chance explains. The endpoint must have had a steady pace.
        """
        before = Window(self.starts[0], onset_ns)
        gaps_ns = list(self._iter_user_gaps(before))
        scale = window.length_ns / before.length_ns
        usual = len(gaps_ns) * scale
        # A count of random arrivals varies by its square root, and one of regular ticks hardly at all.
        # Users who take turns at one random feed each see it as more regular than it is.
        mean_ns = fmean(gaps_ns)
        variance = fmean((gap_ns / mean_ns - 1) ** 2 for gap_ns in gaps_ns)
        randomness = min(1.0, variance * len(self.indexes))
        by_chance = 3 * sqrt(randomness * usual * (1 + scale))
        return usual - self.count_served_in(window) >= max(missing, by_chance)


def find_longest_gap_ns(times_ns: Sequence[int]) -> int:
    """Returns the longest distance between consecutive times, or 0 for fewer than two times."""
    return max((later - earlier for earlier, later in pairwise(times_ns)), default=0)


def _count_bursts_once(starts: Sequence[int], burst_ns: int) -> int:
    """Counts the sorted starts, skipping those within `burst_ns` of the last one that was counted."""
    count = 0
    next_ns = 0
    for start_ns in starts:
        if start_ns >= next_ns:
            count = count + 1
            next_ns = start_ns + burst_ns
    return count
