"""DBSIZE, KEYS and SCAN for the shards that one node leads, as a node of Redis Cluster serves them.

Each key belongs to one node, so the replies of all nodes add up to the store.
"""

from collections.abc import Callable
from typing import Any

from faultlab.runtime.host import Timer
from faultlab.runtime.resp.handler import Slot
from faultlab.systems.raft.kv.data.instruction import Op
from faultlab.systems.sharding.directory.maps import MapCache
from faultlab.systems.sharding.placement.intervals import EVERYTHING
from faultlab.systems.sharding.router.router import Router
from faultlab.systems.sharding.router.scans import listing
from faultlab.systems.sharding.router.scans.shard_scan import OwnedRanges, ShardReplies, ShardScan
from faultlab.systems.sharding.router.topology import Topology


class NodeKeyLister:
    """Lists the keys of one node."""

    def __init__(self, topology: Topology, router: Router, maps: MapCache, timer: Timer) -> None:
        self._topology = topology
        self._router = router
        self._maps = maps
        self._timer = timer
        self._owned_ranges = OwnedRanges(maps)

    def submit(self, args: list[Any], slot: Slot) -> None:
        """Executes a decoded DBSIZE, KEYS or SCAN, and resolves `slot` with the reply."""

        def reply(result: Any) -> None:
            slot.resolve(result, None, None)

        if args[0] != Op.DBSIZE and self._router.rule_book.scattered:
            self._read(
                listing.remove_filters(args), lambda names: reply(listing.restore_client_keys(args, names))
            )
        else:
            self._read(args, reply)

    def _read(self, args: list[Any], on_result: Callable[[Any], None]) -> None:
        """Sends the command to the shards that this node leads, and passes their merged replies or an error
        to `on_result`.
        """

        def on_replies(replies: ShardReplies | str) -> None:
            on_result(replies if isinstance(replies, str) else listing.MERGE_LISTINGS[args[0]](replies))

        group_filter = self._topology.is_responsible_for
        groups = list(filter(group_filter, self._owned_ranges.find_owners_within(EVERYTHING[0])))
        command = listing.encode_for_shard(args, len(groups))
        ShardScan(
            self._router,
            self._maps,
            self._timer,
            self._owned_ranges,
            EVERYTHING[0],
            command,
            on_replies,
            group_filter,
        ).advance()
