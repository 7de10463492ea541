"""The write-ahead log's format: groups, each made durable by one write and one sync.

A segment is a file of a fixed size, initially zeros, that contains one group after another. A group begins at
a multiple of 512 bytes (SECTOR_BYTES) and pads its last sector with zeros, so a synced sector is never
written again. The header, little endian:

    magic         4 bytes  b"FLG1"
    header crc    uint32   CRC32C of the rest of the header, seeded with the log's salt
    number        uint64   the previous group's number plus one, also across segments
    offset        uint64   the group's offset in the file, so that a copy elsewhere is invalid
    segment       uint32   the file's number, for the same reason
    length        uint32   the length of the body
    zero sectors  uint32   how many of the group's sectors were written as all zeros
    body crc      uint32   CRC32C of the body and its padding
    previous      uint32   the previous group's header crc, so that a leftover group does not chain

The body is a MessagePack array, `GroupBody`. One CRC per group, and one call to encode or decode all its
entries, keep the cost of an entry at a tenth of a microsecond. The header lies within one sector, so it is
either complete or absent, and can be relied on even if the body is torn.

The salt is derived from the log's uuid, so clients' data cannot look like a group by accident or by design.
The first group of each segment has no salt, because it contains the uuid (`GroupBody.owner`).
"""

import struct
from typing import NamedTuple

import msgspec

from faultlab.systems.raft.core.configuration import Configuration
from faultlab.systems.raft.core.messages import Entry, HardState, NodeId

from ..checksum import crc32c, extend_crc32c

SECTOR_BYTES = 512
MAGIC = b"FLG1"
FORMAT = 2
"""The version of this format. Format 1 was a single file of records, each with its own CRC-32."""

_PREFIX = struct.Struct("<4sI")
_REST = struct.Struct("<QQIIIII")
HEADER_BYTES = _PREFIX.size + _REST.size

ZERO_SECTOR = bytes(SECTOR_BYTES)


class Owner(msgspec.Struct, frozen=True, array_like=True):
    """The log's identity, in the first group of each segment."""

    format: int
    cluster: str
    member: NodeId
    uuid: str
    """Generated with the directory.

    A peer that knows this id under another uuid can tell that data was lost.
    """
    bootstrap: Configuration
    """The configuration that this member started with, which is that of the snapshot of index 0."""
    segment_bytes: int
    """The size that this segment was given."""


class Reset(msgspec.Struct, frozen=True, array_like=True):
    """Records that a snapshot was installed: the log restarts after `index`, without any earlier entries."""

    index: int
    term: int


class GroupBody(msgspec.Struct, array_like=True, frozen=True):
    """The contents of a group, in the order in which they are replayed."""

    reset: Reset | None = None
    entries: list[Entry] = []
    """Each entry replaces the log from its index on."""
    hard_state: HardState | None = None
    peers: dict[NodeId, str] = {}
    """Newly learned uuids of peers, in addition to those of earlier groups."""
    owner: Owner | None = None


class GroupHeader(NamedTuple):
    """The header laid out in the module docstring; `crc` is the header's own checksum."""

    number: int
    offset: int
    segment: int
    length: int
    zero_sectors: int
    body_crc: int
    previous: int
    crc: int

    @property
    def end(self) -> int:
        """The offset at which the next group begins."""
        return pad_to_sectors(self.offset + HEADER_BYTES + self.length)


class WritePosition(NamedTuple):
    """The position of the next group, and the values that chain it to the previous one."""

    segment: int
    offset: int
    number: int
    previous: int
    salt: int

    def after(self, header: GroupHeader) -> WritePosition:
        """Returns the position that follows the group with this header."""
        return WritePosition(self.segment, header.end, header.number + 1, header.crc, self.salt)


_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(GroupBody).decode


def pad_to_sectors(size: int) -> int:
    """Returns `size` rounded up to whole sectors."""
    return -(-size // SECTOR_BYTES) * SECTOR_BYTES


def compute_salt(uuid: str) -> int:
    """Returns the initial value of a log's header CRCs."""
    return crc32c(uuid.encode())


def encode_body(body: GroupBody) -> bytes:
    """Encodes a group's body, which does not depend on the group's position."""
    return _encode(body)


def encode_group(position: WritePosition, body: bytes) -> tuple[bytes, GroupHeader]:
    """Returns the bytes of a group at `position`, padded to whole sectors, and the group's header."""
    length = len(body)
    size = pad_to_sectors(HEADER_BYTES + length)
    content = body + bytes(size - HEADER_BYTES - length)
    # The fast substring search rules out zero sectors, so the exact count is seldom needed.
    zeros = _count_zero_sectors_after_header(content) if ZERO_SECTOR in content else 0
    fields = (
        position.number,
        position.offset,
        position.segment,
        length,
        zeros,
        crc32c(content),
        position.previous,
    )
    rest = _REST.pack(*fields)
    crc = extend_crc32c(position.salt, rest)
    return b"".join((_PREFIX.pack(MAGIC, crc), rest, content)), GroupHeader._make((*fields, crc))


def read_header(data: bytes, offset: int, salt: int) -> GroupHeader | None:
    """Returns the header at byte `offset` of a segment; None unless there is one with a valid CRC.

    The caller must check that the header's `offset` and `segment` match where it was found.
    """
    if offset + HEADER_BYTES > len(data) or data[offset : offset + 4] != MAGIC:
        return None
    rest = data[offset + _PREFIX.size : offset + HEADER_BYTES]
    _, crc = _PREFIX.unpack_from(data, offset)
    if extend_crc32c(salt, rest) != crc:
        return None
    return GroupHeader._make((*_REST.unpack(rest), crc))


def is_body_intact(data: bytes, header: GroupHeader) -> bool:
    """Returns whether `data` contains the group's complete body, with the right checksum."""
    content = data[header.offset + HEADER_BYTES : header.end]
    return len(content) == header.end - header.offset - HEADER_BYTES and crc32c(content) == header.body_crc


def decode_body(data: bytes, header: GroupHeader) -> GroupBody:
    """Decodes the body of a complete group; raises ValueError if it is malformed."""
    start = header.offset + HEADER_BYTES
    try:
        return _decode(memoryview(data)[start : start + header.length])
    except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
        raise ValueError(f"its group {header.number} cannot be read ({error}); a newer version?") from error


def count_zero_sectors(data: bytes, start: int, end: int) -> int:
    """Counts the all-zero sectors from `start`, which must be a sector boundary, up to `end`."""
    return sum(
        data[offset : offset + SECTOR_BYTES] == ZERO_SECTOR for offset in range(start, end, SECTOR_BYTES)
    )


def _count_zero_sectors_after_header(content: bytes) -> int:
    """Counts the all-zero sectors of a group's content, skipping the sector shared with the header."""
    return count_zero_sectors(content, SECTOR_BYTES - HEADER_BYTES, len(content))
