"""One seed, one run of a hosted system: chaos first, then calm, in which clients must be answered."""

import gc
from collections.abc import Mapping, Sequence
from typing import ClassVar, NamedTuple

import msgspec

from faultlab.runtime.hosted.protocol import Message
from faultlab.runtime.hosted.system import HostedSystem

from ..action import Action
from ..case import Case
from ..faults import Faults
from ..outcome import Outcome
from ..streams import Streams
from ..trace import Trace, TraceEvent
from ..words import Speech
from .clients import Crowd, Draw
from .observer import Observer, in_words
from .options import Options, draw_options, draw_plan
from .world import HostedWorld


class Simulated(NamedTuple):
    """Describes a hosted system to the simulator."""

    system: HostedSystem
    observer: type[Observer]
    """Its promises."""
    marks: Mapping[str, str]
    """The situations that many seeds must have been in, and what each means."""
    roles: Mapping[str, Sequence[int]]
    """How many members each role may have."""
    draw: Draw
    """Generates the clients' requests."""


def simulate(
    simulated: Simulated,
    seed: int,
    options: Options,
    plan: Sequence[Action],
    rule: str | None = None,
    trace: Trace | None = None,
) -> Outcome:
    """Runs one seed; `rule` is switched off in all members, `trace` is called with every event."""
    collects = gc.isenabled()
    gc.disable()
    try:
        return _run(simulated, seed, options, plan, rule, trace)
    finally:
        gc.collect(0)
        if collects:
            gc.enable()


def _run(
    simulated: Simulated,
    seed: int,
    options: Options,
    plan: Sequence[Action],
    rule: str | None,
    trace: Trace | None,
) -> Outcome:
    world = HostedWorld(
        simulated.system, simulated.observer, simulated.marks, Streams(seed), options, rule, trace
    )
    crowd = Crowd(world, simulated.draw)
    faults = Faults(world, plan)
    world.recorder.note("phase", text="chaos")
    for name in options.names:
        world.start(name)
    crowd.start()
    world.loop.run(options.chaos_ns)
    if world.violation is None:
        _calm(world, faults, crowd)
    outcome = Outcome(
        seed=seed,
        ok=world.violation is None,
        violation=world.violation,
        hash=world.recorder.digest(),
        marks=world.marks.counts(),
        virtual_s=world.loop.now / 1e9,
        steps=world.loop.steps,
        operations=crowd.operations,
    )
    world.close()
    return outcome


def _calm(world: HostedWorld, faults: Faults, crowd: Crowd) -> None:
    """Everything is well again: clients must get an answer."""
    faults.end_all()
    world.network.heal()
    for name, machine in world.machines.items():
        machine.mend()
        world.start(name)
    world.recorder.note("phase", text="recovery")
    crowd.endless = True
    crowd.start()
    before, end = crowd.answers, world.loop.now + world.options.recovery_ns
    step_ns = world.options.recovery_ns // 20
    while world.loop.now < end and crowd.answers < before + 3 and world.violation is None:
        world.loop.run(world.loop.now + step_ns)
    if crowd.answers == before and world.violation is None:
        world.violated("", f"liveness: nobody was answered within {world.options.recovery_ns / 1e9:.1f} s")


class HostedCase(Case, frozen=True, kw_only=True, rename="camel", forbid_unknown_fields=True):
    """A reproducible run of a hosted system. Each system has its own subclass."""

    simulated: ClassVar[Simulated]

    seed: int
    options: Options

    def simulate(self, trace: Trace | None) -> Outcome:
        """Runs this case and returns its outcome."""
        return simulate(self.simulated, self.seed, self.options, self.plan, self.rule, trace)

    def facts(self) -> dict[str, str]:
        """Returns the main options by name, for the report."""
        members = ", ".join(
            f"{count} {role}{'s' * (count != 1)}" for role, count in self.options.roles.items()
        )
        return {"members": members, "network": self.options.network.describe()}

    @classmethod
    def of(cls, seed: int, rule: str | None) -> "HostedCase":
        """The whole run of a seed."""
        streams = Streams(seed)
        options = draw_options(streams.options, cls.simulated.roles)
        return cls(seed=seed, options=options, plan=draw_plan(streams.stream("plan"), options), rule=rule)


def speech_of(system: HostedSystem, states: Mapping[str, str], routine: type[Message]) -> Speech:
    """Its messages by their kinds and fields. `states`: as Speech.states; `routine`: sent again and again."""
    decode = msgspec.msgpack.Decoder(list[system.messages]).decode  # type: ignore[name-defined]

    def frame(event: TraceEvent) -> str:
        return "; ".join(in_words(message) for message in decode(event.data))

    def is_routine(event: TraceEvent) -> bool:
        return all(isinstance(message, routine) for message in decode(event.data))

    return Speech(frame, is_routine, states)
