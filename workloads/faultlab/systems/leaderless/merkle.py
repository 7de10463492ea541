"""A Merkle tree over the keys that two replicas share (Dynamo, section 4.7).

Nodes are numbered as in a heap, and a key's hash selects its leaf. A node's hash is the XOR of those below,
so a write updates one path without reading the others.
"""

from collections import defaultdict
from collections.abc import Iterable

from .versions import digest

ROOT = 1
_FANOUT = 8
_LEAVES = _FANOUT**4


def is_leaf(node: int) -> bool:
    """Returns whether a node is on the lowest level, where the keys are."""
    return node >= _LEAVES


class MerkleTree:
    """A tree of hashes with the same shape on every member, so that two can be compared node by node."""

    def __init__(self) -> None:
        self.hashes: dict[int, int] = defaultdict(int)
        self._leaves: dict[int, dict[bytes, int]] = defaultdict(dict)

    def set(self, key: bytes, record_hash: int) -> None:
        """Sets the hash of a key's record, and updates the hashes from its leaf to the root.

        A hash of 0 removes the key.
        """
        node = _LEAVES + digest(key) % _LEAVES
        # XOR is its own inverse, so `change` takes the old hash out of a node and puts the new one in.
        change = self._leaves[node].pop(key, 0) ^ record_hash
        if record_hash:
            self._leaves[node][key] = record_hash
        while node:
            self.hashes[node] ^= change
            node //= _FANOUT

    def children(self, nodes: Iterable[int]) -> dict[int, int]:
        """Returns the hashes of the children of `nodes`, by node number."""
        hashes: dict[int, int] = {}
        for node in nodes:
            for child in range(node * _FANOUT, (node + 1) * _FANOUT):
                hashes[child] = self.hashes[child]
        return hashes

    def entries(self, leaves: Iterable[int]) -> dict[bytes, int]:
        """Returns the keys in `leaves` with the hashes of their records."""
        entries: dict[bytes, int] = {}
        for leaf in leaves:
            entries.update(self._leaves[leaf])
        return entries
