"""Sums up a member's steps and messages once a second, for the page's diagrams. No protocol reads it."""

from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Final

from faultlab.contract.facts.shop import Progress, Work
from faultlab.contract.shop import Order

from .tasks import TICK_MS

_TICKS_PER_SUMMARY: Final = 1000 // TICK_MS
_MAX_STEPS: Final = 100
"""The limit on the steps in one summary. Further ones are only counted."""


class WorkLog:
    """Collects a member's work for the next summary. What has not been summed up yet is lost in a crash."""

    def __init__(self) -> None:
        self._offset: int | None = None
        self._is_waiting = False
        self._was_busy = False
        """Whether it has taken messages since it last said that none were left."""
        self._reset()

    def _reset(self) -> None:
        """Clears the steps and counts, to begin the next summary."""
        self._steps: list[Progress] = []
        self._published = Counter[str]()
        self._skipped = self._taken = self._ticks = self._waiting_ticks = 0

    def step(self, order: Order, result: str) -> None:
        """Notes a local transaction that has been committed or refused.

        Beyond `_MAX_STEPS` in one summary, transactions are only counted.
        """
        if len(self._steps) < _MAX_STEPS:
            self._steps.append(Progress(order.id, order.item, result))
        else:
            self._skipped += 1

    def record_published(self, recipients: Iterable[str]) -> None:
        """Notes one message for each of these roles."""
        self._published.update(recipients)

    def record_taken(self, next_offset: int | None) -> None:
        """Counts a message that was taken, and keeps the log's next offset, which is None for a queue."""
        self._taken += 1
        self._offset = next_offset

    @contextmanager
    def track_waiting(self) -> Iterator[None]:
        """Marks the time in which the member waits for a message."""
        self._is_waiting = True
        try:
            yield
        finally:
            self._is_waiting = False

    def tick(self) -> Work | None:
        """Counts a tick, and once a second returns a summary of the work and resets the counts.

        Returns None in between, and if there is nothing to say.
        """
        self._ticks += 1
        self._waiting_ticks += self._is_waiting
        if self._ticks < _TICKS_PER_SUMMARY:
            return None
        keeps_up = 2 * self._waiting_ticks > self._ticks
        work = Work(
            tuple(self._steps), self._skipped, dict(self._published), self._taken, self._offset, keeps_up
        )
        worth_reporting = work.steps or work.published or work.taken or (self._was_busy and keeps_up)
        self._was_busy = bool(work.taken) or (self._was_busy and not keeps_up)
        self._reset()
        return work if worth_reporting else None
