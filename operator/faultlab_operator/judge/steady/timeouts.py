"""Finds timeouts that do not fit a service: too short for its responses, or too long for the run. Pure."""

import json
from collections import Counter
from collections.abc import Iterator
from math import ceil
from typing import Final, NamedTuple

from faultlab.contract.timeouts import route_of
from faultlab.text import join_names
from faultlab_operator.common.formatting import format_duration
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge import doubts
from faultlab_operator.judge.doubts import Reason
from faultlab_operator.judge.steady.periods import Period, Timeline
from faultlab_operator.judge.steady.requests import (
    MAX_NAMED,
    JudgedRequest,
    RequestClassifier,
    get_status_code,
    make_printable,
)
from faultlab_operator.judge.steady.tally import Tally
from faultlab_operator.judge.steady.unstarved import UnstarvedClassifier

TOO_LATE: Final = "good answers counted as timeouts even before the fault"
HEADROOM: Final = 2
"""A suggested timeout is this many times the longest wait."""


class LatePath(NamedTuple):
    """The requests for one path that failed only by their timeout."""

    path: str
    longest: JudgedRequest
    was_answered: bool
    """Whether one got a good response in the end. Otherwise they were still open when the period ended."""

    @property
    def endpoint(self) -> str:
        """What to write in `endpointTimeouts`."""
        return self.longest.timeout.entry or self.path

    @property
    def suggested_timeout_s(self) -> int:
        """The longest latency with headroom, rounded up to whole seconds."""
        return ceil(HEADROOM * self.longest.latency_ns / NS_PER_S)


class LateResponses:
    """The endpoints that took longer than their timeout while no fault was active."""

    def __init__(self, requests: RequestClassifier, before: Period, unstarved: UnstarvedClassifier) -> None:
        self._requests = requests
        self._before = before
        self._unstarved = unstarved
        self._by_path: dict[str, LatePath] = {}
        self._failed_otherwise: set[str] = set()
        self._late: Counter[str] = Counter()
        self._served: Counter[str] = Counter()
        for request in requests.select(before):
            if not request.problem:
                self._served[_get_path(request.endpoint)] += 1
            elif request.failed:
                self._count(request, before)

    def _count(self, request: JudgedRequest, before: Period) -> None:
        """Records a failed request under its path, as only late or as failed otherwise.

        Keeps the slowest late request of each path, preferring those that were answered.
        """
        operation = request.operation
        path = _get_path(request.endpoint)
        is_open = operation.completed is None or operation.completed > before.cutoff_ns
        is_good = operation.outcome == "ok" or (not is_open and get_status_code(operation) is not None)
        if not request.is_only_late or not (is_good or is_open):
            self._failed_otherwise.add(path)
            return
        self._late[path] += 1
        if is_good and operation.completed is not None:
            request = request._replace(end_ns=operation.completed)
        previous = self._by_path.get(path)
        late = LatePath(path, request, is_good)
        if previous is None or (is_good, request.latency_ns) > (
            previous.was_answered,
            previous.longest.latency_ns,
        ):
            self._by_path[path] = late

    def is_only_late(self, endpoint: str) -> bool:
        """Returns whether this endpoint gave good responses, and failed only by being late."""
        late = self._by_path.get(_get_path(endpoint))
        return late is not None and late.was_answered and late.path not in self._failed_otherwise

    @property
    def are_all_only_late(self) -> bool:
        """Whether some requests failed, and all of them only by being late."""
        return (
            bool(self._by_path) and not self._failed_otherwise and all(map(self.is_only_late, self._by_path))
        )

    def explains_failures_in(self, period: Period) -> bool:
        """Returns whether requests failed in the period, all by being late at endpoints that usually are."""
        usual = set(filter(self._is_usually_late, self._by_path))
        failed = [request for request in self._requests.select(period) if request.failed] if usual else []
        return bool(failed) and all(
            request.is_only_late and _get_path(request.endpoint) in usual for request in failed
        )

    def suggest_timeouts_ms(self, *, only_usual: bool) -> dict[str, float]:
        """Returns timeouts by endpoint within which the late responses would have come.

        With `only_usual`, only the endpoints that were late more often than not get an entry.
        """
        return {
            late.endpoint: late.suggested_timeout_s * 1000
            for path, late in self._by_path.items()
            if (self._is_usually_late(path) if only_usual else late.was_answered)
        }

    def _is_usually_late(self, path: str) -> bool:
        """Returns whether the path gave good answers, but was late more often than it was served in time."""
        return self._by_path[path].was_answered and self._late[path] > self._served[path]

    def format_advice(self) -> str:
        """Says what took how long, and how to allow for it. Returns an empty string if nothing was late."""
        if not self._by_path:
            return ""
        slow = (late for late in self._by_path.values() if self._unstarved.discount(late.longest).failed)
        slowest = sorted(slow, key=lambda late: -late.longest.latency_ns)[:MAX_NAMED]
        starvation = self._unstarved.starvation
        windows = self._before.windows
        if not slowest:
            return starvation.describe(windows, "before the fault")
        entries: list[str] = []
        for late in slowest:
            endpoint = json.dumps(late.endpoint, ensure_ascii=False)
            entries.append(f"{{endpoint: {endpoint}, timeout: {late.suggested_timeout_s}s}}")
        text = (
            f"{join_names([_describe(late) for late in slowest])}. If that is by design, as in a long poll, "
        )
        text += f"write `endpointTimeouts: [{', '.join(entries)}]` in the scenario"
        if not all(late.longest.timeout.entry for late in slowest):
            text += (
                ", or raise the timeout of all requests with `--set "
                f"requestTimeout={slowest[0].suggested_timeout_s}s`"
            )
        if unused := self._requests.find_unused_timeouts():
            text += (
                f" (no request matched {join_names([make_printable(entry) for entry in unused[:MAX_NAMED]])})"
            )
        if starvation.disturbs(windows):
            text += f"; but {starvation.describe(windows, 'before the fault')}"
        return text


def _get_path(endpoint: str) -> str:
    """Returns the endpoint's route without its query, in which a long poll usually has a cursor."""
    return route_of(endpoint.partition("?")[0])


def _describe(late: LatePath) -> str:
    """Returns a clause that compares the path's longest wait with its timeout."""
    timeout = late.longest.timeout
    waited = format_duration(late.longest.latency_ns)
    limit = f"{'its own timeout' if timeout.entry else 'requestTimeout'} of {format_duration(timeout.ns)}"
    if late.was_answered:
        return f"{late.path} succeeded after up to {waited}, which is later than {limit}"
    return f"{late.path} was still open after {waited}, which is longer than {limit}"


def advise_on_slow_endpoints(tally: Tally, limit_ns: float) -> str:
    """Returns advice if only endpoints with a longer timeout took more than `limit_ns`, and otherwise ""."""
    paths: set[str] = set()
    for request in tally.requests.select(tally.period):
        if request.is_timed and request.latency_ns > limit_ns:
            if request.failed or not request.timeout.is_long:
                return ""
            paths.add(_get_path(request.endpoint))
    if not paths:
        return ""
    return (
        f"only {join_names(sorted(paths)[:MAX_NAMED])} took longer, within a timeout of its own: "
        "give the bound an `endpoint` to leave that out"
    )


def find_timeout_doubts(
    requests: RequestClassifier, timeline: Timeline, judged_until_ns: int
) -> Iterator[Reason]:
    """Yields the reasons why the endpoints' own timeouts rule out a Pass.

    Either a shorter timeout matched no request, or a request with a long timeout was still open after an
    unusually long wait. If `judged_until_ns` is 0, the whole load is judged.
    """
    if timeline.end_ns <= timeline.start_ns:
        return
    whole = Period.between(0, timeline.end_ns)
    judged_until_ns = judged_until_ns or timeline.end_ns
    # A longer timeout that matches nothing can only make the run stricter than it was meant to be.
    timeouts = requests.timeouts
    for entry in requests.find_unused_timeouts():
        if timeouts.endpoints_ms[entry] < timeouts.request_ms:
            yield doubts.TIMEOUT_UNUSED.make_reason(endpoint=make_printable(entry))
    pending = [
        request for request in requests.select_pending(whole) if request.operation.start < judged_until_ns
    ]
    if not any(request.timeout.is_long for request in pending):
        return
    longest_ns: Counter[str | None] = Counter()
    for request in requests.select(whole):
        if not request.problem:
            timeout_entry = request.timeout.entry
            longest_ns[timeout_entry] = max(longest_ns[timeout_entry], request.latency_ns)
    for request in pending:
        # A long poll is always open, so it is suspect only once it has waited for longer than any response.
        usual_ns = longest_ns[request.timeout.entry] + requests.timeout_ns
        if request.timeout.is_long and request.latency_ns > usual_ns:
            waited = format_duration(request.latency_ns)
            timeout = format_duration(request.timeout.ns)
            yield doubts.STILL_OPEN.make_reason(endpoint=request.endpoint, waited=waited, timeout=timeout)
            return
