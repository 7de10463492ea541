"""Places the periods of a run on the history's clock: before, during and after its faults. Pure."""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

import msgspec

from faultlab.contract.load import START_UP_NS, LoadChange
from faultlab.contract.users import USERS, UsersReport
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.judge.availability import Window, merge_overlapping
from faultlab_operator.judge.figures.catalog import Unmeasurable
from faultlab_operator.judge.figures.values import get_fault_suffix
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.phases import find_phases, get_phase_window
from faultlab_operator.judge.rollouts import Rollout, find_rollouts
from faultlab_operator.judge.steady.catalog import CHANGE, get_recovery_allowance_s
from faultlab_operator.judge.windows import FaultWindow, find_unconfirmed_start, iter_notes, to_history_ns

BASELINE_PERIODS: Final = ("before", "warmUp")
PERIOD_LABELS: Final = {"before": "before", "fault": "during", CHANGE: "during changes", "after": "after"}
"""The periods' names in tables."""
MIN_PERIOD_NS: Final = 500 * NS_PER_MS
MIN_HEALTHY_NS: Final = 3 * NS_PER_S
"""A service that was healthy for less than this at the end of the load is not known to stay so."""
MIN_ROLLOUT_NS: Final = 5 * NS_PER_S
"""A quicker rollout counts as this long, so that its period has enough requests to judge."""
_TENTH_NS: Final = 100 * NS_PER_MS


class Period(NamedTuple):
    """The stretches of a run over which a figure is measured."""

    windows: tuple[Window, ...]
    """The windows, in order and without overlap."""
    cutoff_ns: int
    """The time at which the next fault began or the load ended.

    Later outcomes do not count for the period.
    """
    is_fault: bool = False
    """Whether the period is that of a fault.

    A fault's period includes all requests that were open at its start. Others include only those that hang.
    """
    unconfirmed: tuple[Window, ...] = ()
    """The start of each window, until its fault was confirmed. Requests served in it are not counted."""

    @classmethod
    def between(cls, start_ns: int, end_ns: int) -> Period:
        """Returns a period of one window, which is cut off at its end."""
        return cls((Window(start_ns, end_ns),), end_ns)

    def restrict_to(self, window: Window) -> Period:
        """Returns a period of this window alone, with the same cutoff."""
        return self._replace(windows=(window,))

    def split(self) -> list[Period]:
        """Returns a period for each of several windows. A period of one window has no such parts."""
        return [self.restrict_to(window) for window in self.windows] if len(self.windows) > 1 else []

    @property
    def length_ns(self) -> int:
        """The total length of the period's windows, without the time between them."""
        return sum(window.length_ns for window in self.windows)


class Timeline:
    """The periods of one run."""

    def __init__(
        self, run: RecordedRun, faults: Sequence[FaultWindow], changes: Sequence[LoadChange]
    ) -> None:
        self._run = run
        self._record = record = run.record
        self.faults = faults
        self.rollouts = find_rollouts(run.events)
        self.phases = find_phases(run)
        self.is_disturbed = bool(record.faults or self.rollouts)
        """Whether the run had a fault or a rollout, and so has more periods than `before`."""
        self.start_ns = self.end_ns = 0
        """The limits of the judged part of the load, which excludes its start-up and the final read."""
        self.setup_ns = read_users_report(run).setup_ns
        """When a service's first users were past `on_start`; 0 if unknown."""
        self.onset_ns = 0
        """The start of the first fault or rollout; without any, the end."""
        if not run.operations or record.load_started_at is None or not record.history_complete:
            return
        ends = [change.time_ns for change in changes if change.what == "ended"]
        self.end_ns = min([*ends, *self._list_phase_starts_ns("FinalRead")], default=run.operations[-1].start)
        onsets = (to_history_ns(record, fault.onset) for fault in record.faults if fault.onset)
        self.onset_ns = min([self.end_ns, *onsets, *(rollout.start_ns for rollout in self.rollouts)])
        lowered = (
            change.time_ns for change in changes if change.by == "lab" and change.time_ns < self.onset_ns
        )
        settled_ns = max([run.operations[0].start, *lowered]) + START_UP_NS
        self.start_ns = _round_up_to_tenth(max(settled_ns, self.setup_ns))

    def get_period(self, name: str) -> Period:
        """Returns the named period. Raises Unmeasurable if the run has none, or one that is too short."""
        if not self.end_ns:
            raise Unmeasurable("there is no complete history")
        period = self._build_period(name)
        if not period.windows and name == CHANGE:
            raise Unmeasurable("no workload was changed while the load ran")
        if not period.windows:
            raise Unmeasurable("no fault was injected and healed while the load ran")
        if period.length_ns < MIN_PERIOD_NS:
            is_after_change = name == "after" and self.rollouts and not self.faults
            when = "after the change" if is_after_change else describe_period(name)
            raise Unmeasurable(f"the load did not run long enough {when}")
        return period

    def list_periods(self, names: Iterable[str]) -> dict[str, Period]:
        """Returns the named periods by name, without those that the run lacks or that are too short."""
        periods: dict[str, Period] = {}
        for name in names:
            with suppress(Unmeasurable):
                periods[name] = self.get_period(name)
        return periods

    def get_whole_period(self) -> Period:
        """Returns all of the load that is judged as one period. Raises Unmeasurable."""
        if not self.end_ns:
            raise Unmeasurable("there is no complete history")
        return Period.between(self.start_ns, self.end_ns)

    def merge_fault_windows(self, windows: Iterable[Window]) -> Period:
        """Returns the period in which at least one of these faults was active and the load ran.

        The windows must be ordered by start.
        """
        merged = merge_overlapping(
            Window(window.start_ns, min(window.end_ns, self.end_ns)) for window in windows
        )
        unconfirmed = tuple(find_unconfirmed_start(self._record, window) for window in merged)
        return Period(tuple(merged), self.end_ns, is_fault=True, unconfirmed=unconfirmed)

    def get_rollout_window(self, rollout: Rollout) -> Window:
        """Returns the time that counts as the rollout's. One that never completed lasts to the load's end."""
        end_ns = self.end_ns if rollout.end_ns is None else rollout.end_ns
        return Window(rollout.start_ns, max(end_ns, rollout.start_ns + MIN_ROLLOUT_NS))

    def list_recovery_periods(self) -> list[Period]:
        """Returns a period from each heal that leaves no fault active to the next fault or the load's end."""
        broken = self._build_period("fault").windows
        ends = [*(window.start_ns for window in broken[1:]), self.end_ns]
        return [Period.between(fault.end_ns, end) for fault, end in zip(broken, ends, strict=False)]

    def _build_period(self, name: str) -> Period:
        """Returns the windows of the period that a `during` value names, such as `fault` or `timeline.0`."""
        if name == "fault":
            return self.merge_fault_windows(fault.window for fault in self.faults)
        if name == CHANGE:
            return self.merge_fault_windows(map(self.get_rollout_window, self.rollouts))
        if name in BASELINE_PERIODS:
            ends = self._list_phase_starts_ns("Fault") if name == "warmUp" else []
            return Period((Window(self.start_ns, min([self.onset_ns, *ends])),), self.onset_ns)
        if name in ("after", "settle"):
            allowed_s = get_recovery_allowance_s(self._record.scenario_spec.expect) if name == "after" else 0
            start_ns = self._find_last_heal_ns()
            if start_ns is None:
                return Period((), self.end_ns)
            due_ns = start_ns + round((allowed_s or 0) * NS_PER_S)
            if self._record.scenario_spec.end_when_recovered:
                due_ns = max(start_ns, min(due_ns, self.end_ns - MIN_HEALTHY_NS))
            return Period.between(_round_up_to_tenth(due_ns), self.end_ns)
        if name in self._record.scenario_spec.phase_names:
            phase = get_phase_window(self._run, name)
            return Period.between(_round_up_to_tenth(phase.start_ns), phase.end_ns)
        suffix = get_fault_suffix(name)
        return self.merge_fault_windows(
            self._clip_at_next_fault(fault.window) for fault in self.faults if fault.name.endswith(suffix)
        )

    def _find_last_heal_ns(self) -> int | None:
        """Returns the time of the last heal, or the end of a later rollout.

        In a run with only changes to the lab's systems, returns when the last was complete.
        """
        otherwise = next(iter(self._list_phase_starts_ns("Settle")), None)
        ends = [fault.window.end_ns for fault in self.faults]
        ends += [self.end_ns if rollout.end_ns is None else rollout.end_ns for rollout in self.rollouts]
        return max(ends, default=otherwise)

    def _list_phase_starts_ns(self, name: str) -> list[int]:
        """Returns each time at which the run entered the named phase, on the history's clock."""
        record = self._record
        return [to_history_ns(record, phase.started_at) for phase in record.phases if phase.name == name]

    def _clip_at_next_fault(self, window: Window) -> Window:
        """Ends the window at the first fault that begins more than MIN_PERIOD_NS after the window's start."""
        later = (fault.window.start_ns for fault in self.faults)
        ends = (start for start in later if start > window.start_ns + MIN_PERIOD_NS)
        return Window(window.start_ns, min([window.end_ns, *ends]))


def read_users_report(run: RecordedRun) -> UsersReport:
    """Returns the load's report on its users, or an empty report if the history has none."""
    return msgspec.convert(next(iter_notes(run.history, USERS), {}), UsersReport)


def describe_period(period: str) -> str:
    """Returns a phrase for a period's name, such as `during the fault`."""
    phrases = {
        "before": "before the fault",
        "fault": "during the fault",
        CHANGE: "during the change",
        "after": "after the fault",
    }
    return phrases.get(period, f"during {period}")


def _round_up_to_tenth(time_ns: int) -> int:
    """Rounds up to a tenth of a second, so that a sentence can give the time exactly."""
    return -(-time_ns // _TENTH_NS) * _TENTH_NS
