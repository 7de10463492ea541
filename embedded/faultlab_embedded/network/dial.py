"""Connections to a pod's own loopback, made inside its network namespace: nothing else can be reached so."""

from __future__ import annotations

import asyncio
import contextlib
import os
import socket

from faultlab_embedded.network.bridge import in_own_thread
from faultlab_embedded.node.runtime import syscalls as sc

CONNECT_TIMEOUT_S = 5.0
_LOOPBACK = {socket.AF_INET: "127.0.0.1", socket.AF_INET6: "::1"}


async def dial(namespace: int | None, port: int) -> socket.socket:
    """A connection to `port` on the loopback of a network namespace (a descriptor, which stays the caller's),
    or of this process's own where it is None. Raises OSError, which TimeoutError is, with the first refusal.
    """
    refusals: list[OSError] = []
    endpoints = await _sockets(namespace)
    while endpoints:
        endpoint = endpoints.pop(0)
        try:
            async with asyncio.timeout(CONNECT_TIMEOUT_S):
                await asyncio.get_running_loop().sock_connect(endpoint, (_LOOPBACK[endpoint.family], port))
        except OSError as error:
            endpoint.close()
            refusals.append(error)
        except BaseException:
            endpoint.close()
            raise
        else:
            for other in endpoints:
                other.close()
            return endpoint
    raise refusals[0]


async def _sockets(namespace: int | None) -> list[socket.socket]:
    """One for each family; a socket belongs to the namespace in which it was made, whoever uses it then."""
    if namespace is None:
        return _make()
    held = os.dup(namespace)  # the pod may end meanwhile

    def inside() -> list[socket.socket]:
        try:
            sc.setns(held, sc.CLONE_NEWNET)
            return _make()
        finally:
            os.close(held)

    return await in_own_thread(inside)


def _make() -> list[socket.socket]:
    sockets = [socket.socket(socket.AF_INET, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)]
    with contextlib.suppress(OSError):  # a kernel without IPv6
        sockets.append(socket.socket(socket.AF_INET6, socket.SOCK_STREAM | socket.SOCK_NONBLOCK))
    return sockets
