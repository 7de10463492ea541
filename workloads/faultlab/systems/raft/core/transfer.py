"""Leadership transfer: the leader brings one voter up to date and asks it to campaign (thesis, 3.10)."""

from collections.abc import Mapping

from faultlab.systems.raft.core.messages import NodeId, TimeoutNow
from faultlab.systems.raft.core.progress import Progress
from faultlab.systems.raft.core.ready import CoreEvent
from faultlab.systems.raft.core.state import State
from faultlab.systems.raft.errors import Busy, UnsuitableTarget

TRANSFER_COOLDOWN_TIMEOUTS = 10
"""The minimum interval between automatic transfers, in election timeouts.

Leaders transfer automatically to a better successor (succession.py), and for a membership change.
"""


class Transfer:
    """A leader's transfer of its leadership, if one is in progress.

    During a transfer nothing may be proposed, so that the target can catch up. The transfer is aborted after
    an election timeout, because the target may be down. It does no harm if the target still campaigns later.
    """

    __slots__ = ("_deadline", "_sent_timeout_now", "_state", "to")

    def __init__(self, state: State) -> None:
        self._state = state
        self.to: NodeId | None = None
        """The intended successor."""
        self._sent_timeout_now = False
        self._deadline = 0

    def begin(self, to: NodeId, now: int) -> None:
        """Starts a transfer to `to` at the leader's tick `now`.

        Raises UnsuitableTarget unless `to` is another voter, and Busy during a transfer to another member.
        """
        state = self._state
        if to not in state.configuration.voters or to == state.id:
            raise UnsuitableTarget(
                f"{to} is not another voter ({', '.join(state.configuration.voters)}); name one of them"
            )
        if self.to is not None:
            if self.to != to:
                raise Busy(f"the leadership is being handed over to {self.to}; try again later")
            return
        self.to = to
        self._sent_timeout_now = False
        self._deadline = now + state.config.election_ticks
        self._emit("begun")

    def raise_if_in_progress(self) -> None:
        """Raises Busy while a transfer is in progress."""
        if self.to is not None:
            raise Busy(f"the leadership is being handed over to {self.to}; try again later")

    def tick(self, now: int) -> bool:
        """Aborts the transfer after an election timeout; returns whether it did."""
        if self.to is None or now < self._deadline:
            return False
        self._emit("given up")
        self.to = None
        return True

    def cancel_unless_voter(self) -> None:
        """Cancels the transfer if its target is no longer a voter."""
        if self.to is not None and self.to not in self._state.configuration.voters:
            self._emit("given up")
            self.to = None

    def advance(self, peers: Mapping[NodeId, Progress]) -> bool:
        """Sends TimeoutNow once the target has the whole log; returns whether this call sent it."""
        state = self._state
        if self.to is None or self._sent_timeout_now or peers[self.to].match < state.log.last_index:
            return False
        self._sent_timeout_now = True
        state.messages.append(TimeoutNow(state.id, self.to, state.term))
        return True

    def _emit(self, detail: str) -> None:
        """Emits a LeadershipTransfer event that names the transfer's target as the leader."""
        state = self._state
        state.events.append(
            CoreEvent(type="LeadershipTransfer", term=state.term, leader=self.to, detail=detail)
        )
