"""One shard's state machine: the key-value store of raft/kv/store.py, plus the ranges that it owns.

Ownership is checked when each command is applied, because a route may be out of date, and a leader may not
yet have applied what its predecessor committed. A refused command has had no effect, and the refusal says
where to send it instead.
"""

from collections.abc import Callable, Mapping, Sequence
from heapq import nsmallest
from typing import Any, ClassVar

import msgspec

from faultlab.runtime.resp.encoder import Result, error_line
from faultlab.runtime.resp.handler import Kind
from faultlab.systems.raft.errors import BadState
from faultlab.systems.raft.kv.data.instruction import Op
from faultlab.systems.raft.kv.data.keyspace import Keyspace, Value
from faultlab.systems.raft.kv.data.table import INSTRUCTIONS
from faultlab.systems.raft.kv.snapshot import FrozenStore
from faultlab.systems.raft.kv.store import KeyValueStore

from ..placement.intervals import Intervals, difference, intersection, union
from ..placement.shard_map import GroupId
from ..placement.space import Space
from .chunks import ChunkBuffer
from .items import item_of, put_item
from .ownership import Giving, Ownership, Taking, decode_ownership, encode_ownership, key_filter
from .rules import Rule
from .steps import FIRST_STEP, Item, Step

OLD_MAP = error_line("TRYAGAIN this node's map of the store is out of date; nothing happened, try again")
CLOSED = error_line("TRYAGAIN these keys are moving to another shard; nothing happened, try again")
ELSEWHERE = "-ELSEWHERE "
"""The prefix of the error for keys that this group does not own.

The number of the owning group follows, or 0 if it is unknown.
"""
MAX_RANGE_KEYS = 5000
FIRST_LOG_VERSION = 2
"""The log version of the first release with shards. Every node knows it, so no group has to hear from all of
its members before it accepts these commands (raft/node/version_gate.py)."""

_decode = msgspec.msgpack.Decoder(list).decode
_NO_KEYS = slice(0)
_ALL_BEHIND = slice(1, None)

_KEYS: dict[int, slice] = {
    **{op: row.keys for op, row in INSTRUCTIONS.items()},
    **dict.fromkeys((Op.MGET, Op.EXISTS), _ALL_BEHIND),
    **dict.fromkeys((Op.TICK, Op.DBSIZE, Op.KEYS, Op.SCAN), _NO_KEYS),
}
"""The elements of each command that are keys.

Transactions and sessions are not supported, because they would depend on one shard's log while the client's
keys can move to other shards.
"""
_ON_ONE_KEY = {
    op: row.run
    for op, row in INSTRUCTIONS.items()
    if row.since == 1 and row.kind is Kind.WRITE and row.keys == slice(1, 2)
}
"""The common case: commands that need only an ownership check of one key."""
_LISTINGS = frozenset((Op.DBSIZE, Op.KEYS, Op.SCAN))


class ShardStore(KeyValueStore):
    """A key-value store that serves only the token ranges that it owns, and can move them to
    another group."""

    _quick: ClassVar[Mapping[int, Callable[[Keyspace, list[Any]], Result]]] = {}

    def __init__(
        self,
        space: Space,
        on_change: Callable[[int, Intervals, bool], None] | None = None,
        rule: Rule | None = None,
        knows: Callable[[], int] | None = None,
    ) -> None:
        """Creates an empty store that owns nothing yet.

        `on_change(move, ranges, owned)` is called when the store starts or stops owning ranges. `rule` is the
        guard to switch off. `get_map_version()` returns the version of this node's map; without it, the map
        is assumed to be current.
        """
        super().__init__()
        self.log_version = FIRST_LOG_VERSION
        self.ownership = Ownership(space)
        self._on_change = on_change
        self._rule = rule
        self._knows = knows
        self._owns = key_filter(space, ())
        self._chunks = ChunkBuffer()
        self._steps: dict[int, Callable[..., Result]] = {
            Step.FOUND: self._found,
            Step.BEGIN: self._begin,
            Step.CLOSE: self._close,
            Step.GAVE: self._gave,
            Step.KEEP: self._keep,
            Step.TAKE: self._take,
            Step.COPY: self._copy,
            Step.CHUNK: self._chunk,
            Step.FINISH: self._finish,
            Step.REFUSE: self._refuse,
            Step.KNOW: self._know,
        }
        self._questions: dict[int, Callable[..., Result]] = {
            Step.ASK: self._ask,
            Step.RANGE: self._range,
            Step.COUNT: self._count,
        }

    # Overrides of KeyValueStore (raft/kv/store.py).

    def read(self, command: bytes) -> Result:
        """Executes a read if this shard owns its keys, and otherwise returns an error reply."""
        args = _decode(command)
        op = args[0]
        if op >= FIRST_STEP:
            return self._questions[op](*args[1:])
        refusal = OLD_MAP if self.knows_too_little else self._refusal(_KEYS[op], args)
        if refusal is not None:
            return refusal
        if op in _LISTINGS and self._has_foreign_keys:
            return self._list_own(args)
        return super().read(command)

    def become(self, frozen: FrozenStore) -> None:
        """Restores a snapshot; raises BadState if it is not a shard's."""
        try:
            ownership = decode_ownership(frozen.record)
        except msgspec.MsgspecError as error:
            raise BadState(f"the snapshot has no valid shard ownership: {error}") from error
        super().become(frozen)
        self._chunks.restore_from(self._data)
        self.ownership = ownership
        self._update_owned_ranges()

    def _frozen(self, *, with_sessions: bool) -> FrozenStore:
        frozen = super()._frozen(with_sessions=with_sessions)
        return msgspec.structs.replace(
            frozen, data=self._chunks.added_to(frozen.data), record=encode_ownership(self.ownership)
        )

    def _perform_other(self, args: list[Any]) -> Result:
        """Applies a step of a move, or a client's write if this shard owns its keys."""
        op = args[0]
        run = _ON_ONE_KEY.get(op)
        if run is not None and self.ownership.giving is None and self._owns(args[1]):
            return run(self._data, args)
        if op >= FIRST_STEP:
            return self._steps[op](*args[1:])
        keys = _KEYS[op]
        refusal = self._refusal(keys, args)
        if refusal is not None:
            return refusal
        result = super()._perform_other(args)
        giving = self.ownership.giving
        if giving is not None:
            for key in args[keys]:
                giving.changed[key] = self.applied_index
        return result

    @property
    def knows_too_little(self) -> bool:
        """Whether this node's map is older than the version that serving this group's keys requires."""
        needed = self.ownership.map_version
        return needed > 0 and self._knows is not None and self._knows() < needed

    @property
    def data(self) -> Keyspace:
        """The stored keys, including those that the group does not own."""
        return self._data

    # The mover's interface (mover.py).

    def keys_in(self, places: Intervals, after: bytes | None) -> list[bytes]:
        """Returns the keys in `ranges` that sort after `after`, in descending order."""
        inside = key_filter(self.ownership.space, places)
        return sorted(
            (key for key in self._data if (after is None or key > after) and inside(key)), reverse=True
        )

    def item(self, key: bytes) -> Item:
        """Returns the key with its current value and deadline, for sending to another group."""
        return item_of(self._data, key)

    # Key ownership.

    def _refusal(self, keys: slice, args: list[Any]) -> str | None:
        """Returns the error reply if any of the command's keys is not served here, or else None."""
        if self._rule == "serveAnything":
            return None
        owns = self._owns
        for key in args[keys]:
            if not owns(key):
                return self._redirect(key)
        return None

    def _redirect(self, key: bytes) -> str:
        """Returns the error reply for a key that is not served here: it is in a cutover, or elsewhere."""
        ownership = self.ownership
        token = ownership.space.place(key)
        giving = ownership.giving
        if giving is not None and giving.closed and any(piece.holds(token) for piece in giving.places):
            return CLOSED
        return f"{ELSEWHERE}{ownership.whereabouts(token) or 0}"

    @property
    def _has_foreign_keys(self) -> bool:
        """Whether the store may contain keys that the shard does not own yet, or no longer owns."""
        ownership = self.ownership
        return ownership.taking is not None or (ownership.giving is not None and ownership.giving.closed)

    def _list_own(self, args: list[Any]) -> Result:
        """Executes DBSIZE, KEYS or SCAN, leaving out the keys that the group stores but does not own."""
        owns = self._owns
        if args[0] == Op.DBSIZE:
            return sum(map(owns, self._data))
        result = INSTRUCTIONS[args[0]].run(self._data, args)
        if not isinstance(result, list):
            return result
        if args[0] == Op.KEYS:
            return [key for key in result if isinstance(key, bytes) and owns(key)]
        cursor, keys = result
        assert isinstance(keys, list)
        return [cursor, [key for key in keys if isinstance(key, bytes) and owns(key)]]

    def _own(self, places: Intervals, move: int, *, owned: bool) -> None:
        """Adds `ranges` to the shard's owned ranges, or removes them, and calls `on_change`."""
        before = self.ownership.owned
        self.ownership.owned = union(before, places) if owned else difference(before, places)
        self._update_owned_ranges()
        if self._on_change is not None:
            self._on_change(move, places, owned)

    def _update_owned_ranges(self) -> None:
        self._owns = key_filter(self.ownership.space, self.ownership.owned)

    def _drop_foreign_keys(self) -> None:
        owns, data = self._owns, self._data
        for key in [key for key in data if not owns(key)]:
            data.remove(key)

    # The steps of a move; steps.py describes each.

    def _found(self, places: Any) -> Result:
        if not self.ownership.founded:
            self.ownership.founded = True
            self._own(_intervals(places), 0, owned=True)
        return "+OK"

    def _begin(self, move: int, places: Any, to: GroupId) -> Result:
        ownership = self.ownership
        if move not in ownership.settled and (ownership.giving is None or ownership.giving.move != move):
            if ownership.giving is not None or ownership.taking is not None:
                return error_line("BUSY this group takes part in another move")
            intervals = _intervals(places)
            if not intervals or intersection(intervals, ownership.owned) != intervals:
                return error_line("ERR this group does not own all of these ranges")
            ownership.giving = Giving(move, intervals, to)
        return self._ask(move)

    def _close(self, move: int) -> Result:
        giving = self._giving(move)
        if giving is not None and not giving.closed:
            giving.closed = True
            self._own(giving.places, move, owned=False)
        return self._ask(move)

    def _gave(self, move: int) -> Result:
        giving = self._giving(move)
        if giving is not None and giving.closed:
            ownership = self.ownership
            ownership.giving = None
            ownership.gone = ((giving.places, giving.to), *_without(ownership.gone, giving.places))
            ownership.settle(move, "gave")
            self._drop_foreign_keys()
        return self._ask(move)

    def _keep(self, move: int) -> Result:
        giving = self._giving(move)
        if giving is not None:
            self.ownership.giving = None
            self.ownership.settle(move, "kept")
            if giving.closed:
                self._own(giving.places, move, owned=True)
        return self._ask(move)

    def _take(self, move: int, places: Any, source: GroupId) -> Result:
        ownership = self.ownership
        if move not in ownership.settled and (ownership.taking is None or ownership.taking.move != move):
            if ownership.giving is not None or ownership.taking is not None:
                return error_line("BUSY this group takes part in another move")
            intervals = _intervals(places)
            if intersection(intervals, ownership.owned):
                return error_line("ERR this group owns some of these ranges already")
            ownership.taking = Taking(move, intervals, source)
            ownership.founded = True
        return self._ask(move)

    def _copy(self, move: int, number: int, copied: bytes | None, items: list[Item]) -> Result:
        taking = self._taking(move)
        if taking is not None and self._is_new(number, taking):
            taking.last = number
            if copied is not None:
                taking.copied = copied
            for copied_item in items:
                put_item(self._data, copied_item)
        return self._ask(move)

    def _chunk(self, move: int, number: int, position: int, count: int, data: bytes) -> Result:
        taking = self._taking(move)
        if taking is not None and self._is_new(number, taking) and number >= taking.chunked:
            if number > taking.chunked:
                taking.chunked = number
                self._chunks.clear()
            command = self._chunks.add(position, count, data)
            if command is not None:
                return self._perform_other(_decode(command))
        return self._ask(move)

    def _finish(self, move: int, number: int, items: list[Item], map_version: int) -> Result:
        taking = self._taking(move)
        if taking is not None and self._is_new(number, taking):
            for changed_item in items:
                put_item(self._data, changed_item)
            ownership = self.ownership
            ownership.taking = None
            self._chunks.clear()
            ownership.gone = _without(ownership.gone, taking.places)
            ownership.settle(move, "took")
            ownership.map_version = max(ownership.map_version, map_version)
            self._own(taking.places, move, owned=True)
        return self._ask(move)

    def _is_new(self, number: int, taking: Taking) -> bool:
        """Returns whether a batch is newer than the last one, and so not a late one from a former leader."""
        return number > taking.last or self._rule == "partsWithoutNumbers"

    def _know(self, map_version: int) -> Result:
        self.ownership.map_version = max(self.ownership.map_version, map_version)
        return "+OK"

    def _refuse(self, move: int) -> Result:
        if move not in self.ownership.settled:
            self.ownership.settle(move, "refused")
            if self._taking(move) is not None:
                self.ownership.taking = None
                self._chunks.clear()
                self._drop_foreign_keys()
        return self._ask(move)

    def _giving(self, move: int) -> Giving | None:
        giving = self.ownership.giving
        return giving if giving is not None and giving.move == move else None

    def _taking(self, move: int) -> Taking | None:
        taking = self.ownership.taking
        return taking if taking is not None and taking.move == move else None

    # Queries.

    def _ask(self, move: int) -> Result:
        """Returns `[state]`: the move's outcome in this group, or `giving`, `closed`, `taking` or `unknown`.

        For `taking`, the number of the last batch and the last copied key follow.
        """
        outcome = self.ownership.settled.get(move)
        if outcome is not None:
            return [outcome.encode()]
        taking, giving = self._taking(move), self._giving(move)
        if taking is not None:
            return [b"taking", taking.last, taking.copied]
        if giving is not None:
            return [b"closed" if giving.closed else b"giving"]
        return [b"unknown"]

    def _range(self, start: bytes, end: bytes | None, limit: int, values: bool) -> Result:
        """Returns the first `limit` keys from `start` up to `end`; with `values`, each followed by
        its value."""
        keys = nsmallest(min(limit, MAX_RANGE_KEYS), self._range_commands(start, end))
        if not values:
            return list[Result](keys)
        rows: list[Result] = []
        for key in keys:
            rows += (key, _text(self._data[key]))
        return rows

    def _count(self, start: bytes, end: bytes | None, total: bool) -> Result:
        """Returns the number of keys in the range; with `total`, [number of integer values, their sum]."""
        keys = self._range_commands(start, end)
        if not total:
            return len(keys)
        numbers = [number for key in keys if (number := _number(self._data[key])) is not None]
        return [len(numbers), sum(numbers)]

    def _range_commands(self, start: bytes, end: bytes | None) -> list[bytes]:
        """Returns the owned keys from `start` up to `end`, in no particular order."""
        owns = self._owns if self._has_foreign_keys else None
        return [
            key
            for key in self._data
            if key >= start and (end is None or key < end) and (owns is None or owns(key))
        ]


def _intervals(places: Any) -> Intervals:
    return msgspec.convert(places, Intervals)


def _without(
    gone: Sequence[tuple[Intervals, GroupId]], places: Intervals
) -> tuple[tuple[Intervals, GroupId], ...]:
    """Returns the records of `Ownership.gone` with `ranges` cut out of them."""
    remaining = [(difference(intervals, places), to) for intervals, to in gone]
    return tuple((intervals, to) for intervals, to in remaining if intervals)


def _text(value: Value) -> bytes | None:
    """Returns the value if it is a string, and None for any other type."""
    return value if isinstance(value, bytes) else None


def _number(value: Value) -> int | None:
    if not isinstance(value, bytes):
        return None
    try:
        return int(value)
    except ValueError:
        return None
