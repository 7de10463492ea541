"""The CPU time that logs, response bodies and resource samples add to a run. Goal: at most 5 %.

    python benchmarks/diagnostics.py --rounds 3 --json results/benchmarks/diagnostics.json

Runs with and without diagnostics alternate in one embedded world, at a fixed request rate. A round takes
about two minutes. The CPU time is the whole machine's, because the kernel credits nobody with the processes
that die with their container. Run it on an otherwise idle machine.
"""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

import psutil
import yaml

from faultlab.runtime.child_cleanup import end_descendants_with_me
from faultlab_cli.bundled.library import SCENARIOS
from faultlab_cli.world import lab
from faultlab_operator.judge.verdict_file import read_verdict
from faultlab_operator.runs.record import HISTORY_FILE

from common.arguments import file_argument

MAX_OVERHEAD = 0.05
RUN_TIMEOUT_S = 150
SWITCHES = ("logs", "responseBodies", "resourceUsage")
EXPECTED_VERDICTS = {"demo": "Pass", "service": "Fail"}


@dataclass(frozen=True)
class Measurement:
    cpu_s: float
    wall_s: float
    operations: int
    """Should be alike in all runs of a subject. The lab lowers a store's rate on a slow machine."""


def load_scenario(subject: str) -> Any:
    if subject == "demo":
        return yaml.safe_load(SCENARIOS.read_text("raft-leader-partition"))
    return yaml.safe_load(Path(__file__).with_name("diagnostics_service.yaml").read_text())


def read_machine_cpu_s() -> float:
    times = psutil.cpu_times()
    return float(times.user + times.nice + times.system + times.irq + times.softirq)


def measure_run(subject: str, *, enabled: bool) -> Measurement:
    """Measures one `faultlab run`. Exits if its verdict is not the expected one."""
    scenario = load_scenario(subject)
    scenario["spec"] |= {"seed": 1, "diagnostics": dict.fromkeys(SWITCHES, enabled)}
    with tempfile.TemporaryDirectory() as scratch:
        manifest = Path(scratch, "scenario.yaml")
        out = Path(scratch, "run")
        manifest.write_text(yaml.safe_dump(scenario))
        program = Path(sys.executable).with_name("faultlab")
        log = Path(scratch, "output.log")
        command = [str(program), "run", str(manifest), "--world", "embedded", "--out", str(out)]
        start_cpu_s = read_machine_cpu_s()
        start_s = time.monotonic()
        with log.open("w") as output, suppress(subprocess.TimeoutExpired):
            subprocess.run(command, stdout=output, stderr=output, timeout=RUN_TIMEOUT_S, check=False)
        time.sleep(2)  # Removing the pods belongs to this run, not to the next.
        cpu_s = read_machine_cpu_s() - start_cpu_s
        wall_s = time.monotonic() - start_s
        verdict = read_verdict(out)
        if verdict is None or verdict.verdict != EXPECTED_VERDICTS[subject]:
            raise SystemExit(f"{log.read_text()}\n{subject}: expected {EXPECTED_VERDICTS[subject]}")
        return Measurement(cpu_s, wall_s, (out / HISTORY_FILE).read_bytes().count(b'"invoke"'))


def compare(subject: str, rounds: int) -> dict[str, Any]:
    """Prints and returns all measurements of a subject, and the median of the rounds' overheads."""
    pairs = []
    overheads = []
    for number in range(rounds):
        pair = {}
        for variant in ("without", "with") if number % 2 else ("with", "without"):
            run = pair[variant] = measure_run(subject, enabled=variant == "with")
            figures = f"{run.cpu_s:.2f} CPU s in {run.wall_s:.1f} s, {run.operations:,} operations"
            print(f"{subject} {variant:7} {figures}", flush=True)
        overheads.append(pair["with"].cpu_s / pair["without"].cpu_s - 1)
        pairs.append({variant: asdict(run) for variant, run in pair.items()})
    overhead = statistics.median(overheads)
    goal = f"goal of {MAX_OVERHEAD:.0%} {'met' if overhead <= MAX_OVERHEAD else 'missed'}"
    print(f"{subject}: {overhead:+.1%} ({min(overheads):+.1%} to {max(overheads):+.1%}), {goal}", flush=True)
    return {"overhead": overhead, "rounds": pairs}


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--only", choices=EXPECTED_VERDICTS, help="measure one subject")
    parser.add_argument("--json", type=file_argument, help="write the results here")
    options = parser.parse_args()
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    subjects = [options.only] if options.only else list(EXPECTED_VERDICTS)
    end_descendants_with_me()
    with tempfile.TemporaryDirectory() as home:
        os.environ["FAULTLAB_HOME"] = home
        lab.start(persist=True)
        try:
            measure_run(subjects[-1], enabled=True)  # The first run also pays for the operator's start.
            results = {subject: compare(subject, options.rounds) for subject in subjects}
        finally:
            lab.stop(purge=True)
    if options.json:
        options.json.parent.mkdir(parents=True, exist_ok=True)
        options.json.write_text(json.dumps(results, indent=1))


if __name__ == "__main__":
    main()
