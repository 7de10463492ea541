"""Reads the meters of some pods in the background, through their nodes' agents."""

import asyncio
import logging
import secrets
import socket
import time
from collections import defaultdict
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Final

from msgspec.structs import replace

from faultlab_chaos.contract.metering import MeterReading, MeterReadings, ReadMeters
from faultlab_chaos.contract.wire import AGENT_PORT, PodRef
from faultlab_operator.core.cache import Object
from faultlab_operator.faults.agents import Agents
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.faults.pods import addresses_of, located_network, protection
from faultlab_operator.metering.traces import NODE, Pod, Traces

log = logging.getLogger(__name__)

INTERVAL_S: Final = 0.5
PER_POD_S: Final = 0.02
"""Many pods are read less often, so that the agents keep their time for faults."""
LONGEST_INTERVAL_S: Final = 4.0
TIMEOUT_MS: Final = 3000


def pod_of(obj: Object, group: str, *, is_polled: bool = False) -> tuple[Object, Pod]:
    metadata = obj["metadata"]
    return obj, Pod(metadata["name"], metadata.get("uid", ""), addresses_of(obj), group, is_polled)


class TrafficSampler:
    """Samples from `start` until `close`. `pods` returns the pods as they are now, through `pod_of`.

    `observers` returns pods that only watch. Traffic with them is no work, like that with the operator.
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
        """Repeatable. Returns False in a world without agents."""
        if self._task is None and self._agents is not None:
            self._task = asyncio.create_task(self._sample_forever())
        return self._task is not None

    def close(self) -> None:
        """The agents end the meters when their lease runs out."""
        if self._task is not None:
            self._task.cancel()

    async def sample(self) -> int:
        """Reads all meters once, and returns the number of pods."""
        pods: list[Pod] = []
        on_node: defaultdict[str, list[PodRef]] = defaultdict(list)
        for obj, pod in self._pods():
            if protection(obj):
                continue
            pods.append(pod)
            if (at := located_network(obj)) is not None:
                on_node[at.node].append(at.ref)
        answers = await asyncio.gather(*(self._read(node, refs) for node, refs in on_node.items()))
        readings = {name: reading for answer in answers for name, reading in answer.items()}
        # A pod that has ended has nothing more to report, which is not a gap in its trace.
        asked = {ref.name for refs in on_node.values() for ref in refs}
        readings |= {
            pod.name: MeterReading(problem="it is not running") for pod in pods if pod.name not in asked
        }
        self.traces.add(time.time(), pods, readings)
        return len(pods)

    async def _sample_forever(self) -> None:
        while True:
            count = await self.sample()
            await asyncio.sleep(min(max(INTERVAL_S, count * PER_POD_S), LONGEST_INTERVAL_S))

    async def _read(self, node: str, pods: list[PodRef]) -> dict[str, MeterReading]:
        assert self._agents is not None
        request = ReadMeters(self._reader, tuple(pods))
        try:
            answer = await self._agents.post(node, "/v1/meter", request, MeterReadings, TIMEOUT_MS)
            own = _own_address(self._agents.address(node))
        except AgentError as error:
            log.debug("no traffic readings: %s", error)
            return {}
        watching = {own, *(address for pod in self._observers() for address in addresses_of(pod))}
        return {name: _with_observers_as_node(reading, watching) for name, reading in answer.pods.items()}


def _own_address(towards: str) -> str:
    """The address from which the operator reaches pods. Connecting a UDP socket sends nothing."""
    family = socket.AF_INET6 if ":" in towards else socket.AF_INET
    with suppress(OSError), socket.socket(family, socket.SOCK_DGRAM) as route:
        route.connect((towards, AGENT_PORT))
        return str(route.getsockname()[0])
    return NODE


def _with_observers_as_node(reading: MeterReading, addresses: set[str]) -> MeterReading:
    flows = tuple(replace(flow, peer=NODE) if flow.peer in addresses else flow for flow in reading.flows)
    return replace(reading, flows=flows)
