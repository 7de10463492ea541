"""A leader that a partition cuts off is succeeded, and is back among the others soon after the heal."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.deadlines import assert_in_time, retry_if_late
from tests.support.platforms import UNSHARE, require_namespaces

INSIDE = Path(__file__).with_name("healing_inside_namespaces.py")


@pytest.mark.e2e
def test_members_find_each_other_at_once_when_a_partition_ends(tmp_path: Path) -> None:
    """On an idle machine 150 ms. TCP alone, backing off through a cut of 4 s, would take seconds."""
    require_namespaces()
    retry_if_late(lambda scale: _cut_and_heal(tmp_path / f"attempt-{scale}"))


def _cut_and_heal(folder: Path) -> None:
    """Every attempt has the same cut and bounds, because they depend on TCP's timers."""
    folder.mkdir()
    command = [*UNSHARE, sys.executable, str(INSIDE), str(folder)]
    run = subprocess.run(command, capture_output=True, text=True, timeout=90, check=False)
    assert run.returncode == 0, run.stderr + "".join(log.read_text() for log in folder.glob("*.log"))
    measured = json.loads(run.stdout)
    print(measured)
    assert measured["cutOffRole"] != "leader"
    assert_in_time(measured["failoverMs"] < 5000 and measured["healedMs"] < 1000, str(measured))
