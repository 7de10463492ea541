"""Decides `workResumes` and `errorsStop`, which look behind a service's front door. Pure.

CI systems publish a verdict, so these checks give names and counts. Only `lead.json` quotes the logs.
"""

from collections import Counter
from typing import Final

from faultlab.contract.run import CheckRecord
from faultlab.text import join_names
from faultlab_operator.common.formatting import format_duration, format_times
from faultlab_operator.judge.checks.context import CheckContext
from faultlab_operator.judge.checks.outcomes import make_unknown
from faultlab_operator.judge.diagnosis.new_errors import count_lasting_errors
from faultlab_operator.judge.steady.catalog import WORK_RESUMES
from faultlab_operator.judge.steady.requests import MAX_NAMED
from faultlab_operator.runs.aftermath import MIN_SHARE, get_wait_ns
from faultlab_operator.runs.lead import explain_withheld
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.runs.scenario_spec import ExpectEntry

EXCUSED_RESTARTS_SHARE: Final = 1 / 3
"""The share of the wait in which a container may still exit because its dependency is starting."""


def check_aftermath(entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Fails if damage was left when the entry's time after the heal was over.

    The result is unknown if the run ended earlier with such damage, or could not measure it.
    """
    name = str(entry.check)
    run = findings.measured.run
    aftermath = run.record.aftermath
    if aftermath is None:
        return make_unknown(name, "the time after the faults was not recorded")
    gaps: list[str] = []
    if name == WORK_RESUMES.name:
        excused_ns = aftermath.healed_ns + EXCUSED_RESTARTS_SHARE * get_wait_ns(entry)
        problems = _describe_broken_pods(run.record, excused_ns)
        held = "no link that had worked steadily stayed silent, and no pod stayed broken"
        for usual, link in aftermath.list_silent_links(entry):
            subject = f"{usual.caller} → {usual.callee}"
            rate = usual.messages_per_second
            if link is None:
                gaps.append(f"{subject} was not measured")
            elif aftermath.onset_ns and max(link.before) < MIN_SHARE * rate:
                gaps.append(f"{subject} did not work before the fault either")
            else:
                problems.append(f"{subject} carried at most {link.after:g} messages/s, instead of {rate:g}")
    else:
        problems = [
            f"{workload} kept logging a new error ({format_times(count)} in the last seconds)"
            for workload, count in count_lasting_errors(run.logs, aftermath).items()
        ]
        held = "no new error kept being logged"
        for withheld in run.withheld_logs:
            pods = join_names(withheld.pods, limit=MAX_NAMED)
            gap = f"the logs of {pods} were not read: {explain_withheld(withheld.reason)}"
            if run.logs:
                held += f"; {gap}"
            else:
                gaps.append(gap)
    if problems:
        waited = format_duration(aftermath.end_ns - aftermath.healed_ns)
        message = f"{waited} after the {'heal' if aftermath.onset_ns else 'warm-up'}, "
        message += "; ".join(problems[:MAX_NAMED])
        if aftermath.is_overdue(entry):
            return CheckRecord(name, "fail", 0, 0.0, message)
        gaps.append(f"{message}; but the run ended before drainTimeout")
    if gaps:
        return make_unknown(name, "; ".join(gaps[:MAX_NAMED]))
    return CheckRecord(name, "pass", 0, 0.0, held)


def _describe_broken_pods(record: RunRecord, excused_ns: float) -> list[str]:
    """Returns a clause for each pod that does not get ready, or that keeps restarting after `excused_ns`.

    A container that only waits for the kubelet's back-off is neither.
    """
    restarts = record.restarts.restarts if record.restarts else ()
    late = Counter(restart.pod for restart in restarts if restart.time_ns > excused_ns)
    states = {container.pod: container.state for container in record.unready}
    return [
        *(f"{pod} was not ready" for pod, state in states.items() if state == "stuck"),
        *(f"{pod} kept restarting" for pod, count in late.items() if count > 1 or pod in states),
    ]
