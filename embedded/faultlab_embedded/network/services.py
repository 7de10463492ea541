"""Services' addresses, and where connections to them go. Pure."""

import hashlib
from collections.abc import Collection, Iterator, Mapping
from ipaddress import ip_address, ip_network
from typing import Final, NamedTuple

from faultlab_embedded.kinds.conditions import has_condition
from faultlab_embedded.kinds.podspec import resolve_service_port
from faultlab_kube.objects import Object, get_labels

Key = tuple[str, str]
"""A Service's namespace and name."""

_RANGE_OFFSET: Final = 0x8000
"""The offset of the Service range in the pod subnet: 198.18.128.0 and up, fd10:88::8000 and up."""
_RANGE_SIZE: Final = 4096


class Backend(NamedTuple):
    address: str
    port: int


class Forward(NamedTuple):
    """One port of a Service, and the ready pods behind it."""

    address: str
    protocol: str
    port: int
    backends: tuple[Backend, ...]


def get_key(obj: Object) -> Key:
    """Returns the object's namespace and name."""
    return obj["metadata"].get("namespace", ""), obj["metadata"].get("name", "")


def pick_free_address(subnet: str, key: Key, taken: Collection[str]) -> str | None:
    """Picks a free address for a Service, or None if all are taken. A recreated Service gets the same one."""
    first = ip_network(subnet)[_RANGE_OFFSET]
    start = _hash_strings(*key)
    candidates = (str(first + (start + step) % _RANGE_SIZE) for step in range(_RANGE_SIZE))
    return next((candidate for candidate in candidates if candidate not in taken), None)


def assign_addresses(services: Mapping[Key, Object], subnet: str) -> dict[Key, str]:
    """Returns the address that each Service's name resolves to. Headless Services have none.

    This is the Service's `clusterIP`, unless pods have no route to it: because its author chose it, or
    because the world had another subnet when the Service was created.
    """
    stored = {key: services[key]["spec"].get("clusterIP") for key in sorted(services)}
    virtual = {key: address for key, address in stored.items() if address not in (None, "", "None")}
    owners = {address: key for key, address in virtual.items() if _is_in_range(address, subnet)}
    addresses = {key: address for address, key in owners.items()}
    for key in sorted(virtual.keys() - addresses.keys()):
        if address := pick_free_address(subnet, key, set(addresses.values())):
            addresses[key] = address
    return addresses


def is_draining(pod: Object) -> bool:
    """Returns whether the pod is being deleted but still Ready, as during its preStop hook."""
    return has_condition(pod, "Ready") and "deletionTimestamp" in pod["metadata"]


def build_forwards(
    service: Object, address: str, endpoints: Object | None, client: str, draining: Collection[Object] = ()
) -> Iterator[Forward]:
    """Yields the Service's ports as one client sees them. With session affinity, it always gets the same pod.

    Like kube-proxy, a port without ready endpoints falls back on the Service's pods among `draining`.
    """
    spec = service["spec"]
    for port in spec.get("ports") or ():
        backends = sorted(_iter_ready_backends(endpoints or {}, port, address))
        backends = backends or sorted(_iter_draining_backends(service, port, address, draining))
        if backends and spec.get("sessionAffinity") == "ClientIP":
            backends = [max(backends, key=lambda backend: _hash_strings(client, backend.address))]
        yield Forward(address, port["protocol"], port["port"], tuple(backends))


def _iter_ready_backends(endpoints: Object, port: Object, address: str) -> Iterator[Backend]:
    """Yields the ready endpoints of a Service port that are in the IP family of `address`."""
    for subset in endpoints.get("subsets") or ():
        for offered in subset.get("ports") or ():
            for ready in subset.get("addresses") or ():
                if offered.get("name") == port.get("name") and _is_same_family(ready.get("ip", ""), address):
                    yield Backend(ready["ip"], offered["port"])


def _iter_draining_backends(
    service: Object, port: Object, address: str, draining: Collection[Object]
) -> Iterator[Backend]:
    """Yields a backend for each draining pod that the Service selects, in the address's IP family."""
    selector = service["spec"].get("selector")
    if selector:
        for pod in draining:
            labels = get_labels(pod)
            pod_address = pod["status"].get("podIP", "")
            is_selected = get_key(pod)[0] == get_key(service)[0] and selector.items() <= labels.items()
            if (
                is_selected
                and _is_same_family(pod_address, address)
                and (target := resolve_service_port(port, pod))
            ):
                yield Backend(pod_address, target["port"])


def _is_in_range(address: str, subnet: str) -> bool:
    """Returns whether the address lies in the part of the subnet that is reserved for Services."""
    first = ip_network(subnet)[_RANGE_OFFSET]
    return _is_same_family(address, str(first)) and 0 <= int(ip_address(address)) - int(first) < _RANGE_SIZE


def _is_same_family(unchecked: str, address: str) -> bool:
    """Returns whether both addresses are of the same IP version, or False if either is invalid."""
    try:
        return ip_address(unchecked).version == ip_address(address).version
    except ValueError:
        return False


def _hash_strings(*words: str) -> int:
    """Returns a 32-bit hash of the strings that is the same in every process."""
    return int.from_bytes(hashlib.blake2s("/".join(words).encode(), digest_size=4).digest())
