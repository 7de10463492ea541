"""Serves sub-sharded counters (`SubSharded`): each write goes to one sub-shard, and a read adds them up.

The key itself is the first sub-shard and keeps counting, so a node that does not know the rule yet loses
nothing when it increments. But such a node must not read or set the key alone, and the key's leader refuses
that (rule_book.py). So a node writes the other sub-shards only if that leader and all read replicas have
confirmed the rule within CONFIRMATION_TTL_S, and the shard's log records it. A later leader with an older map
then refuses to serve. Once the counter has cooled (`written` is False), all writes go to the key again, but
reads still add up.

A read returns the sum of sub-shards that were read at different times, each at some time after the request.
INCR and similar commands return the value of the sub-shard that they changed. SET and DEL delete the other
sub-shards first, which other clients may observe. Commands that need the total before they write are refused.
"""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

import msgspec

from faultlab.runtime.resp.encoder import Result, error_line
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.systems.raft.kv.data.instruction import Op
from faultlab.systems.sharding.placement.shard_map import SubSharded
from faultlab.systems.sharding.placement.space import TokenSpace
from faultlab.systems.sharding.router.continuation import CallbackSlot, is_error
from faultlab.systems.sharding.router.multi_key import MultiKeyRequest, RoutingContext
from faultlab.systems.sharding.router.rule_book import IF_RULE_KNOWN, RULE_APPLIED
from faultlab.systems.sharding.router.stored_names import list_sub_shard_names

CONFIRMATION_TTL_S = 1.0
MAX_TRACKED_RULES = 256

_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(list).decode

_UNSUPPORTED_COMMAND = error_line(
    "BUSY this counter is split while it is hot, and accepts only GET, EXISTS, INCR, DECR, SET and DEL;"
    " nothing happened, try again later"
)


def add_up(values: list[Any]) -> bytes | None:
    """Returns the sum of a counter's sub-shards; None if none exists, and the first if any is not
    an integer."""
    present = [value for value in values if value is not None]
    if not present:
        return None
    try:
        return b"%d" % sum(map(int, present))
    except ValueError:
        first: bytes = present[0]
        return first


_FAN_OUTS: Mapping[int, tuple[int, Callable[[Any], Result]]] = {
    Op.GET: (Op.MGET, add_up),
    Op.MGET: (Op.MGET, lambda values: [add_up(values)]),
    Op.EXISTS: (Op.EXISTS, lambda number: int(number > 0)),
    Op.DEL: (Op.DEL, lambda number: int(number > 0)),
}
"""The op to send to all sub-shards and the function that builds the client's reply, by the client's op."""
_SETS = frozenset((Op.SET, Op.SET_UNTIL, Op.MSET))


class SubShardedCounters:
    """Serves one node's client requests for sub-sharded counters."""

    def __init__(self, shards: RoutingContext) -> None:
        self._shards = shards
        self._checked_s: dict[SubSharded, float] = {}
        """When this node last asked the key's servers whether they know each rule."""
        self._confirmed_s: dict[SubSharded, float] = {}
        """When the latest check was sent that all of the key's servers confirmed."""
        self._round_robin = 0

    def handle(self, space: TokenSpace, rule: SubSharded, kind: Kind, command: bytes, slot: Slot) -> None:
        """Executes one command on a sub-sharded counter, and refuses an unsupported write.

        INCR goes to one sub-shard if the rule is confirmed for writes, and otherwise to the key itself.
        Commands in `_FAN_OUTS` go to all sub-shards, a SET first deletes the other sub-shards, and other
        reads go to the key itself.
        """
        names = list_sub_shard_names(space, rule)
        args = _decode(command)
        op = args[0]
        if op == Op.INCR:
            name = self._choose_sub_shard(names) if rule.written and self._is_confirmed(rule) else rule.key
            self._send(kind, _encode((op, name, args[2])), name, slot)
        elif op in _FAN_OUTS:
            shard_op, make_reply = _FAN_OUTS[op]
            self._fan_out(kind, shard_op, names, slot, make_reply)
        elif op in _SETS:
            self._set(names, command, slot)
        elif kind is Kind.READ:
            self._send(kind, command, rule.key, slot)
        else:
            slot.resolve(_UNSUPPORTED_COMMAND, None, None)

    def _is_confirmed(self, rule: SubSharded) -> bool:
        """Returns whether all servers of the key have recently confirmed the rule, and renews that early."""
        now_s = self._shards.time_s()
        if now_s - self._checked_s.get(rule, -CONFIRMATION_TTL_S) >= CONFIRMATION_TTL_S / 4:
            if len(self._checked_s) > MAX_TRACKED_RULES:
                self._checked_s.clear()
                self._confirmed_s.clear()
            self._checked_s[rule] = now_s
            self._request_confirmation(rule, now_s)
        return now_s - self._confirmed_s.get(rule, -CONFIRMATION_TTL_S) < CONFIRMATION_TTL_S

    def _request_confirmation(self, rule: SubSharded, now_s: float) -> None:
        """Asks each node that serves the key whether it knows the rule; records `now_s` once all confirm."""
        router = self._shards.router
        question = IF_RULE_KNOWN + _encode((Op.EXISTS, rule.key))
        servers = router.find_servers(rule.key)
        pending = set(servers)

        def on_reply(server: str, result: Result) -> None:
            if not is_error(result):
                pending.discard(server)
                if not pending:
                    self._confirmed_s[rule] = now_s

        for server in servers:
            router.read_from_node(server, rule.key, question, CallbackSlot(partial(on_reply, server)))

    def _choose_sub_shard(self, names: tuple[bytes, ...]) -> bytes:
        """Returns the next of the sub-shard keys in round-robin order."""
        self._round_robin += 1
        return names[self._round_robin % len(names)]

    def _send(self, kind: Kind, command: bytes, name: bytes, slot: Slot) -> None:
        """Routes a command to the shard of key `name`, marked so that the rule is not applied again."""
        self._shards.router.submit(kind, RULE_APPLIED + command, name, slot)

    def _fan_out(
        self, kind: Kind, op: int, names: tuple[bytes, ...], slot: Slot, make_reply: Callable[[Any], Result]
    ) -> None:
        """Sends `op` for all sub-shards, and replies with `make_reply` of the merged result, or with the
        error.
        """

        def on_reply(result: Result) -> None:
            slot.resolve(result if is_error(result) else make_reply(result), None, None)

        MultiKeyRequest(
            self._shards, kind, op, [(name,) for name in names], CallbackSlot(on_reply), rule_applied=True
        ).start()

    def _set(self, names: tuple[bytes, ...], command: bytes, slot: Slot) -> None:
        """Deletes the other sub-shards, and then runs the SET on the key itself.

        A failed deletion skips the SET, and a SET that fails after something was deleted is answered with
        UNKNOWN.
        """

        def on_deleted(result: Result) -> None:
            if is_error(result):
                slot.resolve(result, None, None)
                return

            def on_set(set_result: Result) -> None:
                if result and isinstance(set_result, str) and is_error(set_result):
                    set_result = error_line(
                        f"UNKNOWN the old value was partly deleted and no new one was set: {set_result}"
                    )
                slot.resolve(set_result, None, None)

            self._send(Kind.WRITE, command, names[0], CallbackSlot(on_set))

        others = [(name,) for name in names[1:]]
        MultiKeyRequest(
            self._shards, Kind.WRITE, Op.DEL, others, CallbackSlot(on_deleted), rule_applied=True
        ).start()
