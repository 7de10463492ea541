"""The stage of a hosted protocol, such as those of `faultlab.systems.HOSTED`."""

from collections.abc import Callable, Sequence
from typing import Any

from faultlab.runtime.resp.handler import Slot
from faultlab.sim.hosted.options import Options
from faultlab.sim.hosted.run import Simulated
from faultlab.sim.hosted.simulation import HostedSimulation

from .experiment import ExperimentError, ms_to_ns
from .stage import Stage


class HostedStage(Stage):
    """A stage for a hosted protocol. The system's own observer checks its invariants."""

    simulation: HostedSimulation

    def build_options(self, simulated: Simulated, settings: dict[str, Any]) -> Options:
        """Returns the options for the adapter. Raises ValueError for an unknown role or rule."""
        experiment = self.experiment
        system = simulated.system
        known = (*system.roles, *system.drivers)
        needed = [role for role in simulated.roles if role not in system.optional_roles]
        if not {*needed} <= {*experiment.members} <= {*known}:
            raise ValueError(f"members: the roles of {system.name} are {', '.join(known)}")
        if experiment.rule and experiment.rule.partition("@")[0] not in system.rules:
            raise ValueError(f"there is no rule {experiment.rule!r}; there are {', '.join(system.rules)}")
        return Options(
            roles=experiment.members,
            network=self.network_options,
            disk_ns=ms_to_ns(experiment.disk_ms),
            settings=settings,
        )

    def get_serving_members(self, words: list[str]) -> Sequence[str]:
        """Returns the members whose roles accept a command.

        Raises ExperimentError if it is invalid or none do.
        """
        commands = self.simulation.system.commands
        if words[0] not in commands:
            raise ExperimentError(f"there is no command {words[0]!r}; choose from {', '.join(commands)}")
        command = commands[words[0]]
        group = self.simulation.options.group
        arity = command.spec.arity
        if len(words) < abs(arity) or 0 < arity < len(words):
            raise ExperimentError(f"{' '.join(words)!r} has the wrong number of arguments")
        members: list[str] = []
        for role in command.roles:
            members += group.get(role, ())
        if not members:
            raise ExperimentError(f"{words[0]} needs a member with the role {' or '.join(command.roles)}")
        return members

    def submit(self, member: str, words: list[str], slot: Slot) -> None:
        """Submits a command to a member, or resolves `slot` with an error if its role does not accept it."""
        if member in self.get_serving_members(words):
            super().submit(member, words, slot)
        else:
            slot.resolve(f"-ERR {member} does not accept {words[0]}", None, None)

    def arm_failpoint(self, member: str, failpoint: str, begin_fault: Callable[[], None]) -> None:
        """Arranges for `begin_fault` to be called when the member reaches one of the system's failpoints."""
        if failpoint not in self.simulation.system.moments:
            super().arm_failpoint(member, failpoint, begin_fault)
        self.simulation.traps[member, failpoint] = begin_fault
