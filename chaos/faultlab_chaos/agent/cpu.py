"""Reads the machine's CPU counters, and the CPU time of some pods, from /proc."""

import os
from contextlib import suppress
from pathlib import Path
from typing import Final

from faultlab_chaos.agent.containers import Container, ContainerFinder
from faultlab_chaos.contract.cpu import CpuCounters, ReadCpu, RunQueue
from faultlab_chaos.tracing.processes import list_processes, read_network_inode, read_process_tree, read_stat

_TICKS_PER_S: Final = os.sysconf("SC_CLK_TCK")


def read_cpu(finder: ContainerFinder, request: ReadCpu, proc: Path = Path("/proc")) -> CpuCounters:
    """Reads the CPU counters of the machine, the agent and the requested pods.

    A pod's processes are those in its network namespace, whichever container they belong to.
    """
    pod_of_network: dict[int, str] = {}
    for pod, container in finder.find(request.pods).items():
        if isinstance(container, Container):
            with suppress(OSError):
                pod_of_network[read_network_inode(container.pid, proc)] = pod.name
    pods_s = dict.fromkeys(pod_of_network.values(), 0.0)
    pids: dict[str, list[int]] = {pod_name: [] for pod_name in pods_s}
    agent_s = 0.0
    agent_pids = read_process_tree(os.getpid())
    for pid in list_processes(proc):
        with suppress(OSError):  # It has just ended.
            if pid in agent_pids:
                agent_s += _read_cpu_time_s(proc, pid)
            elif (pod_name := pod_of_network.get(read_network_inode(pid, proc))) is not None:
                pods_s[pod_name] += _read_cpu_time_s(proc, pid)
                pids[pod_name].append(pid)
    stat = {name: values for name, *values in map(str.split, (proc / "stat").read_text().splitlines())}
    # Interrupts are left out: most are the run's own packets, and no process is charged for them.
    user, nice, system, _idle, _iowait, _irq, _softirq, steal = map(int, stat["cpu"][:8])
    return CpuCounters(
        machine=(proc / "sys/kernel/random/boot_id").read_text().strip(),
        cores=sum(name.startswith("cpu") for name in stat) - 1,
        busy_s=(user + nice + system) / _TICKS_PER_S,
        stolen_s=steal / _TICKS_PER_S,
        waiting_s=_read_cpu_pressure_s(proc),
        runnable=int(stat["procs_running"][0]) - 1,
        agent_s=agent_s,
        pods_s=pods_s,
        run_queues={pod_name: _read_run_queue(proc, pod_pids) for pod_name, pod_pids in pids.items()},
    )


def _read_cpu_time_s(proc: Path, pid: int) -> float:
    """Returns the CPU time of a process and its reaped children, so that a forking server counts in full."""
    fields = read_stat(pid, proc)
    return sum(map(int, fields[11:15])) / _TICKS_PER_S


def _read_run_queue(proc: Path, pids: list[int]) -> RunQueue:
    """Returns the seconds that all threads of the processes have waited for a CPU, and their number of
    timeslices. Both are 0 without CONFIG_SCHED_INFO.
    """
    waited_ns = timeslices = 0
    for pid in pids:
        with suppress(OSError):  # The process has just ended.
            for thread in os.listdir(f"{proc}/{pid}/task"):
                with suppress(OSError), open(f"{proc}/{pid}/task/{thread}/schedstat", "rb") as file:
                    _, thread_waited_ns, thread_timeslices = map(int, file.read().split())
                    waited_ns += thread_waited_ns
                    timeslices += thread_timeslices
    return RunQueue(waited_ns / 1e9, timeslices)


def _read_cpu_pressure_s(proc: Path) -> float | None:
    """Returns the total time in which some process waited for a CPU, or None without `/proc/pressure`."""
    try:
        some_line = (proc / "pressure/cpu").read_text().splitlines()[0]
    except OSError:
        return None
    return int(some_line.rpartition("total=")[2]) / 1e6
