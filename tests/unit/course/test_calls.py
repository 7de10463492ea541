"""The fixed list of calls that the player may make."""

import json
from typing import Any

import msgspec
import pytest

from faultlab_course import calls, catalogue, play
from faultlab_course.lesson_calls import simulate
from faultlab_course.sandbox.engine import commands

from tests.support.sentences import assert_mentions


def call(call_name: str, **arguments: Any) -> Any:
    return json.loads(calls.answer(call_name, json.dumps(arguments)))


@pytest.mark.parametrize(
    "name", ["os:getcwd", "faultlab_course.sandbox.engine.commands:show", calls.CHECK_CALL, ""]
)
def test_only_listed_calls_are_made(name: str) -> None:
    assert_mentions(call(name)["error"], "no call")


@pytest.mark.parametrize(
    ("arguments", "facts"),
    [
        ('{"link": "#sandbox=raft"}', ["missing", "position"]),
        ('{"link": "#sandbox=raft", "position": "1"}', ["int", "str"]),
        ('{"link": "#sandbox=raft", "position": 1, "more": 2}', ["unexpected", "more"]),
        ("[]", ["object"]),
        ("{", ["truncated"]),
    ],
)
def test_wrong_arguments_are_refused(arguments: str, facts: list[str]) -> None:
    assert_mentions(json.loads(calls.answer("sandbox.go", arguments))["error"], "are wrong", *facts)


def test_each_command_of_the_sandbox_is_a_call() -> None:
    public = {
        name
        for name, value in vars(commands).items()
        if getattr(value, "__module__", "") == commands.__name__ and not name.startswith("_")
    }
    assert {f"sandbox.{name}" for name in public} == calls.SANDBOX_CALLS.keys() - {"sandbox.contents"}


@pytest.mark.slow
def test_runs_that_came_as_json_are_compared() -> None:
    lesson = catalogue.load("stale-reads")
    choices = (lesson.resolve(), lesson.get_comparison_settings())
    run, other = (
        call("lesson.simulate", name=lesson.name, settings=settings, seed=1)["result"]["run"]
        for settings in choices
    )
    native = play.build_side_by_side(lesson, *(simulate(lesson.name, each, 1)["run"] for each in choices))
    compared = call("lesson.compare", name=lesson.name, run=run, other=other)["result"]
    assert compared == json.loads(msgspec.json.encode(native))


def test_a_lesson_must_be_one_of_the_course_and_have_a_simulation() -> None:
    assert_mentions(call("lesson.variants", name="../outline")["error"], "no lesson")
    assert_mentions(call("lesson.simulate", name="lost-update", settings={}, seed=1)["error"], "real servers")
