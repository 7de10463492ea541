"""Finds out whether a node can divert and end connections, by doing it in a network that is thrown away.

The checks start no relay: only the kernel differs between nodes, and the start would slow every agent.
"""

import select
import socket
import subprocess
from contextlib import closing
from typing import Final

from pyroute2 import IPRoute

from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.injectors.contract import ALLOW_PTRACE, CapabilityCheck
from faultlab_chaos.injectors.http.direct import GRACE_S, DirectConnections
from faultlab_chaos.injectors.http.diversion import Diversion
from faultlab_chaos.injectors.subject import LEASE_MS, TIMEOUT_S
from faultlab_chaos.kernel_modules import HTTP_MODULES


def _listen_on_loopback() -> socket.socket:
    """Brings the loopback interface up, and returns a TCP server socket on a free port of 127.0.0.1."""
    with IPRoute() as route:
        route.link("set", index=socket.if_nametoindex("lo"), state="up")
    return socket.create_server(("127.0.0.1", 0))


def _try_diversion() -> None:
    """Diverts a test server's port, and raises KernelRefused unless a new connection is diverted."""
    with (
        _listen_on_loopback() as server,
        closing(Diversion(server.getsockname()[1], with_loopback=True)) as diversion,
        closing(DirectConnections(server.getsockname()[1], with_loopback=True)) as direct,
    ):
        try:
            listeners = direct.find_listeners()
        except OSError as error:
            raise KernelRefused(
                f"cannot list connections: {error.strerror}; the node needs the module tcp_diag"
            ) from error
        diversion.renew(LEASE_MS, listeners, ())
        with socket.create_connection(server.getsockname(), TIMEOUT_S), select.epoll() as poller:
            poller.register(server, select.EPOLLIN)
            poller.register(diversion.listeners[0], select.EPOLLIN)
            if [ready for ready, _ in poller.poll(TIMEOUT_S)] != [diversion.listeners[0].fileno()]:
                raise KernelRefused("the kernel accepted the fault, but a connection went around it")


def _try_ending_connection() -> None:
    """Ends a test connection that another process holds. Raises KernelRefused if none was ended."""
    with (
        _listen_on_loopback() as server,
        socket.create_connection(server.getsockname(), TIMEOUT_S),
        closing(DirectConnections(server.getsockname()[1], with_loopback=True)) as direct,
    ):
        # Another process has to hold the connection, because the agent may always copy its own descriptors.
        with server.accept()[0] as accepted:
            holder = subprocess.Popen(["sleep", str(int(TIMEOUT_S))], stdin=accepted.fileno())
        with holder:
            try:
                direct.begin(0)
                direct.update(GRACE_S, end=True)
            finally:
                holder.kill()
        if not direct.ended:
            raise KernelRefused("an open connection was not found: write openConnections: keep")


CHECKS: Final = {
    "http": CapabilityCheck(
        "HttpFault: lead a pod's new connections through a relay",
        _try_diversion,
        f"use Linux 5.12 or later, and on the node run `modprobe -a {' '.join(HTTP_MODULES)}`",
        HTTP_MODULES,
    ),
    "endConnections": CapabilityCheck(
        "HttpFault: end the connections that are older",
        _try_ending_connection,
        f"{ALLOW_PTRACE}; or write openConnections: keep",
    ),
}
