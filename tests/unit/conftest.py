import asyncio
import logging
from collections.abc import Iterator

import pytest
from hypothesis import HealthCheck, settings

from tests.support.timeouts import pytest_itemcollected as pytest_itemcollected
from tests.support.virtual_time import VirtualTime, use_virtual_time

# By default Hypothesis fails an example that took over 200 ms, as any may on a busy machine.
settings.register_profile("untimed", deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.load_profile("untimed")


@pytest.fixture
async def virtual_time(monkeypatch: pytest.MonkeyPatch) -> VirtualTime:
    """Puts the test's event loop on a clock that a busy machine does not advance. Call it for the time."""
    return use_virtual_time(asyncio.get_running_loop(), monkeypatch)


@pytest.fixture(autouse=True)
def _restore_logging() -> Iterator[None]:
    """A program's `main` sets logging up for the whole process, with a stream that pytest then closes.

    If that stayed, every line that a later simulation logs would print a traceback.
    """
    root = logging.getLogger()
    level, handlers = root.level, root.handlers[:]
    yield
    root.setLevel(level)
    for handler in root.handlers[:]:
        if handler not in handlers:
            root.removeHandler(handler)
