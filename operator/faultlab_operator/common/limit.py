"""Puts the result of a search for the highest rate into words and into a table. Pure."""

from math import ceil
from typing import Final

from faultlab.contract.limit import Limit, LimitStep
from faultlab.contract.run import TableRecord
from faultlab_operator.common.formatting import format_percent, format_quantity

_HEADS: Final = ("offered", "answered", "median", "p99", "errors", "load's CPU", "load's lag", "broken by")


def describe_limit(limit: Limit) -> str:
    """Returns a clause with the rate, the bound and what limited the rate, and with what to raise."""
    bound = limit.bound
    kept = (
        f"{f'{limit.rate:,} operations/s' if limit.rate else 'no rate'} kept p99 within "
        f"{_format_ms(bound.p99_ms)} and errors within {format_percent(bound.error_rate)}"
    )
    unknown = "so the system's limit is unknown"
    match limit.limited_by:
        case "system":
            return f"{kept}; at {limit.broken_at:,} the system was the limit"
        case "generator":
            return (
                f"{kept}; at {limit.broken_at:,} the load generator lacked CPU, {unknown}: raise workers, "
                "workerPods or the CPU in resources, and close what else runs on the machine"
            )
        case "users":
            # By Little's law, this many users suffice for twice the rate if each answer keeps the bound.
            # A stall delays one operation of each user, so it reaches p99 only with 1 % of a step's count.
            users = ceil(2 * (limit.broken_at or 0) * max(bound.p99_ms, bound.step_ms / 100) / 1000)
            return f"{kept}; at {limit.broken_at:,} all users were busy, {unknown}: raise users to {users:,}"
        case "maxRate":
            return f"{kept}; the search may offer no more, {unknown}: raise findLimit.maxRate"
        case None:
            return f"{kept} so far; the search has not found the limit"


def build_limit_table(limit: Limit) -> TableRecord:
    """Returns the curve of latency against throughput: a row for each step, the lowest rate first."""
    steps = sorted(limit.steps, key=lambda step: step.offered_per_second)
    return TableRecord("Latency against throughput", _HEADS, tuple(map(_build_row, steps)), is_main=True)


def _build_row(step: LimitStep) -> tuple[str, ...]:
    return (
        f"{step.offered_per_second:,}/s",
        f"{step.throughput:,.0f}/s",
        _format_ms(step.p50_ms),
        _format_ms(step.p99_ms),
        format_percent(step.error_rate),
        format_percent(step.generator_busy),
        _format_ms(step.generator_lag_ms),
        step.broken_by or "-",
    )


def _format_ms(duration_ms: float | None) -> str:
    return "-" if duration_ms is None else format_quantity(duration_ms, "ms")
