"""The subcommands of CLUSTER that clients of Redis Cluster use."""

from collections.abc import Callable, Mapping
from itertools import chain
from typing import Any

from faultlab.runtime.resp.encoder import Result, error_line

from ..placement.space import SLOTS, TokenSpace
from .topology import Topology, make_cluster_node_id

NO_SLOTS = error_line(
    "ERR This instance has cluster support disabled: clients can keep a map of a store whose partitioning is"
    " hash, consistentHash or directory with the hash function crc16"
)


def execute(topology: Topology, args: list[Any]) -> Result:
    """Returns the reply to CLUSTER with these arguments; commands.py has checked their number."""
    if not topology.uses_redis_slots:
        return NO_SLOTS
    return SUBCOMMANDS[args[0]][1](topology, args[1:])


def _reply_slots(topology: Topology, _args: list[Any]) -> Result:
    """Returns the reply to CLUSTER SLOTS: each slot range's first slot, last slot and nodes."""
    rows: list[Result] = []
    for shard in topology.list_shards():
        for first, last in shard.slots:
            nodes = [_describe_slot_node(topology, name) for name in shard.nodes]
            rows.append([first, last, *nodes])
    return rows


def _describe_slot_node(topology: Topology, name: str) -> Result:
    """Returns a node's entry in CLUSTER SLOTS: its host, port, id and empty metadata."""
    host, port = topology.address(name) or ("", 0)
    return [host.encode(), port, make_cluster_node_id(name), []]


def _reply_shards(topology: Topology, _args: list[Any]) -> Result:
    """Returns the reply to CLUSTER SHARDS: each shard's slot ranges and nodes, the leader first."""
    shards: list[Result] = []
    for shard in topology.list_shards():
        borders: list[Result] = list(chain.from_iterable(shard.slots))
        nodes = [
            _describe_shard_node(topology, name, leads=position == 0)
            for position, name in enumerate(shard.nodes)
        ]
        shards.append({"slots": borders, "nodes": nodes})
    return shards


def _describe_shard_node(topology: Topology, name: str, *, leads: bool) -> Result:
    """Returns a node's entry in CLUSTER SHARDS. The health is always `online`, and the offset 0."""
    host, port = topology.address(name) or ("", 0)
    return {
        "id": make_cluster_node_id(name),
        "port": port,
        "ip": host.encode(),
        "endpoint": host.encode(),
        "role": b"master" if leads else b"replica",
        "replication-offset": 0,
        "health": b"online",
    }


def _reply_nodes(topology: Topology, _args: list[Any]) -> Result:
    """Returns a line for each node that leads a shard.

    A node that leads some shards and serves reads of others is listed as a master, because Redis has no role
    for both.
    """
    slots_by_leader: dict[str, list[str]] = {}
    for shard in topology.list_shards():
        pieces = (f"{first}-{last}" if first < last else f"{first}" for first, last in shard.slots)
        slots_by_leader.setdefault(shard.nodes[0], []).extend(pieces)
    lines: list[str] = []
    for name, slots in slots_by_leader.items():
        host, port = topology.address(name) or ("", 0)
        flags = "myself,master" if name == topology.node else "master"
        head = f"{make_cluster_node_id(name).decode()} {host}:{port}@{port} {flags}"
        lines.append(f"{head} - 0 0 1 connected {' '.join(slots)}\n")
    return "".join(lines).encode()


def _reply_info(topology: Topology, _args: list[Any]) -> Result:
    """Returns the text of CLUSTER INFO, whose state is `ok` only if all slots are assigned."""
    shards = list(topology.list_shards())
    slots = 0
    nodes: set[str] = set()
    for shard in shards:
        slots += sum(last - first + 1 for first, last in shard.slots)
        nodes.update(shard.nodes)
    fields = {
        "cluster_enabled": 1,
        "cluster_state": "ok" if slots == SLOTS else "fail",
        "cluster_slots_assigned": slots,
        "cluster_slots_ok": slots,
        "cluster_slots_pfail": 0,
        "cluster_slots_fail": 0,
        "cluster_known_nodes": len(nodes),
        "cluster_size": len({shard.nodes[0] for shard in shards}),
    }
    return "".join(f"{name}:{value}\r\n" for name, value in fields.items()).encode()


def _reply_my_id(topology: Topology, _args: list[Any]) -> Result:
    """Returns the reply to CLUSTER MYID: this node's id in the format of Redis Cluster."""
    return make_cluster_node_id(topology.node)


def _reply_key_slot(_topology: Topology, args: list[Any]) -> Result:
    """Returns the reply to CLUSTER KEYSLOT: the key's slot in the default token space."""
    return TokenSpace().slot(args[0])


SUBCOMMANDS: Mapping[bytes, tuple[int, Callable[[Topology, list[Any]], Result]]] = {
    b"SLOTS": (0, _reply_slots),
    b"SHARDS": (0, _reply_shards),
    b"NODES": (0, _reply_nodes),
    b"INFO": (0, _reply_info),
    b"MYID": (0, _reply_my_id),
    b"KEYSLOT": (1, _reply_key_slot),
}
"""Each subcommand's number of arguments and function. COUNTKEYSINSLOT queries a shard (scatter_gather.py)."""
