"""One member of a hosted system as a process: its parts put together, its ports, its disk and its clock."""

import asyncio
import importlib
import logging
import random
import secrets
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any, NoReturn

import msgspec

from faultlab import __version__
from faultlab.contract.group import GroupConfig, GroupStatus
from faultlab.contract.member import MemberEvent

from ..clock import SystemClock
from ..disk import DiskThread
from ..errors import ConfigError
from ..files import RealFiles
from ..peers.key import read_key
from ..peers.link import LinkTimes
from ..peers.transport import PeerTransport
from ..process import end_broken, end_refused
from ..resp.encoder import error_line
from ..resp.handler import CommandSpec, Kind, Slot
from ..resp.server import RespServer
from ..ticker import Ticker
from .memory import Memory
from .node import Host, HostedNode, encode_request
from .protocol import Event, Place
from .settings import check_config, group_of
from .system import HostedSystem
from .watch import Watch

if TYPE_CHECKING:
    from ..admin import Action, AdminServer

log = logging.getLogger("faultlab.hosted")

_MOST_TICKS = 5
"""That are caught up with after a stall."""
_LINKS = LinkTimes.for_heartbeat(0.1)
_DISK_CLOSE_S = 0.5


class HostedMember:
    """A member from its configuration: the client port's `Handler` and the admin port's `Observed`."""

    def __init__(self, system: HostedSystem, config: GroupConfig, member: str, listen: str) -> None:
        """Raises ConfigError, or MemberError when the data directory cannot be used."""
        self._address = address = check_config(system, config, member)
        self._system, self._config, self._listen = system, config, listen
        clock = SystemClock()
        self._started_at = clock.wall_time()
        key = read_key(Path(config.peer_key_file)) if config.peer_key_file is not None else None
        try:
            self._memory: Memory[Any] = Memory(
                RealFiles(), Path(config.data_dir) / member, system.first, secrets.token_hex(16)
            )
        except OSError as error:
            raise ConfigError(f"{error.filename or config.data_dir}: {error.strerror}") from error
        seed = config.seed if config.seed is not None else secrets.randbits(64)
        rng = random.Random(f"{seed}/{member}")
        log.info("%s %s of %s, version %s, seed %d", address.role, member, config.cluster, __version__, seed)
        if config.break_rule is not None:
            log.warning("breakRule %s: this member is broken on purpose", config.break_rule)
        self._watch = _LoggedWatch(member, address.role, clock, secrets.token_hex(8))
        self._watch.tell(
            Event(type="Started", message=f"{member} starts as {address.role}", role=address.role)
        )
        self.incarnation, self.events = self._watch.incarnation, self._watch.events
        group = {role: group_of(config, role) for role in system.roles}
        self._protocol = system.roles[address.role](
            Place(member, group, rng, config.break_rule), self._memory.kept
        )
        self._needed = group[system.needs]
        self._transport = PeerTransport(
            config.cluster,
            member,
            {peer.name: (peer.host, peer.peer_port) for peer in config.members if peer.name != member},
            _LINKS,
            rng,
            on_frame=lambda peer, channel, payload: self._node.received(peer, channel, payload),
            on_up=lambda _peer: None,
            on_down=lambda _peer: None,
            key=key,
            uuid=self._memory.uuid,
            address=(address.host, address.peer_port),
            on_refused_identity=_exit_refused,
        )
        self._disk = DiskThread()
        self._node = HostedNode(
            system,
            member,
            self._protocol,
            self._memory,
            Host(asyncio.get_running_loop(), self._disk, self._transport),
            self._watch,
            _exit_broken,
            config.break_rule,
        )
        self.commands: Mapping[str, CommandSpec] = {
            name: command.spec for name, command in system.commands.items()
        }
        self.actions: Mapping[str, Action] = {}
        self.proof = None
        self._resp = RespServer(self, software=f"faultlab-{system.name}", version=__version__)
        self._ticker = Ticker(config.tick_ms / 1000, _MOST_TICKS, self._node.ticks)
        self._admin: AdminServer[MemberEvent] | None = None

    # The process's life (runtime/process.py).

    async def start(self) -> None:
        """Opens the ports and begins to tick; raises ListenError."""
        await self._transport.start(self._listen, self._address.peer_port)
        await self._resp.start(self._listen, self._address.client_port)
        self._ticker.start()
        # In a thread of its own for the import of aiohttp, which takes longer than a tick.
        admin = await asyncio.to_thread(importlib.import_module, "faultlab.runtime.admin")
        self._admin = admin.AdminServer(self)
        await self._admin.start(self._listen, self._address.admin_port)
        log.info(
            "listening on %s, ports %d for clients, %d for peers, %d for the lab",
            self._listen,
            self._address.client_port,
            self._address.peer_port,
            self._address.admin_port,
        )

    async def hand_over(self) -> None:
        """Nobody has to take over: any other may do what this one does."""

    async def stop(self) -> None:
        """Answers whoever waits and closes the ports."""
        self._ticker.stop()
        self._node.stop()
        await asyncio.sleep(0)  # lets the replies of the line above out
        self._resp.stop()
        if self._admin is not None:
            await self._admin.stop()
        await self._transport.stop()
        if self._disk.close(_DISK_CLOSE_S):
            self._memory.close()

    # The client port (runtime/resp/handler.py).

    def prepare(self, spec: CommandSpec, args: list[bytes], user: str) -> bytes | str:
        """Validates and encodes a command, or returns an error line."""
        del user
        command = self._system.commands[spec.name.upper()]
        if self._address.role not in command.roles:
            asked = " or ".join(command.roles)
            return error_line(f"ERR {spec.name.upper()} is for a {asked}: {self._address.name} is none")
        return encode_request(args)

    def unwrap(self, spec: CommandSpec, args: list[bytes]) -> tuple[CommandSpec, list[bytes]] | str:
        """Returns the command unchanged: none wraps another here."""
        return spec, args

    def prepare_transaction(self, *_: object) -> bytes | str:
        """Never called, because there are no transactions."""
        raise NotImplementedError

    def confine(self, command: bytes, prefixes: tuple[bytes, ...]) -> bytes:
        """Never called, because no reply lists keys."""
        raise NotImplementedError

    def submit(self, kind: Kind, command: bytes, slot: Slot) -> None:
        """Passes a client's request to the protocol."""
        self._node.submit(kind, command, slot)

    def info(self) -> dict[str, dict[str, object]]:
        """Returns this system's sections of INFO."""
        status = msgspec.to_builtins(self.status())
        return {self._system.name.capitalize(): {k: v for k, v in status.items() if v is not None}}

    # The admin port (runtime/admin.py).

    def status(self) -> GroupStatus:
        """Returns the document served at `/status`."""
        return GroupStatus(
            system=self._system.name,
            cluster=self._config.cluster,
            member=self._address.name,
            version=__version__,
            role=self._watch.role,
            term=self._watch.term,
            leader=self._watch.leader,
            ready=self.not_ready() is None,
            started_at=self._started_at,
            latest=self._watch.latest,
            shows=getattr(self._protocol, "shows", {}),
        )

    def not_ready(self) -> str | None:
        """Returns why the process is not ready, or None if it is."""
        links = self._transport.links
        reached = sum(name == self._address.name or links[name].connected for name in self._needed)
        if reached > len(self._needed) // 2:
            return None
        return f"reaches {reached} of {len(self._needed)} {self._system.needs}s; a majority is needed"

    async def metrics(self) -> bytes:
        """Renders the Prometheus metrics."""
        metrics = await asyncio.to_thread(importlib.import_module, "faultlab.runtime.metrics")
        links = self._transport.links.values()
        gauges = {
            "client_connections": ("Clients connected.", self._resp.connections),
            "peers_connected": (
                "Peers that this member has a connection to.",
                sum(k.connected for k in links),
            ),
            "clients_waiting": ("Requests that are not answered yet.", self._node.waiting),
        }
        counters = {
            "syncs": ("Times that the disk has made something durable.", self._node.syncs),
            "ticks_forgotten": ("Ticks that stalls of the process swallowed.", self._ticker.forgotten),
            "frames_dropped": (
                "Frames to peers that could not be sent.",
                sum(k.dropped_frames for k in links),
            ),
            "peer_reconnects": ("Peer connections lost.", sum(k.reconnects for k in links)),
        }
        labelled = {
            "peer_refusals": ("Connections of peers refused.", "reason", self._transport.refusals),
            # What the protocol counts itself.
            **getattr(self._protocol, "numbers", {}),
        }
        histograms = metrics.histograms_of(self._disk, self._resp)
        rendered: bytes = metrics.render(gauges, counters, labelled, histograms)
        return rendered


class _LoggedWatch(Watch):
    """Events stand in the log as well."""

    latest = ""

    def tell(self, event: Event) -> None:
        super().tell(event)
        self.latest = event.message
        log.log(logging.INFO if event.weight == "news" else logging.DEBUG, "%s", event.message)


def _exit_broken(error: BaseException) -> NoReturn:
    """A protocol that has failed half-way must not answer anybody again."""
    end_broken(log, error)


def _exit_refused(message: str) -> NoReturn:
    """A member that has lost what it promised must not go on."""
    end_refused(log, message)
