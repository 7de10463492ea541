import asyncio
import time
from types import SimpleNamespace

import pytest

from faultlab_operator.faults import leases

from tests.support.fake_clocks import ManualClock

_TURN_S = 0.001
"""What a turn of the loop takes at least, so that time also passes for a task that never really sleeps."""


class _SinceBoot(ManualClock):
    """Both clocks begin where the machine's are, by which the fake API server stamps what is created."""

    def __init__(self) -> None:
        super().__init__()
        self._uptime_s = time.monotonic()

    def monotonic(self) -> float:
        return self._uptime_s + self.elapsed_s


@pytest.fixture
async def loop_clock(monkeypatch: pytest.MonkeyPatch) -> ManualClock:
    """Puts the test's event loop on a clock that jumps to the next timer instead of waiting for it.

    No lease or fault ends because the machine stood still. Not for tests that wait for threads or sockets.
    """
    loop = asyncio.get_running_loop()
    clock = _SinceBoot()
    selector = loop._selector  # type: ignore[attr-defined]
    select = selector.select

    def jump(timeout: float | None) -> object:
        clock.elapsed_s += max(timeout or 0.0, _TURN_S)
        return select(None if timeout is None else 0)

    monkeypatch.setattr(loop, "time", clock.monotonic)
    monkeypatch.setattr(selector, "select", jump)
    # Leases rest after a costly sync by the machine's clocks, and on this one nothing has a cost.
    monkeypatch.setattr(leases, "time", SimpleNamespace(monotonic=clock.monotonic, thread_time=lambda: 0.0))
    return clock
