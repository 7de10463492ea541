"""Lets followers of a shard serve reads too."""

from collections.abc import Iterator

from faultlab.contract.sharding import Mitigation
from faultlab.text import pluralize

from ...placement.shard_map import ShardId
from .. import formatting
from ..contract import HotSpot, SetReaders
from ..load_snapshot import LoadSnapshot
from .contract import Proposal

READ_REPLICAS_COST = 4


def propose_read_replicas(spot: HotSpot, snapshot: LoadSnapshot, _settings: Mitigation) -> Iterator[Proposal]:
    """Proposes each higher number of read replicas for the node's most-read shard, or for the hot key's
    shard.
    """
    movable_reads: dict[ShardId, float] = {}
    for sample in snapshot.get_available_shards(spot.node):
        if spot.kind == "key" and sample.shard != spot.shard:
            continue
        cached_reads = sum(key.reads for key in sample.hot if key.key in snapshot.cached_keys)
        movable_reads[sample.shard] = sample.reads - cached_reads
    if not movable_reads:
        return
    shard = max(movable_reads, key=lambda shard_id: movable_reads[shard_id])
    placement = snapshot.map.shards[shard]
    leader_reads = movable_reads[shard]
    followers = [node for node in placement.nodes if node != spot.node]
    for readers in range(placement.readers + 1, len(followers) + 1):
        # The leader and the read replicas share the shard's reads evenly, before and after.
        reads_per_node = leader_reads * (1 + placement.readers) / (1 + readers)
        new_readers = followers[placement.readers : readers]
        share = formatting.format_share(leader_reads / snapshot.measured[spot.node])
        yield Proposal(
            mitigation="readReplicas",
            action=SetReaders(shard, readers),
            shift={spot.node: reads_per_node - leader_reads, **dict.fromkeys(new_readers, reads_per_node)},
            cost=READ_REPLICAS_COST + readers / 10,
            reason=f"{share} of it is reads of {formatting.format_shard(shard)}, so"
            f" {readers} of its followers {pluralize(readers, 'answers', 'answer')} them as well",
        )
