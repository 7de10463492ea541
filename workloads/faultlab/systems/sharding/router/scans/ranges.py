"""Cursors and pages for RANGE, COUNT and SUM, which treat keys in their order.

With range partitioning, neighbouring keys lie together. A range is read shard by shard from its start, so
only the shards that overlap it are queried, and only until the limit is reached. With all other partitionings
any shard may have any key, so every shard is queried. STATS reports how many were.
"""

from collections.abc import Collection, Iterable
from heapq import merge
from typing import Any, NamedTuple

from faultlab.runtime.resp.encoder import Result
from faultlab.systems.raft.kv.data.instruction import MAX_REPLY_BYTES
from faultlab.systems.sharding.directory.maps import MapCache
from faultlab.systems.sharding.placement.intervals import Interval
from faultlab.systems.sharding.placement.shard_map import GroupId

END_CURSOR = b"0"
"""The cursor with which a range read begins, and which it returns when it is complete."""
_CURSOR_PREFIX = b"+"
"""The prefix of any other cursor. The key to resume from follows."""


def make_cursor(key: bytes) -> bytes:
    """Returns a cursor that continues from `key`."""
    return _CURSOR_PREFIX + key


def parse_cursor(cursor: bytes) -> bytes | None:
    """Returns the key at which a cursor resumes: b"" for END_CURSOR, and None for an invalid cursor."""
    if cursor == END_CURSOR:
        return b""
    return cursor[1:] if cursor[:1] == _CURSOR_PREFIX else None


class Page(NamedTuple):
    """Rows in key order. A row is `[key]`, or `[key, value]` if values were requested."""

    rows: list[list[Any]]
    next: bytes | None
    """The key from which there may be more rows; None if the range is complete."""


def parse_rows(reply: Any, *, values: bool) -> tuple[list[list[Any]], bool]:
    """Returns the rows in a shard's reply, and whether the shard may have more."""
    more, flat = reply
    step = 2 if values else 1
    return [flat[offset : offset + step] for offset in range(0, len(flat), step)], bool(more)


def merge_into_page(sources: Iterable[tuple[list[list[Any]], bool]], limit: int) -> Page:
    """Merges sorted sources of rows, each given as (rows, may have more), into one page.

    The page ends no later than any source that may have more, because the rows after that are incomplete.
    """
    sources = list(sources)
    horizon = min((rows[-1][0] for rows, more in sources if more), default=None)
    page: list[list[Any]] = []
    size = 0
    for row in merge(*(rows for rows, _ in sources), key=lambda row: row[0]):
        if horizon is not None and row[0] > horizon:
            break
        if len(page) == limit or size > MAX_REPLY_BYTES:
            return Page(page, page[-1][0] + b"\0")
        page.append(row)
        size += sum(len(field) for field in row if isinstance(field, bytes))
    return Page(page, None if horizon is None else horizon + b"\0")


def find_continuation(interval: Interval, end: bytes | None) -> bytes | None:
    """Returns the key at which a range up to `end` continues after `interval`; None if it ends within it."""
    if interval.end is None or (end is not None and interval.end >= end):
        return None
    return interval.end


def add_stats(maps: MapCache, result: Result, queried: Collection[GroupId]) -> Result:
    """Returns the result together with the numbers of queried and existing shards."""
    current = maps.current
    return [result, {"asked": len(queried), "shards": 0 if current is None else len(current.shards)}]
