"""What the site's worker calls in Pyodide."""

import json
import pkgutil
from typing import Any

import msgspec

from faultlab.course import catalogue, play
from faultlab.course.documents import SideBySide
from faultlab.course.errors import CourseError
from faultlab.course.experiments import ExperimentError, run_experiment
from faultlab.course.run import Run, Value


def call(target: str, values: str) -> str:
    """Calls `module:function` with the keyword arguments of a JSON object.

    Returns a JSON object with either `result`, which is JSON again, or `error`, a sentence.
    """
    try:
        result = pkgutil.resolve_name(target)(**json.loads(values))
        return json.dumps({"result": msgspec.json.encode(result).decode()})
    except (CourseError, ExperimentError) as error:
        return json.dumps({"error": str(error)})
    except Exception as error:
        return json.dumps({"error": f"The simulator failed with {type(error).__name__}: {error}"})


def simulate(name: str, settings: dict[str, Value], seed: int) -> dict[str, Any]:
    lesson = catalogue.load(name)
    run = run_experiment(lesson.build_experiment(settings), seed, lesson.resolve(settings))
    return {"run": run, "outcome": play.build_outcome(lesson, run)}


def compare(name: str, run: dict[str, Any], other: dict[str, Any]) -> SideBySide:
    return play.build_side_by_side(
        catalogue.load(name), msgspec.convert(run, Run), msgspec.convert(other, Run)
    )
