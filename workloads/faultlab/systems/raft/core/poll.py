"""A poll finds out whether a follower would win the election of a leadership transfer (succession.py).

It is a pre-vote (thesis, 9.6) that the leader asks for in a heartbeat. It changes no term and no role, so the
leader goes on serving. Like the real election, it needs a sync by the follower, and then a round trip and a
sync by each voter of a majority, all within an election timeout. So it fails if links or disks are missing,
hung or too slow. Logs are not compared, because a transfer gives its target the whole log first.
"""

from faultlab.systems.raft.core.messages import NodeId, VoteRequest, VoteResponse
from faultlab.systems.raft.core.state import State


class Poll:
    """One member's latest poll."""

    __slots__ = ("_deadline", "_state", "_votes")

    def __init__(self, state: State) -> None:
        self._state = state
        self._deadline = 0
        """The tick at which the poll ends, which also identifies it in messages."""
        self._votes: dict[NodeId, bool] = {}

    def advance(self) -> bool:
        """Returns whether the current poll is won, and starts a new one if that has ended."""
        state = self._state
        if state.now < self._deadline:
            return state.quorum.outcome(self._votes) == "won"
        self._deadline = state.now + state.config.election_ticks
        self._votes = {state.id: True}
        state.must_sync = True
        log = state.log
        state.after_persist += [
            VoteRequest(
                state.id, peer, state.term + 1, log.last_index, log.last_term, True, True, self._deadline
            )
            for peer in state.list_other_voters()
        ]
        return False

    def record_vote(self, response: VoteResponse) -> None:
        """Counts a vote, unless it belongs to an earlier poll."""
        if response.poll == self._deadline:
            self._votes[response.sender] = response.granted
