"""The allowlist of fields for raw Kubernetes manifests in a scenario. Pure.

The operator creates them with its own rights, which a Scenario's author may not have. So the list says what
is allowed, and a field that Kubernetes adds later is refused until somebody has reviewed it.
`manifests.py` fills in what the Pod Security level `restricted` requires.

Unlike an admission policy, the list works on every cluster. Pods get no access to the node, no service
account and no Secrets. They get no volume claims, because a StatefulSet adopts an existing claim with its
data. Annotations could trigger unknown controllers. A pod's labels can still make it join another Service.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

MAX_REPLICAS: Final = 9
"""The most members that a fault can name."""

Shape = dict[str, Any]
"""The allowed content of each field: ANY, a nested shape, a list of one, or a check of the value."""

ANY: Final = None
ValueCheck = Callable[[Any], str]
"""Returns advice on what to write instead of the value; empty if it is allowed."""


def one_of(*values: Any) -> ValueCheck:
    """Returns a check that allows only these values, and recommends the first."""
    return lambda value: "" if value in values else f"write {_format_value(values[0])}, or leave it out"


def _format_value(value: Any) -> str:
    """Returns the value as text, with booleans in lower case as in YAML."""
    return str(value).lower() if isinstance(value, bool) else str(value)


def _check_user(value: Any) -> str:
    """Returns what to write instead if the id is that of root, or an empty string if it is allowed."""
    return "" if value != 0 else "write the number of a user who is not root, such as 65532"


def _check_replicas(value: Any) -> str:
    """Returns what to write instead, or an empty string if the replicas are from 0 to MAX_REPLICAS."""
    fits = isinstance(value, int) and 0 <= value <= MAX_REPLICAS
    return "" if fits else f"write at most {MAX_REPLICAS}"


def _check_dropped_capabilities(value: Any) -> str:
    """Returns what to write instead, or an empty string if the list drops `ALL`."""
    return "" if "ALL" in (value or ()) else "write [ALL]"


def _check_added_capabilities(value: Any) -> str:
    """Returns what to write instead, or an empty string if at most `NET_BIND_SERVICE` is added."""
    return "" if set(value or ()) <= {"NET_BIND_SERVICE"} else "leave out all but NET_BIND_SERVICE"


_LABELS: Final[Shape] = {"matchLabels": ANY, "matchExpressions": ANY}
_SECCOMP: Final[Shape] = {"type": one_of("RuntimeDefault")}
_HANDLER: Final[Shape] = {
    "exec": ANY,
    # `host` is not allowed, because the node would connect to it from its own network.
    "httpGet": {"path": ANY, "port": ANY, "scheme": ANY, "httpHeaders": ANY},
    "tcpSocket": {"port": ANY},
    "sleep": ANY,
}
_PROBE: Final[Shape] = {
    **_HANDLER,
    "grpc": ANY,
    **dict.fromkeys(
        (
            "initialDelaySeconds",
            "timeoutSeconds",
            "periodSeconds",
            "successThreshold",
            "failureThreshold",
            "terminationGracePeriodSeconds",
        )
    ),
}
_CONTAINER: Final[Shape] = {
    **dict.fromkeys(("name", "image", "imagePullPolicy", "command", "args", "workingDir", "stdin", "tty")),
    **dict.fromkeys(("terminationMessagePath", "terminationMessagePolicy", "restartPolicy")),
    "ports": [{"name": ANY, "containerPort": ANY, "protocol": ANY}],
    "env": [
        {
            "name": ANY,
            "value": ANY,
            "valueFrom": {
                "fieldRef": ANY,
                "resourceFieldRef": ANY,
                "configMapKeyRef": {"name": ANY, "key": ANY, "optional": ANY},
            },
        }
    ],
    "envFrom": [{"prefix": ANY, "configMapRef": {"name": ANY, "optional": ANY}}],
    "resources": {"requests": ANY, "limits": ANY},
    "volumeMounts": [{"name": ANY, "mountPath": ANY, "subPath": ANY, "readOnly": ANY}],
    "livenessProbe": _PROBE,
    "readinessProbe": _PROBE,
    "startupProbe": _PROBE,
    "lifecycle": {"postStart": _HANDLER, "preStop": _HANDLER},
    "securityContext": {
        "allowPrivilegeEscalation": one_of(False),
        "privileged": one_of(False),
        "readOnlyRootFilesystem": ANY,
        "runAsNonRoot": one_of(True),
        "runAsUser": _check_user,
        "runAsGroup": ANY,
        "capabilities": {"drop": _check_dropped_capabilities, "add": _check_added_capabilities},
        "seccompProfile": _SECCOMP,
    },
}
_POD: Final[Shape] = {
    "containers": [_CONTAINER],
    "initContainers": [_CONTAINER],
    "volumes": [
        {
            "name": ANY,
            "emptyDir": ANY,
            "configMap": {"name": ANY, "items": ANY, "defaultMode": ANY, "optional": ANY},
            "downwardAPI": ANY,
        }
    ],
    "securityContext": {
        "runAsNonRoot": one_of(True),
        "runAsUser": _check_user,
        "runAsGroup": ANY,
        "fsGroup": ANY,
        "fsGroupChangePolicy": ANY,
        "supplementalGroups": ANY,
        "seccompProfile": _SECCOMP,
    },
    "automountServiceAccountToken": one_of(False),
    "hostNetwork": one_of(False),
    "hostPID": one_of(False),
    "hostIPC": one_of(False),
    **dict.fromkeys(("restartPolicy", "terminationGracePeriodSeconds", "enableServiceLinks", "hostname")),
    **dict.fromkeys(("shareProcessNamespace", "dnsPolicy", "dnsConfig", "setHostnameAsFQDN", "subdomain")),
    **dict.fromkeys(("nodeSelector", "affinity", "topologySpreadConstraints")),
}
_TEMPLATE: Final[Shape] = {"metadata": {"labels": ANY}, "spec": _POD}
_WORKLOAD: Final[Shape] = {
    "replicas": _check_replicas,
    "selector": _LABELS,
    "template": _TEMPLATE,
    "minReadySeconds": ANY,
    "revisionHistoryLimit": ANY,
}
SPECS: Final[dict[str, Shape]] = {
    "StatefulSet": {
        **_WORKLOAD,
        **dict.fromkeys(("serviceName", "podManagementPolicy", "updateStrategy", "ordinals")),
    },
    "Deployment": {**_WORKLOAD, "strategy": ANY, "progressDeadlineSeconds": ANY},
    "Service": {
        "type": one_of("ClusterIP"),
        "clusterIP": one_of("None"),
        "selector": ANY,
        "ports": [{"name": ANY, "protocol": ANY, "port": ANY, "targetPort": ANY, "appProtocol": ANY}],
        **dict.fromkeys(("publishNotReadyAddresses", "sessionAffinity", "internalTrafficPolicy")),
        **dict.fromkeys(("ipFamilies", "ipFamilyPolicy")),
    },
    "ConfigMap": {},
    "PodDisruptionBudget": {
        "selector": _LABELS,
        **dict.fromkeys(("minAvailable", "maxUnavailable", "unhealthyPodEvictionPolicy")),
    },
}
"""The allowed spec of each kind that a scenario may contain."""

ADVICE: Final[dict[str, str]] = {
    "volumeClaimTemplates": "a claim of this name may be somebody's, and outlives the run: write a volume "
    "{name: NAME, emptyDir: {}} in the pod's volumes",
    "secret": "the writer of a scenario need not be allowed to read it",
    "secretRef": "the writer of a scenario need not be allowed to read it",
    "secretKeyRef": "the writer of a scenario need not be allowed to read it",
    "persistentVolumeClaim": "what is in it may be somebody's: write emptyDir: {}",
    "hostPath": "it is the node's: write emptyDir: {}",
    "serviceAccountName": "its rights need not be the writer's",
}
"""The explanation or alternative for a refused field, by the last part of its path."""


def find_refused_fields(spec: Mapping[str, Any], shape: Shape, path: str = "spec") -> Iterator[str]:
    """Yields a sentence for every field that is not allowed, with what to write instead.

    A value of the wrong type is skipped, because the API server reports that.
    """
    for name, value in spec.items():
        field_path = f"{path}.{name}"
        if name not in shape:
            yield f"{field_path} is not for scenarios: {ADVICE.get(name, 'leave it out')}"
        elif value is not None:
            yield from _check_value(value, shape[name], field_path)


def _check_value(value: Any, allowed: Any, path: str) -> Iterator[str]:
    """Yields a message for each part of the value that its entry in the allowlist refuses."""
    if callable(allowed):
        if instead := allowed(value):
            yield f"{path} is {_format_value(value)}: {instead}"
    elif isinstance(allowed, dict) and isinstance(value, Mapping):
        yield from find_refused_fields(value, allowed, path)
    elif isinstance(allowed, list) and isinstance(value, list):
        for index, element in enumerate(value):
            yield from _check_value(element, allowed[0], f"{path}[{index}]")
