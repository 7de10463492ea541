"""Reads one interval of a RANGE: shard by shard if keys are ordered, otherwise from all shards
in parallel."""

from collections.abc import Callable
from typing import Any, NamedTuple, TypeAlias

from faultlab.systems.sharding.directory.maps import Maps
from faultlab.systems.sharding.placement.intervals import EVERYTHING, Interval
from faultlab.systems.sharding.placement.shard_map import GroupId
from faultlab.systems.sharding.router.scans.ranges import behind, page_of, rows_of
from faultlab.systems.sharding.router.scans.shard_scan import Answers
from faultlab.systems.sharding.store import steps

Ask: TypeAlias = Callable[[Interval, bytes, Callable[[Answers | str], None]], None]
"""Sends a command to all shards in a region, and calls back with their replies or with an error reply."""


class Found(NamedTuple):
    """The result of a range read."""

    rows: list[list[Any]]
    next: bytes | None
    """The key from which there may be more rows; None if the result is complete."""
    asked: set[GroupId]


class RangeRead:
    """One read of an interval of keys, which may take several requests."""

    def __init__(
        self,
        ask: Ask,
        maps: Maps,
        piece: Interval,
        limit: int,
        values: bool,
        then: Callable[[Found | str], None],
    ) -> None:
        """`on_result` is called once: with the result, or with an error reply if a shard failed."""
        self._ask = ask
        self._maps = maps
        self._start, self._end = piece
        self._limit = limit
        self._values = values
        self._then = then
        self._rows: list[list[Any]] = []
        self._asked: set[GroupId] = set()
        self._next: bytes | None = None
        """The key at which the range continues after the current request; None if it ends there."""

    def go_on(self) -> None:
        """Queries the next shard, or all shards if keys are hashed."""
        current = self._maps.current
        region, end = EVERYTHING[0], self._end
        self._next = None
        if current is not None and current.space.kind == "keys":
            owned = current.places_of(current.finder()(self._start))
            self._next = behind(next(interval for interval in owned if interval.holds(self._start)), end)
            end = end if self._next is None else self._next
            region = Interval(self._start, end)
        command = steps.read_range(self._start, end, self._limit - len(self._rows), self._values)
        self._ask(region, command, self._answered)

    def _answered(self, answers: Answers | str) -> None:
        if isinstance(answers, str):
            self._then(answers)
            return
        self._asked |= answers.keys()
        columns = [rows_of(reply, values=self._values) for reply in answers.values()]
        page = page_of(columns, self._limit - len(self._rows))
        self._rows += page.rows
        if page.next is None and self._next is not None and len(self._rows) < self._limit:
            self._start = self._next
            self.go_on()
        else:
            self._then(Found(self._rows, self._next if page.next is None else page.next, self._asked))
