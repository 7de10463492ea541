"""Samples the CPU of the machines on which a run's pods are, through their agents."""

import asyncio
import itertools
import logging
import time
from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from statistics import median
from typing import Any, Final, NamedTuple

from faultlab.contract.labels import SCENARIO
from faultlab_chaos.contract.cpu import CpuCounters, ReadCpu, RunQueue
from faultlab_chaos.contract.wire import PodRef
from faultlab_kube.objects import get_labels
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.errors import KubeError
from faultlab_operator.faults.agents import Agents
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.faults.pods import locate_network
from faultlab_operator.kube.resources import is_ours
from faultlab_operator.runs.record import CpuReading, MachineCpu

log = logging.getLogger(__name__)

INTERVAL_S: Final = 1.0
TIMEOUT_MS: Final = 3000
"""A generous timeout, because a machine that is too busy to respond at once is the one to measure."""
MAX_READINGS: Final = 3600
"""The limit for each machine. Beyond it, every second reading is dropped."""
MIN_CPU_DEMAND: Final = 0.8
"""A pod is CPU-bound if it runs or waits for a CPU for this share of the time, as most do while starting."""
MAX_CPU_BOUND_PODS: Final = 16
"""How many CPU-bound pods one reading names. Those that waited longest are kept."""
MAX_SIBLINGS: Final = 256
SIBLINGS_EVERY_READINGS: Final = 10
"""How often the siblings are listed. The operator's cache has only the pods that a system selects."""


class _PodUsage(NamedTuple):
    """The growth of a pod's counters between two readings."""

    name: str
    ran_s: float
    waited_s: float
    timeslices: int


class MachineMeter:
    """Turns the counters of one machine's nodes into readings. Pure."""

    def __init__(self) -> None:
        self._readings: list[CpuReading] = []
        self._latest: CpuReading | None = None
        self._counters: dict[str, CpuCounters] = {}
        self._min_gap_ns = 0

    def add(self, time_ns: int, by_node: Mapping[str, CpuCounters]) -> None:
        """Adds a reading of CPU waiting and use, by the run and by others, from the nodes' counters.

        The first call only sets the baseline. `time_ns` is the wall time.
        """
        earlier = self._counters
        self._counters = dict(by_node)
        if self._latest is None:
            self._keep(CpuReading(time_ns, 0.0, 0.0, 0.0))
            return
        now = next(iter(by_node.values()))
        before = next(iter(earlier.values()))
        length_s = (time_ns - self._latest.time_ns) / NS_PER_S
        own_s = sum(_sum_own_cpu_s(earlier[node], by_node[node]) for node in by_node if node in earlier)
        stolen_s = now.stolen_s - before.stolen_s
        if now.waiting_s is not None and before.waiting_s is not None:
            waiting_s = now.waiting_s - before.waiting_s
        else:
            waiting_s = length_s * min(max(now.runnable - now.cores, 0) / now.cores, 1.0)
        # The kernel takes a process for running while the hypervisor has its CPU.
        waiting_s = min(waiting_s + stolen_s / now.cores, length_s)
        outside_s = max(now.busy_s - before.busy_s - own_s, 0.0) + stolen_s
        nodes = by_node.keys() & earlier.keys()
        pods: list[_PodUsage] = []
        for node in nodes:
            pods.extend(_diff_pods(earlier[node], by_node[node]))
        # A thread that ends takes its counters along, and then its pod's wait is unknown.
        measured = [pod for pod in pods if pod.timeslices > 0 and pod.waited_s >= 0]
        queued_s = stolen_s + sum(pod.waited_s for pod in measured)
        # Other programs delay all pods. The median ignores the few that a fault starves on purpose.
        delays_ms = [1000 * pod.waited_s / pod.timeslices for pod in measured]
        self._keep(
            CpuReading(
                time_ns,
                round(self._latest.waiting_s + waiting_s, 3),
                round(self._latest.own_s + own_s, 3),
                round(self._latest.outside_s + outside_s, 3),
                round(median(delays_ms or [0.0]), 3),
                round(queued_s / length_s, 3) if pods and measured == pods and length_s > 0 else None,
                _find_cpu_bound(measured, length_s) if pods else None,
            )
        )

    def to_record(self) -> MachineCpu:
        """Returns the machine's nodes, its number of cores, and the readings kept so far."""
        cores = next(iter(self._counters.values())).cores
        return MachineCpu(tuple(sorted(self._counters)), cores, tuple(self._readings))

    def _keep(self, reading: CpuReading) -> None:
        """Stores the reading unless it is too soon after the last.

        Halves the readings beyond MAX_READINGS.
        """
        self._latest = reading
        if not self._readings or reading.time_ns - self._readings[-1].time_ns >= self._min_gap_ns:
            self._readings.append(reading)
        if len(self._readings) > MAX_READINGS:
            del self._readings[1::2]
            self._min_gap_ns = (reading.time_ns - self._readings[0].time_ns) // len(self._readings)


def _sum_own_cpu_s(before: CpuCounters, now: CpuCounters) -> float:
    """Returns the CPU seconds that the run used on one node between two readings.

    A pod whose container has ended counts nothing for that interval.
    """
    used = [now.agent_s - before.agent_s]
    used += [total - before.pods_s[pod] for pod, total in now.pods_s.items() if pod in before.pods_s]
    # A new pod's start-up is the run's own too. One with more time than the machine had is only newly listed.
    busy_s = now.busy_s - before.busy_s
    used += [total for pod, total in now.pods_s.items() if pod not in before.pods_s and total <= busy_s]
    return sum(max(seconds, 0.0) for seconds in used)


def _diff_pods(before: CpuCounters, now: CpuCounters) -> Iterator[_PodUsage]:
    """Yields the usage of each pod that ran between two readings of one node."""
    for pod, queue in now.run_queues.items():
        earlier = before.run_queues.get(pod, RunQueue(0.0, 0))
        if timeslices := queue.timeslices - earlier.timeslices:
            ran_s = now.pods_s.get(pod, 0.0) - before.pods_s.get(pod, 0.0)
            yield _PodUsage(pod, ran_s, queue.waited_s - earlier.waited_s, timeslices)


def _find_cpu_bound(pods: Iterable[_PodUsage], length_s: float) -> tuple[str, ...]:
    """Returns the names of the pods that always had work to do, and often waited for a CPU."""
    return tuple(
        pod.name
        for pod in sorted(pods, key=lambda pod: -pod.waited_s)[:MAX_CPU_BOUND_PODS]
        if pod.ran_s + pod.waited_s >= MIN_CPU_DEMAND * length_s and pod.waited_s >= pod.ran_s / 3
    )


def is_sibling(pod: Mapping[str, Any], scenario: str) -> bool:
    """Returns whether a pod in the namespace of a user's system counts as a part of it, selected or not.

    Jobs do not, nor do the lab's own pods and those of other scenarios.
    """
    labels = get_labels(pod)
    owners = pod["metadata"].get("ownerReferences") or ()
    is_other = is_ours("Pod", labels) or labels.get(SCENARIO, scenario) != scenario
    return not (is_other or pod["spec"].get("hostNetwork") or any(owner["kind"] == "Job" for owner in owners))


class CpuSampler:
    """Samples in the background from `start` until `close`.

    `pods` returns the run's pods as they are now. `list_siblings` fetches further pods whose CPU time counts
    as the run's own, and may raise KubeError.
    """

    def __init__(
        self,
        agents: Agents | None,
        pods: Callable[[], Iterable[Mapping[str, Any]]],
        list_siblings: Callable[[], Awaitable[Sequence[Mapping[str, Any]]]],
    ) -> None:
        self._agents = agents
        self._pods = pods
        self._list_siblings = list_siblings
        self._meters: defaultdict[str, MachineMeter] = defaultdict(MachineMeter)
        self._task: asyncio.Task[None] | None = None

    def start(self) -> None:
        """Starts sampling in a background task. Does nothing on later calls, or in a world without agents."""
        if self._task is None and self._agents is not None:
            self._task = asyncio.create_task(self._sample_forever(self._agents))

    def close(self) -> None:
        """Stops sampling. The readings so far remain available."""
        if self._task is not None:
            self._task.cancel()

    def to_records(self) -> tuple[MachineCpu, ...]:
        """Returns the CPU readings so far, as one record for each machine."""
        return tuple(meter.to_record() for meter in self._meters.values())

    async def _sample_forever(self, agents: Agents) -> None:
        """Reads the counters of the pods' nodes every INTERVAL_S, and adds them to each machine's meter."""
        siblings: Sequence[Mapping[str, Any]] = ()
        for reading in itertools.count():
            if reading % SIBLINGS_EVERY_READINGS == 0:
                try:
                    siblings = (await self._list_siblings())[:MAX_SIBLINGS]
                except KubeError as error:
                    log.debug("no list of sibling pods: %s", error)
            on_node: defaultdict[str, list[PodRef]] = defaultdict(list)
            for location in filter(None, map(locate_network, self._pods())):
                on_node[location.node].append(location.ref)
            for location in filter(None, map(locate_network, siblings)):
                if (refs := on_node.get(location.node)) and all(
                    ref.name != location.ref.name for ref in refs
                ):
                    refs.append(location.ref)
            responses = await asyncio.gather(*(_read(agents, node, pods) for node, pods in on_node.items()))
            by_machine: defaultdict[str, dict[str, CpuCounters]] = defaultdict(dict)
            for node, counters in zip(on_node, responses, strict=True):
                if counters is not None:
                    by_machine[counters.machine][node] = counters
            for machine, by_node in by_machine.items():
                self._meters[machine].add(time.time_ns(), by_node)
            await asyncio.sleep(INTERVAL_S)


async def _read(agents: Agents, node: str, pods: list[PodRef]) -> CpuCounters | None:
    """Asks a node's agent for the CPU counters of the node and the pods. Returns None if that fails."""
    try:
        return await agents.post(node, "/v1/cpu", ReadCpu(tuple(pods)), CpuCounters, TIMEOUT_MS)
    except AgentError as error:
        log.debug("no CPU counters: %s", error)
        return None
