"""The two ports for clients: one for plain Redis clients, and one for clients of Redis Cluster.

On the client port any node accepts any request and forwards it. On the cluster port a node behaves as in
Redis Cluster: every request for a shard that another node leads gets `-MOVED`, or `-ASK` while a finished
move is not in the map yet. Serving some of these requests would reorder a pipeline, because the client
resends the redirected ones afterwards. DBSIZE, KEYS and SCAN cover the shards that the node leads.
"""

from collections.abc import Callable, Mapping

import msgspec

from faultlab.runtime.resp.handler import CommandSpec, Kind, Slot
from faultlab.systems.sharding.commands import COMMANDS, confine, prepare
from faultlab.systems.sharding.router.cross_shard import CrossShardCommand
from faultlab.systems.sharding.router.keys import first_key
from faultlab.systems.sharding.router.scans.listing import MERGE_LISTINGS
from faultlab.systems.sharding.router.scatter_gather import ScatterGather

InfoSections = dict[str, dict[str, object]]

_decode = msgspec.msgpack.Decoder(list).decode


class ClientEndpoint:
    """Serves plain Redis clients, forwarding each request to its shard."""

    commands: Mapping[str, CommandSpec] = {
        name: msgspec.structs.replace(spec, may_overtake=spec.kind is Kind.WRITE)
        for name, spec in COMMANDS.items()
    }
    """The router retries each request by itself during a move or an election, so writes can change order."""

    def __init__(self, scatter_gather: ScatterGather, info: Callable[[], InfoSections]) -> None:
        """`info()` returns this node's sections of the INFO reply."""
        self._scatter_gather = scatter_gather
        self._topology = scatter_gather.topology
        self._submit_to_one_shard = scatter_gather.router.submit
        self._info = info

    def prepare(self, spec: CommandSpec, args: list[bytes], user: str) -> bytes | str:
        """Validates and encodes a command, or returns an error line."""
        return prepare(spec, args, user)

    def unwrap(self, spec: CommandSpec, args: list[bytes]) -> tuple[CommandSpec, list[bytes]] | str:
        """Returns the command unchanged: none wraps another here."""
        return spec, args

    def prepare_transaction(self, *_: object) -> bytes | str:
        """Raises NotImplementedError. Never called, because there are no transactions."""
        raise NotImplementedError

    def confine(self, command: bytes, prefixes: tuple[bytes, ...]) -> bytes:
        """Restricts the keys in a command's reply to these prefixes."""
        return confine(command, prefixes)

    def submit(self, kind: Kind, command: bytes, slot: Slot) -> None:
        """Routes a request to its shard, or to several."""
        if type(command) is CrossShardCommand:
            self._scatter_gather.submit(kind, command, slot)
        else:
            self._submit_to_one_shard(kind, command, first_key(command), slot)

    def info(self) -> InfoSections:
        """Returns this system's sections of INFO."""
        return {**self._info(), "Cluster": {"cluster_enabled": int(self._topology.uses_redis_slots)}}


class RedirectingEndpoint(ClientEndpoint):
    """Serves Redis Cluster clients, redirecting them to the shard's leader."""

    _replica_reads = False
    """Whether the client has sent READONLY.

    Without it, a replica could serve a read ahead of a redirected write.
    """

    def for_connection(self) -> RedirectingEndpoint:
        """Returns a new endpoint, because READONLY is set per connection."""
        return RedirectingEndpoint(self._scatter_gather, self._info)

    def submit(self, kind: Kind, command: bytes, slot: Slot) -> None:
        """Redirects the client if another node serves the request's key, and otherwise routes the request.

        With Redis slots, DBSIZE, KEYS and SCAN cover only this node's shards, and READONLY and READWRITE
        switch replica reads on and off.
        """
        if not self._topology.uses_redis_slots:
            key = None
        elif type(command) is CrossShardCommand:
            args = _decode(command)
            op = args[0]
            if op in MERGE_LISTINGS:
                self._scatter_gather.node_keys.submit(args, slot)
                return
            if op in (b"READONLY", b"READWRITE"):
                self._replica_reads = op == b"READONLY"
            key = args[1] if type(op) is int else None
        else:
            key = first_key(command)
        reads = kind is Kind.READ and self._replica_reads
        redirect = None if key is None else self._topology.find_redirect(key, replica_read=reads)
        if redirect is None:
            super().submit(kind, command, slot)
        else:
            slot.resolve(redirect, None, None)
