"""The note stored next to the trampoline, from which a later agent learns who owns a shift. Does no I/O."""

import hashlib
import struct
from typing import Final, NamedTuple

import msgspec

from faultlab_chaos.contract.wire import ClockInjection, PodRef

_FORMAT: Final = struct.Struct("<2s8s8sqi??q")
_MAGIC: Final = b"\xff\xff"
NOTE_BYTES: Final = _FORMAT.size


class Note(NamedTuple):
    """The owner, target and settings of a clock shift. Names are stored as digests, so the size is fixed."""

    owner: bytes
    target: bytes
    """Digest of the injection's id and the pod."""
    jump_ms: int
    drift_ppm: int
    wall: bool
    monotonic: bool
    began: int
    """The start time in monotonic nanoseconds."""

    @classmethod
    def of(cls, owner: str, injection: ClockInjection, pod: PodRef, began: int = 0) -> Note:
        """Builds the note for one pod's shift, hashing the names of the owner and the target."""
        target = hash_names(injection.id, pod.namespace, pod.name, pod.container_id)
        return cls(
            hash_names(owner),
            target,
            injection.jump_ms,
            injection.drift_ppm,
            injection.wall,
            injection.monotonic,
            began,
        )

    @classmethod
    def decode(cls, stored: bytes) -> Note | None:
        """Parses a stored note. Returns None if the bytes are no note."""
        magic, *fields = _FORMAT.unpack(stored)
        return cls(*fields) if magic == _MAGIC else None

    def encode(self) -> bytes:
        """Returns the note as fixed-size bytes that begin with a magic marker."""
        return _FORMAT.pack(_MAGIC, *self)

    @property
    def key(self) -> tuple[bytes, bytes]:
        """The identity of the clock shift: hashes of who requested it, and of the injection and pod."""
        return self.owner, self.target


def hash_names(*names: str) -> bytes:
    """Returns an 8-byte digest of the names."""
    return hashlib.sha256(msgspec.json.encode(names)).digest()[:8]
