"""The state that a node's log replays to: each group's entries, hard state and founding members.

The node's log is a log of raft/storage/. Each of its entries is a batch: a list of `GroupWrite`, made durable
by one sync. Each group's snapshots are separate files. The node's own snapshots are again lists of
`GroupWrite`, with what the groups still need, so that an idle group does not prevent old segments from being
dropped.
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
    """How this node's membership of a group began."""

    version: int
    """The version of the map that created the group; only a later one may end it."""
    members: Configuration
    """Empty if the node joined as a replacement; its id in the group is then `name#version`."""


class GroupWrite(msgspec.Struct, frozen=True, array_like=True):
    """What one group writes to the node's log in one batch."""

    group: GroupId
    body: GroupBody = GroupBody()
    founding: Founding | None = None
    ended: bool = False
    """Whether the node has left the group."""
    version: int = 0
    """The version of the map that ended the membership."""


class GroupState:
    """One group's log and hard state, as far as they are durable or being written."""

    def __init__(self, founding: Founding) -> None:
        self.founding = founding
        self.replay = Replay()


class Ledger(dict[GroupId, GroupState]):
    """The replayed state of every group, by group number."""

    def __init__(self) -> None:
        super().__init__()
        self.last_end: GroupWrite | None = None
        """The write that ended a membership with the highest map version so far."""

    def apply_batch(self, writes: Iterable[GroupWrite]) -> None:
        """Applies a batch of writes, each of which founds, extends or ends a group.

        Raises ValueError for a write that does not fit the current state, such as one of an unknown group.
        """
        for write in writes:
            if write.ended:
                self.pop(write.group, None)
                if self.last_end is None or write.version > self.last_end.version:
                    self.last_end = write
                continue
            if write.founding is not None:
                self[write.group] = GroupState(write.founding)
            if write.group not in self:
                raise ValueError(f"a write of group {write.group}, which was never created here")
            self[write.group].replay.apply_group(write.body)

    def freeze(self) -> list[GroupWrite]:
        """Returns an immutable copy of the state, as the writes that would recreate it."""
        writes = [] if self.last_end is None else [self.last_end]
        for group, state in self.items():
            replay = state.replay
            reset = Reset(replay.base - 1, 0) if replay.base > 1 else None
            body = GroupBody(reset, replay.entries.copy(), replay.hard_state)
            writes.append(GroupWrite(group, body, state.founding))
        return writes


_encoder = msgspec.msgpack.Encoder()
_batch_decoder = msgspec.msgpack.Decoder(list[GroupWrite])
_write_decoder = msgspec.msgpack.Decoder(GroupWrite)


def encode_batch(writes: list[GroupWrite]) -> bytes:
    """Encodes a batch as the data of one entry of the node's log."""
    return _encoder.encode(writes)


def decode_batch(data: bytes) -> list[GroupWrite]:
    """Decodes the output of `encode_batch`; raises BadState for anything else."""
    try:
        return _batch_decoder.decode(data)
    except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
        raise BadState(
            f"the node's log has an entry that is not a batch of groups' writes: {error}"
        ) from error


def encode_frame(write: GroupWrite) -> bytes:
    """Encodes a write with a length prefix, as the node's snapshots store it."""
    data = _encoder.encode(write)
    return _LENGTH.pack(len(data)) + data


def read_frames(blocks: Iterable[bytes]) -> Iterator[GroupWrite]:
    """Yields the writes in a node's snapshot, from blocks of any size; raises BadState for invalid data."""
    buffer = bytearray()
    for block in blocks:
        buffer += block
        offset = 0
        while len(buffer) - offset >= _LENGTH.size:
            (length,) = _LENGTH.unpack_from(buffer, offset)
            if len(buffer) - offset - _LENGTH.size < length:
                break
            offset += _LENGTH.size
            try:
                yield _write_decoder.decode(memoryview(buffer)[offset : offset + length])
            except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
                raise BadState(f"the node's snapshot has a frame that cannot be read: {error}") from error
            offset += length
        del buffer[:offset]
    if buffer:
        raise BadState(f"the node's snapshot ends {len(buffer)} bytes into a frame")
