"""The token ranges that a group owns, and those moving to or from it. Part of its replicated state.

These rules ensure that no token ever has two owners:

- A group owns the ranges that it was founded with, until it closes them for a move.
- The target of a move starts to own the ranges with `finish`, an entry of its own log, which the source sends
  only after it has closed them. The target's log decides once whether a move is finished or refused: the
  first such entry counts.
- The source reopens its ranges only after the target has refused.

A group takes part in one move at a time.

Splitting a group in place is error-prone beside a membership change, so moving, splitting and merging are all
moves of ranges between groups. Ownership depends only on the two logs, so the directory may be stale. Group
ids are never reused, so leftover data cannot be mistaken for another group's.
"""

from collections.abc import Callable
from typing import Literal

import msgspec

from ..placement.intervals import NOTHING, Intervals, contains
from ..placement.shard_map import GroupId
from ..placement.space import HASHES, SLOTS, TokenSpace, extract_hash_tag
from .counters import Counters

type MoveOutcome = Literal["gave", "kept", "took", "refused"]

MAX_SETTLED = 256
"""The number of finished moves that are remembered, so that retries get the same reply."""


class OutgoingMove(msgspec.Struct, array_like=True):
    """The state of a move at its source. `places` are the token ranges that move."""

    move: int
    places: Intervals
    to: GroupId
    closed: bool = False
    """Whether the source has stopped serving the ranges. Nobody serves them until the target has decided."""
    changed: dict[bytes, int] = {}
    """Keys that were written since the move began, and the index of the last write of each."""


class IncomingMove(msgspec.Struct, array_like=True, omit_defaults=True):
    """The state of a move at its target. `places` are the token ranges that move."""

    move: int
    places: Intervals
    source: GroupId
    last: int = 0
    """The number of the latest batch. A batch with a lower number comes from a former leader."""
    copied: bytes | None = None
    """Every key up to this one was copied, as it was at some time since the move began."""
    chunked: int = 0
    """The number of the latest batch that began to arrive in chunks."""


class Lease(msgspec.Struct, frozen=True, array_like=True):
    """A node's right to serve reads of a key from its cache (leases.py)."""

    holder: str
    length_ms: int


class Ownership(msgspec.Struct, array_like=True):
    """A group's ownership state."""

    space: TokenSpace
    owned: Intervals = NOTHING
    founded: bool = False
    giving: OutgoingMove | None = None
    taking: IncomingMove | None = None
    gone: tuple[tuple[Intervals, GroupId], ...] = ()
    """The ranges that this group once owned, each with the group that it went to, latest first."""
    settled: dict[int, MoveOutcome] = {}
    """The outcome of each recently finished move."""
    map_version: int = 0
    """The minimum map version for serving clients.

    With an older map, a member would look for a key under a name that a rule has replaced.
    """
    leases: dict[bytes, dict[int, Lease]] = {}
    """The leases that are not released yet, by key and id. The id is the index of the granting entry."""

    counters: Counters = msgspec.field(default_factory=Counters)
    """The records of split counters, which move with their tokens."""

    def record_outcome(self, move: int, outcome: MoveOutcome) -> None:
        """Records how a move ended, and forgets the oldest outcomes beyond MAX_SETTLED."""
        self.settled[move] = outcome
        while len(self.settled) > MAX_SETTLED:
            del self.settled[next(iter(self.settled))]

    def find_new_owner(self, token: bytes) -> GroupId | None:
        """Returns the group to which this group gave a token; None if that is unknown."""
        return next((to for intervals, to in self.gone if contains(intervals, token)), None)


_encoder = msgspec.msgpack.Encoder()
_decoder = msgspec.msgpack.Decoder(Ownership)


def encode_ownership(ownership: Ownership) -> bytes:
    """Encodes ownership for a snapshot."""
    return _encoder.encode(ownership)


def decode_ownership(data: bytes) -> Ownership:
    """Decodes ownership; raises msgspec.MsgspecError."""
    return _decoder.decode(data)


def make_key_filter(space: TokenSpace, ranges: Intervals) -> Callable[[bytes], bool]:
    """Returns a fast test of whether a key lies in `ranges`. Build it once, since every command uses it."""
    if space.kind == "keys":
        return lambda key: contains(ranges, key)
    slot_of = HASHES[space.hash]
    inside = bytearray(SLOTS)
    for start, end in ranges:
        first, last = int.from_bytes(start), SLOTS if end is None else int.from_bytes(end)
        inside[first:last] = b"\x01" * (last - first)

    def contains_key(key: bytes) -> bool:
        return inside[slot_of(extract_hash_tag(key) if b"{" in key else key)] == 1

    return contains_key
