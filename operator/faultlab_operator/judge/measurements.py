"""The judge's first step: what happened in a run, whether or not that is good. Pure."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from faultlab.contract.load import LoadChange
from faultlab.contract.run import RunEvent
from faultlab.history.operations import Operation
from faultlab.history.table import exclude_operations
from faultlab_operator.common.times import parse_wall_ns
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.checks.durability import DurabilityChecks
from faultlab_operator.judge.invariants import JudgedSystem, collect_measurements, iter_system_runs
from faultlab_operator.judge.leadership import is_election
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.windows import (
    FaultWindow,
    find_deferred_writes,
    find_fault_windows,
    find_first_system_change_ns,
    find_steady_window,
    read_load_changes,
)
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.systems.checks import Measurement
from faultlab_operator.systems.contract import ReportSection


@dataclass(frozen=True)
class Elections:
    """Who led the system under load, and when."""

    events: tuple[RunEvent, ...]
    """The system's `LeaderElected` events, in order."""
    several_leaders: bool
    """Whether the system has several leaders at a time, and has picked the elections that matter."""

    def list_events_since(self, wall_time_ns: int) -> list[RunEvent]:
        """Returns the elections that took place at or after the wall time."""
        return [event for event in self.events if parse_wall_ns(event.wall_time) >= wall_time_ns]

    def find_leader_before(self, wall_time_ns: int | None) -> str | None:
        """Returns the member elected in the latest term before this wall time, or None if nobody was.

        A time of None stands for the end of the run.
        """
        elected = [
            event
            for event in self.events
            if wall_time_ns is None or parse_wall_ns(event.wall_time) < wall_time_ns
        ]
        latest = max(
            elected, key=lambda event: (event.term or 0, parse_wall_ns(event.wall_time)), default=None
        )
        return None if latest is None else latest.subject

    def list_terms_since(self, wall_time_ns: int) -> tuple[int, ...]:
        """Returns the distinct terms of the elections at or after the wall time, in order of occurrence."""
        terms = [event.term for event in self.list_events_since(wall_time_ns) if event.term is not None]
        return tuple(dict.fromkeys(terms))


@dataclass(frozen=True)
class Measurements:
    """The measurements that every run has. Times are on the history's clock unless stated otherwise."""

    run: RecordedRun
    faults: Sequence[FaultWindow]
    injected_ns: int | None
    """When the first fault took effect, in wall time; None if none did."""
    load_changes: Sequence[LoadChange]
    baseline: Window
    """The last seconds in which the load ran undisturbed."""
    useful_operations: Sequence[Operation]
    """The operations without the writes that helped nobody: lost ones, and those refused on purpose."""
    durability: DurabilityChecks
    elections: Elections
    own_failover: tuple[float | None, str] | None
    """See `ReportSection.failover`: a system with several leaders measures their failovers itself."""
    systems: Sequence[JudgedSystem]
    report_sections: Mapping[str, ReportSection]
    """Each system's section of the report, by the system's name."""
    system_measurements: Mapping[str, Sequence[Measurement]]
    """The systems' own measurements, by the names of their checks."""

    @property
    def record(self) -> RunRecord:
        return self.run.record


def measure(run: RecordedRun) -> Measurements:
    """Collects a run's fault windows, baseline and elections, and its systems' own measurements.

    The `durability` checks are computed only when they are first used.
    """
    record = run.record
    faults = find_fault_windows(record)
    changes = read_load_changes(run.history)
    useless_writes = [
        *run.durability.lost,
        *run.dropped_writes,
        *find_deferred_writes(record, run.operations),
    ]
    systems = list(iter_system_runs(run, faults))
    by_system = {system.name: system.kind.display.report_section(system.run) for system in systems}
    under_load = by_system.get(record.system_under_load, ReportSection())
    return Measurements(
        run=run,
        faults=faults,
        injected_ns=min((parse_wall_ns(fault.onset) for fault in record.faults if fault.onset), default=None),
        load_changes=changes,
        baseline=find_steady_window(faults, run.operations, changes, find_first_system_change_ns(record)),
        useful_operations=exclude_operations(run.operations, useless_writes),
        durability=DurabilityChecks(run, [fault.window for fault in faults]),
        elections=_collect_elections(run, under_load),
        own_failover=under_load.failover,
        systems=systems,
        report_sections=by_system,
        system_measurements=collect_measurements(systems),
    )


def _collect_elections(run: RecordedRun, section: ReportSection) -> Elections:
    """Returns the elections of the system under load, including those of pods that were later replaced."""
    if section.elections:
        return Elections(section.elections, several_leaders=True)
    record = run.record
    replaced = [pod for pod in record.passing.get(record.system_under_load, ()) if pod in record.workloads]
    members = {*record.members.get(record.system_under_load, ()), *replaced}
    events = tuple(event for event in run.events if is_election(event) and event.subject in members)
    return Elections(events, several_leaders=False)
