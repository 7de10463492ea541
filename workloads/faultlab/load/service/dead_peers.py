"""Gives Locust's HTTP clients a default timeout for a peer that has gone.

On a cluster, a request that is sent just as its pod goes away may get neither an answer nor a reset, which
looks like a service that never recovers. TCP tells the two apart: the kernel of a hanging server still
acknowledges data and keepalive probes. So such a request stays open, and the judge sees the hang.
"""

import math
import socket
import sys
from functools import wraps
from typing import Any, Final

GRACE_MS: Final = 3000
"""Lets a response that is only late still arrive, after a few retransmissions."""


def install(timeout_ms: float) -> None:
    """Makes new connections of urllib3 and geventhttpclient fail once their peer has acknowledged nothing for
    `timeout_ms` and `GRACE_MS`.
    """
    if sys.platform != "linux":  # Pods run on Linux, and only the lab's tests run a load elsewhere.
        return
    # Imported late: Locust has to patch `ssl` first.
    from geventhttpclient.connectionpool import ConnectionPool
    from urllib3.connection import HTTPConnection

    limit_s = math.ceil((timeout_ms + GRACE_MS) / 1000)
    options: list[Any] = [
        (socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, limit_s * 1000),
        (socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1),
        (socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, min(limit_s - 2, 60)),
        (socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, 1),
    ]
    HTTPConnection.default_socket_options.extend(options)
    create = ConnectionPool._create_tcp_socket

    @wraps(create)
    def create_socket(pool: Any, *arguments: Any) -> Any:
        connection = create(pool, *arguments)
        for option in options:
            connection.setsockopt(*option)
        return connection

    ConnectionPool._create_tcp_socket = create_socket  # type: ignore[method-assign,assignment]
