"""Runs one node of a ShardedStore as a process, with real ports, a real disk and a real clock."""

import asyncio
import logging
import random
import secrets
import time
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, NoReturn

from faultlab import __version__
from faultlab.contract.member import EXIT_DATA, PeerAddress
from faultlab.contract.sharding import ShardsConfig, ShardsStatus
from faultlab.runtime.clock import SystemClock
from faultlab.runtime.disk import DiskThread
from faultlab.runtime.files import RealFiles
from faultlab.runtime.logical_clocks import start_clocks
from faultlab.runtime.peers.key import read_key
from faultlab.runtime.peers.link import LinkTimes
from faultlab.runtime.peers.transport import PeerTransport
from faultlab.runtime.process import EXIT_BROKEN, exit_broken, exit_refused
from faultlab.runtime.resp.acl import AccessControl
from faultlab.runtime.resp.server import RespServer
from faultlab.runtime.shell import Components, MemberShell
from faultlab.runtime.ticker import Ticker
from faultlab.systems.raft.admin_commands import compute_admin_token
from faultlab.systems.raft.errors import RaftError
from faultlab.systems.raft.settings import TICKS_PER_HEARTBEAT, tick_s
from faultlab.systems.raft.storage.errors import StorageError
from faultlab.systems.raft.storage.store import random_uuid
from faultlab.systems.sharding.directory.admin_commands import AdminCommands
from faultlab.systems.sharding.events import EventEmitter
from faultlab.systems.sharding.router.endpoints import ClientEndpoint, InfoSections, RedirectingEndpoint
from faultlab.systems.sharding.router.scatter_gather import ScatterGather

from .groups.shared_log import open_shared_log
from .node import NodeHost, ShardNode
from .placement.shard_map import DIRECTORY
from .replacement import disks
from .router.topology import compute_cluster_port
from .settings import check_config, make_group_settings, make_log_settings
from .status import build_status, explain_not_ready
from .versions import NODE_VERSION

if TYPE_CHECKING:
    from faultlab.runtime.admin import Action
    from faultlab.runtime.metrics import LabelledNumbers, Numbers

log = logging.getLogger("faultlab.sharding")

_HAND_OVER_TIMEOUT_S = 1.0
_POLL_S = 0.01


class ShardMember(MemberShell):
    """A node's process. Serves as the admin port's `Observed`."""

    def __init__(
        self, config: ShardsConfig, member: str, listen: str, memory_limit_bytes: int | None = None
    ) -> None:
        """Raises ConfigError, or a StorageError when the data directory cannot be used."""
        self._address: PeerAddress = check_config(config, member)
        self._config = config
        clock = SystemClock()
        self._started_at = clock.wall_time()
        key = read_key(Path(config.peer_key_file)) if config.peer_key_file is not None else None
        access = AccessControl(Path(config.client_auth_file)) if config.client_auth_file is not None else None
        seed = config.seed if config.seed is not None else secrets.randbits(64)
        rng = random.Random(f"{seed}/{member}")
        log.info("node %s of %s, version %s, seed %d", member, config.cluster, __version__, seed)
        loop = asyncio.get_running_loop()
        self._disk = DiskThread()
        directory = disks.find_current_directory(RealFiles(), Path(config.data_dir), member)
        self._log = open_shared_log(
            RealFiles(),
            Path(config.data_dir),
            config.cluster,
            directory,
            loop,
            self._disk,
            make_log_settings(config),
            make_uuid=lambda: disks.make_disk_uuid(directory, random_uuid()),
        )
        emitter = EventEmitter(member, clock, secrets.token_hex(8))
        self.incarnation = emitter.incarnation
        self.events = emitter.events
        emitter.emit("Started", f"{emitter.node} started with {len(self._log.groups)} Raft groups", "detail")
        versions = {member: NODE_VERSION}
        self._transport = PeerTransport(
            config.cluster,
            member,
            {},
            LinkTimes.for_heartbeat(config.heartbeat_interval_ms / 1000),
            rng,
            on_frame=lambda peer, channel, payload: self._node.received(peer, channel, payload),
            on_up=lambda peer: self._node.rejoin.share_known_disks(peer),
            on_down=lambda peer: self._node.disconnected(peer),
            key=key,
            uuid=self._log.uuid,
            known=self._log.known_peers,
            address=(self._address.host, self._address.peer_port),
            on_incoming_lost=lambda peer: self._node.process_ended(peer),
            on_refused_identity=self._on_identity_refused,
            check_uuid=lambda peer, uuid: disks.check_disk(self._log.known_peers, peer, uuid),
            language=NODE_VERSION,
            on_language=versions.__setitem__,
            on_learned=lambda peer, uuid: self._node.learned(peer, uuid),
            clocks=start_clocks(member, self.events) if config.logical_clocks else None,
        )
        host = NodeHost(
            self._log,
            loop,
            clock,
            self._disk,
            self._transport,
            rng,
            time.process_time,
            version_of=versions.get,
            on_superseded=lambda: self._retire(f"another disk has replaced this one of {member}"),
            memory_limit_bytes=memory_limit_bytes,
        )
        self._node = ShardNode(config, member, host, emitter, _exit_broken)
        self.actions: Mapping[str, Action] = AdminCommands(
            self._node.controller,
            self._node.maps,
            lambda: self._node.leads_directory,
            lambda: self._node.router.leader_of(DIRECTORY),
            versions.get,
        ).actions
        self.proof = None if key is None else compute_admin_token(config.cluster, key)
        scatter_gather = ScatterGather(member, self._node.router, self._node.maps, loop)
        client_server, cluster_server = (
            RespServer(
                endpoint(scatter_gather, self._build_info),
                software="faultlab-shards",
                version=__version__,
                access=access,
            )
            for endpoint in (ClientEndpoint, RedirectingEndpoint)
        )
        ticker = Ticker(tick_s(make_group_settings(config)), TICKS_PER_HEARTBEAT, self._node.ticks)
        servers = {
            self._address.client_port: client_server,
            compute_cluster_port(self._address): cluster_server,
        }
        super().__init__(log, self._address, listen, Components(self._transport, servers, ticker, self._disk))

    async def hand_over(self) -> None:
        """Transfers the leadership of all groups that this node leads, and waits up to `_HAND_OVER_TIMEOUT_S`
        until it leads none. A refused transfer is ignored.
        """
        leaders = [member.node for member in self._node.groups.values() if member.is_leader]
        for node in leaders:
            try:
                node.changes.transfer_leadership()
            except RaftError:
                continue
        for _ in range(int(_HAND_OVER_TIMEOUT_S / _POLL_S)):
            if not any(node.core.role == "leader" for node in leaders):
                return
            await asyncio.sleep(_POLL_S)

    def stop_node(self) -> None:
        """Stops the `ShardNode`, which answers all pending requests."""
        self._node.stop()

    def close_storage(self, idle: bool) -> None:
        """Closes the shared log if the disk thread is `idle`; otherwise only unlocks the data directory."""
        if idle:
            self._log.close()
        else:
            self._log.abandon()

    def _on_identity_refused(self, message: str) -> None:
        """Retires this disk after a peer refused it, unless it is a replacement that the peer is too old to
        accept.
        """
        if not disks.is_replacement(self._log.uuid):
            self._retire(message)
        log.warning("a peer runs an older version; this node can rejoin once all nodes are upgraded")

    def _retire(self, reason: str) -> NoReturn:
        """Prepares a replacement and exits, because the node runs under ids whose votes this disk lacks."""
        try:
            disks.begin_replacement(RealFiles(), Path(self._config.data_dir), self._address.name)
        except OSError as error:
            exit_refused(log, f"{reason}; cannot prepare its replacement: {error}")
        exit_refused(log, f"{reason}. Start it again: it will rejoin under a new id and copy its shards")

    def _build_info(self) -> InfoSections:
        """Returns the sections of INFO: this node's memory, its map version and its number of groups."""
        memory = self._node.memory
        return {
            "Memory": memory.describe(memory.used_bytes),
            "Shards": {"map_version": self._node.maps.version, "groups": len(self._node.groups)},
        }

    # The admin port (runtime/admin.py).

    def status(self) -> ShardsStatus:
        """Returns the document served at `/status`."""
        return build_status(self._node, self._config.cluster, self._address.name, self._started_at)

    def not_ready(self) -> str | None:
        """Returns why the process is not ready, or None if it is."""
        return explain_not_ready(self._node)

    def collect_own_metrics(self) -> tuple[Numbers, Numbers, LabelledNumbers]:
        """Returns gauges for groups, keys, map and log, the counter of syncs, and no labelled counters."""
        groups = self._node.groups.values()
        gauges = {
            "groups": ("Raft groups that this node is a member of.", len(groups)),
            "groups_led": ("Raft groups that this node leads.", sum(member.is_leader for member in groups)),
            "kv_keys": ("Keys held.", sum(len(member.store) for member in groups)),
            "map_version": ("Version of the store's map.", self._node.maps.version),
            "wal_bytes": ("Length of the write-ahead log.", self._log.log_bytes),
            **self._node.memory.collect_gauges(self._node.memory.used_bytes),
        }
        return gauges, {"wal_syncs": ("Group commits since the start.", self._log.syncs)}, {}


def _exit_broken(error: BaseException) -> NoReturn:
    """Exits the process, because a state machine that failed halfway must not serve again."""
    exit_broken(log, error, EXIT_DATA if isinstance(error, StorageError) else EXIT_BROKEN)
