"""Calls the listeners of a load's end one by one, and logs what those that are audits have found."""

import inspect
import logging
import math
import os
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Final, Literal

from faultlab.contract.audits import TIMEOUT_VARIABLE, Audit, Outcome
from faultlab.load.service.assertions import failed_assertion
from faultlab.load.service.errors import LONGEST, locate, message_of
from faultlab.load.service.exceptions import NO_ERRORS
from faultlab.load.service.listener_trace import ListenerTrace, place_of
from faultlab.load.service.masking import SECRETS
from faultlab.load.service.user_log import UserLog

log = logging.getLogger("faultlab.load")

MOST_AUDITS: Final = 50
"""Of one process. Beyond these, only audits that did not pass are logged, up to as many again."""

Listener = Callable[..., Any]


@dataclass
class _Call:
    """A listener that is running."""

    listener: Listener
    trace: ListenerTrace
    began: float = field(default_factory=time.monotonic)
    failure: tuple[str, str] | None = None
    """The message and the place of its first assertion that failed."""
    crash: str = ""
    """The type of its first other exception."""


class Auditor:
    """Runs the listeners of one process."""

    def __init__(self, user_log: UserLog) -> None:
        self.process: int | Literal["master"] | None = None
        self._log = user_log
        self._call: _Call | None = None

    def run(self, listener: Listener, arguments: Mapping[str, Any], deadline: float) -> None:
        """Whatever the listener raises, the next one still runs. `deadline` is of `time.monotonic()`."""
        call = self._call = _Call(listener, ListenerTrace(self._log.source))
        os.environ[TIMEOUT_VARIABLE] = str(max(0, math.ceil(deadline - call.began)))
        call.trace.start()
        try:
            listener(**arguments)
        except NO_ERRORS:
            pass
        except SystemExit as wish:
            self._log.exit_with(wish.code)
            if wish.code:
                call.crash = call.crash or "SystemExit"
        except BaseException as error:  # gevent.Timeout and what `pytest.fail` raises are no Exception.
            self.take(error)
            log.exception("a listener of the load's end raised an exception")
        self._end(is_finished=True)

    def take(self, error: BaseException) -> bool:
        """Logs an exception of the running listener or of its greenlets. False if no listener runs."""
        call, source = self._call, self._log.source
        if call is None:
            return False
        code = failed_assertion(error, source)
        if code is None:
            call.crash = call.crash or type(error).__name__
            self._log.raised_at_end(error)
        elif call.failure is None:
            message = message_of(error) or f"`{SECRETS.mask(code)[:LONGEST]}` failed"
            call.failure = message, place_of(*locate(error, source))
        return True

    def cut_off(self) -> None:
        """Gives up on the running listener."""
        self._end(is_finished=False)

    def _end(self, *, is_finished: bool) -> None:
        call, self._call = self._call, None
        if call is None:
            return
        call.trace.stop()
        found = _outcome(call, is_finished=is_finished)
        if found is None:
            return
        outcome, message = found
        if len(self._log.audits) >= (MOST_AUDITS if outcome == "passed" else 2 * MOST_AUDITS):
            return
        name, file, line = _definition(call.listener)
        self._log.audits.append(
            Audit(
                name=SECRETS.mask(name),
                file=os.path.relpath(file, self._log.source.file.parent)
                if self._log.source.has(file)
                else "",
                line=line,
                outcome=outcome,
                message=message,
                place=call.failure[1] if call.failure else "",
                reached=call.trace.reached,
                process=self.process,
                time_ms=(time.monotonic() - call.began) * 1000,
            )
        )


def _outcome(call: _Call, *, is_finished: bool) -> tuple[Outcome, str] | None:
    """Returns None for a listener that is no audit, such as one that only prints or cleans up."""
    trace = call.trace
    if call.failure is None and not trace.has_assertion:
        return None
    if trace.unanswered:
        return "unanswered", trace.unanswered
    if call.crash:  # Before a failure, which may be about the work that a crashed greenlet has left undone.
        return "crashed", call.crash
    if call.failure is not None:
        return "failed", call.failure[0]
    if not is_finished:
        return "unfinished", ""
    # One that waits for a queue may return before its assertion. One that also asked nothing was skipped.
    return ("passed", "") if trace.reached or trace.got_response else None


def _definition(listener: Listener) -> tuple[str, str, int]:
    """The name, file and line of a function, a method or a callable object."""
    while isinstance(listener, partial):
        listener = listener.func
    function: Any = inspect.unwrap(listener)
    if not hasattr(function, "__code__"):
        code = getattr(type(function).__call__, "__code__", None)
        return type(function).__name__, code.co_filename if code else "", code.co_firstlineno if code else 0
    return function.__name__, function.__code__.co_filename, function.__code__.co_firstlineno
