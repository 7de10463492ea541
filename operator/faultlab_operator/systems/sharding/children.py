"""Builds a ShardedStore's ConfigMap, headless Service, StatefulSet and PodDisruptionBudget."""

from collections.abc import Sequence
from typing import Final

import msgspec

from faultlab.contract.sharding import StoreSettings
from faultlab_operator.children.common import (
    Object,
    build_child_labels,
    build_child_metadata,
    build_config_map,
    build_selector_labels,
)
from faultlab_operator.children.members import (
    build_data_claim,
    build_disruption_budget,
    build_headless_service,
    build_member_pod,
    build_stateful_set,
    hash_member,
    list_member_mounts,
)
from faultlab_operator.children.memory_limit import add_memory_limit
from faultlab_operator.core.images import DEFAULT_PULLS, PullPolicies
from faultlab_operator.systems.sharding.resource import ShardedStore
from faultlab_operator.systems.sharding.settings import (
    DIRECTORY_REPLICAS,
    build_shards_config,
    build_store_settings,
    list_node_names,
)

PROGRAM: Final = "shards"
"""The program's name in `faultlab-node`."""
COMPONENT: Final = "node"
GRACE_PERIOD_S: Final = 10
"""The pods' grace period, in which a node hands over the groups that it leads."""


def build_store_labels(store: ShardedStore) -> dict[str, str]:
    """Returns the labels that all child objects of the store carry."""
    name = store.metadata.name
    return build_child_labels(PROGRAM, COMPONENT, name, "ShardedStore", name)


def build_store_selector(store: ShardedStore) -> dict[str, str]:
    """Returns the labels that select the nodes' pods."""
    return build_selector_labels(PROGRAM, COMPONENT, store.metadata.name)


def build_store_children(
    store: ShardedStore, image: str, pods: int, directory: Sequence[str], pulls: PullPolicies = DEFAULT_PULLS
) -> list[Object]:
    """Returns the objects of a store with this many pods, except for the Secret with its nodes' key.

    The ConfigMap comes first, because a node that joins finds itself and the others there. While the
    `directory` is not chosen there is no ConfigMap, so the pods are scheduled but cannot start.
    """
    name = store.metadata.name
    directory_size = len(directory) or DIRECTORY_REPLICAS
    labels = build_store_labels(store)
    selector = build_store_selector(store)
    config = build_shards_config(store, build_store_settings(store, pods), directory)
    # Neither the settings that are applied at runtime nor the choice of the directory restart nodes.
    static_config = msgspec.structs.replace(
        config, settings=StoreSettings(nodes=()), directory=list_node_names(name, directory_size)
    )
    pod = build_member_pod(
        PROGRAM,
        store.spec.image or image,
        pulls,
        list_member_mounts(name),
        store.spec.resources,
        GRACE_PERIOD_S,
    )
    pod = add_memory_limit(pod)
    metadata = build_child_metadata(name, "ShardedStore", store.metadata, labels)
    storage = store.spec.storage
    config_map = build_config_map(f"{name}-config", "ShardedStore", store.metadata, labels, config)
    return [
        *([config_map] if directory else []),
        build_headless_service(metadata, selector),
        build_stateful_set(
            metadata,
            service_name=name,
            replicas=pods,
            selector=selector,
            pod=pod,
            scheduling=store.spec,
            config_hash=hash_member(static_config, pod, selector),
            data_claim=build_data_claim(selector, storage.size, storage.storage_class_name),
        ),
        build_disruption_budget(metadata, selector, _count_evictable(store, directory_size)),
    ]


def _count_evictable(store: ShardedStore, directory_size: int) -> int:
    """Returns how many nodes can be evicted at once while all shards and the directory keep a majority."""
    return (min(store.spec.replicas, directory_size) - 1) // 2
