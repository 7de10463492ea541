"""A run proves only what its load could see: silence, changes from outside, machines that are too slow."""

import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import msgspec
import pytest

from faultlab.contract.load import Arrival, LoadChange, LoadPace, LoadStatus, LoadWindow
from faultlab.contract.run import VerdictDocument
from faultlab.history.events import Event
from faultlab.history.operations import Operation
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.linearizability import run_faultlab_checker
from faultlab_operator.judge.load_calibration import LATE_MS, build_calibration_notes
from faultlab_operator.judge.loaded_run import load_run
from faultlab_operator.judge.verdict import judge
from faultlab_operator.judge.windows import find_steady_window
from faultlab_operator.scenario.load_calibration import choose_reduced_rate
from faultlab_operator.scenario.resource import ScenarioSpec

from tests.support.sentences import assert_mentions, find_mention
from tests.unit.operator.judge.sample import CUT_AT, HEALED_AT, LOAD_ENDS, MS, SPEC, S, Sample, sample

CUT_OFF = ("demo-0", "demo-1")


def judged(made: Sample, directory: Path) -> VerdictDocument:
    return judge(load_run(made.write(directory)), run_faultlab_checker, time.monotonic() + 20)


def without(made: Sample, gone: Callable[[Event], bool]) -> Sample:
    """Removes from the history the operations for whose invocation `gone` is true."""
    kept, dropped = [], set()
    for event in made.history:
        if event.type == "invoke":
            (dropped.add if gone(event) else dropped.discard)(event.process)
        if event.process not in dropped:
            kept.append(event)
    made.history = kept
    return made


def change(what: Any, by: Any, at_ns: int) -> Event:
    """Returns the history event of a change of the load, as the load pod writes it."""
    value = LoadChange(what, by, at_ns, "2026-01-31T12:00:14Z", f"the load was {what} by {by}")
    return Event("nemesis", "info", "load", None, msgspec.to_builtins(value), at_ns)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("from_ns", "until_ns", "members", "facts"),
    [
        (CUT_AT + 4 * S, LOAD_ENDS, None, ["6.0", "10.0 s", "raft-fault-1", "14.0 s"]),
        (CUT_AT + 4 * S, HEALED_AT, CUT_OFF, ["side", "demo-0", "demo-1"]),
        (HEALED_AT + 2 * S, LOAD_ENDS, None, ["4.0", "5.9 s", "settling"]),
    ],
)
def test_a_load_that_falls_silent_makes_a_run_inconclusive_and_says_when(
    tmp_path: Path, from_ns: int, until_ns: int, members: tuple[str, ...] | None, facts: list[str]
) -> None:
    made = without(
        sample(),
        lambda event: from_ns <= event.time < until_ns and (members is None or event.member in members),
    )
    verdict = judged(made, tmp_path)
    assert verdict.verdict == "Inconclusive"
    assert "clientsIdle" in verdict.doubts
    find_mention(verdict.reasons, *facts)


def test_clients_that_wait_for_an_answer_are_not_silent(tmp_path: Path) -> None:
    """A cut-off side whose members hang: each client asks once in four seconds, and waits."""
    made = sample()
    last: dict[int | str, int] = {}

    def impatient(event: Event) -> bool:
        if event.member not in CUT_OFF or not CUT_AT <= event.time < HEALED_AT:
            return False
        slot = int(event.time - CUT_AT) // (4 * S)
        return last.setdefault(f"{event.member} {slot}", event.time) != event.time

    made = without(made, impatient)
    for event in made.history:
        if event.member in CUT_OFF and event.type == "info":
            event.time += 2900 * MS
    assert judged(made, tmp_path).reasons == ()


def test_a_short_pause_is_no_silence(tmp_path: Path) -> None:
    made = without(sample(), lambda event: HEALED_AT <= event.time < HEALED_AT + 800 * MS)
    assert not any("no client was active" in reason for reason in judged(made, tmp_path).reasons)


@pytest.mark.slow
@pytest.mark.parametrize("what", ["stopped", "users", "rate", "statistics"])
def test_a_load_that_is_changed_from_outside_makes_a_run_inconclusive(tmp_path: Path, what: str) -> None:
    made = sample()
    made.history.append(change(what, "page", CUT_AT + 4 * S))
    verdict = judged(made, tmp_path)
    assert verdict.verdict == "Inconclusive"
    (reason,) = verdict.reasons
    assert verdict.doubts == ("loadChanged",)
    assert_mentions(reason, what, "page")


def test_a_load_that_follows_its_shape_and_ends_as_it_was_to_makes_no_run_inconclusive(
    tmp_path: Path,
) -> None:
    ends_ns = CUT_AT + 6 * S
    made = without(sample(), lambda event: ends_ns < event.time < LOAD_ENDS)
    made.history += [change("rate", "plan", CUT_AT + 4 * S), change("ended", "plan", ends_ns)]
    verdict = judged(made, tmp_path)
    assert (verdict.verdict, verdict.reasons) == ("Pass", ())


def test_a_load_that_ends_before_anything_was_broken_proves_nothing(tmp_path: Path) -> None:
    made = sample()
    made.change(faults=())
    made.history.append(change("ended", "plan", CUT_AT))
    verdict = judged(made, tmp_path)
    assert "loadEndedFirst" in verdict.doubts
    find_mention(verdict.reasons, "before", "ended by plan")


def test_a_load_whose_process_was_held_up_was_silent_whatever_was_under_way(tmp_path: Path) -> None:
    made = sample()
    held = LoadChange("heldUp", "machine", CUT_AT + S, "", "the load was held up for 4.0 s", 4 * S)
    made.history.append(Event("nemesis", "info", "load", None, msgspec.to_builtins(held), CUT_AT + S))
    verdict = judged(made, tmp_path)
    assert verdict.verdict == "Inconclusive"
    assert verdict.doubts == ("clientsIdle",)
    assert_mentions(verdict.reasons[0], "4.0", "10.0 s", "raft-fault-1", "11.0 s")


def constant(rate: float) -> dict[str, Any]:
    load = {**SPEC["load"], "arrival": {"mode": "constantRate", "operationsPerSecond": rate}}
    return {**SPEC, "load": load}


def test_without_a_fault_the_load_is_inspected_up_to_its_last_write() -> None:
    load = [Operation(at, 0, "write", "a", None, None, "ok", at * S, at * S + MS) for at in range(1, 21)]
    final_read = [
        Operation(at, 0, "read", "a", None, None, "ok", at * S, at * S + MS) for at in range(21, 41)
    ]
    assert find_steady_window([], load + final_read).end_ns == 20 * S


def test_a_machine_that_managed_less_than_was_wanted_is_reported(tmp_path: Path) -> None:
    made = sample(rate=400)
    made.change(spec=constant(1000))
    made.history.append(change("rate", "lab", 2 * S))
    verdict = judged(made, tmp_path)
    assert verdict.verdict == "Pass"
    (note,) = verdict.notes
    assert_mentions(note, "1,000", "400 operations/s", "writes/s", "machine")
    assert verdict.story[0] == note


@pytest.mark.slow
@pytest.mark.parametrize(("late_ms", "verdict"), [(100, "Pass"), (300, "Pass"), (900, "Inconclusive")])
def test_answers_that_are_always_late_do_not_pass_without_a_word(
    tmp_path: Path, late_ms: int, verdict: str
) -> None:
    made = sample()
    made.change(spec=constant(400))
    for event in made.history:
        if event.intended is not None:
            event.intended -= late_ms * MS
    result = judged(made, tmp_path)
    assert result.verdict == verdict
    assert bool(result.notes) == (late_ms > LATE_MS)
    assert ("machineTooSlow" in result.doubts) == (late_ms == 900)


@pytest.mark.slow
@pytest.mark.parametrize(("slow_from_s", "blamed"), [(6, False), (0, True)])
def test_the_machine_is_not_blamed_for_answers_that_a_change_of_the_system_made_late(
    tmp_path: Path, slow_from_s: int, blamed: bool
) -> None:
    made = sample()  # Its timeline starts at 5 s.
    changes = [{"at": "3s", "spec": {"replicas": 5}}, {"at": "1s", "spec": {"replicas": 5}}]
    made.change(spec={**constant(400), "changes": changes})
    for event in made.history:
        if event.intended is not None and event.intended > slow_from_s * S + 900 * MS:
            event.intended -= 900 * MS
    assert ("machineTooSlow" in judged(made, tmp_path).doubts) == blamed


def test_a_closed_loop_with_long_queues_is_reported_and_counts(tmp_path: Path) -> None:
    made = sample()
    for event in made.history:
        if event.intended is not None:
            event.intended -= 900 * MS
    verdict = judged(made, tmp_path)
    assert verdict.verdict == "Pass"
    assert "too many users" in verdict.notes[0]


def machine_that_does(capacity: float, offered: float) -> LoadStatus:
    """Returns a load's status on a machine that finishes `capacity` operations a second.

    If more are offered, responses take until the queue is given up.
    """
    done, p50_ms = min(capacity, offered), 1000.0 if offered > capacity else 3.0
    window = LoadWindow(done, done / 2, int(done), 0, 0, p50_ms, p50_ms)
    return LoadStatus(
        "demo", "running", 0, 0, 0, 0, 20, window, 0, "", 0,
        offered_per_second=offered, pace=LoadPace(3.0, done, p50_ms),
    )  # fmt: skip


def scenario(minimum: float = 0, mix: dict[str, int] | None = None) -> ScenarioSpec:
    load = {**SPEC["load"], "mix": mix or {"read": 40, "write": 60}}
    return ScenarioSpec.model_validate(
        {**SPEC, "load": load, "warmUp": {"minimumOperationsPerSecond": minimum}}
    )


@pytest.mark.parametrize(
    ("capacity", "wanted", "rates"),
    [
        (5000, 600, [600]),
        (450, 600, [600, 360]),
        (380, 600, [600, 304]),
        (355, 600, [600, 300]),
        (165, 600, [600, 300, 150]),
        (20, 600, [600, 300, 150, 75, 38, 19]),
    ],
)
def test_a_warm_up_goes_down_to_what_the_machine_manages(
    capacity: float, wanted: float, rates: list[float]
) -> None:
    offered = [wanted]
    while (lower := choose_reduced_rate(scenario(), machine_that_does(capacity, offered[-1]))) is not None:
        offered.append(lower)
    assert offered == rates


def test_a_rate_that_a_scenario_asks_for_is_tried_and_held_as_long_as_it_is_reached() -> None:
    assert choose_reduced_rate(scenario(minimum=280), machine_that_does(300, 350)) == 294
    assert choose_reduced_rate(scenario(minimum=340), machine_that_does(300, 360)) == 357
    assert choose_reduced_rate(scenario(minimum=340), machine_that_does(300, 340)) == 240
    assert choose_reduced_rate(scenario(minimum=340), machine_that_does(330, 340)) is None


def test_a_machine_that_works_off_a_queue_of_its_start_is_let_finish() -> None:
    status = machine_that_does(450, 600)
    catching_up = msgspec.structs.replace(status, offered_per_second=400)
    caught_up = msgspec.structs.replace(status, window=machine_that_does(5000, 600).window)
    assert choose_reduced_rate(scenario(), status) is not None
    assert choose_reduced_rate(scenario(), catching_up) is None
    assert choose_reduced_rate(scenario(), caught_up) is None


def test_a_system_at_its_own_capacity_is_no_slow_machine() -> None:
    """The system answers every request: late, or with the error that it has no capacity."""
    status = msgspec.structs.replace(
        machine_that_does(330, 330),
        pace=LoadPace(3.0, 330, 260.0),
        window=LoadWindow(330, 165, 200, 130, 0, 260.0, 300.0),
    )
    assert choose_reduced_rate(scenario(), status) is not None
    assert choose_reduced_rate(scenario(), msgspec.structs.replace(status, busy=130)) is None
    late = [Operation(at, 0, "write", "a", None, None, "ok", at * S, at * S + 300 * MS) for at in range(9)]
    busy = Operation(9, 0, "write", "a", None, None, "fail", 8 * S, 8 * S, error="BUSY demo-1 serves 100")
    assert len(build_calibration_notes(Arrival(), late, Window(0, 9 * S), [])) == 1
    assert build_calibration_notes(Arrival(), [*late, busy], Window(0, 9 * S), []) == ()


def test_nothing_is_reported_of_a_machine_before_it_was_measured_or_of_a_closed_loop() -> None:
    status = machine_that_does(100, 600)
    for changes in ({"pace": LoadPace(1.0, 100, 1000.0)}, {"pace": None}, {"offered_per_second": None}):
        assert choose_reduced_rate(scenario(), msgspec.structs.replace(status, **changes)) is None
    assert Arrival("closedLoop").rate is None
