"""Finds removed pods whose shutdown the load can have missed. Pure.

A pod drops requests at two times: when it leaves the Service and gets SIGTERM, and when it exits. Requests
at other times of the fault say nothing about either, and neither do those on connections to other pods.
"""

from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Iterator
from typing import Final

from faultlab.contract.replacement import Replacement
from faultlab.text import format_count
from faultlab_operator.common.formatting import format_duration
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.steady.periods import Period
from faultlab_operator.judge.steady.requests import RequestClassifier
from faultlab_operator.judge.traffic import is_measured
from faultlab_operator.judge.windows import to_history_ns
from faultlab_operator.runs.record import RunRecord

NEAR_NS: Final = NS_PER_S
"""A request this close to a pod's SIGTERM or exit can have met it. Others say nothing about the shutdown."""
MIN_REQUESTS_NEAR: Final = 10
"""The number of requests needed within NEAR_NS of each of those two times."""


def describe_missed_shutdown(record: RunRecord, requests: RequestClassifier, period: Period) -> str:
    """Describes a pod whose removal in the period the load may have missed. Empty if there is none."""
    replacements: dict[str, Replacement] = {}
    if period.is_fault:
        for fault in record.faults:
            if fault.replacement is None or fault.onset is None:
                continue
            onset_ns = to_history_ns(record, fault.onset)
            if any(window.contains(onset_ns) for window in period.windows):
                replacements[fault.name] = fault.replacement
    if not replacements:
        return ""
    around = Window(period.windows[0].start_ns - NEAR_NS, period.windows[-1].end_ns + NEAR_NS)
    starts_ns: list[int] = []
    ends_ns: list[int] = []
    users: set[int | str] = set()
    for request in requests.select(period.restrict_to(around)):
        starts_ns.append(request.operation.start)
        ends_ns.append(request.end_ns)
        users.add(request.user)
    ends_ns.sort()
    for name, replacement in replacements.items():
        for stage, time_ns in _list_shutdown_times(record, replacement):
            near = bisect_left(starts_ns, time_ns + NEAR_NS) - bisect_right(ends_ns, time_ns - NEAR_NS)
            if near < MIN_REQUESTS_NEAR:
                return (
                    f"the load made only {format_count(near, 'request')} within {format_duration(NEAR_NS)} "
                    f"of when {stage}, and {MIN_REQUESTS_NEAR} are needed: use more users"
                )
        if not is_measured(record, name) and (
            spared := _describe_too_few_users(record, replacement, len(users))
        ):
            return spared
    return ""


def _list_shutdown_times(record: RunRecord, replacement: Replacement) -> Iterator[tuple[str, int]]:
    """Yields a clause and a time for when each removed pod began to terminate, and when it was gone."""
    for pod in replacement.removed:
        yield f"{pod.name} began to terminate", to_history_ns(record, pod.removed_at)
        if pod.gone_at is not None:
            yield f"{pod.name} was gone", to_history_ns(record, pod.gone_at)


def _describe_too_few_users(record: RunRecord, replacement: Replacement, users: int) -> str:
    """Describes a load with too few users to have reached a removed pod, or returns an empty string.

    This is a guess for runs that did not measure traffic: a user's open connection stays with one pod.
    """
    replicas = Counter(
        record.workloads.get(member) for member in record.members.get(record.system_under_load, ())
    )
    for workload, removed in Counter(pod.workload for pod in replacement.removed).items():
        if users * removed < replicas[workload]:
            return (
                f"{format_count(users, 'user')} with open connections may all have missed the "
                f"{format_count(removed, 'removed pod')} among the {replicas[workload]} of {workload}: "
                "use at least as many users as it has pods"
            )
    return ""
