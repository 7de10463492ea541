"""A failover agent as a process, which connects the protocol to its server, its peers and the admin port."""

import asyncio
import hmac
import logging
import random
import time
from collections.abc import Coroutine, Mapping
from pathlib import Path
from typing import Any, Final

import msgspec
import psycopg

from faultlab.contract.group import GroupConfig
from faultlab.contract.member import EXIT_DATA
from faultlab.contract.postgres import FailoverAgentSettings, FailoverAgentStatus, Fence
from faultlab.runtime import metrics
from faultlab.runtime.admin import Action, AdminServer
from faultlab.runtime.errors import ConfigError
from faultlab.runtime.logical_clocks import start_clocks
from faultlab.runtime.peers.key import read_key
from faultlab.runtime.peers.link import LinkTimes
from faultlab.runtime.peers.transport import PeerTransport
from faultlab.runtime.process import exit_broken
from faultlab.systems.postgres.events import EventReporter
from faultlab.systems.postgres.messages import DurableState, Report, Server
from faultlab.systems.postgres.protocol import LEASE_SHARE, FailoverAgent
from faultlab.systems.postgres.server import LocalServer, store_json

log = logging.getLogger("faultlab.postgres")

TICK_S: Final = 0.1
_CHANNEL: Final = 1
_LINK_HEARTBEAT_S: Final = 0.5


class FailoverAgentMember:
    """The process of one failover agent. Implements `process.Member` and `admin.ObservableMember`."""

    def __init__(self, config: GroupConfig, name: str, listen: str) -> None:
        """Reads the agent's stored state and prepares its ports. Raises ConfigError."""
        members = {member.name: member for member in config.members}
        if name not in members:
            raise ConfigError(f"{name} is not among the members: {', '.join(members)}")
        self._config = config
        self._address = members[name]
        self._listen = listen
        self._state_file = Path(config.data_dir) / "keeper.json"
        try:
            settings = msgspec.convert(config.settings, FailoverAgentSettings)
        except msgspec.ValidationError as error:
            raise ConfigError(f"settings: {error}") from error
        self._stored = self._read_state()
        self._agent = FailoverAgent(name, list(members), settings, self._stored, time.monotonic())
        key = read_key(Path(config.peer_key_file)) if config.peer_key_file else None
        self._server = LocalServer(self._address, config.members, Path(config.data_dir), settings, key)
        self._step_timeout_s = settings.after_ms / 1000 * LEASE_SHARE
        self._observed: Server | None = None
        self._call: asyncio.Task[Any] | None = None
        self._problem = ""
        self._reporter = EventReporter(self._agent, settings)
        self.incarnation = self._reporter.incarnation
        self.events = self._reporter.events
        self.proof = hmac.new(key, f"admin {config.cluster}".encode(), "sha256").hexdigest() if key else None
        self.actions: Mapping[str, Action] = {"/fenced": self._handle_fenced}
        self._transport = PeerTransport(
            config.cluster,
            name,
            {member.name: (member.host, member.peer_port) for member in config.members},
            LinkTimes.for_heartbeat(_LINK_HEARTBEAT_S),
            random.Random(config.seed),
            on_frame=self._on_frame,
            on_up=lambda _peer: None,
            on_down=lambda _peer: None,
            key=key,
            address=(self._address.host, self._address.peer_port),
            clocks=start_clocks(name, self.events) if config.logical_clocks else None,
        )
        self._admin = AdminServer(self)
        self._ticking: asyncio.Task[None] | None = None

    async def start(self) -> None:
        """Opens the peer port and the admin port, and starts the task that ticks the agent."""
        await self._transport.start(self._listen, self._address.peer_port)
        await self._admin.start(self._listen, self._address.admin_port)
        self._ticking = asyncio.create_task(self._run())

    async def hand_over(self) -> None:
        """Does nothing: a leader that stops is replaced like one that fails."""

    async def stop(self) -> None:
        """Cancels the ticks, and closes both ports and the session with the server."""
        if self._ticking is not None:
            self._ticking.cancel()
        await self._admin.stop()
        await self._transport.stop()
        await self._server.close()

    async def _run(self) -> None:
        """Ticks the agent forever, and ends the process on an unexpected exception."""
        try:
            while True:
                await self._tick()
                await asyncio.sleep(TICK_S)
        except Exception as error:
            exit_broken(log, error)

    async def _tick(self) -> None:
        """Observes the server, steps the agent, stores its state, and performs its action.

        Also passes the lease on to the server, emits events, and sends the agent's report to the peers.
        """
        agent = self._agent
        self._observed = await self._call_server(self._server.observe())
        now = time.monotonic()
        action = agent.step(now, self._observed, empty=self._server.empty)
        if agent.durable != self._stored:
            await asyncio.to_thread(store_json, self._state_file, agent.durable)
            self._stored = agent.durable
        self._server.grant(agent.lease_until - time.monotonic())
        self._reporter.after_step(now, self._observed, action)
        if self._observed is not None:
            self._reporter.report_progress(now, self._server.describe_progress(self._observed))
        if action is not None:
            await self._call_server(self._server.perform(action))
        report = msgspec.msgpack.encode(agent.report(now))
        for link in self._transport.links.values():
            link.send_urgent(_CHANNEL, report)

    async def _call_server[ResultT](self, call: Coroutine[Any, Any, ResultT]) -> ResultT | None:
        """Runs a call to the server, and returns its result, or None if the server fails or is too slow.

        A slow call is left to end before the next begins, because a cancelled one could still take effect
        later.
        """
        if self._call is not None and not self._call.done():
            call.close()
            return None
        self._call = task = asyncio.create_task(self._log_failure_of(call))
        await asyncio.wait([task], timeout=self._step_timeout_s)
        return task.result() if task.done() else None

    async def _log_failure_of[ResultT](self, call: Coroutine[Any, Any, ResultT]) -> ResultT | None:
        """Awaits a call to the server. On an error, returns None and logs it unless it is a repeat."""
        try:
            return await call
        except (psycopg.Error, OSError) as error:
            problem = str(error).partition("\n")[0]
            if problem != self._problem:
                log.info("cannot use the server: %s", problem)
            self._problem = problem
            return None

    def _on_frame(self, peer: str, _channel: int, payload: bytes) -> None:
        """Passes a peer's report to the agent, unless it is malformed or not that member's own."""
        try:
            report = msgspec.msgpack.decode(payload, type=Report)
        except msgspec.DecodeError as error:
            log.warning("dropped a message from %s: %s", peer, error)
            return
        if report.member == peer and any(peer == member.name for member in self._config.members):
            self._agent.receive_report(report, time.monotonic())

    async def _handle_fenced(self, body: bytes) -> tuple[int, msgspec.Struct]:
        """Tells the agent that the fence in the request's body is complete, and echoes the fence."""
        fence = msgspec.json.decode(body, type=Fence)
        self._agent.confirm_fence(fence)
        return 200, fence

    def _read_state(self) -> DurableState:
        """Returns the agent's saved state, or a new state. Raises _DamagedStateError if it is unreadable."""
        try:
            return msgspec.json.decode(self._state_file.read_bytes(), type=DurableState)
        except FileNotFoundError:
            return DurableState()
        except (OSError, msgspec.DecodeError) as error:
            raise _DamagedStateError(
                f"{self._state_file}: {error}; delete this member's volume and pod"
            ) from error

    def status(self) -> FailoverAgentStatus:
        """Returns the agent's role, term, leader and fence, with the server's position in its log."""
        return FailoverAgentStatus(
            system="postgres",
            cluster=self._config.cluster,
            member=self._address.name,
            version=self._server.version,
            role=self._agent.role,
            term=self._reporter.term,
            leader=self._agent.leader,
            ready=self.not_ready() is None,
            started_at=self._reporter.started_at,
            applied_index=self._observed.lsn if self._observed else None,
            latest=self._reporter.latest,
            shows={"picture": self._reporter.progress},
            fence=self._agent.fence,
        )

    def not_ready(self) -> str | None:
        """Returns why the member is not ready, or None if its server leads or streams from the leader."""
        if self._observed is None:
            return "the server is not running"
        if self._agent.leader is None:
            return "no leader is known"
        if self._agent.role != "leader" and not self._observed.streaming:
            return f"the server does not stream from {self._agent.leader}"
        return None

    async def metrics(self) -> bytes:
        """Returns the number of connected peers in Prometheus's text format."""
        connected = sum(link.connected for link in self._transport.links.values())
        gauges = {"peers_connected": ("Peers that this member has a connection to.", connected)}
        return metrics.render(gauges, {}, {})


class _DamagedStateError(ConfigError):
    """The agent's stored promises cannot be read."""

    exit_code = EXIT_DATA
