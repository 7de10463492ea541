"""Collects the tracers' counters into a fault's status, and proves the fault by them."""

import asyncio
from collections import defaultdict
from collections.abc import Mapping
from typing import TYPE_CHECKING, Final

from pydantic import Field

from faultlab_chaos.contract.wire import InjectionState, PodRef
from faultlab_operator.faults.contract import Proof, Scope
from faultlab_operator.faults.pods import PodLocation
from faultlab_operator.faults.resource import ContainerStatus, FaultResource, TargetedStatus
from faultlab_operator.faults.roles import get_targets
from faultlab_operator.faults.traced.failpoints import extract_onsets
from faultlab_operator.faults.traced.serving import recheck_serving, withdraw_if_missed
from faultlab_operator.resources.base import Model, StatusName

if TYPE_CHECKING:
    from faultlab_operator.faults.agents import Agents

MAX_MEASUREMENTS: Final = 64
TOLERANCE: Final = 0.1
"""A measured value that is further than this share from the requested one is pointed out."""


class Measurement(Model):
    """The totals that one agent counted on one member."""

    member: StatusName = Field(description="The member's name.")
    series: int = Field(description="A restarted agent, or a fault that is resumed, begins a new series.")
    counters: dict[str, float] = Field(
        default_factory=dict, max_length=16, description="The totals, by name."
    )


class CountedStatus(ContainerStatus):
    """The affected members and the measurements."""

    measurements: list[Measurement] = Field(
        default_factory=list, max_length=MAX_MEASUREMENTS, description="The figures behind `measured`."
    )

    def record(self, state: InjectionState) -> None:
        """Stores an injection's counters, replacing the earlier measurement of the same member and series."""
        counters = {name: round(value, 4) for name, value in state.counters.items()}
        latest = Measurement(member=state.pod.name, series=state.series, counters=counters)
        by_series = {
            (measurement.member, measurement.series): measurement
            for measurement in (*self.measurements, latest)
        }
        self.measurements = list(by_series.values())[-MAX_MEASUREMENTS:]

    def sum_counters(self, member: str) -> Mapping[str, float]:
        """Returns the member's counters, summed over the fault's whole time. A missing counter reads as 0."""
        totals: defaultdict[str, float] = defaultdict(float)
        for measurement in self.measurements:
            if measurement.member == member:
                for name, value in measurement.counters.items():
                    totals[name] += value
        return totals


class CountedFault(FaultResource):
    """A fault whose effect the tracers count."""

    status: CountedStatus = Field(default_factory=CountedStatus)

    @property
    def refutation(self) -> str:
        """The evidence that another container of a target kept serving, or an empty string."""
        return self.status.still_serving.describe() if self.status.still_serving else ""

    def describe(self, member: str) -> str:
        """Describes what was measured on one member, for `status.measured`."""
        return self.summarize(self.status.sum_counters(member))

    def summarize(self, totals: Mapping[str, float]) -> str:
        """Describes the totals of one member."""
        raise NotImplementedError


def group_targets_by_node(
    status: TargetedStatus, pods: Mapping[str, PodLocation]
) -> dict[str, tuple[PodRef, ...]]:
    """Returns the references of the targets that have a container, by node."""
    refs_by_node: dict[str, tuple[PodRef, ...]] = {}
    for name in status.targets:
        if name in pods:
            pod = pods[name]
            refs_by_node[pod.node] = (*refs_by_node.get(pod.node, ()), pod.ref)
    return refs_by_node


async def measure(agents: Agents, fault: CountedFault, scope: Scope) -> None:
    """Collects the tracers' counters into the status, and rechecks whether another container serves."""
    await _collect(agents, fault, scope)
    await recheck_serving(agents, fault, scope)


async def prove(agents: Agents, fault: CountedFault, scope: Scope, active: bool) -> Proof:
    """Collects the tracers' counters into the status, and proves the effect by what happened to the members,
    or the heal by the end of their tracers. The effect's proof fails if another container still serves.
    """
    states, ended = await _collect(agents, fault, scope)
    if not active:
        remaining = [f"{state.pod.name} is still affected" for state in states]
        remaining += [f"{state.pod.name}: {state.message}" for state in ended if state.message]
        return Proof(
            not remaining, "; ".join(remaining) or f"no tracer acts on {fault.status.shown} for it any more"
        )
    unreported = get_targets(fault) - {state.pod.name for state in states}
    problems = [f"{state.pod.name}: {state.message}" for state in states if not state.applied]
    problems += [f"no agent reported on {name}" for name in sorted(unreported)]
    proof = Proof(
        not problems, "; ".join(problems)[:1024] or fault.status.measured or "", extract_onsets(states)
    )
    return await withdraw_if_missed(agents, fault, scope, proof)


async def _collect(
    agents: Agents, fault: CountedFault, scope: Scope
) -> tuple[list[InjectionState], list[InjectionState]]:
    """Fetches the tracers' counters from the agents into the status, and updates `measured`.

    Returns the fault's active and its ended injections. Raises AgentError.
    """
    status = fault.status
    members = get_targets(fault) | {measurement.member for measurement in status.measurements}
    nodes = sorted({pod.node for name, pod in scope.pods.items() if name in members})
    states: list[InjectionState] = []
    ended: list[InjectionState] = []
    for response in await asyncio.gather(*map(agents.fetch_active_injections, nodes)):
        states += [state for state in response.injections if state.id == fault.id]
        # The ended injections of other members belong to an earlier round.
        ended += [state for state in response.ended if state.id == fault.id and state.pod.name in members]
    for state in (*ended, *states):
        status.record(state)
    measured = sorted({measurement.member for measurement in status.measurements})
    status.measured = "; ".join(f"{name}: {fault.describe(name)}" for name in measured)[:1024] or None
    return states, ended
