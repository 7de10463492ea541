"""One node's member of one group: a RaftNode as in a RaftCluster, on resources that the groups share."""

import random
from collections.abc import Callable
from typing import NamedTuple

import msgspec

from faultlab.contract.member import RaftConfig
from faultlab.runtime.clock import Clock
from faultlab.runtime.disk import DiskQueue
from faultlab.runtime.host import Timer
from faultlab.systems.raft.core.config import CoreConfig
from faultlab.systems.raft.core.configuration import make_node_id, name_of
from faultlab.systems.raft.core.raft import Raft
from faultlab.systems.raft.kv.store import KeyValueStore
from faultlab.systems.raft.node.events import EventReporter
from faultlab.systems.raft.node.host import Host
from faultlab.systems.raft.node.memory import MemoryBudget
from faultlab.systems.raft.node.raft_node import RaftNode
from faultlab.systems.raft.settings import make_core_config

from ..placement.shard_map import GroupId, ShardId
from .links import GroupLinks
from .shared_log import SharedLog


class SharedResources(NamedTuple):
    """Resources shared by all groups of a node."""

    node: str
    log: SharedLog
    links: GroupLinks
    timer: Timer
    clock: Clock
    disk: DiskQueue
    rng: random.Random
    settings: RaftConfig
    """The settings of every group; its members and priorities do not matter."""
    on_broken: Callable[[BaseException], None]
    core_settings: Callable[[CoreConfig], CoreConfig] = lambda config: config
    """Adjusts the core's settings, so that the simulator can use other sizes than a real process."""
    memory: MemoryBudget = MemoryBudget()


class GroupMember:
    """A running member of one Raft group."""

    def __init__(
        self, group: GroupId, shared: SharedResources, store: KeyValueStore, reporter: EventReporter
    ) -> None:
        """Opens a group that exists in the node's log. Raises StorageError, or BadState."""
        self.group = group
        self.store = store
        self._priorities: dict[str, int] = {}
        """The leader priorities, which the core reads continuously to transfer leadership
        (raft/core/transfer.py).
        """
        storage, recovered = shared.log.open(group)
        founding = shared.log.groups[group]
        member_id = shared.node if founding.members.voters else make_node_id(shared.node, founding.version)
        if recovered.snapshot.index:
            store.restore(storage.read_snapshot(recovered.snapshot))
        config = msgspec.structs.replace(shared.settings, priorities=self._priorities)
        core = Raft(
            shared.core_settings(make_core_config(config, member_id)),
            recovered.hard_state,
            recovered.snapshot,
            recovered.entries,
            shared.rng,
            shared.clock.monotonic_ns,
        )
        peers = shared.links.peers_for(group, member_id)
        host = Host(
            shared.timer, shared.clock, storage, shared.disk, peers, shares_log=True, memory=shared.memory
        )
        self.shard: ShardId | None = None
        """The group's shard according to the latest map; None until a map names it."""
        self.node = RaftNode(config, member_id, core, store, host, reporter, shared.on_broken)

    @property
    def is_leader(self) -> bool:
        """Whether this node leads the group, as far as it knows."""
        return self.node.core.role == "leader"

    @property
    def leader(self) -> str | None:
        """The name of the group's leader, as far as this node knows."""
        leader = self.node.core.leader
        return None if leader is None else name_of(leader)

    @property
    def is_voter(self) -> bool:
        """Whether this member is a voter in the committed configuration.

        A replacement is not, until promoted.
        """
        core = self.node.core
        member_id = self.node.member_id
        return member_id in core.configuration_at(core.commit).voters

    def set_preferred_leader(self, leader: str) -> None:
        """Sets the preferred leader, which takes over as soon as it can."""
        if self._priorities.keys() != {leader}:
            self._priorities.clear()
            self._priorities[leader] = 1
