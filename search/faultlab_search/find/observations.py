"""What a run has shown, as `observer` reads it.

`try` plans with these types but judges no run, so the judge's heavy parts are imported on first use.
"""

from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, Literal, NamedTuple

from faultlab.contract.run import CheckRecord, Verdict
from faultlab.text import format_count
from faultlab_operator.judge import doubts
from faultlab_operator.runs.aftermath import LinkWork
from faultlab_operator.runs.diagnostics import WithheldReason
from faultlab_operator.runs.resource_usage import Resource
from faultlab_operator.runs.scenario_spec import LinkRate

MAX_BOUNDED_ENDPOINTS: Final = 5
UNRECOVERED_DOUBTS: Final = frozenset(
    doubt.name for doubt in (doubts.MEMBER_NOT_SERVING, doubts.POD_UNREADY, doubts.ENDPOINT_STILL_FAILING)
)
"""The doubts that say that a part of the system had not recovered when the run ended."""
_DAMAGE_DOUBTS: Final = UNRECOVERED_DOUBTS | {doubts.POD_CRASHED.name, doubts.NEVER_SERVED.name}

Health = Literal["healthy", "degraded", "damaged", "unknown"]
"""A `degraded` system has errors that it did not have at first. They are too few or too late to fail a run
like the first one, which may therefore just have missed them."""


@dataclass(frozen=True)
class Errors:
    """The failures among some requests to a service."""

    requests: int = 0
    counts: Counter[str] = field(default_factory=Counter)
    """The failed requests by their problem, such as `status 404`."""

    def __add__(self, other: Errors) -> Errors:
        return Errors(self.requests + other.requests, self.counts + other.counts)

    def find_unusual(self, usual: Errors) -> set[str]:
        """Returns the problems that are more frequent than among the usual requests, beyond chance."""
        from faultlab_operator.judge.steady.recovery import exceeds_error_rate

        return {
            problem
            for problem, count in self.counts.items()
            if exceeds_error_rate(count, self.requests, usual.counts[problem] / max(usual.requests, 1))
        }

    def describe(self) -> str:
        """Returns a clause such as `4 of 81 requests failed with status 502`."""
        from faultlab_operator.judge.steady.evidence import describe_problems

        total = format_count(self.requests, "request")
        return f"{self.counts.total():,} of {total} failed with {describe_problems(self.counts)}"


class Violation(NamedTuple):
    """A check that a run failed."""

    check: str
    part: str | None
    """The endpoint or component to which the check was limited."""
    message: str
    """The check's name with its endpoint and period, and what it found."""
    is_proof: bool
    """Whether it shows lost or wrong data, which needs no valid run."""
    name: str = ""
    """The check with its endpoint and period, which tells two bounds on one figure apart."""
    is_unsettled: bool = False
    """Whether an audit failed because accepted work never finished, and not because data was lost."""
    errors: Errors = Errors()
    """The requests that broke the check, if any did."""


class Traffic(NamedTuple):
    """The work that one workload sent to a port of another."""

    caller: str
    callee: str
    port: int
    bytes: int


class Growth(NamedTuple):
    """A resource of which a workload held clearly more after a fault than before."""

    workload: str
    resource: Resource
    amount: int
    level: int = 0
    """The usage after the fault."""


@dataclass(frozen=True)
class Observation:
    """What one run showed."""

    verdict: Verdict
    folder: Path
    seconds: float
    """How long the run took, from its creation until its files were fetched."""
    violations: Sequence[Violation] = ()
    """The worst first."""
    reasons: Sequence[str] = ()
    doubts: Sequence[str] = ()
    has_gaps: bool = False
    """Whether the run has a doubt or an undecided check, and so could not have passed."""
    load_s: float = 0.0
    errors: Errors = Errors()
    errors_before: Errors = Errors()
    errors_after: Errors = Errors()
    """A service's errors in the whole run, before the first fault, and from a second after the last heal."""
    has_recovered: bool = False
    """Whether a service was seen to be back to normal, also behind its front door."""
    has_audit: bool = False
    audit_s: float = 0.0
    """How long the audits took, which includes their wait for the workers."""
    has_leader: bool = False
    members: int = 0
    seconds_per_fault: float = 0.0
    """How long the load takes to send the operations that each fault must meet. For a service, these are
    enough requests to judge each of its main endpoints."""
    traffic: Sequence[Traffic] | None = None
    """The busiest first. None if it was not measured."""
    steady_links: Sequence[LinkRate] = ()
    """The links that worked steadily before any fault."""
    working_links: Sequence[LinkWork] = ()
    """The traffic of all links, if the run showed that no work had stopped."""
    withheld_logs: WithheldReason | None = None
    """Why the run has no logs at all, if they were withheld."""
    called_by_unknown: Sequence[str] = ()
    """The workloads that got work from outside the system's pods, as through a gateway."""
    unaffected_endpoints: Sequence[str] = ()
    """The endpoints that the run's fault did not make fail, the busiest first."""
    failed_endpoints: Sequence[str] = ()
    """The endpoints of which the run's fault made more than a stray request fail."""
    growths: Sequence[Growth] = ()
    undecided_checks: Sequence[str] = ()
    """The checks that were broken, but for which something else than the fault may be to blame."""
    open_checks: Sequence[CheckRecord] = ()
    """The checks that could not be measured, if nothing else made the run Inconclusive."""
    lacks_workers: bool = False
    """Whether a fault was refused because the program has no worker process that it could kill."""
    is_down: bool = False
    """Whether the system's pods never became ready, or most operations failed on a machine that kept up."""
    ends_failing: bool = False
    """Whether a service's requests failed or hung in the run's last seconds."""
    ends_logged_out: bool = False
    """Whether requests failed in the run's last seconds, and all of them with 401 or 403."""
    recovery_s: float | None = None
    failover_s: float | None = None
    per_second: float = 0.0
    """The rate of the load before any fault."""
    cpu_share: float = 0.0
    """The share of its machine's CPU that the run used before any fault."""
    is_shaped: bool = False
    """Whether the user's load changes its number of users by itself."""
    lead: str | None = None
    exception: str | None = None
    """What the Locust file raised, and where."""
    rate_limited: Collection[str] = ()
    """The endpoints that answered 429 at least once."""
    has_unsettled_work: bool = False
    """Whether accepted work was unfinished when the audit's wait ended, even if that was no failure."""

    @property
    def proofs(self) -> set[str]:
        """The failed checks that show lost or wrong data."""
        return {violation.check for violation in self.violations if violation.is_proof}

    @property
    def shows_damage(self) -> bool:
        """Whether a part of the system was seen not to work, even if the run is Inconclusive."""
        return self.is_down or not _DAMAGE_DOUBTS.isdisjoint(self.doubts)
