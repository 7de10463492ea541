"""Calls the listeners of a load's end one by one, and logs what those that are audits have found."""

import inspect
import logging
import math
import os
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from types import CodeType
from typing import Any, Final, Literal

import gevent

from faultlab.contract.audits import TIMEOUT_VARIABLE, Audit, Outcome, UndecidedError
from faultlab.load.service.assertions import find_failed_assertion, has_assertion, may_assert
from faultlab.load.service.errors import MAX_MESSAGE_LENGTH, UserCode, format_error_message, locate
from faultlab.load.service.exceptions import CONTROL_FLOW_EXCEPTIONS
from faultlab.load.service.listener_trace import ListenerTrace, format_location
from faultlab.load.service.user_log import UserLog
from faultlab.masking.load import SECRETS

log = logging.getLogger("faultlab.load")

MAX_AUDITS: Final = 50
"""The limit for one process. Beyond it, only audits that did not pass are logged, up to as many again."""
MAX_WRAPPERS: Final = 10
GREENLET_START_S: Final = 0.001
"""Any sleep lets the greenlets begin that were spawned before it."""
_DEFERRED: Final = inspect.CO_COROUTINE | inspect.CO_GENERATOR | inspect.CO_ASYNC_GENERATOR
"""The flags of functions of which a call runs none of the code."""

Listener = Callable[..., Any]


@dataclass
class _ListenerCall:
    """A listener that is running."""

    listener: Listener
    trace: ListenerTrace
    began: float = field(default_factory=time.monotonic)
    failure: tuple[str, str] | None = None
    """The message and the location of the listener's first assertion that failed."""
    crash: str = ""
    """The type name of the listener's first exception other than a failed assertion."""
    undecided: str = ""
    """The message of an UndecidedError."""
    is_skipped: bool = False
    """Whether it asserts in a coroutine or a generator that never ran."""


class Auditor:
    """Runs the listeners of one process."""

    def __init__(self, user_log: UserLog) -> None:
        self.process: int | Literal["master"] | None = None
        self._log = user_log
        self._call: _ListenerCall | None = None

    def run(self, listener: Listener, arguments: Mapping[str, Any], deadline: float) -> None:
        """Calls a listener and logs its audit, if it is one. It catches all exceptions, so the next listener
        still runs.

        `deadline` is a value of `time.monotonic()`.
        """
        call = self._call = _ListenerCall(listener, ListenerTrace(self._log.source))
        os.environ[TIMEOUT_VARIABLE] = str(max(0, math.ceil(deadline - call.began)))
        call.trace.start()
        try:
            result = listener(**arguments)
            if inspect.iscoroutine(result) and result.cr_code not in call.trace.called:
                call.is_skipped = may_assert(result.cr_code, self._log.source)
                result.close()
            gevent.sleep(GREENLET_START_S)
        except CONTROL_FLOW_EXCEPTIONS:
            pass
        except SystemExit as system_exit:
            self._log.record_exit_code(system_exit.code)
            if system_exit.code:
                call.crash = call.crash or "SystemExit"
        except UndecidedError as error:
            call.undecided = format_error_message(error)
        except BaseException as error:  # gevent.Timeout and what `pytest.fail` raises are no Exception.
            self.record_exception(error)
            log.exception("a listener of the load's end raised an exception")
        self._finish_call(is_finished=True)

    def record_exception(self, error: BaseException) -> bool:
        """Marks the running listener as failed by an assertion, or as crashed by any other exception, which
        is logged too. The exception may come from the listener's greenlets. Returns False if no listener
        runs.
        """
        call = self._call
        source = self._log.source
        if call is None:
            return False
        if find_failed_assertion(error, source.contains) is None:
            call.crash = call.crash or type(error).__name__
            self._log.record_exception_at_end(error)
        elif call.failure is None:
            call.failure = _describe_failure(error, source)
        return True

    def abandon_listener(self) -> None:
        """Gives up on the running listener, and concludes its call as unfinished."""
        self._finish_call(is_finished=False)

    def _finish_call(self, *, is_finished: bool) -> None:
        """Stops tracing the current listener, and logs its outcome if the listener is an audit."""
        call = self._call
        self._call = None
        if call is None:
            return
        call.trace.stop()
        source = self._log.source
        name, code = _unwrap_listener(call.listener, source)
        if code is not None and code.co_flags & _DEFERRED and code not in call.trace.called:
            call.is_skipped |= may_assert(code, source)
        if call.failure is None and (unread := call.trace.loose_ends.find_unread_failure()):
            call.failure = _describe_failure(unread, source)
        judgement = _classify_call(call, source, is_finished=is_finished)
        if judgement is None:
            return
        outcome, message = judgement
        if len(self._log.audits) >= (MAX_AUDITS if outcome == "passed" else 2 * MAX_AUDITS):
            return
        file, line = (code.co_filename, code.co_firstlineno) if code else ("", 0)
        self._log.audits.append(
            Audit(
                name=SECRETS.mask(name),
                file=os.path.relpath(file, source.file.parent) if source.contains(file) else "",
                line=line,
                outcome=outcome,
                message=message,
                place=call.failure[1] if call.failure else "",
                reached=call.trace.reached,
                process=self.process,
                time_ms=(time.monotonic() - call.began) * 1000,
                retried=outcome == "passed" and call.trace.loose_ends.has_failures,
            )
        )


def _describe_failure(error: BaseException, source: UserCode) -> tuple[str, str]:
    """Returns the message and the location of a failed assertion."""
    code = find_failed_assertion(error, source.contains) or "an assertion"
    message = format_error_message(error) or f"`{SECRETS.masker.mask(code)[:MAX_MESSAGE_LENGTH]}` failed"
    return message, format_location(*locate(error, source))


def _classify_call(call: _ListenerCall, source: UserCode, *, is_finished: bool) -> tuple[Outcome, str] | None:
    """Returns an audit's outcome and message; None for a listener that is no audit, such as one that only
    cleans up.
    """
    trace = call.trace
    running = trace.loose_ends.find_running_check() if is_finished else ""
    if call.failure is None and call.is_skipped:
        return "skipped", ""
    if call.failure is None and not (trace.has_assertion or running):
        return None
    if trace.unanswered:
        return "unanswered", trace.unanswered
    if call.undecided:
        return "undecided", call.undecided
    if call.crash:  # Before a failure, which may be about the work that a crashed greenlet has left undone.
        return "crashed", call.crash
    if call.failure is not None:
        return "failed", call.failure[0]
    if not is_finished:
        return "unfinished", ""
    if running:
        return "abandoned", SECRETS.mask(running)
    if swallowed := trace.loose_ends.find_swallowed_failure():
        message, location = _describe_failure(swallowed, source)
        return "swallowed", f"{message} ({location})"
    if trace.always_true:
        return "alwaysTrue", trace.always_true
    # A listener that waits for a queue may return before its assertion. One that sent no request either was
    # skipped.
    return ("passed", "") if trace.reached or trace.got_response else None


def _unwrap_listener(listener: Listener, source: UserCode) -> tuple[str, CodeType | None]:
    """Returns the name and code of a function, a method or a callable object, without its decorators."""
    function: Any = listener
    for _ in range(MAX_WRAPPERS):
        function = inspect.unwrap(function)
        inner = function.func if isinstance(function, partial) else _find_wrapped_function(function, source)
        if inner is None:
            break
        function = inner
    return getattr(function, "__name__", type(function).__name__), _get_code(function)


def _find_wrapped_function(wrapper: Any, source: UserCode) -> Listener | None:
    """Returns the function that a decorator without `functools.wraps` has wrapped, or None.

    Such a wrapper is recognised by containing exactly one function that may assert.
    """
    code = _get_code(wrapper)
    if code is None or (has_assertion(code) and not code.co_flags & inspect.CO_VARARGS):
        return None
    values = [] if inspect.isroutine(wrapper) else list(getattr(wrapper, "__dict__", {}).values())
    for cell in getattr(wrapper, "__closure__", None) or ():
        with suppress(ValueError):  # The variable has no value yet.
            values.append(cell.cell_contents)
    functions = [value for value in values if inspect.isfunction(value) and value is not wrapper]
    # What is inside may be the next wrapper.
    inner = [
        function for function in functions if function.__closure__ or may_assert(function.__code__, source)
    ]
    return inner[0] if len(inner) == 1 else None


def _get_code(function: Any) -> CodeType | None:
    """Returns the code object of a function or of a callable's `__call__`, or None if there is none."""
    code = getattr(function, "__code__", None) or getattr(type(function).__call__, "__code__", None)
    return code if isinstance(code, CodeType) else None
