"""Compares containers' resource usage at the end of a run with their usage before its faults. Pure.

The operator uses this to decide how long a run settles, and the judge to decide `noLeaks`.
"""

from dataclasses import dataclass
from statistics import median_high
from typing import Final

from faultlab_kube.quantities import parse_quantity
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.judge.leaks.declaration import DEFAULT_DRAIN_TIMEOUT
from faultlab_operator.resources.duration import Duration
from faultlab_operator.runs.errors import SpecError
from faultlab_operator.runs.resource_usage import ContainerUsage, Resource, UsageRecord
from faultlab_operator.runs.scenario_spec import ExpectEntry, Tolerance

LEVEL_SAMPLES: Final = 3
"""A level rests on this many consecutive samples, so that one spike decides nothing."""
TREND_SAMPLES: Final = 5
MAX_SAMPLE_AGE_NS: Final = 5 * NS_PER_S
MAX_SAMPLE_WAIT_NS: Final = 30 * NS_PER_S
MIN_MEMORY_TOLERANCE_BYTES: Final = 32 * 2**20
"""Allocators often grow once and stay large, and a share of a small level would not allow for that."""
MIN_COUNT_TOLERANCE: Final = 10
"""The default for file descriptors and threads. Each user adds to it, for one request in flight."""


@dataclass(frozen=True)
class Growth:
    """One resource of one container, before and after the faults."""

    container: ContainerUsage
    resource: Resource
    before: int
    after: int
    tolerance: int

    @property
    def amount(self) -> int:
        """How much the usage grew; negative if it fell."""
        return self.after - self.before

    @property
    def excess(self) -> int:
        """The growth beyond the tolerance; negative if the growth is smaller."""
        return self.amount - self.tolerance


def measure_level(container: ContainerUsage, resource: Resource, time_ns: int) -> int | None:
    """Returns the typical usage just before this time, or None without a recent sample."""
    samples = container.list_samples_before(time_ns, LEVEL_SAMPLES)
    if not samples or time_ns - samples[-1].time_ns > MAX_SAMPLE_AGE_NS:
        return None
    return median_high(sample.get(resource) for sample in samples)


class UsageComparison:
    """Applies one entry of `spec.expect` to the samples of a run that has begun to settle."""

    def __init__(self, usage: UsageRecord, entry: ExpectEntry, users: int) -> None:
        """Raises SpecError if the entry has a malformed value. `users` is the load's concurrency."""
        assert usage.onsets_ns
        assert usage.healed_ns is not None
        self.onset_ns = usage.onsets_ns[0]
        self.healed_ns = usage.healed_ns
        self.end_ns = usage.end_ns
        self._users = users
        tolerance = entry.tolerance or Tolerance()
        try:
            drain_timeout = Duration(entry.drain_timeout) if entry.drain_timeout else DEFAULT_DRAIN_TIMEOUT
        except ValueError as error:
            raise SpecError(f"expect noLeaks: {error}") from error
        try:
            memory = int(parse_quantity(tolerance.memory)) if tolerance.memory else None
        except ValueError as error:
            raise SpecError(f"expect noLeaks: {tolerance.memory!r} is not a size such as 64Mi") from error
        self._tolerances = {
            Resource.MEMORY: memory,
            Resource.FILE_DESCRIPTORS: tolerance.file_descriptors,
            Resource.THREADS: tolerance.threads,
        }
        self.drain_expired = self.end_ns - self.healed_ns >= drain_timeout.ms * NS_PER_MS
        self.containers: list[ContainerUsage] = []
        """The containers that the entry selects, except those that ended well before the first fault."""
        self._workload_levels: dict[tuple[str, str, Resource], int] = {}
        for container in usage.containers.values():
            is_selected = entry.of in (None, container.workload, container.pod, container.name)
            if is_selected and container.last_seen_ns >= self.onset_ns - MAX_SAMPLE_AGE_NS:
                self._add(container)

    def is_new(self, container: ContainerUsage) -> bool:
        """Returns whether the container started after the first fault began."""
        return container.first_seen_ns >= self.onset_ns

    def has_final_samples(self, container: ContainerUsage, count: int = LEVEL_SAMPLES) -> bool:
        """Returns whether the container has `count` samples since the heal, including a recent one."""
        samples = container.samples[-count:]
        if len(samples) < count or samples[0].time_ns < self.healed_ns:
            return False
        return self.end_ns - samples[-1].time_ns <= MAX_SAMPLE_AGE_NS

    def compare(self, container: ContainerUsage, count: int = LEVEL_SAMPLES) -> list[Growth]:
        """Compares the lowest of the last `count` samples with the baseline; empty if either is missing.

        The baseline of a new container is the highest one among its workload's containers of that name.
        """
        growths: list[Growth] = []
        for resource in Resource:
            if self.is_new(container):
                before = self._workload_levels.get((container.workload, container.name, resource))
            else:
                before = measure_level(container, resource, self.onset_ns)
            if before is not None and container.samples:
                after = min(sample.get(resource) for sample in container.samples[-count:])
                growths.append(
                    Growth(container, resource, before, after, self._get_tolerance(resource, before))
                )
        return growths

    def needs_more_time(self) -> bool:
        """Returns whether a running container lacks samples, or exceeds its tolerance and may drain."""
        may_await_samples = self.end_ns - self.healed_ns < MAX_SAMPLE_WAIT_NS
        for container in self.containers:
            if container.state != "running":
                continue
            if may_await_samples and not self.has_final_samples(container, TREND_SAMPLES):
                return True
            # One sample fewer than the judge takes, because another may arrive before the load stops.
            growths = self.compare(container, LEVEL_SAMPLES - 1)
            if not self.drain_expired and any(growth.excess > 0 for growth in growths):
                return True
        return False

    def _add(self, container: ContainerUsage) -> None:
        """Adds a container, and updates its workload's highest usage of each resource before the faults."""
        self.containers.append(container)
        for resource in Resource:
            level = measure_level(container, resource, self.onset_ns)
            if level is not None:
                key = (container.workload, container.name, resource)
                self._workload_levels[key] = max(level, self._workload_levels.get(key, 0))

    def _get_tolerance(self, resource: Resource, baseline: int) -> int:
        """Returns the allowed growth. The default gives each user a thread, and a connection in and out."""
        if (configured := self._tolerances[resource]) is not None:
            return configured
        if resource is Resource.MEMORY:
            return max(MIN_MEMORY_TOLERANCE_BYTES, baseline // 4)
        return MIN_COUNT_TOLERANCE + self._users * (1 if resource is Resource.THREADS else 2)
