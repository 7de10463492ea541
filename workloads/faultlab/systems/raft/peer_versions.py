"""Remembers which log format version each peer ran when it was last seen.

Peers announce their version in the handshake, so every member knows it, not only the leader. The
`VersionGate` uses it for peers that are down. The file is only a cache: without it the gate waits until the
peer is back.
"""

import logging
from collections.abc import Callable, Collection
from contextlib import closing
from functools import partial
from pathlib import Path

import msgspec

from faultlab.runtime.disk import DiskQueue
from faultlab.runtime.files import FileSystem
from faultlab.systems.raft.core.configuration import NodeId, name_of
from faultlab.systems.raft.kv.data.table import LOG_VERSION

log = logging.getLogger("faultlab.raft")

FILE = "peer-versions.json"
"""Stored directly in the data directory, because released versions expect only folders in an id's directory.
"""


class PeerVersions:
    """One member's record of its peers. Version 0 means unknown."""

    def __init__(
        self,
        member: NodeId,
        files: FileSystem,
        data_dir: Path,
        disk: DiskQueue,
        get_known_peers: Callable[[], Collection[NodeId]],
    ) -> None:
        """`get_known_peers()` returns every peer that this member has ever been connected to, under any
        version.
        """
        self._member = member
        self._files = files
        self._path = data_dir / FILE
        self._disk = disk
        self._get_known_peers = get_known_peers
        try:
            self._versions = msgspec.json.decode(files.read(self._path), type=dict[NodeId, int])
        except OSError, ValueError, msgspec.MsgspecError:
            self._versions = {}

    def record(self, peer: NodeId, version: int) -> None:
        """Records the version that `peer` announced in a handshake, and saves it if it changed."""
        if self._versions.get(peer) != version:
            self._versions[peer] = version
            self._disk.run(partial(self._save, msgspec.json.encode(self._versions)), lambda: None)

    def expected(self, peer: NodeId) -> int:
        """Returns the version that an absent peer is expected to come back with; 0 if unknown.

        A peer is expected with its last seen version. An initial member that has not started is expected with
        the lowest version among the known members.
        """
        known_peers = self._get_known_peers()
        if peer in self._versions or peer in known_peers:
            return self._versions.get(peer, 0)
        if peer != name_of(peer) or self._member != name_of(self._member):
            return 0  # one of the two joined later, so the peer may have run unseen
        # An initial member that has not started yet will run what the other initial members run.
        return min([LOG_VERSION, *(self._versions.get(other, 0) for other in known_peers)])

    def _save(self, data: bytes) -> None:
        """Overwrites the file in place: a torn file reads as "unknown", which is safer than a stale one.

        An OSError is only logged.
        """
        try:
            with closing(self._files.open(self._path, create=True)) as file:
                file.truncate(0)
                file.write_at(0, data)
                file.sync()
        except OSError as error:
            log.warning("cannot write %s: %s", self._path, error)
