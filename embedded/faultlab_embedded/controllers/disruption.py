"""The PodDisruptionBudget controller: computes how many of the selected pods may be evicted now."""

from collections.abc import Iterable
from typing import Any

from faultlab_embedded.controllers import pods
from faultlab_embedded.controllers.deployment import resolve_int_or_percent
from faultlab_embedded.controllers.runtime import Key, Source, get_controller_of, map_to_self
from faultlab_embedded.schema.times import now_rfc3339
from faultlab_embedded.store.registry import Registry
from faultlab_kube.label_selectors import matches_selector
from faultlab_kube.objects import Object, get_labels, get_status

RESOURCE = "poddisruptionbudgets.policy"
_SCALABLE_RESOURCES = {
    "StatefulSet": "statefulsets.apps",
    "ReplicaSet": "replicasets.apps",
    "Deployment": "deployments.apps",
}


class DisruptionReconciler:
    """Writes the budget's status."""

    def __init__(self, registry: Registry) -> None:
        self._registry = registry

    def sources(self) -> list[Source]:
        """Returns the watches on budgets and on pods, which enqueue all budgets of their namespace."""
        return [Source(RESOURCE, map_to_self), Source("pods", self._map_pod_to_budgets)]

    def _map_pod_to_budgets(self, _event: str, pod: Object) -> Iterable[Key]:
        """Yields the key of every budget in the pod's namespace, whether or not it selects the pod."""
        namespace = pod["metadata"]["namespace"]
        for budget in self._registry.list(RESOURCE, namespace):
            yield (namespace, budget["metadata"]["name"])

    def reconcile(self, namespace: str, name: str) -> None:
        """Recomputes the status of one budget."""
        found = self._registry.find(RESOURCE, namespace, name)
        if found is None:
            return
        obj = found.decode()
        selector = obj["spec"].get("selector")
        selected = [
            pod
            for pod in self._registry.list("pods", namespace)
            if matches_selector(selector, get_labels(pod)) and not pods.is_finished(pod)
        ]
        healthy = sum(pods.is_ready(pod) for pod in selected)
        expected, desired = self._count_pods(obj, selected)
        allowed = max(0, healthy - desired) if expected else 0
        status = {
            "currentHealthy": healthy,
            "desiredHealthy": desired,
            "disruptionsAllowed": allowed,
            "expectedPods": expected,
            "observedGeneration": obj["metadata"].get("generation", 1),
            "conditions": [_build_condition(obj, allowed > 0)],
        }
        pods.set_status(self._registry, RESOURCE, obj, status)

    def _count_pods(self, obj: Object, selected: list[dict[str, Any]]) -> tuple[int, int]:
        """Returns the budget's (expectedPods, desiredHealthy)."""
        spec = obj["spec"]
        if spec.get("maxUnavailable") is not None:
            expected = self._sum_desired_replicas(selected)
            return expected, max(
                0, expected - resolve_int_or_percent(spec["maxUnavailable"], expected, "0", up=True)
            )
        minimum = spec.get("minAvailable")
        is_percentage = isinstance(minimum, str) and minimum.endswith("%")
        expected = self._sum_desired_replicas(selected) if is_percentage else len(selected)
        return expected, resolve_int_or_percent(minimum, expected, "1", up=True)

    def _sum_desired_replicas(self, selected: list[dict[str, Any]]) -> int:
        """Sums the desired replicas of the pods' controllers. A pod without a controller counts as one."""
        replicas: dict[str, int] = {}
        for pod in selected:
            workload = self._find_workload(pod)
            desired = None if workload is pod else workload["spec"].get("replicas")
            replicas[workload["metadata"]["uid"]] = 1 if desired is None else int(desired)
        return sum(replicas.values())

    def _find_workload(self, obj: Object) -> Object:
        """Returns the outermost scalable controller of an object, or the object itself if it has none.

        A pod's ReplicaSet would not do: during a rollout, a Deployment's sets add up to more than its
        replicas.
        """
        for _ in _SCALABLE_RESOURCES:
            owner = get_controller_of(obj)
            if owner is None or owner["kind"] not in _SCALABLE_RESOURCES:
                break
            found = self._registry.find(
                _SCALABLE_RESOURCES[owner["kind"]], obj["metadata"]["namespace"], owner["name"]
            )
            if found is None:
                break
            obj = found.decode()
        return obj


def _build_condition(obj: Object, allowed: bool) -> dict[str, Any]:
    """Returns the DisruptionAllowed condition, with the old transition time if it has not changed."""
    status = "True" if allowed else "False"
    old: Object = next(iter(get_status(obj).get("conditions") or ()), {})
    is_unchanged = old.get("status") == status
    return {
        "type": "DisruptionAllowed",
        "status": status,
        "reason": "SufficientPods" if allowed else "InsufficientPods",
        "message": "",
        "observedGeneration": obj["metadata"].get("generation", 1),
        "lastTransitionTime": old.get("lastTransitionTime", now_rfc3339()) if is_unchanged else now_rfc3339(),
    }
