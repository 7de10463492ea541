"""ReadIndex: batches reads into rounds that confirm the leadership (thesis, 6.4).

A read is linearizable at commit index c if the leader that committed c was still the leader after the read
arrived. Reads are queued, and a round confirms all queued reads at once. A leader confirms them with a
heartbeat to its voters, and a follower with a ReadIndexRequest to its leader. Only one round is in flight at
a time, so under load each round serves all the reads that arrived during the previous one.
"""

import random

from faultlab.systems.raft.core.messages import NodeId, ReadIndexRequest, ReadIndexResponse
from faultlab.systems.raft.core.state import State
from faultlab.systems.raft.errors import Busy

type Requester = int | tuple[NodeId, int]
"""The origin of a read: a local context, or a follower and its request number."""


_FIRST_NUMBER_BITS = 61


class ReadRounds[Read]:
    """The reads that wait for the next round, and the reads of the round in flight."""

    __slots__ = ("_in_round", "_limit", "_waiting", "can_start", "in_flight", "index", "number")

    def __init__(self, limit: int) -> None:
        self.number = 0
        """The number of the latest round."""
        self.index = 0
        """The commit index when the latest round began."""
        self.in_flight = False
        """Whether a round waits for its confirmation."""
        self.can_start = False
        """Whether reads are queued and no round is in flight."""
        self._limit = limit
        self._waiting: list[Read] = []
        self._in_round: list[Read] = []

    def enqueue(self, read: Read) -> None:
        """Queues a read for the next round; raises Busy at the limit."""
        if len(self._waiting) + len(self._in_round) >= self._limit:
            raise Busy(f"{self._limit} reads wait for the leader to be confirmed; try again later")
        self._waiting.append(read)
        self.can_start = not self.in_flight

    def start(self, number: int, index: int) -> None:
        """Starts a round with all queued reads; `number` must increase."""
        self.number = number
        self.index = index
        self._in_round = self._waiting
        self._waiting = []
        self.in_flight = bool(self._in_round)
        self.can_start = False

    def confirm(self, number: int) -> list[Read]:
        """Ends the round in flight and returns its reads, if its number is at most `number`; otherwise
        returns an empty list.
        """
        if number < self.number or not self._in_round:
            return []
        confirmed = self._in_round
        self._in_round = []
        self.in_flight = False
        self.can_start = bool(self._waiting)
        return confirmed

    def abandon(self) -> list[Read]:
        """Removes and returns all pending reads, both those of the round in flight and the queued ones."""
        abandoned = self._in_round + self._waiting
        self._in_round = []
        self._waiting = []
        self.in_flight = self.can_start = False
        return abandoned


class FollowerReads:
    """Handles the reads of a member that does not lead, by asking its leader for an index (thesis, 6.4).

    If no response arrives within a heartbeat interval, the request is repeated with the same number.
    """

    __slots__ = ("_next_number", "_rounds", "_state", "_ticks")

    def __init__(self, state: State, rng: random.Random) -> None:
        self._state = state
        self._rounds: ReadRounds[int] = ReadRounds(state.config.max_waiting_reads)
        self._ticks = 0
        # A response to a request from before a restart must not match a new request. Adding the clock ensures
        # that even if the generator has the same seed.
        self._next_number = rng.getrandbits(_FIRST_NUMBER_BITS) + state.clock_ns()

    def enqueue(self, context: int) -> None:
        """Queues a read; raises Busy at the limit."""
        self._rounds.enqueue(context)

    def has_work(self) -> bool:
        """Returns whether `flush` would send a request."""
        return self._rounds.can_start

    def flush(self) -> None:
        """Sends one request for all queued reads, unless a request is already in flight."""
        if self._rounds.can_start:
            self._next_number += 1
            self._rounds.start(self._next_number, 0)
            self._send_request()

    def tick(self) -> None:
        """Advances one tick, and repeats a request that has had no response for a heartbeat interval."""
        if self._rounds.in_flight:
            self._ticks += 1
            if self._ticks >= self._state.config.heartbeat_ticks:
                self._send_request()

    def handle_response(self, response: ReadIndexResponse) -> None:
        """Releases the reads of the request in flight at the index that the leader names.

        A stale response is ignored.
        """
        if response.number == self._rounds.number:
            reads = self._rounds.confirm(response.number)
            self._state.read_states += [(context, response.index) for context in reads]

    def abandon(self) -> None:
        """Fails all pending reads, because the leader has changed or is unknown."""
        self._state.lost_reads += self._rounds.abandon()

    def _send_request(self) -> None:
        """Asks the leader, if known, for the current round's read index, and resets the tick count."""
        state = self._state
        self._ticks = 0
        if state.leader is not None:
            state.messages.append(ReadIndexRequest(state.id, state.leader, state.term, self._rounds.number))


def release_reads(state: State, reads: list[Requester], index: int) -> None:
    """Notifies each requester that its read is linearizable at `index`: the host by a read state, a follower
    by a ReadIndexResponse.
    """
    for requester in reads:
        if isinstance(requester, int):
            state.read_states.append((requester, index))
        else:
            node, number = requester
            state.messages.append(ReadIndexResponse(state.id, node, state.term, number, index))
