"""Counts keys per shard; a million take a fraction of a second."""

from binascii import crc_hqx
from bisect import bisect_right
from collections import Counter
from collections.abc import Sequence
from itertools import repeat

from .shard_map import ShardId, ShardMap
from .space import SLOTS


def count(shard_map: ShardMap, keys: Sequence[bytes]) -> Counter[ShardId]:
    """Counts the keys of each shard. Only partially hashed keys are handled one by one in Python."""
    find, found = shard_map.finder(), Counter[ShardId]()
    if shard_map.space.kind == "keys":
        starts = [region.start for region in shard_map.regions]
        for behind, number in Counter(map(bisect_right, repeat(starts), keys)).items():
            found[shard_map.regions[behind - 1].shard] += number
        return found
    if shard_map.space.hash != "crc16":
        return Counter(map(find, keys))
    in_part: list[bytes] = []
    whole = keys
    if b"{" in b"".join(keys):  # in one go, as mostly there is none
        in_part = [key for key in keys if b"{" in key]
        whole = [key for key in keys if b"{" not in key]
    owners = shard_map.slot_owners()
    for crc, number in Counter(map(crc_hqx, whole, repeat(0))).items():
        found[owners[crc % SLOTS]] += number
    found.update(map(find, in_part))
    return found
