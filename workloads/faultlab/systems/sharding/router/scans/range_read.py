"""Reads one interval of a RANGE: shard by shard if keys are ordered, otherwise from all shards
in parallel."""

from collections.abc import Callable
from typing import Any, NamedTuple, TypeAlias

from faultlab.systems.sharding.directory.maps import MapCache
from faultlab.systems.sharding.placement.intervals import EVERYTHING, Interval
from faultlab.systems.sharding.placement.shard_map import GroupId
from faultlab.systems.sharding.router.scans.ranges import find_continuation, merge_into_page, parse_rows
from faultlab.systems.sharding.router.scans.shard_scan import ShardReplies
from faultlab.systems.sharding.store import steps

QueryShards: TypeAlias = Callable[[Interval, bytes, Callable[[ShardReplies | str], None]], None]
"""Sends a command to all shards in a region, and calls back with their replies or with an error reply."""


class RangeResult(NamedTuple):
    """The result of a range read."""

    rows: list[list[Any]]
    next: bytes | None
    """The key from which there may be more rows; None if the result is complete."""
    queried_groups: set[GroupId]


class RangeRead:
    """One read of an interval of keys, which may take several requests."""

    def __init__(
        self,
        query_shards: QueryShards,
        maps: MapCache,
        piece: Interval,
        limit: int,
        values: bool,
        on_result: Callable[[RangeResult | str], None],
    ) -> None:
        """`on_result` is called once: with the result, or with an error reply if a shard failed."""
        self._query_shards = query_shards
        self._maps = maps
        self._start, self._end = piece
        self._limit = limit
        self._values = values
        self._on_result = on_result
        self._rows: list[list[Any]] = []
        self._queried_groups: set[GroupId] = set()
        self._next: bytes | None = None
        """The key at which the range continues after the current request; None if it ends there."""

    def advance(self) -> None:
        """Queries the next shard, or all shards if keys are hashed."""
        current = self._maps.current
        region = EVERYTHING[0]
        end = self._end
        self._next = None
        if current is not None and current.space.kind == "keys":
            owned = current.ranges_of(current.make_shard_finder()(self._start))
            self._next = find_continuation(
                next(interval for interval in owned if interval.contains(self._start)), end
            )
            end = end if self._next is None else self._next
            region = Interval(self._start, end)
        command = steps.encode_range_read(self._start, end, self._limit - len(self._rows), self._values)
        self._query_shards(region, command, self._on_replies)

    def _on_replies(self, replies: ShardReplies | str) -> None:
        """Adds the shards' rows, then queries the next shard or reports the result.

        An error ends the read.
        """
        if isinstance(replies, str):
            self._on_result(replies)
            return
        self._queried_groups |= replies.keys()
        columns = [parse_rows(reply, values=self._values) for reply in replies.values()]
        page = merge_into_page(columns, self._limit - len(self._rows))
        self._rows += page.rows
        if page.next is None and self._next is not None and len(self._rows) < self._limit:
            self._start = self._next
            self.advance()
        else:
            self._on_result(
                RangeResult(self._rows, self._next if page.next is None else page.next, self._queried_groups)
            )
