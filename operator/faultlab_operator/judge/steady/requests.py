"""Decides which requests belong to a period, and which of them count as failed. Pure."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import lru_cache, partial
from itertools import groupby
from math import inf
from typing import Final, NamedTuple

from faultlab.contract.timeouts import DEFAULT_TIMEOUT_MS, Timeouts, route_of
from faultlab.contract.users import KEEP_ALIVE_RACE, UNCLASSIFIED, USER_STOPPED
from faultlab.history.events import Event, EventType
from faultlab.history.operations import REQUEST, Operation, Outcome, was_served
from faultlab.history.table import once_per_run, select_started_between
from faultlab_operator.common.formatting import format_duration
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.steady.periods import Period
from faultlab_operator.resources.duration import Duration
from faultlab_operator.runs.scenario_spec import RecordedSpec

FAILURE_KINDS: Final = ("status", "timeout", "connection", "rejected")
"""The ways in which a request fails; its error begins with one of them."""
MIN_TIMED_WAIT_NS: Final = 100 * NS_PER_MS
"""A request that failed without a status after this long has a latency: its user waited for it."""
MAX_TEXT: Final = 120
"""The longest name or error, in characters. Both may come from the service."""
MAX_NAMED: Final = 3
"""The limit on the endpoints, pods or errors that one sentence names."""
MAX_CACHED_TIMEOUTS: Final = 4096


class RequestTimeout(NamedTuple):
    """How long a request may take."""

    ns: int
    problem: str
    """The description of a request that took longer."""
    entry: str | None = None
    """The endpoint in `endpointTimeouts`; None for `requestTimeout`."""
    is_long: bool = False
    """Whether it exceeds `requestTimeout`. Such an endpoint waits by design, so its pace says nothing."""


class JudgedRequest(NamedTuple):
    """An operation, classified for one period."""

    operation: Operation
    end_ns: int
    """When the request ended, or the period's cutoff if it was still open then."""
    problem: str
    """What went wrong, in a few words. Empty if the request was served."""
    failed: bool
    """Whether the problem counts. A request whose problem does not count is left out of all figures."""
    hung: bool
    """Whether the request had no response within the timeout, either the client's or the scenario's."""
    timeout: RequestTimeout
    excused_ns: int = 0
    """The part of its latency that is left out, because a busy machine may have caused it."""

    @property
    def is_only_late(self) -> bool:
        """Whether the request counts as failed only because of the scenario's timeout."""
        return self.failed and self.problem == self.timeout.problem

    @property
    def is_uncounted_error(self) -> bool:
        """Whether the request had an unclassified error that does not count as a failure.

        A request with a status got a response, so it has no `problem` unless `failures` lists that status.
        """
        return (
            bool(self.problem) and not self.failed and (self.operation.error or "").startswith(UNCLASSIFIED)
        )

    @property
    def failure_kind(self) -> str:
        """How the operation ended: one of `FAILURE_KINDS`, or an empty string for a success."""
        return _get_failure_kind(self.operation)

    @property
    def latency_ns(self) -> int:
        """The time from when the request was due until its end, less the excused time."""
        return self.end_ns - self.operation.due - self.excused_ns

    @property
    def is_timed(self) -> bool:
        """Whether the latency is meaningful. A connection that is refused at once is not a fast response."""
        if not self.problem or self.hung:
            return True
        waited = self.operation.f == REQUEST and self.end_ns - self.operation.start >= MIN_TIMED_WAIT_NS
        return self.failed and (waited or get_status_code(self.operation) is not None)

    @property
    def span(self) -> Window:
        """The window from the request's start to its end."""
        return Window(self.operation.start, self.end_ns)

    @property
    def user(self) -> int | str:
        """The session that sent the request, or its process if it has no session."""
        return _get_user(self.operation)

    @property
    def endpoint(self) -> str:
        """The request's printable name, or the function, such as `read`, of an operation on a store."""
        operation = self.operation
        return make_printable(operation.key or "") if operation.f == REQUEST else operation.f

    @property
    def route(self) -> str:
        """The endpoint with `{id}` in place of its ids."""
        return route_of(self.endpoint)


@dataclass(eq=False)
class RequestClassifier:
    """A run's operations, classified by the scenario's `failures` and timeouts."""

    operations: Sequence[Operation]
    spec: RecordedSpec
    endpoint: str = ""
    """If set, the requests to other endpoints are left out."""
    further_timeouts_ms: Mapping[str, float] = field(default_factory=dict)
    """Timeouts by endpoint, which add to the scenario's `endpointTimeouts` or replace them."""
    counts_unclassified: bool = False
    """Whether unclassified errors count as failures even if `failures` leaves them out."""
    ignores_keep_alive_races: bool = False
    """Whether requests are left out that the server never read, as it was closing their connection."""

    def __post_init__(self) -> None:
        self.timeouts = read_timeouts(self.spec)
        self.timeouts.endpoints_ms.update(self.further_timeouts_ms)
        self._default_timeout = _make_timeout(self.timeouts, None)
        self._own_timeout = lru_cache(MAX_CACHED_TIMEOUTS)(partial(_find_timeout, self.timeouts))
        self.timeout_ns = self._default_timeout.ns
        """`requestTimeout`. It is also the shortest stall, whatever timeouts the endpoints have."""
        failures = self.spec.failures or FAILURE_KINDS
        self._kinds = frozenset(failures).intersection(FAILURE_KINDS)
        codes = [failure.replace("x", ".") for failure in failures if failure not in FAILURE_KINDS]
        self._is_listed = re.compile("|".join(codes)).fullmatch

    def lost_ns(self, window: Window) -> int:  # noqa: ARG002
        """Returns the time of the window that does not count against the throughput."""
        return 0

    def has_any(self) -> bool:
        """Returns whether the run has any operation, counting only the chosen endpoint if there is one."""
        return any(not self.endpoint or _matches_endpoint(op, self.endpoint) for op in self.operations)

    def select(self, period: Period) -> Iterator[JudgedRequest]:
        """Yields the judged requests that began in the period or hung in it, ordered by start.

        A request that is still open and within its timeout is left out.
        """
        windows = iter(period.windows)
        window = next(windows)
        min_overlap_ns = 1 if period.is_fault else self.timeout_ns
        for operation in self._select_open_between(window.start_ns, period.windows[-1].end_ns):
            while operation.start >= window.end_ns:
                window = next(windows)
            end_ns, is_open = _get_end_in_period(operation, period)
            if operation.start < window.start_ns and end_ns - window.start_ns < min_overlap_ns:
                continue
            if not is_open or end_ns - operation.due > self._get_timeout(operation).ns:
                yield self._classify(operation, end_ns, is_open)

    def select_left_open(self, period: Period) -> Iterator[JudgedRequest]:
        """Yields the requests that were open when the period began, but ended too soon for `select`."""
        start_ns = period.windows[0].start_ns
        for operation in self._select_open_between(start_ns, start_ns):
            end_ns, is_open = _get_end_in_period(operation, period)
            if 0 < end_ns - start_ns < self.timeout_ns and not is_open:
                yield self._classify(operation, end_ns, is_open)

    def select_pending(self, period: Period) -> Iterator[JudgedRequest]:
        """Yields the requests that began in the period, and were still within their timeout at its cutoff.

        `select` leaves them out. Only timeouts above the default count, as the others leave out too few to
        matter.
        """
        if self.timeouts.longest_ms <= DEFAULT_TIMEOUT_MS:
            return
        for window in period.windows:
            for operation in self._select_between(window.start_ns, window.end_ns):
                end_ns, is_open = _get_end_in_period(operation, period)
                timeout = self._get_timeout(operation)
                is_raised = timeout.ns > DEFAULT_TIMEOUT_MS * NS_PER_MS
                if is_open and is_raised and end_ns - operation.due <= timeout.ns:
                    yield JudgedRequest(operation, end_ns, "", False, False, timeout)

    def find_unused_timeouts(self) -> list[str]:
        """Returns the entries of `endpointTimeouts` that no request of the whole run matched."""
        if not self.timeouts.endpoints_ms:
            return []
        used = {self._get_timeout(operation).entry for operation in self.operations}
        return [entry for entry in self.timeouts.endpoints_ms if entry not in used]

    def find_users_since(self, start_ns: int) -> set[int | str]:
        """Returns the users who began a request at this time or later."""
        return set(map(_get_user, self._select_between(start_ns, self.operations[-1].start + 1)))

    def classify_completion(self, completion: Event, latency_ns: int) -> EventType:
        """Returns the type that a completion event would have if the load counted as the scenario does."""
        kind: Outcome = "info" if completion.type == "invoke" else completion.type
        operation = Operation(
            0, 0, REQUEST, completion.key, None, completion.value, kind, 0, None, error=completion.error
        )
        request = self._classify(operation, latency_ns, is_open=False)
        if not request.problem:
            return "ok"
        return "info" if kind == "info" else "fail"

    def _get_timeout(self, operation: Operation) -> RequestTimeout:
        """Returns the timeout of the operation's endpoint, or the general timeout if it has none."""
        return self._own_timeout(operation.key or "") if self.timeouts.endpoints_ms else self._default_timeout

    def _select_between(self, start_ns: int, end_ns: int) -> Iterable[Operation]:
        """Returns the operations that began between the times, only for the chosen endpoint if one is set."""
        operations = select_started_between(self.operations, start_ns, end_ns)
        return (
            (op for op in operations if _matches_endpoint(op, self.endpoint)) if self.endpoint else operations
        )

    def _select_open_between(self, start_ns: int, end_ns: int) -> Iterator[Operation]:
        """Yields at least those operations that were open at some time from `start_ns` to `end_ns`."""
        for from_ns, completed_ns in _index_last_completions(self.operations).items():
            if from_ns + NS_PER_S > min(start_ns, end_ns):
                yield from self._select_between(from_ns, end_ns)
                return
            if completed_ns >= start_ns:
                yield from self._select_between(from_ns, from_ns + NS_PER_S)

    def _classify(self, operation: Operation, end_ns: int, is_open: bool) -> JudgedRequest:
        """Decides whether a request failed or hung, and names its problem.

        `is_open` means that it has no response.
        """
        kind, status = (
            ("timeout", None) if is_open else (_get_failure_kind(operation), get_status_code(operation))
        )
        timeout = self._get_timeout(operation)
        late = end_ns - operation.due > timeout.ns
        hung = late or kind == "timeout"
        if self.ignores_keep_alive_races and operation.error == KEEP_ALIVE_RACE and not hung:
            return JudgedRequest(operation, end_ns, "a keep-alive race", False, False, timeout)
        if counted := self._name_counted_error(kind, status):
            return JudgedRequest(operation, end_ns, counted, True, hung, timeout)
        if hung and "timeout" in self._kinds:
            problem = timeout.problem if late else _PROBLEM_BY_KIND["timeout"]
            return JudgedRequest(operation, end_ns, problem, True, hung, timeout)
        problem = "" if not kind or status is not None else _PROBLEM_BY_KIND[kind]
        request = JudgedRequest(operation, end_ns, problem, False, hung, timeout)
        if self.counts_unclassified and request.is_uncounted_error:
            return request._replace(problem="unclassified error", failed=True)
        return request

    def _name_counted_error(self, kind: str, status: int | None) -> str:
        """Returns the problem if `failures` counts this status or kind, apart from timeouts; otherwise ""."""
        # A file that fails an error status in its own words has not accepted it.
        is_unlisted_error = kind == "rejected" and kind not in self._kinds and (status or 0) >= 400
        is_error_status = "status" in self._kinds and (kind == "status" or is_unlisted_error)
        if status is not None and (is_error_status or self._is_listed(str(status))):
            return f"status {status}"
        return _PROBLEM_BY_KIND[kind] if kind in self._kinds and kind != "timeout" else ""


_PROBLEM_BY_KIND: Final = {
    "status": "error status",
    "timeout": "no answer",
    "connection": "connection error",
    "rejected": "rejected",
}


def read_timeouts(spec: RecordedSpec) -> Timeouts:
    """Returns the scenario's request timeout, or the default, and its timeouts by endpoint, in ms."""
    request_ms = Duration(spec.request_timeout).ms if spec.request_timeout else DEFAULT_TIMEOUT_MS
    return Timeouts(
        request_ms, {entry.endpoint: Duration(entry.timeout).ms for entry in spec.endpoint_timeouts}
    )


def _make_timeout(timeouts: Timeouts, entry: str | None) -> RequestTimeout:
    """Returns how long a request may take, with the message for a request that takes longer.

    `entry` is a key of `endpointTimeouts`, or None for the general timeout.
    """
    timeout_ms = timeouts.request_ms if entry is None else timeouts.endpoints_ms[entry]
    ns = round(timeout_ms * NS_PER_MS)
    return RequestTimeout(
        ns, f"no answer within {format_duration(ns)}", entry, timeout_ms > timeouts.request_ms
    )


def _find_timeout(timeouts: Timeouts, key: str) -> RequestTimeout:
    """Returns the timeout for the endpoint `key`: its own if an entry matches, else the general one."""
    return _make_timeout(timeouts, timeouts.find_entry(key))


@once_per_run
def _index_last_completions(operations: Sequence[Operation]) -> dict[int, float]:
    """Maps the start of each second to the time by which all operations that began in it had completed.

    With this index, a period finds the requests that were open at its start without reading the whole run.
    """
    last_completions: dict[int, float] = {}
    for second, group in groupby(operations, lambda op: op.start // NS_PER_S):
        completions = (inf if (completed := op.completed) is None else completed for op in group)
        last_completions[second * NS_PER_S] = max(completions)
    return last_completions


def _get_user(operation: Operation) -> int | str:
    """Identifies the operation's user by its session, or by its process if it has no session."""
    return operation.process if operation.session is None else operation.session


def _matches_endpoint(operation: Operation, endpoint: str) -> bool:
    """Returns whether the request went to this endpoint.

    A key is Locust's type and name, such as `GET /cart`. The name alone matches all types.
    """
    key = operation.key or ""
    return endpoint in (key, key.partition(" ")[2])


def _get_end_in_period(operation: Operation, period: Period) -> tuple[int, bool]:
    """Returns when the operation ended as far as the period is concerned, and whether it was still open."""
    completed = operation.completed
    if completed is None or completed > period.cutoff_ns:
        return period.cutoff_ns, True
    return completed, operation.error == USER_STOPPED


def _get_failure_kind(operation: Operation) -> str:
    """Returns one of `FAILURE_KINDS`, or an empty string for a success."""
    if was_served(operation):
        return ""
    kind = (operation.error or "").partition(":")[0]
    if kind in FAILURE_KINDS:
        return kind
    # A store's errors have no such prefix.
    return "timeout" if operation.outcome == "info" else "rejected"


def get_status_code(operation: Operation) -> int | None:
    """Returns the response's status code, or None. Locust reports 0 if there was no response."""
    result = operation.result
    return result if operation.f == REQUEST and isinstance(result, int) and result else None


def make_printable(text: str) -> str:
    """Returns the text with spaces for control characters, cut off with an ellipsis after MAX_TEXT."""
    line = make_one_line(text[:MAX_TEXT])
    return f"{line}…" if len(text) > MAX_TEXT else line


def make_one_line(text: str) -> str:
    """Replaces control characters by spaces."""
    return text if text.isprintable() else "".join(letter if letter.isprintable() else " " for letter in text)
