"""Coroutines inside a hosted protocol, so that a sequence of calls reads as a sequence.

There is no event loop: a task runs within the step that wakes it, until it waits again. Time is ticks, so the
simulator runs tasks like any other protocol code. Tasks are lost in a crash.
"""

import heapq
import inspect
from collections import deque
from collections.abc import Coroutine, Generator, Hashable
from dataclasses import dataclass
from itertools import count
from typing import Any, Final

TICK_MS: Final = 10

Task = Coroutine[Any, Any, Any]


@dataclass(eq=False)
class _Wait:
    key: Hashable
    timeout_ms: int | None
    task: Task | None = None

    def __await__(self) -> Generator[_Wait, Any, Any]:
        return (yield self)


class Tasks:
    """Runs one member's tasks."""

    def __init__(self) -> None:
        self.now_ms = 0
        """The time since the member started."""
        self._runnable: deque[tuple[Task, Any]] = deque()
        self._waiting: dict[Hashable, list[_Wait]] = {}
        self._timers: list[tuple[int, int, _Wait]] = []
        self._order = count()

    def spawn(self, task: Task) -> None:
        """Queues a task, which starts when `run` is called in this step."""
        self._runnable.append((task, None))

    async def wait(self, key: Hashable, timeout_ms: int | None = None) -> Any:
        """Returns the value of the next `wake(key)`, or None after the timeout."""
        return await _Wait(key, timeout_ms)

    async def sleep(self, duration_ms: int) -> None:
        """Suspends the calling task for a duration, which is measured in the member's ticks."""
        await _Wait(object(), duration_ms)

    def wake(self, key: Hashable, value: Any = True) -> None:
        """Resumes the tasks that wait for `key`, if any, with `value` as the result of their wait."""
        for wait in self._waiting.pop(key, ()):
            self._resume(wait, value)

    def tick(self) -> None:
        """Advances the time by one tick, and makes each task whose wait has timed out runnable."""
        self.now_ms += TICK_MS
        while self._timers and self._timers[0][0] <= self.now_ms:
            wait = heapq.heappop(self._timers)[2]
            if wait.task is not None:
                self._waiting[wait.key].remove(wait)
                if not self._waiting[wait.key]:
                    del self._waiting[wait.key]
                self._resume(wait, None)

    def run(self) -> None:
        """Runs tasks until all wait. Raises what a task raises."""
        while self._runnable:
            task, value = self._runnable.popleft()
            try:
                wait: _Wait = task.send(value)
            except StopIteration:
                continue
            except BaseException:
                self._drop_unstarted()
                raise
            wait.task = task
            self._waiting.setdefault(wait.key, []).append(wait)
            if wait.timeout_ms is not None:
                heapq.heappush(self._timers, (self.now_ms + wait.timeout_ms, next(self._order), wait))

    def _drop_unstarted(self) -> None:
        """Closes the tasks that never started, of which Python would warn when an error ends the member."""
        while self._runnable:
            task, _ = self._runnable.popleft()
            if inspect.getcoroutinestate(task) == inspect.CORO_CREATED:
                task.close()

    def _resume(self, wait: _Wait, value: Any) -> None:
        """Makes a waiting task runnable, with `value` as the result of its wait."""
        assert wait.task is not None
        self._runnable.append((wait.task, value))
        wait.task = None
