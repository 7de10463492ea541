"""The other kinds of the core group: namespaces, services, configuration, claims, events."""

import base64
from collections.abc import Callable
from typing import Any

from faultlab_embedded.kinds.base import BuiltinStrategy
from faultlab_embedded.kinds.checks import (
    check_config_keys,
    check_immutable,
    check_one_of,
    check_port_name,
    check_port_number,
    check_unique,
)
from faultlab_embedded.schema import quantity
from faultlab_embedded.store import names
from faultlab_embedded.store.errors import FieldError, Forbidden
from faultlab_embedded.store.strategy import Object

_UNDELETABLE_NAMESPACES = ("default", "kube-public", "kube-system")
MAX_DATA_BYTES = 1024 * 1024
CLAIM_PROTECTION = "kubernetes.io/pvc-protection"
"""The finalizer of claims.

The claim-protection controller removes it when no scheduled pod uses the claim.
"""
_ACCESS_MODES = ("ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", "ReadWriteOncePod")


class NamespaceStrategy(BuiltinStrategy):
    """A Namespace is Active until it is deleted, then Terminating while it contains anything."""

    def set_defaults(self, obj: Object) -> None:
        """Adds the label with the Namespace's name, the `kubernetes` finalizer and the phase Active."""
        meta = obj["metadata"]
        if meta.get("name"):
            meta["labels"] = {**(meta.get("labels") or {}), "kubernetes.io/metadata.name": meta["name"]}
        obj.setdefault("spec", {}).setdefault("finalizers", ["kubernetes"])
        obj.setdefault("status", {}).setdefault("phase", "Active")

    def check_delete(self, obj: Object) -> None:
        """Raises Forbidden for the namespaces that may never be deleted."""
        name = obj["metadata"]["name"]
        if name in _UNDELETABLE_NAMESPACES:
            raise Forbidden.of("namespaces", name, "this namespace may not be deleted")

    def prepare_delete(self, obj: Object) -> None:
        """Sets the Namespace's phase to Terminating."""
        obj["status"]["phase"] = "Terminating"


class ServiceStrategy(BuiltinStrategy):
    """A Service that is not headless gets one address, in the family of the pods' first addresses."""

    allocate: Callable[[Object], str | None] | None = None
    """Returns a free address for the Service, or None. Set by the code that creates the registry."""

    def set_defaults(self, obj: Object) -> None:
        """Fills in the Service's type, session affinity, port defaults, IP families and traffic policy."""
        spec = obj.setdefault("spec", {})
        kind = spec.setdefault("type", "ClusterIP")
        spec.setdefault("sessionAffinity", "None")
        for port in spec.get("ports") or ():
            port.setdefault("protocol", "TCP")
            if not port.get("targetPort"):
                port["targetPort"] = port.get("port")
        if kind == "ExternalName":
            return
        cluster_ip = spec.get("clusterIP")
        if cluster_ip:
            spec.setdefault("clusterIPs", [cluster_ip])
        elif not spec.get("ports"):
            return  # rejected by `check`: only an explicitly headless Service may omit ports
        if cluster_ip == "None" and not spec.get("selector"):
            spec.setdefault("ipFamilyPolicy", "RequireDualStack")
        is_dual_stack = spec.setdefault("ipFamilyPolicy", "SingleStack") != "SingleStack"
        spec.setdefault("ipFamilies", ["IPv4", "IPv6"] if is_dual_stack else ["IPv4"])
        spec.setdefault("internalTrafficPolicy", "Cluster")

    def prepare_create(self, obj: Object) -> None:
        """Gives a new Service an empty status, and a cluster IP if it needs one."""
        obj.setdefault("status", {"loadBalancer": {}})
        self._assign_address(obj, None)

    def prepare_update(self, obj: Object, old: Object, subresource: str | None) -> None:
        """Keeps the Service's previous cluster IP if the update omits it, or else allocates an address."""
        del subresource
        self._assign_address(obj, old["spec"].get("clusterIP"))

    def _assign_address(self, obj: Object, previous: str | None) -> None:
        """Sets a missing cluster IP to `previous` or to a new address, and sets the matching IP family."""
        spec = obj["spec"]
        if spec["type"] == "ExternalName" or spec.get("clusterIP") or not spec.get("ports"):
            return
        address = previous or (self.allocate(obj) if self.allocate else None)
        if address is not None:
            spec["clusterIP"] = address
            spec["clusterIPs"] = [address]
        if address not in (None, "None"):
            spec["ipFamilies"] = ["IPv6" if ":" in spec["clusterIP"] else "IPv4"]

    def check(self, obj: Object, old: Object | None) -> list[FieldError]:
        """Returns the errors in a Service's type, selector and ports, and a missing or changed cluster IP."""
        spec = obj["spec"]
        kinds = ("ClusterIP", "ExternalName", "LoadBalancer", "NodePort")
        errors = check_one_of("spec.type", spec["type"], kinds)
        if spec["type"] == "ExternalName" and not spec.get("externalName"):
            errors.append(FieldError.required("spec.externalName"))
        errors += names.check_labels("spec.selector", spec.get("selector"))
        ports = spec.get("ports") or []
        if not ports and spec["type"] != "ExternalName" and not spec.get("clusterIP"):
            errors.append(FieldError.required("spec.ports"))
        elif spec["type"] != "ExternalName" and not spec.get("clusterIP"):
            errors.append(FieldError.required("spec.clusterIP", "all addresses for Services are in use"))
        errors += check_one_of("spec.sessionAffinity", spec.get("sessionAffinity"), ("ClientIP", "None"))
        errors += check_unique("spec.ports", ports, "name")
        for index, port in enumerate(ports):
            path = f"spec.ports[{index}]"
            if port.get("name"):
                errors += names.check_dns_label(f"{path}.name", port["name"])
            elif len(ports) > 1:
                errors.append(FieldError.required(f"{path}.name"))
            if port.get("nodePort") and spec["type"] == "ClusterIP":
                text = "may not be used when `type` is 'ClusterIP'"
                errors.append(FieldError.forbidden(f"{path}.nodePort", text))
            errors += check_port_number(f"{path}.port", port.get("port", 0))
            errors += check_one_of(f"{path}.protocol", port["protocol"], ("SCTP", "TCP", "UDP"))
            target = port.get("targetPort")
            if isinstance(target, int):
                errors += check_port_number(f"{path}.targetPort", target)
            elif target is not None:
                errors += check_port_name(f"{path}.targetPort", target)
        if old is not None and old["spec"].get("clusterIP") and spec["type"] != "ExternalName":
            errors += check_immutable("spec.clusterIP", spec.get("clusterIP"), old["spec"]["clusterIP"])
        return errors


class ConfigMapStrategy(BuiltinStrategy):
    def check(self, obj: Object, old: Object | None) -> list[FieldError]:
        """Returns errors for invalid or duplicate keys, too much data, and changes to immutable data."""
        data = obj.get("data") or {}
        binary = obj.get("binaryData") or {}
        errors = check_config_keys("data", data) + check_config_keys("binaryData", binary)
        for key in data.keys() & binary.keys():
            errors.append(FieldError.invalid(f"data[{key}]", key, "duplicate of key present in binaryData"))
        entries = [*data.items(), *binary.items()]
        if sum(len(key) + len(value) for key, value in entries) > MAX_DATA_BYTES:
            errors.append(FieldError.too_long("", MAX_DATA_BYTES))
        return errors + _check_frozen(obj, old, ("data", "binaryData"))


class SecretStrategy(BuiltinStrategy):
    def set_defaults(self, obj: Object) -> None:
        """Defaults the type to Opaque, and moves `stringData` into `data` as base64."""
        obj.setdefault("type", "Opaque")
        for key, value in (obj.pop("stringData", None) or {}).items():
            obj.setdefault("data", {})[key] = base64.b64encode(value.encode()).decode()

    def check(self, obj: Object, old: Object | None) -> list[FieldError]:
        """Returns errors for invalid keys, too much data, a changed type, and changes to immutable data."""
        data = obj.get("data") or {}
        errors = check_config_keys("data", data)
        if sum(map(len, data.values())) * 3 // 4 > MAX_DATA_BYTES:
            errors.append(FieldError.too_long("data", MAX_DATA_BYTES))
        if old is not None:
            errors += check_immutable("type", obj.get("type"), old.get("type"))
        return errors + _check_frozen(obj, old, ("data",))


def _check_frozen(obj: Object, old: Object | None, fields: tuple[str, ...]) -> list[FieldError]:
    """Checks that an object with `immutable: true` keeps that flag and the given fields."""
    if old is None or not old.get("immutable"):
        return []
    errors: list[FieldError] = []
    if not obj.get("immutable"):
        errors.append(FieldError.forbidden("immutable", "field is immutable when `immutable` is set"))
    changed = [field for field in fields if obj.get(field) != old.get(field)]
    detail = "field is immutable when `immutable` is set"
    return errors + [FieldError.forbidden(field, detail) for field in changed]


def check_claim(spec: Object, path: str) -> list[FieldError]:
    """Returns the validation errors of a PersistentVolumeClaim's spec."""
    errors: list[FieldError] = []
    modes = spec.get("accessModes") or ()
    if not modes:
        errors.append(FieldError.required(f"{path}.accessModes", "at least 1 access mode is required"))
    for mode in modes:
        errors += check_one_of(f"{path}.accessModes", mode, _ACCESS_MODES)
    if "ReadWriteOncePod" in modes and len(modes) > 1:
        text = "may not use ReadWriteOncePod with other access modes"
        errors.append(FieldError.forbidden(f"{path}.accessModes", text))
    storage = ((spec.get("resources") or {}).get("requests") or {}).get("storage")
    if storage is None:
        errors.append(FieldError.required(f"{path}.resources[storage]"))
    elif quantity.parse(storage) <= 0:
        text = "must be greater than zero"
        errors.append(FieldError.invalid(f"{path}.resources[storage]", storage, text))
    if spec.get("storageClassName"):
        errors += names.check_dns_subdomain(f"{path}.storageClassName", spec["storageClassName"])
    return errors + check_one_of(f"{path}.volumeMode", spec.get("volumeMode"), ("Block", "Filesystem"))


class PersistentVolumeClaimStrategy(BuiltinStrategy):
    def set_defaults(self, obj: Object) -> None:
        """Defaults the claim's `volumeMode` to Filesystem."""
        obj.setdefault("spec", {}).setdefault("volumeMode", "Filesystem")

    def prepare_create(self, obj: Object) -> None:
        """Sets a new claim's phase to Pending and adds the protection finalizer."""
        obj["status"] = {"phase": "Pending"}
        finalizers = obj["metadata"].setdefault("finalizers", [])
        if CLAIM_PROTECTION not in finalizers:
            finalizers.append(CLAIM_PROTECTION)

    def check(self, obj: Object, old: Object | None) -> list[FieldError]:
        """Returns the errors in the claim's spec, including changes to its immutable fields."""
        spec = obj["spec"]
        errors = check_claim(spec, "spec")
        if old is not None and _get_immutable_claim_fields(spec, old["spec"]) != _get_immutable_claim_fields(
            old["spec"], old["spec"]
        ):
            detail = (
                "spec is immutable after creation except resources.requests and volumeAttributesClassName "
                "for "
                "bound claims"
            )
            errors.append(FieldError.forbidden("spec", detail))
        return errors


def _get_immutable_claim_fields(spec: Object, old: Object) -> dict[str, Any]:
    """Returns the immutable fields of a claim's spec. Volume and class may be set until it is bound."""
    mutable = {"resources"} | ({"volumeName", "storageClassName"} if not old.get("volumeName") else set())
    return {key: value for key, value in spec.items() if key not in mutable}


class EventStrategy(BuiltinStrategy):
    def set_defaults(self, obj: Object) -> None:
        """Adds the fields that Kubernetes writes even for an empty event."""
        for time in ("firstTimestamp", "lastTimestamp", "eventTime"):
            obj.setdefault(time, None)
        obj.setdefault("source", {})
        for name in ("reportingComponent", "reportingInstance"):
            obj.setdefault(name, "")

    def check(self, obj: Object, old: Object | None) -> list[FieldError]:
        """Returns an error if the Event is not in the namespace of the object that it is about."""
        del old
        involved = obj.get("involvedObject") or {}
        namespace = involved.get("namespace") or "default"
        if obj["metadata"]["namespace"] != namespace:
            detail = "does not match event.namespace"
            return [FieldError.invalid("involvedObject.namespace", involved.get("namespace", ""), detail)]
        return []
