"""The live log is in the order of time, names faults by their effect, and does not repeat itself."""

import io
from collections.abc import Iterable
from pathlib import Path
from typing import Any, get_args

import pytest
from rich.console import Console

from faultlab.contract.facts.common import LoadAdjustment
from faultlab.contract.member import Weight
from faultlab.contract.run import CutEdge, FaultRecord, RunEvent
from faultlab_cli.runs.event_log import REORDER_DELAY_S, EventLog
from faultlab_operator.runs.reading import read_run_events
from faultlab_operator.runs.recorder import Recorder
from faultlab_operator.scenario.collection.run_events import record_fault
from faultlab_operator.scenario.environment import ObservedFault

from tests.support.sentences import Fact, Mentioning

MESSAGE_COLUMN = 14


def at(second: int) -> str:
    return f"2026-01-01T10:00:{second:02}.000000Z"


def event(second: int, source: Any, type_: str, message: str = "", **fields: Any) -> RunEvent:
    return RunEvent(second, at(second), source, type_, message or type_, **{"weight": "news", **fields})


def phase(second: int, name: str) -> RunEvent:
    return event(second, "scenario", "PhaseChanged", name, subject=name)


def printed(events: Iterable[RunEvent], *, terminal: bool = False) -> list[str]:
    out = io.StringIO()
    log = EventLog(Console(file=out, width=40, force_terminal=terminal, color_system=None))
    log.add(events, 0)
    log.flush()
    return [line.rstrip() for line in out.getvalue().splitlines()]


def messages(events: Iterable[RunEvent]) -> list[str]:
    return [line[MESSAGE_COLUMN:] for line in printed(events)]


def test_only_alarms_and_news_are_printed() -> None:
    events = [event(1, "member", "AnyType", weight, weight=weight) for weight in get_args(Weight)]
    assert messages(events) == ["alarm", "news"]


def test_what_a_member_says_again_in_one_term_is_printed_once() -> None:
    events = [event(1, "member", "ElectionStarted", f"in {term}", term=term) for term in (2, 2, 2, 3)]
    assert messages(events) == ["in 2", "in 3"]


def test_a_long_event_is_folded_beside_its_time_on_a_terminal_only() -> None:
    long = event(1, "fault", "Interrupted", "the lease of the fault ran out before it was renewed")
    assert messages([long]) == [long.message]
    first, *rest = printed([long], terminal=True)
    assert rest
    assert all(line.startswith(" " * MESSAGE_COLUMN) for line in rest)
    assert " ".join(line[MESSAGE_COLUMN:] for line in (first, *rest)) == long.message


def test_late_events_are_sorted_in_and_times_never_run_backwards() -> None:
    out = io.StringIO()
    log = EventLog(Console(file=out))
    log.add([event(3, "member", "third")], 0)
    log.add([event(2, "member", "second")], REORDER_DELAY_S / 2)
    assert not out.getvalue()
    log.add([], 2 * REORDER_DELAY_S)
    log.add([event(1, "member", "first")], 3 * REORDER_DELAY_S)
    log.flush()
    second, third, first = out.getvalue().splitlines()
    assert second.endswith(":02.000  second")
    assert third.endswith(":03.000  third")
    assert first.startswith(f"{' ' * MESSAGE_COLUMN}first (reported late")


CUT = tuple(CutEdge(*ends) for left in "ad" for right in "bce" for ends in ((left, right), (right, left)))


@pytest.mark.parametrize(
    ("fields", "onset", "heal"),
    [
        (
            {"cut_edges": CUT},
            Mentioning("Fault 1", "a and d", "cut off", "b, c and e"),
            ["a and d", "connected"],
        ),
        (
            {"cut_edges": CUT[:1]},
            Mentioning("Fault 1", "drops", "from a to b", absent="no longer"),
            ["fault 1", "no longer", "from a to b"],
        ),
        ({"action": "pause", "does": "pauses a"}, "Fault 1 pauses a", ["fault 1", "no longer pauses a"]),
        ({"action": "kill", "does": "kills a", "pods": ("a",)}, "Fault 1 kills a", ["a may run again"]),
    ],
)
def test_a_fault_is_announced_once_by_its_effect(
    fields: dict[str, Any], onset: Mentioning | str, heal: list[Fact], tmp_path: Path
) -> None:
    fault = FaultRecord("demo-fault-1", "AnyFault", at(2), at(3), at(4), at(5), **fields)
    recorder = Recorder(tmp_path)
    record_fault(recorder, ObservedFault(fault, selected_at=at(1)), at(6))
    recorder.close()
    assert messages(read_run_events(tmp_path)) == [onset, Mentioning("Healed:", *heal)]


@pytest.mark.parametrize(
    ("kept_down", "second", "lines"),
    [
        (True, 4, [Mentioning("new container", "fault 1", "paused"), Mentioning("a may run again")]),
        (True, 9, [Mentioning("a may run again"), "a started again"]),
        (False, 4, ["a started again", Mentioning("Healed:", "fault 1", absent="run again")]),
    ],
)
def test_a_killed_pod_is_said_to_start_only_once_it_may_run(
    kept_down: bool, second: int, lines: list[Mentioning | str], tmp_path: Path
) -> None:
    kill: dict[str, Any] = {"action": "kill", "does": "kills a", "pods": ("a",), "kept_down": kept_down}
    fault = FaultRecord("demo-fault-1", "ProcessFault", at(2), at(3), at(6), at(7), **kill)
    recorder = Recorder(tmp_path)
    record_fault(recorder, ObservedFault(fault, selected_at=at(1)), at(8))
    recorder.close()
    started = event(second, "member", "Started", "a started again", subject="a")
    assert messages([*read_run_events(tmp_path), started]) == ["Fault 1 kills a", *lines]


def test_a_rate_that_is_lowered_as_the_warm_up_ends_is_reported_at_once() -> None:
    lowered = event(2, "load", "LoadChanged", facts=LoadAdjustment("rate", "lab", 600, 480).as_json())
    assert messages([phase(1, "Fault"), lowered]) == ["Fault", Mentioning("busy", 600, 480)]


def test_a_busy_machine_is_reported_once_and_warnings_are_kept() -> None:
    def changed(second: int, *fields: Any) -> RunEvent:
        return event(second, "load", "LoadChanged", facts=LoadAdjustment(*fields).as_json())

    events = [
        changed(1, "rate", "lab", 600, 367),
        changed(2, "rate", "lab", 367, 127),
        phase(3, "Fault"),
        event(4, "scenario", "FaultTooShort"),
        changed(5, "heldUp", "machine", None, None, 1_200_000_000),
        changed(6, "heldUp", "machine", None, None, 1_500_000_000),
        changed(7, "rate", "page", 127, 5),
        phase(8, "Heal"),
    ]
    assert messages(events) == [
        Mentioning("busy", 600, 127),
        "Fault",
        "FaultTooShort",
        Mentioning("busy", "stalled", "1.2 s"),
        "LoadChanged",
        "Heal",
    ]


def test_a_refusal_is_printed_once() -> None:
    refusal = event(1, "fault", "Refused", "no agent", subject="demo-fault-1")
    reason = event(1, "scenario", "NotCounting", "demo-fault-1 was refused: no agent")
    assert messages([refusal]) == [refusal.message]
    assert messages([reason, refusal]) == [reason.message]


def test_elections_before_the_first_fault_are_left_out_or_explained() -> None:
    def election(second: int) -> list[RunEvent]:
        return [event(second, "member", type_) for type_ in ("LeaderLost", "LeaderElected")]

    alarm = event(2, "member", "LeaderLost", "alarm", weight="alarm")
    fault = event(5, "fault", "Injected", subject="demo-fault-1")
    events = [phase(1, "Healthy"), *election(2), alarm, phase(3, "WarmUp"), *election(4), fault, *election(6)]
    assert messages(events) == [
        "Healthy",
        "alarm",
        "WarmUp",
        Mentioning("LeaderElected", "no fault"),
        "Injected",
        "LeaderLost",
        "LeaderElected",
    ]


def test_a_fault_that_moves_to_a_successor_does_not_begin_again(tmp_path: Path) -> None:
    recorder = Recorder(tmp_path)
    for pod in ("old", "new"):
        edges = (CutEdge("web", pod),)
        fault = FaultRecord("demo-fault-1", "NetworkPartition", at(2), None, None, None, cut_edges=edges)
        record_fault(recorder, ObservedFault(fault, selected_at=at(1)), at(6))
    recorder.close()
    assert [event.message.split()[-1] for event in read_run_events(tmp_path)] == ["old", "old"]


def test_a_members_events_that_differ_only_in_their_numbers_are_printed_once_and_counted() -> None:
    overlaps = [
        event(second, "member", "Overlap", f"two hold {lock} for {second}.5 s")
        for second, lock in enumerate(["lock-1", "lock-1", "lock-2", "lock-1"], 1)
    ]
    first, other, repeats, _ = messages([*overlaps, phase(5, "Heal")])
    assert (first, other) == (overlaps[0].message, overlaps[2].message)
    assert repeats == Mentioning("2 more", "lock-1")
