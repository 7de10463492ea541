"""Textbook schemes that map keys directly to nodes. Used only for comparison.

Each takes all keys and all nodes, and answers with the node of each key. What counts is how many keys move
when a node joins or leaves (`moved`), and how unlike the nodes' shares are (`max_to_mean`).

- `modulo`: the hash of the key modulo the number of nodes. Even, and almost everything moves.
- `hash_ring`: Karger and others (1997). About one part in n moves; shares are the more alike the more virtual
  nodes there are.
- `bounded_ring`: Mirrokni, Thorup and Zadimoghaddam (2016). A full node lets keys go on to the next: no
  share above the bound, and a few more keys move.
- `jump`: Lamping and Veach (2014). Even, needs no memory, moves the least; but only the last node may leave.
- `rendezvous`: Thaler and Ravishankar (1996). Each key ranks all nodes and takes its first: even, moves the
  least, whichever node leaves; asks all nodes for each key.
"""

from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Sequence
from math import ceil
from typing import TypeAlias

from .ring import position, ring

Way: TypeAlias = Callable[[Sequence[bytes], Sequence[str]], list[str]]

VIRTUAL_NODES = 100
LOAD_BOUND = 1.1
"""No node gets more than this multiple of the mean."""


def modulo(keys: Sequence[bytes], nodes: Sequence[str]) -> list[str]:
    """Places keys by hash modulo the number of nodes."""
    return [nodes[position(key) % len(nodes)] for key in keys]


def hash_ring(keys: Sequence[bytes], nodes: Sequence[str], virtual_nodes: int = VIRTUAL_NODES) -> list[str]:
    """The next point on the ring."""
    points = ring(nodes, virtual_nodes)
    return [points.owner(position(key)) for key in keys]


def bounded_ring(
    keys: Sequence[bytes],
    nodes: Sequence[str],
    virtual_nodes: int = VIRTUAL_NODES,
    bound: float = LOAD_BOUND,
) -> list[str]:
    """The next point on the ring whose node has room. The order of the keys matters."""
    points = ring(nodes, virtual_nodes)
    room = dict.fromkeys(nodes, ceil(max(1.0, bound) * len(keys) / len(nodes)))
    placed = []
    for key in keys:
        at = bisect_left(points.positions, position(key))
        while not room[node := points.members[at]]:
            at = (at + 1) % len(points.positions)
        room[node] -= 1
        placed.append(node)
    return placed


def jump(keys: Sequence[bytes], nodes: Sequence[str]) -> list[str]:
    """Places keys by jump consistent hash."""
    return [nodes[jump_bucket(position(key), len(nodes))] for key in keys]


def jump_bucket(key: int, buckets: int) -> int:
    """Jump consistent hash: maps a 64-bit key to one of `buckets`."""
    bucket, following = -1, 0
    while following < buckets:
        bucket = following
        key = (key * 2862933555777941757 + 1) % 2**64
        following = int((bucket + 1) * (2**31 / ((key >> 33) + 1)))
    return bucket


def rendezvous(keys: Sequence[bytes], nodes: Sequence[str]) -> list[str]:
    """The node whose name gives the highest hash together with the key's."""
    names = [(node.encode() + b" ", node) for node in nodes]
    return [max(names, key=lambda name: position(name[0] + key))[1] for key in keys]


WAYS: dict[str, Way] = {
    "modulo": modulo,
    "ring": hash_ring,
    "bounded ring": bounded_ring,
    "jump": jump,
    "rendezvous": rendezvous,
}


def moved(before: Sequence[str], after: Sequence[str]) -> float:
    """The share of keys that are elsewhere now."""
    return sum(old != new for old, new in zip(before, after, strict=True)) / len(before)


def max_to_mean(placed: Sequence[str], nodes: Sequence[str]) -> float:
    """The keys of the fullest node, relative to the mean."""
    return max(Counter(placed).values()) * len(nodes) / len(placed)
