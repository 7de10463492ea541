"""Checks the systems' invariants against their members' events. Pure.

Each system declares its invariants in `System.checks`. They are always checked, whatever a scenario expects.
Each system and each of its components is checked separately, because the events of one prove nothing about
another.
"""

import time
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, Literal, NamedTuple

import msgspec

from faultlab.contract.run import CheckRecord, RunEvent
from faultlab.contract.summary import Damage, Figure
from faultlab.history.events import Event
from faultlab.history.gaps import TimedGap
from faultlab.text import join_names
from faultlab_operator.judge.checks.outcomes import convert_outcome_to_record, make_unknown_for_gap
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.lost_writes import find_stale_reads
from faultlab_operator.judge.phases import find_phases
from faultlab_operator.judge.windows import FaultWindow
from faultlab_operator.runs.scenario_spec import format_fault_name
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.checks import Check, Invariant, Measure, Measurement
from faultlab_operator.systems.contract import Judge, System, SystemRun
from faultlab_operator.systems.system_run import Ending

MAX_OFFENDING_EVENTS = 20
"""The limit on the events kept as evidence. People read them, and the first violations are enough."""


def collect_system_checks[ByT](decider: type[ByT]) -> dict[str, Check[ByT]]:
    """Returns the checks of all kinds of system that have this type of decider, by name."""
    checks: dict[str, Check[ByT]] = {}
    for system in SYSTEMS.values():
        checks.update(system.checks.decided_by(decider))
    return checks


INVARIANTS: Final[Mapping[str, Check[Invariant]]] = collect_system_checks(Invariant)
"""The invariants of all system kinds, by name."""
_RESULTS_WORST_FIRST: Final = ("fail", "unknown", "pass")
"""Results from worst to best; the worst counts if several systems share an invariant."""


class Scope(NamedTuple):
    """The system, or component of a system, that an invariant was checked for."""

    system: str
    part: str | None

    def __str__(self) -> str:
        return self.part or self.system


@dataclass(frozen=True)
class InvariantResult:
    """The results of one invariant, by scope."""

    name: str
    by_scope: Mapping[Scope, CheckRecord]

    def merge_component(self, part: str) -> CheckRecord:
        """Returns the result for one component, merged over all systems that have it."""
        matching = {scope: record for scope, record in self.by_scope.items() if scope.part == part}
        return _merge_scopes(matching)

    def merge_all(self, excluded: Collection[str | None] = ()) -> CheckRecord | None:
        """Merges the results of all scopes except the excluded components.

        Returns None if no scope remains.
        """
        remaining = {scope: record for scope, record in self.by_scope.items() if scope.part not in excluded}
        return _merge_scopes(remaining) if remaining else None

    def merge_unlisted(self, excluded: Collection[str | None], *, may_be_idle: bool) -> CheckRecord | None:
        """Returns the result to report for the components that no expectation lists.

        Returns None if there are none, or if nothing could have violated the invariant and that is normal:
        for this invariant, or with `may_be_idle` for this run.
        """
        merged = self.merge_all(excluded)
        is_optional = may_be_idle or INVARIANTS[self.name].by.idle
        return None if merged is None or (is_optional and not merged.operations) else merged


class JudgedSystem(NamedTuple):
    """One of a run's systems, with what the run recorded about it."""

    name: str
    kind: System[Any]
    run: SystemRun


def check_invariants(
    systems: Iterable[JudgedSystem], history: Iterable[Event], judge: Judge, gaps: Sequence[TimedGap] = ()
) -> dict[str, InvariantResult]:
    """Checks every invariant for each system and component, and returns the results by the invariant's name.

    A result is `unknown` if the members reported no relevant events.
    """
    results: dict[str, dict[Scope, CheckRecord]] = {}
    for name, system, system_run in systems:
        invariants = system.checks.decided_by(Invariant)
        for part in system_run.parts or (None,):
            part_events = [event for event in system_run.events if system.checks.part(event) == part]
            needs_history = any(check.by.again is not None for check in invariants.values())
            part_history = (
                [event for event in history if not part or event.key == part] if needs_history else []
            )
            for invariant, check in invariants.items():
                result = _check_events(check, part_events)
                if check.by.again is not None and gaps:
                    result = _check_events(check, check.by.select_certain(part_events, part_history, gaps))
                    if result.result != "fail":
                        result = make_unknown_for_gap(result, gaps)
                elif check.by.again is not None:
                    result = _combine_events_and_history(
                        result, check.by.again(part_history, judge), check.by
                    )
                results.setdefault(invariant, {})[Scope(name, part)] = result
    return {name: InvariantResult(name, by_scope) for name, by_scope in results.items()}


def collect_measurements(systems: Iterable[JudgedSystem]) -> dict[str, list[Measurement]]:
    """Collects the systems' own measurements, by name."""
    measurements: dict[str, list[Measurement]] = {}
    for _, system, system_run in systems:
        for name, check in system.checks.decided_by(Measure).items():
            measurements.setdefault(name, []).append(check.by.take(system_run))
    return measurements


def iter_system_runs(run: RecordedRun, faults: Sequence[FaultWindow]) -> Iterator[JudgedSystem]:
    """Yields the name, the definition and the view of the run of each system whose kind is known."""
    record = run.record
    records = {fault.name: fault for fault in record.faults}
    targets = {fault.name: tuple(fault.onsets) if fault.action else fault.cut_off for fault in record.faults}
    # The last phase may have no writes, which otherwise show where the load ends.
    ending = Ending(max((phase.window.end_ns for phase in find_phases(run)), default=None))
    timeline = [
        (entry.title, format_fault_name(record.scenario, index))
        for index, entry in enumerate(record.scenario_spec.timeline)
    ]
    for name, kind in record.kinds.items():
        system = SYSTEMS.get(kind)
        if system is None:
            continue
        spec = record.get_system_spec(name)
        members = {*record.members.get(name, ()), *record.passing.get(name, ())}
        events = [event for event in run.events if event.source == "member" and event.subject in members]
        system_run = SystemRun(
            spec,
            system.topology.parts({"metadata": {"name": name.rpartition("/")[2]}, "spec": spec}),
            record.spec.get("expect") or (),
            [(fault.window.start_ns, fault.window.end_ns) for fault in faults],
            sorted(events, key=lambda event: event.id),
            run.operations,
            [targets[fault.name] for fault in faults],
            lambda operations: find_stale_reads(operations)[1],
            fault_records=[records[fault.name] for fault in faults],
            gaps=run.gaps,
            ending=ending,
            name=name.rpartition("/")[2],
            timeline=timeline,
            recorded_count=record.event_count,
        )
        yield JudgedSystem(name, system, system_run)


def _check_events(check: Check[Invariant], events: Sequence[RunEvent]) -> CheckRecord:
    """Runs an invariant over the events, and returns a timed record with any offending events."""
    started = time.perf_counter()
    outcome = check.by.run(events)
    elapsed_ms = (time.perf_counter() - started) * 1000
    proof = outcome.violation.proof[:MAX_OFFENDING_EVENTS] if outcome.violation else ()
    return convert_outcome_to_record(
        check, outcome, elapsed_ms, "event", {"events": msgspec.to_builtins(proof)}
    )


def _combine_events_and_history(
    by_events: CheckRecord, by_history: CheckRecord, check: Invariant
) -> CheckRecord:
    """Combines an invariant's result from the members' events with its result from the clients' history.

    Members only report violations, so their silence counts as a pass. If the two disagree, the result is
    unknown.
    """
    by_members: Literal["fail", "pass"] = "fail" if by_events.result == "fail" else "pass"
    result = by_history.result
    message = by_events.message if by_members == "fail" else by_history.message
    exercised = by_history.exercised
    if result == "unknown" and by_history.operations:
        exercised = bool(by_events.operations)
        result = by_members if by_events.operations else "unknown"
        message = message if by_events.operations else check.idle
    elif result not in ("unknown", by_members):
        result = "unknown"
        members_report = by_events.message if by_members == "fail" else "no member reported that"
        message = f"two sources disagree: by the clients' history, {by_history.message}; but {members_report}"
    elif result == "pass" and check.idle and not by_history.operations:
        result = "unknown"
        message = check.idle
        exercised = False
    evidence: dict[str, Any] = {**(by_history.evidence or {}), **(by_events.evidence or {})}
    return CheckRecord(
        by_events.name,
        result,
        by_history.operations,
        by_events.time_ms + by_history.time_ms,
        message,
        evidence or None,
        exercised=exercised,
        damage=by_events.damage or by_history.damage,
        figures=by_events.figures or by_history.figures,
    )


def _merge_scopes(all_scopes: Mapping[Scope, CheckRecord]) -> CheckRecord:
    """Merges the records of several scopes into one, whose message names each scope.

    Scopes that had no opportunity for a violation are left out if another scope had one.
    """
    by_scope = all_scopes
    if all(INVARIANTS[record.name].by.idle for record in all_scopes.values()):
        by_scope = {scope: record for scope, record in all_scopes.items() if record.operations} or all_scopes
    records = list(by_scope.values())
    if len(records) == 1:
        return records[0]
    worst = min(records, key=lambda record: _RESULTS_WORST_FIRST.index(record.result))
    deciding = {scope: record for scope, record in by_scope.items() if record.result == worst.result}
    by_message: dict[str, list[str]] = {}
    for scope, record in deciding.items():
        by_message.setdefault(record.message, []).append(str(scope))
    return msgspec.structs.replace(
        worst,
        operations=sum(record.operations for record in records),
        time_ms=sum(record.time_ms for record in records),
        message="; ".join(f"{', '.join(scopes)}: {message}" for message, scopes in by_message.items()),
        exercised=any(record.exercised for record in deciding.values()),
        damage=_sum_damage(deciding),
        figures=_merge_figures(records),
    )


def _sum_damage(by_scope: Mapping[Scope, CheckRecord]) -> Damage | None:
    """Adds up the damage of several scopes, naming each. Returns None if no scope has any."""
    damages = {scope: record.damage for scope, record in by_scope.items() if record.damage is not None}
    if not damages:
        return None
    clauses: list[str] = []
    onsets_ns: list[int] = []
    for scope, damage in damages.items():
        # A component's clause names the component already.
        clauses.append(damage.clause if scope.part else f"{damage.clause} ({scope})")
        onsets_ns += damage.onsets_ns
    return Damage(
        sum(damage.size for damage in damages.values()),
        next(iter(damages.values())).unit,
        join_names(clauses),
        tuple(sorted(onsets_ns)),
    )


def _merge_figures(records: Iterable[CheckRecord]) -> tuple[Figure, ...]:
    """Merges the figures of several scopes.

    Amounts are added; for times, shares and rates the largest is kept.
    """
    totals: dict[str, Figure] = {}
    for record in records:
        for figure in record.figures:
            value = figure.value
            if earlier := totals.get(figure.name):
                is_amount = figure.unit in ("count", "dollars", "bytes")
                value = value + earlier.value if is_amount else max(value, earlier.value)
            totals[figure.name] = msgspec.structs.replace(figure, value=value)
    return tuple(totals.values())
