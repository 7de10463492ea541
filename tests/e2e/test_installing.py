"""The ways to install the lab that the manual shows, and that it leaves a project as it was."""

import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from .test_pytest_plugin import save_examples
from tests.e2e.lab import ROOT

UV = str(Path(sys.executable).with_name("uv"))

pytestmark = [pytest.mark.soak, pytest.mark.embedded, pytest.mark.timeout(900)]


@pytest.fixture
def home(tmp_path: Path) -> Iterator[Path]:
    """Has the checkout as ./faultlab. Grows large, and pytest keeps its folders."""
    folder = tmp_path / "home"
    folder.mkdir()
    (folder / "faultlab").symlink_to(ROOT)
    yield folder
    shutil.rmtree(folder, ignore_errors=True)


def run(folder: Path, *command: str, **variables: str) -> subprocess.CompletedProcess[str]:
    output = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    return subprocess.run(command, cwd=folder, env=os.environ | variables, text=True, check=False, **output)


@pytest.mark.parametrize(
    ("typed", "program"),
    [("uv tool install ./faultlab", [UV]), ("pipx install ./faultlab", [UV, "tool", "run", "pipx"])],
    ids=["uv", "pipx"],
)
def test_an_isolated_install_runs_a_scenario(home: Path, typed: str, program: list[str]) -> None:
    _, _, arguments = typed.partition(" ")
    folders = {name: str(home / "tools") for name in ("UV_TOOL_DIR", "PIPX_HOME", "PIPX_MAN_DIR")}
    folders |= {name: str(home / "bin") for name in ("UV_TOOL_BIN_DIR", "PIPX_BIN_DIR")}
    installed = run(home, *program, *arguments.split(), UV_PYTHON=sys.executable, **folders)
    assert installed.returncode == 0, installed.stdout

    command = [str(home / "bin" / "faultlab"), "run", "raft-leader-partition", "--no-open"]
    ran = run(home, *command, FAULTLAB_HOME=str(home / "lab"), PATH="/usr/bin:/bin:/usr/sbin:/sbin")
    assert ran.returncode == 0, ran.stdout


def test_the_manuals_remedy_lets_a_project_define_host(tmp_path: Path) -> None:
    (tmp_path / "conftest.py").write_text("def pytest_addoption(parser): parser.addoption('--host')\n")
    (tmp_path / "test_own.py").write_text("def test_own(faultlab): assert faultlab.run\n")
    command = (sys.executable, "-m", "pytest", "test_own.py")
    assert "already added" in run(tmp_path, *command).stdout, "the manual's remedy is no longer needed"
    save_examples("ci.md", tmp_path)
    assert "1 passed" in run(tmp_path, *command).stdout
