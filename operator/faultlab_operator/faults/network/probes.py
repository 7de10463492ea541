"""Has the agents send datagrams and open connections between pods, which may be on different nodes."""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from contextlib import asynccontextmanager, suppress
from itertools import chain
from typing import NamedTuple

from faultlab_chaos.contract import traffic
from faultlab_chaos.contract.wire import PER_POD_MS
from faultlab_operator.faults.contract import AgentClient
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.faults.pods import PodLocation, find_reachable_addresses, get_family


class Path(NamedTuple):
    """An edge in one address family."""

    source: PodLocation
    target: PodLocation
    address: str

    def __str__(self) -> str:
        over = f" over {get_family(self.address)}" if len(self.target.addresses) > 1 else ""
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


def list_paths(source: PodLocation, target: PodLocation) -> list[Path]:
    """Returns a path between two pods for each address family that both have."""
    return [
        Path(source, target, address)
        for address in find_reachable_addresses(source.addresses, target.addresses)
    ]


async def send(agents: AgentClient, probes: Sequence[Probe], wait_ms: int) -> list[list[traffic.Arrival]]:
    """Opens receivers in the target pods, sends the probes, waits up to `wait_ms` for them, and returns each
    probe's arrivals. The probes of one node are sent in the given order.
    """

    async def send_from(node: str, numbers: list[int]) -> None:
        trains = tuple(
            _make_train(number, probes[number], receivers[probes[number].path.target].udp_port)
            for number in numbers
        )
        takes_ms = sum(train.count * (train.gap_us + 1000) for train in trains) // 1000
        await agents.post(node, "/v1/traffic/send", traffic.SendTrains(trains), traffic.Done, takes_ms)

    async def collect_at(node: str, numbers: list[int]) -> traffic.Arrivals:
        ids = tuple(receivers.pop(pod).id for pod in list(receivers) if pod.node == node)
        request = traffic.CollectTrains(ids, wait_ms, {number: probes[number].expected for number in numbers})
        return await agents.post(node, "/v1/traffic/collect", request, traffic.Arrivals, wait_ms)

    all_numbers = range(len(probes))
    async with _open_receivers(agents, {probe.path.target for probe in probes}) as receivers:
        senders = _group_by_node(all_numbers, lambda number: probes[number].path.source)
        await asyncio.gather(*(send_from(node, numbers) for node, numbers in senders))
        targets = _group_by_node(all_numbers, lambda number: probes[number].path.target)
        responses = await asyncio.gather(*(collect_at(node, numbers) for node, numbers in targets))
    arrivals: dict[int, list[traffic.Arrival]] = {}
    for response in responses:
        arrivals.update(response.trains)
    return [arrivals.get(number, []) for number in all_numbers]


async def connect(
    agents: AgentClient, paths_to_try: Sequence[Path], marking: bytes, wait_ms: int
) -> list[tuple[Path, traffic.ProbeOutcome]]:
    """Opens a TCP connection over each path, sends one message, and returns each path with its outcome."""

    async def connect_from(node: str, node_paths: list[Path]) -> Iterable[tuple[Path, traffic.ProbeOutcome]]:
        connections = tuple(
            traffic.Connection(path.source.ref, path.address, receivers[path.target].tcp_port, marking)
            for path in node_paths
        )
        request = traffic.Connect(connections, wait_ms)
        takes_ms = wait_ms + len(node_paths) * PER_POD_MS
        response = await agents.post(node, "/v1/traffic/connect", request, traffic.Outcomes, takes_ms)
        return zip(node_paths, response.outcomes, strict=True)

    async with _open_receivers(agents, {path.target for path in paths_to_try}) as receivers:
        senders = _group_by_node(paths_to_try, lambda path: path.source)
        results = await asyncio.gather(*(connect_from(node, group) for node, group in senders))
    return list(chain.from_iterable(results))


async def can_enter(agents: AgentClient, pod: PodLocation) -> bool:
    """Returns whether the pod's agent can open a socket in its network."""
    with suppress(AgentError):
        async with _open_receivers(agents, [pod]):
            return True
    return False


@asynccontextmanager
async def _open_receivers(
    agents: AgentClient, pods: Iterable[PodLocation]
) -> AsyncIterator[dict[PodLocation, traffic.Receiver]]:
    """Opens a receiver in each pod, and yields them by pod.

    After the block, closes those that are still in the dictionary.
    """
    receivers: dict[PodLocation, traffic.Receiver] = {}
    try:
        for node, node_pods in _group_by_node(pods, lambda pod: pod):
            request = traffic.OpenReceivers(tuple(pod.ref for pod in node_pods))
            wait_ms = len(node_pods) * PER_POD_MS
            opened = await agents.post(node, "/v1/traffic/open", request, traffic.Receivers, wait_ms)
            receivers.update(zip(node_pods, opened.receivers, strict=True))
        yield receivers
    finally:
        for node, node_pods in _group_by_node(receivers, lambda pod: pod):
            with suppress(AgentError):  # They also expire by themselves.
                closing = traffic.CollectTrains(tuple(receivers[pod].id for pod in node_pods))
                await agents.post(node, "/v1/traffic/collect", closing, traffic.Arrivals)


def _make_train(number: int, probe: Probe, port: int) -> traffic.Train:
    """Converts a probe to the numbered train of datagrams that an agent sends to `port`."""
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


def _group_by_node[T](items: Iterable[T], pod_of: Callable[[T], PodLocation]) -> list[tuple[str, list[T]]]:
    """Returns pairs of a node's name and the items whose pod runs on that node."""
    groups: dict[str, list[T]] = {}
    for element in items:
        groups.setdefault(pod_of(element).node, []).append(element)
    return list(groups.items())
