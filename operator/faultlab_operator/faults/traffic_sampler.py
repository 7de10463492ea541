"""Reads the meters of some pods in the background, through their nodes' agents."""

import asyncio
import logging
import secrets
import socket
import time
from collections import defaultdict
from collections.abc import Callable, Iterable
from contextlib import suppress
from itertools import chain
from typing import Final

from msgspec.structs import replace

from faultlab_chaos.contract.metering import MeterReading, MeterReadings, ReadMeters
from faultlab_chaos.contract.wire import AGENT_PORT, PodRef
from faultlab_operator.core.cache import Object
from faultlab_operator.faults.agents import Agents
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.faults.pods import explain_protection, get_addresses, locate_network
from faultlab_operator.metering.traces import NODE, Pod, Traces

log = logging.getLogger(__name__)

INTERVAL_S: Final = 0.5
PER_POD_S: Final = 0.02
"""The sampling interval per pod.

Many pods are read less often, so that the agents keep their time for faults.
"""
MAX_INTERVAL_S: Final = 4.0
TIMEOUT_MS: Final = 3000


def make_sampled_pod(obj: Object, group: str, *, is_polled: bool = False) -> tuple[Object, Pod]:
    """Pairs a pod object with the `Pod` by which traces identify it, as `TrafficSampler` takes them."""
    metadata = obj["metadata"]
    return obj, Pod(metadata["name"], metadata.get("uid", ""), get_addresses(obj), group, is_polled)


class TrafficSampler:
    """Samples the traffic of some pods from `start` until `close`.

    `pods` returns the current pods, each from `make_sampled_pod`. `observers` returns pods that only watch:
    traffic with them does not count as work, like traffic with the operator.
    """

    def __init__(
        self,
        agents: Agents | None,
        pods: Callable[[], Iterable[tuple[Object, Pod]]],
        observers: Callable[[], Iterable[Object]] = tuple,
    ) -> None:
        self._observers = observers
        self.traces = Traces()
        self._agents = agents
        self._pods = pods
        self._reader = secrets.token_hex(8)
        self._task: asyncio.Task[None] | None = None

    def start(self) -> bool:
        """Starts sampling, unless it runs already. Returns False in a world without agents."""
        if self._task is None and self._agents is not None:
            self._task = asyncio.create_task(self._sample_forever())
        return self._task is not None

    def close(self) -> None:
        """Stops sampling. The agents end the meters when their lease runs out."""
        if self._task is not None:
            self._task.cancel()

    async def sample(self) -> int:
        """Reads all meters once, adds the readings to `traces`, and returns the number of pods.

        Protected pods are left out.
        """
        pods: list[Pod] = []
        on_node: defaultdict[str, list[PodRef]] = defaultdict(list)
        for obj, pod in self._pods():
            if explain_protection(obj):
                continue
            pods.append(pod)
            if (location := locate_network(obj)) is not None:
                on_node[location.node].append(location.ref)
        readings: dict[str, MeterReading] = {}
        for node_readings in await asyncio.gather(
            *(self._read(node, refs) for node, refs in on_node.items())
        ):
            readings.update(node_readings)
        # A pod that has ended has nothing more to report, which is not a gap in its trace.
        metered = {ref.name for ref in chain.from_iterable(on_node.values())}
        readings |= {
            pod.name: MeterReading(problem="it is not running") for pod in pods if pod.name not in metered
        }
        self.traces.add(time.time(), pods, readings)
        return len(pods)

    async def _sample_forever(self) -> None:
        """Samples until cancelled, at an interval that grows with the number of pods."""
        while True:
            count = await self.sample()
            await asyncio.sleep(min(max(INTERVAL_S, count * PER_POD_S), MAX_INTERVAL_S))

    async def _read(self, node: str, pods: list[PodRef]) -> dict[str, MeterReading]:
        """Returns the meter readings of one node's pods by name, with the observers' traffic attributed to
        the node. Returns an empty dict if the agent fails.
        """
        assert self._agents is not None
        request = ReadMeters(self._reader, tuple(pods))
        try:
            response = await self._agents.post(node, "/v1/meter", request, MeterReadings, TIMEOUT_MS)
            own_address = _find_own_address(self._agents.get_address(node))
        except AgentError as error:
            log.debug("no traffic readings: %s", error)
            return {}
        watching = {own_address, *chain.from_iterable(map(get_addresses, self._observers()))}
        return {name: _with_observers_as_node(reading, watching) for name, reading in response.pods.items()}


def _find_own_address(towards: str) -> str:
    """Returns the address from which the operator reaches `towards`.

    Connecting a UDP socket sends nothing.
    """
    family = socket.AF_INET6 if ":" in towards else socket.AF_INET
    with suppress(OSError), socket.socket(family, socket.SOCK_DGRAM) as route:
        route.connect((towards, AGENT_PORT))
        return str(route.getsockname()[0])
    return NODE


def _with_observers_as_node(reading: MeterReading, addresses: set[str]) -> MeterReading:
    """Returns the reading with the peers in `addresses` replaced by the node, whose traffic is not work."""
    flows = tuple(replace(flow, peer=NODE) if flow.peer in addresses else flow for flow in reading.flows)
    return replace(reading, flows=flows)
