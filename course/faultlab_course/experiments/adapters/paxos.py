"""The adapter of single-decree Paxos."""

from collections.abc import Sequence
from typing import Any

from faultlab.runtime.hosted.protocol import MemberContext, Message, Protocol
from faultlab.sim.hosted.options import Options
from faultlab.sim.trace import Trace
from faultlab.systems.paxos.protocol import Accept, Accepted, Acceptor, Prepare, Promise, Proposer, Refused
from faultlab.systems.paxos.rules import BrokenRule
from faultlab.systems.paxos.simulation import SIMULATED
from faultlab_course.mechanism import Panel
from faultlab_course.run import Member

from ..mechanisms.paxos import Promised, build_paxos_panels, format_ballot, get_chosen_tone
from .adapter import MessageContent
from .hosted import HostedAdapter


class _PacedProposer(Proposer):
    """The real proposer, with a configurable pause between its ballots."""

    pause_ticks: Sequence[int]
    """The shortest and the longest pause, in ticks."""

    def prepare(self) -> None:
        """Prepares as usual, and draws the pause from `pause_ticks` if a new ballot began."""
        before = self.durable.ballot
        super().prepare()
        if self.durable.ballot != before:
            self.ticks_left = self.rng.randint(*self.pause_ticks)


class _WatchedAcceptor(Acceptor):
    """The real acceptor, whose promises are also noted outside it, since a broken one forgets them."""

    promises: dict[str, Promised]

    def step(self, message: Message) -> None:
        """Handles a message, and notes a new promise or an acceptance that breaks one."""
        before = self.durable
        promised = self.promises.get(self.name, Promised())
        super().step(message)
        if isinstance(message, Prepare) and message.ballot >= max(before.ballot, promised.ballot):
            self.promises[self.name] = promised._replace(ballot=message.ballot)
        elif self.durable.accepted != before.accepted and self.durable.accepted < promised.ballot:
            self.promises[self.name] = promised._replace(broken_by=self.durable.accepted)


class PaxosAdapter(HostedAdapter):
    """The adapter of single-decree Paxos, with its proposers, acceptors and learners."""

    def __init__(
        self,
        options: Options,
        seed: int,
        trace: Trace,
        *,
        rule: str | None,
        pause_ticks: Sequence[int] | None,
    ) -> None:
        """`pause_ticks` replaces the shortest and the longest pause of a proposer between its ballots."""
        super().__init__(SIMULATED, options, seed, trace, rule=rule)
        self._pause_ticks = pause_ticks
        self.promises: dict[str, Promised] = {}
        """What each acceptor has promised. Empty unless they forget, since their own state then says it."""
        self._forgets = rule == BrokenRule.FORGET_PROMISE

    def create_protocol(self, role: str, context: MemberContext, durable: Any) -> Protocol:
        """Returns the role's usual protocol, or a paced proposer if a pause between ballots is set."""
        if role == "acceptor" and self._forgets:
            acceptor = _WatchedAcceptor(context, durable)
            acceptor.promises = self.promises
            return acceptor
        if role != "proposer" or self._pause_ticks is None:
            return super().create_protocol(role, context, durable)
        proposer = _PacedProposer(context, durable)
        proposer.pause_ticks = self._pause_ticks
        return proposer

    def describe_member(self, name: str) -> Member:
        """Returns a member with its accepted or chosen value as the caption, or else its ballot."""
        protocol = self.simulation.protocols[name]
        role = self.simulation.roles[name]
        durable = protocol.durable
        if role == "acceptor" and durable.value is not None:
            return Member(name=name, role=role, caption=f"accepted {durable.value.decode()}", tone="main")
        if role != "acceptor" and protocol.chosen is not None:
            caption = f"chosen: {protocol.chosen.decode()}"
            return Member(name=name, role=role, caption=caption, tone=get_chosen_tone(self.simulation))
        verb = "promised" if role == "acceptor" else "ballot"
        ballot = max(durable.ballot, self.promises.get(name, Promised()).ballot)
        caption = f"{verb} {format_ballot(ballot)}" if ballot[0] else ""
        return Member(name=name, role=role, caption=caption)

    def build_panels(self) -> tuple[Panel, ...]:
        """Returns the panels that show the promised and accepted ballots, and the proposers' majorities."""
        return build_paxos_panels(self.simulation, self.promises, forgets=self._forgets)

    def describe_message(self, message: Message) -> MessageContent:
        """Returns the label and description of a message. An Ask or a repeated Accepted counts as routine."""
        text = format_label(message)
        match message:
            case Prepare():
                return MessageContent("Prepare", text, "warn")
            case Promise():
                return MessageContent("Promise", text, "good")
            case Accept(value=value):
                return MessageContent(f"Accept {value.decode()}", text, "main")
            case Accepted(to=to, value=value):
                return MessageContent(
                    f"has {value.decode()}", text, "good", routine=self._is_repeated(to, message)
                )
            case Refused():
                return MessageContent("no", text, "bad")
        return MessageContent("", "a question for the accepted value", routine=True)

    def _is_repeated(self, proposer: str, accepted: Accepted) -> bool:
        """Returns whether the proposer has already received this reply.

        Replies repeat because a proposer keeps asking until it knows the chosen value.
        """
        return bool(self.simulation.protocols[proposer].accepted.get(accepted.sender) == accepted.ballot)


def format_label(message: Any) -> str:
    """Returns the label of a message's arrow, or "" for a message that only repeats a question."""
    match message:
        case Prepare(ballot=ballot) | Promise(ballot=ballot, value=None):
            return f"{type(message).__name__} {format_ballot(ballot)}"
        case Promise(ballot=ballot, value=bytes() as value):
            return f"Promise {format_ballot(ballot)} (has {value.decode()})"
        case Accept(ballot=ballot, value=value) | Accepted(ballot=ballot, value=value):
            return f"{type(message).__name__} {format_ballot(ballot)} ({value.decode()})"
        case Refused(ballot=ballot):
            return f"No (promised {format_ballot(ballot)})"
    return ""
