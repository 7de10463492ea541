"""One process of a load on a service: follows its users' requests from their start to their end."""

import sys
import time
from typing import Any, Final

import gevent
import msgspec
from gevent import getcurrent

from faultlab.contract.load import LoadConfig, LoadPace
from faultlab.contract.users import TASK, USER_STOPPED, ExceptionTally, PrecedingOutcome
from faultlab.history.events import EventType
from faultlab.load.recorder import history_path, late_path
from faultlab.load.service.ending import LoadEnding
from faultlab.load.service.error_kinds import find_status
from faultlab.load.service.errors import explain
from faultlab.load.service.exceptions import CONTROL_FLOW_EXCEPTIONS
from faultlab.load.service.fingerprints import compute_fingerprint
from faultlab.load.service.long_requests import LongRequests
from faultlab.load.service.old_connections import REPORT_LAG_NS, OldConnections
from faultlab.load.service.outcomes import classify_failure, describe_rejection, is_unanswered
from faultlab.load.service.recorder import EndedRequest, Lane, RequestRecorder
from faultlab.load.service.response_times import ResponseTimes, mark_resumed
from faultlab.load.service.responses import Body, ResponseSampler, get_buffered_body
from faultlab.load.service.settings import STOP_TIMEOUT_S
from faultlab.load.service.user_log import UserLog
from faultlab.load.worker import SETTLED_AFTER_NS, BaseWorker

MEMBER_HEADER: Final = "x-served-by"
WATCH_INTERVAL_S: Final = 0.25
HUNG_NS: Final = 1_000_000_000
"""A request that is cut off sooner by the stop of its user did not hang, and is left out."""
DRAIN_NS: Final = int((STOP_TIMEOUT_S - WATCH_INTERVAL_S) * 1e9)
"""How long the end of the load waits for answers: until just before Locust kills the users."""
NO_REQUEST_NS: Final = 3_000_000_000
"""How long the locustfile may raise exceptions before its first request."""
FIRST_REQUEST_TIMEOUT_NS: Final = 30_000_000_000
"""How long a run waits for the first request to end, unless a timeout is longer. Its warm-up counts from
there."""
MAX_USER_START_NS: Final = 30_000_000_000
"""How long after the first request or task the setup waits for users who are still in `on_start`."""
_RAISE_TIMEOUT_ADVICE: Final = "; if it is meant to take longer, raise requestTimeout"
_SOCKET_MODULES: Final = ("gevent/_socketcommon.py", "gevent/_socket3.py", "gevent/ssl.py")
_OK: Final[tuple[EventType, None]] = ("ok", None)
_SPAWN_TREE_KEY: Final = "faultlab"
_now: Final = time.monotonic_ns


class UserState(msgspec.Struct):
    """What a user shares with the greenlets that it spawns."""

    user_class: str = ""
    started_ns: int = 0
    lanes: list[Lane] = []
    intended_ns: int | None = None
    """When its next request is due, at a constant rate."""
    waiting: tuple[int, str] | None = None
    """Since when, and in which function, it has waited for a socket outside any known request."""
    dismissed: bool = False
    """Whether Locust has asked it to stop."""
    task: str = ""
    """The qualified name of its current task."""
    task_ns: int = 0
    """When that task began."""
    active_ns: int = 0
    """When that task began, or its latest request ended."""
    after: PrecedingOutcome = "nothing"
    """The outcome of that task's latest request."""
    latest: EndedRequest | None = None
    """The current task's latest request, as the recorder got it."""
    body: Body | None = None
    """The body of its response, which the task may still reject by raising an exception."""
    error: tuple[BaseException, ExceptionTally] | None = None
    """The current task's latest exception, with its entry in the log."""

    def begin_task(self, name: str) -> None:
        """Notes that the user begins a task now, and forgets the previous task's request and error."""
        self.task, self.active_ns, self.after, self.latest, self.error = name, _now(), "nothing", None, None
        self.task_ns = self.active_ns


class OpenRequest(msgspec.Struct, eq=False):
    """A request whose start was seen, and which is not recorded yet."""

    method: Any
    name: Any
    """The request's name, as far as it is known at the start."""
    user: UserState
    begin_ns: int
    answered_ns: int = 0
    """When the response came, if the locustfile is still judging it because of `catch_response`."""
    answer: Any = None
    """Locust's ResponseContextManager, if the request has `catch_response`."""
    client_error: BaseException | None = None
    """The error that the client found before the locustfile judged a response with `catch_response`."""
    fingerprint: str | None = None


class ServiceWorker(BaseWorker):
    """Records what Locust's `request` event reports, and the requests for which that never comes."""

    recorder: RequestRecorder

    def __init__(
        self, config: LoadConfig, log: UserLog, ending: LoadEnding, *, number: int, start_ns: int
    ) -> None:
        paths = history_path(config.data_dir, number), late_path(config.data_dir, number)
        timeouts = config.timeouts
        self._long_requests = LongRequests(timeouts)
        self._silent_ns = max(FIRST_REQUEST_TIMEOUT_NS, round(timeouts.longest_ms * 1e6))
        recorder = RequestRecorder(
            paths if config.record else None,
            service=config.members[0].name,
            worker=number,
            start_ns=start_ns,
            clock=_now,
            long_requests=self._long_requests,
        )
        super().__init__(config, recorder, workers=config.processes, sleep=gevent.sleep, clock=_now)
        self.log = log
        self._ending = ending
        self._start_ns = start_ns
        self._ends_ns: int | None = None
        """When the load began to end. Later requests are left out: they would not get their time."""
        self._first_user_ns: int | None = None
        self._first_work_ns: int | None = None
        self._starting: set[Any] = set()
        """The greenlets of the first users, until each has begun a task."""
        recorder.setup_ended_ns = sys.maxsize
        self._users: dict[Any, UserState] = {}
        self._no_user = UserState(started_ns=start_ns)
        """The state for requests from outside any user, such as those of event hooks."""
        self._open: set[OpenRequest] = set()
        self._first_error: tuple[int, str] | None = None
        self._has_requested = False
        self._keeps_bodies = config.held_back and config.response_bodies
        self._sampler = ResponseSampler()
        self._response_times = ResponseTimes()
        self.reporting: dict[Any, OpenRequest] = {}
        """The request that the next event of a greenlet is about."""
        self._connections = OldConnections(config.members[0].host, config.members[0].client_port)
        if config.held_back:  # Only a scenario's load is judged.
            self._connections.install()
            log.old_connections = lambda: self._connections.spans(self.load_start_ns or start_ns)
        gevent.spawn(self._watch)

    def on_user_started(self, greenlet: Any, user_class: str, *, runs_tasks: bool) -> None:
        """Logs a user's start and follows its greenlet, which must not have run yet.

        The first user moves the load from `starting` to `running`. The setup waits for a user that
        `runs_tasks`, unless others are at work already: a ramp would keep it from ending.
        """
        user = self._users[greenlet] = UserState(user_class, _now(), active_ns=_now())
        if runs_tasks and self._first_work_ns is None:
            self._starting.add(greenlet)
        self.log.record_start(user_class)
        greenlet.spawn_tree_locals = {_SPAWN_TREE_KEY: user}
        greenlet.rawlink(self._on_user_ended)
        self._changed_ns = _now()
        self._first_user_ns = self._first_user_ns or self._changed_ns
        if self.phase == "starting":
            self.phase = "running"

    def advance_setup(self, started: Any = None) -> None:
        """Notes that users are at work, and ends the setup once all have started or their time is up.

        `started` is the greenlet of a user that is past its `on_start`. Does nothing before the first user.
        """
        if self.setup_ended_ns is not None or self._first_user_ns is None:
            return
        now_ns = _now()
        self._first_work_ns = self._first_work_ns or now_ns
        self._starting.discard(started)
        if not self._starting or now_ns - self._first_work_ns > MAX_USER_START_NS:
            self.setup_ended_ns = self.recorder.setup_ended_ns = now_ns

    def on_user_exception(self, error: BaseException) -> None:
        """Counts an exception that the locustfile raised in this greenlet, unless the load is ending."""
        if self._ends_ns is None:
            self._count_exception(self.get_user(getcurrent()), error)

    def wait_for_schedule(self) -> bool:
        """Waits until the current user's next request is due; False where there is no schedule."""
        due_ns = self.get_user(getcurrent()).intended_ns = self._wait_for_arrival()
        return due_ns is not None

    def begin_request(self, greenlet: Any, method: Any, name: Any) -> OpenRequest:
        """Registers an open request that starts now, and returns it."""
        self.advance_setup()
        request = OpenRequest(method, name, self._users.get(greenlet) or self.get_user(greenlet), _now())
        self._open.add(request)
        return request

    def on_request(
        self,
        request_type: Any = "",
        name: Any = "",
        response_time: Any = None,
        exception: Any = None,
        response: Any = None,
        context: Any = None,
        **_: Any,
    ) -> None:
        """Records a request, as the listener of Locust's `request` event.

        A custom client's request is dated back by its `response_time` if that fits the clock, and otherwise
        by the measured time. A request that was already recorded is ignored.
        """
        greenlet = getcurrent()
        request = self.reporting.pop(greenlet, None)
        end_ns = _now()
        resumed_ns = mark_resumed(greenlet, end_ns)
        if request is None:
            self.advance_setup()
            user = self.get_user(greenlet)
            begin_ns = end_ns - self._response_times.choose_ns(
                str(request_type),
                int((response_time or 0) * 1e6),
                max(end_ns - max(user.started_ns, user.task_ns, resumed_ns), 1),
                limit_ns=end_ns - user.started_ns,
                is_in_task=greenlet in self._users,
            )
            request = OpenRequest("", "", user, begin_ns)
            earliest_ns = begin_ns - REPORT_LAG_NS
        elif request in self._open:
            self._open.remove(request)
            earliest_ns = request.begin_ns
            end_ns = request.answered_ns or end_ns
        else:
            return
        status = getattr(response, "status_code", None)
        if type(status) is not int or not status:
            status = None
        if request.client_error is not None and is_unanswered(request.client_error):
            # Whether the file calls it a failure or a success, there was no answer to judge.
            exception = request.client_error
        member = context.get("member") if context and isinstance(context, dict) else None
        if member is None and status is not None and (headers := getattr(response, "headers", None)):
            member = headers.get(MEMBER_HEADER)
        outcome, error = classify_failure(exception, status) if exception else _OK
        if outcome == "info":
            status = None  # Only its headers came.
        elif exception and status is None:
            status = find_status(exception)
        request.method = request_type
        request.name = name
        if status and self._config.held_back:  # Only a scenario's load is judged.
            request.fingerprint = compute_fingerprint(response)
        self._has_requested = True
        self._connections.record_request(greenlet, earliest_ns, end_ns, succeeded=outcome == "ok")
        body = get_buffered_body(response, status) if status and self._keeps_bodies else None
        self._record(request, end_ns, outcome, status, member, error, body)

    def record_unreported(self, request: OpenRequest, error: BaseException | None) -> None:
        """Records a request of which Locust fires no event, unless it is no longer open.

        `error` is what its `with` block raised; an error status of the response takes precedence.
        """
        if request not in self._open:
            return
        meta = getattr(request.answer, "request_meta", {"request_type": request.method, "name": request.name})
        response = meta.get("response")
        try:
            if response is not None:
                response.raise_for_status()
        except (Exception, gevent.Timeout) as status_error:
            error = status_error
        self.reporting[getcurrent()] = request
        self.on_request(**{**meta, "exception": error})

    def record_abandoned(self, request: OpenRequest) -> None:
        """Records a request that is given up: by its response if one has arrived, and otherwise as hung.

        Does nothing if the request is no longer open.
        """
        if request.answer is not None:
            self.record_unreported(request, None)
        elif request in self._open:
            self._open.remove(request)
            self._record_hung(request)

    def record_abandoned_wait(self, user: UserState) -> None:
        """Records a user's wait for a socket as a hung request, since a custom client reports nothing about
        one.
        """
        if user.waiting is not None:
            since_ns, function = user.waiting
            user.waiting = None
            self._record_hung(OpenRequest(TASK, function, user, since_ns))

    def pace(self) -> LoadPace | None:
        """Returns the throughput and latency, even while users come and go, since abort and stop conditions
        need them.
        """
        return self.recorder.pace((self._first_user_ns or self._start_ns) + SETTLED_AFTER_NS)

    def longest_wait_ms(self) -> float:
        """Returns the longest current wait for a response, except for long requests still in time."""
        if not self._long_requests.exist:
            return self.oldest_request_ms()
        now_ns = _now()
        waits_ms = [0.0]
        for request in self._open:
            waited_ms = 0.0 if request.answered_ns else (now_ns - request.begin_ns) / 1e6
            if not self._long_requests.is_in_time(request.method, request.name, waited_ms):
                waits_ms.append(waited_ms)
        for user in self._users.values():
            waited_ms = 0.0 if user.waiting is None else (now_ns - user.waiting[0]) / 1e6
            if not self._long_requests.may_be_in_time(waited_ms):
                waits_ms.append(waited_ms)
        return max(waits_ms)

    def oldest_request_ms(self) -> float:
        """Returns the age of the oldest unanswered request or wait for a socket, or 0 if there is none."""
        starts = [request.begin_ns for request in self._open if not request.answered_ns]
        starts += [user.waiting[0] for user in self._users.values() if user.waiting is not None]
        return (_now() - min(starts)) / 1e6 if starts else 0.0

    def find_pending_ns(self) -> int:
        """Returns the history's time at which the oldest unrecorded request began, or else the present."""
        starts = [request.begin_ns for request in self._open]
        # A custom client's wait is seen only some time after its request began.
        starts += [user.active_ns for user in self._users.values() if user.waiting is not None]
        return min(starts, default=_now()) - self._start_ns

    def drain(self) -> None:
        """Begins the load's end and waits up to `DRAIN_NS` for the users and requests, while Locust stops the
        users. Then records those still open as abandoned, and flushes the history. A repeated call returns at
        once.
        """
        if self._ends_ns is not None:
            return
        self._find_waits()  # A wait that is first seen later would count as begun after the end.
        self._ends_ns = _now()
        if self.phase != "failed":
            self.phase = "finishing"
        give_up_ns = self._ends_ns + DRAIN_NS
        while (self._users or self._open) and _now() < give_up_ns:
            gevent.sleep(0.01)
        for request in list(self._open):
            self.record_abandoned(request)
        for user in self._users.values():
            self.record_abandoned_wait(user)
        self.recorder.flush()
        self.responses = self._sampler.build_samples()
        self.drained = True

    def finish(self) -> None:
        """Drains, waits for what the locustfile reports at its end, and closes the history. Repeatable."""
        self.drain()
        while not self.drained:
            gevent.sleep(0.01)
        self._ending.conclude()
        self.recorder.close()
        if self.phase != "failed":
            self.phase = "finished"

    def get_user(self, greenlet: Any) -> UserState:
        """Returns the user that runs in this greenlet, or that has spawned it; a shared stand-in if there is
        none.
        """
        shared = getattr(greenlet, "spawn_tree_locals", None)
        user: UserState = shared.get(_SPAWN_TREE_KEY, self._no_user) if shared else self._no_user
        return user

    def _on_user_ended(self, greenlet: Any) -> None:
        """Forgets a user whose greenlet has ended. Before the load's end, logs why the user ended."""
        user = self._users.pop(greenlet)
        error = greenlet.exception
        self._changed_ns = _now()
        self._starting.discard(greenlet)
        if not self._users:
            self.advance_setup()
        if self._ends_ns is not None:
            return
        if user.dismissed:
            self.log.record_dismissal(user.user_class)
        elif error is None or isinstance(error, CONTROL_FLOW_EXCEPTIONS):
            self.log.record_end(user.user_class, None)
        else:
            self.log.record_end(user.user_class, self._count_exception(user, error))

    def _count_exception(self, user: UserState, error: BaseException) -> ExceptionTally:
        """Logs the exception once, and returns its entry in the log.

        Unless it follows a failed request, it also fails the user's latest request or is recorded as a
        request of its own.
        """
        if user.error is not None and user.error[0] is error:
            return user.error[1]
        entry = self.log.record_exception(error, user.task, user.after)
        explained = explain(error, self.log.source)
        user.error = error, entry
        self._first_error = self._first_error or (_now(), explained)
        if user.after == "failure":
            return entry  # That request is counted, and the exception is its consequence.
        now_ns = _now()
        name = user.task.rpartition(".")[2] or "(none)"
        if is_unanswered(error):
            # A client without Locust's event has timed out, or has lost its connection.
            outcome, text = classify_failure(error, None)
            request = OpenRequest(TASK, name, user, min(user.active_ns or now_ns, now_ns - 1))
            self._record(request, now_ns, outcome, error=text)
        else:
            text = describe_rejection(error, explained)
            if user.latest is None or not self.recorder.reject(user.latest, text):
                self._record(OpenRequest(TASK, name, user, now_ns - 1), now_ns, "fail", error=text)
            else:
                self._sample_response(user, text)
        user.after = "failure"
        return entry

    def _record(
        self,
        request: OpenRequest,
        end_ns: int,
        outcome: EventType,
        status: int | None = None,
        member: Any = None,
        error: str | None = None,
        body: Body | None = None,
    ) -> None:
        """Queues a request's outcome for the history, unless it began after the load's end or the worker has
        drained.
        """
        user = request.user
        user.waiting = None
        if self._ends_ns is None or (request.begin_ns <= self._ends_ns and not self.drained):
            user.latest = (
                user.lanes, request.method, request.name, request.begin_ns, end_ns, user.intended_ns,
                outcome, status, member, error, request.fingerprint,
            )  # fmt: skip
            user.active_ns = end_ns
            user.after = "success" if outcome == "ok" else "failure"
            self.recorder.ended.append(user.latest)
            user.body = body
            if error:
                self._sample_response(user, error)

    def _sample_response(self, user: UserState, error: str) -> None:
        """Keeps the response to the user's latest request as a sample of this error, if it has a body."""
        if user.latest is not None and user.body is not None:
            _, method, name, *_ = user.latest
            self._sampler.add(f"{method} {name}", error, user.body)

    def _record_hung(self, request: OpenRequest) -> None:
        """Records an unanswered request with the outcome `info`, if it has waited at least `HUNG_NS`."""
        now_ns = _now()
        if now_ns - request.begin_ns < HUNG_NS:
            return
        if self._ends_ns is None and request.user.dismissed:
            error = USER_STOPPED
        else:
            when = "its greenlet was killed" if self._ends_ns is None else "the load ended"
            error = f"timeout: no answer after {(now_ns - request.begin_ns) / 1e9:.1f} s, when {when}"
        self._record(request, now_ns, "info", error=error)

    def _watch(self) -> None:
        """Until the load finishes, regularly flushes the history and looks for waiting users, unreported
        requests and a load that never starts.
        """
        while self.phase != "finished":
            gevent.sleep(WATCH_INTERVAL_S)
            self.recorder.flush()
            self._find_waits()
            self._record_forgotten()
            if self._first_work_ns is not None:
                self.advance_setup()
            if not self._has_requested:
                self._check_start()

    def _check_start(self) -> None:
        """Fails a load of which no request has ended, if none is to be expected any more: some time after a
        user's exception, or after a long silence of a load that is held back.
        """
        now_ns = _now()
        silent_ns = now_ns - max(self._changed_ns or now_ns, self._first_work_ns or now_ns)
        if self._first_error is not None and not self._open:
            since_ns, error = self._first_error
            if now_ns - since_ns > NO_REQUEST_NS:
                self.give_up(f"no user has made a request: {error}")
        elif self._config.held_back and self._users and silent_ns > self._silent_ns:
            hung = next(
                (
                    f"{request.method} {request.name} has no answer{_RAISE_TIMEOUT_ADVICE}"
                    for request in self._open
                ),
                None,
            )
            reason = hung or "a custom client has to fire Locust's request event"
            self.give_up(f"no request has ended within {self._silent_ns / 1e9:.0f} s: {reason}")

    def _record_forgotten(self) -> None:
        """Records the requests with `catch_response` and no `with` block, which Locust never reports."""
        long_ago_ns = _now() - HUNG_NS
        for request in [candidate for candidate in self._open if 0 < candidate.answered_ns < long_ago_ns]:
            if not getattr(request.answer, "_entered", False):
                self.record_unreported(request, None)

    def _find_waits(self) -> None:
        """Notes which users are waiting for a socket outside any known request, as custom clients do."""
        now_ns = _now()
        for greenlet, user in self._users.items():
            frame = greenlet.gr_frame
            if greenlet in self.reporting or not (
                frame and frame.f_code.co_filename.endswith(_SOCKET_MODULES)
            ):
                user.waiting = None
            elif user.waiting is None:
                while frame.f_back and not self.log.source.contains(frame.f_code.co_filename):
                    frame = frame.f_back
                user.waiting = now_ns, frame.f_code.co_name
