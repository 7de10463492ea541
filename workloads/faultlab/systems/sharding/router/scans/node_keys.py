"""DBSIZE, KEYS and SCAN for the shards that one node leads, as a node of Redis Cluster serves them.

Each key belongs to one node, so the replies of all nodes add up to the store. A sub-sharded counter belongs
to the node that leads the key itself.
"""

from collections.abc import Callable
from itertools import chain
from typing import Any

from faultlab.runtime.host import Timer
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.systems.raft.kv.data.instruction import Op
from faultlab.systems.sharding.directory.maps import MapCache
from faultlab.systems.sharding.placement.intervals import EVERYTHING
from faultlab.systems.sharding.router.continuation import CallbackSlot, is_error
from faultlab.systems.sharding.router.multi_key import MultiKeyRequest, RoutingContext
from faultlab.systems.sharding.router.router import Router
from faultlab.systems.sharding.router.scans import listing
from faultlab.systems.sharding.router.scans.shard_scan import OwnedRanges, ShardReplies, ShardScan
from faultlab.systems.sharding.router.stored_names import list_sub_shard_names, to_client_key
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
        book = self._router.rule_book

        def reply(result: Any) -> None:
            slot.resolve(result, None, None)

        if args[0] == Op.DBSIZE:
            self._read(args, lambda size: self._merge_counters(size, reply))
        elif book.counters or book.scattered:
            # The only existing sub-shard of a counter may be on another node.
            self._read(
                listing.remove_filters(args),
                lambda names: reply(listing.restore_client_keys(args, names, self._is_local)),
                all_shards=bool(book.counters),
            )
        else:
            self._read(args, reply)

    def _read(self, args: list[Any], on_result: Callable[[Any], None], *, all_shards: bool = False) -> None:
        """Sends the command to the shards that this node leads, or to all, and passes their merged replies or
        an error to `on_result`.
        """

        def on_replies(replies: ShardReplies | str) -> None:
            on_result(replies if isinstance(replies, str) else listing.MERGE_LISTINGS[args[0]](replies))

        group_filter = None if all_shards else self._topology.is_responsible_for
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

    def _is_local(self, name: bytes) -> bool:
        """Returns whether the client's key behind a stored name belongs to this node."""
        key = to_client_key(name)
        return self._leads_shard_of(key if key in self._router.rule_book.counters else name)

    def _leads_shard_of(self, name: bytes) -> bool:
        """Returns whether this node leads the key's shard, or has a replica while no leader is known."""
        group = self._maps.group_of(name)
        return group is not None and self._topology.is_responsible_for(group)

    def _merge_counters(self, size: Any, reply: Callable[[Any], None]) -> None:
        """Corrects a number of stored names so that each sub-sharded counter counts once, and replies with
        it.
        """
        current = self._maps.current
        rules = self._router.rule_book.counters.values()
        if is_error(size) or current is None or not rules:
            reply(size)
            return
        names = list(chain.from_iterable(list_sub_shard_names(current.space, rule) for rule in rules))

        def on_values(values: Any) -> None:
            if is_error(values):
                reply(values)
                return
            existing = [name for name, value in zip(names, values, strict=True) if value is not None]
            keys = set(map(to_client_key, existing))
            reply(
                max(0, size - sum(map(self._leads_shard_of, existing))) + sum(map(self._leads_shard_of, keys))
            )

        shards = RoutingContext(self._router, self._maps, self._timer.time)
        MultiKeyRequest(
            shards,
            Kind.READ,
            Op.MGET,
            [(name,) for name in names],
            CallbackSlot(on_values),
            rule_applied=True,
        ).start()
