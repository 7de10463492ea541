"""tools/demo.py, by which `make demo` chooses between real processes and the simulator."""

import runpy

import pytest

from faultlab_cli.doctor import namespaces
from faultlab_cli.doctor.namespaces import Obstacle

from tests.support import ROOT

DEMO = ROOT / "tools" / "demo.py"
OBSTACLE = Obstacle("namespaces are refused", "allow them")


def demo_command(monkeypatch, obstacle, scenario):
    started = []
    monkeypatch.setattr(namespaces, "find_obstacle", lambda: obstacle)
    monkeypatch.setattr("os.execv", lambda _, command: started.extend(command[1:]))
    runpy.run_path(str(DEMO))["main"](scenario, "--no-open")
    return started


def test_without_namespaces_the_demo_is_simulated_and_names_the_remedy_twice(monkeypatch, capsys):
    command = demo_command(monkeypatch, OBSTACLE, "raft-leader-partition")
    assert command[:5] == ["run", "raft-leader-partition", "--no-open", "--world", "simulation"]
    assert command[5:] == ["--next-step", "For real processes: allow them"]
    notice = capsys.readouterr().out
    assert OBSTACLE.reason in notice
    assert OBSTACLE.remedy in notice


@pytest.mark.parametrize(
    ("obstacle", "scenario"), [(None, "raft-leader-partition"), (OBSTACLE, "lock-holder-pauses")]
)
def test_nothing_else_is_switched_to_the_simulator(monkeypatch, capsys, obstacle, scenario):
    assert demo_command(monkeypatch, obstacle, scenario) == ["run", scenario, "--no-open"]
    assert capsys.readouterr().out == ""
