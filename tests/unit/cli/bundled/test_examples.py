"""An installed copy has the examples that the manual's commands name."""

import re
import subprocess
import tomllib
from pathlib import Path

import pytest
from typer.testing import CliRunner

from faultlab_cli.bundled import examples
from faultlab_cli.errors import CliError
from faultlab_cli.main import app

from tests.support import ROOT
from tests.support.local_player import FAULTLAB


@pytest.fixture(autouse=True)
def _empty_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FAULTLAB_HOME", str(tmp_path / "home"))
    monkeypatch.chdir(tmp_path)


def test_the_copy_has_each_example_that_the_manual_names() -> None:
    assert CliRunner().invoke(app, ["examples"]).exit_code == 0
    named = set()
    for page in (ROOT / "docs").rglob("*.md"):
        named.update(re.findall(r"(?<= )examples/[\w./-]*\w", page.read_text()))
    assert "examples/audits/payments.yaml" in named
    assert [path for path in named if not Path(path).exists()] == []


def test_a_wheel_has_the_examples_where_they_are_searched_for(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    wheel = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["hatch"]["build"]["targets"]["wheel"]
    assert "examples" in wheel["only-include"]
    installed = tmp_path / wheel["sources"]["examples"]
    (installed / "__pycache__").mkdir(parents=True)
    (installed / "__pycache__" / "client.pyc").touch()
    (installed / "client.py").touch()
    monkeypatch.setattr(examples, "PACKAGE_FOLDER", tmp_path / "faultlab_cli")
    assert examples.list_files() == [Path("client.py")]


def test_a_second_copy_keeps_changes_and_restores_what_is_missing() -> None:
    examples.copy_missing(Path("mine"))
    Path("mine/shop/shop.yaml").write_text("changed")
    Path("mine/shop/mended.yaml").unlink()
    assert examples.copy_missing(Path("mine")) == [Path("shop/mended.yaml")]
    assert Path("mine/shop/shop.yaml").read_text() == "changed"


def test_a_file_in_the_folders_place_is_reported() -> None:
    Path("examples").touch()
    with pytest.raises(CliError, match="cannot be copied"):
        examples.copy_missing(Path("examples"))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "is_advised"),
    [
        ("run examples/audits/payments.yaml", True),
        ("images add bookshop:1.0 ./examples/bookshop/service", True),
        ("run examples/mine.yaml", False),
    ],
)
def test_a_command_that_misses_an_example_says_how_to_get_it(command: str, is_advised: bool) -> None:
    ended = subprocess.run([*FAULTLAB, *command.split()], capture_output=True, text=True, check=False)
    assert (ended.returncode, "`faultlab examples`" in ended.stderr) == (2, is_advised)
