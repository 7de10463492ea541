"""One node's roles in a replacement: as the replaced node, the directory's leader and a group's leader."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

import msgspec

from faultlab.contract.facts.sharding import Replacement
from faultlab.runtime.errors import ProtocolError
from faultlab.systems.raft.core.configuration import Configuration
from faultlab.systems.sharding.events import EventEmitter

from ..directory.controller import Controller
from ..directory.loads import STALE_S, LoadSamples
from ..directory.maps import MapCache
from ..groups.ledger import Founding
from ..groups.links import CONTROL
from ..groups.member import GroupMember, SharedResources
from ..placement.shard_map import DIRECTORY, GroupId, ShardMap
from ..versions import check_versions
from .admission import admit, check_admission
from .disks import is_replacement
from .repair import repair_membership


class _AdmissionRequest(msgspec.Struct, tag="request"):
    """A replacement's request to be admitted."""

    disk: str
    map_version: int


class _Postponed(msgspec.Struct, tag="postponed"):
    """The directory's reason for not admitting a replacement yet."""

    reason: str


class _KnownDisks(msgspec.Struct, tag="disks"):
    """Lets a node recognise the empty disk of a peer that it has never met itself."""

    disks: dict[str, str]


_decode = msgspec.msgpack.Decoder(_AdmissionRequest | _Postponed | _KnownDisks).decode


@dataclass
class RejoinManager:
    """Runs the replacement protocol on one node. Has no state that must survive a restart."""

    shared: SharedResources
    groups: Mapping[GroupId, GroupMember]
    maps: MapCache
    controller: Controller
    loads: LoadSamples
    emitter: EventEmitter
    version_of: Callable[[str], int | None]
    _postponed: str | None = None
    _requested_s: dict[str, float] = field(default_factory=dict)
    """When each waiting replacement last requested admission."""

    @property
    def is_admitted(self) -> bool:
        """Whether the map accepts this disk as the node's. Only then may the node join groups."""
        current = self.maps.current
        disk = self.shared.log.uuid
        replacement = None if current is None else current.replaced.get(self.shared.node)
        return not is_replacement(disk) if replacement is None else replacement.disk == disk

    @property
    def is_superseded(self) -> bool:
        """Whether another disk has replaced this one."""
        if self.is_admitted:
            return False
        return (
            not is_replacement(self.shared.log.uuid)
            or 0 < self._find_admission_version() <= self.maps.version
        )

    def make_founding(self, current: ShardMap, group: GroupId, nodes: tuple[str, ...]) -> Founding:
        """Returns how this admitted node joins a group: as a replacement in older groups, else as
        a founder."""
        replacement = current.replaced.get(self.shared.node)
        if replacement is not None and group <= replacement.last_group:
            return Founding(replacement.version, Configuration())
        return Founding(current.version, Configuration(nodes))

    def explain_waiting(self) -> str | None:
        """Returns why this node is not a full member yet, or None if it is."""
        if not self.is_admitted:
            nodes = ", ".join(self.maps.members_of(DIRECTORY))
            reason = self._postponed or f"no answer from the directory, which needs a majority of {nodes}"
            return f"it has lost its disk and waits to be admitted again: {reason}"
        learning = sum(not member.is_voter for member in self.groups.values())
        if learning:
            return f"it has lost its disk and is catching up in {learning} of {len(self.groups)} Raft groups"
        return None

    def advance(self) -> None:
        """Asks the directory to admit this node's new disk, if necessary, and repairs the membership of the
        groups that this node leads. Call it a few times a second.
        """
        current = self.maps.current
        if not self.is_admitted and not self._find_admission_version():
            for name in self.maps.members_of(DIRECTORY):
                self._send(name, _AdmissionRequest(self.shared.log.uuid, self.maps.version))
        if current is None or not current.replaced:
            return
        for group, member in self.groups.items():
            if member.is_leader:
                nodes = self.maps.members_of(group)
                repair_membership(
                    member,
                    {name: replacement for name, replacement in current.replaced.items() if name in nodes},
                )

    def remember_disk(self, peer: str, uuid: str) -> None:
        """Stores the uuid of a peer's disk, unless one is known already."""
        if peer != self.shared.node and peer not in self.shared.log.known_peers:
            self.shared.log.add_peer(peer, uuid)

    def share_known_disks(self, peer: str) -> None:
        """Sends the known disks to a peer that has just connected."""
        self._send(peer, _KnownDisks(self.shared.log.known_peers))

    def on_message(self, peer: str, data: bytes) -> None:
        """Handles a control message from `peer`: a request for admission, a postponement or a list of known
        disks. Raises ProtocolError if the message is malformed.
        """
        try:
            message = _decode(data)
        except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
            raise ProtocolError(f"malformed control message: {error}") from error
        match message:
            case _AdmissionRequest():
                self._handle_request(peer, message)
            case _Postponed(reason) if reason != self._postponed and not self.is_admitted:
                self._postponed = reason
                message = f"{self.emitter.node} has lost its disk and cannot rejoin yet: {reason}"
                self.emitter.emit("ReplacementBlocked", message)
            case _KnownDisks(disks):
                for name, uuid in disks.items():
                    self.remember_disk(name, uuid)

    def _find_admission_version(self) -> int:
        """Returns a map version that, as the log proves, had admitted this disk; 0 if there is none.

        After a restart the node may see older maps first.
        """
        log = self.shared.log
        return max((log.min_map_version, *(founding.version for founding in log.groups.values())))

    def _handle_request(self, node: str, request: _AdmissionRequest) -> None:
        """Admits a node's new disk in the map, or tells the node why it must wait, if this node leads the
        directory. Ignores a request from a disk that is already admitted or has been replaced.
        """
        current = self.maps.current
        directory = self.groups.get(DIRECTORY)
        if current is None or directory is None or not directory.is_leader:
            return
        previous = current.replaced.get(node)
        # A delayed request from a disk that has since been lost too must not retire its successor.
        if previous is not None and (previous.disk == request.disk or request.map_version < previous.version):
            return
        now_s = self._requested_s[node] = self.shared.timer.time()
        absent = {name for name, at_s in self._requested_s.items() if now_s - at_s < STALE_S}
        absent.update(*map(self.maps.list_unreachable, current.groups_of(node)))
        problem = check_admission(current, node, absent, self.loads.get_leaders(now_s))
        if problem is None and not current.replaced:
            problem = check_versions(current.nodes, self.version_of, 1)
        if problem is not None:
            self._send(node, _Postponed(problem))
            return

        def on_done(done: bool) -> None:
            if done:
                message = f"{node} rejoins with a new disk, and votes again once it has copied its shards"
                self.emitter.emit("NodeReplaced", message, index=current.version + 1, facts=Replacement(node))

        self.controller.change(admit(current, node, request.disk), on_done)

    def _send(self, peer: str, message: msgspec.Struct) -> None:
        """Queues a control message in the urgent part of the peer's outbox."""
        self.shared.links.get_outbox(peer).urgent += (CONTROL, msgspec.msgpack.encode(message))
