"""Finds the targets' workloads, and refuses pods that nothing would replace."""

from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

from faultlab.contract.labels import SYSTEM_KIND
from faultlab_kube.objects import get_annotations, get_labels, get_phase, get_status
from faultlab_operator.children.ownership import is_terminating
from faultlab_operator.core.cache import Object
from faultlab_operator.errors import KubeError, NotFound
from faultlab_operator.faults.errors import NotYet, Refusal
from faultlab_operator.faults.pod.resource import (
    MAX_LABELS,
    MAX_PODS,
    MAX_SIBLINGS,
    OldPod,
    PodFault,
    Workload,
)
from faultlab_operator.faults.pods import explain_protection
from faultlab_operator.faults.roles import check_member_limit

if TYPE_CHECKING:
    # The judge imports the faults, and must start without kopf and kubernetes.
    from faultlab_operator.kube.client import KubeClient

RESTARTED_AT: Final = "kubectl.kubernetes.io/restartedAt"
RESTARTABLE: Final = ("Deployment", "StatefulSet", "DaemonSet")
_BUILT_IN: Final = {("batch/v1", "Job"), *(("apps/v1", kind) for kind in (*RESTARTABLE, "ReplicaSet"))}
"""The controllers that the operator may read. Any other is trusted to replace its pods."""
_KILL_ADVICE: Final = "write a ProcessFault with action: kill, which restarts its container"


async def find_workloads(kube: KubeClient, fault: PodFault) -> None:
    """Writes the workloads and the pods to remove into the status. Raises Refusal and NotYet."""
    try:
        await _find_workloads(kube, fault)
    except KubeError as error:
        raise NotYet("NoPod", f"the pods or their workloads cannot be read: {error}") from error


async def _find_workloads(kube: KubeClient, fault: PodFault) -> None:
    """Stores the targets' workloads and the pods to remove in the fault's status.

    Raises NotYet if a target is already being replaced, and Refusal if one must not be removed.
    """
    status = fault.status
    restart = fault.spec.action == "restart"
    pods = await kube.list("Pod", fault.target_namespace, {})
    by_name = {pod["metadata"]["name"]: pod for pod in pods}
    controllers = _ControllerCache(kube, fault.target_namespace)
    workloads: dict[str, Workload] = {}
    status.pods = []
    for name in status.targets:
        target = by_name.get(name)
        if target is None or is_terminating(target):
            raise NotYet("NoPod", f"pod {name} is being replaced already")
        workload, manifest = await controllers.find_workload(target)
        if workload.uid in workloads:
            continue
        workloads[workload.uid] = workload
        siblings = [pod for pod in pods if belongs_to(pod, workload)]
        _record_siblings(workload, siblings)
        if restart:
            _check_restartable(name, workload, manifest)
            workload.last_restart = get_last_restart(manifest)
            removed = [pod for pod in siblings if is_alive(pod)]
        else:
            removed = [pod for pod in siblings if pod["metadata"]["name"] in status.targets]
            _check_retries(workload, manifest, len(removed))
        status.pods += [_make_old_pod(pod, workload) for pod in removed]
    _check_chosen_pods(fault)
    status.workloads = list(workloads.values())
    status.restarted = [workload.display_name for workload in status.workloads] if restart else []


def _record_siblings(workload: Workload, siblings: Sequence[Object]) -> None:
    """Records the pods that the workload has before the fault. Raises Refusal if there are too many."""
    if len(siblings) > MAX_SIBLINGS:
        raise Refusal("TooManyAffected", f"{workload.display_name} has more than {MAX_SIBLINGS} pods")
    workload.pods = [pod["metadata"]["uid"] for pod in siblings]
    workload.replicas = sum(map(is_alive, siblings))


def _check_chosen_pods(fault: PodFault) -> None:
    """Raises NotYet if the pods to remove leave out a target, and Refusal if they are too many."""
    status = fault.status
    if strays := sorted({*status.targets} - {pod.name for pod in status.pods}):
        raise NotYet("NoPod", f"pod {strays[0]} does not match the selector of its controller")
    if len(status.pods) > MAX_PODS:
        raise Refusal("TooManyAffected", f"this would replace more than {MAX_PODS} pods: choose fewer")
    check_member_limit(fault.spec, len(status.pods))


class _ControllerCache:
    """Looks up the controllers of pods, and reads each from the API server only once."""

    def __init__(self, kube: KubeClient, namespace: str) -> None:
        self._kube = kube
        self._namespace = namespace
        self._read: dict[str, Object] = {}

    async def find_workload(self, pod: Object) -> tuple[Workload, Object]:
        """Returns the pod's workload and its manifest, which is empty for a kind that the operator does not
        know.

        Raises Refusal if nothing would replace the pod.
        """
        name = pod["metadata"]["name"]
        owner = find_controller(pod)
        if owner is None or owner["kind"] == "Node":
            problem = "has no controller" if owner is None else "is a static pod"
            raise Refusal(
                "NoController",
                f"pod {name} {problem}, so nothing would replace it: run it from a Deployment, or "
                f"{_KILL_ADVICE}",
            )
        if not is_alive(pod):
            raise Refusal("NotReplaced", f"pod {name} has finished, so nothing would replace it")
        manifest = await self._read_manifest(name, owner)
        selector = ((manifest.get("spec") or {}).get("selector") or {}).get("matchLabels") or {}
        # The pods of the next revision have another hash.
        stable_labels = [pair for pair in selector.items() if not pair[0].endswith("pod-template-hash")]
        labels = dict(stable_labels[:MAX_LABELS])
        if owner["kind"] == "ReplicaSet" and manifest and (parent := find_controller(manifest)):
            owner = parent
            manifest = await self._read_manifest(name, parent)
        return Workload(kind=owner["kind"], name=owner["name"], uid=owner["uid"], labels=labels), manifest

    async def _read_manifest(self, pod: str, owner: Mapping[str, Any]) -> Object:
        """Returns the manifest of a pod's owner, or an empty dict if its kind is not built in.

        Raises Refusal if the owner has been deleted.
        """
        if (owner.get("apiVersion"), owner["kind"]) not in _BUILT_IN:
            return {}
        if owner["uid"] not in self._read:
            try:
                found = await self._kube.get(owner["kind"], self._namespace, owner["name"])
            except NotFound:
                found = None
            if found is None or found["metadata"]["uid"] != owner["uid"] or is_terminating(found):
                raise Refusal(
                    "NotReplaced",
                    f"{owner['kind']} {owner['name']} has been deleted, so nothing would replace pod {pod}",
                )
            self._read[owner["uid"]] = found
        return self._read[owner["uid"]]


def _check_restartable(pod: str, workload: Workload, manifest: Object) -> None:
    """Raises Refusal unless a rolling restart of the workload would replace all its pods."""
    if workload.kind not in RESTARTABLE or not manifest:
        problem = (
            f"pod {pod} belongs to {workload.display_name}, which is no Deployment, StatefulSet or DaemonSet"
        )
        raise Refusal("NotRestartable", f"{problem}: write action: delete or evict")
    spec = manifest["spec"]
    strategy = spec.get("updateStrategy") or {}
    if spec.get("paused"):
        problem = "is paused"
    elif strategy.get("type") == "OnDelete" and not _is_rolled_out_by_operator(manifest):
        problem = "has the update strategy OnDelete"
    elif (strategy.get("rollingUpdate") or {}).get("partition"):
        problem = "updates only a partition of its pods"
    else:
        return
    raise Refusal(
        "NotRestartable",
        (
            f"{workload.display_name} {problem}, so a restart would not replace its pods: write action: "
            "delete or evict"
        ),
    )


def _is_rolled_out_by_operator(manifest: Object) -> bool:
    """Returns whether the workload is the child of one of the lab's systems."""
    owner = find_controller(manifest)
    return owner is not None and owner["kind"] == get_labels(manifest).get(SYSTEM_KIND)


def _check_retries(workload: Workload, manifest: Object, removed: int) -> None:
    """Raises Refusal if the workload is a Job that would not replace `removed` pods, which it counts as
    failures.
    """
    if workload.kind != "Job" or not manifest:
        return
    spec = manifest["spec"]
    status = get_status(manifest)
    ended = {
        condition["type"] for condition in status.get("conditions") or () if condition["status"] == "True"
    }
    if ended & {"Complete", "Failed", "Suspended", "FailureTarget", "SuccessCriteriaMet"}:
        raise Refusal(
            "NotReplaced", f"{workload.display_name} has stopped, so nothing would replace its pods"
        )
    if status.get("failed", 0) + removed > spec.get("backoffLimit", 6):
        raise Refusal(
            "NotReplaced",
            f"{workload.display_name} would fail instead of replacing its pods: raise its backoffLimit",
        )


def _make_old_pod(pod: Object, workload: Workload) -> OldPod:
    """Returns the status entry of a pod that is to be removed. Raises Refusal if the pod is protected."""
    name = pod["metadata"]["name"]
    if why := explain_protection(pod):
        raise Refusal("Protected", f"pod {name} {why}, and no fault may affect it: select other pods")
    return OldPod(name=name, uid=pod["metadata"]["uid"], workload=workload.name, workload_uid=workload.uid)


def find_controller(obj: Object) -> Mapping[str, Any] | None:
    """Returns the owner reference that is marked as the object's controller, or None."""
    return next(
        (owner for owner in obj["metadata"].get("ownerReferences") or () if owner.get("controller")), None
    )


def belongs_to(pod: Object, workload: Workload) -> bool:
    """Returns whether the workload made the pod, directly or through a ReplicaSet that it named NAME-HASH."""
    owner = find_controller(pod)
    if owner is None or not workload.labels.items() <= get_labels(pod).items():
        return False
    if owner["kind"] == "ReplicaSet" and workload.kind not in (
        "ReplicaSet",
        "StatefulSet",
        "DaemonSet",
        "Job",
    ):
        return bool(owner["name"].rpartition("-")[0] == workload.name)
    return bool(owner["uid"] == workload.uid)


def is_alive(pod: Object) -> bool:
    """Returns whether the pod is not terminating and has neither succeeded nor failed."""
    return not is_terminating(pod) and get_phase(pod) not in ("Succeeded", "Failed")


def get_last_restart(manifest: Object) -> str | None:
    """Returns the annotation by which `kubectl rollout restart` changes a workload's template, or None."""
    annotations = get_annotations(manifest["spec"]["template"])
    return str(annotations[RESTARTED_AT])[:253] if RESTARTED_AT in annotations else None


def find_common_labels(workloads: Iterable[Workload]) -> dict[str, str]:
    """Returns a selector that matches the pods of all these workloads."""
    common, *others = (workload.labels for workload in workloads)
    for labels in others:
        common = {key: value for key, value in common.items() if labels.get(key) == value}
    return dict(common)
