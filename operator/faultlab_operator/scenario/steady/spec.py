"""The fields of a Scenario that say what counts as a failure, and when a run is aborted."""

from typing import Annotated, ClassVar, Final

from pydantic import Field

from faultlab_operator.resources.base import Model, Rule, pattern_field
from faultlab_operator.resources.duration import Duration, get_cel_pattern

Failure = Annotated[
    str,
    pattern_field(
        "^([1-5][0-9.x]{2}|status|timeout|connection|rejected)$",
        'write a status code in quotes, such as "503" or "5..", or one of status, timeout, connection and '
        "rejected",
        16,
    ),
]
FAILURES: Final = (
    'What counts as a failed request. "503", "5..": that status, whatever Locust made of it. status: any '
    "that Locust counts as an error, which is 4xx and 5xx unless the Locust file accepts it. timeout: it "
    "timed out in its client, or had no answer within requestTimeout. connection: it was refused or reset, "
    "or its host was not found. rejected: the Locust file failed it, by `response.failure()` or an "
    "exception, or its error is of no known kind. By default the last four."
)


class EndpointTimeout(Model):
    """How long one endpoint may take to answer."""

    endpoint: str = Field(
        min_length=1,
        max_length=200,
        description="As the verdict lists it (GET /changes), or Locust's name alone. Without a query it "
        "covers all queries, and {id} stands for a number, UUID or hash in the path.",
    )
    timeout: Duration = Field(description="A request without an answer after this long counts as a timeout.")

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            f"!self.timeout.matches('{get_cel_pattern()}') || duration(self.timeout) >= duration('1ms')",
            "every request for this endpoint would time out: write for example timeout: 30s",
        ),
    )


class AbortWhen(Model):
    """Heals all faults and ends the run once the load's last three seconds were this bad, or all its
    requests hang. An aborted run is a Fail if its requests had broken a bound by then, and otherwise
    Inconclusive."""

    error_rate: float | None = Field(
        default=None,
        ge=0.001,
        le=1,
        description="At least this share of the requests failed: 0.5 is half. At least three must have "
        "failed. It uses Locust's counts, not `failures`.",
    )
    p99: Duration | None = Field(
        default=None,
        description="One in a hundred requests took at least this long. With it, requests that hang abort "
        "the run only once they have waited that long. Requests within a longer timeout of "
        "endpointTimeouts are left out.",
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "has(self.errorRate) || has(self.p99)",
            "nothing would ever abort this run: write for example abortWhen: {errorRate: 0.5, p99: 2s}",
        ),
        Rule(
            f"!has(self.p99) || !self.p99.matches('{get_cel_pattern()}') || "
            "duration(self.p99) >= duration('1ms')",
            "every run would be aborted at once: write at least p99: 1ms",
        ),
    )
