"""The base class of member processes: start-up and shutdown order, the admin port, and common metrics."""

import asyncio
import importlib
import logging
from abc import ABC, abstractmethod
from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING

from faultlab.contract.member import MemberEvent, PeerAddress

from .disk import DiskThread
from .peers.transport import PeerTransport
from .resp.server import RespServer
from .ticker import Ticker

if TYPE_CHECKING:
    from .admin import AdminServer
    from .metrics import LabelledNumbers, Numbers

_DISK_CLOSE_S = 0.5


@dataclass(frozen=True)
class Components:
    """The parts of a member that the shell starts, stops and measures."""

    transport: PeerTransport
    servers: Mapping[int, RespServer]
    """The client servers by port."""
    ticker: Ticker
    disk: DiskThread


class MemberShell(ABC):
    """Implements `process.Member`. A subclass assembles the components and serves the admin port's data."""

    def __init__(
        self, log: logging.Logger, address: PeerAddress, listen: str, components: Components
    ) -> None:
        self._logger = log
        self._ports = address
        self._listen = listen
        self._components = components
        self._admin: AdminServer[MemberEvent] | None = None

    @abstractmethod
    def stop_node(self) -> None:
        """Stops the protocol and answers all pending requests."""

    @abstractmethod
    def close_storage(self, idle: bool) -> None:
        """Releases the data directory. Unless `idle`, the disk thread is still writing to it."""

    @abstractmethod
    def collect_own_metrics(self) -> tuple[Numbers, Numbers, LabelledNumbers]:
        """Returns the system's gauges, counters and labelled counters."""

    async def start(self) -> None:
        """Opens the peer, client and admin ports, and starts dialling the peers and ticking.

        Raises ListenError if a port cannot be opened.
        """
        components = self._components
        ports = self._ports
        await components.transport.start(self._listen, ports.peer_port)
        for port, server in components.servers.items():
            await server.start(self._listen, port)
        components.ticker.start()
        # Importing aiohttp takes longer than a heartbeat, so a thread does it.
        admin = await asyncio.to_thread(importlib.import_module, "faultlab.runtime.admin")
        self._admin = admin.AdminServer(self)
        await self._admin.start(self._listen, ports.admin_port)
        self._logger.info(
            "listening on %s, ports %s for clients, %d for peers, %d for the lab",
            self._listen,
            " and ".join(map(str, components.servers)),
            ports.peer_port,
            ports.admin_port,
        )

    async def stop(self) -> None:
        """Stops ticking, answers pending requests, then closes the ports and the storage.

        Waits at most `_DISK_CLOSE_S` for a busy disk.
        """
        components = self._components
        components.ticker.stop()
        self.stop_node()
        await asyncio.sleep(0)  # Flushes the replies.
        for server in components.servers.values():
            server.stop()
        if self._admin is not None:
            await self._admin.stop()
        await components.transport.stop()
        idle = components.disk.close(_DISK_CLOSE_S)
        if not idle:
            self._logger.warning("disk still busy after %.1f s; not waiting for it", _DISK_CLOSE_S)
        self.close_storage(idle)

    async def metrics(self) -> bytes:
        """Renders the Prometheus metrics: the subclass's own, and those that all members have."""
        metrics = await asyncio.to_thread(importlib.import_module, "faultlab.runtime.metrics")
        components = self._components
        links = components.transport.links.values()
        servers = components.servers.values()
        gauges, counters, labelled = self.collect_own_metrics()
        gauges = {
            **gauges,
            "client_connections": ("Clients connected.", sum(server.connections for server in servers)),
            "peers_connected": (
                "Peers that this member has a connection to.",
                sum(link.connected for link in links),
            ),
        }
        counters = {
            **counters,
            "ticks_forgotten": ("Ticks missed because the process stalled.", components.ticker.missed_ticks),
            "frames_dropped": (
                "Frames to peers that could not be sent.",
                sum(link.dropped_frames for link in links),
            ),
            "peer_reconnects": ("Peer connections lost.", sum(link.reconnects for link in links)),
        }
        labelled = {
            "peer_refusals": ("Peer connections refused.", "reason", components.transport.refusals),
            **labelled,
        }
        histograms = metrics.collect_histograms(components.disk, *servers)
        rendered: bytes = metrics.render(gauges, counters, labelled, histograms)
        return rendered
