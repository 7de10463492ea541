"""The simulators of `make sim`, with many more seeds, and other ones in each run."""

import random
import subprocess

import pytest

from tests.e2e.lab import FAULTLAB

pytestmark = [pytest.mark.soak, pytest.mark.timeout(3600)]
SEEDS = {
    "raft": 2000,
    "shards": 2000,
    "paxos": 2000,
    "leaderless": 2000,
    "byzantine": 400,
    "shop": 400,
    "multileader": 400,
}


@pytest.mark.parametrize("system", SEEDS)
def test_no_seed_violates_an_invariant(system: str, capsys: pytest.CaptureFixture[str]) -> None:
    first_seed = random.SystemRandom().randrange(10**9)
    arguments = ["sim", system, "--first-seed", str(first_seed), "--seeds", str(SEEDS[system]), "--all-marks"]
    command = f"faultlab {' '.join(arguments)}"
    with capsys.disabled():
        print(f"\n{command}")
    done = subprocess.run([*FAULTLAB, *arguments], capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}"
