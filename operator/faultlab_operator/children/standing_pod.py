"""Keeps a single pod running under a fixed name, as a standing load or lock client needs.

No controller of Kubernetes can do that: each of them adds a suffix to its pods' names.

Such a pod is deleted by force if its node is lost. Never do that to a member: two processes with one name and
different data could break a quorum.
"""

from collections.abc import Sequence
from typing import Final

from faultlab_kube.objects import get_annotations, has_ended
from faultlab_operator.children.common import CONFIG_HASH, IMAGE_ID, Object
from faultlab_operator.children.load_token import build_token_variables, derive_token
from faultlab_operator.children.ownership import get_controller_uid, is_terminating
from faultlab_operator.children.scheduling import check_pod
from faultlab_operator.common.times import parse_time
from faultlab_operator.core import cache
from faultlab_operator.core.nodes import is_not_ready
from faultlab_operator.services import Services

MIN_POD_LIFETIME_S: Final = 5.0
"""An ended pod is kept until it is this old, so that a pod that always fails is not replaced in a loop."""
AVOIDED_NODES: Final = "faultlab.dev/avoided-nodes"
"""The annotation with the nodes that were not Ready when the pod was created, and on which it may not run."""


def build_revision(services: Services, config_hash: str) -> dict[str, str]:
    """Returns the annotations that say with which configuration and build of the image a pod is created."""
    return {CONFIG_HASH: config_hash, IMAGE_ID: services.settings.image_id}


def _build_token_variables(services: Services, pod: cache.Object) -> list[dict[str, str]]:
    """Returns the variables that make the pod answer only this operator. They change with the agents' key."""
    return build_token_variables(derive_token(services.key(), get_controller_uid(pod) or ""))


def _list_lost_nodes(services: Services) -> list[str]:
    """Returns the names of the nodes that are not Ready, in order."""
    return [node["metadata"]["name"] for node in services.cache.list("Node") if is_not_ready(node)]


def _avoid_nodes(pod: Object, nodes: Sequence[str]) -> None:
    """Keeps a new pod off these nodes, even if it tolerates their taints."""
    affinity = pod["spec"].setdefault("affinity", {}).setdefault("nodeAffinity", {})
    required = affinity.setdefault(
        "requiredDuringSchedulingIgnoredDuringExecution", {"nodeSelectorTerms": [{}]}
    )
    # A node needs to match only one term. A requirement on a field takes only one value.
    for term in required.get("nodeSelectorTerms", ()):
        for node in nodes:
            term.setdefault("matchFields", []).append(
                {"key": "metadata.name", "operator": "NotIn", "values": [node]}
            )
    pod["metadata"].setdefault("annotations", {})[AVOIDED_NODES] = ",".join(nodes)


async def delete_if_node_lost(services: Services, pod: cache.Object) -> bool:
    """Deletes the pod at once if its node is not Ready, and returns whether it did. Raises KubeError.

    Such a node never confirms the pod's end, so an ordinary deletion would keep its name taken. Its kubelet
    ends the pod when it returns. Until then the pod may run beside its successor, so it must have no data.
    """
    metadata = pod["metadata"]
    if pod["spec"].get("nodeName") not in _list_lost_nodes(services) or not _is_old_enough(services, pod):
        return False
    await services.kube.delete(
        "Pod", metadata["namespace"], metadata["name"], uid=metadata["uid"], grace_seconds=0
    )
    return True


def _is_old_enough(services: Services, pod: cache.Object) -> bool:
    """Returns whether the pod is at least `MIN_POD_LIFETIME_S` old."""
    age = services.clock.now() - parse_time(pod["metadata"]["creationTimestamp"])
    return age.total_seconds() >= MIN_POD_LIFETIME_S


async def delete_if_obsolete(services: Services, pod: cache.Object, config_hash: str) -> bool:
    """Deletes the pod if it has ended or is outdated, and returns whether it did. Raises KubeError."""
    metadata = pod["metadata"]
    if is_terminating(pod):
        return False
    if has_ended(pod):
        is_obsolete = _is_old_enough(services, pod)
    else:
        is_obsolete = not build_revision(services, config_hash).items() <= get_annotations(pod).items()
        env = pod["spec"]["containers"][0].get("env") or ()
        is_obsolete |= any(variable not in env for variable in _build_token_variables(services, pod))
        if not pod["spec"].get("nodeName") and (avoided := get_annotations(pod).get(AVOIDED_NODES)):
            # It may fit only on a node that has returned since.
            is_obsolete |= avoided != ",".join(_list_lost_nodes(services))
    if is_obsolete:
        await services.kube.delete("Pod", metadata["namespace"], metadata["name"], uid=metadata["uid"])
    return is_obsolete


async def keep_pod(services: Services, manifest: Object, config_hash: str, *, is_standing: bool) -> None:
    """Creates the pod if it is missing, and deletes it if it has ended or is outdated. Raises KubeError.

    The deletion wakes the owner, whose next pass creates the successor. `config_hash` is a digest of all that
    needs a new pod when it changes. Another owner's pod of the same name is left alone. The load's token is
    added to the manifest, and a standing pod is kept off the nodes that are not Ready. Raises Blocked if the
    manifest is invalid.
    """
    metadata = manifest["metadata"]
    pod = services.cache.get("Pod", metadata["namespace"], metadata["name"])
    if pod is None:
        container = manifest["spec"]["containers"][0]
        container["env"] = [*container.get("env", ()), *_build_token_variables(services, manifest)]
        await check_pod(services.kube, manifest)
        if is_standing and (lost_nodes := _list_lost_nodes(services)):
            _avoid_nodes(manifest, lost_nodes)
        annotations = metadata.get("annotations", {}) | build_revision(services, config_hash)
        await services.kube.apply(manifest | {"metadata": metadata | {"annotations": annotations}})
    elif get_controller_uid(pod) == get_controller_uid(manifest):
        await delete_if_obsolete(services, pod, config_hash)
