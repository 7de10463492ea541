"""The highest rate of a search, which the history has to confirm."""

import re

from .files import Run
from .rules import Values, figure, rule


@figure("highestRate")
def _highest_rate(run: Run) -> float | None:
    """Returns the highest rate of a step that kept the bound, or None if the history contradicts that step.

    The load measured a slightly longer time than this, so the history need only agree roughly.
    """
    limit = run.record["limit"]
    kept = [step for step in limit["steps"] if step["brokenBy"] is None]
    if not kept:
        return 0
    best = max(kept, key=lambda step: step["offeredPerSecond"])
    step_ms = limit["bound"]["stepMs"]
    period = range((best["endedMs"] - step_ms) * 10**6, best["endedMs"] * 10**6)
    in_time = sum(
        call.end in period and call.end - call.invoke["intended"] <= limit["bound"]["p99Ms"] * 10**6
        for call in run.calls
        if "intended" in call.invoke
    )
    rate: int = best["offeredPerSecond"]
    return rate if in_time >= 0.8 * rate * step_ms / 1000 else None


@rule(r"<n> operations/s kept p99 within <n> ms and errors within <n>%")
def _kept(run: Run, _: re.Match[str]) -> Values:
    bound = run.record["limit"]["bound"]
    yield _highest_rate(run), f"{bound['p99Ms']:g}", f"{100 * bound['errorRate']:g}"


@rule(r"; at <n> (?:the system was the limit|the load generator lacked CPU|all users were busy)")
def _broken(run: Run, _: re.Match[str]) -> Values:
    rates = [step["offeredPerSecond"] for step in run.record["limit"]["steps"]]
    yield (min(rate for rate in rates if rate > (_highest_rate(run) or 0)),)


@rule(r"raise users to <n>")
def _users(run: Run, _: re.Match[str]) -> Values:
    limit = run.record["limit"]
    busy_ms = max(limit["bound"]["p99Ms"], limit["bound"]["stepMs"] / 100)
    yield (int(-(-2 * limit["brokenAt"] * busy_ms // 1000)),)
