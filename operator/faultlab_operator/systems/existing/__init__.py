"""ExistingSystem: uses pods that the lab did not create, without modifying them."""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final

from faultlab.contract.member import PeerAddress
from faultlab_kube.objects import get_status
from faultlab_operator.common.containers import ClientPort
from faultlab_operator.systems.contract import (
    Clients,
    Display,
    Place,
    System,
    SystemReconciler,
    Tls,
    Topology,
    Workload,
)
from faultlab_operator.systems.existing.failovers import build_report_section
from faultlab_operator.systems.existing.problem import PATIENCE_S_BY_REASON
from faultlab_operator.systems.existing.resource import PORTS, ExistingSystem

if TYPE_CHECKING:
    from faultlab_operator.services import Services


def _create_reconciler(services: Services) -> SystemReconciler:
    """Imports and returns the reconciler of ExistingSystems."""
    # Imported late, so that the judge and the command line start without kubernetes and aiohttp.
    from faultlab_operator.systems.existing.reconciler import ExistingSystemReconciler

    return ExistingSystemReconciler(services)


def _is_selected(manifest: Mapping[str, Any], obj: Mapping[str, Any]) -> bool:
    """Returns whether the system with this manifest selects the pod, or the StatefulSet's pods."""
    from faultlab_operator.systems.existing.selection import is_selected

    return is_selected(manifest, obj)


def _get_members(manifest: Mapping[str, Any]) -> tuple[str, ...]:
    """Returns the members from the status, because the spec does not name them."""
    return tuple(member["name"] for member in get_status(manifest).get("members") or ())


def _get_placements(manifest: Mapping[str, Any]) -> dict[str, Place]:
    """Returns the shard of each member that the status assigns to one, and whether the member leads it."""
    members = get_status(manifest).get("members") or ()
    return {
        member["name"]: Place("member", member["part"], leads=member.get("leader") == member["name"])
        for member in members
        if member.get("part")
    }


def _get_sticky_members(manifest: Mapping[str, Any]) -> list[str]:
    """Returns the members behind a Service that keeps each client on one pod; otherwise an empty list."""
    return list(get_status(manifest).get("stickyMembers") or ())


def _get_workloads(manifest: Mapping[str, Any]) -> dict[str, Workload]:
    """Returns the workload that owns each member's pod, by member name, from the system's status."""
    members = get_status(manifest).get("members") or ()
    return {
        member["name"]: Workload(member["workload"]["kind"], member["workload"]["name"])
        for member in members
        if member.get("workload")
    }


def _get_protocol(system: ExistingSystem) -> str:
    """Returns the protocol for the load: `redis-cluster` if the status has shards, else `spec.speaks`."""
    return system.spec.speaks if system.status.shards is None else "redis-cluster"


def _get_tls(system: ExistingSystem) -> Tls | None:
    """Returns the CA's Secret and the server name from `spec.tls`, or None if the system has no TLS."""
    tls = system.spec.tls
    return None if tls is None else Tls(tls.ca_secret.name, tls.ca_secret.key, tls.server_name)


def _get_load_options(system: ExistingSystem) -> dict[str, str]:
    """Returns the driver's options: the database's name for PostgreSQL, and nothing for other protocols."""
    return {"database": system.spec.database_name} if system.spec.speaks == "postgres" else {}


def _get_endpoints(system: ExistingSystem) -> tuple[PeerAddress, ...]:
    """Returns the Service, or a store's members by IP address, because not every pod has a DNS name."""
    if (service := system.spec.service) is not None:
        return (PeerAddress(service.name, service.name, client_port=service.port),)
    port = system.spec.client_port
    return tuple(
        PeerAddress(member.name, member.address, client_port=port)
        for member in system.status.members
        if member.address is not None
    )


def _get_client_port(manifest: Mapping[str, Any]) -> ClientPort | None:
    """Returns the Service's port and name, else `spec.port` or the protocol's default port, else None."""
    spec = manifest["spec"]
    if service := spec.get("service"):
        return ClientPort(service["port"], service["name"])
    port = spec.get("port") or PORTS.get(spec.get("speaks"))
    return ClientPort(port) if port else None


def _get_login_secret(system: ExistingSystem) -> str | None:
    """Returns the name of the Secret with the system's credentials, or None if it needs no login."""
    return None if system.spec.credentials is None else system.spec.credentials.secret_name


SYSTEM: Final = System(
    resource=ExistingSystem,
    reconciler=_create_reconciler,
    topology=Topology(
        members=_get_members,
        places=_get_placements,
        workloads=_get_workloads,
        patience_s=PATIENCE_S_BY_REASON,
        voters=lambda members, spec: members if spec.get("speaks", "etcd") == "etcd" else (),
        selects=_is_selected,
        client_port=_get_client_port,
    ),
    clients=Clients(
        endpoints=_get_endpoints,
        speaks=_get_protocol,
        login=_get_login_secret,
        tls=_get_tls,
        load_options=_get_load_options,
        sticky=_get_sticky_members,
    ),
    display=Display(report_section=build_report_section),
)
