"""The RANGE, COUNT and SUM commands over a key range that may span shards."""

from collections.abc import Callable, Collection, Sequence
from functools import partial
from itertools import chain
from typing import Any, Final, TypeAlias

from faultlab.runtime.resp.encoder import Result, error_line
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.systems.raft.kv.data.instruction import Op
from faultlab.systems.sharding.availability import unavailable_error
from faultlab.systems.sharding.placement.intervals import EVERYTHING, Interval
from faultlab.systems.sharding.placement.shard_map import GroupId
from faultlab.systems.sharding.placement.space import Space, behind_all
from faultlab.systems.sharding.router.by_keys import ByKeys, Shards
from faultlab.systems.sharding.router.continuation import Then, is_error
from faultlab.systems.sharding.router.covering import TOO_LARGE
from faultlab.systems.sharding.router.names import is_made, original
from faultlab.systems.sharding.router.scans.pieces import InParts, pieces
from faultlab.systems.sharding.router.scans.range_read import Ask, Found, RangeRead
from faultlab.systems.sharding.router.scans.ranges import END, cursor_at, page_of, with_stats
from faultlab.systems.sharding.router.scans.shard_scan import Answers
from faultlab.systems.sharding.store import steps

NOT_CONFINED: Final = error_line(
    "NOPERM this user may only read keys with certain prefixes: give a START and an END within one of them"
)

Respond: TypeAlias = Callable[[Result, Collection[GroupId]], None]
"""Called with the reply, and the groups that were queried for it."""


class RangeCommands:
    """Serves RANGE, COUNT and SUM for one node's clients."""

    def __init__(self, survey: Ask, shards: Shards) -> None:
        self._survey = survey
        self._shards = shards

    def submit(self, args: list[Any], slot: Slot) -> None:
        """Executes a decoded RANGE, COUNT or SUM, in the form that commands.py encodes."""
        name, start, end, limit, values, stats, prefixes = args
        current = self._shards.maps.current

        def respond(result: Result, asked: Collection[GroupId]) -> None:
            response = (
                with_stats(self._shards.maps, result, asked) if stats and not is_error(result) else result
            )
            slot.resolve(response, None, None)

        if current is None:
            respond(unavailable_error(self._shards.maps, None), ())
        elif prefixes is not None and not _within_one(start, end, prefixes):
            respond(NOT_CONFINED, ())
        elif end is not None and start >= end:
            respond([END, []] if name == b"RANGE" else 0, ())
        elif name == b"RANGE":
            self._range(current.space, start, end, limit, values, respond)
        else:
            self._count(current.space, start, end, name == b"SUM", respond)

    def _count(self, space: Space, start: bytes, end: bytes | None, total: bool, respond: Respond) -> None:
        """Counts the keys in the range, or with `total` sums their values."""
        queried: set[GroupId] = set()

        def on_counted(answers: Sequence[Any]) -> None:
            shard_results: list[Any] = []
            for replies in answers:
                queried.update(replies)
                shard_results += replies.values()
            # For a sum, each shard replies with [number of integer values, their sum].
            number = sum(shard_sum for _, shard_sum in shard_results) if total else sum(shard_results)

            def add_corrections(parts: InParts, values: Sequence[Any]) -> None:
                result = number + parts.count(values, start, end, total=total)
                respond(result if abs(result) < 2**63 else TOO_LARGE, queried)

            self._with_counters(space, add_corrections, respond)

        def query(piece: Interval, then: Callable[[Answers | str], None]) -> None:
            # With range partitioning a key is its own token, so only the overlapping shards are queried.
            region = piece if space.kind == "keys" else EVERYTHING[0]
            self._survey(region, steps.count(piece.start, piece.end, total), then)

        _all_of(pieces(space, self._shards.router.book, start, end), query, on_counted, respond)

    def _range(
        self, space: Space, start: bytes, end: bytes | None, limit: int, values: bool, respond: Respond
    ) -> None:
        """Reads one page of the range from all its stored intervals, and merges them in key order."""

        def query(piece: Interval, then: Callable[[Found | str], None]) -> None:
            RangeRead(self._survey, self._shards.maps, piece, limit, values, then).go_on()

        intervals = pieces(space, self._shards.router.book, start, end)

        def on_results(results: Sequence[Found]) -> None:
            queried: set[GroupId] = set()
            columns: list[tuple[list[list[Any]], bool]] = []
            for interval, result in zip(intervals, results, strict=True):
                queried.update(result.asked)
                client_rows = _renamed(result.rows) if is_made(interval.start) else result.rows
                columns.append((client_rows, result.next is not None))
            page = page_of(columns, limit)

            def add_counters(in_parts: InParts, response: Sequence[Any]) -> None:
                rows = {row[0]: row for row in page.rows if not is_made(row[0])}
                inside = Interval(start, end if page.next is None else page.next)
                for key, total in in_parts.rows(response).items():
                    if inside.holds(key):
                        rows.pop(key, None)
                        if total is not None:
                            rows[key] = [key, total] if values else [key]
                keys, next_key = sorted(rows), page.next
                if len(keys) > limit:
                    next_key = keys[limit]
                cursor = END if next_key is None else cursor_at(next_key)
                fields = list(chain.from_iterable(rows[key] for key in keys[:limit]))
                respond([cursor, fields], queried)

            self._with_counters(space, add_counters, respond)

        _all_of(intervals, query, on_results, respond)

    def _with_counters(
        self, space: Space, then: Callable[[InParts, Sequence[Any]], None], respond: Respond
    ) -> None:
        """Reads the sub-shards of all sub-sharded counters, if any, and passes their values
        to `on_values`."""
        corrections = InParts(space, self._shards.router.book)
        if not corrections.words:
            then(corrections, ())
            return

        def on_reply(result: Any) -> None:
            if is_error(result):
                respond(result, ())
            else:
                then(corrections, result)

        ByKeys(self._shards, Kind.READ, Op.MGET, corrections.words, Then(on_reply), knowing=True).start()


def _renamed(rows: list[list[Any]]) -> list[list[Any]]:
    return [[original(row[0]), *row[1:]] for row in rows]


def _all_of(
    wanted: Sequence[Interval],
    ask: Callable[[Interval, Callable[[Any], None]], None],
    then: Callable[[Sequence[Any]], None],
    respond: Respond,
) -> None:
    """Queries all intervals concurrently, and passes the results to `on_results` in the same order.

    If any query fails, `respond` gets the first error instead.
    """
    results: dict[int, Any] = {}

    def on_result(at: int, answer: Any) -> None:
        results[at] = answer
        if len(results) < len(wanted):
            return
        error = next((outcome for outcome in results.values() if isinstance(outcome, str)), None)
        if error is None:
            then([results[position] for position in range(len(wanted))])
        else:
            respond(error, ())

    for position, piece in enumerate(wanted):
        ask(piece, partial(on_result, position))


def _within_one(start: bytes, end: bytes | None, prefixes: list[bytes]) -> bool:
    """Returns whether all keys of a range begin with one of the prefixes."""
    return any(start.startswith(prefix) and _ends_by(end, behind_all(prefix)) for prefix in prefixes)


def _ends_by(end: bytes | None, last: bytes | None) -> bool:
    return last is None or (end is not None and end <= last)
