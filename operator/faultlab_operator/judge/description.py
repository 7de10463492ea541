"""The judge's third step: writes the story, the summary and the tables of a run whose verdict is decided."""

from collections.abc import Sequence
from datetime import UTC, datetime
from itertools import chain

from msgspec import UNSET

from faultlab.contract.run import GapRecord, OperationCounts, VerdictDocument
from faultlab.history.gaps import TimedGap
from faultlab.history.totals import compute_totals
from faultlab.text import join_names
from faultlab_operator.common.formatting import format_history_time
from faultlab_operator.common.limit import build_limit_table
from faultlab_operator.common.times import format_time, parse_wall_ns
from faultlab_operator.judge.decision import Decision
from faultlab_operator.judge.measurements import Measurements
from faultlab_operator.judge.power_failures import build_power_failure_tables, build_power_off_notes
from faultlab_operator.judge.prevention import build_prevention_notes
from faultlab_operator.judge.reachability import get_leader_title
from faultlab_operator.judge.replaced_pods import build_replacement_tables
from faultlab_operator.judge.steady.audits import describe_wait
from faultlab_operator.judge.steady.catalog import AUDIT
from faultlab_operator.judge.steady.narrator import build_cpu_tables, summarize_cpu_by_period
from faultlab_operator.judge.steady.unready import build_unready_notes
from faultlab_operator.judge.subjects.contract import Subject
from faultlab_operator.judge.summary.compose import compose_summary, strip_onsets
from faultlab_operator.judge.summary.figures import rank_figures
from faultlab_operator.judge.summary.outcome import is_demonstrated_anomaly, select_failures
from faultlab_operator.judge.traffic import build_traffic_notes
from faultlab_operator.judge.validity import MAX_LINES, failed_to_start, timed_out_before_faults
from faultlab_operator.runs.record import RunRecord


def describe(measured: Measurements, subject: Subject, decision: Decision) -> VerdictDocument:
    """Builds the contents of verdict.json: the verdict with its reasons, story, summary and tables."""
    run = measured.run
    record = measured.record
    checks = decision.checks
    sections = [decision.checked_figures, *measured.report_sections.values(), *decision.checked_orders]
    description = subject.describe(sections)

    # A run that does not count cannot show that a setting prevented anything.
    prevented = build_prevention_notes(checks) if decision.is_valid else ()
    notes = (
        *_build_gap_notes(run.recorded_gaps),
        *build_unready_notes(record, subject.unready),
        *build_traffic_notes(record),
        *build_power_off_notes(record),
        *prevented,
        *description.notes,
    )

    own_figures = list(chain.from_iterable(section.figures for section in sections))
    own_tables = list(chain.from_iterable(section.tables for section in sections))
    summary = compose_summary(
        run,
        decision.verdict,
        checks,
        description.story,
        rank_figures(checks, own_figures, description.figures),
        has_table_by_fault=any(table.is_main for table in own_tables),
    )
    headline = description.story.headline
    if any(check.check == AUDIT.name for check in select_failures(checks)):
        headline = tuple(filter(None, (summary.happened, summary.cause)))
    elif any(is_demonstrated_anomaly(check) for check in checks) or run.durability.skipped or not headline:
        headline = tuple(filter(None, (summary.cause, summary.happened)))

    own_tables += build_power_failure_tables(record)
    if record.limit is not None and record.limit.steps:
        own_tables.insert(0, build_limit_table(record.limit))
    elections = measured.elections
    times = subject.durations
    cpu = summarize_cpu_by_period(subject.steady_state)
    return VerdictDocument(
        verdict=decision.verdict,
        reasons=_list_reasons(record, decision),
        doubts=tuple(dict.fromkeys(reason.doubt.name for reason in decision.doubts)),
        scenario=record.scenario,
        namespace=record.namespace,
        world=record.world,
        seed=record.seed,
        operations=OperationCounts(**compute_totals(run.operations).outcomes),
        failover_ms=times["failover"].ms,
        failover_at_most_ms=times["failover"].at_most_ms,
        unavailability_ms=times["unavailability"].ms,
        leader_before=elections.find_leader_before(measured.injected_ns),
        leader_after=elections.find_leader_before(None),
        terms=elections.list_terms_since(
            parse_wall_ns(record.started_at)
        ),  # An existing system has had earlier ones.
        faults=record.faults,
        checks=tuple(map(strip_onsets, checks)),
        started_at=record.started_at,
        ended_at=format_time(datetime.now(UTC)),
        versions=record.versions,
        programs={name: record.versions[name] for name in record.members if name in record.versions},
        substitutions=record.substitutions,
        settings=record.spec,
        story=(*notes, *description.story.sentences, *describe_wait(measured, subject.steady_state, checks)),
        headline=headline,
        leader_title=get_leader_title(record, record.system_under_load),
        parts=tuple(chain.from_iterable(section.parts for section in sections)),
        notes=notes,
        lost_writes=measured.durability.lost.total,
        not_stated={name: time.reason for name, time in times.items() if time.ms is None},
        served=description.served,
        heat_maps=tuple(chain.from_iterable(section.heat_maps for section in sections)),
        tables=(
            *build_replacement_tables(record),
            *description.tables,
            *own_tables,
            *build_cpu_tables(cpu, subject.steady_state),
        ),
        service=description.service,
        aborted=record.abort_reason,
        gaps=tuple(GapRecord(gap.pod, gap.time_ns) for gap in run.recorded_gaps) or UNSET,
        cpu=cpu,
        traffic=record.traffic,
        lesson=summary,
        limit=record.limit or UNSET,
        timed_out_before_faults=timed_out_before_faults(record) if failed_to_start(record) else UNSET,
    )


def _build_gap_notes(gaps: Sequence[TimedGap]) -> list[str]:
    """Returns a note on the first gaps, for whoever reads the figures."""
    if not gaps:
        return []
    first = [f"{gap.pod} after {format_history_time(gap.time_ns)}" for gap in gaps[:MAX_LINES]]
    if len(gaps) > MAX_LINES:
        first.append(f"{len(gaps) - MAX_LINES} more")
    return [f"The history and the figures lack the operations of {join_names(first)}."]


def _list_reasons(record: RunRecord, decision: Decision) -> tuple[str, ...]:
    """Returns why the run is not a Pass, the deciding reasons first."""
    invalidity = list(dict.fromkeys(reason.text for reason in decision.doubts if reason.doubt.invalidates))
    doubts = [reason.text for reason in decision.doubts if not reason.doubt.invalidates]
    if decision.verdict == "Inconclusive" and failed_to_start(record):
        return (*invalidity, *doubts)  # What the checks lack only follows from that.

    violated = [f"{check.name}: {check.message}" for check in select_failures(decision.checks)]
    unknown = _describe_undecided_checks(decision)
    if record.abort_reason:
        others = [reason for reason in invalidity if reason != record.abort_reason]
        return (record.abort_reason, *violated, *others, *doubts, *unknown)
    if decision.verdict == "Fail":
        return (*violated, *invalidity, *doubts, *unknown)
    return (*invalidity, *doubts, *unknown, *violated)


def _describe_undecided_checks(decision: Decision) -> list[str]:
    """Returns a reason for each unknown check, unless a doubt, such as a busy machine, already gives it."""
    explained = {reason.doubt.explains for reason in decision.doubts}
    return [
        f"{check.name} is unknown: {check.message}"
        for check in decision.checks
        if check.result == "unknown" and check.check not in explained and not check.busy_machine
    ]
