"""StatefulSets, Deployments, ReplicaSets, DaemonSets and Jobs."""

from collections.abc import Sequence
from typing import ClassVar

from faultlab_embedded.kinds import podspec
from faultlab_embedded.kinds.base import BuiltinStrategy
from faultlab_embedded.kinds.checks import (
    check_immutable,
    check_int_or_percent,
    check_not_negative,
    check_one_of,
    check_selector_and_template,
)
from faultlab_embedded.kinds.core import check_claim
from faultlab_embedded.kinds.pod_validation import RESTART_POLICIES, check_template
from faultlab_embedded.store import names
from faultlab_embedded.store.errors import FieldError
from faultlab_embedded.store.strategy import Object
from faultlab_kube.objects import get_annotations, get_status

_STATEFUL_SET_MUTABLE_FIELDS = (
    "replicas",
    "ordinals",
    "template",
    "updateStrategy",
    "minReadySeconds",
    "persistentVolumeClaimRetentionPolicy",
    "revisionHistoryLimit",
)
_TEMPLATE_GENERATION = "deprecated.daemonset.template.generation"


def _set_template_defaults(spec: Object) -> None:
    """Gives the workload's spec a pod template if it has none, and fills in the pod spec's defaults."""
    template = spec.setdefault("template", {})
    template.setdefault("metadata", {})
    podspec.set_defaults(template.setdefault("spec", {}))


class _WorkloadStrategy(BuiltinStrategy):
    """The shared strategy of workloads: a template, an immutable matching selector, non-negative replicas."""

    has_immutable_selector = True
    selector_required = True
    selector_error_kind = ""
    """The kind's name in the error about an empty selector."""
    deadline_error_kind = ""
    """The kind's name in the error about a forbidden pod deadline."""
    initial_status: ClassVar[Object] = {}

    def prepare_create(self, obj: Object) -> None:
        """Gives a new workload the initial status of its kind."""
        obj["status"] = dict(self.initial_status)

    def set_defaults(self, obj: Object) -> None:
        """Fills in the defaults of the pod template, and then those of the kind's own spec."""
        spec = obj.setdefault("spec", {})
        _set_template_defaults(spec)
        self.default_spec(spec)

    def default_spec(self, spec: Object) -> None:
        """Fills in the kind's own defaults, in place."""

    def check(self, obj: Object, old: Object | None) -> list[FieldError]:
        """Returns the errors in a workload's selector, template, counts and kind-specific fields."""
        spec = obj["spec"]
        errors = check_selector_and_template(spec, self.selector_error_kind, required=self.selector_required)
        errors += check_template(
            spec.get("template"),
            ("Always",),
            claims=_get_claim_template_names(spec),
            no_deadline_kind=self.deadline_error_kind,
        )
        for field in ("replicas", "minReadySeconds", "revisionHistoryLimit"):
            errors += check_not_negative(f"spec.{field}", spec.get(field))
        errors += self.check_spec(spec)
        if old is not None and self.has_immutable_selector:
            errors += check_immutable("spec.selector", spec.get("selector"), old["spec"].get("selector"))
        return errors

    def check_spec(self, spec: Object) -> list[FieldError]:
        """Returns the errors in the kind's own fields; none unless a subclass overrides this method."""
        del spec
        return []


class StatefulSetStrategy(_WorkloadStrategy):
    has_immutable_selector = False
    selector_error_kind = "statefulset"
    deadline_error_kind = "StatefulSet"
    initial_status: ClassVar[Object] = {"replicas": 0, "availableReplicas": 0}

    def default_spec(self, spec: Object) -> None:
        """Fills in the defaults of a StatefulSet's replicas, policies, strategy and claim templates."""
        spec.setdefault("replicas", 1)
        spec.setdefault("serviceName", "")
        spec.setdefault("podManagementPolicy", "OrderedReady")
        spec.setdefault("revisionHistoryLimit", 10)
        strategy = spec.setdefault("updateStrategy", {})
        if strategy.setdefault("type", "RollingUpdate") == "RollingUpdate":
            strategy.setdefault("rollingUpdate", {}).setdefault("partition", 0)
        retention = spec.setdefault("persistentVolumeClaimRetentionPolicy", {})
        retention.setdefault("whenDeleted", "Retain")
        retention.setdefault("whenScaled", "Retain")
        for claim in spec.get("volumeClaimTemplates") or ():
            claim.setdefault("apiVersion", "v1")
            claim.setdefault("kind", "PersistentVolumeClaim")
            claim.setdefault("spec", {}).setdefault("volumeMode", "Filesystem")
            claim.setdefault("status", {}).setdefault("phase", "Pending")

    def check_spec(self, spec: Object) -> list[FieldError]:
        """Returns the errors in a StatefulSet's policies, strategy, ordinals, service name and claims."""
        policy = spec["podManagementPolicy"]
        errors: list[FieldError] = []
        if policy not in ("OrderedReady", "Parallel"):
            text = "must be 'OrderedReady' or 'Parallel'"
            errors.append(FieldError.invalid("spec.podManagementPolicy", policy, text))
        errors += _check_set_strategy(spec["updateStrategy"])
        for field, value in spec["persistentVolumeClaimRetentionPolicy"].items():
            where = f"spec.persistentVolumeClaimRetentionPolicy.{field}"
            errors += check_one_of(where, value, ("Retain", "Delete"))
        errors += check_not_negative("spec.ordinals.start", (spec.get("ordinals") or {}).get("start"))
        if spec.get("serviceName"):
            errors += names.check_dns_label("spec.serviceName", spec["serviceName"])
        volume_count = len(spec["template"]["spec"].get("volumes") or ())
        for index, claim in enumerate(spec.get("volumeClaimTemplates") or ()):
            volume = f"spec.template.spec.volumes[{volume_count + index}].name"
            name = (claim.get("metadata") or {}).get("name")
            errors += names.check_dns_label(volume, name) if name else [FieldError.required(volume)]
            errors += check_claim(claim["spec"], f"spec.volumeClaimTemplates[{index}].spec")
        return errors

    def validate(self, obj: Object, old: Object | None, subresource: str | None) -> Sequence[FieldError]:
        """Returns the errors in the status for a write to the status, and otherwise those in the spec."""
        if subresource == "status":
            return _check_set_status(get_status(obj))
        return super().validate(obj, old, subresource)

    def check(self, obj: Object, old: Object | None) -> list[FieldError]:
        """Returns the workload's errors, and one more if an update changes an immutable spec field."""
        errors = super().check(obj, old)
        if old is None:
            return errors
        if _get_immutable_set_fields(obj) != _get_immutable_set_fields(old):
            detail = (
                "updates to statefulset spec for fields other than 'replicas', 'ordinals', 'template', "
                "'updateStrategy', 'revisionHistoryLimit', 'persistentVolumeClaimRetentionPolicy' and "
                "'minReadySeconds' are forbidden"
            )
            errors.append(FieldError.forbidden("spec", detail))
        return errors


def _get_immutable_set_fields(stateful_set: Object) -> Object:
    """Returns the fields of a StatefulSet's spec that an update may not change."""
    return {
        key: value for key, value in stateful_set["spec"].items() if key not in _STATEFUL_SET_MUTABLE_FIELDS
    }


def _check_set_strategy(strategy: Object) -> list[FieldError]:
    """Returns the errors in a StatefulSet's `updateStrategy`."""
    kind = strategy["type"]
    rolling = strategy.get("rollingUpdate")
    where = "spec.updateStrategy"
    go_value = rolling and {
        "Partition": rolling.get("partition"),
        "MaxUnavailable": rolling.get("maxUnavailable"),
    }
    if kind == "OnDelete":
        text = "only allowed for updateStrategy 'RollingUpdate'"
        return [FieldError.invalid(f"{where}.rollingUpdate", go_value, text)] if rolling is not None else []
    if kind != "RollingUpdate":
        text = "must be 'RollingUpdate' or 'OnDelete'"
        return [FieldError.invalid(where, {"Type": kind, "RollingUpdate": go_value}, text)]
    return check_not_negative(f"{where}.rollingUpdate.partition", (rolling or {}).get("partition"))


def _check_set_status(status: Object) -> list[FieldError]:
    """Returns errors for counts in a StatefulSet's status that are negative or inconsistent."""
    replicas = status.get("replicas", 0)
    replica_counts = ("readyReplicas", "currentReplicas", "updatedReplicas")
    errors = check_not_negative("status.replicas", replicas)
    for field in (*replica_counts, "availableReplicas", "observedGeneration", "collisionCount"):
        errors += check_not_negative(f"status.{field}", status.get(field))
    for field in (*replica_counts, "availableReplicas"):
        value = status.get(field, 0)
        if value > replicas:
            text = "cannot be greater than status.replicas"
            errors.append(FieldError.invalid(f"status.{field}", value, text))
    if status.get("availableReplicas", 0) > status.get("readyReplicas", 0):
        text = "cannot be greater than status.readyReplicas"
        errors.append(FieldError.invalid("status.availableReplicas", status["availableReplicas"], text))
    return errors


class DeploymentStrategy(_WorkloadStrategy):
    selector_error_kind = "deployment"
    deadline_error_kind = "ReplicaSet"

    def default_spec(self, spec: Object) -> None:
        """Fills in a Deployment's replicas, history limit, progress deadline and rollout strategy."""
        spec.setdefault("replicas", 1)
        spec.setdefault("revisionHistoryLimit", 10)
        spec.setdefault("progressDeadlineSeconds", 600)
        strategy = spec.setdefault("strategy", {})
        if strategy.setdefault("type", "RollingUpdate") == "RollingUpdate":
            rolling = strategy.setdefault("rollingUpdate", {})
            rolling.setdefault("maxUnavailable", "25%")
            rolling.setdefault("maxSurge", "25%")

    def check_spec(self, spec: Object) -> list[FieldError]:
        """Returns the errors in a Deployment's strategy and progress deadline."""
        strategy = spec["strategy"]
        rolling = spec["strategy"].get("rollingUpdate")
        kinds = ("Recreate", "RollingUpdate")
        if strategy["type"] not in kinds:
            go_value = {"Type": strategy["type"], "RollingUpdate": rolling}
            errors = [FieldError.not_supported("spec.strategy", go_value, kinds)]
        elif strategy["type"] == "Recreate":
            detail = "may not be specified when strategy `type` is 'Recreate'"
            unwanted = rolling is not None
            errors = [FieldError.forbidden("spec.strategy.rollingUpdate", detail)] if unwanted else []
        else:
            errors = _check_rolling(rolling)
        deadline = spec.get("progressDeadlineSeconds")
        if deadline is not None and deadline <= (spec.get("minReadySeconds") or 0):
            text = "must be greater than minReadySeconds"
            errors.append(FieldError.invalid("spec.progressDeadlineSeconds", deadline, text))
        return errors


def _check_rolling(rolling: Object) -> list[FieldError]:
    """Returns the errors in a Deployment's maxSurge and maxUnavailable, which may not both be 0."""
    where = "spec.strategy.rollingUpdate"
    surge = rolling["maxSurge"]
    unavailable = rolling["maxUnavailable"]
    errors = check_int_or_percent(f"{where}.maxUnavailable", unavailable)
    errors += check_int_or_percent(f"{where}.maxSurge", surge, maximum=None)
    if not errors and all(value in (0, "0%") for value in (surge, unavailable)):
        text = "may not be 0 when `maxSurge` is 0"
        errors.append(FieldError.invalid(f"{where}.maxUnavailable", unavailable, text))
    return errors


class ReplicaSetStrategy(_WorkloadStrategy):
    selector_error_kind = "deployment"
    deadline_error_kind = "ReplicaSet"
    initial_status: ClassVar[Object] = {"replicas": 0}

    def default_spec(self, spec: Object) -> None:
        """Defaults the number of replicas to 1."""
        spec.setdefault("replicas", 1)


class DaemonSetStrategy(_WorkloadStrategy):
    selector_error_kind = "daemonset"
    deadline_error_kind = "DaemonSet"
    selector_required = False
    initial_status: ClassVar[Object] = {
        "currentNumberScheduled": 0,
        "numberMisscheduled": 0,
        "desiredNumberScheduled": 0,
        "numberReady": 0,
    }

    def default_spec(self, spec: Object) -> None:
        """Fills in a DaemonSet's history limit and update strategy."""
        spec.setdefault("revisionHistoryLimit", 10)
        strategy = spec.setdefault("updateStrategy", {})
        if strategy.setdefault("type", "RollingUpdate") == "RollingUpdate":
            rolling = strategy.setdefault("rollingUpdate", {})
            rolling.setdefault("maxUnavailable", 1)
            rolling.setdefault("maxSurge", 0)

    def prepare_create(self, obj: Object) -> None:
        """Gives a new DaemonSet its initial status, and annotates it with template generation 1."""
        super().prepare_create(obj)
        obj["metadata"].setdefault("annotations", {})[_TEMPLATE_GENERATION] = "1"

    def prepare_update(self, obj: Object, old: Object, subresource: str | None) -> None:
        """Carries over the template generation annotation, incremented if the template has changed."""
        if subresource is not None:
            return
        before = get_annotations(old).get(_TEMPLATE_GENERATION, "0")
        changed = obj["spec"]["template"] != old["spec"]["template"]
        generation = str(int(before) + 1) if changed and before.isdigit() else before
        obj["metadata"].setdefault("annotations", {})[_TEMPLATE_GENERATION] = generation

    def check_spec(self, spec: Object) -> list[FieldError]:
        """Returns an error for an unknown update strategy, or if maxUnavailable and maxSurge are 0."""
        strategy = spec["updateStrategy"]
        kinds = ("RollingUpdate", "OnDelete")
        if strategy["type"] not in kinds:
            go_value = {"Type": strategy["type"], "RollingUpdate": strategy.get("rollingUpdate")}
            return [FieldError.not_supported("spec.updateStrategy", go_value, kinds)]
        rolling = strategy.get("rollingUpdate") or {}
        where = "spec.updateStrategy.rollingUpdate.maxUnavailable"
        if not any(rolling.get(field) not in (0, "0%") for field in ("maxUnavailable", "maxSurge")):
            return [FieldError.required(where, "cannot be 0 when maxSurge is 0")]
        return []


class JobStrategy(BuiltinStrategy):
    """A Job selects its pods by its own uid, which the server writes into selector and template."""

    def set_defaults(self, obj: Object) -> None:
        """Fills in the defaults of a Job's template, completions, parallelism, limits and policies."""
        spec = obj.setdefault("spec", {})
        _set_template_defaults(spec)
        if "completions" not in spec and "parallelism" not in spec:
            spec["completions"] = 1
        spec.setdefault("parallelism", 1)
        spec.setdefault("backoffLimit", 6)
        spec.setdefault("completionMode", "NonIndexed")
        spec.setdefault("suspend", False)
        spec.setdefault("manualSelector", False)
        spec.setdefault(
            "podReplacementPolicy", "Failed" if "podFailurePolicy" in spec else "TerminatingOrFailed"
        )
        for rule in (spec.get("podFailurePolicy") or {}).get("rules") or ():
            for pattern in rule.get("onPodConditions") or ():
                pattern.setdefault("status", "True")

    def prepare_create(self, obj: Object) -> None:
        """Empties a new Job's status and, without `manualSelector`, generates its selector and labels."""
        obj["status"] = {}
        spec = obj["spec"]
        meta = obj["metadata"]
        if spec["manualSelector"]:
            return
        labels = spec["template"]["metadata"].setdefault("labels", {})
        generated_labels = {"controller-uid": meta["uid"], "job-name": meta["name"]}
        for key, value in generated_labels.items():
            labels[key] = labels[f"batch.kubernetes.io/{key}"] = value
        # Kubernetes gives a Job without labels those of its template.
        meta.setdefault("labels", dict(labels))
        spec["selector"] = {"matchLabels": {"batch.kubernetes.io/controller-uid": meta["uid"]}}

    def check(self, obj: Object, old: Object | None) -> list[FieldError]:
        """Returns the errors in a Job's spec, including an update's changes to immutable fields."""
        spec = obj["spec"]
        errors = check_selector_and_template(spec, "job")
        errors += check_template(spec.get("template"), RESTART_POLICIES)
        if spec["template"]["spec"].get("restartPolicy") == "Always":
            detail = 'valid values: "OnFailure", "Never"'
            errors.append(FieldError.required("spec.template.spec.restartPolicy", detail))
        for field in ("parallelism", "completions", "backoffLimit", "ttlSecondsAfterFinished"):
            errors += check_not_negative(f"spec.{field}", spec.get(field))
        errors += check_not_negative("spec.activeDeadlineSeconds", spec.get("activeDeadlineSeconds"))
        errors += check_one_of("spec.completionMode", spec["completionMode"], ("NonIndexed", "Indexed"))
        if old is None:
            return errors + _check_failure_policy(spec)
        for field in ("completions", "selector", "completionMode", "podFailurePolicy", "managedBy"):
            errors += check_immutable(f"spec.{field}", spec.get(field), old["spec"].get(field))
        unstarted = old["spec"].get("suspend") and not get_status(old).get("startTime")
        if not unstarted or _drop_scheduling_fields(spec["template"]) != _drop_scheduling_fields(
            old["spec"]["template"]
        ):
            errors += check_immutable("spec.template", spec["template"], old["spec"]["template"])
        return errors


def _drop_scheduling_fields(template: Object) -> Object:
    """Returns a template's pod spec without its scheduling fields.

    Only those may change in a suspended Job, so that a queue can still decide where it runs.
    """
    placement = ("affinity", "nodeSelector", "schedulingGates", "tolerations")
    return {key: value for key, value in template["spec"].items() if key not in placement}


def _check_failure_policy(spec: Object) -> list[FieldError]:
    """Returns the errors in a Job's `podFailurePolicy`, which also requires restartPolicy Never."""
    if "podFailurePolicy" not in spec:
        return []
    errors: list[FieldError] = []
    policy = spec["template"]["spec"].get("restartPolicy")
    if policy != "Never":
        detail = 'only "Never" is supported when podFailurePolicy is specified'
        errors.append(FieldError.invalid("spec.template.spec.restartPolicy", policy, detail))
    for index, rule in enumerate(spec["podFailurePolicy"].get("rules") or ()):
        path = f"spec.podFailurePolicy.rules[{index}]"
        actions = ("Count", "FailIndex", "FailJob", "Ignore")
        errors += check_one_of(f"{path}.action", rule.get("action"), actions, required=True)
        if (codes := rule.get("onExitCodes")) is not None:
            where = f"{path}.onExitCodes"
            errors += check_one_of(f"{where}.operator", codes.get("operator"), ("In", "NotIn"), required=True)
            if not codes.get("values"):
                errors.append(FieldError.invalid(f"{where}.values", [], "at least one value is required"))
        elif not rule.get("onPodConditions"):
            detail = "specifying one of OnExitCodes and OnPodConditions is required"
            errors.append(FieldError.invalid(path, rule, detail))
    return errors


def _get_claim_template_names(spec: Object) -> list[str]:
    templates = spec.get("volumeClaimTemplates") or ()
    return [(claim.get("metadata") or {}).get("name", "") for claim in templates]
