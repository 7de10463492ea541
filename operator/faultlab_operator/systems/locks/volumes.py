"""Prepares the volumes of a comparison's servers, before their StatefulSet is applied."""

from typing import Final

from faultlab_operator.children.ownership import (
    get_controller_uid,
    get_own_pod,
    has_leftover_volumes,
    is_terminating,
)
from faultlab_operator.children.reconciler import WAITING_FOR_PREDECESSOR
from faultlab_operator.common.readiness import is_pod_ready
from faultlab_operator.core.cache import Object
from faultlab_operator.errors import Blocked
from faultlab_operator.services import Services
from faultlab_operator.systems.locks.members import list_server_names
from faultlab_operator.systems.locks.resource import Backend, LockComparison

REPLACING_SERVERS: Final = "ReplacingServers"


async def prepare_volumes(
    services: Services, comparison: LockComparison, backend: Backend, manifest: Object
) -> bool:
    """Returns whether the StatefulSet of a backend with volumes can be applied.

    Raises Blocked while earlier servers or their volumes are in the way.
    """
    namespace = comparison.metadata.namespace
    name = manifest["metadata"]["name"]
    selector = manifest["spec"]["selector"]["matchLabels"]
    stateful_set = services.cache.get("StatefulSet", namespace, name)
    if stateful_set is None:
        # A new etcd member that reaches an old one is refused by it.
        has_old_pods = any(get_controller_uid(pod) for pod in services.cache.list("Pod", namespace, selector))
        uid = comparison.metadata.uid
        if has_old_pods or await has_leftover_volumes(services.kube, namespace, selector, uid):
            raise Blocked(WAITING_FOR_PREDECESSOR, f"the earlier servers of {name} are still being deleted")
    elif not stateful_set["spec"].get("volumeClaimTemplates"):
        # Kubernetes cannot add volumes to a StatefulSet.
        if not comparison.is_standing:
            return False  # Empty servers would spoil the history.
        await services.kube.delete("StatefulSet", namespace, name, uid=stateful_set["metadata"]["uid"])
        raise Blocked(REPLACING_SERVERS, f"the servers of {name} are being replaced by ones with volumes")
    if backend.type == "etcd" and comparison.is_standing:
        await _replace_etcd_if_volume_lost(services, comparison, backend, name, selector)
    return True


async def _replace_etcd_if_volume_lost(
    services: Services, comparison: LockComparison, backend: Backend, name: str, selector: dict[str, str]
) -> None:
    """Notes the members' volumes in the status. If one is lost, deletes all servers and raises Blocked.

    etcd does not take back a member that has lost its data. Here it stores only leases, so it can start anew.
    """
    metadata = comparison.metadata
    known_uids = set(comparison.status.etcd_volumes.get(backend.name, ()))
    pods = [
        get_own_pod(services.cache, metadata.namespace, server, metadata.uid)
        for server in list_server_names(metadata.name, backend)
    ]
    if len(known_uids) == len(pods) and all(map(is_pod_ready, pods)):
        return
    claims = await services.kube.list("PersistentVolumeClaim", metadata.namespace, selector)
    uids = {claim["metadata"]["uid"] for claim in claims if not is_terminating(claim)}
    if known_uids & uids and known_uids - uids:
        await services.kube.delete("StatefulSet", metadata.namespace, name)
        for claim in claims:
            await services.kube.delete("PersistentVolumeClaim", metadata.namespace, claim["metadata"]["name"])
        raise Blocked(REPLACING_SERVERS, f"a member of {name} has lost its volume, so all start again empty")
    comparison.status.etcd_volumes[backend.name] = sorted(uids)
