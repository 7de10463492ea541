"""Three Raft cores. Leaders come and go before they have replicated much, which is where the rules matter."""

from collections.abc import Callable
from random import Random
from typing import Final

from faultlab.systems.raft.core.config import CoreConfig
from faultlab.systems.raft.core.configuration import Configuration
from faultlab.systems.raft.core.messages import (
    Append,
    AppendResponse,
    Entry,
    HardState,
    Message,
    SnapshotMeta,
    VoteRequest,
    VoteResponse,
)
from faultlab.systems.raft.core.raft import Raft
from faultlab.text import join_names
from faultlab_course.run import Member, Tone

from .harness import Disaster, Invariant, Move, NetworkHarness

_NAMES: Final = ("A", "B", "C")
_ELECTION_TICKS: Final = 2
_MAX_EXCHANGES: Final = 40
_TONES: Final[dict[str, Tone]] = {"leader": "main", "candidate": "warn"}
_ELECTION_SAFETY: Final = Invariant("election safety", "A term has at most one leader.")
_COMPLETENESS: Final = Invariant("leader completeness", "Every later leader has every committed entry.")
_COMMITMENT: Final = Invariant("commitment", "A committed entry is on a majority of the members.")
_LIVENESS: Final = Invariant("liveness", "Any majority whose messages arrive elects a leader and commits.")


class _RaftHarness(NetworkHarness):
    """Runs Raft without pre-vote and with one write in each append, as in the paper's figures."""

    opening = "Three members start with empty logs. A message that you do not see arrive is lost."

    def __init__(self, forget: Callable[[], None]) -> None:
        super().__init__(forget)
        self._rng = Random(0)
        self._hard_states = dict.fromkeys(_NAMES, HardState())
        self._logs: dict[str, list[Entry]] = {name: [] for name in _NAMES}
        self._cores = {name: self._start(name) for name in _NAMES}
        self._leaders: dict[int, str] = {}
        self._committed: dict[int, tuple[Entry, int]] = {}
        """Maps an index to its entry and the term in which that was committed."""
        self._down = ""

    def play(self, move: Move) -> None:
        """Plays one move: a member campaigns, asks for a vote, writes, replicates or crashes."""
        name = move.member
        core = self._cores[move.member]
        if move.kind == "stand":
            self._campaign(name, overtakes=bool(move.number))
        elif move.kind == "vote":
            if requests := [
                message for message in self.list_waiting(name, move.other) if isinstance(message, VoteRequest)
            ]:
                self.exchange(requests[-1])
        elif move.kind == "write" and core.role == "leader":
            self._write(name)
        elif move.kind == "replicate":
            self._replicate(name, move.other, entries=move.number)
        elif move.kind == "crash":
            self._down = name
            self.end_step(f"{name} crashes, and stays down.")

    def finish(self) -> None:
        """Raises Disaster unless the members that are up can elect a leader and commit a write."""
        up = [name for name in _NAMES if name != self._down]
        for name in up:
            others = [other for other in up if other != name]
            self._campaign(name, overtakes=True)
            for other in others:
                self.play(Move("vote", name, other))
            if self._cores[name].role == "leader":
                break
        else:
            raise Disaster(
                _LIVENESS, f"{join_names(up)} have each stood for election, and none has won.", *up
            )
        index = self._write(name)
        for other in others:
            self._replicate(name, other, entries=_MAX_EXCHANGES)
        if self._cores[name].commit < index:
            raise Disaster(
                _LIVENESS, f"{join_names(up)} have entry {index}, but {name} does not commit it.", name
            )

    def handle(self, message: Message) -> None:
        """Passes a message to its receiver's Raft core, and processes the core's output."""
        self._cores[message.to].step(message)
        self._flush(message.to)

    def format_label(self, message: Message) -> str:
        """Returns the text on a message's arrow, such as `vote for me in term 2?`."""
        match message:
            case VoteRequest(term=term):
                return f"vote for me in term {term}?"
            case VoteResponse(granted=granted):
                return "yes" if granted else "no"
            case Append():
                return "append"
            case AppendResponse(rejected=False):
                return "stored"
        return "refused"

    def describe_members(self) -> list[Member]:
        """Returns each member with its role, its term and the terms in its log.

        `|` marks the commit index.
        """
        members: list[Member] = []
        for name, core in self._cores.items():
            terms = [str(entry.term) for entry in self._logs[name]]
            if core.commit:
                terms[core.commit - 1] += "|"
            log = " ".join(terms).replace("| ", "|")
            members.append(
                Member(
                    name=name,
                    role=f"{core.role}, term {core.term}",
                    caption=f"[{log if len(log) <= 14 else '…' + log[-13:]}]",
                    tone=_TONES.get(core.role, "plain"),
                    state="down" if name == self._down else "up",
                )
            )
        return members

    def _start(self, name: str) -> Raft:
        """Returns a new Raft core for a member, with the member's saved hard state and log."""
        config = CoreConfig(
            id=name,
            election_ticks=_ELECTION_TICKS,
            heartbeat_ticks=1,
            pre_vote=False,
            check_quorum=False,
            max_entries_bytes_per_message=1,
        )
        first = SnapshotMeta(configuration=Configuration(_NAMES))
        return Raft(config, self._hard_states[name], first, list(self._logs[name]), self._rng, lambda: 0)

    def _campaign(self, name: str, *, overtakes: bool) -> None:
        """Lets a member's election timer expire once or, with `overtakes`, until its term is the highest.

        A leader is restarted first. The member's earlier messages are dropped, and the election becomes a
        step.
        """
        restarts = self._cores[name].role == "leader"
        if restarts:
            self._cores[name] = self._start(name)
        core = self._cores[name]
        before = core.term
        term = 1 + (max(other.term for other in self._cores.values()) if overtakes else before)
        while core.term < term:
            core.tick()
        self.in_flight = [message for message in self.in_flight if message.sender != name]
        self._flush(name)
        times = {1: "", 2: " twice"}.get(term - before, f" {term - before} times")
        action = f"crashes, restarts, times out{times}" if restarts else f"times out{times}"
        self.end_step(f"{name} {action} and stands for election in term {term}.")

    def _write(self, leader: str) -> int:
        """Appends a client's write to the leader's log as one step, and returns the entry's index."""
        index, _ = self._cores[leader].propose([b"write"])
        self._flush(leader)
        self.end_step(f"A client writes, and {leader} appends that to its own log as entry {index}.")
        return index

    def _replicate(self, leader: str, follower: str, entries: int) -> None:
        """Exchanges appends and replies in one step, until the follower has stored `entries` appends."""
        stored = 0
        answer = None
        for _ in range(_MAX_EXCHANGES):
            appends = [
                message for message in self.list_waiting(leader, follower) if isinstance(message, Append)
            ]
            if stored == entries or not appends:
                break
            self.in_flight.remove(appends[0])
            self.handle(appends[0])
            answer = self.in_flight.pop()
            self.handle(answer)
            stored += isinstance(answer, AppendResponse) and not answer.rejected
        if answer is None:
            return
        self.add_arrow(leader, follower, "append")
        self.add_arrow(follower, leader, self.format_label(answer))
        if isinstance(answer, AppendResponse) and not answer.rejected:
            self.end_step(f"{leader} replicates its log up to entry {answer.index} to {follower}.")
        else:
            self.end_step(f"{follower} refuses entries from {leader}.")

    def _flush(self, name: str) -> None:
        """Does a core's pending work: stores its state and entries, queues its messages, and checks
        invariants.
        """
        core = self._cores[name]
        log = self._logs[name]
        commit = len(self._committed)
        while core.has_ready():
            if core.commit > core.last_index:
                description = f"{name} commits entry {core.commit}, but its log ends at {core.last_index}."
                raise Disaster(_COMMITMENT, description, name)
            ready = core.ready()
            self._hard_states[name] = ready.hard_state or self._hard_states[name]
            if ready.entries:
                log[ready.entries[0].index - 1 :] = ready.entries
                core.persisted(log[-1].index, log[-1].term)
            self.in_flight += [*ready.messages, *ready.after_persist]
            if any(event.type == "LeaderElected" for event in ready.events):
                self._on_elected(name, core.term)
            for entry in ready.committed:
                self._on_committed(name, entry)
        if len(self._committed) > commit:
            self.add_consequence(f"{name} commits up to entry {len(self._committed)}.")

    def _on_elected(self, name: str, term: int) -> None:
        """Reports a violation if the term has another leader, or the new leader lacks a committed entry."""
        self.add_consequence(f"{name} is leader, and appends an empty entry.")
        if (first := self._leaders.setdefault(term, name)) != name:
            self.report_violation(
                _ELECTION_SAFETY, f"{first} and {name} have both been elected in term {term}.", first, name
            )
        for entry, committed_in in self._committed.values():
            if committed_in < term and entry not in self._logs[name]:
                description = (
                    f"{name} leads without entry {entry.index} of term {entry.term}, which was committed."
                )
                self.report_violation(
                    _COMPLETENESS, f"{description} It will erase that entry everywhere.", name
                )

    def _on_committed(self, name: str, entry: Entry) -> None:
        """Records the first commit of an index, and reports a violation if no majority has the entry."""
        if entry.index not in self._committed:
            self._committed[entry.index] = entry, self._cores[name].term
            if sum(entry in log for log in self._logs.values()) <= len(_NAMES) // 2:
                self.report_violation(
                    _COMMITMENT, f"{name} commits entry {entry.index}, which only it has.", name
                )


class Elections(_RaftHarness):
    """Candidates meet in one term, and logs differ in length and in their last terms."""

    seeds = 120

    @classmethod
    def schedule(cls, rng: Random) -> list[Move]:
        """Returns random moves in which two members campaign and write in turns, followed by a crash."""
        first, second, third = rng.sample(_NAMES, 3)
        moves: list[Move] = []
        if rng.random() < 0.15:
            # Two campaign at the same time, and each asks everybody.
            requests = [(first, second), (first, third), (second, first), (second, third)]
            moves += [Move("stand", first), Move("stand", second)]
            moves += [Move("vote", *pair) for pair in rng.sample(requests, len(requests))]
        # The first leader mostly writes much and alone, and the second little, with a majority.
        for leader, max_writes, replication_chance in ((first, 3, 0.4), (second, 1, 0.7), (first, 0, 0.0)):
            voters = [name for name in (third, first, second) if name != leader]
            moves.append(Move("stand", leader, number=int(rng.random() < 0.8)))
            moves += [Move("vote", leader, voter) for voter in voters[: rng.choice((1, 1, 2))]]
            moves += [Move("write", leader)] * rng.randint(0, max_writes)
            if leader == first and rng.random() < 0.25:
                # The second gets the same last term as the others, but fewer entries.
                moves += [Move("replicate", first, second, 1), Move("replicate", first, third, 4)]
            elif rng.random() < replication_chance:
                moves.append(Move("replicate", leader, rng.choice((third, *voters)), rng.randint(1, 4)))
        if rng.random() < 0.4:
            del moves[rng.randrange(len(moves) // 2, len(moves)) :]
        return [*moves, Move("crash", rng.choice(_NAMES))]


class Commits(_RaftHarness):
    """Two rivals lead in turns, which leads to figure 8 of the paper."""

    seeds = 100

    @classmethod
    def schedule(cls, rng: Random) -> list[Move]:
        """Returns four rounds in which two rivals campaign in turns and may replicate, then a crash."""
        *rivals, third = rng.sample(_NAMES, 3)
        moves: list[Move] = []
        for round_number in range(4):
            leader = rivals[round_number % 2]
            rival = rivals[1 - round_number % 2]
            moves += [Move("stand", leader, number=1), Move("vote", leader, third)]
            moves += [Move("write", leader)] * rng.choice((0, 1, 1))
            if rng.random() < (0.2 if round_number < 2 else 0.9):
                moves.append(Move("replicate", leader, rng.choice((third, third, rival)), rng.randint(1, 3)))
        return [*moves, Move("crash", rng.choice(_NAMES))]
