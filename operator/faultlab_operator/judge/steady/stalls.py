"""Finds the hangs that a share of requests cannot show, because users who wait send nothing. Pure.

A stall is a time in which requests hung and none succeeded, at the whole service or at one endpoint. Users
can also be stuck while others are served at the same endpoint, as on a replica that is frozen.

A stall, an outage, and users who each waited for one answer for more than half of a fault break a bound by
their share of the time. Idle users only make it unknown, since the lab cannot see why they sent nothing:
they may back off, or read a body with `stream=True`, which Locust does not time.

A request that is open when a shape takes its user away counts only if it has waited for its timeout. A custom
client fires no event for a request that hangs, so the load records a user that still waits on a socket when
it is stopped as a timeout of its task.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Iterator
from itertools import chain
from typing import Final, NamedTuple

from faultlab.text import format_count
from faultlab_operator.common.formatting import format_duration
from faultlab_operator.judge.availability import Window, iter_uncovered
from faultlab_operator.judge.steady.periods import Period
from faultlab_operator.judge.steady.requests import JudgedRequest
from faultlab_operator.judge.steady.tally import OTHERS, Tally

MIN_MISSED_REQUESTS: Final = 3
"""A pause after a failure is unusual if the user would have sent this many requests in that time before."""
MIN_PAUSE_FACTOR: Final = 3
"""Any other pause is unusual if it is this many times the longest of such users before the fault."""
MIN_DUE_REQUESTS: Final = 10
"""An endpoint without requests is abandoned if it would have had this many at its earlier rate."""

User = int | str


class Stall(NamedTuple):
    """The time in which requests hung and none succeeded, at one endpoint or at the whole service."""

    endpoint: str
    """Empty for the whole service."""
    length_ns: int
    """The total length, if there were several stalls."""
    end_ns: int

    def describe(self, period_ns: int) -> str:
        """Returns a clause that says for how much of the period requests hung and none succeeded."""
        requests = f"requests for {self.endpoint}" if self.endpoint else "requests"
        return (
            f"for {format_duration(self.length_ns)} of {format_duration(period_ns)} {requests} hung and "
            "none succeeded"
        )


class SilentUsers(NamedTuple):
    """Users who sent nothing for most of a fault or period."""

    users: int
    total_users: int
    share: float
    """The silent time, as a share of the time of all users."""

    def describe(self, predicate: str) -> str:
        """Returns a clause such as "3 of 10 users", followed by the predicate."""
        return f"{self.users:,} of {format_count(self.total_users, 'user')} {predicate}"


def measure_service_stall(tally: Tally, min_length_ns: int) -> Stall:
    """Sums the stalls of the whole service that lasted at least `min_length_ns`. The length may be 0."""
    stalls = list(tally.traffic.iter_stalls(tally.period, min_length_ns))
    end_ns = max((stall.end_ns for stall in stalls), default=0)
    return Stall("", sum(stall.length_ns for stall in stalls), end_ns)


def measure_outages_ns(tally: Tally, min_length_ns: int) -> int:
    """Sums the intervals of at least `min_length_ns` in which requests failed and none succeeded.

    Errors that come slowly produce as few requests as a hang does.
    """
    total_ns = 0
    for gap in tally.iter_gaps():
        if gap.length_ns >= min_length_ns:
            first, last = (bisect_left(tally.failed_at, ns) for ns in (gap.start_ns, gap.end_ns))
            length_ns = tally.failed_at[last - 1] - tally.failed_at[first] if last > first else 0
            total_ns += length_ns if length_ns >= min_length_ns else 0
    return total_ns


def find_endpoint_stalls(tally: Tally, min_length_ns: int, before: Tally | None) -> Iterator[Stall]:
    """Yields the total stall of each endpoint that stalled.

    At a rarely used endpoint, one slow request may be the only one for a while. So a single request is a
    stall only if it waited much longer and the endpoint was served before, since unnamed requests make each
    URL an endpoint.
    """
    lone_ns = min(2 * min_length_ns, tally.period.length_ns // 2)
    for endpoint, traffic in tally.endpoints.items():
        was_served = before is not None and before.sent[endpoint] > before.failures[endpoint]
        stalls = [
            stall
            for stall in traffic.iter_stalls(tally.period, min_length_ns)
            if stall.requests > 1 or (was_served and stall.length_ns >= lone_ns)
        ]
        if stalls:
            yield Stall(endpoint, sum(stall.length_ns for stall in stalls), stalls[-1].end_ns)


def find_stuck_users(tally: Tally, requests: Iterable[JudgedRequest]) -> SilentUsers:
    """Counts the users who had one request hang for most of the time. `requests` are those of the tally.

    A user of an open loop does not wait, and shows that by being served at the same endpoint meanwhile.
    """
    served_ns: defaultdict[tuple[User, str], list[int]] = defaultdict(list)
    for request in tally.requests.select(tally.period):
        if not request.problem:
            served_ns[request.user, request.endpoint].append(request.operation.start)
    waits = []
    for request in requests:
        # Requests that were sent together with this one do not count.
        second_half = Window((request.operation.start + request.end_ns) // 2, request.end_ns)
        starts_ns = served_ns[request.user, request.endpoint]
        if request.failed and request.hung and not any(map(second_half.contains, starts_ns)):
            waits.append((request.user, request.span))
    return _count_silent_users(tally.period, waits, len(tally.users))


def find_idle_users(period: Period, before: Tally, departed: int) -> SilentUsers:
    """Counts the users who paused for much longer than before the fault.

    Such users back off or give up after a failure, or wait for something that is not a recorded request.
    `departed` is the number of users who are known to have ended in good order.
    """
    min_pause_ns = min(window.length_ns for window in period.windows) / 2
    users = set(before.users)
    long_pauses: list[_Pause] = []
    for pause in _iter_pauses(period, before):
        users.add(pause.user)
        if pause.window.length_ns > min_pause_ns:
            long_pauses.append(pause)
    longest_ns = _measure_usual_pauses(before) if long_pauses else {}
    # A user who sends again had not left, however many did at other times.
    stayed = (
        before.requests.find_users_since(period.windows[-1].end_ns) if long_pauses and departed else set()
    )
    unusual: list[tuple[User, Window]] = []
    for user, window, after_failure, is_last in long_pauses:
        missed = before.users[user] * window.length_ns / before.period.length_ns
        if missed < MIN_MISSED_REQUESTS:
            continue
        if not after_failure and is_last and departed and user not in stayed:
            departed -= 1
        elif after_failure or window.length_ns > MIN_PAUSE_FACTOR * longest_ns[user]:
            unusual.append((user, window))
    return _count_silent_users(period, unusual, len(users))


def is_deserted(period: Period, before: Tally) -> bool:
    """Returns whether no request was open for most of a window of the period, unlike before the fault."""
    for window in period.windows:
        max_gap_ns = max(window.length_ns / 2, MIN_PAUSE_FACTOR * before.longest_gap.length_ns)
        requests = before.requests.select(period.restrict_to(window))
        spans = ((request.operation.start, request.end_ns) for request in requests)
        if any(gap.length_ns > max_gap_ns for gap in iter_uncovered(spans, window)):
            return True
    return False


def find_abandoned_endpoints(tally: Tally, before: Tally) -> list[str]:
    """Returns the endpoints that were often served before the fault, and got no request in this period."""
    scale = tally.period.length_ns / before.period.length_ns
    # Not `tally.has`, which gives every name the benefit of the doubt once there are too many to list.
    requested = {OTHERS, *tally.endpoints, *tally.sent}
    return [
        name
        for name, traffic in before.endpoints.items()
        if len(traffic.successes) * scale >= MIN_DUE_REQUESTS and name not in requested
    ]


def _measure_usual_pauses(before: Tally) -> dict[User, int]:
    """Returns, for each user, the longest pause before the fault of any user of the same endpoints.

    Users are pooled because a rare pause shows in only a few of them.
    """
    own_ns: defaultdict[User, int] = defaultdict(int)
    for pause in _iter_pauses(before.period, before):
        own_ns[pause.user] = max(own_ns[pause.user], pause.window.length_ns)
    users_by_endpoint: defaultdict[str, set[User]] = defaultdict(set)
    for request in before.requests.select(before.period):
        users_by_endpoint[before.get_endpoint(request)].add(request.user)
    longest_ns = dict(own_ns)
    for users in users_by_endpoint.values():
        shared_ns = max(own_ns[user] for user in users)
        for user in users:
            longest_ns[user] = max(longest_ns[user], shared_ns)
    return longest_ns


class _Pause(NamedTuple):
    """A time in which a user sent nothing. After a failure it counts from that request's start."""

    user: User
    window: Window
    after_failure: bool
    is_last: bool


def _iter_pauses(period: Period, before: Tally) -> Iterator[_Pause]:
    """Yields the users' pauses, including those at both ends of the period.

    A user of `before` who sent nothing in the period has one pause that spans all of it.
    """
    start_ns, end_ns = period.windows[0].start_ns, period.windows[-1].end_ns
    since = dict.fromkeys(before.users, (start_ns, False))
    whole = period.restrict_to(Window(start_ns, end_ns))
    open_polls = (request for request in before.requests.select_pending(whole) if request.timeout.is_long)
    for request in chain(before.requests.select(whole), open_polls):
        from_ns, failed = since.get(request.user, (request.operation.start, False))
        yield _Pause(request.user, Window(from_ns, request.operation.start), failed, is_last=False)
        since[request.user] = request.operation.start if request.failed else request.end_ns, request.failed
    for user, (from_ns, failed) in since.items():
        yield _Pause(user, Window(from_ns, end_ns), failed, is_last=True)


def _count_silent_users(
    period: Period, silences: Iterable[tuple[User, Window]], total_users: int
) -> SilentUsers:
    """Counts the users who were silent for over half of a window, and their share of all users' time."""
    # Only the longest silence of a user in each window counts: requests that are sent together wait together.
    longest_ns: dict[tuple[User, Window], int] = {}
    for user, silence in silences:
        for window in period.windows:
            if (silent_ns := silence.overlap_ns(window)) > window.length_ns / 2:
                longest_ns[user, window] = max(silent_ns, longest_ns.get((user, window), 0))
    share = sum(longest_ns.values()) / (max(total_users, 1) * period.length_ns)
    return SilentUsers(len({user for user, _ in longest_ns}), total_users, share)
