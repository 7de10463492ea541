"""What `make` does before anything runs: .venv is filled once, by turns, and by whatever can do it."""

import importlib.util
import os
import re
import subprocess
import sys
import threading
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest

from tests.support import ROOT

SCRIPT = ROOT / "tools" / "install.py"
PROJECT = """
[build-system]
requires = []
[project]
name = "faultlab"
dependencies = ["one>=1"]
[project.optional-dependencies]
dev = ["tester"]
[tool.hatch]
[tool.ruff]
line-length = 1
"""


@pytest.fixture
def install(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    """The script over a project of its own, whose `fill` only says what it would do."""
    spec = importlib.util.spec_from_file_location("install", SCRIPT)
    assert spec
    assert spec.loader
    module: Any = ModuleType("install")
    module.__file__ = str(SCRIPT)
    spec.loader.exec_module(module)
    module.ROOT, module.VENV, module.PROJECT = tmp_path, tmp_path / ".venv", tmp_path / "pyproject.toml"
    module.PYTHON = module.VENV / "bin" / "python"
    module.STAMPS = {"runs": module.VENV / ".runs", "all": module.VENV / ".installed"}
    module.PROJECT.write_text(PROJECT)
    module.LOCK = tmp_path / "requirements-dev.lock"
    module.LOCK.write_text("one==1\n")
    module.VENV.mkdir()
    for step in ("make_venv", "compile_own", "compile_packages"):
        monkeypatch.setattr(module, step, lambda: None)
    return module


def call(install: Any, what: str, monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """What is filled by a `make` that wants this."""
    filled: list[str] = []
    monkeypatch.setattr(install, "fill", filled.append)
    monkeypatch.setattr("sys.argv", ["install.py", what])
    assert install.main() == 0
    return filled


def test_a_venv_is_filled_again_only_for_other_requirements(
    install: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert call(install, "runs", monkeypatch) == ["runs"]
    install.PROJECT.write_text(PROJECT.replace("line-length = 1", "line-length = 2"))
    assert call(install, "runs", monkeypatch) == [], "a linter's setting"
    assert call(install, "all", monkeypatch) == ["all"], "the tests' tools come when they are wanted"
    install.PROJECT.write_text(PROJECT.replace("one>=1", "one>=2"))
    assert call(install, "runs", monkeypatch) == ["runs"]
    assert call(install, "all", monkeypatch) == ["all"]
    install.LOCK.write_text("one==2\n")
    assert call(install, "all", monkeypatch) == ["all"]


def test_a_venv_with_everything_runs_the_lab_also_with_a_stamp_of_before(
    install: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    install.STAMPS["all"].touch()
    assert call(install, "runs", monkeypatch) == []
    os.utime(install.STAMPS["all"], (1, 1))
    install.STAMPS["runs"].unlink()
    assert call(install, "runs", monkeypatch) == ["runs"], "pyproject.toml has changed since"


def test_an_interrupted_installation_is_taken_up_again(install: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupted(_: str) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr(install, "fill", interrupted)
    monkeypatch.setattr("sys.argv", ["install.py", "runs"])
    with pytest.raises(KeyboardInterrupt):
        install.main()
    assert call(install, "runs", monkeypatch) == ["runs"]


def test_two_at_once_take_turns_and_the_second_finds_the_work_done(
    install: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    filled, waiting = [], threading.Event()

    def fill(what: str) -> None:
        filled.append(what)
        if len(filled) == 1:
            other.start()
            assert waiting.wait(20)

    monkeypatch.setattr(install, "fill", fill)
    monkeypatch.setattr(install, "report", lambda text: "another make" in text and waiting.set())
    monkeypatch.setattr("sys.argv", ["install.py", "runs"])
    other = threading.Thread(target=install.main)
    install.main()
    other.join()
    assert filled == ["runs"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fails", "last"),
    [
        (["uv"], "pip -e .[dev]"),
        (["uv", "-e ", "--no-index"], None),
        (["uv", "-e "], "--no-index one>=1 tester"),
    ],
    ids=["no uv", "no index", "no index, but all is there"],
)
def test_where_uv_cannot_pip_installs_and_without_an_index_what_is_there_does(
    install: Any, monkeypatch: pytest.MonkeyPatch, fails: list[str], last: str | None
) -> None:
    asked: list[str] = []

    def run(*command: str, environment: dict[str, str] | None = None) -> None:
        del environment
        asked.append(" ".join(command[1:]))
        if any(word in asked[-1] for word in fails) or (last == "pip -e .[dev]" and "--no-index" in command):
            raise install.Failed("no")

    monkeypatch.setattr(install, "run", run)
    monkeypatch.setattr(install.shutil, "which", lambda *_, **__: None)
    if last is None:
        with pytest.raises(install.Failed):
            install.fill("all")
        return
    install.fill("all")
    assert asked[-1].endswith(f"--disable-pip-version-check {last}")


@pytest.mark.parametrize(("uv_works", "expected"), [(True, 2), (False, 4)])
def test_every_installer_and_its_builds_get_the_lock(
    install: Any, monkeypatch: pytest.MonkeyPatch, uv_works: bool, expected: int
) -> None:
    installations: list[str] = []

    def run(*command: str, environment: dict[str, str] | None = None) -> None:
        line = " ".join(command)
        if "install" not in command:
            return
        installations.append(line)
        is_uv = Path(command[0]).name == "uv"
        if is_uv:
            assert "--constraint requirements-dev.lock --build-constraint requirements-dev.lock" in line
        else:
            assert environment
            assert (
                environment["PIP_CONSTRAINT"] == environment["PIP_BUILD_CONSTRAINT"] == install.LOCK.as_uri()
            )
        if "--no-index" in command or (is_uv and not uv_works):
            raise install.Failed("no")

    monkeypatch.setattr(install, "run", run)
    monkeypatch.setattr(install, "bundled_pip", dict)
    monkeypatch.setattr(install, "uv_environment", dict)
    monkeypatch.setattr(install.shutil, "which", lambda *_, **__: None)
    install.fill("all")
    assert len(installations) == expected


@pytest.mark.slow
def test_the_operator_imports_nothing_that_an_installation_leaves_uncompiled(install: Any) -> None:
    def seldom_imported_by(program: str) -> set[str]:
        listing = (
            "\nimport sys\nfor m in list(sys.modules.values()): print(vars(m).get('__file__') if m else '')"
        )
        files = subprocess.check_output([sys.executable, "-c", program + listing], text=True).splitlines()
        return {file for file in files if re.search(install.SELDOM_IMPORTED, file)}

    operator = """
import faultlab_operator.handlers, faultlab_operator.judge_run, kubernetes.aio.client, kubernetes.aio.dynamic
"""
    needed = seldom_imported_by(operator)
    assert needed
    assert needed <= seldom_imported_by(install.OF_KUBERNETES)


def test_uv_uses_the_package_sources_of_pip(install: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    reported = "global.index-url='https://mirror/simple'\n:env:.find-links='/a\\n/b'\nglobal.timeout='5'\n"
    monkeypatch.setattr(
        install.subprocess, "run", lambda *_, **__: subprocess.CompletedProcess([], 0, stdout=reported)
    )
    monkeypatch.delenv("UV_DEFAULT_INDEX", raising=False)
    monkeypatch.setenv("UV_FIND_LINKS", "/own")
    environment = install.uv_environment()
    assert environment["UV_DEFAULT_INDEX"] == "https://mirror/simple"
    assert environment["UV_FIND_LINKS"] == "/own", "who tells uv itself is heard"


@pytest.mark.parametrize(
    ("version", "missing", "reported"),
    [
        ((3, 14), "", "needs Python 3.15"),
        ((3, 16), "", "uv python install 3.15"),
        ((3, 15), "", "needs macOS 15"),
        ((3, 15), "ensurepip", "python3.15-venv"),
    ],
)
def test_a_python_that_will_not_do_says_what_to_do(
    install: Any, monkeypatch: pytest.MonkeyPatch, version: tuple[int, int], missing: str, reported: str
) -> None:
    monkeypatch.setattr(install.sys, "version_info", version)
    monkeypatch.setattr(install.platform, "mac_ver", lambda: ("" if missing else "14.7", (), "arm64"))
    monkeypatch.setattr(install.sys, "prefix", install.sys.base_prefix)
    find = importlib.util.find_spec
    monkeypatch.setattr(
        install.importlib.util, "find_spec", lambda name: None if name == missing else find(name)
    )
    assert reported in install.explain_unfit_python()
