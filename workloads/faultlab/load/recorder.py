"""Records the history as it happens, and keeps the last second's statistics.

Each process has one recorder. Process numbers follow Jepsen: a client whose operation ended in `info`
continues under a new number, because the old operation may still be in progress.
"""

from bisect import bisect_left
from collections import deque
from collections.abc import Callable
from operator import attrgetter
from pathlib import Path
from typing import Any

import msgspec

from faultlab.contract.load import (
    LATENCY_BOUNDS_S,
    PROCESSES_PER_WORKER,
    LoadPace,
    LoadWindow,
    MemberOutcomes,
    round_percentile,
)
from faultlab.history.events import Event, EventType, encode_event
from faultlab.history.operations import CAS_MISMATCH
from faultlab.load.stats.errors import ErrorCounter
from faultlab.load.stats.members import MemberCounter
from faultlab.load.workloads import MODELS
from faultlab.load.workloads.contract import Invocation

BUSY = "BUSY"
"""The error code for a request rejected because of overload."""
INFERRED_TYPES = frozenset({"register", "list", "counter", "decision"})
"""The workloads whose model the checker infers from `f`, so that their events need not name it."""
BUFFER_BYTES = 256 * 1024
"""The size of the history's write buffer in bytes; readers flush it first."""
PRUNE_EVERY = 256
"""The number of completions between prunings of old ones."""
WINDOW_NS = 1_000_000_000
PACE_NS = 3 * WINDOW_NS
"""The throughput window: one bad second says little about a machine."""
_AT = attrgetter("at_ns")


class Completion(msgspec.Struct, gc=False):
    """A completed operation. Tens of thousands are kept, so the garbage collector does not track them."""

    at_ns: int
    outcome: EventType
    latency_ms: float
    member: str
    answered: bool
    """Whether the system did its work. That is true of a cas that lost its race, although it is a `fail`."""
    waits_by_design: bool = False
    """Whether the request is meant to wait, like a long poll, so that its latency says nothing about health.
    """


class HistoryRecorder:
    """Records the history of one worker process in a file of its own, and keeps its statistics.

    `clock` returns nanoseconds (CLOCK_MONOTONIC, which all processes of one kernel share). `start_ns` is the
    history's time zero.
    """

    def __init__(self, path: Path | None, *, worker: int, start_ns: int, clock: Callable[[], int]) -> None:
        self._file = path.open("wb", BUFFER_BYTES) if path else None
        self._clock = clock
        self._start_ns = start_ns
        self._first_process = worker * PROCESSES_PER_WORKER
        self._processes = 0
        self.open = 0
        """The number of operations that are invoked and not completed."""
        self.totals = {"ok": 0, "fail": 0, "info": 0}
        self.busy = 0
        """The number of failures caused by overload."""
        self.errors = ErrorCounter()
        self._members = MemberCounter()
        self.has_written = False
        self.write_problem = ""
        """The error of the latest write, as long as no write has succeeded."""
        self.latencies = [0] * (len(LATENCY_BOUNDS_S) + 1)
        """The latency histogram of ok operations, in the buckets of LoadStatus."""
        self.latency_sum_s = 0.0
        self.first_completion_ns: int | None = None
        self.past_start_up = 0
        """See `LoadStatus.past_start_up`."""
        self._completions: list[Completion] = []
        """The recent completions, oldest first."""
        self._writes_offered: deque[int] = deque()

    def allocate_process(self) -> int:
        """Returns a process number that no client of this run has had."""
        self._processes += 1
        return self._first_process + self._processes - 1

    def record_invocation(
        self,
        process: int,
        operation: Invocation,
        member: str,
        intended_ns: int | None,
        session: int | None = None,
    ) -> int:
        """Counts the operation as open, writes its invocation to the history if there is one, and returns the
        time on the clock.
        """
        now_ns = self._clock()
        self.open += 1
        self._members.invoke(process, member)
        if not operation.reads_only:
            self._writes_offered.append(now_ns if intended_ns is None else intended_ns)
        if self._file:
            f, key, value, _ = operation
            event = Event(process, "invoke", f, key, value, now_ns - self._start_ns, member=member)
            if intended_ns is not None:
                event.intended = intended_ns - self._start_ns
            if session != process:
                event.session = session
            if operation.type not in INFERRED_TYPES:
                event.model = MODELS.get(operation.type)
            self._file.write(encode_event(event) + b"\n")
        return now_ns

    def complete(
        self,
        process: int,
        operation: Invocation,
        outcome: EventType,
        *,
        since_ns: int,
        member: str,
        value: Any = None,
        term: int | None = None,
        error: str | None = None,
        attempts: int = 1,
        version: int | None = None,
    ) -> float:
        """Adds the completion to the statistics and the history, and returns its latency in milliseconds,
        counted from `since_ns`. Unless the outcome is `ok`, the event has the operation's argument in place
        of `value`.
        """
        now_ns = self._clock()
        latency_ms = (now_ns - since_ns) / 1e6
        self.open -= 1
        is_served = outcome == "ok" or error == CAS_MISMATCH
        self._members.complete(process, member, now_ns, None if is_served else error or "no reason given")
        if not self.has_written and not operation.reads_only:
            self.has_written = outcome == "ok"
            self.write_problem = error or ""
        self.count(outcome, now_ns, latency_ms, member, error)
        if self._file:
            f, key, argument, _ = operation
            recorded = value if outcome == "ok" else argument
            event = Event(process, outcome, f, key, recorded, now_ns - self._start_ns, None, 0, term, member)
            if error is not None:
                event.error = error
            if attempts != 1:
                event.attempts = attempts
            event.version = version
            self._file.write(encode_event(event) + b"\n")
        return latency_ms

    def count(
        self,
        outcome: EventType,
        now_ns: int,
        latency_ms: float,
        member: str,
        error: str | None,
        *,
        waits_by_design: bool = False,
    ) -> None:
        """Adds a completion to the statistics, and not to the history.

        A CAS mismatch counts as an answer, not as an error.
        """
        self.totals[outcome] += 1
        if self.first_completion_ns is None:
            self.first_completion_ns = now_ns
        answered = True
        if outcome == "ok":
            self.latencies[bisect_left(LATENCY_BOUNDS_S, latency_ms / 1000)] += 1
            self.latency_sum_s += latency_ms / 1000
        elif error != CAS_MISMATCH:
            answered = False
            reason = error or "no reason given"
            self.busy += outcome == "fail" and reason.startswith(BUSY)
            self.errors.add(outcome, reason, now_ns)
        self._completions.append(Completion(now_ns, outcome, latency_ms, member, answered, waits_by_design))
        if not len(self._completions) % PRUNE_EVERY:
            self._prune(now_ns)

    def note(self, event: Event) -> None:
        """Writes an event that is not an operation to the history, if one is being recorded."""
        if self._file:
            self._file.write(encode_event(event) + b"\n")

    def pace(self, since_ns: int) -> LoadPace | None:
        """Returns the throughput, latency percentiles and error rate of the last PACE_NS, starting no earlier
        than `since_ns`; None if that is not in the past.
        """
        now_ns = self._clock()
        from_ns = max(since_ns, now_ns - PACE_NS)
        if from_ns >= now_ns:
            return None
        seconds = (now_ns - from_ns) / 1e9
        done = self._list_completed_since(from_ns)
        latencies = [
            completion.latency_ms
            for completion in done
            if completion.outcome == "ok" and not completion.waits_by_design
        ]
        latencies.sort()
        return LoadPace(
            seconds,
            len(done) / seconds,
            round_percentile(latencies, 50),
            round_percentile(latencies, 99),
            sum(1 for completion in done if not completion.answered) / seconds,
        )

    def list_completed_between(self, from_ns: int, to_ns: int) -> list[Completion]:
        """Returns the completions in [from_ns, to_ns), in the order of time. Kept for PACE_NS."""
        completions = self._list_completed_since(from_ns)
        return completions[: bisect_left(completions, to_ns, key=_AT)]

    def window(self) -> LoadWindow:
        """Returns the last second's rates, counts by outcome, and latency percentiles of the successful
        operations.
        """
        now_ns = self._clock()
        self._prune(now_ns)
        completions = self._list_completed_since(now_ns - WINDOW_NS)
        outcomes = [completion.outcome for completion in completions]
        latencies = sorted(completion.latency_ms for completion in completions if completion.outcome == "ok")
        return LoadWindow(
            operations_per_second=float(len(outcomes)),
            writes_offered_per_second=float(len(self._writes_offered)),
            ok=outcomes.count("ok"),
            fail=outcomes.count("fail"),
            info=outcomes.count("info"),
            p50_ms=round_percentile(latencies, 50),
            p99_ms=round_percentile(latencies, 99),
        )

    def report_members(self) -> dict[str, MemberOutcomes]:
        """Returns the outcomes of the operations so far, by member."""
        return self._members.report(self._clock())

    @property
    def is_closed(self) -> bool:
        """Whether no further event will be written."""
        return self._file is None

    def flush(self) -> None:
        if self._file:
            self._file.flush()

    def close(self) -> None:
        if self._file:
            self._file.close()
            self._file = None

    def _list_completed_since(self, from_ns: int) -> list[Completion]:
        """Returns the retained completions at or after `from_ns`, in the order of time."""
        return self._completions[bisect_left(self._completions, from_ns, key=_AT) :]

    def _prune(self, now_ns: int) -> None:
        """Drops the completions older than `PACE_NS`, and the offered writes older than `WINDOW_NS`."""
        del self._completions[: bisect_left(self._completions, now_ns - PACE_NS, key=_AT)]
        while self._writes_offered and self._writes_offered[0] < now_ns - WINDOW_NS:
            self._writes_offered.popleft()


def merge_windows(windows: list[LoadWindow]) -> LoadWindow:
    """Merges the windows of several workers: counts are added, and the worst of each percentile is kept."""
    p50s = [window.p50_ms for window in windows if window.p50_ms is not None]
    p99s = [window.p99_ms for window in windows if window.p99_ms is not None]
    return LoadWindow(
        operations_per_second=sum(window.operations_per_second for window in windows),
        writes_offered_per_second=sum(window.writes_offered_per_second for window in windows),
        ok=sum(window.ok for window in windows),
        fail=sum(window.fail for window in windows),
        info=sum(window.info for window in windows),
        p50_ms=max(p50s, default=None),
        p99_ms=max(p99s, default=None),
    )


def merge_paces(paces: list[LoadPace | None]) -> LoadPace | None:
    """Merges the workers' paces: rates are added, and the worst of each percentile is kept.

    Returns None until each worker has a measurement.
    """
    known = [pace for pace in paces if pace is not None]
    if not known or len(known) < len(paces):
        return None
    return LoadPace(
        seconds=min(pace.seconds for pace in known),
        operations_per_second=sum(pace.operations_per_second for pace in known),
        p50_ms=max((pace.p50_ms for pace in known if pace.p50_ms is not None), default=None),
        p99_ms=max((pace.p99_ms for pace in known if pace.p99_ms is not None), default=None),
        errors_per_second=sum(pace.errors_per_second for pace in known),
    )


def history_path(data_dir: str, worker: int) -> Path:
    """Returns the file to which a worker writes its share of the history."""
    return Path(data_dir) / f"history-{worker}.ndjson"


def late_path(data_dir: str, worker: int) -> Path:
    """Returns the file for a worker's events that became known too late to be written in order."""
    return Path(data_dir) / f"late-{worker}.ndjson"
