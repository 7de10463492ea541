"""Builds each pod's /etc/hosts: every Service and every member of a headless one. Pure.

A Service's name resolves to its own address, that of a headless one to the addresses of its pods. A name with
several addresses has a line for each.

The file replaces a DNS server, which would be one more thing to keep running.
"""

from collections.abc import Iterable, Mapping

from faultlab_kube.objects import Object

CLUSTER_DOMAIN = "cluster.local"
HOST_CONF = "multi on\n"
"""/etc/host.conf of pods: glibc returns all addresses of a name."""

HostsLine = tuple[str, tuple[str, ...]]
"""An address and the names it has."""


def list_dns_names(host: str, namespace: str, seen_from: str) -> tuple[str, ...]:
    """Returns all DNS names of `host` (SERVICE or POD.SERVICE) for a pod in the namespace `seen_from`."""
    qualified = f"{host}.{namespace}"
    names = (qualified, f"{qualified}.svc", f"{qualified}.svc.{CLUSTER_DOMAIN}")
    return (host, *names) if namespace == seen_from else names


def build_service_lines(
    endpoints: Iterable[Object], seen_from: str, cluster_ips: Mapping[tuple[str, str], str] | None = None
) -> list[HostsLine]:
    """Returns the /etc/hosts lines for all Services, as seen from a namespace, in a deterministic order.

    `cluster_ips` has the Services' addresses by (namespace, name). A Service without one resolves to the
    ready addresses of its Endpoints.
    """
    virtual = cluster_ips or {}
    lines = [
        (address, list_dns_names(name, namespace, seen_from))
        for (namespace, name), address in virtual.items()
    ]
    for service_endpoints in sorted(
        endpoints, key=lambda obj: (obj["metadata"]["namespace"], obj["metadata"]["name"])
    ):
        service = service_endpoints["metadata"]["name"]
        namespace = service_endpoints["metadata"]["namespace"]
        for subset in service_endpoints.get("subsets") or ():
            for address in subset.get("addresses") or ():
                hostname = address.get("hostname")
                if hostname:
                    lines.append(
                        (address["ip"], list_dns_names(f"{hostname}.{service}", namespace, seen_from))
                    )
                if (namespace, service) not in virtual:
                    lines.append((address["ip"], list_dns_names(service, namespace, seen_from)))
    return sorted(set(lines), key=lambda line: (line[1], line[0]))


def render_hosts_file(
    lines: Iterable[HostsLine], *, hostname: str, address: str, own_names: tuple[str, ...] = ()
) -> str:
    """Renders one pod's /etc/hosts: loopback, the pod itself, then the Services."""
    pod_names = " ".join(dict.fromkeys((*own_names, hostname)))
    head = ["# Kept by the embedded node; changes are lost.", "127.0.0.1\tlocalhost"]
    if ":" in address:
        head.append("::1\tlocalhost")
    return (
        "\n".join([*head, f"{address}\t{pod_names}", *(f"{ip}\t{' '.join(names)}" for ip, names in lines)])
        + "\n"
    )
