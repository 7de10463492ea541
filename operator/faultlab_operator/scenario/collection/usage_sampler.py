"""Samples the memory, file descriptors and threads of a run's containers through the agents."""

import asyncio
import time
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from faultlab_chaos.contract.resource_usage import MAX_CONTAINERS, NodeUsage, ReadUsage
from faultlab_operator.common.containers import get_container_status, list_container_names
from faultlab_operator.common.times import parse_wall_ns
from faultlab_operator.core.cache import Object
from faultlab_operator.faults.agents import Agents
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.judge.leaks.declaration import is_leak_check
from faultlab_operator.judge.leaks.growth import TREND_SAMPLES, UsageComparison
from faultlab_operator.runs.errors import RecordError
from faultlab_operator.runs.record import replace_file
from faultlab_operator.runs.resource_usage import (
    USAGE_FILE,
    ContainerUsage,
    UsageRecord,
    UsageSample,
    read_usage_record,
)
from faultlab_operator.runs.scenario_spec import RecordedSpec
from faultlab_operator.scenario.environment import ObservedFault, Progress

CHECK_INTERVAL_S: Final = 1.0
CHART_INTERVAL_S: Final = 2.0
"""The interval for a scenario that does not expect `noLeaks`."""
TIMEOUT_MS: Final = 3000
MAX_SAMPLES: Final = 120_000
MAX_SAMPLES_PER_CONTAINER: Final = 600
"""Beyond this, or MAX_SAMPLES in all, older samples are thinned. A long run's charts can then miss a
spike."""
MIN_RECENT_SAMPLES: Final = 15
MAX_BASELINES: Final = 8
"""Downsampling spares the samples just before this many faults."""


class UsageSampler:
    """Samples in the background while the load runs, and continues the file of a previous operator."""

    def __init__(
        self,
        agents: Agents | None,
        spec: RecordedSpec,
        directory: Path,
        list_pods: Callable[[], Iterable[tuple[str, Object]]],
    ) -> None:
        """`list_pods` returns the current pods as (workload name, pod).

        Without agents, nothing is sampled.
        """
        self._agents = agents
        self._directory = directory
        self._list_pods = list_pods
        self._users = spec.load.users
        self._leak_checks = [entry for entry in spec.expect if is_leak_check(entry)]
        self._killed_ids: set[str] = set()
        self._removed_uids: set[str] = set()
        self._task: asyncio.Task[None] | None = None
        self.record = UsageRecord()
        with suppress(RecordError):
            self.record = read_usage_record(directory)

    def observe(self, progress: Progress, faults: Collection[ObservedFault]) -> None:
        """Notes the run's phases and faults, and starts or stops sampling. Call it on every reconcile."""
        if progress.phase not in ("WarmUp", "Fault", "Heal", "Settle"):
            self.close()
            return
        starts_ns = {phase.name: parse_wall_ns(phase.started_at) for phase in progress.phases}
        onsets_ns = sorted(parse_wall_ns(fault.record.onset) for fault in faults if fault.record.onset)
        if "Fault" in starts_ns:
            self.record.onsets_ns = tuple(onsets_ns or [starts_ns["Fault"]])
        self.record.healed_ns = starts_ns.get("Settle")
        for fault in faults:
            self._killed_ids.update(fault.kills)
            if fault.record.replacement:
                self._removed_uids.update(pod.uid for pod in fault.record.replacement.removed)
        if self._task is None and self._agents is not None:
            self._task = asyncio.create_task(self._sample_forever())

    def needs_more_time(self) -> bool:
        """Returns whether `noLeaks` needs the run to settle for longer."""
        if self._task is None or self._task.done() or self.record.healed_ns is None:
            return False
        comparisons = (UsageComparison(self.record, entry, self._users) for entry in self._leak_checks)
        return any(comparison.needs_more_time() for comparison in comparisons)

    def save(self) -> None:
        """Writes the samples into the run's directory, if there are any. Raises OSError."""
        if self.record.containers:
            replace_file(self._directory / USAGE_FILE, msgspec.json.encode(self.record))

    def close(self) -> None:
        """Stops sampling. The samples so far stay in `record`."""
        if self._task is not None:
            self._task.cancel()

    async def sample(self) -> None:
        """Adds one sample of each running container to the record, and thins out those that have too many."""
        ids_by_node = self._track_containers(time.time_ns())
        await asyncio.gather(*(self._sample_node(node, ids) for node, ids in ids_by_node.items()))
        self.record.end_ns = time.time_ns()
        for container in self.record.containers.values():
            limit = min(MAX_SAMPLES_PER_CONTAINER, MAX_SAMPLES // len(self.record.containers))
            if len(container.samples) > limit:
                container.samples = _downsample(container, limit // 4, self.record.onsets_ns)

    async def _sample_forever(self) -> None:
        """Takes samples until cancelled, at an interval that depends on whether leaks are checked."""
        while True:
            await self.sample()
            await asyncio.sleep(CHECK_INTERVAL_S if self._leak_checks else CHART_INTERVAL_S)

    def _track_containers(self, now_ns: int) -> dict[str, list[str]]:
        """Marks the containers as running, ended or killed, and returns the running ones' ids by node.

        New containers are added up to MAX_CONTAINERS, beyond which the record is marked as truncated.
        """
        containers = self.record.containers
        for container_id, container in containers.items():
            if container_id in self._killed_ids or container.pod_uid in self._removed_uids:
                container.state = "killed"
            elif container.state == "running":
                container.state = "ended"  # Reverted below if its pod still lists it.
        ids_by_node: defaultdict[str, list[str]] = defaultdict(list)
        for workload, pod in self._list_pods():
            metadata = pod["metadata"]
            for name in list_container_names(pod):
                status = get_container_status(pod, name)
                container_id = status.get("containerID", "")
                if not container_id or "running" not in (status.get("state") or {}):
                    continue
                if container_id not in containers and len(containers) >= MAX_CONTAINERS:
                    self.record.truncated = True
                    continue
                new = ContainerUsage(
                    metadata["name"], name, workload, now_ns, now_ns, pod_uid=metadata["uid"]
                )
                container = containers.setdefault(container_id, new)
                container.state = "running"
                container.last_seen_ns = now_ns
                ids_by_node[pod["spec"]["nodeName"]].append(container_id)
        return ids_by_node

    async def _sample_node(self, node: str, container_ids: Sequence[str]) -> None:
        """Asks a node's agent for the containers' usage, and records a sample for each, or the error."""
        assert self._agents is not None
        request = ReadUsage(tuple(dict.fromkeys(container_ids)))
        try:
            response = await self._agents.post(node, "/v1/usage", request, NodeUsage, TIMEOUT_MS)
        except AgentError as error:
            self.record.error = str(error)
            return
        now_ns = time.time_ns()
        for container_id, usage in response.containers.items():
            sample = UsageSample(now_ns, usage.memory_bytes, usage.file_descriptors, usage.threads)
            self.record.containers[container_id].samples.append(sample)


def _downsample(container: ContainerUsage, count: int, onsets_ns: Sequence[int]) -> list[UsageSample]:
    """Returns about `count` evenly spaced samples, plus those on which `noLeaks` rests."""
    samples = container.samples
    start_ns = samples[0].time_ns
    step_ns = max(1, (samples[-1].time_ns - start_ns) // count)
    buckets: dict[int, UsageSample] = {}
    for sample in samples:
        buckets.setdefault((sample.time_ns - start_ns) // step_ns, sample)
    kept = {*buckets.values(), *samples[-MIN_RECENT_SAMPLES:]}
    for onset_ns in onsets_ns[:MAX_BASELINES]:
        kept.update(container.list_samples_before(onset_ns, TREND_SAMPLES))
    return sorted(kept, key=lambda sample: sample.time_ns)
