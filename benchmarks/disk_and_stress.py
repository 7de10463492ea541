"""How exact disk and CPU faults are, how soon they are proven, and what their tracer costs.

    python benchmarks/disk_and_stress.py --json results/benchmarks/disk_and_stress.json

The agent's injectors act on processes of this program, which time their own calls. The peer is strace, if
installed, whose `--inject` delays system calls in the same way.
"""

import argparse
import json
import os
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Collection, Iterator
from contextlib import ExitStack, closing, contextmanager
from typing import Any, Final

from faultlab_chaos.agent.containers import Container, ContainerFinder
from faultlab_chaos.contract.wire import DiskInjection, PodRef, StressInjection
from faultlab_chaos.errors import ContainerNotFound
from faultlab_chaos.injectors.disk.injector import DiskInjector
from faultlab_chaos.injectors.stress.injector import StressInjector
from faultlab_chaos.injectors.subject import TIMEOUT_S, inject_and_measure
from faultlab_chaos.tracing.processes import CpuMeter, read_start_ticks

from common.arguments import file_argument

LEASE_MS: Final = 60_000
PROGRAM: Final = """
import os, statistics, sys, tempfile, time, timeit
file = tempfile.TemporaryFile()
def fsync_ms(count):
    return 1e3 * statistics.median(timeit.repeat(lambda: os.fsync(file), number=1, repeat=count))
def other_call_us():
    return 1e3 * statistics.median(timeit.repeat(os.getppid, number=1000, repeat=9))
def cores():
    began, used = time.monotonic(), time.process_time()
    while time.monotonic() < began + 3:
        pass
    return (time.process_time() - used) / (time.monotonic() - began)
for line in sys.stdin:
    print(eval(line), flush=True)
"""


class Processes(ContainerFinder):
    """A pod's name is its process id."""

    def find(self, pods: Collection[PodRef]) -> dict[PodRef, Container | ContainerNotFound]:
        return {pod: Container(pod.name, int(pod.name), read_start_ticks(int(pod.name))) for pod in pods}


class Target:
    def __init__(self, process: subprocess.Popen[bytes]) -> None:
        self._process = process
        self.pods = (PodRef("bench", str(process.pid), "bench"),)
        self("0")

    def __call__(self, expression: str) -> float:
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        self._process.stdin.write(expression.encode() + b"\n")
        return float(self._process.stdout.readline())


@contextmanager
def running(*wrapper: str) -> Iterator[Target]:
    command = [*wrapper, sys.executable, "-ISc", PROGRAM]
    with subprocess.Popen(command, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        yield Target(process)


def delays(disk: DiskInjector, target: Target) -> Iterator[tuple[str, float]]:
    yield "fsyncMs", target("fsync_ms(15)")
    yield "otherCallUs", target("other_call_us()")
    for delay_ms in (10, 50, 200):
        with inject_and_measure(disk, DiskInjection("slow", LEASE_MS, target.pods, delay_ms=delay_ms)):
            yield f"fsyncDelayed{delay_ms}Ms", target("fsync_ms(15)")
            if delay_ms == 10:
                yield "otherCallTracedUs", target("other_call_us()")
    if strace := shutil.which("strace"):
        with running(strace, "-o/dev/null", "--trace=fsync", "--inject=fsync:delay_enter=10000") as peer:
            yield "straceFsyncDelayed10Ms", peer("fsync_ms(15)")
            yield "straceOtherCallUs", peer("other_call_us()")


def shares(stress: StressInjector, target: Target) -> Iterator[tuple[str, float]]:
    yield "cores", target("cores()")
    for percent in (50, 80):
        with inject_and_measure(stress, StressInjection("cpu", LEASE_MS, target.pods, held_percent=percent)):
            yield f"coresHeld{percent}Percent", target("cores()")


def proven_and_healed_ms(injector: Any, injection: Any, target: Target) -> float:
    took = []
    for _ in range(20):
        injector.tidy()
        time.sleep(0.15)  # The spare worker starts.
        began = time.perf_counter()
        with inject_and_measure(injector, injection):
            target("fsync_ms(1)")
        took.append(1e3 * (time.perf_counter() - began))
    return statistics.median(took)


def percent_of_a_core(disk: DiskInjector) -> float:
    """CPU time of injector and workers: 50 faults on 10 idle processes, renewed and read each second."""
    with ExitStack() as stack:
        targets = [stack.enter_context(running()) for _ in range(10)]
        faults = [DiskInjection(str(n), LEASE_MS, targets[n % 10].pods, delay_ms=10) for n in range(50)]
        disk.apply("bench", faults)
        meter = CpuMeter(os.getpid())
        began = time.monotonic()
        meter.read_s()
        for _ in range(5):
            time.sleep(1)
            disk.apply("bench", faults)
            disk.active()
        used = meter.read_s() / (time.monotonic() - began)
        disk.undo()
    return 100 * used


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--json", type=file_argument, help="write the results here")
    options = parser.parse_args()
    with (
        running() as target,
        closing(DiskInjector(Processes(()), TIMEOUT_S)) as disk,
        closing(StressInjector(Processes(()), TIMEOUT_S)) as stress,
    ):
        slow = DiskInjection("slow", LEASE_MS, target.pods, delay_ms=10)
        starved = StressInjection("cpu", LEASE_MS, target.pods, held_percent=50)
        results = dict(delays(disk, target)) | dict(shares(stress, target))
        results["diskProvenAndHealedMs"] = proven_and_healed_ms(disk, slow, target)
        results["cpuProvenAndHealedMs"] = proven_and_healed_ms(stress, starved, target)
        results["fiftyFaultsPercentOfACore"] = percent_of_a_core(disk)
    for name, value in results.items():
        print(f"{name}: {value:.2f}")
    if options.json:
        options.json.write_text(json.dumps(results, indent=2) + "\n")


if __name__ == "__main__":
    main()
