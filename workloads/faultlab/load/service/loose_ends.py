"""Finds what an audit's own result does not show: failures that never reached it, and checks left running.

`ListenerTrace` passes on the events of the user's functions. Those of a greenlet that was in the user's code
before the listener began, such as a monitor, are no part of the audit.
"""

import ast
from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import cache
from types import CodeType, FrameType, TracebackType
from typing import Any, Final, NamedTuple

import gevent

from faultlab.load.service.assertions import (
    find_assertion_start,
    find_failed_assertion,
    may_assert,
    parse_nodes,
)
from faultlab.load.service.errors import UserCode

MAX_FAILURES: Final = 20
"""The number of latest failures that are kept for each assertion."""
_RUNNERS: Final = ("threading.", "concurrent.futures.", "multiprocessing.", "asyncio.", "gevent.")
"""The modules that run a function in the background, and keep or print what it raises."""

Location = tuple[str, int]


class ErrorSighting(NamedTuple):
    """Where an error was last seen in the user's code."""

    stack: list[Location]
    is_in_background: bool


@dataclass
class _FailedAssertion:
    """An assertion that has failed at least once.

    `held_last` says whether it passed the last time that it ran.
    """

    failures: dict[BaseException, ErrorSighting] = field(default_factory=dict)
    held_last: bool = False


class LooseEnds:
    """Tracks the lost failures and the unfinished checks of one call of a listener.

    Create it in the listener's greenlet.
    """

    def __init__(self, source: UserCode) -> None:
        self._source = source
        self._greenlet = gevent.getcurrent()
        self._failed: dict[Location, _FailedAssertion] = {}
        self._running: set[FrameType] = set()
        """The outermost frame of the user's code in each greenlet."""
        self._spawned: list[tuple[Any, CodeType]] = []
        self._timers: list[Any] = []

    def on_enter(self, frame: FrameType) -> None:
        """Notes a frame as running if it is the outermost frame of the user's code in its greenlet."""
        if next(self._iter_user_frames(frame.f_back), None) is None:
            self._running.add(frame)

    def on_return(self, frame: FrameType) -> None:
        """Notes that a frame of the user's code no longer runs."""
        self._running.discard(frame)

    def on_spawn(self, greenlet: Any) -> None:
        """Records a greenlet that may assert and will start, perhaps much later."""
        if code := self._get_asserting_code(getattr(greenlet, "_run", None)):
            self._spawned.append((greenlet, code))

    def on_timer_start(self, timer: Any) -> None:
        """Remembers a `threading.Timer` that the user's code has started."""
        self._timers.append(timer)

    def on_assertion(self, frame: FrameType) -> None:
        """Records that the assertion at the frame's line begins.

        It has passed unless `on_exception` follows.
        """
        if known := self._failed.get(_locate_assertion(frame)):
            known.held_last = True

    def on_exception(self, frame: FrameType, error: BaseException, traceback: TracebackType | None) -> None:
        """Records a failed assertion of the user's that was raised in this frame, or has propagated up to it,
        with the current stack. Any other exception only marks an assertion on this line that failed before as
        not having held.
        """
        location = _locate_assertion(frame)
        if location in self._failed:
            self._failed[location].held_last = False
        if not isinstance(error, AssertionError):
            return
        frames = list(self._iter_user_frames(frame))
        if frames[-1] not in self._running:
            return
        known = next((assertion for assertion in self._failed.values() if error in assertion.failures), None)
        if known is None:
            if find_failed_assertion(error, self._source.contains, traceback) is None:
                return
            known = self._failed.setdefault(location, _FailedAssertion())
            if len(known.failures) >= MAX_FAILURES:
                del known.failures[next(iter(known.failures))]
        stack = [(own_frame.f_code.co_filename, own_frame.f_lineno) for own_frame in frames]
        known.failures[error] = ErrorSighting(stack, gevent.getcurrent() is not self._greenlet)

    @property
    def has_failures(self) -> bool:
        """Whether any assertion has failed, even if the failure was caught."""
        return bool(self._failed)

    def find_unread_failure(self) -> BaseException | None:
        """Returns a failure that ended a thread or a future whose result nobody fetched, or None.

        If the audit caught another failure of the same assertion, it may have tried all of them again.
        """
        for assertion in self._failed.values():
            if all(_find_catching_module(error).startswith(_RUNNERS) for error in assertion.failures):
                return next(iter(assertion.failures))
        return None

    def find_swallowed_failure(self) -> BaseException | None:
        """Returns a failure that was caught, and that no later attempt made up for, or None."""
        for assertion in self._failed.values():
            for error, caught in reversed(assertion.failures.items()):
                if not (assertion.held_last and self._may_be_retried(error, caught)):
                    return error
        return None

    def find_running_check(self) -> str:
        """Returns the name of a function that may yet assert something; empty if there is none."""
        codes = [frame.f_code for frame in self._running if may_assert(frame.f_code, self._source)]
        codes += [code for greenlet, code in self._spawned if not greenlet.dead]
        waiting = (timer for timer in self._timers if not timer.finished.is_set())
        codes += filter(None, (self._get_asserting_code(timer.function) for timer in waiting))
        return min((code.co_name for code in codes), default="")

    def _may_be_retried(self, error: BaseException, caught: ErrorSighting) -> bool:
        """Returns whether a later pass of the assertion may have been a retry of this failure.

        In a loop over items it is not: that an assertion passes for the last order says nothing about an
        earlier one.
        """
        traceback = error.__traceback__
        if traceback is not None and not self._source.contains(traceback.tb_frame.f_code.co_filename):
            return True  # A library for retries has caught it.
        loops: list[bool] = []
        for file, line in caught.stack:
            loops += classify_enclosing_loops(file, line)
        return any(loops) if loops else not caught.is_in_background

    def _get_asserting_code(self, function: Any) -> CodeType | None:
        """Returns the code of a function or partial that may assert, otherwise None."""
        code = getattr(getattr(function, "func", function), "__code__", None)
        return code if isinstance(code, CodeType) and may_assert(code, self._source) else None

    def _iter_user_frames(self, frame: FrameType | None) -> Iterator[FrameType]:
        """Yields the frames of the user's code, from this frame outwards."""
        while frame is not None:
            if self._source.contains(frame.f_code.co_filename):
                yield frame
            frame = frame.f_back


def _locate_assertion(frame: FrameType) -> Location:
    """Returns the file and first line of the assertion that the frame is executing."""
    return frame.f_code.co_filename, find_assertion_start(frame.f_code.co_filename, frame.f_lineno)


def _find_catching_module(error: BaseException) -> str:
    """Returns the module that caught the error last, with a dot at its end. A traceback begins there."""
    traceback = error.__traceback__
    return f"{traceback.tb_frame.f_globals.get('__name__')}." if traceback else ""


@cache
def classify_enclosing_loops(file: str, line: int) -> tuple[bool, ...]:
    """Returns, for each loop around this line, whether it can end because an attempt has succeeded."""
    are_retries: list[bool] = []
    for node in parse_nodes(file):
        if not isinstance(node, ast.While | ast.For | ast.ListComp | ast.SetComp | ast.DictComp):
            continue
        if node.lineno <= line <= (node.end_lineno or node.lineno):
            are_retries.append(
                isinstance(node, ast.While) or (isinstance(node, ast.For) and _ends_early(node))
            )
    return tuple(are_retries)


def _ends_early(loop: ast.For) -> bool:
    """Returns whether a `for` loop has a `break` or `return`, or is a retry library's loop of attempts."""
    for node in ast.walk(loop):
        if isinstance(node, ast.Break | ast.Return):
            return True
        # `for attempt in Retrying(): with attempt:`, as tenacity and stamina have it.
        if isinstance(node, ast.withitem) and ast.unparse(node.context_expr) == ast.unparse(loop.target):
            return True
    return False
