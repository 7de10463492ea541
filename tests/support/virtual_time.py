"""A clock for an event loop on which work and stalls of the machine take no time.

Time passes only while the loop waits for a timer, so no timeout or lease expires because the machine is busy,
and a test may assert how long something took. All parties must run in that loop, though they may talk over
sockets. Another process would look ten times as slow as it is.
"""

import asyncio
import time
from typing import TYPE_CHECKING, Any

from tests.support.fake_clocks import ManualClock

if TYPE_CHECKING:
    import pytest  # The polling helper imports this module, also in programs that are not run by pytest.

SPEED_UP = 10
"""Some real waiting remains, for data that is still on its way through the kernel."""
TURN_S = 0.0001
"""What one turn of the loop takes, so that time also passes for a task that never really sleeps."""


class VirtualTime(ManualClock):
    """Replaces a loop's `time` method, and can serve as the operator's clock. It starts at the real time."""

    def __init__(self, default_within_s: float) -> None:
        super().__init__()
        self.default_within_s = default_within_s
        """The deadline of `polling.until` on this clock."""
        self._started = time.monotonic()

    def monotonic(self) -> float:
        return self._started + self.elapsed_s

    __call__ = monotonic


def use_virtual_time(
    loop: asyncio.AbstractEventLoop,
    monkeypatch: pytest.MonkeyPatch,
    *,
    has_sockets: bool = True,
    default_within_s: float = 10.0,
) -> VirtualTime:
    """Puts the loop on a virtual clock. Without sockets, the loop never waits for a timer at all."""
    clock = VirtualTime(default_within_s)
    jobs_in_threads: set[asyncio.Future[Any]] = set()
    selector = loop._selector  # type: ignore[attr-defined]
    real_select, real_run_in_executor = selector.select, loop.run_in_executor

    def select(timeout: float | None) -> Any:
        clock.elapsed_s += TURN_S
        if not timeout:
            return real_select(timeout)
        if jobs_in_threads:
            # A thread cannot be hurried, so the wait for it takes its real time.
            started = time.monotonic()
            ready = real_select(timeout)
            clock.elapsed_s += min(timeout, time.monotonic() - started)
            return ready
        ready = real_select(timeout / SPEED_UP if has_sockets else 0)
        if not ready:
            clock.elapsed_s += timeout
        return ready

    def run_in_executor(*arguments: Any) -> asyncio.Future[Any]:
        job = real_run_in_executor(*arguments)
        jobs_in_threads.add(job)
        job.add_done_callback(jobs_in_threads.discard)
        return job

    monkeypatch.setattr(selector, "select", select)
    monkeypatch.setattr(loop, "run_in_executor", run_in_executor)
    monkeypatch.setattr(loop, "time", clock)
    return clock
