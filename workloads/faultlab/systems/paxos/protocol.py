"""Single-decree Paxos: a group agrees on one value, and never on another.

Section numbers refer to Lamport, "Paxos Made Simple" (2001), which calls a ballot a proposal number.

- Phase 1: a proposer picks a new ballot, and asks the acceptors to ignore all lower ones (Prepare). They
  agree, and report what they have accepted so far (Promise).
- Phase 2: once a majority has promised, the proposer asks them to accept a value (Accept, Accepted). It must
  take the reported value with the highest ballot. Only if there is none may it take its client's.
- A value is chosen once a majority has accepted it in one ballot. Learners find that out by counting.

Any two majorities share an acceptor. The proposer of a later ballot therefore hears of a chosen value and
proposes it again, so the choice never changes (2.2). Competing proposers can only delay it (2.4).
"""

import msgspec

from faultlab.contract.facts.common import ChosenValue
from faultlab.runtime.hosted.protocol import Answer, MemberContext, Message, ProtocolRole, Request

from .rules import BrokenRule

Ballot = tuple[int, str]
"""A round and a proposer's name. The name keeps two proposers from ever using the same ballot (2.5)."""


class Prepare(Message):
    """Phase 1a: a proposer asks an acceptor to ignore all lower ballots."""

    ballot: Ballot


class Promise(Message):
    """Phase 1b: the acceptor agrees, and reports the last value that it accepted, if any."""

    ballot: Ballot
    accepted: Ballot  # The ballot in which it accepted `value`.
    value: bytes | None


class Accept(Message):
    """Phase 2a: the proposer asks an acceptor to accept a value."""

    ballot: Ballot
    value: bytes


class Accepted(Message):
    """Phase 2b: an acceptor tells the learners what it has accepted."""

    ballot: Ballot
    value: bytes


class Refused(Message):
    """The acceptor has promised this higher ballot. Silence would be just as safe, but slower (2.2)."""

    ballot: Ballot


class Ask(Message):
    """A learner asks an acceptor to repeat its Accepted."""


class DurableState(msgspec.Struct, frozen=True):
    """What must survive a crash. The host saves it before it sends any message that depends on it (2.5)."""

    ballot: Ballot = (0, "")  # An acceptor's highest promise, or the last ballot that a proposer has used.
    accepted: Ballot = (0, "")  # The ballot in which the acceptor accepted `value`.
    value: bytes | None = None


def promise(state: DurableState, ballot: Ballot) -> DurableState | None:
    """Returns an acceptor's state once it has promised `ballot`, or None if it must refuse (phase 1b).

    What it has accepted stays: that value may be chosen, and later proposers must find it.
    """
    if ballot < state.ballot:
        return None
    return DurableState(ballot, state.accepted, state.value)


def choose_value(promises: list[Promise], own: bytes | None) -> bytes | None:
    """Returns the value that a proposer must propose, given a majority's promises (phase 2a).

    If a value is chosen, one of these acceptors has accepted it, and every higher ballot has proposed it.
    The proposer is therefore free to propose its own value only if none of them has accepted any.
    """
    latest = max(promises, key=lambda reply: reply.accepted)
    return own if latest.value is None else latest.value


class Acceptor(ProtocolRole[DurableState]):
    """Votes on proposals. The acceptors' disks are the group's only memory."""

    def step(self, message: Message) -> None:
        """Promises or accepts, or refuses if a higher ballot has been promised (phases 1b and 2b).

        An acceptance goes to all learners and proposers, and is repeated to a member that asks.
        """
        durable = self.durable
        match message:
            case Prepare(sender, _, ballot) if (promised := promise(durable, ballot)) is not None:
                if self.rule != BrokenRule.FORGET_PROMISE:
                    self.durable = promised
                self.send(sender, Promise, ballot, promised.accepted, promised.value)
                self.follow(sender, ballot[0])
            case Accept(_, _, ballot, value) if ballot >= durable.ballot:
                # A lower ballot is refused (2.2, P1a): the proposer of the promised one relies on our report.
                self.durable = DurableState(ballot, ballot, value)
                self.moment("accepted")
                self.send(self.group["learner"] + self.group["proposer"], Accepted, ballot, value)
            case Prepare(sender) | Accept(sender):
                self.send(sender, Refused, durable.ballot)
            case Ask(sender) if durable.value is not None:
                self.send(sender, Accepted, durable.accepted, durable.value)


class Learner(ProtocolRole[DurableState]):
    """Finds out which value is chosen (2.3). It saves nothing, because it can ask again after a restart."""

    def __init__(self, context: MemberContext, durable: DurableState) -> None:
        super().__init__(context, durable)
        self.majority = len(self.group["acceptor"]) // 2 + 1
        self.accepted: dict[str, Ballot] = {}  # The highest ballot that each acceptor has reported.
        self.chosen: bytes | None = None

    def step(self, message: Message) -> None:
        """Counts acceptances, and tells clients what it has learned so far."""
        match message:
            case Accepted(sender, _, ballot, value):
                self.accepted[sender] = max(ballot, self.accepted.get(sender, ballot))
                # Votes count by ballot. A majority for one value in different ballots can still be overruled.
                votes = list(self.accepted.values()).count(ballot)
                if votes >= self.majority:
                    self.learn(ballot, value)
            case Request(client):
                self.send(client, Answer, self.chosen)

    def tick(self) -> None:
        """Asks the acceptors about every 50 ticks, because their Accepted may have been lost."""
        if self.chosen is None and self.rng.random() < 0.02:
            self.send(self.group["acceptor"], Ask)

    def learn(self, ballot: Ballot, value: bytes | None) -> None:
        """Records a ballot's value as chosen, and emits `ValueChosen` if the value is new.

        None means that nothing is chosen yet, and changes nothing.
        """
        if value is not None and value != self.chosen:
            self.chosen = value
            text = value.decode(errors="replace")
            message = f"learns that {text!r} is chosen"
            self.emit("ValueChosen", message, term=ballot[0], facts=ChosenValue(text))


class Proposer(Learner):
    """Runs ballots for its clients. It is a learner too, because it answers them with the chosen value."""

    def __init__(self, context: MemberContext, durable: DurableState) -> None:
        super().__init__(context, durable)
        self.highest = durable.ballot  # The highest ballot that it has used or heard of.
        self.ticks_left = 0  # Ticks until it gives up on the current ballot.
        # The value that each client proposes, or None if it only reads. A new client waits for the next
        # ballot, because the promises of the current one may be older than its request.
        self.waiting: dict[str, bytes | None] = {}
        self.clients: dict[str, bytes | None] = {}  # The clients of the current ballot.
        self.promises: dict[str, Promise] = {}  # By acceptor, so that a duplicate counts once.
        self.proposed: bytes | None = None  # The value of the current ballot, once phase 2 has begun.

    def step(self, message: Message) -> None:
        """Starts a ballot for a client's request, and proposes once a majority has promised.

        A refusal tells the proposer of a higher ballot. Other messages go to the learner.
        """
        match message:
            case Request(client, _, _, args):
                self.waiting[client] = args[0] if args else None
                self.prepare()
            case Promise(sender, _, ballot) if ballot == self.durable.ballot and self.clients:
                self.promises[sender] = message
                if len(self.promises) == self.majority:  # Not `>=`: a later promise might change the value.
                    self.propose(ballot)
            case Refused(_, _, ballot) if ballot > self.highest:  # Any other refusal is out of date.
                self.highest = ballot
                self.follow(ballot[1], ballot[0])
            case _:
                super().step(message)

    def tick(self) -> None:
        """Tries again with a higher ballot when the current one has taken too long."""
        super().tick()
        self.ticks_left = max(0, self.ticks_left - 1)
        self.prepare()

    def prepare(self) -> None:
        """Starts a ballot (phase 1a), unless one is under way or no client needs one."""
        if self.ticks_left or not (self.waiting or self.clients):
            return
        self.clients = self.clients | self.waiting
        self.waiting = {}
        self.promises = {}
        self.proposed = None
        self.highest = (self.highest[0] + 1, self.name)
        # Saved, or else a restarted proposer could use the ballot again for another value (2.5).
        self.durable = DurableState(self.highest)
        # Random, or else two proposers could outbid each other for ever (2.4).
        self.ticks_left = self.rng.randint(5, 15)
        self.send(self.group["acceptor"], Prepare, self.highest)

    def propose(self, ballot: Ballot) -> None:
        """Asks the acceptors to accept a value, once a majority has promised (phase 2a).

        The value is one that the promises report, or else a client's. If there is neither, the clients are
        told that nothing is chosen.
        """
        self.follow(self.name, ballot[0])
        own = next((value for value in self.clients.values() if value is not None), None)
        value = choose_value(list(self.promises.values()), own)
        if self.rule == BrokenRule.IGNORE_ACCEPTED and own is not None:
            value = own
        if value is None:  # The clients only read, and a majority has accepted nothing: nothing is chosen.
            self.learn(ballot, None)
        else:
            self.proposed = value
            self.moment("prepared")
            self.send(self.group["acceptor"], Accept, ballot, value)

    def learn(self, ballot: Ballot, value: bytes | None) -> None:
        """Records the outcome, answers this ballot's clients, and starts a ballot for those that waited."""
        super().learn(ballot, value)
        self.send(self.clients, Answer, value)
        self.clients = {}
        self.ticks_left = 0
        self.prepare()
