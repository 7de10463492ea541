"""Merges concurrently recorded histories into one.

All processes of a kernel share CLOCK_MONOTONIC. If the writers' statuses show that they do, events of
different processes are in their true order. Otherwise wall clocks align them, and each event says how
uncertain that is. Pure, apart from the files.
"""

import heapq
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from faultlab.contract.load import LoadPhase, LoadStatus, LoadWindow
from faultlab.history.events import Event, write_events
from faultlab.history.reading import read_events
from faultlab_operator.common.times import NS_PER_MS, compute_load_start_ns, parse_wall_ns

ONE_KERNEL_NS: Final = 20 * NS_PER_MS
"""The tolerance for boot times computed on the same machine: a process may be delayed between its two clock
readings."""
WALL_CLOCKS_NS: Final = 20 * NS_PER_MS
"""The tolerance between the wall clocks of a cluster's machines; NTP keeps them closer."""


class Alignment(NamedTuple):
    """The origin of each history, in wall-clock nanoseconds."""

    starts_ns: Mapping[str, int]
    uncertainty_ns: int

    @property
    def first_ns(self) -> int:
        """The origin of the merged history."""
        return min(self.starts_ns.values())


def align_histories(statuses: Mapping[str, LoadStatus]) -> Alignment:
    """Returns when each history began on a common clock, and the uncertainty of those times.

    Writers on one kernel are aligned exactly by its monotonic clock, and others by their wall clocks. Needs
    at least one writer.
    """
    boots_ns = [parse_wall_ns(status.wall_time) - status.monotonic_ns for status in statuses.values()]
    if max(boots_ns) - min(boots_ns) > ONE_KERNEL_NS:
        return Alignment(
            {name: compute_load_start_ns(status) for name, status in statuses.items()}, WALL_CLOCKS_NS
        )
    boot_ns = min(boots_ns)
    return Alignment({name: boot_ns + status.started_at_monotonic_ns for name, status in statuses.items()}, 0)


def merge_statuses(statuses: Mapping[str, LoadStatus | None]) -> LoadStatus | None:
    """Returns the writers' statuses as that of one load, or None until all have responded.

    That load runs once all writers do, and has finished when all have.
    """
    known = {name: status for name, status in statuses.items() if status is not None}
    if len(known) < len(statuses) or not known:
        return None
    writers = list(known.values())
    first = writers[0]
    return LoadStatus(
        name=", ".join(known),
        phase=_merge_phases({status.phase for status in writers}),
        ok=sum(status.ok for status in writers),
        fail=sum(status.fail for status in writers),
        info=sum(status.info for status in writers),
        missed=sum(status.missed for status in writers),
        users=sum(status.users for status in writers),
        window=_merge_windows([status.window for status in writers]),
        monotonic_ns=first.monotonic_ns,
        wall_time=first.wall_time,
        started_at_monotonic_ns=first.monotonic_ns
        - (parse_wall_ns(first.wall_time) - align_histories(known).first_ns),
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
    """Returns the writers' common phase, or else the first of failed, starting and stopped that any writer is
    in, or else `finishing`.
    """
    if len(phases) == 1:
        return phases.pop()
    by_priority: tuple[LoadPhase, ...] = ("failed", "starting", "stopped")
    return next((phase for phase in by_priority if phase in phases), "finishing")


def merge_histories(sources: Mapping[str, Path], alignment: Alignment, path: Path) -> int:
    """Writes the merged history to `path`, and returns its size in bytes.

    Processes are renumbered, so that no two writers share one. Raises HistoryError or OSError, and then
    leaves `path` as it was.
    """
    numbers: dict[tuple[str, int | str], int] = {}

    def read_shifted(name: str) -> Iterator[Event]:
        later_ns = alignment.starts_ns[name] - alignment.first_ns
        for event in read_events(sources[name]):
            yield msgspec.structs.replace(
                event,
                process=numbers.setdefault((name, event.process), len(numbers)),
                time=event.time + later_ns,
                uncertainty_ns=event.uncertainty_ns + alignment.uncertainty_ns,
            )

    temporary = path.with_name(f"{path.name}.whole")
    try:
        write_events(temporary, heapq.merge(*map(read_shifted, sources), key=lambda event: event.time))
        return temporary.replace(path).stat().st_size
    finally:
        temporary.unlink(missing_ok=True)
