"""The classes of the fields of a pod's spec, by the name of their type in the schema."""

from __future__ import annotations

from typing import Any

from faultlab_embedded.support.classes import Fields, Object, Unsupported, Use, always, unless

_CEILING = "a restriction that a program notices only when it tries to get past it"
_ONE_NODE = "a choice among nodes, and there is one"
_NEVER_FULL = "it matters only on a full node, and this one takes every pod"
_NO_PULLS = "images are local programs, and no registry is asked"
_NO_DEVICES = Unsupported("there are no devices to claim, and the pod runs without")
_PLACED_ANYWAY = Unsupported("it is not checked: the only node takes the pod")
_NO_VOLUME = Unsupported(
    "there are no such volumes, so the pod does not start; use emptyDir, hostPath or a claim", always
)


def _pod_spec(use: Use) -> Object:
    return next(parent for parent in reversed(use.parents) if "containers" in parent)


def _containers(use: Use) -> list[Object]:
    """Returns the container that a field belongs to, or all containers if the field is the pod's."""
    spec = _pod_spec(use)
    containers = [*spec["containers"], *(spec.get("initContainers") or ())]
    parent_ids = {id(parent) for parent in use.parents}
    return [container for container in containers if id(container) in parent_ids] or containers


def _security(use: Use, name: str) -> list[Any]:
    """Returns the effective value of a security context setting for each container that the field affects."""
    inherited = (_pod_spec(use).get("securityContext") or {}).get(name)
    return [(container.get("securityContext") or {}).get(name, inherited) for container in _containers(use)]


def _may_be_root(use: Use) -> bool:
    return bool(use.value) and not all(_security(use, "runAsUser"))


def _forbids_root_in_vain(use: Use) -> bool:
    """Returns whether runAsNonRoot is set for a container that may still run as root."""
    settings = zip(_security(use, "runAsNonRoot"), _security(use, "runAsUser"), strict=True)
    return bool(use.value) and any(non_root and not user for non_root, user in settings)


def _is_no_sidecar(use: Use) -> bool:
    return use.value != "Always" or ".initContainers[" not in use.path


def _is_mapped(use: Use) -> bool:
    """Returns whether the field is set in a pod without hostNetwork."""
    return bool(use.value) and not _pod_spec(use).get("hostNetwork")


def _needs_more_nodes(use: Use) -> bool:
    return any(
        constraint.get("whenUnsatisfiable") == "DoNotSchedule"
        and (constraint.get("topologyKey") != "kubernetes.io/hostname" or constraint.get("minDomains", 1) > 1)
        for constraint in use.value
    )


def _names_hardware(use: Use) -> bool:
    return not set(use.value) <= {"cpu", "memory", "ephemeral-storage"}


_SECURITY_WITHOUT_EFFECT = {
    "seLinuxOptions": _CEILING,
    "windowsOptions": "kubelet ignores it on Linux too",
}
_SECURITY_UNSUPPORTED = {
    "runAsNonRoot": Unsupported(
        "it is not checked, and the container may run as root; set runAsUser", _forbids_root_in_vain
    ),
}
_PROFILE = Fields(
    no_effect={"type": _CEILING},
    unsupported={"localhostProfile": Unsupported("the profile is not applied")},
)
_AFFINITY = Fields(
    no_effect={"preferredDuringSchedulingIgnoredDuringExecution": _ONE_NODE},
    unsupported={"requiredDuringSchedulingIgnoredDuringExecution": _PLACED_ANYWAY},
)

TYPES: dict[str, Fields] = {
    "PodTemplateSpec": Fields("metadata spec"),
    "PodSpec": Fields(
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
            "hostIPC": Unsupported("the pod shares the node's IPC only with hostNetwork", _is_mapped),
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
    "Affinity": Fields("nodeAffinity podAffinity podAntiAffinity"),
    "NodeAffinity": _AFFINITY,
    "PodAffinity": _AFFINITY,
    "PodAntiAffinity": _AFFINITY,
    "HostAlias": Fields("hostnames ip"),
    "PodDNSConfig": Fields(
        no_effect={"options": "they tune queries, and names come from /etc/hosts"},
        unsupported={"nameservers searches": Unsupported("names come from /etc/hosts; use hostAliases")},
    ),
    "PodReadinessGate": Fields("conditionType"),
    "PodSchedulingGate": Fields("name"),
    # Security
    "PodSecurityContext": Fields(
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
    "SecurityContext": Fields(
        "allowPrivilegeEscalation appArmorProfile capabilities privileged readOnlyRootFilesystem runAsGroup "
        "runAsUser seccompProfile",
        no_effect=_SECURITY_WITHOUT_EFFECT,
        unsupported={
            **_SECURITY_UNSUPPORTED,
            "procMount": Unsupported("/proc/sys stays read-only unless it is privileged", unless("Default")),
        },
    ),
    "Capabilities": Fields(
        no_effect={"add": "root has all of them, and other users get none on Kubernetes either"},
        unsupported={"drop": Unsupported("root keeps its capabilities; set runAsUser", _may_be_root)},
    ),
    "AppArmorProfile": _PROFILE,
    "SeccompProfile": _PROFILE,
    # Containers
    "Container": Fields(
        "args command env envFrom image lifecycle livenessProbe name ports readinessProbe resources "
        "securityContext startupProbe stdin stdinOnce terminationMessagePath terminationMessagePolicy tty "
        "volumeMounts workingDir",
        no_effect={"imagePullPolicy": _NO_PULLS, "resizePolicy": "pods/resize is not served"},
        unsupported={
            "restartPolicy": Unsupported(
                "the pod's policy holds; only `Always` in an init container counts", _is_no_sidecar
            ),
            "restartPolicyRules": Unsupported("the pod's restartPolicy holds"),
            "volumeDevices": Unsupported("there are no block devices; use volumeMounts"),
        },
    ),
    "ContainerPort": Fields(
        "containerPort name protocol",
        no_effect={"hostIP": "it only qualifies hostPort"},
        unsupported={"hostPort": Unsupported("no port of the node is opened; use port-forward", _is_mapped)},
    ),
    "ResourceRequirements": Fields(
        unsupported={
            "claims": _NO_DEVICES,
            # Amounts of CPU, memory and disk are shown and handed to the downward API. The lab's own pods
            # have them, like most: that they are not enforced is said once, in docs/embedded.md.
            "limits requests": Unsupported("the node has no devices or huge pages to give", _names_hardware),
        }
    ),
    "EnvVar": Fields("name value valueFrom"),
    "EnvVarSource": Fields(
        "configMapKeyRef fieldRef resourceFieldRef secretKeyRef",
        unsupported={"fileKeyRef": Unsupported("the container does not start; use a ConfigMap or Secret")},
    ),
    "EnvFromSource": Fields("configMapRef prefix secretRef"),
    "ConfigMapKeySelector": Fields("key name optional"),
    "SecretKeySelector": Fields("key name optional"),
    "ConfigMapEnvSource": Fields("name optional"),
    "SecretEnvSource": Fields("name optional"),
    "ObjectFieldSelector": Fields("apiVersion fieldPath"),
    "ResourceFieldSelector": Fields("containerName divisor resource"),
    "Lifecycle": Fields(
        "postStart preStop", unsupported={"stopSignal": Unsupported("the image's stop signal is sent")}
    ),
    "LifecycleHandler": Fields(
        "exec httpGet sleep",
        unsupported={"tcpSocket": Unsupported("the hook does nothing; use exec, httpGet or sleep")},
    ),
    "Probe": Fields(
        "exec failureThreshold httpGet initialDelaySeconds periodSeconds successThreshold tcpSocket "
        "terminationGracePeriodSeconds timeoutSeconds",
        unsupported={"grpc": Unsupported("the probe cannot pass; use tcpSocket or exec", always)},
    ),
    "ExecAction": Fields("command"),
    "HTTPGetAction": Fields("host httpHeaders path port scheme"),
    "HTTPHeader": Fields("name value"),
    "SleepAction": Fields("seconds"),
    "TCPSocketAction": Fields("host port"),
    # Volumes
    "VolumeMount": Fields(
        "mountPath name readOnly recursiveReadOnly subPath subPathExpr",
        unsupported={"mountPropagation": Unsupported("later mounts are not passed on", unless("None"))},
    ),
    "Volume": Fields(
        "configMap downwardAPI emptyDir hostPath name persistentVolumeClaim projected secret",
        unsupported={
            "awsElasticBlockStore azureDisk azureFile cephfs cinder csi ephemeral fc flexVolume flocker "
            "gcePersistentDisk gitRepo glusterfs image iscsi nfs photonPersistentDisk portworxVolume quobyte "
            "rbd scaleIO storageos vsphereVolume": _NO_VOLUME
        },
    ),
    "EmptyDirVolumeSource": Fields(
        no_effect={"sizeLimit": _CEILING},
        unsupported={"medium": Unsupported("the volume is an ordinary directory", unless("Memory"))},
    ),
    "HostPathVolumeSource": Fields("path type"),
    "PersistentVolumeClaimVolumeSource": Fields("claimName readOnly"),
    "ConfigMapVolumeSource": Fields("defaultMode items name optional"),
    "SecretVolumeSource": Fields("defaultMode items optional secretName"),
    "KeyToPath": Fields("key mode path"),
    "DownwardAPIVolumeSource": Fields("defaultMode items"),
    "DownwardAPIVolumeFile": Fields("fieldRef mode path resourceFieldRef"),
    "ProjectedVolumeSource": Fields("defaultMode sources"),
    "VolumeProjection": Fields(
        "configMap downwardAPI secret serviceAccountToken",
        unsupported={"clusterTrustBundle podCertificate": _NO_VOLUME},
    ),
    "ConfigMapProjection": Fields("items name optional"),
    "SecretProjection": Fields("items name optional"),
    "DownwardAPIProjection": Fields("items"),
    "ServiceAccountTokenProjection": Fields(
        "path",
        no_effect={"expirationSeconds": "tokens stay valid, as if they were renewed in time"},
        unsupported={"audience": Unsupported("the token is the one for the API server")},
    ),
}
