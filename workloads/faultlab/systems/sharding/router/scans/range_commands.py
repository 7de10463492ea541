"""The RANGE, COUNT and SUM commands over a key range that may span shards."""

from collections.abc import Callable, Collection, Sequence
from functools import partial
from itertools import chain
from typing import Any, Final, TypeAlias

from faultlab.runtime.resp.encoder import Result, error_line
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.systems.raft.kv.data.instruction import Op
from faultlab.systems.sharding.availability import make_unavailable_error
from faultlab.systems.sharding.placement.intervals import EVERYTHING, Interval
from faultlab.systems.sharding.placement.shard_map import GroupId
from faultlab.systems.sharding.placement.space import TokenSpace, prefix_end
from faultlab.systems.sharding.router.continuation import CallbackSlot, is_error
from faultlab.systems.sharding.router.covering import TOO_LARGE
from faultlab.systems.sharding.router.multi_key import MultiKeyRequest, RoutingContext
from faultlab.systems.sharding.router.scans.range_read import QueryShards, RangeRead, RangeResult
from faultlab.systems.sharding.router.scans.ranges import END_CURSOR, add_stats, make_cursor, merge_into_page
from faultlab.systems.sharding.router.scans.shard_scan import ShardReplies
from faultlab.systems.sharding.router.scans.stored_ranges import CounterCorrections, find_stored_ranges
from faultlab.systems.sharding.router.stored_names import is_derived_name, to_client_key
from faultlab.systems.sharding.store import steps

NOT_CONFINED: Final = error_line(
    "NOPERM this user may only read keys with certain prefixes: give a START and an END within one of them"
)

Respond: TypeAlias = Callable[[Result, Collection[GroupId]], None]
"""Called with the reply, and the groups that were queried for it."""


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

        A sub-sharded counter counts as one key, and a result beyond 64 bits is an error.
        """
        queried: set[GroupId] = set()

        def on_counted(replies_by_piece: Sequence[Any]) -> None:
            shard_results: list[Any] = []
            for replies in replies_by_piece:
                queried.update(replies)
                shard_results += replies.values()
            # For a sum, each shard replies with [number of integer values, their sum].
            number = sum(shard_sum for _, shard_sum in shard_results) if total else sum(shard_results)

            def add_corrections(corrections: CounterCorrections, values: Sequence[Any]) -> None:
                result = number + corrections.compute_correction(values, start, end, total=total)
                respond(result if abs(result) < 2**63 else TOO_LARGE, queried)

            self._read_counters(space, add_corrections, respond)

        def query(piece: Interval, on_replies: Callable[[ShardReplies | str], None]) -> None:
            # With range partitioning a key is its own token, so only the overlapping shards are queried.
            region = piece if space.kind == "keys" else EVERYTHING[0]
            self._query_shards(region, steps.encode_count(piece.start, piece.end, total), on_replies)

        _query_all(
            find_stored_ranges(space, self._shards.router.rule_book, start, end), query, on_counted, respond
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

            def add_counters(corrections: CounterCorrections, response: Sequence[Any]) -> None:
                rows = {row[0]: row for row in page.rows if not is_derived_name(row[0])}
                inside = Interval(start, end if page.next is None else page.next)
                for key, total in corrections.compute_totals(response).items():
                    if inside.contains(key):
                        rows.pop(key, None)
                        if total is not None:
                            rows[key] = [key, total] if values else [key]
                keys = sorted(rows)
                next_key = page.next
                if len(keys) > limit:
                    next_key = keys[limit]
                cursor = END_CURSOR if next_key is None else make_cursor(next_key)
                fields = list(chain.from_iterable(rows[key] for key in keys[:limit]))
                respond([cursor, fields], queried)

            self._read_counters(space, add_counters, respond)

        _query_all(intervals, query, on_results, respond)

    def _read_counters(
        self,
        space: TokenSpace,
        on_values: Callable[[CounterCorrections, Sequence[Any]], None],
        respond: Respond,
    ) -> None:
        """Reads the sub-shards of all sub-sharded counters, if any, and passes their values to `on_values`.

        An error goes to `respond` instead.
        """
        corrections = CounterCorrections(space, self._shards.router.rule_book)
        if not corrections.key_args:
            on_values(corrections, ())
            return

        def on_reply(result: Any) -> None:
            if is_error(result):
                respond(result, ())
            else:
                on_values(corrections, result)

        MultiKeyRequest(
            self._shards, Kind.READ, Op.MGET, corrections.key_args, CallbackSlot(on_reply), rule_applied=True
        ).start()


def _restore_client_keys(rows: list[list[Any]]) -> list[list[Any]]:
    """Returns the rows with each stored key converted back to the key that clients use."""
    return [[to_client_key(row[0]), *row[1:]] for row in rows]


def _query_all(
    intervals: Sequence[Interval],
    query: Callable[[Interval, Callable[[Any], None]], None],
    on_results: Callable[[Sequence[Any]], None],
    respond: Respond,
) -> None:
    """Queries all intervals concurrently, and passes the results to `on_results` in the same order.

    If any query fails, `respond` gets the first error instead.
    """
    results: dict[int, Any] = {}

    def on_result(index: int, result: Any) -> None:
        results[index] = result
        if len(results) < len(intervals):
            return
        error = next((outcome for outcome in results.values() if isinstance(outcome, str)), None)
        if error is None:
            on_results([results[position] for position in range(len(intervals))])
        else:
            respond(error, ())

    for position, piece in enumerate(intervals):
        query(piece, partial(on_result, position))


def _is_within_one_prefix(start: bytes, end: bytes | None, prefixes: list[bytes]) -> bool:
    """Returns whether all keys of a range begin with one of the prefixes."""
    return any(
        start.startswith(prefix) and _ends_at_or_before(end, prefix_end(prefix)) for prefix in prefixes
    )


def _ends_at_or_before(end: bytes | None, last: bytes | None) -> bool:
    """Returns whether the bound `end` is at most `last`. A bound of None is infinite."""
    return last is None or (end is not None and end <= last)
