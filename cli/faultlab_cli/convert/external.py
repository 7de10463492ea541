"""Converts the `externalTargets` of a NetworkChaos into the hosts and ports of NetworkFaults."""

import itertools
import re
from contextlib import suppress
from typing import Final

from faultlab_chaos.contract.address_set import AddressSet
from faultlab_cli.convert.draft import Draft, NoEquivalent
from faultlab_cli.files.manifest_files import Document
from faultlab_cli.witness.manifests import Spec, split_host_and_port
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.network.external import normalize_network
from faultlab_operator.faults.network.resource import MAX_HOSTS

_SERVICE: Final = re.compile(r".*\.svc(\.cluster\.local)?\.?|kubernetes\.default")
_PACKET_CHANGING_EFFECTS: Final = ("duplicate", "corrupt")


def convert_external_targets(spec: Spec, links: Document, effects: Document, draft: Draft) -> list[Document]:
    """Returns the fields of each NetworkFault for the external targets; an empty list if no host converts.

    `links` has the faults' `of` and `direction`.
    """
    draft.converted_paths.add("externalTargets")
    if links["direction"] != "in" and (
        dropped := [name for name in _PACKET_CHANGING_EFFECTS if name in effects]
    ):
        effects = {name: effect for name, effect in effects.items() if name not in dropped}
        reason = f"the lab does not {' or '.join(dropped)} packets to a host outside the cluster"
        if not effects:
            raise NoEquivalent(f"{reason}: direction: from does it to the host's answers")
        draft.notes.append(f"{reason}, so that is dropped there")
    groups = _group_hosts_by_ports(spec, draft)
    if groups:
        draft.notes.append(
            "for externalTargets the cluster's own addresses are exempt, and names are resolved in the pods"
        )
    if any(
        _parse_addresses(hosts_a) & _parse_addresses(hosts_b)
        for hosts_a, hosts_b in itertools.combinations(groups.values(), 2)
    ):
        draft.notes.append("some externalTargets overlap and have different ports: their effects add up")
    faults = []
    for ports, hosts in groups.items():
        for start in range(0, len(hosts), MAX_HOSTS):
            host_fields = {"externalHosts": hosts[start : start + MAX_HOSTS], "ports": list(ports) or None}
            faults.append(links | host_fields | effects)
    return faults


def _group_hosts_by_ports(spec: Spec, draft: Draft) -> dict[tuple[int, ...], list[str]]:
    """Groups the external hosts by their ports, because a fault's ports apply to all its hosts.

    An empty tuple of ports means all ports.
    """
    ports_by_host: dict[str, set[int]] = {}
    for host, port in map(split_host_and_port, spec.external_targets):
        try:
            normalize_network(host)
        except Refusal as error:
            raise NoEquivalent(f"externalTargets: {error}") from error
        if _SERVICE.fullmatch(host):
            draft.notes.append(f"{host} is dropped: it is a Service, and the cluster's addresses are exempt")
        else:
            ports_by_host.setdefault(host, set()).add(port)
    groups: dict[tuple[int, ...], list[str]] = {}
    for host, ports in ports_by_host.items():
        groups.setdefault(() if 0 in ports else tuple(sorted(ports)), []).append(host)
    return groups


def _parse_addresses(hosts: list[str]) -> AddressSet:
    """Returns the addresses and networks among the hosts. Host names are skipped."""
    addresses = AddressSet()
    for host in hosts:
        with suppress(ValueError):  # A name.
            addresses |= AddressSet.of([host])
    return addresses
