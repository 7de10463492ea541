"""Tracks one follower's replication progress on the leader, with flow control.

As in etcd/raft, a follower is in one of three states:

- probe: it is unknown where the logs match. The leader sends one append, and waits for its response or for a
  heartbeat response before it sends the next.
- replicate: the logs match. Appends are pipelined up to a limit, and `next` runs ahead of `match`.
- snapshot: the entries that the follower lacks are compacted, so it gets the snapshot (snapshots.py).

A rejection leads from replicate back to probe. An acknowledgement leads from the other states to replicate.
"""

from collections import deque
from typing import Literal

from faultlab.contract.member import PeerProgress
from faultlab.systems.raft.core.config import CoreConfig
from faultlab.systems.raft.core.log import RaftLog
from faultlab.systems.raft.core.messages import NodeId
from faultlab.systems.raft.core.snapshots import SnapshotSender


class Progress:
    """The leader's view of one follower."""

    __slots__ = (
        "_in_flight",
        "_match_at_last_check",
        "_round_began",
        "_round_end",
        "caught_up",
        "is_polled",
        "last_contact",
        "log_version",
        "match",
        "needs_empty_append",
        "next",
        "node",
        "paused",
        "probing",
        "round",
        "snapshot_sender",
        "stall_checked",
        "won_poll",
    )

    def __init__(self, node: NodeId, next_index: int, now: int = 0) -> None:
        self.node = node
        self.match = 0
        """The follower has synced the leader's log up to here."""
        self.next = next_index
        """The next entry to send."""
        self.probing = True
        self.paused = False
        """Whether a probe is waiting for its response."""
        self.snapshot_sender: SnapshotSender | None = None
        """The snapshot transfer in progress, if any."""
        self.needs_empty_append = False
        """Whether an append without entries is due, to find out whether the appends in flight were lost."""
        self.stall_checked = False
        """Whether `retry_if_stalled` has run since the last regular heartbeat."""
        self.round = 0
        """The latest heartbeat round that the follower has responded to."""
        self.last_contact = now
        """The leader's tick at which the follower was last heard from."""
        self.log_version: int | None = None
        """The follower's log format version; None until it has announced one."""
        self.caught_up = False
        """Whether a learner's latest catch-up round took less than an election timeout (thesis, 4.2.1)."""
        self.is_polled = False
        """Whether heartbeats ask the follower for a poll (poll.py)."""
        self.won_poll = False
        """Whether the follower's latest heartbeat response reported a won poll."""
        self._round_began = now
        self._round_end = next_index - 1
        self._in_flight: deque[int] = deque()
        self._match_at_last_check = -1

    def can_send(self, config: CoreConfig, log: RaftLog) -> bool:
        """Returns whether flow control allows another append with entries."""
        if self.probing:
            return not self.paused and self.snapshot_sender is None
        in_flight = self._in_flight
        return not in_flight or (
            len(in_flight) < config.max_inflight_messages
            and log.bytes_between(self.match, self.next - 1) < config.max_inflight_bytes
        )

    def record_sent(self, last_index: int) -> None:
        """Records an append with entries up to `last_index` as in flight, and moves `next` past them.

        While probing, only pauses sending.
        """
        if self.probing:
            self.paused = True
            return
        self.next = last_index + 1
        self._in_flight.append(last_index)

    def record_ack(self, index: int) -> bool:
        """Records an acknowledgement up to `index`; returns whether it raised `match`.

        Frees the acknowledged appends, and ends probing and a snapshot transfer, unless `match` is still
        below that snapshot.
        """
        advanced = index > self.match
        if advanced:
            self.match = index
        if self.snapshot_sender is not None:
            if self.match < self.snapshot_sender.meta.index:
                return advanced
            self.snapshot_sender = None
        in_flight = self._in_flight
        while in_flight and in_flight[0] <= index:
            in_flight.popleft()
        if self.probing:
            self.probing = self.paused = False
            self.next = self.match + 1
        elif self.next <= self.match:
            self.next = self.match + 1
        return advanced

    def record_rejection(self, index: int, max_match: int) -> bool:
        """Handles the rejection of an append after `index`; the logs match at most up to `max_match`.

        Returns False if the rejection was stale.
        """
        if index <= self.match or self.snapshot_sender is not None:
            # The rejection is late, or the follower has lost entries that it had synced. Nothing is resent
            # before the next `retry_if_stalled`.
            return False
        if self.probing:
            if index != self.next - 1:
                return False
            self.next = max(min(index, max_match + 1), self.match + 1)
        else:
            self.probing = True
            self.needs_empty_append = False
            self.next = self.match + 1
            self._in_flight.clear()
        self.paused = False
        return True

    def send_snapshot(self, sender: SnapshotSender) -> None:
        """Switches to sending a snapshot, because the entries that the follower needs are compacted."""
        self.snapshot_sender = sender
        self.probing = True
        self.paused = self.needs_empty_append = False
        self._in_flight.clear()

    def retry_if_stalled(self) -> None:
        """Recovers from lost messages when a follower answers heartbeats but lacks entries.

        Lets a snapshot transfer retry, resumes probing, or asks for an empty append if `match` has not moved
        since the last call.
        """
        self.stall_checked = True
        if self.snapshot_sender is not None:
            self.snapshot_sender.retry_if_stalled()
        elif self.probing:
            self.paused = False
        elif self.match == self._match_at_last_check:
            self.needs_empty_append = True
        self._match_at_last_check = self.match

    def track_catch_up(self, now: int, last_index: int, election_ticks: int) -> None:
        """Tracks a learner's catch-up rounds; each replicates the log as of its start (thesis, 4.2.1)."""
        if self.match >= self._round_end:
            self.caught_up = now - self._round_began < election_ticks
            self._round_began = now
            self._round_end = last_index

    def is_active(self, now: int, config: CoreConfig) -> bool:
        """Returns whether the follower is in the state replicate and responded within an election timeout."""
        return not self.probing and now - self.last_contact < config.election_ticks

    def to_status(self, learner: bool = False) -> PeerProgress:
        """Returns the follower's entry in the leader's status: its match index, how much is in flight, and
        whether it is being probed, replicated to or sent a snapshot.
        """
        state: Literal["probe", "replicate", "snapshot"] = "replicate"
        in_flight = len(self._in_flight)
        if self.snapshot_sender is not None:
            state = "snapshot"
            in_flight = self.snapshot_sender.in_flight
        elif self.probing:
            state = "probe"
            in_flight = int(self.paused)
        return PeerProgress(
            match_index=self.match,
            in_flight=in_flight,
            state=state,
            learner=learner,
            language=self.log_version,
        )
