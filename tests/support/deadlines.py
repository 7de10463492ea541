"""Retries for the few tests that must beat a real timer, such as a lease that etcd or the kernel counts.

    def attempt(scale: int) -> None:
        hold = lock.acquire("x", 2.0 * scale, None)
        ...
        assert_in_time(time.monotonic() < hold.valid_until, "the lease is renewed")

    retry_if_late(attempt)

A stall of the machine spoils one attempt, and fits into the longer timers of the next. Broken code is late at
every scale. Any other failure ends the test at once. Where possible, use a fake clock or a timer of an hour.
"""

from collections.abc import Awaitable, Callable
from contextlib import suppress

SCALES = (1, 3, 6)
"""What each attempt multiplies its timers by."""


class TooLate(AssertionError):
    """A failure that a stall of the machine could explain."""


def assert_in_time(condition: object, what: str) -> None:
    """Raises TooLate unless the condition holds. `what` says what was expected."""
    __tracebackhide__ = True
    if not condition:
        raise TooLate(f"not in time: {what}")


def retry_if_late(attempt: Callable[[int], object], *late_errors: type[Exception]) -> None:
    """Calls `attempt` with each of `SCALES` until it raises neither TooLate nor one of `late_errors`."""
    for scale in SCALES[:-1]:
        with suppress(TooLate, *late_errors):
            attempt(scale)
            return
    attempt(SCALES[-1])


async def retry_if_late_async(attempt: Callable[[int], Awaitable[object]]) -> None:
    """The asynchronous `retry_if_late`."""
    for scale in SCALES[:-1]:
        with suppress(TooLate):
            await attempt(scale)
            return
    await attempt(SCALES[-1])
