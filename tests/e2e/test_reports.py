"""A run that was made by `apply` alone can be read afterwards, also without its Scenario."""

import json
import os
import shlex
from pathlib import Path

import pytest
import yaml

from tests.e2e.lab import NEEDS_A_CORE, ROOT, Lab
from tests.support.pasting import list_commands, paste
from tests.support.polling import wait_until

pytestmark = pytest.mark.e2e
QUICK = ROOT / "tests" / "e2e" / "scenarios" / "quick.yaml"
NAME = "quick"
FILES = {"events.ndjson", "history.ndjson", "report.html", "repeat.yaml", "seconds.csv", "verdict.json"}


@NEEDS_A_CORE
def test_an_applied_run_is_undisturbed_by_a_second_and_reported_also_after_its_scenario_is_deleted(
    world_lab: Lab, namespace: str, tmp_path: Path
) -> None:
    def phase() -> str | None:
        return world_lab.status_of("scenario", NAME, namespace).get("phase")

    scenario = yaml.safe_load(QUICK.read_text())
    assert world_lab.apply(tmp_path, namespace, scenario).returncode == 0
    early = world_lab.faultlab("report", NAME, "-n", namespace, "--no-open")
    assert early.returncode == 2
    assert "Traceback" not in early.stderr
    wait_until(lambda: phase() not in (None, "Pending"), "the run is under way", 60)
    second = world_lab.faultlab("run", str(QUICK), "-n", namespace, "--out", str(tmp_path / "refused"))
    assert second.returncode == 2
    assert "is running" in second.stderr
    wait_until(lambda: phase() == "Done", "the run is Done", 110)
    verdict = _report(world_lab, namespace, tmp_path / "first")
    assert verdict["verdict"] == "Pass"
    deleted = world_lab.faultlab("delete", "scenario", NAME, "-n", namespace)
    assert deleted.returncode == 0, deleted.stderr
    assert _report(world_lab, namespace, tmp_path / "second", "--exit-code") == verdict
    listed = world_lab.faultlab("report", "-n", namespace)
    assert [line.split()[:2] for line in listed.stdout.splitlines()[1:]] == [[namespace, NAME]]
    assert "Pass" in listed.stdout


@pytest.mark.soak
def test_a_fetched_run_is_repeated_by_the_command_in_its_report(
    world_lab: Lab, namespace: str, tmp_path: Path
) -> None:
    assert world_lab.apply(tmp_path, namespace, yaml.safe_load(QUICK.read_text())).returncode == 0
    wait_until(lambda: world_lab.status_of("scenario", NAME, namespace).get("phase") == "Done", "Done", 170)
    folder = tmp_path / "fetched"
    seed = _report(world_lab, namespace, folder)["seed"]
    command = shlex.join([*shlex.split(list_commands(folder)[-1]), *world_lab.cluster_options()])
    repeated = json.loads((paste(command, folder, world_lab.environment) / "verdict.json").read_text())
    assert (repeated["namespace"], repeated["seed"]) == (namespace, seed)


def _report(lab: Lab, namespace: str, out: Path, *more: str) -> dict[str, object]:
    """The verdict that `faultlab report` brings, beside the other files and on the screen."""
    ended = lab.faultlab("report", NAME, "-n", namespace, "--out", str(out), "--no-open", *more)
    assert ended.returncode == 0, ended.stderr
    assert "PASS" in ended.stdout
    assert set(os.listdir(out)) >= FILES
    verdict: dict[str, object] = json.loads((out / "verdict.json").read_text())
    return verdict


def test_a_run_that_never_was_is_a_sentence(world_lab: Lab, tmp_path: Path) -> None:
    ended = world_lab.faultlab("report", "never", "--out", str(tmp_path / "out"), "--no-open")
    assert ended.returncode == 2
    assert "has no stored run of faultlab/never" in ended.stderr
    assert not (tmp_path / "out").exists()
