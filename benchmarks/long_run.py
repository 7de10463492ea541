"""Time and memory of `faultlab judge` and `faultlab check` as a run gets longer.

    python benchmarks/long_run.py --operations 100000 1000000 10000000 --json results/benchmarks/long_run.json

Simulates raft-leader-partition once, and lengthens its settling by repeating its history on the same 50 keys
with new values. Memory is the peak of the resident sets of all processes together. Expected: every run passes
in under 1 GB, and no operation costs more than 1.5 times as much CPU time as one of the shortest run.
From a million operations on, `judge` takes at most 1.5 times as much CPU time as `check`.
Ten million operations need 6 GB in the temporary directory.
"""

import argparse
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import psutil
from msgspec.structs import replace

from faultlab.history import Event, read_events, write_events
from faultlab.runtime.child_cleanup import end_descendants_with_me
from faultlab_operator.common.times import format_wall_ns, parse_wall_ns
from faultlab_operator.runs.reading import read_record
from faultlab_operator.runs.record import HISTORY_FILE, write_record

from common.arguments import file_argument

FAULTLAB = str(Path(sys.executable).with_name("faultlab"))
EXPECTED_MB = 1000
EXPECTED_GROWTH = 1.5
EXPECTED_JUDGE_TO_CHECK = 1.5
RATIO_FROM_OPERATIONS = 1_000_000
"""The length from which `judge` and `check` are compared.

Below it, start-up and the report weigh too much.
"""


def lengthen(short: Path, long: Path, operations: int) -> int:
    """Writes a run of at least so many operations, and returns their number."""
    shutil.copytree(short, long, dirs_exist_ok=True)
    events = [event for event in read_events(short / HISTORY_FILE) if isinstance(event.process, int)]
    per_copy = sum(event.type == "invoke" for event in events)
    copies = -(-operations // per_copy)
    period_ns = events[-1].time + 1_000_000
    write_events(long / HISTORY_FILE, repeated(events, copies, period_ns))
    record = read_record(short)
    settled = next(phase.started_at for phase in record.phases if phase.name == "Settle")

    def later(wall_time: str) -> str:
        return (
            format_wall_ns(parse_wall_ns(wall_time) + (copies - 1) * period_ns)
            if wall_time > settled
            else wall_time
        )

    phases = tuple(
        replace(phase, started_at=later(phase.started_at), ended_at=phase.ended_at and later(phase.ended_at))
        for phase in record.phases
    )
    write_record(long, replace(record, phases=phases))
    return copies * per_copy


def repeated(events: list[Event], copies: int, period_ns: int) -> Iterator[Event]:
    """Where the original read null, a copy reads the value that the previous copy left."""
    final = {event.key: event.value for event in events if event.f == "read" and event.type == "ok"}
    processes = 1 + max(int(event.process) for event in events)
    last_term = max(event.term or 0 for event in events)
    for copy in range(copies):
        shift_ns = copy * period_ns
        for event in events:
            value = event.value
            if isinstance(value, list):
                value = [f"{copy}.{element}" for element in value]
            elif value is not None:
                value = f"{copy}.{value}"
            elif copy and event.type == "ok" and final[event.key] is not None:
                value = f"{copy - 1}.{final[event.key]}"
            yield replace(
                event,
                process=int(event.process) + copy * processes,
                value=value,
                time=event.time + shift_ns,
                intended=event.intended and event.intended + shift_ns,
                term=last_term if copy and event.term else event.term,
            )


def measure(*arguments: str) -> dict[str, Any]:
    """Runs `faultlab` once. CPU time includes its workers."""
    before = os.times()
    peak = 0
    with psutil.Popen([FAULTLAB, *arguments], stdout=subprocess.DEVNULL) as process:
        while process.poll() is None:
            with suppress(psutil.NoSuchProcess):
                peak = max(peak, sum(member.memory_info().rss for member in (process, *process.children())))
            time.sleep(0.2)
    after = os.times()
    return {
        "exitCode": process.returncode,
        "seconds": round(after.elapsed - before.elapsed, 1),
        "cpuSeconds": round(
            after.children_user + after.children_system - before.children_user - before.children_system, 1
        ),
        "peakMb": round(peak / 1e6),
    }


def compare(run: Path, rounds: int) -> dict[str, Any]:
    """Alternates the two commands. A ratio is taken within each round, because a machine's speed drifts."""
    judged = []
    checked = []
    for _ in range(rounds):
        judged.append(measure("judge", str(run)))
        checked.append(measure("check", str(run / HISTORY_FILE), "--model", "mixed"))
    ratios = {}
    for unit in ("seconds", "cpuSeconds"):
        by_round = [judge[unit] / check[unit] for judge, check in zip(judged, checked, strict=True)]
        ratios[unit] = round(statistics.median(by_round), 2)
    return {"judge": medians(judged), "check": medians(checked), "judgeToCheck": ratios}


def medians(rounds: list[dict[str, Any]]) -> dict[str, Any]:
    """Returns the median of each figure. The exit code is that of the first round that failed."""
    figures = {name: statistics.median(round_[name] for round_ in rounds) for name in rounds[0]}
    figures["exitCode"] = next((round_["exitCode"] for round_ in rounds if round_["exitCode"]), 0)
    return figures


def main() -> None:
    """Measures each length, shortest first."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--operations", type=int, nargs="+", default=[100_000, 1_000_000, 10_000_000])
    parser.add_argument("--rounds", type=int, default=1, help="of each command at each length; medians count")
    parser.add_argument("--json", type=file_argument, metavar="FILE")
    arguments = parser.parse_args()
    if min(*arguments.operations, arguments.rounds) < 1:
        parser.error("--operations and --rounds must be positive")
    end_descendants_with_me()

    runs: list[dict[str, Any]] = []
    with tempfile.TemporaryDirectory(prefix="faultlab-long-run-") as folder:
        short = Path(folder, "short")
        long = Path(folder, "long")
        simulate = ["run", "raft-leader-partition", "--world", "simulation", "--no-open", "--out", str(short)]
        simulate += ["--set=load.arrival.operationsPerSecond=600"]
        simulate += ["--set=load.mix={read: 40, write: 45, cas: 15}"]
        subprocess.run([FAULTLAB, *simulate], stdout=subprocess.DEVNULL, check=True)
        for operations in sorted(arguments.operations):
            count = lengthen(short, long, operations)
            history_mb = round((long / HISTORY_FILE).stat().st_size / 1e6)
            runs.append({"operations": count, "historyMb": history_mb, **compare(long, arguments.rounds)})
            print(json.dumps(runs[-1]), flush=True)
    met = True
    for run in runs:
        max_growth = EXPECTED_GROWTH * run["operations"] / runs[0]["operations"]
        for command in ("judge", "check"):
            met = met and (
                run[command]["exitCode"] == 0
                and run[command]["peakMb"] < EXPECTED_MB
                and run[command]["cpuSeconds"] / runs[0][command]["cpuSeconds"] <= max_growth
            )
    for run in runs:
        if run["operations"] >= RATIO_FROM_OPERATIONS:
            ratio = run["judgeToCheck"]["cpuSeconds"]
            met &= ratio <= EXPECTED_JUDGE_TO_CHECK
            print(
                f"{run['operations']:,} operations: judge takes {ratio:.2f} times the CPU time of check; "
                f"expected at most {EXPECTED_JUDGE_TO_CHECK}"
            )
    print("all expectations met" if met else "an expectation was not met")
    if arguments.json:
        report = {"benchmark": "long_run", "cpus": os.cpu_count(), "runs": runs, "met": met}
        arguments.json.parent.mkdir(parents=True, exist_ok=True)
        arguments.json.write_text(json.dumps(report, indent=2) + "\n")
    raise SystemExit(0 if met else 1)


if __name__ == "__main__":
    main()
