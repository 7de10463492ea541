"""Sends one round of one-way datagrams between pods, and reports which arrived."""

import asyncio
import secrets
from collections.abc import Awaitable, Collection, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, NamedTuple

from faultlab_chaos.contract.grudges import Edge
from faultlab_chaos.contract.wire import CollectedProbes, CollectProbes, PodRef, ProbeDatagram, ProbeSocket
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.faults.pods import PodLocation, find_reachable_addresses, get_family

if TYPE_CHECKING:
    from faultlab_operator.faults.agents import Agents

WAIT_MS = 300
"""The timeout for datagrams that should arrive; on one machine they take under a millisecond."""


class ProbePath(NamedTuple):
    """An edge in one address family."""

    edge: Edge
    address: str
    """The target's address."""


@dataclass(frozen=True)
class ProbeRound:
    """The discrepancies that one round of probes found."""

    leaking: tuple[ProbePath, ...]
    """The paths that should be cut but delivered a datagram."""
    silent: tuple[ProbePath, ...]
    """The paths that should be open but lost their datagram."""

    @property
    def is_as_expected(self) -> bool:
        """Whether no cut edge delivered a datagram and no uncut edge stayed silent."""
        return not self.leaking and not self.silent

    def describe(self) -> str:
        """Lists the paths that should be cut and are not, and those that should be open and are not, for a
        condition's message. Returns an empty string if there are none.
        """
        problems = []
        if self.leaking:
            problems.append(f"not cut: {format_paths(self.leaking)}")
        if self.silent:
            problems.append(f"should be open and is not: {format_paths(self.silent)}")
        return "; ".join(problems)


async def probe(
    agents: Agents,
    pods: Mapping[str, PodLocation],
    cut: Collection[Edge],
    uncut: Collection[Edge],
    wait_ms: int = WAIT_MS,
) -> ProbeRound:
    """Probes the `cut` and the `uncut` edges at once, and returns those that behave otherwise.

    Raises AgentError if a node's agent cannot take part.
    """
    closed = _list_paths(cut, pods)
    left_open = _list_paths(uncut, pods)
    sockets = await _open_sockets(agents, pods, {*closed, *left_open})
    nonces = {secrets.token_hex(8): path for path in (*closed, *left_open)}
    open_nonces = [nonce for nonce, path in nonces.items() if path in left_open]
    try:
        _check_sockets(sockets, pods, {*closed, *left_open})
        # The datagrams that must not arrive go first: once the others have arrived, these would have too.
        for nonce_set in (set(nonces) - set(open_nonces), set(open_nonces)):
            await _send(agents, pods, sockets, {nonce: nonces[nonce] for nonce in nonce_set})
    except AgentError:
        await _close(agents, pods, sockets)
        raise
    received = await _collect(agents, pods, sockets, nonces, open_nonces, wait_ms)
    return ProbeRound(
        leaking=tuple(sorted(nonces[nonce] for nonce in received if nonces[nonce] in closed)),
        silent=tuple(sorted(nonces[nonce] for nonce in open_nonces if nonce not in received)),
    )


def _list_paths(edges: Collection[Edge], pods: Mapping[str, PodLocation]) -> frozenset[ProbePath]:
    """Returns a path for each edge between running pods and each address family that both ends have."""
    paths: set[ProbePath] = set()
    for edge in edges:
        if edge.source in pods and edge.target in pods:
            for address in find_reachable_addresses(pods[edge.source].addresses, pods[edge.target].addresses):
                paths.add(ProbePath(edge, address))
    return frozenset(paths)


async def _open_sockets(
    agents: Agents, pods: Mapping[str, PodLocation], paths: Collection[ProbePath]
) -> dict[str, ProbeSocket]:
    """Opens a socket in each target pod, and returns them by pod name.

    A failed one has the reason in `error`.
    """
    targets = {path.edge.target for path in paths}
    by_node: dict[str, list[PodRef]] = {}
    for name in sorted(targets):
        by_node.setdefault(pods[name].node, []).append(pods[name].ref)
    opened = await asyncio.gather(*(agents.open_probes(node, tuple(refs)) for node, refs in by_node.items()))
    sockets: dict[str, ProbeSocket] = {}
    for response in opened:
        sockets.update({socket.pod.name: socket for socket in response.sockets})
    return sockets


def _check_sockets(
    sockets: Mapping[str, ProbeSocket], pods: Mapping[str, PodLocation], paths: Collection[ProbePath]
) -> None:
    """Raises AgentError if a target has no probe socket."""
    for name in sorted({path.edge.target for path in paths}):
        if name not in sockets or sockets[name].error:
            cause = sockets[name].error if name in sockets else "the agent did not mention it"
            raise AgentError(f"no probe socket in pod {name} on node {pods[name].node}: {cause}")


async def _close(agents: Agents, pods: Mapping[str, PodLocation], sockets: Mapping[str, ProbeSocket]) -> None:
    """Closes the probe sockets of a failed round, which would otherwise exhaust a node's limit within
    seconds.
    """
    by_node: dict[str, list[str]] = {}
    for name, socket in sockets.items():
        if not socket.error:
            by_node.setdefault(pods[name].node, []).append(socket.socket_id)
    closing = (
        agents.collect_probes(node, CollectProbes(socket_ids=tuple(ids), wait_ms=0, expected=()))
        for node, ids in by_node.items()
    )
    await asyncio.gather(*closing, return_exceptions=True)  # They close by themselves after a while.


async def _send(
    agents: Agents,
    pods: Mapping[str, PodLocation],
    sockets: Mapping[str, ProbeSocket],
    nonces: Mapping[str, ProbePath],
) -> None:
    """Has each source's agent send one datagram for each nonce to the target's probe socket."""
    by_node: dict[str, list[ProbeDatagram]] = {}
    for nonce, (edge, address) in nonces.items():
        source = pods[edge.source]
        datagram = ProbeDatagram(source.ref, address, sockets[edge.target].port, nonce)
        by_node.setdefault(source.node, []).append(datagram)
    await asyncio.gather(*(agents.send_probes(node, tuple(datagrams)) for node, datagrams in by_node.items()))


async def _collect(
    agents: Agents,
    pods: Mapping[str, PodLocation],
    sockets: Mapping[str, ProbeSocket],
    nonces: Mapping[str, ProbePath],
    expected: Collection[str],
    wait_ms: int,
) -> set[str]:
    """Waits for the `expected` nonces, closes the sockets, and returns all of this round's nonces that
    arrived.
    """
    by_node: dict[str, list[str]] = {}
    for name in sockets:
        by_node.setdefault(pods[name].node, []).append(name)
    calls: list[Awaitable[CollectedProbes]] = []
    for node, names in by_node.items():
        request = CollectProbes(
            socket_ids=tuple(sockets[name].socket_id for name in names),
            wait_ms=wait_ms,
            expected=tuple(nonce for nonce in expected if pods[nonces[nonce].edge.target].node == node),
        )
        calls.append(agents.collect_probes(node, request))
    arrived: set[str] = set()
    for response in await asyncio.gather(*calls):
        arrived.update(*response.received.values())
    return arrived & set(nonces)


def format_paths(paths: Collection[ProbePath]) -> str:
    """Lists the first four paths, and counts the rest."""
    listed = [
        f"{edge.source} to {edge.target} over {get_family(address)}" for edge, address in list(paths)[:4]
    ]
    more = len(paths) - len(listed)
    return ", ".join(listed) + (f" and {more} more" if more > 0 else "")
