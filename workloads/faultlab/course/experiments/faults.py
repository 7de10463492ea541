"""The faults that every system knows. Each is applied to machines or links, and described in a sentence."""

from collections.abc import Callable, Iterable, Sequence
from typing import Any, NamedTuple

from faultlab.sim.hardware.network import Channel
from faultlab.sim.world import World

from .experiment import ExperimentError, Fault, nanoseconds
from .storyboard import listed


class Injected(NamedTuple):
    """A fault that has begun."""

    text: str
    """The text of the step in which the fault begins."""
    undo: Callable[[], object] = lambda: None
    end_text: str = ""
    """The text of the step in which the fault ends; empty if its end cannot be seen."""


class Aim(NamedTuple):
    """A fault, and the members that its names refer to when it begins."""

    world: World[Any]
    fault: Fault
    members: Sequence[str]
    others: Sequence[str]

    def channels(self) -> list[Channel]:
        """Returns the links that the fault affects."""
        affected: list[Channel] = []
        for member in self.members:
            for other in self.others:
                if self.fault.direction != "receive":
                    affected.append(self.world.network.channel(member, other))
                if self.fault.direction != "send":
                    affected.append(self.world.network.channel(other, member))
        return affected

    def links(self) -> str:
        """Describes the affected links, as in `between a and b` or `from a to b`."""
        near, far = listed(self.members), listed(self.others)
        if self.fault.direction == "both":
            several = len(self.members) > 1 or len(self.others) > 1
            return (
                f"between {near} on one side and {far} on the other"
                if several
                else f"between {near} and {far}"
            )
        return f"from {near} to {far}" if self.fault.direction == "send" else f"from {far} to {near}"

    def subject(self, one: str, several: str) -> str:
        """Returns the members' names with the verb that fits their number."""
        return f"{listed(self.members)} {one if len(self.members) == 1 else several}"


def _change_links(aim: Aim, field: str, by: float) -> Callable[[], None]:
    """Adds `by` to a field of each affected link, and returns the function that undoes it."""

    def change(amount: float) -> None:
        for channel in aim.channels():
            setattr(channel, field, getattr(channel, field) + amount)

    change(by)
    return lambda: change(-by)


def _partition(aim: Aim) -> Injected:
    undo = _change_links(aim, "cuts", 1)
    text = f"The network stops carrying messages {aim.links()}."
    return Injected(text, undo, f"Messages get through again {aim.links()}.")


def _loss(aim: Aim) -> Injected:
    text = f"The network starts to lose {aim.fault.amount:.0%} of the messages {aim.links()}."
    return Injected(text, _change_links(aim, "loss", aim.fault.amount), "The network stops losing messages.")


def _delay(aim: Aim) -> Injected:
    text = f"Messages {aim.links()} now take about {aim.fault.amount:g} ms longer."
    undo = _change_links(aim, "delay_ns", nanoseconds(aim.fault.amount))
    return Injected(text, undo, "The network is fast again.")


class _Bottleneck:
    """A link that carries one frame after the other, at a fixed rate."""

    def __init__(self, bytes_per_s: float) -> None:
        self._bytes_per_s = bytes_per_s
        self._free_ns = 0

    def __call__(self, arrival_ns: int, size: int, _repeatable: bool) -> Iterable[int]:
        self._free_ns = max(self._free_ns, arrival_ns) + int(size / self._bytes_per_s * 1e9)
        return (self._free_ns,)


def _bandwidth(aim: Aim) -> Injected:
    limits = [(channel, _Bottleneck(aim.fault.amount)) for channel in aim.channels()]
    for channel, limit in limits:
        channel.faults.append(limit)

    def undo() -> None:
        for channel, limit in limits:
            channel.faults.remove(limit)

    text = f"Each link {aim.links()} now carries only {aim.fault.amount / 1000:g} kB a second."
    return Injected(text, undo, "The links have their full bandwidth again.")


def _stop(aim: Aim) -> Injected:
    power = aim.fault.kind == "power"
    for member in aim.members:
        aim.world.end(member, power=power, reason=aim.fault.kind)

    def restart() -> None:
        for member in aim.members:
            aim.world.start(member)

    clause = aim.subject("loses power", "lose power") if power else aim.subject("crashes", "crash")
    return Injected(f"{clause}.", restart, f"{aim.subject('starts', 'start')} again.")


def _pause(aim: Aim) -> Injected:
    machines = [aim.world.machines[member] for member in aim.members]
    for machine in machines:
        machine.pause()

    def resume() -> None:
        for machine in machines:
            machine.resume()

    return Injected(f"{aim.subject('freezes', 'freeze')}.", resume, f"{aim.subject('runs', 'run')} again.")


def _drift(aim: Aim) -> Injected:
    def set_rate(rate: float) -> None:
        for member in aim.members:
            aim.world.machines[member].clock.drift(rate)

    set_rate(aim.fault.amount)
    clock = f"The clock of {listed(aim.members)}"
    text = f"{clock} now runs at {aim.fault.amount:.0%} of the right speed."
    return Injected(text, lambda: set_rate(1.0), f"{clock} runs at the right speed again.")


def _jump(aim: Aim) -> Injected:
    def jump(by_ms: float) -> None:
        for member in aim.members:
            aim.world.machines[member].clock.jump(nanoseconds(by_ms))

    by_ms = aim.fault.amount
    jump(by_ms)
    clock = f"The clock of {listed(aim.members)}"
    text = f"{clock} is set {abs(by_ms):g} ms {'ahead' if by_ms > 0 else 'back'}."
    return Injected(text, lambda: jump(-by_ms), f"{clock} is corrected.")


ON_LINKS: dict[str, Callable[[Aim], Injected]] = {
    "partition": _partition,
    "loss": _loss,
    "delay": _delay,
    "bandwidth": _bandwidth,
}
ON_MACHINES: dict[str, Callable[[Aim], Injected]] = {
    "crash": _stop,
    "power": _stop,
    "pause": _pause,
    "drift": _drift,
    "jump": _jump,
}
_AMOUNTS = {"loss": (0, 1), "delay": (0, 60_000), "bandwidth": (1, 1e9), "drift": (0.01, 100)}


def check_amount(name: str, fault: Fault) -> None:
    """Raises ExperimentError for an amount that makes no sense for the kind."""
    minimum, maximum = _AMOUNTS.get(fault.kind, (fault.amount, fault.amount))
    if not minimum <= fault.amount <= maximum:
        raise ExperimentError(
            f"faults.{name}.amount is {fault.amount:g}; it must be {minimum:g} to {maximum:g}"
        )
