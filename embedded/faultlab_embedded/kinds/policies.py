"""Policy and coordination kinds: disruption budgets, leases, roles, storage classes, network policies."""

from faultlab_embedded.kinds.base import BuiltinStrategy
from faultlab_embedded.kinds.checks import (
    check_immutable,
    check_int_or_percent,
    check_not_negative,
    check_one_of,
)
from faultlab_embedded.store import names
from faultlab_embedded.store.errors import FieldError
from faultlab_embedded.store.strategy import Object

RBAC_GROUP = "rbac.authorization.k8s.io"
_BUDGET_GO_FIELDS = {
    "MinAvailable": "minAvailable",
    "Selector": "selector",
    "MaxUnavailable": "maxUnavailable",
    "UnhealthyPodEvictionPolicy": "unhealthyPodEvictionPolicy",
}
"""A budget's fields by their Go names, in Go's order, for errors that print the whole spec."""
_ROLE_REF_GO_FIELDS = {"APIGroup": "apiGroup", "Kind": "kind", "Name": "name"}


class DisruptionBudgetStrategy(BuiltinStrategy):
    def set_defaults(self, obj: Object) -> None:
        """Adds an empty spec if the budget has none."""
        obj.setdefault("spec", {})

    def prepare_create(self, obj: Object) -> None:
        """Gives a new budget a status in which all counts are 0."""
        obj["status"] = dict.fromkeys(
            ("disruptionsAllowed", "currentHealthy", "desiredHealthy", "expectedPods"), 0
        )

    def check(self, obj: Object, old: Object | None) -> list[FieldError]:
        """Returns the errors in a budget's limits, selector labels and eviction policy."""
        del old
        spec = obj["spec"]
        limits = {key: spec[key] for key in ("minAvailable", "maxUnavailable") if key in spec}
        errors: list[FieldError] = []
        if len(limits) == 2:
            detail = "minAvailable and maxUnavailable cannot be both set"
            go_value = {name: spec.get(field) for name, field in _BUDGET_GO_FIELDS.items()}
            errors.append(FieldError.invalid("spec", go_value, detail))
        for key, value in limits.items():
            errors += check_int_or_percent(f"spec.{key}", value)
        labels = (spec.get("selector") or {}).get("matchLabels")
        errors += names.check_labels("spec.selector.matchLabels", labels)
        policies = ("AlwaysAllow", "IfHealthyBudget")
        where = "spec.unhealthyPodEvictionPolicy"
        errors += check_one_of(where, spec.get("unhealthyPodEvictionPolicy"), policies)
        return errors


class LeaseStrategy(BuiltinStrategy):
    def set_defaults(self, obj: Object) -> None:
        """Adds an empty spec if the Lease has none."""
        obj.setdefault("spec", {})

    def check(self, obj: Object, old: Object | None) -> list[FieldError]:
        """Returns errors if the Lease's duration is not positive or its transition count is negative."""
        del old
        spec = obj.get("spec") or {}
        seconds = spec.get("leaseDurationSeconds")
        errors: list[FieldError] = []
        if seconds is not None and seconds <= 0:
            errors.append(FieldError.invalid("spec.leaseDurationSeconds", seconds, "must be greater than 0"))
        return errors + check_not_negative("spec.leaseTransitions", spec.get("leaseTransitions"))


class RoleStrategy(BuiltinStrategy):
    """Roles and ClusterRoles: stored, not enforced."""

    def set_defaults(self, obj: Object) -> None:
        """Sets `rules` to null if the role has none."""
        obj.setdefault("rules", None)  # written even where there are none

    def check(self, obj: Object, old: Object | None) -> list[FieldError]:
        """Returns errors for rules without verbs, and for resource rules without groups or resources."""
        del old
        errors: list[FieldError] = []
        for index, rule in enumerate(obj.get("rules") or ()):
            if not rule.get("verbs"):
                errors.append(
                    FieldError.required(f"rules[{index}].verbs", "verbs must contain at least one value")
                )
            if not rule.get("nonResourceURLs"):
                if not rule.get("apiGroups"):
                    detail = "resource rules must supply at least one api group"
                    errors.append(FieldError.required(f"rules[{index}].apiGroups", detail))
                if not rule.get("resources"):
                    detail = "resource rules must supply at least one resource"
                    errors.append(FieldError.required(f"rules[{index}].resources", detail))
        return errors


class RoleBindingStrategy(BuiltinStrategy):
    """RoleBindings and ClusterRoleBindings: stored, not enforced."""

    def set_defaults(self, obj: Object) -> None:
        """Defaults the API group of the `roleRef` and of User and Group subjects to the RBAC group."""
        (obj.get("roleRef") or {}).setdefault("apiGroup", RBAC_GROUP)
        for subject in obj.get("subjects") or ():
            if subject.get("kind") in ("User", "Group"):
                subject.setdefault("apiGroup", RBAC_GROUP)

    def check(self, obj: Object, old: Object | None) -> list[FieldError]:
        """Returns the errors in the binding's `roleRef` and subjects. The `roleRef` may not change."""
        role = obj.get("roleRef") or {}
        errors = check_one_of("roleRef.kind", role.get("kind"), ("ClusterRole", "Role"), required=True)
        if not role.get("name"):
            errors.append(FieldError.required("roleRef.name"))
        for index, subject in enumerate(obj.get("subjects") or ()):
            path = f"subjects[{index}]"
            kinds = ("ServiceAccount", "User", "Group")
            errors += check_one_of(f"{path}.kind", subject.get("kind"), kinds, required=True)
            if not subject.get("name"):
                errors.append(FieldError.required(f"{path}.name"))
        if old is not None and role != old.get("roleRef"):
            go_value = {name: role.get(field, "") for name, field in _ROLE_REF_GO_FIELDS.items()}
            errors.append(FieldError.invalid("roleRef", go_value, "cannot change roleRef"))
        return errors


class StorageClassStrategy(BuiltinStrategy):
    def set_defaults(self, obj: Object) -> None:
        """Defaults the reclaim policy to Delete and the binding mode to Immediate."""
        obj.setdefault("reclaimPolicy", "Delete")
        obj.setdefault("volumeBindingMode", "Immediate")

    def check(self, obj: Object, old: Object | None) -> list[FieldError]:
        """Returns errors for a missing provisioner and for changes to the class's immutable fields."""
        errors = [] if obj.get("provisioner") else [FieldError.required("provisioner")]
        if old is not None:
            for field in ("provisioner", "parameters", "reclaimPolicy", "volumeBindingMode"):
                errors += check_immutable(field, obj.get(field), old.get(field))
        return errors


class NetworkPolicyStrategy(BuiltinStrategy):
    """Stored, not enforced: the world's pods all reach each other unless a fault says otherwise."""

    def set_defaults(self, obj: Object) -> None:
        """Fills in the policy types, an empty pod selector, and TCP as the protocol of each port."""
        spec = obj.setdefault("spec", {})
        spec.setdefault("policyTypes", ["Ingress", "Egress"] if spec.get("egress") else ["Ingress"])
        spec.setdefault("podSelector", {})
        for rule in (*(spec.get("ingress") or ()), *(spec.get("egress") or ())):
            for port in rule.get("ports") or ():
                port.setdefault("protocol", "TCP")


class EndpointsStrategy(BuiltinStrategy):
    def set_defaults(self, obj: Object) -> None:
        """Defaults the protocol of each port to TCP."""
        for subset in obj.get("subsets") or ():
            for port in subset.get("ports") or ():
                port.setdefault("protocol", "TCP")


class EndpointSliceStrategy(BuiltinStrategy):
    def set_defaults(self, obj: Object) -> None:
        """Sets missing lists to null, and fills in the endpoints' conditions and the ports' defaults."""
        obj.setdefault("endpoints", None)
        for endpoint in obj["endpoints"] or ():
            endpoint.setdefault("conditions", {})
        obj.setdefault("ports", None)
        for port in obj["ports"] or ():
            port.setdefault("name", "")
            port.setdefault("protocol", "TCP")

    def check(self, obj: Object, old: Object | None) -> list[FieldError]:
        """Returns errors if the slice's `addressType` is missing, unknown or changed."""
        errors = check_one_of("addressType", obj.get("addressType"), ("FQDN", "IPv4", "IPv6"), required=True)
        if old is not None:
            errors += check_immutable("addressType", obj.get("addressType"), old.get("addressType"))
        return errors
