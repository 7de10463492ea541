"""Decides which server leads. No I/O: `receive_report` takes reports, and `step` returns what the server is
to do next.

PostgreSQL replicates, but leaves failover to others. These are the usual ways to do it:

    none     Only the first leader is ever promoted.
    timeout  Of the replicas that hear each other but not the leader, the first promotes itself. Nothing stops
             the old leader, and nobody compares logs.
    quorum   An election as in Raft, and a lease for the leader.
    fenced   The same, and the winner has the old leader's pod ended before it is promoted.

With `quorum` and `fenced` two invariants hold.

**At most one server is a primary.** A leader's lease counts from its own clock reading that a majority has
echoed, and lasts two thirds of `after`. A member that echoes votes for nobody in the following `after`.
Any two majorities share a member, so the lease has run out before another candidate wins. A server ends its
own time as primary when the lease runs out, even if its agent is dead.

**A new leader has every write that a replica acknowledged in time.** A commit is on the leader and on `acks`
replicas, and an election asks `votes` members:

    (1 + acks) + votes > members

So one voter has the commit, and it refuses a candidate whose log is behind its own. A member detaches from
the old leader before it names its position, so it acknowledges nothing afterwards. With `acks` = 0 that would
take the old leader's own vote: a majority decides all the same, and writes can be lost.

In every mode a server starts as a standby, and follows a leader only if its log is a prefix of the leader's.
Otherwise its data is replaced, and the writes that only it had are gone.
"""

import math
from collections.abc import Sequence
from typing import Final

from faultlab.contract.postgres import FailoverAgentSettings, Fence
from faultlab.systems.postgres.messages import (
    Action,
    Clone,
    Create,
    Detach,
    DurableState,
    Epoch,
    Follow,
    History,
    Promote,
    Report,
    Role,
    Server,
)

LEASE_SHARE: Final = 2 / 3
"""The lease as a share of `after`. The rest allows for clock drift and for stopping the server."""
MAX_REPORT_AGE_S: Final = 1.0
"""How long a report counts."""
STUCK_S: Final = 20.0
"""A replica that is behind and replays nothing for this long lacks log that the leader no longer has."""


def votes_needed(members: int, acks: int) -> int:
    """Returns the votes that an election needs: a majority that includes a holder of every synchronous
    commit.
    """
    majority = members // 2 + 1
    return max(majority, members - acks) if acks else majority


def is_prefix(server: Server, history: History) -> bool:
    """Returns whether a settled server's log is the beginning of the log with this later history."""
    known = len(server.history)
    return (
        0 < known < len(history) and history[:known] == server.history and server.lsn <= history[known].start
    )


def _get_settled_positions(peers: list[Report]) -> dict[str, tuple[int, int]]:
    """Returns the log position of each peer whose server is running and settled, by member."""
    return {peer.member: peer.server.position for peer in peers if peer.server and peer.server.settled}


class FailoverAgent:
    """One member's decisions. Times are seconds on a monotonic clock of its own.

    After each `step` the host stores `durable`, passes `lease_until` on to the server, performs the action,
    and sends `report` to all others, in this order.
    """

    def __init__(
        self,
        name: str,
        members: Sequence[str],
        settings: FailoverAgentSettings,
        durable: DurableState,
        now: float,
    ) -> None:
        self.name = name
        self.durable = durable
        self.role: Role = "replica"
        self.leader: str | None = None
        self.lease_until = -math.inf
        """Until when the server may be a primary."""
        self.fence: Fence | None = None
        """The members whose end must be confirmed by `confirm_fence` before the promotion."""
        self.resigned_because = ""
        self._members = members
        self._settings = settings
        self._after_s = settings.after_ms / 1000
        self._lease_s = self._after_s * LEASE_SHARE
        self._heard: dict[str, tuple[Report, float]] = {}
        self._server: Server | None = None
        self._empty = False
        self._backed_at = now  # It may have echoed a beat just before it restarted.
        self._echo: float | None = None
        self._won: History | None = None
        """The history that a candidate with enough votes will have as leader."""
        self._progress = (0, now)
        """The server's position, and when it last moved or was up to date."""

    def receive_report(self, report: Report, now: float) -> None:
        """Takes another agent's report. Reports may be lost, late and out of order."""
        self._heard[report.member] = report, now

    def confirm_fence(self, fence: Fence) -> None:
        """Clears the pending fence, now that its members' pods have ended. Ignores any other fence."""
        if fence == self.fence:
            self.fence = None

    def step(self, now: float, server: Server | None, *, empty: bool = False) -> Action | None:
        """Returns the server's next action, given its state now that the last action has ended.

        `server` is None while it is down, and `empty` says that the member has no data at all.
        """
        self._server = server
        self._empty = empty
        peers = [report for report, at in self._heard.values() if now - at < MAX_REPORT_AGE_S]
        if self.role == "replica":
            return self._step_replica(now, peers)
        if server is None or (self.role == "leader" and not server.primary):
            self._resign(now, "its server is down")
        elif self._settings.by_majority and any(peer.kept.term > self.durable.term for peer in peers):
            self._resign(now, "there is a later term")
        elif not self._renew_lease(now):
            self._resign(now, "it has no majority")
        elif self.role == "candidate":
            return self._step_candidate(server, peers)
        return None

    def report(self, now: float) -> Report:
        """Returns the report for the peers: this member's role, durable state and server at `now`."""
        silence_s = now - self._backed_at
        return Report(
            self.name, self.role, self.durable, self._server, self._empty, silence_s, now, self._echo
        )

    # A replica follows the latest leader that it hears. Without one it votes, or campaigns.

    def _step_replica(self, now: float, peers: list[Report]) -> Action | None:
        """Follows the latest leader, or else backs a candidate or seeks a leader.

        Returns the server's next action, or None.
        """
        leaders = [peer for peer in peers if peer.role == "leader" and peer.kept.term >= self.durable.term]
        if leaders:
            leader = max(leaders, key=lambda peer: (peer.kept.term, peer.member))
            self.durable = DurableState(leader.kept.term, leader.member, (leader.member,))
            self.leader = leader.member
            self._promise_support(leader)
            return self._follow(now, leader)
        for peer in peers:
            if peer.role == "candidate" and self._is_backing(self.durable, peer.member, peer.kept.term):
                self._promise_support(peer)
        server = self._server
        lost = now - self._backed_at >= self._after_s
        self._progress = (0, now)
        if lost:
            self.leader = None
        if server is None:
            return self._step_without_server(peers, lost=lost)
        if not server.settled:
            return Detach() if lost and server.attached and self._settings.mode != "none" else None
        self._seek_a_leader(now, server, peers, lost=lost)
        return None

    def _step_without_server(self, peers: list[Report], *, lost: bool) -> Action | None:
        """Decides for a member whose server is down.

        An empty member votes only for the best log of all. In a new store, the first member creates the
        database.
        """
        if not self._empty:
            return None
        if lost and self._settings.by_majority and self._are_all_logs_known(peers):
            self._vote(max(_get_settled_positions(peers).values(), default=(0, 0)), peers)
        return Create() if self._others_are_empty(peers) and self.name == self._members[0] else None

    def _seek_a_leader(self, now: float, server: Server, peers: list[Report], *, lost: bool) -> None:
        """Campaigns or votes, as the failover mode allows. `lost`: the leader has been silent too long."""
        mode = self._settings.mode
        if self._others_are_empty(peers) and not server.history:
            self._campaign(now, server, peers, unopposed=True)
        elif mode == "none":
            # Without failover, only the last leader may lead again.
            if server.history and server.history[-1].leader == self.name:
                self._campaign(now, server, peers, unopposed=True)
        elif lost and mode == "timeout":
            if not any(self._has_priority(peer) for peer in peers):
                self._campaign(now, server, peers, unopposed=True)
        elif lost and not self._vote(server.position, peers) and self._would_win(server, peers):
            self._campaign(now, server, peers, unopposed=False)

    def _others_are_empty(self, peers: list[Report]) -> bool:
        """Returns whether all other members have reported, and none of them has data."""
        return len(peers) == len(self._members) - 1 and all(peer.empty for peer in peers)

    def _promise_support(self, peer: Report) -> None:
        """Promises to vote for nobody during `after` from when this report arrived."""
        self._backed_at = max(self._backed_at, self._heard[peer.member][1])
        self._echo = peer.beat

    def _follow(self, now: float, leader: Report) -> Action | None:
        """Returns the next action that brings the server closer to streaming from `leader`, if any.

        That is Detach, Follow, or Clone for a server that is empty, has diverged or is stuck.
        """
        assert leader.server is not None, "a leader without a server resigns"
        server = self._server
        history = leader.server.history
        if server is None or server.lsn != self._progress[0] or server.lsn >= leader.server.lsn:
            self._progress = (server.lsn if server else 0, now)
        if server is None:
            return Clone(leader.member) if self._empty else None
        if server.primary:
            return None  # It has no lease, and is about to restart.
        if server.history == history:
            if not server.attached:
                return Follow(history)
            return Clone(leader.member) if now - self._progress[1] > STUCK_S else None
        if not server.settled:
            return Detach() if server.attached else None
        return Follow(history) if is_prefix(server, history) else Clone(leader.member)

    def _has_priority(self, peer: Report) -> bool:
        """Returns whether a peer should promote itself before this member does, in the mode `timeout`.

        Replicas lose the leader at slightly different times, so half the silence is enough here.
        """
        if peer.role == "candidate":
            return True
        waits = peer.role == "replica" and peer.server is not None and peer.silence_s >= self._after_s / 2
        return waits and self._members.index(peer.member) < self._members.index(self.name)

    def _vote(self, position: tuple[int, int], peers: list[Report]) -> bool:
        """Votes for a candidate of a later term whose log reaches `position`. Returns whether it voted."""
        for peer in peers:
            asks = peer.role == "candidate" and peer.kept.term > self.durable.term
            if asks and peer.server is not None and peer.server.position >= position:
                self._promise(peer.kept.term, peer.member)
                self._promise_support(peer)
                return True
        return False

    def _would_win(self, server: Server, peers: list[Report]) -> bool:
        """Returns whether enough members are free to vote, and this one has the most log among them."""
        free = [peer for peer in peers if peer.role == "replica" and peer.silence_s >= self._after_s]
        logs = {self.name: server.position} | _get_settled_positions(free)
        best = max(logs, key=lambda member: (logs[member], -self._members.index(member)))
        enough = len(logs) >= votes_needed(len(self._members), self._settings.acks)
        return best == self.name and (enough or self._are_all_logs_known(free))

    def _are_all_logs_known(self, peers: list[Report]) -> bool:
        """Returns whether every other member has reported its log's position, or that it is empty.

        A member without data may have lost it, so it votes only for the longest of all logs.
        """
        return (
            len(_get_settled_positions(peers)) + sum(peer.empty for peer in peers) == len(self._members) - 1
        )

    def _promise(self, term: int, member: str) -> None:
        """Records in the durable state that this member backs `member` in `term`, and adds it to the
        suspects.
        """
        self.durable = DurableState(term, member, tuple(sorted({*self.durable.suspects, member})))

    # A candidate collects votes, waits for the fencing, and promotes its server.

    def _campaign(self, now: float, server: Server, peers: list[Report], *, unopposed: bool) -> None:
        """Becomes a candidate in a term above all known terms. If `unopposed`, wins without votes."""
        terms = [self.durable.term]
        terms += [epoch.term for epoch in server.history]
        terms += [peer.kept.term for peer in peers]
        self._promise(max(terms) + 1, self.name)
        self.role = "candidate"
        self.leader = None
        self._echo = None
        # Until it has won, this is only the time that it waits for votes.
        self.lease_until = now + self._lease_s
        self._won = self._build_next_history(server) if unopposed else None

    def _step_candidate(self, server: Server, peers: list[Report]) -> Action | None:
        """Waits for enough votes and for any fence, then returns Promote, and leads once it is primary."""
        if self._won is None:
            voters = [peer for peer in peers if self._is_backing(peer.kept, self.name, self.durable.term)]
            if 1 + len(voters) < votes_needed(len(self._members), self._settings.acks):
                return None
            self._won = self._build_next_history(server)
            suspects = set(self.durable.suspects).union(*(voter.kept.suspects for voter in voters))
            suspects -= {self.name, *(voter.member for voter in voters)}
            if suspects and self._settings.mode == "fenced":
                self.fence = Fence(self.durable.term, tuple(sorted(suspects)))
        if self.fence is not None:
            return None
        if not server.primary:
            return Promote(self._won)
        self.role = "leader"
        self.leader = self.name
        self.durable = DurableState(self.durable.term, self.name, (self.name,))
        return None

    def _build_next_history(self, server: Server) -> History:
        """Returns the server's history with a new epoch of this member, from its current log position."""
        return (*server.written, Epoch(self.durable.term, self.name, server.lsn))

    def _renew_lease(self, now: float) -> bool:
        """Extends the lease as far as the echoes of its backers allow; returns whether it still runs.

        With `by_majority` that takes a majority, including this member, and otherwise no echo at all.
        """
        echoes = [
            peer.echo
            for peer, _ in self._heard.values()
            if peer.echo is not None and self._is_backing(peer.kept, self.name, self.durable.term)
        ]
        latest = sorted([now, *echoes], reverse=True)
        needed = len(self._members) // 2 + 1 if self._settings.by_majority else 1
        if len(latest) >= needed and self._won is not None:
            self.lease_until = max(self.lease_until, latest[needed - 1] + self._lease_s)
        return now < self.lease_until

    def _resign(self, now: float, reason: str) -> None:
        """Becomes a replica with no leader, lease or fence, and records the reason."""
        self.role = "replica"
        self.leader = None
        self.resigned_because = reason
        self.lease_until = -math.inf
        self._backed_at = now
        self.fence = self._won = None

    @staticmethod
    def _is_backing(durable: DurableState, member: str, term: int) -> bool:
        """Returns whether a durable state backs the given member in exactly the given term."""
        return (durable.term, durable.backs) == (term, member)
