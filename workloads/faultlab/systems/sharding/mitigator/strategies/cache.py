"""Lets every node serve reads of a hot key from a cache. Skips keys whose writes would keep emptying it."""

from collections.abc import Iterator

from faultlab.contract.sharding import Mitigation

from ...placement.shard_map import Cached
from .. import formatting
from ..contract import HotSpot, SetRule
from ..load_snapshot import LoadSnapshot
from ..policy import is_cacheable
from .contract import MAX_RULES, Proposal

CACHE_COST = 3
MIN_HIT_RATIO = 0.5


def estimate_cache_hits(reads: float, writes: float, nodes: int, settings: Mitigation) -> float:
    """Returns how many of a key's reads per second the caches would serve; 0 if that is too few to be useful.

    Each node turns to the key's shard once in a lease. A write empties every cache, or with a time to live
    only that of its own node.
    """
    # A `staleReads` of 0 forbids the cache, and the refusal is reported only if a cache would help.
    refreshes = nodes * 1000 / settings.stale_reads_ms if settings.stale_reads_ms else 0.0
    emptied = 1 if settings.cache_mode == "ttl" else nodes
    hits = reads - writes * emptied - refreshes
    return hits if hits >= MIN_HIT_RATIO * reads else 0.0


def propose_cache(spot: HotSpot, snapshot: LoadSnapshot, settings: Mitigation) -> Iterator[Proposal]:
    """Proposes caching each of the hot node's keys that a cache would help, unless MAX_RULES is reached."""
    if len(snapshot.rules) >= MAX_RULES:
        return
    if settings.cache_mode == "ttl":
        condition = f"that is at most {settings.stale_reads_ms} ms old"
    else:
        condition = "that every write invalidates first"
    for hot in sorted(snapshot.get_node_hot_keys(spot.node), key=lambda key: -key.reads):
        hits = estimate_cache_hits(hot.reads, hot.writes, len(snapshot.measured), settings)
        if hits and is_cacheable(hot.key, snapshot.rules):
            share = formatting.format_share(hot.reads / snapshot.measured[spot.node])
            yield Proposal(
                mitigation="cache",
                action=SetRule(Cached(hot.key, settings.stale_reads_ms)),
                shift=snapshot.shift_to_all(spot.node, hits),
                cost=CACHE_COST,
                reason=f"{share} of it is reads of {formatting.format_key(hot.key)}, so"
                f" any node may answer them from a cache {condition}",
            )
