"""Single-decree Paxos, and a scheduler that keeps two proposers outbidding each other.

`show`: `messages` for the four phases and the refusals.
`settings`: `pause_ms = [least, most]` replaces a proposer's pause before it tries a higher ballot.
The fault `scheduler` holds each Accept for `members` until a rival's higher Prepare has reached its
acceptor, for `amount` milliseconds at most, or without a bound if that is 0.
"""

from collections import defaultdict
from collections.abc import Sequence
from functools import partial
from itertools import pairwise
from typing import Annotated, Any

import msgspec

from faultlab.contract.member import MemberEvent
from faultlab.history.operations import Operation
from faultlab.sim.hardware.transport import SimLink, Transport
from faultlab.sim.hosted.options import TICK_NS
from faultlab.sim.trace import Trace
from faultlab.systems.paxos.protocol import Accept, Accepted, Ballot, Prepare, Promise
from faultlab.systems.paxos.simulation import SIMULATED
from faultlab.text import format_count, join_names
from faultlab_course.facts.consensus import compute_decision_facts
from faultlab_course.run import Message, Run, Value

from ..adapters.paxos import PaxosAdapter, format_label
from ..clients import Call, HistoryOperation
from ..experiment import Table, decode, ms_to_ns
from ..faults import ActiveFault, FaultTarget
from ..hosted import HostedStage
from ..mechanisms.paxos import format_ballot, hide_acceptances
from ..storyboard import Snapshot, describe_exchange

_BALLOTS_SHOWN = 4
_Pause = Annotated[int, msgspec.Meta(ge=10, le=10_000)]


class _Settings(Table, frozen=True, kw_only=True):
    pause_ms: tuple[_Pause, _Pause] | None = None


class _Scheduler(Transport):
    """The adversary of the FLP theorem. It only delays messages, and never loses or changes one."""

    def __init__(self, stage: PaxosStage) -> None:
        super().__init__(stage.simulation)
        self._stage = stage
        self._held: list[tuple[Ballot, SimLink, int, bytes]] = []
        self.target: FaultTarget | None = None

    def send(self, link: SimLink, channel: int, payload: bytes) -> None:
        """Holds back a frame with an Accept for a targeted member, and sends any other frame at once."""
        messages = self._stage.adapter.decode_frame(channel, payload)
        accepts = [message for message in messages if isinstance(message, Accept)]
        if self.target is None or not accepts or link.target not in self.target.members:
            super().send(link, channel, payload)
            return
        held = (accepts[0].ballot, link, channel, payload)
        self._held.append(held)
        self._stage.on_held(accepts[0])
        if self.target.fault.amount:
            self.simulation.loop.after(ms_to_ns(self.target.fault.amount), self._release, held)
        self.release_outbid()

    def release_outbid(self) -> None:
        """Sends the Accepts whose acceptors have promised a higher ballot to a rival."""
        for held in list(self._held):
            ballot, link, _, _ = held
            promised = self._stage.simulation.protocols[link.target].durable.ballot
            if promised > ballot and promised[1] != ballot[1]:
                self._release(held)

    def stop(self) -> None:
        """Sends all held messages, and holds back no further ones."""
        self.target = None
        for held in list(self._held):
            self._release(held)

    def _release(self, held: tuple[Ballot, SimLink, int, bytes]) -> None:
        """Sends a frame that was held back, unless it has been released already."""
        if held in self._held:
            self._held.remove(held)
            super().send(*held[1:])


class PaxosStage(HostedStage):
    """Shows ballots, and which value is chosen."""

    topics = ("messages",)
    own_faults = ("scheduler",)

    def build_adapter(self, seed: int, trace: Trace) -> PaxosAdapter:
        """Returns the adapter of a Paxos group, with the proposers' pause from the settings."""
        options = self.build_options(SIMULATED, settings={})
        pause_ms = decode(self.experiment.settings, _Settings, "simulated.settings").pause_ms
        pause_ticks = None if pause_ms is None else sorted(ms_to_ns(pause) // TICK_NS for pause in pause_ms)
        return PaxosAdapter(options, seed, trace, rule=self.rule, pause_ticks=pause_ticks)

    def start(self) -> None:
        """Installs the scheduler as the network's transport, and then starts the members."""
        self._ballots: list[Ballot] = []
        self._decided_ns: int | None = None
        self._lost = 0
        self._reply_labels: dict[str, str] = {}
        """The label of the acceptances, by the label of the Accept that they answer."""
        self._accept_labels: dict[Ballot, str] = {}
        self._accepting_again: dict[Ballot, set[str]] = defaultdict(set)
        self.simulation.transport = self._scheduler = _Scheduler(self)
        super().start()

    def play(self) -> Run:
        """Runs the experiment, and keeps each acceptance out of the step before the one that sends it.

        One acceptor's reply can arrive before the Accept has reached another acceptor.
        """
        run = super().play()
        steps = list(run.steps)
        for index, (step, following) in enumerate(pairwise(run.steps)):
            if step.messages and (label := self._reply_labels.get(step.messages[0].label)):
                acceptors = {arrow.source for arrow in following.messages if arrow.label == label}
                state = (hide_acceptances(panel, step.messages[0].source, acceptors) for panel in step.state)
                steps[index] = msgspec.structs.replace(step, state=tuple(state))
        return msgspec.structs.replace(run, steps=tuple(steps))

    def to_history_operation(self, words: list[str]) -> HistoryOperation:
        """Returns a proposal if the command has a value, and otherwise a read of the decision."""
        return (
            HistoryOperation("propose", "decision", words[1])
            if len(words) > 1
            else HistoryOperation("read", "decision")
        )

    def take_snapshot(self) -> Snapshot:
        """Takes a snapshot without the cut links between members of one role, which exchange no messages."""
        snapshot = super().take_snapshot()
        roles = self.simulation.roles
        cut = tuple(
            (source, target) for source, target in snapshot.cut if roles.get(source) != roles.get(target)
        )
        return snapshot._replace(cut=cut)

    def describe_opening(self) -> str:
        """Returns the first step's text, which says that nothing is proposed yet."""
        return "Nobody has proposed a value yet."

    def describe_answer(self, call: Call, answer: str) -> str:
        """Returns the text of the step in which a proposer tells its client the chosen value."""
        if len(call.words) == 1:
            return super().describe_answer(call, answer)
        return f"{call.member} answers {call.client} that the chosen value is {answer}."

    def describe_closing(self) -> str:
        """Returns the last step's text, which gives the number of ballots."""
        return f"The run ends after {format_count(len(self._ballots), 'ballot')}."

    def inject(self, target: FaultTarget) -> ActiveFault:
        """Lets the scheduler hold back messages for a `scheduler` fault, and injects others as usual."""
        if target.fault.kind != "scheduler":
            return super().inject(target)
        self._scheduler.target = target
        bound = (
            f"for {target.fault.amount:g} ms at most" if target.fault.amount else "for as long as it likes"
        )
        text = f"A scheduler takes over the network. It may hold a message back {bound}."
        return ActiveFault(text, self._scheduler.stop, "The scheduler leaves the network alone.")

    def on_held(self, accept: Accept) -> None:
        """Adds an optional step saying that the scheduler delays an Accept, if its ballot is shown."""
        if self._is_shown(accept.ballot) and self.story.count_occurrence(("held", accept.ballot)):
            self.story.add(
                f"The scheduler holds back {accept.sender}'s {format_label(accept)}.", essential=False
            )

    def on_message(self, message: Any, arrow: Message) -> None:
        """Counts ballots and lost messages, and adds the message to a step if its ballot is shown.

        After a Prepare, the scheduler releases the messages that it has outbid.
        """
        self._lost += arrow.lost
        if isinstance(message, Prepare):
            self.simulation.loop.after(0, self._scheduler.release_outbid)
            if message.ballot not in self._ballots:
                self._ballots.append(message.ballot)
        label = format_label(message)
        if label and self._is_shown(message.ballot):
            sentence = partial(describe_exchange, phrase=_describe_message(message))
            if isinstance(message, Accepted) and message.ballot in self._accept_labels:
                self._reply_labels[self._accept_labels[message.ballot]] = label
            if isinstance(message, Accept):
                self._accept_labels[message.ballot] = label
                has_value = self.simulation.protocols[arrow.target].durable.value == message.value
                if has_value and self._will_accept(message, arrow):
                    self._accepting_again[message.ballot].add(arrow.target)
                sentence = partial(self._describe_accepts, accept=message)
            self.story.add_to_round(label, msgspec.structs.replace(arrow, label=label), sentence)
            if isinstance(message, Accept) and self._will_accept(message, arrow):
                # One acceptor's reply can arrive before the Accept has reached another.
                self.story.update_round(label, has_replies=True)

    def _will_accept(self, accept: Accept, arrow: Message) -> bool:
        """Returns whether the Accept arrives at an acceptor that is about to accept its ballot."""
        durable = self.simulation.protocols[arrow.target].durable
        return bool(not arrow.lost and durable.accepted < accept.ballot and durable.ballot <= accept.ballot)

    def _describe_accepts(self, arrows: Sequence[Message], *, accept: Accept) -> str:
        """Describes a round of Accepts, and explains why an acceptor's value does not change."""
        text = describe_exchange(arrows, _describe_message(accept))
        if acceptors := sorted(self._accepting_again[accept.ballot] & {arrow.target for arrow in arrows}):
            text += f" {join_names(acceptors)} already had that value, so only its ballot changes."
        return text

    def on_event(self, event: MemberEvent) -> None:
        """Adds a step when a member learns the chosen value, and records when that first happened."""
        if event.type == "ValueChosen":
            self._decided_ns = self._decided_ns or self.simulation.loop.now
            chosen = self.simulation.protocols[event.member].chosen.decode()
            self.story.add(f"{event.member} learns that {chosen} is chosen.")

    def compute_facts(self, operations: Sequence[Operation]) -> dict[str, Value]:
        """Returns the general facts, and those on decisions, ballots, lost messages and time to decide."""
        facts = super().compute_facts(operations) | compute_decision_facts(operations)
        facts["ballots"] = len(self._ballots)
        facts["messages_lost"] = self._lost
        began_ns = min((operation.start for operation in operations), default=0)
        waited_ns = (self._decided_ns or self.simulation.loop.now) - began_ns
        facts["undecided_s"] = round(waited_ns / 1e9, 2)
        return facts

    def _is_shown(self, ballot: Ballot) -> bool:
        """Returns whether the experiment shows messages, and the ballot is among the first few."""
        return "messages" in self.experiment.show and ballot in self._ballots[:_BALLOTS_SHOWN]


def _describe_message(message: Any) -> str:
    """Describes a message in plain words, followed by its name in the protocol."""
    number = format_ballot(message.ballot)
    match message:
        case Prepare():
            return f"a request for a promise (Prepare {number})"
        case Promise(value=bytes() as value):
            return f"a promise that reports {value.decode()} as accepted (Promise {number})"
        case Promise():
            return f"a promise to refuse lower ballots (Promise {number})"
        case Accept(value=value):
            return f"a request to accept {value.decode()} (Accept {number})"
        case Accepted(value=value):
            return f"an acceptance of {value.decode()} (Accepted {number})"
    return f"a refusal (ballot {number} is already promised)"


run = PaxosStage.run
