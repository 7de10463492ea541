"""The checks of the steady state by name, and how many requests their bounds need. Imports no checker."""

from collections.abc import Iterable, Mapping
from math import ceil
from typing import Any, Final, NamedTuple

from faultlab_operator.faults import FAULT_CHECKS
from faultlab_operator.judge.leaks.declaration import NO_LEAKS
from faultlab_operator.resources.duration import Duration
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.systems.checks import Check, Wording

RECOVERED: Final = "recovered"
READY_ENDPOINTS: Final = "readyEndpoints"
RESTARTS: Final = "restarts"
CHANGE: Final = "change"
"""The period in which a change to a Deployment or StatefulSet is rolled out."""
PERIODS: Final = ("before", "fault", CHANGE, "after")
MIN_REQUESTS: Final = 20
"""The number of requests that any share or baseline needs."""
MIN_REQUESTS_FOR_ZERO: Final = 100
"""The number of requests needed for a bound that tolerates no failure at all."""
OBSERVATION_S: Final = 5.0
"""How long the load goes on after the time that `recovered` allows, to see that the service stays healthy."""


class BoundRule(NamedTuple):
    """Decides a check by bounds on a figure of a period."""

    healthy_bound: str = "atMost"
    """The bound that a healthy service keeps, and that the check's anomaly violates."""


_SPREADING_RULE: Final = (
    "This endpoint worked while the dependency returned errors, so it need not wait for it."
)
_SPREADING_REMEDY: Final = "Give the calls to the dependency a short timeout, and a pool of their own."

_DECLARED: Final = (
    Check(
        name="errorRate",
        question="What share of the requests failed or got no answer?",
        details="The bound is a share between 0 and 1. The scenario's `failures` say which requests count "
        "as failed.",
        measures="the share of the period's requests that failed or got no answer",
        held="the error rate was within its bounds",
        violated="the error rate was out of bounds",
        anomaly="errorRateTooHigh",
        subject="any",
        rule=_SPREADING_RULE,
        remedy=_SPREADING_REMEDY,
        depends_on_cpu=True,
        options=("ignoreKeepAliveRaces",),
        example={"during": "fault", "atMost": "0.01"},
        wording=Wording("Error rate", "share", "{value} of {requests} failed"),
        by=BoundRule(),
    ),
    Check(
        name="p99",
        question="Within what time were 99 of 100 requests answered?",
        details="The bound is a duration. A request that hung counts with the time that it waited.",
        measures="the 99th percentile of the latency in the period",
        held="p99 was within its bounds",
        violated="p99 was out of bounds",
        anomaly="p99TooHigh",
        subject="any",
        depends_on_cpu=True,
        example={"during": "fault", "endpoint": "GET /cart", "atMost": "500ms"},
        wording=Wording("p99", "ms", "p99 was {value}"),
        by=BoundRule(),
    ),
    Check(
        name="latencyMs",
        question="How long did the median request take?",
        details="The bound is a number of milliseconds.",
        measures="the median latency in the period, in milliseconds",
        held="latency was within its bounds",
        violated="latency was out of bounds",
        subject="any",
        rule=_SPREADING_RULE,
        remedy=_SPREADING_REMEDY,
        depends_on_cpu=True,
        example={"during": "fault", "atMost": "50"},
        wording=Wording("Median latency", "ms", "the median latency was {value}"),
        by=BoundRule(),
    ),
    Check(
        name="throughput",
        question="How many requests were served each second?",
        details="The bound is a number of requests per second; usually `atLeast`.",
        measures="the number of requests served per second in the period",
        held="throughput was within its bounds",
        violated="throughput was out of bounds",
        anomaly="throughputTooLow",
        subject="any",
        depends_on_cpu=True,
        example={"during": "after", "relativeTo": "before", "atLeast": "0.9"},
        wording=Wording("Throughput", "perSecond", "throughput was {value} {requests} a second"),
        by=BoundRule("atLeast"),
    ),
    Check(
        name="availability",
        question="What share of the requests succeeded, averaged over the seconds?",
        details="The bound is a share between 0 and 1; usually `atLeast`. A request that hung counts in "
        "each of its seconds.",
        measures="the share of requests that succeeded, averaged over the period's seconds",
        held="availability was within its bounds",
        violated="availability was out of bounds",
        anomaly="availabilityTooLow",
        subject="any",
        depends_on_cpu=True,
        example={"during": "fault", "atLeast": "0.99"},
        wording=Wording("Availability", "share", "availability was {value}"),
        by=BoundRule("atLeast"),
    ),
    Check(
        name=RECOVERED,
        question="Were errors, latency and throughput back to normal in time, and did they stay there?",
        details="The bound is a duration, counted from a heal.",
        measures="the time from a heal until the service is back to normal for good",
        held="the service recovered in time",
        violated="the service did not recover in time",
        anomaly="notRecovered",
        subject="any",
        rule="Once a fault has ended, the system must serve all requests again without anybody's help.",
        remedy="Give each call a deadline, and replace connections that have failed.",
        severity=60,
        depends_on_cpu=True,
        example={"atMost": "10s"},
        needs_faults=True,
        by=BoundRule(),
    ),
)
STEADY_CHECKS: Final[Mapping[str, Check[BoundRule]]] = {check.name: check for check in _DECLARED}
AUDIT: Final = Check(
    name="audit",
    question="Did your own assertions hold?",
    details="Every audit of a Locust file is checked when the load has ended, also if `expect` does not name "
    "it. Named there, it stands for all of them, and is unknown if none ran. A failed `assert` in your own "
    "client is reported as this check too, without an entry in `expect`.",
    held="the audit passed",
    violated="the audit failed",
    anomaly="auditFailed",
    subject="any",
    rule="Your audit must hold after any fault.",
    remedy="Acknowledge work only once it is durable, and make retries idempotent.",
    by=None,
)
WORK_RESUMES: Final = Check(
    name="workResumes",
    question="Did every link and pod that worked before the faults work again, also behind the front door?",
    details="A link that worked steadily must reach a fifth of its rate of messages again, and a pod must "
    "get ready and stop restarting. The run waits for that up to `drainTimeout`. `baseline` names the links "
    "and their rates, which otherwise come from the last 6 s before the first fault.",
    held="work resumed",
    violated="work did not resume",
    subject="service",
    rule="Once a fault has ended, every workload must do its work again, even if no response depends on it.",
    remedy="Reconnect, and discard a connection or a session after an error. Or exit, so that it is "
    "restarted.",
    severity=50,
    options=("drainTimeout", "baseline"),
    compares_with_start=True,
    by=None,
)
ERRORS_STOP: Final = Check(
    name="errorsStop",
    question="Did every workload stop logging the errors that began with the faults?",
    details="Warnings, and errors that it also logged before the first fault, do not count. The run waits up "
    "to `drainTimeout` for the others to pause. Without any logs the result is unknown.",
    held="errors stopped",
    violated="a workload kept logging a new error",
    subject="service",
    rule="An error that a fault causes must end with the fault.",
    remedy=WORK_RESUMES.remedy,
    severity=40,
    options=("drainTimeout",),
    needs_faults=True,
    compares_with_start=True,
    by=None,
)
AFTERMATH_CHECKS: Final = {check.name: check for check in (WORK_RESUMES, ERRORS_STOP)}
CHECKS_WITH_ANOMALY: Final[tuple[Check[Any], ...]] = tuple(
    check for check in (*STEADY_CHECKS.values(), *FAULT_CHECKS.values()) if check.anomaly
)
CHECK_BY_ANOMALY: Final = {str(check.anomaly): check.name for check in (*CHECKS_WITH_ANOMALY, NO_LEAKS)}

_DECLARED_POD_CHECKS: Final = (
    Check(
        name=READY_ENDPOINTS,
        question="Did the load's Service have enough ready endpoints at every moment?",
        details="The bound is a number of pods. Those that a fault hits are not excused, so allow for them. "
        "Without `during`, it holds for the whole run.",
        measures="the lowest number of ready endpoints of the load's Service",
        held="the Service had enough ready endpoints",
        violated="the Service had too few ready endpoints",
        subject="service",
        depends_on_cpu=True,
        example={"during": "fault", "atLeast": "1"},
        by=BoundRule("atLeast"),
    ),
    Check(
        name=RESTARTS,
        question="How often did the system's containers crash, or get killed by a liveness probe?",
        details="The bound is a number, for all pods together. Containers that a fault kills and pods that "
        "it replaces do not count. Without `during`, it holds for the whole run.",
        measures="the number of container restarts that no fault caused directly",
        held="containers restarted no more often than allowed",
        violated="containers restarted too often",
        subject="any",
        rule="A container restarted, although the fault did not kill it.",
        remedy="Handle the client's connection errors, and keep dependencies out of the liveness probe.",
        severity=70,
        depends_on_cpu=True,
        example={"atMost": "0"},
        by=BoundRule(),
    ),
)
POD_CHECKS: Final[Mapping[str, Check[BoundRule]]] = {check.name: check for check in _DECLARED_POD_CHECKS}
"""The checks that rest on the Kubernetes API, and not on requests. Each takes only its healthy bound."""


def resolve_check_name(entry: ExpectEntry) -> str:
    """Returns the check that an entry of `expect` runs. Empty for an anomaly outside the steady state."""
    return entry.check or CHECK_BY_ANOMALY.get(entry.anomaly or "", "")


def get_tolerated_share(entry: ExpectEntry) -> float | None:
    """Returns the share of bad requests that an entry tolerates, or None if its bound is not a share."""
    name = resolve_check_name(entry)
    if (
        entry.relative_to
        or name not in STEADY_CHECKS
        or not (bound := entry.get_bound(STEADY_CHECKS[name].by.healthy_bound))
    ):
        return None
    if name == "errorRate":
        return float(bound)
    if name == "availability":
        return round(1 - float(bound), 9)
    return {"p99": 0.01, "latencyMs": 0.5}.get(name)


def count_needed_requests(entry: ExpectEntry) -> int:
    """Returns how many requests the entry's bound needs to pass.

    With fewer, a single bad request would break the bound, so the absence of one says nothing about it.
    """
    share = get_tolerated_share(entry)
    if share is None:
        return MIN_REQUESTS
    return max(MIN_REQUESTS, ceil(round(1 / share, 6))) if share > 0 else MIN_REQUESTS_FOR_ZERO


def expects_recovery(expect: Iterable[ExpectEntry]) -> bool:
    return any(entry.check == RECOVERED for entry in expect)


def get_recovery_allowance_s(expect: Iterable[ExpectEntry]) -> float | None:
    """Returns the longest time that any expectation allows for recovery, or None if none is about that."""
    bounds = (
        Duration(entry.at_most or "").seconds for entry in expect if resolve_check_name(entry) == RECOVERED
    )
    return max(bounds, default=None)
