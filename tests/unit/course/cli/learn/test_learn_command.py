"""`faultlab learn`, at a terminal and from a pipe."""

import io
import json
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import msgspec
import pytest
from typer.testing import CliRunner

from faultlab_cli.errors import CliError
from faultlab_cli.main import app
from faultlab_cli.world import lab
from faultlab_course import catalogue, play, topics
from faultlab_course.cli.learn import diagrams, lesson_flow, listing, progress, runs, stepper
from faultlab_course.cli.learn.dialogue import Dialogue, StudentQuit
from faultlab_course.documents import Contents, Entry, Section
from faultlab_course.run import Series
from faultlab_embedded.world.home import WorldHome

from tests.support.sentences import assert_mentions
from tests.unit.course.course_example import run_with, written


@pytest.fixture(autouse=True)
def one_lesson(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setenv("FAULTLAB_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("COLUMNS", "100")
    monkeypatch.delenv("FORCE_COLOR", raising=False)
    monkeypatch.setattr(catalogue, "FOLDER", written(tmp_path).parent)
    monkeypatch.setattr(runs, "run_lesson", lambda _lesson, settings, *_, **__: run_with(settings))
    topics.build_index.cache_clear()
    yield
    catalogue.load.cache_clear()
    topics.build_index.cache_clear()


def learn(*arguments: str, answers: str = "") -> str:
    return CliRunner().invoke(app, ["learn", *arguments], input=answers, catch_exceptions=False).output


def person(monkeypatch: pytest.MonkeyPatch, *lines: str) -> Dialogue:
    monkeypatch.setattr(sys, "stdin", io.StringIO("".join(f"{line}\n" for line in lines)))
    dialogue = Dialogue()
    dialogue.is_interactive = True
    return dialogue


def step_numbers(text: str) -> str:
    return "".join(re.findall(r"\[(\d)/3\]", text))


def test_the_seven_steps_come_in_order_and_explain_the_chosen_answer() -> None:
    text = learn("example", "--set", "wait=2", answers="C\n2\n")
    assert re.findall(r"^(\d)\. ", text, re.MULTILINE) == list("1234567")
    assert step_numbers(text) == "123"
    assert "a --x b  Append (lost)" in text
    assert "[x] = 1" in text
    assert_mentions(text, "expected some", "1 write was lost.")
    assert text.index("Yes, that is what happened.") < text.index("Because.")
    assert re.search(r"Waiting +near +far", text)


def test_a_recording_names_its_servers_and_the_live_command(monkeypatch: pytest.MonkeyPatch) -> None:
    run = msgspec.structs.replace(run_with({"wait": 1}), origin="recorded", programs={"demo": "redis 7"})
    monkeypatch.setattr(runs, "run_lesson", lambda *_, **__: run)
    text = learn("example", answers="a\n")
    assert_mentions(text, "recording", "(redis 7)")
    assert "faultlab learn example --live" in text


def test_progress_is_kept_listed_and_reset() -> None:
    assert "[ ] example" in learn()
    learn("example", answers="a\na\n")
    progress.mark_done("exercises", "vote")
    assert "[x] example" in learn()
    learn("--reset")
    assert progress.read_done("lessons") == progress.read_done("exercises") == set()


def test_programs_get_the_list_and_what_is_done() -> None:
    learn("example", answers="a\na\n")
    course = json.loads(learn("-o", "json"))
    assert [lesson["name"] for chapter in course["chapters"] for lesson in chapter["lessons"]] == ["example"]
    assert course["done"] == {"lessons": ["example"], "exercises": []}
    with pytest.raises(CliError, match="only to the list"):
        learn("example", "-o", "json")


def test_progress_outlasts_the_temporary_world_of_a_run() -> None:
    learn("example", answers="a\na\n")
    WorldHome(lab.get_home()).purge()
    assert progress.read_done("lessons") == {"example"}


@pytest.mark.parametrize("answers", ["", "a\n", "q\n"])
def test_a_lesson_that_was_left_is_not_done(answers: str) -> None:
    text = learn("example", answers=answers)
    assert "You left before the end" in text
    assert "Because." not in text
    assert not progress.read_done("lessons")


def test_damaged_progress_loses_nothing_else_and_stops_no_lesson() -> None:
    progress.mark_done("exercises", "vote")
    (progress.get_progress_folder() / "exercises" / "vote").write_bytes(b"\xff\0")
    (progress.get_progress_folder() / "lessons").write_text("a file where a folder belongs")
    assert "It depends." in learn("example", answers="a\na\n")
    assert (progress.read_done("lessons"), progress.read_done("exercises")) == (set(), {"vote"})
    learn("--reset")
    learn("example", answers="a\na\n")
    assert progress.read_done("lessons") == {"example"}


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["exampel"], "did you mean example"),
        (["raft-vote"], "exercise: faultlab exercise raft-vote"),
        (["example", "--set", "wait"], "is not NAME=VALUE"),
        (["example", "--set", "wait=9"], "choose one of: 1, 2, 3"),
        (["example", "--set", "x=1"], "it has: wait"),
        (["example", "--live", "--seed", "1"], r"only.*simulator"),
        (["example", "--reset"], "leave the lesson out"),
        (["--seed", "0"], "name it"),
        (["example"], r"'z'.*a, b or c"),
    ],
)
def test_bad_input_gets_a_sentence(arguments: list[str], message: str) -> None:
    with pytest.raises(CliError, match=message):
        learn(*arguments, answers="z\n")


def test_a_narrow_terminal_loses_no_word(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COLUMNS", "40")
    text = learn("example", answers="a\na\n") + learn()
    assert [line for line in text.splitlines() if len(line) > 40 and "faultlab learn" not in line] == []
    assert "…" not in text


def test_a_person_steps_forward_and_back(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    dialogue = person(monkeypatch, "b", "", "b", "e", "9", "2", "", "")
    stepper.step_through(run_with({"wait": 1}), dialogue)
    assert step_numbers(capsys.readouterr().out) == "1121323"


@pytest.mark.parametrize(("paused", "shown"), [(True, "121"), (False, "1232")])
def test_a_run_plays_until_it_is_paused(
    paused: bool, shown: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    dialogue = person(monkeypatch, "p", "b")
    monkeypatch.setattr(dialogue, "is_interrupted_within", lambda _seconds: paused)
    with pytest.raises(StudentQuit):
        stepper.step_through(run_with({"wait": 1}), dialogue)
    assert step_numbers(capsys.readouterr().out) == shown


def test_a_person_is_asked_again_looks_again_and_chooses_the_other_value(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    dialogue = person(monkeypatch, "", "x", "a", "e", "", "b", "r", "e", "", "", "b", "", "")
    lesson_flow.take_lesson(catalogue.load("example"), {}, run_with, dialogue)
    text = capsys.readouterr().out
    assert "Type a, b or c" in text
    assert step_numbers(text) == "1313"
    assert "near: 0, gone: 2." in text


def test_a_partition_is_one_line_and_a_link_cut_one_way_says_so() -> None:
    both = [("a", "b"), ("b", "a"), ("a", "c"), ("c", "a")]
    assert list(diagrams._describe_cuts(both)) == ["cut: a <-/-> b, c"]
    assert list(diagrams._describe_cuts([("a", "b")])) == ["cut one way: a -/-> b"]


def test_only_zero_is_drawn_as_nothing() -> None:
    series = Series(title="", points=((0, 100), (1, 0), (2, 1)))
    assert diagrams.draw_bars(series, 80, top=100, ascii_only=False) == "█ ▁"
    assert diagrams.draw_bars(series, 1, top=100, ascii_only=True) == "-"


def test_the_next_lesson_is_on_the_path_that_the_student_is_on() -> None:
    entries = tuple(Entry(name=name, title="", minutes=5, source="simulated", live=True) for name in "abcde")
    contents = Contents(first_path=("e", "b"), chapters=(Section(name="", title="", lessons=entries),))
    assert listing.find_next_lesson(contents, set()) == "e"
    assert listing.find_next_lesson(contents, {"e"}, after="e") == "b"
    assert listing.find_next_lesson(contents, {"e", "b"}, after="b") == "a"
    assert listing.find_next_lesson(contents, {"c"}, after="c") == "d"
    assert listing.find_next_lesson(play.build_contents(), {"example"}) is None


@pytest.mark.slow
def test_the_list_and_a_first_question_import_no_operator_and_no_server() -> None:
    program = """
import sys
from faultlab_cli.main import app
for arguments in (["learn"], ["learn", "leader-cut-off"]):
    app(arguments, standalone_mode=False)
heavy = {"aiohttp", "kopf", "pydantic", "uvloop", "faultlab.sim.simulation"}
print("imported", *(heavy & sys.modules.keys()))
"""
    ended = subprocess.run(
        [sys.executable, "-c", program], input="", env=os.environ, capture_output=True, text=True, check=True
    )
    assert "Your answer" in ended.stdout
    assert ended.stdout.splitlines()[-1] == "imported"
