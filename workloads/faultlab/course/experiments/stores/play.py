"""Runs a script on a store, and measures the facts of the run."""

from collections.abc import Callable
from itertools import permutations

from msgspec.structs import replace

from faultlab.course.experiments.experiment import ExperimentError
from faultlab.course.experiments.mechanisms.clocks import StampedWrite, format_vector
from faultlab.course.facts.clients import client_facts, consistency_facts
from faultlab.course.facts.stores import clock_facts, copy_facts, request_facts, side_facts
from faultlab.course.run import Message, Run, Value
from faultlab.history.operations import pair_events
from faultlab.runtime.logical_clocks import LogicalClocks
from faultlab.sim.loop import MS
from faultlab.sim.trace import Trace

from . import script as s
from .clients import TIMEOUT_NS, Call, Clients
from .narrator import CROWD, Narrator
from .store import Store, format_count, format_sorted_list

MakeStore = Callable[[s.Experiment, int, Trace], Store]


class ScriptRunner:
    """One run of a script on a store."""

    def __init__(self, experiment: s.Experiment, seed: int, make_store: MakeStore) -> None:
        self._experiment = experiment
        self._narrator = Narrator(experiment)
        self._store = self._narrator.store = make_store(experiment, seed, self._narrator.trace)
        self._simulation, self._loop = self._store.simulation, self._store.simulation.loop
        self._clients = Clients(self._store)
        self._fault_began_ns: int | None = None
        self._fault_ended_ns: int | None = None
        self._cut_off: list[str] = []
        self._ahead_ms: dict[str, int] = {}
        self._requests = 0
        self._facts: dict[str, Value] = {}

    def run(self) -> Run:
        """Plays the script to its end. Raises ExperimentError."""
        # Only messages and writes count as events here, and not the notes of the simulator's trace.
        self._simulation.recorder.clocks = {}
        self._store.start()
        for name, machine in self._simulation.machines.items():
            machine.logical_clocks = LogicalClocks(name)
        for action in self._experiment.script:
            if action.only in ("", self._experiment.variant):
                self._narrator.begin(action)
                self._perform(action)
            if self._loop.stopped:
                raise ExperimentError(f"a member broke an invariant or crashed during {action}")
        run = Run(
            origin="simulated",
            settings={},
            facts=self._measure(),
            steps=tuple(self._narrator.steps),
            hash=self._simulation.recorder.digest(),
        )
        self._simulation.close()
        return run

    def _measure(self) -> dict[str, Value]:
        # A query has no one key, so no check of a key's reads and writes applies to it.
        operations = pair_events(self._clients.history, ignore=("query",))
        fault = None
        if self._fault_began_ns is not None:
            fault = self._fault_began_ns, self._fault_ended_ns or self._loop.now
        facts = client_facts(operations, fault) | request_facts(operations)
        # Copies can agree over slow links, but not before a cut has ended.
        facts |= copy_facts(operations, fault if self._cut_off else None)
        if fault is not None and self._cut_off:
            facts |= side_facts(operations, fault, self._cut_off)
        if self._experiment.watch and all(operation.f in ("read", "write") for operation in operations):
            facts |= consistency_facts(operations)
        if self._experiment.clocks != "none":
            facts |= clock_facts([write.stamp for write in self._narrator.writes])
        return facts | self._facts | self._store.compute_facts()

    def _perform(self, action: s.Line) -> None:
        match action:
            case s.Read() | s.Write() | s.Increment() | s.Query():
                self._request(action)
            case s.Traffic():
                self._traffic(action)
            case s.Wait(ms=ms):
                self._narrator.run(self._loop.now + ms * MS)
                self._narrator.add_step(
                    f"Time passes: {_format_duration(ms * MS)}. {self._store.describe_changes()}".strip()
                )
            case s.Heal():
                self._simulation.network.heal()
                self._fault_ended_ns = self._loop.now
                self._narrator.add_step("The network is repaired.")
            case s.Start(at=at):
                self._fault_ended_ns = self._loop.now
                self._narrator.add_step(self._start(self._get_member_name(at)))
            case _:
                if self._fault_began_ns is None:
                    self._fault_began_ns = self._loop.now
                self._narrator.add_step(self._inject(action))

    def _get_member_name(self, number: int) -> str:
        if number >= len(self._store.names):
            raise ExperimentError(f"there is no member {number}; they are 0 to {len(self._store.names) - 1}")
        return self._store.names[number]

    # Faults.

    def _inject(self, action: s.Delay | s.Cut | s.SetClock | s.Stop | s.Resize) -> str:
        """Injects a fault, and returns a sentence about it."""
        match action:
            case s.Delay(ms=ms, between=between):
                names = [self._get_member_name(number) for number in between] or self._store.names
                for source, target in permutations(names, 2):
                    self._simulation.network.get_channel(source, target).faults = [
                        lambda when, *_: (when + ms * MS,)
                    ]
                whom = format_sorted_list(names) if between else "any two servers"
                return f"A message between {whom} takes {_format_duration(ms * MS)}."
            case s.Cut():
                self._cut_off = side = [self._get_member_name(number) for number in action.members]
                others = [self._get_member_name(number) for number in action.others]
                others = others or [name for name in self._store.names if name not in side]
                if not side or not others:
                    raise ExperimentError("a cut needs a member on each side: check its members and others")
                self._simulation.network.cut(dict.fromkeys(side, others) | dict.fromkeys(others, side))
                return f"The network cuts {format_sorted_list(side)} off from {format_sorted_list(others)}."
            case s.SetClock(at=at, ahead_ms=ahead_ms):
                name = self._get_member_name(at)
                self._simulation.machines[name].clock.jump((ahead_ms - self._ahead_ms.get(name, 0)) * MS)
                self._ahead_ms[name] = ahead_ms
                state = f"{_format_duration(ahead_ms * MS)} ahead" if ahead_ms else "set to the right time"
                return f"The clock of {name} is {state}."
            case s.Stop(at=at, how="pause"):
                self._simulation.machines[self._get_member_name(at)].pause()
                return f"{self._get_member_name(at)} is paused."
            case s.Stop(at=at):
                self._simulation.end_process(self._get_member_name(at), power=False, reason="killed")
                return f"{self._get_member_name(at)} is killed."
        return self._store.resize(action.by)

    def _start(self, name: str) -> str:
        """Resumes or restarts a member, and returns a sentence about it."""
        machine = self._simulation.machines[name]
        if machine.process is not None:
            machine.resume()
            return f"{name} resumes."
        self._simulation.start(name)
        # A real process does not store its logical clocks, and starts under a new name.
        machine.logical_clocks = LogicalClocks(f"{name}@{machine.lives}")
        return f"{name} starts again."

    # Clients.

    def _request(self, action: s.Read | s.Write | s.Increment | s.Query) -> None:
        client, member, key = action.client, self._get_member_name(action.at), action.key
        note = ""
        match action:
            case s.Read():
                call, label, verb, rest = self._clients.read(client, member, key), f"{key}?", "read", key
            case s.Write(value=value):
                note = self._stamp(member, f"{key} = {value}")
                call = self._clients.write(client, member, key, value)
                label, verb, rest = f"{key} = {value}", "write", f"{key} = {value}"
            case s.Increment():
                call = self._clients.send(client, member, "incr", key, None, [b"INCR", key.encode()])
                label, verb, rest = f"{key} + 1", "add", f"1 to {key}"
            case s.Query():
                args = [b"COUNT", key.encode(), f"{key}~".encode(), b"STATS"]
                call = self._clients.send(client, member, "query", key, None, args)
                label, verb, rest = "count", "count", f"the keys that begin with {key}"
        arrows = [Message(source=client, target=member, label=label)]
        self._narrator.show_client(client, "waits")
        if action.show == "messages":
            self._narrator.add_step(f"{client} asks {member} to {verb} {rest}.", [arrows.pop()])
        self._narrator.run(self._loop.now + TIMEOUT_NS + MS, lambda: call.outcome != "invoke")
        reply = _format_reply(call)
        self._narrator.show_client(client, f"got {reply}", failed=call.outcome != "ok")
        if call.took_ns < TIMEOUT_NS:
            arrows.append(Message(source=member, target=client, label=reply))
        if isinstance(action, s.Query):
            note = self._note_query(call)
        opening = client if action.show == "messages" else f"{client} {verb}s {rest} at {member}, and"
        self._narrator.add_step(
            f"{opening} gets {reply} after {_format_duration(call.took_ns)}.{note}", arrows
        )

    def _stamp(self, member: str, write: str) -> str:
        """Counts a write as an event of the member, and returns a sentence with its clocks."""
        if self._experiment.clocks == "none":
            return ""
        machine = self._simulation.machines[member]
        machine.logical_clocks.tick()
        stamp = replace(machine.logical_clocks.now(), wall_time=machine.clock.wall_time())
        self._narrator.writes.append(StampedWrite(write, stamp))
        match self._experiment.clocks:
            case "lamport":
                return f" The write has wall time {stamp.wall_time[11:23]} and Lamport time {stamp.lamport}."
            case "vector":
                vector = format_vector(stamp.vector, self._store.names)
                return f" The write has Lamport time {stamp.lamport} and the vector {vector}."
        return (
            f" The write's vector has {len(stamp.vector)} {'entry' if len(stamp.vector) == 1 else 'entries'}."
        )

    def _note_query(self, call: Call) -> str:
        """Keeps the facts of the latest query, and returns a sentence about it."""
        invocation = call.invocation
        written = {event.key for event in self._clients.history if event.f == "write" and event.type == "ok"}
        in_range = sum(str(key).startswith(str(invocation.key)) for key in written)
        self._facts = {"query_answered": call.shards is not None, "keys_in_range": in_range}
        if call.shards is None:
            return ""
        self._facts |= {"keys_counted": call.value, "shards_asked": call.shards[0], "shards": call.shards[1]}
        return f" {invocation.member} has asked {format_count(call.shards[0], 'shard')}."

    def _traffic(self, traffic: s.Traffic) -> None:
        targets = [self._get_member_name(number) for number in traffic.at] or self._store.names
        running = [name for name in targets if self._simulation.machines[name].process is not None]
        if not running:
            raise ExperimentError("traffic needs a running member to go to")
        self._store.before_traffic()
        calls, began_ns = [], self._loop.now
        for number in range(traffic.requests):
            key = f"{traffic.prefix}{number % traffic.keys if traffic.keys else self._requests:03}"
            if traffic.hot_key and number % 4:
                key = traffic.hot_key
            # The member changes every fourth request, so that each gets its share of the hot key.
            member, self._requests = running[number // 4 % len(running)], self._requests + 1
            if traffic.reads:
                calls.append(self._clients.read(f"{CROWD} {self._requests}", member, key))
            else:
                calls.append(
                    self._clients.write(f"{CROWD} {self._requests}", member, key, str(self._requests))
                )
            self._narrator.run(began_ns + (number + 1) * traffic.ms * MS // traffic.requests)
        self._store.after_traffic()
        self._narrator.run(
            self._loop.now + TIMEOUT_NS + MS, lambda: all(call.outcome != "invoke" for call in calls)
        )
        failed = sum(call.outcome != "ok" for call in calls)
        requests = format_count(len(calls), "read" if traffic.reads else "write")
        keys = sorted(str(call.invocation.key) for call in calls)
        key_phrase = f"mostly of {traffic.hot_key}" if traffic.hot_key else f"of {keys[0]} to {keys[-1]}"
        slowest = _format_duration(max(call.took_ns for call in calls))
        result = f"{failed} of them fail" if failed else f"all succeed, the slowest after {slowest}"
        self._narrator.show_client(CROWD, f"{len(calls) - failed} of {len(calls)} OK", failed=failed > 0)
        self._narrator.add_step(
            f"Clients send {requests} {key_phrase}: {result}. {self._store.describe_changes()}".strip()
        )


def _format_reply(call: Call) -> str:
    """Returns what the client got, in a few words."""
    if call.outcome != "ok":
        return "an error" if call.took_ns < TIMEOUT_NS else "no reply"
    if call.invocation.f in ("write", "update"):
        return "OK"
    if isinstance(call.value, list):
        return format_sorted_list(call.value) if call.value else "no value"
    return "no value" if call.value is None else str(call.value)


def _format_duration(nanoseconds: int) -> str:
    if nanoseconds >= 3_600_000 * MS:
        return format_count(round(nanoseconds / (3_600_000 * MS)), "hour")
    if nanoseconds >= 1000 * MS:
        return f"{nanoseconds / (1000 * MS):.1f} s".replace(".0 ", " ")
    return f"{max(1, round(nanoseconds / MS))} ms"
