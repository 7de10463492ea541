"""Compares two divisions of the token space into regions, and applies range transfers to a division."""

from collections import defaultdict
from collections.abc import Sequence
from itertools import pairwise
from typing import NamedTuple, TypeAlias

from .intervals import Interval, Intervals, union
from .shard_map import Region, ShardId

Regions: TypeAlias = tuple[Region, ...]


class RangeTransfer(NamedTuple):
    """The transfer of some token ranges from one shard to another."""

    source: ShardId
    target: ShardId
    ranges: Intervals


def reassign_ranges(regions: Sequence[Region], ranges: Intervals, to: ShardId) -> Regions:
    """Returns the regions after `ranges` have been given to the shard `to`."""
    owner = {region.start: region.shard for region in regions}
    begins, ends = {piece.start for piece in ranges}, {piece.end for piece in ranges if piece.end is not None}
    pieces: list[Region] = []
    old_owner, inside = 0, False
    for start in sorted({*owner, *begins, *ends}):
        old_owner = owner.get(start, old_owner)
        inside = start in begins or (inside and start not in ends)
        pieces.append(Region(start, to if inside else old_owner))
    return merge_adjacent(pieces)


def merge_adjacent(regions: Sequence[Region]) -> Regions:
    """Merges adjacent regions of the same shard."""
    return (*regions[:1], *(after for before, after in pairwise(regions) if after.shard != before.shard))


def find_transfers(old: Sequence[Region], new: Sequence[Region]) -> tuple[RangeTransfer, ...]:
    """Returns the ranges whose owner differs between `old` and `new`, grouped by source and target."""
    transfers: defaultdict[tuple[ShardId, ShardId], list[Interval]] = defaultdict(list)
    old_owners = {region.start: region.shard for region in old}
    new_owners = {region.start: region.shard for region in new}
    borders = sorted({*old_owners, *new_owners})
    old_owner = new_owner = 0
    for start, end in zip(borders, [*borders[1:], None], strict=True):
        old_owner, new_owner = old_owners.get(start, old_owner), new_owners.get(start, new_owner)
        if old_owner != new_owner:
            transfers[old_owner, new_owner].append(Interval(start, end))
    return tuple(
        RangeTransfer(source, target, union(pieces)) for (source, target), pieces in transfers.items()
    )
