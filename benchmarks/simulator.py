"""Seeds that one process simulates in a minute of CPU time, here and optionally in another checkout.

    python benchmarks/simulator.py
    python benchmarks/simulator.py --against ../older raft=40 shards=20 paxos=10

The two checkouts take turns, seed by seed, so that a busy machine slows both alike. The other one needs its
own `.venv`. Exits with 1 if a seed's hash or coverage marks differ between them.
"""

import argparse
import json
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Final

from faultlab.systems import SIMULATED

from common.arguments import file_argument

DEFAULT_SEEDS: Final = [("raft", 40), ("shards", 20)]
WORKER: Final = """
import json, sys, time
from faultlab.systems.simulations import simulation_of

for line in sys.stdin:
    system, seed = line.split()
    run_seed = simulation_of(system).run_seed
    began = time.process_time()
    outcome = run_seed(int(seed), None)
    cpu_s = time.process_time() - began
    print(json.dumps({"cpuS": cpu_s, "run": [outcome.hash, outcome.ok, outcome.marks]}), flush=True)
"""
"""Passed as text, because the other checkout may be older than this program."""


def simulate(worker: subprocess.Popen[str], system: str, seed: int) -> dict[str, Any]:
    assert worker.stdin is not None
    assert worker.stdout is not None
    print(system, seed, file=worker.stdin, flush=True)
    answer = worker.stdout.readline()
    if not answer:
        raise SystemExit(f"seed {seed} of {system} has ended its process")
    result: dict[str, Any] = json.loads(answer)
    return result


def measure(workers: dict[str, subprocess.Popen[str]], system: str, seeds: int) -> dict[str, Any]:
    """Prints one line, and returns each checkout's rate and the seeds whose runs differ."""
    cpu_s = dict.fromkeys(workers, 0.0)
    differing = []
    for seed in range(1, seeds + 1):
        results = {name: simulate(worker, system, seed) for name, worker in workers.items()}
        for name, result in results.items():
            cpu_s[name] += result["cpuS"]
        if any(result["run"] != results["here"]["run"] for result in results.values()):
            differing.append(seed)
    rates = {name: round(60 * seeds / spent_s) for name, spent_s in cpu_s.items()}
    parts = [f"{rate} a minute {name}" for name, rate in rates.items()]
    if "there" in cpu_s:
        parts.append(f"{cpu_s['there'] / cpu_s['here']:.2f} times as many")
        parts.append(f"seeds {differing} differ" if differing else "the same hashes")
    print(f"{system}, {seeds} seeds: {', '.join(parts)}", flush=True)
    return {"system": system, "seeds": seeds, "seedsPerMinute": rates, "differing": differing}


def system_and_seeds(text: str) -> tuple[str, int]:
    system, _, seeds = text.partition("=")
    if system not in SIMULATED or not seeds.isdecimal() or int(seeds) < 1:
        raise argparse.ArgumentTypeError(f"write SYSTEM=SEEDS, such as raft=40, for {', '.join(SIMULATED)}")
    return system, int(seeds)


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument(
        "systems", nargs="*", type=system_and_seeds, metavar="SYSTEM=SEEDS", help="default: raft=40 shards=20"
    )
    parser.add_argument("--against", type=Path, metavar="CHECKOUT", help="another checkout to compare with")
    parser.add_argument("--json", type=file_argument, help="write the results here")
    options = parser.parse_args()
    pythons = {"here": Path(sys.executable)}
    if options.against:
        pythons["there"] = options.against / ".venv/bin/python"
        if not pythons["there"].is_file():
            parser.error(f"{pythons['there']} does not exist; run `make install` in that checkout")
    with ExitStack() as stack:
        workers = {
            # With -I, PYTHONPATH cannot make both import the same checkout.
            name: stack.enter_context(
                subprocess.Popen(
                    [python, "-I", "-c", WORKER], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
                )
            )
            for name, python in pythons.items()
        }
        results = [measure(workers, system, seeds) for system, seeds in options.systems or DEFAULT_SEEDS]
    if options.json:
        options.json.parent.mkdir(parents=True, exist_ok=True)
        options.json.write_text(json.dumps(results, indent=1))
    sys.exit(1 if any(result["differing"] for result in results) else 0)


if __name__ == "__main__":
    main()
