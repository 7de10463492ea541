"""Says why a violation counts as a failure, and what usually repairs it. Pure."""

from collections.abc import Mapping
from typing import Final

from faultlab_operator.faults.shapes import Explanation
from faultlab_operator.judge.steady.catalog import AFTERMATH_CHECKS
from faultlab_search.find.experiments import Experiment
from faultlab_search.find.observations import Observation, Violation
from faultlab_search.find.trials import Trial

_SPREADING: Final = Explanation(
    "This endpoint worked while the dependency returned errors, so it need not wait for it.",
    "Give the calls to the dependency a short timeout, and a pool of their own.",
)
_STALLED: Final = Explanation(
    "Once a fault has ended, every workload must do its work again, even if no response depends on it.",
    "Reconnect, and discard a connection or a session after an error. Or exit, so that it is restarted.",
)
_UNSETTLED: Final = Explanation(
    "Work that the service has accepted must finish. Only work that met the fault may fail.",
    "Store a job together with its object, acknowledge it only once it is done, and retry it after an error.",
)
_BY_CHECK: Final[Mapping[str, Explanation]] = {
    "audit": Explanation(
        "Your audit must hold after any fault.",
        "Acknowledge work only once it is durable, and make retries idempotent.",
    ),
    "noWrongResponses": Explanation(
        "A response that reports success must be right, also during a fault.",
        "Discard a connection after a timeout or an error, and do not answer a failure with 2xx.",
    ),
    "noFalseRejections": Explanation(
        "The same request succeeded before and after the fault. Clients take a 401, 403 or 404 as final.",
        "Answer with 503 if a credential or an object cannot be looked up.",
    ),
    "restarts": Explanation(
        "A container restarted, although the fault did not kill it.",
        "Handle the client's connection errors, and keep dependencies out of the liveness probe.",
    ),
    "recovered": Explanation(
        "Once a fault has ended, the system must serve all requests again without anybody's help.",
        "Give each call a deadline, and replace connections that have failed.",
    ),
    "workResumes": _STALLED,
    "errorsStop": _STALLED._replace(rule="An error that a fault causes must end with the fault."),
    "amplification": Explanation(
        "Extra calls, from retries or a cache that no longer fills, overload a dependency that is failing.",
        "Retry at one layer only, with a budget and exponential backoff, and serve stale cache entries.",
    ),
    "retryAfterHonored": Explanation(
        "A caller that is rate-limited must wait before it calls again.",
        "Wait for the time in Retry-After, or pass the error on.",
    ),
    "noLeaks": Explanation(
        "The usage grew each time that the fault was repeated.",
        "Close connections and end tasks on the error path too.",
    ),
    "errorRate": _SPREADING,
    "latencyMs": _SPREADING,
}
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
    explanation = _BY_CHECK.get(check, _OF_DATA if violation.is_proof else _OF_OTHER_BOUND)
    if shape.explanation and not shape.scope:  # A lock's shape has only one way to fail.
        return shape.explanation
    if check == "errorRate" and experiment.is_optional:
        explanation = _OPTIONAL
    elif check == "errorRate":
        explanation = shape.explanation or (explanation if violation.part else _OF_OTHER_BOUND)
    elif check == "audit" and any(found.check in AFTERMATH_CHECKS for found in observation.violations):
        explanation = _STALLED  # What the audit misses may not be lost, but waiting for a worker.
    elif violation.is_unsettled:
        explanation = _UNSETTLED
    elif check == "recovered" and observation.ends_logged_out and (experiment.killed or experiment.wait_s):
        explanation = _LOGGED_OUT
    elif check == "recovered":
        explanation = explanation._replace(remedy=shape.recovery_remedy or explanation.remedy)
    if trial.is_own(violation) and not violation.is_proof:
        return explanation._replace(rule=_OF_OTHER_BOUND.rule)
    return explanation
