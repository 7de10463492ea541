"""Lets every node serve reads of a hot key from a short-lived cache. Skips keys that must be linearizable."""

from collections.abc import Iterator

from faultlab.contract.sharding import Mitigation

from ...placement.shard_map import Cached
from .. import formatting
from ..contract import HotSpot, SetRule
from ..load_snapshot import LoadSnapshot
from .contract import MAX_RULES, Proposal, has_any_prefix

STALE_READS_COST = 3


def propose_cache(spot: HotSpot, snapshot: LoadSnapshot, settings: Mitigation) -> Iterator[Proposal]:
    """Proposes caching the hot node's most-read key among those that need not be linearizable.

    Yields nothing if there is no such key, stale reads are off, or MAX_RULES is reached.
    """
    if not settings.stale_reads_ms or len(snapshot.rules) >= MAX_RULES:
        return
    cacheable = [
        key
        for key in snapshot.get_node_hot_keys(spot.node)
        if key.reads and not has_any_prefix(key.key, settings.linearizable_keys)
    ]
    if not cacheable:
        return
    hot = max(cacheable, key=lambda key: key.reads)
    share = formatting.format_share(hot.reads / snapshot.measured[spot.node])
    yield Proposal(
        mitigation="cache",
        action=SetRule(Cached(hot.key, settings.stale_reads_ms)),
        shift=snapshot.shift_to_all(spot.node, hot.reads),
        cost=STALE_READS_COST,
        reason=f"{share} of it is reads of {formatting.format_key(hot.key)}, so"
        f" any node may answer them from a cache that is at most {settings.stale_reads_ms} ms old",
    )
