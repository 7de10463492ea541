"""`faultlab learn TOPIC` lists the lessons on a topic."""

from pathlib import Path

import pytest
from typer.testing import CliRunner

from faultlab_cli.main import app
from faultlab_course.cli.learn.search import find_lessons


@pytest.mark.slow
@pytest.mark.parametrize(
    ("topic", "listed", "not_listed"),
    [
        ("Raft", ["leader-cut-off", "split-vote", "raft-vote"], "saga"),
        ("two phase commit", ["two-phase-commit-blocks"], "split-vote"),
        ("2pc", ["two-phase-commit-blocks", "commit-decision"], "raft-vote"),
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
    names = [lesson.name for lesson in find_lessons("raft")]
    assert names[0] == "leader-cut-off"
    assert "why-distribute" in names
