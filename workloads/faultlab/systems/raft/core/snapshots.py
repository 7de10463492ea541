"""Sends and receives snapshots in chunks (thesis, 5.3 and figure 5.3).

The leader sends a few chunks at a time. The follower accepts them in order, and responds with the offset that
it needs next. So a transfer resumes after a loss, and even under another leader, because the same snapshot
(index, term, checksum) has the same bytes everywhere. The first chunk is sent alone, as a probe for the
follower's offset.

A received snapshot is verified against its checksum before it replaces anything. A mismatch is the fault of
the leader or the network, so the follower drops the bytes and asks for the snapshot from its beginning.
"""

from typing import Literal

from faultlab.systems.raft.checksum import extend_crc32c
from faultlab.systems.raft.core.messages import (
    AppendResponse,
    InstallSnapshot,
    NodeId,
    SnapshotMeta,
    SnapshotResponse,
)
from faultlab.systems.raft.core.ready import CoreEvent, ReceivedChunk, SnapshotChunkRequest
from faultlab.systems.raft.core.state import State
from faultlab.systems.raft.errors import MalformedMessage

_STALLED_CHECKS_BEFORE_RESENDING = 4
"""There is one check per heartbeat, and a follower may need several heartbeats for the chunks in flight."""

_MAX_IGNORED_CHUNKS = 1024
"""The cap on the backoff for a corrupt snapshot. The first retry is immediate; later ones follow 16, 64, ...
ignored chunks. An unanswered leader sends one chunk per four heartbeats, so retries end up minutes apart and
waste no bandwidth."""


class SnapshotSender:
    """The leader's state of one snapshot transfer to one follower."""

    __slots__ = (
        "_acked_at_last_check",
        "_chunk_bytes",
        "_max_in_flight",
        "_probe",
        "_rewound_to",
        "_stalled_checks",
        "acked",
        "meta",
        "sent",
    )

    def __init__(self, meta: SnapshotMeta, chunk_bytes: int, limit: int) -> None:
        self.meta = meta
        self.acked = 0
        """The offset up to which the follower has acknowledged."""
        self.sent = 0
        """The offset up to which chunks were sent."""
        self._chunk_bytes = chunk_bytes
        self._max_in_flight = limit
        self._probe: Literal["due", "sent", "answered"] = "due"
        self._rewound_to = -1
        self._acked_at_last_check = 0
        self._stalled_checks = 0

    @property
    def in_flight(self) -> int:
        """The number of chunks that are sent but not acknowledged."""
        return -(-(self.sent - self.acked) // self._chunk_bytes)

    @property
    def is_responsive(self) -> bool:
        """Whether the follower has responded since the latest probe for its offset."""
        return self._probe == "answered"

    @property
    def is_at_start(self) -> bool:
        """Whether the first chunk is due, and the follower has acknowledged nothing."""
        return self._probe == "due" and not self.acked

    def take_next_chunks(self) -> list[tuple[int, int]]:
        """Returns (offset, length) of each chunk to send now, and counts these chunks as sent."""
        if self._probe == "due":
            self._probe = "sent"
            return [self._take_chunk()]
        chunks: list[tuple[int, int]] = []
        while (
            self._probe == "answered" and self.sent < self.meta.size and self.in_flight < self._max_in_flight
        ):
            chunks.append(self._take_chunk())
        return chunks

    def _take_chunk(self) -> tuple[int, int]:
        """Returns the offset and length of the next chunk, and counts the chunk as sent."""
        offset = self.sent
        length = min(self._chunk_bytes, self.meta.size - self.sent)
        self.sent += length
        return offset, length

    def handle_response(self, response: SnapshotResponse) -> None:
        """Records the offset that the follower needs next, and rewinds to it if a chunk was rejected.

        Raises MalformedMessage if the offset is out of range.
        """
        offset = response.offset
        if not 0 <= offset <= self.meta.size:
            raise MalformedMessage(
                f"{response.sender} wants byte {offset} of a snapshot of {self.meta.size} bytes"
            )
        self._probe = "answered"
        if response.rejected:
            # Every chunk after a lost one is rejected; act only on the first rejection.
            if offset != self._rewound_to:
                self.acked = self.sent = self._rewound_to = offset
        elif offset > self.acked:
            self.acked = offset
            self.sent = max(self.sent, offset)
            self._rewound_to = -1

    def retry_if_stalled(self) -> None:
        """Rewinds to the acknowledged offset after several calls without progress, since chunks were lost."""
        self._stalled_checks = self._stalled_checks + 1 if self.acked == self._acked_at_last_check else 0
        self._acked_at_last_check = self.acked
        if self._stalled_checks == _STALLED_CHECKS_BEFORE_RESENDING:
            self._stalled_checks = 0
            self.sent = self.acked
            self._probe = "due"
            self._rewound_to = -1


class SnapshotReceiver:
    """Receives and verifies the leader's snapshot on a follower."""

    __slots__ = (
        "_checksum",
        "_chunks_to_ignore",
        "_failures",
        "_meta",
        "_next_offset",
        "_state",
        "_term",
        "refused",
    )

    def __init__(self, state: State) -> None:
        self._state = state
        self._meta: SnapshotMeta | None = None
        self._term = 0
        self._next_offset = 0
        self._checksum = 0
        """The checksum of the bytes received so far, up to `_next_offset`."""
        self._failures = 0
        """How often the current leader's snapshot failed verification."""
        self._chunks_to_ignore = 0
        """The number of chunks left unanswered before the next attempt."""
        self.refused = 0
        """The total number of snapshots that failed verification."""

    def handle_chunk(self, message: InstallSnapshot) -> None:
        """Hands the next chunk to the host and responds; a chunk out of order is rejected.

        After the last chunk, installs the snapshot if it is intact. A snapshot that the log already covers is
        committed and acknowledged at once. Raises MalformedMessage for an impossible range, index or term.
        """
        state = self._state
        log = self._state.log
        meta = message.meta
        end = message.offset + len(message.data)
        if not 0 <= message.offset <= end <= meta.size or meta.index < 1 or meta.term > message.term:
            raise MalformedMessage(
                f"{message.sender} sent bytes {message.offset} to {end} of a snapshot of {meta.size} bytes"
                f" up to entry {meta.index} of term {meta.term}; expected them within it"
            )
        if meta.index <= log.commit or log.matches(meta.index, meta.term):
            log.commit = max(log.commit, meta.index)
            self._acknowledge_snapshot(message.sender, meta.index)
            return
        if not self._is_current(meta):
            if self._meta is not None and message.term == self._term and meta.index < self._meta.index:
                return  # A late chunk. Only a new leader may switch to an older snapshot.
            self._meta = meta
            self._restart(failures=0)
        elif message.term != self._term:
            self._failures = self._chunks_to_ignore = (
                0  # the damaged snapshot may have been the previous leader's
            )
        self._term = message.term
        if self._chunks_to_ignore:
            self._chunks_to_ignore -= 1
            return
        if message.offset != self._next_offset or (not message.data and meta.size > self._next_offset):
            self._send_offset(message.sender, meta, rejected=True)
            return
        self._checksum = extend_crc32c(self._checksum, message.data)
        if end == meta.size and self._checksum != meta.checksum:
            self._refuse(message)
            return
        state.received.append(ReceivedChunk(meta, message.offset, message.data))
        self._next_offset = end
        if end == meta.size:
            self._install(meta)
            self._acknowledge_snapshot(message.sender, meta.index)
        else:
            self._send_offset(message.sender, meta, rejected=False)

    def _is_current(self, meta: SnapshotMeta) -> bool:
        """Returns whether `meta` describes the snapshot that is being received."""
        current = self._meta
        return current is not None and (current.index, current.term, current.size, current.checksum) == (
            meta.index,
            meta.term,
            meta.size,
            meta.checksum,
        )

    def _restart(self, failures: int) -> None:
        """Starts again at offset 0, with a back-off if verification has failed more than once."""
        self._next_offset = self._checksum = 0
        self._failures = failures
        self._chunks_to_ignore = min(4**failures, _MAX_IGNORED_CHUNKS) if failures > 1 else 0

    def _refuse(self, message: InstallSnapshot) -> None:
        """Discards a snapshot whose checksum is wrong, emits SnapshotRefused, and asks the leader to start
        again unless chunks are now being ignored. The next chunk at offset 0 starts a new file.
        """
        state = self._state
        meta = message.meta
        checksum = self._checksum
        self._restart(self._failures + 1)
        self.refused += 1
        if not self._chunks_to_ignore:
            self._send_offset(message.sender, meta, rejected=True)
        state.events.append(
            CoreEvent(
                type="SnapshotRefused",
                term=state.term,
                leader=message.sender,
                index=meta.index,
                detail=f"{meta.size} bytes with checksum {checksum:08x} arrived, but {meta.checksum:08x} "
                f"was announced ({self._failures} times so far)",
            )
        )

    def _install(self, meta: SnapshotMeta) -> None:
        """Ends the transfer, makes the snapshot the base of the log, and emits SnapshotInstalled."""
        state = self._state
        self._meta = None
        state.log.install(meta, keep_rest=state.config.break_rule == "installKeepsLog")
        state.snapshot = meta
        state.events.append(CoreEvent(type="SnapshotInstalled", term=state.term, index=meta.index))

    def _acknowledge_snapshot(self, leader: NodeId, index: int) -> None:
        """Tells the leader, after the next persist, that this member's log matches up to `index`."""
        state = self._state
        state.after_persist.append(
            AppendResponse(state.id, leader, state.term, index, False, 0, 0, state.config.log_version)
        )

    def _send_offset(self, leader: NodeId, meta: SnapshotMeta, *, rejected: bool) -> None:
        """Tells the leader, after the next persist, which byte of the snapshot is expected next."""
        state = self._state
        state.after_persist.append(
            SnapshotResponse(state.id, leader, state.term, meta.index, self._next_offset, rejected)
        )


def request_chunk(state: State, to: NodeId, meta: SnapshotMeta, offset: int, length: int) -> None:
    """Asks the host to read and send one chunk."""
    state.chunks.append(SnapshotChunkRequest(state.id, to, state.term, meta, offset, length))
