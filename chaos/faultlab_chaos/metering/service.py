"""Serves `contract.metering`: keeps a meter in each pod for as long as somebody reads it."""

import functools
import socket
import threading
import time
from collections import defaultdict
from contextlib import closing
from dataclasses import dataclass, field
from typing import Final

from faultlab_chaos.agent.containers import ContainerFinder
from faultlab_chaos.contract.metering import LEASE_S, Count, Flow, MeterReading, MeterReadings, ReadMeters
from faultlab_chaos.contract.wire import PodRef
from faultlab_chaos.errors import ChaosError
from faultlab_chaos.metering.messages import MessageCounter
from faultlab_chaos.metering.tap import Tap
from faultlab_chaos.netlink import Netlink
from faultlab_chaos.sock_diag import LISTEN, SOCK_DIAG, iter_tcp_sockets

MAX_METERS: Final = 256
"""The maximum number of meters of all readers together. Each takes two descriptors and 64 KiB."""
START_BUDGET_S: Final = 0.5
"""The time that one request may spend on starting meters: the kernel needs some milliseconds for each."""


@dataclass
class _Meter:
    tap: Tap
    counter: MessageCounter


@dataclass
class _Reader:
    last_read_s: float = 0.0
    meters: dict[tuple[str, str, str], _Meter] = field(default_factory=dict)


class Meters:
    """The meters of one node. Its methods block, and must run in a worker thread."""

    def __init__(self, finder: ContainerFinder) -> None:
        self._finder = finder
        self._readers: defaultdict[str, _Reader] = defaultdict(_Reader)
        self._lock = threading.Lock()

    def read(self, request: ReadMeters) -> MeterReadings:
        """Returns each requested pod's new messages.

        Starts missing meters, and ends those no longer requested. A pod whose meter is not started within
        `START_BUDGET_S` gets no reading yet.
        """
        with self._lock:
            reader = self._readers[request.reader]
            reader.last_read_s = time.monotonic()
            # A pod keeps its network when a container is restarted, so the container is no part of the key.
            wanted = {(pod.namespace, pod.name, pod.uid): pod for pod in request.pods}
            for key in reader.meters.keys() - wanted.keys():
                _close(reader.meters.pop(key))
            readings = {wanted[key].name: _take_reading(meter) for key, meter in reader.meters.items()}
            deadline_s = time.monotonic() + START_BUDGET_S
            for key, pod in wanted.items():
                if key not in reader.meters and time.monotonic() < deadline_s:
                    try:
                        reader.meters[key] = self._start(pod)
                        readings[pod.name] = MeterReading(is_first=True)
                    except (ChaosError, OSError) as error:
                        readings[pod.name] = MeterReading(problem=str(error))
            return MeterReadings(readings)

    def expire(self, lease_s: float = LEASE_S) -> None:
        """Ends the meters that nobody has read for `lease_s`, as each keeps its pod's namespace alive."""
        with self._lock:
            for name, reader in list(self._readers.items()):
                if time.monotonic() - reader.last_read_s >= lease_s:
                    for meter in self._readers.pop(name).meters.values():
                        _close(meter)

    def _start(self, pod: PodRef) -> _Meter:
        """Starts capturing packets in the pod's network, and returns the new meter.

        Raises ChaosError if there are too many meters or the container is not found.
        """
        if sum(len(reader.meters) for reader in self._readers.values()) >= MAX_METERS:
            raise ChaosError(f"the agent already measures {MAX_METERS} pods")
        container = self._finder.find([pod])[pod]
        if isinstance(container, ChaosError):
            raise container
        with self._finder.open(container) as namespace:
            counter = MessageCounter(namespace.run(_list_listening_ports))
            return _Meter(namespace.run(Tap), counter)


def _list_listening_ports() -> list[int] | None:
    """Returns the listening TCP ports of this thread's network namespace, or None if they are unknown."""
    try:
        with closing(Netlink(SOCK_DIAG)) as diagnostics:
            return [listener.own_port for listener in iter_tcp_sockets(diagnostics, (LISTEN,))]
    except OSError:
        return None


def _close(meter: _Meter) -> None:
    """Closes a meter in the background, because the kernel takes as long to close a tap as to open it."""
    threading.Thread(target=meter.tap.close, name="closing a tap", daemon=True).start()


def _take_reading(meter: _Meter) -> MeterReading:
    """Returns the messages captured since the last reading, by flow, scaled up for missed packets."""
    packets, missed = meter.tap.read()
    # Scale the counts up for the packets that did not fit into the ring.
    scale = 1 + missed / max(len(packets), 1)
    flows: list[Flow] = []
    for key, flow in meter.counter.count(packets, time.time()).items():
        counts = tuple(Count(sent, size, round(count * scale)) for (sent, size), count in flow.sizes.items())
        peer = _format_peer(key.address)
        connections = len(flow.connections) or 1
        payload_bytes = round(flow.payload_bytes * scale)
        flows.append(Flow(peer, key.port, key.is_client, counts, connections, key.protocol, payload_bytes))
    return MeterReading(tuple(flows), is_sample=missed > 0)


@functools.lru_cache(maxsize=4096)
def _format_peer(address: bytes) -> str:
    """Returns the address as text, or an empty string if it is one of the node's own."""
    family = socket.AF_INET6 if len(address) == 16 else socket.AF_INET
    text = socket.inet_ntop(family, address)
    try:
        with socket.socket(family, socket.SOCK_DGRAM) as route:
            route.connect((text, 9))  # This only looks up the route, and sends nothing.
            return "" if route.getsockname()[0] == text else text
    except OSError:
        return text
