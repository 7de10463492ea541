"""The faults that apply to every system. Each acts on machines or links, and is described in a sentence."""

from collections.abc import Callable, Iterable, Sequence
from typing import Any, NamedTuple

from faultlab.sim.hardware.network import Channel
from faultlab.sim.simulation import Simulation
from faultlab.text import join_names

from .experiment import ExperimentError, Fault, ms_to_ns


class ActiveFault(NamedTuple):
    """A fault that has begun."""

    text: str
    """The text of the step in which the fault begins."""
    undo: Callable[[], object] = lambda: None
    end_text: str = ""
    """The text of the step in which the fault ends; empty if its end cannot be seen."""
    catch_up: Callable[[], object] | None = None
    """Delivers what the fault has held back. It follows `undo`, and gets steps of its own."""


class FaultTarget(NamedTuple):
    """A fault, and the members that its names refer to when it begins."""

    simulation: Simulation[Any]
    fault: Fault
    members: Sequence[str]
    others: Sequence[str]

    def list_channels(self) -> list[Channel]:
        """Returns the network's channel for each of the affected links."""
        return [self.simulation.network.get_channel(*link) for link in self.list_links()]

    def list_links(self) -> list[tuple[str, str]]:
        """Returns the one-way links between the members and the others, in the fault's direction."""
        affected: list[tuple[str, str]] = []
        for member in self.members:
            for other in self.others:
                if self.fault.direction != "receive":
                    affected.append((member, other))
                if self.fault.direction != "send":
                    affected.append((other, member))
        return affected

    def format_members(self) -> str:
        """Lists the members. One that is named both as `leader` and by its name appears once."""
        return join_names(dict.fromkeys(self.members))

    def describe_links(self) -> str:
        """Describes the affected links, as in `between a and b` or `from a to b`."""
        near, far = self.format_members(), join_names(dict.fromkeys(self.others))
        if self.fault.direction == "both":
            several = len(self.members) > 1 or len(self.others) > 1
            return (
                f"between {near} on one side and {far} on the other"
                if several
                else f"between {near} and {far}"
            )
        return f"from {near} to {far}" if self.fault.direction == "send" else f"from {far} to {near}"

    def format_clause(self, singular: str, plural: str) -> str:
        """Returns the members' names with the verb that fits their number."""
        return f"{self.format_members()} {singular if len(self.members) == 1 else plural}"


def _change_links(target: FaultTarget, field: str, by: float) -> Callable[[], None]:
    """Adds `by` to a field of each affected link, and returns the function that undoes it."""

    def change(amount: float) -> None:
        for channel in target.list_channels():
            setattr(channel, field, getattr(channel, field) + amount)

    change(by)
    return lambda: change(-by)


def _cut_links(target: FaultTarget) -> ActiveFault:
    """Drops all messages on the target's links until the returned fault is healed."""
    undo = _change_links(target, "cuts", 1)
    text = f"The network stops carrying messages {target.describe_links()}."
    near, far = dict.fromkeys(target.members), dict.fromkeys(target.others)
    is_split = target.fault.direction == "both" and {*near, *far} >= set(target.simulation.machines)
    if is_split and min(len(near), len(far)) > 1:
        text = f"The network splits into two groups. One has {join_names(near)}."
        text += f" The other has {join_names(far)}."
        return ActiveFault(text, undo, "Messages get through again between the two groups.")
    return ActiveFault(text, undo, f"Messages get through again {target.describe_links()}.")


def _lose_messages(target: FaultTarget) -> ActiveFault:
    """Makes the target's links lose the share of messages that the fault's amount gives."""
    text = f"The network starts to lose {target.fault.amount:.0%} of the messages {target.describe_links()}."
    return ActiveFault(
        text, _change_links(target, "loss", target.fault.amount), "The network stops losing messages."
    )


def _delay_messages(target: FaultTarget) -> ActiveFault:
    """Adds the fault's amount, in milliseconds, to the delay of the target's links."""
    text = f"Messages {target.describe_links()} now take about {target.fault.amount:g} ms longer."
    undo = _change_links(target, "delay_ns", ms_to_ns(target.fault.amount))
    return ActiveFault(text, undo, "The network is fast again.")


class _Bottleneck:
    """A link that carries one frame after the other, at a fixed rate."""

    def __init__(self, bytes_per_s: float) -> None:
        self._bytes_per_s = bytes_per_s
        self._free_ns = 0

    def __call__(self, arrival_ns: int, size: int, _repeatable: bool) -> Iterable[int]:
        """Returns the frame's one arrival time, after the earlier frames and its own `size` bytes."""
        self._free_ns = max(self._free_ns, arrival_ns) + int(size / self._bytes_per_s * 1e9)
        return (self._free_ns,)


def _limit_bandwidth(target: FaultTarget) -> ActiveFault:
    """Limits each of the target's links to the fault's amount, in bytes a second."""
    limits = [(channel, _Bottleneck(target.fault.amount)) for channel in target.list_channels()]
    for channel, limit in limits:
        channel.faults.append(limit)

    def undo() -> None:
        for channel, limit in limits:
            channel.faults.remove(limit)

    rate = f"{target.fault.amount / 1000:g} kB a second{' on each link' if len(limits) > 1 else ''}"
    text = f"Traffic {target.describe_links()} is now limited to {rate}."
    return ActiveFault(text, undo, "The network has its full bandwidth again.")


def _crash_members(target: FaultTarget) -> ActiveFault:
    """Ends the members' processes, by a crash or a power loss. Undoing the fault starts them again."""
    power = target.fault.kind == "power"
    for member in target.members:
        target.simulation.end_process(member, power=power, reason=target.fault.kind)

    def restart() -> None:
        for member in target.members:
            target.simulation.start(member)

    clause = (
        target.format_clause("loses power", "lose power")
        if power
        else target.format_clause("crashes", "crash")
    )
    return ActiveFault(f"{clause}.", restart, f"{target.format_clause('starts', 'start')} again.")


def _pause_members(target: FaultTarget) -> ActiveFault:
    """Freezes the machines of the target's members until the returned fault is healed."""
    machines = [target.simulation.machines[member] for member in target.members]
    for machine in machines:
        machine.pause()

    def unfreeze() -> None:
        for machine in machines:
            machine.paused = False

    def deliver_backlog() -> None:
        for machine in machines:
            machine.resume()

    return ActiveFault(
        f"{target.format_clause('freezes', 'freeze')}.",
        unfreeze,
        f"{target.format_clause('runs', 'run')} again.",
        deliver_backlog,
    )


def _drift_clocks(target: FaultTarget) -> ActiveFault:
    """Makes the clocks of the target's members run at the fault's amount times the true speed."""

    def set_rate(rate: float) -> None:
        for member in target.members:
            target.simulation.machines[member].clock.drift(rate)

    set_rate(target.fault.amount)
    clock = f"The clock of {target.format_members()}"
    text = f"{clock} now runs at {target.fault.amount:.0%} of the right speed."
    return ActiveFault(text, lambda: set_rate(1.0), f"{clock} runs at the right speed again.")


def _shift_clocks(target: FaultTarget) -> ActiveFault:
    """Moves the clocks of the target's members by the fault's amount, in milliseconds, until healed."""

    def shift(by_ms: float) -> None:
        for member in target.members:
            target.simulation.machines[member].clock.jump(ms_to_ns(by_ms))

    by_ms = target.fault.amount
    shift(by_ms)
    clock = f"The clock of {target.format_members()}"
    text = f"{clock} is set {abs(by_ms):g} ms {'ahead' if by_ms > 0 else 'back'}."
    return ActiveFault(text, lambda: shift(-by_ms), f"{clock} is corrected.")


LINK_FAULTS: dict[str, Callable[[FaultTarget], ActiveFault]] = {
    "partition": _cut_links,
    "loss": _lose_messages,
    "delay": _delay_messages,
    "bandwidth": _limit_bandwidth,
}
MACHINE_FAULTS: dict[str, Callable[[FaultTarget], ActiveFault]] = {
    "crash": _crash_members,
    "power": _crash_members,
    "pause": _pause_members,
    "drift": _drift_clocks,
    "jump": _shift_clocks,
}
_AMOUNT_RANGES = {"loss": (0, 1), "delay": (0, 60_000), "bandwidth": (1, 1e9), "drift": (0.01, 100)}


def check_amount(name: str, fault: Fault) -> None:
    """Raises ExperimentError if a fault's amount is outside the range for its kind, if the kind has one."""
    minimum, maximum = _AMOUNT_RANGES.get(fault.kind, (fault.amount, fault.amount))
    if not minimum <= fault.amount <= maximum:
        raise ExperimentError(
            f"faults.{name}.amount is {fault.amount:g}; it must be {minimum:g} to {maximum:g}"
        )
