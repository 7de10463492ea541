"""The first two waits of a new user, in this checkout and in another one.

    python benchmarks/waits.py --before OTHER_CHECKOUT --rounds 3 --demos 1

A round measures the time from `faultlab run` to the load's first request, without a running world. It uses
each checkout's own .venv. A demo is `make demo` in a new clone of the checkout's last commit, with empty
caches and without uv, so it downloads all packages. The checkouts take turns, so both meet the same machine.
"""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from datetime import datetime
from pathlib import Path
from typing import Final

from faultlab.runtime.child_cleanup import end_descendants_with_me

from common.arguments import file_argument

ROOT: Final = Path(__file__).resolve().parents[1]
SCENARIO: Final = "raft-leader-partition"
SHORTENED: Final = (
    "warmUp.duration=1s",
    "timeline.0.at=0s",
    "timeline.0.fault.spec.duration=1s",
    "settle=1s",
)
"""Nothing after the first request is measured, and the verdict does not matter."""
TIMEOUT_S: Final = 900


def first_request(checkout: Path, folder: Path) -> dict[str, float]:
    """Seconds from the command's start to the first request."""
    out = folder / "out"
    command = [str(checkout / ".venv/bin/faultlab"), "run", SCENARIO, "--no-open", "--out", str(out)]
    command += [f"--set={setting}" for setting in SHORTENED]
    environment = dict(os.environ, FAULTLAB_HOME=str(folder / "home"))
    begun = time.time()
    ran = subprocess.run(
        command, env=environment, capture_output=True, text=True, timeout=TIMEOUT_S, check=False
    )
    if not (out / "history.ndjson").exists():
        raise SystemExit(f"the run of {checkout} left no history:\n{ran.stdout}{ran.stderr}")
    record = json.loads((out / "run.json").read_text())
    return {
        "toScenarioS": _unix_time(record["startedAt"]) - begun,
        "toHealthyS": _unix_time(_phase_start(record["phases"], "WarmUp")) - begun,
        "toFirstRequestS": _unix_time(record["loadStartedAt"]) + _first_invocation_s(out) - begun,
    }


def demo(checkout: Path, folder: Path) -> dict[str, float]:
    """Seconds from the start of `make demo` to the end of its installation, and to its own end."""
    clone = folder / "clone"
    subprocess.run(["git", "clone", "--quiet", str(checkout), str(clone)], check=True)
    without_uv = [directory for directory in os.get_exec_path() if not (Path(directory) / "uv").exists()]
    environment = dict(os.environ, FAULTLAB_HOME=str(folder / "home"), PATH=os.pathsep.join(without_uv))
    for cache in ("XDG_CACHE_HOME", "UV_CACHE_DIR", "PIP_CACHE_DIR"):
        environment[cache] = str(folder / cache.lower())
    command = ["make", "-C", str(clone), "demo", "OPEN=no", f"PYTHON={Path(sys.executable).resolve()}"]
    begun = time.time()
    ran = subprocess.run(
        command, env=environment, capture_output=True, text=True, timeout=TIMEOUT_S, check=False
    )
    ended = time.time()
    if ran.returncode:
        raise SystemExit(f"the demo of {checkout} did not pass:\n{ran.stdout}{ran.stderr}")
    return {"installS": (clone / ".venv/.runs").stat().st_mtime - begun, "demoS": ended - begun}


def _unix_time(wall_time: str) -> float:
    return datetime.fromisoformat(wall_time).timestamp()


def _phase_start(phases: list[dict[str, str]], name: str) -> str:
    return next(phase["startedAt"] for phase in phases if phase["name"] == name)


def _first_invocation_s(out: Path) -> float:
    """Returns the time of the first invocation, in seconds on the history's clock."""
    with (out / "history.ndjson").open() as history:
        events = map(json.loads, history)
        return float(next(event["time"] for event in events if event["type"] == "invoke")) / 1e9


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--before", type=Path, help="the checkout to compare with")
    parser.add_argument("--rounds", type=int, default=3, help="runs to the first request, for each checkout")
    parser.add_argument("--demos", type=int, default=0, help="demos from a clean clone, for each checkout")
    parser.add_argument("--json", type=file_argument, help="write the results here")
    options = parser.parse_args()
    checkouts = {"before": options.before.resolve(), "now": ROOT} if options.before else {"now": ROOT}
    for checkout in checkouts.values():
        if not (checkout / ".venv/bin/faultlab").exists():
            parser.error(f"{checkout} has no installed lab: run `make install` there")
    end_descendants_with_me()
    measured: dict[str, dict[str, list[float]]] = {}
    for measure in [first_request] * options.rounds + [demo] * options.demos:
        for name, checkout in checkouts.items():
            with tempfile.TemporaryDirectory() as folder:
                figures = measure(checkout, Path(folder))
            print(f"{name}: " + ", ".join(f"{key} {value:.1f}" for key, value in figures.items()), flush=True)
            for key, value in figures.items():
                measured.setdefault(key, {}).setdefault(name, []).append(value)
    results = {}
    for key, by_checkout in measured.items():
        medians = {name: round(statistics.median(values), 2) for name, values in by_checkout.items()}
        if options.before:
            medians["ratio"] = round(medians["now"] / medians["before"], 2)
        results[key] = medians
        print(f"median {key}: " + ", ".join(f"{name} {value}" for name, value in medians.items()))
    if options.json:
        options.json.parent.mkdir(parents=True, exist_ok=True)
        options.json.write_text(json.dumps(results, indent=1))


if __name__ == "__main__":
    main()
