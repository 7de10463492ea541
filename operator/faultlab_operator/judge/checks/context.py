"""How the judge decides a check: the function of an `ExpectationRule` reads a run's `CheckContext`."""

import copy
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from typing import NamedTuple

from faultlab.contract.run import CheckRecord
from faultlab_operator.judge.availability import MeasuredDuration
from faultlab_operator.judge.causality.check import EventOrders
from faultlab_operator.judge.figures.bounds import FigureChecks
from faultlab_operator.judge.invariants import check_invariants, iter_system_runs
from faultlab_operator.judge.linearizability import Checker, HistoryChecks
from faultlab_operator.judge.measurements import Measurements
from faultlab_operator.judge.steady.state import SteadyState
from faultlab_operator.runs.scenario_spec import ExpectEntry


class CheckContext:
    """What the checks of one run share, so that none of it is computed twice."""

    def __init__(
        self,
        measured: Measurements,
        times: Mapping[str, MeasuredDuration],
        steady_state: SteadyState,
        checker: Checker,
        deadline: float,
        audits: Sequence[CheckRecord] = (),
    ) -> None:
        """Takes `times` and `steady_state` from the run's `Subject`.

        `deadline` is a value of `time.monotonic()`.
        """
        run = measured.run
        self.measured = measured
        self.times = times
        self.steady_state = steady_state
        self.deadline = deadline
        self.audits = audits
        self.history = HistoryChecks(run.history_with_gaps, run.record.weak_reads, checker, deadline)
        self.invariants = check_invariants(measured.systems, run.history, self.history.check_subset, run.gaps)
        self.starvation = steady_state.starvation
        self.figures = FigureChecks(run, self.starvation)
        self.orders = EventOrders([system.run for system in measured.systems])

    @cached_property
    def before_gaps(self) -> CheckContext:
        """A copy whose run, durability and systems have only the operations up to the first gap."""
        run = self.measured.run.cut_at_gaps()
        cut = copy.copy(self)
        cut.measured = replace(
            self.measured,
            run=run,
            durability=replace(self.measured.durability, run=run),
            systems=list(iter_system_runs(run, self.measured.faults)),
        )
        return cut


class ExpectationRule(NamedTuple):
    """Decides a check that runs if a scenario expects it or its anomaly."""

    run: Callable[[ExpectEntry, CheckContext], CheckRecord]
    """Evaluates an entry of `spec.expect`. Its `check` is set, also if it names the anomaly.

    A violation is a "fail" either way: the judge inverts the result for an expected anomaly. If the run
    lacks the data, it raises Unmeasurable or HistoryError, and the result is unknown.
    """
    safety: bool = False
    """Whether a failure of the check proves a safety violation, even in a run that is otherwise invalid."""
    searches_order: bool = False
    """Whether it searches for an order of the operations, which a wrongly reported outcome can rule out."""
    needs_whole_run: bool = False
    """Whether a pass becomes unknown if the run was aborted."""
    is_implied: Callable[[CheckContext], bool] | None = None
    """Returns whether a run gets the check even if its scenario does not name it."""
    is_beyond_gaps: Callable[[ExpectEntry, CheckContext, CheckRecord], bool] = lambda *_: False
    """Returns whether this run's gaps cannot change a result that `Check.despite_gap` does not cover."""
