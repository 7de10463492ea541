"""The StatefulSet controller: pods with stable ordinals, names and claims.

Owner references implement `persistentVolumeClaimRetentionPolicy`, and garbage collection does the rest.
"""

import re
from dataclasses import dataclass
from typing import Any

from faultlab_embedded.controllers import adoption, pods, revisions
from faultlab_embedded.controllers.runtime import Source, build_owner_reference, list_owned, map_to_self
from faultlab_embedded.kinds.conditions import has_condition
from faultlab_embedded.node.recorder import EventRecorder
from faultlab_embedded.store.errors import ApiError, Conflict
from faultlab_embedded.store.registry import Registry
from faultlab_kube.objects import Object, get_labels, get_status

RESOURCE = "statefulsets.apps"
POD_NAME_LABEL = "statefulset.kubernetes.io/pod-name"
POD_INDEX_LABEL = "apps.kubernetes.io/pod-index"
_CLAIMS = "persistentvolumeclaims"
_MIN_READY_CHECK_S = 1.0


@dataclass(frozen=True, slots=True)
class _StatefulSetSnapshot:
    """A snapshot of a StatefulSet and its pods."""

    obj: Object
    pods: dict[int, dict[str, Any]]
    """The set's pods by ordinal."""
    current_revision: str
    """The name of the current revision."""
    update_revision: str
    """The name of the update revision."""

    @property
    def namespace(self) -> str:
        return str(self.obj["metadata"]["namespace"])

    @property
    def name(self) -> str:
        return str(self.obj["metadata"]["name"])

    @property
    def start(self) -> int:
        """The ordinal of the first pod, which defaults to 0."""
        return int((self.obj["spec"].get("ordinals") or {}).get("start") or 0)

    @property
    def replicas(self) -> int:
        """The desired number of pods, which defaults to 1."""
        desired = self.obj["spec"].get("replicas")
        return 1 if desired is None else int(desired)

    @property
    def desired_ordinals(self) -> range:
        return range(self.start, self.start + self.replicas)

    @property
    def parallel(self) -> bool:
        """Whether the `podManagementPolicy` is Parallel, so that pods do not wait for each other."""
        return bool(self.obj["spec"].get("podManagementPolicy") == "Parallel")

    @property
    def min_ready_s(self) -> float:
        return float(self.obj["spec"].get("minReadySeconds") or 0)

    @property
    def strategy(self) -> str:
        """The type of the update strategy, which defaults to RollingUpdate."""
        return str((self.obj["spec"].get("updateStrategy") or {}).get("type") or "RollingUpdate")

    @property
    def partition(self) -> int:
        """The number of lowest ordinals that keep the old revision in a rolling update."""
        rolling = (self.obj["spec"].get("updateStrategy") or {}).get("rollingUpdate") or {}
        return int(rolling.get("partition") or 0)


class StatefulSetReconciler:
    """Manages a StatefulSet's pods: one at a time for OrderedReady, all at once for Parallel.

    Updates always replace one pod at a time, the highest ordinal first.
    """

    def __init__(self, registry: Registry, recorder: EventRecorder) -> None:
        self._registry = registry
        self._recorder = recorder

    def sources(self) -> list[Source]:
        """Returns the watches on StatefulSets and on the pods that they own or may adopt."""
        map_pod = adoption.map_to_owner_or_adopters(self._registry, RESOURCE, "StatefulSet")
        return [Source(RESOURCE, map_to_self), Source("pods", map_pod)]

    def reconcile(self, namespace: str, name: str) -> float | None:
        """Creates, deletes and replaces pods to match the spec, and writes the status.

        Returns a requeue delay while a pod is ready but not yet available.
        """
        found = self._registry.find(RESOURCE, namespace, name)
        if found is None:
            return None
        obj = found.decode()
        if "deletionTimestamp" in obj["metadata"]:
            return None
        adoption.adopt_and_release(self._registry, revisions.RESOURCE, obj)
        adoption.adopt_and_release(
            self._registry, "pods", obj, lambda pod: _parse_ordinal(obj, pod) is not None
        )
        snapshot = self._take_snapshot(obj)
        try:
            self._sync_pods(snapshot)
        finally:
            self._write_status(self._take_snapshot(obj))
        awaits_min_ready = snapshot.min_ready_s and any(
            pods.is_ready(pod) and not pods.is_available(pod, snapshot.min_ready_s)
            for pod in snapshot.pods.values()
        )
        return _MIN_READY_CHECK_S if awaits_min_ready else None

    def _take_snapshot(self, obj: Object) -> _StatefulSetSnapshot:
        """Returns the StatefulSet with its pods by ordinal, after ensuring its template has a revision."""
        update, _ = revisions.update_revision(self._registry, obj, hash_label_is_name=True)
        current = get_status(obj).get("currentRevision") or update
        by_ordinal: dict[int, dict[str, Any]] = {}
        for pod in list_owned(self._registry, "pods", obj):
            ordinal = _parse_ordinal(obj, pod["metadata"]["name"])
            if ordinal is not None:
                by_ordinal[ordinal] = pod
        return _StatefulSetSnapshot(obj, by_ordinal, current, update)

    # Pods

    def _sync_pods(self, snapshot: _StatefulSetSnapshot) -> None:
        """Creates missing pods, deletes finished and surplus pods, and then continues a rolling update.

        Unless the policy is Parallel, stops at the first pod that must be waited for.
        """
        for ordinal, existing in snapshot.pods.items():
            _reconcile_claim_owners(
                self._registry, snapshot.obj, ordinal, existing, ordinal not in snapshot.desired_ordinals
            )
        for ordinal in snapshot.desired_ordinals:
            pod = snapshot.pods.get(ordinal)
            if pod is None:
                self._create(snapshot, ordinal)
                healthy = False
            elif pods.is_finished(pod) and not pods.is_terminating(pod):
                self._delete(snapshot, pod)
                healthy = False
            else:
                healthy = pods.is_available(pod, snapshot.min_ready_s)
            if not healthy and not snapshot.parallel:
                return
        surplus = sorted(
            (ordinal for ordinal in snapshot.pods if ordinal not in snapshot.desired_ordinals), reverse=True
        )
        for ordinal in surplus:
            if not pods.is_terminating(snapshot.pods[ordinal]):
                self._delete(snapshot, snapshot.pods[ordinal])
            if not snapshot.parallel:
                return
        if snapshot.strategy == "RollingUpdate":
            self._roll(snapshot)

    def _roll(self, snapshot: _StatefulSetSnapshot) -> None:
        """Deletes the outdated pod with the highest ordinal, once all pods above it are available.

        Pods below the rolling update's partition are left alone.
        """
        for ordinal in reversed(snapshot.desired_ordinals):
            pod = snapshot.pods.get(ordinal)
            if pod is None or ordinal < snapshot.start + snapshot.partition:
                return
            if revisions.get_hash(pod) != snapshot.update_revision and not pods.is_terminating(pod):
                self._delete(snapshot, pod)
                return
            if not pods.is_available(pod, snapshot.min_ready_s):
                return

    def _create(self, snapshot: _StatefulSetSnapshot, ordinal: int) -> None:
        """Creates the claims and the pod of an ordinal, and records the success or failure as an event."""
        name = f"{snapshot.name}-{ordinal}"
        try:
            claims = self._ensure_claims(snapshot, ordinal)
            self._registry.create("pods", self._build_pod(snapshot, ordinal, claims))
        except ApiError as error:
            text = f"create Pod {name} in StatefulSet {snapshot.name} failed error: {error}"
            self._recorder.warning(snapshot.obj, "FailedCreate", text)
            raise
        text = f"create Pod {name} in StatefulSet {snapshot.name} successful"
        self._recorder.normal(snapshot.obj, "SuccessfulCreate", text)

    def _delete(self, snapshot: _StatefulSetSnapshot, pod: Object) -> None:
        """Deletes the pod and records an event on the StatefulSet."""
        name = pod["metadata"]["name"]
        self._registry.delete("pods", snapshot.namespace, name)
        text = f"delete Pod {name} in StatefulSet {snapshot.name} successful"
        self._recorder.normal(snapshot.obj, "SuccessfulDelete", text)

    def _build_pod(
        self, snapshot: _StatefulSetSnapshot, ordinal: int, claims: dict[str, str]
    ) -> dict[str, Any]:
        """Returns the pod for an ordinal, with its claims. Below the partition it has the old revision."""
        keeps_old_revision = (
            snapshot.strategy == "RollingUpdate" and ordinal < snapshot.start + snapshot.partition
        )
        revision = snapshot.current_revision if keeps_old_revision else snapshot.update_revision
        template = revisions.get_template(self._registry, snapshot.obj, revision)
        name = f"{snapshot.name}-{ordinal}"
        labels = {
            POD_NAME_LABEL: name,
            POD_INDEX_LABEL: str(ordinal),
            revisions.HASH_LABEL: revision,
        }
        pod = pods.from_template(snapshot.obj, template, labels)
        pod["metadata"] |= {"name": name, "generateName": f"{snapshot.name}-"}
        spec = pod["spec"]
        spec["hostname"] = name
        if snapshot.obj["spec"].get("serviceName"):
            spec["subdomain"] = snapshot.obj["spec"]["serviceName"]
        volumes = [volume for volume in spec.get("volumes") or () if volume["name"] not in claims]
        volumes += [
            {"name": volume, "persistentVolumeClaim": {"claimName": claim}}
            for volume, claim in claims.items()
        ]
        if volumes:
            spec["volumes"] = volumes
        return pod

    def _ensure_claims(self, snapshot: _StatefulSetSnapshot, ordinal: int) -> dict[str, str]:
        """Creates one pod's missing claims, and returns the claim name for each volume name.

        Raises Conflict if one of the claims is being deleted.
        """
        claims = _get_claim_names(snapshot.obj, ordinal)
        match_labels = (snapshot.obj["spec"].get("selector") or {}).get("matchLabels") or {}
        for template in snapshot.obj["spec"].get("volumeClaimTemplates") or ():
            volume = template["metadata"]["name"]
            name = claims[volume]
            existing = self._registry.find(_CLAIMS, snapshot.namespace, name)
            if existing is not None and "deletionTimestamp" in existing.decode()["metadata"]:
                raise Conflict(f"pvc {name} is being deleted")
            if existing is not None:
                continue
            labels = {**get_labels(template), **match_labels}
            meta: dict[str, Any] = {"name": name, "namespace": snapshot.namespace, "labels": labels}
            if annotations := template["metadata"].get("annotations"):
                meta["annotations"] = annotations
            if owner := _choose_claim_owner(snapshot.obj, {}, scaled_away=False):
                meta["ownerReferences"] = [build_owner_reference(owner)]
            claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": meta}
            self._registry.create(_CLAIMS, {**claim, "spec": template["spec"]})
        return claims

    # Status

    def _write_status(self, snapshot: _StatefulSetSnapshot) -> None:
        """Writes the pod counts and revisions to the status, and prunes the history of revisions."""
        owned = list(snapshot.pods.values())
        ready = [pod for pod in owned if has_condition(pod, "Ready")]
        available = [pod for pod in owned if pods.is_available(pod, snapshot.min_ready_s)]
        updated = [
            pod
            for pod in owned
            if revisions.get_hash(pod) == snapshot.update_revision and not pods.is_terminating(pod)
        ]
        current = snapshot.current_revision
        complete = len(updated) == snapshot.replicas == len(ready) == len(owned)
        if snapshot.strategy == "RollingUpdate" and complete:
            current = snapshot.update_revision
        at_current = [
            pod for pod in owned if revisions.get_hash(pod) == current and not pods.is_terminating(pod)
        ]
        status = {
            "observedGeneration": snapshot.obj["metadata"].get("generation", 1),
            "replicas": len(owned),
            "availableReplicas": len(available),
            "currentRevision": current,
            "updateRevision": snapshot.update_revision,
            "collisionCount": 0,
        }
        counts = {"readyReplicas": ready, "currentReplicas": at_current, "updatedReplicas": updated}
        status |= {field: len(counted) for field, counted in counts.items() if counted}
        latest = self._registry.find(RESOURCE, snapshot.namespace, snapshot.name)
        if latest is not None and latest.uid == snapshot.obj["metadata"]["uid"]:
            pods.set_status(self._registry, RESOURCE, latest.decode(), status)
        in_use = {revisions.get_hash(pod) for pod in owned} | {current, snapshot.update_revision}
        revisions.prune(self._registry, snapshot.obj, in_use)


def _parse_ordinal(obj: Object, pod: str) -> int | None:
    """Returns the ordinal in a pod's name, or None if the set could not have created that name."""
    match = re.fullmatch(re.escape(obj["metadata"]["name"]) + r"-(\d+)", pod)
    return int(match.group(1)) if match else None


def _get_claim_names(stateful_set: Object, ordinal: int) -> dict[str, str]:
    """Returns the claim name for each volume name of the pod with this ordinal."""
    name = stateful_set["metadata"]["name"]
    templates = stateful_set["spec"].get("volumeClaimTemplates") or ()
    return {
        template["metadata"]["name"]: f"{template['metadata']['name']}-{name}-{ordinal}"
        for template in templates
    }


def _choose_claim_owner(stateful_set: Object, pod: Object, *, scaled_away: bool) -> Object | None:
    """Returns the owner that the retention policy gives a pod's claims, or None if they are retained.

    The owner is the pod if it is scaled away under `whenScaled: Delete`, or else the set under `whenDeleted:
    Delete`.
    """
    policy = stateful_set["spec"].get("persistentVolumeClaimRetentionPolicy") or {}
    if scaled_away and policy.get("whenScaled") == "Delete":
        return pod
    return stateful_set if policy.get("whenDeleted") == "Delete" else None


def _reconcile_claim_owners(
    registry: Registry, stateful_set: Object, ordinal: int, pod: Object, scaled_away: bool
) -> None:
    """Gives one pod's claims the owner that the retention policy requires, and removes the other owner."""
    owner = _choose_claim_owner(stateful_set, pod, scaled_away=scaled_away)
    managed_uids = {stateful_set["metadata"]["uid"], pod["metadata"]["uid"]}
    namespace = stateful_set["metadata"]["namespace"]
    for name in _get_claim_names(stateful_set, ordinal).values():
        found = registry.find(_CLAIMS, namespace, name)
        if found is None:
            continue
        references = found.decode()["metadata"].get("ownerReferences") or []
        desired = [reference for reference in references if reference["uid"] not in managed_uids]
        if owner is not None:
            desired.append(build_owner_reference(owner))
        if desired != references:
            registry.patch(_CLAIMS, namespace, name, {"metadata": {"ownerReferences": desired or None}})
