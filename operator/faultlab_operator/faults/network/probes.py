"""Has the agents send datagrams and open connections between pods, which may be on different nodes."""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from contextlib import asynccontextmanager, suppress
from typing import NamedTuple, TypeVar

from faultlab_chaos.contract import traffic
from faultlab_chaos.contract.wire import PER_POD_MS
from faultlab_operator.faults.contract import AgentClient
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.faults.pods import PodAt, family, ways

T = TypeVar("T")


class Path(NamedTuple):
    """An edge in one address family."""

    source: PodAt
    target: PodAt
    address: str

    def __str__(self) -> str:
        over = f" over {family(self.address)}" if len(self.target.addresses) > 1 else ""
        return f"{self.source.ref.name} to {self.target.ref.name}{over}"


class Probe(NamedTuple):
    """A train of datagrams; see `traffic.Train`."""

    path: Path
    marking: bytes
    datagrams: int
    expected: int
    """The number of arrivals to wait for."""
    size_bytes: int = traffic.MIN_DATAGRAM_BYTES
    gap_us: int = 0
    source_port: int | None = None


def paths(source: PodAt, target: PodAt) -> list[Path]:
    return [Path(source, target, address) for address in ways(source.addresses, target.addresses)]


async def send(agents: AgentClient, probes: Sequence[Probe], wait_ms: int) -> list[list[traffic.Arrival]]:
    """Returns each probe's arrivals. The probes of one node are sent in the given order."""

    async def send_from(node: str, numbers: list[int]) -> None:
        trains = tuple(_train(n, probes[n], receivers[probes[n].path.target].udp_port) for n in numbers)
        takes_ms = sum(train.count * (train.gap_us + 1000) for train in trains) // 1000
        await agents.post(node, "/v1/traffic/send", traffic.SendTrains(trains), traffic.Done, takes_ms)

    async def collect_at(node: str, numbers: list[int]) -> traffic.Arrivals:
        ids = tuple(receivers.pop(pod).id for pod in list(receivers) if pod.node == node)
        request = traffic.CollectTrains(ids, wait_ms, {n: probes[n].expected for n in numbers})
        return await agents.post(node, "/v1/traffic/collect", request, traffic.Arrivals, wait_ms)

    everything = range(len(probes))
    async with _receivers(agents, {probe.path.target for probe in probes}) as receivers:
        await asyncio.gather(*(send_from(*x) for x in _by_node(everything, lambda n: probes[n].path.source)))
        targets = _by_node(everything, lambda n: probes[n].path.target)
        answers = await asyncio.gather(*(collect_at(*each) for each in targets))
    arrived = {number: got for answer in answers for number, got in answer.trains.items()}
    return [arrived.get(number, []) for number in everything]


async def connect(
    agents: AgentClient, over: Sequence[Path], marking: bytes, wait_ms: int
) -> list[tuple[Path, traffic.ProbeOutcome]]:
    """Opens a TCP connection over each path and sends one message."""

    async def connect_from(node: str, some: list[Path]) -> Iterable[tuple[Path, traffic.ProbeOutcome]]:
        connections = tuple(
            traffic.Connection(path.source.ref, path.address, receivers[path.target].tcp_port, marking)
            for path in some
        )
        request = traffic.Connect(connections, wait_ms)
        takes_ms = wait_ms + len(some) * PER_POD_MS
        answer = await agents.post(node, "/v1/traffic/connect", request, traffic.Outcomes, takes_ms)
        return zip(some, answer.outcomes, strict=True)

    async with _receivers(agents, {path.target for path in over}) as receivers:
        answers = await asyncio.gather(*(connect_from(*x) for x in _by_node(over, lambda path: path.source)))
    return [pair for answer in answers for pair in answer]


async def can_enter(agents: AgentClient, pod: PodAt) -> bool:
    with suppress(AgentError):
        async with _receivers(agents, [pod]):
            return True
    return False


@asynccontextmanager
async def _receivers(
    agents: AgentClient, pods: Iterable[PodAt]
) -> AsyncIterator[dict[PodAt, traffic.Receiver]]:
    """Opens a receiver in each pod, and afterwards closes those that are still in the dictionary."""
    receivers: dict[PodAt, traffic.Receiver] = {}
    try:
        for node, some in _by_node(pods, lambda pod: pod):
            request = traffic.OpenReceivers(tuple(pod.ref for pod in some))
            wait_ms = len(some) * PER_POD_MS
            opened = await agents.post(node, "/v1/traffic/open", request, traffic.Receivers, wait_ms)
            receivers.update(zip(some, opened.receivers, strict=True))
        yield receivers
    finally:
        for node, some in _by_node(receivers, lambda pod: pod):
            with suppress(AgentError):  # They also expire by themselves.
                closing = traffic.CollectTrains(tuple(receivers[pod].id for pod in some))
                await agents.post(node, "/v1/traffic/collect", closing, traffic.Arrivals)


def _train(number: int, probe: Probe, port: int) -> traffic.Train:
    return traffic.Train(
        number,
        probe.path.source.ref,
        probe.path.address,
        port,
        probe.datagrams,
        probe.size_bytes,
        probe.gap_us,
        probe.source_port,
        probe.marking,
    )


def _by_node(items: Iterable[T], pod_of: Callable[[T], PodAt]) -> list[tuple[str, list[T]]]:
    groups: dict[str, list[T]] = {}
    for item in items:
        groups.setdefault(pod_of(item).node, []).append(item)
    return list(groups.items())
