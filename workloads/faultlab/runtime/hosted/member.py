"""One member of a hosted system as a process: the node on real sockets, files and clocks."""

import asyncio
import logging
import random
import secrets
import time
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, NoReturn

import msgspec

from faultlab import __version__
from faultlab.contract.facts.common import ReplicaState
from faultlab.contract.group import GroupConfig, GroupMember, GroupStatus
from faultlab.contract.web_ui import REPLICA_FIELDS, REPLICA_STATE

from ..clock import SystemClock
from ..disk import DiskThread
from ..errors import ConfigError
from ..failpoints import moment
from ..files import RealFiles
from ..lies import LieSwitch
from ..logical_clocks import start_clocks
from ..peers.key import read_key
from ..peers.link import LinkTimes
from ..peers.transport import PeerTransport
from ..process import exit_broken, exit_refused
from ..resp.encoder import error_line
from ..resp.handler import CommandSpec, Kind, Slot
from ..resp.server import RespServer
from ..shell import Components, MemberShell
from ..ticker import Ticker
from .event_recorder import EventRecorder
from .node import Host, HostedNode, encode_request
from .protocol import Call, CallResult, Event, MemberContext
from .settings import check_config, group_members_by_role
from .signing import Signer
from .storage import Storage
from .system import Driver, HostedSystem
from .table import Table

if TYPE_CHECKING:
    from ..admin import Action
    from ..metrics import LabelledNumbers, Numbers

log = logging.getLogger("faultlab.hosted")

_MAX_CATCH_UP_TICKS = 5
"""The most ticks to catch up on after a stall."""
_CHECKPOINT_S = 0.5
_HEARTBEAT_S = 0.1
_SLOW_LINKS = LinkTimes(connect_s=0.2, silence_s=1.0, check_s=0.05, welcome_s=2.0)


class DriverCalls:
    """Runs each call as a task, for at most the system's `patience_s`."""

    def __init__(self, system: HostedSystem, members: Iterable[GroupMember]) -> None:
        self._timeout_s = system.patience_s
        self._factories = {
            member.name: partial(system.drivers[member.role], member)
            for member in members
            if member.role in system.drivers
        }
        self._drivers: dict[str, Driver] = {}
        """Made on first use, so that a member loads only the libraries that it needs."""
        self._tasks: set[asyncio.Task[None]] = set()

    def start(self, call: Call, done: Callable[[CallResult], None]) -> None:
        """Sends the call's command to its server in a background task.

        `done` gets the result, error or timeout.
        """
        task = asyncio.create_task(self._run(call, done))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def close(self) -> None:
        """Cancels the calls in flight and closes the drivers."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        await asyncio.gather(*(driver.close() for driver in self._drivers.values()), return_exceptions=True)

    async def _run(self, call: Call, done: Callable[[CallResult], None]) -> None:
        """Executes a call with its server's driver, and passes the result, error or timeout to `done`."""
        try:
            if call.to not in self._drivers:
                self._drivers[call.to] = self._factories[call.to]()
            async with asyncio.timeout(self._timeout_s):
                result = call.returned(await self._drivers[call.to].execute(call.command))
        except Exception as error:
            result = call.failed(error)
        done(result)


class HostedMember(MemberShell):
    """A member's process: the client port's `Handler` and the admin port's `ObservableMember`."""

    def __init__(self, system: HostedSystem, config: GroupConfig, member: str, listen: str) -> None:
        """Raises ConfigError, or MemberError when the data directory cannot be used."""
        self._address = address = check_config(system, config, member)
        self._system = system
        self._config = config
        clock = SystemClock()
        self._started_at = clock.wall_time()
        key = read_key(Path(config.peer_key_file)) if config.peer_key_file is not None else None
        try:
            self._storage = Storage(
                RealFiles(), Path(config.data_dir) / member, system, secrets.token_hex(16)
            )
        except OSError as error:
            raise ConfigError(f"{error.filename or config.data_dir}: {error.strerror}") from error
        seed = config.seed if config.seed is not None else secrets.randbits(64)
        rng = random.Random(f"{seed}/{member}")
        log.info("%s %s of %s, version %s, seed %d", address.role, member, config.cluster, __version__, seed)
        rule = config.member_rules.get(member, config.break_rule)
        if rule is not None:
            log.warning("breakRule %s: this member is broken on purpose", rule)
        self._recorder = _LoggingEventRecorder(member, address.role, clock, secrets.token_hex(8))
        self._recorder.record(
            Event(type="Started", message=f"{member} starts as {address.role}", role=address.role)
        )
        self.incarnation = self._recorder.incarnation
        self.events = self._recorder.events
        self._group = group_members_by_role(system, config)
        context = MemberContext(
            member,
            self._group,
            rng,
            rule,
            settings=system.parse_settings(config.settings, self._group),
            clock=lambda: time.time_ns() // 1000,
            table=Table(self._storage.rows),
            signer=Signer(key or config.cluster.encode(), member),
            lies=LieSwitch(system.lies),
        )
        self._protocol = system.roles[address.role](context, self._storage.state)
        peers = [peer for peer in config.members if peer.name != member and peer.role in system.roles]
        self._transport = PeerTransport(
            config.cluster,
            member,
            {peer.name: (peer.host, peer.peer_port) for peer in peers},
            _SLOW_LINKS if system.slow_links else LinkTimes.for_heartbeat(_HEARTBEAT_S),
            rng,
            on_frame=lambda peer, channel, payload: self._node.received(peer, channel, payload),
            on_up=lambda _peer: None,
            on_down=lambda _peer: None,
            key=key,
            uuid=self._storage.uuid,
            address=(address.host, address.peer_port),
            on_refused_identity=_exit_refused,
            clocks=start_clocks(member, self.events) if config.logical_clocks else None,
        )
        disk = DiskThread()
        self._calls = DriverCalls(system, config.members)
        host = Host(
            asyncio.get_running_loop(), disk, self._transport, self._calls.start, moment, _exit_broken
        )
        self._node = HostedNode(system, context, self._protocol, self._storage, host, self._recorder)
        self.commands: Mapping[str, CommandSpec] = {
            name: command.spec for name, command in system.commands.items()
        }
        self.actions: Mapping[str, Action] = {}
        self.proof = None
        resp = RespServer(self, software=f"faultlab-{system.name}", version=__version__)
        ticker = Ticker(config.tick_ms / 1000, _MAX_CATCH_UP_TICKS, self._on_ticks)
        self._replica_state: dict[str, object] = {}
        self._next_checkpoint_s = 0.0
        components = Components(self._transport, {address.client_port: resp}, ticker, disk)
        super().__init__(log, address, listen, components)

    async def hand_over(self) -> None:
        """Does nothing: hosted protocols have no leadership transfer."""

    async def stop(self) -> None:
        """Stops the member, and then closes its calls to external servers."""
        await super().stop()
        await self._calls.close()

    def stop_node(self) -> None:
        self._node.stop()

    def close_storage(self, idle: bool) -> None:
        """Closes the storage if `idle` is true, and otherwise leaves it open."""
        if idle:
            self._storage.close()

    def _on_ticks(self, count: int) -> None:
        """Passes ticks to the node, and records the replica's state when a checkpoint is due."""
        self._node.ticks(count)
        if time.monotonic() >= self._next_checkpoint_s:
            self._next_checkpoint_s = time.monotonic() + _CHECKPOINT_S
            self._record_replica_state()

    def _record_replica_state(self) -> None:
        """Emits the status fields that the page draws, if they changed, so that replays can draw them too."""
        fields = getattr(self._protocol, "status_fields", {})
        counts = {name: fields[name] for name in REPLICA_FIELDS if isinstance(fields.get(name), int)}
        facts = ReplicaState(**counts, picture=fields.get("picture"))
        # A copy, since the protocol may change its snapshot in place.
        state = facts.as_json()
        if state != self._replica_state:
            self._replica_state = state
            message = f"{self._address.name} has {msgspec.json.encode(counts).decode()}"
            self._recorder.record(
                Event(type=REPLICA_STATE, message=message, weight="checkpoint", facts=facts)
            )

    # The client port (runtime/resp/handler.py).

    def prepare(self, spec: CommandSpec, args: list[bytes], user: str) -> bytes | str:
        """Returns a command encoded for `submit`, or an error line if it is not for this member's role."""
        del user
        command = self._system.commands[spec.name.upper()]
        if self._address.role not in command.roles:
            accepting_roles = " or ".join(command.roles)
            return error_line(
                f"ERR {spec.name.upper()} is for a {accepting_roles}: {self._address.name} is none"
            )
        return encode_request(args)

    def unwrap(self, spec: CommandSpec, args: list[bytes]) -> tuple[CommandSpec, list[bytes]] | str:
        """Returns the command unchanged, because hosted systems have no commands that wrap others."""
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
        """Returns one INFO section, named after the system, with the status fields that are not None."""
        status = msgspec.to_builtins(self.status())
        return {
            self._system.name.capitalize(): {
                name: value for name, value in status.items() if value is not None
            }
        }

    # The admin port (runtime/admin.py).

    def status(self) -> GroupStatus:
        """Returns the document served at `/status`: the member's role, term, leader and readiness."""
        return GroupStatus(
            system=self._system.name,
            cluster=self._config.cluster,
            member=self._address.name,
            version=__version__,
            role=self._recorder.role,
            term=self._recorder.term,
            leader=self._recorder.leader,
            ready=self.not_ready() is None,
            started_at=self._started_at,
            latest=self._recorder.latest,
            shows=getattr(self._protocol, "status_fields", {}),
        )

    def not_ready(self) -> str | None:
        """Returns why the process is not ready, or None if it is.

        The process must reach a majority of the role that the system needs, if any, and the protocol may add
        a reason of its own.
        """
        links = self._transport.links
        role = self._system.needs
        reachable = {self._address.name, *(name for name, link in links.items() if link.connected)}
        if role is not None:
            reached = len(reachable.intersection(self._group[role]))
            total = len(self._group[role])
            if reached <= total // 2:
                return f"reaches {reached} of {total} {role}s; a majority is needed"
        reason: str | None = getattr(self._protocol, "why_not_ready", lambda _: None)(reachable)
        return reason

    def collect_own_metrics(self) -> tuple[Numbers, Numbers, LabelledNumbers]:
        """Returns a gauge of waiting clients, a counter of syncs, and the protocol's labelled counters."""
        return (
            {"clients_waiting": ("Requests that are not answered yet.", self._node.waiting)},
            {"syncs": ("Times that the disk has made something durable.", self._node.syncs)},
            getattr(self._protocol, "numbers", {}),
        )


class _LoggingEventRecorder(EventRecorder):
    """An event recorder that also logs each event and remembers the latest message."""

    latest = ""

    def record(self, event: Event) -> None:
        """Records and logs an event, and keeps its message as `latest` unless it is a checkpoint."""
        super().record(event)
        if event.weight != "checkpoint":
            self.latest = event.message
        log.log(logging.INFO if event.weight == "news" else logging.DEBUG, "%s", event.message)


def _exit_broken(error: BaseException) -> NoReturn:
    """Exits, because a step that raised left the protocol in an unknown state."""
    exit_broken(log, error)


def _exit_refused(message: str) -> NoReturn:
    """Exits, because a peer knows that this member has lost its data."""
    exit_refused(log, message)
