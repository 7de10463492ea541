"""The steps by which places pass from one group to another, as commands of the two groups' logs.

    source                              target
    begin: gives these places
                                        take: they will come
                                        copy, copy, ...: keys as they are, then those that have changed
    close: serves them no more
                                        finish: the last changes; it owns them from here on
    gave: drops what it had
                                        or refuse, until then: it will not have them
    or keep: it serves them again

A copy or finish that is too long for one log entry travels in chunks, and takes effect with the last one.

Each step is idempotent, and returns the move's current state.
"""

from collections.abc import Sequence
from enum import IntEnum, unique
from typing import Any, TypeAlias

import msgspec

from ..placement.intervals import Intervals
from ..placement.shard_map import GroupId

FIRST_STEP = 64
"""Beyond every op of the key-value store's commands (raft/kv/data/instruction.py)."""


@unique
class Step(IntEnum):
    """Part of the log's format: a number keeps its meaning for ever, and stays below 128."""

    FOUND = 64
    BEGIN = 65
    CLOSE = 66
    GAVE = 67
    KEEP = 68
    CHUNK = 69
    """Only for groups whose nodes all know it (versions.py)."""
    TAKE = 70
    COPY = 71
    FINISH = 72
    REFUSE = 73
    KNOW = 74
    ASK = 80
    """A read, as those that follow."""
    RANGE = 81
    COUNT = 82


Item: TypeAlias = tuple[bytes, Any, int]
"""A key, its value in plain types (None: it is gone), and its deadline in log time (0: none)."""

_ARRAYS_END = 0xA0
"""The end of MessagePack's short array tags; only in these arrays is the op the second byte."""
_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(list).decode


def found(places: Intervals) -> bytes:
    """The first places of a group, which nobody has had before."""
    return _encode((Step.FOUND, places))


def begin(move: int, places: Intervals, to: GroupId) -> bytes:
    """The source gives these places away."""
    return _encode((Step.BEGIN, move, places, to))


def close(move: int) -> bytes:
    """The source stops serving them."""
    return _encode((Step.CLOSE, move))


def gave(move: int) -> bytes:
    """The target has them."""
    return _encode((Step.GAVE, move))


def keep(move: int) -> bytes:
    """The target will not have them."""
    return _encode((Step.KEEP, move))


def take(move: int, places: Intervals, source: GroupId) -> bytes:
    """The target is to have them."""
    return _encode((Step.TAKE, move, places, source))


def copy(move: int, number: int, copied: bytes | None, items: Sequence[Item]) -> bytes:
    """Keys for the target. `number` grows with every part and every leader of the source. `copied`: up to
    this key all are there; None: this part is of changes."""
    return _encode((Step.COPY, move, number, copied, items))


def finish(move: int, number: int, items: Sequence[Item], map_version: int = 0) -> bytes:
    """The last changes: from here on the target owns the places. `map_version`: the source's, from `know`."""
    return _encode((Step.FINISH, move, number, items, map_version))


def chunk(move: int, number: int, position: int, count: int, data: bytes) -> bytes:
    """Chunk `position` (from 0) of `count` of the encoded `copy` or `finish` with this `number`."""
    return _encode((Step.CHUNK, move, number, position, count, data))


def know(map_version: int) -> bytes:
    """Sets the minimum map version that a node needs to serve this group's keys."""
    return _encode((Step.KNOW, map_version))


def is_beyond(command: bytes, map_version: int) -> bool:
    """Whether a step refers to a later map version than this one."""
    return command[1] == Step.KNOW and command[0] < _ARRAYS_END and _decode(command)[1] > map_version


def refuse(move: int) -> bytes:
    """The target will not have them, unless it has them already."""
    return _encode((Step.REFUSE, move))


def ask(move: int) -> bytes:
    """Builds the query for a move's state at its source or target."""
    return _encode((Step.ASK, move))


def read_range(start: bytes, end: bytes | None, limit: int, values: bool) -> bytes:
    """Keys from `start` on, up to but without `end`, in order, `limit` at most; with their values, if
    asked."""
    return _encode((Step.RANGE, start, end, limit, values))


def count(start: bytes, end: bytes | None, total: bool) -> bytes:
    """How many keys there are from `start` up to `end`; with `total` the sum of their numbers behind it."""
    return _encode((Step.COUNT, start, end, total))
