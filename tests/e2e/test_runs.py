"""Two runs at once in one world."""

import subprocess
from pathlib import Path

import pytest

from tests.e2e.lab import NEEDS_A_CORE, ROOT, Lab

pytestmark = pytest.mark.e2e
QUICK = ROOT / "tests" / "e2e" / "scenarios" / "quick.yaml"


@NEEDS_A_CORE
@pytest.mark.extended
def test_two_scenarios_in_two_namespaces_run_at_once(world_lab: Lab, tmp_path: Path) -> None:
    runs: list[subprocess.Popen[str]] = []
    # The two share the cores for which the scenario's load is sized.
    half = ("--set", "load.arrival.operationsPerSecond=250")
    try:
        for name in ("left", "right"):
            out = str(tmp_path / name)
            runs += [world_lab.begin("run", str(QUICK), "-n", f"at-once-{name}", "--out", out, *half)]
        outputs = [run.communicate(timeout=120)[0] for run in runs]
    finally:
        for run in runs:
            if run.poll() is None:
                run.kill()
        for name in ("left", "right"):
            world_lab.begin_to_delete_namespace(f"at-once-{name}")
    assert [run.returncode for run in runs] == [0, 0], "\n".join(outputs)
