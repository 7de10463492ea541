"""The time between two runs of `faultlab find`, split into its steps. Goal: 5 s for a service.

    python benchmarks/find_gap.py [--context kind-faultlab] [--json results/benchmarks/find_gap.json]
    python benchmarks/find_gap.py --search results/find-shop-20261231-161938

It searches the example shop for two minutes, or reads the folder of an earlier search. A gap lasts from the
end of one run's last request to the start of the next run's first. All times come from the runs' files.
"""

import argparse
import json
import os
import statistics
import tempfile
from itertools import pairwise
from pathlib import Path
from typing import Final

from faultlab.runtime.child_cleanup import end_descendants_with_me
from faultlab_operator.common.times import NS_PER_S, parse_wall_ns
from faultlab_operator.judge.loaded_run import load_run
from faultlab_search.find.runner import RUNS_FOLDER

from common.arguments import file_argument
from find import SHOP, SHOP_SEARCH, Bench

GOAL_S: Final = 5.0
STEPS: Final = {
    "the load ends, and its files are collected": "Check",
    "diagnostics, judge and report": "Done",
    "find fetches the run, and creates the next": "Deploy",
    "the system is found healthy": "WarmUp",
    "the meters' head start, and the load's pod": "loadStart",
    "Locust starts": "firstRequest",
}
"""The steps of a gap in their order, each with the moment that ends it."""
ENDING: Final = ("lastRequest", "Check", "Done")
"""The moments of a gap that belong to the earlier run."""


def read_moments(folder: Path) -> dict[str, int] | None:
    """Returns when a run entered each phase, started its load, and had its first and last request.

    The times are wall-clock nanoseconds. Returns None for a run without requests.
    """
    if not (folder / "run.json").exists():
        return None
    run = load_run(folder)
    if run.record.load_started_at is None or not run.operations:
        return None
    moments: dict[str, int] = {}
    for event in run.events:
        if event.type == "PhaseChanged" and event.subject:
            moments[event.subject] = parse_wall_ns(event.wall_time)
    start_ns = moments["loadStart"] = parse_wall_ns(run.record.load_started_at)
    moments["firstRequest"] = start_ns + run.operations[0].start
    moments["lastRequest"] = start_ns + max(operation.end or operation.start for operation in run.operations)
    return moments


def measure_gaps(search: Path) -> dict[str, dict[str, float]]:
    """Returns the seconds of each step and their total, for each gap by the name of the run after it."""
    folders = sorted((search / RUNS_FOLDER).glob("*-*"), key=lambda folder: int(folder.name.split("-")[0]))
    runs = {folder.name: read_moments(folder) for folder in folders}
    gaps = {}
    for (_, earlier), (name, later) in pairwise(runs.items()):
        if earlier is None or later is None:
            continue
        moments = later | {moment: earlier[moment] for moment in ENDING}
        times_ns = [moments[moment] for moment in ("lastRequest", *STEPS.values())]
        seconds = [(end - start) / NS_PER_S for start, end in pairwise(times_ns)]
        gaps[name] = dict(zip(STEPS, seconds, strict=True)) | {"total": sum(seconds)}
    return gaps


def search_shop(options: argparse.Namespace, folder: Path) -> Path:
    """Deploys the shop and searches it until the budget is spent. Returns the search's folder."""
    os.environ["FAULTLAB_HOME"] = str(folder / "home")
    bench = Bench(options, folder)
    with bench.deploy_shop():
        bench.search("find", [*SHOP_SEARCH, "--locustfile", str(SHOP / "locustfile.py")], lambda _: False)
    return folder / "find"


def print_gaps(gaps: dict[str, dict[str, float]]) -> None:
    """Prints a table with a row for each step, and a column for the median and for each gap."""
    print(f"| seconds | median | {' | '.join(f'before {name}' for name in gaps)} |")
    print("|---" * (len(gaps) + 2) + "|")
    for step in (*STEPS, "total"):
        seconds = [gap[step] for gap in gaps.values()]
        print(
            f"| {step} | {' | '.join(f'{value:.2f}' for value in (statistics.median(seconds), *seconds))} |"
        )
    longest_s = max(gap["total"] for gap in gaps.values())
    print(f"\nThe longest gap is {longest_s:.2f} s. The goal of {GOAL_S:g} s is ", end="")
    print("met." if longest_s <= GOAL_S else "missed.")


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--search", type=Path, help="read this folder of a search, and run nothing")
    parser.add_argument("--budget", default="135s")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--context", help="a cluster with the lab, instead of an embedded world")
    parser.add_argument("--json", type=file_argument, help="also write the gaps to this file")
    options = parser.parse_args()
    end_descendants_with_me()
    with tempfile.TemporaryDirectory() as scratch:
        gaps = measure_gaps(options.search or search_shop(options, Path(scratch)))
        if not gaps:
            log = "" if options.search else Path(scratch, "output.log").read_text()
            raise SystemExit(f"{log}The search has no two successive runs with requests.")
    print_gaps(gaps)
    if options.json:
        options.json.parent.mkdir(parents=True, exist_ok=True)
        options.json.write_text(json.dumps(gaps, indent=1))


if __name__ == "__main__":
    main()
