"""The commands in the reports of a search on a Compose file work when they are pasted in their folders."""

import json
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from tests.e2e.lab import Lab
from tests.support.pasting import list_commands, paste

LOCUSTFILE = """
from pathlib import Path

import requests
from locust import HttpUser, constant_pacing, events, task

PAGE = Path("page.txt").read_text()


class Visitor(HttpUser):
    wait_time = constant_pacing(0.1)

    @task
    def visit(self):
        self.client.get("/")


@events.test_stop.add_listener
def the_page_exists(environment, **_):
    assert requests.get(environment.host + PAGE, timeout=5).ok, "the page is missing"
"""
"""Its audit fails without any fault, so the search is short. A run does not store its data file."""


@pytest.mark.e2e
@pytest.mark.soak
@pytest.mark.timeout(600)
def test_a_finding_and_its_runs_are_repeated_from_their_own_folders(world_lab: Lab, tmp_path: Path) -> None:
    project = tmp_path / "Bob's shop"
    project.mkdir()
    web = {
        "image": "python:3.15-slim",
        "command": ["python", "-m", "http.server", "-d", "/tmp"],
        "ports": ["8000:8000"],
        "stop_grace_period": "1s",
    }
    (project / "compose.yaml").write_text(yaml.safe_dump({"name": "shop", "services": {"web": web}}))
    (project / "load.py").write_text(LOCUSTFILE)
    (project / "page.txt").write_text("/missing")
    folder = tmp_path / "a search"
    arguments = ["find", "compose.yaml", "--locustfile", "load.py", "--budget=30s", "--out", str(folder)]
    search = subprocess.run(
        [Path(sys.executable).with_name("faultlab"), *arguments, *world_lab.cluster_options()],
        cwd=project,
        env=world_lab.environment,
        capture_output=True,
        text=True,
    )
    assert search.returncode == 1, search.stdout + search.stderr
    (finding,) = json.loads((folder / "find.json").read_text())["findings"]
    assert f"Repeat it:  {finding['command']}\n" in search.stdout
    first_run = folder / "runs" / finding["run"]
    assert 'href="../../report.html"' in (first_run / "report.html").read_text()

    def repeat(source: Path) -> Path:
        command = list_commands(source)[-1]
        assert "--allow-outside" not in command
        repeated = paste(command, source, world_lab.environment, exits=1)
        assert "the page is missing" in (repeated / "verdict.json").read_text()
        return repeated

    repeat(first_run)
    by_compose_run = repeat(folder)
    compared = world_lab.faultlab("compare", str(by_compose_run), str(repeat(by_compose_run)), "-o", "json")
    assert json.loads(compared.stdout)["settings"] == []
