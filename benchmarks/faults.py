"""How soon a paused process stops, how soon a clock is shifted, and what a shifted clock costs Redis.

    python benchmarks/faults.py --json results/benchmarks/faults.json

The faults are made as a node's agent makes them, on processes of this program's own: a redis-server that is
busy, one that is not, and a program with 50 threads. Expected: a process stops within 50 ms, its clock is
shifted within 20 ms. The cost is the server's CPU time for each GET, in rounds that alternate between a true
clock and a shifted one.
"""

import argparse
import json
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Collection, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, Final

from side_by_side.processes import BenchmarkError
from side_by_side.servers import executable

from faultlab_chaos.agent.containers import Container
from faultlab_chaos.contract.wire import ClockInjection, PodRef, ProcessInjection
from faultlab_chaos.injectors.clock.injector import ClockInjector
from faultlab_chaos.injectors.process.injector import ProcessInjector
from faultlab_chaos.tracing.processes import read_start_ticks

from common.arguments import file_argument

POD: Final = PodRef("bench", "victim", "bench://victim")
PAUSE: Final = ProcessInjection("pause", 3000, held=(POD,))
SHIFT: Final = ClockInjection("shift", 60_000, (POD,), jump_ms=3_600_000)
THREADS: Final = """
import threading, time
for _ in range(50):
    threading.Thread(target=time.sleep, args=(600,)).start()
"""
GETS: Final = 400_000
PAUSE_BETWEEN_FAULTS_S: Final = 0.15
"""The pause between two faults, in which the agent gets its next worker ready."""


class Victim:
    """A container finder that returns the one process."""

    def __init__(self, process: int) -> None:
        self._container = Container("victim", process, read_start_ticks(process))

    def find(self, pods: Collection[PodRef]) -> dict[PodRef, Container]:
        return dict.fromkeys(pods, self._container)

    def running(self) -> Iterator[Container]:
        yield self._container


@contextmanager
def running(*command: str, folder: str | None = None) -> Iterator[int]:
    """A process, for as long as it is needed."""
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.DEVNULL) as process:
        try:
            time.sleep(0.5)
            yield process.pid
        finally:
            process.kill()


def took_ms(injector: Any, injection: Any, rounds: int) -> list[float]:
    """The time from each request to its completion."""
    took = []
    for _ in range(rounds):
        injector.tidy()
        time.sleep(PAUSE_BETWEEN_FAULTS_S)
        began = time.perf_counter()
        (state,) = injector.apply("bench", [injection])
        took.append((time.perf_counter() - began) * 1000)
        if not state.applied:
            raise SystemExit(f"it could not be done: {state.message}")
        injector.apply("bench", [])
    return took


def cpu_ns(process: int) -> int:
    """The CPU time of its first thread so far; in redis-server that one does all the work."""
    return int(Path(f"/proc/{process}/schedstat").read_text().split()[0])


def get_us(server: int, socket: str) -> float:
    """Returns the server's CPU time per GET. 16 are sent at once, so reading the clock weighs most."""
    before = cpu_ns(server)
    command = ["redis-benchmark", "-s", socket, "-t", "get", "-n", str(GETS), "-c", "20", "-P", "16", "-q"]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
    return (cpu_ns(server) - before) / 1000 / GETS


def cost(server: int, socket: str, rounds: int) -> dict[str, float]:
    """Returns the median CPU time of a GET, with a true and with a shifted clock."""
    shifter = ClockInjector(Victim(server))  # type: ignore[arg-type]
    found: dict[str, list[float]] = {"getTrueClockUs": [], "getShiftedClockUs": []}
    try:
        for _ in range(rounds):
            found["getTrueClockUs"].append(get_us(server, socket))
            (state,) = shifter.apply("bench", [SHIFT])
            if not state.applied:
                raise SystemExit(f"its clock could not be shifted: {state.message}")
            found["getShiftedClockUs"].append(get_us(server, socket))
            shifter.apply("bench", [])
    finally:
        shifter.close()
    return {name: round(statistics.median(values), 3) for name, values in found.items()}


def speeds(process: int, rounds: int) -> dict[str, float]:
    """Returns the median and the longest time that each of the two faults takes on this process."""
    found: dict[str, float] = {}
    kinds: tuple[tuple[str, Callable[[Any], Any], Any], ...] = (
        ("paused", ProcessInjector, PAUSE),
        ("shifted", ClockInjector, SHIFT),
    )
    for name, kind, injection in kinds:
        injector = kind(Victim(process))
        try:
            took = took_ms(injector, injection, rounds)
        finally:
            injector.close()
        found[f"{name}MedianMs"] = round(statistics.median(took), 1)
        found[f"{name}SlowestMs"] = round(max(took), 1)
    return found


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--rounds", type=int, default=30, help="of each fault on each process")
    parser.add_argument("--json", type=file_argument, help="write the results here")
    options = parser.parse_args()
    try:
        redis = executable("redis")
        load = executable("redis", "redis-benchmark")
    except BenchmarkError as error:
        sys.exit(str(error))
    results: dict[str, dict[str, float]] = {}
    with ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        threads = stack.enter_context(running(sys.executable, "-ISc", THREADS))
        results["50 threads"] = speeds(threads, options.rounds)
        socket = f"{folder}/redis.sock"
        server = stack.enter_context(
            running(redis, "--port", "0", "--unixsocket", socket, "--save", "", folder=folder)
        )
        results["idle redis-server"] = speeds(server, options.rounds)
        results["redis-server, each GET"] = cost(server, socket, max(3, options.rounds // 4))
        stack.enter_context(running(load, "-s", socket, "-t", "get", "-l", "-q"))
        results["busy redis-server"] = speeds(server, options.rounds)
    for what, numbers in results.items():
        print(f"{what}: " + ", ".join(f"{name} {value:g}" for name, value in numbers.items()))
    if options.json:
        options.json.write_text(json.dumps(results, indent=2) + "\n")


if __name__ == "__main__":
    main()
