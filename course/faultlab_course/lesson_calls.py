"""The calls with which the browser's player takes a lesson. `calls` lists them. Each raises CourseError."""

import itertools
from typing import Annotated, Any

from msgspec import Meta

from faultlab_course import catalogue, play
from faultlab_course.documents import SideBySide
from faultlab_course.errors import CourseError
from faultlab_course.run import MAX_SEED, Run, Value


def build_variants(name: str) -> list[dict[str, Any]]:
    """Returns a lesson's opening for each choice of its settings.

    A lesson on real servers also gets its recorded runs and their comparisons, so it needs no further call.
    """
    # The site stores this call's results, so its Python has no recordings.
    from faultlab_course import recordings

    lesson = catalogue.load(name)
    names = [setting.name for setting in lesson.settings]
    offered = []
    for setting in lesson.settings:
        values_of_setting = [choice.value for choice in setting.values]
        offered.append(values_of_setting)
    variants = []
    for values in itertools.product(*offered):
        settings = dict(zip(names, values, strict=True))
        played = None
        comparisons = []
        if lesson.simulated is None:
            run = recordings.load(lesson, settings)
            played = {"run": run, "outcome": play.build_outcome(lesson, run)}
            for other in (settings | {names[0]: value} for value in offered[0] if value != values[0]):
                compared = play.build_side_by_side(lesson, run, recordings.load(lesson, other))
                comparisons.append({"settings": other, "sideBySide": compared})
        variants.append(
            {"opening": play.build_opening(lesson, settings), "played": played, "comparisons": comparisons}
        )
    return variants


def simulate(
    name: str, settings: dict[str, Value], seed: Annotated[int, Meta(ge=0, le=MAX_SEED)]
) -> dict[str, Any]:
    """Runs a lesson in the simulator, and returns the run and the lesson's outcome for it."""
    # The lesson's first question does not wait for this import.
    from faultlab_course.experiments import ExperimentError, run_experiment

    lesson = catalogue.load(name)
    if lesson.simulated is None:
        raise CourseError(f"the lesson {name} runs real servers, so it cannot be simulated")
    try:
        run = run_experiment(lesson.build_experiment(settings), seed, lesson.resolve(settings))
    except ExperimentError as error:
        raise CourseError(str(error)) from error
    return {"run": run, "outcome": play.build_outcome(lesson, run)}


def compare(name: str, run: Run, other: Run) -> SideBySide:
    """Returns the lesson's comparison of two of its runs."""
    return play.build_side_by_side(catalogue.load(name), run, other)
