"""One-way datagram probes between pods, which prove whether an edge is cut.

A socket is opened inside the receiving pod's network namespace and a datagram with a nonce is sent from
inside the sending pod's; whether the nonce arrives says whether the receiver hears the sender, and nothing
else. Under a cut the datagram is sent like any other and never arrives.

Sockets pin a dead pod's network while they are open, so each lives 10 s at most, even if it is never closed.
"""

import asyncio
import socket
from collections.abc import Iterable
from concurrent.futures import Executor
from contextlib import ExitStack
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from faultlab_chaos.agent.containers import Container, ContainerFinder
from faultlab_chaos.agent.limits import (
    MAX_NONCE_LENGTH,
    MAX_NONCES_PER_SOCKET,
    MAX_PROBE_SOCKETS,
    PROBE_LIFETIME_S,
    check_collect,
    check_open,
    check_send,
)
from faultlab_chaos.contract.wire import (
    CollectedProbes,
    CollectProbes,
    OpenedProbes,
    OpenProbes,
    PodRef,
    ProbeDatagram,
    ProbeSocket,
    SendProbes,
    SentProbes,
)
from faultlab_chaos.errors import ChaosError, ContainerNotFound
from faultlab_chaos.sockets import get_family, open_bound_socket

_MAGIC: Final = b"faultlab-probe "
"""Distinguishes nonces from stray packets on this port."""
_MAX_DATAGRAM_BYTES: Final = len(_MAGIC) + MAX_NONCE_LENGTH


@dataclass
class _Receiver:
    """One open probe socket in a pod, and the nonces that it received.

    Nonces beyond the limit are dropped.
    """

    socket: socket.socket
    expiry: asyncio.TimerHandle | None = None
    nonces: set[str] = field(default_factory=set)


class Probes:
    """The probe sockets of one node. Its methods belong to one event loop; `worker` enters namespaces."""

    def __init__(
        self, finder: ContainerFinder, worker: Executor, lifetime_s: float = PROBE_LIFETIME_S
    ) -> None:
        self._finder = finder
        self._worker = worker
        self._lifetime_s = lifetime_s
        self._receivers: dict[str, _Receiver] = {}
        self._opened = 0
        self._arrival = asyncio.Event()

    async def open(self, request: OpenProbes) -> OpenedProbes:
        """Opens a UDP probe socket in each pod, and returns the ports and ids. A socket expires unless it is
        collected.

        If opening fails for a pod, or the node has `MAX_PROBE_SOCKETS` open, the pod's entry has the reason
        in `error`.
        """
        check_open(request)
        loop = asyncio.get_running_loop()
        free = MAX_PROBE_SOCKETS - len(self._receivers)
        pods = request.pods[: max(free, 0)]
        results = await loop.run_in_executor(self._worker, self._open_sockets, pods)
        sockets = [self._register(pod, result) for pod, result in zip(pods, results, strict=True)]
        limit_message = f"{MAX_PROBE_SOCKETS} probe sockets are open on this node: collect them, or wait 10 s"
        sockets += [ProbeSocket(pod, 0, "", limit_message) for pod in request.pods[len(pods) :]]
        return OpenedProbes(sockets=tuple(sockets))

    async def send(self, request: SendProbes) -> SentProbes:
        """Sends each datagram from inside its source pod. Failures are reported in the result, not raised."""
        check_send(request)
        loop = asyncio.get_running_loop()
        return SentProbes(errors=await loop.run_in_executor(self._worker, self._send_datagrams, request))

    async def collect(self, request: CollectProbes) -> CollectedProbes:
        """Waits until the expected nonces arrive or `wait_ms` passes, closes the sockets, and returns the
        nonces by socket id. Unknown and expired sockets are left out.
        """
        check_collect(request)
        expected = set(request.expected)
        watched = [socket_id for socket_id in request.socket_ids if socket_id in self._receivers]
        receivers = {socket_id: self._receivers[socket_id] for socket_id in watched}

        def is_complete() -> bool:
            arrived: set[str] = set().union(*(receiver.nonces for receiver in receivers.values()))
            return bool(expected) and expected <= arrived

        try:
            async with asyncio.timeout(request.wait_ms / 1000):
                while not is_complete():
                    self._arrival.clear()
                    await self._arrival.wait()
        except TimeoutError:
            pass  # Missing nonces are the expected result on a cut edge.
        received = {
            socket_id: tuple(sorted(receiver.nonces))
            for socket_id, receiver in receivers.items()
            if socket_id in self._receivers
        }
        self.close(watched)
        return CollectedProbes(received=received)

    def close(self, socket_ids: Iterable[str] | None = None) -> None:
        """Closes the given sockets, or all sockets if none are given.

        Ignores sockets that are already closed.
        """
        for socket_id in list(self._receivers if socket_ids is None else socket_ids):
            receiver = self._receivers.pop(socket_id, None)
            if receiver is not None:
                if receiver.expiry is not None:
                    receiver.expiry.cancel()
                asyncio.get_running_loop().remove_reader(receiver.socket)
                receiver.socket.close()

    def _register(self, pod: PodRef, result: socket.socket | ChaosError) -> ProbeSocket:
        """Starts reading a new socket, schedules its expiry, and returns its port and new id.

        If `result` is an error, only returns an entry with that error.
        """
        if isinstance(result, ChaosError):
            return ProbeSocket(pod, 0, "", str(result))
        loop = asyncio.get_running_loop()
        self._opened += 1
        socket_id = f"{self._opened}"
        receiver = _Receiver(result)
        receiver.expiry = loop.call_later(self._lifetime_s, self.close, [socket_id])
        self._receivers[socket_id] = receiver
        loop.add_reader(result, self._read_nonces, receiver)
        return ProbeSocket(pod, result.getsockname()[1], socket_id)

    def _read_nonces(self, receiver: _Receiver) -> None:
        """Stores the nonces of the probes that wait on the receiver's socket, and signals an arrival."""
        for _ in range(MAX_NONCES_PER_SOCKET):
            try:
                datagram = receiver.socket.recv(_MAX_DATAGRAM_BYTES + 1)
            except OSError:
                break  # Nothing more for now; or an ICMP error, which concerns no receiver.
            is_probe = datagram.startswith(_MAGIC) and len(datagram) <= _MAX_DATAGRAM_BYTES
            if is_probe and len(receiver.nonces) < MAX_NONCES_PER_SOCKET:
                receiver.nonces.add(datagram[len(_MAGIC) :].decode(errors="replace"))
        self._arrival.set()

    def _open_sockets(self, pods: tuple[PodRef, ...]) -> list[socket.socket | ChaosError]:
        """Returns a receiving socket for each pod, or the error that prevented it.

        Runs in the worker thread.
        """
        found = self._finder.find(pods)
        return [self._open_socket(found[pod]) for pod in pods]

    def _open_socket(self, container: Container | ContainerNotFound) -> socket.socket | ChaosError:
        """Opens a receiving socket in the container's network. Returns a ChaosError instead of raising."""
        if isinstance(container, ContainerNotFound):
            return container
        try:
            with self._finder.open(container) as namespace:
                return namespace.run(_create_receiving_socket)
        except ChaosError as error:
            return error

    def _send_datagrams(self, request: SendProbes) -> dict[str, str]:
        """Sends the datagrams from their pods, and returns why each unsent nonce failed.

        Runs in the worker.
        """
        errors: dict[str, str] = {}
        by_source: dict[PodRef, list[ProbeDatagram]] = {}
        for datagram in request.datagrams:
            by_source.setdefault(datagram.source, []).append(datagram)
        found = self._finder.find(by_source)
        for source, datagrams in by_source.items():
            container = found[source]
            try:
                if isinstance(container, ContainerNotFound):
                    raise container
                with self._finder.open(container) as namespace:
                    errors |= namespace.run(partial(_send_all, datagrams))
            except ChaosError as error:
                errors |= {datagram.nonce: str(error) for datagram in datagrams}
        return errors


def _create_receiving_socket() -> socket.socket | ChaosError:
    """Returns a UDP socket on a free port, which is dual-stack if the kernel has IPv6, or else an error."""
    try:
        return open_bound_socket(socket.SOCK_DGRAM)
    except OSError as error:
        return ChaosError(f"no probe socket in this pod: {error.strerror}")


def _send_all(datagrams: list[ProbeDatagram]) -> dict[str, str]:
    """Sends the datagrams, and returns the reason for each nonce that could not be sent.

    Never blocks: a full send buffer counts as a failure.
    """
    errors: dict[str, str] = {}
    senders: dict[socket.AddressFamily, socket.socket] = {}
    with ExitStack() as stack:
        for datagram in datagrams:
            try:
                family = get_family(datagram.address)
                if family not in senders:
                    sender = socket.socket(family, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
                    senders[family] = stack.enter_context(sender)
                destination = (datagram.address, datagram.port)
                senders[family].sendto(_MAGIC + datagram.nonce.encode(), destination)
            except OSError as error:
                errors[datagram.nonce] = f"not sent to {datagram.address} port {datagram.port}: {error}"
    return errors
