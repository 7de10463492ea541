"""Faults in an ExistingSystem of many pods, beside the same faults in one of four.

    python benchmarks/many_pods.py --json results/benchmarks/many_pods.json
    python benchmarks/many_pods.py --pods 250 --only partition delay

The pods belong to four Deployments, and only sleep. Each fault is held for longer than its lease.

- kill: of one pod. Expected with 200 pods: proven within 2 s of the API request.
- partition: in halves. Expected with 200 pods: proven within 5 s.
- delay: 20 ms on all links between two halves.

The exit code is 1 if a fault was not proven, lost its lease or was not proven to have healed.
"""

import argparse
import json
import secrets
import time
from collections.abc import Callable
from pathlib import Path

from cluster import API_VERSION, Document, Usage, await_it, figures, opened, timestamp

from faultlab.runtime.child_cleanup import end_descendants_with_me
from faultlab_cli.cluster.kube import Kube
from faultlab_cli.cluster.operator_pod import OperatorPod
from faultlab_cli.options import DEFAULT_LAB_NAMESPACE
from faultlab_operator.faults.state import HEAL_NOW
from faultlab_operator.systems.existing.resource import MAX_MEMBERS

from common.arguments import file_argument

HALVES = {"web": "front", "api": "front", "cache": "back", "worker": "back"}
"""The half that each workload belongs to."""
FAULTS: dict[str, tuple[str, Document]] = {
    "kill": ("ProcessFault", {"action": "kill", "mode": "one"}),
    "partition": ("NetworkPartition", {"topology": {"type": "halves"}}),
    "delay": (
        "NetworkFault",
        {"between": [{"labels": {"half": "front"}}, {"labels": {"half": "back"}}], "delay": {"time": "20ms"}},
    ),
}
HOLD_S = 4.0
TIMEOUT_S = 30.0


def manifests(name: str, pods: int) -> list[Document]:
    """The Deployments, a Service and the ExistingSystem."""
    found = []
    for number, (workload, half) in enumerate(HALVES.items()):
        labels = {"system": name, "app": workload, "half": half}
        container = {"name": "main", "image": "python:3-slim", "command": ["sleep", "86400"]}
        template = {
            "metadata": {"labels": labels},
            "spec": {"terminationGracePeriodSeconds": 0, "containers": [container]},
        }
        replicas = len(range(number, pods, len(HALVES)))
        spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}
        found.append(document("apps/v1", "Deployment", f"{name}-{workload}", spec))
    service = {"selector": {"system": name, "app": "web"}, "ports": [{"port": 80}]}
    system = {
        "selector": {"matchLabels": {"system": name}},
        "speaks": "tcp",
        "service": {"name": name, "port": 80},
    }
    return [
        *found,
        document("v1", "Service", name, service),
        document(API_VERSION, "ExistingSystem", name, system),
    ]


def document(version: str, kind: str, name: str, spec: Document) -> Document:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}


def condition(status: Document, name: str) -> Document:
    return next((entry for entry in status.get("conditions", ()) if entry["type"] == name), {})


class Bench:
    """The benchmark's namespace."""

    def __init__(self, kube: Kube, usage: Callable[[], Usage]) -> None:
        self.kube = kube
        self.usage = usage
        self.namespace = f"bench-{secrets.token_hex(3)}"

    def create(self, manifest: Document) -> str:
        """Returns the new object's path."""
        collection = self.kube.find_resource(manifest["kind"]).build_path(self.namespace)
        self.kube.request("POST", collection, json=manifest)
        return f"{collection}/{manifest['metadata']['name']}"

    def await_ready(self, path: str, pods: int) -> None:
        def is_ready() -> bool | None:
            time.sleep(0.4)  # Reading a long status takes CPU from the pods that start.
            status = self.kube.get(path).get("status", {})
            ready = condition(status, "Ready").get("status") == "True"
            return (ready and len(status["members"]) == pods) or None

        await_it(is_ready, f"a Ready system of {pods} pods")

    def await_time(self, path: str, field: str) -> Document:
        """Returns the fault's status once it has this time. Ends the program if it never does."""
        deadline = time.monotonic() + TIMEOUT_S
        while field not in (status := self.kube.get(path).get("status", {})):
            if status.get("state") in ("Refused", "Failed") or time.monotonic() > deadline:
                raise SystemExit(f"{path} has no {field}: {json.dumps(status.get('conditions'), indent=1)}")
            time.sleep(0.25)
        return dict(status)

    def one_round(self, system: str, fault: str, seed: int) -> dict[str, float]:
        kind, spec = FAULTS[fault]
        selector = {"system": {"kind": "ExistingSystem", "name": system}}
        spec = {"selector": selector, "duration": "5m", "seed": seed, **spec}
        created = time.time()
        path = self.create(document(API_VERSION, kind, f"{system}-{seed}", spec))
        proven = self.await_time(path, "observedAt")
        before = self.usage()
        time.sleep(HOLD_S)
        after = self.usage()
        held = self.kube.get(path)["status"]
        ended = time.time()
        self.kube.request(
            "PATCH",
            path,
            content=json.dumps({"metadata": {"annotations": {HEAL_NOW: "now"}}}),
            headers={"Content-Type": "application/merge-patch+json"},
        )
        healed = self.await_time(path, "healVerifiedAt")
        if interrupted := condition(healed, "Interrupted"):
            raise SystemExit(f"{path} was interrupted: {interrupted['message']}")
        self.kube.delete(path)
        print(f"{system} {fault}: {condition(proven, 'EffectObserved')['message']}", flush=True)
        cpu = {
            f"{part} CPU %": 100 * (after[part][1] - cpu_s) / (after[part][0] - at)
            for part, (at, cpu_s, _, _) in before.items()
            if part in after and after[part][0] > at
        }
        return {
            "injectedS": timestamp(proven["injectedAt"]) - created,
            "provenS": timestamp(proven["observedAt"]) - created,
            "healProvenS": timestamp(healed["healVerifiedAt"]) - ended,
            "statusKB": len(json.dumps(held, separators=(",", ":"))) / 1000,
            **cpu,
        }


def measure(bench: Bench, options: argparse.Namespace) -> Document:
    results: Document = {}
    for name, pods in (("small", len(HALVES)), ("large", options.pods)):
        began = time.monotonic()
        *_, system = [bench.create(manifest) for manifest in manifests(name, pods)]
        bench.await_ready(system, pods)
        results[name] = {"pods": pods, "startS": time.monotonic() - began}
        print(f"{pods} pods are Ready after {results[name]['startS']:.1f} s", flush=True)
        for fault in options.only:
            rounds = []
            for seed in range(options.rounds):
                rounds.append(bench.one_round(name, fault, seed))
                bench.await_ready(system, pods)
            found = {key: figures([round_[key] for round_ in rounds if key in round_]) for key in rounds[0]}
            results[name][fault] = found
            shown = (
                f"{key} {spread['median']:.2f} (at most {spread['max']:.2f})" for key, spread in found.items()
            )
            print(f"{pods} pods, {fault}: {', '.join(shown)}", flush=True)
    return results


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--context", help="a kube context; default: an embedded world of its own")
    parser.add_argument("--kubeconfig", type=Path)
    parser.add_argument("--lab-namespace", default=DEFAULT_LAB_NAMESPACE, help="where the operator runs")
    parser.add_argument("--pods", type=int, default=200, help="of the large system")
    parser.add_argument("--only", nargs="+", choices=FAULTS, default=list(FAULTS))
    parser.add_argument("--rounds", type=int, default=3, help="for each fault in each system")
    parser.add_argument("--json", type=file_argument, help="write the results here")
    options = parser.parse_args(namespace=argparse.Namespace(world=None))
    if options.rounds < 1 or not len(HALVES) <= options.pods <= MAX_MEMBERS:
        parser.error(f"--rounds must be at least 1, and --pods {len(HALVES)} to {MAX_MEMBERS}")
    end_descendants_with_me()
    with opened(options) as (kube, _, usage):
        bench = Bench(kube, usage)
        OperatorPod(kube, options.lab_namespace).await_ready(print)
        metadata = {"name": bench.namespace, "labels": {"faultlab.dev/chaos": "enabled"}}
        kube.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})
        try:
            results = measure(bench, options)
        finally:
            kube.delete(f"/api/v1/namespaces/{bench.namespace}")
    if options.json:
        options.json.parent.mkdir(parents=True, exist_ok=True)
        options.json.write_text(json.dumps(results, indent=1))


if __name__ == "__main__":
    main()
