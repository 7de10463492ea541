"""Chooses the child processes that a ProcessFault with `action: killChild` kills."""

from typing import TYPE_CHECKING

from faultlab_chaos.contract.wire import ChildProcess, PodRef, ProcessInjection
from faultlab_operator.faults.contract import LEASE_MS, Scope
from faultlab_operator.faults.errors import AgentError, NotYet, Refusal
from faultlab_operator.faults.process.resource import ChildVictim, ProcessFault

if TYPE_CHECKING:
    from faultlab_operator.faults.agents import Agents
    from faultlab_operator.services import Services


async def choose_children(_services: Services, agents: Agents, fault: ProcessFault, scope: Scope) -> None:
    """Asks the agents for a worker process in each target, and writes these into the status.

    The choice is made once, so that no second process is killed after a restart of the operator or an agent.
    Raises Refusal if a target has no worker, and NotYet if an agent cannot tell.
    """
    if fault.spec.action != "killChild" or fault.status.children:
        return
    for name in fault.status.targets:
        if (pod := scope.pods.get(name)) is None:
            raise NotYet("NothingSelected", f"pod {name} is not running")
        try:
            child = await agents.post(pod.node, "/v1/worker", pod.ref, ChildProcess)
        except AgentError as error:
            raise NotYet("NodeCannot", str(error)) from error
        if not child.pid:
            raise Refusal(
                "NoChildProcess",
                f"the program in pod {name} has no worker processes (action: kill ends the program itself)",
            )
        fault.status.children.append(
            ChildVictim(name=name, process=child.label, pid=child.pid, start_ticks=child.start_ticks)
        )


def make_child_injection(fault: ProcessFault, refs: tuple[PodRef, ...]) -> ProcessInjection:
    """Returns the injection that kills the chosen process in each of the pods."""
    children = {
        child.name: ChildProcess(child.pid, child.start_ticks, child.process)
        for child in fault.status.children
    }
    return ProcessInjection(
        fault.id,
        LEASE_MS,
        children=tuple((ref, children[ref.name]) for ref in refs if ref.name in children),
        children_killed=bool(fault.status.injected_at),
    )
