"""The RANGE, COUNT and SUM commands over a key range that may span shards."""

from collections.abc import Callable, Collection, Iterator, Sequence
from itertools import chain
from typing import Any, Final, NamedTuple

from faultlab.runtime.resp.encoder import Result, error_line
from faultlab.runtime.resp.handler import Slot
from faultlab.systems.raft.kv.data.instruction import Op, encode, parse_integer
from faultlab.systems.sharding.availability import make_unavailable_error
from faultlab.systems.sharding.directory.maps import MapCache
from faultlab.systems.sharding.placement.intervals import EVERYTHING, Interval, difference, union
from faultlab.systems.sharding.placement.shard_map import GroupId, Scattered
from faultlab.systems.sharding.placement.space import TokenSpace, prefix_end
from faultlab.systems.sharding.router.continuation import CallbackSlot, gather, is_error
from faultlab.systems.sharding.router.covering import TOO_LARGE
from faultlab.systems.sharding.router.multi_key import RoutingContext
from faultlab.systems.sharding.router.rule_book import RuleBook
from faultlab.systems.sharding.router.scans.ranges import (
    END_CURSOR,
    add_stats,
    find_continuation,
    make_cursor,
    merge_into_page,
    parse_rows,
)
from faultlab.systems.sharding.router.scans.shard_scan import ShardReplies
from faultlab.systems.sharding.router.stored_names import is_derived_name, make_prefix, to_client_key
from faultlab.systems.sharding.store import steps
from faultlab.systems.sharding.store.shard_store import SPLIT_VALUE

NOT_CONFINED: Final = error_line(
    "NOPERM this user may only read keys with certain prefixes: give a START and an END within one of them"
)

type Respond = Callable[[Result, Collection[GroupId]], None]
"""Called with the reply, and the groups that were queried for it."""
type QueryShards = Callable[[Interval, bytes, Callable[[ShardReplies | str], None]], None]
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


class RangeCommands:
    """Serves RANGE, COUNT and SUM for one node's clients."""

    def __init__(self, query_shards: QueryShards, shards: RoutingContext) -> None:
        self._query_shards = query_shards
        self._shards = shards

    def submit(self, args: list[Any], slot: Slot) -> None:
        """Executes a decoded RANGE, COUNT or SUM, in the form that commands.py encodes, and resolves `slot`
        with the reply. Refuses the command if there is no map or the range leaves the allowed prefixes.
        """
        name, start, end, limit, values, stats, prefixes = args
        current = self._shards.maps.current

        def respond(result: Result, queried: Collection[GroupId]) -> None:
            response = (
                add_stats(self._shards.maps, result, queried) if stats and not is_error(result) else result
            )
            slot.resolve(response, None, None)

        if current is None:
            respond(make_unavailable_error(self._shards.maps, None), ())
        elif prefixes is not None and not _is_within_one_prefix(start, end, prefixes):
            respond(NOT_CONFINED, ())
        elif end is not None and start >= end:
            respond([END_CURSOR, []] if name == b"RANGE" else 0, ())
        elif name == b"RANGE":
            self._read_range(current.space, start, end, limit, values, respond)
        else:
            self._count(current.space, start, end, name == b"SUM", respond)

    def _count(
        self, space: TokenSpace, start: bytes, end: bytes | None, total: bool, respond: Respond
    ) -> None:
        """Responds with the number of keys in the range, or with `total` the sum of their integer values.

        A result beyond 64 bits is an error.
        """
        queried: set[GroupId] = set()

        def on_counted(replies_by_piece: Sequence[Any]) -> None:
            shard_results: list[Any] = []
            for replies in replies_by_piece:
                queried.update(replies)
                shard_results += replies.values()
            if not total:
                respond(sum(shard_results), queried)
                return

            def on_totals(totals: list[Any]) -> None:
                result = sum(reply[1] for reply in shard_results)
                result += sum(parse_integer(value or b"") or 0 for value in totals)
                respond(result if abs(result) < 2**63 else TOO_LARGE, queried)

            # Each shard replies with the number of its integer values, their sum, and its split counters.
            self._read_counters(
                list(chain.from_iterable(reply[2:] for reply in shard_results)), on_totals, respond
            )

        def query(piece: Interval, on_replies: Callable[[ShardReplies | str], None]) -> None:
            # With range partitioning a key is its own token, so only the overlapping shards are queried.
            region = piece if space.kind == "keys" else EVERYTHING[0]
            self._query_shards(region, steps.encode_count(piece.start, piece.end, total), on_replies)

        gather(
            find_stored_ranges(space, self._shards.router.rule_book, start, end),
            query,
            on_counted,
            lambda error: respond(error, ()),
        )

    def _read_range(
        self, space: TokenSpace, start: bytes, end: bytes | None, limit: int, values: bool, respond: Respond
    ) -> None:
        """Reads one page of the range from all its stored intervals, and responds with the next cursor and
        the rows in key order. Scattered keys appear under their client names, and sub-sharded counters as
        their totals.
        """

        def query(piece: Interval, on_result: Callable[[RangeResult | str], None]) -> None:
            RangeRead(self._query_shards, self._shards.maps, piece, limit, values, on_result).advance()

        intervals = find_stored_ranges(space, self._shards.router.rule_book, start, end)

        def on_results(results: Sequence[RangeResult]) -> None:
            queried: set[GroupId] = set()
            columns: list[tuple[list[list[Any]], bool]] = []
            for interval, result in zip(intervals, results, strict=True):
                queried.update(result.queried_groups)
                client_rows = (
                    _restore_client_keys(result.rows) if is_derived_name(interval.start) else result.rows
                )
                columns.append((client_rows, result.next is not None))
            page = merge_into_page(columns, limit)

            counters = [row for row in page.rows if row[-1] == SPLIT_VALUE]

            def on_totals(totals: list[Any]) -> None:
                for row, total in zip(counters, totals, strict=True):
                    row[-1] = total
                cursor = END_CURSOR if page.next is None else make_cursor(page.next)
                deleted = [row for row in counters if row[-1] is None]
                rows = (row for row in page.rows if row not in deleted)
                respond([cursor, list(chain.from_iterable(rows))], queried)

            self._read_counters([row[0] for row in counters], on_totals, respond)

        gather(intervals, query, on_results, lambda error: respond(error, ()))

    def _read_counters(
        self, keys: Sequence[bytes], on_values: Callable[[list[Any]], None], respond: Respond
    ) -> None:
        """Reads the whole values of the counters that the shards have reported as split."""

        def read(key: bytes, on_reply: Callable[[Any], None]) -> None:
            self._shards.router.submit_uncached(encode((Op.MGET, key)), key, CallbackSlot(on_reply))

        gather(
            keys,
            read,
            lambda replies: on_values([value for (value,) in replies]),
            lambda error: respond(error, ()),
        )


def _restore_client_keys(rows: list[list[Any]]) -> list[list[Any]]:
    """Returns the rows with each stored key converted back to the key that clients use."""
    return [[to_client_key(row[0]), *row[1:]] for row in rows]


def _is_within_one_prefix(start: bytes, end: bytes | None, prefixes: list[bytes]) -> bool:
    """Returns whether all keys of a range begin with one of the prefixes."""
    return any(
        start.startswith(prefix) and _ends_at_or_before(end, prefix_end(prefix)) for prefix in prefixes
    )


def _ends_at_or_before(end: bytes | None, last: bytes | None) -> bool:
    """Returns whether the bound `end` is at most `last`. A bound of None is infinite."""
    return last is None or (end is not None and end <= last)


def find_stored_ranges(space: TokenSpace, book: RuleBook, start: bytes, end: bytes | None) -> list[Interval]:
    """Returns the intervals of stored names that contain all keys from `start` up to `end`.

    Within each interval, the names are in the order of the client's keys.
    """
    if not book.scattered or space.kind != "keys":
        return [Interval(start, end)]
    prefixes: set[bytes] = set()
    for rule in book.scattered:
        prefixes.update(make_prefix(space, index, rule.parts) for index in range(rule.parts))
    # Prefixed names that happen to sort into the range are read through their rule's intervals instead.
    hidden = union(Interval(prefix, prefix_end(prefix)) for prefix in prefixes)
    intervals = list(difference((Interval(start, end),), hidden))
    for rule in book.scattered:
        intervals += _find_scattered_ranges(space, rule, start, end)
    return intervals


def _find_scattered_ranges(
    space: TokenSpace, rule: Scattered, start: bytes, end: bytes | None
) -> Iterator[Interval]:
    """Yields, for each of the rule's prefixes, the stored names of its keys from `start` up to `end`."""
    first, last = max(start, rule.first), prefix_end(rule.prefix)
    if end is not None:
        last = end if last is None else min(end, last)
    for index in range(rule.parts):
        prefix = make_prefix(space, index, rule.parts)
        if last is None or first < last:
            yield Interval(prefix + first, prefix_end(prefix) if last is None else prefix + last)
