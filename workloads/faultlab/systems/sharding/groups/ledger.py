"""The state that a node's log replays to: each group's entries, hard state and founding members.

The node's log is a log of raft/storage/, whose entries are batches: each a list of `Part`, made durable by
one sync. A group's own snapshots are files of its own; the node's are a list of parts again, those that the
groups still need, so that no quiet group keeps an old segment from being dropped.
"""

import struct
from collections.abc import Iterable, Iterator

import msgspec

from faultlab.systems.raft.core.configuration import Configuration
from faultlab.systems.raft.errors import BadState
from faultlab.systems.raft.storage.groups import GroupBody, Reset
from faultlab.systems.raft.storage.recovery import Replay

from ..placement.shard_map import GroupId

_LENGTH = struct.Struct("<I")


class Founding(msgspec.Struct, frozen=True, array_like=True):
    """How a group began."""

    version: int
    """The version of the map that created the group; only a later one may end it."""
    members: Configuration
    """Empty if the node joined as a replacement; its id in the group is then `name#version`."""


class Part(msgspec.Struct, frozen=True, array_like=True):
    """One group's pending durable writes."""

    group: GroupId
    body: GroupBody = GroupBody()
    founding: Founding | None = None
    ended: bool = False
    """The node is no member of the group any more."""
    version: int = 0
    """The version of the map that ended it."""


class Kept:
    """One group, as far as it is durable or on its way to the disk."""

    def __init__(self, founding: Founding) -> None:
        self.founding = founding
        self.replay = Replay()

    def trim(self, index: int) -> None:
        """Entries up to `index` are in a snapshot, and no longer needed."""
        replay = self.replay
        dropped = min(max(index + 1 - replay.base, 0), len(replay.entries))
        if dropped:
            del replay.entries[:dropped]
            replay.base += dropped


class Ledger(dict[GroupId, Kept]):
    """The replayed state of every group, by group number."""

    def __init__(self) -> None:
        super().__init__()
        self.last_end: Part | None = None
        """The group that this node gave up with the highest map version."""

    def take(self, parts: Iterable[Part]) -> None:
        """Applies a batch. Raises ValueError for one that does not follow."""
        for part in parts:
            if part.ended:
                self.pop(part.group, None)
                if self.last_end is None or part.version > self.last_end.version:
                    self.last_end = part
                continue
            if part.founding is not None:
                self[part.group] = Kept(part.founding)
            if part.group not in self:
                raise ValueError(f"a part of group {part.group}, which was never created here")
            self[part.group].replay.take(part.body)

    def freeze(self) -> list[Part]:
        """Returns an immutable copy of the state, as parts."""
        parts = [] if self.last_end is None else [self.last_end]
        for group, kept in self.items():
            replay = kept.replay
            reset = Reset(replay.base - 1, 0) if replay.base > 1 else None
            body = GroupBody(reset, replay.entries.copy(), replay.hard_state)
            parts.append(Part(group, body, kept.founding))
        return parts


_encoder = msgspec.msgpack.Encoder()
_batch = msgspec.msgpack.Decoder(list[Part])
_part = msgspec.msgpack.Decoder(Part)


def encode_batch(parts: list[Part]) -> bytes:
    """The data of an entry of the node's log."""
    return _encoder.encode(parts)


def decode_batch(data: bytes) -> list[Part]:
    """Decodes the output of `encode_batch`; raises BadState for anything else."""
    try:
        return _batch.decode(data)
    except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
        raise BadState(
            f"the node's log has an entry that is not a batch of groups' parts: {error}"
        ) from error


def frame(part: Part) -> bytes:
    """A part as the node's snapshots hold it, one behind the other."""
    data = _encoder.encode(part)
    return _LENGTH.pack(len(data)) + data


def read_frames(blocks: Iterable[bytes]) -> Iterator[Part]:
    """The parts of a snapshot, however it is cut; raises BadState for anything else."""
    buffer = bytearray()
    for block in blocks:
        buffer += block
        at = 0
        while len(buffer) - at >= _LENGTH.size:
            (length,) = _LENGTH.unpack_from(buffer, at)
            if len(buffer) - at - _LENGTH.size < length:
                break
            at += _LENGTH.size
            try:
                yield _part.decode(memoryview(buffer)[at : at + length])
            except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
                raise BadState(f"the node's snapshot has a part that cannot be read: {error}") from error
            at += length
        del buffer[:at]
    if buffer:
        raise BadState(f"the node's snapshot ends {len(buffer)} bytes into a part")
