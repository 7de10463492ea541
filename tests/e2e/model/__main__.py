"""Runs the model-based test with many seeds in one world, and carries on after a failure.

It prints a line for each seed. The steps and any failure go into a file for each seed. The exit code is 1 if
any seed has failed.
"""

import argparse
import secrets
import sys
import tempfile
import time
import traceback
from contextlib import redirect_stdout
from pathlib import Path

from tests.e2e.model.steps import DEFAULT_LENGTH, draw_sequence
from tests.e2e.model.systems import TABLE
from tests.e2e.model.trial import Trial
from tests.e2e.model.world import World
from tests.soak.commits import current_commit
from tests.support import ROOT


def parse(argv: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.e2e.model", description=__doc__)
    parser.add_argument(
        "systems", nargs="+", metavar="SYSTEM[:SEED]", help=f"of {', '.join(TABLE)}; SEED is its first seed"
    )
    parser.add_argument("--seeds", type=int, default=1, help="how many for each system (default: 1)")
    parser.add_argument("--steps", type=int, default=DEFAULT_LENGTH, help="fewer give a prefix of a sequence")
    parser.add_argument("--out", type=Path, default=ROOT / "results" / "model", metavar="FOLDER")
    arguments = parser.parse_args(argv)
    if arguments.seeds < 1 or arguments.steps < 1:
        parser.error("--seeds and --steps must be at least 1")
    fresh_seed = secrets.randbelow(10**9)
    arguments.first_seeds = []
    for system in arguments.systems:
        name, _, seed = system.partition(":")
        if name not in TABLE or (seed and not seed.isdecimal()):
            parser.error(f"{system!r} is no system: write one of {', '.join(TABLE)}, or for example raft:7")
        arguments.first_seeds.append((name, int(seed) if seed else fresh_seed))
    return arguments


def run_seed(world: World, name: str, seed: int, steps: int, log: Path) -> str | None:
    """Runs one seed with its output in `log`, and returns the failure's message if it fails."""
    with log.open("w") as file, redirect_stdout(file):
        try:
            Trial(world, TABLE[name], draw_sequence(TABLE[name], seed, steps)).run()
        except Exception as error:
            traceback.print_exc(file=file)
            return str(error)
    return None


def main(argv: list[str]) -> int:
    arguments = parse(argv)
    arguments.out.mkdir(parents=True, exist_ok=True)
    commit = current_commit()
    print("first seeds:", *(f"{name}:{seed}" for name, seed in arguments.first_seeds), flush=True)
    failures = 0
    with tempfile.TemporaryDirectory(prefix="faultlab-model-") as folder:
        world = World(Path(folder) / "home")
        try:
            for offset in range(arguments.seeds):
                for name, first_seed in arguments.first_seeds:
                    seed = first_seed + offset
                    began_at = time.monotonic()
                    failure = run_seed(
                        world, name, seed, arguments.steps, arguments.out / f"{name}-{seed}.log"
                    )
                    outcome = "passed" if failure is None else "FAILED"
                    line = f"{name}:{seed} {outcome} in {time.monotonic() - began_at:.0f} s at {commit}"
                    with (arguments.out / "outcomes.log").open("a") as outcomes:
                        print(line, file=outcomes)
                    print(line, flush=True)
                    if failure is not None:
                        print(failure, flush=True)
                        failures += 1
        finally:
            world.down("--purge")
    print(f"{failures} failed. The steps of each seed are in {arguments.out}")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
