"""Runs the shop's real members, with a narrator beside each."""

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from itertools import pairwise
from typing import Any

import msgspec
from msgspec.structs import replace

from faultlab.contract.shop import SERVICES, Order
from faultlab.history.operations import Operation
from faultlab.runtime.hosted import protocol
from faultlab.sim.loop import MS
from faultlab.sim.trace import Trace
from faultlab.systems.shop import member as shop
from faultlab.systems.shop.projector import Projector
from faultlab.systems.shop.servers.commands import Delivery
from faultlab.systems.shop.simulation import SIMULATED
from faultlab.systems.shop.system import SYSTEM, add_role
from faultlab.systems.shop.transactions.two_phase_commit import Vote, parse_order_id
from faultlab.systems.shop.work_log import WorkLog
from faultlab.text import join_names
from faultlab_course.facts import shop as shop_facts
from faultlab_course.run import Member, Message, Run, Step, Value
from faultlab_course.texts import format_duration

from ...adapters.shop import ShopAdapter, format_states, list_order_rows
from ...clients import Call
from ...experiment import Experiment
from ...hosted import HostedStage
from ...storyboard import Snapshot
from . import sentences
from .narrator import Narrator


class _NarratedWork(WorkLog):
    def __init__(self, on_step: Callable[[Order, str], None]) -> None:
        super().__init__()
        self._on_step = on_step

    def step(self, order: Order, result: str) -> None:
        """Passes the result of a service's step on an order to the narrator's callback."""
        self._on_step(order, result)


class _NarratedMember(shop.Member):
    stage: ShopStage

    def step(self, message: protocol.Message) -> None:
        """Handles a message, after showing it to the narrator if it is the result of a call."""
        if isinstance(message, protocol.CallResult):
            self.stage.narrator.on_result(self.name, message)
        super().step(message)

    def ready(self) -> protocol.Ready:
        """Returns the member's output, after showing it to the stage."""
        ready = super().ready()
        self.stage.on_send(self.name, ready)
        return ready


class _NarratedProjector(Projector):
    def __init__(self, member: _NarratedMember) -> None:
        super().__init__(member)
        self._host = member

    async def handle(self, delivery: Delivery) -> None:
        """Applies a delivery, and tells the stage about it and whether it caused a mail."""
        member = self._host
        order = delivery.envelope.order.id
        mails = member.table.get(order, 0)
        await super().handle(delivery)
        member.stage.on_applied(member.name, delivery, mailed=member.table.get(order, 0) > mails)

    async def _read(self, customer: str, unseen: list[str], limit: int) -> dict[str, str]:
        """Reads a customer's orders, and tells the stage whether and how long the read had to wait."""
        member = self._host
        missing = [order for order in unseen if order not in self.model.get(customer, {})]
        asked_ms = member.tasks.now_ms
        waits = bool(missing) and member.settings.wait_for_position
        if waits:
            member.stage.on_read_held(member.name, missing)
        states = await super()._read(customer, unseen, limit)
        member.stage.on_read_answered(member.name, member.tasks.now_ms - asked_ms if waits else None)
        return states


def _show_up_before_crash(step: Step, following: Step, vote_snapshots: Mapping[float, Snapshot]) -> Step:
    """Returns the step with a member shown as up if that member crashes in the following step.

    A crash at a failpoint happens in the same instant as the step before it, whose snapshot would show the
    member as down. `vote_snapshots` has the state at each vote, by time, and so before such a crash.
    """
    members = list(step.members)
    state = step.state
    for index, member in enumerate(members):
        if following.text == f"{member.name} crashes.":
            members[index] = replace(member, state="up")
            if snapshot := vote_snapshots.get(step.at_ms):
                members[index] = snapshot.members[index]
                state = snapshot.state
    return replace(step, members=tuple(members), state=state)


class ShopStage(HostedStage):
    """The stage of the shop. The package's docstring lists the topics of `show`."""

    adapter: ShopAdapter
    answer_verb = "saw"
    topics = ("phases", "publishing", "acknowledgements", "model", "readers", "subscriptions", "records")

    def __init__(self, experiment: Experiment, seed: int) -> None:
        databases = {f"{service}-db": 1 for service in SERVICES}
        members = {
            **dict.fromkeys(SERVICES, 1),
            **dict.fromkeys(SYSTEM.optional_roles, 0),
            **experiment.members,
            **databases,
        }
        super().__init__(replace(experiment, members=members), seed)
        self._faulty: set[str] = set()
        for fault in experiment.faults.values():
            self._faulty.update(fault.members, fault.others)
        self.narrator = Narrator(
            self.story, self.simulation.loop, experiment.show, self._faulty, self.adapter.tracker
        )
        self._operations: list[Operation] = []
        self._reports: list[shop_facts.Report] = []
        self._models: list[shop_facts.ModelState] = []
        self._vote_snapshots: dict[float, Snapshot] = {}
        self._records: dict[str, set[str]] = {}
        """The orders in each coordinator's log."""
        self._write_texts: set[str] = set()
        """The texts of the steps in which a coordinator writes a commit record."""

    def build_adapter(self, seed: int, trace: Trace) -> ShopAdapter:
        """Returns the adapter of a shop whose members all report to the narrator."""
        roles = {role: partial(self._create_member, role) for role in SYSTEM.roles}
        narrated = SIMULATED._replace(system=SYSTEM._replace(roles=roles))
        options = self.build_options(narrated, self.experiment.settings)
        return ShopAdapter(narrated, options, seed, trace, rule=self.rule, topics=self.experiment.show)

    def _create_member(self, role: str, context: protocol.MemberContext, durable: Any) -> protocol.Protocol:
        """Creates and starts a member of the given role that reports its work to the narrator."""
        member = _NarratedMember(context, durable)
        member.stage = self
        member.work = _NarratedWork(lambda order, result: self.narrator.on_step(member.name, order, result))
        if role == "projector":
            self.adapter.projectors[member.name] = _NarratedProjector(member)
            self.adapter.tracker.on_applied(member.name, 0)
        else:
            add_role(member, role)
        member.tasks.run()
        return member

    def play(self) -> Run:
        """Runs the experiment, and corrects each step that shows a member as down before its crash."""
        run = super().play()
        steps = []
        for step, following in pairwise(run.steps):
            if step.text in self._write_texts:
                steps.append(step)
            elif following.text in self._write_texts and (votes := self._vote_snapshots.get(step.at_ms)):
                # The record is written in the same instant as the last vote arrives.
                steps.append(replace(step, members=votes.members, state=votes.state))
            else:
                steps.append(_show_up_before_crash(step, following, self._vote_snapshots))
        return replace(run, steps=(*steps, run.steps[-1]))

    def describe_opening(self) -> str:
        """Returns the first step's text, which explains the captions of the services."""
        if "readers" in self.experiment.show:
            return "The shop is open. The services that pay for and ship an order are not shown."
        return "The shop is open. Each service has its own database. The service's box shows what is in it."

    def describe_closing(self) -> str:
        """Returns the last step's text, which gives the final state of each scripted order."""
        rows = {row.id: row.state for row in list_order_rows(self.adapter.read_audits())}
        scripted = {order: state for order, state in sorted(rows.items()) if order in self.narrator.scripted}
        text = f"The run ends. The orders service has {format_states(scripted)}."
        if "readers" in self.experiment.show:
            for name in sorted(self.adapter.projectors):
                text += f" {name} has {join_names(self.adapter.get_read_model(name) or ['no orders'])}."
        return text

    def on_send(self, member: str, ready: protocol.Ready) -> None:
        """Keeps the events in a member's output for the run's facts, and passes it on to the narrator."""
        for event in ready.events:
            if event.facts is not None:
                self._reports.append(shop_facts.Report(self.simulation.loop.now, event.type, event.facts))
        self.narrator.on_send(member, ready)
        if "records" in self.experiment.show and member.startswith("coordinator"):
            self._narrate_records(member)

    def _narrate_records(self, coordinator: str) -> None:
        """Adds a step for each commit record that a coordinator has just written or deleted."""
        if coordinator not in self.simulation.protocols:
            return
        logged = set(map(parse_order_id, self.simulation.protocols[coordinator].table))
        before = self._records.get(coordinator, set())
        self._records[coordinator] = logged
        for order in sorted(logged - before):
            text = f"{coordinator} writes the commit record for {order} to the log on its disk."
            self._write_texts.add(text)
            self.story.add_before_delivery(text, ())
        for order in sorted(before - logged):
            self.story.add(f"All services have confirmed, so {coordinator} deletes the record for {order}.")

    def on_message(self, message: Any, arrow: Message) -> None:
        """Passes a message between members on to the narrator, and keeps the state at each vote."""
        self.narrator.on_message(message, arrow)
        if isinstance(message, Vote) and parse_order_id(message.name) in self.narrator.scripted:
            self._vote_snapshots[round(self.simulation.loop.now / MS, 1)] = self.take_snapshot()

    def on_applied(self, name: str, delivery: Delivery, *, mailed: bool) -> None:
        """Records that a projector has applied an event, and adds a step if `show` includes `model`.

        With a log, also keeps the first projector's read model for the run's facts.
        """
        model = self.adapter.get_read_model(name)
        position = delivery.number + 1
        self.adapter.tracker.on_applied(name, position)
        # In a queue a message has no position, only a number for its acknowledgement.
        is_log = self.simulation.settings.messages == "log"
        if is_log and name == min(self.adapter.projectors):
            self._models.append(shop_facts.ModelState(self.adapter.projectors[name], position, model))
        if "model" in self.experiment.show:
            order = delivery.envelope.order
            kind = delivery.envelope.kind
            event = f"the event at offset {delivery.number}" if is_log else f"an event about {order.id}"
            text = f"{name} applies {event}. Its read model now has {format_states(model)}."
            others = sorted(self.adapter.projectors.keys() - {name})
            if others and not is_log:
                text += f" The projectors compete for one queue, so {join_names(others)} misses this event."
            if mailed and "readers" not in self.experiment.show:
                text += f" It mails a confirmation to {order.customer}."
            self.story.add(text, [Message(source="broker-0", target=name, label=kind)])

    def on_read_held(self, name: str, missing: Sequence[str]) -> None:
        """Adds a step in which a read waits for these orders, if `show` includes `model`."""
        if "model" in self.experiment.show:
            orders = join_names(dict.fromkeys(missing))
            text = f"{name} gets the question. It does not have {orders} yet, and holds it back."
            self.story.add(text, [Message(source="orders-0", target=name, label="her orders?")])

    def on_read_answered(self, name: str, held_ms: float | None) -> None:
        """Adds a step saying that a projector answers a read, if `show` includes `model`.

        `held_ms` is None if the read did not wait.
        """
        if "model" in self.experiment.show:
            when = "at once" if held_ms is None else f"after holding it back for {format_duration(held_ms)}"
            text = f"{name} answers the question from its read model, {when}."
            self.story.add(text, [Message(source=name, target="orders-0", label="her orders")])

    def on_request(self, call: Call) -> None:
        """Registers a request's customer. For a scripted request, adds a step and tracks a new order."""
        command, customer, *arguments = call.words
        if customer not in self.adapter.customers:
            self.adapter.customers.append(customer)
        if not call.scripted:
            return
        if command == "ORDER":
            self.narrator.scripted.add(arguments[0])
            self.adapter.tracker.on_order(arguments[0])
        label = "my orders?" if command == "ORDERS" else " ".join((command.lower(), *arguments[:2]))
        arrow = Message(source=call.client, target=call.targets[0], label=label)
        self.story.add(sentences.describe_request(call.client, call.words), [arrow])

    def on_answer(self, call: Call) -> None:
        """Records a finished request, and adds a step with its answer, error or timeout if scripted."""
        operation = self._to_operation(call)
        self._operations.append(operation)
        if isinstance(operation.result, dict):
            call.result = format_states(operation.result)  # The client's caption shows it.
        if not call.scripted:
            return
        if not call.member:
            self.story.add(f"{call.client} gets no answer in time, and gives up.")
            return
        if call.outcome != "ok":
            arrow = Message(source=call.member, target=call.client, label="error")
            self.story.add(sentences.describe_failure(call.client, call.result), [arrow])
            return
        about = f" about {call.words[2]}" if operation.f != "read" and len(call.words) > 2 else ""
        arrow = Message(source=call.member, target=call.client, label=call.result.partition(",")[0])
        self.story.add(f"{call.member} answers {call.client}{about}: {call.result}.", [arrow])

    def compute_facts(self, operations: Sequence[Operation]) -> dict[str, Value]:
        """Returns the facts on requests, books, reports and read models, from the stage's own records."""
        del operations  # The general history lacks the errors, and has a read's result as text.
        facts = shop_facts.compute_request_facts(self._operations, self.fault_ns)
        facts |= shop_facts.compute_book_facts(self.adapter.read_audits(), self._operations, self.fault_ns)
        facts |= shop_facts.compute_report_facts(self._reports) | shop_facts.compute_replay_facts(
            self._models
        )
        if self.adapter.projectors:
            rows = list_order_rows(self.adapter.read_audits())
            models = [self.adapter.get_read_model(name) for name in self.adapter.projectors]
            misread = 0
            for row in rows:
                misread += any(model.get(row.id) != row.state for model in models)
            facts["orders_accepted"] = len(rows)
            facts["orders_misread"] = misread
        if self.fault_ns is not None:
            facts["fault_s"] = (self.fault_ns[1] - self.fault_ns[0]) / 1e9
        return facts

    def take_snapshot(self) -> Snapshot:
        """Takes a snapshot in which a crashed service keeps its caption, since its database outlives it.

        A database is left out unless a fault affects it. The topic `readers` leaves out the other services.
        """
        snapshot = super().take_snapshot()
        drawn: list[Member] = []
        for member in snapshot.members:
            role = self.simulation.roles.get(member.name, "")
            if "readers" in self.experiment.show and role in SERVICES and role != "orders":
                continue
            if member.state == "down" and role in SERVICES:
                drawn.append(replace(self.adapter.describe_member(member.name), state="down"))
            elif not role.endswith("-db") or member.name in self._faulty:
                drawn.append(member)
        return snapshot._replace(members=tuple(drawn))

    def _to_operation(self, call: Call) -> Operation:
        """Converts a request to the operation that the lab's load would record.

        Every request that did not succeed gets the unknown outcome `info`.
        """
        command, customer, *arguments = call.words
        succeeded = call.outcome == "ok"
        is_read = command == "ORDERS"
        result = call.result if succeeded else None
        return Operation(
            index=len(self._operations) + 1,
            process=call.client,
            f="read" if is_read else command.lower(),
            key=customer,
            value=arguments if is_read else {"order": arguments[0] if arguments else ""},
            result=msgspec.json.decode(call.result) if succeeded and is_read else result,
            outcome="ok" if succeeded else "info",
            start=call.start_ns,
            end=self.simulation.loop.now if succeeded else None,
            error=None if succeeded else call.result,
        )
