"""Says why a violation counts as a failure, and what usually repairs it. Pure."""

from typing import Final

from faultlab_operator.faults.shapes import Explanation
from faultlab_operator.judge.check_registry import get_declaration
from faultlab_operator.judge.steady.catalog import AFTERMATH_CHECKS, WORK_RESUMES
from faultlab_search.find.experiments import Experiment
from faultlab_search.find.observations import Observation, Violation
from faultlab_search.find.trials import Trial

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


def explain(
    experiment: Experiment, trial: Trial, observation: Observation, violation: Violation
) -> Explanation:
    """Returns why the violation is a failure under this experiment, and its usual remedy."""
    check = violation.check
    shape = experiment.shape
    declared = get_declaration(check)
    explanation = _OF_DATA if violation.is_proof else _OF_OTHER_BOUND
    if declared.rule:
        explanation = Explanation(declared.rule, declared.remedy)
    if shape.explanation and not shape.scope:  # A lock's shape has only one way to fail.
        return shape.explanation
    if check == "errorRate" and experiment.is_optional:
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
