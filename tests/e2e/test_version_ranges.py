"""Both ends of the ranges in pyproject.toml, and the lock between: a bound that nobody tries is a guess."""

import re
import shutil
import subprocess
import sys
import tomllib
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.e2e.lab import ROOT

UV = Path(sys.executable).with_name("uv")
LOCK = ROOT / "requirements-dev.lock"
ONLY_WHEELS = ("--only-binary", ":all:", "--no-binary", "etcd3,pysyncobj")
"""Those two have no wheel, but are pure Python."""
MACS = ("x86_64-apple-darwin", "aarch64-apple-darwin")


@pytest.fixture(autouse=True)
def oldest_macos(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("MACOSX_DEPLOYMENT_TARGET", "15.0")


@pytest.fixture
def venv(tmp_path: Path) -> Iterator[Path]:
    """A directory for a virtual environment.

    It is removed afterwards, since it is large and pytest keeps its folders.
    """
    folder = tmp_path / "venv"
    yield folder
    shutil.rmtree(folder, ignore_errors=True)


def run(*command: object) -> str:
    ended = subprocess.run(
        [str(argument) for argument in command],
        cwd=ROOT,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )
    assert ended.returncode == 0, ended.stdout[-10_000:]
    return ended.stdout


def resolve(platform: str, *options: object) -> set[str]:
    """Returns the versions that an installation on that platform would choose, as `name==version`."""
    target = ("--python-platform", platform, "--python", sys.executable)
    return find_pins(run(UV, "pip", "compile", "pyproject.toml", *target, *options))


def find_pins(text: str) -> set[str]:
    return set(re.findall(r"^[\w.-]+==\S+", text, re.M))


@pytest.mark.extended
@pytest.mark.parametrize("platform", [*MACS, "x86_64-manylinux_2_28"])
def test_the_lock_has_every_package_with_a_wheel(platform: str) -> None:
    chosen = resolve(platform, "--extra", "dev", "--constraint", LOCK.name, *ONLY_WHEELS)
    assert chosen
    assert chosen <= find_pins(LOCK.read_text()), "make lock"


@pytest.mark.soak
@pytest.mark.parametrize("platform", MACS)
def test_the_newest_versions_allowed_have_wheels_for_macos(platform: str) -> None:
    """pipx and pip know no lock. A package that drops a Mac needs an upper bound for it in pyproject.toml."""
    assert resolve(platform) == resolve(platform, *ONLY_WHEELS)


@pytest.mark.soak
@pytest.mark.timeout(1800)
def test_the_newest_versions_allowed_pass_the_tests(venv: Path) -> None:
    """The tests of `make test`, and the slow ones of the load, which relies on Locust's private names."""
    python = venv / "bin" / "python"
    run(UV, "venv", "--python", sys.executable, venv)
    run(UV, "pip", "install", "--python", python, "--compile-bytecode", "--upgrade", "pip", "-e", ".[dev]")
    tests = (python, "-m", "pytest", "-q", "-n", "2")
    run(*tests, "-m", "not (slow or soak or e2e or extended)", "tests/unit")
    run(*tests, "-m", "slow and not (soak or e2e or extended)", "tests/unit/workloads/load")
    run(*tests, "-m", "essential", "tests/e2e")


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
