"""What a reader can do who has only the simulator: the tutorial, and the scenarios that are listed."""

import json
from pathlib import Path

import pytest
from rich.console import Console
from typer.testing import CliRunner

from faultlab_cli.bundled.library import SCENARIOS
from faultlab_cli.doctor.check import Machine
from faultlab_cli.errors import CliError
from faultlab_cli.main import app
from faultlab_cli.runs.scenario_file import load_scenario
from faultlab_cli.simulated import run

from tests.support.manual_pages import DOCS, blocks, commands
from tests.support.sentences import assert_mentions

pytestmark = pytest.mark.slow

TUTORIAL = "tutorial.md"


def test_the_first_scenario_can_be_finished(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    *parts, whole = blocks(TUTORIAL, "yaml")
    runs = [command for command in commands(DOCS / TUTORIAL) if command.startswith("faultlab run first")]
    results = []
    for step, (manifest, command) in enumerate(zip(("".join(parts), whole, whole), runs, strict=True)):
        Path("first.yaml").write_text(manifest)
        result = CliRunner().invoke(app, [*command.split()[1:], "--world", "simulation", "--out", str(step)])
        verdict = json.loads(Path(str(step), "verdict.json").read_text())
        results.append((result.exit_code, len(verdict["faults"])))

    assert results == [(0, 1), (0, 2), (1, 2)]


def test_only_scenarios_that_the_simulator_accepts_are_listed() -> None:
    result = CliRunner().invoke(app, ["scenarios", "simulated", "-o", "json"])

    names = {entry["name"] for entry in json.loads(result.stdout)}
    assert {"raft-leader-partition", "raft-lossy-network"} <= names
    assert not names & {"raft-leader-paused", "flapping-link", "fallacy-reliable", "postgres-async-failover"}


def refuse_a_pause() -> str:
    document = load_scenario(SCENARIOS.folder / "raft-leader-paused.yaml")
    with pytest.raises(CliError) as refusal:
        run.simulate_scenario(document, namespace=None, out=None, seed=1, console=Console())
    return str(refusal.value)


def test_a_refusal_on_a_mac_advises_a_cluster(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Machine, "get_system", lambda _: "Darwin")
    assert_mentions(refuse_a_pause(), "ProcessFault", "macOS", "kind-up", absent="embedded")


def test_a_refusal_advises_the_embedded_world_where_it_can_run(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(run, "find_obstacle", lambda: None)
    assert_mentions(refuse_a_pause(), "ProcessFault", "--world embedded")
