"""The check `highestRate`, which judges the result of a load's `findLimit`."""

from typing import Final

from faultlab.contract.limit import Limit
from faultlab.contract.run import CheckRecord
from faultlab.contract.summary import Damage, Figure
from faultlab_operator.common.limit import describe_limit
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.checks.context import CheckContext, ExpectationRule
from faultlab_operator.judge.figures.catalog import Unmeasurable
from faultlab_operator.runs.scenario_spec import HIGHEST_RATE, ExpectEntry
from faultlab_operator.systems.checks import Check


def _check_highest_rate(entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Passes if a rate of `atLeast` kept the bound, and fails if the system broke it at no higher a rate."""
    limit = findings.measured.record.limit
    if limit is None or not limit.steps:
        raise Unmeasurable("the load has measured no rate")
    found = describe_limit(limit)
    message = f"{found}; at least {entry.at_least} expected" if entry.at_least else found
    label = "Highest rate" if limit.limited_by == "system" else "Highest rate, at least"
    figures = (Figure(HIGHEST_RATE, label, limit.rate, "perSecond"),)
    wanted = float(entry.at_least or 1)
    if limit.rate >= wanted and (entry.at_least or limit.limited_by):
        return CheckRecord(HIGHEST_RATE, "pass", 0, 0.0, message, figures=figures, held=found)
    if limit.limited_by != "system":
        return CheckRecord(HIGHEST_RATE, "unknown", 0, 0.0, message, figures=figures)
    if wanted < (limit.broken_at or 0):
        message = f"{message}, which is too close to the limit to decide"
        return CheckRecord(HIGHEST_RATE, "unknown", 0, 0.0, message, figures=figures)
    damage = Damage(wanted - limit.rate, "perSecond", found)
    failed = CheckRecord(HIGHEST_RATE, "fail", 0, 0.0, message, damage=damage, figures=figures)
    windows = _list_deciding_windows(limit)
    if findings.starvation.disturbs(windows):
        return findings.starvation.excuse(failed, windows, "at the limit")
    return failed


def _list_deciding_windows(limit: Limit) -> list[Window]:
    """Returns the times of the steps that broke the bound at the lowest rate."""
    return [
        Window((step.ended_ms - limit.bound.step_ms) * NS_PER_MS, step.ended_ms * NS_PER_MS)
        for step in limit.steps
        if step.offered_per_second == limit.broken_at
    ]


HIGHEST_RATE_CHECK: Final = Check(
    name=HIGHEST_RATE,
    question="Did the search find a high enough rate that keeps its bound?",
    details="Every run with `load.findLimit` gets this check. `atLeast` is in operations per second. "
    "Without it, the search must end, and some rate must keep the bound. The check fails only if the system "
    "was the limit. If the load generator or its users limited the rate below `atLeast`, it is unknown.",
    measures="the highest rate that kept the bound of `load.findLimit`",
    held="the rate was high enough",
    violated="the system's highest rate was too low",
    subject="any",
    example={"atLeast": "500"},
    depends_on_cpu=True,
    suits_any_fault=False,
    by=ExpectationRule(_check_highest_rate),
)
