"""One shard's state machine: the key-value store of raft/kv/store.py, which knows which keys are its own.

Every command is held against that when it is applied, as a route may be old and a leader may not know yet
what was decided before it. What is refused has not happened, and says where to ask instead.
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
"""Begins the refusal of keys that are not here; the number of the group that has them follows, 0 if
unknown."""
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
"""Which elements of a command are keys. There are no transactions and no sessions: a client's would rest on
the log of one shard, and its keys move on."""
_ON_ONE_KEY = {
    op: row.run
    for op, row in INSTRUCTIONS.items()
    if row.since == 1 and row.kind is Kind.WRITE and row.keys == slice(1, 2)
}
"""The common case: commands that need only an ownership check of one key."""
_LISTINGS = frozenset((Op.DBSIZE, Op.KEYS, Op.SCAN))


class ShardStore(KeyValueStore):
    """The map, and what of the places it owns."""

    _quick: ClassVar[Mapping[int, Callable[[Keyspace, list[Any]], Result]]] = {}

    def __init__(
        self,
        space: Space,
        on_change: Callable[[int, Intervals, bool], None] | None = None,
        rule: Rule | None = None,
        knows: Callable[[], int] | None = None,
    ) -> None:
        """`on_change(move, places, owned)`: this state has begun, or ceased, to own places. `rule`: the guard
        that is switched off. `knows()`: the version of the map that this node has; None: every one."""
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

    # The key-value store, as raft/kv/store.py says.

    def read(self, command: bytes) -> Result:
        """Answers a read if this shard owns its keys."""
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
        """Whether this node's map is older than it may be for who serves these keys."""
        needed = self.ownership.map_version
        return needed > 0 and self._knows is not None and self._knows() < needed

    @property
    def data(self) -> Keyspace:
        """The stored keys, including those that the group does not own."""
        return self._data

    # The mover's interface (mover.py).

    def keys_in(self, places: Intervals, after: bytes | None) -> list[bytes]:
        """The keys in these places, behind `after`, the last one first."""
        inside = key_filter(self.ownership.space, places)
        return sorted((k for k in self._data if (after is None or k > after) and inside(k)), reverse=True)

    def item(self, key: bytes) -> Item:
        """A key as it is now."""
        return item_of(self._data, key)

    # Key ownership.

    def _refusal(self, keys: slice, args: list[Any]) -> str | None:
        """Why these keys are not served here; None where they are."""
        if self._rule == "serveAnything":
            return None
        owns = self._owns
        for key in args[keys]:
            if not owns(key):
                return self._redirect(key)
        return None

    def _redirect(self, key: bytes) -> str:
        ownership = self.ownership
        place = ownership.space.place(key)
        giving = ownership.giving
        if giving is not None and giving.closed and any(piece.holds(place) for piece in giving.places):
            return CLOSED
        return f"{ELSEWHERE}{ownership.whereabouts(place) or 0}"

    @property
    def _has_foreign_keys(self) -> bool:
        """Whether there are keys here that the shard does not own: no longer, or not yet."""
        ownership = self.ownership
        return ownership.taking is not None or (ownership.giving is not None and ownership.giving.closed)

    def _list_own(self, args: list[Any]) -> Result:
        """DBSIZE, KEYS and SCAN while the group stores keys that it does not own."""
        owns = self._owns
        if args[0] == Op.DBSIZE:
            return sum(map(owns, self._data))
        answer = INSTRUCTIONS[args[0]].run(self._data, args)
        if not isinstance(answer, list):
            return answer
        if args[0] == Op.KEYS:
            return [key for key in answer if isinstance(key, bytes) and owns(key)]
        cursor, keys = answer
        assert isinstance(keys, list)
        return [cursor, [key for key in keys if isinstance(key, bytes) and owns(key)]]

    def _own(self, places: Intervals, move: int, *, owned: bool) -> None:
        """These places are the shard's from now on, or no longer."""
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

    # The steps of a move (steps.py).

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
            wanted = _intervals(places)
            if not wanted or intersection(wanted, ownership.owned) != wanted:
                return error_line("ERR this group does not own all of these ranges")
            ownership.giving = Giving(move, wanted, to)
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
            wanted = _intervals(places)
            if intersection(wanted, ownership.owned):
                return error_line("ERR this group owns some of these ranges already")
            ownership.taking = Taking(move, wanted, source)
            ownership.founded = True
        return self._ask(move)

    def _copy(self, move: int, number: int, copied: bytes | None, items: list[Item]) -> Result:
        taking = self._taking(move)
        if taking is not None and self._is_new(number, taking):
            taking.last = number
            if copied is not None:
                taking.copied = copied
            for item in items:
                put_item(self._data, item)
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
            for item in items:
                put_item(self._data, item)
            ownership = self.ownership
            ownership.taking = None
            self._chunks.clear()
            ownership.gone = _without(ownership.gone, taking.places)
            ownership.settle(move, "took")
            ownership.map_version = max(ownership.map_version, map_version)
            self._own(taking.places, move, owned=True)
        return self._ask(move)

    def _is_new(self, number: int, taking: Taking) -> bool:
        """Whether a part is not one that comes late, from a leader of before."""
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

    # Questions.

    def _ask(self, move: int) -> Result:
        """`[state]`: how the move ended here, or `giving`, `closed`, `taking`, `unknown`; of `taking` the
        number of the last part and the last key that was copied come behind it."""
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
        keys = nsmallest(min(limit, MAX_RANGE_KEYS), self._range_commands(start, end))
        if not values:
            return list[Result](keys)
        return [part for key in keys for part in (key, _text(self._data[key]))]

    def _count(self, start: bytes, end: bytes | None, total: bool) -> Result:
        keys = self._range_commands(start, end)
        if not total:
            return len(keys)
        numbers = [number for key in keys if (number := _number(self._data[key])) is not None]
        return [len(numbers), sum(numbers)]

    def _range_commands(self, start: bytes, end: bytes | None) -> list[bytes]:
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
    """Keeps only the records about other places."""
    left = [(difference(intervals, places), to) for intervals, to in gone]
    return tuple((intervals, to) for intervals, to in left if intervals)


def _text(value: Value) -> bytes | None:
    """Returns a string's value; other types have no value that fits on a line."""
    return value if isinstance(value, bytes) else None


def _number(value: Value) -> int | None:
    if not isinstance(value, bytes):
        return None
    try:
        return int(value)
    except ValueError:
        return None
