"""Reads a container's settings, and the hosts that they name. Pure. Secrets are never read."""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from faultlab_operator.common.containers import list_containers

Object = Mapping[str, Any]
ConfigMaps = Mapping[str, Mapping[str, str]]
"""The data of each ConfigMap, by its name."""

WEB_PORTS: Final = frozenset({80, 3000, 5000, 8000, 8080})
_HOST: Final = r"([a-z][-a-z0-9.]{0,252})"
_ADDRESS: Final = re.compile(
    rf"(?:://(?:[^\s/@]{{1,256}}@)?|@tcp\(|(?i:host|hostname|server|addr|address)[=:] ?[\"']?){_HOST}"
    rf"|(?<![-\w./]){_HOST}:\d{{2,5}}\b"
)
_HOST_VARIABLE: Final = re.compile(r"(HOST|HOSTNAME|ADDR|ADDRESS|URL|URI|SERVER|SERVICE|ENDPOINT|BROKER)S?$")
_CALLER_VARIABLE: Final = re.compile("CORS|ORIGIN|REDIRECT|PUBLIC|ALLOWED|NO_PROXY")
"""Variables in which a backend names its own callers."""


def get_labels(obj: Object) -> Mapping[str, str]:
    return (obj.get("metadata") or {}).get("labels") or {}


def get_image_base_name(container: Object) -> str:
    """Returns the name of the container's image, without registry, path, tag and digest."""
    return re.split("[:@]", container.get("image", "").rpartition("/")[2])[0]


def list_declared_ports(container: Object) -> list[int]:
    """Returns the `containerPort` numbers in the container's spec."""
    return [port["containerPort"] for port in container.get("ports") or ()]


def get_probes(container: Object) -> list[Object]:
    """Returns the readiness, liveness and startup probes that the container defines."""
    kinds = ("readinessProbe", "livenessProbe", "startupProbe")
    return [container[kind] for kind in kinds if container.get(kind)]


def format_command_line(container: Object) -> str:
    """Joins the container's `command` and `args` into one string, without line continuations."""
    words = [*(container.get("command") or ()), *(container.get("args") or ())]
    return " ".join(map(str, words)).replace("\\\n", " ")


def get_variables(container: Object) -> dict[str, str]:
    """Returns the container's environment. A variable from a Secret is included, with an empty value."""
    return {variable["name"]: variable.get("value") or "" for variable in container.get("env") or ()}


def format_settings(container: Object) -> str:
    """Returns a line NAME=value for each of the container's variables, and then one for its command line."""
    variables = [f"{name}={value}" for name, value in get_variables(container).items()]
    return "\n".join([*variables, format_command_line(container)])


def resolve_config_maps(pod: Object, config_maps: ConfigMaps) -> Object:
    """Returns a copy of the pod in which the variables from ConfigMaps have their values."""
    spec = dict(pod["spec"])
    for field in ("containers", "initContainers"):
        spec[field] = [
            {**container, "env": list(_resolve_variables(container, config_maps))}
            for container in spec.get(field) or ()
        ]
    return {**pod, "spec": spec}


def _resolve_variables(container: Object, config_maps: ConfigMaps) -> Iterator[Object]:
    """Yields the container's `envFrom` and `env` variables, with values from ConfigMaps filled in."""
    for source in container.get("envFrom") or ():
        data = config_maps.get((source.get("configMapRef") or {}).get("name", ""), {})
        yield from ({"name": source.get("prefix", "") + key, "value": value} for key, value in data.items())
    for variable in container.get("env") or ():
        if reference := (variable.get("valueFrom") or {}).get("configMapKeyRef"):
            value = config_maps.get(reference.get("name", ""), {}).get(reference["key"], "")
            yield {"name": variable["name"], "value": value}
        else:
            yield variable


def list_mounted_config_maps(volumes: Sequence[Object] | None) -> Iterator[str]:
    """Yields the names of the ConfigMaps in a pod's volumes."""
    for volume in volumes or ():
        for source in (volume.get("projected") or {}).get("sources") or [volume]:
            if "configMap" in source:
                yield source["configMap"].get("name", "")


def read_mounted_text(pod: Object, config_maps: ConfigMaps) -> str:
    """Returns the text of the ConfigMaps among the pod's volumes, without comment lines."""
    lines: list[str] = []
    for name in list_mounted_config_maps(pod["spec"].get("volumes")):
        for text in config_maps.get(name, {}).values():
            lines += text.splitlines()
    return "\n".join(line for line in lines if not line.lstrip().startswith("#"))


def find_named_hosts(pod: Object, files: str) -> frozenset[str]:
    """Returns what looks like a host name in the pod's command lines, its variables and the text `files`."""
    texts = [files]
    hosts = set[str]()
    for container in list_containers(pod):
        texts.append(format_command_line(container))
        for name, value in get_variables(container).items():
            if _CALLER_VARIABLE.search(name.upper()):
                continue
            texts.append(value)
            if _HOST_VARIABLE.search(name.upper()):
                hosts.update(word for word in value.split(",") if re.fullmatch(_HOST, word))
    return frozenset(hosts.union(map("".join, _ADDRESS.findall("\n".join(texts)))))


def parse_service_name(host: str, namespace: str) -> str | None:
    """Returns the Service that a host names, itself or by one of its pods; None if the host is elsewhere."""
    labels = host.removesuffix(".").removesuffix(".cluster.local").removesuffix(".svc").split(".")
    if len(labels) > 1 and labels[-1] == namespace:
        labels.pop()
    is_pod = len(labels) == 2 and re.search(r"-\d+$", labels[0])
    return labels[-1] if len(labels) == 1 or is_pod else None
