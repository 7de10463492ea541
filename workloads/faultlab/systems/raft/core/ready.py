"""The core's output to its host: a batch of work, and events for observers."""

from typing import Literal

import msgspec

from faultlab.contract.member import RaftRole
from faultlab.systems.raft.core.configuration import Configuration
from faultlab.systems.raft.core.messages import (
    Entry,
    HardState,
    InstallSnapshot,
    Message,
    NodeId,
    SnapshotMeta,
)

CoreEventType = Literal[
    "RoleChanged",
    "LeaderLost",
    "ElectionStarted",
    "LeaderElected",
    "LeaderKnown",
    "ConfigurationChanged",
    "SnapshotInstalled",
    "SnapshotRefused",
    "LeadershipTransfer",
    "InvariantViolated",
]


class CoreEvent(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """An event for observers; `MemberEvent` documents the types."""

    type: CoreEventType
    term: int
    role: RaftRole | None = None
    """RoleChanged: the new role."""
    leader: NodeId | None = None
    """LeaderKnown, LeaderElected: the leader. LeaderLost: the former leader. LeadershipTransfer: the
    successor. SnapshotRefused: the sender."""
    index: int | None = None
    """ConfigurationChanged, SnapshotInstalled, SnapshotRefused: the index of the entry or snapshot.

    InvariantViolated: the first affected entry, if any.
    """
    detail: str | None = None
    """ElectionStarted: `preVote`, `vote` or `transfer`.

    LeaderLost, SnapshotRefused: the reason. InvariantViolated: the invariant and the evidence.
    LeadershipTransfer: `begun` or `given up`. ConfigurationChanged: the members.
    """
    ticks: int | None = None
    """LeaderLost: the number of ticks without contact."""
    configuration: Configuration | None = None
    """ConfigurationChanged: the configuration now in force, committed or not."""


class SnapshotChunkRequest(msgspec.Struct, frozen=True, gc=False):
    """Asks the leader's host to read `length` bytes at `offset` of the snapshot `meta` and send them to `to`.

    The host may do so at any time, or never if the snapshot is gone. Without a response the core asks again,
    and switches to the latest snapshot if `meta` is no longer one of the latest two. A transfer begins at
    offset 0. The host should verify the file before it sends that chunk, because the follower detects damage
    only at the end.
    """

    sender: NodeId
    to: NodeId
    term: int
    meta: SnapshotMeta
    offset: int
    length: int

    def build_message(self, data: bytes) -> InstallSnapshot:
        """Builds the message that carries `data`."""
        return InstallSnapshot(self.sender, self.to, self.term, self.meta, self.offset, data)


class ReceivedChunk(msgspec.Struct, frozen=True, gc=False):
    """A chunk of an incoming snapshot.

    Chunks come in order and without gaps; `offset` 0 begins a new file.
    """

    meta: SnapshotMeta
    offset: int
    data: bytes


class Ready(msgspec.Struct, kw_only=True, gc=False):
    """A batch of work for the host. Process Readys in the order in which they came, each in these steps:

    1. Write `received` to the incoming snapshot file, in order. The first chunks of a later snapshot may
       follow those of `snapshot`. They begin a new file, so write them after step 2: see `split_received`.
    2. If `snapshot` is set, the incoming file is complete and the received bytes match their checksum. Make
       the file durable (fsync, rename, fsync the directory). Replace the log on disk with an empty one that
       begins after the snapshot's index, because the old log contradicts the snapshot or ends before it. Then
       load the state machine from the file; `committed` continues after its index. If the file does not match
       `snapshot` after all, the member must exit.
    3. Append `entries`, and then `hard_state`, to one log on disk.
    4. Send `messages`, and the chunks that `chunks` asks for. Neither has to wait for the disk.
    5. Send `after_persist` only once this Ready and all earlier ones are on disk: `received` written, and
       `snapshot`, `entries` and `hard_state` synced (fdatasync). A Ready without any of these waits only for
       the earlier ones. Pass a message for this member itself (a sole voter's own vote) to `Raft.step`. If
       anything was synced, call `Raft.persisted` with the last entry that was synced.
    6. Apply `committed`. A majority has these entries, so this need not wait for the disk either. A host that
       waits for the sync of the same Ready applies only entries that it has stored itself.

    Several Readys may be in progress at once: a later one's `messages` may be sent while an earlier one's
    entries are still being synced.
    """

    hard_state: HardState | None = None
    """The hard state to write; None if that of an earlier Ready need not be written again."""
    entries: list[Entry]
    """The entries to append. If the first one's index exists already, they replace the log from there on."""
    must_sync: bool = False
    """False if at most the commit index changed. Writing it may then wait for the next sync."""
    committed: list[Entry]
    """The entries to apply, in order. Each entry after the snapshot appears once in the life of this core."""
    messages: list[Message]
    after_persist: list[Message]
    chunks: list[SnapshotChunkRequest]
    received: list[ReceivedChunk]
    snapshot: SnapshotMeta | None = None
    read_states: list[tuple[int, int]]
    """(context, index): the read is linearizable once everything up to `index` is applied."""
    lost_reads: list[int]
    """The contexts of reads that a leader change aborted, without any effect."""
    events: list[CoreEvent]

    def split_received(self) -> tuple[list[ReceivedChunk], list[ReceivedChunk]]:
        """Returns the chunks to write before `snapshot` is installed, and those to write afterwards."""
        end = len(self.received)
        while self.snapshot is not None and self.received[end - 1].meta != self.snapshot:
            end -= 1
        return self.received[:end], self.received[end:]
