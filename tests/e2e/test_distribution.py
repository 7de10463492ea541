"""What `make dist` builds, and an install from the repository's URL, work for a user who has nothing else."""

import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urljoin
from urllib.request import urlopen

import pytest

import faultlab

from tests.e2e.lab import ROOT
from tests.unit.charts.chart_lab import program

UV = str(Path(sys.executable).with_name("uv"))
NAME = f"faultlab-{faultlab.__version__}"

pytestmark = [pytest.mark.soak, pytest.mark.embedded, pytest.mark.timeout(900)]


@pytest.fixture(scope="module")
def dist() -> Path:
    if not shutil.which("npm"):
        pytest.skip("no npm on the PATH")
    path = f"{Path(program('helm')).parent}{os.pathsep}{os.environ['PATH']}"
    subprocess.run(["make", "dist"], cwd=ROOT, env=os.environ | {"PATH": path}, check=True)
    return ROOT / "dist"


@pytest.fixture(scope="module", params=["wheel", "git"])
def command(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """`faultlab` in an empty environment. Git installs the last commit, and not the working tree."""
    source = f"git+{ROOT.as_uri()}"
    if request.param == "wheel":
        source = request.getfixturevalue("dist") / f"{NAME}-py3-none-any.whl"
    venv = tmp_path_factory.mktemp(request.param) / "venv"
    subprocess.run([UV, "venv", "--python", sys.executable, venv], check=True)
    subprocess.run([UV, "pip", "install", "--python", venv, source], check=True)
    yield str(venv / "bin" / "faultlab")
    shutil.rmtree(venv, ignore_errors=True)


def bare(home: Path) -> dict[str, str]:
    return {"PATH": "/usr/bin:/bin:/usr/sbin:/sbin", "HOME": str(home), "FAULTLAB_HOME": str(home / "lab")}


def test_there_are_sources_a_chart_and_a_site(dist: Path) -> None:
    with tarfile.open(dist / f"{NAME}.tar.gz") as sources:
        names = sources.getnames()
    assert f"{NAME}/docs/navigation.yaml" in names
    assert not [name for name in names if "/node_modules/" in name]
    assert (dist / "chart" / f"{NAME}.tgz").is_file()
    assert (dist / "site" / "index.html").is_file()


def test_it_runs_the_demo(command: str, tmp_path: Path) -> None:
    demo = [command, "run", "raft-leader-partition", "--no-open"]
    subprocess.run(demo, cwd=tmp_path, env=bare(tmp_path), check=True)


def test_it_runs_a_lesson(command: str, tmp_path: Path) -> None:
    options = {"cwd": tmp_path, "env": bare(tmp_path), "text": True}
    subprocess.run([command, "learn", "leader-cut-off"], input="b\nb\n", check=True, **options)
    assert re.search(r"\b1 of \d+ lessons", subprocess.check_output([command, "learn"], **options))


def test_it_finds_the_bug_of_the_compose_example(command: str, tmp_path: Path) -> None:
    subprocess.run([command, "examples"], cwd=tmp_path, env=bare(tmp_path), check=True)
    search = [command, "find", "compose.yaml", "--allow-writes", "--budget", "3m", "--out", tmp_path / "out"]
    ended = subprocess.run(search, cwd=tmp_path / "examples" / "compose", env=bare(tmp_path), check=False)
    assert ended.returncode == 1
    findings = json.loads((tmp_path / "out" / "find.json").read_text())["findings"]
    assert {finding["check"] for finding in findings} == {"audit"}


def test_it_serves_and_searches_the_manual(command: str, tmp_path: Path) -> None:
    serving = [command, "docs", "architecture", "--serve"]
    with subprocess.Popen(serving, cwd=tmp_path, env=bare(tmp_path), stdout=subprocess.PIPE) as server:
        try:
            assert server.stdout
            address = server.stdout.readline().decode().strip()
            with urlopen(address) as page, urlopen(urljoin(address, "search.html?q=preVote")) as found:
                assert b"<h1" in page.read()
                assert b"raftcluster.html#spec-prevote" in found.read()
        finally:
            server.terminate()
