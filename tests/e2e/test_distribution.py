"""What `make dist` builds works for a user who has nothing else."""

import asyncio
import os
import pty
import shutil
import subprocess
import sys
import tarfile
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

import faultlab

from tests.e2e.lab import ROOT
from tests.unit.charts.chart_lab import program
from tests.unit.operator.http.browser import CHROMIUM, browser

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


@pytest.fixture(scope="module")
def command(dist: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """`faultlab`, of the wheel in an empty environment."""
    venv = tmp_path_factory.mktemp("wheel") / "venv"
    subprocess.run([UV, "venv", "--python", sys.executable, venv], check=True)
    subprocess.run([UV, "pip", "install", "--python", venv, dist / f"{NAME}-py3-none-any.whl"], check=True)
    yield str(venv / "bin" / "faultlab")
    shutil.rmtree(venv, ignore_errors=True)


def bare(home: Path) -> dict[str, str]:
    return {"PATH": "/usr/bin:/bin:/usr/sbin:/sbin", "HOME": str(home), "FAULTLAB_HOME": str(home / "lab")}


def test_there_are_sources_a_chart_and_a_site(dist: Path) -> None:
    with tarfile.open(dist / f"{NAME}.tar.gz") as sources:
        names = sources.getnames()
    assert f"{NAME}/docs/navigation.yaml" in names
    assert not [name for name in names if "/node_modules/" in name or "/http/site/" in name]
    assert (dist / "chart" / f"{NAME}.tgz").is_file()
    assert (dist / "site" / "index.html").is_file()


def test_the_wheel_runs_the_demo(command: str, tmp_path: Path) -> None:
    demo = [command, "run", "raft-leader-partition", "--no-open"]
    subprocess.run(demo, cwd=tmp_path, env=bare(tmp_path), check=True)


def opened_by(command: str, topic: str, home: Path) -> str:
    """Returns the address that a person's browser is given."""
    noted, stand_in = home / "address", home / "browser"
    stand_in.write_text(f'#!/bin/sh\nprintf %s "$1" > {noted}.new && mv {noted}.new {noted}\n')
    stand_in.chmod(0o755)
    desktop = bare(home) | {"DISPLAY": ":0", "BROWSER": str(stand_in)}
    terminal, screen = pty.openpty()
    try:
        subprocess.run([command, "docs", topic], cwd=home, env=desktop, stdout=screen, check=True)
    finally:
        os.close(terminal)
        os.close(screen)
    deadline = time.monotonic() + 60
    while not noted.exists():
        assert time.monotonic() < deadline, "no browser was started"
        time.sleep(0.1)
    return noted.read_text()


@pytest.mark.skipif(CHROMIUM is None, reason="needs Chromium")
async def test_the_wheel_opens_the_manual_which_draws_and_asks_no_other_host(
    command: str, tmp_path: Path
) -> None:
    address = await asyncio.to_thread(opened_by, command, "architecture", tmp_path)
    assert address.endswith("/site-packages/faultlab_operator/http/site/architecture.html")
    async with browser(tmp_path / "chromium") as chromium:
        await chromium.open(address)
        await chromium.until("!!document.querySelector('div.mermaid')", 60)
        loaded = await chromium.run("performance.getEntriesByType('resource').map(entry => entry.name)")
        assert [name for name in loaded if not name.startswith("file:")] == []
        assert chromium.complaints == []
