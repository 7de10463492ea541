"""How the time of `faultlab judge` grows with the length of a run on a service that has many faults.

    python benchmarks/many_faults.py --rounds 3 --json results/benchmarks/many_faults.json

The runs come from a seed: ten users send 100 requests/s, all are served, and a fault of 3 s comes every 10 s.
They expect `errorRate` and `p99` during the faults, and `recovered`. Times are the medians of CPU seconds,
the command's start included. Expected: a request of a longer run costs at most 1.2 times one of the shortest.
"""

import argparse
import json
import random
import statistics
import tempfile
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path
from typing import Any

from long_run import measure

from faultlab.contract.run import FaultRecord, Phase, PhaseRecord
from faultlab.history import Event, write_events
from faultlab.runtime.child_cleanup import end_descendants_with_me
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S, format_wall_ns, parse_wall_ns
from faultlab_operator.runs.record import HISTORY_FILE, RunRecord, write_record

from common.arguments import file_argument

EXPECTED_GROWTH = 1.2
PER_SECOND = 100
USERS = 10
MIN_REQUESTS = 4_000
"""A shorter run has no time for a fault."""
SPEC = {
    "systems": [{"kind": "ExistingSystem", "metadata": {"name": "shop"}, "spec": {"speaks": "http"}}],
    "load": {"system": {"kind": "ExistingSystem", "name": "shop"}, "users": USERS},
    "expect": [
        {"check": "errorRate", "during": "fault", "atMost": "0.05"},
        {"check": "p99", "during": "fault", "atMost": "1s"},
        {"check": "recovered", "atMost": "10s"},
    ],
}


def at(second: int) -> str:
    return format_wall_ns(parse_wall_ns("2026-01-01T00:00:00Z") + second * NS_PER_S)


def write_run(folder: Path, requests: int) -> int:
    """Returns the number of faults."""
    end_s = requests // PER_SECOND
    onsets_s = range(10, end_s - 25, 10)
    faults = tuple(
        FaultRecord(
            f"shop-fault-{nth}", "ProcessFault", at(onset_s), at(onset_s), at(onset_s + 3), at(onset_s + 3),
            does="pauses cache-0", onsets={"cache-0": at(onset_s)}, action="pause", nth=nth,
        )
        for nth, onset_s in enumerate(onsets_s, start=1)
    )  # fmt: skip
    names: list[Phase] = ["WarmUp", "Fault", "Heal", "Settle", "FinalRead"]
    bounds = pairwise(map(at, (0, 9, onsets_s[-1] + 3, onsets_s[-1] + 3, end_s, end_s + 1)))
    phases = tuple(PhaseRecord(name, *times) for name, times in zip(names, bounds, strict=True))
    pause = {"kind": "ProcessFault", "spec": {"action": "pause", "duration": "3s"}}
    spec = {**SPEC, "timeline": [{"at": f"{onset_s - 9}s", "fault": pause} for onset_s in onsets_s]}
    record = RunRecord(
        "shop", "faultlab", "embedded", 1, at(0), spec, phases, faults,
        members={"shop": ("web-0", "cache-0")}, load_started_at=at(0), history_complete=True,
    )  # fmt: skip
    folder.mkdir()
    write_record(folder, record)
    write_events(folder / HISTORY_FILE, served(requests))
    return len(faults)


def served(requests: int) -> Iterator[Event]:
    chance = random.Random(1)
    for number in range(requests):
        user = number % USERS
        start_ns = number * NS_PER_S // PER_SECOND
        yield Event(user, "invoke", "request", "GET /notes", None, start_ns)
        yield Event(user, "ok", "request", "GET /notes", 200, start_ns + chance.randint(1, 9) * NS_PER_MS)


def main() -> None:
    """Judges each length in each round."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--requests", type=int, nargs="+", default=[20_000, 200_000])
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--json", type=file_argument, metavar="FILE")
    arguments = parser.parse_args()
    if min(arguments.requests) < MIN_REQUESTS or arguments.rounds < 1:
        parser.error(f"--requests must be at least {MIN_REQUESTS}, and --rounds at least 1")
    end_descendants_with_me()

    sizes = sorted(set(arguments.requests))
    with tempfile.TemporaryDirectory(prefix="faultlab-many-faults-") as folder:
        faults = {size: write_run(Path(folder, str(size)), size) for size in sizes}
        rounds = [
            {size: measure("judge", str(Path(folder, str(size)))) for size in sizes}
            for _ in range(arguments.rounds)
        ]
    seconds: dict[int, float] = {}
    runs: list[dict[str, Any]] = []
    for size in sizes:
        measurements = [round_[size] for round_ in rounds]
        seconds[size] = statistics.median(measurement["cpuSeconds"] for measurement in measurements)
        runs.append(
            {
                "requests": size,
                "faults": faults[size],
                "passed": all(measurement["exitCode"] == 0 for measurement in measurements),
                "cpuSeconds": seconds[size],
                "timesTheShortest": round(seconds[size] / seconds[sizes[0]], 1),
            }
        )
    print(*map(json.dumps, runs), sep="\n")
    met = all(
        run["passed"] and run["timesTheShortest"] <= EXPECTED_GROWTH * run["requests"] / sizes[0]
        for run in runs
    )
    print("all expectations met" if met else "an expectation was not met")
    if arguments.json:
        arguments.json.parent.mkdir(parents=True, exist_ok=True)
        report = {"benchmark": "many_faults", "runs": runs, "met": met}
        arguments.json.write_text(json.dumps(report, indent=2) + "\n")
    raise SystemExit(0 if met else 1)


if __name__ == "__main__":
    main()
