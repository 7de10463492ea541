"""Role transitions between follower, pre-candidate, candidate and leader.

Paper, 5.1 and 5.2; thesis, 3.10 (asked to take over), 4.2.2 (removed), 6.2 (resigning) and 9.6 (pre-vote).
All changes of term, role and leader are here.
"""

import random

from faultlab.systems.raft.core.election import CampaignKind, Election
from faultlab.systems.raft.core.messages import (
    Append,
    Heartbeat,
    HeartbeatResponse,
    InstallSnapshot,
    Message,
    NodeId,
    VoteRequest,
    VoteResponse,
)
from faultlab.systems.raft.core.reads import FollowerReads
from faultlab.systems.raft.core.ready import CoreEvent
from faultlab.systems.raft.core.replication import Leadership
from faultlab.systems.raft.core.state import State
from faultlab.systems.raft.errors import NotLeader


class Roles:
    """Switches one member between the roles, and holds the state of its current role."""

    __slots__ = ("_state", "election", "follower_reads", "leadership")

    def __init__(self, state: State, rng: random.Random) -> None:
        """Starts as a follower that knows no leader."""
        self._state = state
        self.election = Election(state, rng)
        self.follower_reads = FollowerReads(state, rng)
        """The reads of a member that does not lead."""
        self.leadership: Leadership | None = None
        """The leader state; None unless this member leads."""

    def require_leadership(self) -> Leadership:
        """Returns the leader state; raises NotLeader if this member does not lead."""
        if self.leadership is None:
            raise NotLeader(self._state.leader)
        return self.leadership

    def tick(self) -> None:
        """Advances one tick, which may make a leader step down or another member campaign."""
        self._state.now += 1
        self._state.promise.expire_stored_promise()
        if self.leadership is not None:
            if not self.leadership.tick():
                self._step_down("no majority was heard", self._state.config.election_ticks)
            return
        self.follower_reads.tick()
        if self.election.tick():
            self._on_election_timeout()

    def on_leader_disconnected(self) -> None:
        """Campaigns early because the leader's process ended. Applies only with pre-vote and without
        leases."""
        state = self._state
        config = state.config
        if (
            self.leadership is None
            and state.leader is not None
            and config.pre_vote
            and config.reads != "lease"
        ):
            self._forget_leader(f"{state.leader} has closed its connection", None)
            self.election.campaign_early()

    def enter_later_term(self, message: Message) -> bool:
        """Becomes a follower in a message's later term; returns whether to handle the message.

        A pre-vote request or a granted pre-vote leaves the term unchanged. Returns False only for a vote
        request that is ignored because the leader is alive.
        """
        if isinstance(message, VoteRequest):
            if not message.transfer and self.election.ignores_campaigns():
                return False
            if not message.pre_vote:
                self._become_follower(message.term, None)
        elif isinstance(message, Append | Heartbeat | InstallSnapshot):
            self._become_follower(message.term, message.sender)
        elif not (isinstance(message, VoteResponse) and message.pre_vote and message.granted):
            self._become_follower(message.term, None)
        return True

    def reject_earlier_term(self, message: Message) -> None:
        """Tells a candidate or leader of an earlier term that its term is over (paper, 5.1)."""
        state = self._state
        if isinstance(message, VoteRequest):
            self.election.refuse(message)
        elif isinstance(message, Append | Heartbeat | InstallSnapshot):
            state.send_term(HeartbeatResponse(state.id, message.sender, state.term, 0))

    def accept_leader(self, sender: NodeId) -> bool:
        """Records contact with the leader of this term, and returns whether to handle its message.

        A second leader in one term violates election safety, which is reported. This member then follows the
        second leader, unless it leads itself: then it keeps leading and returns False.
        """
        state = self._state
        if state.leader != sender:
            if state.leader is not None:
                first, second = sorted((state.leader, sender))
                state.report_violation(
                    "election safety", f"term {state.term} has two leaders, {first} and {second}"
                )
            if self.leadership is not None:
                return False
            self._become_follower(state.term, sender)
        self.election.reset_on_leader_contact()
        return True

    def count_vote(self, response: VoteResponse) -> None:
        """Counts a vote, and changes the role if that decides the election."""
        result = self.election.record_vote(response)
        if result == "won":
            self._on_election_won()
        elif result == "lost":
            self._become_follower(self._state.term, None)

    def _on_election_won(self) -> None:
        """Starts the real election after a won pre-vote, or becomes leader after a won election."""
        if self._state.role == "preCandidate":
            self._campaign("vote")
        else:
            self._become_leader()

    def _campaign(self, kind: CampaignKind) -> None:
        """Abandons pending follower reads and starts a campaign, which a sole voter may win at once."""
        self.follower_reads.abandon()
        if self.election.campaign(kind):
            self._on_election_won()

    def _on_election_timeout(self) -> None:
        """Forgets the leader and campaigns, or only restarts the timer if this member may not campaign."""
        state = self._state
        if state.leader is not None:
            self._forget_leader(f"{state.leader} was not heard", self.election.elapsed)
        if self.election.can_campaign():
            self._campaign("preVote" if state.config.pre_vote else "vote")
        else:
            self.election.restart_timer()

    def handle_timeout_now(self) -> None:
        """Campaigns immediately and without a pre-vote, at the leader's request (thesis, 3.10)."""
        if self.leadership is None and self.election.can_campaign():
            self._campaign("transfer")

    def _step_down(self, detail: str, ticks: int | None = None) -> None:
        """Emits LeaderLost with `detail` as the reason, and becomes a follower in the same term."""
        self._forget_leader(detail, ticks)
        self._become_follower(self._state.term, None)

    def step_down_if_removed(self) -> None:
        """Steps down if this leader's removal from the cluster is committed (thesis, 4.2.2)."""
        if self.leadership is not None and self.leadership.must_step_down:
            self.leadership.appoint_successor()
            self._step_down("this member was removed")

    def _forget_leader(self, detail: str, ticks: int | None) -> None:
        """Emits LeaderLost, forgets the leader and fails the reads that were waiting for it."""
        state = self._state
        state.events.append(
            CoreEvent(type="LeaderLost", term=state.term, leader=state.leader, detail=detail, ticks=ticks)
        )
        state.leader = None
        self.follower_reads.abandon()

    def _become_leader(self) -> None:
        """Takes the leader's role, emits LeaderElected, and creates this term's `Leadership`."""
        state = self._state
        state.leader = state.id
        state.set_role("leader")
        state.events.append(CoreEvent(type="LeaderElected", term=state.term, leader=state.id))
        self.leadership = Leadership(state)

    def _become_follower(self, term: int, leader: NodeId | None) -> None:
        """Becomes a follower in `term`, which is the current or a later term, and fails the pending reads.

        `leader` is None if unknown. A later term clears the vote. The election timer restarts unless the
        member was a follower already and `leader` is None.
        """
        state = self._state
        if term > state.term:
            state.term = term
            state.vote = None
        if self.leadership is not None:
            state.lost_reads += self.leadership.abandon_reads()
            self.leadership = None
        self.follower_reads.abandon()
        # Another member's candidacy does not reset the election timer. Only stepping down or following a new
        # leader does (paper, 5.2).
        restarts_timer = state.role != "follower" or leader is not None
        state.leader = leader
        state.leader_log_version = 1
        if restarts_timer:
            self.election.restart_timer()
        state.set_role("follower")
        if leader is not None:
            state.events.append(CoreEvent(type="LeaderKnown", term=term, leader=leader))
