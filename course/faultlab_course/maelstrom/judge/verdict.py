"""The verdict on one run."""

from collections.abc import Sequence
from typing import NamedTuple

from faultlab.contract.run import Verdict
from faultlab.contract.summary import Figure
from faultlab.garbage_collector import pause_garbage_collector
from faultlab_course.maelstrom.findings import Finding
from faultlab_course.maelstrom.judge import general
from faultlab_course.maelstrom.record import Record
from faultlab_course.maelstrom.workloads import WORKLOADS


class Judgement(NamedTuple):
    """A Fail if any check failed, else Inconclusive if any is undecided, else a Pass."""

    verdict: Verdict
    findings: Sequence[Finding]
    decisive: Finding | None
    """The first finding with the verdict's result. None for a Pass."""
    figures: Sequence[Figure]


@pause_garbage_collector()
def judge(record: Record) -> Judgement:
    """Runs all checks on a record, and returns the verdict with the findings and figures: Fail if any check
    failed, else Inconclusive if any is unknown, else Pass. The first such finding is the deciding one.
    """
    findings = _run_checks(record)
    figures: list[Figure] = []
    for finding in findings:
        figures += finding.figures
    if (measured := round(record.messages_per_operation, 1)) and not record.error:
        figures.insert(0, Figure("messagesPerOperation", "Server messages per operation", measured))
    if failed := next((finding for finding in findings if finding.result == "fail"), None):
        return Judgement("Fail", findings, failed, figures)
    undecided = next((finding for finding in findings if finding.result == "unknown"), None)
    return Judgement("Inconclusive" if undecided else "Pass", findings, undecided, figures)


def _run_checks(record: Record) -> list[Finding]:
    """Returns the findings of the general and the workload's checks, or only the error that ended the run."""
    if record.error:
        # The history is cut short, so the other checks would report losses that did not happen.
        return [general.report_broken_protocol(record, record.error)]
    workload = WORKLOADS[record.options.workload]
    answers = general.check_answers(record, workload.rpcs)
    findings = [
        general.check_protocol(record),
        answers,
        *workload.judge(record),
        *general.check_availability(record),
    ]
    return [*findings, *general.check_faults_hit(record, record.fault_kinds)]
