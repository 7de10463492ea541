"""A lesson's ending: what a file may say, and what the terminal shows."""

from pathlib import Path

import pytest
from typer.testing import CliRunner

from faultlab_cli.bundled.library import SCENARIOS
from faultlab_cli.main import app
from faultlab_course import catalogue, play
from faultlab_course.cli.learn import lesson_flow, runs
from faultlab_course.cli.learn.dialogue import Dialogue
from faultlab_course.errors import CourseError
from faultlab_course.sandbox.engine import commands

from tests.support.sentences import Fact, assert_mentions
from tests.unit.course.course_example import written

RELEASED = Path(__file__).with_name("released") / "stale-reads.toml"
"""A lesson as it was at commit 7138303, before lessons had endings. Do not edit it."""
LAST_LINE = 'too_simple = "It depends."'
ENDING = """
[ending]
task = "How many of {five} may fail?"
answer = "Two [/b] of them."
exercise = "raft-vote"
sandbox = { system = "raft", settings.members = 3, actions = ["crash node-0"] }
scenario = "cap"
reading = { author = "Ann [/b]", title = "A {paper}", section = "section 2", url = "https://example.org/a#b" }
"""


@pytest.mark.slow
def test_a_file_of_the_last_release_is_played_to_its_end() -> None:
    result = CliRunner().invoke(app, ["learn", str(RELEASED)], input="c\nb\n")
    assert result.exit_code == 0, result.exception
    text = " ".join(result.output.split())
    assert "You were right." in text
    assert text.endswith("it stays behind for as long as that lasts.")


def test_the_terminal_shows_each_part_and_takes_no_text_for_markup(tmp_path: Path) -> None:
    file = tmp_path / "mine.toml"
    file.write_text(RELEASED.read_text() + ENDING)
    result = CliRunner().invoke(app, ["learn", str(file)], input="c\nb\n")
    assert result.exit_code == 0, result.exception
    lines = [line.strip() for line in result.output.partition("Where to go from here")[2].splitlines()]
    assert "How many of {five} may fail?" in lines
    assert [line for line in lines if line][-1] == "Two [/b] of them."
    assert "faultlab exercise raft-vote" in lines
    assert 'faultlab sandbox "#sandbox=raft&members=3&do=crash+node-0"' in lines
    assert "faultlab run cap" in lines
    assert "Ann [/b]: A {paper}, section 2" in lines
    assert "https://example.org/a#b" in lines


@pytest.mark.slow
@pytest.mark.parametrize(("typed", "is_shown"), [("a\n", True), ("\n", False), ("q\n", False), ("", False)])
def test_a_person_sees_the_answer_only_on_request_and_has_finished_either_way(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], typed: str, is_shown: bool
) -> None:
    class Person(Dialogue):
        """Takes the lesson as a pipe does, and sets the pace from its ending on."""

        def print_heading(self, text: str) -> None:
            self.is_interactive = text == "Where to go from here"

        def _read_line(self) -> str:
            return typed if self.is_interactive else "a\n"

    file = tmp_path / "mine.toml"
    file.write_text(RELEASED.read_text() + ENDING)
    lesson = catalogue.read(file)
    lesson_flow.take_lesson(
        lesson, {}, lambda settings: runs.run_lesson(lesson, settings, lesson.seed), Person()
    )
    before, prompt, after = capsys.readouterr().out.partition("a: show the answer")
    assert prompt
    assert "Two [/b] of them." not in before
    assert ("Two [/b] of them." in after) == is_shown


def test_a_scenario_that_the_library_lacks_is_named_before_any_question(tmp_path: Path) -> None:
    file = tmp_path / "mine.toml"
    file.write_text(RELEASED.read_text() + ENDING.replace('"cap"', '"cap-rafts"'))
    result = CliRunner().invoke(app, ["learn", str(file)])
    assert_mentions(str(result.exception), "mine.toml: ending.scenario:", "'cap-rafts'")
    assert result.output == ""


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("raft-vote", "raft-vot", ["ending.exercise: 'raft-vot'", "did you mean"]),
        ("Two [/b] of them.", " ", ["ending.task: it needs `ending.answer`"]),
        ("task = ", "# ", ["ending.answer: it needs `ending.task`"]),
        ("node-0", "node-9", ["ending.sandbox: there is no member"]),
        ("sandbox = {", 'sandbox_task = "Try." # {', ["ending.sandbox_task: it needs"]),
        ('"cap"', '"cap; echo"', ["ending.scenario:"]),
        ('"cap"', '"cap\\n"', ["ending.scenario:"]),
        (', section = "section 2"', "", ["`section`"]),
        ("https://", "http://", ["ending.reading.url:"]),
        ("https://", "javascript://", ["ending.reading.url:"]),
        ("example.org", "example.org@example.net", ["ending.reading.url:"]),
        ("a#b", "a b", ["ending.reading.url:"]),
        ("a#b", "a\\u001b[2J", ["ending.reading.url:"]),
    ],
)
def test_a_wrong_ending_is_refused(tmp_path: Path, old: str, new: str, message: list[Fact]) -> None:
    assert old in ENDING
    with pytest.raises(CourseError, match=r"^example\.toml: ") as refused:
        catalogue.read(written(tmp_path, LAST_LINE, LAST_LINE + ENDING.replace(old, new)))
    assert_mentions(str(refused.value), *message)


def test_a_challenge_is_suggested_by_its_title(tmp_path: Path) -> None:
    ending = '\n[ending]\nsandbox = { system = "raft", challenge = "figure-8" }'
    (suggestion,) = play.build_opening(
        catalogue.read(written(tmp_path, LAST_LINE, LAST_LINE + ending))
    ).ending
    assert "Figure 8" in suggestion.text
    assert suggestion.target == "#sandbox=raft&challenge=figure-8"


@pytest.mark.slow
def test_every_lesson_has_a_reading_and_names_only_a_scenario_of_the_library() -> None:
    scenarios = SCENARIOS.list_names()
    for name in catalogue.list_lesson_names():
        lesson = catalogue.load(name)
        assert lesson.ending.reading, name
        if lesson.ending.scenario:
            assert lesson.ending.scenario in scenarios, name


@pytest.mark.slow
def test_every_lesson_ends_with_an_exercise_a_sandbox_state_or_a_task() -> None:
    endings = {name: catalogue.load(name).ending for name in catalogue.list_lesson_names()}
    without = [
        name for name, ending in endings.items() if not (ending.exercise or ending.sandbox or ending.task)
    ]
    assert without == []


@pytest.mark.slow
def test_every_suggested_sandbox_opens_with_something_left_to_do() -> None:
    for name in catalogue.list_lesson_names():
        for suggestion in play.build_opening(catalogue.load(name)).ending:
            if suggestion.kind == "sandbox":
                view = commands.show(suggestion.target)
                assert view.verdict.result == "valid", name
                assert view.task is None or not view.task.solved, name
