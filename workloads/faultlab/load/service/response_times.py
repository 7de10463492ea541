"""Checks the `response_time` of a custom client against the load's own clock.

The load does not see such a request begin. It sees the earliest moment at which a plain call can have begun:
the start of the task, or the end of the greenlet's last request or sleep. That measurement is too short for a
client that reports a whole job, and too long for one that prepares its request. So it replaces only numbers
that are not in milliseconds.
"""

import time
from collections import Counter
from functools import wraps
from typing import Any, Final

import gevent

UNIT_FACTOR: Final = 1000
"""The factor between neighbouring units of time."""
MIN_COVERED_SHARE: Final = 0.8
"""A plain call takes at least this share of the measured time. The rest is the code around it."""
_RESUMED: Final = "faultlab_resumed_ns"


def watch_sleeps() -> None:
    """Notes when each greenlet wakes up. Call it before the Locust file imports `sleep`."""
    plain_sleep = gevent.sleep

    @wraps(plain_sleep)
    def sleep(*arguments: Any, **options: Any) -> None:
        plain_sleep(*arguments, **options)
        mark_resumed(gevent.getcurrent(), time.monotonic_ns())

    gevent.sleep = sleep
    time.sleep = sleep


def mark_resumed(greenlet: Any, now_ns: int) -> int:
    """Notes that a request or a sleep of the greenlet ends now. Returns when the previous one ended, or 0."""
    previous_ns: int = getattr(greenlet, _RESUMED, 0)
    setattr(greenlet, _RESUMED, now_ns)
    return previous_ns


class ResponseTimes:
    """Decides for each type of request, by the majority of its reports, whether they are in milliseconds."""

    def __init__(self) -> None:
        self._misfits: Counter[str] = Counter()
        """For each request type, the reports that did not fit the clock minus the reports that did."""

    def choose_ns(
        self, request_type: str, reported_ns: int, measured_ns: int, *, limit_ns: int, is_in_task: bool
    ) -> int:
        """Returns a request's duration. Nothing can have taken longer than `limit_ns`.

        Outside a task, a greenlet may wait for a message that it has not asked for. There the measurement
        counts only if it matches the report in another unit.
        """
        if reported_ns <= 0:  # An event without a duration, such as a message of a stream.
            return 1
        ratio = reported_ns / measured_ns
        is_impossible = reported_ns > limit_ns
        matches_other_unit = any(
            MIN_COVERED_SHARE < share <= 1 for share in (ratio * UNIT_FACTOR, ratio / UNIT_FACTOR)
        )
        is_nearer_to_seconds = is_in_task and ratio < UNIT_FACTOR**-0.5
        self._misfits[request_type] += (
            1 if is_impossible or matches_other_unit or is_nearer_to_seconds else -1
        )
        return measured_ns if is_impossible or self._misfits[request_type] > 0 else reported_ns
