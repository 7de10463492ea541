"""CustomResourceDefinitions, including the validation of their schemas."""

from collections.abc import Iterable
from typing import Any

from faultlab_embedded.kinds.base import BuiltinStrategy
from faultlab_embedded.schema.celrules import check_rules
from faultlab_embedded.schema.times import now_rfc3339
from faultlab_embedded.schema.wellformed import check_schema
from faultlab_embedded.store import names
from faultlab_embedded.store.errors import FieldError
from faultlab_embedded.store.strategy import Object
from faultlab_kube.objects import get_status

_COLUMN_TYPES = ("boolean", "date", "integer", "number", "string")


class CrdStrategy(BuiltinStrategy):
    """The strategy of CRDs, which get their accepted names and the Established condition on creation."""

    def set_defaults(self, obj: Object) -> None:
        """Derives the singular and the list kind from the kind, and defaults the conversion to None."""
        spec = obj.get("spec") or {}
        kind_names = spec.setdefault("names", {})
        kind = kind_names.get("kind", "")
        kind_names.setdefault("singular", kind.lower())
        kind_names.setdefault("listKind", f"{kind}List")
        spec.setdefault("conversion", {"strategy": "None"})

    def prepare_create(self, obj: Object) -> None:
        """Gives a new CRD the status of an established definition whose names are accepted."""
        self._set_status(obj, {})

    def prepare_update(self, obj: Object, old: Object, subresource: str | None) -> None:
        """Updates the CRD's accepted names and stored versions, and keeps it established."""
        del subresource
        self._set_status(obj, get_status(old))

    def prepare_delete(self, obj: Object) -> None:
        """Adds the Terminating condition, unless the CRD already has it."""
        conditions = obj["status"]["conditions"]
        if not any(condition["type"] == "Terminating" for condition in conditions):
            message = "CustomResource deletion is in progress"
            conditions.append(_build_condition("Terminating", "InstanceDeletionInProgress", message))

    @staticmethod
    def _set_status(obj: Object, old: Object) -> None:
        """Sets the accepted names, stored versions and conditions, carrying on from the `old` status."""
        spec = obj.get("spec") or {}
        status = obj.setdefault("status", {})
        status["acceptedNames"] = dict(spec.get("names") or {})
        stored = list(status.get("storedVersions") or old.get("storedVersions") or [])
        for version in spec.get("versions") or ():
            if version.get("storage") and version.get("name") not in stored:
                stored.append(version.get("name"))
        status["storedVersions"] = stored
        other_conditions = [
            condition
            for condition in status.get("conditions") or []
            if condition.get("type") not in ("NamesAccepted", "Established")
        ]
        previous = {condition["type"]: condition for condition in old.get("conditions") or []}
        managed = (
            ("NamesAccepted", "NoConflicts", "no conflicts found"),
            ("Established", "InitialNamesAccepted", "the initial names have been accepted"),
        )
        status["conditions"] = [
            previous.get(kind) or _build_condition(kind, reason, message) for kind, reason, message in managed
        ] + other_conditions

    def check(self, obj: Object, old: Object | None) -> list[FieldError]:
        """Returns the errors in a CRD's names, scope, conversion and versions, and in immutable fields."""
        spec = obj.get("spec") or {}
        errors = _check_names(obj, spec)
        if spec.get("scope") not in ("Cluster", "Namespaced"):
            errors.append(
                FieldError.not_supported("spec.scope", spec.get("scope", ""), ["Cluster", "Namespaced"])
            )
        if spec.get("conversion", {}).get("strategy") != "None":
            detail = "this server converts between versions by their apiVersion only: use strategy None"
            errors.append(
                FieldError.invalid("spec.conversion.strategy", spec["conversion"].get("strategy"), detail)
            )
        errors += _check_versions(spec.get("versions") or [])
        if old is not None and not errors:
            for field in ("group", "scope"):
                if spec[field] != old["spec"][field]:
                    errors.append(FieldError.invalid(f"spec.{field}", spec[field], "field is immutable"))
        return errors


def _build_condition(kind: str, reason: str, message: str) -> Object:
    """Returns a true condition of type `kind`, with the current time as its transition time."""
    return {
        "type": kind,
        "status": "True",
        "lastTransitionTime": now_rfc3339(),
        "reason": reason,
        "message": message,
    }


def _check_names(obj: Object, spec: Object) -> list[FieldError]:
    """Returns the errors in a CRD's group, plural and kind, or else in its "plural.group" name."""
    kind_names = spec.get("names") or {}
    missing = [field for field in ("plural", "kind") if not kind_names.get(field)]
    errors = [FieldError.required(f"spec.names.{field}") for field in missing]
    if not spec.get("group"):
        errors.append(FieldError.required("spec.group"))
    elif "." not in spec["group"]:
        detail = "should be a domain with at least one dot"
        errors.append(FieldError.invalid("spec.group", spec["group"], detail))
    if kind_names.get("plural"):
        errors += names.check_dns_label("spec.names.plural", kind_names["plural"])
    if errors:
        return errors
    expected_name = f"{kind_names['plural']}.{spec['group']}"
    if obj["metadata"]["name"] != expected_name:
        detail = 'must be spec.names.plural+"."+spec.group'
        errors.append(FieldError.invalid("metadata.name", obj["metadata"]["name"], detail))
    return errors


def _check_versions(versions: list[Any]) -> list[FieldError]:
    """Returns the errors in a CRD's versions and in their schemas, rules, columns and scale paths."""
    errors: list[FieldError] = []
    if not versions:
        errors.append(FieldError.required("spec.versions", "must have at least one version"))
    storage_versions = [version for version in versions if version.get("storage")]
    if versions and len(storage_versions) != 1:
        detail = "must have exactly one version marked as storage version"
        errors.append(
            FieldError.invalid("spec.versions", [version.get("name") for version in versions], detail)
        )
    if versions and not any(version.get("served") for version in versions):
        errors.append(
            FieldError.invalid(
                "spec.versions", [version.get("name") for version in versions], "must serve a version"
            )
        )
    for index, version in enumerate(versions):
        if not version.get("name"):
            errors.append(FieldError.required(f"spec.versions[{index}].name"))
        schema = (version.get("schema") or {}).get("openAPIV3Schema")
        path = f"{_get_error_path('schema', versions, index, 'validation')}.openAPIV3Schema"
        if not schema:
            errors.append(FieldError.required(path, "schemas are required"))
            continue
        errors += check_schema(schema, path)
        errors += check_rules(schema, path)
        columns = _get_error_path("additionalPrinterColumns", versions, index, "additionalPrinterColumns")
        errors += _check_columns(version.get("additionalPrinterColumns") or [], columns)
        scale = (version.get("subresources") or {}).get("scale")
        errors += _check_scale(
            scale, f"{_get_error_path('subresources', versions, index, 'subresources')}.scale"
        )
    return list(dict.fromkeys(errors))


def _get_error_path(field: str, versions: list[Any], index: int, shared: str) -> str:
    """Returns the field path to report for a field of the version at `index`.

    If all versions have the same value, Kubernetes reports it at the top level, as `spec.SHARED`.
    """
    alike = all(version.get(field) == versions[0].get(field) for version in versions)
    return f"spec.{shared}" if alike else f"spec.versions[{index}].{field}"


def _check_columns(columns: list[Object], path: str) -> Iterable[FieldError]:
    """Yields an error for each printer column's missing field, unknown type or invalid JSONPath."""
    for index, column in enumerate(columns):
        where = f"{path}[{index}]"
        for field in ("name", "type", "jsonPath"):
            if not column.get(field):
                yield FieldError.required(f"{where}.{field}")
        if column.get("type") and column["type"] not in _COLUMN_TYPES:
            detail = f"must be one of {','.join(_COLUMN_TYPES)}"
            yield FieldError.invalid(f"{where}.type", column["type"], detail)
        if column.get("jsonPath") and not column["jsonPath"].startswith("."):
            detail = "must be a simple json path starting with ."
            yield FieldError.invalid(f"{where}.jsonPath", column["jsonPath"], detail)


def _check_scale(scale: Object | None, path: str) -> Iterable[FieldError]:
    """Yields an error for each replicas path that is missing or not under `.spec` or `.status`."""
    if scale is None:
        return
    for field, root in (("specReplicasPath", ".spec."), ("statusReplicasPath", ".status.")):
        value = scale.get(field, "")
        if not value:
            yield FieldError.required(f"{path}.{field}")
        elif not value.startswith(root):
            yield FieldError.invalid(f"{path}.{field}", value, f"should be a json path under {root[:-1]}")
