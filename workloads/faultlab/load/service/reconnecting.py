"""Makes Locust's HTTP clients replace their connections regularly, as a stream of new users would.

A connection is closed when its pool is about to hand it out again. So no request is interrupted, and sessions
keep their cookies. HttpUser has urllib3's pools, and FastHttpUser has geventhttpclient's.
"""

import random
import time
from collections.abc import Callable
from functools import wraps
from typing import Any, Final
from weakref import WeakKeyDictionary

MAX_RECONNECTS_PER_SECOND: Final = 200
"""The limit for the whole load.

A closed connection keeps its port for a minute, and Linux has 28,000 of them.
"""


class ConnectionLifetimes:
    """Decides which connections are old enough to be replaced."""

    def __init__(
        self, max_lifetime_s: float, max_per_second: int, clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._max_lifetime_s = max_lifetime_s
        self._max_per_second = max_per_second
        self._clock = clock
        self._ends: WeakKeyDictionary[Any, float] = WeakKeyDictionary()
        self._random = random.Random()  # The shared generator is seeded, and draws the users' tasks.
        self._second = 0
        self._replaced = 0

    def begin(self, connection: Any) -> None:
        """Gives a connection a random lifetime, so that users who began together do not all reconnect
        together.
        """
        self._ends[connection] = self._clock() + self._max_lifetime_s * self._random.uniform(0.5, 1)

    def must_close(self, connection: Any) -> bool:
        """Returns whether the connection's lifetime is over and this second's quota allows a replacement,
        which is then counted. An unknown connection is new, and its lifetime begins.
        """
        if connection not in self._ends:
            self.begin(connection)
            return False
        now = self._clock()
        if int(now) != self._second:
            self._second = int(now)
            self._replaced = 0
        if now < self._ends[connection] or self._replaced >= self._max_per_second:
            return False
        self._replaced += 1
        return True


def install(every_ms: int, workers: int) -> None:
    """Patches the connection pools of urllib3 and geventhttpclient, so that this process replaces its
    connections about every `every_ms`. The workers share `MAX_RECONNECTS_PER_SECOND`.
    """
    # Imported late: Locust has to patch `ssl` first.
    from geventhttpclient.connectionpool import ConnectionPool
    from urllib3 import HTTPConnectionPool

    lifetimes = ConnectionLifetimes(every_ms / 1000, MAX_RECONNECTS_PER_SECOND // workers)
    plain_get = HTTPConnectionPool._get_conn
    fast_get = ConnectionPool.get_socket

    @wraps(plain_get)
    def get_connection(pool: Any, *arguments: Any, **options: Any) -> Any:
        connection = plain_get(pool, *arguments, **options)
        if connection.is_closed or lifetimes.must_close(connection):
            connection.close()  # It opens again with its next request.
            lifetimes.begin(connection)
        return connection

    @wraps(fast_get)
    def get_socket(pool: Any) -> Any:
        while lifetimes.must_close(connection := fast_get(pool)):
            pool.release_socket(connection)
        return connection

    HTTPConnectionPool._get_conn = get_connection  # type: ignore[method-assign,assignment]
    ConnectionPool.get_socket = get_socket  # type: ignore[method-assign,assignment]
