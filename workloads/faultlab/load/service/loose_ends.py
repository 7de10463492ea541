"""Finds what an audit's own result does not show: failures that never reached it, and checks left running.

`ListenerTrace` passes on the events of the user's functions. Those of a greenlet that was in the user's code
before the listener began, such as a monitor, are no part of the audit.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from types import CodeType, FrameType, TracebackType
from typing import Any, Final, NamedTuple

import gevent

from faultlab.load.service.assertions import assertion_at, failed_assertion, may_assert
from faultlab.load.service.errors import Source
from faultlab.load.service.loops import repeats_until_done

MOST_FAILURES: Final = 20
"""The number of latest failures that are kept for each assertion."""
_RUNNERS: Final = ("threading.", "concurrent.futures.", "multiprocessing.", "asyncio.", "gevent.")
"""The modules that run a function in the background, and keep or print what it raises."""

Place = tuple[str, int]


class Caught(NamedTuple):
    """Where an error was last seen in the user's code."""

    stack: list[Place]
    is_in_background: bool


@dataclass
class _Assertion:
    """An assertion that has failed at least once.

    `held_last` says whether it passed the last time that it ran.
    """

    failures: dict[BaseException, Caught] = field(default_factory=dict)
    held_last: bool = False


class LooseEnds:
    """Tracks the lost failures and the unfinished checks of one call of a listener.

    Create it in the listener's greenlet.
    """

    def __init__(self, source: Source) -> None:
        self._source = source
        self._greenlet = gevent.getcurrent()
        self._failed: dict[Place, _Assertion] = {}
        self._running: set[FrameType] = set()
        """The outermost frame of the user's code in each greenlet."""
        self._spawned: list[tuple[Any, CodeType]] = []
        self._timers: list[Any] = []

    def entered(self, frame: FrameType) -> None:
        if next(self._own_frames(frame.f_back), None) is None:
            self._running.add(frame)

    def left(self, frame: FrameType) -> None:
        self._running.discard(frame)

    def spawned(self, greenlet: Any) -> None:
        """Records a greenlet that may assert and will start, perhaps much later."""
        if code := self._check_in(getattr(greenlet, "_run", None)):
            self._spawned.append((greenlet, code))

    def timer_started(self, timer: Any) -> None:
        self._timers.append(timer)

    def reached(self, frame: FrameType) -> None:
        """Records that the assertion at the frame's line begins.

        It has passed unless `on_exception` follows.
        """
        if known := self._failed.get(_assertion_of(frame)):
            known.held_last = True

    def raised(self, frame: FrameType, error: BaseException, traceback: TracebackType | None) -> None:
        """Records an exception that was raised in this frame, or has propagated up to it."""
        location = _assertion_of(frame)
        if location in self._failed:
            self._failed[location].held_last = False
        if not isinstance(error, AssertionError):
            return
        frames = list(self._own_frames(frame))
        if frames[-1] not in self._running:
            return
        known = next((assertion for assertion in self._failed.values() if error in assertion.failures), None)
        if known is None:
            if failed_assertion(error, self._source.has, traceback) is None:
                return
            known = self._failed.setdefault(location, _Assertion())
            if len(known.failures) >= MOST_FAILURES:
                del known.failures[next(iter(known.failures))]
        stack = [(own_frame.f_code.co_filename, own_frame.f_lineno) for own_frame in frames]
        known.failures[error] = Caught(stack, gevent.getcurrent() is not self._greenlet)

    @property
    def has_failures(self) -> bool:
        return bool(self._failed)

    def unread(self) -> BaseException | None:
        """Returns a failure that ended a thread or a future whose result nobody fetched, or None.

        If the audit caught another failure of the same assertion, it may have tried all of them again.
        """
        for assertion in self._failed.values():
            if all(_catcher_of(error).startswith(_RUNNERS) for error in assertion.failures):
                return next(iter(assertion.failures))
        return None

    def swallowed(self) -> BaseException | None:
        """Returns a failure that was caught, and that no later attempt made up for, or None."""
        for assertion in self._failed.values():
            for error, caught in reversed(assertion.failures.items()):
                if not (assertion.held_last and self._may_be_retried(error, caught)):
                    return error
        return None

    def still_running(self) -> str:
        """Returns the name of a function that may yet assert something; empty if there is none."""
        codes = [frame.f_code for frame in self._running if may_assert(frame.f_code, self._source)]
        codes += [code for greenlet, code in self._spawned if not greenlet.dead]
        waiting = (timer for timer in self._timers if not timer.finished.is_set())
        codes += filter(None, (self._check_in(timer.function) for timer in waiting))
        return min((code.co_name for code in codes), default="")

    def _may_be_retried(self, error: BaseException, caught: Caught) -> bool:
        """Returns whether a later pass of the assertion may have been a retry of this failure.

        In a loop over items it is not: that an assertion passes for the last order says nothing about an
        earlier one.
        """
        traceback = error.__traceback__
        if traceback is not None and not self._source.has(traceback.tb_frame.f_code.co_filename):
            return True  # A library for retries has caught it.
        loops: list[bool] = []
        for file, line in caught.stack:
            loops += repeats_until_done(file, line)
        return any(loops) if loops else not caught.is_in_background

    def _check_in(self, function: Any) -> CodeType | None:
        code = getattr(getattr(function, "func", function), "__code__", None)
        return code if isinstance(code, CodeType) and may_assert(code, self._source) else None

    def _own_frames(self, frame: FrameType | None) -> Iterator[FrameType]:
        """Yields the frames of the user's code, from this frame outwards."""
        while frame is not None:
            if self._source.has(frame.f_code.co_filename):
                yield frame
            frame = frame.f_back


def _assertion_of(frame: FrameType) -> Place:
    return frame.f_code.co_filename, assertion_at(frame.f_code.co_filename, frame.f_lineno)


def _catcher_of(error: BaseException) -> str:
    """Returns the module that caught the error last, with a dot at its end. A traceback begins there."""
    traceback = error.__traceback__
    return f"{traceback.tb_frame.f_globals.get('__name__')}." if traceback else ""
