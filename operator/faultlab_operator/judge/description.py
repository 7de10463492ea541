"""The judge's third step: writes the story, the summary and the tables of a run whose verdict is decided."""

from datetime import UTC, datetime
from itertools import chain

from faultlab.contract.run import OperationCounts, VerdictDocument
from faultlab.history.totals import compute_totals
from faultlab_operator.common.times import format_time, parse_wall_ns
from faultlab_operator.judge.decision import Decision
from faultlab_operator.judge.doubts import NO_REQUEST_AFFECTED
from faultlab_operator.judge.lesson.compose import compose, without_onsets
from faultlab_operator.judge.lesson.figures import ranked
from faultlab_operator.judge.lesson.happened import failures, occurred
from faultlab_operator.judge.measurements import Measurements
from faultlab_operator.judge.power_failures import power_failure_tables
from faultlab_operator.judge.prevention import prevention_notes
from faultlab_operator.judge.reachability import leader_title
from faultlab_operator.judge.replaced_pods import replacement_tables
from faultlab_operator.judge.steady.account import cpu_by_period, cpu_tables
from faultlab_operator.judge.steady.audits import describe_wait
from faultlab_operator.judge.steady.catalog import AMPLIFICATION, AUDIT
from faultlab_operator.judge.steady.unready import unready_notes
from faultlab_operator.judge.subjects.contract import Subject
from faultlab_operator.judge.traffic import traffic_notes
from faultlab_operator.judge.validity import failed_to_start
from faultlab_operator.runs.record import RunRecord


def describe(measured: Measurements, subject: Subject, decision: Decision) -> VerdictDocument:
    """Returns the contents of verdict.json."""
    run, record, checks = measured.run, measured.record, decision.checks
    sections = [decision.checked_figures, *measured.accounts.values(), *decision.checked_orders]
    description = subject.describe(sections)

    # A run that does not count cannot show that a setting prevented anything.
    prevented = prevention_notes(checks) if decision.counts else ()
    notes = (*unready_notes(record, subject.unready), *traffic_notes(record), *prevented, *description.notes)

    own_figures = list(chain.from_iterable(section.figures for section in sections))
    summary = compose(
        run, decision.verdict, checks, description.story, ranked(checks, own_figures, description.figures)
    )
    headline = description.story.headline
    if any(check.check == AUDIT.name for check in failures(checks)):
        headline = tuple(filter(None, (summary.happened, summary.cause)))
    elif any(occurred(check) for check in checks) or run.kept.skipped or not headline:
        headline = tuple(filter(None, (summary.cause, summary.happened)))

    own_tables = list(chain.from_iterable(section.tables for section in sections))
    own_tables += power_failure_tables(record)
    elections, times = measured.elections, subject.times
    cpu = cpu_by_period(subject.steady_state)
    return VerdictDocument(
        verdict=decision.verdict,
        reasons=_reasons(record, decision),
        doubts=tuple(dict.fromkeys(reason.doubt.name for reason in decision.doubts)),
        scenario=record.scenario,
        namespace=record.namespace,
        world=record.world,
        seed=record.seed,
        operations=OperationCounts(**compute_totals(run.operations).outcomes),
        failover_ms=times["failover"].ms,
        unavailability_ms=times["unavailability"].ms,
        leader_before=elections.leader_before(measured.injected_ns),
        leader_after=elections.leader_before(None),
        terms=elections.terms_since(
            parse_wall_ns(record.started_at)
        ),  # An existing system has had earlier ones.
        faults=record.faults,
        checks=tuple(map(without_onsets, checks)),
        started_at=record.started_at,
        ended_at=format_time(datetime.now(UTC)),
        versions=record.versions,
        programs={name: record.versions[name] for name in record.members if name in record.versions},
        substitutions=record.substitutions,
        settings=record.spec,
        story=(*notes, *description.story.sentences, *describe_wait(measured, subject.steady_state, checks)),
        headline=headline,
        leader_title=leader_title(record, record.under_load),
        parts=tuple(chain.from_iterable(section.parts for section in sections)),
        notes=notes,
        lost_writes=measured.durability.lost.total,
        not_stated={name: time.reason for name, time in times.items() if time.ms is None},
        served=description.served,
        heat_maps=tuple(chain.from_iterable(section.heat_maps for section in sections)),
        tables=(*replacement_tables(record), *description.tables, *own_tables, *cpu_tables(cpu)),
        service=description.service,
        aborted=record.aborted,
        cpu=cpu,
        traffic=record.traffic,
        lesson=summary,
    )


def _reasons(record: RunRecord, decision: Decision) -> tuple[str, ...]:
    """Returns why the run is not a Pass, the deciding reasons first."""
    invalidity = list(dict.fromkeys(reason.text for reason in decision.doubts if reason.doubt.invalidates))
    doubts = [reason.text for reason in decision.doubts if not reason.doubt.invalidates]
    if decision.verdict == "Inconclusive" and failed_to_start(record):
        return (*invalidity, *doubts)  # What the checks lack only follows from that.

    checks = list(decision.checks)
    if any(reason.doubt is NO_REQUEST_AFFECTED for reason in decision.doubts):
        # That doubt has the cause of too few calls, and the check's own advice would mislead.
        checks = [check for check in checks if (check.check, check.result) != (AMPLIFICATION.name, "unknown")]
    violated = [f"{check.name}: {check.message}" for check in failures(checks)]
    # A check that a busy machine left undecided is among the doubts already.
    undecided = [check for check in checks if check.result == "unknown" and not check.busy_machine]
    unknown = [f"{check.name} is unknown: {check.message}" for check in undecided]
    if record.aborted:
        others = [reason for reason in invalidity if reason != record.aborted]
        return (record.aborted, *violated, *others, *doubts, *unknown)
    if decision.verdict == "Fail":
        return (*violated, *invalidity, *doubts, *unknown)
    return (*invalidity, *doubts, *unknown, *violated)
