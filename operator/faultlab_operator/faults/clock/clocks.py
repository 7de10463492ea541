"""Selects the targets of a ClockFault, builds its injections and verifies their effect."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from faultlab_chaos.contract.wire import AnyInjection, ClockInjection
from faultlab_operator.faults.clock.resource import ClockFault
from faultlab_operator.faults.contract import LEASE_MS, Proof, Scope
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.pods import PodLocation
from faultlab_operator.faults.roles import choose_containers, get_targets
from faultlab_operator.faults.traced.counters import group_targets_by_node
from faultlab_operator.faults.traced.failpoints import extract_onsets
from faultlab_operator.faults.traced.serving import withdraw_if_missed

if TYPE_CHECKING:
    from faultlab_operator.faults.agents import Agents

OBSTACLES = frozenset({"AlreadyShifted"})


def choose(fault: ClockFault, scope: Scope, others: tuple[ClockFault, ...]) -> None:
    """Writes the targets into the status. Raises Refusal if another ClockFault already has one of them."""
    status = fault.status
    choose_containers(fault.spec, status, scope)
    for other in others:
        shared = status.shared_with(other.status)
        if shared:
            raise Refusal(
                "AlreadyShifted",
                f"{other.metadata.name} has shifted the clocks of {', '.join(shared)} until "
                f"{other.status.heals_at or 'it ends'}, and a member can have only one ClockFault at a time",
            )


def injections(fault: ClockFault, pods: Mapping[str, PodLocation]) -> dict[str, AnyInjection]:
    """Returns, by node, the injection that shifts the clocks of the fault's targets there."""
    return {
        node: ClockInjection(
            fault.id,
            LEASE_MS,
            pods=refs,
            wall="wall" in fault.spec.clocks,
            monotonic="monotonic" in fault.spec.clocks,
            jump_ms=fault.spec.jump_ms,
            drift_ppm=fault.spec.runs_ppm,
            trigger=fault.spec.trigger(fault.status),
        )
        for node, refs in group_targets_by_node(fault.status, pods).items()
    }


async def prove(agents: Agents, fault: ClockFault, scope: Scope, active: bool) -> Proof:
    """Verifies the fault, or its heal if `active` is False, by reading the members' clocks through their own
    code and memory. The fault's proof fails if another container still serves. Raises AgentError.
    """
    states = await agents.fetch_states(
        fault.id, [pod for name, pod in scope.pods.items() if name in get_targets(fault)]
    )
    problems = [f"{name}: {state.message}" for name, state in sorted(states.items()) if state.message]
    if not active:
        remaining = "; ".join(problems) or ", ".join(sorted(states))
        return Proof(not remaining, remaining or _describe_heal(fault))
    problems += [f"no agent reported the clocks of {name}" for name in get_targets(fault) - states.keys()]
    proof = Proof(
        not problems,
        "; ".join(problems) or f"{fault.status.shown}: {_describe(fault)}, as measured on their clocks",
        extract_onsets(states.values()),
    )
    return await withdraw_if_missed(agents, fault, scope, proof)


def _describe_heal(fault: ClockFault) -> str:
    """Returns the message for a proven heal: that the clocks are correct, or what remains because a monotonic
    clock cannot be set back.
    """
    spec = fault.spec
    members = fault.status.shown
    if "monotonic" not in spec.clocks or (spec.jump_ms <= 0 and spec.runs_ppm <= 0):
        return f"the clocks of {members} are correct again"
    remainder = f"stays {spec.effect}" if spec.jump else "keeps the time that it has gained"
    return (
        f"the wall clock of {members} is correct, but the monotonic clock {remainder}. Timers with absolute "
        "deadlines, such as a JVM's, fire late by that much until you restart the pod"
    )


def _describe(fault: ClockFault) -> str:
    """Returns how the fault changes the clocks, such as `wall time is 100 ppm too fast`."""
    spec = fault.spec
    if spec.jump:
        deviation = f"{spec.jump} off"
    elif spec.freeze:
        deviation = "frozen"
    else:
        deviation = f"{abs(spec.runs_ppm)} ppm too {'fast' if spec.runs_ppm > 0 else 'slow'}"
    return f"{' and '.join(spec.clocks)} time is {deviation}"
