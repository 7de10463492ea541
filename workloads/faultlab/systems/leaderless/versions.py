"""The versions of one key, and how two replicas' versions merge.

With last-writer-wins a record is the version with the highest timestamp. With vector clocks it is a dotted
version vector set: each version has a dot (actor, counter), and the record's clock covers every dot that it
has seen. A version that a record has seen but no longer holds was replaced.

Dynamo (section 4.4) has a plain vector clock for each version. The dots also keep apart two concurrent writes
that went through the same replica.
"""

from hashlib import blake2b
from typing import Annotated, NamedTuple

import msgspec

Clock = dict[str, Annotated[int, msgspec.Meta(ge=0)]]
"""A vector clock: the highest counter that has been seen of each actor."""


class Version(NamedTuple):
    """One write of a key. Versions compare field by field, so first by timestamp."""

    timestamp: int  # Microseconds, by the wall clock of the member that created the version.
    actor: str
    counter: int
    value: bytes | None  # None is a tombstone.


def last_writer_wins(ours: Version, theirs: Version) -> Version:
    """Returns the version with the later timestamp. The other is lost, even if it was really written later.

    Actor and counter break a tie, so that all replicas pick the same winner.
    """
    return max(ours, theirs)


class Record(msgspec.Struct, frozen=True, array_like=True):
    """What a replica knows of one key. Several versions are siblings: none was written knowing the others."""

    versions: tuple[Version, ...] = ()  # Oldest first.
    clock: Clock = {}  # Empty with last-writer-wins.

    @property
    def values(self) -> list[bytes]:
        """The distinct values, oldest first and without tombstones."""
        return list(dict.fromkeys(version.value for version in self.versions if version.value is not None))

    @property
    def timestamp(self) -> int:
        """The latest version's timestamp, or 0 for an empty record."""
        return self.versions[-1].timestamp if self.versions else 0

    def merge(self, other: Record) -> Record:
        """Combines two replicas' records, and keeps the versions that neither has replaced.

        Neither the order of merges nor a repeated one changes the result. That is why replicas converge,
        however their messages are reordered or duplicated.
        """
        if not self.clock and not other.clock:
            if not self.versions or not other.versions:
                return self if self.versions else other
            return Record((last_writer_wins(self.versions[-1], other.versions[-1]),))
        clock = dict(self.clock)
        for actor, counter in other.clock.items():
            clock[actor] = max(counter, clock.get(actor, 0))
        both = sorted({*self.versions, *other.versions})
        current = [version for version in both if not self.replaced(version) and not other.replaced(version)]
        return Record(tuple(current), clock)

    def replaced(self, version: Version) -> bool:
        """Returns whether this record has seen the version and dropped it because of a later write."""
        return version.counter <= self.clock.get(version.actor, 0) and version not in self.versions

    def update(self, context: Clock, actor: str, timestamp: int, value: bytes | None) -> Record:
        """Adds a version that replaces those which `context` covers: the ones that its writer had read.

        This record must have seen all of the actor's earlier dots, because the new clock claims so.
        """
        rest = self.merge(Record((), context))
        version = Version(timestamp, actor, rest.clock.get(actor, 0) + 1, value)
        return Record(tuple(sorted((*rest.versions, version))), rest.clock | {actor: version.counter})


def digest(*parts: object) -> int:
    """Returns a 64-bit hash that is the same on every member."""
    return int.from_bytes(blake2b(msgspec.msgpack.encode(parts, order="sorted"), digest_size=8).digest())


def encoded_size(value: object) -> int:
    """Returns the size of a value in MessagePack, in bytes."""
    return len(msgspec.msgpack.encode(value))
