"""Raft's messages, their wire format, and the durable entries and hard state.

Each message is a MessagePack array `[tag, sender, to, term, ...]`; members exchange lists of messages.
A new field goes at the end and has a default, so that older members can ignore and omit it.
`Entry`, `HardState` and `SnapshotMeta` are what a member stores in order to survive a crash.
"""

from enum import IntEnum
from typing import Annotated

import msgspec

from faultlab.systems.raft.core.configuration import Configuration
from faultlab.systems.raft.core.configuration import NodeId as NodeId
from faultlab.systems.raft.errors import MalformedMessage

Number = Annotated[int, msgspec.Meta(ge=0, le=2**62)]
"""A term, index or size. Larger values from a peer are rejected, so that adding one cannot overflow."""


class EntryKind(IntEnum):
    """The type of an entry's data."""

    COMMAND = 0
    """A state machine command. Empty data is the no-op of a new leader."""
    CONFIGURATION = 1
    """An encoded `Configuration`, in force from when it is appended."""


class Entry(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """One log entry. Indexes start at 1."""

    index: Number
    term: Number
    data: bytes
    kind: Number = 0
    """An `EntryKind`."""


class HardState(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The state besides entries that must survive a crash (paper, figure 2). `commit` may safely lag."""

    term: int = 0
    vote: NodeId | None = None
    commit: int = 0
    promise_ns: int = 0
    """The longest promise not to vote that may still be in force (promise.py)."""


class SnapshotMeta(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """Describes a snapshot of the state after the entry at `index`. Index 0 is the initial state."""

    index: Number = 0
    term: Number = 0
    configuration: Configuration = Configuration()
    """The configuration in force at `index`."""
    size: Number = 0
    """Bytes of the snapshot file."""
    checksum: Number = 0
    """CRC32C of the file's bytes. The same state gives the same bytes on every member."""


class VoteRequest(msgspec.Struct, frozen=True, array_like=True, gc=False, tag=1):
    """A candidate's request for a vote in `term`. With `pre_vote` it only asks whether it would get one.

    Pre-votes are described in the thesis, 9.6. `transfer` means that the leader itself asked for this
    campaign (thesis, 3.10), so voters do not ignore it in order to protect that leader.
    """

    sender: NodeId
    to: NodeId
    term: Number
    last_index: Number
    last_term: Number
    pre_vote: bool
    transfer: bool = False
    poll: Number = 0
    """If not 0, this pre-vote belongs to the sender's poll of that number (poll.py)."""


class VoteResponse(msgspec.Struct, frozen=True, array_like=True, gc=False, tag=2):
    """The response to a VoteRequest. A grant carries the requested term, and a refusal the voter's term."""

    sender: NodeId
    to: NodeId
    term: Number
    granted: bool
    pre_vote: bool
    poll: Number = 0
    """The request's `poll`."""


class Append(msgspec.Struct, frozen=True, array_like=True, gc=False, tag=3):
    """AppendEntries: `entries` follow the one at `prev_index`, whose term is `prev_term`."""

    sender: NodeId
    to: NodeId
    term: Number
    prev_index: Number
    prev_term: Number
    commit: Number
    entries: list[Entry]
    log_version: Number = 1
    """The latest log format version that the leader supports. Members of version 1 omit it."""


class AppendResponse(msgspec.Struct, frozen=True, array_like=True, gc=False, tag=4):
    """The response to an Append.

    If accepted, the sender has synced the leader's log up to `index`. If rejected, the logs do not match at
    `index`, which is the request's `prev_index`. They can match only at or below `hint_index`, where the
    sender's entry has the term `hint_term`.
    """

    sender: NodeId
    to: NodeId
    term: Number
    index: Number
    rejected: bool
    hint_index: Number
    hint_term: Number
    log_version: Number = 1
    """The latest log format version that the sender supports."""


class Heartbeat(msgspec.Struct, frozen=True, array_like=True, gc=False, tag=5):
    """The leader's heartbeat. `commit` never exceeds what the receiver is known to have.

    `round` numbers the broadcasts; all heartbeats of one broadcast share it.
    """

    sender: NodeId
    to: NodeId
    term: Number
    commit: Number
    round: Number
    log_version: Number = 1
    """The latest log format version that the sender supports."""
    poll: bool = False
    """Whether the receiver should find out if it would win an election (poll.py)."""


class HeartbeatResponse(msgspec.Struct, frozen=True, array_like=True, gc=False, tag=6):
    """Confirms that the sender knew of no later term when the heartbeat of `round` reached it."""

    sender: NodeId
    to: NodeId
    term: Number
    round: Number
    promise_ns: Number = 0
    """The sender grants no vote for this long after the heartbeat, by its own clock (promise.py)."""
    log_version: Number = 1
    """The latest log format version that the sender supports."""
    won_poll: bool = False
    """Whether the heartbeat asked for a poll, and the sender has won one within an election timeout."""


class TimeoutNow(msgspec.Struct, frozen=True, array_like=True, gc=False, tag=7):
    """The leader asks the receiver to campaign at once and take over (thesis, 3.10)."""

    sender: NodeId
    to: NodeId
    term: Number


class InstallSnapshot(msgspec.Struct, frozen=True, array_like=True, gc=False, tag=8):
    """A chunk of the leader's snapshot, from byte `offset` on (thesis, figure 5.3)."""

    sender: NodeId
    to: NodeId
    term: Number
    meta: SnapshotMeta
    offset: Number
    data: bytes


class SnapshotResponse(msgspec.Struct, frozen=True, array_like=True, gc=False, tag=9):
    """Acknowledges the snapshot at `index` up to byte `offset`, and asks for the rest.

    `rejected` means that the chunk did not begin at `offset`. A snapshot that is complete and durable is
    acknowledged by an AppendResponse for its index instead.
    """

    sender: NodeId
    to: NodeId
    term: Number
    index: Number
    offset: Number
    rejected: bool


class ReadIndexRequest(msgspec.Struct, frozen=True, array_like=True, gc=False, tag=10):
    """A follower asks for an index at which its reads are linearizable (thesis, 6.4)."""

    sender: NodeId
    to: NodeId
    term: Number
    number: Number


class ReadIndexResponse(msgspec.Struct, frozen=True, array_like=True, gc=False, tag=11):
    """The reads of request `number` are linearizable once everything up to `index` is applied."""

    sender: NodeId
    to: NodeId
    term: Number
    number: Number
    index: Number


Message = (
    VoteRequest
    | VoteResponse
    | Append
    | AppendResponse
    | Heartbeat
    | HeartbeatResponse
    | TimeoutNow
    | InstallSnapshot
    | SnapshotResponse
    | ReadIndexRequest
    | ReadIndexResponse
)

_encoder = msgspec.msgpack.Encoder()
_decoder = msgspec.msgpack.Decoder(list[Message])


def encode(messages: list[Message]) -> bytes:
    """Encodes a batch of messages for the wire. The transport adds the framing."""
    return _encoder.encode(messages)


def decode(data: bytes | bytearray | memoryview) -> list[Message]:
    """Decodes a batch of messages; raises MalformedMessage for invalid data."""
    try:
        return _decoder.decode(data)
    except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
        raise MalformedMessage(
            f"{len(data)} bytes from a peer are not a batch of Raft messages: {error}"
        ) from error
