"""The reports that workers send to the master twice a second."""

import os
import socket
from typing import Any

import msgspec
from msgspec.structs import replace

from faultlab.contract.load import LoadChange, LoadPace, LoadStatus, LoadWindow, MemberOutcomes
from faultlab.contract.responses import ResponseSample
from faultlab.contract.users import UsersReport
from faultlab.load.limit.steps import Reading
from faultlab.load.recorder import merge_windows
from faultlab.load.service.user_log import MAX_KINDS, merge_reports
from faultlab.load.stats.errors import ErrorCounter, ErrorTotal
from faultlab.load.stats.members import merge_outcomes
from faultlab.load.stats.ticks import Tick
from faultlab.load.worker import BaseWorker


def get_pod_name() -> str:
    """Returns the name of this process's pod, or outside a pod that of its host."""
    return os.environ.get("POD_NAME") or socket.gethostname()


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
    next_key: int = 0
    """The number that the `sequential` distribution takes next; 0 before its first write."""
    pod: str = msgspec.field(default_factory=get_pod_name)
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
        next_key=worker.next_key,
        reading=worker.meter.read(worker.missed, worker.client_pid) if worker.meter else None,
    )


def summarize_reports(reports: list[WorkerReport], **fields: Any) -> LoadStatus:
    """Returns a status with the counts of all reports. `fields` are those that only the coordinator knows."""
    firsts = [report.first_completion_ns for report in reports if report.first_completion_ns is not None]
    return LoadStatus(
        ok=sum(report.totals["ok"] for report in reports),
        fail=sum(report.totals["fail"] for report in reports),
        info=sum(report.totals["info"] for report in reports),
        missed=sum(report.missed for report in reports),
        busy=sum(report.busy for report in reports),
        window=merge_windows([report.window for report in reports]),
        running_since_monotonic_ns=min(firsts, default=None),
        latencies=tuple(map(sum, zip(*(report.latencies for report in reports), strict=True))),
        latency_sum_s=sum(report.latency_sum_s for report in reports),
        # Empty if any worker has written.
        write_problem=min((report.write_problem for report in reports), default=""),
        longest_wait_ms=max((report.longest_wait_ms for report in reports), default=0.0),
        oldest_request_ms=max((report.oldest_request_ms for report in reports), default=0.0),
        past_start_up=sum(report.past_start_up for report in reports),
        members=merge_outcomes(report.members for report in reports),
        **fields,
    )


def shift_times(report: WorkerReport, offset_ns: int) -> WorkerReport:
    """Returns the report with its monotonic times on a clock that is `offset_ns` ahead."""
    return replace(
        report,
        first_completion_ns=report.first_completion_ns and report.first_completion_ns + offset_ns,
        setup_ended_ns=report.setup_ended_ns and report.setup_ended_ns + offset_ns,
        errors=[replace(error, last_ns=error.last_ns + offset_ns) for error in report.errors],
        members={
            name: replace(
                member,
                served_ns=member.served_ns and member.served_ns + offset_ns,
                failed_ns=member.failed_ns and member.failed_ns + offset_ns,
            )
            for name, member in report.members.items()
        },
    )


def mark_departed(report: WorkerReport) -> WorkerReport:
    """Returns the last report of a silent worker with its counts, but with nothing about the present."""
    return replace(
        report,
        window=LoadWindow(0.0, 0.0, 0, 0, 0, None, None),
        pace=None,
        reading=None,
        leaders=None,
        longest_wait_ms=0.0,
        oldest_request_ms=0.0,
        members={name: replace(member, is_addressed=False) for name, member in report.members.items()},
    )


def add_counts(one: WorkerReport, other: WorkerReport) -> WorkerReport:
    """Returns one report with the counts of two departed workers, and with the failure of either."""
    errors = ErrorCounter()
    for error in sorted(one.errors + other.errors, key=lambda error: error.last_ns):
        errors.add(error.outcome, error.error, error.last_ns, error.count)
    users = one.users and other.users and merge_reports((one.users, other.users))
    return replace(
        other if other.problem else one,
        totals={outcome: count + other.totals[outcome] for outcome, count in one.totals.items()},
        missed=one.missed + other.missed,
        busy=one.busy + other.busy,
        past_start_up=one.past_start_up + other.past_start_up,
        latencies=list(map(sum, zip(one.latencies, other.latencies, strict=True))),
        latency_sum_s=one.latency_sum_s + other.latency_sum_s,
        first_completion_ns=min(
            filter(None, (one.first_completion_ns, other.first_completion_ns)), default=None
        ),
        errors=errors.totals(),
        members=merge_outcomes((one.members, other.members)),
        users=users and replace(users, exceptions=users.exceptions[:MAX_KINDS]),
    )
