"""RaftCluster: its resource, child objects and reconciler."""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final

from faultlab_operator.systems.contract import Checks, Clients, Display, System, SystemReconciler, Topology
from faultlab_operator.systems.raft.checks import CHECKS
from faultlab_operator.systems.raft.children import list_member_names, list_peer_addresses
from faultlab_operator.systems.raft.client_checks import CLIENT_CHECKS, build_report_section
from faultlab_operator.systems.raft.lies import add_forged_reads, prove_logs_differ
from faultlab_operator.systems.raft.resource import RaftCluster

if TYPE_CHECKING:
    from faultlab_operator.services import Services


def _create_reconciler(services: Services) -> SystemReconciler:
    """Imports and returns the reconciler of RaftClusters."""
    # Imported late, so that the judge and the command line start without kubernetes and aiohttp.
    from faultlab_operator.systems.raft.reconciler import RaftClusterReconciler

    return RaftClusterReconciler(services)


def _get_members(manifest: Mapping[str, Any]) -> tuple[str, ...]:
    """Returns the names of the members that the manifest's `spec.replicas` asks for."""
    replicas = int((manifest.get("spec") or {}).get("replicas") or 0)
    return list_member_names(manifest["metadata"]["name"], replicas)


SYSTEM: Final = System(
    resource=RaftCluster,
    reconciler=_create_reconciler,
    topology=Topology(members=_get_members, checksums=True, lies={"equivocate": prove_logs_differ}),
    clients=Clients(endpoints=list_peer_addresses, takes_locustfile=True),
    checks=Checks((*CHECKS, *CLIENT_CHECKS)),
    display=Display(report_section=lambda run: add_forged_reads(run, build_report_section(run))),
)
