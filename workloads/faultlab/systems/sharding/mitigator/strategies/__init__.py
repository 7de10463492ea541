"""The mitigation strategies. Each has one module here, and one line in `STRATEGIES`."""

from collections.abc import Mapping
from types import MappingProxyType

from faultlab.contract.sharding import HotSpotKind, MitigationKind

from .cache import propose_cache
from .contract import Proposal, Strategy
from .move import propose_moves
from .read_replicas import propose_read_replicas
from .scatter import propose_scatter
from .split import propose_split
from .sub_shard import propose_sub_shards

__all__ = ["MITIGATIONS_BY_CAUSE", "STRATEGIES", "Proposal", "Strategy"]

STRATEGIES: Mapping[MitigationKind, Strategy] = MappingProxyType(
    {
        "move": propose_moves,
        "split": propose_split,
        "cache": propose_cache,
        "readReplicas": propose_read_replicas,
        "subShard": propose_sub_shards,
        "scatter": propose_scatter,
    }
)
MITIGATIONS_BY_CAUSE: Mapping[HotSpotKind, tuple[tuple[MitigationKind, ...], ...]] = MappingProxyType(
    {
        "node": (("move", "split", "readReplicas"),),
        "range": (("move", "split", "readReplicas"),),
        "key": (("cache", "subShard", "readReplicas"), ("move",)),
        "frontier": (("scatter",), ("move",)),
    }
)
"""The mitigations that fit each kind of hot spot, in tiers.

The first tier addresses the cause. The second is tried only if the first offers nothing, and moves unrelated
load off the node.
"""
