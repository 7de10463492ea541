"""CLUSTER and its subcommands, as far as clients of Redis Cluster ask for them."""

from collections.abc import Callable, Mapping
from typing import Any

from faultlab.runtime.resp.encoder import Result, error_line

from ..placement.space import SLOTS, Space
from .topology import Topology, id_of

NO_SLOTS = error_line(
    "ERR This instance has cluster support disabled: clients can keep a map of a store whose partitioning is"
    " hash, consistentHash or directory with the hash function crc16"
)


def answer(topology: Topology, args: list[Any]) -> Result:
    """Answers CLUSTER with these arguments; commands.py has checked their number."""
    if not topology.speaks_slots:
        return NO_SLOTS
    return SUBCOMMANDS[args[0]][1](topology, args[1:])


def _slots(topology: Topology, _args: list[Any]) -> Result:
    return [
        [first, last, *[_node(topology, name) for name in part.nodes]]
        for part in topology.parts()
        for first, last in part.slots
    ]


def _node(topology: Topology, name: str) -> Result:
    host, port = topology.address(name) or ("", 0)
    return [host.encode(), port, id_of(name), []]


def _shards(topology: Topology, _args: list[Any]) -> Result:
    return [
        {
            "slots": [border for piece in part.slots for border in piece],
            "nodes": [_member(topology, name, leads=not at) for at, name in enumerate(part.nodes)],
        }
        for part in topology.parts()
    ]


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
    """A line for each node that leads a shard. A node that leads some and answers reads of others is one that
    leads: Redis has no word for both."""
    led: dict[str, list[str]] = {}
    for part in topology.parts():
        pieces = (f"{first}-{last}" if first < last else f"{first}" for first, last in part.slots)
        led.setdefault(part.nodes[0], []).extend(pieces)
    lines = []
    for name, slots in led.items():
        host, port = topology.address(name) or ("", 0)
        flags = "myself,master" if name == topology.node else "master"
        where = f"{id_of(name).decode()} {host}:{port}@{port} {flags}"
        lines.append(f"{where} - 0 0 1 connected {' '.join(slots)}\n")
    return "".join(lines).encode()


def _info(topology: Topology, _args: list[Any]) -> Result:
    parts = list(topology.parts())
    slots = sum(last - first + 1 for part in parts for first, last in part.slots)
    fields = {
        "cluster_enabled": 1,
        "cluster_state": "ok" if slots == SLOTS else "fail",
        "cluster_slots_assigned": slots,
        "cluster_slots_ok": slots,
        "cluster_slots_pfail": 0,
        "cluster_slots_fail": 0,
        "cluster_known_nodes": len({name for part in parts for name in part.nodes}),
        "cluster_size": len({part.nodes[0] for part in parts}),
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
"""With the number of their arguments. COUNTKEYSINSLOT has to ask a shard (scatter_gather.py)."""
