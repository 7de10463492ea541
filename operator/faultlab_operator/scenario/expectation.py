"""A scenario's expectations: each is a named check, or an anomaly that must occur."""

from collections.abc import Iterable, Mapping, Sequence
from itertools import chain
from typing import Annotated, Any, ClassVar, Final

from pydantic import Field

from faultlab_operator.faults import FAULT_CHECKS
from faultlab_operator.faults.shapes import is_graceful_replacement
from faultlab_operator.judge.figures.catalog import FIGURES
from faultlab_operator.judge.leaks.declaration import DEFAULT_DRAIN_TIMEOUT, NO_LEAKS
from faultlab_operator.judge.steady.catalog import (
    AFTERMATH_CHECKS,
    CHANGE,
    CHECK_BY_ANOMALY,
    CHECKS_WITH_ANOMALY,
    POD_CHECKS,
    READY_ENDPOINTS,
    RECOVERED,
    RESTARTS,
    STEADY_CHECKS,
)
from faultlab_operator.resources.base import Model, OneOf, Rule, pattern_field
from faultlab_operator.resources.duration import ADVICE, Duration, get_cel_pattern
from faultlab_operator.resources.quantity import Size
from faultlab_operator.runs.aftermath import DEFAULT_WAIT_S
from faultlab_operator.runs.scenario_spec import HIGHEST_RATE, ExpectEntry, read_expect_entry
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.checks import Measure


def _list_checks() -> Iterable[str]:
    """Returns the names that an expectation's `check` may have."""
    # Imported late: the command line loads the models faster without the checker.
    from faultlab_operator.judge.expectations import list_check_names

    return list_check_names()


def _list_anomalies() -> Iterable[str]:
    """Returns the names that an expectation's `anomaly` may have."""
    # Imported late: the command line loads the models faster without the checker.
    from faultlab_operator.judge.expectations import list_anomaly_names

    return list_anomaly_names()


CheckName = Annotated[str, OneOf(_list_checks)]
AnomalyName = Annotated[str, OneOf(_list_anomalies)]

_DURATION_CHECKS: Final = ["failover", "unavailability", RECOVERED]
_SYSTEM_MEASURES: Final = sorted(
    chain.from_iterable(system.checks.decided_by(Measure) for system in SYSTEMS.values())
)
"""The names of the measures that systems provide."""
_BOUNDED: Final = " and ".join(f"check: {name}" for name in (*_DURATION_CHECKS, *_SYSTEM_MEASURES))
MAX_BASELINE_LINKS: Final = 32
_NUMBER: Final = r"^[0-9]{1,6}([.][0-9]{1,6})?$"
_FIGURES: Final = [name for name in {**FIGURES, **STEADY_CHECKS} if name != RECOVERED]
_BOUNDED_FAULT_CHECKS: Final = {
    name: check.example["atMost"] for name, check in FAULT_CHECKS.items() if check.example
}
_OVER_PERIODS: Final = [*_FIGURES, *POD_CHECKS, *_BOUNDED_FAULT_CHECKS]
_OVER_PHASES: Final = [
    name
    for system in SYSTEMS.values()
    for name, check in system.checks.decided_by(Measure).items()
    if check.by.ending_s
]

BUILT_IN_PERIOD: Final = "^(before|fault|change|after|warmUp|settle|timeline[.][0-9]{1,3})$"
PERIOD_ADVICE: Final = (
    "write before, fault, change or after; or warmUp, settle or one fault: timeline.0; or the name of one of "
    "changes"
)
PHASE_PATTERN: Final = "[a-z][a-zA-Z0-9-]*"
MAX_PHASE_LENGTH: Final = 32
PeriodName = Annotated[
    str, pattern_field(f"^({PHASE_PATTERN}|timeline[.][0-9]{{1,3}})$", PERIOD_ADVICE, MAX_PHASE_LENGTH)
]


def _cel_is_one_of(checks: Sequence[str]) -> str:
    """Returns a CEL expression: whether the expectation is one of these checks, or the anomaly of one."""
    anomalies = [anomaly for anomaly, check in CHECK_BY_ANOMALY.items() if check in checks]
    return (
        f"(has(self.check) ? self.check in {list(checks)} : has(self.anomaly) && self.anomaly in {anomalies})"
    )


def _restrict_option(field: str) -> Rule:
    """Returns the rule that allows an optional field only for the checks whose `options` have it."""
    declared = (*STEADY_CHECKS.values(), NO_LEAKS, *AFTERMATH_CHECKS.values())
    names = [check.name for check in declared if field in check.options]
    return Rule(
        f"!has(self.{field}) || {_cel_is_one_of(names)}",
        f"{field} belongs to check: {' or '.join(names)}: leave it out here",
    )


_CEL_HAS_DURATION_BOUNDS: Final = (
    f"({_cel_is_one_of(_DURATION_CHECKS)} || ({_cel_is_one_of(['p99'])} && !has(self.relativeTo)))"
)
"""CEL: whether the bounds are durations."""


def has_duration_bounds(entry: Mapping[str, object]) -> bool:
    """Returns whether an unvalidated entry of `expect` has durations as bounds, like the CEL rule above."""
    check = entry.get("check") or CHECK_BY_ANOMALY.get(str(entry.get("anomaly")))
    return check in _DURATION_CHECKS or (check == "p99" and not entry.get("relativeTo"))


class Tolerance(Model):
    """For noLeaks: how far each container may stay above its level before the faults."""

    memory: Size | None = Field(
        default=None, description="A size such as 64Mi. By default 25% of that level, and at least 32Mi."
    )
    file_descriptors: int | None = Field(
        default=None, ge=0, le=1_000_000, description="By default 10, plus 2 for each user of the load."
    )
    threads: int | None = Field(
        default=None, ge=0, le=1_000_000, description="By default 10, plus 1 for each user of the load."
    )


class BaselineLink(Model):
    """For workResumes: a link that must work again."""

    caller: str = Field(min_length=1, max_length=253, description="The workload that opens the connections.")
    callee: str = Field(min_length=1, max_length=253, description="The workload that accepts them.")
    messages_per_second: float = Field(
        ge=0, description="The link's usual rate under this load. A request and its response are two."
    )


class Expectation(Model):
    """One thing that must hold for the run to be a Pass: a check, or an anomaly that must occur."""

    check: CheckName | None = Field(
        default=None,
        description="The check that must hold, such as linearizable, failover, errorRate, p99 or recovered. "
        "`faultlab explain checks` lists them, and `faultlab explain NAME` says which other "
        "fields one takes.",
    )
    anomaly: AnomalyName | None = Field(
        default=None,
        description="The anomaly that must occur, such as acknowledgedWritesLost; if it does not, the run "
        "is not a Pass. It takes the same fields as the check that finds it.",
    )
    of: Annotated[str, Field(min_length=1, max_length=63)] | None = Field(
        default=None,
        description="The part of the system to check, such as one backend of a comparison; all by default. "
        "For noLeaks, the name of a workload, pod or container.",
    )
    at_most: Annotated[str, Field(max_length=16)] | None = Field(
        default=None,
        description="The upper bound: a duration (1500ms) for failover, unavailability, recovered and p99; "
        'a quoted number ("1.25") for other checks, and with relativeTo. A share is between "0" '
        'and "1".',
    )
    at_least: Annotated[str, Field(max_length=16)] | None = Field(
        default=None, description="The lower bound of a figure or of highestRate, written like atMost."
    )
    during: PeriodName | None = Field(
        default=None,
        description=f"The period over which a figure ({', '.join(_OVER_PERIODS)}) is measured: before, "
        "fault (all of them), change (the rollouts of workloads in `changes`), after; "
        "or warmUp, settle, or one fault such as timeline.0, until it heals or "
        "the next one begins; or a phase, by the `name` of the change that begins it. "
        f"{' and '.join(_OVER_PHASES)} take only a phase, and measure its last seconds.",
    )
    relative_to: PeriodName | None = Field(
        default=None, description="Makes the bounds multiples of the same figure in this other period."
    )
    endpoint: Annotated[str, Field(min_length=1, max_length=200)] | None = Field(
        default=None,
        description="Bounds one endpoint of a service, as the verdict lists it (GET /cart), or by Locust's "
        "name alone (/cart) for all methods. By default all requests count together.",
    )
    ignore_keep_alive_races: bool | None = Field(
        default=None,
        description="For errorRate: leaves out requests on a reused connection that the server closed before "
        "it read them. Even a graceful shutdown causes a few. By default they count as failed.",
    )
    tolerance: Tolerance | None = None
    drain_timeout: Duration | None = Field(
        default=None,
        description="For noLeaks: the load goes on for up to this long after the last heal while a container "
        f"is above its tolerance. By default {DEFAULT_DRAIN_TIMEOUT}. For workResumes and errorsStop: while "
        f"they would fail. By default {DEFAULT_WAIT_S}s. It counts towards the scenario's `timeout`.",
    )
    baseline: Annotated[list[BaselineLink], Field(max_length=MAX_BASELINE_LINKS)] | None = Field(
        default=None,
        description="For workResumes: the links that must work again. By default, all that worked steadily "
        "before the first fault. `faultlab find` fills this in from its run without faults.",
    )
    prevented_by: Annotated[str, Field(min_length=1, max_length=256)] | None = Field(
        default=None,
        description="Settings that may prevent the anomaly, such as lease=8s. If it does not occur, it "
        "is reported as prevented by them and the run can pass. An alternative's `set` fills this in.",
    )
    forbidden: bool | None = Field(
        default=None,
        description="The anomaly must not occur: the run fails if it does. An alternative's `prevents` "
        "sets this.",
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "has(self.check) != has(self.anomaly)",
            "write either check: NAME (such as linearizable) or anomaly: NAME (such as nonLinearizable), "
            "one of the two",
        ),
        Rule(
            "!has(self.preventedBy) || has(self.anomaly)",
            "preventedBy belongs to an anomaly: leave it out here",
        ),
        Rule(
            "!has(self.forbidden) || has(self.anomaly)",
            "forbidden belongs to an anomaly: leave it out here",
        ),
        Rule(
            f"!{_cel_is_one_of(_DURATION_CHECKS)} || has(self.atMost)",
            "this check needs a bound: write for example {check: failover, atMost: 1500ms} or "
            "{check: recovered, atMost: 5s}",
        ),
        Rule(
            f"!has(self.check) || !(self.check in {_SYSTEM_MEASURES}) || has(self.atMost)",
            f'this check needs a bound: write for example {{check: {_SYSTEM_MEASURES[0]}, atMost: "1.25"}}',
        ),
        Rule(
            f"!has(self.atMost) || {_cel_is_one_of(_DURATION_CHECKS + _SYSTEM_MEASURES + _OVER_PERIODS)}",
            f"atMost belongs to {_BOUNDED}, and to figures: leave it out here",
        ),
        Rule(
            f"!has(self.atMost) || !{_CEL_HAS_DURATION_BOUNDS} || self.atMost.matches('{get_cel_pattern()}')",
            f"atMost is a time here: {ADVICE}",
        ),
        Rule(
            (
                f"!has(self.atLeast) || !{_CEL_HAS_DURATION_BOUNDS} || "
                f"self.atLeast.matches('{get_cel_pattern()}')"
            ),
            f"atLeast is a time here: {ADVICE}",
        ),
        Rule(
            f"!has(self.atLeast) || {_CEL_HAS_DURATION_BOUNDS} || self.atLeast.matches('{_NUMBER}')",
            'atLeast is a number here, from 0 to 999999 and without a unit, such as "2" or "0.99"',
        ),
        Rule(
            f"!has(self.atMost) || {_CEL_HAS_DURATION_BOUNDS} || "
            f"!{_cel_is_one_of(_SYSTEM_MEASURES + _OVER_PERIODS)} || "
            f"self.atMost.matches('{_NUMBER}')",
            'atMost is a number here, from 0 to 999999 and without a unit, such as "0" or "1.25"',
        ),
        Rule(
            f"!{_cel_is_one_of(_FIGURES)} || (has(self.during) && (has(self.atLeast) || has(self.atMost)))",
            "this check needs a period and a bound: write for example "
            '{check: errorRate, during: fault, atMost: "0.01"}',
        ),
        Rule(
            " && ".join(
                f"(!has(self.anomaly) || self.anomaly != '{check.anomaly}' || "
                f"has(self.{check.by.healthy_bound}))"
                for check in CHECKS_WITH_ANOMALY
            ),
            "this anomaly needs the bound that is broken: write atMost for what is too high, and atLeast for "
            "what is too low",
        ),
        Rule(
            f"!{_cel_is_one_of([READY_ENDPOINTS])} || "
            "(has(self.atLeast) && !has(self.atMost) && !has(self.relativeTo))",
            'this check takes a lower bound only: write for example {check: readyEndpoints, atLeast: "2"}',
        ),
        Rule(
            (
                f"!{_cel_is_one_of([RESTARTS])} || (has(self.atMost) && !has(self.atLeast) && "
                "!has(self.relativeTo))"
            ),
            'this check takes an upper bound only: write for example {check: restarts, atMost: "0"}',
        ),
        *(
            Rule(
                f"!{_cel_is_one_of([name])} || (has(self.atMost) && !has(self.atLeast))",
                "this check takes an upper bound only: write for example "
                f'{{check: {name}, atMost: "{bound}"}}',
            )
            for name, bound in _BOUNDED_FAULT_CHECKS.items()
        ),
        Rule(
            (
                f"!((has(self.during) && !{_cel_is_one_of(_OVER_PHASES)}) || has(self.relativeTo) || "
                f"(has(self.atLeast) && !(has(self.check) && self.check == '{HIGHEST_RATE}'))) || "
                f"{_cel_is_one_of(_OVER_PERIODS)}"
            ),
            f"during, relativeTo and atLeast belong to the checks {', '.join(_OVER_PERIODS)}: leave them out "
            "here",
        ),
        Rule(
            f"!has(self.during) || !{_cel_is_one_of(_OVER_PHASES)} || "
            f"!self.during.matches('{BUILT_IN_PERIOD}')",
            "this check measures the last seconds of the load or of a phase: leave during out, or write the "
            "name of one of changes",
        ),
        Rule(
            f"!has(self.endpoint) || {_cel_is_one_of(list(STEADY_CHECKS))}",
            f"endpoint belongs to the checks {', '.join(STEADY_CHECKS)}: leave it out here",
        ),
        *map(_restrict_option, ("ignoreKeepAliveRaces", "tolerance", "drainTimeout", "baseline")),
    )

    def to_entry(self) -> ExpectEntry:
        """Returns the expectation in the form that the judge reads."""
        return read_expect_entry(self.wire())


def build_default_expectations(faults: Sequence[Any], *, has_rollouts: bool = False) -> list[Expectation]:
    """Returns what is expected of a service whose scenario does not say.

    `faults` has the unvalidated manifests of the timeline's faults, or None for a nemesis.
    """
    if has_rollouts:
        # Without a fault there is no recovery to check, and a new image may fail only once it has taken over.
        periods = ["fault", CHANGE] if faults else [CHANGE, "after"]
    else:
        periods = ["fault" if faults else "before"]
    errors = [Expectation(check="errorRate", during=period, at_most="0.05") for period in periods]
    if all(map(is_graceful_replacement, faults)):
        # A replacement lasts as long as its pods take to start and stop, which dilutes any share of errors.
        for expectation in errors:
            if expectation.during in ("fault", CHANGE):
                expectation.at_most = "0"
                expectation.ignore_keep_alive_races = True
    return [*errors, Expectation(check=RECOVERED, at_most="10s")] if faults else errors
