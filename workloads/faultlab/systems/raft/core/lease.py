"""The leader's lease: reads need no heartbeat round while no other leader can exist (thesis, 6.4.1).

In each heartbeat response a member promises not to vote for a stated time (promise.py). A promise of length p
in the response to a heartbeat sent at time t lasts at least until t + p. No other leader can be elected while
a majority's promises last, unless this leader asks for it: a transfer disables the lease for the rest of the
term. The voters choose the duration, because their settings may differ from the leader's, for example during
a rolling update, and they may have leases switched off.

The times come from two members' monotonic clocks. The lease assumes that within an election timeout their
rates differ by at most `max_clock_drift_percent`, and that neither clock stops while its process exists, as
it does in a frozen virtual machine. If the assumption fails, a deposed leader may serve a stale read; nothing
else depends on it. A process that is merely paused is safe, because its clock keeps running.

Voters therefore measure their promises on their clocks too, not in ticks. A member that has just started
grants no vote for as long as it may have promised before.
"""

from collections import deque

from faultlab.systems.raft.core.messages import NodeId
from faultlab.systems.raft.core.state import State


class Lease:
    """One leader's lease: tracks heartbeat send times and how long each voter has promised not to vote."""

    __slots__ = (
        "_disabled",
        "_end_ns",
        "_latest_round",
        "_length_ns",
        "_promise_ends_ns",
        "_send_times_ns",
        "_state",
    )

    def __init__(self, state: State) -> None:
        config = state.config
        self._state = state
        self._length_ns = config.election_ticks * config.tick_ns
        self._latest_round = 0
        self._send_times_ns: deque[int] = deque()
        """Send times of the rounds up to `_latest_round`.

        Those older than an election timeout are dropped.
        """
        self._promise_ends_ns: dict[NodeId, int] = {}
        self._end_ns = 0
        self._disabled = config.reads != "lease"

    def record_heartbeat(self, number: int) -> None:
        """Records now as the send time of round `number`, and forgets the rounds older than a lease.

        Does nothing if the lease is disabled.
        """
        if self._disabled:
            return
        send_times = self._send_times_ns
        now = self._state.clock_ns()
        while send_times and now - send_times[0] >= self._length_ns:
            send_times.popleft()
        send_times.append(now)
        self._latest_round = number

    def record_promise(self, voter: NodeId, number: int, promise_ns: int) -> None:
        """Records a voter's promise for heartbeat `number`, capped at this leader's election timeout."""
        age = self._latest_round - number
        if 0 <= age < len(self._send_times_ns):
            until = self._send_times_ns[-1 - age] + self._subtract_drift(min(promise_ns, self._length_ns))
            self._promise_ends_ns[voter] = max(until, self._promise_ends_ns.get(voter, 0))

    def update_expiry(self) -> None:
        """Recomputes the lease's end from the promises of a quorum, unless the lease is disabled."""
        if not self._disabled:
            self._end_ns = self._state.quorum.find_agreed_value(self._get_promise_end)

    def discard_promises(self) -> None:
        """Ends the lease and discards the promises so far, because the voters have changed."""
        self._promise_ends_ns.clear()
        self._end_ns = 0

    def disable(self) -> None:
        """Disables the lease for this term, since a transfer target may campaign at any time."""
        self._disabled = True
        self._send_times_ns.clear()

    @property
    def is_valid(self) -> bool:
        """Whether the lease is enabled and has not ended, so that no other leader can have been elected."""
        if self._disabled or not self._end_ns:
            return False
        if self._state.config.break_rule == "leaseForever":
            return True
        return self._state.clock_ns() < self._end_ns

    @property
    def period_ns(self) -> tuple[int, int] | None:
        """The start and end of the latest lease on this member's clock, or None if it has none."""
        if self._disabled or not self._end_ns:
            return None
        return self._end_ns - self._subtract_drift(self._length_ns), self._end_ns

    def _get_promise_end(self, voter: NodeId) -> int:
        """Returns when the voter's promise ends. The leader itself does not vote while it leads."""
        if voter == self._state.id and self._send_times_ns:
            return self._send_times_ns[-1] + self._subtract_drift(self._length_ns)
        return self._promise_ends_ns.get(voter, 0)

    def _subtract_drift(self, promise_ns: int) -> int:
        """Returns the duration of a voter's promise, shortened by the maximum clock drift."""
        return promise_ns * (100 - self._state.config.max_clock_drift_percent) // 100
