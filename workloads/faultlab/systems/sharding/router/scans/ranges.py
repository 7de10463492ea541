"""RANGE, COUNT and SUM over keys in their order.

With range partitioning neighbours lie together: a range is read shard by shard from its start on, and only
the shards are asked that have some of it, and are reached before the limit is. With all other partitionings
any shard may have any of its keys, so each of them is asked. STATS reports how many were.
"""

from collections.abc import Collection, Iterable
from heapq import merge
from typing import Any, NamedTuple

from faultlab.runtime.resp.encoder import Result
from faultlab.systems.raft.kv.data.instruction import MAX_REPLY_BYTES
from faultlab.systems.sharding.directory.maps import Maps
from faultlab.systems.sharding.placement.intervals import Interval
from faultlab.systems.sharding.placement.shard_map import GroupId

END = b"0"
"""The cursor of a range that has been read to its end, and the one to begin with."""
_ON = b"+"
"""Begins the cursor of any other; the key to resume from follows."""


def cursor_at(key: bytes) -> bytes:
    """Returns a cursor that continues from `key`."""
    return _ON + key


def start_of(cursor: bytes) -> bytes | None:
    """The key at which a cursor resumes; None for an invalid cursor."""
    if cursor == END:
        return b""
    return cursor[1:] if cursor[:1] == _ON else None


class Page(NamedTuple):
    """Keys in order, each with its value where they were asked for."""

    rows: list[list[Any]]
    next: bytes | None
    """From where there may be more; None: this is all."""


def rows_of(answer: Any, *, values: bool) -> tuple[list[list[Any]], bool]:
    """The rows of what a shard has answered, and whether it may have more."""
    more, flat = answer
    step = 2 if values else 1
    return [flat[at : at + step] for at in range(0, len(flat), step)], bool(more)


def page_of(columns: Iterable[tuple[list[list[Any]], bool]], limit: int) -> Page:
    """Rows from several places, each in order, as one page. It ends where the first of them does that may
    have more."""
    columns = list(columns)
    horizon = min((rows[-1][0] for rows, more in columns if more), default=None)
    page: list[list[Any]] = []
    size = 0
    for row in merge(*(rows for rows, _ in columns), key=lambda row: row[0]):
        if horizon is not None and row[0] > horizon:
            break
        if len(page) == limit or size > MAX_REPLY_BYTES:
            return Page(page, page[-1][0] + b"\0")
        page.append(row)
        size += sum(len(part) for part in row if isinstance(part, bytes))
    return Page(page, None if horizon is None else horizon + b"\0")


def behind(interval: Interval, end: bytes | None) -> bytes | None:
    """Returns where a range up to `end` continues after a shard's part; None if it is complete."""
    if interval.end is None or (end is not None and interval.end >= end):
        return None
    return interval.end


def with_stats(maps: Maps, result: Result, asked: Collection[GroupId]) -> Result:
    """The answer, and how many shards it took."""
    current = maps.current
    return [result, {"asked": len(asked), "shards": 0 if current is None else len(current.shards)}]
