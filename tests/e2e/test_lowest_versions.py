"""The lowest versions that pyproject.toml allows: a bound that nobody tries is a guess."""

import shutil
import subprocess
import sys
import tomllib
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.e2e.lab import ROOT

UV = Path(sys.executable).with_name("uv")


@pytest.fixture
def venv(tmp_path: Path) -> Iterator[Path]:
    """A directory for a virtual environment.

    It is removed afterwards, since it is large and pytest keeps its folders.
    """
    folder = tmp_path / "venv"
    yield folder
    shutil.rmtree(folder, ignore_errors=True)


def run(*command: object) -> None:
    ended = subprocess.run(
        [str(argument) for argument in command],
        cwd=ROOT,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )
    assert ended.returncode == 0, ended.stdout[-10_000:]


@pytest.mark.soak
@pytest.mark.timeout(900)
def test_the_lowest_versions_allowed_run_a_scenario(venv: Path) -> None:
    """All of them at once: those that build, those that run and those that test."""
    python = venv / "bin" / "python"
    lowest = (UV, "pip", "install", "--python", python, "--resolution", "lowest-direct")
    build = tomllib.loads((ROOT / "pyproject.toml").read_text())["build-system"]["requires"]
    run(UV, "venv", "--python", sys.executable, venv)
    run(*lowest, *build)
    run(*lowest, "--no-build-isolation-package", "faultlab", f"{ROOT}[dev]")
    run(python, "-m", "pytest", "tests/e2e/test_demo.py::test_the_demo_ends_in_pass_with_proof")
