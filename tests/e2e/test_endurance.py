"""A world that runs one scenario after another holds no more in the end than after its first hour.

The operator keeps the last hour's changes for the live page, so its memory grows for that long. The test
therefore compares the two periods that follow.
"""

import json
import os
import time
from pathlib import Path

import pytest

from tests.e2e.embedded_lab import EmbeddedLab
from tests.soak.usage import Usage, still_growing, usage_of
from tests.support import ROOT

pytestmark = [pytest.mark.e2e, pytest.mark.embedded, pytest.mark.soak, pytest.mark.timeout(3 * 3600)]
MINUTES = float(os.environ.get("FAULTLAB_ENDURANCE_MINUTES") or 100)
"""The operator keeps the last hour for the live page, so its memory can level off only after that."""
CYCLE = (
    "raft-leader-partition",
    "lock-holder-pauses",
    "quorum-last-writer-wins",
    "retry-charges-twice",
    "multi-leader-merge",
    "redis-power-failure",
    "raft-leader-lies",
    "raft-leader-starved",
)
"""All kinds of the agent's faults. They repeat, so that the periods that are compared do the same work."""
MIN_CYCLES = 5
SAMPLES = ROOT / "results" / "endurance.ndjson"


def test_resource_usage_of_operator_and_agent_levels_off(own_lab: EmbeddedLab, tmp_path: Path) -> None:
    started = own_lab.faultlab("up")
    assert started.returncode == 0, started.stderr
    programs = ("faultlab-operator", "faultlab-agent")
    first_pids = [own_lab.pid_of(program) for program in programs]
    SAMPLES.parent.mkdir(exist_ok=True)
    samples: list[Usage] = []
    deadline = time.monotonic() + 60 * MINUTES
    with SAMPLES.open("w") as file:
        while time.monotonic() < deadline or len(samples) < MIN_CYCLES * len(CYCLE):
            name = CYCLE[len(samples) % len(CYCLE)]
            out = tmp_path / f"{len(samples)}-{name}"
            _, verdict = own_lab.run(Path(name), out)
            # test_scenarios.py checks the verdict itself. Here the run only has to have done its work.
            assert any(fault["injectedAt"] for fault in verdict.get("faults", ())), f"see {out}.log"
            samples.append(usage_of(own_lab))
            print(
                json.dumps({"after": name, "verdict": verdict["verdict"], **samples[-1]}),
                file=file,
                flush=True,
            )

    assert [own_lab.pid_of(program) for program in programs] == first_pids, "a restart hides a leak"
    assert still_growing(samples) == {}, f"see {SAMPLES}"
