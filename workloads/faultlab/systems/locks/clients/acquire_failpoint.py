"""The failpoint `insideAcquire`, for a lock whose code the lab does not know.

It lies before the last request of an attempt that is about to succeed, which is where a lock that needs
several requests is half taken. An earlier attempt shows how many requests there are. If an attempt has only
one, or Python does not see its requests, the failpoint lies behind it, before the caller learns of the lock.
"""

import socket
import sys
from types import FrameType
from typing import Final

from faultlab.locks import Hold, Locker
from faultlab.runtime.failpoints import is_awaited, moment

INSIDE_ACQUIRE: Final = "insideAcquire"
_SENDING_METHODS: Final = frozenset({"send", "sendall", "sendmsg"})


class AcquireFailpoint:
    """Acquires locks for one thread, and counts its requests while a fault waits for the failpoint."""

    def __init__(self) -> None:
        self._usual_requests: int | None = None
        """The number of requests of the last successful attempt that was counted."""

    def acquire(self, locker: Locker, name: str, lease_s: float, wait_s: float) -> Hold:
        """Calls `locker.acquire`, and passes the failpoint if possible."""
        if not is_awaited(INSIDE_ACQUIRE):
            return locker.acquire(name, lease_s, wait_s)
        attempt = locker.attempts
        requests = 0

        def count_request(_frame: FrameType, event: str, function: object) -> None:
            nonlocal attempt, requests
            if event != "c_call" or not _is_sending(function):
                return
            requests = requests + 1 if attempt == locker.attempts else 1
            attempt = locker.attempts
            if requests > 1 and requests == self._usual_requests:
                moment(INSIDE_ACQUIRE)

        sys.setprofile(count_request)
        try:
            hold = locker.acquire(name, lease_s, wait_s)
        finally:
            sys.setprofile(None)
        if requests <= 1:
            moment(INSIDE_ACQUIRE)
        self._usual_requests = requests
        return hold


def _is_sending(function: object) -> bool:
    """Returns whether a built-in function is a socket's method that sends."""
    is_of_socket = isinstance(getattr(function, "__self__", None), socket.socket)
    return is_of_socket and getattr(function, "__name__", "") in _SENDING_METHODS
