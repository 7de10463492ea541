"""Reads of whole shards that count only if the shard owns exactly the expected ranges.

Ranges can move between shards while a client counts its keys. Two shards that are queried one after the other
might both count the moving keys, or neither might. So each shard's read names the ranges that the shard is
expected to own, and its reply counts only if it owned exactly these at the time of the read.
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
"""The first byte of a covered read. No command's encoding begins with it."""
MAX_PAGE_BYTES = 1024 * 1024
"""The limit on keys and values in one shard's reply to a range read. The rest is requested next."""
TOO_LARGE = error_line("ERR the sum exceeds 64 bits")

_encode = msgspec.msgpack.Encoder().encode


class CoveredRead(msgspec.Struct, array_like=True, frozen=True):
    """One shard's read, with the ranges that the shard must own."""

    region: Interval
    """The region read from all shards together."""
    places: Intervals
    """The ranges within the region that this shard is expected to own."""
    command: bytes
    map_version: int | None = None
    """The version of the sender's map, whose rules say where keys are stored. 0.6.0 does not send it."""


_decode = msgspec.msgpack.Decoder(CoveredRead).decode


def encode_covered_read(region: Interval, ranges: Intervals, command: bytes, map_version: int = 0) -> bytes:
    """Encodes a read that gets ELSEWHERE unless the shard owns exactly `ranges` within `region`, and requires
    no later map than `map_version`.
    """
    return bytes((COVERED,)) + _encode((region, ranges, command, map_version))


def decode_covered_read(data: bytes) -> CoveredRead:
    """Decodes a covered read; raises ValueError for anything else, which peers may send."""
    try:
        read = _decode(memoryview(data)[1:])
    except (msgspec.MsgspecError, RecursionError) as error:
        raise ValueError(f"invalid range read: {error}") from error
    if not _is_valid_read(read.command):
        raise ValueError("only reads are covered")
    return read


def _is_valid_read(command: bytes) -> bool:
    """Returns whether the command is a key-value read, or a well-formed RANGE or COUNT step."""
    if len(command) < 2 or command[1] not in (Step.RANGE, Step.COUNT) or command[0] >= 0xA0:
        return is_read(command)
    match msgspec.msgpack.decode(command):
        case [_, bytes() as start, None | bytes(), int() as limit, bool()] if limit >= 0:
            return len(start) <= 2 * MAX_KEY_BYTES
        case [_, bytes() as start, None | bytes(), bool()]:
            return len(start) <= 2 * MAX_KEY_BYTES
    return False


class CoveredSlot:
    """The reply slot of a covered read on the node that executes it.

    It is resolved at the time of the read.
    """

    __slots__ = ("_read", "_slot", "_store")

    def __init__(self, read: CoveredRead, store: KeyValueStore, slot: Slot) -> None:
        self._read = read
        self._store = store
        self._slot = slot

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Passes on the reply, limited in size, if the shard owns exactly the expected ranges and the
        sender's map is recent enough, and ELSEWHERE otherwise. An error reply is passed on unchanged.
        """
        read = self._read
        store = self._store
        if not (isinstance(result, str) and result.startswith("-")):
            assert isinstance(store, ShardStore)
            owned = store.ownership.owned
            if read.region != EVERYTHING[0]:
                owned = intersection(owned, (read.region,))
            is_outdated = read.map_version is not None and read.map_version < store.ownership.map_version
            if owned != read.places or is_outdated:
                self._slot.resolve(f"{ELSEWHERE}0", None, None)
                return
            result = _limit_result(read.command, result)
        self._slot.resolve(result, member, term)


def _limit_result(command: bytes, result: Result) -> Result:
    """Limits a reply's size. A range becomes `[has more, keys]`, and a sum beyond 64 bits an error."""
    if command[1] == Step.RANGE and isinstance(result, list):
        _, _, _, limit, values = msgspec.msgpack.decode(command)
        step = 2 if values else 1
        kept = size = 0
        while kept < len(result) and size < MAX_PAGE_BYTES:
            size += sum(len(field) for field in result[kept : kept + step] if isinstance(field, bytes))
            kept += step
        return [int(kept < len(result) or len(result) >= limit * step), result[:kept]]
    if command[1] == Step.COUNT and isinstance(result, list):
        total: Any = result[1]
        return result if abs(total) < 2**63 else TOO_LARGE
    return result
