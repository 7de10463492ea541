"""Elections: the randomised timer, campaigns with and without pre-vote, and the granting of votes.

Paper, 5.2 and 5.4.1; thesis, 4.2.3 (ignoring campaigns while the leader is alive) and 9.6 (pre-vote). At most
one member wins a term: each member votes once per term, its vote is synced before the response is sent, and
any two majorities share a member.

A vote is granted even to a candidate outside the voter's configuration, because the candidate's configuration
may be newer (thesis, 4.1).
"""

import random
from collections.abc import Mapping
from typing import Literal

from faultlab.systems.raft.core.configuration import name_of
from faultlab.systems.raft.core.messages import NodeId, VoteRequest, VoteResponse
from faultlab.systems.raft.core.ready import CoreEvent
from faultlab.systems.raft.core.state import State

MAX_EARLY_CAMPAIGNS = 3
"""Consecutive early campaigns after the leader's process ends, before the normal timeout applies again."""
_MAX_RANKS_WAITED = 2
"""The limit on the extra election timeouts that a member of low priority waits."""

CampaignKind = Literal["preVote", "vote", "transfer"]


def may_vote(request: VoteRequest, voted_for: NodeId | None, last_term: int, last_index: int) -> bool:
    """Returns whether to vote for the candidate, given the last term and index of the voter's log.

    This is rule 2 of RequestVote (paper, figure 2).
    """
    if voted_for not in (None, request.sender):
        return False  # One vote in a term, so that a term has at most one leader (5.2).
    # A committed entry is on a majority. One of those must agree, and refuses a log that is behind (5.4.1).
    return (request.last_term, request.last_index) >= (last_term, last_index)


class Election:
    """One member's election timer and vote count."""

    __slots__ = (
        "_early_campaigns_left",
        "_elapsed",
        "_first_votes",
        "_is_blocking_election",
        "_last_leader",
        "_rng",
        "_state",
        "_timeout",
        "_votes",
    )

    def __init__(self, state: State, rng: random.Random) -> None:
        self._state = state
        self._rng = rng
        self._votes: dict[NodeId, bool] = {}
        self._early_campaigns_left = 0
        self._last_leader: NodeId | None = None
        self._first_votes: dict[NodeId, int] = {}
        """The first term in which each candidate got this member's vote since its last campaign or leader."""
        self._is_blocking_election = False
        """Whether this learner has refused a candidate's outdated log since its last campaign or leader."""
        self.restart_timer()

    def restart_timer(self) -> None:
        """Resets the timer to a random number of ticks in [election_ticks, 2 * election_ticks).

        Members of lower priority wait longer, so that members of higher priority campaign first.
        """
        config = self._state.config
        ticks = config.election_ticks
        self._elapsed = 0
        if self._early_campaigns_left:
            self._early_campaigns_left -= 1
            ticks = 2 * config.heartbeat_ticks
            self._timeout = 1 + self._rng.randrange(ticks)
        else:
            self._timeout = ticks + self._rng.randrange(ticks)
        if config.priorities:
            self._timeout += self._count_higher_priorities() * ticks

    def campaign_early(self) -> None:
        """Shortens the next few election timeouts to a few ticks, because there is probably no leader."""
        self._early_campaigns_left = MAX_EARLY_CAMPAIGNS
        self.restart_timer()

    def reset_on_leader_contact(self) -> None:
        """Restarts the timer with the same timeout, and renews the promise not to vote."""
        self._state.promise.renew()
        self._first_votes.clear()
        self._is_blocking_election = False
        self._reset_elapsed()

    def tick(self) -> bool:
        """Advances a non-leader by one tick; returns whether the election timeout has expired."""
        self._elapsed += 1
        return self._elapsed >= self._timeout and not self._state.promise.is_in_force

    @property
    def elapsed(self) -> int:
        """Ticks since the last leader contact, granted vote or campaign."""
        return self._elapsed

    @property
    def timeout(self) -> int:
        """The value of `elapsed` at which this member campaigns."""
        return self._timeout

    @property
    def votes(self) -> Mapping[NodeId, bool]:
        """The responses to this member's latest campaign: True if the vote was granted."""
        return self._votes

    def ignores_campaigns(self) -> bool:
        """Returns whether this member ignores campaigns for a later term because its leader is alive.

        Campaigns are ignored during a lease promise and, with pre-vote or check-quorum, if the member leads
        or has heard its leader within an election timeout.
        """
        state = self._state
        config = state.config
        if state.promise.is_in_force:
            return True
        return (
            (config.pre_vote or config.check_quorum)
            and state.leader is not None
            and (state.leader == state.id or self._elapsed < config.election_ticks)
        )

    def campaign(self, kind: CampaignKind) -> bool:
        """Requests votes for the next term, and returns whether this member has already won.

        A pre-vote does not enter the next term. Only a sole voter's pre-vote is won immediately.
        """
        state = self._state
        pre_vote = kind == "preVote"
        if pre_vote:
            term = state.term + 1
            state.set_role("preCandidate")
        else:
            state.term += 1
            state.vote = state.id
            term = state.term
            state.set_role("candidate")
        state.leader = None
        self._first_votes.clear()
        self._is_blocking_election = False
        self.restart_timer()
        self._votes = {state.id: True}
        state.events.append(CoreEvent(type="ElectionStarted", term=term, detail=kind))
        log = state.log
        transfer = kind == "transfer"
        for peer in state.list_other_voters():
            # In a real campaign, this waits until the new term and this member's own vote are synced.
            state.send_term(
                VoteRequest(state.id, peer, term, log.last_index, log.last_term, pre_vote, transfer)
            )
        won = state.quorum.outcome(self._votes) == "won"
        if won and not pre_vote:
            # A sole voter waits for its own disk: if a crash lost its vote, it could lead the same term again
            # with different entries. Its own response is delivered after the sync.
            self._votes = {}
            state.after_persist.append(VoteResponse(state.id, state.id, term, True, False))
            return False
        return won

    def record_vote(self, response: VoteResponse) -> Literal["won", "lost", "open"]:
        """Counts a vote, and returns the state of the election.

        A vote from an earlier campaign is ignored and yields "open". Only a member's first vote counts.
        """
        state = self._state
        if response.pre_vote:
            is_current = state.role == "preCandidate" and (
                not response.granted or response.term == state.term + 1
            )
        else:
            is_current = state.role == "candidate"
        if not is_current:
            return "open"
        self._votes.setdefault(response.sender, response.granted)
        return state.quorum.outcome(self._votes)

    def handle_vote_request(self, request: VoteRequest) -> None:
        """Grants or refuses a vote for the current term, or a pre-vote for the current or a later term.

        A member that waits to be added refuses, unless `votes_unconfigured` is set. So does a member whose
        lease promise is in force, except in a leadership transfer.
        """
        state = self._state
        is_learner = state.id in state.configuration.learners
        if is_learner and not request.poll and not self._may_vote(request, voted_for=None):
            self._is_blocking_election = True
        if not (state.config.votes_unconfigured or state.configuration.voters):
            # This member is waiting to be added, or was added and has lost its state.
            self.refuse(request)
        elif state.promise.is_in_force and not request.transfer:
            # This term may have come from a member that never had contact with the lease holder.
            self.refuse(request)
        elif request.poll:
            self._handle_poll(request)
        elif request.pre_vote:
            self._handle_pre_vote(request)
        else:
            self._handle_vote(request)

    def refuse(self, request: VoteRequest) -> None:
        """Refuses a vote. The response carries this member's term, so that an outdated candidate
        catches up. A poll gets no response, because that term would depose the leader that asked for it.
        """
        state = self._state
        if not request.poll:
            state.send_term(VoteResponse(state.id, request.sender, state.term, False, request.pre_vote))

    def can_campaign(self) -> bool:
        """Returns whether this member is a voter, or was one until a change that is still uncommitted.

        In the second case it may be the only member that can commit its removal (thesis, 4.2.2).

        A learner campaigns too after it has refused a candidate's outdated log. That candidate has a
        promotion of the learner that was overwritten elsewhere, and may be unable to win without its vote.
        The learner needs a majority of the voters, and leads only until it has brought them up to date.
        """
        state = self._state
        if state.configuration.has_vote(state.id) or self._is_blocking_election:
            return True
        log = state.log
        return log.history.latest_index > log.commit and any(
            configuration.has_vote(state.id) for configuration in log.history.since(log.commit)
        )

    def _reset_elapsed(self) -> None:
        """Restarts the timer and stops early campaigns, because a leader exists or is being elected."""
        self._elapsed = 0
        if self._early_campaigns_left:
            self._early_campaigns_left = 0
            self.restart_timer()

    def _count_higher_priorities(self) -> int:
        """Returns how many distinct priorities above this member's the voters have, up to
        `_MAX_RANKS_WAITED`. Remembers the last known leader and leaves it out, since a lost leader is not
        worth waiting for.
        """
        state = self._state
        self._last_leader = state.leader or self._last_leader
        priorities = state.config.priorities
        own_priority = priorities.get(name_of(state.id), 0)
        voter_priorities = {
            priorities.get(name_of(voter), 0)
            for voter in state.configuration.voters
            if voter != self._last_leader
        }
        return min(sum([priority > own_priority for priority in voter_priorities]), _MAX_RANKS_WAITED)

    def _handle_vote(self, request: VoteRequest) -> None:
        """Grants or refuses a real vote. The grant is sent once the vote is durable, and resets the timer
        unless an earlier vote for the same candidate has produced no leader."""
        state = self._state
        if not self._may_grant(request):
            self.refuse(request)
            return
        state.vote = request.sender
        # A candidate that hears no votes campaigns again and again. If each of those votes reset the timer,
        # a member with a longer timeout would never campaign itself.
        if self._first_votes.setdefault(request.sender, request.term) == request.term:
            self._reset_elapsed()
        state.after_persist.append(VoteResponse(state.id, request.sender, state.term, True, False))

    def _may_grant(self, request: VoteRequest) -> bool:
        """Returns whether to grant a real vote, as opposed to a pre-vote.

        The deliberate bug forgetVote disables both halves of the rule. Otherwise the first winner's no-op
        would make the log comparison reject all but simultaneous candidates, and hide the forgotten vote.
        """
        state = self._state
        if state.config.break_rule == "forgetVote":
            return True
        return self._may_vote(request, state.vote)

    def _may_vote(self, request: VoteRequest, voted_for: NodeId | None) -> bool:
        """Applies `may_vote` to this member's log.

        The deliberate bug electStale pretends that it is empty.
        """
        log = self._state.log
        if self._state.config.break_rule == "electStale":
            return may_vote(request, voted_for, 0, 0)
        return may_vote(request, voted_for, log.last_term, log.last_index)

    def _handle_poll(self, request: VoteRequest) -> None:
        """Grants a poll's pre-vote for a later term, after a sync such as a real vote would need."""
        state = self._state
        if request.term > state.term:
            state.must_sync = True
            state.after_persist.append(
                VoteResponse(state.id, request.sender, request.term, True, True, request.poll)
            )

    def _handle_pre_vote(self, request: VoteRequest) -> None:
        """Grants a pre-vote for a later term to an up-to-date candidate, or refuses. Records no vote."""
        state = self._state
        if request.term > state.term and self._may_vote(request, voted_for=None):
            state.messages.append(VoteResponse(state.id, request.sender, request.term, True, True))
        else:
            self.refuse(request)
