"""The ReplicaSet controller: maintains a number of identical pods."""

from typing import Any

from faultlab_embedded.controllers import adoption, pods
from faultlab_embedded.controllers.runtime import Source, list_owned, map_to_self
from faultlab_embedded.node.recorder import EventRecorder
from faultlab_embedded.store.errors import ApiError
from faultlab_embedded.store.registry import Registry
from faultlab_kube.objects import Object, get_labels

RESOURCE = "replicasets.apps"
_MIN_READY_CHECK_S = 1.0


class ReplicaSetReconciler:
    """Creates and deletes pods to match a ReplicaSet's replicas. The least useful pods are deleted first."""

    def __init__(self, registry: Registry, recorder: EventRecorder) -> None:
        self._registry = registry
        self._recorder = recorder

    def sources(self) -> list[Source]:
        """Returns the watches on ReplicaSets and on the pods that they own or may adopt."""
        map_pod = adoption.map_to_owner_or_adopters(self._registry, RESOURCE, "ReplicaSet")
        return [Source(RESOURCE, map_to_self), Source("pods", map_pod)]

    def reconcile(self, namespace: str, name: str) -> float | None:
        """Creates or deletes pods to match the ReplicaSet's replicas, and writes its status.

        Returns a requeue delay while a pod is ready but not yet available, and otherwise None.
        """
        found = self._registry.find(RESOURCE, namespace, name)
        if found is None:
            return None
        obj = found.decode()
        desired = 1 if obj["spec"].get("replicas") is None else int(obj["spec"]["replicas"])
        if "deletionTimestamp" not in obj["metadata"]:
            adoption.adopt_and_release(self._registry, "pods", obj)
            active = [pod for pod in list_owned(self._registry, "pods", obj) if pods.is_active(pod)]
            for _ in range(desired - len(active)):
                self._create(obj)
            for pod in sorted(active, key=_rank_for_deletion)[: max(0, len(active) - desired)]:
                self._delete(obj, pod)
        return self._write_status(namespace, name)

    def _create(self, obj: Object) -> None:
        """Creates one pod from the ReplicaSet's template, and records the success or failure as an event."""
        pod = pods.from_template(obj, obj["spec"]["template"], {})
        pod["metadata"]["generateName"] = f"{obj['metadata']['name']}-"
        try:
            created = self._registry.create("pods", pod)
        except ApiError as error:
            self._recorder.warning(obj, "FailedCreate", f"Error creating: {error}")
            raise
        self._recorder.normal(obj, "SuccessfulCreate", f"Created pod: {created['metadata']['name']}")

    def _delete(self, obj: Object, pod: Object) -> None:
        """Deletes the pod and records an event on the ReplicaSet."""
        meta = pod["metadata"]
        self._registry.delete("pods", meta["namespace"], meta["name"])
        self._recorder.normal(obj, "SuccessfulDelete", f"Deleted pod: {meta['name']}")

    def _write_status(self, namespace: str, name: str) -> float | None:
        """Writes the ReplicaSet's pod counts to its status.

        Returns the seconds until the next check if a ready pod is not yet available, and otherwise None.
        """
        found = self._registry.find(RESOURCE, namespace, name)
        if found is None:
            return None
        obj = found.decode()
        min_ready_s = float(obj["spec"].get("minReadySeconds") or 0)
        active = [pod for pod in list_owned(self._registry, "pods", obj) if pods.is_active(pod)]
        ready = [pod for pod in active if pods.is_ready(pod)]
        available = [pod for pod in ready if pods.is_available(pod, min_ready_s)]
        labels = get_labels(obj["spec"]["template"]).items()
        fully_labeled = [pod for pod in active if labels <= get_labels(pod).items()]
        status: dict[str, Any] = {
            "replicas": len(active),
            "observedGeneration": obj["metadata"].get("generation", 1),
        }
        for key, counted in (
            ("fullyLabeledReplicas", fully_labeled),
            ("readyReplicas", ready),
            ("availableReplicas", available),
        ):
            if counted:
                status[key] = len(counted)
        pods.set_status(self._registry, RESOURCE, obj, status)
        return _MIN_READY_CHECK_S if len(available) < len(ready) else None


def _rank_for_deletion(pod: Object) -> tuple[bool, int, bool, str]:
    """Returns a sort key that puts the best pods to delete first: unscheduled, pending, unready, newest."""
    rank = {"Pending": 0, "Unknown": 1}.get(pods.get_phase(pod), 2)
    # Inverting each character of the timestamp makes newer pods sort first.
    created = "".join(
        chr(0x7F - ord(character)) for character in pod["metadata"].get("creationTimestamp") or ""
    )
    return bool(pod["spec"].get("nodeName")), rank, pods.is_ready(pod), created
