"""Serves split counters (`SubSharded`), whose invariant is in store/counters.py.

Increments rotate over the key and its parts, and return the value of the one that they changed. Every other
command goes to the key's shard as usual, which refuses it with `SPLIT` if it needs the parts. GET, MGET and
STRLEN then add them up, and count each increment that runs meanwhile or not. Any other command folds the
counter, and runs again on the one key. So a node needs the rule only to spread its increments.
"""

from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

import msgspec

from faultlab.runtime.resp.encoder import Result, error_line
from faultlab.runtime.resp.handler import Kind
from faultlab.systems.raft.kv.data.instruction import Op, encode
from faultlab.systems.sharding.placement.shard_map import SubSharded
from faultlab.systems.sharding.placement.space import TokenSpace
from faultlab.systems.sharding.router.continuation import CallbackSlot, is_error
from faultlab.systems.sharding.router.hot_keys.folding import fold
from faultlab.systems.sharding.router.multi_key import KeyArgs, MultiKeyRequest, RoutingContext
from faultlab.systems.sharding.router.router import RoutedRequest
from faultlab.systems.sharding.router.rule_book import RULE_APPLIED, strip_rule_prefix
from faultlab.systems.sharding.router.stored_names import list_part_names
from faultlab.systems.sharding.store.counters import Split, parse_split
from faultlab.systems.sharding.store.shard_store import ELSEWHERE
from faultlab.systems.sharding.store.steps import Step

PROBE_INTERVAL_S = 0.25
"""How often a node that knows no open epoch of a counter asks for one."""

_decode = msgspec.msgpack.Decoder(list).decode

_NOT_FOLDED = error_line(
    "TRYAGAIN this counter is split, and could not be folded in time; nothing happened, try again"
)
_REPLIES: Mapping[int, Callable[[bytes | None], Result]] = {
    Op.GET: lambda value: value,
    Op.MGET: lambda value: [value],
    Op.STRLEN: lambda value: len(value or b""),
    Op.EXISTS: lambda value: int(value is not None),
}
"""The reads that need no fold, each with the function that makes its reply from the counter's value."""


class _PartSlot(NamedTuple):
    """The slot for the reply to an increment of a part."""

    request: RoutedRequest
    on_refused: Callable[[], None]

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Passes the reply on, or has the request sent again if the part did not take the increment."""
        if result is None:
            self.on_refused()
        self.request.resolve(_NOT_FOLDED if result is None else result, member, term)


class SplitCounters:
    """Serves one node's client requests for split counters.

    To have a request sent again, it resolves the request with TRYAGAIN, which the router retries until the
    request's deadline.
    """

    def __init__(self, shards: RoutingContext) -> None:
        self._shards = shards
        self._splits: dict[bytes, Split] = {}
        """The epoch of each counter that was open when this node last asked."""
        self._next_probe_s: dict[bytes, float] = {}
        self._waiting: dict[tuple[bytes, int], list[RoutedRequest]] = {}
        """The requests that wait for each fold in progress, by key and epoch."""
        self._round_robin = 0

    @property
    def _space(self) -> TokenSpace:
        current = self._shards.maps.current
        assert current is not None
        return current.space

    def increment(self, rule: SubSharded, request: RoutedRequest) -> bool:
        """Sends an increment to a part; returns False for another command, or if it is the key's turn."""
        if request.kind is not Kind.WRITE or not rule.written:
            return False
        op, *args = _decode(request.command)
        if op != Op.INCR:
            return False
        split = self._splits.get(rule.key)
        if split is None:
            self._probe(rule.key)
            return False
        self._round_robin += 1
        index = self._round_robin % split.parts
        if not index:
            return False
        name = list_part_names(self._space, split.key, split.parts)[index - 1]
        # A part that is full needs a fold, and so does one that was sealed by a node which then crashed.
        slot = _PartSlot(request, lambda: self._fold(split))
        command = RULE_APPLIED + encode((Step.ADD, name, split.epoch, args[1]))
        self._shards.router.submit(Kind.WRITE, command, name, slot)
        return True

    def on_split(self, request: RoutedRequest, split: Split) -> None:
        """Continues a request that the key's shard has refused because the counter is split."""
        make_reply = _REPLIES.get(_decode(strip_rule_prefix(request.command))[0])
        if make_reply is None:
            self._fold(split, request)
            return
        if request.is_multi_key:
            request.slot.resolve(f"{ELSEWHERE}0", None, None)  # Its sender then reads the keys one by one.
            return

        def on_parts(values: Any) -> None:
            if is_error(values):
                request.slot.resolve(values, None, None)
            elif None in values:
                self._fold(split, request)
            else:
                request.resolve(make_reply(b"%d" % (split.base + sum(values))), None, None)

        parts: list[KeyArgs] = [
            (name, split.epoch) for name in list_part_names(self._space, split.key, split.parts)
        ]
        MultiKeyRequest(
            self._shards, Kind.READ, Step.PARTS, parts, CallbackSlot(on_parts), rule_applied=True
        ).start()

    def _probe(self, key: bytes) -> None:
        """Asks for the key's open epoch if that is due, and forgets the counters that have no rule left.

        The question is internal, so that it skips the queue of a node that the counter overloads.
        """
        now_s = self._shards.time_s()
        if now_s < self._next_probe_s.get(key, now_s):
            return
        self._next_probe_s[key] = now_s + PROBE_INTERVAL_S
        for dropped in self._next_probe_s.keys() - self._shards.router.rule_book.counters.keys():
            del self._next_probe_s[dropped]
            self._splits.pop(dropped, None)

        def on_reply(result: Result) -> None:
            split = parse_split(result)
            if split is not None and key in self._next_probe_s:
                self._splits[key] = split

        self._shards.router.submit_internal(Kind.READ, encode((Op.STRLEN, key)), key, CallbackSlot(on_reply))

    def _fold(self, split: Split, *requests: RoutedRequest) -> None:
        """Folds an epoch unless this node is doing so already, and then has the requests sent again."""
        self._splits.pop(split.key, None)
        epoch = (split.key, split.epoch)
        if epoch in self._waiting:
            self._waiting[epoch] += requests
            return
        self._waiting[epoch] = list(requests)

        def on_done() -> None:
            for request in self._waiting.pop(epoch):
                request.resolve(_NOT_FOLDED, None, None)

        fold(self._shards.router, self._space, split, on_done)
