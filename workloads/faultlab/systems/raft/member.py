"""Runs one member of a RaftCluster as a process, with real ports, a real disk and a real clock."""

import asyncio
import logging
import random
import secrets
import time
from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, NoReturn

import msgspec

from faultlab import __version__
from faultlab.contract.member import EXIT_DATA, RaftConfig, RaftStatus
from faultlab.runtime.clock import Clock, SystemClock
from faultlab.runtime.disk import DiskThread
from faultlab.runtime.files import RealFiles
from faultlab.runtime.lies import LieSwitch
from faultlab.runtime.logical_clocks import start_clocks
from faultlab.runtime.peers.key import read_key
from faultlab.runtime.peers.link import LinkTimes
from faultlab.runtime.peers.transport import PeerTransport
from faultlab.runtime.process import EXIT_BROKEN, exit_broken, exit_refused
from faultlab.runtime.resp.acl import AccessControl
from faultlab.runtime.resp.handler import CommandSpec
from faultlab.runtime.resp.server import RespServer
from faultlab.runtime.shell import Components, MemberShell
from faultlab.runtime.ticker import Ticker
from faultlab.systems.raft.admin_commands import AdminCommands, compute_admin_token
from faultlab.systems.raft.kv.commands import COMMANDS, confine, prepare_transaction, unwrap
from faultlab.systems.raft.kv.data.table import LOG_VERSION
from faultlab.systems.raft.node.events import EventReporter
from faultlab.systems.raft.node.host import Host
from faultlab.systems.raft.node.lock_waiters import LOCKWAIT, prepare
from faultlab.systems.raft.node.memory import MemoryBudget
from faultlab.systems.raft.node.raft_node import RaftNode

from .assembly import assemble
from .identity import choose_identity
from .lies import LIES, Equivocator
from .peer_versions import PeerVersions
from .settings import TICKS_PER_HEARTBEAT, check_config, tick_s
from .status import build_info, build_status, collect_counters, collect_gauges, explain_not_ready
from .storage.directories import remove_older_ids
from .storage.errors import StorageError

if TYPE_CHECKING:
    from faultlab.runtime.metrics import LabelledNumbers, Numbers

log = logging.getLogger("faultlab.raft")


class RaftMember(MemberShell):
    """A member's process. Serves as the client port's `Handler` and the admin port's `Observed`."""

    commands: Mapping[str, CommandSpec] = {**COMMANDS, LOCKWAIT.name: LOCKWAIT}
    prepare = staticmethod(prepare)
    prepare_transaction = staticmethod(prepare_transaction)
    unwrap = staticmethod(unwrap)
    confine = staticmethod(confine)

    def __init__(
        self,
        config: RaftConfig,
        member: str,
        listen: str,
        memory_limit_bytes: int | None = None,
        clock: Clock | None = None,
    ) -> None:
        """Raises ConfigError, IdentityRefused, or a StorageError when the data directory cannot be used."""
        self._address = check_config(config, member)
        self._config = config
        self._clock = clock or SystemClock()
        self._started_at = self._clock.wall_time()
        key = read_key(Path(config.peer_key_file)) if config.peer_key_file is not None else None
        access = AccessControl(Path(config.client_auth_file)) if config.client_auth_file is not None else None
        self._files = RealFiles()
        identity = choose_identity(self._files, config, member)
        self._id = identity.id
        seed = config.seed if config.seed is not None else secrets.randbits(64)
        rng = random.Random(f"{seed}/{self._id}")
        log.info(
            "member %s of cluster %s, version %s, seed %d (%s)",
            self._id,
            config.cluster,
            __version__,
            seed,
            identity.start,
        )
        core, store, self._storage, recovered = assemble(config, identity, self._files, rng, self._clock)
        self._replay_until = recovered.hard_state.commit
        self._reporter = EventReporter(member, self._clock, tick_s(config), secrets.token_hex(8))
        self.incarnation = self._reporter.incarnation
        self.events = self._reporter.events
        detail = (
            f"log of {len(recovered.entries)} entries behind a snapshot of {recovered.snapshot.index},"
            f" term {recovered.hard_state.term}"
        )
        self._reporter.report_start(recovered.hard_state.term, detail)
        log.info("recovered a %s", detail)
        if config.break_rule is not None:
            log.warning("breakRule %s: this member is broken on purpose", config.break_rule)
        # The deliberate bug reviveEmpty also hides the uuid, by which peers would notice the lost data.
        revives = config.break_rule == "reviveEmpty"
        self._disk = DiskThread()
        versions = PeerVersions(
            self._id, self._files, Path(config.data_dir), self._disk, lambda: self._storage.known_peers
        )
        self._transport = PeerTransport(
            config.cluster,
            self._id,
            self._list_configured_peers(),
            LinkTimes.for_heartbeat(config.heartbeat_interval_ms / 1000),
            rng,
            on_frame=lambda peer, channel, payload: self._node.received(peer, channel, payload),
            on_up=lambda _peer: None,
            on_down=lambda peer: self._node.disconnected(peer),
            key=key,
            uuid="" if revives else recovered.uuid,
            known=recovered.known_peers,
            address=(self._address.host, self._address.peer_port),
            on_incoming_lost=lambda peer: self._node.process_ended(peer),
            on_refused_identity=_exit_refused,
            on_learned=lambda peer, uuid: self._node.learned(peer, uuid),
            language=LOG_VERSION,
            on_language=versions.record,
            clocks=start_clocks(member, self.events) if config.logical_clocks else None,
        )
        self._memory = MemoryBudget(memory_limit_bytes)
        self._node = RaftNode(
            config,
            self._id,
            core,
            store,
            Host(
                asyncio.get_running_loop(),
                self._clock,
                self._storage,
                self._disk,
                self._transport,
                memory=self._memory,
            ),
            self._reporter,
            on_broken=_exit_broken,
            on_vote=self._remove_older_ids,
            expected_log_version=versions.expected,
        )
        self.submit = self._node.submit
        self._admin_commands = AdminCommands(config, self._node)
        self.actions = self._admin_commands.actions
        self.proof = None if key is None else compute_admin_token(config.cluster, key)
        self._resp = RespServer(self, software="faultlab-raft", version=__version__, access=access)
        ticker = Ticker(
            tick_s(config), TICKS_PER_HEARTBEAT, Equivocator(self._node, LieSwitch(LIES)).advance_ticks
        )
        servers = {self._address.client_port: self._resp}
        super().__init__(log, self._address, listen, Components(self._transport, servers, ticker, self._disk))

    async def hand_over(self) -> None:
        """Transfers the leadership, if this member has it, before `stop`.

        Takes 1.5 election timeouts at most.
        """
        await self._admin_commands.hand_over()

    def stop_node(self) -> None:
        """Stops the Raft node, which answers all pending requests."""
        self._node.stop()

    def close_storage(self, idle: bool) -> None:
        """Closes the storage if the disk thread is `idle`; otherwise only unlocks the data directory."""
        if idle:
            self._storage.close()
        else:
            self._storage.abandon()

    def info(self) -> dict[str, dict[str, object]]:
        """Returns the sections of the INFO reply."""
        store = self._node.store
        sections = build_info(self.status(), len(store), store.expiring_count)
        return {"Memory": self._memory.describe(store.used_bytes), **sections}

    def status(self) -> RaftStatus:
        """Returns the document served at `/status`: the member's Raft state, its traffic from peers, its CPU
        time and the digest of its data.
        """
        status = build_status(
            self._node, self._storage, self._config.cluster, self._started_at, self.not_ready()
        )
        return msgspec.structs.replace(
            status,
            peer_bytes=self._transport.received_bytes,
            cpu_ms=round(time.process_time() * 1000, 1),
            digest=self._node.store.digest(),
        )

    def not_ready(self) -> str | None:
        """Returns why the member is not ready, or None if it is."""
        return explain_not_ready(self._node, self._replay_until)

    def collect_own_metrics(self) -> tuple[Numbers, Numbers, LabelledNumbers]:
        """Returns the node's gauges, its counters with those of access control, and no labelled counters."""
        access = self._resp.access
        counters = {
            **collect_counters(self._node),
            "failed_logins": ("Failed logins.", access.failed_logins if access else 0),
            "denied_commands": (
                "Commands refused for lack of a login or a permission.",
                access.denied if access else 0,
            ),
        }
        gauges = collect_gauges(self._node, self._storage)
        return gauges | self._memory.collect_gauges(self._node.store.used_bytes), counters, {}

    def _list_configured_peers(self) -> dict[str, tuple[str, int]]:
        """Returns the host and peer port of each other member in the configuration file, by id.

        A joining member knows no others yet.
        """
        return {
            peer.id or peer.name: (peer.host, peer.peer_port)
            for peer in self._config.members
            if peer.name != self._address.name
        }

    def _remove_older_ids(self) -> None:
        """Deletes the data of this name's earlier ids. Called once the current id is a voter."""
        job = partial(remove_older_ids, self._files, Path(self._config.data_dir), self._id)
        self._disk.run(lambda: _log_removed(job()), lambda: None)


def _log_removed(older: list[str]) -> None:
    """Logs that the data of the replaced members in `older` was removed, if there are any."""
    if older:
        log.info("removed the data of %s, which this member has replaced", ", ".join(older))


def _exit_broken(error: BaseException) -> NoReturn:
    """Exits the process, because a failed core or state machine, or damaged data, must not serve again."""
    exit_broken(log, error, EXIT_DATA if isinstance(error, StorageError) else EXIT_BROKEN)


def _exit_refused(message: str) -> NoReturn:
    """Exits the process, because a member that has lost acknowledged state must not continue under its id."""
    exit_refused(log, message)
