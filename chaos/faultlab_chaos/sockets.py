"""Sockets and addresses of both IP families."""

import socket


def get_family(address: str) -> socket.AddressFamily:
    """Returns an IP address's family. Raises OSError for anything else, so that no name is ever looked up."""
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    socket.inet_pton(family, address)
    return family


def open_bound_socket(kind: socket.SocketKind) -> socket.socket:
    """Returns a non-blocking socket on a free port, for both families if the kernel has IPv6."""
    is_dual_stack = socket.has_dualstack_ipv6()
    new_socket = socket.socket(
        socket.AF_INET6 if is_dual_stack else socket.AF_INET, kind | socket.SOCK_NONBLOCK
    )
    try:
        if is_dual_stack:
            new_socket.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
        new_socket.bind(("", 0))
    except OSError:
        new_socket.close()
        raise
    return new_socket
