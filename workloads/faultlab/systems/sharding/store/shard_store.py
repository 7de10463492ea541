"""One shard's state machine: the key-value store of raft/kv/store.py, plus the ranges that it owns.

Ownership is checked when each command is applied, because a route may be out of date, and a leader may not
yet have applied what its predecessor committed. A refused command has had no effect, and the refusal says
where to send it instead. Leases are checked at the same time: a leased key neither changes nor moves.
"""

from collections.abc import Callable, Mapping, Sequence
from heapq import nsmallest
from typing import Any, ClassVar

import msgspec

from faultlab.runtime.resp.encoder import Result, error_line
from faultlab.runtime.resp.handler import Kind
from faultlab.systems.raft.errors import BadState
from faultlab.systems.raft.kv.data.instruction import Op, parse_integer
from faultlab.systems.raft.kv.data.keyspace import Keyspace
from faultlab.systems.raft.kv.data.table import INSTRUCTIONS
from faultlab.systems.raft.kv.snapshot import FrozenStore
from faultlab.systems.raft.kv.store import KeyValueStore

from ..placement.intervals import Intervals, difference, intersection, union
from ..placement.shard_map import GroupId
from ..placement.space import TokenSpace
from .chunks import ChunkBuffer
from .counters import COUNTER_STEPS, Counters
from .items import export_item, import_item
from .ownership import (
    IncomingMove,
    Lease,
    OutgoingMove,
    Ownership,
    decode_ownership,
    encode_ownership,
    make_key_filter,
)
from .rules import Rule
from .steps import FIRST_STEP, Item, Step

OLD_MAP = error_line("TRYAGAIN this node's map of the store is out of date; nothing happened, try again")
CLOSED = error_line("TRYAGAIN these keys are moving to another shard; nothing happened, try again")
LEASED = error_line("TRYAGAIN a node has cached this key; nothing happened, try again")
ELSEWHERE = "-ELSEWHERE "
"""The prefix of the error for keys that this group does not own.

The number of the owning group follows, or 0 if it is unknown.
"""
MAX_RANGE_KEYS = 5000
SPLIT_VALUE = 0
"""Stands for the value of a split counter in the reply to a range read."""
FIRST_LOG_VERSION = 2
"""The log version of the first release with shards. Every node knows it, so no group has to hear from all of
its members before it accepts these commands (raft/node/version_gate.py)."""

_decode = msgspec.msgpack.Decoder(list).decode
_NO_KEYS = slice(0)
_ALL_ARGUMENTS = slice(1, None)

_KEYS: dict[int, slice] = {
    **{op: row.keys for op, row in INSTRUCTIONS.items()},
    **dict.fromkeys((Op.MGET, Op.EXISTS), _ALL_ARGUMENTS),
    **dict.fromkeys((Op.TICK, Op.DBSIZE, Op.KEYS, Op.SCAN), _NO_KEYS),
    **dict.fromkeys(COUNTER_STEPS, slice(1, 2)),
    Step.PARTS: slice(1, None, 2),
}
"""The elements of each command that are keys.

Transactions and sessions are not supported, because they would depend on one shard's log while the client's
keys can move to other shards.
"""
_SINGLE_KEY_WRITES = {
    op: row.run
    for op, row in INSTRUCTIONS.items()
    if row.since == 1 and row.kind is Kind.WRITE and row.keys == slice(1, 2)
}
"""The common case: commands that need only an ownership check of one key."""
_LISTINGS = frozenset((Op.DBSIZE, Op.KEYS, Op.SCAN))
_BLOCKED_BY_ANY_LEASE = frozenset((Step.CLOSE, Step.KNOW))
"""The steps after which a key can change outside this group's log."""


class ShardStore(KeyValueStore):
    """A key-value store that serves only the token ranges that it owns, and can move them to
    another group."""

    _FAST_OPS: ClassVar[Mapping[int, Callable[[Keyspace, list[Any]], Result]]] = {}

    def __init__(
        self,
        space: TokenSpace,
        on_change: Callable[[int, Intervals, bool], None] | None = None,
        rule: Rule | None = None,
        get_map_version: Callable[[], int] | None = None,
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
        self._get_map_version = get_map_version
        self._owns = make_key_filter(space, ())
        self._chunks = ChunkBuffer()
        self._steps: dict[int, Callable[..., Result]] = {
            Step.FOUND: self._apply_found,
            Step.BEGIN: self._apply_begin,
            Step.CLOSE: self._apply_close,
            Step.GAVE: self._apply_gave,
            Step.KEEP: self._apply_keep,
            Step.TAKE: self._apply_take,
            Step.COPY: self._apply_copy,
            Step.CHUNK: self._apply_chunk,
            Step.FINISH: self._apply_finish,
            Step.REFUSE: self._apply_refuse,
            Step.KNOW: self._apply_know,
            Step.LEASE: self._apply_lease,
            Step.RELEASE: self._apply_release,
        }
        self._queries: dict[int, Callable[..., Result]] = {
            Step.ASK: self._get_move_state,
            Step.RANGE: self._read_range,
            Step.COUNT: self._count_range,
        }

    # Overrides of KeyValueStore (raft/kv/store.py).

    def read(self, command: bytes) -> Result:
        """Executes a query about a move, or a read if this shard owns its keys and the node's map is recent
        enough. Otherwise returns an error reply. Listings leave out the keys that the shard does not own.
        """
        args = _decode(command)
        op = args[0]
        if op in self._queries:
            return self._queries[op](*args[1:])
        refusal = OLD_MAP if self.has_outdated_map else self._check_keys(_KEYS[op], args)
        if refusal is not None:
            return refusal
        if op == Step.PARTS:
            return list[Result](map(self.ownership.counters.read_part, args[1::2], args[2::2], strict=False))
        if op in _LISTINGS and self._has_foreign_keys:
            return self._list_owned_keys(args)
        return super().read(command)

    def load(self, frozen: FrozenStore) -> None:
        """Restores a snapshot with its ownership and chunks; raises BadState if it is not a shard's."""
        try:
            ownership = decode_ownership(frozen.record)
        except msgspec.MsgspecError as error:
            raise BadState(f"the snapshot has no valid shard ownership: {error}") from error
        super().load(frozen)
        self._chunks.restore_from(self._data)
        self.ownership = ownership
        self._update_owned_ranges()

    def _copy_state(self, *, with_sessions: bool) -> FrozenStore:
        """Returns the frozen state, extended by the ownership record and any partly received chunks."""
        frozen = super()._copy_state(with_sessions=with_sessions)
        return msgspec.structs.replace(
            frozen, data=self._chunks.add_to_snapshot(frozen.data), record=encode_ownership(self.ownership)
        )

    def _execute_slow_path(self, args: list[Any]) -> Result:
        """Applies a step of a move, or a client's write if this shard owns its keys; otherwise returns an
        error reply. During an outgoing move, also records the written keys as changed.
        """
        op = args[0]
        leases = self.ownership.leases
        if leases and any(is_blocked_by(key, args) for key in leases):
            return LEASED
        run = _SINGLE_KEY_WRITES.get(op)
        counters = self.ownership.counters
        if (
            run is not None
            and self.ownership.giving is None
            and args[1] not in counters.records
            and self._owns(args[1])
        ):
            return run(self._data, args)
        if op >= FIRST_STEP and op not in COUNTER_STEPS:
            return self._steps[op](*args[1:])
        keys = _KEYS[op]
        refusal = self._check_keys(keys, args)
        if refusal is not None:
            return refusal
        step = COUNTER_STEPS.get(op)
        result = super()._execute_slow_path(args) if step is None else step(counters, self._data, *args[1:])
        giving = self.ownership.giving
        if giving is not None:
            for key in args[keys]:
                giving.changed[key] = self.applied_index
        return result

    @property
    def has_outdated_map(self) -> bool:
        """Whether this node's map is older than the version that serving this group's keys requires."""
        needed = self.ownership.map_version
        return needed > 0 and self._get_map_version is not None and self._get_map_version() < needed

    @property
    def data(self) -> Keyspace:
        """The stored keys, including those that the group does not own."""
        return self._data

    # The mover's interface (mover.py).

    def list_keys_in(self, ranges: Intervals, after: bytes | None) -> list[bytes]:
        """Returns the keys in `ranges` that sort after `after`, in descending order."""
        inside = make_key_filter(self.ownership.space, ranges)
        return sorted(
            (key for key in self._data if (after is None or key > after) and inside(key)), reverse=True
        )

    def export_key(self, key: bytes) -> Item:
        """Returns the key with its current value and deadline, for sending to another group."""
        return export_item(self._data, key)

    # Key ownership.

    def _check_keys(self, keys: slice, args: list[Any]) -> str | None:
        """Returns the error reply if a key of the command is not served here or is split, or else None."""
        owns = self._owns
        for key in args[keys]:
            if not owns(key) and self._rule != "serveAnything":
                return self._redirect(key)
        counters = self.ownership.counters
        return counters.check(self._data, args, keys) if counters.records else None

    def _redirect(self, key: bytes) -> str:
        """Returns the error reply for a key that is not served here: CLOSED during its cutover, and otherwise
        ELSEWHERE with its new owner, or 0 if that is unknown.
        """
        ownership = self.ownership
        token = ownership.space.token_of(key)
        giving = ownership.giving
        if giving is not None and giving.closed and any(piece.contains(token) for piece in giving.places):
            return CLOSED
        return f"{ELSEWHERE}{ownership.find_new_owner(token) or 0}"

    @property
    def _has_foreign_keys(self) -> bool:
        """Whether the store may contain keys that the shard does not own yet, or no longer owns."""
        ownership = self.ownership
        return ownership.taking is not None or (ownership.giving is not None and ownership.giving.closed)

    def _list_owned_keys(self, args: list[Any]) -> Result:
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

    def _set_owned(self, ranges: Intervals, move: int, *, owned: bool) -> None:
        """Adds `ranges` to the shard's owned ranges, or removes them, and calls `on_change`."""
        before = self.ownership.owned
        self.ownership.owned = union(before, ranges) if owned else difference(before, ranges)
        self._update_owned_ranges()
        if self._on_change is not None:
            self._on_change(move, ranges, owned)

    def _update_owned_ranges(self) -> None:
        """Rebuilds the filter that tells whether a key is in the ranges that this group owns."""
        self._owns = make_key_filter(self.ownership.space, self.ownership.owned)

    def _drop_foreign_keys(self) -> None:
        """Deletes every key and record of a counter outside the ranges that this group owns."""
        owns = self._owns
        self.ownership.counters = self.ownership.counters.select(owns)
        data = self._data
        for key in [key for key in data if not owns(key)]:
            data.remove(key)

    # The steps of a move; steps.py describes each.

    def _apply_found(self, ranges: Any) -> Result:
        """Gives the group its initial ranges, unless the group was founded before. Always returns OK."""
        if not self.ownership.founded:
            self.ownership.founded = True
            self._set_owned(_to_intervals(ranges), 0, owned=True)
        return "+OK"

    def _apply_begin(self, move: int, ranges: Any, to: GroupId) -> Result:
        """Starts an outgoing move of `ranges` to group `to`, and returns the move's state.

        Returns an error if another move is in progress or the ranges are not all owned.
        """
        ownership = self.ownership
        if move not in ownership.settled and (ownership.giving is None or ownership.giving.move != move):
            if ownership.giving is not None or ownership.taking is not None:
                return error_line("BUSY this group takes part in another move")
            intervals = _to_intervals(ranges)
            if not intervals or intersection(intervals, ownership.owned) != intervals:
                return error_line("ERR this group does not own all of these ranges")
            ownership.giving = OutgoingMove(move, intervals, to)
        return self._get_move_state(move)

    def _apply_close(self, move: int) -> Result:
        """Stops serving the ranges of the outgoing move, and returns the move's state."""
        giving = self._get_outgoing(move)
        if giving is not None and not giving.closed:
            giving.closed = True
            self._set_owned(giving.places, move, owned=False)
        return self._get_move_state(move)

    def _apply_gave(self, move: int) -> Result:
        """Ends a closed outgoing move, drops its keys and notes their new group; returns the move's state."""
        giving = self._get_outgoing(move)
        if giving is not None and giving.closed:
            ownership = self.ownership
            ownership.giving = None
            ownership.gone = ((giving.places, giving.to), *_remove_ranges(ownership.gone, giving.places))
            ownership.record_outcome(move, "gave")
            self._drop_foreign_keys()
        return self._get_move_state(move)

    def _apply_keep(self, move: int) -> Result:
        """Cancels the outgoing move, serves its ranges again, and returns the move's state."""
        giving = self._get_outgoing(move)
        if giving is not None:
            self.ownership.giving = None
            self.ownership.record_outcome(move, "kept")
            if giving.closed:
                self._set_owned(giving.places, move, owned=True)
        return self._get_move_state(move)

    def _apply_take(self, move: int, ranges: Any, source: GroupId) -> Result:
        """Starts an incoming move of `ranges` from group `source`, and returns the move's state.

        Returns an error if another move is in progress or some of the ranges are already owned.
        """
        ownership = self.ownership
        if move not in ownership.settled and (ownership.taking is None or ownership.taking.move != move):
            if ownership.giving is not None or ownership.taking is not None:
                return error_line("BUSY this group takes part in another move")
            intervals = _to_intervals(ranges)
            if intersection(intervals, ownership.owned):
                return error_line("ERR this group owns some of these ranges already")
            ownership.taking = IncomingMove(move, intervals, source)
            ownership.founded = True
        return self._get_move_state(move)

    def _apply_copy(self, move: int, number: int, copied: bytes | None, items: list[Item]) -> Result:
        """Imports a batch of the incoming move unless the batch is late, and returns the move's state."""
        taking = self._get_incoming(move)
        if taking is not None and self._is_new(number, taking):
            taking.last = number
            if copied is not None:
                taking.copied = copied
            for copied_item in items:
                import_item(self._data, copied_item)
        return self._get_move_state(move)

    def _apply_chunk(self, move: int, number: int, position: int, count: int, data: bytes) -> Result:
        """Buffers one chunk of a long step, and applies the step once complete; returns the move's state."""
        taking = self._get_incoming(move)
        if taking is not None and self._is_new(number, taking) and number >= taking.chunked:
            if number > taking.chunked:
                taking.chunked = number
                self._chunks.clear()
            command = self._chunks.add(position, count, data)
            if command is not None:
                return self._execute_slow_path(_decode(command))
        return self._get_move_state(move)

    def _apply_finish(
        self, move: int, number: int, items: list[Item], map_version: int, counters: Any = ()
    ) -> Result:
        """Imports the incoming move's last changes, takes over its ranges, and returns the move's state."""
        taking = self._get_incoming(move)
        if taking is not None and self._is_new(number, taking):
            for changed_item in items:
                import_item(self._data, changed_item)
            ownership = self.ownership
            ownership.taking = None
            self._chunks.clear()
            ownership.gone = _remove_ranges(ownership.gone, taking.places)
            ownership.record_outcome(move, "took")
            ownership.counters.merge(msgspec.convert(counters, Counters))
            ownership.map_version = max(ownership.map_version, map_version)
            self._set_owned(taking.places, move, owned=True)
        return self._get_move_state(move)

    def _is_new(self, number: int, taking: IncomingMove) -> bool:
        """Returns whether a batch is newer than the last one, and so not a late one from a former leader."""
        return number > taking.last or self._rule == "partsWithoutNumbers"

    def _apply_know(self, map_version: int) -> Result:
        """Raises the map version that this group has recorded to at least `map_version`; returns OK."""
        self.ownership.map_version = max(self.ownership.map_version, map_version)
        return "+OK"

    def _apply_refuse(self, move: int) -> Result:
        """Refuses a move that has no outcome yet, drops the keys copied so far, and returns its state."""
        if move not in self.ownership.settled:
            self.ownership.record_outcome(move, "refused")
            if self._get_incoming(move) is not None:
                self.ownership.taking = None
                self._chunks.clear()
                self._drop_foreign_keys()
        return self._get_move_state(move)

    def _get_outgoing(self, move: int) -> OutgoingMove | None:
        """Returns the outgoing move in progress if its id is `move`, otherwise None."""
        giving = self.ownership.giving
        return giving if giving is not None and giving.move == move else None

    def _get_incoming(self, move: int) -> IncomingMove | None:
        """Returns the incoming move in progress if its id is `move`, otherwise None."""
        taking = self.ownership.taking
        return taking if taking is not None and taking.move == move else None

    # Read leases; ../leases.py describes them.

    def _apply_lease(self, key: bytes, holder: str, length_ms: int, map_version: int) -> Result:
        """Records a lease and returns its length; 0 if the key is not served here or is split, or the
        holder's map is too old.
        """
        ownership = self.ownership
        if not self._owns(key) or ownership.counters.is_split(key) or map_version < ownership.map_version:
            return 0
        self.ownership.leases.setdefault(key, {})[self.applied_index] = Lease(holder, length_ms)
        return length_ms

    def _apply_release(self, key: bytes, lease_ids: list[int]) -> Result:
        """Removes these leases on a key, if they still exist; returns OK."""
        leases = self.ownership.leases
        for lease_id in lease_ids:
            leases.get(key, {}).pop(lease_id, None)
        if not leases.get(key):
            leases.pop(key, None)
        return "+OK"

    # Queries.

    def _get_move_state(self, move: int) -> Result:
        """Returns `[state]`: the move's outcome in this group, or `giving`, `closed`, `taking` or `unknown`.

        For `taking`, the number of the last batch and the last copied key follow.
        """
        outcome = self.ownership.settled.get(move)
        if outcome is not None:
            return [outcome.encode()]
        taking = self._get_incoming(move)
        giving = self._get_outgoing(move)
        if taking is not None:
            return [b"taking", taking.last, taking.copied]
        if giving is not None:
            return [b"closed" if giving.closed else b"giving"]
        return [b"unknown"]

    def _read_range(self, start: bytes, end: bytes | None, limit: int, values: bool) -> Result:
        """Returns the first `limit` owned keys, at most MAX_RANGE_KEYS, from `start` up to `end` in ascending
        order. With `values`, each key is followed by its value.
        """
        keys = nsmallest(min(limit, MAX_RANGE_KEYS), self._list_range(start, end))
        if not values:
            return list[Result](keys)
        rows: list[Result] = []
        for key in keys:
            rows += (key, SPLIT_VALUE if self.ownership.counters.is_split(key) else self.value(key))
        return rows

    def _count_range(self, start: bytes, end: bytes | None, total: bool) -> Result:
        """Returns the number of keys in the range.

        With `total`, returns the number of integer values, their sum, and the split counters, which it omits.
        """
        keys = self._list_range(start, end)
        if not total:
            return len(keys)
        is_split = self.ownership.counters.is_split
        values = (self.value(key) or b"" for key in keys if not is_split(key))
        numbers = [number for number in map(parse_integer, values) if number is not None]
        return [len(numbers), sum(numbers), *filter(is_split, keys)]

    def _list_range(self, start: bytes, end: bytes | None) -> list[bytes]:
        """Returns the owned keys from `start` up to `end`, in no particular order."""
        owns = self._owns if self._has_foreign_keys else None
        return [
            key
            for key in self._data
            if key >= start and (end is None or key < end) and (owns is None or owns(key))
        ]


def is_blocked_by(leased_key: bytes, args: list[Any]) -> bool:
    """Returns whether a decoded write or step has to wait until the leases on a key are released."""
    op = args[0]
    return op in _BLOCKED_BY_ANY_LEASE or leased_key in args[_KEYS.get(op, _NO_KEYS)]


def _to_intervals(ranges: Any) -> Intervals:
    """Converts the plain lists of a decoded command into validated `Intervals`."""
    return msgspec.convert(ranges, Intervals)


def _remove_ranges(
    gone: Sequence[tuple[Intervals, GroupId]], ranges: Intervals
) -> tuple[tuple[Intervals, GroupId], ...]:
    """Returns the records of `Ownership.gone` with `ranges` cut out of them."""
    remaining = [(difference(intervals, ranges), to) for intervals, to in gone]
    return tuple((intervals, to) for intervals, to in remaining if intervals)
