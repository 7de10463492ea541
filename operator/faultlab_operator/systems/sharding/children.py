"""Builds a ShardedStore's ConfigMap, headless Service, StatefulSet and PodDisruptionBudget."""

from collections.abc import Sequence
from typing import Final

import msgspec

from faultlab.contract.sharding import StoreSettings
from faultlab_operator.children.common import (
    CONFIG_HASH,
    Object,
    child_labels,
    child_metadata,
    config_map,
    digest,
    selector_labels,
)
from faultlab_operator.children.members import data_claim, headless_service, member_files, member_pod
from faultlab_operator.core.images import DEFAULT_PULLS, PullPolicies
from faultlab_operator.systems.sharding.resource import ShardedStore
from faultlab_operator.systems.sharding.settings import shards_config, store_settings

PROGRAM: Final = "shards"
"""The program's name in `faultlab-node`."""
COMPONENT: Final = "node"
STOPS_WITHIN_S: Final = 10
"""The pods' grace period, in which a node hands over the groups that it leads."""


def store_labels(store: ShardedStore) -> dict[str, str]:
    name = store.metadata.name
    return child_labels(PROGRAM, COMPONENT, name, "ShardedStore", name)


def store_selector(store: ShardedStore) -> dict[str, str]:
    """Returns the labels that select the nodes' pods."""
    return selector_labels(PROGRAM, COMPONENT, store.metadata.name)


def store_children(
    store: ShardedStore, image: str, pods: int, directory: Sequence[str], pulls: PullPolicies = DEFAULT_PULLS
) -> list[Object]:
    """Returns the objects of a store with this many pods, except for the Secret with its nodes' key.

    The ConfigMap comes first, because a node that joins finds itself and the others there.
    """
    name, labels, selector = store.metadata.name, store_labels(store), store_selector(store)
    config = shards_config(store, store_settings(store, pods), directory)
    # Settings that are applied at runtime do not restart nodes.
    static_config = msgspec.structs.replace(config, settings=StoreSettings(nodes=()))
    pod = member_pod(
        PROGRAM,
        store.spec.image or image,
        pulls,
        member_files(name),
        selector,
        store.spec.resources,
        STOPS_WITHIN_S,
    )
    metadata = child_metadata(name, "ShardedStore", store.metadata, labels)
    storage = store.spec.storage
    return [
        config_map(f"{name}-config", "ShardedStore", store.metadata, labels, config),
        headless_service(metadata, selector),
        {
            "apiVersion": "apps/v1",
            "kind": "StatefulSet",
            "metadata": metadata,
            "spec": {
                "serviceName": name,
                "replicas": pods,
                # Nodes need each other to become ready. A new template still reaches them one at a time.
                "podManagementPolicy": "Parallel",
                # A later store of this name must not start from this data. Scaling the StatefulSet by hand
                # must not lose data, so the operator itself deletes removed nodes' volumes.
                "persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Delete", "whenScaled": "Retain"},
                "selector": {"matchLabels": selector},
                "template": {
                    "metadata": {
                        "labels": labels,
                        "annotations": {CONFIG_HASH: digest(static_config, pod)},
                    },
                    "spec": pod,
                },
                "volumeClaimTemplates": [data_claim(selector, storage.size, storage.storage_class_name)],
            },
        },
        {
            "apiVersion": "policy/v1",
            "kind": "PodDisruptionBudget",
            "metadata": metadata,
            "spec": {
                "maxUnavailable": _spare(store, directory),
                "selector": {"matchLabels": selector},
            },
        },
    ]


def _spare(store: ShardedStore, directory: Sequence[str]) -> int:
    """Returns how many nodes can be evicted at once while all shards and the directory keep a majority."""
    return (min(store.spec.replicas, len(directory)) - 1) // 2
