"""Two proposers compete for the acceptors. Each of their messages may arrive, come late, or be lost."""

from collections import defaultdict
from collections.abc import Callable, Iterator
from random import Random
from typing import ClassVar, Final

from faultlab.runtime.hosted.protocol import Answer, Message, Ready
from faultlab.systems.paxos.protocol import Accept, Accepted, Ask, Ballot, Prepare, Promise
from faultlab.systems.paxos.system import SYSTEM
from faultlab_course.run import Member

from .harness import Disaster, Invariant, Move
from .hosted import HostedHarness

_VALUES: Final = {"P1": "red", "P2": "blue"}
_MAX_TIMEOUT_TICKS: Final = 20
_CALM_BALLOTS: Final = 2
"""The ballots that a proposer without a rival gets.

The first may be refused, which shows it how high to go.
"""
_AGREEMENT: Final = Invariant("agreement", "Once a value is chosen, no other ever is.")
_VALIDITY: Final = Invariant("validity", "Only a value that somebody proposed can be chosen.")
_LIVENESS: Final = Invariant(
    "liveness", "A proposer without a rival, whose messages arrive, gets a value chosen."
)


class ThreeAcceptors(HostedHarness):
    """A value is chosen when a majority has accepted it in one ballot, whether anybody knows or not."""

    seeds = 150
    opening = (
        "P1 wants red to be chosen, and P2 wants blue. A message that you do not see arrive is late or lost."
    )
    acceptors: ClassVar[tuple[str, ...]] = ("A1", "A2", "A3")

    def __init__(self, forget: Callable[[], None]) -> None:
        super().__init__(
            forget, SYSTEM, {"proposer": tuple(_VALUES), "acceptor": self.acceptors, "learner": ()}, {}
        )
        self._majority = len(self.acceptors) // 2 + 1
        self._accepted: dict[Ballot, set[str]] = defaultdict(set)
        self._chosen: bytes | None = None
        self._unanswered: set[str] = set()

    @classmethod
    def schedule(cls, rng: Random) -> list[Move]:
        """Returns three or four ballots by alternating proposers, with some accepts late or lost."""
        majority = len(cls.acceptors) // 2 + 1
        moves: list[Move] = []
        late: list[Move] = []
        reached: list[str] = []
        proposer = rng.choice(("P1", "P1", "P2"))
        for ballot_number in range(rng.choice((3, 3, 4))):
            candidates = rng.sample(cls.acceptors, len(cls.acceptors))
            if rng.random() < 0.6:
                # As few as possible of those that know the previous ballot's value.
                candidates.sort(key=reached.__contains__)
            reached = rng.sample(candidates[:majority], majority)
            moves += [Move("begin", proposer), *(Move("prepare", proposer, acceptor) for acceptor in reached)]
            if rng.random() < (0.6 if ballot_number == 0 else 0.1):
                reached.pop()  # Too few accept, so that the acceptors come to differ.
            accepts = [Move("accept", proposer, acceptor) for acceptor in reached]
            if not late and rng.random() < 0.25:
                late = accepts  # They come only when the rival has prepared the next ballot.
            else:
                moves += rng.choice((late + accepts, accepts + late))
                late = []
            proposer = "P2" if proposer == "P1" else "P1"
        moves += late
        if rng.random() < 0.2:
            moves = _interleave(moves, rng)
        return moves

    def play(self, move: Move) -> None:
        """Begins a ballot, or exchanges the proposer's latest Prepare or Accept with an acceptor."""
        if move.kind == "begin":
            self._begin(move.member)
            return
        kind = Prepare if move.kind == "prepare" else Accept
        if waiting := [
            message for message in self.list_waiting(move.member, move.other) if isinstance(message, kind)
        ]:
            self.exchange(waiting[-1])

    def finish(self) -> None:
        """Lets P1 propose with no rival and no loss, and raises Disaster if it gets no value chosen."""
        self.in_flight.clear()
        for _ in range(_CALM_BALLOTS):
            self._begin("P1")
            self.deliver_all()
            if self._chosen is not None and "P1" not in self._unanswered:
                return
        raise Disaster(
            _LIVENESS, "P1 has tried twice, with no rival and no message lost, and got nowhere.", "P1"
        )

    def send(self, message: Message) -> None:
        """Sends a message, but drops every Ask, and every Accepted that is not for the ballot's proposer."""
        # Only a ballot's own proposer hears how it goes. The copies for its rival are lost.
        for_rival = isinstance(message, Accepted) and message.to != message.ballot[1]
        if not for_rival and not isinstance(message, Ask):
            super().send(message)

    def observe(self, name: str, ready: Ready) -> None:
        """Counts the acceptors that have accepted each ballot, and checks the value at a majority."""
        del name
        for message in ready.messages:
            if isinstance(message, Accepted) and message.to == message.ballot[1]:
                voters = self._accepted[message.ballot]
                voters.add(message.sender)
                if len(voters) == self._majority:
                    self._on_chosen(message.value, voters)

    def on_answer(self, answer: Answer) -> None:
        """Marks the proposer as having answered, and reports a violation if the answer has no value."""
        self._unanswered.discard(answer.sender)
        if answer.result is None:
            description = (
                f"{answer.sender} has a majority's promises and a value of its own, but proposes nothing."
            )
            self.report_violation(_LIVENESS, description, answer.sender)

    def format_label(self, message: Message) -> str:
        """Returns the text on a message's arrow, such as `prepare` with its ballot."""
        match message:
            case Prepare(ballot=ballot):
                return f"prepare {_format_ballot(ballot)}"
            case Promise(value=None):
                return "promise"
            case Promise(accepted=accepted, value=bytes(value)):
                return f"promise, has {_format_value(value)} from {_format_ballot(accepted)}"
            case Accept(ballot=ballot, value=value):
                return f"accept {_format_value(value)} in {_format_ballot(ballot)}"
            case Accepted():
                return "accepted"
        return "refused"

    def describe_members(self) -> list[Member]:
        """Returns each proposer with its own value, and each acceptor with what it promised and accepted."""
        members = [
            Member(name=name, role="proposer", caption=f"wants {value}", tone="main")
            for name, value in _VALUES.items()
        ]
        for name in self.acceptors:
            state = self.states[name]
            promised = _format_ballot(state.ballot) if state.ballot[0] else "-"
            accepted = (
                f"{_format_value(state.value)} {_format_ballot(state.accepted)}"
                if state.value is not None
                else "-"
            )
            members.append(Member(name=name, role="acceptor", caption=f"{promised} | {accepted}"[:16]))
        return members

    def _begin(self, proposer: str) -> None:
        """Gives a proposer a client's request if it has none, and ticks it until it begins a new ballot."""
        before = self.states[proposer].ballot
        if proposer not in self._unanswered:
            self._unanswered.add(proposer)
            self.request(self.make_client(), proposer, "PROPOSE", _VALUES[proposer])
        for _ in range(_MAX_TIMEOUT_TICKS):
            if self.states[proposer].ballot != before:
                break
            self.tick(proposer)
        self.end_step(f"{proposer} begins ballot {_format_ballot(self.states[proposer].ballot)}.")

    def _on_chosen(self, value: bytes, voters: set[str]) -> None:
        """Records a chosen value, and reports a violation if nobody proposed it or another was chosen."""
        if value != self._chosen:
            self.add_consequence(f"A majority has accepted {_format_value(value)}, so it is chosen.")
        if _format_value(value) not in _VALUES.values():
            self.report_violation(
                _VALIDITY, f"“{_format_value(value)}” is chosen, which nobody proposed.", *voters
            )
        elif self._chosen not in (None, value):
            description = (
                f"Two values are chosen: first {_format_value(self._chosen or b'')}, "
                f"and now {_format_value(value)}."
            )
            self.report_violation(_AGREEMENT, description, *voters)
        self._chosen = value


class FiveAcceptors(ThreeAcceptors):
    """Here a proposer gets three promises, so the most common value can differ from the latest."""

    seeds = 60
    acceptors = ("A1", "A2", "A3", "A4", "A5")


def _interleave(moves: list[Move], rng: Random) -> list[Move]:
    """Interleaves the two proposers' moves at random. Each proposer keeps its own order."""
    remaining: dict[str, Iterator[Move]] = {}
    for name in _VALUES:
        remaining[name] = iter([move for move in moves if move.member == name])
    order = rng.sample([move.member for move in moves], len(moves))
    return [next(remaining[proposer]) for proposer in order]


def _format_ballot(ballot: Ballot) -> str:
    """Returns `2.1` for round 2 of P1, which sorts as the ballot does."""
    return f"{ballot[0]}.{ballot[1].removeprefix('P')}"


def _format_value(value: bytes) -> str:
    """Returns the first 20 bytes of a value as printable text, without quotes."""
    return repr(value[:20])[2:-1]
