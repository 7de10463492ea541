"""Followers of a shard answer reads as well."""

from collections.abc import Iterator

from faultlab.contract.sharding import Mitigation

from .. import words
from ..contract import HotSpot, SetReaders
from ..picture import Picture
from .contract import Proposal, begins_with

TO_FOLLOW_CLOSELY = 4


def read_replicas(spot: HotSpot, picture: Picture, settings: Mitigation) -> Iterator[Proposal]:
    """Proposes each number of read replicas for the node's most-read shard, or the hot key's. Reads of
    keys that must be linearizable stay with the leader."""
    reads = {
        shard.shard: shard.reads
        - sum(
            key.reads
            for key in shard.hot
            if key.key in picture.cached or begins_with(key.key, settings.linearizable_keys)
        )
        for shard in picture.free(spot.node)
        if spot.kind != "key" or shard.shard == spot.shard
    }
    if not reads:
        return
    shard = max(reads, key=lambda each: reads[each])
    place, here = picture.map.shards[shard], reads[shard]
    others = [node for node in place.nodes if node != spot.node]
    for readers in range(place.readers + 1, len(others) + 1):
        part = here * (1 + place.readers) / (1 + readers)
        new = others[place.readers : readers]
        yield Proposal(
            "readReplicas",
            SetReaders(shard, readers),
            {spot.node: part - here, **dict.fromkeys(new, part)},
            TO_FOLLOW_CLOSELY + readers / 10,
            f"{words.part(here / picture.seen[spot.node])} of it is reads of {words.shard(shard)}, so"
            f" {readers} of its followers {'answers' if readers == 1 else 'answer'} them as well",
        )
