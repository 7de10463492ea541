"""Classifies the end of a log by etcd's rule: a torn tail is truncated, a damaged one refused.

A group is written only after the previous one was synced. So an invalid group is classified like this:

- Damaged, if any piece of a later group exists, because the invalid group had then been synced.
- Torn, if it is the last group, and the file ends within it or it has zero sectors that were not written as
  zeros. That is what a power cut leaves of an unsynced write, whose sectors arrive in any order.
- Damaged, if it is the last group and anything else is wrong with it, because no power cut does that. The
  same goes for non-zero bytes where a group would begin, except for a few flipped bits in an unwritten
  sector.

This assumes that a sector is written completely or not at all. An unwritten sector contains zeros: a segment
starts as zeros, and whatever a crash left after the log's end is zeroed before the log continues.

One case is undetectable: the last group was synced, and afterwards the disk zeroed some of it or the file was
cut. That is classified as torn (docs/contributing/raft-storage.md).

Truncating damaged data could elect a leader that lacks a committed entry. See Pillai et al., "All File
Systems Are Not Created Equal" (OSDI 2014), and Alagappan et al., "Protocol-Aware Recovery for Consensus-Based
Storage" (FAST 2018).
"""

from typing import Literal

import msgspec

from .groups import (
    MAGIC,
    SECTOR_BYTES,
    GroupHeader,
    WritePosition,
    count_zero_sectors,
    is_body_intact,
    read_header,
)

type Verdict = Literal["clean", "torn", "damaged"]

MAX_STRAY_BYTES = 4
"""The first sector of a group has more non-zero bytes than this, even if some bits have flipped."""

_ZEROS = bytes(1024 * 1024)


class Tail(msgspec.Struct, frozen=True):
    """Describes the bytes from `offset` on, which are not a complete group."""

    verdict: Verdict
    offset: int
    what: str
    """A readable explanation; empty if the tail is clean."""
    end: int
    """The offset after the last non-zero byte; `offset` if there are only zeros."""


def find_group_at(data: bytes, position: WritePosition) -> GroupHeader | None:
    """Returns the header of the intact group at `position`, if it chains to the previous group; else None."""
    header = _read_chained_header(data, position)
    return header if header is not None and is_body_intact(data, header) else None


def classify_tail(data: bytes, position: WritePosition) -> Tail:
    """Classifies the rest of the last segment from `position`, where there is no complete group.

    The tail is "clean" if it is all zeros, "torn" if it is an unfinished write, and otherwise "damaged".
    """
    offset = position.offset
    end = _find_content_end(data, offset)
    if end == offset:
        return Tail("clean", offset, "", end)
    verdict, explanation = _classify_invalid_group(data, position, end)
    return Tail(verdict, offset, explanation, end)


def _classify_invalid_group(data: bytes, position: WritePosition, end: int) -> tuple[Verdict, str]:
    """Returns "torn" if the invalid group at `position` can be an unfinished write, else "damaged", and an
    explanation. Only zeros follow `end`.
    """
    offset = position.offset
    number = position.number
    proof = _find_proof_of_damage(data, position)
    if proof is not None:
        return "damaged", proof
    header = _read_chained_header(data, position)
    if header is None:
        if offset + SECTOR_BYTES > len(data):
            return "torn", f"the file ends in the header of group {number}"
        if SECTOR_BYTES - data.count(0, offset, offset + SECTOR_BYTES) <= MAX_STRAY_BYTES:
            return "torn", f"the first sector of group {number} was never written"
        return "damaged", f"the header of group {number} is not what was written, in a sector that was"
    if header.end > len(data):
        return "torn", f"the file ends in group {number}"
    if end > header.end:
        return "damaged", (
            f"group {number} is not as it was written, and something was written behind it, at byte"
            f" {header.end}, which was done only after it had been synced"
        )
    missing = count_zero_sectors(data, offset, header.end) - header.zero_sectors
    if missing > 0:
        return "torn", f"{missing} of the sectors of group {number} were never written"
    return "damaged", f"group {number} is not what was written, though all of its sectors were"


def _read_chained_header(data: bytes, position: WritePosition) -> GroupHeader | None:
    """Returns the header at `position` if it belongs there and chains to the previous group; else None."""
    header = read_header(data, position.offset, position.salt)
    if header is None or (header.segment, header.offset) != (position.segment, position.offset):
        return None
    return header if (header.number, header.previous) == (position.number, position.previous) else None


def _find_proof_of_damage(data: bytes, position: WritePosition) -> str | None:
    """Returns evidence from later headers that the group at `position` is damaged, or None.

    A header is enough: it lies in one sector, and was written after all earlier groups were synced.
    """
    number = position.number
    at = position.offset
    while (at := data.find(MAGIC, at + 1)) >= 0:
        header = read_header(data, at, position.salt) if at % SECTOR_BYTES == 0 else None
        if header is None or header.segment != position.segment or header.number < number:
            continue
        if header.number == number:
            return f"the header of group {number}, which belongs to byte {header.offset}, is at byte {at}"
        return (
            f"group {number} is not as it was written, and of group {header.number}, which was written only"
            f" after it had been synced, there is the header at byte {at}"
        )
    return None


def _find_content_end(data: bytes, start: int) -> int:
    """Returns the offset after the last non-zero byte from `start` on; `start` if there is none."""
    end = len(data)
    while end > start:
        begin = max(start, end - len(_ZEROS))
        chunk = data[begin:end]
        if chunk != _ZEROS[: end - begin]:
            return begin + len(chunk.rstrip(b"\0"))
        end = begin
    return start
