"""Applies a load's shape, and ends the load when a stop condition is met."""

import time
from typing import Final, Protocol

import gevent

from faultlab.contract.load import LoadConfig, LoadPhase
from faultlab.load.plan import describe_met_stop_condition, multiplier_at
from faultlab.load.progress import read_progress
from faultlab.load.recorder import merge_paces
from faultlab.load.reports import WorkerReport

POLL_S: Final = 0.25


class SteerableLoad(Protocol):
    """What `Steering` needs of the whole load; `Coordinator` explains each member."""

    begun_ns: int | None

    @property
    def phase(self) -> LoadPhase:
        """The phase of the whole load."""

    def reports(self) -> list[WorkerReport]:
        """Returns the latest report of each worker that has sent one."""

    def set_multiplier(self, multiplier: float) -> None:
        """Scales the load's rate, or in a closed loop its user count, by a multiplier of its shape."""

    def end(self, why: str) -> None:
        """Ends the load at a stop condition, which `why` describes."""


class Steering:
    """Steers one load until it ends."""

    def __init__(self, load: SteerableLoad, config: LoadConfig) -> None:
        self._load = load
        self._config = config
        self._earlier = read_progress()

    def run(self) -> None:
        """Applies the shape until the load ends, and ends the load when a stop condition is met.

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
            reason = describe_met_stop_condition(
                config.stop, at_ms, done, merge_paces([report.pace for report in reports])
            )
            if config.stop and config.stop.long_fork and any(report.saw_long_fork for report in reports):
                reason = "as it had seen a long fork"
            if reason:
                load.end(reason)
                return
            load.set_multiplier(multiplier_at(config.shape, at_ms))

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
