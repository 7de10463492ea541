"""Runs an `Experiment`: starts members, clients and faults, and records the steps and facts of what follows.

A system subclasses `Stage`, or `HostedStage` if it is a hosted protocol. It builds its adapter, overrides
the hooks that it needs, and in them calls `self.story.add` for whatever a student should see.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, ClassVar

from msgspec.structs import replace

from faultlab.contract.member import MemberEvent
from faultlab.history.operations import Operation, pair_events
from faultlab.runtime.resp.encoder import Result
from faultlab.runtime.resp.handler import Slot
from faultlab.sim.hardware.network import NetworkOptions
from faultlab.sim.trace import TraceEvent
from faultlab.text import join_names
from faultlab_course.facts.clients import compute_client_facts, find_missed_write
from faultlab_course.run import Member, Message, Run, Step, Tone, Value

from .clients import Call, Clients, HistoryOperation
from .engine import Engine
from .experiment import ALL, ANY, LEADER, Experiment, ExperimentError, Fault, decode, ms_to_ns
from .faults import LINK_FAULTS, MACHINE_FAULTS, ActiveFault, FaultTarget, check_amount
from .storyboard import Storyboard

_MAX_CAPTION_LENGTH = 16
_DELAYS_IN_A_ROUND = 4
"""A round of messages is taken to last at most this many times the longest link and disk delay."""
_TONES: dict[str, Tone] = {"ok": "good", "fail": "bad", "info": "warn"}


class Stage(Engine):
    """One run of an experiment whose clients and faults act at fixed times."""

    topics: ClassVar[tuple[str, ...]] = ()
    """The values that the experiment's `show` may have."""
    own_faults: ClassVar[tuple[str, ...]] = ()
    """The kinds of fault that this system's `inject` supports besides the common ones."""
    answer_verb: ClassVar[str] = "got"
    """The verb before the latest answer in a client's box, so that it is not taken for the present state."""

    @classmethod
    def run(cls, table: Mapping[str, Any], seed: int) -> Run:
        """Runs a lesson's `[simulated]` table; raises ExperimentError."""
        return cls(decode(table, Experiment), seed).play()

    def __init__(self, experiment: Experiment, seed: int) -> None:
        self.experiment = experiment
        self.violations: list[str] = []
        """The invariants that the simulator found broken. The run continues, to show what follows."""
        self.fault_ns: tuple[int, int] | None = None
        """The start of the first fault and the end of the last; None before any fault."""
        self.changes_ns: list[int] = []
        """The times at which faults have begun or ended so far."""
        self.network_options = NetworkOptions(delay_ns=ms_to_ns(experiment.network.delay_ms), asymmetry=1.0)
        self.rule = experiment.rule or None
        try:
            super().__init__(seed)
        except ValueError as error:
            raise ExperimentError(str(error)) from error
        self.names = self.adapter.names
        delays_ms = [
            experiment.network.delay_ms,
            *(link.delay_ms for link in experiment.network.links.values()),
        ]
        round_ns = ms_to_ns(_DELAYS_IN_A_ROUND * (max(delays_ms) + experiment.disk_ms))
        self.story = Storyboard(
            self.simulation.loop, self.take_snapshot, ms_to_ns(experiment.show_from_ms), round_ns
        )
        self.clients = Clients(self, experiment.clients)
        self._validate()

    # What a system must provide, besides `build_adapter`, which may raise ValueError.

    def get_serving_members(self, words: list[str]) -> Sequence[str]:
        """Returns the members that accept a command. Raises ExperimentError for one that none accepts."""
        raise NotImplementedError

    # Hooks that a system may override.

    def start(self) -> None:
        """Starts the members."""
        self.adapter.start()

    def submit(self, member: str, words: list[str], slot: Slot) -> None:
        """Hands a client's command to a member, if the member is running."""
        self.adapter.submit(member, words, slot)

    def describe_opening(self) -> str:
        """Returns the text of the first step."""
        return f"{join_names(self.names)} {'is' if len(self.names) == 1 else 'are'} running."

    def describe_closing(self) -> str:
        """Returns the text of the last step."""
        return "The run ends."

    def on_event(self, event: MemberEvent) -> None:
        """Called for each event that a member reports."""

    def on_message(self, message: Any, arrow: Message) -> None:
        """Called when a message between members arrives or is lost. `arrow` has no label yet."""

    def on_request(self, call: Call) -> None:
        """Adds a step when a client sends or retries a request, if the request is scripted."""
        if call.scripted:
            arrows = [Message(source=call.client, target=to, label=call.command) for to in call.targets]
            sends = "sends" if call.attempts == 1 else "has heard nothing, and again sends"
            self.story.add(f"{call.client} {sends} {call.command} to {join_names(call.targets)}.", arrows)

    def on_answer(self, call: Call) -> None:
        """Adds a step when a request has ended, if the request is scripted."""
        if call.scripted:
            self.show_answer(call)

    def on_lost_answer(self, call: Call, member: str) -> None:
        """Adds a step when a partition drops a member's answer to a scripted request."""
        if call.scripted:
            arrow = Message(source=member, target=call.client, label="answer", lost=True)
            self.story.add(
                f"{member} answers {call.client}'s {call.command}. The answer does not arrive.", [arrow]
            )

    def to_history_operation(self, words: list[str]) -> HistoryOperation:
        """Converts a command's words to the operation that the history records.

        GET becomes a read and SET a write; any other command keeps its name, in lower case.
        """
        match words:
            case ["GET", key]:
                return HistoryOperation("read", key)
            case ["SET", key, value]:
                return HistoryOperation("write", key, value)
        return HistoryOperation(words[0].lower(), words[1] if len(words) > 1 else None, words[2:])

    def accepts_result(self, call: Call, result: Result) -> bool:
        """Decides whether a client that asked several members accepts `result`, given `call.results`."""
        del call, result
        return True

    def inject(self, target: FaultTarget) -> ActiveFault:
        """Applies a link or machine fault, and returns its description and the function that undoes it."""
        return (LINK_FAULTS | MACHINE_FAULTS)[target.fault.kind](target)

    def arm_failpoint(self, member: str, failpoint: str, begin_fault: Callable[[], None]) -> None:
        """Calls `begin_fault` when a member next reaches a failpoint.

        Raises ExperimentError for an unknown one.
        """
        del member, begin_fault
        raise ExperimentError(f"{self.experiment.system} has no moment {failpoint!r}")

    def compute_facts(self, operations: Sequence[Operation]) -> dict[str, Value]:
        """Returns the run's facts, given the clients' history."""
        return compute_client_facts(operations, self.fault_ns)

    # Helpers for subclasses.

    def resolve(self, name: str) -> str:
        """Returns the member that `name` means now. Without a leader, `leader` is the first member."""
        if name != LEADER:
            return name
        leader = self.simulation.find_leader()
        return self.names[0] if leader is None else leader.machine.name

    def describe_answer(self, call: Call, answer: str) -> str:
        """Returns the text of the step in which a request succeeds."""
        return f"{call.member} answers {call.client}'s {call.command}: {answer}."

    def show_answer(self, call: Call) -> None:
        """Adds a step that shows how a request ended: with a result, an error or no answer."""
        if not call.member:
            self.story.add(f"{call.client} gets no answer to {call.command} in time, and gives up.")
            return
        answer = format_result(call)
        arrow = Message(source=call.member, target=call.client, label=answer)
        if call.outcome == "ok":
            text = self.describe_answer(call, answer)
            if missed := self._find_missed_write(call):
                text += (
                    f" That is stale: {missed.key} = {missed.value} was acknowledged before the read began."
                )
            self.story.add(text, [arrow])
        else:
            self.story.add(f"{call.member} answers {call.client}'s {call.command} with an error.", [arrow])

    def _find_missed_write(self, call: Call) -> Operation | None:
        """Returns the acknowledged write that a scripted GET has missed, and None for any other request."""
        if not call.scripted or call.outcome != "ok" or call.words[0] != "GET":
            return None
        result = call.result.rstrip() if isinstance(call.result, str) else call.result
        return find_missed_write(pair_events(self.clients.history), call.words[1], result, call.start_ns)

    # The methods that `Engine` calls.

    def perform(self) -> Sequence[Operation]:
        """Runs the members, clients and faults to the end, and returns the history's operations."""
        experiment = self.experiment
        simulation = self.simulation
        for link in experiment.network.links.values():
            slow = Fault(kind="delay", at_ms=0, members=link.members, others=link.others)
            for channel in self._resolve_target(slow).list_channels():
                channel.delay_ns = ms_to_ns(link.delay_ms)
        self.start()
        simulation.loop.at(ms_to_ns(experiment.show_from_ms), lambda: self.story.add(self.describe_opening()))
        for fault in experiment.faults.values():
            if fault.kind != "none":
                simulation.loop.at(ms_to_ns(fault.at_ms), self._trigger_fault, fault)
        self.clients.start()
        self.adapter.run_until(ms_to_ns(experiment.lasts_ms))
        self.story.add(self.describe_closing())
        self.adapter.run_until(simulation.loop.now)
        return pair_events(self.clients.history)

    def list_steps(self) -> tuple[Step, ...]:
        """Returns the steps that the storyboard has collected during the run."""
        return self.story.list_steps()

    def on_frame(self, channel: int, payload: bytes, arrow: Message) -> None:
        """Decodes a frame, and calls `on_message` for each message in it."""
        for message in self.adapter.decode_frame(channel, payload):
            self.on_message(message, arrow)

    def on_trace_event(self, event: TraceEvent) -> None:
        """Handles a trace event, subscribes to a member that has started, and collects violations."""
        super().on_trace_event(event)
        if event.kind == "started":
            self._listen_to(event.member)
        elif event.kind == "violation":
            self.violations.append(event.text)

    def show_member(self, name: str) -> Member:
        """Returns a member for the diagram, with its caption shortened to fit."""
        member = super().show_member(name)
        return replace(member, caption=_shorten(member.caption))

    def show_clients(self) -> list[Member]:
        """Returns each client for the diagram, with the result of its latest finished request."""
        return [self._show_client(name) for name in self.experiment.clients]

    def _show_client(self, name: str) -> Member:
        """Returns a client for the diagram. Only an OK is green, since any other answer may be wrong."""
        call = self.clients.latest.get(name)
        if name in self.clients.waiting:
            return Member(name=name, role="client", caption="waits")
        if call is None:
            return Member(name=name, role="client")
        answer = format_result(call)
        tone = _TONES[call.outcome]
        if self._find_missed_write(call):
            answer = f"stale: {answer}"
            tone = "bad"
        elif call.outcome == "ok" and answer != "OK":
            answer = f"{self.answer_verb} {answer}"
            tone = "plain"
        return Member(name=name, role="client", caption=_shorten(answer), tone=tone)

    def _resolve_target(self, fault: Fault) -> FaultTarget:
        """Resolves a fault's member names as of now. Its `others` default to all the remaining members."""
        members = [self.resolve(name) for name in fault.members]
        others = [self.resolve(name) for name in fault.others] or self.names
        return FaultTarget(self.simulation, fault, members, [name for name in others if name not in members])

    def _trigger_fault(self, fault: Fault) -> None:
        """Begins a fault now, or when its first member reaches the fault's failpoint."""
        target = self._resolve_target(fault)
        if fault.moment:
            self.arm_failpoint(target.members[0], fault.moment, lambda: self._begin_fault(target))
        else:
            self._begin_fault(target)

    def _begin_fault(self, target: FaultTarget) -> None:
        """Injects a fault, adds its step, and schedules its end if it has a duration.

        Also extends `fault_ns`, the period that the run's faults span.
        """
        loop = self.simulation.loop
        for_ms = target.fault.for_ms
        self.changes_ns.append(loop.now)
        injected = self.inject(target)
        self.slow_links |= _label_slow_links(target)
        self.simulation.recorder.record("action", text=injected.text)
        self.story.add(target.fault.text or injected.text)
        end_ns = ms_to_ns(self.experiment.lasts_ms)
        if for_ms is not None:
            end_ns = min(end_ns, loop.now + ms_to_ns(for_ms))
            loop.after(ms_to_ns(for_ms), self._heal, target, injected)
        first_ns, last_ns = self.fault_ns or (loop.now, end_ns)
        self.fault_ns = (first_ns, max(last_ns, end_ns))

    def _heal(self, target: FaultTarget, injected: ActiveFault) -> None:
        """Undoes a fault, records the time, and adds the fault's closing sentence to the story."""
        self.changes_ns.append(self.simulation.loop.now)
        if injected.catch_up:
            injected.undo()
            self.story.add_before_delivery(injected.end_text, (), essential=True)
            injected.catch_up()
        else:
            if injected.end_text:
                self.story.add(injected.end_text)
            injected.undo()
        self.slow_links |= dict.fromkeys(_label_slow_links(target), "")

    def _listen_to(self, name: str) -> None:
        """Stamps a new process's events with its member's logical clocks, and passes them to `on_event`."""
        machine = self.simulation.machines[name]
        assert machine.process is not None

        def stamp(event: MemberEvent) -> MemberEvent:
            stamped = machine.logical_clocks.stamp(event)
            self.on_event(stamped)
            return stamped

        machine.process.watch.events.stamp_with(stamp)

    def _validate(self) -> None:
        """Raises ExperimentError if the experiment names unknown members, topics, commands or faults.

        Also refuses duplicate names, a `show_from_ms` after the end, and a fault that affects nobody or has
        an amount out of range.
        """
        experiment = self.experiment
        everybody = (*self.names, *experiment.clients)
        if not self.names or len(set(everybody)) < len(everybody):
            raise ExperimentError("there must be a member, and no client may have a member's name")
        if experiment.show_from_ms > experiment.lasts_ms:
            raise ExperimentError("show_from_ms is after the end of the run, lasts_ms")
        _check_choices("show", experiment.show, self.topics)
        for name, link in experiment.network.links.items():
            _check_choices(f"network.links.{name}", (*link.members, *link.others), everybody)
        for name, client in experiment.clients.items():
            recipients = [client.member, *(request.member for request in client.script if request.member)]
            _check_choices(f"clients.{name}.member", recipients, (*self.names, LEADER, ANY, ALL))
            for command in (*client.repeat, *(request.send for request in client.script)):
                self.get_serving_members(command.split() or [""])
        for name, fault in experiment.faults.items():
            _check_choices(
                f"faults.{name}.kind", [fault.kind], (*LINK_FAULTS, *MACHINE_FAULTS, *self.own_faults, "none")
            )
            if fault.kind != "none":
                allowed = everybody if fault.kind in LINK_FAULTS else self.names
                _check_choices(f"faults.{name}", (*fault.members, *fault.others), (*allowed, LEADER))
                check_amount(name, fault)
                target = self._resolve_target(fault)
                if not target.members or (fault.kind in LINK_FAULTS and not target.others):
                    raise ExperimentError(f"faults.{name} affects nobody: check its members and others")


def _label_slow_links(target: FaultTarget) -> dict[tuple[str, str], str]:
    """Returns a label for each link that a fault slows down. Other kinds of fault have none."""
    amount = target.fault.amount
    label = {"delay": f"{amount:g} ms delay", "bandwidth": f"{amount / 1000:g} kB/s"}.get(target.fault.kind)
    return dict.fromkeys(target.list_links(), label) if label else {}


def format_result(call: Call) -> str:
    """Returns a request's result as text, or else `nothing`, `error` or `no answer`."""
    if call.outcome != "ok":
        return "error" if call.member else "no answer"
    return "nothing" if call.result is None else str(call.result)


def _shorten(caption: str) -> str:
    """Returns the caption, cut off with an ellipsis if it is longer than the limit."""
    return caption if len(caption) <= _MAX_CAPTION_LENGTH else f"{caption[: _MAX_CAPTION_LENGTH - 1]}…"


def _check_choices(field_path: str, names: Sequence[str], allowed: Sequence[str]) -> None:
    """Raises ExperimentError, which lists the choices, for the first name that is not allowed."""
    for name in names:
        if name not in allowed:
            raise ExperimentError(
                f"{field_path}: there is no {name!r}; choose from {', '.join(allowed) or 'none'}"
            )
