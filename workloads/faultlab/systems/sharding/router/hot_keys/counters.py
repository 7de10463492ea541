"""A hot counter in parts (`SubSharded`): each write goes to one of them, a read adds them up.

The key itself is the first part and goes on counting, so a node that does not know the rule yet loses nothing
when it adds. What it must not do is read or set the key alone: the key's leader refuses that (rule_book.py).
So a node writes the other parts only if that leader and all read replicas confirmed the rule within
CONFIRMED_S, and the shard's log records it: a later leader with an older map then refuses to serve. When the
heat has gone (`written` is False) all goes to the key again, and reads still add up.

What a reader sees is the sum of parts that were read one after another: each as it was at some time since the
request. INCR and its kind answer with the part that they have changed. SET and DEL empty the other parts
first, which others may see. Commands that have to know the whole before they write are refused.
"""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

import msgspec

from faultlab.runtime.resp.encoder import Result, error_line
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.systems.raft.kv.data.instruction import Op
from faultlab.systems.sharding.placement.shard_map import SubSharded
from faultlab.systems.sharding.placement.space import Space
from faultlab.systems.sharding.router.by_keys import ByKeys, Shards
from faultlab.systems.sharding.router.continuation import Then, is_error
from faultlab.systems.sharding.router.names import counters
from faultlab.systems.sharding.router.rule_book import IF_KNOWN, KNOWING

CONFIRMED_S = 1.0
MAX_REMEMBERED = 256

_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(list).decode

_NOT_IN_PARTS = error_line(
    "BUSY this counter is kept in parts while it is hot, and takes GET, EXISTS, INCR, DECR, SET and DEL;"
    " nothing happened, try again later"
)


def add_up(values: list[Any]) -> bytes | None:
    """The whole of a counter from its parts; None where there is none of them."""
    there = [value for value in values if value is not None]
    if not there:
        return None
    try:
        return b"%d" % sum(map(int, there))
    except ValueError:
        first: bytes = there[0]
        return first


_ANSWERS: Mapping[int, tuple[int, Callable[[Any], Result]]] = {
    Op.GET: (Op.MGET, add_up),
    Op.MGET: (Op.MGET, lambda values: [add_up(values)]),
    Op.EXISTS: (Op.EXISTS, lambda number: int(number > 0)),
    Op.DEL: (Op.DEL, lambda number: int(number > 0)),
}
"""By op: the command sent to all parts, and how the client's reply is built."""
_SETS = frozenset((Op.SET, Op.SET_UNTIL, Op.MSET))


class Counters:
    """Serves one node's client requests for sub-sharded counters."""

    def __init__(self, shards: Shards) -> None:
        self._shards = shards
        self._asked_s: dict[SubSharded, float] = {}
        """When the leader of its key was asked last whether it knows the rule."""
        self._known_s: dict[SubSharded, float] = {}
        """When the last question was asked that it has answered."""
        self._turn = 0

    def take(self, space: Space, rule: SubSharded, kind: Kind, command: bytes, slot: Slot) -> None:
        """One command on the counter."""
        names, args = counters(space, rule), _decode(command)
        op = args[0]
        if op == Op.INCR:
            name = self._next(names) if rule.written and self._is_known(rule) else rule.key
            self._send(kind, _encode((op, name, args[2])), name, slot)
        elif op in _ANSWERS:
            asked, answer = _ANSWERS[op]
            self._ask_all(kind, asked, names, slot, answer)
        elif op in _SETS:
            self._set(names, command, slot)
        elif kind is Kind.READ:
            self._send(kind, command, rule.key, slot)
        else:
            slot.resolve(_NOT_IN_PARTS, None, None)

    def _is_known(self, rule: SubSharded) -> bool:
        """Whether all who answer reads of the key know the rule. Asks them again in time."""
        now_s = self._shards.time_s()
        if now_s - self._asked_s.get(rule, -CONFIRMED_S) >= CONFIRMED_S / 4:
            if len(self._asked_s) > MAX_REMEMBERED:
                self._asked_s.clear()
                self._known_s.clear()
            self._asked_s[rule] = now_s
            self._ask_whether_known(rule, now_s)
        return now_s - self._known_s.get(rule, -CONFIRMED_S) < CONFIRMED_S

    def _ask_whether_known(self, rule: SubSharded, now_s: float) -> None:
        router, question = self._shards.router, IF_KNOWN + _encode((Op.EXISTS, rule.key))
        servers = router.servers_of(rule.key)
        pending = set(servers)

        def answered(server: str, result: Result) -> None:
            if not is_error(result):
                pending.discard(server)
                if not pending:
                    self._known_s[rule] = now_s

        for server in servers:
            router.ask_node(server, rule.key, question, Then(partial(answered, server)))

    def _next(self, names: tuple[bytes, ...]) -> bytes:
        self._turn += 1
        return names[self._turn % len(names)]

    def _send(self, kind: Kind, command: bytes, name: bytes, slot: Slot) -> None:
        self._shards.router.submit(kind, KNOWING + command, name, slot)

    def _ask_all(
        self, kind: Kind, op: int, names: tuple[bytes, ...], slot: Slot, answer: Callable[[Any], Result]
    ) -> None:
        def answered(result: Result) -> None:
            slot.resolve(result if is_error(result) else answer(result), None, None)

        ByKeys(self._shards, kind, op, [(name,) for name in names], Then(answered), knowing=True).start()

    def _set(self, names: tuple[bytes, ...], command: bytes, slot: Slot) -> None:
        def emptied(result: Result) -> None:
            if is_error(result):
                slot.resolve(result, None, None)
                return

            def was_set(last: Result) -> None:
                if result and isinstance(last, str) and is_error(last):
                    last = error_line(
                        f"UNKNOWN the old value was partly deleted and no new one was set: {last}"
                    )
                slot.resolve(last, None, None)

            self._send(Kind.WRITE, command, names[0], Then(was_set))

        others = [(name,) for name in names[1:]]
        ByKeys(self._shards, Kind.WRITE, Op.DEL, others, Then(emptied), knowing=True).start()
