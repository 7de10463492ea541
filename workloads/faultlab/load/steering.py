"""Applies a load's shape or its search for the highest rate, and ends the load at a stop condition."""

import time
from typing import Final, Protocol

import gevent

from faultlab.contract.limit import Limit
from faultlab.contract.load import LoadConfig, LoadPace, LoadPhase
from faultlab.load.limit.search import LimitSearch
from faultlab.load.plan import describe_met_stop_condition, multiplier_at
from faultlab.load.progress import read_progress
from faultlab.load.reports import WorkerReport

POLL_S: Final = 0.25


class SteerableLoad(Protocol):
    """What `Steering` needs of the whole load; `Coordinator` explains each member."""

    begun_ns: int | None

    @property
    def phase(self) -> LoadPhase:
        """The phase of the whole load."""

    @property
    def base_rate(self) -> float | None:
        """The rate that a multiplier scales."""

    @property
    def pace(self) -> LoadPace | None:
        """The recent throughput and latency of the live workers."""

    def reports(self) -> list[WorkerReport]:
        """Returns the latest report of each worker that has sent one."""

    def set_multiplier(self, multiplier: float) -> None:
        """Scales the load's rate, or in a closed loop its user count, by a multiplier of its shape."""

    def end(self, why: str) -> None:
        """Ends the load at a stop condition, which `why` describes."""


class Steering:
    """Steers one load until it ends."""

    def __init__(self, load: SteerableLoad, config: LoadConfig, start_ns: int) -> None:
        """`start_ns` is the history's time zero."""
        self._load = load
        self._config = config
        self._start_ns = start_ns
        self._earlier = read_progress()
        self._search: LimitSearch | None = None

    @property
    def limit(self) -> Limit | None:
        """What the search for the highest rate has found so far; None unless one has begun."""
        return None if self._search is None else self._search.result

    def run(self) -> None:
        """Applies the shape or the search, and ends the load at a stop condition or at the search's end.

        While the load is stopped on Locust's page, time goes on but nothing changes.
        """
        load = self._load
        config = self._config
        while load.phase not in ("finishing", "finished", "failed"):
            gevent.sleep(POLL_S)
            if load.phase != "running":
                continue
            reports = load.reports()
            begun_ns = self._find_start_ns(reports)
            if begun_ns is None:
                continue
            at_ms = (time.monotonic_ns() - begun_ns) / 1e6
            done = sum(sum(report.totals.values()) for report in reports)
            done += self._earlier.ok + self._earlier.fail + self._earlier.info
            reason = describe_met_stop_condition(config.stop, at_ms, done, load.pace)
            if config.stop and config.stop.long_fork and any(report.saw_long_fork for report in reports):
                reason = "as it had seen a long fork"
            multiplier = self._advance_search(reports) or multiplier_at(config.shape, at_ms)
            if self._search is not None and self._search.is_over:
                reason = "as its search for the highest rate was over"
            if reason:
                load.end(reason)
                return
            load.set_multiplier(multiplier)

    def _advance_search(self, reports: list[WorkerReport]) -> float | None:
        """Passes the reports to the search, and returns the multiplier for its rate; None without a search.

        The search's rates are absolute, so a change of the load's own rate does not disturb it.
        """
        base_rate = self._load.base_rate
        if self._config.find_limit is None or base_rate is None:
            return None
        self._search = self._search or LimitSearch(self._config.find_limit, base_rate)
        now_ms = (time.monotonic_ns() - self._start_ns) // 1_000_000
        self._search.advance(now_ms, [report.reading for report in reports if report.reading])
        return self._search.rate / base_rate

    def _find_start_ns(self, reports: list[WorkerReport]) -> int | None:
        """Returns the time from which the shape and the stop conditions count; None before that."""
        if self._config.held_back:
            return self._load.begun_ns
        if self._earlier.started_at is not None:
            # An earlier pod had another monotonic clock, if it ran on another node or before a reboot.
            elapsed_s = time.time() - self._earlier.started_at.timestamp()
            return time.monotonic_ns() - round(elapsed_s * 1e9)
        firsts = [report.first_completion_ns for report in reports]
        return min((first for first in firsts if first is not None), default=None)
