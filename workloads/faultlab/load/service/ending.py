"""Collects what a Locust file reports when its load ends: in `on_stop`, in listeners, by its exit code.

Requests of that time are in no period of the run, so they are kept apart from the history. The process stays
up to serve the history, so Locust would call the `quitting` listeners too late, and they are called here.
So are those of `test_stop`: a load may stop by itself under a fault, and an audit has to wait for the heal.
"""

import time
from collections.abc import Callable
from functools import wraps
from typing import Any, Final

import gevent
from locust import TaskSet, User
from locust.env import Environment
from locust.event import EventHook
from locust.runners import MasterRunner, WorkerRunner

from faultlab.contract.audits import GRACE_S
from faultlab.contract.users import ENDING_LIMIT_S
from faultlab.load.service.assertions import has_any_assertion
from faultlab.load.service.audits import Auditor
from faultlab.load.service.exceptions import CONTROL_FLOW_EXCEPTIONS
from faultlab.load.service.outcomes import classify_failure
from faultlab.load.service.user_log import UserLog

ON_STOP_LIMIT_S: Final = 10
"""Users that are left after this time are killed: Locust would wait for `on_stop` without end."""
POLL_S: Final = 0.05

Method = Callable[..., Any]


class LoadEnding:
    """Runs the end of one process's load: it waits for the users to stop, and calls the file's listeners.

    It does nothing unless it is attached.
    """

    def __init__(self, log: UserLog, timeout_s: float) -> None:
        """`timeout_s` is the time for audits."""
        self.is_over = True
        """Whether the log has all that the file will report."""
        self._log = log
        self._timeout_s = timeout_s
        self._auditor = Auditor(log)
        self._has_assertions = False
        self._is_stop_due = False
        """Whether Locust has fired `test_stop`, and its listeners have yet to be called."""
        self._is_quitting = False
        self.all_have_drained = False
        """Whether the master has said that no worker has an open request."""
        self._environment: Any = None
        self._is_running = False
        self._open_stops = 0
        self._reporting: list[Any] = []
        """The greenlets that are in `on_stop` or in a listener of the end."""
        self._conclusion: Any = None

    def attach(self, environment: Environment, is_ending: Callable[[], bool]) -> None:
        """Wraps Locust's stopping and its users' `run`, to catch what the file reports and to postpone
        `test_stop` at the end. `is_ending` distinguishes the end of the load from a stop on Locust's page,
        after which it may go on.
        """
        self._environment = environment
        self.is_over = False
        events = environment.events
        runner = environment.runner
        events.test_start.add_listener(self._on_test_start)
        runner.stop = self._wrap_runner_stop(runner.stop)
        for hook in (events.test_stopping, events.test_stop):
            hook.fire = self._wrap_as_reporting(hook.fire)
        events.test_stop.fire = self._wrap_test_stop(events.test_stop.fire, is_ending)
        events.quitting.add_listener(self._on_quitting)
        for kind in (User, TaskSet):
            kind.run = self._wrap_user_run(kind.run)
        self._has_assertions = has_any_assertion(self._log.source)
        self._log.may_audit = self._may_audit
        if isinstance(runner, WorkerRunner):
            self._auditor.process = runner.worker_index
        elif isinstance(runner, MasterRunner):
            self._auditor.process = "master"

    def record_exception(self, error: BaseException) -> bool:
        """Logs an exception if the end of the load led to it, and returns whether it did."""
        if not self._is_reporting():
            return False
        if not self._auditor.record_exception(error):
            self._log.record_exception_at_end(error)
        return True

    def conclude(self, others_are_over: Callable[[], bool] = lambda: True) -> None:
        """Waits for Locust to stop, then calls the file's listeners.

        It takes a bounded time, and may be repeated.
        """
        if self.is_over:
            return
        if self._conclusion is None:
            self._conclusion = gevent.spawn(self._conclude, others_are_over)
        self._conclusion.join()

    def _conclude(self, others_are_over: Callable[[], bool]) -> None:
        """Waits for the load to stop, calls the listeners within a time limit, records the exit code, and
        sets `is_over`. The listeners are not called if the users do not stop in time.
        """
        try:
            if not self._await_stop():
                self._log.cut_off_after_s = ENDING_LIMIT_S
                return
            self._await_other_processes(others_are_over)
            limit_s = self._timeout_s + GRACE_S
            listeners = gevent.spawn(self._wrap_as_reporting(self._call_listeners))
            listeners.join(limit_s)
            if not listeners.ready():
                self._log.cut_off_after_s = limit_s
                self._auditor.abandon_listener()
        finally:
            self._log.record_exit_code(self._environment.process_exit_code)
            self.is_over = True

    def _await_stop(self) -> bool:
        """Waits for Locust to stop this process's users, and returns whether it did within `ENDING_LIMIT_S`.

        Kills the users that are left after `ON_STOP_LIMIT_S`.
        """
        began = time.monotonic()
        while self._is_running or self._open_stops:
            waited_s = time.monotonic() - began
            if waited_s > ENDING_LIMIT_S:
                return False
            if waited_s > ON_STOP_LIMIT_S:
                self._environment.runner.user_greenlets.kill(block=False)
            gevent.sleep(POLL_S)
        return True

    def _await_other_processes(self, others_are_over: Callable[[], bool]) -> None:
        """Waits until this process may audit, or a time limit is over.

        A worker must not see the requests of another's users, and the master is last.
        """
        is_worker = isinstance(self._environment.runner, WorkerRunner)
        limit_s = ENDING_LIMIT_S if is_worker else ENDING_LIMIT_S + self._timeout_s + GRACE_S
        give_up_at = time.monotonic() + limit_s
        while time.monotonic() < give_up_at:
            if is_worker and (self.all_have_drained or not self._may_audit()):
                return
            if not is_worker and others_are_over():
                return
            gevent.sleep(POLL_S)

    def _call_listeners(self) -> None:
        """Calls the file's listeners of a postponed `test_stop`, of `quitting` and of `quit`, in Locust's
        order. Removes those that Locust would call again at its exit.
        """
        environment = self._environment
        deadline = time.monotonic() + self._timeout_s
        events = environment.events
        arguments = {"environment": environment}
        is_stop_due = self._is_stop_due
        self._is_stop_due = False
        if is_stop_due:
            for listener in list(events.test_stop._handlers):
                self._call(listener, arguments, deadline)
        for listener in reversed(_list_file_listeners(events.quitting)):
            events.quitting.remove_listener(listener)
            self._call(listener, arguments, deadline)
        for listener in _list_file_listeners(events.quit):
            events.quit.remove_listener(listener)
            self._call(listener, {"exit_code": environment.process_exit_code or 0}, deadline)

    def _call(self, listener: Method, arguments: dict[str, Any], deadline: float) -> None:
        """Runs one listener through the auditor, unless the load's end is already over."""
        if not self.is_over:  # An earlier listener may return after it was cut off.
            self._auditor.run(listener, arguments, deadline)

    def _may_audit(self) -> bool:
        """Returns whether the Locust file has both an assertion and a listener of the load's end."""
        events = self._environment.events
        return self._has_assertions and any(
            map(_list_file_listeners, (events.test_stop, events.quitting, events.quit))
        )

    def _wrap_test_stop(self, fire_test_stop: Method, is_ending: Callable[[], bool]) -> Method:
        """Wraps the firing of `test_stop`, so that it is postponed while the load is ending."""

        def fire(**arguments: Any) -> None:
            if is_ending() and not (self.is_over or self._is_quitting):
                self._is_stop_due = True
            else:
                fire_test_stop(**arguments)

        return fire

    def _on_quitting(self, environment: Environment, **_: Any) -> None:
        """Fires a postponed `test_stop`, because Locust is ending the process before the lab has finished the
        load.
        """
        self._is_quitting = True
        if self._is_stop_due:
            self._is_stop_due = False
            environment.events.test_stop.fire(environment=environment)

    def _on_test_start(self, **_: Any) -> None:
        """Notes that Locust's test is running."""
        self._is_running = True

    def _on_request(
        self, request_type: Any = "", name: Any = "", exception: Any = None, response: Any = None, **_: Any
    ) -> None:
        """Logs a failed request that `on_stop` or a listener of the load's end has made."""
        if exception and not isinstance(exception, CONTROL_FLOW_EXCEPTIONS) and self._is_reporting():
            status = getattr(response, "status_code", None)
            self._log.record_failure_at_end(
                f"{request_type} {name}", classify_failure(exception, status or None)[1]
            )

    def _is_reporting(self) -> bool:
        """Returns whether this greenlet, or one that spawned it, is in `on_stop` or in a listener of the end.

        A task that a user still completes is ordinary load, and may fail as often as the bounds allow.
        """
        greenlet = gevent.getcurrent()
        while self._reporting and greenlet is not None:
            if greenlet in self._reporting:
                return True
            if greenlet in self._environment.runner.user_greenlets:
                return False
            spawner = getattr(greenlet, "spawning_greenlet", None)
            greenlet = spawner() if spawner else None
        return False

    def _wrap_as_reporting(self, function: Method) -> Method:
        """Wraps a function, so that its greenlet counts as reporting and its exceptions are logged."""

        def call(*arguments: Any, **options: Any) -> Any:
            greenlet = gevent.getcurrent()
            self._reporting.append(greenlet)
            try:
                return function(*arguments, **options)
            except CONTROL_FLOW_EXCEPTIONS:
                raise
            except Exception as error:
                self.record_exception(error)
                raise
            finally:
                self._reporting.remove(greenlet)

        return call

    def _wrap_runner_stop(self, stop_users: Method) -> Method:
        """Wraps the runner's `stop` to note that users are stopping, and to watch their last requests."""

        @wraps(stop_users)
        def stop(*arguments: Any, **options: Any) -> Any:
            request = self._environment.events.request
            if self._on_request not in request._handlers:  # Only now, so that it costs the load nothing.
                request._handlers.insert(0, self._on_request)
            self._open_stops += 1
            try:
                return stop_users(*arguments, **options)
            finally:
                self._open_stops -= 1
                self._is_running = False

        return stop

    def _wrap_user_run(self, run_tasks: Method) -> Method:
        """Wraps a user's `run`, so that its `on_stop` counts as reporting while the runner stops."""

        @wraps(run_tasks)
        def run(owner: Any) -> Any:
            own_on_stop = owner.on_stop

            def on_stop() -> Any:
                # While the load goes on, the requests of `on_stop` are in the history like any others.
                return self._wrap_as_reporting(own_on_stop)() if self._open_stops else own_on_stop()

            owner.on_stop = on_stop
            try:
                return run_tasks(owner)
            finally:
                vars(owner).pop("on_stop", None)  # It refers to its owner, who could not be freed.

        return run


def _list_file_listeners(hook: EventHook) -> list[Method]:
    """Returns a hook's listeners without Locust's and the lab's own, which end the process."""
    return [
        listener
        for listener in hook._handlers
        if not f"{getattr(listener, '__module__', '')}.".startswith(("locust.", "faultlab."))
    ]
