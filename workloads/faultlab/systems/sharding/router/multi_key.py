"""Splits a multi-key command by shard, sends the pieces in parallel and merges the replies.

Each shard executes its piece at a different time, so the command is atomic only within each shard.
"""

from collections.abc import Callable, Mapping, Sequence
from itertools import chain
from typing import Any, NamedTuple

import msgspec

from faultlab.runtime.resp.encoder import Result
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.systems.raft.kv.data.instruction import MAX_REPLY_BYTES, REPLY_TOO_LONG, Op

from ..availability import make_unavailable_error
from ..directory.maps import MapCache
from ..placement.shard_map import GroupId
from ..store.shard_store import ELSEWHERE
from ..store.steps import Step
from .failures import Failure, format_read_failure, format_write_failure
from .router import TIMEOUT_S, Router
from .rule_book import RULE_APPLIED

_encode = msgspec.msgpack.Encoder().encode

KeyArgs = tuple[Any, ...]
"""The arguments of a command for one key: the key, and its value if the command has one."""


def _merge_values(key_args: Sequence[KeyArgs], replies: Sequence[tuple[Sequence[int], Result]]) -> Result:
    """Returns the values from all shards in the order of the request's keys, or an error reply if they exceed
    MAX_REPLY_BYTES.
    """
    values: list[Result] = [None] * len(key_args)
    size = 0
    for positions, reply in replies:
        assert isinstance(reply, list)
        for position, value in zip(positions, reply, strict=True):
            values[position] = value
            size += len(value) if isinstance(value, bytes) else 0
    return values if size <= MAX_REPLY_BYTES else REPLY_TOO_LONG


def _merge_counts(_key_args: Sequence[KeyArgs], replies: Sequence[tuple[Sequence[int], Result]]) -> Result:
    """Returns the sum of the shards' integer replies."""
    return sum(reply for _, reply in replies if isinstance(reply, int))


def _merge_ok(_key_args: Sequence[KeyArgs], _replies: Sequence[tuple[Sequence[int], Result]]) -> Result:
    """Returns OK, whatever the shards replied."""
    return "+OK"


MERGE_REPLIES: Mapping[int, Callable[[Sequence[KeyArgs], Sequence[tuple[Sequence[int], Result]]], Result]] = {
    Op.MGET: _merge_values,
    Op.EXISTS: _merge_counts,
    Op.DEL: _merge_counts,
    Op.MSET: _merge_ok,
    Step.PARTS: _merge_values,
}
"""The function that merges the shards' replies, by op. Each reply comes with the positions of its keys."""


class RoutingContext(NamedTuple):
    """The router, map and clock needed to reach the shards."""

    router: Router
    maps: MapCache
    time_s: Callable[[], float]


def describe_group(maps: MapCache, group: GroupId | None) -> str:
    """Returns "shard N" for use in error replies; "group N" if the map has no such shard, and "one that is
    moving" without a group.
    """
    current = maps.current
    shards = {} if current is None else current.shards
    names = (f"shard {shard}" for shard, placement in shards.items() if placement.group == group)
    return next(names, f"group {group}" if group else "one that is moving")


class _ShardSlot:
    """The slot that receives one shard's reply."""

    __slots__ = ("_group", "_positions", "_request")

    def __init__(self, request: MultiKeyRequest, group: GroupId | None, position: list[int]) -> None:
        self._request = request
        self._group = group
        self._positions = position

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Passes one shard's reply to the request, with the positions of that shard's keys."""
        self._request.on_reply(self._group, self._positions, result, member, term)


class MultiKeyRequest:
    """One multi-key request in progress."""

    def __init__(
        self,
        shards: RoutingContext,
        kind: Kind,
        op: int,
        key_args: Sequence[KeyArgs],
        slot: Slot,
        *,
        rule_applied: bool = False,
    ) -> None:
        """Prepares the request, which `start` sends.

        `key_args` are the keys, or pairs of key and value; in a write each key occurs once. `rule_applied`
        says that the keys are stored names which a key rule has produced, so that no rule is applied to them
        again.
        """
        self._prefix = RULE_APPLIED if rule_applied else b""
        self._shards = shards
        self._kind = kind
        self._op = op
        self._key_args = key_args
        self._slot = slot
        self._replies: list[tuple[Sequence[int], Result]] = []
        self._failures: list[Failure] = []
        self._waiting = 0

    def start(self) -> None:
        """Sends a command to each shard that has some of the keys.

        Keys with a hot-key rule are routed one by one, and keys without a known shard fail at once.
        """
        by_group: dict[GroupId | None, list[int]] = {}
        with_rule: list[int] = []
        book = self._shards.router.rule_book
        for position, args in enumerate(self._key_args):
            if book and not self._prefix and book.has_rule(args[0]):
                with_rule.append(position)
            else:
                by_group.setdefault(self._shards.maps.group_of(args[0]), []).append(position)
        deadline_s = self._shards.time_s() + TIMEOUT_S
        self._waiting = len(by_group) + bool(with_rule)
        if not self._waiting:
            self._slot.resolve(self._merge(), None, None)
        if with_rule:
            self._send_each(with_rule)
        for group, positions in by_group.items():
            slot = _ShardSlot(self, group, positions)
            if group is None:
                slot.resolve(make_unavailable_error(self._shards.maps, None), None, None)
            else:
                self._shards.router.send_multi_key(
                    group, self._kind, self._encode_command(positions), slot, deadline_s
                )

    def on_reply(
        self,
        group: GroupId | None,
        positions: list[int],
        result: Result,
        member: str | None,
        term: int | None,
    ) -> None:
        """Records one shard's reply or error, and replies to the client after the last one.

        On ELSEWHERE, routes that shard's keys again one by one.
        """
        if isinstance(result, str) and result.startswith("-"):
            if result.startswith(ELSEWHERE):
                self._send_each(positions)
                return
            self._failures.append(Failure(describe_group(self._shards.maps, group), result))
        else:
            self._replies.append((positions, result))
        self._waiting -= 1
        if not self._waiting:
            is_single_shard = len(self._replies) == 1
            self._slot.resolve(
                self._merge(), member if is_single_shard else None, term if is_single_shard else None
            )

    def _send_each(self, positions: list[int]) -> None:
        """Routes the keys one by one, because some have moved or have hot-key rules."""
        self._waiting += len(positions) - 1
        for position in positions:
            slot = _ShardSlot(self, None, [position])
            self._shards.router.submit(
                self._kind, self._encode_command([position]), self._key_args[position][0], slot
            )

    def _encode_command(self, positions: list[int]) -> bytes:
        """Encodes the piece of the request that has only the keys at `positions`, with their arguments."""
        args = chain.from_iterable(self._key_args[position] for position in positions)
        return self._prefix + _encode((self._op, *args))

    def _merge(self) -> Result:
        """Returns the merged reply, or an error that names the shards which failed."""
        if not self._failures:
            return MERGE_REPLIES[self._op](self._key_args, self._replies)
        shard_count = len(self._replies) + len(self._failures)
        describe_failure = format_read_failure if self._kind is Kind.READ else format_write_failure
        return describe_failure(self._failures, shard_count)
