"""The DaemonSet controller: one pod per node, and the embedded world has one node."""

from faultlab_embedded.controllers import adoption, pods, revisions
from faultlab_embedded.controllers.runtime import Key, Source, list_owned, map_to_self
from faultlab_embedded.node.paths import NODE_NAME
from faultlab_embedded.node.recorder import EventRecorder
from faultlab_embedded.store.registry import Registry
from faultlab_kube.objects import Object

RESOURCE = "daemonsets.apps"
_MIN_READY_CHECK_S = 1.0


class DaemonSetReconciler:
    """Maintains a DaemonSet's pod.

    The pod is replaced when the template changes (RollingUpdate), or when it is deleted (OnDelete).
    """

    def __init__(self, registry: Registry, recorder: EventRecorder) -> None:
        self._registry = registry
        self._recorder = recorder

    def sources(self) -> list[Source]:
        """Returns the watches on DaemonSets, their pods, and the node, whose labels may change."""
        return [
            Source(RESOURCE, map_to_self),
            Source("pods", adoption.map_to_owner_or_adopters(self._registry, RESOURCE, "DaemonSet")),
            Source("nodes", self._map_to_all_sets),
        ]

    def _map_to_all_sets(self, _event: str, _node: Object) -> list[Key]:
        """Returns the keys of all DaemonSets, so that a change of the node reconciles each of them."""
        return [
            (daemon_set["metadata"]["namespace"], daemon_set["metadata"]["name"])
            for daemon_set in self._registry.list(RESOURCE)
        ]

    def reconcile(self, namespace: str, name: str) -> float | None:
        """Keeps one pod of the DaemonSet if the node matches, deletes surplus or outdated pods, and writes
        the status. Returns a requeue delay while the pod is ready but not yet available, and otherwise None.
        """
        found = self._registry.find(RESOURCE, namespace, name)
        if found is None:
            return None
        obj = found.decode()
        if "deletionTimestamp" in obj["metadata"]:
            return None
        adoption.adopt_and_release(self._registry, revisions.RESOURCE, obj)
        adoption.adopt_and_release(self._registry, "pods", obj)
        revision, digest = revisions.update_revision(self._registry, obj, hash_label_is_name=False)
        owned = list_owned(self._registry, "pods", obj)
        should_run = self._matches_node_selector(obj)
        rolling = (obj["spec"].get("updateStrategy") or {}).get("type") != "OnDelete"
        keep = [
            pod
            for pod in owned
            if should_run and pods.is_active(pod) and (not rolling or revisions.get_hash(pod) == digest)
        ]
        for pod in owned:
            if not pods.is_terminating(pod) and pod not in keep[:1]:
                self._registry.delete("pods", namespace, pod["metadata"]["name"])
                self._recorder.normal(obj, "SuccessfulDelete", f"Deleted pod: {pod['metadata']['name']}")
        if should_run and not keep and not any(pods.is_terminating(pod) for pod in owned):
            pod = pods.from_template(obj, obj["spec"]["template"], {revisions.HASH_LABEL: digest})
            pod["metadata"]["generateName"] = f"{name}-"
            created = self._registry.create("pods", pod)
            self._recorder.normal(obj, "SuccessfulCreate", f"Created pod: {created['metadata']['name']}")
        revisions.prune(self._registry, obj, {revision})
        return self._write_status(obj, digest, should_run)

    def _matches_node_selector(self, obj: Object) -> bool:
        """Returns whether the node exists and has every label in the DaemonSet's `nodeSelector`."""
        found = self._registry.find("nodes", None, NODE_NAME)
        selector = obj["spec"]["template"]["spec"].get("nodeSelector") or {}
        return found is not None and selector.items() <= found.labels.items()

    def _write_status(self, obj: Object, digest: str, should_run: bool) -> float | None:
        """Writes the DaemonSet's pod counts to its status.

        Returns the seconds until the next check if a ready pod is not yet available, and otherwise None.
        """
        active = [pod for pod in list_owned(self._registry, "pods", obj) if pods.is_active(pod)]
        ready = sum(pods.is_ready(pod) for pod in active)
        min_ready_s = float(obj["spec"].get("minReadySeconds") or 0)
        available = sum(pods.is_available(pod, min_ready_s) for pod in active)
        status = {
            "currentNumberScheduled": len(active),
            "desiredNumberScheduled": int(should_run),
            "numberAvailable": available,
            "numberMisscheduled": 0,
            "numberReady": ready,
            "numberUnavailable": int(should_run) - available,
            "observedGeneration": obj["metadata"].get("generation", 1),
            "updatedNumberScheduled": sum(revisions.get_hash(pod) == digest for pod in active),
        }
        pods.set_status(
            self._registry,
            RESOURCE,
            obj,
            {key: value for key, value in status.items() if value or key in _REQUIRED_STATUS_FIELDS},
        )
        return _MIN_READY_CHECK_S if available < ready else None


_REQUIRED_STATUS_FIELDS = (
    "currentNumberScheduled",
    "desiredNumberScheduled",
    "numberMisscheduled",
    "numberReady",
)
"""The status fields that are written even when they are zero."""
