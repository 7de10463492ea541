"""What the operator and its judge need for a Scenario whose load has worker pods, in the embedded world."""

import json
import tempfile
import time
from bisect import bisect_left
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from typing import NamedTuple

import psutil
from cpu_time import CHECKOUT, Lab
from side_by_side.processes import BenchmarkError

from faultlab_cli.lock.process_tree import become_subreaper

RATE = 1500
LOADED_S = 10
SAMPLE_PERIOD_S = 0.1


class Sample(NamedTuple):
    """One reading of the operator's process."""

    wall_s: float
    cpu_s: float
    judges_cpu_s: float
    """Of its children that have ended."""
    mib: float


def measure_operator(counts: list[int]) -> dict[str, dict[str, float]]:
    """Returns the operator's figures for each number of worker pods. Each run has a new world."""
    become_subreaper()  # A world detaches from the command that starts it.
    return {f"{count} workers": _measure_run(count) for count in counts}


def _measure_run(pods: int) -> dict[str, float]:
    """Runs a Scenario without faults, and divides the operator's CPU time by the run's phases."""
    with tempfile.TemporaryDirectory(prefix="load-bench-") as name:
        folder = Path(name)
        (folder / "scenario.json").write_text(json.dumps(_build_scenario(pods)))
        lab = Lab(CHECKOUT, folder)
        with lab.keep_world(), ThreadPoolExecutor() as pool:
            lab.wait_for_pods("faultlab-system", 2)
            operator = _find_operator()
            run = pool.submit(lab.run, "run", folder / "scenario.json", "--no-open", "--out", folder / "out")
            samples = [_read_sample(operator)]
            while not run.done():
                time.sleep(SAMPLE_PERIOD_S)
                samples.append(_read_sample(operator))
        record = folder / "out" / "run.json"
        phases = json.loads(record.read_text())["phases"] if record.exists() else []
        began_s = {phase["name"]: datetime.fromisoformat(phase["startedAt"]).timestamp() for phase in phases}
        # The verdict does not matter here, and twenty pods on a small machine may make it Inconclusive.
        if not began_s.keys() >= {"Settle", "FinalRead"}:
            raise BenchmarkError(f"the run did not reach its end: {run.exception()}")
        with record.with_name("history.ndjson").open("rb") as history:
            operations = sum(1 for _ in history) / 2
    first, last = (samples[bisect_left(samples, (began_s[phase],))] for phase in ("Settle", "FinalRead"))
    peak_mib = max(sample.mib for sample in samples)
    return {
        "operations": operations,
        "cpu_ms_per_s": (last.cpu_s - first.cpu_s) / (last.wall_s - first.wall_s) * 1e3,
        "cpu_us_per_operation": (samples[-1].cpu_s - last.cpu_s) / operations * 1e6,
        "judge_us_per_operation": (samples[-1].judges_cpu_s - last.judges_cpu_s) / operations * 1e6,
        "mib": last.mib,
        "bytes_per_operation": (peak_mib - last.mib) * 2**20 / operations,
    }


def _build_scenario(pods: int) -> dict[str, object]:
    system = {"kind": "RaftCluster", "name": "bench"}
    arrival = {"mode": "constantRate", "operationsPerSecond": RATE}
    return {
        "apiVersion": "faultlab.dev/v1alpha1",
        "kind": "Scenario",
        "metadata": {"name": "bench"},
        "spec": {
            "systems": [{"kind": "RaftCluster", "metadata": {"name": "bench"}, "spec": {"replicas": 1}}],
            "load": {"system": system, "workerPods": pods, "users": 40, "arrival": arrival, "mix": {}},
            "settle": f"{LOADED_S}s",
            "expect": [{"check": "linearizable"}],
        },
    }


def _find_operator() -> psutil.Process:
    """Returns the operator of the world that this process has started."""
    for process in psutil.Process().children(recursive=True):
        with suppress(psutil.Error):  # Some have ended.
            if any(word.endswith("/faultlab-operator") for word in process.cmdline()[:2]):
                return process
    raise BenchmarkError("the embedded world has no process faultlab-operator")


def _read_sample(operator: psutil.Process) -> Sample:
    times = operator.cpu_times()
    judges_s = times.children_user + times.children_system
    return Sample(time.time(), times.user + times.system, judges_s, operator.memory_info().rss / 2**20)
