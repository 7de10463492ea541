"""Cures for hot spots: each has one file and one line in the table."""

from collections.abc import Mapping
from types import MappingProxyType

from faultlab.contract.sharding import Cure, HotSpotKind

from .cache import cache
from .contract import Policy, Proposal
from .move import move
from .read_replicas import read_replicas
from .scatter import scatter
from .split import split
from .sub_shard import sub_shard

__all__ = ["CURES", "FOR", "Policy", "Proposal"]

CURES: Mapping[Cure, Policy] = MappingProxyType(
    {
        "move": move,
        "split": split,
        "cache": cache,
        "readReplicas": read_replicas,
        "subShard": sub_shard,
        "scatter": scatter,
    }
)
FOR: Mapping[HotSpotKind, tuple[tuple[Cure, ...], ...]] = MappingProxyType(
    {
        "node": (("move", "split", "readReplicas"),),
        "range": (("move", "split", "readReplicas"),),
        "key": (("cache", "subShard", "readReplicas"), ("move",)),
        "frontier": (("scatter",), ("move",)),
    }
)
"""Which of them come into question. The first are for the cause; where none of these is open, others may at
least take away from the node what has nothing to do with it."""
