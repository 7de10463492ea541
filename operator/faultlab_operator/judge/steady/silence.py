"""Finds the endpoints that were in steady use until a fault and silent after it, for all or some users. Pure.

No request fails if a server stops pushing messages, or if the Locust file stops asking, so no bound sees it.
A silence counts only on evidence, since a login, a rare task and a finished sequence are silent as well.
"""

from bisect import bisect_left
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import compress
from typing import Final, NamedTuple

from faultlab_operator.common.formatting import names
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.steady.periods import Period, Timeline
from faultlab_operator.judge.steady.recovery import SHORTEST_HOLD_NS, Recovery
from faultlab_operator.judge.steady.requests import Requests
from faultlab_operator.judge.steady.stalls import ABANDONED, User
from faultlab_operator.judge.steady.usage import ONSET_ERROR_NS, Pace, Usage, longest_gap_ns

LONGER_GAP: Final = 4
"""A silence lasts at least this many times the endpoint's longest gap before the first fault."""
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
    users: tuple[int, int] | None = None
    """How many users lost it, of how many; None if all did."""

    @property
    def subject(self) -> str:
        if self.users is None:
            return self.name
        return f"{self.name} (for {self.users[0]:,} of its {self.users[1]:,} users)"

    def counts_in(self, window: Window) -> bool:
        overlap_ns = self.window.overlap_ns(window)
        return overlap_ns > 0 if self.is_final else overlap_ns >= self.shortest_ns


class Silences:
    """The silent endpoints of one run."""

    def __init__(self, requests: Requests, timeline: Timeline, users_left: Callable[[Window], bool]) -> None:
        """`users_left` says whether the load may have lost the users of an endpoint in that time."""
        self._timeline, self._users_left = timeline, users_left
        self._faults = timeline.under(fault.window for fault in timeline.faults).windows
        self._rests = [rest.windows[0] for rest in timeline.rests()]
        self._usages: dict[str, Usage] = {}
        self._last_start_ns: dict[User, int] = {}
        if self._faults:
            self._read(requests)
        found = [silence for name in self._usages for silence in self._silences_of(name)]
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
        last = [each for each in silent if each.window.end_ns >= until_ns]
        endpoints = list(dict.fromkeys(each.name for each in last))
        whose = "some users of " if all(each.users for each in last) else ""
        symptom = f"nothing was recorded for {whose}{names(endpoints[:MOST_NAMED])}"
        return recovery._replace(after_ns=until_ns - rest.start_ns, symptom=symptom)

    def _read(self, requests: Requests) -> None:
        end_ns = self._timeline.end_ns
        for request in requests.of(Period((Window(0, end_ns),), end_ns)):
            route = request.route
            self._last_start_ns[request.user] = request.operation.start
            # Types still find room when URLs without a `name=` have taken that of the routes.
            for name, most in ((_type_of(route), 2 * MOST_ROUTES), (route, MOST_ROUTES)):
                if name not in self._usages and len(self._usages) < most:
                    self._usages[name] = Usage()
                if name in self._usages:
                    self._usages[name].add(request)

    def _silences_of(self, name: str) -> Iterator[SilentEndpoint]:
        usage, end_ns = self._usages[name], self._timeline.end_ns
        pace = usage.steady_pace(self._timeline.onset_ns)
        if pace is None:
            return
        shortest_ns = _shortest_silence_ns(pace.longest_gap_ns)
        for gap in usage.gaps(end_ns):
            if gap.length_ns < shortest_ns or (due := self._due(gap, pace, shortest_ns)) < ABANDONED:
                continue
            fault = _cause_of(gap, self._faults, usage, pace)
            users = usage.places_before(gap.end_ns)
            if not fault or self._lost_its_users(usage, pace, gap) or self._finished(usage, users, fault):
                continue
            has_resumed = _served_until(usage, gap)[-1] > fault.end_ns + BACKLOG_NS
            if has_resumed and not self._cut_off_again(usage, users):
                continue
            yield SilentEndpoint(name, gap, gap.end_ns == end_ns, int(due), shortest_ns)
        if silence := self._silence_of_some_users(name):
            yield silence

    def _silence_of_some_users(self, name: str) -> SilentEndpoint | None:
        """Applies the same rule to each user that is still running, if others still get the endpoint."""
        usage, onset_ns, rest = self._usages[name], self._timeline.onset_ns, self._rests[-1]
        tail = Window(rest.start_ns + rest.length_ns // 2, rest.end_ns)
        earlier = usage.places_before(onset_ns)
        stopped = {
            user: places
            for user, places in usage.places.items()
            if user in earlier and usage.ends[places[-1]] < tail.start_ns <= self._last_start_ns[user]
        }
        if not stopped or not usage.served_in(tail) or not self._ended_unusually(usage, stopped):
            return None
        # Among many users who ask at random, one always looks steady and then pauses. So all set the measure.
        calm = (Window(0, onset_ns), *self._rests)
        shortest_ns = _shortest_silence_ns(max(map(usage.longest_gap_of_a_user_ns, calm)))
        lost, since_ns, due, per_second = 0, 0, 0.0, 0.0
        for user, places in stopped.items():
            own = usage.of(user)
            gap, pace = Window(max(own.ends), rest.end_ns), own.steady_pace(onset_ns)
            if pace is None or not (own_due := self._due(gap, pace, shortest_ns)):
                continue
            if _cause_of(gap, self._faults, own, pace) and not self._chose_to_stop(usage, user, places):
                lost += 1
                since_ns = max(since_ns, gap.start_ns)
                due += own_due
                per_second += pace.per_second
        # If the others got their share, the users have one feed between them, or were replaced.
        share = per_second * tail.length_ns / NS_PER_S
        if due < ABANDONED or not usage.fell_by(share / 2, tail, onset_ns):
            return None
        window = Window(since_ns, rest.end_ns)
        return SilentEndpoint(name, window, True, int(due), shortest_ns, (lost, len(earlier)))

    def _ended_unusually(self, usage: Usage, stopped: Mapping[User, Sequence[int]]) -> bool:
        """False if these users look like the first to have finished a sequence."""
        are_ahead = min(map(len, stopped.values())) >= max(map(len, usage.places.values()))
        if are_ahead or self._finished(usage, stopped, self._faults[0]):
            return False
        step_ns = usage.longest_gap_of_a_user_ns(Window(0, self._timeline.onset_ns)) + ONSET_ERROR_NS
        faults = [Window(each.start_ns - step_ns, each.end_ns + BACKLOG_NS) for each in self._faults]
        lasts = [usage.starts[places[-1]] for places in stopped.values()]
        if all(any(fault.holds(last_ns) for fault in faults) for last_ns in lasts):
            return True
        return self._cut_off_again(usage, stopped)

    def _cut_off_again(self, usage: Usage, users: Mapping[User, Sequence[int]]) -> bool:
        """Whether users lost an endpoint that had resumed. Without a failure, only a feed shows that: its
        users hear nothing during the fault and lose it together, while those of a sequence go on asking."""
        cut_off = {user: own for user, own in users.items() if not self._chose_to_stop(usage, user, own)}
        if not all(usage.served[places[-1]] for places in cut_off.values()):
            return True
        step_ns = usage.longest_gap_of_a_user_ns(Window(0, self._timeline.onset_ns)) + ONSET_ERROR_NS
        lasts = [usage.starts[places[-1]] for places in cut_off.values()]
        # Those who lost it with the fault do not count here.
        lasts = [last_ns for last_ns in lasts if last_ns > self._faults[0].end_ns]
        if not lasts or max(lasts) - min(lasts) > step_ns:
            return False
        pauses = (pause for user in cut_off for pause in usage.of(user).gaps(min(lasts)))
        return any(pause.overlap_ns(fault) > step_ns for pause in pauses for fault in self._faults)

    def _due(self, gap: Window, pace: Pace, shortest_ns: int) -> float:
        """The requests that were due in a gap; 0 if it is too short. While a fault lasts, nothing is due."""
        calm_ns = max(gap.overlap_ns(rest) for rest in self._rests)
        return pace.per_second * calm_ns / NS_PER_S if calm_ns >= shortest_ns else 0.0

    def _lost_its_users(self, usage: Usage, pace: Pace, gap: Window) -> bool:
        """Other doubts say whether a load may do without them."""
        then = Window(gap.start_ns, gap.start_ns + LONGER_GAP * pace.tolerated_gap_ns)
        users = usage.places_before(gap.start_ns + 1)
        return self._users_left(then) and all(self._last_start_ns[user] <= then.end_ns for user in users)

    def _finished(self, usage: Usage, done: Mapping[User, Sequence[int]], fault: Window) -> bool:
        """Whether these users had completed a fixed number of requests, rather than being cut off."""
        if not all(usage.served[places[-1]] for places in done.values()):
            return False
        # A step that failed was either skipped or repeated.
        sent = {len(places) for places in done.values()}
        served = {sum(usage.served[place] for place in places) for places in done.values()}
        if len(sent) > 1 and len(served) > 1:
            return False
        # The subscribers of one feed get equally many messages too, but they lose it at the same time.
        lasts = {user: usage.starts[places[-1]] for user, places in done.items()}
        step_ns = min(longest_gap_ns(usage.starts_at(places)) for places in done.values())
        if max(lasts.values()) - min(lasts.values()) > step_ns:
            return True
        outlived_onset = max(lasts.values()) > fault.start_ns + ONSET_ERROR_NS
        return outlived_onset and all(self._moved_on(user, Window(0, ns)) for user, ns in lasts.items())

    def _chose_to_stop(self, usage: Usage, user: User, places: Sequence[int]) -> bool:
        """Only the user can send the next request after a good HTTP response. A message has no status."""
        if usage.served[places[-1]] and usage.has_status[places[-1]]:
            return True
        return self._moved_on(user, Window(usage.starts[places[0]], usage.starts[places[-1]]))

    def _moved_on(self, user: User, used: Window) -> bool:
        """Whether the user was later served at an endpoint for which it did not ask in this time."""
        for usage in self._usages.values():
            places: Sequence[int] = usage.places.get(user, ())
            later = places[bisect_left(places, usage.count_before(used.start_ns)) :]
            is_new = bool(later) and usage.starts[later[0]] > used.end_ns
            if is_new and sum(usage.served[place] for place in later) >= NEXT_STEP:
                return True
        return False


def _shortest_silence_ns(usual_gap_ns: int) -> int:
    return max(SHORTEST_HOLD_NS, LONGER_GAP * usual_gap_ns)


def _cause_of(gap: Window, faults: Sequence[Window], usage: Usage, pace: Pace) -> Window | None:
    """The fault that found the endpoint in use, and after which it worked at most briefly until the gap."""
    served = _served_until(usage, gap)
    for fault in faults:
        if gap.end_ns <= fault.end_ns or served[-1] - fault.end_ns > gap.length_ns:
            continue
        last_use_ns = max(usage.ends[: usage.count_before(fault.start_ns)], default=0)
        if last_use_ns < fault.start_ns - pace.tolerated_gap_ns:
            continue
        if served[-1] <= fault.end_ns:
            return fault
        # It was served after the fault, which is to blame only if it had interrupted the endpoint.
        meanwhile = served[bisect_left(served, fault.start_ns) : bisect_left(served, fault.end_ns) + 1]
        if longest_gap_ns([fault.start_ns, *meanwhile]) > pace.tolerated_gap_ns:
            return fault
    return None


def _served_until(usage: Usage, gap: Window) -> list[int]:
    """When the requests before the gap were served, in order."""
    return sorted(compress(usage.ends[: usage.count_before(gap.end_ns)], usage.served))


def _type_of(route: str) -> str:
    return route.partition(" ")[0] + _ANY_NAME
