"""Validates the smaller fields of a pod spec: env sources, volume files, tolerations and hooks.

Source: Kubernetes' `pkg/apis/core/validation`.
"""

import re
from typing import Any

from faultlab_embedded.kinds.checks import check_one_of
from faultlab_embedded.kinds.podspec import FILE_VOLUME_TYPES
from faultlab_embedded.schema import quantity
from faultlab_embedded.store import names
from faultlab_embedded.store.errors import FieldError
from faultlab_embedded.store.strategy import Object

HANDLERS = ("exec", "grpc", "httpGet", "sleep", "tcpSocket")
_ENV_FIELDS = re.compile(
    r"metadata\.(name|namespace|uid)|metadata\.(labels|annotations)\['[^']+'\]|"
    r"spec\.(nodeName|serviceAccountName)|status\.(hostIPs?|podIPs?)"
)
_ENV_RESOURCES = (
    "limits.cpu",
    "limits.ephemeral-storage",
    "limits.memory",
    "requests.cpu",
    "requests.ephemeral-storage",
    "requests.memory",
)
_RESOURCES = ("cpu", "memory", "ephemeral-storage")
_MAX_INT32 = 2**31 - 1


def check_source(source: Object, path: str) -> list[FieldError]:
    """Returns the errors in an environment variable's `valueFrom`: a field, resource, ConfigMap or Secret
    reference.
    """
    errors: list[FieldError] = []
    if "fieldRef" in source:
        field = source["fieldRef"].get("fieldPath", "")
        if not field:
            errors.append(FieldError.required(f"{path}.fieldRef.fieldPath"))
        elif not _ENV_FIELDS.fullmatch(field):
            text = f"error converting fieldPath: field label not supported: {field}"
            errors.append(FieldError.invalid(f"{path}.fieldRef.fieldPath", field, text))
    if "resourceFieldRef" in source:
        resource = source["resourceFieldRef"].get("resource", "")
        where = f"{path}.resourceFieldRef.resource"
        if not resource:
            errors.append(FieldError.required(where))
        elif resource not in _ENV_RESOURCES and "hugepages-" not in resource:
            errors.append(FieldError.not_supported(where, resource, _ENV_RESOURCES))
    for name in ("configMapKeyRef", "secretKeyRef"):
        if name in source:
            errors += names.check_dns_subdomain(f"{path}.{name}.name", source[name].get("name", ""))
            if not source[name].get("key"):
                errors.append(FieldError.required(f"{path}.{name}.key"))
    return errors


def check_hooks(container: Object, path: str) -> list[FieldError]:
    """Validates a container's lifecycle hooks, terminationMessagePolicy, and user and group ids."""
    errors: list[FieldError] = []
    for hook in ("postStart", "preStop"):
        handler = (container.get("lifecycle") or {}).get(hook)
        if handler is not None:
            errors += check_exec(handler, f"{path}.lifecycle.{hook}")
            if not any(name in handler for name in HANDLERS):
                where = f"{path}.lifecycle.{hook}"
                errors.append(FieldError.required(where, "must specify a handler type"))
    policies = ("File", "FallbackToLogsOnError")
    where = f"{path}.terminationMessagePolicy"
    errors += check_one_of(where, container.get("terminationMessagePolicy"), policies)
    return errors + check_ids(container.get("securityContext") or {}, f"{path}.securityContext")


def check_exec(handler: Object, path: str) -> list[FieldError]:
    """Checks that an exec handler has a command."""
    if "exec" in handler and not handler["exec"].get("command"):
        return [FieldError.required(f"{path}.exec.command")]
    return []


def check_ids(context: Object, path: str) -> list[FieldError]:
    """Checks that user and group ids are in range."""
    errors: list[FieldError] = []
    for field in ("fsGroup", "runAsUser", "runAsGroup"):
        value = context.get(field)
        if value is not None and not 0 <= value <= _MAX_INT32:
            text = f"must be between 0 and {_MAX_INT32}, inclusive"
            errors.append(FieldError.invalid(f"{path}.{field}", value, text))
    return errors


def check_resource_names(resources: Object, path: str) -> list[FieldError]:
    """Validates the resource names in a container's limits and requests."""
    errors: list[FieldError] = []
    for section in ("limits", "requests"):
        for name in resources.get(section) or {}:
            if name in _RESOURCES or name.startswith("hugepages-"):
                continue
            where = f"{path}.{section}[{name}]"
            if "/" in name:
                errors += names.check_qualified_name(where, name)
                continue
            for text in (
                "must be a standard resource type or fully qualified",
                "must be a standard resource for containers",
            ):
                errors.append(FieldError.invalid(where, name, text))
    return errors


def check_files(volume: Object, path: str) -> list[FieldError]:
    """Returns the errors in a volume's default file mode, its items' keys and paths, and an emptyDir's size
    limit.
    """
    errors: list[FieldError] = []
    for kind in FILE_VOLUME_TYPES:
        source = volume.get(kind)
        if source is None:
            continue
        mode = source.get("defaultMode")
        if mode is not None and not 0 <= mode <= 0o777:
            text = "must be a number between 0 and 0777 (octal), both inclusive"
            errors.append(FieldError.invalid(f"{path}.{kind}.defaultMode", mode, text))
        if kind in ("configMap", "secret"):
            for index, key_to_path in enumerate(source.get("items") or ()):
                errors += _check_key_to_path(key_to_path, f"{path}.{kind}.items[{index}]")
    limit = (volume.get("emptyDir") or {}).get("sizeLimit")
    if limit is not None and quantity.parse(limit) < 0:
        text = "SizeLimit field must be a valid resource quantity"
        errors.append(FieldError.forbidden(f"{path}.emptyDir.sizeLimit", text))
    return errors


def _check_key_to_path(item: Object, path: str) -> list[FieldError]:
    """Returns errors if a volume item lacks a key, or its path is missing, absolute or contains ".."."""
    errors = [] if item.get("key") else [FieldError.required(f"{path}.key")]
    file_path = str(item.get("path", ""))
    if not file_path:
        errors.append(FieldError.required(f"{path}.path"))
    elif file_path.startswith("/"):
        errors.append(FieldError.invalid(f"{path}.path", file_path, "must be a relative path"))
    elif ".." in file_path.split("/"):
        errors.append(FieldError.invalid(f"{path}.path", file_path, "must not contain '..'"))
    return errors


def check_tolerations(tolerations: list[Object], path: str) -> list[FieldError]:
    """Returns the errors in tolerations: an invalid key, operator or effect, or fields that do not go
    together.
    """
    errors: list[FieldError] = []
    for index, toleration in enumerate(tolerations):
        where = f"{path}[{index}]"
        effect = toleration.get("effect", "")
        operator = toleration.get("operator") or "Equal"
        value = toleration.get("value")
        if toleration.get("key"):
            errors += names.check_qualified_name(f"{where}.key", toleration["key"])
        elif operator != "Exists":
            text = 'operator must be Exists when `key` is empty, which means "match all values and all keys"'
            errors.append(FieldError.invalid(f"{where}.operator", toleration.get("operator", ""), text))
        if "tolerationSeconds" in toleration and effect != "NoExecute":
            text = "effect must be 'NoExecute' when `tolerationSeconds` is set"
            errors.append(FieldError.invalid(f"{where}.effect", effect, text))
        if operator == "Exists" and value:
            text = "value must be empty when `operator` is 'Exists'"
            errors.append(FieldError.invalid(f"{where}.operator", value, text))
        errors += check_one_of(f"{where}.operator", operator, ("Equal", "Exists"))
        errors += check_one_of(f"{where}.effect", effect, ("NoSchedule", "PreferNoSchedule", "NoExecute"))
    return errors


def check_in_range(field: str, value: Any, minimum: int) -> list[FieldError]:
    """Checks that a number of seconds, if given, is between `minimum` and the largest 32-bit integer."""
    if value is None or minimum <= value <= _MAX_INT32:
        return []
    return [FieldError.invalid(field, value, f"must be between {minimum} and {_MAX_INT32}, inclusive")]
