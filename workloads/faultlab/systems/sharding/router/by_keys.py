"""Splits a multi-key command by shard, sends the parts in parallel and merges the replies.

Each shard does its part at a time of its own: what is atomic in one shard is not across them.
"""

from collections.abc import Callable, Mapping, Sequence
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
"""A key, with its value where the command has one."""


def _values(words: Sequence[Word], answers: Sequence[tuple[Sequence[int], Result]]) -> Result:
    values: list[Result] = [None] * len(words)
    size = 0
    for places, answer in answers:
        assert isinstance(answer, list)
        for at, value in zip(places, answer, strict=True):
            values[at] = value
            size += len(value) if isinstance(value, bytes) else 0
    return values if size <= MAX_REPLY_BYTES else REPLY_TOO_LONG


def _sum(_words: Sequence[Word], answers: Sequence[tuple[Sequence[int], Result]]) -> Result:
    return sum(answer for _, answer in answers if isinstance(answer, int))


def _ok(_words: Sequence[Word], _answers: Sequence[tuple[Sequence[int], Result]]) -> Result:
    return "+OK"


PUT_TOGETHER: Mapping[int, Callable[[Sequence[Word], Sequence[tuple[Sequence[int], Result]]], Result]] = {
    Op.MGET: _values,
    Op.EXISTS: _sum,
    Op.DEL: _sum,
    Op.MSET: _ok,
}
"""By op: the whole answer from those of the shards, each with the places of its words among all."""


class Shards(NamedTuple):
    """The router, map and clock needed to reach the shards."""

    router: Router
    maps: Maps
    time_s: Callable[[], float]


def shard_name(maps: Maps, group: GroupId | None) -> str:
    """Returns a human-readable name for the shard."""
    current = maps.current
    shards = {} if current is None else current.shards
    named = (f"shard {shard}" for shard, where in shards.items() if where.group == group)
    return next(named, f"group {group}" if group else "one that is moving")


class _Part:
    """The place of one shard's answer."""

    __slots__ = ("_at", "_group", "_job")

    def __init__(self, job: "ByKeys", group: GroupId | None, at: list[int]) -> None:
        self._job = job
        self._group = group
        self._at = at

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Handles one shard's reply."""
        self._job.answered(self._group, self._at, result, member, term)


class ByKeys:
    """One such request."""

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
        """`words`: the keys, or pairs of key and value, each key once if it is a write. `knowing`: these are
        names that a rule has made, for which there is no other."""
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
        """Asks each shard that has some of the keys."""
        by_group: dict[GroupId | None, list[int]] = {}
        ruled: list[int] = []
        book = self._shards.router.book
        for at, word in enumerate(self._words):
            if book and not self._head and book.has(word[0]):
                ruled.append(at)
            else:
                by_group.setdefault(self._shards.maps.group_of(word[0]), []).append(at)
        deadline_s = self._shards.time_s() + TIMEOUT_S
        self._waiting = len(by_group) + bool(ruled)
        if ruled:
            self._send_each(ruled)
        for group, places in by_group.items():
            part = _Part(self, group, places)
            if group is None:
                part.resolve(unavailable_error(self._shards.maps, None), None, None)
            else:
                self._shards.router.send_part(group, self._kind, self._command(places), part, deadline_s)

    def answered(
        self, group: GroupId | None, places: list[int], result: Result, member: str | None, term: int | None
    ) -> None:
        """One shard has answered, or will not."""
        if isinstance(result, str) and result.startswith("-"):
            if result.startswith(ELSEWHERE):
                self._send_each(places)
                return
            self._failures.append(Failure(shard_name(self._shards.maps, group), result))
        else:
            self._answers.append((places, result))
        self._waiting -= 1
        if not self._waiting:
            alone = len(self._answers) == 1
            self._slot.resolve(self._whole(), member if alone else None, term if alone else None)

    def _send_each(self, places: list[int]) -> None:
        """Routes the keys one by one, because some have moved or have hot-key rules."""
        self._waiting += len(places) - 1
        for at in places:
            part = _Part(self, None, [at])
            self._shards.router.submit(self._kind, self._command([at]), self._words[at][0], part)

    def _command(self, places: list[int]) -> bytes:
        return self._head + _encode((self._op, *[part for at in places for part in self._words[at]]))

    def _whole(self) -> Result:
        if not self._failures:
            return PUT_TOGETHER[self._op](self._words, self._answers)
        asked = len(self._answers) + len(self._failures)
        describe_failure = read_failed if self._kind is Kind.READ else write_failed
        return describe_failure(self._failures, asked)
