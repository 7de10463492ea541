"""Scatter-gather: splits a request across shards and merges their replies."""

from collections.abc import Callable
from typing import Any, Final

import msgspec

from faultlab.runtime.host import Timer
from faultlab.runtime.resp.encoder import Result
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.systems.raft.kv.data.instruction import Op
from faultlab.systems.sharding.directory.maps import Maps
from faultlab.systems.sharding.placement.intervals import EVERYTHING, Interval
from faultlab.systems.sharding.placement.space import PLACES, SLOTS, Space
from faultlab.systems.sharding.router import cluster
from faultlab.systems.sharding.router.by_keys import ByKeys, Shards, Word
from faultlab.systems.sharding.router.cross_shard import CrossShardCommand
from faultlab.systems.sharding.router.router import Router
from faultlab.systems.sharding.router.scans import listing
from faultlab.systems.sharding.router.scans.node_keys import NodeKeys
from faultlab.systems.sharding.router.scans.range_commands import RangeCommands
from faultlab.systems.sharding.router.scans.shard_scan import Answers, OwnedRanges, ShardScan
from faultlab.systems.sharding.router.topology import Topology

_decode = msgspec.msgpack.Decoder(list).decode
_encode = msgspec.msgpack.Encoder().encode

CONNECTION_MODES: Final = (b"READONLY", b"READWRITE", b"ASKING")
"""Commands that Redis Cluster clients send before asking a node for keys that it does not lead."""
COUNT_IN_SLOT: Final = b"COUNTKEYSINSLOT"
"""The subcommand of CLUSTER that counts the keys in a slot."""


class ScatterGather:
    """Splits cross-shard commands into requests per shard and combines the replies."""

    def __init__(self, node: str, router: Router, maps: Maps, timer: Timer) -> None:
        self.topology = Topology(node, router, maps)
        self.node_keys = NodeKeys(self.topology, router, maps, timer)
        self.router = router
        self._maps = maps
        self._timer = timer
        self._shards = Shards(router, maps, timer.time)
        self._owned_ranges = OwnedRanges(maps)
        self._range_commands = RangeCommands(self.survey, self._shards)

    def submit(self, kind: Kind, command: CrossShardCommand, slot: Slot) -> None:
        """Executes a cross-shard command that commands.py has prepared."""
        args = _decode(command)
        op = args[0]
        if op in listing.SUM_UP:
            self._list(args, slot)
        elif type(op) is int:
            ByKeys(self._shards, kind, op, words_of(args), slot).start()
        elif op == b"CLUSTER":
            self._answer_cluster(args[1:], slot)
        elif op in CONNECTION_MODES:
            slot.resolve("+OK", None, None)
        else:
            self._range_commands.submit(args, slot)

    def _list(self, args: list[Any], slot: Slot) -> None:
        """Executes DBSIZE, KEYS or SCAN over all shards."""
        book, shards = self.router.book, 0 if self._maps.current is None else len(self._maps.current.shards)
        merge = listing.SUM_UP[args[0]]
        if not book.counters and not book.scattered:
            self._survey(EVERYTHING[0], listing.ask_shard(args, shards), slot, merge)
        elif args[0] == Op.DBSIZE:
            self._range_commands.submit([b"COUNT", b"", None, 0, False, False, None], slot)
        else:
            command = listing.ask_shard(listing.without_names(args), shards)
            self._survey(EVERYTHING[0], command, slot, lambda replies: listing.renamed(args, merge(replies)))

    def _answer_cluster(self, args: list[Any], slot: Slot) -> None:
        if args[0] != COUNT_IN_SLOT or not self.topology.speaks_slots:
            slot.resolve(cluster.answer(self.topology, args), None, None)
            return
        slot_number: int = args[1]

        def count_in_slot(answers: Answers) -> Result:
            count = 0
            for keys in answers.values():
                if isinstance(keys, list):
                    count += sum(isinstance(key, bytes) and Space().slot(key) == slot_number for key in keys)
            return count

        end = PLACES[slot_number + 1] if slot_number + 1 < SLOTS else None
        self._survey(Interval(PLACES[slot_number], end), _encode((Op.KEYS, b"*", None)), slot, count_in_slot)

    def survey(self, region: Interval, command: bytes, then: Callable[[Answers | str], None]) -> None:
        """Queries every shard that overlaps the region, and calls back with their replies or an
        error reply."""
        ShardScan(self.router, self._maps, self._timer, self._owned_ranges, region, command, then).go_on()

    def _survey(
        self, region: Interval, command: bytes, slot: Slot, answer: Callable[[Answers], Result]
    ) -> None:
        def on_replies(answers: Answers | str) -> None:
            slot.resolve(answers if isinstance(answers, str) else answer(answers), None, None)

        self.survey(region, command, on_replies)


def words_of(args: list[Any]) -> list[Word]:
    """Returns a command's keys, or for MSET its (key, value) pairs with only the last value of each key."""
    if args[0] == Op.MSET:
        return list(dict(zip(args[1::2], args[2::2], strict=True)).items())
    return [(key,) for key in args[1:]]
