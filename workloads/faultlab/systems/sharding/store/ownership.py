"""Which places a group owns, and which are on their way to it or from it: a part of its replicated state.

The rules, from which it follows that no place is ever owned twice:

- Places are owned by the group that was founded with them, until it has closed them for a move.
- The target of a move begins to own them with `finish`, an entry of its own log, which its source sends only
  after it has closed them. Whether a move is finished or refused is decided there, once: the first entry that
  says so counts.
- The source opens its places again only when the target has refused.

A group takes part in one move at a time.
"""

from collections.abc import Callable
from typing import Literal, TypeAlias

import msgspec

from ..placement.intervals import NOTHING, Intervals, holds
from ..placement.shard_map import GroupId
from ..placement.space import HASHES, SLOTS, Space, hashed_part

Settlement: TypeAlias = Literal["gave", "kept", "took", "refused"]

MAX_SETTLED = 256
"""The number of finished moves that are remembered, so that retries get the same answer."""


class Giving(msgspec.Struct, array_like=True):
    """The source's side."""

    move: int
    places: Intervals
    to: GroupId
    closed: bool = False
    """These places are served by nobody, until the target has decided."""
    changed: dict[bytes, int] = {}
    """Keys that were written since the move began, and the index of the last write of each."""


class Taking(msgspec.Struct, array_like=True, omit_defaults=True):
    """The target's side."""

    move: int
    places: Intervals
    source: GroupId
    last: int = 0
    """The number of the part that came last; one with a lower number comes from a leader of before."""
    copied: bytes | None = None
    """Every key up to this one was copied, as it was at some time since the move began."""
    chunked: int = 0
    """The number of the latest part that began to arrive in chunks."""


class Ownership(msgspec.Struct, array_like=True):
    """A group's ownership state."""

    space: Space
    owned: Intervals = NOTHING
    founded: bool = False
    giving: Giving | None = None
    taking: Taking | None = None
    gone: tuple[tuple[Intervals, GroupId], ...] = ()
    """Where places went that were owned once, the latest first."""
    settled: dict[int, Settlement] = {}
    map_version: int = 0
    """Members with an older map do not serve clients: they would take a part of a counter for the whole."""

    def settle(self, move: int, outcome: Settlement) -> None:
        """A move is over."""
        self.settled[move] = outcome
        while len(self.settled) > MAX_SETTLED:
            del self.settled[next(iter(self.settled))]

    def whereabouts(self, place: bytes) -> GroupId | None:
        """The group that a place went to; None where that is not known."""
        return next((to for intervals, to in self.gone if holds(intervals, place)), None)


_encoder = msgspec.msgpack.Encoder()
_decoder = msgspec.msgpack.Decoder(Ownership)


def encode_ownership(ownership: Ownership) -> bytes:
    """Encodes ownership for a snapshot."""
    return _encoder.encode(ownership)


def decode_ownership(data: bytes) -> Ownership:
    """Decodes ownership; raises msgspec.MsgspecError."""
    return _decoder.decode(data)


def key_filter(space: Space, places: Intervals) -> Callable[[bytes], bool]:
    """Whether a key lies in these places: made once for each change, as every command asks."""
    if space.kind == "keys":
        return lambda key: holds(places, key)
    slot_of = HASHES[space.hash]
    inside = bytearray(SLOTS)
    for start, end in places:
        first, last = int.from_bytes(start), SLOTS if end is None else int.from_bytes(end)
        inside[first:last] = b"\x01" * (last - first)

    def has(key: bytes) -> bool:
        return inside[slot_of(hashed_part(key) if b"{" in key else key)] == 1

    return has
