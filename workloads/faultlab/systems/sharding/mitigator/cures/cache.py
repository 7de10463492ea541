"""Any node answers reads of a hot key from a short-lived cache. Never for keys that must be linearizable."""

from collections.abc import Iterator

from faultlab.contract.sharding import Mitigation

from ...placement.shard_map import Cached
from .. import words
from ..contract import HotSpot, SetRule
from ..picture import Picture
from .contract import MAX_RULES, Proposal, begins_with

TO_BE_STALE = 3


def cache(spot: HotSpot, picture: Picture, settings: Mitigation) -> Iterator[Proposal]:
    """Proposes caching the most-read key."""
    if not settings.stale_reads_ms or len(picture.rules) >= MAX_RULES:
        return
    keys = [
        key
        for shard in picture.led_by(spot.node)
        for key in picture.hot_keys(shard)
        if key.reads and not begins_with(key.key, settings.linearizable_keys)
    ]
    if keys:
        hot = max(keys, key=lambda key: key.reads)
        yield Proposal(
            "cache",
            SetRule(Cached(hot.key, settings.stale_reads_ms)),
            picture.spread(spot.node, hot.reads),
            TO_BE_STALE,
            f"{words.part(hot.reads / picture.seen[spot.node])} of it is reads of {words.key(hot.key)}, so"
            f" any node may answer them from a cache that is at most {settings.stale_reads_ms} ms old",
        )
