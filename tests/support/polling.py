"""Waits for a condition, with a deadline that only a broken test reaches.

    pod = wait_until(lambda: find_pod("raft-0"), "the pod exists")
    status = await until(fetch_status, holds=lambda status: status["phase"] == "Running")

In real time a deadline is no assertion about speed, because `SLOWDOWN` multiplies it. To show that something
happens early, put the alternative out of reach (a timer of an hour), assert an order of events, or use the
fixture `virtual_time`, with which a deadline is exact.
"""

import asyncio
import inspect
import os
import time
from collections.abc import Callable
from typing import Any

from tests.support.virtual_time import VirtualTime

SLOWDOWN = float(os.environ.get("FAULTLAB_TEST_SLOWDOWN", "3"))
"""How many times slower than an idle machine the tests may run. Set it to 1 to see failures sooner."""

DEFAULT_WITHIN_S = 15.0
"""Even times `SLOWDOWN`, this ends before the faults and leases of a minute that many tests use."""
MAX_WAIT_S = DEFAULT_WITHIN_S * SLOWDOWN
"""The timeout for a blocking call whose result is certain to come."""
MIN_PAUSE_S = 0.005
MAX_PAUSE_S = 0.05
ASYNC_PAUSE_S = 0.01

Errors = type[Exception] | tuple[type[Exception], ...]


def wait_until(
    probe: Callable[[], Any],
    what: str = "",
    within_s: float = DEFAULT_WITHIN_S,
    *,
    holds: Callable[[Any], object] = bool,
    ignoring: Errors = (),
) -> Any:
    """Calls `probe` until `holds` accepts its value, and returns that value.

    Raises AssertionError after `within_s` times `SLOWDOWN` seconds. The message has `what` (by default the
    condition's source) and the last value. An exception of `ignoring` from the probe counts as "not yet".
    """
    __tracebackhide__ = True
    started = time.monotonic()
    while True:
        # Read before the probe, so that a stall is always followed by another attempt.
        waited_s = time.monotonic() - started
        try:
            value = probe()
        except ignoring as error:
            value = error
        else:
            if holds(value):
                return value
        if waited_s > within_s * SLOWDOWN:
            raise AssertionError(_describe_timeout(what or _read_source(probe, holds), waited_s, value))
        # Short waits end promptly, and long waits cost little CPU time.
        time.sleep(min(max(waited_s / 10, MIN_PAUSE_S), MAX_PAUSE_S))


async def until(
    probe: Callable[[], Any],
    what: str = "",
    within_s: float | None = None,
    *,
    holds: Callable[[Any], object] = bool,
    ignoring: Errors = (),
) -> Any:
    """The asynchronous `wait_until`, on the event loop's clock. `probe` may be a coroutine function.

    If that clock is virtual, a slow machine does not show on it, and `SLOWDOWN` does not apply.
    """
    __tracebackhide__ = True
    loop = asyncio.get_running_loop()
    if isinstance(loop.time, VirtualTime):
        deadline_s = loop.time.default_within_s if within_s is None else within_s
    else:
        deadline_s = (DEFAULT_WITHIN_S if within_s is None else within_s) * SLOWDOWN
    started = loop.time()
    while True:
        waited_s = loop.time() - started
        try:
            value = probe()
            if inspect.iscoroutine(value):
                value = await value
        except ignoring as error:
            value = error
        else:
            if holds(value):
                return value
        if waited_s > deadline_s:
            raise AssertionError(_describe_timeout(what or _read_source(probe, holds), waited_s, value))
        await asyncio.sleep(ASYNC_PAUSE_S)


def _describe_timeout(what: str, waited_s: float, last_value: object) -> str:
    return f"waited {waited_s:.1f} s for: {what}\nlast value: {last_value!r}"


def _read_source(probe: Callable[[], Any], holds: Callable[[Any], object]) -> str:
    condition = probe if holds is bool else holds
    try:
        return inspect.getsource(condition).strip()
    except OSError, TypeError:
        return repr(condition)
