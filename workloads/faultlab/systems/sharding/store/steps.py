"""The steps that move token ranges from one group to another, as commands in the two groups' logs.

    source                              target
    begin: starts to record changes
                                        take: prepares to receive the ranges
                                        copy, copy, ...: all keys, then those that changed meanwhile
    close: stops serving the ranges
                                        finish: the last changes; it owns the ranges from here on
    gave: drops the moved keys

Until `encode_finish`, the target may instead `encode_refuse` the move. The source then applies `encode_keep`,
and serves the ranges again.

A `encode_copy` or `encode_finish` that is too long for one log entry is sent in chunks, and takes effect with
the last one.

Each step is idempotent, and returns the move's current state. The functions here encode the steps.
"""

from collections.abc import Sequence
from enum import IntEnum, unique
from typing import Any

import msgspec

from ..placement.intervals import Intervals
from ..placement.shard_map import GroupId

FIRST_STEP = 64
"""The lowest op of a step, above every op of the key-value store (raft/kv/data/instruction.py)."""


@unique
class Step(IntEnum):
    """The ops of a shard's own commands.

    Part of the log format: a number never changes, and stays below 128.
    """

    FOUND = 64
    BEGIN = 65
    CLOSE = 66
    GAVE = 67
    KEEP = 68
    CHUNK = 69
    """Sent only to groups whose nodes all support it (versions.py)."""
    TAKE = 70
    COPY = 71
    FINISH = 72
    REFUSE = 73
    KNOW = 74
    LEASE = 75
    """This op and RELEASE are sent only to groups whose nodes all support them (versions.py)."""
    RELEASE = 76
    ASK = 80
    RANGE = 81
    COUNT = 82
    PARTS = 83
    """`name, epoch, ...`: reads parts. This op and the following ones belong to counters (counters.py)."""
    OPEN = 90
    """`key, parts, map version`"""
    ADD = 91
    """`name, epoch, step`"""
    SEAL = 92
    """`name, epoch`"""
    FOLD = 93
    """`key, epoch, sum of the parts`"""
    FORGET = 94
    """`name, map version`"""
    ABSORB = 95
    """`key, sum of the parts` (directory/counter_migration.py)"""


READ_STEPS = frozenset((Step.ASK, Step.RANGE, Step.COUNT, Step.PARTS))
CLIENT_STEPS = frozenset((Step.RANGE, Step.COUNT, Step.PARTS, Step.ADD))
"""The steps that serve a client's command, and so count against a node's capacity."""


type Item = tuple[bytes, Any, int]
"""A key, its value in plain types (None if it was deleted), and its deadline in log time (0 for none)."""

_ARRAYS_END = 0xA0
"""The end of MessagePack's short array tags; only in these arrays is the op the second byte."""
_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(list).decode


def encode_found(ranges: Intervals) -> bytes:
    """Encodes the step that gives a group of the first map its initial ranges."""
    return _encode((Step.FOUND, ranges))


def encode_begin(move: int, ranges: Intervals, to: GroupId) -> bytes:
    """Encodes the step with which the source starts to move `ranges` to the group `to`."""
    return _encode((Step.BEGIN, move, ranges, to))


def encode_close(move: int) -> bytes:
    """Encodes the step with which the source stops serving the moving ranges."""
    return _encode((Step.CLOSE, move))


def encode_gave(move: int) -> bytes:
    """Encodes the step with which the source drops the moved keys, once the target owns them."""
    return _encode((Step.GAVE, move))


def encode_keep(move: int) -> bytes:
    """Encodes the step with which the source keeps the ranges, after the target has refused them."""
    return _encode((Step.KEEP, move))


def encode_take(move: int, ranges: Intervals, source: GroupId) -> bytes:
    """Encodes the step with which the target prepares to receive `ranges`."""
    return _encode((Step.TAKE, move, ranges, source))


def encode_copy(move: int, number: int, copied: bytes | None, items: Sequence[Item]) -> bytes:
    """Encodes a batch of keys for the target.

    `number` grows with every batch and every leader of the source. `copied` is the key up to which all keys
    have now been sent, or None for a batch of changes.
    """
    return _encode((Step.COPY, move, number, copied, items))


def encode_finish(
    move: int, number: int, items: Sequence[Item], map_version: int = 0, *counters: Any
) -> bytes:
    """Encodes the last batch of changes, with which the target starts to own the ranges.

    `map_version` is the minimum map version of the source (see `encode_require_map_version`). The source's
    `Counters` follow only if it has ever had any, because older nodes do not expect them.
    """
    return _encode((Step.FINISH, move, number, items, map_version, *counters))


def encode_chunk(move: int, number: int, position: int, count: int, data: bytes) -> bytes:
    """Encodes chunk `position` (from 0) of the `count` chunks of the batch with this `number`."""
    return _encode((Step.CHUNK, move, number, position, count, data))


def encode_require_map_version(map_version: int) -> bytes:
    """Encodes the step that sets the minimum map version with which a node may serve this group's keys."""
    return _encode((Step.KNOW, map_version))


def encode_lease_request(
    key: bytes, holder: str, length_ms: int, map_version: int, read: bytes | None
) -> bytes:
    """Encodes the request of the node `holder`, whose map has this version, for a read lease on a key.

    The leader logs it as a step without `read`, and answers that read with the grant.
    """
    return _encode((Step.LEASE, key, holder, length_ms, map_version, read))


def encode_release(key: bytes, lease_ids: Sequence[int]) -> bytes:
    """Encodes the step that removes leases on a key which were given up or have run out."""
    return _encode((Step.RELEASE, key, lease_ids))


def requires_newer_map(command: bytes, map_version: int) -> bool:
    """Returns whether the command is a step that requires a later map version than `map_version`."""
    return command[1] == Step.KNOW and command[0] < _ARRAYS_END and _decode(command)[1] > map_version


def encode_refuse(move: int) -> bytes:
    """Encodes the step with which the target refuses the move, unless it has already finished."""
    return _encode((Step.REFUSE, move))


def encode_state_query(move: int) -> bytes:
    """Encodes the query for a move's state at its source or target."""
    return _encode((Step.ASK, move))


def encode_range_read(start: bytes, end: bytes | None, limit: int, values: bool) -> bytes:
    """Encodes a read of the first `limit` keys from `start` up to but excluding `end`, optionally with
    values.
    """
    return _encode((Step.RANGE, start, end, limit, values))


def encode_count(start: bytes, end: bytes | None, total: bool) -> bytes:
    """Encodes a query for the number of keys from `start` up to `end`; with `total`, for their sum too."""
    return _encode((Step.COUNT, start, end, total))
