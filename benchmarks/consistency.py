"""How long each consistency model takes for 100,000 operations, from the file to the verdict.

    python benchmarks/consistency.py --rounds 3 --json results/benchmarks/consistency.json
    python benchmarks/consistency.py --only sequential --operations 20000 200000

The histories come from a seed: 20 concurrent clients, a key for every 100 operations, half of them reads, and
1 % without an answer. They are linearizable, so no model can stop early. Times are CPU seconds. The
linearizability checker runs on the same files for comparison.

With several sizes it prints how many times as long each takes as the smallest: the median over the rounds. In
a round, a smaller history is checked repeatedly, as many operations in all as the largest has, so that a busy
machine disturbs all sizes alike. Expected of `sequential`: at most 12 times from 20,000 to 200,000.
"""

import argparse
import gc
import json
import statistics
import tempfile
import time
from dataclasses import replace
from pathlib import Path

from faultlab.checker import check
from faultlab.checker.consistency import CONSISTENCY_MODELS, check_events
from faultlab.history import read_events, write_events

from common.arguments import file_argument
from common.synthetic_histories import Workload, apply_to_string, generate

HISTORIES = {
    "cas-register": Workload(),
    "append": Workload(apply=apply_to_string, weights={"get": 1, "append": 1}),
}
MODELS = ["linearizable", *(name for name, model in CONSISTENCY_MODELS.items() if model.check)]


def measure(path: Path, data_type: str, model: str, limit_s: float) -> tuple[str, float]:
    """Returns the verdict and the CPU seconds of one check."""
    gc.collect()  # An earlier round's graph is not this one's to free.
    started = time.process_time()
    if model == "linearizable":
        verdict = check(read_events(path), data_type, time_limit_s=limit_s).result
    else:
        verdict = check_events(read_events(path), model, time_limit_s=limit_s).result
    return verdict, time.process_time() - started


def one_round(
    paths: dict[int, Path], data_type: str, model: str, limit_s: float
) -> dict[int, tuple[str, float]]:
    """Returns the verdicts and the mean CPU seconds for each size."""
    found = {}
    for size, path in paths.items():
        verdicts, seconds = zip(
            *[measure(path, data_type, model, limit_s) for _ in range(max(paths) // size)], strict=True
        )
        found[size] = "/".join(sorted(set(verdicts))), statistics.mean(seconds)
    return found


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument(
        "--operations", type=int, nargs="+", default=[100_000], help="several show the growth"
    )
    parser.add_argument("--time-limit", type=float, default=60, help="seconds for one check")
    parser.add_argument("--only", nargs="+", choices=MODELS, default=MODELS, metavar="MODEL")
    parser.add_argument("--json", type=file_argument, metavar="FILE")
    options = parser.parse_args()
    sizes = sorted(set(options.operations))
    rows = []
    with tempfile.TemporaryDirectory() as folder:
        paths = {size: Path(folder) / f"{size}.ndjson" for size in sizes}
        for data_type, workload in HISTORIES.items():
            for size, path in paths.items():
                write_events(path, generate(replace(workload, operations=size, keys=max(1, size // 100)), 1))
            for model in options.only:
                rounds = [
                    one_round(paths, data_type, model, options.time_limit) for _ in range(options.rounds)
                ]
                seconds = {size: statistics.median(round_[size][1] for round_ in rounds) for size in sizes}
                for size in sizes:
                    verdict = "/".join(sorted({round_[size][0] for round_ in rounds}))
                    row = {"history": data_type, "model": model, "operations": size, "result": verdict}
                    growth = statistics.median(round_[size][1] / round_[sizes[0]][1] for round_ in rounds)
                    rows.append({**row, "seconds": seconds[size], "growth": round(growth, 2)})
                    line = f"{data_type:13} {model:18} {size:9,} {verdict:8} {seconds[size]:6.2f} s"
                    print(line + (f", {growth:.1f} times" if size > sizes[0] else ""), flush=True)
    if options.json:
        options.json.parent.mkdir(parents=True, exist_ok=True)
        options.json.write_text(json.dumps({"operations": sizes[-1], "results": rows}, indent=2))


if __name__ == "__main__":
    main()
