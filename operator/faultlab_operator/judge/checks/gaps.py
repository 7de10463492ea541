"""Decides a check of a run whose history has gaps, by what the check declares in `Check.despite_gap`. Pure.

A result stands only if nothing that the lost source may have done could change it. Any other is `unknown`.
"""

import math
from collections.abc import Callable
from typing import Any

from faultlab.contract.run import CheckRecord
from faultlab_operator.judge.checks.context import CheckContext
from faultlab_operator.judge.checks.outcomes import make_unknown_for_gap
from faultlab_operator.judge.figures.bounds import find_period_limits
from faultlab_operator.judge.figures.catalog import Unmeasurable
from faultlab_operator.judge.replaced_pods import find_unrecovered_faults
from faultlab_operator.judge.steady.catalog import RECOVERED
from faultlab_operator.judge.steady.checks import can_check
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.systems.checks import Check


def decide_despite_gaps(
    check: Check[Any],
    findings: CheckContext,
    decide: Callable[[CheckContext], CheckRecord],
    is_beyond_gaps: Callable[[CheckRecord], bool] = lambda _: False,
) -> CheckRecord:
    """Returns the result of `decide` if the history has no gap or the result stands, and else `unknown`.

    `is_beyond_gaps` may let a result stand that the declaration alone does not.
    """
    gaps = findings.measured.run.gaps
    if not gaps or check.despite_gap == "anyResult":
        return decide(findings)
    record = decide(findings.before_gaps if check.despite_gap == "earlierViolation" else findings)
    is_proven = record.result == "fail" and check.despite_gap != "nothing"
    if is_proven or record.result == "unknown" or is_beyond_gaps(record):
        return record
    return make_unknown_for_gap(record, gaps)


def is_load_complete(_entry: ExpectEntry, findings: CheckContext, _record: CheckRecord) -> bool:
    """Returns whether the history lacks nothing from before the final read."""
    return 0 < findings.steady_state.timeline.end_ns <= findings.measured.run.complete_until_ns


def is_figure_beyond_gaps(entry: ExpectEntry, findings: CheckContext, record: CheckRecord) -> bool:
    """Returns whether the periods of a figure ended before anything went missing."""
    run = findings.measured.run
    if entry.check == RECOVERED and record.result == "fail" and find_unrecovered_faults(run.record):
        return True  # A pod without a successor needs no history.
    if entry.check == RECOVERED or not entry.periods:
        return is_load_complete(entry, findings, record)
    return max(_find_end_ns(entry, findings, period) for period in entry.periods) <= run.complete_until_ns


def _find_end_ns(entry: ExpectEntry, findings: CheckContext, period: str) -> float:
    """Returns the end of one of the entry's periods, or infinity if it is not known."""
    try:
        if can_check(findings.steady_state, entry):
            return findings.steady_state.timeline.get_period(period).windows[-1].end_ns
        return find_period_limits(findings.measured.run, period)[1]
    except Unmeasurable:
        return math.inf


def is_duration_beyond_gaps(entry: ExpectEntry, findings: CheckContext, record: CheckRecord) -> bool:
    """Returns whether an outage was short enough, or ended before anything went missing.

    Missing writes can only make an outage look longer.
    """
    outage = findings.times[str(entry.check)].outage
    if outage is not None and outage.end_ns <= findings.measured.run.complete_until_ns:
        return True
    return record.result == "pass" or is_load_complete(entry, findings, record)


def are_writes_complete(_entry: ExpectEntry, findings: CheckContext, _record: CheckRecord) -> bool:
    """Returns whether the gaps can hide only reads."""
    return not any(gap.may_write for gap in findings.measured.run.gaps)
