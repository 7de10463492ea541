"""`faultlab learn FILE.toml`, as a lesson's author uses it."""

from pathlib import Path

import pytest
from typer.testing import CliRunner

from faultlab_cli.main import app
from faultlab_course import catalogue
from faultlab_course.errors import CourseError


@pytest.mark.parametrize(
    ("field", "place"), [("show_from_ms", "simulated"), ("pre_vote", "simulated.settings")]
)
def test_an_unknown_field_of_the_experiment_is_named_before_any_question(
    tmp_path: Path, field: str, place: str
) -> None:
    file = tmp_path / "mine.toml"
    file.write_text((catalogue.FOLDER / "leader-cut-off.toml").read_text().replace(field, "typo"))
    result = CliRunner().invoke(app, ["learn", str(file)])
    assert str(result.exception) == f"mine.toml: {place}: Object contains unknown field `typo`"
    assert result.output == ""


def test_a_deeply_nested_lesson_is_refused(tmp_path: Path) -> None:
    file = tmp_path / "mine.toml"
    file.write_text("a = " + "[" * 2000 + "]" * 2000)
    with pytest.raises(CourseError, match="nested too deeply"):
        catalogue.read(file)
