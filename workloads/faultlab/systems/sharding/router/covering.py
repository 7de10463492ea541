"""Reads of whole shards, where what is read must be just what was asked for.

Places pass from shard to shard while a client counts its keys: asked one after another, two shards may both
count those that were on their way, or neither. So a read of many shards says with each part which places it
is about, and the shard's answer counts only if it owned these, and no others, at the moment of reading.
"""

from typing import Any

import msgspec

from faultlab.runtime.resp.encoder import Result, error_line
from faultlab.runtime.resp.handler import Slot
from faultlab.systems.raft.kv.command_validation import is_read
from faultlab.systems.raft.kv.data.instruction import MAX_KEY_BYTES
from faultlab.systems.raft.kv.store import KeyValueStore

from ..placement.intervals import EVERYTHING, Interval, Intervals, intersection
from ..store.shard_store import ELSEWHERE, ShardStore
from ..store.steps import Step

COVERED = 0xC1
"""Begins such a read: no command's encoding does."""
MAX_PART_BYTES = 1024 * 1024
"""The limit on keys and values in one shard's part of a range; the rest is requested next."""
TOO_LARGE = error_line("ERR the sum exceeds 64 bits")

_encode = msgspec.msgpack.Encoder().encode


class CoveredRead(msgspec.Struct, array_like=True, frozen=True):
    """One part."""

    region: Interval
    """The region read from all shards together."""
    places: Intervals
    """The part of the region that this shard is expected to own."""
    command: bytes


_decode = msgspec.msgpack.Decoder(CoveredRead).decode


def cover(region: Interval, places: Intervals, command: bytes) -> bytes:
    """The read of a shard, which is answered with ELSEWHERE if it owns other places of the region."""
    return bytes((COVERED,)) + _encode((region, places, command))


def uncover(data: bytes) -> CoveredRead:
    """Decodes the output of `cover`; raises ValueError for anything else, as peers may send it."""
    try:
        read = _decode(memoryview(data)[1:])
    except (msgspec.MsgspecError, RecursionError) as error:
        raise ValueError(f"invalid range read: {error}") from error
    if not _reads(read.command):
        raise ValueError("only reads are covered")
    return read


def _reads(command: bytes) -> bool:
    if len(command) < 2 or command[1] not in (Step.RANGE, Step.COUNT) or command[0] >= 0xA0:
        return is_read(command)
    match msgspec.msgpack.decode(command):
        case [_, bytes() as start, None | bytes(), int() as limit, bool()] if limit >= 0:
            return len(start) <= 2 * MAX_KEY_BYTES
        case [_, bytes() as start, None | bytes(), bool()]:
            return len(start) <= 2 * MAX_KEY_BYTES
    return False


class CoveredSlot:
    """The place of its answer, at the node that reads. It is resolved at the moment of reading."""

    __slots__ = ("_read", "_slot", "_store")

    def __init__(self, read: CoveredRead, store: KeyValueStore, slot: Slot) -> None:
        self._read = read
        self._store = store
        self._slot = slot

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Passes on the reply if the shard owns exactly the expected places."""
        read, store = self._read, self._store
        if not (isinstance(result, str) and result.startswith("-")):
            assert isinstance(store, ShardStore)
            owned = store.ownership.owned
            if read.region != EVERYTHING[0]:
                owned = intersection(owned, (read.region,))
            if owned != read.places:
                self._slot.resolve(f"{ELSEWHERE}0", None, None)
                return
            result = _bounded(read.command, result)
        self._slot.resolve(result, member, term)


def _bounded(command: bytes, result: Result) -> Result:
    """Bounds a result: a range becomes `[whether there may be more, keys]`, and a sum is made to fit."""
    if command[1] == Step.RANGE and isinstance(result, list):
        _, _, _, limit, values = msgspec.msgpack.decode(command)
        step = 2 if values else 1
        kept = size = 0
        while kept < len(result) and size < MAX_PART_BYTES:
            size += sum(len(part) for part in result[kept : kept + step] if isinstance(part, bytes))
            kept += step
        return [int(kept < len(result) or len(result) >= limit * step), result[:kept]]
    if command[1] == Step.COUNT and isinstance(result, list):
        total: Any = result[1]
        return result if abs(total) < 2**63 else TOO_LARGE
    return result
