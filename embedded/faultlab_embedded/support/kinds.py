"""The classes of the fields of all built-in kinds, by the name of their type in the schema."""

from faultlab_embedded.support import pods
from faultlab_embedded.support.classes import FieldSupport, FieldUse, Unsupported, always, unless

_FROM_OUTSIDE = "it is about traffic from outside, which only a type that gets the Event would let in"
_ONLY_INDEXED = Unsupported("it needs completionMode Indexed, which is not supported", always)


def _is_unmanaged_slice(use: FieldUse) -> bool:
    """Returns whether the field is set on an EndpointSlice that no Endpoints object owns."""
    owners = use.parents[0]["metadata"].get("ownerReferences") or ()
    return bool(use.value) and not any(owner["kind"] == "Endpoints" for owner in owners)


def _is_foreign_volume(use: FieldUse) -> bool:
    """Returns whether a claim names a volume other than its own, which is "pvc-<uid>"."""
    return use.value not in ("", f"pvc-{use.parents[0]['metadata'].get('uid')}")


def _needs_two_addresses(use: FieldUse) -> bool:
    """Returns whether a Service that is not headless requires dual-stack cluster IPs."""
    return bool(use.value == "RequireDualStack" and use.parents[-1].get("clusterIP") != "None")


def _differs_from_storage_version(use: FieldUse) -> bool:
    """Returns whether a field of a CRD's version differs from that field in the storage version."""
    stored = next(version for version in use.parents[-2]["versions"] if version["storage"])
    return bool(use.value != stored.get(use.path.rpartition(".")[2]))


_WORKLOADS = {
    "Pod": FieldSupport("spec"),
    "Deployment": FieldSupport("spec"),
    "DeploymentSpec": FieldSupport(
        "minReadySeconds paused progressDeadlineSeconds replicas revisionHistoryLimit selector strategy "
        "template"
    ),
    "DeploymentStrategy": FieldSupport("rollingUpdate type"),
    "RollingUpdateDeployment": FieldSupport("maxSurge maxUnavailable"),
    "ReplicaSet": FieldSupport("spec"),
    "ReplicaSetSpec": FieldSupport("minReadySeconds replicas selector template"),
    "StatefulSet": FieldSupport("spec"),
    "StatefulSetSpec": FieldSupport(
        "minReadySeconds ordinals persistentVolumeClaimRetentionPolicy podManagementPolicy replicas "
        "revisionHistoryLimit selector serviceName template updateStrategy volumeClaimTemplates"
    ),
    "StatefulSetOrdinals": FieldSupport("start"),
    "StatefulSetPersistentVolumeClaimRetentionPolicy": FieldSupport("whenDeleted whenScaled"),
    "StatefulSetUpdateStrategy": FieldSupport("rollingUpdate type"),
    "RollingUpdateStatefulSetStrategy": FieldSupport(
        "partition", unsupported={"maxUnavailable": Unsupported("pods are replaced one by one", unless(1))}
    ),
    "DaemonSet": FieldSupport("spec"),
    "DaemonSetSpec": FieldSupport("minReadySeconds revisionHistoryLimit selector template updateStrategy"),
    "DaemonSetUpdateStrategy": FieldSupport("rollingUpdate type"),
    "RollingUpdateDaemonSet": FieldSupport(
        no_effect={"maxUnavailable": "any value allows for the one pod that there is"},
        unsupported={"maxSurge": Unsupported("the old pod goes before the new one comes", unless(0, "0%"))},
    ),
    "Job": FieldSupport("spec"),
    "JobSpec": FieldSupport(
        "activeDeadlineSeconds backoffLimit completions managedBy manualSelector parallelism "
        "podFailurePolicy podReplacementPolicy selector suspend template ttlSecondsAfterFinished",
        unsupported={
            "completionMode": Unsupported("the Job does not start; use NonIndexed", unless("NonIndexed")),
            "backoffLimitPerIndex maxFailedIndexes successPolicy": _ONLY_INDEXED,
        },
    ),
    "PodFailurePolicy": FieldSupport("rules"),
    "PodFailurePolicyRule": FieldSupport("action onExitCodes onPodConditions"),
    "PodFailurePolicyOnExitCodesRequirement": FieldSupport("containerName operator values"),
    "PodFailurePolicyOnPodConditionsPattern": FieldSupport("status type"),
    "PodDisruptionBudget": FieldSupport("spec"),
    "PodDisruptionBudgetSpec": FieldSupport(
        "maxUnavailable minAvailable selector unhealthyPodEvictionPolicy"
    ),
}

_NETWORK = {
    "Service": FieldSupport("spec"),
    "ServiceSpec": FieldSupport(
        "clusterIP ports publishNotReadyAddresses selector sessionAffinity sessionAffinityConfig",
        no_effect={
            "allocateLoadBalancerNodePorts externalTrafficPolicy healthCheckNodePort loadBalancerClass "
            "loadBalancerIP loadBalancerSourceRanges": _FROM_OUTSIDE,
            "internalTrafficPolicy trafficDistribution": "all pods are on one node",
            "ipFamilies": "a Service's name resolves in the family that every pod has",
        },
        unsupported={
            "clusterIPs": Unsupported("a Service has one address", lambda use: len(use.value) > 1),
            "externalIPs": Unsupported("these addresses do not lead to the Service"),
            "externalName": Unsupported("the Service's name does not resolve"),
            "ipFamilyPolicy": Unsupported("a Service has one address", _needs_two_addresses),
            "type": Unsupported(
                "the Service has only its cluster IP; reach it from outside by port-forward",
                unless("ClusterIP", "ExternalName"),
            ),
        },
    ),
    "ServicePort": FieldSupport("appProtocol name port protocol targetPort", {"nodePort": _FROM_OUTSIDE}),
    "SessionAffinityConfig": FieldSupport("clientIP"),
    "ClientIPConfig": FieldSupport(
        unsupported={"timeoutSeconds": Unsupported("a client keeps its pod for good", unless(10800))}
    ),
    "Endpoints": FieldSupport("subsets"),
    "EndpointSubset": FieldSupport("addresses notReadyAddresses ports"),
    "EndpointAddress": FieldSupport("hostname ip nodeName targetRef"),
    "ObjectReference": FieldSupport("apiVersion fieldPath kind name namespace resourceVersion uid"),
    "EndpointPort": FieldSupport("appProtocol name port protocol"),
    "EndpointSlice": FieldSupport(
        "addressType ports",
        unsupported={
            "endpoints": Unsupported("no Service leads to them; write Endpoints", _is_unmanaged_slice)
        },
    ),
    "NetworkPolicy": FieldSupport(
        unsupported={"spec": Unsupported("it is not enforced: every pod reaches every other", always)}
    ),
}

_STORAGE = {
    "ConfigMap": FieldSupport("binaryData data immutable"),
    "Secret": FieldSupport(
        "data immutable stringData",
        unsupported={
            "type": Unsupported(
                "no token is filled in; pods find theirs in their file system",
                lambda use: use.value == "kubernetes.io/service-account-token",
            )
        },
    ),
    "PersistentVolumeClaim": FieldSupport("spec"),
    "PersistentVolumeClaimSpec": FieldSupport(
        no_effect={
            "resources": "the size is shown, and a program notices it only when it tries to exceed it",
            "storageClassName": "every class gives a directory; a new StorageClass gets the Event",
        },
        unsupported={
            "accessModes": Unsupported(
                "any number of pods may use the claim", lambda use: "ReadWriteOncePod" in use.value
            ),
            "dataSource dataSourceRef": Unsupported("the volume starts empty"),
            "selector volumeAttributesClassName": Unsupported("the claim gets a new directory"),
            "volumeMode": Unsupported("the volume is a directory", unless("Filesystem")),
            "volumeName": Unsupported("the claim gets a new directory", _is_foreign_volume),
        },
    ),
    "StorageClass": FieldSupport(
        no_effect={
            "allowVolumeExpansion allowedTopologies mountOptions parameters reclaimPolicy "
            "volumeBindingMode": "settings for the provisioner, which gets the Event"
        },
        unsupported={
            "provisioner": Unsupported(
                "it is not called: a claim gets a directory at once, which goes with it"
            )
        },
    ),
}

_CLUSTER = {
    "Namespace": FieldSupport("spec"),
    "NamespaceSpec": FieldSupport(
        unsupported={
            "finalizers": Unsupported(
                "deletion does not wait for them; use metadata.finalizers", unless([], ["kubernetes"])
            )
        }
    ),
    "ServiceAccount": FieldSupport(
        "automountServiceAccountToken",
        no_effect={
            "imagePullSecrets": "images are local programs, and no registry is asked",
            "secrets": "Kubernetes reads it only under a deprecated annotation",
        },
    ),
    "Node": FieldSupport("spec"),
    "NodeSpec": FieldSupport(
        no_effect={
            "configSource externalID": "Kubernetes no longer reads it",
            "podCIDR podCIDRs providerID": "it is for network plugins and clouds, and there are none",
        },
        unsupported={"taints unschedulable": Unsupported("the node keeps its pods and takes new ones")},
    ),
    "CustomResourceDefinition": FieldSupport("spec"),
    "CustomResourceDefinitionSpec": FieldSupport(
        "conversion group names scope versions",
        unsupported={"preserveUnknownFields": Unsupported("use x-kubernetes-preserve-unknown-fields")},
    ),
    "CustomResourceConversion": FieldSupport(
        "strategy",
        unsupported={"webhook": Unsupported("it is not called: conversion changes apiVersion alone")},
    ),
    "CustomResourceDefinitionNames": FieldSupport(
        "categories kind plural shortNames singular",
        unsupported={
            "listKind": Unsupported(
                "a list is named after its kind", lambda use: use.value != f"{use.parents[-1]['kind']}List"
            )
        },
    ),
    "CustomResourceDefinitionVersion": FieldSupport(
        "additionalPrinterColumns name schema served storage",
        unsupported={
            "deprecated deprecationWarning": Unsupported("clients get no warning"),
            "selectableFields subresources": Unsupported(
                "those of the storage version apply to all versions", _differs_from_storage_version
            ),
        },
    ),
    "CustomResourceColumnDefinition": FieldSupport("description format jsonPath name priority type"),
    "CustomResourceValidation": FieldSupport("openAPIV3Schema"),
}

TYPES: dict[str, FieldSupport] = {**pods.TYPES, **_WORKLOADS, **_NETWORK, **_STORAGE, **_CLUSTER}
