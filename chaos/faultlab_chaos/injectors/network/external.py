"""Finds the addresses that a fault on hosts outside the cluster covers in a pod.

The operator exempts what the API server knows. The agent adds what only the node knows, whatever the request
says: the addresses from which the kubelet probes, and the pod's name servers.
"""

import socket
from collections.abc import Iterable
from contextlib import closing, suppress
from ipaddress import ip_address
from typing import Final

from faultlab_chaos import netlink
from faultlab_chaos.agent.limits import check_count
from faultlab_chaos.contract.address_set import NEVER_EXTERNAL, AddressSet
from faultlab_chaos.contract.wire import MAX_EXEMPT, MAX_EXTERNAL, ExternalHosts
from faultlab_chaos.errors import RequestRefused
from faultlab_chaos.shaping.messages import Ranges
from faultlab_chaos.traffic import dns

_RTM_GETADDR: Final = 22
_ADDRESS_HEADER_BYTES: Final = 8
_IFA_ADDRESS = 1
_IFA_LOCAL = 2


def check(injection_id: str, hosts: ExternalHosts) -> None:
    """Raises RequestRefused if the hosts exceed a limit or are not valid addresses."""
    check_count(f"external addresses of {injection_id}", len(hosts.networks), MAX_EXTERNAL)
    check_count(f"exempt addresses of {injection_id}", len(hosts.exempt), MAX_EXEMPT)
    try:
        AddressSet.of((*hosts.networks, *hosts.exempt))
    except ValueError as error:
        raise RequestRefused(f"{injection_id} names hosts that are no addresses: {error}") from error


def list_node_addresses() -> tuple[str, ...]:
    """Returns the addresses of all interfaces in the calling thread's network. Raises OSError."""
    with closing(netlink.Netlink(netlink.ROUTE)) as route:
        entries = route.dump(_RTM_GETADDR, bytes(_ADDRESS_HEADER_BYTES))
    found: list[str] = []
    for entry in entries:
        if entry[0] in (socket.AF_INET, socket.AF_INET6):
            fields = dict(netlink.parse_attributes(entry[_ADDRESS_HEADER_BYTES:]))
            found.append(socket.inet_ntop(entry[0], fields.get(_IFA_LOCAL) or fields[_IFA_ADDRESS]))
    return tuple(found)


def compute_ranges(hosts: ExternalHosts, own_addresses: Iterable[str], pid: int) -> Ranges:
    """Returns the address ranges that a fault on `hosts` covers in the pod of process `pid`.

    Leaves out the exempt hosts, the node's addresses (`own_addresses`) and the pod's name servers.
    """
    exempt = [*hosts.exempt, *own_addresses]
    for server in dns.read_resolver(pid).servers:
        with suppress(ValueError):
            exempt.append(str(ip_address(server.partition("%")[0])))
    covered = AddressSet.of(hosts.networks) - AddressSet.of(exempt) - NEVER_EXTERNAL
    return tuple(covered.intervals())
