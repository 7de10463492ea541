"""The store's settings, durable state and messages."""

from typing import Annotated, Literal

import msgspec

from faultlab.runtime.hosted.protocol import Message

from .versions import Clock, Record

Positive = Annotated[int, msgspec.Meta(ge=1)]


class Settings(msgspec.Struct, frozen=True, rename="camel"):
    """The store's settings. The QuorumStore's spec explains each."""

    copies: Positive = 3
    write_quorum: Positive = 2
    read_quorum: Positive = 2
    versions: Literal["lastWriterWins", "vectorClocks"] = "lastWriterWins"
    read_repair: Literal["blocking", "background", "none"] = "blocking"
    sloppy: bool = False
    hints: bool = True
    anti_entropy_ms: Annotated[int, msgspec.Meta(ge=0)] = 1000
    tombstones_ms: Positive = 60_000
    timeout_ms: Annotated[int, msgspec.Meta(ge=100, le=2500)] = 800


class DurableState(msgspec.Struct, frozen=True):
    """What a member saves besides its rows."""

    actors: int = 0  # How many actor names this member has used.


class Row(msgspec.Struct, frozen=True, array_like=True):
    """Stored under (owner, key). A row whose owner is another member is a hint."""

    record: Record = Record()
    actor: str = ""  # The name under which this row creates dots.


class Ping(Message):
    """Shows that the sender is alive."""


class Get(Message):
    """A coordinator asks a replica for its record of a key."""

    operation: int
    key: bytes


class Got(Message):
    """The reply to a Get, which counts towards R."""

    operation: int
    record: Record


class Update(Message):
    """Asks one replica to give a write its dot."""

    operation: int
    owner: str
    key: bytes
    context: Clock | None  # None replaces whatever the replica has.
    value: bytes | None


class Updated(Message):
    """The reply to an Update: the record with the new version."""

    operation: int
    record: Record | None  # None: refused, because the key has too many siblings.


class Put(Message):
    """Asks a replica to store a record. If `owner` is another member, the replica keeps it as a hint."""

    operation: int
    owner: str
    key: bytes
    record: Record


class Stored(Message):
    """The reply to a Put, which counts towards W. It leaves only once the record is on disk."""

    operation: int


class Handoff(Message):
    """Delivers hints to their owner."""

    records: dict[bytes, Record]


class HandedOff(Message):
    """The owner confirms a Handoff, with the hash of each record that it received."""

    digests: dict[bytes, int]


class Hashes(Message):
    """Nodes of one level of the sender's Merkle tree."""

    nodes: dict[int, int]


class Leaves(Message):
    """The sender's keys in the leaves that differ."""

    leaves: list[int]
    entries: dict[bytes, int]


class Repair(Message):
    """The sender's records that differ, and the keys for which it wants the receiver's."""

    records: dict[bytes, Record]
    wanted: list[bytes]


Messages = Ping | Get | Got | Update | Updated | Put | Stored | Handoff | HandedOff | Hashes | Leaves | Repair
