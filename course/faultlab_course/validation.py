"""Finds the mistakes in a lesson that its types cannot: unknown names, and results stated before the run."""

import difflib
import re
from collections.abc import Collection, Iterator
from itertools import chain, product
from typing import Final

from faultlab_course import conditions, facts, sandbox, texts
from faultlab_course.errors import CourseError
from faultlab_course.exercises.exercise import load_definitions
from faultlab_course.lesson import Conditional, Ending, Lesson, Passage, Picture
from faultlab_course.outline import load_outline
from faultlab_course.run import format_setting_value

_Passages = Passage | tuple[Passage, ...]

# Students paste the scenario's name into a shell and click the address, and a lesson may come from anybody.
_SCENARIO_NAME: Final = re.compile(r"[a-z0-9][a-z0-9-]{0,62}")
_HTTPS_URL: Final = re.compile(r"https://[A-Za-z0-9][A-Za-z0-9.-]*(:[0-9]{1,5})?([/?#][!-~]*)?")


def find_mistakes(lesson: Lesson) -> list[str]:
    """Returns a lesson's mistakes, each as `field: what is wrong`."""
    return [
        *_check_outline_and_source(lesson),
        *_check_settings(lesson),
        *_check_diagrams(lesson),
        *_check_texts(lesson),
        *_check_ending(lesson.ending),
    ]


def _check_outline_and_source(lesson: Lesson) -> Iterator[str]:
    """Yields a problem for an unknown chapter or heading, or a wrong choice of `live` and `simulated`."""
    chapters = load_outline().chapters
    yield from _report_unknown("chapter", [lesson.chapter], [chapter.name for chapter in chapters], "chapter")
    headings = list(chain.from_iterable(chapter.headings for chapter in chapters))
    yield from _report_unknown("covers", lesson.covers, headings, "heading in outline.toml")
    if (lesson.live is None) != bool(lesson.not_live):
        yield "live: give either `live` or, in `not_live`, the reason why there is none"
    if lesson.live is None and lesson.simulated is None:
        yield "simulated: a lesson needs `simulated`, `live` or both"


def _check_settings(lesson: Lesson) -> Iterator[str]:
    """Yields a problem for each setting whose name is taken or that lists a value twice."""
    taken = set(facts.get_declared_facts())
    for index, setting in enumerate(lesson.settings):
        if setting.name in taken:
            yield f"settings[{index}].name: a fact or another setting is called {setting.name} too"
        taken.add(setting.name)
        if len({format_setting_value(choice.value) for choice in setting.values}) < len(setting.values):
            yield f"settings[{index}].values: a value is listed twice"


def _check_diagrams(lesson: Lesson) -> Iterator[str]:
    """Yields a problem for each cut link in a diagram that names an unknown member."""
    for field, picture in _iter_diagrams(lesson):
        ends = list(chain.from_iterable(picture.cut))
        yield from _report_unknown(
            f"{field}.cut", ends, [member.name for member in picture.members], "member"
        )


def _iter_diagrams(lesson: Lesson) -> Iterator[tuple[str, Picture]]:
    """Yields the lesson's own diagram and those of its settings' values, each with its field path."""
    yield "picture", lesson.picture
    for index, setting in enumerate(lesson.settings):
        for choice_index, choice in enumerate(setting.values):
            if choice.picture:
                yield f"settings[{index}].values[{choice_index}].picture", choice.picture


def _check_texts(lesson: Lesson) -> Iterator[str]:
    """Yields a problem for each name in a text that is unknown, or is a fact used before the run."""
    settings = {setting.name for setting in lesson.settings}
    run_names = settings | facts.get_declared_facts().keys()
    comparison_names = {f"{run}.{name}" for run, name in product(("first", "second"), run_names)}
    for field, passages in _iter_texts_before_run(lesson):
        yield from _check_passages(field, passages, settings, "setting (facts come only after the run)")
    for field, passages in _iter_texts_after_run(lesson):
        yield from _check_passages(field, passages, run_names, "fact or setting")
    yield from _check_passages(
        "comparison.texts", lesson.comparison.texts, comparison_names, "first.NAME or second.NAME"
    )
    yield from _report_unknown(
        "comparison.facts", lesson.comparison.facts, facts.get_declared_facts(), "fact"
    )


def _check_ending(ending: Ending) -> Iterator[str]:
    """Yields a problem for each field of the ending that is invalid or lacks the field that it needs."""
    if ending.task and not ending.answer.strip():
        yield "ending.task: it needs `ending.answer`, so that students can check their work"
    if ending.answer and not ending.task.strip():
        yield "ending.answer: it needs `ending.task`, the question that it answers"
    if ending.exercise:
        yield from _report_unknown("ending.exercise", [ending.exercise], load_definitions(), "exercise")
    if ending.sandbox:
        try:
            sandbox.check(ending.sandbox)
        except CourseError as error:
            yield f"ending.sandbox: {error}"
    elif ending.sandbox_task:
        yield "ending.sandbox_task: it needs `ending.sandbox`, the state in which the task begins"
    if ending.scenario and not _SCENARIO_NAME.fullmatch(ending.scenario):
        yield "ending.scenario: give only the name of a scenario, as `faultlab scenarios` lists it"
    if ending.reading and ending.reading.url and not _HTTPS_URL.fullmatch(ending.reading.url):
        yield "ending.reading.url: give an address like https://HOST/PATH, in ASCII and without spaces"


def _iter_texts_before_run(lesson: Lesson) -> Iterator[tuple[str, _Passages]]:
    """Yields each text that a student sees before the run, with its field path."""
    yield "situation", lesson.situation
    yield "prediction.question", lesson.prediction.question
    for index, answer in enumerate(lesson.prediction.answers):
        yield f"prediction.answers[{index}].text", answer.text
    yield "comparison.invitation", lesson.comparison.invitation
    for field, picture in _iter_diagrams(lesson):
        for index, member in enumerate(picture.members):
            yield f"{field}.members[{index}].caption", member.caption


def _iter_texts_after_run(lesson: Lesson) -> Iterator[tuple[str, _Passages]]:
    """Yields each text about one finished run, which may use the run's facts, with its field path."""
    for index, expectation in enumerate(lesson.prediction.answers):
        field = f"prediction.answers[{index}]"
        yield field, Conditional(when=expectation.when, text=expectation.expected)
        yield f"{field}.if_wrong", expectation.if_wrong
        yield f"{field}.if_right", expectation.if_right
    yield "observation.question", lesson.observation.question
    yield "observation.look", lesson.observation.look
    for index, answer in enumerate(lesson.observation.answers):
        yield f"observation.answers[{index}]", Conditional(when=answer.when, text=answer.text)
    yield "explanation.result", lesson.explanation.result
    yield "explanation.why", lesson.explanation.why
    yield "interview.say", lesson.interview.say
    yield "interview.too_simple", lesson.interview.too_simple


def _check_passages(field: str, passages: _Passages, known: Collection[str], kind: str) -> Iterator[str]:
    """Yields a problem for each unknown name or syntax error in the passages and their conditions."""
    if isinstance(passages, tuple):
        for index, passage in enumerate(passages):
            yield from _check_passages(f"{field}[{index}]", passage, known, kind)
        return
    when, text = ("", passages) if isinstance(passages, str) else (passages.when, passages.text)
    try:
        yield from _report_unknown(
            field, sorted(conditions.find_names(when) | texts.find_names(text)), known, kind
        )
    except CourseError as error:
        yield f"{field}: {error}"


def _report_unknown(field: str, names: Collection[str], known: Collection[str], kind: str) -> Iterator[str]:
    """Yields a problem for each name that is not in `known`, and suggests a close match."""
    for name in names:
        if name not in known:
            close = difflib.get_close_matches(name, known, n=1)
            suggestion = f"; did you mean {close[0]!r}?" if close else ""
            yield f"{field}: {name!r} is not a known {kind}{suggestion}"
