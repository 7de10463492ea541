"""Serves the requests of `contract.traffic`. A pod in which nothing can be measured fails the request."""

import asyncio
import itertools
import random
import secrets
import socket
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from functools import partial
from ipaddress import ip_address
from typing import Final

from msgspec.structs import replace

from faultlab_chaos.agent.containers import Container, ContainerFinder
from faultlab_chaos.agent.limits import check_count
from faultlab_chaos.agent.namespaces import read_host_inodes
from faultlab_chaos.contract import traffic
from faultlab_chaos.contract.traffic import ProbeOutcome
from faultlab_chaos.contract.wire import PodRef
from faultlab_chaos.errors import ChaosError, RequestRefused
from faultlab_chaos.netlink import Netlink
from faultlab_chaos.shaping.detour import NAME_PREFIX
from faultlab_chaos.sock_diag import SOCK_DIAG
from faultlab_chaos.sockets import get_family, open_bound_socket
from faultlab_chaos.traffic import connections, datagrams, dns, fetch, lookups, servers

RECEIVER_LIFETIME_S: Final = 30.0
MAX_RECEIVERS: Final = 1024
MAX_DATAGRAMS: Final = 65_536
MAX_SENDING_MS: Final = 10_000
_MAX_CONNECTIONS: Final = 256
_THREADS: Final = 4


def _bind_as_probe(client: socket.socket) -> None:
    """Binds the socket to a probe port, so that faults do not count its packets.

    If all probe ports are taken, the kernel chooses another, and the connection counts as traffic.
    """
    for port in random.sample(traffic.PROBE_PORTS, len(traffic.PROBE_PORTS)):
        with suppress(OSError):
            client.bind(("", port))
            return


class _Receiver:
    """Records datagrams, and closes each connection once it has sent something."""

    def __init__(self) -> None:
        self.inbox = datagrams.Inbox()
        self.listener = open_bound_socket(socket.SOCK_STREAM)
        self.listener.listen(_MAX_CONNECTIONS)
        self.arrived = asyncio.Event()
        self._open = {self.inbox.socket, self.listener}

    def start(self) -> None:
        """Has the event loop read the arriving datagrams and accept connections."""
        loop = asyncio.get_running_loop()
        loop.add_reader(self.inbox.socket, self._read)
        loop.add_reader(self.listener, self._accept)

    def close(self) -> None:
        """Closes all of the receiver's sockets, including the accepted connections."""
        for open_socket in list(self._open):
            self._close(open_socket)

    def _read(self) -> None:
        """Moves the waiting datagrams into the inbox, and sets the `arrived` event."""
        self.inbox.read()
        self.arrived.set()

    def _accept(self) -> None:
        """Accepts a connection, to be closed when it becomes readable, or at once if too many are open."""
        with suppress(OSError):
            connection, _ = self.listener.accept()
            if len(self._open) > _MAX_CONNECTIONS:
                connection.close()
                return
            self._open.add(connection)
            asyncio.get_running_loop().add_reader(connection, self._close, connection)

    def _close(self, open_socket: socket.socket) -> None:
        """Removes one socket from the event loop and closes it, reading first to avoid a reset."""
        asyncio.get_running_loop().remove_reader(open_socket)
        with suppress(OSError):
            open_socket.recv(1024, socket.MSG_DONTWAIT)  # Closing with unread data would send a reset.
        open_socket.close()
        self._open.discard(open_socket)


class TrafficService:
    """Sends and receives the measurement traffic of one node.

    Its methods belong to one event loop, and raise RequestRefused.
    """

    def __init__(self, finder: ContainerFinder) -> None:
        self._finder = finder
        self._host_inodes = read_host_inodes()
        self._threads = ThreadPoolExecutor(_THREADS, "traffic")
        self._receivers: dict[str, _Receiver] = {}

    async def open(self, request: traffic.OpenReceivers) -> traffic.Receivers:
        """Opens a UDP and a TCP receiver in each pod, and returns their names and ports.

        They close when collected, or after their lifetime. If any pod fails, closes them all and raises
        RequestRefused.
        """
        check_count("open receivers", len(self._receivers) + len(request.pods), MAX_RECEIVERS)
        opened: list[traffic.Receiver] = []
        with ExitStack() as on_failure:
            for pod in request.pods:
                name = secrets.token_hex(8)
                receiver = self._receivers[name] = await self._run_in_pod(pod, _Receiver)
                on_failure.callback(self._discard, name)
                asyncio.get_running_loop().call_later(RECEIVER_LIFETIME_S, self._discard, name)
                receiver.start()
                ports = (
                    bound_socket.getsockname()[1]
                    for bound_socket in (receiver.inbox.socket, receiver.listener)
                )
                opened.append(traffic.Receiver(name, *ports))
            on_failure.pop_all()
        return traffic.Receivers(tuple(opened))

    async def send(self, request: traffic.SendTrains) -> traffic.Done:
        """Sends the trains of datagrams from their source pods. Raises RequestRefused beyond the limits."""
        trains = request.trains
        check_count("datagrams", sum(train.count for train in trains), MAX_DATAGRAMS)
        check_count("ms of gaps", sum(train.count * train.gap_us for train in trains) // 1000, MAX_SENDING_MS)
        for source, source_trains in itertools.groupby(trains, lambda train: train.source):
            await self._run_in_pod(source, partial(datagrams.send, list(source_trains)))
        return traffic.Done()

    async def collect(self, request: traffic.CollectTrains) -> traffic.Arrivals:
        """Waits for the expected datagrams or the timeout, closes the receivers, and returns what arrived, by
        train. Raises RequestRefused if a receiver is unknown or has expired.
        """
        if not self._receivers.keys() >= set(request.receivers):
            raise RequestRefused("a receiver has expired or was opened by an earlier agent: measure again")
        receivers = [self._receivers[name] for name in request.receivers]
        arrived = asyncio.Event()
        for receiver in receivers:
            receiver.arrived = arrived

        def merge_arrivals() -> dict[int, list[traffic.Arrival]]:
            arrivals: dict[int, list[traffic.Arrival]] = {}
            for receiver in receivers:
                arrivals.update(receiver.inbox.trains)
            return arrivals

        def is_complete() -> bool:
            trains = merge_arrivals()
            return all(len(trains.get(number, ())) >= count for number, count in request.expected.items())

        with suppress(TimeoutError):
            async with asyncio.timeout(request.wait_ms / 1000):
                while not is_complete():
                    arrived.clear()
                    await arrived.wait()
        for name, receiver in zip(request.receivers, receivers, strict=True):
            receiver.inbox.read()
            self._discard(name)
        return traffic.Arrivals(merge_arrivals())

    async def connect(self, request: traffic.Connect) -> traffic.Outcomes:
        """Opens the requested TCP probe connections concurrently, and returns the outcome of each."""
        attempts = (self._connect(connection, request.wait_ms) for connection in request.connections)
        return traffic.Outcomes(tuple(await asyncio.gather(*attempts)))

    async def handshake(self, request: traffic.Handshake) -> traffic.Opened:
        """Opens one TCP connection from a pod and closes it again.

        Returns the outcome, how long the handshake took and, on success, whether the peer is in the pod
        itself.
        """
        loop = asyncio.get_running_loop()
        outcome: ProbeOutcome = "ok"
        with await self._run_in_pod(
            request.source, lambda: socket.socket(get_family(request.address))
        ) as client:
            client.setblocking(False)
            _bind_as_probe(client)
            began = loop.time()
            try:
                async with asyncio.timeout(request.wait_ms / 1000):
                    await loop.sock_connect(client, (request.address, request.port))
            except TimeoutError:
                outcome = "timeout"
            except OSError:
                outcome = "unreachable"
            took_ms = (loop.time() - began) * 1000
            if outcome != "ok":
                return traffic.Opened(outcome, took_ms)
            is_local = await self._run_in_pod(request.source, partial(servers.has_local_peer, client))
            return traffic.Opened(outcome, took_ms, is_local)

    async def find_responding_ports(self, request: traffic.Ask) -> traffic.Answered:
        """Returns the requested ports on which one of the pod's containers listens and responds, each with
        that container. With `successor_may_run`, returns none if any other process listens in the pod.
        """
        loop = asyncio.get_running_loop()
        owners, _ = await loop.run_in_executor(self._threads, self._find_listeners, request.containers)
        ports = [port for port in request.ports if port in owners]

        async def responds(port: int) -> bool:
            family = get_family(request.address)
            with await self._run_in_pod(owners[port], lambda: socket.socket(family)) as client:
                return await servers.is_responsive(client, request.address, port, request.wait_ms / 1000)

        answered = list(itertools.compress(ports, await asyncio.gather(*map(responds, ports))))
        if answered and request.successor_may_run:
            _, others_listen = await loop.run_in_executor(
                self._threads, self._find_listeners, request.containers
            )
            if others_listen:
                return traffic.Answered({})
        return traffic.Answered({port: owners[port] for port in answered})

    async def resolve(self, request: traffic.Resolve) -> traffic.Outcomes:
        """Sends the requested DNS queries concurrently, and returns the outcome and address of each."""
        results = await asyncio.gather(*(self._resolve(query, request.wait_ms) for query in request.queries))
        outcomes = tuple(outcome for outcome, _ in results)
        return traffic.Outcomes(outcomes, tuple(address for _, address in results))

    async def look_up(self, request: traffic.LookUp) -> traffic.LookedUp:
        """Resolves names as the pod would, by its /etc/hosts and name servers, and returns each result."""
        pid = (await asyncio.to_thread(self._find_container, request.pod)).pid
        hosts, resolver = await asyncio.to_thread(lambda: (lookups.read_hosts(pid), dns.read_resolver(pid)))

        async def send_query(server: str, query: bytes) -> tuple[ProbeOutcome, bytes]:
            destination = (server, dns.PORT)
            wait_ms = request.wait_ms // 2
            return await self._exchange(
                request.pod, socket.SOCK_DGRAM, destination, query, wait_ms, as_probe=True
            )

        async def find(name: str) -> traffic.Found:
            with suppress(TimeoutError):
                async with asyncio.timeout(request.wait_ms / 1000):
                    return await lookups.look_up(name, hosts, resolver, send_query)
            return traffic.Found("timeout")

        return traffic.LookedUp(tuple(await asyncio.gather(*map(find, request.names))))

    async def find_detours(self, request: traffic.FindDetours) -> traffic.Detours:
        """Returns the pods that have a shaper's interface."""
        found: list[str] = []
        for pod in request.pods:
            interfaces = await self._run_in_pod(pod, socket.if_nameindex)
            if any(name.startswith(NAME_PREFIX) for _, name in interfaces):
                found.append(pod.name)
        return traffic.Detours(tuple(found))

    async def fetch(self, request: traffic.Fetch) -> traffic.Fetched:
        """Makes an HTTP request from the source pod's network.

        Raises RequestRefused unless the address is an IP address.
        """
        try:
            ip_address(request.address)  # A name would be resolved in the node's network.
        except ValueError as error:
            raise RequestRefused(str(error)) from error
        family = get_family(request.address)
        with await self._run_in_pod(request.source, lambda: socket.socket(family)) as client:
            return await fetch.fetch(client, request)

    async def watch(self, request: traffic.WatchConnections) -> traffic.SeenConnections:
        """Returns the TCP connections seen in the pod during the window. Raises RequestRefused on failure."""
        with closing(await self._run_in_pod(request.pod, lambda: Netlink(SOCK_DIAG))) as diagnostics:
            try:
                observed = await connections.watch(diagnostics, request.window_ms / 1000)
            except OSError as error:
                raise RequestRefused(f"the kernel does not list connections: {error.strerror}") from error
        return traffic.SeenConnections(tuple(observed))

    def close(self) -> None:
        """Closes all receivers, and shuts the thread pool down without waiting."""
        for name in list(self._receivers):
            self._discard(name)
        self._threads.shutdown(wait=False, cancel_futures=True)

    def _discard(self, name: str) -> None:
        """Closes and forgets the receiver with this name, if there is one."""
        if receiver := self._receivers.pop(name, None):
            receiver.close()

    async def _connect(self, connection: traffic.Connection, wait_ms: int) -> ProbeOutcome:
        """Opens one TCP probe connection, sends its marking, and returns the outcome."""
        destination = (connection.address, connection.port)
        message = connection.marking.ljust(traffic.MARKING_BYTES)
        sent = self._exchange(
            connection.source, socket.SOCK_STREAM, destination, message, wait_ms, as_probe=True
        )
        return (await sent)[0]

    async def _resolve(self, query: traffic.Query, wait_ms: int) -> tuple[ProbeOutcome, str]:
        """Sends a DNS query from a pod to its first name server, by default for the `kubernetes` Service.

        Returns the outcome, and the first IPv4 address or an empty string. Raises RequestRefused if the pod
        has no name server, or the name is invalid.
        """
        resolver = await asyncio.to_thread(lambda: dns.read_resolver(self._find_container(query.pod).pid))
        if not resolver.servers:
            raise RequestRefused(f"pod {query.pod.name} has no name server in its /etc/resolv.conf")
        services = next(
            (domain for domain in resolver.search if domain.startswith("svc.")), "svc.cluster.local"
        )
        name = query.name or f"kubernetes.default.{services}"
        if not dns.is_valid_name(name):
            raise RequestRefused(f"{name!r} is not a valid DNS name")
        if query.tests:
            message = dns.encode_query(traffic.make_tag(query.tests)[:2], name, traffic.TEST_QUERY_TYPE)
        else:
            message = dns.encode_query(secrets.token_bytes(2), name, dns.TYPE_A)
        server = (resolver.servers[0], dns.PORT)
        outcome, reply = await self._exchange(query.pod, socket.SOCK_DGRAM, server, message, wait_ms)
        if outcome != "ok":
            return outcome, ""
        response = dns.parse_response(reply)
        if response is None:
            return "refused", ""
        return response.outcome, next(iter(dns.list_addresses(reply)), "")

    async def _exchange(
        self,
        pod: PodRef,
        kind: socket.SocketKind,
        destination: tuple[str, int],
        message: bytes,
        wait_ms: int,
        *,
        as_probe: bool = False,
    ) -> tuple[ProbeOutcome, bytes]:
        """Sends a message from inside the pod, and waits up to `wait_ms` for one reply.

        Returns the outcome and the reply, which is empty at end of stream or on failure.
        """
        loop = asyncio.get_running_loop()
        with await self._run_in_pod(pod, lambda: socket.socket(get_family(destination[0]), kind)) as client:
            client.setblocking(False)
            if as_probe:
                _bind_as_probe(client)
            try:
                async with asyncio.timeout(wait_ms / 1000):
                    await loop.sock_connect(client, destination)
                    await loop.sock_sendall(client, message)
                    return "ok", await loop.sock_recv(client, 4096)
            except TimeoutError:
                return "timeout", b""
            except ConnectionResetError:
                return "reset", b""
            except OSError:
                return "unreachable", b""

    def _find_listeners(self, containers: tuple[PodRef, ...]) -> tuple[dict[int, PodRef], bool]:
        """Returns which of a pod's containers listens on each TCP port, and whether any other process
        listens.
        """
        listeners: dict[int, int | None] = {}
        container_by_socket: dict[int, PodRef] = {}
        for ref in containers:
            # Without the pod's uid, a container that has ended does not lead to the pod's sandbox.
            (container,) = self._finder.find([replace(ref, uid="")]).values()
            if isinstance(container, Container):
                listeners = listeners or servers.read_listeners(container.pid)
                container_by_socket |= dict.fromkeys(servers.list_socket_inodes(container.pid), ref)
        owners = {
            port: container_by_socket[inode]
            for inode, port in listeners.items()
            if port and inode in container_by_socket
        }
        return owners, bool(listeners.keys() - container_by_socket.keys())

    def _find_container(self, pod: PodRef) -> Container:
        """Returns the pod's container on this node, or raises RequestRefused if it is not found."""
        container = self._finder.find([pod])[pod]
        if isinstance(container, ChaosError):
            raise RequestRefused(str(container))
        return container

    async def _run_in_pod[T](self, pod: PodRef, work: Callable[[], T]) -> T:
        """Runs `work` in the pod's network namespace, on a worker thread, and returns its result.

        Raises RequestRefused if the pod is missing or uses the node's network, or if `work` raises OSError.
        """

        def enter() -> T:
            with self._finder.open(self._find_container(pod)) as namespace:
                if namespace.inode in self._host_inodes:
                    raise RequestRefused("it uses the node's own network (hostNetwork)")
                return namespace.run(work)

        try:
            return await asyncio.get_running_loop().run_in_executor(self._threads, enter)
        except (ChaosError, OSError) as error:
            raise RequestRefused(f"cannot measure in pod {pod.name}: {error}") from error
