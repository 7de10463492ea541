"""Resets a pod's established connections. The shaper cannot, because an idle one sends it no packet."""

from collections.abc import Collection
from contextlib import closing
from ipaddress import ip_address

from faultlab_chaos import sock_diag
from faultlab_chaos.contract.traffic import is_probe_port
from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.injectors.contract import ALLOW_PTRACE
from faultlab_chaos.injectors.disconnect import disconnect, find_descriptors
from faultlab_chaos.netlink import Netlink
from faultlab_chaos.tracing.processes import read_network_inode


def reset_established(peer_addresses: Collection[str], ports: Collection[int]) -> int:
    """Resets the TCP connections with these peers in the calling thread's network, and returns their number.

    Empty `ports` mean all ports. Raises KernelRefused if a connection is still established afterwards.
    """
    peers = set(map(ip_address, peer_addresses))
    count = 0
    try:
        with closing(Netlink(sock_diag.SOCK_DIAG)) as netlink:
            covered: dict[int, sock_diag.TcpSocket] = {}
            for connection in sock_diag.iter_tcp_sockets(netlink, (sock_diag.ESTABLISHED,)):
                # A connection that no process has accepted yet has no inode.
                if connection.inode and connection.peer in peers and _uses_ports(connection, ports):
                    covered[connection.inode] = connection
            descriptors = find_descriptors(covered, read_network_inode("thread-self"))
            for descriptor in descriptors.values():
                count += disconnect(descriptor)
            for connection in covered.values():
                current = sock_diag.refresh_socket(netlink, connection)
                if current is not None and current.state == sock_diag.ESTABLISHED:
                    raise KernelRefused(f"cannot find the process of an open connection: {ALLOW_PTRACE}")
    except OSError as error:
        advice = ALLOW_PTRACE if isinstance(error, PermissionError) else "leave reset.idle out"
        raise KernelRefused(f"cannot reset an open connection ({error.strerror}): {advice}") from error
    return count


def _uses_ports(connection: sock_diag.TcpSocket, ports: Collection[int]) -> bool:
    """Returns whether the connection has one of the ports, if any are given, and is not the lab's probe."""
    ends = {connection.own_port, connection.peer_port}
    return not any(map(is_probe_port, ends)) and (not ports or not ends.isdisjoint(ports))
