"""Histories that several processes wrote side by side become one."""

from pathlib import Path
from typing import Any

from faultlab.contract.load import LoadStatus, LoadWindow
from faultlab.history.events import Event, write_events
from faultlab.history.reading import read_events
from faultlab_operator.common.times import (
    NS_PER_MS,
    NS_PER_S,
    compute_load_start_ns,
    format_wall_ns,
    parse_wall_ns,
)
from faultlab_operator.scenario.collection.history_merge import (
    align_histories,
    merge_histories,
    merge_statuses,
)

BOOT = parse_wall_ns("2026-01-31T12:00:00.000000Z")
NOW = 100 * NS_PER_S


def make_status(
    started_ms: int, phase: Any = "running", *, boot_ns: int = BOOT, wall_late_ns: int = 0
) -> LoadStatus:
    """Returns the status of a load process that began `started_ms` ago, on a machine that was booted at
    `boot_ns`.
    """
    return LoadStatus(
        "", phase, 1, 0, 0, 0, 5, LoadWindow(1, 1, 1, 0, 0, 1.0, 2.0), NOW,
        format_wall_ns(boot_ns + NOW + wall_late_ns), NOW - started_ms * NS_PER_MS, NOW - NS_PER_S,
    )  # fmt: skip


def merged(tmp_path: Path, statuses: dict[str, LoadStatus]) -> list[Event]:
    """Merges histories in each of which one process acts in its first nanosecond and after half a second."""
    paths = {name: tmp_path / name for name in statuses}
    for path in paths.values():
        acquired = [
            Event(0, "invoke", "acquire", "x", None, 0),
            Event(0, "ok", "acquire", "x", 1, NS_PER_S // 2),
        ]
        write_events(path, acquired)
    merge_histories(paths, align_histories(statuses), tmp_path / "whole")
    assert sorted(path.name for path in tmp_path.iterdir()) == sorted([*statuses, "whole"])
    return list(read_events(tmp_path / "whole"))


def test_on_one_kernel_events_appear_in_their_true_order_whatever_the_wall_clock_seemed(
    tmp_path: Path,
) -> None:
    events = merged(
        tmp_path, {"early": make_status(300), "late": make_status(100, wall_late_ns=3 * NS_PER_MS)}
    )
    assert [(event.process, event.time // NS_PER_MS) for event in events] == [
        (0, 0),
        (1, 200),
        (0, 500),
        (1, 700),
    ]
    assert {event.uncertainty_ns for event in events} == {0}


def test_between_machines_wall_clocks_order_events_and_each_says_how_sure_that_is(tmp_path: Path) -> None:
    events = merged(
        tmp_path, {"here": make_status(300), "there": make_status(100, boot_ns=BOOT - 900 * NS_PER_S)}
    )
    assert [event.process for event in events] == [1, 1, 0, 0]
    assert all(event.uncertainty_ns > 0 for event in events)


def test_all_writers_are_one_load_that_begins_and_ends_with_the_last_of_them() -> None:
    assert merge_statuses({"a": make_status(300), "b": None}) is None
    both = merge_statuses({"a": make_status(300), "b": make_status(100)})
    assert both is not None
    assert (both.phase, both.ok, both.users) == ("running", 2, 10)
    assert compute_load_start_ns(both) == BOOT + NOW - 300 * NS_PER_MS
    phases = [
        ("running", "finished"),
        ("finished", "finished"),
        ("running", "starting"),
        ("finished", "failed"),
    ]
    found = [
        merge_statuses({"a": make_status(1, phase), "b": make_status(1, other)}) for phase, other in phases
    ]
    assert [status and status.phase for status in found] == ["finishing", "finished", "starting", "failed"]
