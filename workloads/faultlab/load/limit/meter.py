"""Measures where the time of one worker's operations goes. Only a load that searches has such a meter."""

import os
import time
import uuid
from collections import Counter
from contextlib import suppress
from pathlib import Path
from typing import Final
from weakref import WeakKeyDictionary

import gevent

from faultlab.contract.limit import FindLimit
from faultlab.load.limit.steps import Reading, to_bucket
from faultlab.load.recorder import HistoryRecorder

LAG_SAMPLE_MS: Final = 10
MIN_HUNG_MS: Final = 1000
"""An operation hangs once it has taken this much longer than the bound."""


class LimitMeter:
    """Keeps the counters of a `Reading`. A user is the greenlet that calls `note_free` and `note_start`."""

    def __init__(self, bound: FindLimit, recorder: HistoryRecorder) -> None:
        self._bound = bound
        self._recorder = recorder
        self._worker = uuid.uuid4().hex
        self._read_ns = time.monotonic_ns()
        self._busy = BusyTime()
        self._client_busy = BusyTime()
        self._errors = 0
        self._unattended = 0
        self._latencies: Counter[int] = Counter()
        self._service_times: Counter[int] = Counter()
        self._lags: Counter[int] = Counter()
        self._started_ns: WeakKeyDictionary[gevent.Greenlet, int] = WeakKeyDictionary()
        """When each busy user started its operation."""

    def note_free(self, due_ns: int | None) -> None:
        """Notes that the current user has ended its operation, and has taken the one due at `due_ns`."""
        now_ns = time.monotonic_ns()
        if (started_ns := self._started_ns.pop(gevent.getcurrent(), None)) is not None:
            self._service_times[to_bucket((now_ns - started_ns) / 1e6, self._bound)] += 1
        self._unattended += due_ns is not None and due_ns < now_ns

    def note_start(self) -> None:
        """Notes that the current user starts an operation."""
        self._started_ns[gevent.getcurrent()] = time.monotonic_ns()

    def sample_lag_forever(self) -> None:
        """Measures how late a short sleep ends. A long delay also counts for the samples that it skipped."""
        while True:
            due_ns = time.monotonic_ns() + LAG_SAMPLE_MS * 1_000_000
            gevent.sleep(LAG_SAMPLE_MS / 1000)
            lag_ms = max(time.monotonic_ns() - due_ns, 0) / 1e6
            for waited_ms in range(0, int(lag_ms) + 1, LAG_SAMPLE_MS):
                self._lags[to_bucket(lag_ms - waited_ms, self._bound)] += 1

    def read(self, missed: int, client_pid: int | None) -> Reading:
        """Returns the counters. Call it more often than the recorder forgets its completions."""
        now_ns = time.monotonic_ns()
        for completion in self._recorder.list_completed_between(self._read_ns, now_ns):
            if completion.answered:
                self._latencies[to_bucket(completion.latency_ms, self._bound)] += 1
            else:
                self._errors += 1
        self._read_ns = now_ns
        hung_before_ns = now_ns - (self._bound.p99_ms + MIN_HUNG_MS) * 1e6
        return Reading(
            self._worker,
            now_ns,
            # Without /proc, the time in which the process waited for a CPU shows only as lag.
            self._busy.read_ns(os.getpid()) or time.process_time_ns(),
            self._errors,
            missed,
            self._unattended,
            dict(self._latencies),
            dict(self._service_times),
            dict(self._lags),
            sum(not user.dead and since_ns < hung_before_ns for user, since_ns in self._started_ns.items()),
            0 if client_pid is None else self._client_busy.read_ns(client_pid),
        )


class BusyTime:
    """Sums how long a process's threads have used a CPU or waited for one, also those that have ended.

    Python runs one thread at a time, so the process is saturated once this grows as fast as the clock.
    """

    def __init__(self) -> None:
        self._total_ns = 0
        self._by_thread: Counter[str] = Counter()

    def read_ns(self, pid: int) -> int:
        """Returns the sum so far; 0 if the kernel does not say."""
        by_thread: Counter[str] = Counter()
        with suppress(OSError):
            for thread in Path(f"/proc/{pid}/task").iterdir():
                with suppress(OSError):
                    by_thread[thread.name] = sum(map(int, (thread / "schedstat").read_bytes().split()[:2]))
        self._total_ns += (by_thread - self._by_thread).total()
        self._by_thread = by_thread
        return self._total_ns
