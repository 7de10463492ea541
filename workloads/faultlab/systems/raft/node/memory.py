"""Divides a process's memory limit between its data and its log, and refuses writes at the data's bound.

The leader decides before it proposes. The state machine never refuses for lack of memory, so members with
different limits or versions apply the same log alike, and a store that is beyond its bound still opens.
"""

from collections import deque

from faultlab.systems.raft.kv.growth import estimate_growth
from faultlab.systems.raft.kv.store import KeyValueStore

UNLIMITED = 2**62
_PROGRAM_BYTES = 64 * 1024 * 1024
"""The memory of the interpreter, the libraries and the buffers."""


class MemoryBudget:
    """How much memory the data and the log of one process may take."""

    def __init__(self, limit_bytes: int | None = None) -> None:
        self.is_limited = limit_bytes is not None
        limit_bytes = limit_bytes or UNLIMITED
        usable_bytes = max(limit_bytes - _PROGRAM_BYTES, limit_bytes // 4)
        self.max_data_bytes = usable_bytes // 3
        """The bound on the data. A member holds its data twice while it loads a leader's snapshot, and while
        it writes a snapshot of values that clients replace."""
        self.snapshot_log_bytes = usable_bytes // 8
        """The memory of the entries after a snapshot at which the next one is due. A member holds all of them
        when it starts, and a leader while a follower lacks them."""
        self.max_log_bytes = 2 * self.snapshot_log_bytes
        """The memory of those entries at which writes are refused until the next snapshot is written."""

    def measure_room(self, store: KeyValueStore) -> int:
        """Returns the bytes by which `store` may still grow; negative beyond the bound."""
        return self.max_data_bytes - store.used_bytes

    def describe(self, used_bytes: int) -> dict[str, object]:
        """Returns the Memory section of INFO, in which a bound of 0 means none, as in Redis."""
        return {
            "used_memory": used_bytes,
            "maxmemory": self.max_data_bytes if self.is_limited else 0,
            "maxmemory_policy": "noeviction",
        }

    def collect_gauges(self, used_bytes: int) -> dict[str, tuple[str, float]]:
        """Returns the gauges of the data's size and bound by name, each as (help text, value)."""
        return {
            "kv_used_bytes": ("Estimated memory of the data held.", used_bytes),
            "kv_max_bytes": (
                "The bound on that memory, at which writes get -OOM; 0 without a memory limit.",
                self.max_data_bytes if self.is_limited else 0,
            ),
        }


class WriteLimiter:
    """Admits a leader's writes while its store has room for them and for those that are not applied yet."""

    def __init__(self, budget: MemoryBudget, store: KeyValueStore) -> None:
        self._budget = budget
        self._store = store
        self._batches: deque[tuple[tuple[int, int], int]] = deque()
        """The (term, last index) and the growth of each proposed batch that may not be applied yet."""
        self._reserved_bytes = 0

    def count_reserved(self, term: int) -> int:
        """Returns the growth that the writes proposed in `term` will still cause."""
        batches = self._batches
        applied = (term, self._store.applied_index)
        while batches and batches[0][0] <= applied:
            self._reserved_bytes -= batches.popleft()[1]
        return self._reserved_bytes

    def admit(self, writes: list[bytes], term: int) -> tuple[list[int], int]:
        """Returns the positions of the writes that must be refused, and the growth that the others cause.

        As in Redis, the write that reaches the bound is the last one to be accepted. It may not exceed the
        bound by more than a quarter, because many small members take far more memory than their command.
        """
        room = self._budget.measure_room(self._store) - self.count_reserved(term)
        total = sum(map(estimate_growth, writes))
        if total < room:
            return [], total
        refused: list[int] = []
        total = 0
        for position, growth in enumerate(map(estimate_growth, writes)):
            if total < room and total + growth <= room + self._budget.max_data_bytes // 4:
                total += growth
            elif growth and not self._store.has_reply(writes[position]):
                refused.append(position)
        return refused, total

    def reserve(self, growth: int, term: int, last_index: int) -> None:
        """Counts a proposed batch's growth as used until its last entry is applied, or its term is over."""
        self._batches.append(((term, last_index), growth))
        self._reserved_bytes += growth
