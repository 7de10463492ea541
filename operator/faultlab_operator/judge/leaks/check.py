"""Decides `noLeaks`. Pure.

Only a container that ran from before the first fault until the end can fail the check, or earn its pass.
"""

from collections import defaultdict
from collections.abc import Sequence
from itertools import pairwise
from statistics import median_low
from typing import Final

from faultlab.contract.run import CheckRecord
from faultlab.contract.summary import Damage, Figure
from faultlab.history.table import select_started_between
from faultlab.text import format_count, join_clauses, join_names
from faultlab_operator.common.formatting import format_duration, format_quantity
from faultlab_operator.common.times import NS_PER_S, parse_wall_ns
from faultlab_operator.common.workloads import abbreviate_names
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.checks.context import CheckContext
from faultlab_operator.judge.checks.outcomes import make_unknown
from faultlab_operator.judge.leaks.declaration import NO_LEAKS
from faultlab_operator.judge.leaks.growth import LEVEL_SAMPLES, TREND_SAMPLES, Growth, UsageComparison
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.runs.resource_usage import ContainerUsage, Resource
from faultlab_operator.runs.scenario_spec import ExpectEntry

MAX_NAMED: Final = 3
FINAL_PERIOD_NS: Final = 10 * NS_PER_S
MAX_PLATEAU_DRIFT: Final = 0.1
"""Usage has levelled off if it moved by at most this share of its growth in the final period."""


def check_leaks(entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Fails if a container's resource usage has grown beyond the entry's tolerance since before the faults.

    The result is `unknown` if samples are missing, or if something other than a leak may explain the growth.
    Raises SpecError if the entry has a malformed value.
    """
    run = findings.measured.run
    starvation = findings.starvation
    usage = run.resource_usage
    if not usage.containers:
        return make_unknown(NO_LEAKS.name, "the containers' resource usage was not recorded")
    if not usage.onsets_ns or usage.healed_ns is None or run.record.load_started_at is None:
        return make_unknown(NO_LEAKS.name, "the run ended before the system could settle")
    comparison = UsageComparison(usage, entry, run.record.scenario_spec.load.users)
    if entry.of and not comparison.containers:
        workloads = abbreviate_names(sorted({container.workload for container in usage.containers.values()}))
        return make_unknown(
            NO_LEAKS.name,
            f"no workload, pod or container is named {entry.of}: write one of {', '.join(workloads)}",
        )

    zero_ns = parse_wall_ns(run.record.load_started_at)
    final_period = Window(usage.end_ns - zero_ns - FINAL_PERIOD_NS, usage.end_ns - zero_ns)
    problems = ["the run had too many containers to record all"] if usage.truncated else []
    leaks: list[Growth] = []
    backlogs: list[str] = []
    for container in comparison.containers:
        if problem := _explain_missing_data(container, comparison, usage.error):
            problems.append(problem)
            continue
        for growth in comparison.compare(container):
            if growth.excess <= 0:
                continue
            if starvation.disturbs([final_period]) and _may_be_backlog(growth, comparison, run, final_period):
                backlogs.append(_describe(growth))
            elif excuse := _explain_growth(growth, comparison):
                problems.append(f"{_describe(growth)}, but {excuse}")
            else:
                leaks.append(growth)
    if leaks:
        return _report_leaks(leaks, comparison, zero_ns)
    if backlogs:
        cause = starvation.describe([final_period], "at the end")
        return make_unknown(
            NO_LEAKS.name, f"{_join(backlogs)}; this may be a backlog, as {cause}", busy_machine=True
        )
    return make_unknown(NO_LEAKS.name, _join(problems)) if problems else _report_survivors(comparison)


def _explain_missing_data(container: ContainerUsage, comparison: UsageComparison, agent_error: str) -> str:
    """Returns why the container's samples cannot rule out a leak, or an empty string."""
    if container.state == "killed":
        return ""
    if container.state == "ended":
        return f"{container.label} restarted or was replaced, which hides a leak"
    if not comparison.has_final_samples(container):
        return f"{container.label} has too few samples after the fault" + (agent_error and f": {agent_error}")
    if not comparison.compare(container):
        return f"{container.label} has no samples before the fault: {agent_error or 'raise warmUp.duration'}"
    return ""


def _explain_growth(growth: Growth, comparison: UsageComparison) -> str:
    """Returns why growth beyond the tolerance does not prove a leak, or an empty string."""
    if growth.container.state == "killed":
        return "a fault ended the container before it could drain"
    if comparison.is_new(growth.container):
        return "the container is new, and the first figure is that of its predecessors"
    if not comparison.drain_expired:
        return "the load ended before drainTimeout: raise timeout, or let the load run longer"
    if _measure_drift(growth, comparison) < -MAX_PLATEAU_DRIFT:
        return "usage was still falling: raise drainTimeout"
    if _extrapolate_warm_up(growth, comparison) >= growth.excess:
        return "usage was already growing before the fault: raise warmUp.duration to see if it levels off"
    return ""


def _may_be_backlog(growth: Growth, comparison: UsageComparison, run: RecordedRun, period: Window) -> bool:
    """Returns whether the growth may be a backlog instead of a leak.

    A backlog changes in size, or is full and fails requests. A leak stays while requests are served.
    """
    if abs(_measure_drift(growth, comparison)) > MAX_PLATEAU_DRIFT:
        return True
    # Later requests may have been cut off by the end of the load.
    operations = select_started_between(
        run.operations, period.start_ns, period.end_ns - period.length_ns // 2
    )
    # A healthy store also refuses a compare-and-set.
    outcomes = [operation.outcome == "ok" for operation in operations if operation.f != "cas"]
    return not outcomes or not all(outcomes)


def _measure_drift(growth: Growth, comparison: UsageComparison) -> float:
    """Returns the change of usage in the final period, as a share of the whole growth."""
    start_ns = max(comparison.healed_ns, comparison.end_ns - FINAL_PERIOD_NS)
    values = [
        sample.get(growth.resource) for sample in growth.container.samples if sample.time_ns >= start_ns
    ]
    return (growth.after - min(values[:LEVEL_SAMPLES], default=growth.after)) / max(1, growth.amount)


def _extrapolate_warm_up(growth: Growth, comparison: UsageComparison) -> float:
    """Returns the growth that the trend before the first fault predicts for the end of the run."""
    rates: list[float] = []
    for first, second in pairwise(growth.container.list_samples_before(comparison.onset_ns, TREND_SAMPLES)):
        change = second.get(growth.resource) - first.get(growth.resource)
        rates.append(change / max(1, second.time_ns - first.time_ns))
    return median_low(rates or [0.0]) * (comparison.end_ns - comparison.onset_ns)


def _report_leaks(leaks: Sequence[Growth], comparison: UsageComparison, zero_ns: int) -> CheckRecord:
    """Returns the failed `noLeaks` record, which lists the leaks, the worst first, with their totals."""
    leaks = sorted(leaks, key=lambda leak: leak.amount / max(1, leak.tolerance), reverse=True)
    figures: list[Figure] = []
    for resource in Resource:
        if total := sum(leak.amount for leak in leaks if leak.resource is resource):
            label = f"{resource.label.capitalize()} not released"
            figures.append(Figure(f"{resource.value}Leaked", label, total, resource.unit, harm=True))
    onsets_ns = tuple(sorted(_find_onset_ns(leak) - zero_ns for leak in leaks))
    waited = format_duration(comparison.end_ns - comparison.healed_ns)
    workloads = abbreviate_names(sorted({leak.container.workload for leak in leaks}))
    clause = (
        f"{join_names(workloads)} did not release "
        f"{join_names(sorted({leak.resource.label for leak in leaks}))}"
    )
    changes: defaultdict[str, list[str]] = defaultdict(list)
    for leak in leaks:
        limit = format_quantity(leak.before + leak.tolerance, leak.resource.unit)
        changes[leak.container.label].append(f"{leak.resource.label} {_format_change(leak)} (limit {limit})")
    details = [f"{label}: {', '.join(clauses)}" for label, clauses in changes.items()]
    message = f"{waited} after the heal, {_join(details)}"
    if len({leak.container.workload for leak in leaks if leak.resource is Resource.FILE_DESCRIPTORS}) > 1:
        message += "; an unclosed connection counts at both ends, so look at the caller first"
    damage = Damage(leaks[0].amount, leaks[0].resource.unit, clause, onsets_ns)
    return CheckRecord(NO_LEAKS.name, "fail", 0, 0.0, message, damage=damage, figures=tuple(figures))


def _find_onset_ns(leak: Growth) -> int:
    """Returns the wall time from which usage stayed above the tolerance, or 0 if it did not."""
    onset_ns = 0
    for sample in reversed(leak.container.samples):
        if sample.get(leak.resource) <= leak.before + leak.tolerance:
            break
        onset_ns = sample.time_ns
    return onset_ns


def _report_survivors(comparison: UsageComparison) -> CheckRecord:
    """Returns a pass that counts the containers that ran throughout, or unknown if there is none."""
    original = [container for container in comparison.containers if not comparison.is_new(container)]
    killed = [container.label for container in original if container.state == "killed"]
    survivors = len(original) - len(killed)
    if not survivors:
        return make_unknown(
            NO_LEAKS.name, "no container ran from before the fault until the end, and a restart hides a leak"
        )
    held = f"resource usage returned to its level in {format_count(survivors, 'container')}"
    if killed:
        held += f" (not counting {join_names(abbreviate_names(killed))}, which a fault ended)"
    return CheckRecord(NO_LEAKS.name, "pass", 0, 0.0, held, held=held)


def _describe(growth: Growth) -> str:
    """Returns a clause such as "pod/container: threads rose from 4 to 9"."""
    return f"{growth.container.label}: {growth.resource.label} {_format_change(growth)}"


def _format_change(growth: Growth) -> str:
    """Returns "rose from A to B", with both values in the resource's unit."""
    unit = growth.resource.unit
    return f"rose from {format_quantity(growth.before, unit)} to {format_quantity(growth.after, unit)}"


def _join(clauses: Sequence[str]) -> str:
    """Joins the first MAX_NAMED distinct clauses with semicolons, and counts the rest."""
    return join_clauses(list(dict.fromkeys(clauses)), MAX_NAMED)
