import asyncio
from types import SimpleNamespace

import pytest

from faultlab_operator.faults import leases

from tests.support.fake_clocks import ManualClock
from tests.support.virtual_time import use_virtual_time


@pytest.fixture
async def loop_clock(monkeypatch: pytest.MonkeyPatch) -> ManualClock:
    """Puts the test's event loop on a clock that jumps to the next timer instead of waiting for it.

    No lease or fault ends because the machine stood still. Not for tests that wait for threads or sockets.
    """
    clock = use_virtual_time(asyncio.get_running_loop(), monkeypatch, has_sockets=False, default_within_s=5.0)
    # Leases rest after a costly sync by the machine's clocks, and on this one nothing has a cost.
    monkeypatch.setattr(leases, "time", SimpleNamespace(monotonic=clock.monotonic, thread_time=lambda: 0.0))
    return clock
