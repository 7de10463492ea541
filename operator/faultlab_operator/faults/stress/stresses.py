"""Selects the targets of a StressFault, describes it and builds its injections."""

from collections.abc import Mapping

from faultlab_chaos.contract.wire import AnyInjection, StressInjection
from faultlab_kube.quantities import parse_quantity
from faultlab_operator.common.formatting import label_with_containers
from faultlab_operator.faults.contract import LEASE_MS, Scope, Verb
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.pods import PodLocation
from faultlab_operator.faults.roles import choose_containers
from faultlab_operator.faults.stress.resource import CpuStress, MemoryStress, StressFault
from faultlab_operator.faults.traced.counters import group_targets_by_node


def choose(fault: StressFault, scope: Scope, _others: tuple[StressFault, ...]) -> None:
    """Writes the targets into the status. Raises Refusal for memory stress on a container without a limit.

    The agent checks in addition that the limit is enforced.
    """
    choose_containers(fault.spec, fault.status, scope)
    if fault.spec.memory:
        for name in fault.status.targets:
            if name in scope.pods and not scope.pods[name].has_memory_limit:
                (target,) = label_with_containers([name], fault.status.container_names)
                raise Refusal(
                    "NoMemoryLimit",
                    f"{target} has no memory limit to protect its node: set resources.limits.memory",
                )


def injections(fault: StressFault, pods: Mapping[str, PodLocation]) -> dict[str, AnyInjection]:
    """Returns, by node, the injection that stresses the fault's targets there."""
    spec = fault.spec
    cpu = spec.cpu or CpuStress()
    memory = spec.memory or MemoryStress()
    return {
        node: StressInjection(
            fault.id,
            LEASE_MS,
            refs,
            spec.trigger(fault.status),
            cores=float(cpu.cores or 0),
            held_percent=cpu.percent or 0,
            memory_bytes=int(parse_quantity(memory.size or "0")),
            memory_percent=memory.percent or 0,
            descriptors=spec.descriptors,
        )
        for node, refs in group_targets_by_node(fault.status, pods).items()
    }


def choose_verb(fault: StressFault) -> Verb:
    """Returns the words that describe the stress, such as `takes 2 cores from`."""
    cpu = fault.spec.cpu
    memory = fault.spec.memory
    if cpu is not None:
        amount = (
            f"{cpu.percent} % of the CPU time"
            if cpu.percent
            else f"{cpu.cores} core{'s' * (cpu.cores != '1')}"
        )
    elif memory is not None:
        amount = f"{memory.size or f'{memory.percent} %'} of the memory"
    else:
        amount = "all free file descriptors"
    return Verb(f"take {amount} from", f"takes {amount} from", f"took {amount} from", fault.spec.timing)
