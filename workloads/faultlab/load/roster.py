"""A master's list of its worker processes: which are live, which are lost, and which have left.

A local worker is the master's child, and is lost when its process is gone. A worker in another pod is lost
while it is silent. The counts of a worker stay in the load's totals after it has gone.
"""

import math
import os
from collections import Counter
from dataclasses import dataclass
from typing import Final

from msgspec.structs import replace

from faultlab.contract.load import WorkerStatus
from faultlab.load.reports import WorkerReport, add_counts, mark_departed
from faultlab.load.worker_settings import Share

LOST_AFTER_S: Final = 10
"""Locust's own three seconds would take a worker on a busy machine for lost."""
FORGET_AFTER_S: Final = 600
"""After this silence, only a worker's counts are kept, and it may not return."""
MAX_SILENT_WORKERS: Final = 256
"""Beyond this, those that have been silent longest are forgotten early."""


@dataclass
class Worker:
    """One process that has joined."""

    id: str
    """Locust's name for it: the host name, `_`, and a random part."""
    index: int
    """Locust's number for it, which is never given to another."""
    report: WorkerReport | None = None
    silent_s: float = 0.0
    has_quit: bool = False
    """Whether it has said that it is leaving. It reports until its operations have ended."""

    @property
    def pod(self) -> str:
        """The name of its pod; until its first report, that of its host."""
        return self.report.pod if self.report else self.id.rpartition("_")[0]

    @property
    def is_silent(self) -> bool:
        """Whether the master has stopped hearing from it."""
        return self.silent_s >= LOST_AFTER_S

    @property
    def is_live(self) -> bool:
        """Whether it gets a share of the load."""
        return not (self.is_silent or self.has_quit)

    @property
    def is_drained(self) -> bool:
        """Whether it has reported that it has no open operation, and will begin none."""
        return self.report is not None and self.report.drained

    @property
    def is_lost(self) -> bool:
        """Whether it went silent without having left in order."""
        return self.is_silent and not (self.has_quit and self.is_drained)


class Roster:
    """The workers of one master. `is_remote` says whether they run in other pods."""

    def __init__(self, expected: int, *, is_remote: bool) -> None:
        self.expected = expected
        """The number of processes that the load should have."""
        self.is_remote = is_remote
        self.workers: dict[str, Worker] = {}
        self.has_assembled = False
        """Whether the expected number of workers has ever reported."""
        self._forgotten: WorkerReport | None = None
        self._shares: dict[str, Share] = {}

    @property
    def live(self) -> list[Worker]:
        """The workers that share the load."""
        return [worker for worker in self.workers.values() if worker.is_live]

    @property
    def is_drained(self) -> bool:
        """Whether all workers that can still answer have drained."""
        if not (self.has_assembled or self.is_remote):
            return False  # Local workers are sure to come.
        return all(worker.is_drained or worker.is_silent for worker in self.workers.values())

    def store_report(self, worker: Worker, report: WorkerReport) -> None:
        """Keeps the report as the worker's latest."""
        worker.report = report
        self.has_assembled = self.has_assembled or len(self.list_live_reports()) >= self.expected

    def advance(self, seconds: float) -> list[str]:
        """Lets time pass, and returns the ids of the workers that it forgets.

        The caller counts the time for which it has listened, so that its own stalls lose no worker.
        """
        if not self.is_remote:
            for worker in self.workers.values():
                _fail_if_dead(worker)
            return []
        for worker in self.workers.values():
            worker.silent_s += seconds
        silent = [worker for worker in self.workers.values() if worker.is_silent]
        silent.sort(key=lambda worker: worker.silent_s)
        forgotten: list[str] = []
        for position, worker in enumerate(silent):
            if position >= MAX_SILENT_WORKERS or worker.silent_s >= FORGET_AFTER_S:
                self._forget(worker)
                forgotten.append(worker.id)
        return forgotten

    def list_reports(self) -> list[WorkerReport]:
        """Returns the latest report of each worker, and one for all that were forgotten."""
        reports = [
            mark_departed(worker.report) if worker.is_silent else worker.report
            for worker in self.workers.values()
            if worker.report is not None
        ]
        return reports if self._forgotten is None else [self._forgotten, *reports]

    def list_live_reports(self) -> list[WorkerReport]:
        """Returns the latest report of each live worker that has sent one."""
        return [worker.report for worker in self.live if worker.report is not None]

    def assign_shares(self, rate: float = 0.0) -> dict[str, Share]:
        """Returns the share of each live worker by its id. They change only with the set of live workers.

        `rate` is the operations per second that all workers are offering, if that is known.
        """
        live = sorted(worker.id for worker in self.live)
        if self._shares.keys() != set(live):
            first_key = self._find_unused_key(rate)
            ranked = _sort_as_dispatcher(live)
            self._shares = {id_: Share(rank, len(live), first_key) for rank, id_ in enumerate(ranked)}
        return self._shares

    def describe_shortage(self) -> str:
        """Returns why a load in many pods offers nothing, or an empty string if it lacks no workers."""
        if not self.is_remote:
            return ""
        if not self.has_assembled:
            return f"waiting for the worker pods: {len(self.live)} of {self.expected} processes have joined"
        return "" if self.live else "all worker pods are lost, so no load is offered"

    def list_statuses(self, users: dict[str, int]) -> tuple[WorkerStatus, ...]:
        """Returns the live and lost workers of other pods. `users` has the number of users by worker id."""
        return tuple(
            WorkerStatus(worker.pod, users.get(worker.id, 0), worker.is_lost)
            for worker in self.workers.values()
            if self.is_remote and (worker.is_live or worker.is_lost)
        )

    def _forget(self, worker: Worker) -> None:
        """Removes a worker, and keeps its counts."""
        del self.workers[worker.id]
        if worker.report is not None:
            report = mark_departed(worker.report)
            self._forgotten = report if self._forgotten is None else add_counts(self._forgotten, report)

    def _find_unused_key(self, rate: float) -> int:
        """Returns a sequential key's number that no worker has reached, going by their reports and rates."""
        reports = [worker.report for worker in self.workers.values() if worker.report is not None]
        # The reports may be older than the last shares.
        first_keys = [share.first_key for share in self._shares.values()]
        reached = max([0, *first_keys, *(report.next_key for report in reports)])
        fastest = max((report.window.writes_offered_per_second for report in reports), default=0.0)
        # A worker may write until it is lost, and each write moves it on by the number of workers.
        measured = reached and math.ceil(1 + fastest * LOST_AFTER_S) * len(self._shares)
        # In the load's first second, the reports show neither its writes nor their rate.
        return reached + max(measured, math.ceil(rate * LOST_AFTER_S))


def _sort_as_dispatcher(ids: list[str]) -> list[str]:
    """Orders sorted ids as Locust's dispatcher does, which gives the first workers one user more.

    Home members are evenly covered only if those workers have the lowest ranks.
    """
    seen = Counter[str]()
    turns: dict[str, int] = {}
    for id_ in ids:
        host = id_.split("_")[0]
        turns[id_] = seen[host]
        seen[host] += 1
    return sorted(ids, key=turns.__getitem__)


def _fail_if_dead(worker: Worker) -> None:
    """Marks a local worker as failed if its process has ended before it finished. gevent reaps it."""
    report = worker.report
    if report is None or report.phase in ("finished", "failed"):
        return
    try:
        os.kill(report.pid, 0)
    except ProcessLookupError:
        problem = f"a load worker (process {report.pid}) died; check whether the load pod ran out of memory"
        worker.report = replace(report, phase="failed", problem=problem)
        worker.silent_s = LOST_AFTER_S
