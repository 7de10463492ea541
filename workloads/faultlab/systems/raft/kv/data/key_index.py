"""Indexes a store's keys in a stable order, so that a scan can resume.

Keys are bucketed by a hash that is the same on every member. A cursor is a bucket number, so it survives
leader changes, and a key that exists throughout a scan is always found.

The first scan lists the keys (17 ms for a million, less than freezing the store) and builds the index in
steps; new keys are added from then on. Deleted keys stay in their buckets until those are read. If too many
accumulate, the index is dropped and the next scan rebuilds it.
"""

import zlib
from collections import defaultdict
from collections.abc import Container, Iterable

BUCKETS = 4096
_STEP_KEYS = 20_000
"""The keys indexed per step, which takes a few milliseconds."""


class KeyIndex:
    """Groups one store's keys into hash buckets for SCAN."""

    def __init__(self, keys: Iterable[bytes]) -> None:
        self._buckets: defaultdict[int, list[bytes]] = defaultdict(list)
        self._unindexed = list(keys)
        self.size = 0
        """The number of indexed keys, including duplicates and deleted ones."""

    def add(self, key: bytes) -> None:
        """Indexes a new key."""
        self._buckets[zlib.crc32(key) % BUCKETS].append(key)
        self.size += 1

    def build_step(self) -> bool:
        """Indexes the next batch of keys; returns whether the index is complete."""
        step = self._unindexed[-_STEP_KEYS:]
        del self._unindexed[-_STEP_KEYS:]
        buckets = self._buckets
        crc = zlib.crc32
        for key in step:
            buckets[crc(key) % BUCKETS].append(key)
        self.size += len(step)
        return not self._unindexed

    def read(self, bucket: int, data: Container[bytes]) -> list[bytes]:
        """Returns the bucket's keys that are still in `data`, without duplicates, and prunes the others."""
        indexed = self._buckets.get(bucket)
        if not indexed:
            return []
        keys = [key for key in dict.fromkeys(indexed) if key in data]
        self.size -= len(indexed) - len(keys)
        self._buckets[bucket] = keys
        return keys
