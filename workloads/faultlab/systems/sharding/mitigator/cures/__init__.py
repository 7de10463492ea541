"""The mitigation strategies. Each has one module here, and one line in `STRATEGIES`."""

from collections.abc import Mapping
from types import MappingProxyType

from faultlab.contract.sharding import HotSpotKind, MitigationKind

from .cache import cache
from .contract import Policy, Proposal
from .move import move
from .read_replicas import read_replicas
from .scatter import scatter
from .split import split
from .sub_shard import sub_shard

__all__ = ["CURES", "FOR", "Policy", "Proposal"]

CURES: Mapping[MitigationKind, Policy] = MappingProxyType(
    {
        "move": move,
        "split": split,
        "cache": cache,
        "readReplicas": read_replicas,
        "subShard": sub_shard,
        "scatter": scatter,
    }
)
FOR: Mapping[HotSpotKind, tuple[tuple[MitigationKind, ...], ...]] = MappingProxyType(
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
