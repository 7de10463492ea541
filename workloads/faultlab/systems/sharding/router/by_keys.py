"""Splits a multi-key command by shard, sends the pieces in parallel and merges the replies.

Each shard executes its piece at a different time, so the command is atomic only within each shard.
"""

from collections.abc import Callable, Mapping, Sequence
from itertools import chain
from typing import NamedTuple

import msgspec

from faultlab.runtime.resp.encoder import Result
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.systems.raft.kv.data.instruction import MAX_REPLY_BYTES, REPLY_TOO_LONG, Op

from ..availability import unavailable_error
from ..directory.maps import Maps
from ..placement.shard_map import GroupId
from ..store.shard_store import ELSEWHERE
from .failures import Failure, read_failed, write_failed
from .router import TIMEOUT_S, Router
from .rule_book import KNOWING

_encode = msgspec.msgpack.Encoder().encode

Word = tuple[bytes, ...]
"""The arguments of a command for one key: the key, and its value if the command has one."""


def _values(words: Sequence[Word], answers: Sequence[tuple[Sequence[int], Result]]) -> Result:
    """Returns the values from all shards in the order of the request's keys."""
    values: list[Result] = [None] * len(words)
    size = 0
    for positions, reply in answers:
        assert isinstance(reply, list)
        for position, value in zip(positions, reply, strict=True):
            values[position] = value
            size += len(value) if isinstance(value, bytes) else 0
    return values if size <= MAX_REPLY_BYTES else REPLY_TOO_LONG


def _sum(_words: Sequence[Word], answers: Sequence[tuple[Sequence[int], Result]]) -> Result:
    return sum(reply for _, reply in answers if isinstance(reply, int))


def _ok(_words: Sequence[Word], _answers: Sequence[tuple[Sequence[int], Result]]) -> Result:
    return "+OK"


PUT_TOGETHER: Mapping[int, Callable[[Sequence[Word], Sequence[tuple[Sequence[int], Result]]], Result]] = {
    Op.MGET: _values,
    Op.EXISTS: _sum,
    Op.DEL: _sum,
    Op.MSET: _ok,
}
"""The function that merges the shards' replies, by op. Each reply comes with the positions of its keys."""


class Shards(NamedTuple):
    """The router, map and clock needed to reach the shards."""

    router: Router
    maps: Maps
    time_s: Callable[[], float]


def shard_name(maps: Maps, group: GroupId | None) -> str:
    """Returns a name for the group's shard, for use in error replies."""
    current = maps.current
    shards = {} if current is None else current.shards
    names = (f"shard {shard}" for shard, placement in shards.items() if placement.group == group)
    return next(names, f"group {group}" if group else "one that is moving")


class _Part:
    """The slot that receives one shard's reply."""

    __slots__ = ("_at", "_group", "_job")

    def __init__(self, job: "ByKeys", group: GroupId | None, at: list[int]) -> None:
        self._job = job
        self._group = group
        self._at = at

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Handles one shard's reply."""
        self._job.answered(self._group, self._at, result, member, term)


class ByKeys:
    """One multi-key request in progress."""

    def __init__(
        self,
        shards: Shards,
        kind: Kind,
        op: int,
        words: Sequence[Word],
        slot: Slot,
        *,
        knowing: bool = False,
    ) -> None:
        """Prepares the request, which `start` sends.

        `key_args` are the keys, or pairs of key and value; in a write each key occurs once. `rule_applied`
        says that the keys are stored names which a key rule has produced, so that no rule is applied to them
        again.
        """
        self._head = KNOWING if knowing else b""
        self._shards = shards
        self._kind = kind
        self._op = op
        self._words = words
        self._slot = slot
        self._answers: list[tuple[Sequence[int], Result]] = []
        self._failures: list[Failure] = []
        self._waiting = 0

    def start(self) -> None:
        """Sends a command to each shard that has some of the keys."""
        by_group: dict[GroupId | None, list[int]] = {}
        with_rule: list[int] = []
        book = self._shards.router.book
        for position, args in enumerate(self._words):
            if book and not self._head and book.has(args[0]):
                with_rule.append(position)
            else:
                by_group.setdefault(self._shards.maps.group_of(args[0]), []).append(position)
        deadline_s = self._shards.time_s() + TIMEOUT_S
        self._waiting = len(by_group) + bool(with_rule)
        if with_rule:
            self._send_each(with_rule)
        for group, positions in by_group.items():
            slot = _Part(self, group, positions)
            if group is None:
                slot.resolve(unavailable_error(self._shards.maps, None), None, None)
            else:
                self._shards.router.send_part(group, self._kind, self._command(positions), slot, deadline_s)

    def answered(
        self,
        group: GroupId | None,
        positions: list[int],
        result: Result,
        member: str | None,
        term: int | None,
    ) -> None:
        """Records one shard's reply or error, and replies to the client after the last one."""
        if isinstance(result, str) and result.startswith("-"):
            if result.startswith(ELSEWHERE):
                self._send_each(positions)
                return
            self._failures.append(Failure(shard_name(self._shards.maps, group), result))
        else:
            self._answers.append((positions, result))
        self._waiting -= 1
        if not self._waiting:
            is_single_shard = len(self._answers) == 1
            self._slot.resolve(
                self._whole(), member if is_single_shard else None, term if is_single_shard else None
            )

    def _send_each(self, positions: list[int]) -> None:
        """Routes the keys one by one, because some have moved or have hot-key rules."""
        self._waiting += len(positions) - 1
        for position in positions:
            slot = _Part(self, None, [position])
            self._shards.router.submit(self._kind, self._command([position]), self._words[position][0], slot)

    def _command(self, positions: list[int]) -> bytes:
        args = chain.from_iterable(self._words[position] for position in positions)
        return self._head + _encode((self._op, *args))

    def _whole(self) -> Result:
        """Returns the merged reply, or an error that names the shards which failed."""
        if not self._failures:
            return PUT_TOGETHER[self._op](self._words, self._answers)
        shard_count = len(self._answers) + len(self._failures)
        describe_failure = read_failed if self._kind is Kind.READ else write_failed
        return describe_failure(self._failures, shard_count)
