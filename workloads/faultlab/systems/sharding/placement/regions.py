"""Reassigns ranges of the token space from one shard to another."""

from collections.abc import Sequence
from itertools import pairwise

from .intervals import Intervals
from .shard_map import Region, ShardId

type Regions = tuple[Region, ...]


def reassign_ranges(regions: Sequence[Region], ranges: Intervals, to: ShardId) -> Regions:
    """Returns the regions after `ranges` have been given to the shard `to`."""
    owner = {region.start: region.shard for region in regions}
    begins = {piece.start for piece in ranges}
    ends = {piece.end for piece in ranges if piece.end is not None}
    pieces: list[Region] = []
    old_owner = 0
    inside = False
    for start in sorted({*owner, *begins, *ends}):
        old_owner = owner.get(start, old_owner)
        inside = start in begins or (inside and start not in ends)
        pieces.append(Region(start, to if inside else old_owner))
    return merge_adjacent(pieces)


def merge_adjacent(regions: Sequence[Region]) -> Regions:
    """Merges adjacent regions of the same shard."""
    return (*regions[:1], *(after for before, after in pairwise(regions) if after.shard != before.shard))
