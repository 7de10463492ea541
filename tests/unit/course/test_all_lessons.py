"""What holds for every lesson, on its simulated or recorded runs."""

import io
import itertools
import re
import sys
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

import msgspec
import pytest

from faultlab_cli.alternatives.variants import RunRequest, apply_request
from faultlab_cli.simulated.admission import Admission
from faultlab_course import catalogue, facts, play
from faultlab_course.cli.learn import lesson_flow
from faultlab_course.cli.learn.dialogue import Dialogue
from faultlab_course.cli.learn.mechanism import to_table
from faultlab_course.cli.learn.runs import run_lesson
from faultlab_course.documents import LessonOutcome
from faultlab_course.lesson import Lesson
from faultlab_course.run import Run, Value
from faultlab_operator.scenario.dry_run import find_unsupported_expectations
from faultlab_operator.scenario.resource import Scenario

pytestmark = pytest.mark.slow

NAMES = catalogue.list_lesson_names()
SOAK_SEEDS = range(2, 22)
PLACEHOLDER = re.compile(rf"\{{(first\.|second\.)?[a-z]+_\w+|\$[a-z]|{play.NOT_MEASURED}")
COUNT_OF_NONE = re.compile(r"(?<![\d.,])\b0 (?!m?s\b)")
"""A count such as `0 orders`, where a person would write `no order`."""


def every_combination(lesson: Lesson) -> list[dict[str, Value]]:
    offered = [[(setting.name, choice.value) for choice in setting.values] for setting in lesson.settings]
    return [dict(pairs) for pairs in itertools.product(*offered)]


def check_outcome(lesson: Lesson, run: Run) -> None:
    about = f"{run.settings}, seed {run.seed}: {run.facts}"
    outcome = play.build_outcome(lesson, run)
    assert outcome.problems == (), about
    for replies in (outcome.observations, outcome.predictions):
        assert sum(reply.right for reply in replies) == 1, about
        assert len({reply.text for reply in replies}) == len(replies), about
    for answer, reply in zip(lesson.prediction.answers, outcome.predictions, strict=True):
        assert answer.expected.startswith("You expected")
        assert len(reply.paragraphs) >= (2 if reply.right else 3), (
            f"no reason for {reply.text!r} with {about}"
        )
        assert not COUNT_OF_NONE.search(reply.paragraphs[0]), reply.paragraphs[0]
        # The opening has the result, and does not only repeat the prediction.
        assert not reply.paragraphs[0].endswith(("You were right.", answer.expected)), about
    assert all(len(reply.text.split()) > 1 for reply in outcome.observations)
    assert run.facts.keys() <= facts.get_declared_facts().keys()
    assert run.steps[-1].state, about
    assert 6 <= len(run.steps) <= 30, about
    assert [step.at_ms for step in run.steps] == sorted(step.at_ms for step in run.steps), about
    for step in run.steps:
        assert len({panel.title for panel in step.state}) == len(step.state), step.text
        for table in map(to_table, step.state):
            assert len({row.name for row in table.rows}) == len(table.rows), table
            assert all(len(row.cells) == len(table.columns) - 1 for row in table.rows), table
        named = {end for message in step.messages for end in (message.source, message.target)}
        assert named.union(*step.cut) <= {member.name for member in step.members}, step.text


def check_comparison(lesson: Lesson, run: Run, other: Run) -> None:
    compared = play.build_side_by_side(lesson, run, other)
    about = f"{run.settings} and {other.settings}, seed {run.seed}: {compared.rows}"
    assert compared.problems == (), about
    assert compared.paragraphs, about


class Transcript(Dialogue):
    """Keeps the paragraphs and draws nothing. Laying out text and tables takes most of a lesson's time."""

    def __init__(self, answers: list[int]) -> None:
        super().__init__()
        self.console.print = lambda *_, **__: None
        self.answers = iter(answers)
        self.is_interactive = False
        self.paragraphs: list[str] = []

    def print_paragraphs(self, *paragraphs: str, style: str = "") -> None:  # noqa: ARG002
        self.paragraphs += paragraphs

    def choose(self, _answers: Sequence[str]) -> int:
        return next(self.answers)


def take(lesson: Lesson, runs: list[Run], dialogue: Dialogue) -> None:
    remaining = iter(runs)
    lesson_flow.take_lesson(lesson, runs[0].settings, lambda _settings: next(remaining), dialogue)


def on_a_terminal(lesson: Lesson, runs: list[Run], typed: str, monkeypatch: pytest.MonkeyPatch) -> str:
    monkeypatch.setattr(sys, "stdin", io.StringIO(typed))
    dialogue = Dialogue()
    with dialogue.console.capture() as captured:
        take(lesson, runs, dialogue)
    return " ".join(re.sub(r"\x1b\[[\d;]*m", "", captured.get()).split())


def check_replies(text: str, outcome: LessonOutcome, predicted: int, observed: int) -> None:
    assert " ".join(outcome.observations[observed].paragraphs) in text
    assert " ".join(outcome.predictions[predicted].paragraphs) in text
    assert outcome.too_simple in text
    assert not PLACEHOLDER.search(text)


@pytest.mark.parametrize("name", NAMES)
def test_a_lesson_is_played_to_its_end_with_each_answer_and_both_settings(
    name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    lesson = catalogue.load(name)
    runs = [
        run_lesson(lesson, settings, lesson.seed)
        for settings in (lesson.resolve(), lesson.get_comparison_settings())
    ]
    for run in runs:
        check_outcome(lesson, run)
    check_comparison(lesson, *runs)
    assert any(row.differs for row in play.build_side_by_side(lesson, *runs).rows), "step 6 changes no fact"

    # The steps do not depend on the answers or on the order of the runs, so they are drawn once.
    short = [msgspec.structs.replace(run, steps=(), series=()) for run in runs]
    text = on_a_terminal(lesson, runs, "a\na\n", monkeypatch)
    check_replies(text, play.build_outcome(lesson, runs[0]), 0, 0)
    for suggestion in play.build_opening(lesson).ending:
        assert suggestion.text in text
        assert suggestion.target in text
    text = on_a_terminal(lesson, short[::-1], "2\n2\n", monkeypatch)
    check_replies(text, play.build_outcome(lesson, runs[1]), 1, 1)

    for both in (short, short[::-1]):
        outcome = play.build_outcome(lesson, both[0])
        for index in range(max(len(outcome.predictions), len(outcome.observations))):
            predicted, observed = index % len(outcome.predictions), index % len(outcome.observations)
            transcript = Transcript([predicted, observed])
            take(lesson, both, transcript)
            check_replies(" ".join(transcript.paragraphs), outcome, predicted, observed)


@pytest.fixture(scope="module")
def admission() -> Admission:
    return Admission("faultlab")


@pytest.mark.parametrize("name", NAMES)
def test_every_offered_setting_has_a_situation_and_a_valid_scenario(name: str, admission: Admission) -> None:
    lesson = catalogue.load(name)
    # A setting with fewer paragraphs than the others lacks the one that describes it.
    lengths = {len(play.build_opening(lesson, settings).situation) for settings in every_combination(lesson)}
    assert len(lengths) == 1
    assert 0 not in lengths
    if lesson.live is None:
        return
    assert lesson.build_live_run() != lesson.build_live_run(lesson.get_comparison_settings()), (
        "live, step 6 would repeat the same run"
    )
    for live in {lesson.build_live_run(settings) for settings in every_combination(lesson)}:
        request = RunRequest(Path(live.scenario), settings=live.set)
        admitted = admission.admit(apply_request(request.load()[0], request).document)
        scenario = Scenario.parse(admitted | {"metadata": admitted["metadata"] | {"uid": "test"}})
        assert find_unsupported_expectations(scenario) == [], live
        # A scenario's schema leaves the fields of its systems open.
        for system in admitted["spec"].get("systems", ()):
            admission.admit(system)


@pytest.mark.soak
@pytest.mark.parametrize("name", NAMES)
def test_exactly_one_answer_is_right_for_all_settings_and_many_seeds(name: str) -> None:
    lesson = catalogue.load(name)
    combinations = every_combination(lesson)
    for seed in (lesson.seed, *(SOAK_SEEDS if lesson.simulated else ())):
        runs = [run_lesson(lesson, settings, seed) for settings in combinations]
        for run in runs:
            check_outcome(lesson, run)
        for run, other in itertools.combinations(runs, 2):
            changed = [name for name, value in run.settings.items() if other.settings[name] != value]
            if changed == [lesson.settings[0].name]:
                check_comparison(lesson, run, other)


def test_each_fact_is_declared_once() -> None:
    counted = Counter(fact.name for _, fact in facts.iter_declarations())
    assert [(module, fact.name) for module, fact in facts.iter_declarations() if counted[fact.name] > 1] == []
