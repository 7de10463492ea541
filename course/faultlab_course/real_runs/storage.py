"""Draws the page cache and the disk of a server that loses power. Pure."""

from typing import NamedTuple

from faultlab.contract.power_failure import PowerFailure
from faultlab.text import format_count
from faultlab_course.mechanism import Cell, Table, make_row
from faultlab_course.real_runs.teaching import FinishedRun, InjectedFault


class PowerLoss(NamedTuple):
    """A kill that also dropped its server's unsynced data."""

    kill: InjectedFault
    dropped: PowerFailure
    tracked_from_ns: int
    """When the lab began to track what is synced. Earlier data always survives."""


def find_power_loss(run: FinishedRun) -> PowerLoss | None:
    """Returns the first kill of a server whose unsynced data a disk fault was tracking, if there is one."""
    kills = [fault for fault in run.faults if fault.record.action == "kill"]
    for kill in kills:
        for disk in run.faults:
            for failure in disk.record.power_failures:
                if failure.pod in (kill.record.pods or ()) and disk.start_ns <= kill.start_ns < disk.end_ns:
                    return PowerLoss(kill, failure, disk.start_ns)
    return None


def draw_storage(loss: PowerLoss, at_ns: int, *, title: str, noun: str, stored: int, kept: int) -> Table:
    """Returns where the server has the `stored` items at `at_ns`, given that the first `kept` survived."""
    on_disk = min(stored, kept)
    cached = stored - on_disk
    note = "The counts are estimated from what survived the power failure."
    if at_ns < loss.kill.start_ns:
        cache = Cell(text=format_count(cached, noun), detail="not synced", tone="warn" if cached else "plain")
    else:
        cache = Cell(
            text=f"{format_count(cached, noun)} lost", detail="erased", tone="bad" if cached else "plain"
        )
        note += f" It erased {format_count(loss.dropped.dropped_bytes, 'unsynced byte')} in all."
    disk = Cell(text=format_count(on_disk, noun), detail="durable", tone="good" if on_disk else "plain")
    return Table(
        title=title,
        note=note,
        columns=("", "only in the page cache (memory)", "on the disk"),
        rows=(make_row(loss.dropped.pod, cache, disk),),
        figure="storage",
    )
