"""Turns the ending of a lesson into the suggestions that players show."""

from collections.abc import Iterator

from faultlab_course import sandbox
from faultlab_course.documents import Suggestion
from faultlab_course.exercises.exercise import load_definitions
from faultlab_course.lesson import Ending
from faultlab_course.sandbox.challenges import get_challenge


def build_suggestions(ending: Ending) -> Iterator[Suggestion]:
    """Yields a suggestion for each field of the ending that is set. The ending must have been validated."""
    if ending.task:
        yield Suggestion(
            kind="task",
            heading="Work it out",
            text=" ".join(ending.task.split()),
            target="",
            answer=" ".join(ending.answer.split()),
        )
    if ending.exercise:
        yield Suggestion(
            kind="exercise",
            heading="Write the code",
            text=f"The exercise “{load_definitions()[ending.exercise].title}”"
            " tests your code in a simulation.",
            target=ending.exercise,
            command=f"faultlab exercise {ending.exercise}",
        )
    if ending.sandbox:
        yield Suggestion(
            kind="sandbox",
            heading="Cause the faults yourself",
            text=" ".join(ending.sandbox_task.split()) or _make_default_sandbox_task(ending.sandbox),
            target=sandbox.link(ending.sandbox),
        )
    if ending.scenario:
        yield Suggestion(
            kind="scenario",
            heading="Run it on real processes",
            text="This scenario tests the same idea under load, and writes a report. It needs Linux.",
            target=ending.scenario,
            command=f"faultlab run {ending.scenario}",
        )
    if reading := ending.reading:
        yield Suggestion(
            kind="reading",
            heading="Read more",
            text=f"{reading.author}: {reading.title}, {reading.section}",
            target=reading.url,
        )


def _make_default_sandbox_task(start: sandbox.Start) -> str:
    """Returns a sentence that suggests the sandbox's challenge, or introduces the sandbox if it has none."""
    if start.challenge:
        return f"Try the challenge “{get_challenge(start.challenge, start.system).title}”."
    return "In the sandbox, you decide which servers crash and which messages arrive."
