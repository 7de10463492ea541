"""The RANGE, COUNT and SUM commands over a key range that may span shards."""

from collections.abc import Callable, Collection, Sequence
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
"""The answer, and who was asked for it."""


class RangeCommands:
    """Serves RANGE, COUNT and SUM for one node's clients."""

    def __init__(self, survey: Ask, shards: Shards) -> None:
        self._survey = survey
        self._shards = shards

    def submit(self, args: list[Any], slot: Slot) -> None:
        """A request as commands.py encodes it."""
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
        asked: set[GroupId] = set()

        def counted(answers: Sequence[Any]) -> None:
            for answer in answers:
                asked.update(answer)
            each: list[Any] = [part for answer in answers for part in answer.values()]
            number = sum(part[1] for part in each) if total else sum(each)

            def adjusted(parts: InParts, values: Sequence[Any]) -> None:
                result = number + parts.count(values, start, end, total=total)
                respond(result if abs(result) < 2**63 else TOO_LARGE, asked)

            self._with_counters(space, adjusted, respond)

        def ask(piece: Interval, then: Callable[[Answers | str], None]) -> None:
            # With range partitioning keys are their own places.
            region = piece if space.kind == "keys" else EVERYTHING[0]
            self._survey(region, steps.count(piece.start, piece.end, total), then)

        _all_of(pieces(space, self._shards.router.book, start, end), ask, counted, respond)

    def _range(
        self, space: Space, start: bytes, end: bytes | None, limit: int, values: bool, respond: Respond
    ) -> None:
        def ask(piece: Interval, then: Callable[[Found | str], None]) -> None:
            RangeRead(self._survey, self._shards.maps, piece, limit, values, then).go_on()

        wanted = pieces(space, self._shards.router.book, start, end)

        def found(parts: Sequence[Found]) -> None:
            asked = {group for part in parts for group in part.asked}
            columns = [
                (_renamed(part.rows) if is_made(piece.start) else part.rows, part.next is not None)
                for piece, part in zip(wanted, parts, strict=True)
            ]
            page = page_of(columns, limit)

            def adjusted(in_parts: InParts, response: Sequence[Any]) -> None:
                rows = {row[0]: row for row in page.rows if not is_made(row[0])}
                inside = Interval(start, end if page.next is None else page.next)
                for key, whole in in_parts.rows(response).items():
                    if inside.holds(key):
                        rows.pop(key, None)
                        if whole is not None:
                            rows[key] = [key, whole] if values else [key]
                keys, next_key = sorted(rows), page.next
                if len(keys) > limit:
                    next_key = keys[limit]
                cursor = END if next_key is None else cursor_at(next_key)
                respond([cursor, [part for key in keys[:limit] for part in rows[key]]], asked)

            self._with_counters(space, adjusted, respond)

        _all_of(wanted, ask, found, respond)

    def _with_counters(
        self, space: Space, then: Callable[[InParts, Sequence[Any]], None], respond: Respond
    ) -> None:
        """Reads the counters that are kept in parts, if there are any."""
        parts = InParts(space, self._shards.router.book)
        if not parts.words:
            then(parts, ())
            return

        def read(result: Any) -> None:
            if is_error(result):
                respond(result, ())
            else:
                then(parts, result)

        ByKeys(self._shards, Kind.READ, Op.MGET, parts.words, Then(read), knowing=True).start()


def _renamed(rows: list[list[Any]]) -> list[list[Any]]:
    return [[original(row[0]), *row[1:]] for row in rows]


def _all_of(
    wanted: Sequence[Interval],
    ask: Callable[[Interval, Callable[[Any], None]], None],
    then: Callable[[Sequence[Any]], None],
    respond: Respond,
) -> None:
    """Asks for all pieces at once; `then` gets the answers in their order, `respond` the first error."""
    answers: dict[int, Any] = {}

    def answered(at: int, answer: Any) -> None:
        answers[at] = answer
        if len(answers) < len(wanted):
            return
        error = next((each for each in answers.values() if isinstance(each, str)), None)
        if error is None:
            then([answers[at] for at in range(len(wanted))])
        else:
            respond(error, ())

    for at, piece in enumerate(wanted):
        ask(piece, lambda answer, at=at: answered(at, answer))  # type: ignore[misc]


def _within_one(start: bytes, end: bytes | None, prefixes: list[bytes]) -> bool:
    """Whether all keys of a range begin with one of the prefixes."""
    return any(start.startswith(prefix) and _ends_by(end, behind_all(prefix)) for prefix in prefixes)


def _ends_by(end: bytes | None, last: bytes | None) -> bool:
    return last is None or (end is not None and end <= last)
