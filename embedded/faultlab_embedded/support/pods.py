"""The classes of the fields of a pod's spec, by the name of their type in the schema."""

from collections.abc import Sequence
from typing import Any

from faultlab_embedded.kinds.podspec import list_all_containers
from faultlab_embedded.support.classes import FieldSupport, FieldUse, Unsupported, always, unless
from faultlab_kube.objects import Object

_ONLY_A_RESTRICTION = "a restriction that a program notices only when it tries to get past it"
_ONE_NODE = "a choice among nodes, and there is one"
_NEVER_FULL = "it matters only on a full node, and this one takes every pod"
_NO_PULLS = "images are local programs, and no registry is asked"
_NO_DEVICES = Unsupported("there are no devices to claim, and the pod runs without")
_PLACED_ANYWAY = Unsupported("it is not checked: the only node takes the pod")
_NO_VOLUME = Unsupported(
    "there are no such volumes, so the pod does not start; use emptyDir, hostPath or a claim", always
)


def _get_pod_spec(use: FieldUse) -> Object:
    """Returns the pod spec that encloses the field."""
    return next(parent for parent in reversed(use.parents) if "containers" in parent)


def _get_affected_containers(use: FieldUse) -> Sequence[Object]:
    """Returns the container that a field belongs to, or all containers if the field is the pod's."""
    spec = _get_pod_spec(use)
    containers = list_all_containers(spec)
    parent_ids = {id(parent) for parent in use.parents}
    return [container for container in containers if id(container) in parent_ids] or containers


def _get_security_values(use: FieldUse, name: str) -> list[Any]:
    """Returns the effective value of a security context setting for each container that the field affects."""
    inherited = (_get_pod_spec(use).get("securityContext") or {}).get(name)
    return [
        (container.get("securityContext") or {}).get(name, inherited)
        for container in _get_affected_containers(use)
    ]


def _may_be_root(use: FieldUse) -> bool:
    """Returns whether the field is set although `runAsUser` is missing or 0 for a container it covers."""
    return bool(use.value) and not all(_get_security_values(use, "runAsUser"))


def _is_non_root_unenforced(use: FieldUse) -> bool:
    """Returns whether runAsNonRoot is set for a container that may still run as root."""
    settings = zip(
        _get_security_values(use, "runAsNonRoot"), _get_security_values(use, "runAsUser"), strict=True
    )
    return bool(use.value) and any(non_root and not user for non_root, user in settings)


def _is_not_sidecar(use: FieldUse) -> bool:
    """Returns whether a container's `restartPolicy` is anything but Always on an init container."""
    return use.value != "Always" or ".initContainers[" not in use.path


def _is_set_without_host_network(use: FieldUse) -> bool:
    """Returns whether the field is set in a pod without hostNetwork."""
    return bool(use.value) and not _get_pod_spec(use).get("hostNetwork")


def _needs_more_nodes(use: FieldUse) -> bool:
    """Returns whether a mandatory topology spread constraint cannot be met by a single node."""
    return any(
        constraint.get("whenUnsatisfiable") == "DoNotSchedule"
        and (constraint.get("topologyKey") != "kubernetes.io/hostname" or constraint.get("minDomains", 1) > 1)
        for constraint in use.value
    )


def _names_hardware(use: FieldUse) -> bool:
    """Returns whether the field names a resource other than CPU, memory and ephemeral storage."""
    return not set(use.value) <= {"cpu", "memory", "ephemeral-storage"}


_SECURITY_WITHOUT_EFFECT = {
    "seLinuxOptions": _ONLY_A_RESTRICTION,
    "windowsOptions": "kubelet ignores it on Linux too",
}
_SECURITY_UNSUPPORTED = {
    "runAsNonRoot": Unsupported(
        "it is not checked, and the container may run as root; set runAsUser", _is_non_root_unenforced
    ),
}
_PROFILE = FieldSupport(
    no_effect={"type": _ONLY_A_RESTRICTION},
    unsupported={"localhostProfile": Unsupported("the profile is not applied")},
)
_AFFINITY = FieldSupport(
    no_effect={"preferredDuringSchedulingIgnoredDuringExecution": _ONE_NODE},
    unsupported={"requiredDuringSchedulingIgnoredDuringExecution": _PLACED_ANYWAY},
)

TYPES: dict[str, FieldSupport] = {
    "PodTemplateSpec": FieldSupport("metadata spec"),
    "PodSpec": FieldSupport(
        "activeDeadlineSeconds affinity automountServiceAccountToken containers dnsConfig enableServiceLinks "
        "hostAliases hostNetwork hostPID hostname initContainers nodeName nodeSelector priorityClassName "
        "readinessGates restartPolicy schedulingGates securityContext serviceAccount serviceAccountName "
        "subdomain terminationGracePeriodSeconds volumes",
        no_effect={
            "imagePullSecrets": _NO_PULLS,
            "overhead preemptionPolicy priority": _NEVER_FULL,
            "tolerations": "the node has no taints of its own; one that is added gets the Event",
        },
        unsupported={
            "dnsPolicy": Unsupported(
                "Services' names resolve and no others", unless("ClusterFirst", "ClusterFirstWithHostNet")
            ),
            "ephemeralContainers": Unsupported("they do not run; use `kubectl exec`"),
            "hostIPC": Unsupported(
                "the pod shares the node's IPC only with hostNetwork", _is_set_without_host_network
            ),
            "hostUsers": Unsupported("the pod gets no user namespace of its own", unless(True)),
            "hostnameOverride setHostnameAsFQDN": Unsupported(
                "the host name is `hostname` or the pod's name"
            ),
            "os": Unsupported("the pod runs on Linux", unless({"name": "linux"})),
            "resourceClaims": _NO_DEVICES,
            "resources": Unsupported("they do not count for the pod's QoS class; set them on containers"),
            "runtimeClassName": Unsupported("the pod runs as local processes, like any other"),
            "schedulerName": Unsupported(
                "the pod is placed at once, without that scheduler; use schedulingGates to hold it back",
                unless("default-scheduler"),
            ),
            "shareProcessNamespace": Unsupported("containers do not see each other's processes"),
            "topologySpreadConstraints": Unsupported(_PLACED_ANYWAY.instead, _needs_more_nodes),
        },
    ),
    "Affinity": FieldSupport("nodeAffinity podAffinity podAntiAffinity"),
    "NodeAffinity": _AFFINITY,
    "PodAffinity": _AFFINITY,
    "PodAntiAffinity": _AFFINITY,
    "HostAlias": FieldSupport("hostnames ip"),
    "PodDNSConfig": FieldSupport(
        no_effect={"options": "they tune queries, and names come from /etc/hosts"},
        unsupported={"nameservers searches": Unsupported("names come from /etc/hosts; use hostAliases")},
    ),
    "PodReadinessGate": FieldSupport("conditionType"),
    "PodSchedulingGate": FieldSupport("name"),
    # Security
    "PodSecurityContext": FieldSupport(
        "appArmorProfile runAsGroup runAsUser seccompProfile",
        no_effect={
            **_SECURITY_WITHOUT_EFFECT,
            "fsGroup fsGroupChangePolicy": "a container's user owns its volumes already",
            "seLinuxChangePolicy": "volumes have no labels",
            "supplementalGroupsPolicy": "images add no groups",
        },
        unsupported={
            **_SECURITY_UNSUPPORTED,
            "supplementalGroups": Unsupported("a container has one group"),
            "sysctls": Unsupported("they are not set"),
        },
    ),
    "SecurityContext": FieldSupport(
        "allowPrivilegeEscalation appArmorProfile capabilities privileged readOnlyRootFilesystem runAsGroup "
        "runAsUser seccompProfile",
        no_effect=_SECURITY_WITHOUT_EFFECT,
        unsupported={
            **_SECURITY_UNSUPPORTED,
            "procMount": Unsupported("/proc/sys stays read-only unless it is privileged", unless("Default")),
        },
    ),
    "Capabilities": FieldSupport(
        no_effect={"add": "root has all of them, and other users get none on Kubernetes either"},
        unsupported={"drop": Unsupported("root keeps its capabilities; set runAsUser", _may_be_root)},
    ),
    "AppArmorProfile": _PROFILE,
    "SeccompProfile": _PROFILE,
    # Containers
    "Container": FieldSupport(
        "args command env envFrom image lifecycle livenessProbe name ports readinessProbe resources "
        "securityContext startupProbe stdin stdinOnce terminationMessagePath terminationMessagePolicy tty "
        "volumeMounts workingDir",
        no_effect={"imagePullPolicy": _NO_PULLS, "resizePolicy": "pods/resize is not served"},
        unsupported={
            "restartPolicy": Unsupported(
                "the pod's policy applies; only `Always` in an init container counts", _is_not_sidecar
            ),
            "restartPolicyRules": Unsupported("the pod's restartPolicy applies"),
            "volumeDevices": Unsupported("there are no block devices; use volumeMounts"),
        },
    ),
    "ContainerPort": FieldSupport(
        "containerPort name protocol",
        no_effect={"hostIP": "it only qualifies hostPort"},
        unsupported={
            "hostPort": Unsupported(
                "no port of the node is opened; use port-forward", _is_set_without_host_network
            )
        },
    ),
    "ResourceRequirements": FieldSupport(
        unsupported={
            "claims": _NO_DEVICES,
            # Amounts of CPU, memory and disk are shown and handed to the downward API. The lab's own pods
            # have them, like most: that they are not enforced is said once, in docs/embedded.md.
            "limits requests": Unsupported("the node has no devices or huge pages to give", _names_hardware),
        }
    ),
    "EnvVar": FieldSupport("name value valueFrom"),
    "EnvVarSource": FieldSupport(
        "configMapKeyRef fieldRef resourceFieldRef secretKeyRef",
        unsupported={"fileKeyRef": Unsupported("the container does not start; use a ConfigMap or Secret")},
    ),
    "EnvFromSource": FieldSupport("configMapRef prefix secretRef"),
    "ConfigMapKeySelector": FieldSupport("key name optional"),
    "SecretKeySelector": FieldSupport("key name optional"),
    "ConfigMapEnvSource": FieldSupport("name optional"),
    "SecretEnvSource": FieldSupport("name optional"),
    "ObjectFieldSelector": FieldSupport("apiVersion fieldPath"),
    "ResourceFieldSelector": FieldSupport("containerName divisor resource"),
    "Lifecycle": FieldSupport(
        "postStart preStop", unsupported={"stopSignal": Unsupported("the image's stop signal is sent")}
    ),
    "LifecycleHandler": FieldSupport(
        "exec httpGet sleep",
        unsupported={"tcpSocket": Unsupported("the hook does nothing; use exec, httpGet or sleep")},
    ),
    "Probe": FieldSupport(
        "exec failureThreshold httpGet initialDelaySeconds periodSeconds successThreshold tcpSocket "
        "terminationGracePeriodSeconds timeoutSeconds",
        unsupported={"grpc": Unsupported("the probe cannot pass; use tcpSocket or exec", always)},
    ),
    "ExecAction": FieldSupport("command"),
    "HTTPGetAction": FieldSupport("host httpHeaders path port scheme"),
    "HTTPHeader": FieldSupport("name value"),
    "SleepAction": FieldSupport("seconds"),
    "TCPSocketAction": FieldSupport("host port"),
    # Volumes
    "VolumeMount": FieldSupport(
        "mountPath name readOnly recursiveReadOnly subPath subPathExpr",
        unsupported={"mountPropagation": Unsupported("later mounts are not passed on", unless("None"))},
    ),
    "Volume": FieldSupport(
        "configMap downwardAPI emptyDir hostPath name persistentVolumeClaim projected secret",
        unsupported={
            "awsElasticBlockStore azureDisk azureFile cephfs cinder csi ephemeral fc flexVolume flocker "
            "gcePersistentDisk gitRepo glusterfs image iscsi nfs photonPersistentDisk portworxVolume quobyte "
            "rbd scaleIO storageos vsphereVolume": _NO_VOLUME
        },
    ),
    "EmptyDirVolumeSource": FieldSupport(
        no_effect={"sizeLimit": _ONLY_A_RESTRICTION},
        unsupported={"medium": Unsupported("the volume is an ordinary directory", unless("Memory"))},
    ),
    "HostPathVolumeSource": FieldSupport("path type"),
    "PersistentVolumeClaimVolumeSource": FieldSupport("claimName readOnly"),
    "ConfigMapVolumeSource": FieldSupport("defaultMode items name optional"),
    "SecretVolumeSource": FieldSupport("defaultMode items optional secretName"),
    "KeyToPath": FieldSupport("key mode path"),
    "DownwardAPIVolumeSource": FieldSupport("defaultMode items"),
    "DownwardAPIVolumeFile": FieldSupport("fieldRef mode path resourceFieldRef"),
    "ProjectedVolumeSource": FieldSupport("defaultMode sources"),
    "VolumeProjection": FieldSupport(
        "configMap downwardAPI secret serviceAccountToken",
        unsupported={"clusterTrustBundle podCertificate": _NO_VOLUME},
    ),
    "ConfigMapProjection": FieldSupport("items name optional"),
    "SecretProjection": FieldSupport("items name optional"),
    "DownwardAPIProjection": FieldSupport("items"),
    "ServiceAccountTokenProjection": FieldSupport(
        "path",
        no_effect={"expirationSeconds": "tokens stay valid, as if they were renewed in time"},
        unsupported={"audience": Unsupported("the token is the one for the API server")},
    ),
}
