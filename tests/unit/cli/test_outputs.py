"""A path that cannot be written is found before the work, and the check leaves nothing behind."""

import argparse
from pathlib import Path

import pytest
import yaml
from rich.console import Console

from faultlab_cli.errors import CliError
from faultlab_cli.outputs import check_file, check_folder
from faultlab_cli.simulated import run as simulation

from benchmarks.common.arguments import file_argument
from tests.support import ROOT

SCENARIO = ROOT / "chaos" / "scenarios" / "raft-leader-partition.yaml"


def test_a_path_that_can_be_written_is_left_as_it_was(tmp_path: Path) -> None:
    (tmp_path / "old.json").write_text("old")

    check_folder(tmp_path)
    check_folder(tmp_path / "new" / "folder")
    check_file(tmp_path / "new" / "file.json")
    check_file(tmp_path / "old.json")
    check_file(Path("/dev/stdout"))

    assert [path.name for path in tmp_path.iterdir()] == ["old.json"]
    assert (tmp_path / "old.json").read_text() == "old"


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
