"""Searches for the highest rate that keeps a bound: a state machine with time and readings in, a rate out.

The rate doubles until a step breaks the bound, and is then bisected. A rate that has kept the bound once
counts as sustainable. A rate counts as too high only once it has broken the bound twice, so that no single
hiccup decides. After each broken step the load runs at a low rate, until its queues have drained.
"""

from collections.abc import Sequence
from math import sqrt
from typing import Final, Literal

from msgspec.structs import replace

from faultlab.contract.limit import MAX_DRAIN_MS, MAX_STEPS, SETTLE_MS, FindLimit, Limit, LimitStep
from faultlab.load.limit.steps import Reading, measure_step

GROWTH: Final = 2
PRECISION: Final = 0.05
"""The search ends once the rates that kept and broke the bound differ by this share."""
DRAIN_WINDOW_MS: Final = 750
"""How long the low rate must keep the bound to show that queues are empty. Workers report more often."""
DRAIN_SHARE: Final = 0.25
"""The rate at which queues drain, as a share of the one that broke the bound."""


class LimitSearch:
    """One search. The caller offers `rate`, and calls `advance` several times a second until `is_over`."""

    def __init__(self, bound: FindLimit, first_rate: float) -> None:
        self.result = Limit(bound)
        self.rate = min(max(round(first_rate), 1), bound.max_rate)
        """The operations per second that the load should offer now."""
        self.is_over = False
        self._bound = bound
        self._state: Literal["settling", "measuring", "draining"] = "settling"
        self._next_rate = self.rate
        self._since_ms: int | None = None
        """When the current window of measurement began."""
        self._first: Sequence[Reading] = ()
        """The workers' readings at that time."""

    def advance(self, now_ms: int, readings: Sequence[Reading]) -> None:
        """Takes the time on the history's clock and each worker's latest reading, and updates the state."""
        lengths_ms = {"settling": SETTLE_MS, "measuring": self._bound.step_ms, "draining": DRAIN_WINDOW_MS}
        if self._since_ms is not None:
            if self.is_over or now_ms - self._since_ms < lengths_ms[self._state]:
                return
            self._end_window(measure_step(self.rate, self._first, readings, self._bound, now_ms))
        self._since_ms = now_ms
        self._first = readings

    def _end_window(self, step: LimitStep) -> None:
        """Enters the state that follows the window with these measurements."""
        if self._state == "settling":
            self._state = "measuring"
            return
        if self._state == "measuring":
            self.result = add_step(self.result, step)
            self.is_over = self.result.limited_by is not None or len(self.result.steps) >= MAX_STEPS
            self._next_rate = choose_next_rate(self.result)
        if step.broken_by and self._state == "measuring":
            self._state = "draining"
            self.rate = max(round(DRAIN_SHARE * self.rate), 1)
        elif not step.broken_by or step.ended_ms - self.result.steps[-1].ended_ms >= MAX_DRAIN_MS:
            self._state = "settling"
            self.rate = self._next_rate


def add_step(limit: Limit, step: LimitStep) -> Limit:
    """Returns the result with one more step, and with its cause if that step completes the search."""
    steps = (*limit.steps, step)
    rate = max((tried.offered_per_second for tried in steps if not tried.broken_by), default=0)
    broken_at = min(
        (tried.offered_per_second for tried in steps if tried.offered_per_second > rate), default=None
    )
    limit = Limit(limit.bound, steps, rate, broken_at)
    if rate >= limit.bound.max_rate:
        return replace(limit, limited_by="maxRate")
    causes = [tried.broken_by for tried in steps if tried.offered_per_second == broken_at]
    if len(causes) < 2 or not _is_narrow(limit):
        return limit
    # A limit of the system is claimed only if both steps show it.
    return replace(limit, limited_by=next((cause for cause in causes if cause != "system"), "system"))


def choose_next_rate(limit: Limit) -> int:
    """Returns the rate to try after the steps so far."""
    if limit.broken_at is None:
        return min(GROWTH * limit.rate, limit.bound.max_rate)
    tries = sum(step.offered_per_second == limit.broken_at for step in limit.steps)
    # After a hiccup, every rate below the broken one keeps the bound. Two in a row are reason to try again.
    is_suspect = tries == 1 and not any(step.broken_by for step in limit.steps[-2:])
    if is_suspect or _is_narrow(limit):
        return limit.broken_at
    if not limit.rate:
        return limit.broken_at // GROWTH
    return min(max(round(sqrt(limit.rate * limit.broken_at)), limit.rate + 1), limit.broken_at - 1)


def _is_narrow(limit: Limit) -> bool:
    """Returns whether no rate between those that kept and broke the bound is worth a step."""
    return limit.broken_at is not None and limit.broken_at - limit.rate <= max(PRECISION * limit.broken_at, 1)
