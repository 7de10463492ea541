"""Decides when a leader transfers its leadership of its own accord, and to whom.

A leader makes way for a voter of higher priority, and for any voter while it is stalled. It is stalled if its
own disk, or so many voters that the others are no majority, have stopped storing entries. Check-quorum does
not notice that, because a member whose disk hangs still sends and answers heartbeats.

A transfer that fails interrupts the service, so the successor must first win a poll (poll.py). If none does,
for example because every disk is slow, the leader stays.
"""

from collections.abc import Mapping

from faultlab.systems.raft.core.configuration import name_of
from faultlab.systems.raft.core.messages import NodeId
from faultlab.systems.raft.core.progress import Progress
from faultlab.systems.raft.core.state import State
from faultlab.systems.raft.core.transfer import TRANSFER_COOLDOWN_TIMEOUTS

STALL_TIMEOUTS = 2
"""A leader is stalled after this many election timeouts without progress.

A poll fits two syncs into one timeout. So disks that are equally slow cannot both stall a leader and win a
poll, and the leadership does not circle among them.
"""


class Succession:
    """One leader's search for a successor. Times are ticks since it was elected."""

    __slots__ = ("_progress", "_state")

    def __init__(self, state: State) -> None:
        self._state = state
        self._progress: dict[NodeId, tuple[int, int]] = {}
        """Each member's last synced entry, and the tick at which it last advanced or lacked nothing."""

    def choose_successor(self, peers: Mapping[NodeId, Progress], now: int) -> NodeId | None:
        """Returns the voter to transfer the leadership to, if any. Call it once per heartbeat interval.

        Also decides which followers the next heartbeats ask for a poll.
        """
        state = self._state
        config = state.config
        is_stalled = self._check_stall(peers, now)
        own_priority = self._get_priority(state.id)
        winners: list[NodeId] = []
        for node, peer in peers.items():
            peer.is_polled = (
                (is_stalled or self._get_priority(node) > own_priority)
                and now >= config.election_ticks
                and node in state.configuration.voters
                and peer.is_active(now, config)
                and state.now >= state.cooldowns.get(name_of(node), 0)
            )
            if peer.is_polled and peer.won_poll and peer.match >= state.log.commit:
                winners.append(node)
        successor = max(winners, key=self._get_priority, default=None)
        if successor is not None:
            cooldown_ticks = TRANSFER_COOLDOWN_TIMEOUTS * config.election_ticks
            state.cooldowns[name_of(successor)] = state.now + cooldown_ticks
        return successor

    def _check_stall(self, peers: Mapping[NodeId, Progress], now: int) -> bool:
        """Records each member's progress, and returns whether this leader is stalled."""
        state = self._state
        own_progress_at = self._record_progress(state.id, state.log.synced, now)
        for node, peer in peers.items():
            if peer.snapshot_sender is not None and peer.snapshot_sender.is_responsive:
                self._progress[node] = (peer.match, now)
            else:
                self._record_progress(node, peer.match, now)
        quorum_progress_at = state.quorum.find_agreed_value(lambda node: self._progress[node][1])
        return now - min(own_progress_at, quorum_progress_at) >= STALL_TIMEOUTS * state.config.election_ticks

    def _record_progress(self, node: NodeId, synced: int, now: int) -> int:
        """Records how far a member has synced, and returns when it last advanced or lacked nothing."""
        previous = self._progress.get(node)
        if previous is None or synced != previous[0] or synced == self._state.log.last_index:
            self._progress[node] = (synced, now)
        return self._progress[node][1]

    def _get_priority(self, node: NodeId) -> int:
        return self._state.config.priorities.get(name_of(node), 0)
