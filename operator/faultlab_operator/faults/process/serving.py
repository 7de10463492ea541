"""Detects that the lab paused or killed the wrong container, because another keeps answering the clients."""

from typing import TYPE_CHECKING

from faultlab_operator.faults.contract import Scope
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.faults.process.resource import ProcessFault
from faultlab_operator.faults.traced.serving import can_recheck, find_serving

if TYPE_CHECKING:
    from faultlab_operator.faults.agents import Agents


async def check_still_serving(agents: Agents, fault: ProcessFault, scope: Scope) -> None:
    """Sets `status.still_serving` if a target responds without the container that the lab chose.

    Does nothing once that is set. Raises AgentError, also if the response came as the fault ended and so
    proves nothing.
    """
    status = fault.status
    pods = scope.pods
    if status.still_serving is not None:
        return
    restarts = fault.spec.action == "kill" and not fault.spec.keeps_down
    serving = await find_serving(agents, fault, scope, successor_may_run=restarts)
    if serving is None:
        return
    state = (await agents.fetch_states(fault.id, [pods[serving.pod]])).get(serving.pod)
    if state is None or not state.applied:
        # A proxy may have held the request until the fault ended, so the response proves nothing either way.
        raise AgentError(
            f"container {serving.container} of {serving.pod} answered as the fault ended: write a longer "
            f"duration, or `container: {serving.hit}` if that one was meant"
        )
    status.still_serving = serving


async def recheck_still_serving(agents: Agents, fault: ProcessFault, scope: Scope) -> None:
    """Repeats `check_still_serving` while the fault has enough time left. Raises AgentError."""
    if can_recheck(fault) and not fault.status.children:
        await check_still_serving(agents, fault, scope)
