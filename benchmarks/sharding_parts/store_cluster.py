"""The nodes of a ShardedStore on loopback, as `faultlab-node shards` runs them."""

import contextlib
import http.client
import json
import socket
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any, ClassVar

import msgspec
from side_by_side.cluster import Cluster, Location, loopback
from side_by_side.processes import BenchmarkError

from faultlab.contract.member import PeerAddress
from faultlab.contract.sharding import Mitigation, NodeSettings, ShardsConfig, ShardsStatus, StoreSettings
from faultlab.systems.sharding.router.topology import compute_cluster_port

_HTTP_TIMEOUT_S = 5.0
_EVENTS_S = 0.3
"""An event stream that is idle this long is taken as complete."""


class StoreCluster(Cluster):
    """Nodes by the names m0, m1, ...; the directory is on the first three."""

    system: ClassVar[str] = "store"

    def __init__(
        self,
        directory: Path,
        size: int = 3,
        *,
        shards: int = 16,
        capacity: float | None = None,
        mitigation: Mitigation | None = None,
        **settings: Any,
    ) -> None:
        """`settings`: more of ShardsConfig, by its Python names."""
        super().__init__(directory, size, _free_locations(size))
        self._shards = shards
        self._capacity = capacity
        self._mitigation = mitigation or Mitigation()
        self._settings = settings

    def prepare(self) -> None:
        names = [f"m{index}" for index in range(len(self.locations))]
        nodes = [NodeSettings(self._address(index), self._capacity) for index in range(len(names))]
        for name in names:
            config = ShardsConfig(
                cluster="bench",
                settings=StoreSettings(tuple(nodes), self._mitigation),
                directory=tuple(names[:3]),
                shards=self._shards,
                data_dir=str(self.directory / f"data-{name}"),
                **self._settings,
            )
            self._config(name).write_bytes(msgspec.json.encode(config))

    def command(self, index: int) -> list[str]:
        program = Path(sys.executable).with_name("faultlab-node")
        config = str(self._config(f"m{index}"))
        listen = self.locations[index].host
        return [str(program), "shards", "--config", config, "--member", f"m{index}", "--listen", listen]

    def leader_and_term(self, index: int) -> tuple[int | None, int] | None:
        """The directory's leader; None also while a shard has no leader that this node knows."""
        status = self.status(index)
        if status is None or not status.ready:
            return None
        return None if status.leader is None else int(status.leader[1:]), status.term or 0

    def agreed(self, members: Sequence[int]) -> tuple[int, int] | None:
        """Once all are ready. Only members of the directory need know who leads it."""
        views = [self.leader_and_term(index) for index in members]
        if None in views:
            return None
        return max((view for view in views if view is not None and view[0] is not None), default=None)

    def term(self) -> int:
        """Goes up with every election, whichever group holds it."""
        return sum(self._elections(index) for index in range(len(self.locations)))

    def status(self, index: int) -> ShardsStatus | None:
        """A node's status; from the directory's leader, also the store's."""
        try:
            code, body = self.ask(index, "GET", "/status")
        except OSError, http.client.HTTPException:
            return None
        return msgspec.json.decode(body, type=ShardsStatus) if code == 200 else None

    def directory_status(self) -> ShardsStatus:
        """The status that the directory's leader reports."""
        for _ in range(100):
            for index in range(3):
                status = self.status(index)
                if status is not None and status.leader == status.member:
                    return status
            time.sleep(0.02)
        raise BenchmarkError("nobody leads the directory")

    def ask(self, index: int, method: str, path: str, body: object = None) -> tuple[int, bytes]:
        """Sends a request to a node's admin port, and returns the response's status and body."""
        location = self.locations[index]
        connection = http.client.HTTPConnection(location.host, location.ports[2], timeout=_HTTP_TIMEOUT_S)
        try:
            connection.request(method, path, None if body is None else json.dumps(body))
            answer = connection.getresponse()
            return answer.status, answer.read()
        finally:
            connection.close()

    def map_address(self, index: int) -> tuple[str, int]:
        """Where a node serves clients that keep a map."""
        return self.locations[index].host, compute_cluster_port(self._address(index))

    def _address(self, index: int) -> PeerAddress:
        location = self.locations[index]
        return PeerAddress(f"m{index}", location.host, *location.ports)

    def _config(self, name: str) -> Path:
        return self.directory / f"config-{name}.json"

    def _elections(self, index: int) -> int:
        location = self.locations[index]
        output = b""
        with socket.create_connection((location.host, location.ports[2]), _EVENTS_S) as stream:
            stream.sendall(f"GET /events HTTP/1.1\r\nHost: {location.host}\r\n\r\n".encode())
            with contextlib.suppress(TimeoutError):
                while data := stream.recv(1 << 16):
                    output += data
        return output.count(b'"type":"ShardLed"') + output.count(b'"type":"LeaderElected"')


def _free_locations(count: int) -> list[Location]:
    """Returns addresses like `loopback`, but only ones whose port for map-keeping clients is free as well."""
    while True:
        locations = loopback(count)
        ports = [
            compute_cluster_port(PeerAddress("", location.host, *location.ports)) for location in locations
        ]
        with contextlib.ExitStack() as held:
            try:
                for port in ports:
                    held.enter_context(socket.socket()).bind(("127.0.0.1", port))
            except OSError:
                continue
        return locations
