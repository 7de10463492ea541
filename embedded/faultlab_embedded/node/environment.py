"""Computes a container's environment from the pod and the objects that it refers to.

No I/O, apart from the lookup function that is passed in.
"""

import base64
import math
import re
from collections.abc import Callable, Mapping, Sequence

from faultlab_embedded.kinds.podspec import list_all_containers
from faultlab_embedded.node.node_object import get_capacity
from faultlab_embedded.schema import quantity
from faultlab_kube.objects import Object

Lookup = Callable[[str, str], Object | None]
"""Looks up (`configmaps` or `secrets`, name) in the pod's namespace. Returns the object or None."""

_REFERENCE = re.compile(r"\$(\$|\(([^()$]*)\))")


class ConfigError(Exception):
    """The pod refers to something that does not exist. Reported as CreateContainerConfigError."""


def expand(text: str, values: Mapping[str, str]) -> str:
    """Replaces `$(NAME)`; `$$` is a dollar sign; an unknown name stays as it is written."""

    def replace(match: re.Match[str]) -> str:
        if match.group(1) == "$":
            return "$"
        return values.get(match.group(2), match.group(0))

    return _REFERENCE.sub(replace, text)


def resolve_field_ref(pod: Object, path: str) -> str:
    """Returns the value of a downward API field. Raises ConfigError for an unknown field."""
    meta = pod["metadata"]
    spec = pod.get("spec", {})
    status = pod.get("status", {})
    subscript = re.fullmatch(r"metadata\.(labels|annotations)\['([^']+)'\]", path)
    if subscript:
        return str((meta.get(subscript.group(1)) or {}).get(subscript.group(2), ""))
    getters: dict[str, Callable[[], str]] = {
        "metadata.name": lambda: meta["name"],
        "metadata.namespace": lambda: meta["namespace"],
        "metadata.uid": lambda: meta["uid"],
        "metadata.labels": lambda: _format_pairs(meta.get("labels")),
        "metadata.annotations": lambda: _format_pairs(meta.get("annotations")),
        "spec.nodeName": lambda: spec.get("nodeName", ""),
        "spec.serviceAccountName": lambda: spec.get("serviceAccountName", "default"),
        "status.podIP": lambda: status.get("podIP", ""),
        "status.podIPs": lambda: ",".join(pod_ip["ip"] for pod_ip in status.get("podIPs") or ()),
        "status.hostIP": lambda: status.get("hostIP", ""),
        "status.hostIPs": lambda: status.get("hostIP", ""),
    }
    if path not in getters:
        raise ConfigError(
            f"fieldRef {path!r} is not a field of the downward API; use one of {', '.join(getters)}"
        )
    return str(getters[path]())


def resolve_resource_ref(pod: Object, container: Object, reference: Object) -> str:
    """Resolves a `resourceFieldRef`: a container's request or limit divided by the divisor, rounded up.

    It applies to `container` unless the reference names another. Without a limit, or with one of 0, the
    node's capacity is the limit.
    """
    if container_name := reference.get("containerName"):
        containers = list_all_containers(pod["spec"])
        container = next((candidate for candidate in containers if candidate["name"] == container_name), {})
    kind, _, name = str(reference.get("resource", "")).partition(".")
    amounts = (container.get("resources") or {}).get(kind) or {}
    amount = quantity.parse(amounts.get(name) or 0)
    if kind == "limits" and amount == 0:
        amount = quantity.parse(get_capacity().get(name, 0))
    # The API server writes a missing divisor as 0.
    divisor = quantity.parse(reference.get("divisor") or 0) or 1
    return str(math.ceil(amount / divisor))


def build_service_links(name: str, address: str, ports: Sequence[Object]) -> dict[str, str]:
    """Returns a Service's variables: `NAME_SERVICE_HOST` and so on, and the Docker-style links."""
    prefix = _to_variable_name(name)
    host = f"[{address}]" if ":" in address else address
    links = {f"{prefix}_SERVICE_HOST": address}
    for port in ports:
        number = str(port["port"])
        protocol = port["protocol"].lower()
        url = f"{protocol}://{host}:{number}"
        link = f"{prefix}_PORT_{number}_{protocol.upper()}"
        links.setdefault(f"{prefix}_SERVICE_PORT", number)
        links.setdefault(f"{prefix}_PORT", url)
        if port.get("name"):
            links[f"{prefix}_SERVICE_PORT_{_to_variable_name(port['name'])}"] = number
        links |= {link: url, f"{link}_PROTO": protocol, f"{link}_PORT": number, f"{link}_ADDR": address}
    return links


def _to_variable_name(name: str) -> str:
    """Returns the name as an environment variable's name, such as "MY_DB" for "my-db"."""
    return name.upper().replace("-", "_")


def _format_pairs(values: Mapping[str, str] | None) -> str:
    """Returns the values as sorted lines of `key="value"`, as the downward API writes labels."""
    return "\n".join(f'{key}="{value}"' for key, value in sorted((values or {}).items()))


def build_container_environment(
    pod: Object, container: Object, base: Mapping[str, str], lookup: Lookup
) -> dict[str, str]:
    """Returns a container's variables: `base`, then `envFrom`, then `env`. Raises ConfigError.

    Each entry of `env` can refer to the variables before it.
    """
    env = dict(base)
    for source in container.get("envFrom") or ():
        env.update(_resolve_env_from(source, lookup))
    for variable in container.get("env") or ():
        value = _resolve_env_value(pod, container, variable, env, lookup)
        if value is not None:
            env[variable["name"]] = value
    return env


def _resolve_env_from(source: Object, lookup: Lookup) -> dict[str, str]:
    """Returns the variables that one `envFrom` entry takes from a ConfigMap or Secret, with its prefix."""
    prefix = source.get("prefix") or ""
    for key, resource in (("configMapRef", "configmaps"), ("secretRef", "secrets")):
        if reference := source.get(key):
            data = _load_data(resource, reference["name"], bool(reference.get("optional")), lookup)
            return {prefix + name: value.decode(errors="replace") for name, value in data.items()}
    return {}


def _resolve_env_value(
    pod: Object, container: Object, variable: Object, env: Mapping[str, str], lookup: Lookup
) -> str | None:
    """Returns the value of one `env` entry, or None if its optional key is missing.

    Raises ConfigError if a required object or key is missing, or if the source is unknown.
    """
    source = variable.get("valueFrom")
    if not source:
        return expand(str(variable.get("value") or ""), env)
    if reference := source.get("fieldRef"):
        return resolve_field_ref(pod, reference["fieldPath"])
    if reference := source.get("resourceFieldRef"):
        return resolve_resource_ref(pod, container, reference)
    for key, resource in (("configMapKeyRef", "configmaps"), ("secretKeyRef", "secrets")):
        if reference := source.get(key):
            optional = bool(reference.get("optional"))
            data = _load_data(resource, reference["name"], optional, lookup)
            if reference["key"] in data:
                return data[reference["key"]].decode(errors="replace")
            if optional:
                return None
            raise ConfigError(f"couldn't find key {reference['key']} in {resource[:-1]} {reference['name']}")
    raise ConfigError(f"env {variable['name']!r}: valueFrom has no source that the embedded world knows")


def _load_data(resource: str, name: str, optional: bool, lookup: Lookup) -> dict[str, bytes]:
    """Returns a ConfigMap's or Secret's data. A missing one is empty if optional, or raises ConfigError."""
    found = lookup(resource, name)
    if found is None:
        if optional:
            return {}
        raise ConfigError(f'{resource[:-1]} "{name}" not found')
    return decode_object_data(resource, found)


def decode_object_data(resource: str, obj: Object) -> dict[str, bytes]:
    """Returns the data of a ConfigMap or Secret as bytes."""
    if resource == "secrets":
        data = {key: base64.b64decode(value) for key, value in (obj.get("data") or {}).items()}
        data.update({key: value.encode() for key, value in (obj.get("stringData") or {}).items()})
        return data
    data = {key: value.encode() for key, value in (obj.get("data") or {}).items()}
    data.update({key: base64.b64decode(value) for key, value in (obj.get("binaryData") or {}).items()})
    return data
