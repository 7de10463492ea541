"""One node of a store: its Raft groups, its copy of the map and its router.

Time, disk and links are injected, so that it runs in a process and in the simulator.
"""

from collections.abc import Callable
from functools import partial
from random import Random
from typing import NamedTuple

import msgspec

from faultlab.contract.member import RaftConfig
from faultlab.contract.sharding import ShardsConfig
from faultlab.runtime.clock import Clock
from faultlab.runtime.disk import DiskQueue
from faultlab.runtime.errors import ProtocolError
from faultlab.runtime.host import Peers, Timer
from faultlab.runtime.peers.frames import FIRST_CHANNEL
from faultlab.runtime.resp.encoder import Result
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.systems.raft.core.config import CoreConfig
from faultlab.systems.raft.core.configuration import Configuration, name_of
from faultlab.systems.raft.kv.store import KeyValueStore
from faultlab.systems.raft.node.raft_node import RAFT_CHANNEL
from faultlab.systems.raft.settings import tick_s
from faultlab.systems.sharding.availability import describe_group
from faultlab.systems.sharding.cutover_pause import CutoverPause
from faultlab.systems.sharding.directory.rebalancer import Rebalancer
from faultlab.systems.sharding.events import (
    EventEmitter,
    GroupEventReporter,
    emit_handover,
    make_directory_reporter,
)

from .directory.controller import MAP_KEY, Controller
from .directory.counter_keeper import CounterKeeper
from .directory.loads import LoadSamples, decode_sample, encode_sample
from .directory.maps import MAP_CHANNEL, MapCache
from .groups.ledger import Founding
from .groups.links import (
    ADDRESSED,
    CONTROL,
    GROUPS_CHANNEL,
    MEMORY,
    GroupLinks,
    read_addressed,
    read_group_payloads,
)
from .groups.member import GroupMember, SharedResources
from .groups.shared_log import SharedLog
from .leases import LEASE_CHANNEL, LEASES_VERSION, LeaseKeeper, Recall, decode_recall, encode_recall
from .memory import NodeMemory
from .mitigator.meter import Meter
from .mitigator.mitigator import Mitigator
from .placement.intervals import Intervals
from .placement.partition import make_token_space
from .placement.shard_map import DIRECTORY, GroupId, ShardMap
from .replacement.rejoin import RejoinManager
from .router.continuation import CallbackSlot
from .router.hot_keys.cache import HotKeyCache
from .router.hot_keys.dispatch import HotKeyDispatcher
from .router.router import TIMEOUT_S, Router
from .service import AdmissionControl
from .settings import make_group_settings
from .store.mover import Mover, MoverChannels, Pace
from .store.ownership import make_key_filter
from .store.rules import parse_rule
from .store.shard_store import FIRST_LOG_VERSION, ShardStore
from .versions import NODE_VERSION, check_versions

LOAD_CHANNEL = FIRST_CHANNEL + 4
_GRACE_S = TIMEOUT_S + 1.0
"""How long a group is kept after the map has dropped it."""
_TICKS_PER_POLL = 10
"""The poll interval for state that triggers no events."""


class NodeHost(NamedTuple):
    """The environment that a process or the simulator provides to a node."""

    log: SharedLog
    timer: Timer
    clock: Clock
    disk: DiskQueue
    peers: Peers
    rng: Random
    cpu_s: Callable[[], float] = lambda: 0.0
    """Returns the CPU time of the process, in seconds."""
    core_settings: Callable[[CoreConfig], CoreConfig] = lambda config: config
    group_settings: Callable[[RaftConfig], RaftConfig] = lambda config: config
    """Like `core_settings`, lets the simulator use other sizes than a real process."""
    pace: Pace = Pace()
    version_of: Callable[[str], int | None] = lambda _node: NODE_VERSION
    """Returns the version that a node has announced (versions.py)."""
    on_superseded: Callable[[], None] = lambda: None
    """Called when the map says that another disk has replaced this node's."""
    memory_limit_bytes: int | None = None


class ShardNode:
    """Handles peer messages, ticks and client requests; all output goes through its host."""

    def __init__(
        self,
        config: ShardsConfig,
        name: str,
        host: NodeHost,
        emitter: EventEmitter,
        on_broken: Callable[[BaseException], None],
    ) -> None:
        """Starts the groups in the node's log. Raises StorageError or BadState if its data is damaged."""
        self._config = config
        self.has_ring = config.partitioning.type == "consistentHash"
        self._name = name
        self._host = host
        self._emitter = emitter
        self._space = make_token_space(config.partitioning)
        self._rule = parse_rule(config.break_rule)
        self._tick_s = tick_s(make_group_settings(config))
        self.groups: dict[GroupId, GroupMember] = {}
        self._movers: dict[GroupId, Mover] = {}
        self.maps = MapCache(host.peers.links, config.directory, self._on_new_map)
        links = GroupLinks(host.peers, host.timer)
        self.memory = NodeMemory(host.memory_limit_bytes, name, self.groups, self.maps, links)
        self._shared = SharedResources(
            name,
            host.log,
            links,
            host.timer,
            host.clock,
            host.disk,
            host.rng,
            host.group_settings(make_group_settings(config)),
            on_broken,
            host.core_settings,
            self.memory,
        )
        self.meter = Meter(name, now_s=host.timer.time(), rng=host.rng)
        self.service = AdmissionControl(name, self.maps, host.timer, self.meter)
        self.router = Router(
            name,
            self.groups,
            self.maps,
            host.peers.links,
            host.timer,
            host.clock.monotonic_ns(),
            self.service.serve,
        )
        self.cache = HotKeyCache(name, self.router, self.maps, host.timer, self.service, self._knows_leases)
        self.router.evict = self.cache.evict
        self.router.rule_handler = HotKeyDispatcher(self.router, self.maps, host.timer, self.cache).handle
        self.controller = Controller(config, self.maps, self.send_internal, emitter, host.version_of)
        self._counter_keeper = CounterKeeper(self.controller, self.router, self.maps)
        self.loads = LoadSamples()
        """The load of all nodes, kept by the directory's leader."""
        self.rebalancer = Rebalancer(
            self.controller,
            self.loads,
            emitter,
            lambda settings, readers: Mitigator(settings, readers=readers),
        )
        self.rejoin = RejoinManager(
            self._shared, self.groups, self.maps, self.controller, self.loads, emitter, host.version_of
        )
        self._ticks = 0
        self._stopped = False
        host.peers.update_peers(
            {
                node.address.name: (node.address.host, node.address.peer_port)
                for node in config.settings.nodes
                if node.address.name != name
            }
        )
        if name in config.directory and DIRECTORY not in host.log.groups and self.rejoin.is_admitted:
            host.log.create_group(DIRECTORY, Founding(0, Configuration(tuple(config.directory))))
        for group in list(host.log.groups):
            self._run_group(group)

    def now_s(self) -> float:
        """Returns the current time on the clock that timestamps the load samples."""
        return self._host.timer.time()

    @property
    def leads_directory(self) -> bool:
        """Whether this node is the directory's leader."""
        directory = self.groups.get(DIRECTORY)
        return directory is not None and directory.is_leader

    def submit(self, kind: Kind, command: bytes, key: bytes, slot: Slot) -> None:
        """Routes a client's command for one key, or for several keys of one shard."""
        self.router.submit(kind, command, key, slot)

    def send_internal(
        self, group: GroupId, kind: Kind, command: bytes, reply: Callable[[Result], None]
    ) -> None:
        """Sends a command of the store itself to one of its groups, and calls `reply` with the result."""
        self.router.send_internal(group, kind, command, CallbackSlot(reply))

    # Inputs from peers and timers; matches Node in sim/hardware/machine.py.

    def received(self, peer: str, channel: int, payload: bytes) -> None:
        """Passes a frame from `peer`, by its channel, to the groups, the map cache, the load samples, the
        leases or the router. Raises ProtocolError if the frame is malformed.
        """
        if channel == GROUPS_CHANNEL:
            for group, data in read_group_payloads(payload):
                self._deliver(peer, group, data)
        elif channel == MAP_CHANNEL:
            self.maps.on_frame(peer, payload)
        elif channel == LOAD_CHANNEL:
            self._receive_load(peer, payload)
        elif channel == LEASE_CHANNEL:
            self._on_recall(peer, decode_recall(payload))
        else:
            self.router.on_frame(peer, channel, payload)

    def _deliver(self, peer: str, group: GroupId, data: bytes) -> None:
        """Passes one payload of a multiplexed frame to its group's member, or to the rejoin manager.

        Drops a payload for an unknown group or another member id, and raises ProtocolError if its sender is
        not `peer`.
        """
        sender = peer
        to = self._name
        if group == CONTROL:
            self.rejoin.on_message(peer, data)
        elif group == MEMORY:
            self.memory.on_report(peer, data)
        elif group == ADDRESSED:
            group, sender, to, data = read_addressed(data)
            if name_of(sender) != peer:
                raise ProtocolError(f"a message of {sender!r} on the connection of {peer!r}")
        member = self.groups.get(group)
        # Messages for the id of a lost disk are dropped.
        if member is not None and member.node.member_id == to:
            member.node.received(sender, RAFT_CHANNEL, data)

    def disconnected(self, peer: str) -> None:
        """Fails the requests forwarded to `peer`, because the link to it is down and they may be lost."""
        self.router.on_disconnected(peer)

    def process_ended(self, peer: str) -> None:
        """Lets the groups that `peer` led campaign early, because its process has probably exited."""
        for member in list(self.groups.values()):
            leader = member.node.core.leader
            if leader is not None and name_of(leader) == peer:
                member.node.process_ended(leader)

    def learned(self, peer: str, uuid: str) -> None:
        """Stores the uuid of the disk that `peer` presented, unless one is known already."""
        self.rejoin.remember_disk(peer, uuid)

    def ticks(self, count: int) -> None:
        """Advances all groups, moves and the directory's controller by `count` ticks, unless the node has
        stopped. At intervals, also expires forwarded requests, reports the load, advances a rejoin and
        gossips the map.
        """
        if self._stopped:
            return
        for group, member in list(self.groups.items()):
            member.node.ticks(count)
            mover = self._movers.get(group)
            if mover is not None:
                if member.is_leader:
                    mover.advance(member.node.core.term)
                else:
                    mover.stop()
        for keeper in list(self.service.keepers.values()):
            keeper.tick()
        if self.service.pauses:
            self._tick_pauses()
        self._poll_directory()
        self.memory.advance(count)
        self._ticks += count
        if self._ticks >= _TICKS_PER_POLL:
            self._ticks = 0
            self.router.expire()
            self.cache.expire()
            self._report_load()
            self.rejoin.advance()
            self.maps.gossip([self._host.rng.choice([*self._host.peers.links, self._name])])

    def stop(self) -> None:
        """Stops the node, and fails all pending requests."""
        self._stopped = True
        self.router.stop()  # First, so that requests refused from now on are not retried.
        # Cleared first, or requests that are retried at once would wait again.
        pauses = self.service.pauses
        self.service.pauses = {}
        for pause in pauses.values():
            pause.release()
        for keeper in self.service.keepers.values():
            keeper.stop()
        for member in self.groups.values():
            member.node.stop()

    def _knows_leases(self, group: GroupId) -> bool:
        """Returns whether every node of the group is known to run a version that has leases."""
        nodes = self.maps.members_of(group)
        return bool(nodes) and check_versions(nodes, self._host.version_of, LEASES_VERSION) is None

    def _send_recall(self, peer: str, recall: Recall) -> None:
        """Sends a recall of leases, or its confirmation, to a node, which may be this node."""
        link = self._host.peers.links.get(peer)
        if peer == self._name:
            self._host.timer.call_soon(self._on_recall, peer, recall)
        elif link is not None:
            link.send_urgent(LEASE_CHANNEL, encode_recall(recall))

    def _on_recall(self, peer: str, recall: Recall) -> None:
        """Gives up the recalled leases and confirms that, or passes a confirmation to the leases' keeper."""
        if not recall.is_confirmed:
            if self._rule != "ignoreRecall":
                self.cache.evict(recall.key)
            self._send_recall(peer, msgspec.structs.replace(recall, is_confirmed=True))
        elif recall.group in self.service.keepers:
            self.service.keepers[recall.group].end_leases(recall.lease_ids)

    def _tick_pauses(self) -> None:
        """Advances the cutover pauses, and ends those whose group is no longer in a cutover led by
        this node."""
        for group, pause in list(self.service.pauses.items()):
            member = self.groups.get(group)
            if member is None or not member.is_leader or not _has_closed_ranges(member.store):
                del self.service.pauses[group]
                pause.release()
            else:
                pause.tick()

    # The map.

    def _poll_directory(self) -> None:
        """Adopts the map from the directory's store, if this node is a member.

        On the directory's leader, also broadcasts a new map and advances the controller, the rebalancer and
        the counters; on any other member, stops them.
        """
        directory = self.groups.get(DIRECTORY)
        if directory is None:
            return
        encoded = directory.store.value(MAP_KEY)
        leads = directory.is_leader
        if encoded is not None:
            self.maps.adopt(encoded, broadcast=leads)
        if not leads:
            self.controller.stop()
            self.rebalancer.stop()
            return
        self.controller.advance()
        current = self.maps.current
        if current is not None and self.controller.is_idle:
            self.rebalancer.advance(self._host.timer.time(), current)
            self._counter_keeper.advance(self._host.timer.time(), current)

    def _on_new_map(self, new: ShardMap) -> None:
        """Updates the peers and preferred leaders, and starts and ends groups, so that they match a new map.

        A group ends only after a grace period. A node that is not admitted only updates its peers, and tells
        its host if it is superseded.
        """
        self._host.peers.update_peers(
            {
                name: (node.address.host, node.address.peer_port)
                for name, node in new.nodes.items()
                if name != self._name
            }
        )
        if not self.rejoin.is_admitted:
            if self.rejoin.is_superseded:
                self._host.on_superseded()
            return
        desired_groups = new.groups_of(self._name)
        if self._name in self._config.directory:
            desired_groups[DIRECTORY] = self._config.directory
        for group, founding in self._host.log.groups.items():
            if group not in desired_groups and group != DIRECTORY and founding.version < new.version:
                # Keep the group for a while, so that its log can give pending writes a definite refusal.
                self._host.timer.call_later(_GRACE_S, self._end_group, group)
        for group, members in desired_groups.items():
            if group not in self.groups and new.version >= self._host.log.min_map_version:
                self._host.log.create_group(group, self.rejoin.make_founding(new, group, members))
                self._run_group(group)
                if members[0] == self._name and self.groups[group].is_voter:
                    self.groups[group].node.core.campaign_early()
        if self.leads_directory:
            self.controller.emit_changes(new)
        for shard, placement in new.shards.items():
            member = self.groups.get(placement.group)
            if member is not None:
                member.set_preferred_leader(placement.nodes[0])
                member.shard = shard

    def _report_load(self) -> None:
        """Takes this node's load sample, and passes it to the directory's leader, or to all members of the
        directory if the leader is unknown.
        """
        now_s = self._host.timer.time()
        key_counts = {
            member.shard: len(member.store)
            for member in self.groups.values()
            if member.is_leader and member.shard is not None
        }
        sample = self.meter.sample(now_s, key_counts, self._host.cpu_s())
        if self.leads_directory:
            self.loads.add(now_s, sample)
            return
        leader = self.router.leader_of(DIRECTORY)
        for name in self._config.directory if leader is None else (leader,):
            link = self._host.peers.links.get(name)
            if link is not None:
                link.send_bulk(LOAD_CHANNEL, encode_sample(sample))

    def _receive_load(self, peer: str, payload: bytes) -> None:
        """Stores a peer's load sample; raises ProtocolError if it is malformed or about another node."""
        try:
            sample = decode_sample(payload)
        except msgspec.MsgspecError as error:
            raise ProtocolError(f"invalid load sample: {error}") from error
        if sample.node != peer:
            raise ProtocolError(f"the load of {sample.node!r} from {peer!r}")
        self.loads.add(self._host.timer.time(), sample)

    def _run_group(self, group: GroupId) -> None:
        """Starts this node's member of a group, and for a shard also its mover and lease keeper."""
        if group == DIRECTORY:
            reporter = make_directory_reporter(self._emitter, self._tick_s)
            state = KeyValueStore()
            state.log_version = FIRST_LOG_VERSION
            self.groups[group] = GroupMember(group, self._shared, state, reporter)
            return
        store = ShardStore(
            self._space,
            partial(self._on_ownership_changed, group),
            rule=self._rule,
            get_map_version=lambda: self.maps.version,
        )
        group_reporter = GroupEventReporter(
            self._emitter, self._tick_s, group, partial(describe_group, self.maps, group)
        )
        member = GroupMember(group, self._shared, store, group_reporter)
        self.groups[group] = member
        self.service.keepers[group] = LeaseKeeper(
            member, store, self._host.timer, self._host.clock, self._send_recall, self._knows_leases
        )
        channels = MoverChannels(
            lambda command, reply: self.send_internal(group, Kind.WRITE, command, reply),
            lambda other, command, reply: self.send_internal(other, Kind.WRITE, command, reply),
            self._check_chunk_support,
            lambda move, reason: self._emitter.emit(
                "MoveBlocked", f"{self._emitter.node} cannot finish move {move}: {reason}", index=move
            ),
            partial(self.memory.check_move, group),
        )
        self._movers[group] = Mover(
            group,
            store,
            channels,
            self._host.timer.time,
            self._host.pace,
            partial(self._on_cutover, group),
            self._rule,
        )

    def _check_chunk_support(self, group: GroupId) -> str | None:
        """Returns why the group cannot be sent chunked steps, or None if it can."""
        nodes = self.maps.members_of(group)
        return check_versions(nodes, self._host.version_of, 1) if nodes else "this node's map is out of date"

    def _on_ownership_changed(self, group: GroupId, move: int, ranges: Intervals, owned: bool) -> None:
        """Ends a group's cutover pause when it gains ranges.

        On its leader, also holds requests for ranges that it gave away, and emits the handover event.
        """
        pause = self.service.pauses.pop(group, None) if owned else None
        if pause is not None:
            pause.release()
        member = self.groups.get(group)
        if member is not None and member.is_leader:
            if not owned:
                self._on_cutover(group, ranges, None)
            shard = self.maps.shard_of_group(group)
            emit_handover(self._emitter, move, group, shard, ranges, owned=owned)

    def _on_cutover(self, group: GroupId, ranges: Intervals, target: GroupId | None) -> None:
        """Holds requests for the ranges that a group led here hands over; with `target`, redirects them."""
        pause = self.service.pauses.get(group)
        if pause is None or (target is None and pause.is_redirecting):
            pause = self.service.pauses[group] = CutoverPause(make_key_filter(self._space, ranges))
        if target is not None:
            pause.redirect_to(target)

    def _end_group(self, group: GroupId) -> None:
        """Stops this node's member of a group, and deletes the group's data, unless the node has stopped or
        the group is already gone.
        """
        if self._stopped or group not in self._host.log.groups:
            return
        member = self.groups.pop(group, None)
        self._movers.pop(group, None)
        if group in self.service.keepers:
            self.service.keepers.pop(group).stop()
        if member is not None:
            member.node.stop()
        self._host.log.end(group, self.maps.version)


def _has_closed_ranges(store: KeyValueStore) -> bool:
    """Returns whether the store has closed ranges for a move, so that nobody serves them."""
    giving = store.ownership.giving if isinstance(store, ShardStore) else None
    return giving is not None and giving.closed
