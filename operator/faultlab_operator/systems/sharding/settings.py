"""Pure functions that convert a ShardedStore's spec to its nodes' configuration."""

from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final

import msgspec

from faultlab.contract.member import PeerAddress
from faultlab.contract.sharding import (
    Location,
    Mitigation,
    NodeSettings,
    Partitioning,
    ShardsConfig,
    StoreSettings,
)
from faultlab.contract.sharding.config import DEFAULT_SNAPSHOT_LOG_BYTES
from faultlab.contract.sharding.spread import Spread
from faultlab_kube.quantities import parse_quantity
from faultlab_operator.children.members import PEER_KEY_FILE
from faultlab_operator.systems.sharding.resource import ShardedStore
from faultlab_operator.systems.sharding.spec import (
    DEFAULT_HASH_FUNCTION,
    DEFAULT_VIRTUAL_NODES,
    ShardedStoreSpec,
)

DIRECTORY_REPLICAS: Final = 3
"""The number of directory replicas; a store that begins with fewer nodes has one."""


def list_node_names(name: str, nodes: int) -> tuple[str, ...]:
    """Returns the nodes' names, which are also their pods' names."""
    return tuple(f"{name}-{index}" for index in range(nodes))


def get_ordinal(node: str) -> int:
    """Returns the number at the end of a node's name."""
    return int(node.rpartition("-")[2])


def pick_directory_members(
    names: Sequence[str], locations: Mapping[str, Location], machines: int
) -> list[str]:
    """Picks the directory's members for a store that begins with these nodes; empty if that has to wait.

    It waits for all locations only if they matter, so not in a cluster of one machine. Of equally good nodes
    it takes the first, because a store cannot shrink past a member of its directory.
    """
    if len(names) < DIRECTORY_REPLICAS:
        return [names[0]]
    if machines > 1 and len(names) > DIRECTORY_REPLICAS and not locations.keys() >= set(names):
        return []
    spread = Spread({name: locations.get(name, msgspec.UNSET) for name in names})
    return sorted(spread.choose(DIRECTORY_REPLICAS, names), key=get_ordinal)


def list_node_addresses(store: ShardedStore, nodes: int | None = None) -> tuple[PeerAddress, ...]:
    """Returns each node's name and DNS name. `nodes` defaults to the number in the spec."""
    metadata = store.metadata
    names = list_node_names(metadata.name, store.spec.nodes if nodes is None else nodes)
    return tuple(
        PeerAddress(name=node, host=f"{node}.{metadata.name}.{metadata.namespace}.svc") for node in names
    )


def build_store_settings(
    store: ShardedStore, nodes: int, locations: Mapping[str, Location] | None = None
) -> StoreSettings:
    """Builds the settings that can change at run time, for the first `nodes` nodes."""
    spec = store.spec
    capacity = spec.capacity
    mitigator = spec.mitigator
    return StoreSettings(
        nodes=tuple(
            NodeSettings(
                address,
                capacity.slow_nodes.get(address.name, capacity.operations_per_second),
                (locations or {}).get(address.name, msgspec.UNSET),
            )
            for address in list_node_addresses(store, nodes)
        ),
        mitigator=Mitigation(
            mode=mitigator.mode,
            allow=tuple(mitigator.allow),
            hot_at=mitigator.hot_at,
            cool_at=mitigator.cool_at,
            moves_per_minute=mitigator.moves_per_minute,
            stale_reads_ms=round(mitigator.stale_reads.ms),
            linearizable_keys=tuple(mitigator.linearizable_keys),
            sub_shardable_keys=tuple(mitigator.sub_shardable_keys),
            cache_mode=msgspec.UNSET if mitigator.cache_mode == "lease" else mitigator.cache_mode,
        ),
        read_replicas=spec.read_replicas,
    )


def build_shards_config(
    store: ShardedStore, settings: StoreSettings, directory: Collection[str]
) -> ShardsConfig:
    """Converts a ShardedStore's spec to the settings file that all of its nodes read.

    `directory` names the nodes that keep the map of shards.
    """
    spec = store.spec
    partitioning = spec.partitioning
    return ShardsConfig(
        cluster=store.metadata.name,
        settings=settings,
        directory=tuple(directory),
        partitioning=Partitioning(
            type=partitioning.type,
            split_points=tuple(partitioning.split_points),
            virtual_nodes=partitioning.virtual_nodes or DEFAULT_VIRTUAL_NODES,
            hash_function=partitioning.hash_function or DEFAULT_HASH_FUNCTION,
        ),
        shards=spec.shards,
        replicas=spec.replicas,
        peer_key_file=PEER_KEY_FILE,
        break_rule=spec.testing.break_rule if spec.testing is not None else None,
        logical_clocks=bool(spec.logical_clocks),
        snapshot_log_bytes=int(parse_quantity(spec.snapshot.log_size))
        if spec.snapshot
        else DEFAULT_SNAPSHOT_LOG_BYTES,
    )


def get_node_count(manifest: Mapping[str, Any]) -> int:
    """Returns how many nodes a raw manifest asks for."""
    spec = manifest.get("spec") or {}
    return int(spec.get("nodes") or ShardedStoreSpec.model_fields["nodes"].default)


def find_weak_reads_setting(spec: Mapping[str, Any]) -> str:
    """Returns the setting in a raw spec that allows stale reads, or "" if reads must not be stale.

    Only the cache with a time to live does. Followers that answer reads first get a read index.
    """
    mitigator = spec.get("mitigator") or {}
    caches = "cache" in (mitigator.get("allow") or Mitigation().allow)
    is_stale = caches and mitigator.get("mode") == "act" and mitigator.get("cacheMode") == "ttl"
    return "mitigator.cacheMode: ttl" if is_stale else ""


def find_shared_by_loads(spec: Mapping[str, Any]) -> str:
    """Returns the part of a raw spec through which one load affects another, or "" if there is none."""
    capacity = spec.get("capacity") or {}
    if capacity.get("operationsPerSecond") or capacity.get("slowNodes"):
        return "its capacity (spec.capacity)"
    mitigator = spec.get("mitigator") or {}
    return "its mitigator (spec.mitigator.mode)" if mitigator.get("mode") == "act" else ""
