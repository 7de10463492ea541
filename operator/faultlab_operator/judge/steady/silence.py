"""Finds the endpoints that were in steady use until a fault and silent after it, for all or some users. Pure.

No request fails if a server stops pushing messages, or if the Locust file stops sending, so no bound sees it.
A silence counts only on evidence, since a login, a rare task and a finished sequence are silent as well.
All of this must hold:

- The endpoint was in steady use before the first fault (`usage.py`). That leaves out logins and rare tasks.
- A fault ended its use: it was still in use when the fault began, and was not served afterwards, or only for
  less time than it was then silent. That leaves out a sequence that ended at another time.
- Many more requests were due after the fault. That leaves out a short `settle`.

A sequence does not count if all its users sent or were served equally many requests, the last one succeeded,
and they finished at different times or went on to a new endpoint. If every message has its own name, their
type counts as the endpoint, such as `WS *`.

Two cases need more evidence. An endpoint that was still served after the fault may be a sequence that the
fault only delayed (`_were_cut_off_again`). One that other users still get may have users who pick tasks at
random, are replaced, or share one queue (`_find_partial_silence`).
"""

from bisect import bisect_left
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import compress
from typing import Final, NamedTuple

from faultlab.text import join_names
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.steady.periods import MIN_HEALTHY_NS, Period, Timeline
from faultlab_operator.judge.steady.recovery import Recovery
from faultlab_operator.judge.steady.requests import MAX_NAMED, RequestClassifier
from faultlab_operator.judge.steady.stalls import MIN_DUE_REQUESTS, User
from faultlab_operator.judge.steady.usage import ONSET_ERROR_NS, EndpointUsage, Pace, find_longest_gap_ns

MIN_GAP_FACTOR: Final = 4
"""A silence lasts at least this many times the endpoint's longest gap before the first fault."""
BACKLOG_NS: Final = 2 * NS_PER_S
"""What a fault held back may still arrive for this long after it, from a source that is dead."""
MIN_NEXT_STEP_REQUESTS: Final = 3
"""A user who sends this many requests for an endpoint that is new to it has moved on."""
MAX_ROUTES: Final = 1000
_ANY_NAME: Final = " *"


class SilentEndpoint(NamedTuple):
    """An endpoint that was in steady use until a fault, and then got no requests for unusually long."""

    name: str
    """A route, or a pattern such as `WS *` for all requests of one type."""
    window: Window
    """The time from the end of its last request to its next one, or to the end of the load."""
    is_final: bool
    """Whether the endpoint was never used again."""
    due: int
    """The number of requests that its earlier rate predicts for its longest silence without a fault."""
    min_length_ns: int
    """A shorter silence of this endpoint would mean nothing."""
    users: tuple[int, int] | None = None
    """How many users lost it, of how many; None if all did."""

    @property
    def subject(self) -> str:
        """The endpoint's name, with the number of affected users if only some of them fell silent."""
        if self.users is None:
            return self.name
        return f"{self.name} (for {self.users[0]:,} of its {self.users[1]:,} users)"

    def counts_in(self, window: Window) -> bool:
        """Returns whether enough of the silence lies in the window to count there."""
        overlap_ns = self.window.overlap_ns(window)
        return overlap_ns > 0 if self.is_final else overlap_ns >= self.min_length_ns


class Silences:
    """The silent endpoints of one run."""

    def __init__(
        self, requests: RequestClassifier, timeline: Timeline, may_have_lost_users: Callable[[Window], bool]
    ) -> None:
        """`may_have_lost_users` says whether the load may have lost an endpoint's users in a window."""
        self._timeline = timeline
        self._may_have_lost_users = may_have_lost_users
        self._faults = timeline.merge_fault_windows(fault.window for fault in timeline.faults).windows
        self._recovery_windows = [period.windows[0] for period in timeline.list_recovery_periods()]
        self._usages: dict[str, EndpointUsage] = {}
        self._last_start_ns: dict[User, int] = {}
        if self._faults:
            self._read(requests)
        # The history's clock starts before the users do, and on a busy machine several seconds before.
        first_request_ns = min((usage.starts[0] for usage in self._usages.values()), default=0)
        self._before = Window(max(first_request_ns, timeline.setup_ns), timeline.onset_ns)
        silences: list[SilentEndpoint] = []
        for name in self._usages:
            silences.extend(self._find_silences(name))
        # A whole type is named only where no single name has the evidence, as when each message has its own.
        covered = {
            _get_type_pattern(silence.name) for silence in silences if not silence.name.endswith(_ANY_NAME)
        }
        distinct = [silence for silence in silences if silence.name not in covered]
        self.endpoints = sorted(distinct, key=lambda silence: -silence.due)

    def extend_recovery(self, recovery: Recovery) -> Recovery:
        """Returns the recovery prolonged until no endpoint is silent any more.

        The silence becomes its symptom. An unconfirmed recovery is returned unchanged.
        """
        window = recovery.period.windows[0]
        # Until the other symptoms are over, an endpoint may be silent because its users hang elsewhere.
        healthy = Window(window.start_ns + recovery.after_ns, window.end_ns)
        silent = [silence for silence in self.endpoints if silence.counts_in(healthy)]
        if not silent or not recovery.is_confirmed:
            return recovery
        until_ns = min(max(silence.window.end_ns for silence in silent), window.end_ns)
        last = [silence for silence in silent if silence.window.end_ns >= until_ns]
        endpoints = list(dict.fromkeys(silence.name for silence in last))
        whose = "some users of " if all(silence.users for silence in last) else ""
        symptom = f"nothing was recorded for {whose}{join_names(endpoints[:MAX_NAMED])}"
        return recovery._replace(after_ns=until_ns - window.start_ns, symptom=symptom)

    def _read(self, requests: RequestClassifier) -> None:
        """Records every request under its route and its type, and the last start of each user."""
        end_ns = self._timeline.end_ns
        for request in requests.select(Period.between(0, end_ns)):
            route = request.route
            self._last_start_ns[request.user] = request.operation.start
            # Types still find room when URLs without a `name=` have taken that of the routes.
            for name, limit in ((_get_type_pattern(route), 2 * MAX_ROUTES), (route, MAX_ROUTES)):
                if name not in self._usages and len(self._usages) < limit:
                    self._usages[name] = EndpointUsage()
                if name in self._usages:
                    self._usages[name].add(request)

    def _find_silences(self, name: str) -> Iterator[SilentEndpoint]:
        """Yields the unusually long gaps that faults caused in a steadily used endpoint's requests, and any
        silence of only some users.
        """
        usage = self._usages[name]
        end_ns = self._timeline.end_ns
        pace = usage.measure_steady_pace(self._before)
        if pace is None:
            return
        min_length_ns = _get_min_silence_ns(pace.longest_gap_ns)
        for gap in usage.iter_gaps(end_ns):
            if (
                gap.length_ns < min_length_ns
                or (due := self._count_due(gap, pace, min_length_ns)) < MIN_DUE_REQUESTS
            ):
                continue
            fault = _find_cause(gap, self._faults, usage, pace)
            users = usage.get_indexes_before(gap.end_ns)
            if (
                not fault
                or self._has_lost_its_users(usage, pace, gap)
                or self._have_finished(usage, users, fault)
            ):
                continue
            has_resumed = _list_served_times(usage, gap)[-1] > fault.end_ns + BACKLOG_NS
            if has_resumed and not self._were_cut_off_again(usage, users):
                continue
            yield SilentEndpoint(name, gap, gap.end_ns == end_ns, int(due), min_length_ns)
        if silence := self._find_partial_silence(name):
            yield silence

    def _find_partial_silence(self, name: str) -> SilentEndpoint | None:
        """Returns the silence of running users who left the endpoint after a fault, while others stayed.

        Returns None if no user did, or if too few requests are missing to tell.
        """
        usage = self._usages[name]
        onset_ns = self._timeline.onset_ns
        last_window = self._recovery_windows[-1]
        tail = Window(last_window.start_ns + last_window.length_ns // 2, last_window.end_ns)
        earlier = usage.get_indexes_before(onset_ns)
        stopped = {
            user: indexes
            for user, indexes in usage.indexes.items()
            if user in earlier and usage.ends[indexes[-1]] < tail.start_ns <= self._last_start_ns[user]
        }
        if not stopped or not usage.count_served_in(tail) or not self._ended_unusually(usage, stopped):
            return None
        # Among many users who send at random, one always looks steady and then pauses. So the longest gap of
        # any user is the yardstick.
        calm = (Window(0, onset_ns), *self._recovery_windows)
        min_length_ns = _get_min_silence_ns(max(map(usage.find_longest_user_gap_ns, calm)))
        lost = 0
        since_ns = 0
        due = 0.0
        per_second = 0.0
        for user, indexes in stopped.items():
            user_usage = usage.select_user(user)
            gap = Window(max(user_usage.ends), last_window.end_ns)
            pace = user_usage.measure_steady_pace(self._before)
            if pace is None or not (user_due := self._count_due(gap, pace, min_length_ns)):
                continue
            if _find_cause(gap, self._faults, user_usage, pace) and not self._chose_to_stop(
                usage, user, indexes
            ):
                lost += 1
                since_ns = max(since_ns, gap.start_ns)
                due += user_due
                per_second += pace.per_second
        # If the others got their share, the users have one feed between them, or were replaced.
        share = per_second * tail.length_ns / NS_PER_S
        if due < MIN_DUE_REQUESTS or not usage.has_fallen_by(share / 2, tail, onset_ns):
            return None
        window = Window(since_ns, last_window.end_ns)
        return SilentEndpoint(name, window, True, int(due), min_length_ns, (lost, len(earlier)))

    def _ended_unusually(self, usage: EndpointUsage, stopped: Mapping[User, Sequence[int]]) -> bool:
        """Returns whether these users were cut off, rather than the first to have finished a sequence."""
        are_ahead = min(map(len, stopped.values())) >= max(map(len, usage.indexes.values()))
        if are_ahead or self._have_finished(usage, stopped, self._faults[0]):
            return False
        step_ns = usage.find_longest_user_gap_ns(Window(0, self._timeline.onset_ns)) + ONSET_ERROR_NS
        faults = [Window(fault.start_ns - step_ns, fault.end_ns + BACKLOG_NS) for fault in self._faults]
        last_starts_ns = [usage.starts[indexes[-1]] for indexes in stopped.values()]
        if all(_is_within_any(last_ns, faults) for last_ns in last_starts_ns):
            return True
        return self._were_cut_off_again(usage, stopped)

    def _were_cut_off_again(self, usage: EndpointUsage, users: Mapping[User, Sequence[int]]) -> bool:
        """Returns whether users lost an endpoint that had resumed after the fault.

        Without a failure, only a feed shows that: its users receive nothing during the fault and then lose it
        together, whereas the users of a sequence keep sending.
        """
        cut_off = {
            user: indexes for user, indexes in users.items() if not self._chose_to_stop(usage, user, indexes)
        }
        if not all(usage.served[indexes[-1]] for indexes in cut_off.values()):
            return True
        step_ns = usage.find_longest_user_gap_ns(Window(0, self._timeline.onset_ns)) + ONSET_ERROR_NS
        last_starts_ns = [usage.starts[indexes[-1]] for indexes in cut_off.values()]
        # Those who lost it with the fault do not count here.
        last_starts_ns = [last_ns for last_ns in last_starts_ns if last_ns > self._faults[0].end_ns]
        if not last_starts_ns or max(last_starts_ns) - min(last_starts_ns) > step_ns:
            return False
        for user in cut_off:
            for pause in usage.select_user(user).iter_gaps(min(last_starts_ns)):
                if any(pause.overlap_ns(fault) > step_ns for fault in self._faults):
                    return True
        return False

    def _count_due(self, gap: Window, pace: Pace, min_length_ns: int) -> float:
        """Returns how many requests were due in a gap, or 0 if it is too short.

        None are due during a fault.
        """
        calm_ns = max(gap.overlap_ns(window) for window in self._recovery_windows)
        return pace.per_second * calm_ns / NS_PER_S if calm_ns >= min_length_ns else 0.0

    def _has_lost_its_users(self, usage: EndpointUsage, pace: Pace, gap: Window) -> bool:
        """Returns whether the endpoint fell silent because its users left the load.

        Other doubts cover that.
        """
        then = Window(gap.start_ns, gap.start_ns + MIN_GAP_FACTOR * pace.tolerated_gap_ns)
        users = usage.get_indexes_before(gap.start_ns + 1)
        return self._may_have_lost_users(then) and all(
            self._last_start_ns[user] <= then.end_ns for user in users
        )

    def _have_finished(self, usage: EndpointUsage, done: Mapping[User, Sequence[int]], fault: Window) -> bool:
        """Returns whether these users had completed a fixed number of requests, rather than being cut off."""
        if not all(usage.served[indexes[-1]] for indexes in done.values()):
            return False
        # A step that failed was either skipped or repeated.
        sent = {len(indexes) for indexes in done.values()}
        served = {usage.count_served(indexes) for indexes in done.values()}
        if len(sent) > 1 and len(served) > 1:
            return False
        # The subscribers of one feed get equally many messages too, but they lose it at the same time.
        last_starts_ns = {user: usage.starts[indexes[-1]] for user, indexes in done.items()}
        step_ns = min(find_longest_gap_ns(usage.get_starts(indexes)) for indexes in done.values())
        if max(last_starts_ns.values()) - min(last_starts_ns.values()) > step_ns:
            return True
        outlived_onset = max(last_starts_ns.values()) > fault.start_ns + ONSET_ERROR_NS
        return outlived_onset and all(
            self._has_moved_on(user, Window(0, ns)) for user, ns in last_starts_ns.items()
        )

    def _chose_to_stop(self, usage: EndpointUsage, user: User, indexes: Sequence[int]) -> bool:
        """Returns whether the user stopped using the endpoint by its own choice.

        After a good HTTP response, only the user can send the next request. A pushed message has no status.
        """
        if usage.served[indexes[-1]] and usage.has_status[indexes[-1]]:
            return True
        return self._has_moved_on(user, Window(usage.starts[indexes[0]], usage.starts[indexes[-1]]))

    def _has_moved_on(self, user: User, used: Window) -> bool:
        """Returns whether the user was later served at an endpoint that it did not use in the window."""
        for usage in self._usages.values():
            indexes: Sequence[int] = usage.indexes.get(user, ())
            later = indexes[bisect_left(indexes, usage.count_before(used.start_ns)) :]
            is_new = bool(later) and usage.starts[later[0]] > used.end_ns
            if is_new and usage.count_served(later) >= MIN_NEXT_STEP_REQUESTS:
                return True
        return False


def _is_within_any(time_ns: int, windows: Sequence[Window]) -> bool:
    return any(window.contains(time_ns) for window in windows)


def _get_min_silence_ns(usual_gap_ns: int) -> int:
    """Returns how long a gap between requests must be to count as a silence, given the usual gap."""
    return max(MIN_HEALTHY_NS, MIN_GAP_FACTOR * usual_gap_ns)


def _find_cause(gap: Window, faults: Sequence[Window], usage: EndpointUsage, pace: Pace) -> Window | None:
    """Returns the first fault that found the endpoint in use, and after which it worked at most briefly.

    Returns None if no fault explains the gap.
    """
    served = _list_served_times(usage, gap)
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
        if find_longest_gap_ns([fault.start_ns, *meanwhile]) > pace.tolerated_gap_ns:
            return fault
    return None


def _list_served_times(usage: EndpointUsage, gap: Window) -> list[int]:
    """Returns when the requests before the gap were served, in order."""
    return sorted(compress(usage.ends[: usage.count_before(gap.end_ns)], usage.served))


def _get_type_pattern(route: str) -> str:
    """Returns the name that stands for all routes of this route's request type, such as GET."""
    return route.partition(" ")[0] + _ANY_NAME
