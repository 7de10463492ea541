"""Checks a scenario's expectations against the run's measurements.

An expectation that cannot be decided is `unknown`, which makes a run Inconclusive: a Pass is only given
for what was proven.
"""

from collections.abc import Collection, Iterable, Sequence
from functools import partial

import msgspec

from faultlab.contract.run import CheckRecord
from faultlab.contract.summary import Damage
from faultlab.history.events import HistoryError
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.check_registry import (
    ANOMALIES,
    SYSTEM_MEASURES,
    get_check_name,
    get_declaration,
)
from faultlab_operator.judge.checks.context import CheckContext
from faultlab_operator.judge.checks.gaps import decide_despite_gaps, is_load_complete
from faultlab_operator.judge.checks.general import CHECKS
from faultlab_operator.judge.checks.outcomes import make_unknown
from faultlab_operator.judge.figures.catalog import Unmeasurable
from faultlab_operator.judge.invariants import INVARIANTS, collect_system_checks
from faultlab_operator.judge.leaks.declaration import is_leak_check
from faultlab_operator.judge.phases import describe_unoffered_rate, get_phase_window
from faultlab_operator.judge.prevention import mark_prevented, was_never_tested
from faultlab_operator.judge.steady.requests import make_printable
from faultlab_operator.runs.errors import SpecError
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.checks import Invariant, Measure, Measurement, OfHistory
from faultlab_operator.systems.system_run import Ending

ALWAYS_CHECKED = "invariants"
"""Allowed in `expect` but redundant, since every invariant is always checked."""

ANOMALY_OCCURRED = "the expected anomaly occurred: "
"""The start of the message of a check that passed because it found its anomaly."""


def check_expectations(expect: Sequence[ExpectEntry], findings: CheckContext) -> list[CheckRecord]:
    """Returns a record for each entry of `spec.expect`, in order, and then for each invariant not listed
    there.

    Raises SpecError for an expectation that is unknown, or that applies to no system of this run.
    """
    invariants = findings.invariants
    parts: set[str] = set()
    for invariant in invariants.values():
        parts.update(scope.part for scope in invariant.by_scope if scope.part)
    if errors := _find_unknown_names(
        expect, invariants, findings.measured.system_measurements, sorted(parts)
    ):
        raise SpecError(errors[0])
    invariant_by_anomaly = _map_anomalies_to_invariants(invariants)
    preventable = {invariant_by_anomaly.get(str(entry.anomaly)) for entry in expect if entry.prevented_by}
    records: list[CheckRecord] = []
    for entry in expect:
        record = _run_check(entry, findings)
        if record is None:
            continue
        run = findings.measured.run
        if record.result == "pass" and (shortfall := describe_unoffered_rate(run, entry.during or "")):
            record = make_unknown(record.name, f"{record.message}; but {shortfall}")
        records.append(_apply_expectation(entry, record, is_preventable=get_check_name(entry) in preventable))
    # A Locust file need not exercise the store's invariants. If it only reads, there is no log to compare.
    may_be_idle = findings.measured.record.is_request_load and findings.measured.record.has_roles
    for name, invariant in invariants.items():
        # An entry without `of` covers all components.
        expected_parts = {entry.of for entry in expect if get_check_name(entry) == name}
        unlisted = invariant.merge_unlisted(expected_parts, may_be_idle=may_be_idle)
        if None not in expected_parts and unlisted is not None:
            records.append(_label_record(unlisted, name, ExpectEntry(check=name)))
    return records


def _run_check(entry: ExpectEntry, findings: CheckContext) -> CheckRecord | None:
    """Returns the result of the entry's check, whatever the entry expects of it; None for ALWAYS_CHECKED."""
    name = get_check_name(entry)
    if name in CHECKS:
        entry = msgspec.structs.replace(entry, check=name)
        is_beyond_gaps = partial(CHECKS[name].by.is_beyond_gaps, entry, findings)
        return decide_despite_gaps(CHECKS[name], findings, partial(_run_rule, entry), is_beyond_gaps)
    if name in findings.invariants:
        invariant = findings.invariants[name]
        record = invariant.merge_all() if entry.of is None else invariant.merge_component(entry.of)
        assert record is not None, "an invariant is listed only if some system has it"
        return record
    if name in findings.measured.system_measurements:
        is_beyond_gaps = partial(is_load_complete, entry, findings)
        return decide_despite_gaps(
            SYSTEM_MEASURES[name], findings, partial(_run_measure, entry), is_beyond_gaps
        )
    return None


def _run_measure(entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Returns the result of one of `SYSTEM_MEASURES`, which is `unknown` if a busy machine explains it."""
    if entry.during:
        return _check_phase_measure(entry, findings)
    name = get_check_name(entry)
    measurements = findings.measured.system_measurements[name]
    record = _check_measure_limit(entry, measurements)
    operations = findings.measured.run.operations
    if record.result == "fail" and operations and _is_excusable(entry, measurements):
        under_load = [Window(operations[0].start, operations[-1].start)]
        if findings.starvation.disturbs(under_load):
            return findings.starvation.excuse(record, under_load, "under load")
    return record


def _check_phase_measure(entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Returns the result of a system's measure over the last seconds of the phase that the entry names."""
    name = str(entry.check)
    phase = str(entry.during)
    measure = SYSTEM_MEASURES[name].by
    try:
        window = get_phase_window(findings.measured.run, phase)
    except Unmeasurable as error:
        return make_unknown(name, f"cannot be measured: {error}")
    if window.seconds <= measure.ending_s:
        return make_unknown(name, f"{phase} was too short: let it last {measure.ending_s + 1}s or more")
    measurements = [
        measure.take(system.run._replace(ending=Ending(window.end_ns, phase)))
        for system in findings.measured.systems
        if name in system.kind.checks.decided_by(Measure)
    ]
    record = _check_measure_limit(entry, measurements)
    if (
        record.result == "fail"
        and _is_excusable(entry, measurements)
        and findings.starvation.disturbs([window])
    ):
        return findings.starvation.excuse(record, [window], f"during {phase}")
    return record


def _is_excusable(entry: ExpectEntry, measurements: Sequence[Measurement]) -> bool:
    """Returns whether the measure's bound might have held on a quiet machine."""
    minimum = max(measurement.quiet_minimum for measurement in measurements)
    return SYSTEM_MEASURES[get_check_name(entry)].by.is_timed and minimum <= float(entry.at_most or 0)


def _run_rule(entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Returns the result of one of `CHECKS`, which is `unknown` if the run lacks what the check needs."""
    name = str(entry.check)
    rule = CHECKS[name].by
    run = findings.measured.run
    try:
        record = rule.run(entry, findings)
    except Unmeasurable as error:
        return make_unknown(name, f"cannot be measured: {error}")
    except HistoryError as error:
        return make_unknown(name, f"the history is not well formed: {error}")
    if record.result == "pass" and rule.needs_whole_run and run.record.abort_reason:
        return make_unknown(name, f"the run was aborted; until then {record.message}")
    if record.result == "fail" and rule.searches_order and run.contents and run.contents.failed_write_read:
        # No order explains such a read, but the client may have been wrong about the failure.
        message = f"a write that the client called failed was read, which may be why {record.message}"
        return msgspec.structs.replace(record, result="unknown", message=message, damage=None)
    return record


def _apply_expectation(entry: ExpectEntry, record: CheckRecord, *, is_preventable: bool) -> CheckRecord:
    """Turns the result of a check into that of the entry, inverting it if the entry expects an anomaly.

    With `is_preventable`, an ordinary check that was never tested passes.
    """
    name = get_check_name(entry)
    if entry.forbidden and (record.result == "fail" or not entry.prevented_by):
        # No setting gets the credit for this anomaly's absence: its check is an ordinary one.
        entry = msgspec.structs.replace(entry, anomaly=None, check=name)
    record = _label_record(record, name, entry)
    if entry.anomaly:
        return _invert_result(entry, record)
    if is_preventable and was_never_tested(record):
        # What prevents the anomaly in one component leaves the others nothing to defend against.
        return msgspec.structs.replace(record, result="pass")
    return record


def format_record_name(entry: ExpectEntry) -> str:
    """Returns the display name of an entry of `spec.expect`, such as `anomaly p99TooHigh of /cart during
    fault`.
    """
    name = f"anomaly {entry.anomaly}" if entry.anomaly else str(entry.check)
    if part := entry.part:
        name += f" of {make_printable(part)}"
    return f"{name} during {entry.during}" if entry.during else name


def _label_record(record: CheckRecord, check: str, entry: ExpectEntry) -> CheckRecord:
    """Returns the record with its name, check, anomaly and component set.

    The result has a damage if and only if the check was violated.
    """
    damage = None
    if record.result == "fail":
        damage = record.damage or Damage(1, "count", get_declaration(check).violated)
    return msgspec.structs.replace(
        record,
        name=format_record_name(entry),
        check=check,
        anomaly=entry.anomaly,
        part=entry.part,
        damage=damage,
    )


def find_expectation_errors(
    expect: Sequence[ExpectEntry],
    kinds: Iterable[str],
    parts: Sequence[str] = (),
    *,
    has_load: bool = True,
) -> list[str]:
    """Returns a message for each expectation that is invalid for these system kinds and components."""
    systems = [SYSTEMS[kind] for kind in kinds if kind in SYSTEMS]
    invariants: list[str] = []
    numbers: list[str] = []
    history_checks: set[str] = set()
    for system in systems:
        invariants.extend(system.checks.decided_by(Invariant))
        numbers.extend(system.checks.decided_by(Measure))
        history_checks.update(system.checks.decided_by(OfHistory))
    of_systems = collect_system_checks(OfHistory)
    load_checks = (
        *(CHECKS.keys() - of_systems.keys()),
        *(name for name, check in SYSTEM_MEASURES.items() if check.by.of_load),
    )
    check_names = list(map(get_check_name, expect))
    foreign = [
        f"expect[{index}]: no system of this scenario has the check {name}"
        for index, name in enumerate(check_names)
        if name in of_systems and name not in history_checks
    ]
    without_load = [
        f"expect[{index}]: {entry.check or entry.anomaly} is judged from a load's history, and "
        f"this scenario has none: write one of {', '.join(sorted(invariants))}"
        for index, entry in enumerate(expect)
        if not has_load and check_names[index] in load_checks
    ]
    return foreign or without_load or _find_unknown_names(expect, invariants, numbers, parts)


def _find_unknown_names(
    expect: Sequence[ExpectEntry],
    invariants: Collection[str],
    numbers: Collection[str],
    parts: Sequence[str],
) -> list[str]:
    """Returns a message for each entry that names an unknown check, anomaly or component, or misuses `of`."""
    checks = (*CHECKS, *invariants, *numbers, ALWAYS_CHECKED)
    anomalies = (*ANOMALIES, *_map_anomalies_to_invariants(invariants))
    errors: list[str] = []
    for index, entry in enumerate(expect):
        name = entry.check
        anomaly = entry.anomaly
        part = entry.of
        if is_leak_check(entry):
            continue  # Its `of` names pods, which may not exist yet.
        if name not in checks and anomaly not in anomalies:
            errors.append(
                f"expect[{index}] is {msgspec.to_builtins(entry)!r}: write check: one of "
                f"{', '.join(sorted(checks))}; or anomaly: one of {', '.join(sorted(anomalies))}"
            )
        elif part is not None and (name in CHECKS or name in numbers or anomaly in ANOMALIES):
            errors.append(f"expect[{index}]: {name or anomaly} is about the whole run: leave `of` out")
        elif part is not None and part not in parts:
            advice = f"write one of {', '.join(parts)}" if parts else "leave `of` out"
            errors.append(
                f"expect[{index}]: no system of this scenario has a component named {part}: {advice}"
            )
    return errors


def _map_anomalies_to_invariants(invariants: Iterable[str]) -> dict[str, str]:
    """Maps each anomaly to the invariant that it violates."""
    return {anomaly: name for name in invariants if (anomaly := INVARIANTS[name].anomaly) is not None}


def list_check_names() -> tuple[str, ...]:
    """Returns all valid values of `check` in `spec.expect`, for any system."""
    return (*CHECKS, *INVARIANTS, *SYSTEM_MEASURES, ALWAYS_CHECKED)


def list_anomaly_names() -> tuple[str, ...]:
    """Returns all valid values of `anomaly` in `spec.expect`."""
    return (*ANOMALIES, *_map_anomalies_to_invariants(INVARIANTS))


def is_proof(record: CheckRecord) -> bool:
    """Returns whether the record proves a safety violation that the scenario did not expect."""
    if record.result != "fail" or record.anomaly is not None:
        return False
    return record.check in INVARIANTS or (record.check in CHECKS and CHECKS[record.check].by.safety)


def _invert_result(entry: ExpectEntry, record: CheckRecord) -> CheckRecord:
    """Inverts the result of a check whose anomaly is expected.

    An anomaly that did not occur fails the entry, unless a setting was meant to prevent it.
    """
    if entry.prevented_by and (record.result == "pass" or was_never_tested(record)):
        return mark_prevented(record, entry.prevented_by)
    if record.result == "fail":
        text = f"{ANOMALY_OCCURRED}{record.message}"
        return msgspec.structs.replace(record, result="pass", message=text)
    if record.result == "pass":
        text = f"the anomaly was expected and did not occur: {record.message}"
        return msgspec.structs.replace(record, result="fail", message=text)
    return record


def _check_measure_limit(entry: ExpectEntry, measurements: Sequence[Measurement]) -> CheckRecord:
    """Checks the largest value over all systems against the entry's `atMost`.

    If some system has no value, the check can fail but cannot pass.
    """
    name = str(entry.check)
    limit = entry.at_most or ""
    try:
        at_most = float(limit)
    except ValueError as error:
        raise SpecError(f'expect {name} needs a number: write for example atMost: "1.25"') from error
    worst = max(measurements, key=lambda measurement: (measurement.number or 0.0, measurement.explanation))
    greatest = worst.number or 0.0
    missing = [measurement.explanation for measurement in measurements if measurement.number is None]
    if missing and greatest <= at_most:
        return make_unknown(name, f"cannot be measured: {missing[0]}")
    # Rounding must not make an excess look like the limit itself.
    digits = 2
    while round(greatest, digits) <= at_most < greatest:
        digits += 1
    message = f"{worst.explanation}, which gives {greatest:.{digits}f}; at most {limit} expected"
    record = CheckRecord(name, "pass" if greatest <= at_most else "fail", 0, 0.0, message)
    return msgspec.structs.replace(record, damage=worst.damage, figures=worst.figures)
