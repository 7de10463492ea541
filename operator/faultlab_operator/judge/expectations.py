"""Checks a scenario's expectations against the run's measurements.

An expectation that cannot be decided is `unknown`, which makes a run Inconclusive: a Pass is only given
for what was proven.
"""

from collections.abc import Collection, Iterable, Sequence

import msgspec

from faultlab.contract.lesson import Damage
from faultlab.contract.run import CheckRecord
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.checks.contents import unless_the_client_is_suspect
from faultlab_operator.judge.checks.general import CHECKS, Findings, own_checks
from faultlab_operator.judge.declared import ANOMALIES, NUMBERS, check_of_anomaly, declaration
from faultlab_operator.judge.invariants import INVARIANTS
from faultlab_operator.judge.leaks.declaration import is_leak_check
from faultlab_operator.judge.prevention import prevented, was_never_tested
from faultlab_operator.judge.steady.requests import printable
from faultlab_operator.runs.errors import SpecError
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.checks import Invariant, Measure, Measurement, OfHistory

ALWAYS_CHECKED = "invariants"
"""Allowed in `expect` but redundant, since every invariant is always checked."""

ANOMALY_OCCURRED = "the expected anomaly occurred: "
"""The start of the message of a check that passed because it found its anomaly."""


def check_expectations(expect: Sequence[ExpectEntry], findings: Findings) -> list[CheckRecord]:
    """Returns a record for each entry of `spec.expect`, in order, and then for each invariant not listed
    there.

    Raises SpecError for an expectation that is unknown, or that applies to no system of this run.
    """
    invariants = findings.invariants
    parts: set[str] = set()
    for invariant in invariants.values():
        parts.update(scope.part for scope in invariant.found if scope.part)
    if errors := _unknown(expect, invariants, findings.measured.numbers, sorted(parts)):
        raise SpecError(errors[0])
    invariant_by_anomaly = _breakable(invariants)
    preventable = {invariant_by_anomaly.get(str(entry.anomaly)) for entry in expect if entry.prevented_by}
    records: list[CheckRecord] = []
    for entry in expect:
        record = _run_check(entry, findings)
        if record is not None:
            records.append(_as_expected(entry, record, is_preventable=_check_name(entry) in preventable))
    for name, invariant in invariants.items():
        # An entry without `of` covers all components.
        expected_parts = {entry.of for entry in expect if _check_name(entry) == name}
        if None not in expected_parts and (unlisted := invariant.unasked(expected_parts)) is not None:
            records.append(_labelled(unlisted, name, ExpectEntry(check=name)))
    return records


def _check_name(entry: ExpectEntry) -> str:
    return check_of_anomaly(entry.anomaly) if entry.anomaly else str(entry.check)


def _run_check(entry: ExpectEntry, findings: Findings) -> CheckRecord | None:
    """Returns the result of the entry's check, whatever the entry expects of it; None for ALWAYS_CHECKED."""
    name = _check_name(entry)
    if name in CHECKS:
        return unless_the_client_is_suspect(CHECKS[name].by.run(entry, findings), name, findings.measured.run)
    if name in findings.invariants:
        invariant = findings.invariants[name]
        record = invariant.of_all() if entry.of is None else invariant.of(entry.of)
        assert record is not None, "an invariant is listed only if some system has it"
        return record
    if name in findings.measured.numbers:
        record = _number_at_most(entry, findings.measured.numbers[name])
        operations = findings.measured.run.operations
        if record.result == "fail" and operations and name in NUMBERS and NUMBERS[name].by.is_timed:
            under_load = [Window(operations[0].start, operations[-1].start)]
            if findings.starvation.disturbs(under_load):
                return findings.starvation.excuse(record, under_load, "under load")
        return record
    return None


def _as_expected(entry: ExpectEntry, found: CheckRecord, *, is_preventable: bool) -> CheckRecord:
    """Turns the result of a check into that of the entry, which may expect the check to fail."""
    name = _check_name(entry)
    if entry.forbidden and (found.result == "fail" or not entry.prevented_by):
        # No setting gets the credit for this anomaly's absence: its check is an ordinary one.
        entry = msgspec.structs.replace(entry, anomaly=None, check=name)
    found = _labelled(found, name, entry)
    if entry.anomaly:
        return _opposite(entry, found)
    if is_preventable and was_never_tested(found):
        # What prevents the anomaly in one component leaves the others nothing to defend against.
        return msgspec.structs.replace(found, result="pass")
    return found


def record_name(entry: ExpectEntry) -> str:
    """Returns the display name of an entry of `spec.expect`, such as `anomaly p99TooHigh of /cart during
    fault`.
    """
    name = f"anomaly {entry.anomaly}" if entry.anomaly else str(entry.check)
    if part := entry.part:
        name += f" of {printable(part)}"
    return f"{name} during {entry.during}" if entry.during else name


def _labelled(found: CheckRecord, check: str, entry: ExpectEntry) -> CheckRecord:
    """Returns the record with its name, check, anomaly and component set.

    The result has a damage if and only if the check was violated.
    """
    damage = None
    if found.result == "fail":
        damage = found.damage or Damage(1, "count", declaration(check).violated)
    return msgspec.structs.replace(
        found,
        name=record_name(entry),
        check=check,
        anomaly=entry.anomaly,
        part=entry.part,
        damage=damage,
    )


def expectation_errors(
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
    load_checks = (
        *(CHECKS.keys() - own_checks().keys()),
        *(name for name, check in NUMBERS.items() if check.by.of_load),
    )
    check_names = [ANOMALIES.get(str(entry.anomaly), entry.check) for entry in expect]
    foreign = [
        f"expect[{index}]: no system of this scenario has the check {name}"
        for index, name in enumerate(check_names)
        if name in own_checks() and name not in history_checks
    ]
    without_load = [
        f"expect[{index}]: {entry.check or entry.anomaly} is judged from a load's history, and "
        f"this scenario has none: write one of {', '.join(sorted(invariants))}"
        for index, entry in enumerate(expect)
        if not has_load and check_names[index] in load_checks
    ]
    return foreign or without_load or _unknown(expect, invariants, numbers, parts)


def _unknown(
    expect: Sequence[ExpectEntry],
    invariants: Collection[str],
    numbers: Collection[str],
    parts: Sequence[str],
) -> list[str]:
    """Returns a message for each entry that names an unknown check, anomaly or component, or misuses `of`."""
    checks = (*CHECKS, *invariants, *numbers, ALWAYS_CHECKED)
    anomalies = (*ANOMALIES, *_breakable(invariants))
    errors: list[str] = []
    for index, entry in enumerate(expect):
        name, anomaly, part = entry.check, entry.anomaly, entry.of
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
            errors.append(f"expect[{index}]: no system of this scenario has a part {part}: {advice}")
    return errors


def _breakable(invariants: Iterable[str]) -> dict[str, str]:
    """Maps each anomaly to the invariant that it violates."""
    return {anomaly: name for name in invariants if (anomaly := INVARIANTS[name].anomaly) is not None}


def names_of_checks() -> tuple[str, ...]:
    """Returns all valid values of `check` in `spec.expect`, for any system."""
    return (*CHECKS, *INVARIANTS, *NUMBERS, ALWAYS_CHECKED)


def names_of_anomalies() -> tuple[str, ...]:
    """Returns all valid values of `anomaly` in `spec.expect`."""
    return (*ANOMALIES, *_breakable(INVARIANTS))


def is_proof(record: CheckRecord) -> bool:
    """Returns whether the record proves a safety violation that the scenario did not expect."""
    if record.result != "fail" or record.anomaly is not None:
        return False
    return record.check in INVARIANTS or (record.check in CHECKS and CHECKS[record.check].by.safety)


def _opposite(entry: ExpectEntry, found: CheckRecord) -> CheckRecord:
    """Inverts the result of a check whose anomaly is expected.

    An anomaly that did not occur fails the entry, unless a setting was meant to prevent it.
    """
    if entry.prevented_by and (found.result == "pass" or was_never_tested(found)):
        return prevented(found, entry.prevented_by)
    if found.result == "fail":
        text = f"{ANOMALY_OCCURRED}{found.message}"
        return msgspec.structs.replace(found, result="pass", message=text)
    if found.result == "pass":
        text = f"the anomaly was expected and did not occur: {found.message}"
        return msgspec.structs.replace(found, result="fail", message=text)
    return found


def _number_at_most(entry: ExpectEntry, stated: Sequence[Measurement]) -> CheckRecord:
    """Checks the largest value over all systems against the entry's `atMost`.

    If some system has no value, the check can fail but cannot pass.
    """
    name, limit = str(entry.check), entry.at_most or ""
    try:
        at_most = float(limit)
    except ValueError as error:
        raise SpecError(f'expect {name} needs a number: write for example atMost: "1.25"') from error
    worst = max(stated, key=lambda measurement: (measurement.number or 0.0, measurement.explanation))
    greatest = worst.number or 0.0
    missing = [measurement.explanation for measurement in stated if measurement.number is None]
    if missing and greatest <= at_most:
        return CheckRecord(name, "unknown", 0, 0.0, f"cannot be stated: {missing[0]}")
    # Rounding must not make an excess look like the limit itself.
    digits = 2
    while round(greatest, digits) <= at_most < greatest:
        digits += 1
    message = f"{greatest:.{digits}f}: {worst.explanation}; at most {limit} expected"
    record = CheckRecord(name, "pass" if greatest <= at_most else "fail", 0, 0.0, message)
    return msgspec.structs.replace(record, damage=worst.damage, figures=worst.figures)
