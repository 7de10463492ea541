"""Keeps requests that are meant to take long, such as long polls, out of the figures that abort a run."""

import re
from functools import lru_cache
from typing import Any, Final

from faultlab.contract.timeouts import Timeouts

MAX_CACHED_NAMES: Final = 1024
_ORIGIN: Final = re.compile(r"^https?://[^/]*")
"""An open request is known by its URL, of which Locust will report only the path."""


class LongRequests:
    """The requests whose endpoint has a timeout of its own that is longer than `requestTimeout`."""

    def __init__(self, timeouts: Timeouts) -> None:
        self._timeouts = timeouts
        self._timeout_ms = lru_cache(MAX_CACHED_NAMES)(timeouts.timeout_ms_for)
        self.exist = timeouts.longest_ms > timeouts.request_ms

    def is_in_time(self, method: Any, name: Any, waited_ms: float) -> bool:
        """Returns whether the request's endpoint has a timeout longer than `requestTimeout`, and `waited_ms`
        is still within that timeout.
        """
        if not self.exist:
            return False
        timeout_ms = self._timeout_ms(f"{method} {_ORIGIN.sub('', str(name))}")
        return timeout_ms > self._timeouts.request_ms and waited_ms <= timeout_ms

    def may_be_in_time(self, waited_ms: float) -> bool:
        """Like `is_in_time`, for a custom client's request, which has no name until it ends."""
        return self.exist and waited_ms <= self._timeouts.longest_ms
