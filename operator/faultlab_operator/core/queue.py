"""A work queue that never reconciles the same object concurrently: the last step of the path in `watch.py`.

Invariants:

- Each key has at most one reconcile running.
- No wake-up is lost: a wake-up during a reconcile causes another reconcile.
- A failing key backs off, and does not delay other keys.
"""

import asyncio
import heapq
import itertools
import logging
from collections import Counter, defaultdict
from collections.abc import Mapping
from typing import Final, Protocol

from faultlab_operator.core.clock import Clock
from faultlab_operator.core.keys import Key
from faultlab_operator.errors import OperatorError

log = logging.getLogger(__name__)

MIN_INTERVAL_S: Final = 0.05
"""The minimum time between the starts of two reconciles of one key."""

BACKOFF_S: Final = (0.2, 0.5, 1.0, 2.0, 5.0, 10.0, 30.0)
"""The retry delays after consecutive failures of one key; the last one repeats."""

MAX_CONCURRENT_RECONCILES: Final = 16
"""How many keys are reconciled at once. Further keys wait for a free slot."""


class Reconciler(Protocol):
    """Makes the cluster match an object's spec. It is level-triggered: it gets a key, and no event.

    Example:

        class GreetingReconciler:
            def __init__(self, services: Services) -> None:
                self._services = services

            async def reconcile(self, key: Key) -> float | None:
                greeting = self._services.cache.get(*key)
                if greeting is None:
                    return None  # It was deleted.
                await self._services.kube.apply(build_config_map(greeting))
                return 60.0  # Run again in a minute, or sooner after a change.
    """

    async def reconcile(self, key: Key) -> float | None:
        """Reconciles the object with this key, which may have been deleted.

        Returns the seconds after which to reconcile it again even if nothing changes, or None to wait for a
        change. An exception causes a retry with backoff.
        """


class WorkQueue:
    """Holds each key once, with the time at which it is due, and passes due keys to their kinds' reconcilers.

    Example:

        queue = WorkQueue(SystemClock())
        key = Key("Greeting", "default", "hello")
        queue.wake(key, 5.0)
        queue.wake(key)  # Replaces the later time, so the key is reconciled once, now.
        await queue.run({"Greeting": GreetingReconciler(services)})  # Runs until cancelled.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._due: dict[Key, float] = {}
        self._heap: list[tuple[float, int, Key]] = []
        self._order = itertools.count()
        self._running: dict[Key, asyncio.Task[None]] = {}
        self._last_started_at: dict[Key, float] = {}
        self._failures: dict[Key, int] = {}
        self.outcome_counts: Counter[tuple[str, str]] = Counter()
        """The number of finished reconciles, by kind and outcome (`ok` or `error`)."""
        self.total_duration_s: defaultdict[str, float] = defaultdict(float)
        """The total time spent in reconciles, by kind."""
        self._changed = asyncio.Event()
        self._slots = asyncio.Semaphore(MAX_CONCURRENT_RECONCILES)

    def wake(self, key: Key, after: float = 0.0) -> None:
        """Schedules `key` in `after` seconds, unless it is already due sooner.

        A key is never due within `MIN_INTERVAL_S` of the start of its last reconcile.
        """
        last_start = self._last_started_at.get(key)
        due_at = self._clock.monotonic() + after
        if last_start is not None:
            due_at = max(due_at, last_start + MIN_INTERVAL_S)
        if key in self._due and self._due[key] <= due_at:
            return
        self._due[key] = due_at
        heapq.heappush(self._heap, (due_at, next(self._order), key))
        self._changed.set()

    async def run(self, reconcilers: Mapping[str, Reconciler]) -> None:
        """Reconciles keys until cancelled, then cancels the running reconciles and waits for them."""
        try:
            while True:
                self._changed.clear()
                wait_s = self._start_due(reconcilers)
                try:
                    async with asyncio.timeout(wait_s):
                        await self._changed.wait()
                except TimeoutError:
                    continue
        finally:
            running = list(self._running.values())
            for task in running:
                task.cancel()
            await asyncio.gather(*running, return_exceptions=True)

    def _start_due(self, reconcilers: Mapping[str, Reconciler]) -> float | None:
        """Starts a reconcile for every key that is due and not running.

        Returns the seconds until the next key is due, or None if no key is waiting.
        """
        now = self._clock.monotonic()
        if len(self._last_started_at) > 1024:
            self._last_started_at = {
                key: at for key, at in self._last_started_at.items() if at > now - MIN_INTERVAL_S
            }
        while self._heap:
            at, _, key = self._heap[0]
            if self._due.get(key) != at:
                heapq.heappop(self._heap)  # was moved to an earlier time, or forgotten
                continue
            if at > now:
                return at - now
            heapq.heappop(self._heap)
            if key in self._running:
                # The key stays in `_due`, so the running `_reconcile` pushes it again when it ends.
                continue
            del self._due[key]
            reconciler = reconcilers.get(key.kind)
            if reconciler is not None:
                self._last_started_at[key] = now
                self._running[key] = asyncio.create_task(self._reconcile(key, reconciler), name=str(key))
        return None

    async def _reconcile(self, key: Key, reconciler: Reconciler) -> None:
        """Runs one reconcile once a slot is free, and schedules the next if the reconciler requested one.

        An exception is logged, and the key is retried with backoff.
        """
        requeue_after_s: float | None = None
        try:
            async with self._slots:
                requeue_after_s = await self._reconcile_with_metrics(key, reconciler)
            self._failures.pop(key, None)
        except asyncio.CancelledError:
            raise
        except Exception as error:
            failures = self._failures.get(key, 0)
            self._failures[key] = failures + 1
            requeue_after_s = BACKOFF_S[min(failures, len(BACKOFF_S) - 1)]
            log.warning(
                "%s: %s: %s; again in %.1f s",
                key,
                type(error).__name__,
                error,
                requeue_after_s,
                exc_info=log.isEnabledFor(logging.DEBUG) or not _is_expected(error),
            )
        finally:
            self._running.pop(key, None)
            if key in self._due:
                # The key was woken during the reconcile, and its heap entry may have been popped meanwhile.
                at = max(self._due.pop(key), self._clock.monotonic())
                self.wake(key, at - self._clock.monotonic())
        if requeue_after_s is not None:
            self.wake(key, requeue_after_s)

    async def _reconcile_with_metrics(self, key: Key, reconciler: Reconciler) -> float | None:
        """Reconciles the key, and records the outcome and duration for its kind.

        Returns the requeue delay.
        """
        began_s = self._clock.monotonic()
        outcome = "error"
        try:
            requeue_after_s = await reconciler.reconcile(key)
            outcome = "ok"
            return requeue_after_s
        finally:
            self.outcome_counts[key.kind, outcome] += 1
            self.total_duration_s[key.kind] += self._clock.monotonic() - began_s


def _is_expected(error: Exception) -> bool:
    """Returns whether the error's message says enough, so that it is logged without a traceback."""
    return isinstance(error, OperatorError | TimeoutError | OSError)
