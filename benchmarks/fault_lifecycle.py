"""The life cycle of faults of all kinds, through API server, operator and agents.

    python benchmarks/fault_lifecycle.py --json results/benchmarks/fault_lifecycle.json
    python benchmarks/fault_lifecycle.py --context kind-faultlab --only proven timed

- timed: how far injection and heal are from a Scenario's timeline. Expected: 250 ms at the median.
- proven: from the API request to the proven effect. Expected: 300 ms at the median, 1 s on kind.
- held: the agent's CPU with 50 active faults. Expected: under 5 % of a core.
- churn: random faults, twenty at a time. Expected: no leftovers, and no growth after the first twenty.

The target is a RaftCluster of three under a light load. The cluster has to share this machine's clock.
"""

import argparse
import contextlib
import itertools
import json
import random
import secrets
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path

import psutil
from cluster import API_VERSION, MB, Document, Usage, at_rest, await_it, figures, opened, settled, timestamp

from faultlab.runtime.child_cleanup import end_descendants_with_me
from faultlab_cli.cluster.kube import Kube
from faultlab_cli.cluster.operator_pod import OperatorPod
from faultlab_cli.doctor.faults import fetch_audit
from faultlab_cli.options import DEFAULT_LAB_NAMESPACE
from faultlab_cli.world import lab

from common.arguments import file_argument

PARTS = ("timed", "proven", "held", "churn")
SYSTEM = {"kind": "RaftCluster", "name": "bench"}
LOAD = {"system": SYSTEM, "users": 6, "arrival": {"mode": "constantRate", "operationsPerSecond": 40}}
SPECS: dict[str, Callable[[Document], Document]] = {
    "NetworkPartition": lambda side: {"topology": {"type": "isolate", "with": side}},
    "ClockFault": lambda side: {"target": side, "jump": "2s"},
    "NetworkFault": lambda side: {"of": side, "delay": {"time": "10ms"}},
    "DiskFault": lambda side: {"target": side, "action": {"slow": "5ms"}},
    "StressFault": lambda side: {"target": side, "cpu": {"percent": 10}},
    "ProcessFault": lambda side: {"target": side, "action": "pause"},
}
FOLLOWER = {"role": "follower"}
BATCH = 20


class Bench:
    """The benchmark's namespace."""

    def __init__(self, kube: Kube, usage: Callable[[], Usage], options: argparse.Namespace) -> None:
        self.kube = kube
        self.usage = usage
        self.options = options
        self.namespace = f"bench-{secrets.token_hex(3)}"
        self.operator = OperatorPod(kube, options.lab_namespace)
        self._numbers = itertools.count()

    def create(self, kind: str, spec: Document, name: str = "") -> str:
        """Returns the new object's path."""
        name = name or f"n{next(self._numbers)}"
        collection = self.kube.find_resource(kind).build_path(self.namespace)
        body = {"apiVersion": API_VERSION, "kind": kind, "metadata": {"name": name}, "spec": spec}
        self.kube.request("POST", collection, json=body)
        return f"{collection}/{name}"

    def fault(self, kind: str, side: Document, duration: str) -> str:
        return self.create(kind, {"selector": {"system": SYSTEM}, "duration": duration, **SPECS[kind](side)})

    def wait(self, path: str, done: Callable[[Document], object]) -> Document:
        """Returns the object's status once it is `done`."""
        return await_it(
            lambda: status if done(status := self.kube.get(path).get("status", {})) else None, path
        )

    def agent(self) -> list[psutil.Process]:
        """The embedded world's agent, then its workers; nothing on a cluster."""
        world = None if self.options.context or self.options.kubeconfig else lab.find_running()
        if world:
            for process in psutil.Process(world.pid).children(recursive=True):
                with contextlib.suppress(psutil.NoSuchProcess):
                    if any(word.endswith("/faultlab-agent") for word in process.cmdline()[:2]):
                        return [process, *process.children(recursive=True)]
        return []


def member(index: int) -> Document:
    return {"members": [f"bench-{index}"]}


def is_over(status: Document) -> bool:
    verified = any(
        condition["type"] == "HealVerified" and condition["status"] != "Unknown"
        for condition in status.get("conditions", ())
    )
    return verified or status.get("state") == "Failed"


def timed(bench: Bench) -> Document:
    begins = []
    ends = []
    kinds = itertools.cycle(SPECS)
    for done in range(0, bench.options.rounds, 10):
        starts = [1 + 2 * index for index in range(min(10, bench.options.rounds - done))]
        timeline = [
            {"at": f"{at}s", "fault": {"kind": kind, "spec": {"duration": "1s", **SPECS[kind](FOLLOWER)}}}
            for at, kind in zip(starts, kinds, strict=False)
        ]
        path = bench.create(
            "Scenario",
            {"load": LOAD, "timeline": timeline, "settle": "0s", "expect": [{"check": "invariants"}]},
        )
        status = bench.wait(path, lambda status: status.get("phase") == "Done")
        if status.get("brokenOff") or not status["faults"]:
            raise SystemExit(f"the scenario did not run: {status['reasons']}")
        zero = timestamp(next(phase["startedAt"] for phase in status["phases"] if phase["name"] == "Fault"))
        for at, fault in zip(starts, status["faults"], strict=True):
            begins.append(1000 * abs(timestamp(fault["injectedAt"]) - zero - at))
            ends.append(1000 * abs(timestamp(fault["healedAt"]) - zero - at - 1))
        bench.kube.delete(path, wait_s=30)
    return {"beginMs": figures(begins), "endMs": figures(ends)}


def proven(bench: Bench) -> Document:
    took: dict[str, list[float]] = {kind: [] for kind in SPECS}
    for _, kind in itertools.product(range(bench.options.rounds), SPECS):
        sent = time.time()
        path = bench.fault(kind, FOLLOWER, "3m")
        status = bench.wait(path, lambda status: status.get("observedAt"))
        took[kind].append(1000 * (timestamp(status["observedAt"]) - sent))
        bench.kube.delete(path)
        time.sleep(0.3)  # The follower catches up.
    return {
        f"{kind}Ms": figures(values)
        for kind, values in {"all": [*itertools.chain(*took.values())], **took}.items()
    }


def held(bench: Bench) -> Document:
    faults = [
        *(("DiskFault", index % 2) for index in range(10)),
        *(("StressFault", index % 2) for index in range(6)),
        *(("ClockFault", index) for index in range(3)),
        *(("NetworkFault", index % 3) for index in range(20)),
        ("NetworkPartition", 2),
        *[("ProcessFault", 2)] * 10,
    ]
    paths = []
    for kind, index in faults:
        paths.append(bench.fault(kind, member(index), "10m"))
        bench.wait(paths[-1], lambda status: status.get("observedAt") or status.get("reason"))
    workers = bench.agent()[1:]
    for worker in workers:
        worker.cpu_percent()
    result: Document = {
        "cpuPercent": {name: usage["cpuPercent"] for name, usage in at_rest(bench.usage, 20).items()}
    }
    if workers:
        result["cpuPercent"]["workers"] = sum(worker.cpu_percent() for worker in workers)
    statuses = [bench.kube.get(path)["status"] for path in paths]
    result["states"] = Counter(status.get("reason") or status["state"] for status in statuses)
    for path in paths:
        bench.kube.delete(path)
    return result


def churn(bench: Bench) -> Document:
    chance = random.Random(bench.options.seed)
    total = bench.options.injections
    healed = 0
    # Partitions exclude each other, and so do clock faults on one member.
    deck = [("NetworkPartition", 0), *itertools.product(["ClockFault", *list(SPECS)[2:] * 2], range(3))]
    before: Document = {}
    for done in range(0, total, BATCH):
        drawn = chance.sample(deck, min(BATCH, total - done))
        paths = [bench.fault(kind, member(index), f"{chance.randint(1000, 2500)}ms") for kind, index in drawn]
        for path in paths:
            status = bench.wait(path, is_over)
            if status.get("injectedAt") and status.get("healVerifiedAt"):
                healed += 1
            else:
                print(
                    path,
                    [
                        condition["message"]
                        for condition in status["conditions"]
                        if condition["status"] == "False"
                    ],
                )
        for path in paths:
            bench.kube.delete(path)
        before = before or footprint(bench)
        print(f"{healed} of {done + len(paths)} injected and healed", flush=True)
    after = footprint(bench)
    nodes = fetch_audit(bench.operator)
    leftovers: list[object] = []
    for node in nodes:
        leftovers += [leftover for leftover in (*node.leftovers, node.error) if leftover]
    return {"healed": healed, "leftovers": leftovers, "before": before, "after": after}


def footprint(bench: Bench) -> Document:
    time.sleep(2)  # Agents sweep once a second.
    usage = await_it(lambda: bench.usage() or None, "the lab's usage")
    sizes: Document = {}
    for component in ("agent", "operator"):
        resident = [reading[2] for name, reading in usage.items() if component in name]
        sizes[f"{component}MB"] = max(resident) / MB
    if processes := bench.agent():
        sizes |= {
            "agentProcesses": len(processes),
            "agentDescriptors": sum(process.num_fds() for process in processes),
        }
    return sizes


def measure(bench: Bench) -> Document:
    cluster = bench.create("RaftCluster", {"replicas": 3}, "bench")
    load = ""
    results = {}
    for part in (timed, proven, held, churn):
        if part.__name__ in bench.options.only:
            await_it(lambda: settled(bench.kube.find(cluster)), "the cluster's members")
            if part is not timed and not load:  # A scenario brings its own.
                load = bench.create("LoadTest", LOAD)
                bench.wait(load, lambda status: status.get("phase") == "Running")
            results[part.__name__] = part(bench)
            print(part.__name__, json.dumps(results[part.__name__]), flush=True)
    return results


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--context", help="a kube context; default: an embedded world of its own")
    parser.add_argument("--kubeconfig", type=Path)
    parser.add_argument("--lab-namespace", default=DEFAULT_LAB_NAMESPACE, help="where the operator runs")
    parser.add_argument("--only", nargs="+", choices=PARTS, default=PARTS)
    parser.add_argument("--rounds", type=int, default=20, help="for timed, and for each kind in proven")
    parser.add_argument("--injections", type=int, default=1000, help="for churn")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--json", type=file_argument, help="write the results here")
    options = parser.parse_args(namespace=argparse.Namespace(world=None))
    if min(options.rounds, options.injections) < 1:
        parser.error("--rounds and --injections must be at least 1")
    end_descendants_with_me()
    with opened(options) as (kube, _, usage):
        bench = Bench(kube, usage, options)
        bench.operator.await_ready(print)
        metadata = {"name": bench.namespace, "labels": {"faultlab.dev/chaos": "enabled"}}
        kube.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})
        try:
            results = measure(bench)
        finally:
            kube.delete(f"/api/v1/namespaces/{bench.namespace}")
    if options.json:
        options.json.parent.mkdir(parents=True, exist_ok=True)
        options.json.write_text(json.dumps(results, indent=1))


if __name__ == "__main__":
    main()
