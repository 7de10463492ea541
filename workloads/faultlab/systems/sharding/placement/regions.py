"""Compares two divisions of the key space, and applies transfers of places to a division."""

from collections import defaultdict
from collections.abc import Sequence
from itertools import pairwise
from typing import NamedTuple, TypeAlias

from .intervals import Interval, Intervals, union
from .shard_map import Region, ShardId

Regions: TypeAlias = tuple[Region, ...]


class PassPlaces(NamedTuple):
    """These places go from one shard to another."""

    source: ShardId
    target: ShardId
    places: Intervals


def passed(regions: Sequence[Region], places: Intervals, to: ShardId) -> Regions:
    """The division after reassigning these ranges to that shard."""
    owner = {region.start: region.shard for region in regions}
    begins, ends = {piece.start for piece in places}, {piece.end for piece in places if piece.end is not None}
    pieces, had, inside = [], 0, False
    for start in sorted({*owner, *begins, *ends}):
        had = owner.get(start, had)
        inside = start in begins or (inside and start not in ends)
        pieces.append(Region(start, to if inside else had))
    return joined(pieces)


def joined(regions: Sequence[Region]) -> Regions:
    """Merges adjacent regions of the same shard."""
    return (*regions[:1], *(after for before, after in pairwise(regions) if after.shard != before.shard))


def passages(old: Sequence[Region], new: Sequence[Region]) -> tuple[PassPlaces, ...]:
    """Returns the places whose owner differs between the old and the new division."""
    found: defaultdict[tuple[ShardId, ShardId], list[Interval]] = defaultdict(list)
    owner = {region.start: region.shard for region in old}
    owns = {region.start: region.shard for region in new}
    borders = sorted({*owner, *owns})
    had = has = 0
    for start, end in zip(borders, [*borders[1:], None], strict=True):
        had, has = owner.get(start, had), owns.get(start, has)
        if had != has:
            found[had, has].append(Interval(start, end))
    return tuple(PassPlaces(source, target, union(pieces)) for (source, target), pieces in found.items())
