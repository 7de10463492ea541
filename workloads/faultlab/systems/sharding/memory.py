"""A node's memory budget, which all its groups share, whether it leads or follows them.

A group's leader must also know the room on its followers' nodes, so each node tells all others its bound and
the size of each of its groups. For a group that it has itself, a node takes its own size instead of the
reported one. So it sees writes and deletes at once, also for a node that is slow or down.
"""

from collections.abc import Mapping

import msgspec

from faultlab.runtime.errors import ProtocolError
from faultlab.systems.raft.kv.store import KeyValueStore
from faultlab.systems.raft.node.memory import UNLIMITED, MemoryBudget

from .directory.maps import MapCache
from .groups.links import MEMORY, GroupLinks
from .groups.member import GroupMember
from .placement.shard_map import DIRECTORY, GroupId

_TICKS_PER_REPORT = 10
_BYTES_PER_REPORT = 256 * 1024


class _Report(msgspec.Struct, frozen=True):
    """A node's bound on its data, and the bytes that each of its groups uses."""

    max_data_bytes: int
    used_bytes: dict[GroupId, int]


_decode_report = msgspec.msgpack.Decoder(_Report).decode


class NodeMemory(MemoryBudget):
    """Bounds each shard by the fullest of its nodes. The directory has no bound, so that shards can move."""

    def __init__(
        self,
        limit_bytes: int | None,
        node: str,
        groups: Mapping[GroupId, GroupMember],
        maps: MapCache,
        links: GroupLinks,
    ) -> None:
        super().__init__(limit_bytes)
        self._node = node
        self._groups = groups
        self._maps = maps
        self._links = links
        self._whole = MemoryBudget(limit_bytes)
        self._reports: dict[str, _Report] = {}
        self._bounds: dict[KeyValueStore, int] = {}
        """The size that each store may reach, as computed during this tick."""
        self._ticks = 0
        self._reported_bytes = 0

    @property
    def used_bytes(self) -> int:
        """The estimated memory of the data of all groups on this node."""
        return sum(member.store.used_bytes for member in self._groups.values())

    def advance(self, ticks: int) -> None:
        """Shares out the log's memory, and reports to the peers at intervals or after a large change."""
        self._bounds.clear()
        current = self._maps.current
        if not self.is_limited or current is None:
            return
        # A group may use what the others leave. Once that is gone, those above the mean take snapshots.
        log_bytes = sum(member.node.snapshots.log_memory_bytes for member in self._groups.values())
        whole = self._whole
        mean_bytes = whole.snapshot_log_bytes // max(len(self._groups), 1)
        self.snapshot_log_bytes = (
            mean_bytes if log_bytes > whole.snapshot_log_bytes else whole.snapshot_log_bytes
        )
        self.max_log_bytes = mean_bytes if log_bytes > whole.max_log_bytes else whole.max_log_bytes
        used = {group: member.store.used_bytes for group, member in self._groups.items()}
        total = sum(used.values())
        self._ticks += ticks
        if self._ticks < _TICKS_PER_REPORT and abs(total - self._reported_bytes) < _BYTES_PER_REPORT:
            return
        self._ticks = 0
        self._reported_bytes = total
        report = msgspec.msgpack.encode(_Report(self.max_data_bytes, used))
        for peer in current.nodes:
            if peer != self._node:
                self._links.get_outbox(peer).urgent += (MEMORY, report)

    def on_report(self, peer: str, data: bytes) -> None:
        """Stores a peer's report; raises ProtocolError if it is malformed."""
        try:
            self._reports[peer] = _decode_report(data)
        except (msgspec.MsgspecError, UnicodeDecodeError) as error:
            raise ProtocolError(f"invalid report of memory: {error}") from error

    def measure_room(self, store: KeyValueStore) -> int:
        """Returns the bytes by which a group's store may grow before one of the group's nodes is full."""
        used_bytes = store.used_bytes
        bound = self._bounds.get(store, 0)
        if bound <= used_bytes:
            group = next(
                (group for group, member in self._groups.items() if member.store is store), DIRECTORY
            )
            if group == DIRECTORY:
                return UNLIMITED
            nodes = {self._node, *self._maps.members_of(group)}
            bound = used_bytes + min(self._measure_node_room(node, store) for node in nodes)
            self._bounds[store] = bound
        return bound - used_bytes

    def check_move(self, source: GroupId, target: GroupId, moving_bytes: int) -> str | None:
        """Returns why the target's nodes cannot take `moving_bytes` more, or None if they can.

        A node of both groups needs no room, because it drops the source's copy afterwards. Otherwise a full
        store could not be relieved by adding a node.
        """
        staying = self._maps.members_of(source)
        for node in self._maps.members_of(target):
            if node not in staying and self._measure_node_room(node, None) < moving_bytes:
                return f"{node} has no room for the keys: delete some, or raise resources.limits.memory"
        return None

    def _measure_node_room(self, node: str, asking: KeyValueStore | None) -> int:
        """Returns the bytes left on a node, less the writes in flight of stores other than `asking`.

        A node that has not reported, such as one of an older version, counts as having no bound.
        """
        report = self._reports.get(node)
        if node == self._node:
            report = _Report(self.max_data_bytes, dict.fromkeys(self._groups, 0))
        if report is None:
            return UNLIMITED
        room = report.max_data_bytes
        for group, reported_bytes in report.used_bytes.items():
            member = self._groups.get(group)
            room -= reported_bytes if member is None else member.store.used_bytes
            if member is not None and member.store is not asking:
                room -= member.node.requests.reserved_bytes
        return room
