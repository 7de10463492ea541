"""Calls the `VerdictHooks` of the kinds of fault, for their doubts and checks. Pure."""

from collections.abc import Iterator

from faultlab.contract.run import CheckRecord, FaultRecord
from faultlab_operator.faults import FAULT_CHECKS, FAULTS
from faultlab_operator.faults.verdict_hooks import JudgedRun, NamedPeriod
from faultlab_operator.judge.checks.context import CheckContext
from faultlab_operator.judge.doubts import Reason
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.steady.periods import Timeline, describe_period
from faultlab_operator.runs.scenario_spec import ExpectEntry


def find_untested_doubt(fault: FaultRecord) -> Reason | None:
    """Returns a kind's doubt that this fault met nothing, if there is one."""
    for kind in FAULTS.values():
        if reason := kind.verdict_hooks.find_untested_doubt(fault):
            return reason
    return None


def find_kind_doubts(run: RecordedRun, timeline: Timeline) -> Iterator[Reason]:
    """Yields the doubts that the kinds of fault have about the run."""
    judged = _build_judged_run(run, timeline)
    for kind in FAULTS.values():
        yield from kind.verdict_hooks.find_doubts(judged)


def run_fault_check(entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Decides an entry of `spec.expect` that names the check of a kind of fault. Raises Unmeasurable."""
    judged = _build_judged_run(findings.measured.run, findings.steady_state.timeline)
    return FAULT_CHECKS[str(entry.check)].by.run(entry, judged)


def _build_judged_run(run: RecordedRun, timeline: Timeline) -> JudgedRun:
    """Returns the view of a run that verdict hooks get: its record, operations, time span and periods."""

    def get_period(name: str) -> NamedPeriod:
        spans = [(window.start_ns, window.end_ns) for window in timeline.get_period(name).windows]
        return NamedPeriod(describe_period(name), spans)

    return JudgedRun(run.record, run.operations, (timeline.start_ns, timeline.end_ns), get_period)
