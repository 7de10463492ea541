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
"""The subcommand of CLUSTER that inspects a slot."""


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
        """A request that commands.py has prepared."""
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
        """DBSIZE, KEYS and SCAN."""
        book, shards = self.router.book, 0 if self._maps.current is None else len(self._maps.current.shards)
        sum_up = listing.SUM_UP[args[0]]
        if not book.counters and not book.scattered:
            self._survey(EVERYTHING[0], listing.ask_shard(args, shards), slot, sum_up)
        elif args[0] == Op.DBSIZE:
            self._range_commands.submit([b"COUNT", b"", None, 0, False, False, None], slot)
        else:
            asked = listing.ask_shard(listing.without_names(args), shards)
            self._survey(EVERYTHING[0], asked, slot, lambda found: listing.renamed(args, sum_up(found)))

    def _answer_cluster(self, args: list[Any], slot: Slot) -> None:
        if args[0] != COUNT_IN_SLOT or not self.topology.speaks_slots:
            slot.resolve(cluster.answer(self.topology, args), None, None)
            return
        number: int = args[1]

        def answer(answers: Answers) -> Result:
            keys = [key for keys in answers.values() if isinstance(keys, list) for key in keys]
            return sum(isinstance(key, bytes) and Space().slot(key) == number for key in keys)

        end = PLACES[number + 1] if number + 1 < SLOTS else None
        self._survey(Interval(PLACES[number], end), _encode((Op.KEYS, b"*", None)), slot, answer)

    def survey(self, region: Interval, command: bytes, then: Callable[[Answers | str], None]) -> None:
        """Queries every shard that overlaps the region; yields the replies, or an error line."""
        ShardScan(self.router, self._maps, self._timer, self._owned_ranges, region, command, then).go_on()

    def _survey(
        self, region: Interval, command: bytes, slot: Slot, answer: Callable[[Answers], Result]
    ) -> None:
        def then(answers: Answers | str) -> None:
            slot.resolve(answers if isinstance(answers, str) else answer(answers), None, None)

        self.survey(region, command, then)


def words_of(args: list[Any]) -> list[Word]:
    """The keys of a command, or its pairs of key and value: of those with the same key the last."""
    if args[0] == Op.MSET:
        return list(dict(zip(args[1::2], args[2::2], strict=True)).items())
    return [(key,) for key in args[1:]]
