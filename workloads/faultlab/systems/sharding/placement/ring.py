"""A ring on which members have many points each (virtual nodes); a place belongs to the next point.

Karger and others, "Consistent Hashing and Random Trees" (1997). A joining member takes a little from all
others, a leaving one gives a little to each, and nothing else moves. The more points a member has, the more
alike are the members' shares.
"""

import hashlib
from bisect import bisect_left
from collections.abc import Iterable
from struct import unpack_from
from typing import NamedTuple

RING_BITS = 64
_POINTS_OF_A_HASH = 8
"""The ring points taken from one 512-bit hash."""


def position(name: bytes) -> int:
    """Returns the ring position of a point or key with this name."""
    return int.from_bytes(hashlib.blake2b(name, digest_size=RING_BITS // 8).digest())


class Ring(NamedTuple):
    """Points in order, and whose they are."""

    positions: list[int]
    members: list[str]
    """One more than positions: behind the last point the first one's member comes again."""

    def owner(self, at: int) -> str:
        """The owner of the first point at or after this position."""
        return self.members[bisect_left(self.positions, at)]


def ring(members: Iterable[str], virtual_nodes: int) -> Ring:
    """Builds a ring with `virtual_nodes` points per member, which depend only on its name."""
    owners: dict[int, str] = {}
    for member in members:
        hashes = (
            hashlib.blake2b(f"{member} #{n}".encode()).digest()
            for n in range(0, virtual_nodes, _POINTS_OF_A_HASH)
        )
        owners |= dict.fromkeys(unpack_from(f">{virtual_nodes}Q", b"".join(hashes)), member)
    positions = sorted(owners)
    return Ring(positions, [owners[at] for at in (*positions, *positions[:1])])
