"""Catches the exceptions of a Locust file wherever Locust or gevent would only log them."""

import logging
import sys
from collections.abc import Callable
from functools import wraps
from pathlib import Path
from typing import Any, Final

import gevent
import locust
from locust.env import Environment
from locust.exception import InterruptTaskSet, RescheduleTask, RescheduleTaskImmediately, StopTest, StopUser

from faultlab.load.service.errors import UserCode, explain, locate

CONTROL_FLOW_EXCEPTIONS: Final = (
    gevent.GreenletExit, StopUser, StopTest, InterruptTaskSet, RescheduleTask, RescheduleTaskImmediately,
)  # fmt: skip
"""The exceptions that a task raises to steer its user. They are not errors."""


def watch_exceptions(
    environment: Environment, source: UserCode, listener: Callable[[BaseException], object]
) -> None:
    """Installs hooks in Locust, logging and gevent that from now on call `listener` with each exception of
    the file. The call happens in the greenlet that raised the exception, and possibly more than once.
    """

    def report(error: BaseException | None) -> None:
        if error is not None and not isinstance(error, CONTROL_FLOW_EXCEPTIONS):
            listener(error)

    def on_log_record(record: logging.LogRecord) -> bool:
        # Locust has no event for what a listener or a TaskSet's `on_stop` raises. It logs that from within
        # its `except` block.
        if record.levelno >= logging.ERROR and Path(record.pathname).is_relative_to(locust.__path__[0]):
            report(sys.exception())
        return True

    hub = gevent.get_hub()
    print_exception = hub.print_exception

    def on_greenlet_error(context: Any, kind: Any, error: BaseException | None, traceback: Any) -> None:
        # Libraries have greenlets too, and are responsible for them.
        if error is not None and locate(error, source)[1] is not None:
            report(error)
        print_exception(context, kind, error, traceback)

    environment.events.user_error.add_listener(lambda exception, **_: report(exception))
    logging.getLogger().addFilter(on_log_record)
    hub.print_exception = on_greenlet_error


def watch_runner(runner: Any, source: UserCode, fail: Callable[[str], None]) -> None:
    """Patches the runner to call `fail` if the shape or a user's constructor raises: Locust starts no more
    users then.
    """

    def guard(method: Callable[..., Any], description: str) -> Callable[..., Any]:
        @wraps(method)
        def call(*arguments: Any, **options: Any) -> Any:
            try:
                return method(*arguments, **options)
            except CONTROL_FLOW_EXCEPTIONS:
                raise
            except Exception as error:
                fail(f"{description}: {explain(error, source)}")
                raise

        return call

    shape = type(runner.environment.shape_class).__name__
    runner.shape_worker = guard(runner.shape_worker, f"the LoadTestShape {shape} raised an exception")
    runner.spawn_users = guard(runner.spawn_users, "a user could not be created")
