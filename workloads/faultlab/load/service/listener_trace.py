"""Watches a listener while it runs: which assertions it reaches, and whether its calls get an answer.

A listener may use any client, and may swallow that client's errors: `if not get(url).ok: lost.append(id)`
takes a service that is down for one that has lost everything. So this traces the user's functions, as a
debugger does, and looks at what their calls into libraries return or raise.

With a decorator of the lab's, the file would no longer run in plain Locust, and patching the HTTP clients
would leave out database drivers. Tracing begins after the users have stopped, so it changes no latency.
"""

import inspect
import os
import sys
import threading
from collections.abc import Hashable
from contextlib import suppress
from types import CodeType, FrameType, TracebackType
from typing import Any, Final

from gevent import Greenlet

from faultlab.contract.audits import UndecidedError
from faultlab.load.service.assertions import find_assertions, find_tuple_assertions, has_assertion
from faultlab.load.service.errors import UserCode
from faultlab.load.service.loose_ends import LooseEnds
from faultlab.load.service.outcomes import classify_failure, is_unanswered

RETRYABLE_STATUSES: Final = frozenset({408, 429})
"""Like 5xx, these statuses say nothing about the data that was asked for."""
MAX_TRACKED_CALLS: Final = 10_000
"""Further calls without a response count as unanswered, even if they are repeated with success."""
MAX_LOCATIONS: Final = 200


class ListenerTrace:
    """Traces the user's code in all greenlets from `start` to `stop`, including those that the listener
    spawns.
    """

    def __init__(self, source: UserCode) -> None:
        self.has_assertion = False
        """Whether a function that ran has an assertion, reached or not."""
        self.got_response = False
        self.called: set[CodeType] = set()
        """The user's functions that began to run."""
        self.loose_ends = LooseEnds(source)
        self._source = source
        self._reached: set[tuple[str, int]] = set()
        self._unanswered: dict[Hashable, str] = {}
        """The error of each call that has not been repeated with success."""

    def start(self) -> None:
        """Installs the trace function for this thread and new threads, and watches for new greenlets."""
        Greenlet.add_spawn_callback(self.loose_ends.on_spawn)
        threading.settrace(self._on_call)  # For gevent's pool of real threads.
        sys.settrace(self._on_call)

    def stop(self) -> None:
        """Removes the trace function and stops watching for new greenlets."""
        sys.settrace(None)
        threading.settrace(None)
        Greenlet.remove_spawn_callback(self.loose_ends.on_spawn)

    @property
    def unanswered(self) -> str:
        """The error of the first call that never got an answer; empty if all did."""
        return next(iter(self._unanswered.values()), "")

    @property
    def reached(self) -> tuple[str, ...]:
        """The locations of the assertions that ran, sorted, and at most `MAX_LOCATIONS`."""
        folder = self._source.file.parent
        first = sorted(self._reached)[:MAX_LOCATIONS]
        return tuple(format_location(os.path.relpath(file, folder), line) for file, line in first)

    @property
    def always_true(self) -> str:
        """The location of an assertion that ran and cannot fail; empty if there is none."""
        for file, line in sorted(self._reached):
            if line in find_tuple_assertions(file):
                return format_location(os.path.relpath(file, self._source.file.parent), line)
        return ""

    def _on_call(self, frame: FrameType, _event: str, _argument: Any) -> Any:
        """Returns the trace function for a new frame: for the user's code, for a library call, or None."""
        if self._is_own(frame):
            frame.f_trace_lines = has_assertion(frame.f_code)
            self.has_assertion |= frame.f_trace_lines
            self.called.add(frame.f_code)
            self.loose_ends.on_enter(frame)
            return self._trace_own_code
        is_called_by_user = frame.f_back is not None and self._is_own(frame.f_back)
        is_start = is_called_by_user and frame.f_code.co_name == "start"
        if is_start and isinstance(thread := frame.f_locals.get("self"), threading.Timer):
            self.loose_ends.on_timer_start(thread)
        # HTTP clients call their central method `request`. In `pool.map(session.get, urls)` a library calls
        # it.
        if is_called_by_user or frame.f_code.co_name == "request":
            frame.f_trace_lines = False
            return self._trace_library_call
        return None

    def _trace_own_code(self, frame: FrameType, event: str, argument: Any) -> Any:
        """Traces a frame of the user's code: notes the assertions reached, returns and exceptions."""
        file = frame.f_code.co_filename
        if event == "line" and frame.f_lineno in find_assertions(file):
            self._reached.add((file, frame.f_lineno))
            self.loose_ends.on_assertion(frame)
        elif event == "return":
            self.loose_ends.on_return(frame)
        elif event == "exception":
            _, error, traceback = argument
            self.loose_ends.on_exception(frame, error, traceback)
            self._on_exception(error, traceback)
        return self._trace_own_code

    def _trace_library_call(self, frame: FrameType, event: str, result: Any) -> Any:
        """Traces a library call, and notes from its result whether the service answered."""
        if event == "return":
            status = _get_status(result)
            self.got_response |= status is not None
            if error := _describe_unanswered_status(status):
                self._record_unanswered(_identify_call(frame), error)
            elif self._unanswered and (call := _identify_call(frame)) is not None:
                # A frame that raises returns too. Its caller then gets the exception, and notes it again.
                self._unanswered.pop(call, None)
        return self._trace_library_call

    def _on_exception(self, error: BaseException, traceback: TracebackType | None) -> None:
        """Records a call as unanswered if a library's exception shows that the service did not answer."""
        callee = traceback.tb_next.tb_frame if traceback and traceback.tb_next else None
        # gevent.Timeout is no Exception. With it, a listener limits its own wait.
        if not isinstance(error, Exception) or (callee is not None and self._is_own(callee)):
            return
        if isinstance(error, UndecidedError):  # Its advice on `auditTimeout` would pass for a timeout.
            return
        text = (
            classify_failure(error, None)[1]
            if is_unanswered(error)
            else _describe_unanswered_status(_get_status(error))
        )
        if text:
            self._record_unanswered(None if callee is None else _identify_call(callee), text)

    def _record_unanswered(self, call: Hashable, error: str) -> None:
        """Keeps the first error of an unanswered call. Calls beyond `MAX_TRACKED_CALLS` share one entry."""
        self._unanswered.setdefault(call if len(self._unanswered) < MAX_TRACKED_CALLS else None, error)

    def _is_own(self, frame: FrameType) -> bool:
        """Returns whether the frame runs the user's code."""
        return self._source.contains(frame.f_code.co_filename)


def format_location(file: str, line: int | None) -> str:
    """Returns "FILE, line N"."""
    return f"{file}, line {line}"


def _identify_call(frame: FrameType) -> Hashable:
    """Identifies a call by its function and what it requests, such as a URL, a key or a query with values.

    Returns None if no text is among the arguments: such calls cannot be told apart.
    """
    arguments = inspect.getargvalues(frame)
    values = [arguments.locals.get(name) for name in arguments.args]
    if not any(isinstance(value, str | bytes) for value in values):
        return None
    plain = [value for value in values if type(value) in (str, bytes, int, tuple, list, dict)]
    with suppress(Exception):  # The items of a container are anybody's objects.
        return frame.f_code, hash(repr(plain))
    return None


def _get_status(value: object) -> int | None:
    """Returns the status of any HTTP client's response, or of urllib's HTTPError; None for other values."""
    kind = type(value).__name__
    if "Response" not in kind and kind != "HTTPError":
        return None
    for name in ("status_code", "status"):
        with suppress(Exception):  # An exception here would be raised in the listener.
            if isinstance(status := getattr(value, name), int):
                return status
    return None


def _describe_unanswered_status(status: int | None) -> str:
    """Returns an error text if the status is 0, a server error or retryable, and so no real response; empty
    otherwise, as for 404.
    """
    if status == 0:  # Locust's clients return this in place of an exception.
        return "no answer"
    return (
        f"status: {status}" if status is not None and (status >= 500 or status in RETRYABLE_STATUSES) else ""
    )
