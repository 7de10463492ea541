"""Judges an answer: plays seeded schedules until an invariant breaks, shrinks that one, and draws it."""

import importlib
from collections.abc import Iterator, Sequence
from itertools import islice
from random import Random
from typing import Final, Literal, NamedTuple

import msgspec

from faultlab.sim.shrink import shrink_list
from faultlab_course.run import Run

from .exercise import load_definitions
from .harnesses.harness import Disaster, Harness, Move
from .student import CodeError, Student

_DISASTERS_SHRUNK: Final = 3
"""Several disasters are shrunk, because shrinking only finds a local minimum."""
_SHRINK_ATTEMPTS: Final = 150


class Result(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, rename="camel"):
    """The result of checking an answer."""

    outcome: Literal["passed", "disaster", "error", "unwritten"]
    message: str
    line: int | None = None
    """The line of the student's code that the message is about, from 1."""
    invariant: str = ""
    rule: str = ""
    """What the broken invariant demands."""
    run: Run | None = None
    """The smallest failing run that was found."""
    output: str = ""
    """The end of what the code printed, in the run that is shown or else in the last one."""


class _Failure(NamedTuple):
    """A schedule that broke an invariant, and the number of steps that it took."""

    harness_type: type[Harness]
    seed: int
    moves: list[Move]
    invariant: str
    steps: int


def check(name: str, code: str) -> Result:
    """Runs an exercise's harnesses with the student's code. Raises KeyError for an unknown exercise.

    It replaces functions of the protocols while it runs, so nothing else may use them in this process then.
    """
    definition = load_definitions()[name]
    harness_types = [_load_harness_type(class_path) for class_path in definition.harnesses]
    student = None
    try:
        student = Student(code, definition.functions)
        with student.installed():
            return _search(student, harness_types)
    except CodeError as error:
        output = student.take_output() if student else ""
        return Result(outcome=error.outcome, message=error.message, line=error.line, output=output)


def _load_harness_type(name: str) -> type[Harness]:
    """Imports a harness that is named as `MODULE.CLASS`."""
    module, _, class_name = name.partition(".")
    harness_type: type[Harness] = getattr(
        importlib.import_module(f"{__package__}.harnesses.{module}"), class_name
    )
    return harness_type


def _search(student: Student, harness_types: Sequence[type[Harness]]) -> Result:
    """Returns the smallest failing run of the first harness that finds any, or else a pass."""
    for harness_type in harness_types:
        failures = [
            _shrink(student, failure)
            for failure in islice(_find_failures(student, harness_type), _DISASTERS_SHRUNK)
        ]
        if failures:
            return _replay_as_result(student, min(failures, key=lambda failure: failure.steps))
    runs = sum(harness_type.seeds for harness_type in harness_types)
    message = f"No invariant broke in {runs} simulated runs, and each of them made progress."
    return Result(outcome="passed", message=message, output=student.take_output())


def _find_failures(student: Student, harness_type: type[Harness]) -> Iterator[_Failure]:
    """Plays one random schedule for each seed of the harness, and yields those that break an invariant."""
    for seed in range(harness_type.seeds):
        harness = harness_type(student.load)
        moves = harness_type.schedule(Random(seed))
        if disaster := _play(student, harness, moves):
            yield _Failure(harness_type, seed, moves, disaster.invariant.name, harness.steps_taken)


def _shrink(student: Student, failure: _Failure) -> _Failure:
    """Returns the failure with as few moves as shrinking finds that still break the same invariant."""
    steps = failure.steps

    def still_fails(moves: list[Move]) -> bool:
        """Returns whether the moves break the same invariant in no more steps.

        Fewer moves can mean more steps, if they leave more for the harness's `finish` to do.
        """
        nonlocal steps
        harness = failure.harness_type(student.load)
        disaster = _play(student, harness, moves)
        if disaster is None or disaster.invariant.name != failure.invariant or harness.steps_taken > steps:
            return False
        steps = harness.steps_taken
        return True

    moves = shrink_list(failure.moves, still_fails, _SHRINK_ATTEMPTS)
    return failure._replace(moves=moves, steps=steps)


def _replay_as_result(student: Student, failure: _Failure) -> Result:
    """Plays a failure again while recording its steps, and returns it as a result.

    Raises CodeError if the failure does not happen again.
    """
    harness = failure.harness_type(student.load)
    harness.begin_drawing()
    disaster = _play(student, harness, failure.moves)
    if disaster is None:
        raise CodeError(
            "A run went wrong, but not when it was repeated. Your code must give the same answer to the same"
            " question, without chance or the time of day."
        )
    return Result(
        outcome="disaster",
        message=disaster.description,
        invariant=disaster.invariant.name,
        rule=disaster.invariant.rule,
        run=Run(
            origin="simulated", settings={}, facts={}, steps=harness.get_steps(disaster), seed=failure.seed
        ),
        output=student.take_output(),
    )


def _play(student: Student, harness: Harness, moves: Sequence[Move]) -> Disaster | None:
    """Plays the moves with freshly loaded code, and returns the disaster or None.

    Any other exception during the run becomes a CodeError that blames the student's code.
    """
    student.take_output()
    student.load()
    try:
        for move in moves:
            harness.play(move)
        harness.finish()
    except Disaster as disaster:
        return disaster
    except Exception as error:
        # With its own functions the protocol raises nothing here; the tests of the solutions show that.
        raise student.blame(error) from error
    return None
