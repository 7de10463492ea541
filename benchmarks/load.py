"""What a load costs: beside stock Locust with redis-py, and in its master and the operator.

    python benchmarks/load.py --json results/benchmarks/load.json
    python benchmarks/load.py --only pods --rounds 5

`processes` and `pods` send half reads and half writes to a Redis on loopback. Each process has the same
number of users, who send their next operation once the last was answered. Stock Locust runs a locustfile as
people write it; the lab's clients write a history besides. An operation's CPU time is that of master and
workers together, and includes its share of the final read and of merging and serving the history. Rounds
alternate between the loads; medians count. A pod is a `faultlab-load` on loopback.

`master` measures the master alone, first almost idle and then at a constant rate. The difference, and the
end of the load, are the operations' cost. `operator` runs a Scenario in the embedded world. Its cost for an
operation is all that it uses after the load, so it includes a run's fixed cost. For both, the cost of a
worker is the difference between 2 and 20 worker pods.
"""

import argparse
import json
import sys
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager
from functools import partial
from statistics import median

from load_parts.loopback import Load, run_lab, run_stock
from load_parts.operator_usage import measure_operator
from side_by_side.processes import BenchmarkError

from faultlab.runtime.child_cleanup import end_descendants_with_me

from common.arguments import file_argument

WORKER_COUNTS = [2, 20]
IDLE_RATE = 20
BUSY_RATE = 10_000

Table = dict[str, dict[str, float]]
"""Figures by row and column."""


def compare(
    loads: Mapping[str, Callable[[], AbstractContextManager[Load]]], options: argparse.Namespace
) -> Table:
    """Measures the loads in turns. `times_stock` compares operations per CPU second with the first load."""
    rounds: dict[str, list[dict[str, float]]] = {name: [] for name in loads}
    for number in range(options.rounds):
        for name in reversed(list(loads)) if number % 2 else loads:
            with loads[name]() as load:
                steady = load.measure(options.seconds)
                ending = load.finish() if load.page else None
            ending_us = ending.cpu_s / ending.operations * 1e6 if ending else 0.0
            rounds[name].append({
                "per_second": steady.operations / steady.seconds,
                "cores": steady.cpu_s / steady.seconds,
                "cpu_us": steady.cpu_s / steady.operations * 1e6 + ending_us,
                "of_it_ending_us": ending_us,
            })  # fmt: skip
    table: Table = {}
    for name, rows in rounds.items():
        table[name] = {column: median(row[column] for row in rows) for column in rows[0]}
        table[name]["times_stock"] = next(iter(table.values()))["cpu_us"] / table[name]["cpu_us"]
    return table


def measure_processes(options: argparse.Namespace) -> Table:
    """Compares a load in one pod with Locust in one process."""
    loads = {"stock, 1 process": partial(run_stock, options.users)}
    for count in options.workers:
        loads[f"lab, workers: {count}"] = partial(run_lab, options.users * count, workers=count)
    return compare(loads, options)


def measure_pods(options: argparse.Namespace) -> Table:
    """Compares loads in one and in four worker pods with distributed Locust.

    Four processes in one pod show what it costs to share this machine's cores, whatever the pods.
    """
    loads = {
        "stock, 4 workers": partial(run_stock, options.users * 4, workers=4),
        "lab, workerPods: 4": partial(run_lab, options.users * 4, pods=4),
        "lab, workers: 4": partial(run_lab, options.users * 4, workers=4),
        "lab, workerPods: 1": partial(run_lab, options.users, pods=1),
    }
    table = compare(loads, options)
    four = table["lab, workerPods: 4"]
    for name in ("lab, workers: 4", "lab, workerPods: 1"):
        table[name]["four_pods_percent_more"] = (four["cpu_us"] / table[name]["cpu_us"] - 1) * 100
    return table


def measure_master(options: argparse.Namespace) -> Table:
    """Measures the CPU time and the resident memory of the master, for each number of worker pods."""
    table: Table = {}
    for count in WORKER_COUNTS:
        with run_lab(options.users, pods=count, rate=IDLE_RATE) as load:
            idle = load.measure(2 * options.seconds)
            idle_mib = load.master.resident_mb()
            load.offer(BUSY_RATE)
            busy = load.measure(2 * options.seconds)
            ending = load.finish()
            peak_mib = load.master.resident_mb(peak=True)
        idle_share = idle.master_cpu_s / idle.seconds
        running_s = (busy.master_cpu_s - idle_share * busy.seconds) / busy.operations
        ending_s = (ending.master_cpu_s - idle_share * ending.seconds) / ending.operations
        table[f"{count} workers"] = {
            "operations": ending.operations,
            "cpu_ms_per_s": idle_share * 1e3,
            "cpu_us_per_operation": (running_s + ending_s) * 1e6,
            "of_it_ending_us": ending_s * 1e6,
            "mib": idle_mib,
            "bytes_per_operation": (peak_mib - idle_mib) * 2**20 / ending.operations,
        }
    return add_cost_of_a_worker(table)


def add_cost_of_a_worker(table: Table) -> Table:
    """Returns the table of WORKER_COUNTS with a row for what each further worker adds."""
    few, many = table.values()
    added = WORKER_COUNTS[1] - WORKER_COUNTS[0]
    return table | {
        "each worker": {name: (many[name] - few[name]) / added for name in ("cpu_ms_per_s", "mib")}
    }


PARTS: dict[str, Callable[[argparse.Namespace], Table]] = {
    "processes": measure_processes,
    "pods": measure_pods,
    "master": measure_master,
    "operator": lambda _: add_cost_of_a_worker(measure_operator(WORKER_COUNTS)),
}


def print_table(title: str, table: Table) -> None:
    columns = list(dict.fromkeys(column for row in table.values() for column in row))
    print(f"\n{title:<20}" + "".join(f"  {column:>10}" for column in columns))
    for name, row in table.items():
        cells = [
            (f"{row[column]:,.2f}" if column in row else "").rjust(max(len(column), 10)) for column in columns
        ]
        print(f"{name:<20}  {'  '.join(cells)}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--only", nargs="+", choices=PARTS, default=list(PARTS))
    parser.add_argument("--workers", type=int, nargs="+", default=[1], metavar="N", help="for `processes`")
    parser.add_argument("--users", type=int, default=40, help="of each process; for `master`, of all")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=3.0, help="measured of each round")
    parser.add_argument("--json", type=file_argument, help="write the results here")
    options = parser.parse_args()
    if min(options.rounds, options.seconds, *options.workers) < 1 or options.users < max(WORKER_COUNTS):
        parser.error(f"--users must be at least {max(WORKER_COUNTS)}, and the other numbers at least 1")
    end_descendants_with_me()
    results: dict[str, Table] = {}
    try:
        for part in options.only:
            results[part] = PARTS[part](options)
            print_table(part, results[part])
    except (BenchmarkError, OSError) as error:
        sys.exit(f"load.py: {error}")
    if options.json:
        options.json.parent.mkdir(parents=True, exist_ok=True)
        options.json.write_text(json.dumps(results))


if __name__ == "__main__":
    main()
