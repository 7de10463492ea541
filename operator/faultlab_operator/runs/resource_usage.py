"""`resource-usage.json`: the memory, file descriptors and threads of a run's containers over time.

All times are wall times in nanoseconds, on the operator's clock.
"""

from bisect import bisect_left
from enum import Enum
from pathlib import Path
from typing import Annotated, Final, Literal

import msgspec

from faultlab.contract.summary import Unit
from faultlab_operator.runs.decoding import decode_stored
from faultlab_operator.runs.errors import RecordError

USAGE_FILE: Final = "resource-usage.json"

_Unsigned = Annotated[int, msgspec.Meta(ge=0, le=2**63 - 1)]


class Resource(Enum):
    """Something that a container can leak. The value is its field in a Scenario's `tolerance`."""

    MEMORY = "memory"
    FILE_DESCRIPTORS = "fileDescriptors"
    THREADS = "threads"

    @property
    def label(self) -> str:
        """The resource's name for people, such as "file descriptors"."""
        return self.name.lower().replace("_", " ")

    @property
    def unit(self) -> Unit:
        """The unit of the resource's values: `bytes` for memory, and otherwise `count`."""
        return "bytes" if self is Resource.MEMORY else "count"


class UsageSample(msgspec.Struct, frozen=True, array_like=True):
    """The sums over a container's processes at one point in time."""

    time_ns: _Unsigned
    memory_bytes: _Unsigned
    file_descriptors: _Unsigned
    threads: _Unsigned

    def get(self, resource: Resource) -> int:
        """Returns the sample's value for the resource: bytes of memory, or a count."""
        if resource is Resource.MEMORY:
            return self.memory_bytes
        return self.threads if resource is Resource.THREADS else self.file_descriptors


class ContainerUsage(msgspec.Struct, rename="camel"):
    """One instance of a container. A restart begins another instance."""

    pod: str
    name: str
    workload: str
    """The Deployment, StatefulSet or system of the lab that the pod belongs to."""
    first_seen_ns: _Unsigned
    last_seen_ns: _Unsigned
    """The last time at which the pod's status listed it as running."""
    state: Literal["running", "ended", "killed"] = "running"
    """`killed` if a fault killed it or removed its pod, and `ended` for any other end."""
    pod_uid: str = ""
    samples: list[UsageSample] = []
    """Ordered by time."""

    @property
    def label(self) -> str:
        """The container's name for people, as `pod/container`."""
        return f"{self.pod}/{self.name}"

    def list_samples_before(self, time_ns: int, count: int) -> list[UsageSample]:
        """Returns up to `count` samples that directly precede this time."""
        end = bisect_left(self.samples, time_ns, key=lambda sample: sample.time_ns)
        return self.samples[max(0, end - count) : end]


class UsageRecord(msgspec.Struct, rename="camel"):
    """The samples of one run."""

    containers: dict[str, ContainerUsage] = {}
    """Every recorded instance, by container id."""
    onsets_ns: tuple[_Unsigned, ...] = ()
    """When each fault began, in order. A run without faults has the end of its warm-up here."""
    healed_ns: _Unsigned | None = None
    """When the run began to settle. None if it never did."""
    end_ns: _Unsigned = 0
    """The time of the last attempt to take samples."""
    truncated: bool = False
    """Whether there were too many containers to record all."""
    error: str = ""
    """The latest error of an agent."""


def read_usage_record(directory: Path) -> UsageRecord:
    """Reads `resource-usage.json`.

    Returns an empty record if it is missing, and raises RecordError if it is damaged.
    """
    path = directory / USAGE_FILE
    try:
        return decode_stored(path.read_bytes(), UsageRecord)
    except FileNotFoundError:
        return UsageRecord()
    except (OSError, msgspec.DecodeError) as error:
        raise RecordError(f"{path}: not a run's resource usage: {error}") from error
