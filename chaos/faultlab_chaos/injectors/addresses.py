"""The addresses whose packets no fault may touch."""

import socket
from ipaddress import IPv6Address, ip_address

from faultlab_chaos.sockets import get_family


def explain_protection(source: str, *, is_service: bool = False) -> str:
    """Returns why no fault may touch packets from this address, or an empty string if a fault may.

    `is_service` skips the test for the node's own addresses: kube-proxy in IPVS mode gives the node the
    address of every Service, but the node sends nothing from it.
    """
    try:
        address = ip_address(source)
    except ValueError:
        return f"source {source!r} is not an IP address: name pods by their pod addresses"
    if address.is_loopback or address.is_unspecified or address.is_multicast:
        return f"source {source} is not a pod address: a pod always hears itself"
    if isinstance(address, IPv6Address) and (
        address.is_link_local or address.scope_id or address.ipv4_mapped
    ):
        return f"source {source} is not a pod address: name pods by the addresses in their status"
    if not is_service and _is_own_address(source):
        return (
            f"source {source} is an address of this node: the fault would hit kubelet's probes and the "
            "lab itself; name pods by their pod address"
        )
    return ""


def _is_own_address(address: str) -> bool:
    """Returns whether the address belongs to this node, according to the routing table. Sends no packet."""
    try:
        with socket.socket(get_family(address), socket.SOCK_DGRAM) as probe_socket:
            probe_socket.connect((address, 9))
            return ip_address(probe_socket.getsockname()[0]) == ip_address(address)
    except OSError:
        return False  # No route, or a kernel without this family: then it is not the node's address.
