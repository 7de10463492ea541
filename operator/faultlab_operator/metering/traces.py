"""What the meters of some pods have reported so far. No I/O."""

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from faultlab_chaos.contract.metering import MAX_SIZES, OTHER_SIZE, MeterReading
from faultlab_operator.metering.series import Series

NODE: Final = ""
"""The address of whatever comes from the pod's node or from the operator."""
MAX_FLOWS: Final = 64
"""The limit for each pod. Further flows are merged into one, which counts as work."""
MAX_PODS: Final = 1024
PAGE_BYTES: Final = 1000


class Pod(NamedTuple):
    """A pod whose traffic is of interest."""

    name: str
    uid: str
    addresses: tuple[str, ...]
    group: str
    """Pods of one group are replicas of each other. Empty for a load."""
    is_polled: bool = False
    """Whether the operator polls the pod's state, as it does with the members of a store."""

    @property
    def is_load(self) -> bool:
        """Whether this is the load's pod, which has no group."""
        return not self.group


class FlowKey(NamedTuple):
    """Identifies a flow of a pod by its peer's address, the port and the direction.

    See `contract.metering.Flow`.
    """

    address: str
    port: int
    is_client: bool


class Shape(NamedTuple):
    """What can be seen of a message without reading it."""

    sent: bool
    size: int

    def resembles(self, other: Shape) -> bool:
        """Returns whether two shapes count as the same kind of message.

        Small sizes must be equal, because a job may be only one byte longer than an empty response. Large
        sizes get a tolerance, because a page of metrics always varies a little.
        """
        tolerance = self.size // 8 if self.size >= PAGE_BYTES else 0
        return self.sent == other.sent and abs(self.size - other.size) <= tolerance


Flow = dict[Shape, Series]
_OVERFLOW_KEY: Final = FlowKey("others", 0, False)


@dataclass
class Trace:
    """One pod's traffic. A StatefulSet's replacement has the same name, and a trace of its own."""

    pod: Pod
    since_s: float
    until_s: float
    gaps: Series = field(default_factory=Series)
    """The readings after which messages may be missing."""
    flows: dict[FlowKey, Flow] = field(default_factory=dict)
    connections: dict[FlowKey, int] = field(default_factory=dict)
    """The largest number of connections that one reading had, by flow."""
    payload_bytes: Counter[tuple[FlowKey, str]] = field(default_factory=Counter)
    """The payload in both directions, by flow and protocol. Flows without any are left out."""


class Traces:
    """The traffic of all measured pods, accumulated from their meters' readings."""

    def __init__(self) -> None:
        self.by_uid: dict[str, Trace] = {}
        self.readings = Series()
        self.problems: dict[str, str] = {}
        """Why a pod has never been measured, by its name."""
        self._pod_at: dict[str, Pod] = {}

    @property
    def now_s(self) -> float:
        """The time of the latest reading, or 0 before the first."""
        return self.readings.times_s[-1] if self.readings.times_s else 0.0

    def get_pod_by_address(self, address: str) -> Pod | None:
        """Returns the tracked pod that last had this address, or None if none did."""
        return self._pod_at.get(address)

    def are_partners(self, pod: Pod, address: str) -> bool:
        """Returns whether all traffic between the pod and the address is work: the load's, or replication."""
        other = self._pod_at.get(address)
        return other is not None and (pod.is_load or other.is_load or other.group == pod.group)

    def add(self, time_s: float, pods: Iterable[Pod], readings: Mapping[str, MeterReading]) -> None:
        """Adds one round of meter readings, keyed by the pod's name, to the traces of up to MAX_PODS pods.

        A missing or incomplete reading leaves a gap in the trace, and why a pod has no trace goes into
        `problems`.
        """
        self.readings.add(time_s, 1)
        tracked = [pod for pod in pods if pod.uid in self.by_uid or len(self.by_uid) < MAX_PODS]
        for pod in tracked:
            for address in pod.addresses:
                self._pod_at[address] = pod
        for pod in tracked:
            reading = readings.get(pod.name)
            trace = self.by_uid.get(pod.uid)
            if trace is not None and (reading is None or reading.is_first or reading.is_sample):
                # A response that was lost took its counts with it.
                trace.gaps.add(trace.until_s, 1)
            if reading is None:
                continue
            if reading.problem:
                if trace is None:
                    self.problems[pod.name] = reading.problem
                continue
            self.problems.pop(pod.name, None)
            trace = self.by_uid.setdefault(pod.uid, Trace(pod, time_s, time_s))
            trace.until_s = time_s
            self._count(trace, time_s, reading)

    def _count(self, trace: Trace, time_s: float, reading: MeterReading) -> None:
        """Adds a meter's reading to the pod's trace, by flow and shape. Flows beyond MAX_FLOWS are merged."""
        for reported_flow in reading.flows:
            if reported_flow.peer in trace.pod.addresses:
                continue  # A network fault sends the pod's incoming packets out again, on their detour.
            key = FlowKey(reported_flow.peer, reported_flow.port, reported_flow.is_client)
            if key not in trace.flows and len(trace.flows) >= MAX_FLOWS:
                key = _OVERFLOW_KEY
                trace.gaps.add(time_s, 1)
            flow = trace.flows.setdefault(key, {})
            trace.connections[key] = max(trace.connections.get(key, 1), reported_flow.connections)
            if reported_flow.payload_bytes:
                trace.payload_bytes[key, reported_flow.protocol] += reported_flow.payload_bytes
            by_size = key != _OVERFLOW_KEY and not self.are_partners(trace.pod, key.address)
            for count in reported_flow.counts:
                shape = Shape(count.sent, count.size) if by_size else Shape(False, OTHER_SIZE)
                _get_or_add_series(flow, shape).add(time_s, count.messages)


def _get_or_add_series(flow: Flow, shape: Shape) -> Series:
    """Returns the flow's series for a similar shape, or adds one. Beyond MAX_SIZES, new sizes share one."""
    similar = next((candidate for candidate in flow if candidate.resembles(shape)), None)
    if similar is None:
        similar = shape if len(flow) < MAX_SIZES or shape.size <= 0 else Shape(False, OTHER_SIZE)
    return flow.setdefault(similar, Series())
