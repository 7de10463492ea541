"""The store's settings, durable state and messages."""

from typing import Literal, NamedTuple

import msgspec

from faultlab.runtime.hosted.protocol import Message

Clock = dict[str, int]
"""A version vector: for each site, the timestamp of the latest of its writes that is covered."""
DataType = Literal["counter", "list", "set", "value"]


class Settings(msgspec.Struct, frozen=True, rename="camel"):
    """The store's settings. The MultiLeaderStore's spec explains each."""

    conflicts: Literal["lastWriterWins", "keepBoth", "merge"] = "lastWriterWins"
    delivery: Literal["causal", "asItComes"] = "causal"


class DurableState(msgspec.Struct, frozen=True):
    """How far a site has got. It is saved together with the writes, so a crash cannot separate them."""

    applied: Clock = {}  # The latest write of each site that is applied here.
    positions: dict[str, int] = {}  # The same for each incoming stream, named SITE/NUMBER.
    has_lost_writes: bool = False  # The site once had writes that nobody will send again.


class Version(NamedTuple):
    """One write's value. Versions compare by timestamp."""

    timestamp: int  # Unique among all sites, so it also identifies the write.
    site: str
    value: bytes | None  # None is a tombstone.


class Register(msgspec.Struct, frozen=True, array_like=True, tag_field="row"):
    """A multi-value register: the versions that no write has replaced, oldest first."""

    versions: tuple[Version, ...] = ()
    replaced: Clock = {}  # Also covers versions that have yet to arrive.


class Write(msgspec.Struct, frozen=True, array_like=True, tag_field="row"):
    """A new version for one register of a key."""

    key: bytes
    type: DataType
    part: bytes  # Which of the key's registers.
    version: Version
    replaces: Clock  # Covers the register's versions that this one overwrites.
    after: Clock  # Its causes: all that its site had applied.
    seen: Clock  # The writes to this key that its site knew of. Only to report conflicts, as is `base`.
    base: int  # The timestamp of the latest version that the register had.


class Batch(Message):
    """The oldest writes of one stream that the receiver has not confirmed."""

    stream: int
    writes: list[Write]
    confirmed: int = 0
    """The receiver has confirmed all of the sender's writes up to this timestamp, in every stream."""


class Applied(Message):
    """Confirms that the sender has applied and saved a stream's writes up to `timestamp`."""

    stream: int
    timestamp: int


Messages = Batch | Applied
