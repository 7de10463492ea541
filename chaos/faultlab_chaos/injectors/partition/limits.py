"""Refuses unsafe partitions: more than a node takes, and addresses that must not be cut."""

import ipaddress
from typing import Final

from faultlab_chaos.agent.limits import check_count, check_pod
from faultlab_chaos.contract.wire import DropRule, PartitionInjection

MAX_DEAF_PODS: Final = 256
MAX_SOURCES: Final = 1024
MAX_TABLES_PER_POD: Final = 64


def check_partition(injection: PartitionInjection) -> None:
    """Raises RequestRefused for one beyond a bound."""
    check_count(f"deaf pods of {injection.id}", len(injection.deaf), MAX_DEAF_PODS)
    for rule in injection.deaf:
        check_pod(rule.pod)
        check_count(f"sources of {injection.id}", len(all_sources(rule)), MAX_SOURCES)


def check_sources(injection: PartitionInjection) -> str:
    """Returns the reason why this injection's addresses cannot be cut; empty if they can.

    Not a refusal of the whole request: the owner's other faults are to be renewed all the same.
    """
    for rule in injection.deaf:
        for source in all_sources(rule):
            try:
                address = ipaddress.ip_address(source)
            except ValueError:
                return f"source {source!r} is not an IP address: name pods by their pod addresses"
            if address.is_loopback or address.is_unspecified or address.is_multicast:
                return f"source {source} is not a pod address: a pod always hears itself"
            if isinstance(address, ipaddress.IPv6Address) and (
                address.is_link_local or address.scope_id or address.ipv4_mapped
            ):
                return f"source {source} is not a pod address: name pods by the addresses in their status"
    return ""


def all_sources(rule: DropRule) -> tuple[str, ...]:
    """Returns the rule's IPv4 and IPv6 sources."""
    return (*rule.sources, *rule.ipv6_sources)
