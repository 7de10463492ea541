"""What a key may have held while operations ran, as it is reported to users."""

import random
from collections.abc import Callable
from typing import Any

import pytest

from faultlab.checker import MODELS, check
from faultlab.checker.possible_values import ValueTrace, trace_possible_values
from faultlab.history import Event
from faultlab.history.operations import pair_events

History = Callable[..., list[Event]]


def course_of(model: str, events: list[Event]) -> ValueTrace | None:
    return trace_possible_values(MODELS[model], pair_events(events), from_start=True)


def test_a_stale_read_is_stuck_where_only_the_newer_value_is_left(history: History) -> None:
    found = course_of("register", history((0, "write", 1, 0, 1), (0, "write", 2, 2, 4), (1, "read", 1, 5, 6)))
    assert found is not None
    assert (found.stuck.f, found.at) == ("read", 6)
    assert [tuple(stretch) for stretch in found.stretches] == [
        (0, 1, ("1", "null")), (1, 2, ("1",)), (2, 4, ("1", "2")), (4, 6, ("2",)),
    ]  # fmt: skip


def test_what_was_read_rules_out_what_came_before(history: History) -> None:
    """While a write is under way either value may be there, until somebody has read the new one."""
    events = history((0, "write", 1, 0, 9), (1, "read", 1, 2, 3), (1, "read", None, 4, 5))
    found = course_of("mixed", events)
    assert found is not None
    assert found.stretches[-1].states == ("1",)
    assert found.stuck.result is None


@pytest.mark.parametrize("seed", range(4))
def test_an_answer_is_stuck_exactly_where_there_is_no_order(seed: int, history: History) -> None:
    rng = random.Random(seed)
    verdicts = set()
    for _ in range(100):
        rows: list[tuple[Any, ...]] = []
        for process in range(3):
            at = 0
            for _ in range(2):
                start = at + rng.randint(1, 4)
                at = start + rng.randint(1, 6)
                value = rng.choice([1, 2])
                f = rng.choice(["read", "write", "cas"])
                rows.append((process, f, [value, 3 - value] if f == "cas" else value, start, at))
        events = history(*rows)
        valid = check(events, "cas-register").result == "valid"
        assert (course_of("cas-register", events) is None) == valid, rows
        verdicts.add(valid)
    assert verdicts == {True, False}


def test_nothing_need_be_known_of_what_was_before(history: History) -> None:
    """The first write may have been under way already, so it says nothing of what is there."""
    events = history((0, "write", 7, 0, 3), (1, "read", 1, 2, 4), (1, "read", 2, 5, 6))
    found = trace_possible_values(MODELS["register"], pair_events(events), from_start=False)
    assert found is not None
    assert '"anything"' in found.stretches[0].states
    assert found.stuck.result == 2


def test_too_many_open_writes_have_no_course(history: History) -> None:
    events = history(*((number, "write", number, 0, 50) for number in range(20)), (50, "read", -1, 60, 61))
    assert course_of("register", events) is None
