"""Shapes and stop conditions: what a load does by itself as time passes."""

import math

import pytest

from faultlab.contract.load import Arrival, LoadPace, Shape, Spikes, Stage, Stop, Waves
from faultlab.load.plan import describe_met_stop_condition, find_plan_problem, multiplier_at
from faultlab.load.schedule import ArrivalSchedule

from tests.support.sentences import Mentioning

S = 1_000_000_000
STEPS = Shape(steps=(Stage(1, 10_000), Stage(3, 5_000), Stage(0.5)))
SPIKES = Shape(spikes=Spikes(5, 30_000, 3_000))
WAVES = Shape(waves=Waves(3, 60_000))


@pytest.mark.parametrize(
    ("shape", "at_s", "times"),
    [
        (None, 5, 1), (STEPS, -1, 1), (STEPS, 9.9, 1), (STEPS, 10, 3), (STEPS, 15, 0.5), (STEPS, 9999, 0.5),
        (SPIKES, 0, 1), (SPIKES, 29.9, 1), (SPIKES, 30, 5), (SPIKES, 33, 1), (SPIKES, 62, 5),
        (WAVES, 0, 1), (WAVES, 15, 2), (WAVES, 30, 3), (WAVES, 60, 1),
    ],
)  # fmt: skip
def test_a_shape_multiplies_the_load_by_the_time(shape: Shape | None, at_s: float, times: float) -> None:
    assert multiplier_at(shape, at_s * 1000) == pytest.approx(times)


def test_the_last_step_stays_even_if_it_has_an_end() -> None:
    assert multiplier_at(Shape(steps=(Stage(2, 1000),)), 5000) == 2


@pytest.mark.parametrize(
    ("stop", "expected"),
    [
        (None, ""),
        (Stop(after_ms=10_000), "after 10 s"),
        (Stop(after_ms=10_001), ""),
        (Stop(operations=500), "after 500 operations"),
        (Stop(operations=501), ""),
        (Stop(error_rate=0.2), Mentioning("20%", "errors")),
        (Stop(error_rate=0.21), ""),
        (Stop(p99_ms=300.0), Mentioning("99th percentile", "300 ms")),
        (Stop(after_ms=20_000, error_rate=0.5, p99_ms=301), ""),
    ],
)
def test_the_first_condition_that_is_met_ends_the_load(stop: Stop | None, expected: Mentioning | str) -> None:
    pace = LoadPace(3.0, 100.0, 2.0, 300.0, errors_per_second=20.0)
    assert describe_met_stop_condition(stop, 10_000, 500, pace) == expected


@pytest.mark.parametrize("pace", [None, LoadPace(1.0, 100, 2, 900, 100), LoadPace(3.0, 5, 2, 900, 5)])
def test_one_brief_failure_ends_no_load(pace: LoadPace | None) -> None:
    assert describe_met_stop_condition(Stop(error_rate=0.01, p99_ms=1), 10_000, 500, pace) == ""


@pytest.mark.parametrize(
    ("shape", "stop", "hint"),
    [
        (Shape(), None, "steps, spikes and waves"),
        (Shape(spikes=SPIKES.spikes, waves=WAVES.waves), None, "steps, spikes and waves"),
        (Shape(waves=Waves(0, 1000)), None, "above 0"),
        (Shape(steps=(Stage(1), Stage(2))), None, "only the last step"),
        (Shape(waves=Waves(2, 0)), None, "at least 1"),
        (None, Stop(), "at least one of afterMs"),
    ],
)
def test_a_plan_that_makes_no_sense_is_refused(shape: Shape | None, stop: Stop | None, hint: str) -> None:
    assert hint in (find_plan_problem(shape, stop) or "")
    assert find_plan_problem(STEPS, Stop(operations=1)) is None


def _arrivals(schedule: ArrivalSchedule, until_ns: int, change: dict[int, float]) -> list[int]:
    """Returns the arrival times for a user who is always free, with the rate changed at the given times."""
    now_ns, taken = 0, []
    due = schedule.take(now_ns)
    while now_ns < until_ns:
        if now_ns in change:
            edition = schedule.generation
            schedule.adjust_rate(change[now_ns], now_ns)
            if edition != schedule.generation and due is not None and due > now_ns:
                due = schedule.take(now_ns)
        while due is not None and due <= now_ns:
            taken.append(due)
            due = schedule.take(now_ns)
        now_ns += 1_000_000
    return taken


def test_however_often_a_rate_changes_as_many_arrivals_come_as_it_adds_up_to() -> None:
    rates = {at * S // 4: 40 + 30 * math.sin(at / 5) for at in range(1, 240)}
    taken = _arrivals(ArrivalSchedule(Arrival("constantRate", 40), workers=1), 60 * S, rates)
    assert len(taken) == pytest.approx(40 / 4 + sum(rates.values()) / 4, abs=3)
    assert taken == sorted(taken)


def test_a_rare_arrival_keeps_the_part_of_its_wait_that_is_over() -> None:
    taken = _arrivals(ArrivalSchedule(Arrival("constantRate", 0.1), workers=1), 12 * S, {5 * S: 1.0})
    assert taken[:3] == [0, int(5.5 * S), int(6.5 * S)]


def test_what_is_overdue_stays_due_when_a_shape_changes_the_rate() -> None:
    schedule = ArrivalSchedule(Arrival("constantRate", 10), workers=1)
    assert schedule.take(0) == 0
    schedule.adjust_rate(100, S // 2)
    overdue = [schedule.take(S // 2) for _ in range(5)]
    assert overdue == [S // 10 * number for number in range(1, 6)]
    assert schedule.missed == 0
    schedule.adjust_rate(10, 5 * S)
    assert schedule.take(5 * S) == pytest.approx(4 * S, abs=S // 50)
    assert schedule.missed == pytest.approx(350, abs=2)
