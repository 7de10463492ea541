"""Holds a run's raw logs within a size limit. Pure.

The onsets and heals of the faults divide each log into periods. Over the limit, the largest period loses its
middle. That keeps the lines around each onset and heal, a container's first and last lines, and a sample from
before the faults. A container that floods displaces only its own lines.
"""

import heapq
from bisect import bisect_right
from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import groupby
from typing import Final

import msgspec

from faultlab_operator.common.times import parse_wall_ns

MAX_RUN_BYTES: Final = 2 << 20
MAX_LINE_BYTES: Final = 8 << 10
"""Far more than is stored of a line, so that masking sees the whole of a secret that begins in that part."""
BLOCK_BYTES: Final = 4 << 10
BLOCK_OVERHEAD_BYTES: Final = 100
BASELINE_WEIGHT: Final = 3
"""The period before the first fault counts as this many times its size, so it is cut first."""


@dataclass(slots=True)
class Block:
    """Consecutive lines, each with its timestamp and line break. They are kept or dropped together."""

    time_ns: int
    data: bytes
    cut_before: bool

    @property
    def size(self) -> int:
        """The bytes that the block counts for: its data and a fixed overhead."""
        return len(self.data) + BLOCK_OVERHEAD_BYTES


@dataclass(slots=True)
class RawLog:
    """The unmasked log of one container instance."""

    blocks: list[Block] = field(default_factory=list)
    cut_after: bool = False


def parse_timestamp(line: bytes) -> int | None:
    """Returns the wall time in nanoseconds, or None for a line without one, such as a kubelet's error."""
    try:
        return parse_wall_ns(line[:40].partition(b" ")[0].decode())
    except ValueError, msgspec.ValidationError:
        return None


class LogBuffer:
    """The logs of one run."""

    def __init__(self, max_bytes: int = MAX_RUN_BYTES) -> None:
        self.fault_times_ns: Sequence[int] = ()
        """The onsets and heals so far, in order."""
        self._max_bytes = max_bytes
        self._logs: list[RawLog] = []
        self._size = 0

    def create_log(self) -> RawLog:
        """Returns a new, empty log that shares this buffer's size limit."""
        self._logs.append(RawLog())
        return self._logs[-1]

    def append(self, log: RawLog, lines: bytes) -> None:
        """Adds complete lines to the log in blocks, and trims all logs once they are well over the limit.

        The work is per block and not per line, so a flood costs little.
        """
        start = 0
        while start < len(lines):
            end = lines.rfind(b"\n", start, start + BLOCK_BYTES) + 1 or lines.index(b"\n", start) + 1
            data = lines[start : min(end - 1, start + MAX_LINE_BYTES)] + b"\n"
            start = end
            time_ns = parse_timestamp(data)
            if time_ns is not None:
                log.blocks.append(Block(time_ns, data, log.cut_after))
                self._size += log.blocks[-1].size
            log.cut_after = time_ns is None
        # Trimming visits every block, so it waits until there is enough to drop.
        if self._size > self._max_bytes * 1.5:
            self.trim()

    def trim(self) -> None:
        """Drops blocks until the logs fit the limit, and marks the cuts.

        Each block is taken from the middle of the largest period of any log, so that starts and ends remain.
        """
        largest: list[tuple[int, int, int, list[Block]]] = []
        for log in self._logs:
            for period, group in groupby(log.blocks, self._find_period):
                blocks = list(group)
                weight = BASELINE_WEIGHT if period == 0 else 1
                largest.append((-weight * sum(block.size for block in blocks), len(largest), weight, blocks))
        heapq.heapify(largest)
        while self._size > self._max_bytes:
            priority, order, weight, blocks = heapq.heappop(largest)
            dropped = blocks.pop(len(blocks) // 2)
            self._size -= dropped.size
            if blocks:
                heapq.heappush(largest, (priority + weight * dropped.size, order, weight, blocks))
            dropped.data = b""
        for log in self._logs:
            _remove_empty_blocks(log)

    def _find_period(self, block: Block) -> int:
        """Returns the index of the block's period: the number of fault times up to the block's time."""
        return bisect_right(self.fault_times_ns, block.time_ns)


def _remove_empty_blocks(log: RawLog) -> None:
    """Removes the log's emptied blocks, and marks a cut on the next block or at the log's end."""
    follows_cut = False
    for block in log.blocks:
        block.cut_before |= follows_cut
        follows_cut = not block.data
    log.cut_after |= follows_cut
    log.blocks = [block for block in log.blocks if block.data]
