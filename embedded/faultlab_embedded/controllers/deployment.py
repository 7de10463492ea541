"""The Deployment controller: one ReplicaSet per template revision, and rollouts between them."""

import math
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from typing import Any, NamedTuple

from faultlab_embedded.controllers import adoption, pods
from faultlab_embedded.controllers.replicaset import RESOURCE as REPLICA_SETS
from faultlab_embedded.controllers.runtime import (
    Source,
    build_owner_reference,
    get_controller_of,
    list_owned,
    map_to_self,
)
from faultlab_embedded.kinds.conditions import get_conditions
from faultlab_embedded.node.recorder import EventRecorder
from faultlab_embedded.schema.times import now_rfc3339
from faultlab_embedded.store.registry import Registry
from faultlab_kube.objects import Object, get_annotations, get_status

RESOURCE = "deployments.apps"
HASH_LABEL = "pod-template-hash"
_DESIRED_REPLICAS_ANNOTATION = "deployment.kubernetes.io/desired-replicas"
_MAX_REPLICAS_ANNOTATION = "deployment.kubernetes.io/max-replicas"
REVISION = "deployment.kubernetes.io/revision"
_DEFAULT_HISTORY_LIMIT = 10


class _ConditionState(NamedTuple):
    """A condition without its type and times."""

    status: str
    reason: str
    message: str


def resolve_int_or_percent(value: int | str | None, total: int, default: str, *, up: bool) -> int:
    """Resolves an integer or a percentage of `total` to a number, rounding up or down as `up` says."""
    text = str(default if value is None else value)
    if not text.endswith("%"):
        return int(text)
    share = int(text[:-1]) * total / 100
    return math.ceil(share) if up else math.floor(share)


class DeploymentReconciler:
    """Rolls out Deployments, by RollingUpdate within maxSurge and maxUnavailable, or by Recreate."""

    def __init__(self, registry: Registry, recorder: EventRecorder) -> None:
        self._registry = registry
        self._recorder = recorder

    def sources(self) -> list[Source]:
        """Returns the watches on Deployments, ReplicaSets and pods (Recreate waits until the last pod is
        gone).
        """
        return [
            Source(RESOURCE, map_to_self),
            Source(REPLICA_SETS, adoption.map_to_owner_or_adopters(self._registry, RESOURCE, "Deployment")),
            Source("pods", self._map_pod_to_deployment),
        ]

    def _map_pod_to_deployment(self, event: str, pod: Object) -> list[tuple[str, str]]:
        """Returns the key of a deleted pod's Deployment, or no key for other events and other pods."""
        owner = get_controller_of(pod)
        if event != "DELETED" or owner is None or owner["kind"] != "ReplicaSet":
            return []
        namespace = pod["metadata"]["namespace"]
        found = self._registry.find(REPLICA_SETS, namespace, owner["name"])
        deployment = get_controller_of(found.decode()) if found else None
        return [(namespace, deployment["name"])] if deployment else []

    def reconcile(self, namespace: str, name: str) -> float | None:
        """Creates the current template's ReplicaSet, scales and prunes the ReplicaSets, and writes the
        status. Returns the seconds until the Deployment's progress deadline if it is rolling out, and
        otherwise None.
        """
        found = self._registry.find(RESOURCE, namespace, name)
        if found is None:
            return None
        obj = found.decode()
        if "deletionTimestamp" not in obj["metadata"]:
            adoption.adopt_and_release(self._registry, REPLICA_SETS, obj)
            digest = pods.hash_template(obj["spec"]["template"])
            sets = list_owned(self._registry, REPLICA_SETS, obj)
            new = next((replica_set for replica_set in sets if _is_current(replica_set, obj)), None)
            if new is None and not obj["spec"].get("paused"):
                new = self._create_set(obj, digest, sets)
            min_ready_s = obj["spec"].get("minReadySeconds") or None
            if new is not None and new["spec"].get("minReadySeconds") != min_ready_s:
                change = {"spec": {"minReadySeconds": min_ready_s}}
                self._registry.patch(REPLICA_SETS, namespace, new["metadata"]["name"], change)
            self._scale(
                obj,
                new,
                [replica_set for replica_set in sets if new is None or not _is_same_object(replica_set, new)],
            )
            self._prune(obj, new)
        return self._write_status(namespace, name)

    def _create_set(self, obj: Object, digest: str, sets: Sequence[Object]) -> dict[str, Any]:
        """Creates and returns the ReplicaSet of the current template, with the next revision number.

        The Deployment is annotated with the same revision.
        """
        meta = obj["metadata"]
        spec = obj["spec"]
        revision = str(1 + max((_get_revision(replica_set) for replica_set in sets), default=0))
        template = {**spec["template"]}
        template_meta = template.get("metadata") or {}
        labels = {**(template_meta.get("labels") or {}), HASH_LABEL: digest}
        template["metadata"] = {**template_meta, "labels": labels}
        selector = spec.get("selector") or {}
        match = {**(selector.get("matchLabels") or {}), HASH_LABEL: digest}
        initial_replicas = _get_initial_replicas(obj, sets)
        set_spec: dict[str, Any] = {
            "replicas": initial_replicas,
            "selector": {**selector, "matchLabels": match},
        }
        if seconds := spec.get("minReadySeconds"):
            set_spec["minReadySeconds"] = seconds
        created = self._registry.create(
            REPLICA_SETS,
            {
                "apiVersion": "apps/v1",
                "kind": "ReplicaSet",
                "metadata": {
                    "name": f"{meta['name']}-{digest}",
                    "namespace": meta["namespace"],
                    "labels": labels,
                    "annotations": {REVISION: revision, **_build_size_annotations(obj)},
                    "ownerReferences": [build_owner_reference(obj)],
                },
                "spec": {**set_spec, "template": template},
            },
        )
        if initial_replicas:
            self._record_scaled(obj, created["metadata"]["name"], 0, initial_replicas)
        change = {"metadata": {"annotations": {REVISION: revision}}}
        self._registry.patch(RESOURCE, meta["namespace"], meta["name"], change)
        return created

    # Scaling

    def _scale(self, obj: Object, new: Object | None, old: Sequence[Object]) -> None:
        """Takes one step of the rollout, or only resizes one ReplicaSet if paused or without `new`."""
        desired = _get_replicas(obj)
        strategy = obj["spec"].get("strategy") or {}
        if new is None or obj["spec"].get("paused"):
            active = new or max(old, key=_get_revision, default=None)
            if active is not None:
                self._set_replicas(obj, active, desired)
        elif strategy.get("type") == "Recreate":
            self._recreate(obj, new, old, desired)
        else:
            self._roll(obj, new, old, desired, strategy.get("rollingUpdate") or {})

    def _recreate(self, obj: Object, new: Object, old: Sequence[Object], desired: int) -> None:
        """Scales the old ReplicaSets to zero, and scales the new one up once their pods have ended."""
        old_pods: list[Object] = []
        for outdated in old:
            self._set_replicas(obj, outdated, 0)
            old_pods += list_owned(self._registry, "pods", outdated)
        if all(map(pods.is_finished, old_pods)):
            self._set_replicas(obj, new, desired)

    def _roll(
        self, obj: Object, new: Object, old: Sequence[Object], desired: int, rolling: Mapping[str, Any]
    ) -> None:
        """Makes one step of a rolling update: scales the new ReplicaSet up and the old ones down, within
        maxSurge and maxUnavailable.
        """
        surge = _get_max_surge(obj)
        unavailable = resolve_int_or_percent(rolling.get("maxUnavailable"), desired, "25%", up=False)
        if not surge and not unavailable:
            unavailable = 1
        old_total = sum(_get_replicas(outdated) for outdated in old)
        if _get_replicas(new) > desired:
            self._set_replicas(obj, new, desired)
        else:
            room = desired + surge - old_total - _get_replicas(new)
            self._set_replicas(obj, new, min(desired, _get_replicas(new) + max(0, room)))
        # As in Kubernetes, unavailable old pods are removed first, but only as many as new pods make up for,
        # since they may still recover.
        removable = old_total + _count_available(new) - (desired - unavailable)
        spare = sum(map(_count_available, (new, *old))) - (desired - unavailable)
        for outdated in sorted(old, key=_get_revision):
            replicas = _get_replicas(outdated)
            healthy = _count_available(outdated)
            unavailable_removed = max(0, min(replicas - healthy, removable))
            available_removed = max(0, min(healthy, spare))
            removable -= unavailable_removed + available_removed
            spare -= available_removed
            self._set_replicas(obj, outdated, replicas - unavailable_removed - available_removed)

    def _set_replicas(self, obj: Object, replica_set: Object, count: int) -> None:
        """Resizes the ReplicaSet and records an event on the Deployment, unless the size is unchanged."""
        before = _get_replicas(replica_set)
        if before == count:
            return
        meta = replica_set["metadata"]
        change = {"spec": {"replicas": count}, "metadata": {"annotations": _build_size_annotations(obj)}}
        self._registry.patch(REPLICA_SETS, meta["namespace"], meta["name"], change)
        self._record_scaled(obj, meta["name"], before, count)

    def _record_scaled(self, obj: Object, replica_set: str, before: int, count: int) -> None:
        """Records a ScalingReplicaSet event on the Deployment."""
        direction = "up" if count > before else "down"
        text = f"Scaled {direction} replica set {replica_set} from {before} to {count}"
        self._recorder.normal(obj, "ScalingReplicaSet", text)

    def _prune(self, obj: Object, new: Object | None) -> None:
        """Deletes the oldest empty ReplicaSets beyond `revisionHistoryLimit`."""
        limit = obj["spec"].get("revisionHistoryLimit")
        limit = _DEFAULT_HISTORY_LIMIT if limit is None else int(limit)
        old = [
            replica_set
            for replica_set in list_owned(self._registry, REPLICA_SETS, obj)
            if new is None or not _is_same_object(replica_set, new)
        ]
        idle = [
            replica_set
            for replica_set in old
            if not _get_replicas(replica_set) and not get_status(replica_set).get("replicas")
        ]
        for replica_set in sorted(idle, key=_get_revision)[: max(0, len(idle) - limit)]:
            meta = replica_set["metadata"]
            self._registry.delete(REPLICA_SETS, meta["namespace"], meta["name"])

    # Status

    def _write_status(self, namespace: str, name: str) -> float | None:
        """Writes the Deployment's replica counts and conditions to its status.

        Returns the seconds until the progress deadline, or None if no deadline applies.
        """
        found = self._registry.find(RESOURCE, namespace, name)
        if found is None:
            return None
        obj = found.decode()
        sets = list_owned(self._registry, REPLICA_SETS, obj)
        new = [replica_set for replica_set in sets if _is_current(replica_set, obj)]
        counts: dict[str, int] = {}
        for field in ("replicas", "readyReplicas", "availableReplicas"):
            counts[field] = _sum_status_field(sets, field)
        counts["updatedReplicas"] = _sum_status_field(new, "replicas")
        desired_total = sum(_get_replicas(replica_set) for replica_set in sets)
        counts["unavailableReplicas"] = max(0, desired_total - counts["availableReplicas"])
        status: dict[str, Any] = {key: value for key, value in counts.items() if value}
        status["observedGeneration"] = obj["metadata"].get("generation", 1)
        status["conditions"] = _build_conditions(obj, counts, new)
        pods.set_status(self._registry, RESOURCE, obj, status)
        return _seconds_to_progress_deadline(obj, status["conditions"][-1])


def _is_current(replica_set: Object, deployment: Object) -> bool:
    """Returns whether the ReplicaSet has the Deployment's template. An adopted set may have any hash."""
    wanted = deployment["spec"]["template"]
    if replica_set["metadata"]["labels"].get(HASH_LABEL) == pods.hash_template(wanted):
        return True
    template = replica_set["spec"]["template"]
    metadata = template.get("metadata", {})
    labels = {key: value for key, value in metadata.get("labels", {}).items() if key != HASH_LABEL}
    return bool(wanted == template | {"metadata": metadata | {"labels": labels}})


def _sum_status_field(sets: Sequence[Object], field: str) -> int:
    """Returns the sum of one status field over the ReplicaSets. A missing field counts as 0."""
    return sum(int(get_status(replica_set).get(field) or 0) for replica_set in sets)


def _seconds_to_progress_deadline(obj: Object, progressing: Object) -> float | None:
    """Returns the seconds until a rollout's progress deadline, or None if no rollout is under way."""
    if progressing.get("reason") != "ReplicaSetUpdated":
        return None
    idle = datetime.now(UTC) - datetime.fromisoformat(progressing["lastUpdateTime"])
    return float(obj["spec"].get("progressDeadlineSeconds", 600)) - idle.total_seconds()


def _has_progressed(before: Object, counts: Mapping[str, int]) -> bool:
    """Returns whether there are more new, ready or available pods than before, or fewer old ones."""
    old_pods = counts["replicas"] - counts["updatedReplicas"]
    growing = ("updatedReplicas", "readyReplicas", "availableReplicas")
    more = any(counts[key] > before.get(key, 0) for key in growing)
    return more or old_pods < before.get("replicas", 0) - before.get("updatedReplicas", 0)


def _build_conditions(obj: Object, counts: Mapping[str, int], new: Sequence[Object]) -> list[dict[str, Any]]:
    """Returns the conditions Available and Progressing. `new` has the template's ReplicaSet, if any."""
    status = get_status(obj)
    before = get_conditions(obj)
    last = before.get("Progressing", {})
    subject = (
        f'ReplicaSet "{new[0]["metadata"]["name"]}"' if new else f'Deployment "{obj["metadata"]["name"]}"'
    )
    same_rollout = last.get("message", "").startswith(subject)
    has_progressed = not same_rollout or _has_progressed(status, counts)
    if obj["spec"].get("paused"):
        progress = _ConditionState("Unknown", "DeploymentPaused", "Deployment is paused")
    elif _is_rolled_out(obj, counts, last if same_rollout else {}):
        progress = _ConditionState(
            "True", "NewReplicaSetAvailable", f"{subject} has successfully progressed."
        )
    elif not has_progressed and _is_overdue(obj, last):
        progress = _ConditionState(
            "False", "ProgressDeadlineExceeded", f"{subject} has timed out progressing."
        )
    else:
        progress = _ConditionState("True", "ReplicaSetUpdated", f"{subject} is progressing.")
    # The deadline counts from lastUpdateTime, so each step of a rollout renews that.
    renew = has_progressed and progress.reason == "ReplicaSetUpdated"
    return [
        _build_condition("Available", _get_availability(obj, counts), before.get("Available", {})),
        _build_condition("Progressing", progress, last, renew=renew),
    ]


def _get_availability(obj: Object, counts: Mapping[str, int]) -> _ConditionState:
    """Returns the state of the Available condition: true if at most maxUnavailable pods are missing."""
    desired = _get_replicas(obj)
    rolling = (obj["spec"].get("strategy") or {}).get("rollingUpdate") or {}
    max_unavailable = resolve_int_or_percent(rolling.get("maxUnavailable"), desired, "25%", up=False)
    if counts["availableReplicas"] >= desired - max_unavailable:
        return _ConditionState("True", "MinimumReplicasAvailable", "Deployment has minimum availability.")
    return _ConditionState(
        "False", "MinimumReplicasUnavailable", "Deployment does not have minimum availability."
    )


def _is_rolled_out(obj: Object, counts: Mapping[str, int], progressing: Object) -> bool:
    """Returns whether the rollout is complete. `progressing` is its last condition; empty if it is new."""
    if counts["updatedReplicas"] != counts["replicas"]:
        return False
    # A rollout that has ended does not begin again because one of its pods fails.
    if progressing.get("reason") == "NewReplicaSetAvailable":
        return True
    return counts["replicas"] == counts["availableReplicas"] == _get_replicas(obj)


def _is_overdue(obj: Object, progressing: Object) -> bool:
    """Returns whether the rollout has exceeded its progress deadline, now or earlier."""
    left_s = _seconds_to_progress_deadline(obj, progressing)
    return progressing.get("reason") == "ProgressDeadlineExceeded" or (left_s is not None and left_s <= 0)


def _build_condition(
    kind: str, state: _ConditionState, old: Object, *, renew: bool = False
) -> dict[str, Any]:
    """Returns a condition. It keeps the times of the `old` one until its status or its reason changes."""
    same_status = old.get("status") == state.status
    same_reason = old.get("reason") == state.reason
    return {
        "type": kind,
        "status": state.status,
        "reason": state.reason,
        "message": state.message,
        "lastTransitionTime": old.get("lastTransitionTime", now_rfc3339()) if same_status else now_rfc3339(),
        "lastUpdateTime": old.get("lastUpdateTime", now_rfc3339())
        if same_reason and not renew
        else now_rfc3339(),
    }


def _get_max_surge(obj: Object) -> int:
    """Returns how many pods a rolling update may run beyond the desired replicas (maxSurge)."""
    strategy = obj["spec"].get("strategy") or {}
    if strategy.get("type") == "Recreate":
        return 0
    rolling = strategy.get("rollingUpdate") or {}
    return resolve_int_or_percent(rolling.get("maxSurge"), _get_replicas(obj), "25%", up=True)


def _build_size_annotations(obj: Object) -> dict[str, str]:
    """Returns the ReplicaSet annotations that Kubernetes uses for proportional scaling."""
    desired = _get_replicas(obj)
    return {
        _DESIRED_REPLICAS_ANNOTATION: str(desired),
        _MAX_REPLICAS_ANNOTATION: str(desired + _get_max_surge(obj)),
    }


def _get_initial_replicas(obj: Object, sets: Sequence[Object]) -> int:
    """Returns the initial size of a new ReplicaSet; Recreate waits for the old pods to go."""
    desired = _get_replicas(obj)
    existing = sum(map(_get_replicas, sets))
    if (obj["spec"].get("strategy") or {}).get("type") == "Recreate" and sets:
        return 0
    return max(0, min(desired, desired + _get_max_surge(obj) - existing))


def _get_replicas(obj: Object) -> int:
    """Returns the `spec.replicas` of a Deployment or ReplicaSet, which defaults to 1."""
    desired = obj["spec"].get("replicas")
    return 1 if desired is None else int(desired)


def _count_available(replica_set: Object) -> int:
    """Returns a ReplicaSet's available replicas, capped at its desired replicas.

    Just after a scale-down, the status still counts pods that are about to be deleted.
    """
    return min(_get_replicas(replica_set), int(get_status(replica_set).get("availableReplicas") or 0))


def _get_revision(replica_set: Object) -> int:
    """Returns the number in the ReplicaSet's revision annotation, or 0 if it has none."""
    return int(get_annotations(replica_set).get(REVISION) or 0)


def _is_same_object(first: Object, second: Object) -> bool:
    """Returns whether the two objects have the same uid."""
    return bool(first["metadata"]["uid"] == second["metadata"]["uid"])
