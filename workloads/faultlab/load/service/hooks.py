"""Wraps the methods of Locust for which it has no event: the start of a user, a task and a request."""

import time
from collections.abc import Callable
from functools import wraps
from typing import Any, Final

from gevent import GreenletExit, getcurrent
from locust import TaskSet, User, clients
from locust.contrib import fasthttp
from locust.env import Environment

from faultlab.load.service.exceptions import CONTROL_FLOW_EXCEPTIONS
from faultlab.load.service.worker import ServiceWorker

_PENDING: Final = "_faultlab_request"

Method = Callable[..., Any]


def install(worker: ServiceWorker, environment: Environment) -> None:
    """Patches Locust, so that from now on the worker learns of all users and requests of this process."""
    for session in (clients.HttpSession, fasthttp.FastHttpSession):
        session.request = _wrap_request(worker, session.request)
    for response in (clients.ResponseContextManager, fasthttp.ResponseContextManager):
        response.__exit__ = _wrap_response_exit(worker, response.__exit__)
    User.start = _wrap_user_start(worker, User.start)
    User.stop = _wrap_user_stop(worker, User.stop)
    TaskSet.execute_next_task = _wrap_execute_task(worker, TaskSet.execute_next_task)
    # Before the locustfile's own listeners, which may raise StopUser.
    environment.events.request._handlers.insert(0, worker.on_request)


def _wrap_request(worker: ServiceWorker, send: Method) -> Method:
    """Wraps a session's `request`, so that the worker sees each request begin, and records a request that
    raises or is killed before Locust reports it.
    """
    reporting = worker.reporting

    @wraps(send)
    def request(session: Any, method: Any, url: Any, name: Any = None, *more: Any, **options: Any) -> Any:
        greenlet = getcurrent()
        outer = reporting.get(greenlet)  # An auth hook may send a request within another one.
        begun = reporting[greenlet] = worker.begin_request(
            greenlet, method, name or getattr(session, "request_name", None) or url
        )
        try:
            response = send(session, method, url, name, *more, **options)
            if greenlet in reporting:
                # With `catch_response` the event comes at the end of the `with` block.
                begun.answered_ns = time.monotonic_ns()
                begun.answer = response
                # FastHttpUser keeps an error in the body apart from one before the headers.
                in_body = getattr(response, "request_meta", {}).get("exception")
                begun.client_error = in_body or getattr(response, "error", None)
                setattr(response, _PENDING, begun)
            return response
        except GreenletExit:
            worker.record_abandoned(begun)
            raise
        except BaseException as error:
            worker.record_unreported(begun, error)
            raise
        finally:
            if outer is None:
                reporting.pop(greenlet, None)
            else:
                reporting[greenlet] = outer

    return request


def _wrap_response_exit(worker: ServiceWorker, leave: Method) -> Method:
    """Wraps the end of a `catch_response` block, to record its request even if Locust fires no event."""

    @wraps(leave)
    def __exit__(response: Any, kind: Any, error: BaseException | None, traceback: Any) -> Any:
        request = response.__dict__.pop(_PENDING, None)
        if request is None:
            return leave(response, kind, error, traceback)
        greenlet = getcurrent()
        worker.reporting[greenlet] = request
        try:
            return leave(response, kind, error, traceback)
        finally:
            # Locust fires no event if the block raised, as `response.json()` does on an error page.
            if worker.reporting.pop(greenlet, None) is not None:
                worker.record_unreported(
                    request, None if isinstance(error, CONTROL_FLOW_EXCEPTIONS) else error
                )

    return __exit__


def _wrap_user_start(worker: ServiceWorker, spawn: Method) -> Method:
    """Wraps a user's `start`, to tell the worker the new user's greenlet and class."""

    @wraps(spawn)
    def start(user: Any, group: Any) -> Any:
        greenlet = spawn(user, group)
        # A class with a `run` of its own may never begin a task.
        worker.on_user_started(greenlet, type(user).__name__, runs_tasks=type(user).run is User.run)
        return greenlet

    return start


def _wrap_user_stop(worker: ServiceWorker, end: Method) -> Method:
    """Wraps a user's `stop`, to mark the user as dismissed unless it stops itself."""

    @wraps(end)
    def stop(user: Any, *more: Any, **options: Any) -> Any:
        if getcurrent() is not user.greenlet:  # A task may call `self.stop()`.
            worker.get_user(user.greenlet).dismissed = True
        return end(user, *more, **options)

    return stop


def _wrap_execute_task(worker: ServiceWorker, run: Method) -> Method:
    """Wraps `execute_next_task`, to note each user's current task and which tasks have ever completed."""
    completed = worker.log.completed_tasks

    @wraps(run)
    def execute_next_task(tasks: Any) -> None:
        user = worker.get_user(getcurrent())
        task = tasks._task_queue[0]
        name = getattr(task, "__qualname__", None) or type(task).__name__
        user.begin_task(name)
        if not isinstance(task, type):  # A TaskSet may have an `on_start` of its own.
            worker.advance_setup(started=getcurrent())
        try:
            run(tasks)
        except CONTROL_FLOW_EXCEPTIONS as signal:
            if isinstance(signal, GreenletExit):
                worker.record_abandoned_wait(user)
            completed.add(name)
            raise
        completed.add(name)

    return execute_next_task
