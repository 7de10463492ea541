"""Runs a script on a store, and measures the facts of the run."""

from collections.abc import Iterable, Mapping, Sequence
from itertools import permutations
from typing import Any

from msgspec.structs import replace

from faultlab.contract.clocks import Stamp
from faultlab.history.operations import Operation, pair_events
from faultlab.runtime.logical_clocks import LogicalClocks
from faultlab.sim.loop import MS
from faultlab.sim.trace import Trace, TraceEvent
from faultlab.text import format_count, join_names
from faultlab_course.facts.clients import compute_client_facts, compute_consistency_facts, find_missed_write
from faultlab_course.facts.stores import (
    compute_clock_facts,
    compute_copy_facts,
    compute_request_facts,
    compute_side_facts,
)
from faultlab_course.mechanism import Panel
from faultlab_course.run import Member, Message, Run, Step, Value
from faultlab_course.texts import format_duration

from ..adapters.adapter import Adapter
from ..adapters.requests import Command
from ..engine import Engine
from ..experiment import ExperimentError, decode
from ..mechanisms.clocks import SpaceTimeRecorder, StampedWrite, build_entries_table, format_vector
from ..mechanisms.history import build_history
from . import script as s
from .clients import TIMEOUT_NS, Call, ScriptClients
from .stores import build_store
from .storyboard import TRAFFIC_CLIENTS, ScriptStoryboard

_HOUR_NS = 3_600_000 * MS


class ScriptStage(Engine):
    """One run of a script on a store."""

    @classmethod
    def run(cls, table: Mapping[str, Any], seed: int) -> Run:
        """Runs a lesson's `[simulated]` table; raises ExperimentError."""
        return cls(decode(table, s.Experiment), seed).play()

    def __init__(self, experiment: s.Experiment, seed: int) -> None:
        self._experiment = experiment
        self._diagram: SpaceTimeRecorder | None = None
        super().__init__(seed)
        self._loop = self.simulation.loop
        self._story = ScriptStoryboard(experiment, self.adapter, self.take_snapshot)
        self._clients = ScriptClients(self.adapter)
        self._writes: list[StampedWrite] = []
        """Each write with its clocks, if the experiment shows clocks."""
        self._fault_began_ns: int | None = None
        self._fault_ended_ns: int | None = None
        self._cut_off: list[str] = []
        self._ahead_ms: dict[str, int] = {}
        self._requests = 0
        self._facts: dict[str, Value] = {}

    def build_adapter(self, seed: int, trace: Trace) -> Adapter:
        """Builds the simulated store that the experiment names, and returns its adapter."""
        return build_store(self._experiment, seed, trace)

    def perform(self) -> Sequence[Operation]:
        """Starts the store, runs the script and returns the history's operations.

        Raises ExperimentError if a member breaks an invariant or crashes by itself.
        """
        # Only messages and writes count as events here, and not the notes of the simulator's trace.
        self.simulation.recorder.clocks = {}
        self.adapter.start()
        self.adapter.wait_until_serving()
        for name, machine in self.simulation.machines.items():
            machine.logical_clocks = LogicalClocks(name)
        match self._experiment.clocks:
            case "lamport" | "vector" as kind:
                self._diagram = SpaceTimeRecorder(kind, self.adapter.names)
        for action in self._experiment.script:
            if action.only in ("", self._experiment.variant):
                self._story.begin(action)
                self._perform_action(action)
            if self._loop.stopped:
                raise ExperimentError(f"a member broke an invariant or crashed during {action}")
        # A query has no one key, so no check of a key's reads and writes applies to it.
        return pair_events(self._clients.history, ignore=("query",))

    def on_trace_event(self, event: TraceEvent) -> None:
        """Handles a trace event, and passes frames that carry data to the space-time diagram, if any."""
        super().on_trace_event(event)
        if self._diagram is None:
            return
        if event.kind == "sent":
            content = self.adapter.summarize_frame(int(event.text), event.data)
            if content is not None and not content.routine:
                self._diagram.on_sent(event.number, event.member, event.other, content.label)
        elif event.kind in ("received", "dropped"):
            self._diagram.on_arrived(event.number, lost=event.kind == "dropped")

    def _read_clocks(self, name: str) -> Stamp:
        """Returns a member's logical clocks: those of the space-time diagram, if there is one."""
        if self._diagram is not None:
            return self._diagram.read_clocks(name)
        return self.simulation.machines[name].logical_clocks.now()

    def on_frame(self, channel: int, payload: bytes, arrow: Message) -> None:
        """Adds a frame's arrival to the story if the adapter has a summary for the frame."""
        if content := self.adapter.summarize_frame(channel, payload):
            self._story.add_arrival(arrow, content)

    def show_member(self, name: str) -> Member:
        """Returns a member for the diagram, colored if down or paused, with its logical clock if clocks are
        shown.
        """
        member = super().show_member(name)
        if member.state == "down":
            return replace(member, tone="bad")
        if member.state == "paused":
            member = replace(member, tone="warn")
        stamp = self._read_clocks(name)
        match self._experiment.clocks:
            case "lamport":
                return replace(member, caption=f"Lamport time {stamp.lamport}")
            case "vector":
                return replace(member, caption=format_vector(stamp.vector, self.adapter.names))
            case "entries":
                return replace(member, caption=f"vector of {len(stamp.vector)}")
        return member

    def show_clients(self) -> list[Member]:
        """Returns the clients that the story shows in the diagram."""
        return self._story.list_clients()

    def build_panels(self) -> tuple[Panel, ...]:
        """Returns the history or the clocks if the experiment shows them, or else the store's panels."""
        if self._experiment.history:
            return (build_history([client.name for client in self.show_clients()], self._story.operations),)
        if self._diagram is not None:
            return self._diagram.build_panels(self._writes)
        if self._experiment.clocks == "entries":
            return (build_entries_table(self.simulation),)
        return super().build_panels()

    def list_steps(self) -> tuple[Step, ...]:
        """Returns the steps that the story has recorded while the script ran."""
        return tuple(self._story.steps)

    def compute_facts(self, operations: Sequence[Operation]) -> dict[str, Value]:
        """Returns the facts on requests and copies, and on any partition, consistency and clocks."""
        fault = None
        if self._fault_began_ns is not None:
            fault = self._fault_began_ns, self._fault_ended_ns or self._loop.now
        facts = compute_client_facts(operations, fault) | compute_request_facts(operations)
        # Copies can agree over slow links, but not before a cut has ended.
        facts |= compute_copy_facts(operations, fault if self._cut_off else None)
        if fault is not None and self._cut_off:
            facts |= compute_side_facts(operations, fault, self._cut_off)
        if self._experiment.watch and all(operation.f in ("read", "write") for operation in operations):
            facts |= compute_consistency_facts(operations)
        if self._experiment.clocks != "none":
            facts |= compute_clock_facts([write.stamp for write in self._writes])
        return facts | self._facts | self.adapter.compute_facts()

    def _perform_action(self, action: s.Line) -> None:
        """Performs one line of the script, and records when the first fault begins and when a fault ends."""
        match action:
            case s.Read() | s.Write() | s.Increment() | s.Query():
                self._send_request(action)
            case s.Traffic():
                self._send_traffic(action)
            case s.Wait(ms=ms):
                self._story.run(self._loop.now + ms * MS)
                self._story.add_step(
                    f"Time passes: {_format_ns(ms * MS)}. {self.adapter.describe_changes()}".strip()
                )
            case s.Heal():
                self.simulation.network.heal()
                self._fault_ended_ns = self._loop.now
                self._story.add_step("The network is repaired.")
            case s.Start(at=at):
                self._fault_ended_ns = self._loop.now
                self._story.add_step(self._start_member(self._get_member_name(at)))
            case _:
                if self._fault_began_ns is None:
                    self._fault_began_ns = self._loop.now
                self._story.add_step(self._inject(action))

    def _get_member_name(self, number: int) -> str:
        """Returns the name of the member with that index, and raises ExperimentError if there is none."""
        if number >= len(self.adapter.names):
            raise ExperimentError(f"there is no member {number}; they are 0 to {len(self.adapter.names) - 1}")
        return self.adapter.names[number]

    # Faults.

    def _inject(self, action: s.Delay | s.Cut | s.SetClock | s.Stop | s.Resize) -> str:
        """Performs a delay, cut, clock change, pause, kill or resize, and returns a sentence about it.

        Raises ExperimentError for a cut with no member on one side.
        """
        match action:
            case s.Delay(ms=ms, between=between):
                names = [self._get_member_name(number) for number in between] or self.adapter.names
                for source, target in permutations(names, 2):
                    self.simulation.network.get_channel(source, target).faults = [
                        lambda when, *_: (when + ms * MS,)
                    ]
                    self.slow_links[source, target] = f"{_format_ns(ms * MS)} delay" if ms else ""
                whom = _join_sorted(names) if between else "any two servers"
                return f"A message between {whom} takes {_format_ns(ms * MS)}."
            case s.Cut():
                self._cut_off = side = [self._get_member_name(number) for number in action.members]
                others = [self._get_member_name(number) for number in action.others]
                others = others or [name for name in self.adapter.names if name not in side]
                if not side or not others:
                    raise ExperimentError("a cut needs a member on each side: check its members and others")
                self.simulation.network.cut(dict.fromkeys(side, others) | dict.fromkeys(others, side))
                return f"The network cuts {_join_sorted(side)} off from {_join_sorted(others)}."
            case s.SetClock(at=at, ahead_ms=ahead_ms):
                name = self._get_member_name(at)
                self.simulation.machines[name].clock.jump((ahead_ms - self._ahead_ms.get(name, 0)) * MS)
                self._ahead_ms[name] = ahead_ms
                state = f"{_format_ns(ahead_ms * MS)} ahead" if ahead_ms else "set to the right time"
                return f"The clock of {name} is {state}."
            case s.Stop(at=at, how="pause"):
                self.simulation.machines[self._get_member_name(at)].pause()
                return f"{self._get_member_name(at)} is paused."
            case s.Stop(at=at):
                self.simulation.end_process(self._get_member_name(at), power=False, reason="killed")
                return f"{self._get_member_name(at)} is killed."
        return self.adapter.resize(action.by)

    def _start_member(self, name: str) -> str:
        """Resumes a member that has a process, or else restarts it with new logical clocks.

        Returns a sentence that says which happened.
        """
        machine = self.simulation.machines[name]
        if machine.process is not None:
            machine.resume()
            return f"{name} resumes."
        self.simulation.start(name)
        # A real process does not store its logical clocks, and starts under a new name.
        machine.logical_clocks = LogicalClocks(f"{name}@{machine.lives}")
        return f"{name} starts again."

    # Clients.

    def _send_request(self, action: s.Read | s.Write | s.Increment | s.Query) -> None:
        """Sends one client's request, waits for its outcome, and adds the steps that show it."""
        client = action.client
        member = self._get_member_name(action.at)
        key = action.key
        note = ""
        match action:
            case s.Read():
                call = self._clients.read(client, member, key)
                label = f"{key}?"
                verb = "read"
                rest = key
            case s.Write(value=value):
                note = self._stamp_write(member, f"{key} = {value}")
                call = self._clients.write(client, member, key, value)
                label = f"{key} = {value}"
                verb = "write"
                rest = f"{key} = {value}"
            case s.Increment():
                call = self._clients.send(client, member, key, Command(["INCR", key], "incr"))
                label = f"{key} + 1"
                verb = "add"
                rest = f"1 to {key}"
            case s.Query():
                command = Command(["COUNT", key, f"{key}~", "STATS"], "query")
                call = self._clients.send(client, member, key, command)
                label = "count"
                verb = "count"
                rest = f"the keys that begin with “{key}”"
        arrows = [Message(source=client, target=member, label=label)]
        self._story.show_client(client, "waits")
        self._story.begin_operation(client, f"{verb} {rest}".replace(" = ", "="))
        caption_before = self.show_member(member).caption
        if action.show == "messages":
            self._story.add_step(f"{client} asks {member} to {verb} {rest}.", [arrows.pop()])
        self._story.run(self._loop.now + TIMEOUT_NS + MS, lambda: call.outcome != "invoke")
        reply = _format_reply(call)
        missed = self._find_missed_write(call) if isinstance(action, s.Read) else None
        if missed is None:
            self._story.show_client(client, f"got {reply}", failed=call.outcome != "ok")
            self._story.end_operation(f"got {reply}", "good" if call.outcome == "ok" else "warn")
        else:
            self._story.show_client(client, f"stale: {reply}", failed=True)
            self._story.end_operation(f"stale: {reply}", "bad")
            note = f" That is stale: {key} = {missed.value} was acknowledged before the read began."
            # The step shows the member after its answer, when read repair may already have changed it.
            if self.show_member(member).caption != caption_before:
                note += f" Meanwhile, {member} has received newer data."
        if call.took_ns < TIMEOUT_NS:
            arrows.append(Message(source=member, target=client, label=reply))
        if isinstance(action, s.Query):
            note = self._record_query(call)
        opening = client if action.show == "messages" else f"{client} {verb}s {rest} at {member}, and"
        self._story.add_step(f"{opening} gets {reply} after {_format_ns(call.took_ns)}.{note}", arrows)

    def _find_missed_write(self, read: Call) -> Operation | None:
        """Returns the acknowledged write that a read has missed, or None if it has missed none or failed."""
        if read.outcome != "ok" or self.adapter.has_siblings:
            return None
        operations = pair_events(self._clients.history, ignore=("query",))
        return find_missed_write(operations, str(read.invocation.key), read.value, read.invocation.time)

    def _stamp_write(self, member: str, write: str) -> str:
        """Counts a write as an event of the member, keeps its stamp, and returns a sentence with its clocks.

        Does nothing and returns an empty string if the experiment shows no clocks.
        """
        if self._experiment.clocks == "none":
            return ""
        machine = self.simulation.machines[member]
        machine.logical_clocks.tick()
        if self._diagram is not None:
            self._diagram.add_write(member, write)
        stamp = replace(self._read_clocks(member), wall_time=machine.clock.wall_time())
        self._writes.append(StampedWrite(write, stamp))
        match self._experiment.clocks:
            case "lamport":
                return f" The write has wall time {stamp.wall_time[11:23]} and Lamport time {stamp.lamport}."
            case "vector":
                vector = format_vector(stamp.vector, self.adapter.names)
                return f" The write has Lamport time {stamp.lamport} and the vector {vector}."
        return f" The write's vector has {format_count(len(stamp.vector), 'entry', 'entries')}."

    def _record_query(self, call: Call) -> str:
        """Keeps the facts of the latest query, and returns a sentence on how many shards it asked.

        Returns an empty string if the query failed.
        """
        invocation = call.invocation
        written = {event.key for event in self._clients.history if event.f == "write" and event.type == "ok"}
        in_range = sum(str(key).startswith(str(invocation.key)) for key in written)
        self._facts = {"query_answered": call.shards is not None, "keys_in_range": in_range}
        if call.shards is None:
            return ""
        self._facts |= {"keys_counted": call.value, "shards_asked": call.shards[0], "shards": call.shards[1]}
        return f" {invocation.member} has asked {format_count(call.shards[0], 'shard')}."

    def _send_traffic(self, traffic: s.Traffic) -> None:
        """Sends a `Traffic` action's requests at a steady rate, and adds one step that sums them up.

        Runs the simulation until all requests have ended. Raises ExperimentError if none of the target
        members is running.
        """
        targets = [self._get_member_name(number) for number in traffic.at] or self.adapter.names
        running = [name for name in targets if self.simulation.machines[name].process is not None]
        if not running:
            raise ExperimentError("traffic needs a running member to go to")
        self.adapter.on_traffic_start()
        calls = []
        began_ns = self._loop.now
        for number in range(traffic.requests):
            key = f"{traffic.prefix}{number % traffic.keys if traffic.keys else self._requests:03}"
            if traffic.hot_key and number % 4:
                key = traffic.hot_key
            # The member changes every fourth request, so that each gets its share of the hot key.
            member = running[number // 4 % len(running)]
            self._requests = self._requests + 1
            if traffic.reads:
                calls.append(self._clients.read(f"{TRAFFIC_CLIENTS} {self._requests}", member, key))
            else:
                calls.append(
                    self._clients.write(
                        f"{TRAFFIC_CLIENTS} {self._requests}", member, key, str(self._requests)
                    )
                )
            self._story.run(began_ns + (number + 1) * traffic.ms * MS // traffic.requests)
        self.adapter.on_traffic_end()
        self._story.run(
            self._loop.now + TIMEOUT_NS + MS, lambda: all(call.outcome != "invoke" for call in calls)
        )
        failed = sum(call.outcome != "ok" for call in calls)
        requests = format_count(len(calls), "read" if traffic.reads else "write")
        keys = sorted(str(call.invocation.key) for call in calls)
        key_phrase = f"for the keys {keys[0]} to {keys[-1]}"
        if traffic.hot_key:
            key_phrase = f"mostly for the key “{traffic.hot_key}”"
        slowest = _format_ns(max(call.took_ns for call in calls))
        result = f"{failed} of them fail" if failed else f"all succeed, the slowest after {slowest}"
        self._story.show_client(
            TRAFFIC_CLIENTS, f"{len(calls) - failed} of {len(calls)} OK", failed=failed > 0
        )
        self._story.add_step(
            f"Clients send {requests}, {key_phrase}: {result}. {self.adapter.describe_changes()}".strip()
        )


def _format_reply(call: Call) -> str:
    """Returns what the client got, in a few words."""
    if call.outcome != "ok":
        return "an error" if call.took_ns < TIMEOUT_NS else "no reply"
    if call.invocation.f in ("write", "update"):
        return "OK"
    if isinstance(call.value, list):
        return _join_sorted(call.value) if call.value else "no value"
    return "no value" if call.value is None else str(call.value)


def _join_sorted(names: Iterable[str]) -> str:
    """Returns the distinct names in alphabetical order, as a phrase such as `A, B and C`."""
    return join_names(sorted(set(names)))


def _format_ns(duration_ns: int) -> str:
    """Formats a duration in whole milliseconds below a second, and in whole hours from an hour on."""
    if duration_ns >= _HOUR_NS:
        return format_count(round(duration_ns / _HOUR_NS), "hour")
    if duration_ns >= 1000 * MS:
        return format_duration(duration_ns / MS)
    return f"{max(1, round(duration_ns / MS))} ms"
