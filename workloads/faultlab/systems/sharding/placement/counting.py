"""Counts keys per shard; a million take a fraction of a second."""

from binascii import crc_hqx
from bisect import bisect_right
from collections import Counter
from collections.abc import Sequence
from itertools import repeat

from .shard_map import ShardId, ShardMap
from .space import SLOTS


def count_keys_per_shard(shard_map: ShardMap, keys: Sequence[bytes]) -> Counter[ShardId]:
    """Returns the number of `keys` in each shard. Avoids a Python call per key, except for hash tags."""
    find = shard_map.make_shard_finder()
    counts = Counter[ShardId]()
    if shard_map.space.kind == "keys":
        starts = [region.start for region in shard_map.regions]
        for region_end, number in Counter(map(bisect_right, repeat(starts), keys)).items():
            counts[shard_map.regions[region_end - 1].shard] += number
        return counts
    if shard_map.space.hash != "crc16":
        return Counter(map(find, keys))
    tagged: list[bytes] = []
    untagged = keys
    if b"{" in b"".join(keys):  # One search over all keys, because usually none has a hash tag.
        tagged = [key for key in keys if b"{" in key]
        untagged = [key for key in keys if b"{" not in key]
    owners = shard_map.list_slot_owners()
    for crc, number in Counter(map(crc_hqx, untagged, repeat(0))).items():
        counts[owners[crc % SLOTS]] += number
    counts.update(map(find, tagged))
    return counts
