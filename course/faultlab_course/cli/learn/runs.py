"""Gets a lesson's run from the simulator, from a recording, or from real processes."""

# Imports inside functions are deferred: a lesson needs one source, and its first question needs none.

from collections.abc import Mapping

from faultlab_cli.errors import CliError
from faultlab_course.lesson import Lesson
from faultlab_course.run import Run, Value


def run_lesson(lesson: Lesson, settings: Mapping[str, Value], seed: int, *, live: bool = False) -> Run:
    """Returns the lesson's run: live if requested, else simulated, else recorded.

    Raises CliError or CourseError.
    """
    if live:
        from faultlab_course.cli.learn.live import run_live

        return run_live(lesson, lesson.resolve(settings))
    if lesson.simulated is None:
        from faultlab_course import recordings

        return recordings.load(lesson, lesson.resolve(settings))
    from faultlab_course.experiments import ExperimentError, run_experiment

    try:
        return run_experiment(lesson.build_experiment(settings), seed, lesson.resolve(settings))
    except ExperimentError as error:
        raise CliError(f"{lesson.name}.toml: {error}") from error
