"""`POST /v1/cpu` (`ReadCpu` -> `CpuCounters`): how busy the machine has been, and which pods kept it busy."""

from typing import Annotated

import msgspec

from faultlab_chaos.contract.wire import PodRef


class ReadCpu(msgspec.Struct, frozen=True, rename="camel"):
    pods: Annotated[tuple[PodRef, ...], msgspec.Meta(max_length=1024)]


class RunQueue(msgspec.Struct, frozen=True, rename="camel"):
    """The scheduler's totals for some threads, from `/proc/PID/task/TID/schedstat`."""

    waited_s: float
    """The time in which they were ready to run, and had no CPU."""
    timeslices: int
    """How often they got a CPU."""


class CpuCounters(msgspec.Struct, frozen=True, rename="camel"):
    """Cumulative CPU counters in seconds. Only the difference between two readings is meaningful."""

    machine: str
    """The kernel's boot id. The nodes of a kind cluster share it, and the machine's counters."""
    cores: int
    busy_s: float
    """The CPU time of all the machine's processes."""
    stolen_s: float
    """The CPU time that the hypervisor gave to other machines while this one wanted it."""
    waiting_s: float | None
    """The time in which some process waited for a CPU; None if the kernel has no `/proc/pressure`."""
    runnable: int
    """The threads that run or wait for a CPU at this instant, without the agent's own."""
    agent_s: float
    """The CPU time of the agent and its children, which carry out faults."""
    pods_s: dict[str, float]
    """The CPU time of all containers, by the pod's name; it drops when one ends. Pods that have no process
    are left out."""
    run_queues: dict[str, RunQueue] = {}
    """Each pod's run-queue counters, which drop when a thread ends."""
