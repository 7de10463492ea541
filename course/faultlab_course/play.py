"""Makes the documents that players show: from a lesson alone, with one run, and with two."""

import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

import msgspec

from faultlab_course import catalogue, conditions, facts, sandbox, texts
from faultlab_course.documents import (
    Contents,
    Control,
    Entry,
    LessonOutcome,
    Opening,
    Option,
    Reply,
    Row,
    Section,
    SideBySide,
    Source,
    Suggestion,
)
from faultlab_course.errors import MissingFact
from faultlab_course.exercises.exercise import load_definitions
from faultlab_course.lesson import Answer, Ending, Expectation, Lesson, Passage, Setting
from faultlab_course.outline import load_outline
from faultlab_course.run import Run, Value, format_setting_value
from faultlab_course.sandbox.challenges import get_challenge

NOT_MEASURED: Final = "not measured"
_NO_ANSWER_FITS: Final = (
    "This run had an outcome that the lesson does not cover, so no single answer is right."
)
_LIVE_HINT: Final = "Go to the last step, which shows what the lab measured."


def build_contents() -> Contents:
    """Returns the table of contents, with the chapters in the guide's order."""
    lessons = catalogue.decode_all()
    chapters: list[Section] = []
    for chapter in load_outline().chapters:
        entries = tuple(_build_entry(lesson) for lesson in lessons if lesson.chapter == chapter.name)
        chapters.append(Section(name=chapter.name, title=chapter.title, lessons=entries))
    names = {lesson.name for lesson in lessons}
    return Contents(
        first_path=tuple(name for name in load_outline().first_path if name in names),
        chapters=tuple(chapters),
    )


def build_opening(lesson: Lesson, settings: Mapping[str, Value] | None = None) -> Opening:
    """Returns what a player shows before any run. Raises CourseError for a setting that is not offered."""
    reader = _TextRenderer()
    reader.add_values(lesson, settings or {}, {})
    changed = (choice.picture for choice in lesson.resolve_choices(settings).values() if choice.picture)
    picture = next(changed, lesson.picture)
    return Opening(
        name=lesson.name,
        title=lesson.title,
        chapter=next(chapter.title for chapter in load_outline().chapters if chapter.name == lesson.chapter),
        minutes=lesson.minutes,
        source=_get_source(lesson),
        situation=reader.render_paragraphs(lesson.situation),
        members=tuple(
            msgspec.structs.replace(member, caption=reader.render_text(member.caption))
            for member in picture.members
        ),
        cut=picture.cut,
        question=reader.render_text(lesson.prediction.question),
        answers=tuple(reader.render_text(answer.text) for answer in lesson.prediction.answers),
        controls=tuple(_build_control(setting) for setting in lesson.settings),
        settings=lesson.resolve(settings),
        seed=lesson.seed,
        invitation=reader.render_text(lesson.comparison.invitation),
        other_settings=lesson.get_comparison_settings(settings),
        command=f"{format_command(lesson, settings)} --live" if lesson.live else "",
        not_live=lesson.not_live,
        ending=tuple(build_suggestions(lesson.ending)),
    )


def _build_control(setting: Setting) -> Control:
    """Returns the control with which a student chooses among a setting's values."""
    options = tuple(
        Option(value=choice.value, spelled=format_setting_value(choice.value), label=choice.label)
        for choice in setting.values
    )
    return Control(name=setting.name, title=setting.title, options=options)


def format_command(lesson: Lesson, settings: Mapping[str, Value] | None = None) -> str:
    """Returns the `faultlab learn` command that starts the lesson with these settings.

    Only settings that differ from their defaults get a `--set`.
    """
    words = ["faultlab", "learn", lesson.name]
    defaults = lesson.resolve()
    for name, value in lesson.resolve(settings).items():
        if value != defaults[name]:
            words += ["--set", f"{name}={format_setting_value(value)}"]
    return shlex.join(words)


def build_outcome(lesson: Lesson, run: Run) -> LessonOutcome:
    """Returns which answers this run makes right, and the explanation for each."""
    reader = _TextRenderer()
    reader.add_values(lesson, run.settings, run.facts)
    observed = reader.find_right_answer("observation", lesson.observation.answers)
    predicted = reader.find_right_answer("prediction", lesson.prediction.answers)
    # The lesson's own hint names the people and steps of its simulated run.
    hint = _LIVE_HINT if lesson.simulated and run.origin == "live" else lesson.observation.look
    return LessonOutcome(
        question=reader.render_text(lesson.observation.question),
        observations=tuple(
            _build_observation_reply(reader, hint, answer, observed) for answer in lesson.observation.answers
        ),
        predictions=tuple(
            _build_prediction_reply(reader, lesson, answer, predicted) for answer in lesson.prediction.answers
        ),
        interview=reader.render_paragraphs(lesson.interview.say),
        too_simple=reader.render_text(lesson.interview.too_simple),
        problems=tuple(reader.problems),
    )


def build_side_by_side(lesson: Lesson, run: Run, other: Run) -> SideBySide:
    """Returns the lesson's comparison of two runs that differ in its first setting: facts and texts.

    The runs appear in the order of the setting's values, and `swapped` tells whether `other` comes first.
    """
    setting = lesson.settings[0]
    indexes = [
        setting.values.index(lesson.resolve_choices(compared.settings)[setting.name])
        for compared in (run, other)
    ]
    swapped = indexes[0] > indexes[1]
    reader = _TextRenderer()
    for prefix, compared in zip(
        ("first.", "second."), (other, run) if swapped else (run, other), strict=True
    ):
        reader.add_values(lesson, compared.settings, compared.facts, prefix)
    return SideBySide(
        heading=reader.build_row(setting.title, setting.name),
        swapped=swapped,
        rows=tuple(
            reader.build_row(facts.get_declared_facts()[name].title, name) for name in lesson.comparison.facts
        ),
        paragraphs=reader.render_paragraphs(lesson.comparison.texts),
        problems=tuple(reader.problems),
    )


class _TextRenderer:
    """Evaluates a lesson's conditions and fills its texts from known values, and notes which are missing."""

    def __init__(self) -> None:
        self._values: dict[str, Value] = {}
        self._formatted: dict[str, str] = {}
        self.problems: list[str] = []

    def add_values(
        self, lesson: Lesson, settings: Mapping[str, Value], measured: Mapping[str, Value], prefix: str = ""
    ) -> None:
        """Adds a run's facts and settings, each under its name with `prefix` in front.

        Facts that are not declared are ignored.
        """
        for name, value in measured.items():
            if fact := facts.get_declared_facts().get(name):
                self._values[prefix + name] = value
                self._formatted[prefix + name] = texts.format_value(value, fact.unit)
        for name, choice in lesson.resolve_choices(settings).items():
            self._values[prefix + name] = choice.value
            self._formatted[prefix + name] = choice.label

    def is_true(self, condition: str) -> bool:
        """Evaluates a condition. If it needs a missing fact, records the problem and returns False."""
        try:
            return conditions.is_true(condition, self._values)
        except MissingFact as missing:
            self._note_missing(missing.args[0])
            return False

    def find_right_answer(self, field: str, answers: Sequence[Answer]) -> Answer | None:
        """Returns the only answer whose condition is true. If there is not exactly one, notes a problem."""
        right = [answer for answer in answers if self.is_true(answer.when)]
        if len(right) == 1:
            return right[0]
        self.problems.append(f"{len(right)} answers of the {field} are right")
        return None

    def render_text(self, text: str) -> str:
        """Fills a text that must be shown.

        A missing fact appears as "(not measured)", and is noted as a problem.
        """
        gaps = dict.fromkeys(sorted(texts.find_names(text) - self._values.keys()), f"({NOT_MEASURED})")
        for name in gaps:
            self._note_missing(name)
        return texts.fill(text, self._values | gaps, self._formatted | gaps)

    def render_paragraphs(self, passages: Iterable[Passage]) -> tuple[str, ...]:
        """Fills the passages whose conditions are true.

        A passage with a missing fact is left out, and the fact is noted as a problem.
        """
        paragraphs: list[str] = []
        for passage in passages:
            when, text = ("", passage) if isinstance(passage, str) else (passage.when, passage.text)
            try:
                if self.is_true(when):
                    paragraphs.append(texts.fill(text, self._values, self._formatted))
            except MissingFact as missing:
                self._note_missing(missing.args[0])
        return tuple(paragraphs)

    def build_row(self, title: str, name: str) -> Row:
        """Returns a row that compares the named value in the first run and in the second."""
        first, second = (self._formatted.get(f"{run}.{name}", NOT_MEASURED) for run in ("first", "second"))
        return Row(title=title, first=first, second=second, differs=first != second)

    def _note_missing(self, name: str) -> None:
        """Adds to `problems`, once, that the run lacks the named fact."""
        problem = f"the run has no fact {name}"
        if problem not in self.problems:
            self.problems.append(problem)


def _build_observation_reply(reader: _TextRenderer, hint: str, answer: Answer, right: Answer | None) -> Reply:
    """Returns the feedback on an answer about what the run showed. `right` is None if none fits."""
    if right is None:
        paragraphs = [_NO_ANSWER_FITS]
    elif answer is right:
        paragraphs = ["Yes, that is what happened."]
    else:
        paragraphs = [f"That is not what happened. The right answer is: “{reader.render_text(right.text)}”"]
        paragraphs.append(reader.render_text(hint))
    return Reply(text=reader.render_text(answer.text), right=answer is right, paragraphs=tuple(paragraphs))


def _build_prediction_reply(
    reader: _TextRenderer, lesson: Lesson, answer: Expectation, right: Answer | None
) -> Reply:
    """Returns the feedback on a prediction with the explanation, or only the facts if none fits."""
    expected = reader.render_text(answer.expected)
    if right is None:
        # The lesson's reasons are for the runs that it foresees, so this one gets only its numbers.
        measured = (
            f"{facts.get_declared_facts()[name].title}: {{{name}}}." for name in lesson.comparison.facts
        )
        paragraphs = [f"{expected} {_NO_ANSWER_FITS}", " ".join(reader.render_paragraphs(measured))]
    else:
        verdict = "You were right." if answer is right else "That prediction was wrong."
        paragraphs = [
            " ".join([expected, verdict, *reader.render_paragraphs(lesson.explanation.result)]),
            *(
                reader.render_paragraphs(answer.if_right)
                if answer is right
                else _render_objection(reader, answer)
            ),
            *reader.render_paragraphs(lesson.explanation.why),
        ]
    return Reply(
        text=reader.render_text(answer.text),
        right=answer is right,
        paragraphs=tuple(filter(None, paragraphs)),
    )


def _render_objection(reader: _TextRenderer, answer: Expectation) -> list[str]:
    """Returns the paragraphs that explain why an answer is wrong.

    The first quotes the answer. Otherwise a "that" in it would seem to mean the result, which comes just
    before.
    """
    paragraphs = list(reader.render_paragraphs(answer.if_wrong))
    if paragraphs:
        paragraphs[0] = f"Why not “{reader.render_text(answer.text).removesuffix('.')}”? {paragraphs[0]}"
    return paragraphs


def _build_entry(lesson: Lesson) -> Entry:
    """Returns a lesson's entry for the list of lessons, with its title, length and kind of run."""
    return Entry(
        name=lesson.name,
        title=lesson.title,
        minutes=lesson.minutes,
        source=_get_source(lesson),
        live=lesson.live is not None,
    )


def _get_source(lesson: Lesson) -> Source:
    """Returns `simulated` if the lesson has a simulation, and otherwise `recorded`."""
    return "recorded" if lesson.simulated is None else "simulated"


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
