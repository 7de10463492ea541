"""A node's copy of the shard map, and the gossip by which nodes get newer versions.

A frame on MAP_CHANNEL is a MessagePack array `[version, map]`. The map is empty if the sender only asks
whether there is a later version. Members of the directory read the map from its log, and the directory's
leader sends each new version to all nodes.
"""

from collections.abc import Callable, Iterable, Mapping

import msgspec

from faultlab.runtime.errors import ProtocolError
from faultlab.runtime.host import Link
from faultlab.runtime.peers.frames import FIRST_CHANNEL

from ..placement.shard_map import DIRECTORY, GroupId, ShardId, ShardMap

MAP_CHANNEL = FIRST_CHANNEL + 3

_encoder = msgspec.msgpack.Encoder()
_map_decoder = msgspec.msgpack.Decoder(ShardMap)
_frame_decoder = msgspec.msgpack.Decoder(tuple[int, bytes])


def encode_map(shard_map: ShardMap) -> bytes:
    """Encodes a map for storage and for the wire."""
    return _encoder.encode(shard_map)


def decode_map(data: bytes) -> ShardMap:
    """Decodes a map; raises msgspec.MsgspecError."""
    return _map_decoder.decode(data)


class MapCache:
    """The latest shard map that a node knows, with lookups in it."""

    def __init__(
        self, links: Mapping[str, Link], directory: tuple[str, ...], on_new: Callable[[ShardMap], None]
    ) -> None:
        """`directory` names the directory's members. `on_new` is called with each newer map."""
        self._links = links
        self._directory = directory
        self._on_new = on_new
        self._encoded = b""
        self.current: ShardMap | None = None
        self._shard_of: Callable[[bytes], int] = lambda _: 0
        self._needs_newer = False

    @property
    def version(self) -> int:
        """The version of the current map; 0 before there is one."""
        return 0 if self.current is None else self.current.version

    def group_of(self, key: bytes) -> GroupId | None:
        """Returns the group that owns a key; None if this node has no map yet."""
        current = self.current
        return None if current is None else current.shards[self._shard_of(key)].group

    def shard_of(self, key: bytes) -> ShardId:
        """Returns the shard that owns a key; 0 if this node has no map yet."""
        return self._shard_of(key)

    def members_of(self, group: GroupId) -> tuple[str, ...]:
        """Returns the nodes of a group; empty if the map does not name the group."""
        if group == DIRECTORY:
            return self._directory
        current = self.current
        if current is None:
            return ()
        for shard in current.shards.values():
            if shard.group == group:
                return shard.nodes
        return next((move.nodes for move in current.moves if move.target_group == group), ())

    def list_unreachable(self, group: GroupId) -> list[str]:
        """Returns the group's other nodes to which this node has no connection."""
        links = self._links
        return [name for name in self.members_of(group) if name in links and not links[name].connected]

    def shard_of_group(self, group: GroupId) -> ShardId:
        """Returns the shard that the group stores or will store; 0 if the map does not name the group."""
        current = self.current
        if current is None:
            return 0
        existing = next(
            (shard for shard, placement in current.shards.items() if placement.group == group), None
        )
        return existing or next((move.target for move in current.moves if move.target_group == group), 0)

    def adopt(self, encoded: bytes, *, broadcast: bool = False) -> None:
        """Adopts an encoded map if it is newer, and calls the `on_new` callback.

        With `broadcast`, also sends the adopted map to all peers. Raises MsgspecError for invalid data.
        """
        if encoded == self._encoded:
            return
        new = decode_map(encoded)
        if new.version <= self.version:
            return
        self.current = new
        self._encoded = encoded
        self._shard_of = new.make_shard_finder()
        self._needs_newer = False
        if broadcast:
            self._send(self._links, (new.version, encoded))
        self._on_new(new)

    def mark_outdated(self) -> None:
        """Notes that this map seems out of date, so that the next `gossip` asks the directory's members."""
        self._needs_newer = True

    def gossip(self, peers: Iterable[str]) -> None:
        """Announces the local version, so that any recipient with a newer map sends it. Call it periodically.

        The recipients are `peers`, or the directory's members after `mark_outdated`.
        """
        self._send(self._directory if self._needs_newer else peers, (self.version, b""))

    def on_frame(self, peer: str, payload: bytes) -> None:
        """Adopts the map in a frame from `peer`, or sends it a newer one; raises ProtocolError
        if malformed."""
        try:
            version, encoded = _frame_decoder.decode(payload)
            if encoded:
                self.adopt(encoded)
        except msgspec.MsgspecError as error:
            raise ProtocolError(f"invalid shard map: {error}") from error
        if version < self.version:
            self._send([peer], (self.version, self._encoded))

    def _send(self, peers: Iterable[str], frame: tuple[int, bytes]) -> None:
        """Sends a gossip frame on the map channel to each of the peers that has a link."""
        payload = _encoder.encode(frame)
        for peer in peers:
            link = self._links.get(peer)
            if link is not None:
                link.send_bulk(MAP_CHANNEL, payload)
