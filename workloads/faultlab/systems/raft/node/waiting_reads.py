"""Pending linearizable reads: they wait for the leader's round (thesis, 6.4), then for the state machine.

A read changes nothing, so every failure is definite.
"""

import msgspec

from faultlab.runtime.resp.encoder import error_line
from faultlab.runtime.resp.handler import Slot
from faultlab.systems.raft.kv.store import KeyValueStore

MAX_WAITING_READS = 65_536
"""Limit on waiting reads per member. The host refuses more with -BUSY."""

LOST = error_line("NOTLEADER this member lost its leadership before the read; nothing happened")
NOT_CONFIRMED = error_line("NOTLEADER this member could not confirm in time that it leads; nothing happened")

Read = tuple[bytes, Slot]


class ReadBatch(msgspec.Struct):
    """The reads of one loop iteration, which a single round confirms."""

    reads: list[Read]
    term: int
    deadline_s: float
    at_least: int = 0
    """The index that must be applied first, whatever the read round returns."""
    index: int | None = None
    """The index that must be applied before the reads are served; None until the round is confirmed."""


class WaitingReads:
    """One member's pending batches of reads, by the context that identifies them to the core."""

    def __init__(self, member: str, store: KeyValueStore) -> None:
        self._member = member
        self._store = store
        self._batches: dict[int, ReadBatch] = {}
        self._last_context = 0
        self._confirmed: list[int] = []
        self.read_count = 0
        """The number of waiting reads in all batches."""

    def __len__(self) -> int:
        return len(self._batches)

    def add(self, reads: list[Read], term: int, deadline_s: float, min_index: int = 0) -> int:
        """Adds a batch that waits at least for entry `min_index`, and returns its context for
        `Raft.read_index`.
        """
        self._last_context += 1
        self._batches[self._last_context] = ReadBatch(reads, term, deadline_s, min_index)
        self.read_count += len(reads)
        return self._last_context

    def confirm(self, context: int, index: int) -> None:
        """Records that a batch's reads are linearizable once `index` and the batch's `at_least` are applied.

        An unknown `context` is ignored.
        """
        batch = self._batches.get(context)
        if batch is not None:
            batch.index = max(index, batch.at_least)
            self._confirmed.append(context)

    def serve_ready(self) -> None:
        """Serves every confirmed batch whose index the store has applied."""
        if not self._confirmed:
            return
        applied = self._store.applied_index
        store = self._store
        later: list[int] = []
        for context in self._confirmed:
            batch = self._batches.get(context)
            if batch is None or batch.index is None:
                continue
            if batch.index > applied:
                later.append(context)
                continue
            del self._batches[context]
            self.read_count -= len(batch.reads)
            for command, slot in batch.reads:
                slot.resolve(store.read(command), self._member, batch.term)
        self._confirmed = later

    def fail(self, context: int, reply: str = LOST) -> None:
        """Removes the batch, if it is still pending, and answers each of its reads with `reply`."""
        batch = self._batches.pop(context, None)
        if batch is not None:
            self.read_count -= len(batch.reads)
            for _, slot in batch.reads:
                slot.resolve(reply, None, None)

    def expire(self, now_s: float) -> None:
        """Fails timed-out reads; a partitioned leader never gets its round confirmed."""
        for context in [context for context, batch in self._batches.items() if batch.deadline_s <= now_s]:
            self.fail(context, NOT_CONFIRMED)
