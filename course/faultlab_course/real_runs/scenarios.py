"""The scenario that a lesson runs on real processes."""

import shlex
from collections.abc import Mapping
from pathlib import Path
from typing import Final

import msgspec

from faultlab_course import conditions, facts, texts
from faultlab_course.errors import CourseError
from faultlab_course.lesson import Lesson, Live
from faultlab_course.run import Run, Step, Value
from faultlab_kube.errors import InputError
from faultlab_kube.parsing import parse_value
from faultlab_operator.overrides import Document, apply_overrides, declare_settings, fill_defaults
from faultlab_operator.runs.record import RunRecord

_EXPERIMENT_FIELDS: Final = ("systems", "load", "timeline", "nemesis", "changes")
"""The fields of a scenario's spec that decide what happens in its run."""
_MANY_CLIENTS: Final = "Everything is running, with many clients in place of the people in the lesson."
_MEASURED: Final = "The lab examines the whole run."


def build_lesson_manifest(live: Live, library: Path) -> Document:
    """Returns the library's scenario with the lesson's settings applied, set to always clean up.

    Drops its alternatives if there are settings. Raises CourseError for an unknown scenario or a bad setting.
    """
    file = library / f"{live.scenario}.yaml"
    try:
        original = parse_value(file.read_text("utf-8"), file.name)
        manifest = apply_overrides(original, live.set)
    except FileNotFoundError as error:
        raise CourseError(f"the lab's library has no scenario {live.scenario}") from error
    except InputError as error:
        raise CourseError(str(error)) from error
    declare_settings(manifest, original, live.set)
    # The lesson's second run needs the same names, whatever the verdict of the first.
    manifest["spec"]["cleanup"] = "always"
    if live.set:
        # The commands of the alternatives would lack the lesson's settings.
        manifest["spec"].pop("alternatives", None)
    return manifest


def is_run_of(record: RunRecord, manifest: Document) -> bool:
    """Returns whether a run had this scenario's name, systems, load and faults."""
    if record.scenario != manifest["metadata"]["name"]:
        return False
    expected_spec = fill_defaults(manifest["spec"])
    actual_spec = fill_defaults(record.spec)
    return all(expected_spec.get(field) == actual_spec.get(field) for field in _EXPERIMENT_FIELDS)


def adapt_to_lesson(run: Run, lesson: Lesson, settings: Mapping[str, Value]) -> Run:
    """Returns the run with the lesson's settings, and with the command that runs its scenario alone.

    For a simulated lesson, also rewords the first step and adds a last one with the deciding facts.
    """
    live = lesson.build_live_run(settings)
    options: list[str] = []
    for setting in live.set:
        options += ["--set", setting]
    command = shlex.join(["faultlab", "run", live.scenario, *options])
    steps = _frame_steps(run, lesson) if lesson.simulated else run.steps
    return msgspec.structs.replace(run, settings=lesson.resolve(settings), command=command, steps=steps)


def _frame_steps(run: Run, lesson: Lesson) -> tuple[Step, ...]:
    """Returns a real run's steps for a lesson that was written for the simulator, where named people act.

    No selection from thousands of real requests is sure to answer the lesson's question. So an added last
    step states the facts that decide the answer.
    """
    first, *others = run.steps
    text = f"{_MANY_CLIENTS} {lesson.live.differs if lesson.live else ''}"
    deciding_facts: set[str] = set()
    for answer in lesson.observation.answers:
        deciding_facts.update(conditions.find_names(answer.when))
    measured = [
        f"{fact.title}: {texts.format_value(run.facts[name], fact.unit)}."
        for name, fact in facts.get_declared_facts().items()
        if name in deciding_facts and name in run.facts
    ]
    return (
        msgspec.structs.replace(first, text=" ".join(text.split())),
        *others,
        msgspec.structs.replace(run.steps[-1], text=" ".join([_MEASURED, *measured]), messages=()),
    )
