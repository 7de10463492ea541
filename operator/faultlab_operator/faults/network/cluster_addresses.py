"""Collects the cluster's own addresses, which a fault on hosts outside it leaves alone.

Ranges alone fail where pods share a subnet with databases, and single addresses are late for a new pod.
"""

import asyncio
from collections.abc import Awaitable, Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import chain
from typing import TYPE_CHECKING, NamedTuple

from faultlab_chaos.contract.address_set import AddressSet
from faultlab_operator.core.cache import Object
from faultlab_operator.errors import KubeError, NotFound, Refused
from faultlab_operator.faults.errors import NotYet

if TYPE_CHECKING:
    from faultlab_operator.services import Services


class ClusterAddresses(NamedTuple):
    owners: dict[str, AddressSet]
    """The addresses by a description of their owner, such as `a Service`."""
    complete: bool
    """False if there may be further addresses in namespaces that the operator may not read."""

    @property
    def everything(self) -> AddressSet:
        """The union of the addresses of all owners in the cluster."""
        found = AddressSet()
        for addresses in self.owners.values():
            found |= addresses
        return found

    def find_owner(self, addresses: AddressSet) -> str:
        """Returns the description of an owner of some of these addresses, or an empty string if there is
        none.
        """
        return next((owner for owner, own in self.owners.items() if addresses & own), "")


async def read(services: Services) -> ClusterAddresses:
    """Reads the addresses of the cluster's nodes, API server, Services and pods. Raises NotYet.

    It takes the declared ranges, and single addresses too, because many network plugins ignore the nodes'
    ranges and give pods addresses from the same subnet as a cloud's databases.
    """
    kube = services.kube
    namespaces = services.settings.watch_namespaces

    async def list_if_available(kind: str, namespace: str | None, labels: dict[str, str]) -> Sequence[Object]:
        with suppress(NotFound, Refused):  # An older cluster, or a namespace that is not served.
            return await kube.list(kind, namespace, labels)
        return []

    lists: list[Awaitable[Sequence[Object]]] = [
        kube.list("Node"),
        list_if_available("ServiceCIDR", None, {}),
        list_if_available("EndpointSlice", "default", {"kubernetes.io/service-name": "kubernetes"}),
        *(
            [list_if_available("Service", namespace, {}) for namespace in namespaces]
            or [kube.list("Service")]
        ),
    ]
    try:
        nodes, service_cidrs, api_server, *by_namespace = await asyncio.gather(*lists)
    except KubeError as error:
        raise NotYet("ClusterUnknown", f"the cluster's own addresses cannot be read: {error}") from error
    flatten = chain.from_iterable
    pod_addresses = _parse_addresses(flatten(services.cache.pod_addresses.values()))
    pod_ranges = _parse_addresses(flatten((node.get("spec") or {}).get("podCIDRs") or () for node in nodes))
    service_ranges = _parse_addresses(
        flatten(service_cidr["spec"]["cidrs"] for service_cidr in service_cidrs)
    )
    service_addresses = _parse_addresses(flatten(map(_iter_service_addresses, flatten(by_namespace))))
    owners = {
        "a node": _parse_addresses(flatten(map(_iter_node_addresses, nodes))),
        "the API server": _parse_addresses(flatten(map(_iter_endpoint_addresses, api_server))),
        "a Service": service_ranges | service_addresses,
        "a pod": pod_ranges | pod_addresses,
    }
    # Declared ranges also cover the namespaces that the operator cannot read, if the plugin keeps to them.
    are_ranges_reliable = bool(service_ranges) and not pod_addresses - pod_ranges
    return ClusterAddresses(owners, complete=are_ranges_reliable or not namespaces)


def _iter_node_addresses(node: Object) -> Iterator[str]:
    """Yields the node's internal and external IP addresses."""
    for address in (node.get("status") or {}).get("addresses") or ():
        if address["type"] in ("InternalIP", "ExternalIP"):
            yield address["address"]


def _iter_endpoint_addresses(endpoints: Object) -> Iterator[str]:
    """Yields the addresses of all endpoints in an EndpointSlice."""
    for endpoint in endpoints.get("endpoints") or ():
        yield from endpoint["addresses"]


def _iter_service_addresses(service: Object) -> Iterator[str]:
    """Yields a Service's cluster, external and load balancer IPs; some may be empty or `None`."""
    spec = service["spec"]
    yield from spec.get("clusterIPs") or [spec.get("clusterIP") or ""]
    yield from spec.get("externalIPs") or ()
    for ingress in ((service.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ():
        yield ingress.get("ip") or ""


def _parse_addresses(texts: Iterable[str]) -> AddressSet:
    """Parses addresses and ranges, skipping anything else, such as the `None` of a headless Service."""
    intervals: list[tuple[bytes, bytes]] = []
    for text in texts:
        with suppress(ValueError):
            intervals += AddressSet.of([text]).intervals()
    return AddressSet.from_intervals(intervals)
