"""Judges an answer: plays seeded schedules until an invariant breaks, shrinks that one, and draws it."""

import importlib
from collections.abc import Iterator, Sequence
from itertools import islice
from random import Random
from typing import Final, Literal, NamedTuple

import msgspec

from faultlab.course.run import Run
from faultlab.sim.shrink import shrink_list

from .exercise import definitions
from .student import CodeError, Student
from .worlds.world import Disaster, Move, World

_CANDIDATES: Final = 3
"""So many disasters are shrunk, because shrinking only finds a local minimum."""
_SHRINK_ATTEMPTS: Final = 150


class Result(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, rename="camel"):
    """What became of an answer."""

    outcome: Literal["passed", "disaster", "error", "unwritten"]
    message: str
    line: int | None = None
    """The line of the student's code that the message is about, from 1."""
    invariant: str = ""
    rule: str = ""
    """What the broken invariant demands."""
    run: Run | None = None
    """The smallest disaster that was found."""
    output: str = ""
    """The end of what the code printed, in the run that is shown or else in the last one."""


class _Failure(NamedTuple):
    world: type[World]
    seed: int
    moves: list[Move]
    invariant: str
    steps: int


def check(name: str, code: str) -> Result:
    """Runs an exercise's worlds with the student's code. Raises KeyError for an unknown exercise.

    It replaces functions of the protocols while it runs, so nothing else may use them in this process then.
    """
    definition = definitions()[name]
    worlds = [_world(each) for each in definition.worlds]
    student = None
    try:
        student = Student(code, definition.functions)
        with student.installed():
            return _search(student, worlds)
    except CodeError as error:
        output = student.take_output() if student else ""
        return Result(outcome=error.outcome, message=error.message, line=error.line, output=output)


def _world(name: str) -> type[World]:
    module, _, kind = name.partition(".")
    world: type[World] = getattr(importlib.import_module(f"{__package__}.worlds.{module}"), kind)
    return world


def _search(student: Student, worlds: Sequence[type[World]]) -> Result:
    for world in worlds:
        failures = [_shrink(student, each) for each in islice(_failures(student, world), _CANDIDATES)]
        if failures:
            return _draw(student, min(failures, key=lambda failure: failure.steps))
    runs = sum(world.seeds for world in worlds)
    message = f"No invariant broke in {runs} simulated runs, and each of them made progress."
    return Result(outcome="passed", message=message, output=student.take_output())


def _failures(student: Student, kind: type[World]) -> Iterator[_Failure]:
    for seed in range(kind.seeds):
        world, moves = kind(student.load), kind.schedule(Random(seed))
        if disaster := _play(student, world, moves):
            yield _Failure(kind, seed, moves, disaster.invariant.name, world.steps_taken)


def _shrink(student: Student, failure: _Failure) -> _Failure:
    steps = failure.steps

    def fails(moves: list[Move]) -> bool:
        """Fewer moves can mean more steps, if they leave more for the world's `finish` to do."""
        nonlocal steps
        world = failure.world(student.load)
        disaster = _play(student, world, moves)
        if disaster is None or disaster.invariant.name != failure.invariant or world.steps_taken > steps:
            return False
        steps = world.steps_taken
        return True

    moves = shrink_list(failure.moves, fails, _SHRINK_ATTEMPTS)
    return failure._replace(moves=moves, steps=steps)


def _draw(student: Student, failure: _Failure) -> Result:
    world = failure.world(student.load)
    world.begin_drawing()
    disaster = _play(student, world, failure.moves)
    if disaster is None:
        raise CodeError(
            "A run went wrong, but not when it was repeated. Your code must give the same answer to the same"
            " question, without chance or the time of day."
        )
    return Result(
        outcome="disaster",
        message=disaster.what,
        invariant=disaster.invariant.name,
        rule=disaster.invariant.rule,
        run=Run(origin="simulated", settings={}, facts={}, steps=world.drawn(disaster), seed=failure.seed),
        output=student.take_output(),
    )


def _play(student: Student, world: World, moves: Sequence[Move]) -> Disaster | None:
    student.take_output()
    student.load()
    try:
        for move in moves:
            world.play(move)
        world.finish()
    except Disaster as disaster:
        return disaster
    except Exception as error:
        # With its own functions the protocol raises nothing here; the tests of the solutions show that.
        raise student.blame(error) from error
    return None
