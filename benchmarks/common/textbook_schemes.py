"""Textbook schemes that map keys directly to nodes. Used only for comparison.

Each takes all keys and all nodes, and returns the node of each key. What matters is how many keys move when a
node joins or leaves (`share_moved`), and how unequal the nodes' shares are (`max_to_mean`).

- `modulo`: the hash of the key modulo the number of nodes. Even, but almost every key moves.
- `hash_ring`: Karger and others (1997). About one key in n moves. More virtual nodes make it more even.
- `bounded_ring`: Mirrokni, Thorup and Zadimoghaddam (2016). A full node passes keys on to the next, so no
  share exceeds the bound, and a few more keys move.
- `jump`: Lamping and Veach (2014). Even, needs no memory and moves the minimum, but only the last node may
  leave.
- `rendezvous`: Thaler and Ravishankar (1996). Each key ranks all nodes and takes the first. Even, and moves
  the minimum whichever node leaves, but computes a hash for every node and key.
"""

from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Sequence
from math import ceil

from faultlab.systems.sharding.placement.ring import build_ring, hash_to_position

type Scheme = Callable[[Sequence[bytes], Sequence[str]], list[str]]

VIRTUAL_NODES = 100
LOAD_BOUND = 1.1
"""No node gets more than this multiple of the mean."""


def modulo(keys: Sequence[bytes], nodes: Sequence[str]) -> list[str]:
    """Places keys by hash modulo the number of nodes."""
    return [nodes[hash_to_position(key) % len(nodes)] for key in keys]


def hash_ring(keys: Sequence[bytes], nodes: Sequence[str], virtual_nodes: int = VIRTUAL_NODES) -> list[str]:
    """Places each key on the node with the next point on the ring."""
    points = build_ring(nodes, virtual_nodes)
    return [points.find_owner(hash_to_position(key)) for key in keys]


def bounded_ring(
    keys: Sequence[bytes],
    nodes: Sequence[str],
    virtual_nodes: int = VIRTUAL_NODES,
    bound: float = LOAD_BOUND,
) -> list[str]:
    """Places each key on the next node on the ring that has room, so the order of the keys matters."""
    points = build_ring(nodes, virtual_nodes)
    room = dict.fromkeys(nodes, ceil(max(1.0, bound) * len(keys) / len(nodes)))
    placed: list[str] = []
    for key in keys:
        index = bisect_left(points.positions, hash_to_position(key))
        while not room[node := points.members[index]]:
            index = (index + 1) % len(points.positions)
        room[node] -= 1
        placed.append(node)
    return placed


def jump(keys: Sequence[bytes], nodes: Sequence[str]) -> list[str]:
    """Places keys by jump consistent hash."""
    return [nodes[jump_bucket(hash_to_position(key), len(nodes))] for key in keys]


def jump_bucket(key: int, buckets: int) -> int:
    """Jump consistent hash: maps a 64-bit key to one of `buckets`."""
    bucket, next_bucket = -1, 0
    while next_bucket < buckets:
        bucket = next_bucket
        key = (key * 2862933555777941757 + 1) % 2**64
        next_bucket = int((bucket + 1) * (2**31 / ((key >> 33) + 1)))
    return bucket


def rendezvous(keys: Sequence[bytes], nodes: Sequence[str]) -> list[str]:
    """Places each key on the node whose name, together with the key, has the highest hash."""
    prefixes = {node: node.encode() + b" " for node in nodes}
    return [max(prefixes, key=lambda node: hash_to_position(prefixes[node] + key)) for key in keys]


SCHEMES: dict[str, Scheme] = {
    "modulo": modulo,
    "ring": hash_ring,
    "bounded ring": bounded_ring,
    "jump": jump,
    "rendezvous": rendezvous,
}


def share_moved(before: Sequence[str], after: Sequence[str]) -> float:
    """Returns the share of keys whose node differs between two placements."""
    return sum(old != new for old, new in zip(before, after, strict=True)) / len(before)


def max_to_mean(placed: Sequence[str], nodes: Sequence[str]) -> float:
    """Returns the number of keys on the fullest node, divided by the mean."""
    return max(Counter(placed).values()) * len(nodes) / len(placed)
