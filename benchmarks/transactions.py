"""Latency and throughput of a shop with each kind of transaction, with and without a slow service.

    python benchmarks/transactions.py --json results/benchmarks/transactions.json

Each round runs the scenario slow-participant once for each kind and rate, in a world of its own. Customers
only order. "healthy" is the time before the fault, and "slow" the time in which packets between payments and
its database take 20 ms.

--highest searches for the highest rate that each kind sustains. It uses constant rates too: a saga answers
before it does the work, so customers who order again at once would only fill its queues. A run takes
most of a minute, so --kinds and --first-rate narrow the search:

    python benchmarks/transactions.py --highest --kinds saga twoPhaseCommit --first-rate 80
    python benchmarks/transactions.py --highest --kinds saga --first-rate 10 --concurrency 1

--hot-items makes more orders need the same rows, which is where a saga's short locks pay:

    python benchmarks/transactions.py --highest --kinds saga twoPhaseCommit --first-rate 20 --hot-items 1
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Callable, Collection
from functools import partial
from itertools import product
from pathlib import Path
from statistics import median
from typing import NamedTuple

from faultlab.contract.shop import MAX_CONCURRENCY
from faultlab.runtime.child_cleanup import end_descendants_with_me
from faultlab_operator.judge.invariants import iter_system_runs
from faultlab_operator.judge.loaded_run import load_run
from faultlab_operator.judge.windows import find_fault_windows
from faultlab_operator.systems.shop.history import ShopRun
from faultlab_operator.systems.shop.speed import PeriodSpeed, measure_speeds

from common.arguments import file_argument

KINDS = ("none", "twoPhaseCommit", "saga")
ALL_ITEMS = 9
PERIODS = ("healthy", "slow")
RATES = (5, 10, 15, 20, 30, 40, 60, 80, 120, 160, 240, 320, 480, 640, 960, 1280, 1920, 2560)
"""The rates that --highest tries."""
MIN_RATE = RATES[0]
SUSTAINED_SHARE, SUSTAINED_NS = 0.9, 500_000_000
"""A rate is sustained if this share of it is finished, and the median order is confirmed within this time."""
FAULTLAB = str(Path(sys.executable).with_name("faultlab"))


class InconclusiveRun(SystemExit):
    """The shop or the machine fell too far behind."""


class Subject(NamedTuple):
    """A kind of transaction. `concurrency` applies to sagas; None is the default."""

    kind: str
    concurrency: int | None = None
    hot_items: int = ALL_ITEMS


def one_run(subject: Subject, rate: int, folder: Path, *, fault: bool = True) -> list[PeriodSpeed]:
    """The speed in each period."""
    kind = subject.kind
    settings = {
        "transactions": kind,
        "load.arrival.operationsPerSecond": rate,
        "load.mix": "{read: 0, write: 0, order: 100}",
        "load.users": min(4 * rate, 120),
        "load.keys.count": 50,
        "load.keys.hotItems": subject.hot_items,
        "warmUp.duration": "6s",
        **({} if fault else {"timeline": "[]"}),
    }
    if kind == "saga" and subject.concurrency is not None:
        settings["consumers.concurrency"] = subject.concurrency
    options = [option for name, value in settings.items() for option in ("--set", f"{name}={value}")]
    command = [FAULTLAB, "run", "slow-participant", "--no-open", "--out", str(folder / "out"), *options]
    env = os.environ | {"FAULTLAB_HOME": str(folder / "home")}
    done = subprocess.run(command, env=env, capture_output=True, text=True, timeout=300, check=False)
    if done.returncode:
        error = (
            InconclusiveRun
            if (folder / "out" / "verdict.json").exists() and done.returncode == 2
            else SystemExit
        )
        raise error(f"{kind} at {rate} orders/s did not pass:\n{done.stdout}{done.stderr}")
    run = load_run(folder / "out")
    ((_, _, shop),) = iter_system_runs(run, find_fault_windows(run.record))
    return measure_speeds(ShopRun(shop))


def medians(rounds: list[PeriodSpeed]) -> dict[str, float]:
    return {
        "placedPerS": median(speed.offered_per_s for speed in rounds),
        "finishedPerS": median(speed.throughput_per_s for speed in rounds),
        "answeredMs": median((speed.answer_ns or 0) / 1e6 for speed in rounds),
        "confirmedMs": median((speed.finish_ns or 0) / 1e6 for speed in rounds),
    }


def sustained_periods(subject: Subject, rate: int, *, fault: bool) -> dict[str, bool]:
    """Returns whether a run sustains the rate, for each period that the run covers."""
    print(f"{subject.kind}, {'slow' if fault else 'healthy'}, at {rate} orders/s", file=sys.stderr)
    with tempfile.TemporaryDirectory() as folder:
        try:
            measured = one_run(subject, rate, Path(folder), fault=fault)
        except InconclusiveRun:
            return {"slow" if fault else "healthy": False}
    return {
        period: speed.throughput_per_s >= SUSTAINED_SHARE * rate and (speed.finish_ns or 0) < SUSTAINED_NS
        for period, speed in zip(PERIODS, measured, strict=False)
    }


def bracket(sustains: Callable[[int], bool], first_rate: int) -> tuple[int, int]:
    """A rate that is sustained, or 0, and the next higher one, which is too much.

    It walks up or down RATES from the last one up to `first_rate`. A rate that is far too high would leave a
    backlog, for which a run waits in vain.
    """
    index = bisect_right(RATES[:-1], first_rate) - 1
    if sustains(RATES[index]):
        while index + 2 < len(RATES) and sustains(RATES[index + 1]):
            index += 1
        return RATES[index], RATES[index + 1]
    while index and not sustains(RATES[index - 1]):
        index -= 1
    return RATES[index - 1] if index else 0, RATES[index]


def highest_rates(subject: Subject, first_rate: int, periods: Collection[str]) -> list[dict[str, object]]:
    """A run with the fault has a healthy period too, which saves most runs without one."""
    known: dict[tuple[str, int], bool] = {}

    def sustains(period: str, rate: int) -> bool:
        if (period, rate) not in known:
            for measured_period, sustained in sustained_periods(
                subject, rate, fault=period == "slow"
            ).items():
                known[measured_period, rate] = sustained
        return known[period, rate]

    rows: list[dict[str, object]] = []
    for period in (name for name in reversed(PERIODS) if name in periods):
        good, bad = bracket(partial(sustains, period), first_rate)
        rows.append(
            {"period": period, "transactions": subject.kind, "sustainedPerS": good, "tooMuchPerS": bad}
        )
    return rows


def at_rates(subjects: list[Subject], rates: list[int], rounds: int) -> list[dict[str, object]]:
    measured: dict[tuple[int, str, str], list[PeriodSpeed]] = defaultdict(list)
    for number in range(1, rounds + 1):
        for rate in rates:
            for subject in subjects:
                kind = subject.kind
                print(f"round {number}: {kind} at {rate} orders/s", file=sys.stderr)
                with tempfile.TemporaryDirectory() as folder:
                    for period, speed in zip(PERIODS, one_run(subject, rate, Path(folder)), strict=True):
                        measured[rate, period, kind].append(speed)
    rows: list[dict[str, object]] = []
    for rate, period, (kind, *_) in product(rates, PERIODS, subjects):
        speeds = medians(measured[rate, period, kind])
        rows.append({"rate": rate, "period": period, "transactions": kind, **speeds})
    return rows


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--rates", type=int, nargs="+", default=(5, 30), help="orders a second")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--highest", action="store_true", help="find the highest rates instead, in one round")
    parser.add_argument("--first-rate", type=int, default=80, help="where --highest begins")
    parser.add_argument("--kinds", nargs="+", choices=KINDS, default=KINDS)
    parser.add_argument("--concurrency", type=int, help="the messages that a saga's worker handles at once")
    parser.add_argument("--hot-items", type=int, choices=range(1, ALL_ITEMS + 1), default=ALL_ITEMS)
    parser.add_argument("--periods", nargs="+", choices=PERIODS, default=PERIODS, help="for --highest")
    parser.add_argument("--json", type=file_argument, help="write the results here")
    arguments = parser.parse_args()
    if arguments.rounds < 1 or min(*arguments.rates, arguments.first_rate) < MIN_RATE:
        parser.error(f"--rounds must be at least 1, and --rates and --first-rate at least {MIN_RATE}")
    if arguments.concurrency is not None and not 1 <= arguments.concurrency <= MAX_CONCURRENCY:
        parser.error(f"--concurrency must be 1 to {MAX_CONCURRENCY}")
    subjects = [Subject(kind, arguments.concurrency, arguments.hot_items) for kind in arguments.kinds]
    end_descendants_with_me()
    if arguments.highest:
        first_rate = arguments.first_rate
        periods = arguments.periods
        results = [row for subject in subjects for row in highest_rates(subject, first_rate, periods)]
    else:
        results = at_rates(subjects, arguments.rates, arguments.rounds)
    print("".join(f"{name:>16}" for name in results[0]))
    for row in results:
        print(
            "".join(
                f"{value:>16.1f}" if isinstance(value, float) else f"{value:>16}" for value in row.values()
            )
        )
    if arguments.json:
        arguments.json.write_text(json.dumps(results, indent=2) + "\n")


if __name__ == "__main__":
    main()
