"""A path that cannot be written is found before the work, and the check leaves nothing behind."""

import argparse
from pathlib import Path

import pytest
import yaml
from rich.console import Console

from faultlab_cli.errors import CliError
from faultlab_cli.files.outputs import check_file, check_folder, check_replaceable
from faultlab_cli.runs.ci import CiReports
from faultlab_cli.simulated import run as simulation
from faultlab_operator.runs.record import ARTIFACTS

from benchmarks.common.arguments import file_argument
from tests.support import ROOT

SCENARIO = ROOT / "chaos" / "scenarios" / "raft-leader-partition.yaml"


def test_a_path_that_can_be_written_is_left_as_it_was(tmp_path: Path) -> None:
    (tmp_path / "old.txt").write_text("old")

    check_folder(tmp_path)
    check_folder(tmp_path / "new" / "folder")
    check_file(tmp_path / "new" / "file.json")
    check_file(tmp_path / "old.txt")
    check_file(Path("/dev/stdout"))

    assert [path.name for path in tmp_path.iterdir()] == ["old.txt"]
    assert (tmp_path / "old.txt").read_text() == "old"


@pytest.mark.parametrize("name", [*ARTIFACTS, "logs.json", "find.json", "found-1.yaml", "trace.txt", "logs"])
def test_a_folder_is_refused_if_results_could_replace_a_file_of_the_users(tmp_path: Path, name: str) -> None:
    (tmp_path / name).write_text('{"verdict": "mine"}')
    with pytest.raises(CliError, match=name):
        check_folder(tmp_path)


@pytest.mark.parametrize("option", ["junit", "summary"])
def test_a_report_replaces_only_an_earlier_report(tmp_path: Path, option: str) -> None:
    file = tmp_path / "report"
    reports = CiReports(**{option: file})
    reports.write_failure("demo", "no reason")
    reports.check()
    file.write_text("# My project\n")
    with pytest.raises(CliError, match="did not write"), reports.report_errors("demo"):
        pytest.fail("the work has begun")
    assert file.read_text() == "# My project\n"


@pytest.mark.slow
def test_the_results_of_an_earlier_run_may_be_replaced(tmp_path: Path) -> None:
    document = yaml.safe_load(SCENARIO.read_text())
    simulation.simulate_scenario(document, namespace=None, out=tmp_path, seed=1, console=Console(quiet=True))
    check_folder(tmp_path)
    for name in ("verdict.json", "run.json", "report.html"):
        check_replaceable(tmp_path / name)
    (tmp_path / "verdict.json").write_text("My own verdict")
    with pytest.raises(CliError, match=r"verdict\.json"):
        check_folder(tmp_path)


def test_two_reports_cannot_share_a_file(tmp_path: Path) -> None:
    with pytest.raises(CliError, match="both name"):
        CiReports(tmp_path / "same", tmp_path / "same").check()


@pytest.mark.parametrize("path", ["/proc/x", "/proc/x/y.json", "/proc"])
def test_benchmarks_refuse_a_file_that_cannot_be_written(path: str) -> None:
    with pytest.raises(argparse.ArgumentTypeError, match=path):
        file_argument(path)


def test_a_simulation_does_not_begin_without_a_folder_for_its_files(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(simulation, "SimulatedEnvironment", lambda *_: pytest.fail("the work has begun"))
    document = yaml.safe_load(SCENARIO.read_text())

    with pytest.raises(CliError, match=r"written.*/proc/x"):
        simulation.simulate_scenario(
            document, namespace=None, out=Path("/proc/x"), seed=1, console=Console(quiet=True)
        )
