"""Detects that the lab chose the wrong container, because others listen and respond on the pod's ports.

The pod's own ports are tried, so neither other replicas nor requests in flight can be mistaken for it. A
response counts only from a port on which another container listens, so the successor of a killed container
cannot be mistaken for it either.
"""

import asyncio
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Final

from faultlab_chaos.contract import traffic
from faultlab_operator.common.times import parse_time
from faultlab_operator.faults.contract import Proof, Scope
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.faults.pods import PodLocation
from faultlab_operator.faults.resource import ContainerStatus, FaultResource
from faultlab_operator.faults.selectors import MAX_CONTAINERS, StillServing, TargetContainer

if TYPE_CHECKING:
    from faultlab_operator.faults.agents import Agents

_MIN_WAIT_MS: Final = 500
_MAX_WAIT_MS: Final = 1200


async def find_serving(
    agents: Agents, fault: FaultResource, scope: Scope, *, successor_may_run: bool = False
) -> StillServing | None:
    """Probes the targets' ports, and returns the first target that responds without the container that the
    lab chose, or None. Raises AgentError.
    """
    assert isinstance(fault.status, ContainerStatus)
    wait_ms = round(min(max(fault.spec.lasts.ms / 2, _MIN_WAIT_MS), _MAX_WAIT_MS))
    targets = [
        target for target in fault.status.target_containers if target.ports and target.pod in scope.pods
    ]
    checks = (
        _check_target(agents, target, scope.pods[target.pod], wait_ms, successor_may_run)
        for target in targets
    )
    return next(filter(None, await asyncio.gather(*checks)), None)


def can_recheck(fault: FaultResource) -> bool:
    """Returns whether the fault is proven and has enough time left to check again for a serving container.

    A server on a busy machine may have been too slow the first time. Near the end of the fault, waiting for
    it could delay the heal's proof.
    """
    status = fault.status
    if not (status.is_true("EffectObserved") and status.heals_at):
        return False
    return parse_time(status.heals_at) - datetime.now(UTC) > timedelta(milliseconds=2 * _MAX_WAIT_MS)


async def withdraw_if_missed(agents: Agents, fault: FaultResource, scope: Scope, proof: Proof) -> Proof:
    """Returns `proof`, or a failed proof if another container still serves.

    It is for active faults that leave their container running.
    """
    try:
        if proof.holds:
            await _record_serving(agents, fault, scope)
    except AgentError as error:
        return proof._replace(holds=False, said=str(error))
    return proof._replace(holds=False, said=fault.refutation) if fault.refutation else proof


async def recheck_serving(agents: Agents, fault: FaultResource, scope: Scope) -> None:
    """Checks again whether another container serves, for faults that leave theirs running.

    Raises AgentError.
    """
    if can_recheck(fault):
        await _record_serving(agents, fault, scope)


async def _record_serving(agents: Agents, fault: FaultResource, scope: Scope) -> None:
    """Sets `status.still_serving` if another container answers on a target's port; keeps a past finding."""
    assert isinstance(fault.status, ContainerStatus)
    fault.status.still_serving = fault.status.still_serving or await find_serving(agents, fault, scope)


async def _check_target(
    agents: Agents, target: TargetContainer, pod: PodLocation, wait_ms: int, successor_may_run: bool
) -> StillServing | None:
    """Returns evidence that another container answers on the target's main port, or None if none does."""
    others = dict(pod.other_containers[:MAX_CONTAINERS])
    if not others:
        return None
    request = traffic.Ask(
        tuple(others.values()), pod.addresses[0], tuple(target.ports), wait_ms, successor_may_run
    )
    answered = (await agents.post(pod.node, "/v1/traffic/ask", request, traffic.Answered, wait_ms)).ports
    # Services list their main port first. A later one may rightly answer: a Sentinel's beside its Redis, say.
    port = target.ports[0]
    if port not in answered:
        return None
    container = next(name for name, ref in others.items() if ref == answered[port])
    return StillServing(pod=target.pod, port=port, container=container, hit=target.name, others=list(others))
