"""Turns what a shop's members do into steps. It only watches."""

from collections.abc import Collection, Sequence
from functools import partial
from typing import Any

from faultlab.contract.facts.shop import InDoubt, SagaAction
from faultlab.contract.shop import Order
from faultlab.runtime.hosted.protocol import Call, CallResult, Event, Ready
from faultlab.sim.loop import MS, Loop
from faultlab.systems.shop.messaging.routes import PLACED
from faultlab.systems.shop.servers.commands import Acknowledge, Delivery, Envelope, Fetch, Finish, Publish
from faultlab.systems.shop.transactions.two_phase_commit import Decision, Prepare, Vote, parse_order_id
from faultlab_course.run import Message

from ...mechanisms.shop import ShopTracker
from ...storyboard import Storyboard
from . import sentences

_BROKER = "broker-0"
_ORDER_EVENT = "order."
"""The prefix of the events that projectors read."""
_LATE_NS = 20 * MS


class Narrator:
    """Adds steps for the orders in `scripted`. Other orders are background."""

    def __init__(
        self,
        story: Storyboard,
        loop: Loop,
        show: Collection[str],
        faulty: Collection[str],
        tracker: ShopTracker,
    ) -> None:
        self._story = story
        self._loop = loop
        self._show = show
        self._faulty = faulty
        self._tracker = tracker
        self.scripted: set[str] = set()
        self._calls: dict[tuple[str, int], Any] = {}
        """The commands that are under way, by member and number."""
        self._publishers: dict[str, str] = {}
        """The member that published each message, by the message's id."""
        self._latest: dict[tuple[str, str], Envelope] = {}
        """The message that each member last got about each order, until a step has shown it."""
        self._tags: dict[int, Envelope] = {}
        self._first_vote_ns: dict[str, int] = {}
        self._refusals: dict[object, dict[str, str]] = {}
        """The reason of each no, by round of votes and voter."""
        self._coordinators: dict[str, str] = {}
        """The coordinator of each order."""

    def on_send(self, member: str, ready: Ready) -> None:
        """Records a member's calls, and adds steps for its events."""
        for message in ready.messages:
            if isinstance(message, Call):
                self._calls[member, message.number] = message.command
                if isinstance(message.command, Publish):
                    self._publishers |= {envelope.id: member for envelope in message.command.envelopes}
        for event in ready.events:
            self._on_event(member, event)

    def on_result(self, member: str, result: CallResult) -> None:
        """Narrates a successful fetch, acknowledgement or publication, before the member learns the result.

        The end of a prepared transaction is shown in the step of its decision. Other calls and failed calls
        are only forgotten.
        """
        command = self._calls.pop((member, result.number), None)
        if result.error is not None:
            return
        if isinstance(command, Fetch) and isinstance(result.result, list):
            for delivery in result.result:
                self._on_delivered(member, delivery)
        elif isinstance(command, Acknowledge):
            self._on_acknowledged(member, self._tags[command.tag])
        elif isinstance(command, Finish):
            self._story.update_round(("commit" if command.commit else "abort", parse_order_id(command.name)))
        elif isinstance(command, Publish) and "readers" in self._show:
            for envelope in command.envelopes:
                if envelope.kind.startswith(_ORDER_EVENT):
                    order = envelope.order.id
                    state = envelope.kind.removeprefix(_ORDER_EVENT)
                    text = f"{member} publishes the event that {order} is {state}, and {_BROKER} stores it."
                    self._add(order, text, [Message(source=member, target=_BROKER, label=envelope.kind)])
        elif isinstance(command, Publish) and "publishing" in self._show:
            for envelope in command.envelopes:
                if envelope.kind == PLACED:
                    text = f"{member} publishes the event that {envelope.order.id} was placed."
                    self._add(envelope.order.id, text, [Message(source=member, target=_BROKER, label=PLACED)])

    def on_step(self, member: str, order: Order, result: str) -> None:
        """Called when a service has committed or refused a local transaction of a saga."""
        self._tracker.on_step(member, order.id, result)
        self._add_reaction(member, order.id, sentences.describe_action(order, result))

    def on_message(self, message: Any, arrow: Message) -> None:
        """Passes a message to the tracker, and shows each phase of two-phase commit as one step.

        Only scripted orders are shown, and only if `show` includes `phases`.
        """
        self._tracker.on_message(message, lost=arrow.lost)
        if not isinstance(message, Prepare | Vote | Decision) or "phases" not in self._show:
            return
        order = parse_order_id(message.name)
        if order not in self.scripted:
            return
        if isinstance(message, Vote):
            self._on_vote(order, message, arrow)
            return
        self._coordinators[order] = message.sender
        verb = "prepare"
        if isinstance(message, Decision):
            verb = "commit" if message.refusal is None else "abort"

        def describe(arrows: Sequence[Message]) -> str:
            recipients = sentences.format_services(sent.target for sent in arrows)
            return f"{message.sender} tells {recipients} to {verb} {order}."

        # The effect of a Prepare belongs to the step with the votes.
        self._story.add_to_round(
            (verb, order), _label_arrow(arrow, verb), describe, before_delivery=isinstance(message, Prepare)
        )

    def _on_vote(self, order: str, vote: Vote, arrow: Message) -> None:
        """Adds a vote to a step. Votes that arrive together share a step, and a late one gets its own."""
        first_ns = self._first_vote_ns.setdefault(order, self._loop.now)
        round_ = (Vote, order, self._loop.now - first_ns > _LATE_NS)
        refusals = self._refusals.setdefault(round_, {})
        if vote.refusal is not None:
            refusals[vote.sender] = vote.refusal
        labelled = _label_arrow(arrow, "yes" if vote.refusal is None else "no")
        self._story.add_to_round(
            round_, labelled, lambda arrows: sentences.describe_votes(order, arrows, refusals)
        )

    def _on_event(self, member: str, event: Event) -> None:
        """Adds a step for a participant in doubt, an ignored duplicate or a saga step that timed out."""
        facts = event.facts
        if isinstance(facts, InDoubt) and facts.order in self._coordinators:
            coordinator = self._coordinators[facts.order]
            inquiry = Message(source=member, target=coordinator, label="decision?", lost=True)
            self._story.add_to_round(
                (InDoubt, facts.order), inquiry, partial(sentences.describe_inquiries, facts.order)
            )
        elif isinstance(facts, SagaAction) and event.type == "DuplicateIgnored":
            self._add_reaction(member, facts.order, "does nothing")
        elif isinstance(facts, SagaAction) and event.type == "StepTimedOut":
            self._add(facts.order, f"{member} stops waiting for the step {facts.action} of {facts.order}.")

    def _on_delivered(self, member: str, delivery: Delivery) -> None:
        """Adds a step for a delivery if acknowledgements are shown, or else saves it for a later step."""
        envelope = self._tags[delivery.number] = delivery.envelope
        if self._shows_acknowledgements(member):
            text = f'{_BROKER} delivers the message "{envelope.kind}" about {envelope.order.id} to {member}'
            text += "." if self._story.count_occurrence((Delivery, member, envelope.id)) else " again."
            self._add(envelope.order.id, text, [Message(source=_BROKER, target=member, label=envelope.kind)])
        else:
            self._latest[member, envelope.order.id] = envelope

    def _on_acknowledged(self, member: str, envelope: Envelope) -> None:
        """Tells the tracker that a member has acknowledged a message, and adds a step if that is shown."""
        self._tracker.on_acknowledged(member, envelope)
        if self._shows_acknowledgements(member):
            text = f"{member} acknowledges the message, and {_BROKER} deletes it."
            self._add(envelope.order.id, text, [Message(source=member, target=_BROKER, label="ack")])

    def _add_reaction(self, member: str, order: str, action: str) -> None:
        """Adds one step that shows a message's way through the broker, and what its recipient does.

        If no delivery about the order is left to show, the step only tells what the member does.
        """
        envelope = self._latest.pop((member, order), None)
        if "readers" in self._show:
            if member.startswith("orders"):
                self._add(order, f"{member} {action}.")
            return
        if envelope is None:
            self._add(order, f"{member} {action}.")
            return
        publisher = self._publishers[envelope.id]
        kind = envelope.kind
        noun = "command" if publisher.startswith("coordinator") else "event"
        arrows = [
            Message(source=publisher, target=_BROKER, label=kind),
            Message(source=_BROKER, target=member, label=kind),
        ]
        self._add(order, f'{member} gets the {noun} "{kind}" from {publisher}, and {action}.', arrows)

    def _shows_acknowledgements(self, member: str) -> bool:
        """Returns whether acknowledgements are a shown topic, and a fault affects the member."""
        return "acknowledgements" in self._show and member in self._faulty

    def _add(self, order: str, text: str, arrows: Sequence[Message] = ()) -> None:
        """Adds a step to the story, but only if the order is scripted."""
        if order in self.scripted:
            self._story.add(text, arrows)


def _label_arrow(arrow: Message, label: str) -> Message:
    """Returns a new arrow with the given label, and the same ends and loss as the original."""
    return Message(source=arrow.source, target=arrow.target, label=label, lost=arrow.lost)
