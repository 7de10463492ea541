"""Whose turn it is, of locks that are compared."""

import pytest

from faultlab.systems.locks.clients.time_slots import TimeSlots

LOCKS = [TimeSlots((1, 10, 50), 2.0, turn, 4) for turn in range(4)]


def test_one_lock_after_the_other_has_every_step_once() -> None:
    crowds = [[lock.at(1_800_000_000.5 + 2 * step)[0] for lock in LOCKS] for step in range(12)]
    assert all(sorted(at_once)[:3] == [0, 0, 0] for at_once in crowds)
    assert sorted(
        (position, crowd) for at_once in crowds for position, crowd in enumerate(at_once) if crowd
    ) == [(position, crowd) for position in range(4) for crowd in (1, 10, 50)]


def test_nobody_asks_any_more_right_before_the_next_step() -> None:
    assert LOCKS[0].at(0.5) == (1, pytest.approx(1.3))
    assert LOCKS[0].at(1.9) == (0, pytest.approx(0.1))
    assert LOCKS[0].at(2.0) == (10, pytest.approx(1.8))


def test_without_steps_there_are_no_turns() -> None:
    assert TimeSlots((), 0.0, 0, 1).at(5.0) == (0, float("inf"))


def test_a_crowd_comes_one_by_one() -> None:
    begins_s = 8 * LOCKS[0].step_s * 3  # a turn of the first lock
    third = begins_s + 2 * LOCKS[0].step_s  # its step with 50 clients
    assert LOCKS[0].at(third, 0)[0] == LOCKS[0].at(third + 0.26, 25)[0] == 50
    crowd, left_s = LOCKS[0].at(third + 0.1, 25)
    assert (crowd, round(left_s, 6)) == (0, 0.15)
    assert LOCKS[0].at(third, 50)[0] == 50, "one who is not wanted in this step waits until it is over"
