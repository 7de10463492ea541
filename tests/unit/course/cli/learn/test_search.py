"""`faultlab learn TOPIC` lists the lessons on a topic."""

from pathlib import Path

import pytest
from typer.testing import CliRunner

from faultlab_cli.main import app
from faultlab_course.errors import CourseError
from faultlab_course.topics import MAX_TOPIC_LENGTH, find_matches


@pytest.mark.slow
@pytest.mark.parametrize(
    ("topic", "listed", "not_listed"),
    [
        ("Raft", ["leader-cut-off", "split-vote", "raft-vote"], "saga"),
        ("two phase commit", ["two-phase-commit-blocks"], "split-vote"),
        ("2pc", ["two-phase-commit-blocks", "commit-decision"], "raft-vote"),
        ("Fencing tokens", ["lock-holder-pauses", "distributed-lock", "fencing"], "saga"),
        ("SETNX", ["distributed-lock"], "fencing"),
    ],
)
def test_a_topic_lists_its_lessons_and_exercises(
    topic: str, listed: list[str], not_listed: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("FAULTLAB_HOME", str(tmp_path))
    output = CliRunner().invoke(app, ["learn", *topic.split()], catch_exceptions=False).output
    for name in listed:
        assert f"[ ] {name} " in output
    assert f"[ ] {not_listed} " not in output


def test_lessons_that_teach_a_topic_come_before_those_that_only_use_it() -> None:
    names = [lesson.name for lesson in find_matches("raft").lessons]
    assert names[0] == "leader-cut-off"
    assert "why-distribute" in names


def test_a_topic_without_words_finds_nothing_and_a_long_one_is_refused() -> None:
    assert find_matches("?!").lessons == ()
    with pytest.raises(CourseError, match="at most"):
        find_matches("x" * (MAX_TOPIC_LENGTH + 1))
