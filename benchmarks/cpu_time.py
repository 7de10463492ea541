"""How much CPU time the lab itself uses, by process.

    python benchmarks/cpu_time.py --before OTHER_CHECKOUT --rounds 3
    python benchmarks/cpu_time.py idle

`demo` is the whole of `faultlab run raft-leader-partition`, with the start and the end of its world. `shop`
is one scenario of examples/shop, in a world in which the shop already runs. `idle` is a world without any
system. With --before, the two checkouts take turns, and each needs its own .venv.
"""

import argparse
import json
import os
import shutil
import statistics
import subprocess
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from faultlab.runtime.child_cleanup import end_descendants_with_me

from common.arguments import file_argument
from common.cpu_meter import LAB_PARTS, SYSTEM, CpuMeter

CHECKOUT = Path(__file__).resolve().parent.parent
SHOP_SCENARIO = Path(__file__).with_name("cpu_time_shop.yaml")
TOTAL = "the lab in all"
IDLE_S = 30.0
WARM_UP_S = 5.0
"""The idle world is not measured at first, while kopf starts its watches. Nothing reports when they run."""
READY_TIMEOUT_S = 120.0


class Lab:
    """Runs the `faultlab` command of one checkout, with a home and results in a scratch folder."""

    def __init__(self, checkout: Path, folder: Path) -> None:
        self._command = checkout / ".venv" / "bin" / "faultlab"
        self._home = folder / "home"
        # The command lists the files around a Locust file, so the shop is copied out of the checkout.
        self._folder = folder / "work"
        shutil.copytree(CHECKOUT / "examples" / "shop", self._folder)

    def run(self, *arguments: object) -> str:
        """Returns the command's output. Ends the benchmark if the command fails, or a run does not pass."""
        environment = os.environ | {"FAULTLAB_HOME": str(self._home)}
        for name in ("KUBECONFIG", "PYTHONDONTWRITEBYTECODE"):
            environment.pop(name, None)
        command = [str(word) for word in (self._command, *arguments)]
        result = subprocess.run(
            command, cwd=self._folder, env=environment, capture_output=True, text=True, check=False
        )
        if result.returncode:
            output = (result.stdout + result.stderr)[-2000:]
            raise SystemExit(f"{' '.join(command)} exited with {result.returncode}:\n{output}")
        return result.stdout

    @contextmanager
    def keep_world(self) -> Iterator[None]:
        """Keeps an embedded world running within the block."""
        self.run("up")
        try:
            yield
        finally:
            self.run("down")

    def wait_for_pods(self, namespace: str, count: int) -> None:
        """Waits until `count` pods of the namespace are Ready."""
        deadline = time.monotonic() + READY_TIMEOUT_S
        while time.monotonic() < deadline:
            ready = 0
            for pod in json.loads(self.run("get", "pods", "-n", namespace, "-o", "json"))["items"]:
                for condition in pod["status"].get("conditions", []):
                    ready += (condition["type"], condition["status"]) == ("Ready", "True")
            if ready >= count:
                return
            time.sleep(1)
        raise SystemExit(f"the pods in {namespace} were not Ready within {READY_TIMEOUT_S:.0f} s")


def measure_demo(lab: Lab) -> Counter[str]:
    """Returns the CPU seconds of each part during the demo."""
    with CpuMeter() as meter:
        lab.run("run", "raft-leader-partition", "--no-open")
    return meter.seconds


def measure_shop(lab: Lab) -> Counter[str]:
    """Returns the CPU seconds of each part during one scenario of the shop."""
    meter = CpuMeter()
    with lab.keep_world():
        lab.run("apply", "-f", "shop.yaml")
        lab.run("apply", "-f", "allow-faults.yaml")
        lab.wait_for_pods("shop", 3)
        lab.wait_for_pods("faultlab-system", 2)
        with meter:
            lab.run("run", SHOP_SCENARIO, "--locustfile", "locustfile.py", "--no-open")
    return meter.seconds


def measure_idle(lab: Lab) -> Counter[str]:
    """Returns the share of a core that each part of an idle world uses, in percent."""
    meter = CpuMeter()
    with lab.keep_world():
        lab.wait_for_pods("faultlab-system", 2)
        time.sleep(WARM_UP_S)
        with meter:
            time.sleep(IDLE_S)
    return Counter({part: 100 * seconds / IDLE_S for part, seconds in meter.seconds.items()})


CASES = {
    "demo": (measure_demo, "CPU seconds"),
    "shop": (measure_shop, "CPU seconds"),
    "idle": (measure_idle, "% of a core"),
}


def compute_medians(rounds: list[Counter[str]]) -> dict[str, float]:
    """Returns the median of each part, of the lab's total, and of the system under test."""
    medians = {part: statistics.median(usage[part] for usage in rounds) for part in LAB_PARTS}
    medians[TOTAL] = statistics.median(usage.total() - usage[SYSTEM] for usage in rounds)
    medians[SYSTEM] = statistics.median(usage[SYSTEM] for usage in rounds)
    return medians


def print_table(title: str, medians: dict[str, dict[str, float]]) -> None:
    """Prints one column for each checkout, and their ratio if there are two."""
    print(f"\n{title:<24}" + "".join(f"{name:>8}" for name in medians))
    for part, now in medians["now"].items():
        row = f"  {part:<22}" + "".join(f"{column[part]:>8.2f}" for column in medians.values())
        before = medians.get("before", {}).get(part, 0.0)
        print(row + (f"{now / before:>8.0%}" if before >= 0.01 else ""), flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("cases", nargs="*", metavar="CASE", help=f"{', '.join(CASES)} (default: all)")
    parser.add_argument("--before", type=Path, help="the checkout to compare with")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--json", type=file_argument, help="write the results here")
    options = parser.parse_args()
    if unknown := set(options.cases) - set(CASES):
        parser.error(f"there is no case {min(unknown)!r}; choose from {', '.join(CASES)}")
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    checkouts = {"before": options.before.resolve()} if options.before else {}
    checkouts["now"] = CHECKOUT
    for checkout in checkouts.values():
        if not (checkout / ".venv").is_dir():
            parser.error(f"{checkout} has no .venv; run `make install` there")
    end_descendants_with_me()
    results = {}
    for case in options.cases or CASES:
        measure, unit = CASES[case]
        rounds: dict[str, list[Counter[str]]] = {name: [] for name in checkouts}
        for _ in range(options.rounds):
            for name, checkout in checkouts.items():
                with tempfile.TemporaryDirectory() as folder:
                    rounds[name].append(measure(Lab(checkout, Path(folder))))
        medians = {name: compute_medians(usages) for name, usages in rounds.items()}
        print_table(f"{case}, {unit}", medians)
        results[case] = {"unit": unit, "rounds": rounds, "medians": medians}
    if options.json:
        options.json.parent.mkdir(parents=True, exist_ok=True)
        options.json.write_text(json.dumps(results, indent=1))


if __name__ == "__main__":
    main()
