"""Finds the doubts about faults that affected no traffic. Pure."""

from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from faultlab.contract.pod_traffic import FaultTraffic, PodTraffic
from faultlab.text import join_names
from faultlab_operator.common.formatting import format_percent
from faultlab_operator.common.workloads import abbreviate_names
from faultlab_operator.judge import doubts
from faultlab_operator.judge.doubts import Reason
from faultlab_operator.judge.fault_hooks import find_untested_doubt
from faultlab_operator.judge.figures.catalog import Unmeasurable
from faultlab_operator.judge.steady.state import SteadyState
from faultlab_operator.judge.steady.tally import Tally
from faultlab_operator.runs.record import RunRecord

MIN_FAILURES: Final = 5
"""This many failures beyond twice the usual ones show that the load needed a target that looked idle."""
MAX_NAMED: Final = 4
MAX_NOTES: Final = 2


def is_measured(record: RunRecord, fault: str) -> bool:
    """Returns whether the run measured which traffic this fault affected."""
    return any(traffic.fault == fault and traffic.met != "unmeasured" for traffic in record.traffic)


def find_idle_target_doubts(record: RunRecord, steady: SteadyState) -> list[Reason]:
    """Returns a reason for each entry of the timeline whose faults affected no work.

    Repeated faults and a nemesis choose their targets at random, so it is enough that one of them affected
    work.
    """
    unmatched = {fault.name for fault in record.faults if fault.matched_traffic is False}
    unmatched |= {fault.name for fault in record.faults if find_untested_doubt(fault)}
    reasons: list[Reason] = []
    for rounds in _group_by_entry(record):
        was_idle = all(traffic.met in ("nothing", "startUp") for traffic in rounds)
        first = rounds[0]
        # Another doubt says that a fault matched no packet or request at all.
        if was_idle and first.fault not in unmatched and not _did_background_traffic_matter(first, steady):
            reasons.append(_make_idle_reason(first))
    return reasons


def _did_background_traffic_matter(traffic: FaultTraffic, steady: SteadyState) -> bool:
    """Returns whether requests failed during a fault that affected only background traffic.

    That happens if a health check decides whether they succeed.
    """
    windows = [fault.window for fault in steady.timeline.faults if fault.name == traffic.fault]
    if not windows or not _has_background_traffic([pod for pod in traffic.pods if pod.is_target]):
        return False
    with suppress(Unmeasurable):
        period = steady.timeline.merge_fault_windows(windows)
        during = Tally(period, steady.requests)
        usual = steady.tally("before").error_rate or 0.0
        return during.failed >= MIN_FAILURES + 2 * usual * during.total
    return False


def build_traffic_notes(record: RunRecord) -> list[str]:
    """Returns sentences about the faults for which it is unknown whether they affected any work."""
    notes: list[str] = []
    for rounds in _group_by_entry(record):
        if any(traffic.met == "work" for traffic in rounds):
            continue
        for traffic in rounds:
            if traffic.met == "unclear":
                notes.append(
                    f"{traffic.fault} hit only messages that may have been keep-alives or polls: "
                    "see the traffic table."
                )
            elif traffic.problem:
                notes.append(
                    f"The traffic that {traffic.fault} hit could not be measured: {traffic.problem}."
                )
    return notes[:MAX_NOTES]


def _group_by_entry(record: RunRecord) -> list[list[FaultTraffic]]:
    """Groups the faults' traffic by timeline entry, except entries whose targets are idle on purpose."""
    idle = {index for index, entry in enumerate(record.scenario_spec.timeline) if entry.idle_target}
    by_entry: dict[int | None, list[FaultTraffic]] = {}
    for traffic in record.traffic:
        if traffic.entry not in idle:
            by_entry.setdefault(traffic.entry, []).append(traffic)
    return list(by_entry.values())


def _make_idle_reason(traffic: FaultTraffic) -> Reason:
    """Returns the doubt for a fault that met only start-up traffic, idle links, or idle pods."""
    if traffic.met == "startUp":
        return doubts.ONLY_AT_START.make_reason(fault=traffic.fault)
    return _make_idle_links_reason(traffic) if traffic.on_links else _make_idle_pods_reason(traffic)


def _make_idle_pods_reason(traffic: FaultTraffic) -> Reason:
    """Returns the doubt that a fault's targets were idle, with where the work went and what to change."""
    targets = [pod for pod in traffic.pods if pod.is_target]
    groups = {pod.group for pod in targets}
    replicas = [pod for pod in traffic.pods if pod.group in groups and pod.share]
    if replicas:
        busiest = sorted(replicas, key=lambda pod: pod.share or 0, reverse=True)
        busy_pods = join_names(
            (f"{pod.pod} ({format_percent(pod.share or 0)})" for pod in busiest), limit=MAX_NAMED
        )
        change = "Write `mode: busiest` in the target, or give the load more connections"
    else:
        busy_pods = _format_pods_with_work(traffic)
        change = "Send requests that need the target, or choose another one"
    carried = "only keep-alives or scrapes" if _has_background_traffic(targets) else "no traffic"
    pods = join_names(abbreviate_names([pod.pod for pod in targets]))
    return doubts.IDLE_TARGET.make_reason(
        fault=traffic.fault, pods=pods, carried=carried, went=busy_pods, change=change
    )


def _make_idle_links_reason(traffic: FaultTraffic) -> Reason:
    """Returns the doubt that a fault's links were idle, which names the pods that had work."""
    return doubts.IDLE_LINKS.make_reason(fault=traffic.fault, went=_format_pods_with_work(traffic))


def _format_pods_with_work(traffic: FaultTraffic) -> str:
    """Lists the pods that had work in a phrase, the busiest first."""
    work = Counter({pod.pod: pod.work_before + pod.work_during for pod in traffic.pods})
    return (
        join_names((name for name, count in work.most_common() if count), limit=MAX_NAMED)
        or "none of the system's pods"
    )


def _has_background_traffic(pods: Sequence[PodTraffic]) -> bool:
    return any(pod.chatter for pod in pods)
