"""Lets followers of a shard serve reads too."""

from collections.abc import Iterator

from faultlab.contract.sharding import Mitigation

from ...placement.shard_map import ShardId
from .. import words
from ..contract import HotSpot, SetReaders
from ..picture import Picture
from .contract import Proposal, begins_with

TO_FOLLOW_CLOSELY = 4


def read_replicas(spot: HotSpot, picture: Picture, settings: Mitigation) -> Iterator[Proposal]:
    """Proposes each higher number of read replicas for the node's most-read shard, or for the hot key's
    shard.

    Reads of keys that must be linearizable stay with the leader.
    """
    movable_reads: dict[ShardId, float] = {}
    for sample in picture.free(spot.node):
        if spot.kind == "key" and sample.shard != spot.shard:
            continue
        unaffected_reads = sum(
            key.reads
            for key in sample.hot
            if key.key in picture.cached or begins_with(key.key, settings.linearizable_keys)
        )
        movable_reads[sample.shard] = sample.reads - unaffected_reads
    if not movable_reads:
        return
    shard = max(movable_reads, key=lambda shard_id: movable_reads[shard_id])
    placement, leader_reads = picture.map.shards[shard], movable_reads[shard]
    followers = [node for node in placement.nodes if node != spot.node]
    for readers in range(placement.readers + 1, len(followers) + 1):
        # The leader and the read replicas share the shard's reads evenly, before and after.
        reads_per_node = leader_reads * (1 + placement.readers) / (1 + readers)
        new_readers = followers[placement.readers : readers]
        share = words.part(leader_reads / picture.seen[spot.node])
        yield Proposal(
            cure="readReplicas",
            action=SetReaders(shard, readers),
            shift={spot.node: reads_per_node - leader_reads, **dict.fromkeys(new_readers, reads_per_node)},
            cost=TO_FOLLOW_CLOSELY + readers / 10,
            because=f"{share} of it is reads of {words.shard(shard)}, so"
            f" {readers} of its followers {'answers' if readers == 1 else 'answer'} them as well",
        )
