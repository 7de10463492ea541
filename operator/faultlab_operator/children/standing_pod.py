"""Keeps a single pod running under a fixed name, as a standing load or lock client needs.

No controller of Kubernetes can do that: each of them adds a suffix to its pods' names.
"""

from typing import Final

from faultlab_kube.objects import get_annotations, has_ended
from faultlab_operator.children.common import CONFIG_HASH, IMAGE_ID, Object
from faultlab_operator.children.load_token import build_token_variables, derive_token
from faultlab_operator.children.ownership import get_controller_uid, is_terminating
from faultlab_operator.common.times import parse_time
from faultlab_operator.core import cache
from faultlab_operator.services import Services

MIN_POD_LIFETIME_S: Final = 5.0
"""An ended pod is kept until it is this old, so that a pod that always fails is not replaced in a loop."""


def build_revision(services: Services, config_hash: str) -> dict[str, str]:
    """Returns the annotations that say with which configuration and build of the image a pod is created."""
    return {CONFIG_HASH: config_hash, IMAGE_ID: services.settings.image_id}


def _build_token_variables(services: Services, pod: cache.Object) -> list[dict[str, str]]:
    """Returns the variables that make the pod answer only this operator. They change with the agents' key."""
    return build_token_variables(derive_token(services.key(), get_controller_uid(pod) or ""))


async def delete_if_obsolete(services: Services, pod: cache.Object, config_hash: str) -> bool:
    """Deletes the pod if it has ended or is outdated, and returns whether it did. Raises KubeError."""
    metadata = pod["metadata"]
    if is_terminating(pod):
        return False
    if has_ended(pod):
        age = services.clock.now() - parse_time(metadata["creationTimestamp"])
        is_obsolete = age.total_seconds() >= MIN_POD_LIFETIME_S
    else:
        is_obsolete = not build_revision(services, config_hash).items() <= get_annotations(pod).items()
        env = pod["spec"]["containers"][0].get("env") or ()
        is_obsolete |= any(variable not in env for variable in _build_token_variables(services, pod))
    if is_obsolete:
        await services.kube.delete("Pod", metadata["namespace"], metadata["name"], uid=metadata["uid"])
    return is_obsolete


async def keep_pod(services: Services, manifest: Object, config_hash: str) -> None:
    """Creates the pod if it is missing, and deletes it if it has ended or is outdated. Raises KubeError.

    The deletion wakes the owner, whose next pass creates the successor. `config_hash` is a digest of all that
    needs a new pod when it changes. Another owner's pod of the same name is left alone. The load's token is
    added to the manifest.
    """
    metadata = manifest["metadata"]
    pod = services.cache.get("Pod", metadata["namespace"], metadata["name"])
    if pod is None:
        container = manifest["spec"]["containers"][0]
        container["env"] = [*container.get("env", ()), *_build_token_variables(services, manifest)]
        annotations = metadata.get("annotations", {}) | build_revision(services, config_hash)
        await services.kube.apply(manifest | {"metadata": metadata | {"annotations": annotations}})
    elif get_controller_uid(pod) == get_controller_uid(manifest):
        await delete_if_obsolete(services, pod, config_hash)
