"""Static pods: given to the node with the world, shown in the API as mirror pods."""

import asyncio
import hashlib
import json
import logging
from collections.abc import Sequence

from faultlab_embedded.node.paths import NODE_NAME
from faultlab_embedded.store.errors import ApiError
from faultlab_embedded.store.registry import Registry
from faultlab_kube.objects import Object, get_annotations

MIRROR_ANNOTATION = "kubernetes.io/config.mirror"
_RETRY_S = 0.5
log = logging.getLogger(__name__)


def is_static(pod: Object) -> bool:
    """Returns whether the pod is the mirror of a static pod."""
    return MIRROR_ANNOTATION in get_annotations(pod)


class StaticPods:
    """Maintains a mirror pod for each static pod. A deleted one is recreated as a new pod.

    Unlike the kubelet's, a mirror pod has the name from its manifest, without the node's name, and deleting
    it restarts the pod.
    """

    def __init__(self, registry: Registry, pods: Sequence[Object]) -> None:
        self._registry = registry
        self._pods = {self._key(pod): pod for pod in pods}

    @property
    def names(self) -> set[tuple[str, str]]:
        """The (namespace, name) of each static pod."""
        return set(self._pods)

    def create(self) -> None:
        """Creates the mirror pods, replacing those from the world's previous run."""
        for old in self._registry.list("pods"):
            if is_static(old):
                namespace, name = self._key(old)
                self._registry.delete("pods", namespace, name, grace_seconds=0)
        for pod in self._pods.values():
            self._create(pod)

    def on_pod_deleted(self, pod: Object) -> None:
        """Handles a pod's deletion from the API, by recreating it if it is a static pod."""
        manifest = self._pods.get(self._key(pod))
        if manifest is not None:
            asyncio.get_running_loop().call_soon(self._recreate, manifest)

    def _recreate(self, pod: Object) -> None:
        """Creates the static pod's mirror pod unless it exists, and retries later if the API refuses."""
        namespace, name = self._key(pod)
        if self._registry.find("pods", namespace, name) is not None:
            return
        try:
            self._create(pod)
        except ApiError as error:
            log.warning("static pod %s/%s cannot be created yet: %s", namespace, name, error)
            asyncio.get_running_loop().call_later(_RETRY_S, self._recreate, pod)

    def _create(self, pod: Object) -> None:
        """Creates the mirror pod of a static pod in the API, already bound to the node."""
        meta = dict(pod["metadata"])
        digest = hashlib.sha256(json.dumps(pod, sort_keys=True).encode()).hexdigest()[:32]
        meta["annotations"] = {
            **(meta.get("annotations") or {}),
            MIRROR_ANNOTATION: digest,
            "kubernetes.io/config.hash": digest,
            "kubernetes.io/config.source": "world",
        }
        spec = {**pod["spec"], "nodeName": NODE_NAME}
        self._registry.create("pods", {"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": spec})

    @staticmethod
    def _key(pod: Object) -> tuple[str, str]:
        """Returns the pod's namespace, which defaults to "default", and its name."""
        return pod["metadata"].get("namespace") or "default", pod["metadata"]["name"]
