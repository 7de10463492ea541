"""The subcommands of CLUSTER that clients of Redis Cluster use."""

from collections.abc import Callable, Mapping
from itertools import chain
from typing import Any

from faultlab.runtime.resp.encoder import Result, error_line

from ..placement.space import SLOTS, Space
from .topology import Topology, id_of

NO_SLOTS = error_line(
    "ERR This instance has cluster support disabled: clients can keep a map of a store whose partitioning is"
    " hash, consistentHash or directory with the hash function crc16"
)


def answer(topology: Topology, args: list[Any]) -> Result:
    """Returns the reply to CLUSTER with these arguments; commands.py has checked their number."""
    if not topology.speaks_slots:
        return NO_SLOTS
    return SUBCOMMANDS[args[0]][1](topology, args[1:])


def _slots(topology: Topology, _args: list[Any]) -> Result:
    rows: list[Result] = []
    for shard in topology.parts():
        for first, last in shard.slots:
            nodes = [_node(topology, name) for name in shard.nodes]
            rows.append([first, last, *nodes])
    return rows


def _node(topology: Topology, name: str) -> Result:
    host, port = topology.address(name) or ("", 0)
    return [host.encode(), port, id_of(name), []]


def _shards(topology: Topology, _args: list[Any]) -> Result:
    shards: list[Result] = []
    for shard in topology.parts():
        borders: list[Result] = list(chain.from_iterable(shard.slots))
        nodes = [_member(topology, name, leads=position == 0) for position, name in enumerate(shard.nodes)]
        shards.append({"slots": borders, "nodes": nodes})
    return shards


def _member(topology: Topology, name: str, *, leads: bool) -> Result:
    host, port = topology.address(name) or ("", 0)
    return {
        "id": id_of(name),
        "port": port,
        "ip": host.encode(),
        "endpoint": host.encode(),
        "role": b"master" if leads else b"replica",
        "replication-offset": 0,
        "health": b"online",
    }


def _nodes(topology: Topology, _args: list[Any]) -> Result:
    """Returns a line for each node that leads a shard.

    A node that leads some shards and serves reads of others is listed as a master, because Redis has no role
    for both.
    """
    slots_by_leader: dict[str, list[str]] = {}
    for shard in topology.parts():
        pieces = (f"{first}-{last}" if first < last else f"{first}" for first, last in shard.slots)
        slots_by_leader.setdefault(shard.nodes[0], []).extend(pieces)
    lines: list[str] = []
    for name, slots in slots_by_leader.items():
        host, port = topology.address(name) or ("", 0)
        flags = "myself,master" if name == topology.node else "master"
        head = f"{id_of(name).decode()} {host}:{port}@{port} {flags}"
        lines.append(f"{head} - 0 0 1 connected {' '.join(slots)}\n")
    return "".join(lines).encode()


def _info(topology: Topology, _args: list[Any]) -> Result:
    shards = list(topology.parts())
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


def _my_id(topology: Topology, _args: list[Any]) -> Result:
    return id_of(topology.node)


def _key_slot(_topology: Topology, args: list[Any]) -> Result:
    return Space().slot(args[0])


SUBCOMMANDS: Mapping[bytes, tuple[int, Callable[[Topology, list[Any]], Result]]] = {
    b"SLOTS": (0, _slots),
    b"SHARDS": (0, _shards),
    b"NODES": (0, _nodes),
    b"INFO": (0, _info),
    b"MYID": (0, _my_id),
    b"KEYSLOT": (1, _key_slot),
}
"""Each subcommand's number of arguments and function. COUNTKEYSINSLOT queries a shard (scatter_gather.py)."""
