"""A consistent-hash ring. Each member has many points (virtual nodes), and a key belongs to the next point.

Karger and others, "Consistent Hashing and Random Trees" (1997). A joining member takes a little from all
others, a leaving member gives a little to each, and nothing else moves. The more points a member has, the
more equal the members' shares are.
"""

import hashlib
from bisect import bisect_left
from collections.abc import Iterable
from struct import unpack_from
from typing import NamedTuple

RING_BITS = 64
_POINTS_PER_HASH = 8
"""The ring points taken from one 512-bit hash."""


def hash_to_position(name: bytes) -> int:
    """Returns the ring position of a point or key with this name."""
    return int.from_bytes(hashlib.blake2b(name, digest_size=RING_BITS // 8).digest())


class Ring(NamedTuple):
    """The sorted positions of the ring's points, and the member that each belongs to."""

    positions: list[int]
    members: list[str]
    """Has one more element than `positions`: the first point's member is repeated, so that the ring wraps."""

    def find_owner(self, at: int) -> str:
        """Returns the member of the first point at or after the position `at`."""
        return self.members[bisect_left(self.positions, at)]


def build_ring(members: Iterable[str], virtual_nodes: int) -> Ring:
    """Builds a ring with `virtual_nodes` points per member, which depend only on its name."""
    owners: dict[int, str] = {}
    for member in members:
        hashes = (
            hashlib.blake2b(f"{member} #{first_point}".encode()).digest()
            for first_point in range(0, virtual_nodes, _POINTS_PER_HASH)
        )
        owners |= dict.fromkeys(unpack_from(f">{virtual_nodes}Q", b"".join(hashes)), member)
    positions = sorted(owners)
    return Ring(positions, [owners[point] for point in (*positions, *positions[:1])])
