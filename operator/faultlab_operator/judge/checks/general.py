"""The table of the checks that a scenario can expect of any store or service, and how each is decided.

A new check is a `Check` in `_DECLARED`, and the function of its `ExpectationRule`. A longer one keeps both in
a module of its own, as `steady/false_rejections.py` does. A check that takes a bound joins its family's
table instead, such as `figures/catalog.py`.
"""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Final

import msgspec

from faultlab.contract.run import CheckRecord
from faultlab.contract.summary import Damage, Figure
from faultlab_operator.common.formatting import format_duration, format_milliseconds, format_term_suffix
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S, parse_wall_ns
from faultlab_operator.faults import FAULT_CHECKS
from faultlab_operator.judge.availability import MeasuredDuration, Window, measure_clock_error_ms
from faultlab_operator.judge.causality.check import WALL_CLOCK_ORDER, WALL_CLOCKS_MISLEAD
from faultlab_operator.judge.checks.consistency import MODEL_CHECKS, run_consistency_check
from faultlab_operator.judge.checks.contents import CONTENT_CHECKS, run_content_check
from faultlab_operator.judge.checks.context import CheckContext, ExpectationRule
from faultlab_operator.judge.checks.gaps import (
    are_writes_complete,
    is_duration_beyond_gaps,
    is_figure_beyond_gaps,
    is_load_complete,
)
from faultlab_operator.judge.checks.highest_rate import HIGHEST_RATE_CHECK
from faultlab_operator.judge.checks.isolation import ISOLATION_CHECKS, run_isolation_check
from faultlab_operator.judge.checks.levels import LEVEL_CHECKS, run_level_check
from faultlab_operator.judge.checks.outcomes import make_unknown
from faultlab_operator.judge.checks.system_checks import run_system_check
from faultlab_operator.judge.fault_hooks import run_fault_check
from faultlab_operator.judge.figures.catalog import FIGURES
from faultlab_operator.judge.invariants import collect_system_checks
from faultlab_operator.judge.leaks.check import check_leaks
from faultlab_operator.judge.leaks.declaration import NO_LEAKS
from faultlab_operator.judge.measures import MEASURES
from faultlab_operator.judge.steady.aftermath import check_aftermath
from faultlab_operator.judge.steady.audits import select_worst_audit
from faultlab_operator.judge.steady.catalog import (
    AFTERMATH_CHECKS,
    AUDIT,
    POD_CHECKS,
    STEADY_CHECKS,
)
from faultlab_operator.judge.steady.checks import can_check, check_steady_state
from faultlab_operator.judge.steady.false_rejections import NO_FALSE_REJECTIONS
from faultlab_operator.judge.steady.pod_checks import check_pods
from faultlab_operator.judge.steady.service import check_service
from faultlab_operator.judge.steady.wrong_responses import NO_WRONG_RESPONSES
from faultlab_operator.resources.duration import Duration
from faultlab_operator.runs.errors import SpecError
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.systems.checks import Check, DespiteGap, OfHistory
from faultlab_operator.systems.damage import counted_damage, sample_onsets

MIN_ELECTION_DELAY_NS: Final = 300 * NS_PER_MS
"""A heartbeat that the machine delays by this much can start an election."""


def _check_linearizable(entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Checks the configured consistency, or strict linearizability if an anomaly is expected."""
    return findings.history.linearizable if entry.anomaly else _check_promised_reads(entry, findings)


def _check_promised_reads(entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Returns the history's result for the promised consistency, under the name of the entry's check."""
    return msgspec.structs.replace(findings.history.promised_consistency, name=str(entry.check))


def _check_writes_kept(_entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Decides `acknowledgedWritesKept`: whether any acknowledged write was lost."""
    return findings.measured.durability.check_writes_kept()


def _check_reads_fresh(_entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Decides `freshReads`: whether any read missed a write that was acknowledged before it began."""
    return findings.measured.durability.check_reads_fresh()


def _check_consistency_model(entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Checks the history against the entry's consistency model, within the judge's deadline."""
    return run_consistency_check(findings.measured.run, findings.deadline, str(entry.check))


def _check_isolation_anomaly(entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Searches the run's transactions for the isolation anomaly that the entry is about."""
    return run_isolation_check(findings.measured.run, str(entry.check))


def _check_isolation_level(entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Checks the run's transactions against the entry's isolation level, within the judge's deadline."""
    return run_level_check(findings.measured.run, findings.deadline, str(entry.check))


def _check_figure(entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Compares a figure with the entry's bounds, on the steady state if possible, else by `FigureChecks`."""
    steady_state = findings.steady_state
    if not can_check(steady_state, entry):
        return findings.figures.check(entry)
    check = check_service if steady_state.is_service else check_steady_state
    return check(steady_state, entry)


def _check_leader_changed(_entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Passes if another member was elected after the fault began.

    The result is unknown if there was no earlier leader, or if the fault hit a leader that had just been
    replaced.
    """
    elections = findings.measured.elections
    injected_ns = findings.measured.injected_ns
    before = elections.find_leader_before(injected_ns)
    if injected_ns is None or before is None:
        return make_unknown("leaderChanged", "no leader is known from before the fault")
    later = elections.list_events_since(injected_ns)
    others = [event for event in later if event.subject != before]
    if others:
        message = f"{others[0].subject} took over from {before}{format_term_suffix(others[0].term)}"
        return CheckRecord("leaderChanged", "pass", len(later), 0.0, message)
    if (aimed_at := _find_deposed_target(findings.measured.record, before)) is not None:
        message = f"the fault hit {aimed_at}, but {before} had taken over just before it: run it again"
        return CheckRecord("leaderChanged", "unknown", len(later), 0.0, message)
    message = f"no member but {before} was elected after the fault began"
    return CheckRecord("leaderChanged", "fail", len(later), 0.0, message)


def _find_deposed_target(record: RunRecord, leader: str) -> str | None:
    """Returns the former leader if the first fault hit it and spared `leader`, which had just been elected.

    A busy machine can cause an election between the choice of a fault's targets and its injection.
    """
    first = min(
        (fault for fault in record.faults if fault.onset), key=lambda fault: parse_wall_ns(fault.onset or "")
    )
    targets = first.cut_off or first.pods or ()
    return first.leader if first.leader in targets and leader not in targets else None


def _check_leader_unchanged(entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Passes if no election followed the start of the fault.

    CPU starvation before every election can excuse a failure, unless the scenario expects the anomaly.
    """
    elections = findings.measured.elections
    injected_ns = findings.measured.injected_ns
    before = elections.find_leader_before(injected_ns)
    if injected_ns is None or before is None:
        return make_unknown("leaderUnchanged", "no leader is known from before the fault")
    later = elections.list_events_since(injected_ns)
    figures = (Figure("elections", "Elections since the fault began", len(later), harm=True),)
    if not later:
        message = f"{before} remained the leader"
        return CheckRecord("leaderUnchanged", "pass", 0, 0.0, message, figures=figures)
    message = f"{later[0].subject} was elected{format_term_suffix(later[0].term)} after the fault began"
    times_ns = (event.time_ns for event in later)
    damage = counted_damage(len(later), "new election was needed", "new elections were needed", times_ns)
    failed = CheckRecord("leaderUnchanged", "fail", len(later), 0.0, message, damage=damage, figures=figures)
    windows = [Window((event.time_ns or 0) - NS_PER_S, event.time_ns or 0) for event in later]
    is_expected = entry.anomaly and not entry.forbidden
    if is_expected or min(map(findings.starvation.delay_ns, windows)) < MIN_ELECTION_DELAY_NS:
        return failed
    return findings.starvation.excuse(failed, windows[:1], "just before that")


def _check_duration_limit(entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Checks a measured duration, such as the failover, against the entry's `atMost`.

    The result is unknown if sparse writes, uncertain clocks or a busy machine leave it open whether the limit
    was exceeded.
    """
    name = str(entry.check)
    measure = findings.times[name]
    prefix = MEASURES[name].by.clause_prefix
    try:
        limit = Duration(entry.at_most or "")
    except ValueError as error:
        raise SpecError(f"expect {name} needs atMost: {error}") from error
    expected = f"at most {format_milliseconds(limit.ms)} expected"
    if measure.outage is not None:
        error_ms = measure_clock_error_ms(findings.measured.run.operations, measure.outage)
        outage_ms = measure.outage.length_ns / NS_PER_MS
        if abs(outage_ms - limit.ms) < error_ms:
            doubt = f"{format_milliseconds(outage_ms)}, but the clocks may be {error_ms:,.1f} ms off"
            return make_unknown(name, f"{doubt}; {expected}")
    if measure.longer_than_ms is not None and measure.longer_than_ms > limit.ms:
        damage = _make_duration_damage(f"{prefix} longer than", measure.longer_than_ms, measure)
        return CheckRecord(name, "fail", 0, 0.0, f"{measure.reason}; {expected}", damage=damage)
    if measure.at_most_ms is not None and measure.at_most_ms <= limit.ms:
        message = (
            f"{format_milliseconds(measure.at_most_ms)} or less, measured from sparse writes; {expected}"
        )
        return CheckRecord(name, "pass", 0, 0.0, message)
    if measure.ms is not None:
        length_ms = measure.ms
        damage = _make_duration_damage(prefix, measure.ms, measure)
        message = f"{format_milliseconds(length_ms)}, {measure.reason}; {expected}"
        if length_ms <= limit.ms:
            return CheckRecord(name, "pass", 0, 0.0, message, held=damage.clause)
    elif measure.at_least_ms is not None:
        length_ms = max(measure.at_least_ms, 0.0)
        damage = _make_duration_damage(f"{prefix} at least", length_ms, measure)
        message = f"between {length_ms:,.0f} and {measure.at_most_ms:,.0f} ms; {expected}"
    else:
        return make_unknown(name, f"cannot be measured: {measure.reason}")
    if (outage := measure.outage) is not None:
        delay_ms = findings.starvation.delay_ns(outage) / NS_PER_MS
        if delay_ms and length_ms - delay_ms <= limit.ms:
            when = f"of the outage, which may have added {delay_ms:,.0f} ms"
            return findings.starvation.excuse(CheckRecord(name, "fail", 0, 0.0, message), [outage], when)
    if length_ms <= limit.ms:
        return make_unknown(name, f"{message}; {measure.reason}")
    return CheckRecord(name, "fail", 0, 0.0, message, damage=damage)


def _make_duration_damage(prefix: str, length_ms: float, measure: MeasuredDuration) -> Damage:
    """Returns a damage of `length_ms`, worded as the prefix and the duration, and dated to the fault."""
    return Damage(
        length_ms,
        "ms",
        f"{prefix} {format_duration(round(length_ms * NS_PER_MS))}",
        sample_onsets([measure.fault_ns]),
    )


def _decide_all(
    checks: Mapping[str, Check[Any]], rule: ExpectationRule, despite_gap: DespiteGap | None = None
) -> list[Check[ExpectationRule]]:
    """Returns a family of checks, each with the same rule and, if it is given, the same `despite_gap`."""
    return [
        replace(check.with_decider(rule), despite_gap=despite_gap or check.despite_gap)
        for check in checks.values()
    ]


HISTORY_RULE: Final = ExpectationRule(run_system_check, safety=True)
"""Decides a system's own check of the clients' operations."""

_DECLARED: Final = (
    Check(
        name="linearizable",
        question="Is there one order of all operations that explains every answer and respects real time?",
        held="every successful operation was correct",
        violated="clients got answers that cannot be correct",
        anomaly="nonLinearizable",
        workloads=("register",),
        despite_gap="anyViolation",
        by=ExpectationRule(_check_linearizable, safety=True, searches_order=True),
    ),
    Check(
        name="promisedReads",
        question="Did reads meet the configured consistency level?",
        details="The history is checked at the level that the system's or the load's `reads` sets.",
        held="reads were as fresh as promised",
        violated="reads were older than promised",
        workloads=("register",),
        despite_gap="anyViolation",
        by=ExpectationRule(_check_promised_reads, safety=True, searches_order=True),
    ),
    Check(
        name="acknowledgedWritesKept",
        question="Is everything still there that was acknowledged?",
        details="The check fails if the last reads of a key lack an acknowledged write that no later write "
        "replaced. A later write can hide a loss, so earlier reads count too. Suppose that a client writes "
        "x=2, a later read returns the older x=1, and no read returns 2 before x is overwritten. If one "
        "member answered that read and every later operation on x, the write was lost, and the check fails. "
        "If other members answered too, the read may only have been stale, and the result is unknown. Some "
        "settings allow stale reads, such as `reads: serializable`. With those, such a read does not count, "
        "so a Pass shows only that the latest write of each key was kept. The result is also unknown if "
        "every write that a fault could have lost was overwritten before anybody read it.",
        held="nothing was lost",
        violated="acknowledged writes were lost",
        anomaly="acknowledgedWritesLost",
        despite_gap="anyViolation",
        by=ExpectationRule(_check_writes_kept, safety=True, is_beyond_gaps=are_writes_complete),
    ),
    Check(
        name="freshReads",
        question="Did every read show what was acknowledged before it?",
        held="no read was out of date",
        violated="reads were out of date",
        anomaly="staleRead",
        workloads=("set", "register", "list-append"),
        despite_gap="earlierViolation",
        by=ExpectationRule(_check_reads_fresh, safety=True),
    ),
    Check(
        name="leaderChanged",
        question="Did another member take over?",
        held="another member took over",
        violated="no other member took over",
        of_members=True,
        suits_any_fault=False,
        despite_gap="anyResult",
        by=ExpectationRule(_check_leader_changed),
    ),
    Check(
        name="leaderUnchanged",
        question="Did the leader stay the same?",
        held="the leader did not change",
        violated="the leader changed",
        anomaly="leaderDisrupted",
        of_members=True,
        depends_on_cpu=True,
        suits_any_fault=False,
        despite_gap="anyResult",
        by=ExpectationRule(_check_leader_unchanged),
    ),
    *_decide_all(MEASURES, ExpectationRule(_check_duration_limit, is_beyond_gaps=is_duration_beyond_gaps)),
    *_decide_all(
        MODEL_CHECKS,
        ExpectationRule(_check_consistency_model, safety=True, searches_order=True),
        "earlierViolation",
    ),
    *_decide_all(
        LEVEL_CHECKS,
        ExpectationRule(_check_isolation_level, safety=True, searches_order=True),
        "earlierViolation",
    ),
    *_decide_all(ISOLATION_CHECKS, ExpectationRule(_check_isolation_anomaly, safety=True), "anyViolation"),
    *_decide_all(CONTENT_CHECKS, ExpectationRule(run_content_check, safety=True)),
    Check(
        name=WALL_CLOCK_ORDER,
        question="Do the members' timestamps put every event after those that happened before it?",
        held="timestamps put causes first",
        violated="timestamps put effects before their causes",
        anomaly=WALL_CLOCKS_MISLEAD,
        despite_gap="anyResult",
        by=ExpectationRule(lambda _, findings: findings.orders.check()),
    ),
    *_decide_all(collect_system_checks(OfHistory), HISTORY_RULE),
    *_decide_all(
        {**FIGURES, **STEADY_CHECKS}, ExpectationRule(_check_figure, is_beyond_gaps=is_figure_beyond_gaps)
    ),
    *_decide_all(POD_CHECKS, ExpectationRule(check_pods, needs_whole_run=True), "anyResult"),
    *_decide_all(
        FAULT_CHECKS, ExpectationRule(run_fault_check, needs_whole_run=True, is_beyond_gaps=is_load_complete)
    ),
    NO_LEAKS.with_decider(ExpectationRule(check_leaks, is_beyond_gaps=is_load_complete)),
    HIGHEST_RATE_CHECK,
    NO_WRONG_RESPONSES,
    NO_FALSE_REJECTIONS,
    *_decide_all(AFTERMATH_CHECKS, ExpectationRule(check_aftermath, is_beyond_gaps=is_load_complete)),
    # `check_audits` has allowed for gaps, because audits count even if no entry names them.
    *_decide_all(
        {AUDIT.name: AUDIT},
        ExpectationRule(lambda _, findings: select_worst_audit(findings.audits), safety=True),
        "anyResult",
    ),
)
CHECKS: Final[Mapping[str, Check[ExpectationRule]]] = {check.name: check for check in _DECLARED}
"""The checks that run if a scenario expects them, by name."""
