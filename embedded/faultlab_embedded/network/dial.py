"""Connects to a pod's loopback from inside its network namespace, so that nothing else can be reached."""

import asyncio
import contextlib
import os
import socket

from faultlab_embedded.network.bridge import run_in_own_thread
from faultlab_embedded.node.runtime import syscalls as sc

CONNECT_TIMEOUT_S = 5.0
_LOOPBACK = {socket.AF_INET: "127.0.0.1", socket.AF_INET6: "::1"}


async def dial(namespace: int | None, port: int) -> socket.socket:
    """Connects to `port` on the loopback of a network namespace, trying IPv4 and then IPv6.

    `namespace` is a descriptor, which the caller still owns, or None for this process's own namespace. Raises
    the first OSError (which may be a TimeoutError) if every attempt fails.
    """
    refusals: list[OSError] = []
    endpoints = await _create_sockets_in(namespace)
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


async def _create_sockets_in(namespace: int | None) -> list[socket.socket]:
    """Creates one socket per address family in the namespace.

    A socket belongs to the namespace in which it was created, whichever thread uses it later.
    """
    if namespace is None:
        return _create_sockets()
    netns_fd = os.dup(namespace)  # the pod may end meanwhile

    def inside() -> list[socket.socket]:
        try:
            sc.setns(netns_fd, sc.CLONE_NEWNET)
            return _create_sockets()
        finally:
            os.close(netns_fd)

    return await run_in_own_thread(inside)


def _create_sockets() -> list[socket.socket]:
    """Returns a non-blocking TCP socket for IPv4, and one for IPv6 if the kernel supports IPv6."""
    sockets = [socket.socket(socket.AF_INET, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)]
    with contextlib.suppress(OSError):  # a kernel without IPv6
        sockets.append(socket.socket(socket.AF_INET6, socket.SOCK_STREAM | socket.SOCK_NONBLOCK))
    return sockets
