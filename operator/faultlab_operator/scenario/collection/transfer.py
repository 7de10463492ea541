"""Collects a history in the background: a long one takes minutes, and a reconciler must not wait."""

import asyncio
import time
from collections.abc import Callable, Coroutine
from typing import Any

WAIT_S = 5.0


class HistoryTransfer:
    """Runs one attempt at a time to fetch a history. Close it when the run is over."""

    def __init__(self) -> None:
        self.seconds = 0.0
        """The duration of the current or the successful attempt; 0 after a failed one."""
        self._started = 0.0
        self._task: asyncio.Task[None] | None = None

    @property
    def running(self) -> bool:
        """Whether an attempt has been started whose result has not been collected yet."""
        return self._task is not None

    async def advance(self, attempt: Callable[[], Coroutine[Any, Any, None]]) -> None:
        """Starts `attempt` in the background unless one is running, and waits up to WAIT_S for it.

        An unfinished attempt goes on, and a finished one raises what it raised.
        """
        if self._task is None:
            self._task = asyncio.create_task(attempt())
            self._started = time.monotonic()
        task = self._task
        await asyncio.wait([task], timeout=WAIT_S)
        if task.done():
            self._task = None
            self.seconds = 0.0
            task.result()
        self.seconds = time.monotonic() - self._started

    async def close(self) -> None:
        """Cancels the current attempt, if any, and waits for it to end."""
        if self._task is not None:
            self._task.cancel()
            await asyncio.gather(self._task, return_exceptions=True)
