"""How much the load's clients do, with 1 to 4 workers and beside redis-py: operations a second, CPU for each.

    python benchmarks/load.py --json results/benchmarks/load.json
    python benchmarks/load.py --workers 1 --rounds 3

All talk to one redis-server on loopback, half reads and half writes, each user sending its next operation
once the last was answered. `redis-py` is a locustfile as people write it; the lab's clients write a history
besides. Rounds alternate between them; medians count.
"""

import argparse
import json
import os
import shutil
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from statistics import median
from typing import NamedTuple

from side_by_side.processes import BenchmarkError, Process, await_that, free_ports
from side_by_side.servers import executable

from faultlab.runtime.child_cleanup import end_descendants_with_me

from common.arguments import file_argument

PLAIN = "redis-py"
SETTLE_S = 2.0
GOAL_RATIO = 3.0
"""The target: how many times redis-py's throughput one worker should reach."""
LOAD = [sys.executable, "-c", "from faultlab.load.main import main; main()"]
_TICKS = os.sysconf("SC_CLK_TCK")


class Round(NamedTuple):
    """The results of one load."""

    per_second: float
    cpu_us: float
    """Summed over its processes, per operation."""
    cores: float


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--workers", type=int, nargs="+", default=[1, 2, 3, 4], metavar="N")
    parser.add_argument("--users", type=int, default=40)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=4.0, help="measured of each round")
    parser.add_argument("--json", type=file_argument, help="write the results here")
    arguments = parser.parse_args()
    end_descendants_with_me()
    try:
        with tempfile.TemporaryDirectory(prefix="load-bench-") as name:
            rounds = _measure(arguments, Path(name))
    except BenchmarkError as error:
        sys.exit(f"load.py: {error}")
    results: dict[str, dict[str, float]] = {}
    for who, measured in rounds.items():
        medians = [round(median(column), 2) for column in zip(*measured, strict=True)]
        results[who] = Round(*medians)._asdict()
    for who, found in results.items():
        print(f"{who:>10}: {found['per_second']:8.0f} operations/s on {found['cores']:.2f} cores,"
              f" {found['cpu_us']:6.0f} us of CPU for each")  # fmt: skip
    ratios = {}
    if "1" in rounds:
        pairs = list(zip(rounds["1"], rounds[PLAIN], strict=True))
        ratios = {
            "per_second": round(median(ours.per_second / plain.per_second for ours, plain in pairs), 2),
            "cpu": round(median(plain.cpu_us / ours.cpu_us for ours, plain in pairs), 2),
        }
        print(f"one worker does {ratios['per_second']} times what redis-py does ({GOAL_RATIO:g} wanted), and "
              f"{ratios['cpu']} times as much with the same CPU")  # fmt: skip
    if arguments.json:
        arguments.json.parent.mkdir(parents=True, exist_ok=True)
        arguments.json.write_text(
            json.dumps({"rounds": arguments.rounds, "medians": results, "ratios": ratios})
        )


def _measure(arguments: argparse.Namespace, directory: Path) -> dict[str, list[Round]]:
    loads = [PLAIN, *map(str, arguments.workers)]
    found: dict[str, list[Round]] = {who: [] for who in loads}
    with _redis(directory) as port:
        for number in range(arguments.rounds):
            for who in loads if number % 2 == 0 else reversed(loads):
                folder = directory / f"{who}-{number}"
                folder.mkdir()
                start = _plain if who == PLAIN else _ours
                with start(folder, port, arguments.users, who) as (process, done):
                    found[who].append(_round(process, done, arguments.seconds))
                shutil.rmtree(folder)
    return found


def _round(process: Process, done: Callable[[], int], seconds: float) -> Round:
    await_that(lambda: done() > 0, "the first operation")
    time.sleep(SETTLE_S)
    began_s = time.monotonic()
    before = done()
    cpu_before_s = _cpu_s(process.pid)
    time.sleep(seconds)
    took_s = time.monotonic() - began_s
    operations = done() - before
    cpu_s = _cpu_s(process.pid) - cpu_before_s
    return Round(operations / took_s, cpu_s / operations * 1e6, cpu_s / took_s)


def _cpu_s(pid: int) -> float:
    """Returns the CPU seconds of a process and its running children."""
    total = 0.0
    for stat in Path("/proc").glob("[0-9]*/stat"):
        try:
            fields = stat.read_text().rpartition(")")[2].split()
        except OSError:
            continue
        if int(stat.parent.name) == pid or int(fields[1]) == pid:
            total += (int(fields[11]) + int(fields[12])) / _TICKS
    return total


@contextmanager
def _redis(directory: Path) -> Iterator[int]:
    program = executable("redis")
    (port,) = free_ports(1)
    server = Process(
        [program, "--port", str(port), "--save", "", "--dir", str(directory)], directory / "redis.log"
    )
    try:
        await_that(lambda: b"Ready to accept" in server.log.read_bytes(), "redis-server")
        yield port
    finally:
        server.stop()


@contextmanager
def _plain(folder: Path, port: int, users: int, _who: str) -> Iterator[tuple[Process, Callable[[], int]]]:
    (page,) = free_ports(1)
    file = Path(__file__).with_name("load_parts") / "redis_py.py"
    command = [
        "env", f"REDIS_PORT={port}", sys.executable, "-m", "locust", "--locustfile", str(file), "--autostart",
        "--users", str(users), "--spawn-rate", str(users), "--web-host", "127.0.0.1", "--web-port", str(page),
    ]  # fmt: skip
    with _running(command, folder) as process:
        yield process, lambda: int(_get(f"http://127.0.0.1:{page}/done") or 0)


@contextmanager
def _ours(folder: Path, port: int, users: int, workers: str) -> Iterator[tuple[Process, Callable[[], int]]]:
    (page,) = free_ports(1)
    config = {
        "name": "bench", "members": [{"name": "redis", "host": "127.0.0.1", "clientPort": port}],
        "speaks": "redis", "users": users, "workers": int(workers), "dataDir": str(folder),
    }  # fmt: skip
    (folder / "config.json").write_text(json.dumps(config))
    command = [*LOAD, "--config", str(folder / "config.json"), "--listen", "127.0.0.1", "--port", str(page)]

    def done() -> int:
        status = json.loads(_get(f"http://127.0.0.1:{page}/faultlab/status") or b"{}")
        return sum(status.get(outcome, 0) for outcome in ("ok", "fail", "info"))

    with _running(command, folder) as process:
        yield process, done


@contextmanager
def _running(command: list[str], folder: Path) -> Iterator[Process]:
    process = Process(command, folder / "log")
    try:
        yield process
    except BenchmarkError as error:
        raise BenchmarkError(f"{error}; its last words:\n{process.read_log_tail()}") from error
    finally:
        process.stop()


def _get(url: str) -> bytes | None:
    """Returns the response's body, or None if the server does not respond yet."""
    try:
        with urllib.request.urlopen(url, timeout=10) as answer:
            return bytes(answer.read())
    except OSError:
        return None


if __name__ == "__main__":
    main()
