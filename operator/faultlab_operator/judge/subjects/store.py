"""A store, whose load reads and writes keys with the lab's clients or with the user's own."""

from collections.abc import Sequence
from itertools import chain
from typing import Final

from faultlab.contract.load import LoadConfig
from faultlab.text import format_count
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge import doubts
from faultlab_operator.judge.availability import (
    Window,
    count_invoked_within,
    find_low_load_doubts,
    select_invoked_within,
)
from faultlab_operator.judge.client_coverage import CoverageWindow, find_idle_client_doubts
from faultlab_operator.judge.doubts import Reason
from faultlab_operator.judge.load_calibration import build_calibration_notes, find_slow_machine_doubt
from faultlab_operator.judge.measurements import Measurements
from faultlab_operator.judge.measures import measure_durations
from faultlab_operator.judge.own_client.findings import (
    build_client_figures,
    build_client_notes,
    find_client_doubts,
)
from faultlab_operator.judge.served_ratio import compute_served_share
from faultlab_operator.judge.steady.state import SteadyState
from faultlab_operator.judge.story.narrative import narrate
from faultlab_operator.judge.subjects.contract import Description
from faultlab_operator.judge.summary.figures import measure_store_figures
from faultlab_operator.judge.unrecovered import describe_excused_members, find_recovery_doubts
from faultlab_operator.judge.validity import find_warm_up_doubts
from faultlab_operator.judge.windows import (
    FaultWindow,
    find_first_system_change_ns,
    find_load_end,
    find_steady_window,
    to_history_ns,
)
from faultlab_operator.resources.duration import Duration
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.systems.contract import ReportSection

REPLACEMENT_NS: Final = 10 * NS_PER_S
"""The time in which operations are counted for a fault that replaces pods or comes from outside.

Neither can be extended.
"""
_AFTER_THE_FAULTS: Final = {"Heal": "the heal", "Settle": "the settling"}


class StoreSubject:
    """The `Subject` of a run whose load reads and writes a store."""

    def __init__(self, measured: Measurements) -> None:
        self._measured = measured
        self._record = measured.record
        self._operations = measured.run.operations
        self.durations = measure_durations(measured)
        self.steady_state = SteadyState(measured)
        self.unready = measured.record.unready

    def find_load_doubts(self) -> list[Reason]:
        """Returns the reasons if the load was too slow, too light, or absent from one side of a cut."""
        measured = self._measured
        record = self._record
        faults = self._clip_faults_to_load()
        baseline = find_steady_window(
            faults, self._operations, measured.load_changes, find_first_system_change_ns(record)
        )
        reasons = find_warm_up_doubts(measured)
        arrival = record.scenario_spec.load.steady_arrival
        if slow := find_slow_machine_doubt(arrival, self._operations, baseline, record.load_profile.late_ms):
            reasons.append(slow)
        reasons += self._find_too_few_operations(faults)
        if record.load_started_at is not None:
            reasons += self._find_sides_without_clients(faults, baseline)
        return reasons

    def find_doubts(self) -> list[Reason]:
        """Returns the doubts about the members' recovery and about the user's own client."""
        return [*find_recovery_doubts(self._record), *find_client_doubts(self._measured.run)]

    def describe(self, sections: Sequence[ReportSection]) -> Description:
        """Returns the run's story, the store's figures, notes on the load, and the share that was served."""
        measured = self._measured
        record = self._record
        # A system with several leaders reports their failovers itself.
        failover_ms = self.durations["failover"].ms if measured.own_failover is None else None
        notes = build_calibration_notes(
            record.scenario_spec.load.steady_arrival,
            self._operations,
            measured.baseline,
            [fault.window for fault in measured.faults],
            record.load_profile.late_ms,
        )
        if record.limit is not None:
            notes = ()  # A search makes answers late on purpose.
        return Description(
            narrate(
                measured.run, measured.useful_operations, measured.durability.describe_losses(), sections
            ),
            figures=(
                *measure_store_figures(
                    measured.run, measured.useful_operations, measured.faults, failover_ms
                ),
                *build_client_figures(measured.run),
            ),
            notes=(
                *describe_excused_members(record),
                *notes,
                *_build_extension_notes(record),
                *_build_lowered_minimum_notes(record),
                *build_client_notes(measured.run),
            ),
            served=compute_served_share(self._operations, record.missed),
        )

    def _clip_faults_to_load(self) -> list[FaultWindow]:
        """Returns the faults, cut off where the load ended by plan."""
        ended = find_load_end(self._measured.load_changes)
        if ended is None:
            return list(self._measured.faults)
        return [
            FaultWindow(fault.name, Window(fault.window.start_ns, min(fault.window.end_ns, ended.time_ns)))
            for fault in self._measured.faults
            if fault.window.start_ns < ended.time_ns
        ]

    def _find_too_few_operations(self, faults: Sequence[FaultWindow]) -> list[Reason]:
        """Returns the doubts if clients sent fewer operations during a fault than the run requires.

        The faults of a nemesis are short and many, so all of one kind count together.
        """
        record = self._record
        needed = (
            record.scenario_spec.minimum_operations_per_fault or record.load_profile.min_operations_per_fault
        )
        drawn_kinds = {fault.name: fault.noun for fault in record.drawn_faults}
        windows_by_kind: dict[str, list[Window]] = {}
        reasons: list[Reason] = []
        for fault in faults:
            window = fault.window
            minimum = needed
            recorded = next(candidate for candidate in record.faults if candidate.name == fault.name)
            if recorded.replacement or recorded.opened_at:
                window = Window(window.start_ns, max(window.end_ns, window.start_ns + REPLACEMENT_NS))
            if fault.name in drawn_kinds:
                windows_by_kind.setdefault(drawn_kinds[fault.name], []).append(window)
                minimum = 0
            sides = _get_client_sides(record, fault)
            reasons += find_low_load_doubts(self._operations, window, sides, fault.name, minimum)
        for kind, windows in windows_by_kind.items():
            if (count := count_invoked_within(self._operations, windows)) < needed:
                subject = f"the nemesis's {format_count(len(windows), kind)}"
                reasons.append(
                    doubts.TOO_FEW_OPERATIONS.make_reason(count=count, fault=subject, minimum=needed)
                )
        return reasons

    def _find_sides_without_clients(self, faults: Sequence[FaultWindow], baseline: Window) -> list[Reason]:
        """Checks that clients were active on each side during each fault, the heal and the settling."""
        record = self._record
        changes = self._measured.load_changes
        follow_leaders = self._do_clients_follow_leaders(baseline)
        watched = [
            CoverageWindow(
                fault.name, fault.window, () if follow_leaders else _get_client_sides(record, fault)
            )
            for fault in faults
        ]
        if find_load_end(changes) is None:  # Otherwise the heal and the settling came after it.
            every_side = tuple(dict.fromkeys(chain.from_iterable(period.sides for period in watched)))
            for phase in record.phases:
                if phase.name in _AFTER_THE_FAULTS and phase.ended_at is not None:
                    window = Window(
                        to_history_ns(record, phase.started_at), to_history_ns(record, phase.ended_at)
                    )
                    watched.append(CoverageWindow(_AFTER_THE_FAULTS[phase.name], window, every_side))
        stalls = [
            Window(change.time_ns, change.time_ns + change.lasted_ns)
            for change in changes
            if change.lasted_ns
        ]
        return find_idle_client_doubts(
            self._operations, watched, baseline, _compute_max_operation_ns(record), stalls
        )

    def _do_clients_follow_leaders(self, baseline: Window) -> bool:
        """Returns whether clients go to the leaders by design, so that other members rightly have none."""
        if self._measured.elections.several_leaders:
            return True
        if any(system.spec.get("onFollower") == "redirect" for system in self._record.scenario_spec.systems):
            return True
        # The clients of a Redis with replicas all use its primary.
        return len({operation.member for operation in select_invoked_within(self._operations, baseline)}) == 1


def _build_extension_notes(record: RunRecord) -> list[str]:
    """Returns a note for each fault of the timeline that lasted longer than written.

    The faults are numbered in the order in which they began, as the terminal does.
    """
    # A fault's name ends in its place among the timeline's entries, which their further rounds follow.
    rounds = list(record.scenario_spec.timeline)
    for timeline_entry in record.scenario_spec.timeline:
        rounds += [timeline_entry] * (timeline_entry.rounds - 1)
    entries = {str(index + 1): entry for index, entry in enumerate(rounds)}
    injected = sorted((fault.injected_at, fault.name, fault) for fault in record.faults if fault.injected_at)
    notes: list[str] = []
    for number, (_, name, fault) in enumerate(injected, start=1):
        entry = entries.get(name.rpartition("-")[2])
        written = entry.fault.spec.duration if entry and entry.extend_up_to else None
        actual = fault.spec.get("duration")
        if written and actual and Duration(actual).ms > Duration(written).ms:
            subject = "The fault" if len(record.faults) == 1 else f"Fault {number}"
            notes.append(f"{subject} was extended from {written} to {actual}, to cover enough operations.")
    return notes


def _build_lowered_minimum_notes(record: RunRecord) -> list[str]:
    """Returns a note if the scenario is content with fewer operations than the system's default."""
    minimum = record.scenario_spec.minimum_operations_per_fault
    default = record.load_profile.min_operations_per_fault
    if minimum is None or minimum >= default:
        return []
    return [f"The scenario lowered the minimum number of operations per fault from {default} to {minimum}."]


def _get_client_sides(record: RunRecord, fault: FaultWindow) -> tuple[frozenset[str], ...]:
    """Returns the sets of members that clients were to reach during the fault."""
    return tuple(frozenset(side) for side in record.client_sides.get(fault.name, ()))


def _compute_max_operation_ns(record: RunRecord) -> int:
    """Returns how long one operation can take, with its retries."""
    load = record.scenario_spec.load
    timeout_ms = round(Duration(load.operation_timeout).ms)
    config = LoadConfig("", (), operation_timeout_ms=timeout_ms, retries=load.retries)
    return int(config.longest_operation_s * NS_PER_S)
