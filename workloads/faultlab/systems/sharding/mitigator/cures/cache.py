"""Lets every node serve reads of a hot key from a short-lived cache. Skips keys that must be linearizable."""

from collections.abc import Iterator

from faultlab.contract.sharding import Mitigation

from ...placement.shard_map import Cached
from .. import words
from ..contract import HotSpot, SetRule
from ..picture import Picture
from .contract import MAX_RULES, Proposal, begins_with

TO_BE_STALE = 3


def cache(spot: HotSpot, picture: Picture, settings: Mitigation) -> Iterator[Proposal]:
    """Proposes caching the most-read key of the hot node."""
    if not settings.stale_reads_ms or len(picture.rules) >= MAX_RULES:
        return
    cacheable = [
        key
        for key in picture.hot_keys_on(spot.node)
        if key.reads and not begins_with(key.key, settings.linearizable_keys)
    ]
    if not cacheable:
        return
    hot = max(cacheable, key=lambda key: key.reads)
    share = words.part(hot.reads / picture.seen[spot.node])
    yield Proposal(
        cure="cache",
        action=SetRule(Cached(hot.key, settings.stale_reads_ms)),
        shift=picture.spread(spot.node, hot.reads),
        cost=TO_BE_STALE,
        because=f"{share} of it is reads of {words.key(hot.key)}, so"
        f" any node may answer them from a cache that is at most {settings.stale_reads_ms} ms old",
    )
