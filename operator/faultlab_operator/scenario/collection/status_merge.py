"""Merges the statuses of the pods that write their own histories into that of one load."""

from collections.abc import Mapping, Sequence

from faultlab.contract.load import LoadPhase, LoadStatus, LoadWindow
from faultlab_operator.common.times import compute_load_start_ns, parse_wall_ns


def merge_statuses(
    statuses: Mapping[str, LoadStatus | None], lost: Sequence[LoadStatus] = ()
) -> LoadStatus | None:
    """Returns the writers' statuses as that of one load, or None until all have responded.

    That load runs once all writers do, and has finished when all have. Of the writers that were `lost`, only
    the operations count.
    """
    known = {name: status for name, status in statuses.items() if status is not None}
    if len(known) < len(statuses) or not known:
        return None
    writers = list(known.values())
    counted = [*writers, *lost]
    first = writers[0]
    return LoadStatus(
        name=", ".join(known),
        phase=_merge_phases({status.phase for status in writers}),
        ok=sum(status.ok for status in counted),
        fail=sum(status.fail for status in counted),
        info=sum(status.info for status in counted),
        missed=sum(status.missed for status in counted),
        users=sum(status.users for status in writers),
        window=_merge_windows([status.window for status in writers]),
        monotonic_ns=first.monotonic_ns,
        wall_time=first.wall_time,
        started_at_monotonic_ns=first.monotonic_ns
        - (parse_wall_ns(first.wall_time) - min(map(compute_load_start_ns, writers))),
        running_since_monotonic_ns=_running_since_ns(writers),
        message="; ".join(status.message for status in writers if status.message),
        unread=sum(status.unread for status in writers),
    )


def _merge_windows(windows: Sequence[LoadWindow]) -> LoadWindow:
    """Adds up the rates and counts. Percentiles cannot be added, so each is that of the slowest writer."""
    return LoadWindow(
        operations_per_second=sum(window.operations_per_second for window in windows),
        writes_offered_per_second=sum(window.writes_offered_per_second for window in windows),
        ok=sum(window.ok for window in windows),
        fail=sum(window.fail for window in windows),
        info=sum(window.info for window in windows),
        p50_ms=max((window.p50_ms for window in windows if window.p50_ms is not None), default=None),
        p99_ms=max((window.p99_ms for window in windows if window.p99_ms is not None), default=None),
    )


def _running_since_ns(statuses: Sequence[LoadStatus]) -> int | None:
    """Returns when the last writer began to run, on the first status's clock; None until all run."""
    running_ns: list[int] = []
    for status in statuses:
        if status.running_since_monotonic_ns is None:
            return None
        running_ns.append(status.monotonic_ns - status.running_since_monotonic_ns)
    return statuses[0].monotonic_ns - min(running_ns)


def _merge_phases(phases: set[LoadPhase]) -> LoadPhase:
    """Returns the writers' common phase, or else the first of failed, starting, stopped and running that any
    writer is in, or else `finishing`. So a writer that missed the request to finish gets it again.
    """
    if len(phases) == 1:
        return phases.pop()
    by_priority: tuple[LoadPhase, ...] = ("failed", "starting", "stopped", "running")
    return next((phase for phase in by_priority if phase in phases), "finishing")
