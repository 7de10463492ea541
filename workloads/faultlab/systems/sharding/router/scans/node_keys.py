"""DBSIZE, KEYS and SCAN for the shards that one node leads, as a node of Redis Cluster answers them.

Each key belongs to one node, so the answers of all nodes add up to the store. A counter that is split into
parts belongs to the node that leads the key itself.
"""

from collections.abc import Callable
from typing import Any

from faultlab.runtime.host import Timer
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.systems.raft.kv.data.instruction import Op
from faultlab.systems.sharding.directory.maps import Maps
from faultlab.systems.sharding.placement.intervals import EVERYTHING
from faultlab.systems.sharding.router.by_keys import ByKeys, Shards
from faultlab.systems.sharding.router.continuation import Then, is_error
from faultlab.systems.sharding.router.names import counters, original
from faultlab.systems.sharding.router.router import Router
from faultlab.systems.sharding.router.scans import listing
from faultlab.systems.sharding.router.scans.shard_scan import Answers, OwnedRanges, ShardScan
from faultlab.systems.sharding.router.topology import Topology


class NodeKeys:
    """Lists the keys of one node."""

    def __init__(self, topology: Topology, router: Router, maps: Maps, timer: Timer) -> None:
        self._topology = topology
        self._router = router
        self._maps = maps
        self._timer = timer
        self._owned_ranges = OwnedRanges(maps)

    def submit(self, args: list[Any], slot: Slot) -> None:
        """Answers a decoded DBSIZE, KEYS or SCAN."""
        book = self._router.book

        def reply(result: Any) -> None:
            slot.resolve(result, None, None)

        if args[0] == Op.DBSIZE:
            self._read(args, lambda size: self._merge_counters(size, reply))
        elif book.counters or book.scattered:
            # The only existing part of a counter may be on another node.
            self._read(
                listing.without_names(args),
                lambda found: reply(listing.renamed(args, found, self._is_local)),
                all_shards=bool(book.counters),
            )
        else:
            self._read(args, reply)

    def _read(self, args: list[Any], then: Callable[[Any], None], *, all_shards: bool = False) -> None:
        def answered(answers: Answers | str) -> None:
            then(answers if isinstance(answers, str) else listing.SUM_UP[args[0]](answers))

        only = None if all_shards else self._topology.leads
        groups = list(filter(only, self._owned_ranges.within(EVERYTHING[0])))
        command = listing.ask_shard(args, len(groups))
        ShardScan(
            self._router, self._maps, self._timer, self._owned_ranges, EVERYTHING[0], command, answered, only
        ).go_on()

    def _is_local(self, name: bytes) -> bool:
        key = original(name)
        return self._stores(key if key in self._router.book.counters else name)

    def _stores(self, name: bytes) -> bool:
        group = self._maps.group_of(name)
        return group is not None and self._topology.leads(group)

    def _merge_counters(self, size: Any, reply: Callable[[Any], None]) -> None:
        """Corrects a number of stored names so that each split counter counts once."""
        current, rules = self._maps.current, self._router.book.counters.values()
        if is_error(size) or current is None or not rules:
            reply(size)
            return
        names = [name for rule in rules for name in counters(current.space, rule)]

        def read(values: Any) -> None:
            if is_error(values):
                reply(values)
                return
            parts = [name for name, value in zip(names, values, strict=True) if value is not None]
            keys = set(map(original, parts))
            reply(max(0, size - sum(map(self._stores, parts))) + sum(map(self._stores, keys)))

        shards = Shards(self._router, self._maps, self._timer.time)
        ByKeys(shards, Kind.READ, Op.MGET, [(name,) for name in names], Then(read), knowing=True).start()
