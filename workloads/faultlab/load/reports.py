"""The reports that workers send to the master twice a second."""

import os

import msgspec

from faultlab.contract.load import LoadChange, LoadPace, LoadWindow, MemberOutcomes
from faultlab.contract.responses import ResponseSample
from faultlab.contract.users import UsersReport
from faultlab.load.limit.steps import Reading
from faultlab.load.stats.errors import ErrorTotal
from faultlab.load.stats.ticks import Tick
from faultlab.load.worker import BaseWorker


class WorkerReport(msgspec.Struct):
    """A worker's phase and counters."""

    phase: str
    totals: dict[str, int]
    missed: int
    window: LoadWindow
    first_completion_ns: int | None
    unread: int
    drained: bool
    pace: LoadPace | None = None
    busy: int = 0
    problem: str = ""
    """Why the worker's phase is `failed`."""
    ticks: list[Tick] = []
    """The ticks completed since the last report."""
    errors: list[ErrorTotal] = []
    latencies: list[int] = []
    latency_sum_s: float = 0.0
    write_problem: str = ""
    longest_wait_ms: float = 0.0
    oldest_request_ms: float = 0.0
    addresses: dict[str, str | None] = {}
    """See `LoadStatus.addresses`."""
    users: UsersReport | None = None
    """The report on the Locust users. Only a load on a service has one."""
    stalls: list[LoadChange] = []
    """The times when this process was stalled. Only a load on a service reports them."""
    saw_long_fork: bool = False
    leaders: dict[str, str | None] | None = None
    past_start_up: int = 0
    """See `LoadStatus.past_start_up`."""
    setup_ended_ns: int | None = None
    members: dict[str, MemberOutcomes] = {}
    responses: list[ResponseSample] = []
    reading: Reading | None = None
    """The counters for the search for the highest rate, if the load has one."""
    pid: int = msgspec.field(default_factory=os.getpid)


def build_report(worker: BaseWorker) -> WorkerReport:
    """Builds a current report, without ticks and errors, which only the Faults tab needs."""
    recorder = worker.recorder
    return WorkerReport(
        worker.phase,
        recorder.totals,
        worker.missed,
        worker.window(),
        recorder.first_completion_ns,
        worker.unread,
        worker.drained,
        worker.pace(),
        recorder.busy,
        worker.problem,
        latencies=recorder.latencies,
        latency_sum_s=recorder.latency_sum_s,
        write_problem=recorder.write_problem,
        longest_wait_ms=worker.longest_wait_ms(),
        oldest_request_ms=worker.oldest_request_ms(),
        saw_long_fork=worker.saw_long_fork(),
        leaders=worker.leaders(),
        members=recorder.report_members(),
        past_start_up=recorder.past_start_up,
        setup_ended_ns=worker.setup_ended_ns,
        responses=worker.responses,
        reading=worker.meter.read(worker.missed, worker.client_pid) if worker.meter else None,
    )


def mark_failed_if_dead(report: WorkerReport) -> WorkerReport:
    """Marks the last report of a worker as failed if its process ended before it finished.

    Workers are the master's children, and gevent reaps them. A missed heartbeat would not tell a dead worker
    from a slow one.
    """
    if report.phase in ("finished", "failed"):
        return report
    try:
        os.kill(report.pid, 0)
    except ProcessLookupError:
        problem = f"a load worker (process {report.pid}) died; check whether the load pod ran out of memory"
        return msgspec.structs.replace(report, phase="failed", problem=problem)
    return report
