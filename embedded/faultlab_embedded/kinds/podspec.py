"""Lists the containers of a pod's spec, and fills in its defaults, wherever it appears (Pod, templates).

Source of the defaults: kubernetes `pkg/apis/core/v1/defaults.go`.
"""

from collections.abc import Mapping
from typing import Any

from faultlab_embedded.store.strategy import Object
from faultlab_kube.objects import get_status

CONTAINER_LISTS = ("initContainers", "containers", "ephemeralContainers")
PROBES = ("livenessProbe", "readinessProbe", "startupProbe")
FILE_MODE = 0o644
FILE_VOLUME_TYPES = ("configMap", "secret", "projected", "downwardAPI")


def is_sidecar(init_container: Mapping[str, Any]) -> bool:
    """Returns whether an init container is a native sidecar, which keeps running beside the others."""
    return init_container.get("restartPolicy") == "Always"


def list_all_containers(spec: Mapping[str, Any]) -> list[Object]:
    """Returns the containers and then the init containers."""
    return [*(spec.get("containers") or ()), *(spec.get("initContainers") or ())]


def list_container_statuses(pod: Mapping[str, Any]) -> list[Object]:
    """Returns the statuses of the pod's containers, and then those of its init containers."""
    status = get_status(pod)
    return [*(status.get("containerStatuses") or ()), *(status.get("initContainerStatuses") or ())]


def list_long_running_containers(spec: Mapping[str, Any]) -> list[Object]:
    """Returns the containers and then the sidecars: all containers that can serve a port."""
    return [*spec["containers"], *filter(is_sidecar, spec.get("initContainers") or ())]


def set_defaults(spec: Object) -> None:
    """Fills in the defaults of a pod spec, in place."""
    spec.setdefault("restartPolicy", "Always")
    spec.setdefault("dnsPolicy", "ClusterFirst")
    spec.setdefault("schedulerName", "default-scheduler")
    spec.setdefault("terminationGracePeriodSeconds", 30)
    if spec["terminationGracePeriodSeconds"] < 0:
        spec["terminationGracePeriodSeconds"] = 1
    spec.setdefault("securityContext", {})
    if account := spec.get("serviceAccountName") or spec.get("serviceAccount"):
        spec["serviceAccountName"] = spec["serviceAccount"] = account
    for list_name in CONTAINER_LISTS:
        for container in spec.get(list_name) or ():
            _set_container_defaults(container, host_network=bool(spec.get("hostNetwork")))
    for volume in spec.get("volumes") or ():
        _set_volume_defaults(volume)


def default_requests_to_limits(spec: Object) -> None:
    """Defaults each missing resource request to its limit, in place. Applies to Pods, not to templates."""
    for list_name in CONTAINER_LISTS:
        for container in spec.get(list_name) or ():
            resources = container["resources"]
            for name, limit in (resources.get("limits") or {}).items():
                resources.setdefault("requests", {}).setdefault(name, limit)


def _set_container_defaults(container: Object, *, host_network: bool) -> None:
    """Fills in the defaults of a container's pull policy, ports, variables, probes and hooks."""
    image = str(container.get("image", ""))
    tag = image.rpartition("/")[2].partition("@")[0].partition(":")[2]
    is_latest = tag in ("", "latest") and "@" not in image
    container.setdefault("imagePullPolicy", "Always" if is_latest else "IfNotPresent")
    container.setdefault("terminationMessagePath", "/dev/termination-log")
    container.setdefault("terminationMessagePolicy", "File")
    container.setdefault("resources", {})
    for port in container.get("ports") or ():
        port.setdefault("protocol", "TCP")
        if host_network:
            port.setdefault("hostPort", port.get("containerPort"))
    for variable in container.get("env") or ():
        _set_value_source_defaults(variable.get("valueFrom") or {})
    for name in PROBES:
        if name in container:
            _set_probe_defaults(container[name])
    for hook in (container.get("lifecycle") or {}).values():
        if isinstance(hook, dict):
            _set_http_get_defaults(hook)


def _set_probe_defaults(probe: Object) -> None:
    """Fills in a probe's timeout, period and thresholds, and the defaults of its handler."""
    probe.setdefault("timeoutSeconds", 1)
    probe.setdefault("periodSeconds", 10)
    probe.setdefault("successThreshold", 1)
    probe.setdefault("failureThreshold", 3)
    _set_http_get_defaults(probe)
    if "grpc" in probe:
        probe["grpc"].setdefault("service", "")


def _set_http_get_defaults(handler: Object) -> None:
    """Defaults the scheme to HTTP and the path to "/", if the probe or hook has an `httpGet`."""
    if "httpGet" in handler:
        handler["httpGet"].setdefault("scheme", "HTTP")
        handler["httpGet"].setdefault("path", "/")


def _set_volume_defaults(volume: Object) -> None:
    """Makes a volume without a source an emptyDir, and fills in the defaults of other sources."""
    if set(volume) <= {"name"}:
        volume["emptyDir"] = {}
    for name in FILE_VOLUME_TYPES:
        if name in volume:
            volume[name].setdefault("defaultMode", FILE_MODE)
    if "hostPath" in volume:
        volume["hostPath"].setdefault("type", "")
    for file in (volume.get("downwardAPI") or {}).get("items") or ():
        _set_value_source_defaults(file)
    for source in (volume.get("projected") or {}).get("sources") or ():
        if "serviceAccountToken" in source:
            source["serviceAccountToken"].setdefault("expirationSeconds", 3600)
        for file in (source.get("downwardAPI") or {}).get("items") or ():
            _set_value_source_defaults(file)


def _set_value_source_defaults(source: dict[str, Any]) -> None:
    """Defaults a `fieldRef`'s API version to v1, and a `resourceFieldRef`'s divisor to 0."""
    if "fieldRef" in source:
        source["fieldRef"].setdefault("apiVersion", "v1")
    if "resourceFieldRef" in source:
        source["resourceFieldRef"].setdefault("divisor", "0")


def resolve_service_port(port: Mapping[str, Any], pod: Mapping[str, Any]) -> dict[str, Any] | None:
    """Returns the Endpoints port for a Service port, with its targetPort resolved to a number on the pod.

    Returns None if the pod has no port of that name.
    """
    target = port.get("targetPort") or port["port"]
    protocol = port.get("protocol", "TCP")
    if isinstance(target, str):
        container_ports: list[Object] = []
        for container in list_long_running_containers(pod["spec"]):
            container_ports += container.get("ports") or ()
        named = [
            declared["containerPort"]
            for declared in container_ports
            if declared.get("name") == target and declared.get("protocol", "TCP") == protocol
        ]
        if not named:
            return None
        target = named[0]
    copied = {key: port[key] for key in ("name", "appProtocol") if port.get(key)}
    return {**copied, "port": target, "protocol": protocol}
