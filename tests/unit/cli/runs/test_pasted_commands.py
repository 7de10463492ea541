"""The commands of a simulated run's report work when a shell runs them in the run's folder."""

import copy
import json
from pathlib import Path

import pytest
import yaml
from typer.testing import CliRunner

from faultlab_cli.main import app

from tests.support.pasting import list_commands, paste
from tests.unit.cli.test_alternatives import STALE

pytestmark = pytest.mark.slow


def read_summary(folder: Path) -> dict:
    return json.loads((folder / "verdict.json").read_text())["lesson"]


def test_a_run_is_repeated_and_remedied_without_the_users_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    file = Path("it's $(mine).yaml")
    file.write_text(yaml.safe_dump(STALE))
    folder = tmp_path / "a 'run'"
    options = ["--world", "simulation", "--set", "load.users=5", "--out", str(folder), "--summary", "job.md"]
    ended = CliRunner().invoke(app, ["run", str(file), *options])
    assert ended.exit_code == 0, ended.output
    for summary in (ended.output, Path("job.md").read_text(), (folder / "report.html").read_text()):
        assert "--set load.users=5" in summary.partition("Run with")[2].splitlines()[0]
    file.unlink()

    remedy, again = list_commands(folder)
    repeated = paste(again, folder)
    assert (repeated / "history.ndjson").read_bytes() == (folder / "history.ndjson").read_bytes()
    compared = CliRunner().invoke(app, ["compare", str(folder), str(repeated), "--output", "json"])
    assert json.loads(compared.stdout)["settings"] == []
    summary = read_summary(paste(remedy, folder))
    assert (summary["tone"], summary["settings"]) == ("prevented", ["reads=linearizable"])


def test_a_remedy_in_another_file_is_found_from_the_runs_folder(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    project = tmp_path / 'my "project"'
    project.mkdir()
    monkeypatch.chdir(project)
    stale = copy.deepcopy(STALE)
    stale["spec"]["alternatives"] = [{"title": "Fresh", "scenario": "fresh", "prevents": ["staleRead"]}]
    Path("stale.yaml").write_text(yaml.safe_dump(stale))
    fresh = copy.deepcopy(STALE) | {"metadata": {"name": "fresh"}}
    fresh["spec"] |= {"expect": [{"check": "linearizable"}], "alternatives": None}
    fresh["spec"]["systems"][0]["spec"]["reads"] = "linearizable"
    Path("fresh.yaml").write_text(yaml.safe_dump(fresh))
    folder = tmp_path / "run"
    ended = CliRunner().invoke(app, ["run", "stale.yaml", "--world", "simulation", "--out", str(folder)])
    assert ended.exit_code == 0, ended.output
    assert read_summary(paste(list_commands(folder)[0], folder))["title"] == "fresh"
