"""Finds the endpoints that were in steady use until a fault, and silent after it. Pure.

No request fails if a server stops pushing messages, or if the Locust file stops asking, so no bound sees it.
A silence counts only on evidence, since a login, a rare task and a finished sequence are silent as well.
"""

from array import array
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from itertools import compress, pairwise
from typing import Final, NamedTuple

from faultlab_operator.common.formatting import names
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.steady.periods import Period, Timeline
from faultlab_operator.judge.steady.recovery import SHORTEST_HOLD_NS, Recovery
from faultlab_operator.judge.steady.requests import Request, Requests
from faultlab_operator.judge.steady.stalls import ABANDONED, User

LONGER_GAP: Final = 4
"""A silence lasts at least this many times the endpoint's longest gap before the first fault."""
SHORTEST_USE_NS: Final = 2 * NS_PER_S
LONG_USE_NS: Final = 10 * NS_PER_S
"""An endpoint is in steady use after this long, or after half of the time before the first fault."""
ONSET_ERROR_NS: Final = 250 * NS_PER_MS
"""A fault may take effect this much sooner than its recorded onset."""
BACKLOG_NS: Final = 2 * NS_PER_S
"""What a fault held back may still arrive for this long after it, from a source that is dead."""
NEXT_STEP: Final = 3
"""A user who sends this many requests for an endpoint that is new to it has moved on."""
MOST_ROUTES: Final = 1000
MOST_NAMED: Final = 3
_ANY_NAME: Final = " *"


class SilentEndpoint(NamedTuple):
    name: str
    """A route, or such as `WS *` for all requests of one type."""
    window: Window
    """From the end of its last request to its next one, or to the end of the load."""
    is_final: bool
    """Whether it was never used again."""
    due: int
    """The requests that it would have had, at its earlier rate, in its longest silence without a fault."""
    shortest_ns: int
    """A shorter silence of this endpoint would mean nothing."""

    def counts_in(self, window: Window) -> bool:
        overlap_ns = self.window.overlap_ns(window)
        return overlap_ns > 0 if self.is_final else overlap_ns >= self.shortest_ns


class _Uses:
    """The requests for one endpoint, in the order in which they began."""

    def __init__(self) -> None:
        self.starts, self.ends = array("q"), array("q")
        self.served = bytearray()
        self.starts_by_user: defaultdict[User, array[int]] = defaultdict(lambda: array("q"))

    def add(self, request: Request) -> None:
        self.starts.append(request.operation.start)
        self.ends.append(request.end_ns)
        self.served.append(not request.problem)
        self.starts_by_user[request.user].append(request.operation.start)

    def gaps(self, end_ns: int) -> Iterator[Window]:
        """The times in which none was open."""
        open_until_ns = self.starts[0]
        for start_ns, ended_ns in zip(self.starts, self.ends, strict=True):
            if start_ns > open_until_ns:
                yield Window(open_until_ns, start_ns)
            open_until_ns = max(open_until_ns, ended_ns)
        if end_ns > open_until_ns:
            yield Window(open_until_ns, end_ns)


class _Pace(NamedTuple):
    """How an endpoint was used before the first fault."""

    per_second: float
    """Without bursts: what a user sent in quick succession counts once."""
    longest_gap_ns: int

    @property
    def tolerated_gap_ns(self) -> int:
        """After a longer one, the endpoint is no longer in use."""
        return self.longest_gap_ns * 3 // 2 + ONSET_ERROR_NS


class Silences:
    """The silent endpoints of one run."""

    def __init__(self, requests: Requests, timeline: Timeline, users_left: Callable[[Window], bool]) -> None:
        """`users_left` says whether the load may have lost the users of an endpoint in that time."""
        self._timeline, self._users_left = timeline, users_left
        self._faults = timeline.under(fault.window for fault in timeline.faults).windows
        self._rests = [rest.windows[0] for rest in timeline.rests()]
        self._uses: dict[str, _Uses] = {}
        self._last_start_ns: dict[User, int] = {}
        if self._faults:
            self._read(requests)
        found = [silence for name in self._uses for silence in self._silences_of(name)]
        # A whole type is named only where no single name has the evidence, as when each message has its own.
        of_routes = [each for each in found if not each.name.endswith(_ANY_NAME)]
        covered = {_type_of(each.name) for each in of_routes}
        self.found = sorted((each for each in found if each.name not in covered), key=lambda each: -each.due)

    def added_to(self, recovery: Recovery) -> Recovery:
        """A service is not back to normal while an endpoint is silent."""
        rest = recovery.period.windows[0]
        # Until the other trouble is over, an endpoint may be silent because its users hang elsewhere.
        well = Window(rest.start_ns + recovery.after_ns, rest.end_ns)
        silent = [each for each in self.found if each.counts_in(well)]
        if not silent or not recovery.lasted:
            return recovery
        until_ns = min(max(each.window.end_ns for each in silent), rest.end_ns)
        last = list(dict.fromkeys(each.name for each in silent if each.window.end_ns >= until_ns))
        symptom = f"nothing was recorded for {names(last[:MOST_NAMED])}"
        return recovery._replace(after_ns=until_ns - rest.start_ns, symptom=symptom)

    def _read(self, requests: Requests) -> None:
        end_ns = self._timeline.end_ns
        for request in requests.of(Period((Window(0, end_ns),), end_ns)):
            route = request.route
            self._last_start_ns[request.user] = request.operation.start
            # Types still find room when URLs without a `name=` have taken that of the routes.
            for name, most in ((_type_of(route), 2 * MOST_ROUTES), (route, MOST_ROUTES)):
                if name not in self._uses and len(self._uses) < most:
                    self._uses[name] = _Uses()
                if name in self._uses:
                    self._uses[name].add(request)

    def _silences_of(self, name: str) -> Iterator[SilentEndpoint]:
        uses, end_ns = self._uses[name], self._timeline.end_ns
        pace = _steady_pace(uses, self._timeline.onset_ns)
        if pace is None:
            return
        shortest_ns = max(SHORTEST_HOLD_NS, LONGER_GAP * pace.longest_gap_ns)
        for gap in uses.gaps(end_ns):
            if gap.length_ns < shortest_ns:
                continue
            # While a fault lasts, nothing is due.
            calm_ns = max(gap.overlap_ns(rest) for rest in self._rests)
            due = int(pace.per_second * calm_ns / NS_PER_S)
            if calm_ns < shortest_ns or due < ABANDONED:
                continue
            fault = _cause_of(gap, self._faults, uses, pace)
            if fault and not self._lost_its_users(uses, pace, gap) and not self._finished(uses, gap, fault):
                yield SilentEndpoint(name, gap, gap.end_ns == end_ns, due, shortest_ns)

    def _lost_its_users(self, uses: _Uses, pace: _Pace, gap: Window) -> bool:
        """Other doubts say whether a load may do without them."""
        margin_ns = LONGER_GAP * pace.tolerated_gap_ns
        then = Window(gap.start_ns, gap.start_ns + margin_ns)
        users = (user for user, starts in uses.starts_by_user.items() if starts[0] <= gap.start_ns)
        return self._users_left(then) and all(self._last_start_ns[user] <= then.end_ns for user in users)

    def _finished(self, uses: _Uses, gap: Window, fault: Window) -> bool:
        """Whether its users had completed a fixed number of requests, rather than being cut off."""
        if not all(uses.served[: bisect_left(uses.starts, gap.end_ns)]):
            return False
        done = {
            user: starts[: bisect_left(starts, gap.end_ns)]
            for user, starts in uses.starts_by_user.items()
            if starts[0] < gap.end_ns
        }
        if len({len(starts) for starts in done.values()}) > 1:
            return False
        # The subscribers of one feed get equally many messages too, but they lose it at the same time.
        lasts = [starts[-1] for starts in done.values()]
        if max(lasts) - min(lasts) > min(_longest_gap_ns(starts) for starts in done.values()):
            return True
        outlived_onset = max(lasts) > fault.start_ns + ONSET_ERROR_NS
        return outlived_onset and all(self._moved_on(user, starts[-1]) for user, starts in done.items())

    def _moved_on(self, user: User, after_ns: int) -> bool:
        for uses in self._uses.values():
            starts: Sequence[int] = uses.starts_by_user.get(user, [])
            if len(starts) >= NEXT_STEP and starts[0] > after_ns:
                return True
        return False


def _steady_pace(uses: _Uses, onset_ns: int) -> _Pace | None:
    """None unless the endpoint was served again and again before the first fault."""
    count = bisect_left(uses.starts, onset_ns)
    served, length_ns = sum(uses.served[:count]), onset_ns - uses.starts[0]
    if served < 2 or length_ns < max(SHORTEST_USE_NS, min(onset_ns // 2, LONG_USE_NS)):
        return None
    longest_gap_ns = _longest_gap_ns(uses.starts[:count])
    if longest_gap_ns > length_ns / 2:
        return None
    by_user = [starts[: bisect_left(starts, onset_ns)] for starts in uses.starts_by_user.values()]
    # While users are being started, their logins are steady too. But none of them comes back to it.
    if not any(starts and starts[-1] - starts[0] >= min(length_ns // 2, LONG_USE_NS) for starts in by_user):
        return None
    occasions = sum(_count_bursts_once(starts, longest_gap_ns // 3) for starts in by_user)
    return _Pace((min(served, occasions) - 1) * NS_PER_S / length_ns, longest_gap_ns)


def _count_bursts_once(starts: Sequence[int], burst_ns: int) -> int:
    count, next_ns = 0, 0
    for start_ns in starts:
        if start_ns >= next_ns:
            count, next_ns = count + 1, start_ns + burst_ns
    return count


def _cause_of(gap: Window, faults: Sequence[Window], uses: _Uses, pace: _Pace) -> Window | None:
    """The fault that found the endpoint in use, and after which it did not work again until the gap."""
    served = sorted(compress(uses.ends[: bisect_left(uses.starts, gap.end_ns)], uses.served))
    for fault in faults:
        if gap.end_ns <= fault.end_ns or served[-1] > fault.end_ns + BACKLOG_NS:
            continue
        last_use_ns = max(uses.ends[: bisect_left(uses.starts, fault.start_ns)], default=0)
        if last_use_ns < fault.start_ns - pace.tolerated_gap_ns:
            continue
        if served[-1] <= fault.end_ns:
            return fault
        # It was served just after the fault. That was a backlog only if the fault had interrupted it.
        since_onset = served[bisect_left(served, fault.start_ns) :]
        if _longest_gap_ns([fault.start_ns, *since_onset]) > pace.tolerated_gap_ns:
            return fault
    return None


def _longest_gap_ns(moments: Sequence[int]) -> int:
    return max((later - earlier for earlier, later in pairwise(moments)), default=0)


def _type_of(route: str) -> str:
    return route.partition(" ")[0] + _ANY_NAME
