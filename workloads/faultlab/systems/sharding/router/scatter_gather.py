"""Scatter-gather: splits a request across shards and merges their replies."""

from collections.abc import Callable
from typing import Any, Final

import msgspec

from faultlab.runtime.host import Timer
from faultlab.runtime.resp.encoder import Result
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.systems.raft.kv.data.instruction import Op
from faultlab.systems.sharding.directory.maps import MapCache
from faultlab.systems.sharding.placement.intervals import EVERYTHING, Interval
from faultlab.systems.sharding.placement.space import SLOT_TOKENS, SLOTS, TokenSpace
from faultlab.systems.sharding.router import cluster
from faultlab.systems.sharding.router.continuation import CallbackSlot
from faultlab.systems.sharding.router.cross_shard import CrossShardCommand
from faultlab.systems.sharding.router.multi_key import KeyArgs, MultiKeyRequest, RoutingContext
from faultlab.systems.sharding.router.router import Router
from faultlab.systems.sharding.router.scans import listing
from faultlab.systems.sharding.router.scans.node_keys import NodeKeyLister
from faultlab.systems.sharding.router.scans.range_commands import RangeCommands
from faultlab.systems.sharding.router.scans.shard_scan import OwnedRanges, ShardReplies, ShardScan
from faultlab.systems.sharding.router.topology import Topology

_decode = msgspec.msgpack.Decoder(list).decode
_encode = msgspec.msgpack.Encoder().encode

CONNECTION_MODES: Final = (b"READONLY", b"READWRITE", b"ASKING")
"""Commands that Redis Cluster clients send before asking a node for keys that it does not lead."""
COUNT_IN_SLOT: Final = b"COUNTKEYSINSLOT"
"""The subcommand of CLUSTER that counts the keys in a slot."""


class ScatterGather:
    """Splits cross-shard commands into requests per shard and combines the replies."""

    def __init__(self, node: str, router: Router, maps: MapCache, timer: Timer) -> None:
        self.topology = Topology(node, router, maps)
        self.node_keys = NodeKeyLister(self.topology, router, maps, timer)
        self.router = router
        self._maps = maps
        self._timer = timer
        self._shards = RoutingContext(router, maps, timer.time)
        self._owned_ranges = OwnedRanges(maps)
        self._range_commands = RangeCommands(self.query_shards, self._shards)

    def submit(self, kind: Kind, command: CrossShardCommand, slot: Slot) -> None:
        """Executes a cross-shard command that commands.py has prepared: a listing, a multi-key or range
        command, or CLUSTER. A connection mode such as READONLY is only answered with OK.
        """
        args = _decode(command)
        op = args[0]
        if op in listing.MERGE_LISTINGS:
            self._read_under_same_rules(self._list, args, slot)
        elif type(op) is int:
            MultiKeyRequest(self._shards, kind, op, split_key_args(args), slot).start()
        elif op == b"CLUSTER":
            self._execute_cluster(args[1:], slot)
        elif op in CONNECTION_MODES:
            slot.resolve("+OK", None, None)
        else:
            self._read_under_same_rules(self._range_commands.submit, args, slot)

    def _read_under_same_rules(
        self, read: Callable[[list[Any], Slot], None], args: list[Any], slot: Slot
    ) -> None:
        """Runs a read over all shards, and runs it again if this node learned of scattered keys meanwhile."""
        scattered = self.router.rule_book.scattered

        def on_reply(result: Result) -> None:
            if self.router.rule_book.scattered == scattered:
                slot.resolve(result, None, None)
            else:
                self._read_under_same_rules(read, args, slot)

        read(args, CallbackSlot(on_reply))

    def _list(self, args: list[Any], slot: Slot) -> None:
        """Executes DBSIZE, KEYS or SCAN over all shards."""
        book = self.router.rule_book
        shards = 0 if self._maps.current is None else len(self._maps.current.shards)
        merge = listing.MERGE_LISTINGS[args[0]]
        if not book.scattered:
            self._query_and_merge(EVERYTHING[0], listing.encode_for_shard(args, shards), slot, merge)
        elif args[0] == Op.DBSIZE:
            self._range_commands.submit([b"COUNT", b"", None, 0, False, False, None], slot)
        else:
            command = listing.encode_for_shard(listing.remove_filters(args), shards)
            self._query_and_merge(
                EVERYTHING[0],
                command,
                slot,
                lambda replies: listing.restore_client_keys(args, merge(replies)),
            )

    def _execute_cluster(self, args: list[Any], slot: Slot) -> None:
        """Answers a CLUSTER subcommand from the topology, or asks the shards to count a slot's keys."""
        if args[0] != COUNT_IN_SLOT or not self.topology.uses_redis_slots:
            slot.resolve(cluster.execute(self.topology, args), None, None)
            return
        slot_number: int = args[1]

        def count_in_slot(replies: ShardReplies) -> Result:
            count = 0
            for keys in replies.values():
                if isinstance(keys, list):
                    count += sum(
                        isinstance(key, bytes) and TokenSpace().slot(key) == slot_number for key in keys
                    )
            return count

        end = SLOT_TOKENS[slot_number + 1] if slot_number + 1 < SLOTS else None
        self._query_and_merge(
            Interval(SLOT_TOKENS[slot_number], end), _encode((Op.KEYS, b"*", None)), slot, count_in_slot
        )

    def query_shards(
        self, region: Interval, command: bytes, on_replies: Callable[[ShardReplies | str], None]
    ) -> None:
        """Queries every shard that overlaps the region, and calls back with their replies or an
        error reply."""
        ShardScan(
            self.router, self._maps, self._timer, self._owned_ranges, region, command, on_replies
        ).advance()

    def _query_and_merge(
        self, region: Interval, command: bytes, slot: Slot, merge: Callable[[ShardReplies], Result]
    ) -> None:
        """Sends a command to the region's shards, and replies with their merged results or the error."""

        def on_replies(replies: ShardReplies | str) -> None:
            slot.resolve(replies if isinstance(replies, str) else merge(replies), None, None)

        self.query_shards(region, command, on_replies)


def split_key_args(args: list[Any]) -> list[KeyArgs]:
    """Returns a command's keys, or for MSET its (key, value) pairs with only the last value of each key."""
    if args[0] == Op.MSET:
        return list(dict(zip(args[1::2], args[2::2], strict=True)).items())
    return [(key,) for key in args[1:]]
