"""Declares the checks that apply to any system, and how each is decided from the findings of a run."""

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Final, NamedTuple

import msgspec

from faultlab.checker.consistency import CONSISTENCY_MODELS
from faultlab.contract.run import CheckRecord
from faultlab.contract.summary import Damage, Figure
from faultlab_operator.common.formatting import format_duration, format_milliseconds, format_term_suffix
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S, parse_wall_ns
from faultlab_operator.faults import FAULT_CHECKS
from faultlab_operator.faults.verdict_hooks import Comparison
from faultlab_operator.judge.availability import MeasuredDuration, Window
from faultlab_operator.judge.causality.check import WALL_CLOCK_ORDER, WALL_CLOCKS_MISLEAD, EventOrders
from faultlab_operator.judge.checks.consistency import run_consistency_check
from faultlab_operator.judge.checks.contents import CONTENT_CHECKS, run_content_check
from faultlab_operator.judge.checks.isolation import ISOLATION_CHECKS, run_isolation_check
from faultlab_operator.judge.checks.levels import LEVEL_CHECKS, run_level_check
from faultlab_operator.judge.checks.system_checks import run_system_check
from faultlab_operator.judge.fault_hooks import run_fault_check
from faultlab_operator.judge.figures.bounds import FigureChecks
from faultlab_operator.judge.figures.catalog import FIGURES
from faultlab_operator.judge.invariants import check_invariants, iter_system_runs
from faultlab_operator.judge.leaks.check import check_leaks
from faultlab_operator.judge.leaks.declaration import NO_LEAKS
from faultlab_operator.judge.linearizability import Checker, HistoryChecks
from faultlab_operator.judge.measurements import Measurements
from faultlab_operator.judge.measures import MEASURES
from faultlab_operator.judge.steady.aftermath import check_aftermath
from faultlab_operator.judge.steady.audits import select_worst_audit
from faultlab_operator.judge.steady.catalog import (
    AFTERMATH_CHECKS,
    AUDIT,
    NO_FALSE_REJECTIONS,
    NO_WRONG_RESPONSES,
    POD_CHECKS,
    STEADY_CHECKS,
)
from faultlab_operator.judge.steady.checks import can_check, check_steady_state
from faultlab_operator.judge.steady.false_rejections import check_false_rejections
from faultlab_operator.judge.steady.pod_checks import check_pods
from faultlab_operator.judge.steady.service import check_service
from faultlab_operator.judge.steady.state import SteadyState
from faultlab_operator.judge.steady.wrong_responses import check_wrong_responses
from faultlab_operator.resources.duration import Duration
from faultlab_operator.runs.errors import SpecError
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.checks import Check, OfHistory
from faultlab_operator.systems.damage import counted_damage, sample_onsets

MIN_ELECTION_DELAY_NS: Final = 300 * NS_PER_MS
"""A heartbeat that the machine delays by this much can start an election."""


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
        self.history = HistoryChecks(run.history, run.record.weak_reads, checker, deadline, measured.gap_ns)
        self.invariants = check_invariants(run.record, run.events, run.history, self.history.check_subset)
        self.starvation = steady_state.starvation
        self.figures = FigureChecks(run, self.starvation)
        self.orders = EventOrders(
            lambda: [system_run for _, _, system_run in iter_system_runs(run, measured.faults)]
        )


class ExpectationRule(NamedTuple):
    """Decides a check that runs if a scenario expects it or its anomaly."""

    run: Callable[[ExpectEntry, CheckContext], CheckRecord]
    """Evaluates an entry of `spec.expect`."""
    safety: bool = False
    """Whether a failure of the check proves a safety violation, even in a run that is otherwise invalid."""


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


def _check_consistency_model(model: str, _entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Checks the history against the named consistency model, within the judge's deadline."""
    return run_consistency_check(findings.measured.run, findings.deadline, findings.measured.gap_ns, model)


def _check_isolation_anomaly(name: str, _entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Searches the run's transactions for the isolation anomaly that the named check is about."""
    return run_isolation_check(findings.measured.run, findings.measured.gap_ns, name)


def _check_isolation_level(name: str, _entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Checks the run's transactions against the named isolation level, within the judge's deadline."""
    return run_level_check(findings.measured.run, findings.deadline, findings.measured.gap_ns, name)


def _check_contents(name: str, _entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Runs the named check of what the clients found in the store."""
    return run_content_check(findings.measured.run, findings.measured.gap_ns, name)


def _run_system_history_check(name: str, _entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Runs the named check of the history that a kind of system declares."""
    measured = findings.measured
    return run_system_check(measured.run, measured.faults, measured.gap_ns, name)


def _check_figure(entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Compares a figure with the entry's bounds, on the steady state if possible, else by `FigureChecks`."""
    steady_state = findings.steady_state
    if not can_check(steady_state, entry):
        return findings.figures.check(entry)
    check = check_service if steady_state.is_service else check_steady_state
    return check(steady_state, entry)


def _check_pod_expectation(entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Decides `readyEndpoints` or `restarts`, which rest on the Kubernetes API and not on requests."""
    return check_pods(entry, findings.measured.record, findings.steady_state.timeline, findings.starvation)


def _check_for_fault(check: Check[Comparison], entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Runs a check that a kind of fault declares, against the bounds of the entry."""
    return run_fault_check(check, entry, findings.measured.run, findings.steady_state.timeline)


def _check_leaks(entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Decides `noLeaks`: whether the containers' resource usage returned to its earlier level."""
    return check_leaks(entry, findings.measured.run, findings.starvation)


def _check_aftermath(entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Decides `workResumes` or `errorsStop`: whether the faults left damage that no request shows."""
    return check_aftermath(entry, findings.measured.run)


def _check_responses(_entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Decides `noWrongResponses`: whether the Locust file accepted every response with a 2xx status."""
    return check_wrong_responses(findings.steady_state.requests, findings.steady_state.timeline)


def _check_rejections(_entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Decides `noFalseRejections`: whether a valid request got a 401, 403 or 404 during a fault."""
    return check_false_rejections(findings.steady_state.requests, findings.steady_state.timeline)


def _check_leader_changed(_entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Passes if another member was elected after the fault began.

    The result is unknown if there was no earlier leader, or if the fault hit a leader that had just been
    replaced.
    """
    elections = findings.measured.elections
    injected_ns = findings.measured.injected_ns
    before = elections.find_leader_before(injected_ns)
    if injected_ns is None or before is None:
        return CheckRecord("leaderChanged", "unknown", 0, 0.0, "no leader is known from before the fault")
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
        return CheckRecord("leaderUnchanged", "unknown", 0, 0.0, "no leader is known from before the fault")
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

    The result is unknown if sparse writes or a busy machine leave it open whether the limit was exceeded.
    """
    name = str(entry.check)
    measure = findings.times[name]
    prefix = MEASURES[name].by.clause_prefix
    try:
        limit = Duration(entry.at_most or "")
    except ValueError as error:
        raise SpecError(f"expect {name} needs atMost: {error}") from error
    expected = f"at most {format_milliseconds(limit.ms)} expected"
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
        return CheckRecord(name, "unknown", 0, 0.0, f"cannot be measured: {measure.reason}")
    if (outage := measure.outage) is not None:
        delay_ms = findings.starvation.delay_ns(outage) / NS_PER_MS
        if delay_ms and length_ms - delay_ms <= limit.ms:
            when = f"of the outage, which may have added {delay_ms:,.0f} ms"
            return findings.starvation.excuse(CheckRecord(name, "fail", 0, 0.0, message), [outage], when)
    if length_ms <= limit.ms:
        return CheckRecord(name, "unknown", 0, 0.0, f"{message}; {measure.reason}")
    return CheckRecord(name, "fail", 0, 0.0, message, damage=damage)


def _make_duration_damage(prefix: str, length_ms: float, measure: MeasuredDuration) -> Damage:
    """Returns a damage of `length_ms`, worded as the prefix and the duration, and dated to the fault."""
    return Damage(
        length_ms,
        "ms",
        f"{prefix} {format_duration(round(length_ms * NS_PER_MS))}",
        sample_onsets([measure.fault_ns]),
    )


def collect_system_checks() -> dict[str, Check[ExpectationRule]]:
    """Returns all systems' checks of the clients' operations by name, each as a safety expectation."""
    checks: dict[str, Check[ExpectationRule]] = {}
    for system in SYSTEMS.values():
        for name, check in system.checks.decided_by(OfHistory).items():
            checks[name] = check.with_decider(
                ExpectationRule(partial(_run_system_history_check, name), safety=True)
            )
    return checks


def _declare_model_check(name: str, held: str, violated: str) -> Check[ExpectationRule]:
    """Returns the safety check for a consistency model, whose anomaly is named `<name>Violated`."""
    question = CONSISTENCY_MODELS[name].question
    by = ExpectationRule(partial(_check_consistency_model, name), safety=True)
    return Check(name=name, question=question, held=held, violated=violated, anomaly=f"{name}Violated", by=by)


_DECLARED: Final = (
    Check(
        name="linearizable",
        question="Is there one order of all operations that explains every answer and respects real time?",
        held="every successful operation was correct",
        violated="clients got answers that cannot be correct",
        anomaly="nonLinearizable",
        by=ExpectationRule(_check_linearizable, safety=True),
    ),
    Check(
        name="promisedReads",
        question="Did reads meet the configured consistency level?",
        details="The history is checked at the level that the system's or the load's `reads` sets.",
        held="reads were as fresh as promised",
        violated="reads were older than promised",
        by=ExpectationRule(_check_promised_reads, safety=True),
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
        by=ExpectationRule(_check_writes_kept, safety=True),
    ),
    Check(
        name="freshReads",
        question="Did every read show what was acknowledged before it?",
        held="no read was out of date",
        violated="reads were out of date",
        anomaly="staleRead",
        by=ExpectationRule(_check_reads_fresh, safety=True),
    ),
    Check(
        name="leaderChanged",
        question="Did another member take over?",
        held="another member took over",
        violated="no other member took over",
        by=ExpectationRule(_check_leader_changed),
    ),
    Check(
        name="leaderUnchanged",
        question="Did the leader stay the same?",
        held="the leader did not change",
        violated="the leader changed",
        anomaly="leaderDisrupted",
        by=ExpectationRule(_check_leader_unchanged),
    ),
    *(check.with_decider(ExpectationRule(_check_duration_limit)) for check in MEASURES.values()),
    _declare_model_check(
        "sequential", "all clients saw one order", "no single order explains what clients saw"
    ),
    _declare_model_check(
        "causalConvergence", "all clients saw one causal order", "clients saw no common causal order"
    ),
    _declare_model_check(
        "causalMemory", "each client saw one causal order", "a client saw no consistent causal order"
    ),
    _declare_model_check(
        "causal", "causes were seen before their effects", "an effect was seen without its cause"
    ),
    _declare_model_check("session", "all session guarantees held", "a session guarantee was broken"),
    _declare_model_check("readYourWrites", "clients saw their own writes", "a client missed its own write"),
    _declare_model_check("monotonicReads", "reads never went back", "a client's reads went back"),
    _declare_model_check(
        "monotonicWrites", "writes were seen in order", "a client's writes were seen out of order"
    ),
    _declare_model_check(
        "writesFollowReads", "writes followed what their writers had read", "a write overtook its cause"
    ),
    _declare_model_check(
        "eventual", "all members ended with the same data", "members ended with different data"
    ),
    _declare_model_check(
        "readAtomic", "transactions were seen whole", "a transaction was missed or seen in part"
    ),
    _declare_model_check(
        "readCommitted", "only committed data was read", "a read contradicts the order of commits"
    ),
    *(
        check.with_decider(ExpectationRule(partial(_check_isolation_level, name), safety=True))
        for name, check in LEVEL_CHECKS.items()
    ),
    *(
        check.with_decider(ExpectationRule(partial(_check_isolation_anomaly, name), safety=True))
        for name, check in ISOLATION_CHECKS.items()
    ),
    *(
        check.with_decider(ExpectationRule(partial(_check_contents, name), safety=True))
        for name, check in CONTENT_CHECKS.items()
    ),
    Check(
        name=WALL_CLOCK_ORDER,
        question="Do the members' timestamps put every event after those that happened before it?",
        held="timestamps put causes first",
        violated="timestamps put effects before their causes",
        anomaly=WALL_CLOCKS_MISLEAD,
        by=ExpectationRule(lambda _, findings: findings.orders.check()),
    ),
    *collect_system_checks().values(),
    *(
        check.with_decider(ExpectationRule(_check_figure))
        for check in (*FIGURES.values(), *STEADY_CHECKS.values())
    ),
    *(check.with_decider(ExpectationRule(_check_pod_expectation)) for check in POD_CHECKS.values()),
    *(
        check.with_decider(ExpectationRule(partial(_check_for_fault, check)))
        for check in FAULT_CHECKS.values()
    ),
    NO_LEAKS.with_decider(ExpectationRule(_check_leaks)),
    NO_WRONG_RESPONSES.with_decider(ExpectationRule(_check_responses)),
    NO_FALSE_REJECTIONS.with_decider(ExpectationRule(_check_rejections)),
    *(check.with_decider(ExpectationRule(_check_aftermath)) for check in AFTERMATH_CHECKS.values()),
    AUDIT.with_decider(ExpectationRule(lambda _, findings: select_worst_audit(findings.audits), safety=True)),
)
CHECKS: Final[Mapping[str, Check[ExpectationRule]]] = {check.name: check for check in _DECLARED}
"""The checks that run if a scenario expects them, by name."""
