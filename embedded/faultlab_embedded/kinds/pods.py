"""The defaults and validation of Pods."""

from typing import Any

from faultlab_embedded.kinds import podspec
from faultlab_embedded.kinds.base import BuiltinStrategy
from faultlab_embedded.kinds.pod_validation import check_spec
from faultlab_embedded.schema.times import now_rfc3339
from faultlab_embedded.store.errors import FieldError
from faultlab_embedded.store.strategy import Object
from faultlab_kube.objects import get_status

_IMMUTABLE_SPEC_MESSAGE = (
    "pod updates may not change fields other than `spec.containers[*].image`,`spec.initContainers[*].image`,"
    "`spec.activeDeadlineSeconds`,`spec.tolerations` (only additions to existing tolerations),"
    "`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)"
)

_GATED_CONDITION = {
    "type": "PodScheduled",
    "status": "False",
    "reason": "SchedulingGated",
    "message": "Scheduling is blocked due to non-empty scheduling gates",
    "lastProbeTime": None,
}


class PodStrategy(BuiltinStrategy):
    """A Pod starts Pending, with its QoS class set.

    Afterwards only its images and a few fields may change.
    """

    def set_defaults(self, obj: Object) -> None:
        """Fills in the pod spec's defaults, resource requests, service account, priority and tolerations."""
        spec = obj.setdefault("spec", {})
        podspec.set_defaults(spec)
        podspec.default_requests_to_limits(spec)
        spec.setdefault("enableServiceLinks", True)
        spec.setdefault("serviceAccountName", "default")
        spec.setdefault("serviceAccount", spec["serviceAccountName"])
        spec.setdefault("priority", 0)
        spec.setdefault("preemptionPolicy", "PreemptLowerPriority")
        _add_default_tolerations(spec)
        for condition in get_status(obj).get("conditions") or ():
            for time in ("lastProbeTime", "lastTransitionTime"):
                condition.setdefault(time, None)

    def prepare_create(self, obj: Object) -> None:
        """Sets a new pod's phase to Pending and its QoS class, and a condition if scheduling is gated."""
        obj["status"] = {"phase": "Pending", "qosClass": get_qos_class(obj["spec"])}
        if obj["spec"].get("schedulingGates"):
            obj["status"]["conditions"] = [{**_GATED_CONDITION, "lastTransitionTime": now_rfc3339()}]

    def get_generation_fields(self, obj: Object) -> Object:
        """Returns the spec without nodeName: a cluster binds pods by a subresource, which keeps the
        generation.
        """
        return {**obj["spec"], "nodeName": None}

    def check(self, obj: Object, old: Object | None) -> list[FieldError]:
        """Returns the errors in the pod's spec and scheduling gates, or else in changed immutable fields."""
        errors = check_spec(obj["spec"], "spec") + _check_gates(obj["spec"], old["spec"] if old else None)
        if (
            old is not None
            and not errors
            and _get_immutable_fields(obj["spec"], old["spec"])
            != _get_immutable_fields(old["spec"], old["spec"])
        ):
            errors.append(FieldError.forbidden("spec", _IMMUTABLE_SPEC_MESSAGE))
        return errors


def _check_gates(spec: Object, old: Object | None) -> list[FieldError]:
    """Checks that scheduling gates are only removed, and that a gated pod has no node."""
    gates = spec.get("schedulingGates") or []
    errors: list[FieldError] = []
    if gates and spec.get("nodeName"):
        detail = "cannot be set until all schedulingGates have been cleared"
        errors.append(FieldError.forbidden("spec.nodeName", detail))
    for index, gate in enumerate(gates):
        if old is not None and gate not in (old.get("schedulingGates") or ()):
            detail = f"only deletion is allowed, but found new scheduling gate '{gate.get('name')}'"
            errors.append(FieldError.forbidden(f"spec.schedulingGates[{index}].name", detail))
    return errors


def _add_default_tolerations(spec: Object) -> None:
    """Adds five-minute tolerations for not-ready and unreachable nodes, like DefaultTolerationSeconds."""
    tolerations = spec.setdefault("tolerations", [])
    for name in ("not-ready", "unreachable"):
        key = f"node.kubernetes.io/{name}"
        if not any(_tolerates(toleration, key) for toleration in tolerations):
            tolerations.append(
                {"key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300}
            )


def _tolerates(toleration: Object, key: str) -> bool:
    """Returns whether the toleration covers the NoExecute taint with the given key."""
    return toleration.get("key") in (None, "", key) and toleration.get("effect") in (None, "", "NoExecute")


def _get_immutable_fields(spec: Object, old: Object) -> Object:
    """Returns a pod spec without the fields that an update of `old` may change, and with blank images.
    nodeName may be set once, by the scheduler.
    """
    mutable_fields = {
        "activeDeadlineSeconds",
        "tolerations",
        "terminationGracePeriodSeconds",
        "schedulingGates",
    }
    if not old.get("nodeName"):
        mutable_fields.add("nodeName")
    if old.get("schedulingGates"):  # The placement of a gated pod may still change.
        mutable_fields |= {"nodeSelector", "affinity"}
    fixed: dict[str, Any] = {key: value for key, value in spec.items() if key not in mutable_fields}
    for list_name in ("containers", "initContainers"):
        if list_name in spec:
            fixed[list_name] = [{**container, "image": ""} for container in spec[list_name]]
    return fixed


def get_qos_class(spec: Object) -> str:
    """Returns a pod spec's QoS class: Guaranteed, Burstable or BestEffort."""
    containers = podspec.list_all_containers(spec)
    resources = [container.get("resources") or {} for container in containers]
    if not any(requirements.get("limits") or requirements.get("requests") for requirements in resources):
        return "BestEffort"
    for requirements in resources:
        limits = requirements.get("limits") or {}
        if not {"cpu", "memory"} <= set(limits) or (requirements.get("requests") or limits) != limits:
            return "Burstable"
    return "Guaranteed"
