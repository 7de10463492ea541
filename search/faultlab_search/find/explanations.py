"""Says why a violation counts as a failure, and what usually repairs it. Pure."""

from typing import Final

from faultlab.text import join_names
from faultlab_operator.judge.check_registry import get_declaration
from faultlab_operator.judge.steady.catalog import AFTERMATH_CHECKS, RESTARTS, WORK_RESUMES
from faultlab_search.discovery.harms import list_restarted
from faultlab_search.discovery.storage import list_data_mounts
from faultlab_search.discovery.workloads import Workload
from faultlab_search.find.experiments import Explanation
from faultlab_search.find.observations import Violation
from faultlab_search.find.session import Run
from faultlab_search.find.subject import Subject

_UNSETTLED: Final = Explanation(
    "Work that the service has accepted must finish. Only work that met the fault may fail.",
    "Store a job together with its object, acknowledge it only once it is done, and retry it after an error.",
)
_LOGGED_OUT: Final = Explanation(
    "The fault logged the users out, and they stayed so. That is expected if it erased their sessions.",
    "Store the sessions durably. If real clients log in again after a 401, let the Locust file do so too.",
)
_OPTIONAL: Final = Explanation(
    "--optional names this dependency, so no request may fail while it is away.",
    "Give the calls to it a short timeout, catch their errors, and go on without it.",
)
_OF_DATA: Final = Explanation(
    "The system must keep this guarantee under any fault.",
    "Acknowledge a write only once a majority has synced it to disk, and read through a majority.",
)
_OF_OTHER_BOUND: Final = Explanation(
    "Your own `expect` sets this bound for every fault.",
    "Shorten the timeouts that detect this fault, add a fallback, or relax the bound.",
)


def explain(subject: Subject, failure: Run, violation: Violation) -> Explanation:
    """Returns why the run's violation is a failure, and its usual remedy."""
    explanation = _explain_check(subject, failure, violation)
    if subject.is_copy and violation.is_proof:
        return _add_volumes(subject, failure, explanation)
    return explanation


def _explain_check(subject: Subject, failure: Run, violation: Violation) -> Explanation:
    """Returns the check's own explanation, unless the run or its shape has a more specific one."""
    experiment, trial, observation = failure
    check = violation.check
    shape = experiment.shape
    declared = get_declaration(check)
    explanation = _OF_DATA if violation.is_proof else _OF_OTHER_BOUND
    if declared.rule:
        explanation = Explanation(declared.rule, declared.remedy)
    if shape.explanation and not experiment.component:  # A lock's shape has only one way to fail.
        return shape.explanation
    if check == "errorRate" and subject.is_optional(experiment):
        explanation = _OPTIONAL
    elif check == "errorRate":
        explanation = shape.explanation or (explanation if violation.part else _OF_OTHER_BOUND)
    elif check == "audit" and any(found.check in AFTERMATH_CHECKS for found in observation.violations):
        # What the audit misses may not be lost, but waiting for a worker.
        explanation = Explanation(WORK_RESUMES.rule, WORK_RESUMES.remedy)
    elif violation.is_unsettled:
        explanation = _UNSETTLED
    elif check == "recovered" and observation.ends_logged_out and (experiment.killed or experiment.wait_s):
        explanation = _LOGGED_OUT
    elif check == "recovered":
        explanation = explanation._replace(remedy=shape.recovery_remedy or explanation.remedy)
    if trial.is_own(violation) and not violation.is_proof:
        return explanation._replace(rule=_OF_OTHER_BOUND.rule)
    return explanation


def _add_volumes(subject: Subject, failure: Run, explanation: Explanation) -> Explanation:
    """Adds the volumes of what the run has restarted. A Compose copy may keep data outside of them."""
    timeline = failure.trial.timeline
    restarted: list[Workload] = []
    for entry in timeline:
        restarted += list_restarted(entry["fault"], timeline, subject.members)
    if any(violation.check == RESTARTS for violation in failure.observation.violations):
        restarted += subject.members  # Any of them may have crashed.
    if not restarted:
        return explanation
    volumes = "; ".join(map(_describe_volumes, dict.fromkeys(restarted)))
    return Explanation(
        f"{explanation.rule} Data in memory or outside a volume is lost with its container: {volumes}.",
        "Keep the data on a volume: Docker keeps a container's own files in a restart, but not when it "
        f"recreates the container. {explanation.remedy}",
    )


def _describe_volumes(workload: Workload) -> str:
    paths = [mount.path for mount in list_data_mounts(workload) if mount.outlasts_pod]
    return f"{workload.name} keeps only {join_names(paths)}" if paths else f"{workload.name} has no volume"
