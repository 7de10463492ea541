"""Recorded runs of the lessons on real servers: a JSON `Run` for each lesson and choice of its settings.

`make recordings` makes them.
"""

import itertools
from collections.abc import Mapping
from pathlib import Path
from typing import Final

import msgspec

from faultlab_course.errors import CourseError
from faultlab_course.lesson import Lesson
from faultlab_course.run import Run, Value, format_setting_value

FOLDER: Final = Path(__file__).parent


def list_setting_combinations(lesson: Lesson) -> list[dict[str, Value]]:
    """Returns every combination of values for the lesson's settings."""
    names = [setting.name for setting in lesson.settings]
    all_choices = itertools.product(*(setting.values for setting in lesson.settings))
    combinations: list[dict[str, Value]] = []
    for choices in all_choices:
        values = [choice.value for choice in choices]
        combinations.append(dict(zip(names, values, strict=True)))
    return combinations


def get_path(lesson: Lesson, settings: Mapping[str, Value] | None = None) -> Path:
    """Returns a recording's path, `LESSON.VALUE.json`.

    Raises CourseError for a setting that is not offered.
    """
    return FOLDER / ".".join(
        [lesson.name, *map(format_setting_value, lesson.resolve(settings).values()), "json"]
    )


def load(lesson: Lesson, settings: Mapping[str, Value] | None = None) -> Run:
    """Loads the recorded run for these settings. Raises CourseError if there is none."""
    path = get_path(lesson, settings)
    try:
        return msgspec.json.decode(path.read_bytes(), type=Run)
    except (OSError, msgspec.DecodeError) as error:
        raise CourseError(
            f"there is no readable recording {path.name}; `make recordings LESSONS={lesson.name}` makes it"
        ) from error
