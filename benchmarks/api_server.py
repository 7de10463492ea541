"""How long the embedded control plane takes to start, beside Kubernetes' own.

    python benchmarks/api_server.py --rounds 5

Each round starts a new process, which brings up an API server and its controllers, installs the lab's CRDs
and creates a Deployment. The round ends when the Deployment has a pod. Neither side has a node. The real side
needs kube-apiserver, kube-controller-manager and etcd on the PATH; its etcd does not sync.
"""

import argparse
import json
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, Final

import psutil

from faultlab_kube.crds import load_crds

from common.arguments import file_argument

ROOT: Final = Path(__file__).parents[1]
SIDES: Final = ("embedded", "real")
TIMEOUT_S: Final = 60
LABELS: Final = {"app": "web"}
DEPLOYMENT: Final = {
    "apiVersion": "apps/v1",
    "kind": "Deployment",
    "metadata": {"name": "web"},
    "spec": {
        "selector": {"matchLabels": LABELS},
        "template": {"metadata": {"labels": LABELS}, "spec": {"containers": [{"name": "a", "image": "a"}]}},
    },
}


def start_once(name: str) -> dict[str, float]:
    """Returns what this process and its children have used by the time of the first pod."""
    sys.path.append(str(ROOT))
    from tests.parity.worlds import embedded_side, own_server_side

    crds = load_crds()
    me = psutil.Process()
    start = embedded_side if name == "embedded" else own_server_side
    # The embedded server is in this process, so its imports count, and those of the tests' helpers too.
    began = time.time() if name == "real" else me.create_time()
    with tempfile.TemporaryDirectory() as folder, start(Path(folder), crds) as side:
        side.http.post("/apis/apps/v1/namespaces/default/deployments", json=DEPLOYMENT).raise_for_status()
        while not side.http.get("/api/v1/namespaces/default/pods").json()["items"]:
            if time.time() - began > TIMEOUT_S:
                raise SystemExit(f"the {name} control plane made no pod within {TIMEOUT_S} s")
            time.sleep(0.02)
        processes = me.children() if name == "real" else [me]
        return {
            "seconds": time.time() - began,
            "cpuSeconds": sum(sum(process.cpu_times()[:2]) for process in processes),
            "megabytes": sum(process.memory_info().rss for process in processes) / 1e6,
        }


def measure(rounds: int) -> dict[str, dict[str, float]]:
    """Returns each side's medians. The sides take turns."""
    found: dict[str, list[Any]] = {name: [] for name in SIDES}
    for _ in range(rounds):
        for name in SIDES:
            done = subprocess.run([sys.executable, __file__, "--once", name], stdout=subprocess.PIPE)
            if done.returncode:
                raise SystemExit(f"the {name} control plane did not start")
            found[name].append(json.loads(done.stdout))
    medians: dict[str, dict[str, float]] = {}
    for name, runs in found.items():
        medians[name] = {}
        for figure in runs[0]:
            medians[name][figure] = round(statistics.median(run[figure] for run in runs), 1)
    return medians


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--rounds", type=int, default=5, help="starts of each side")
    parser.add_argument("--json", type=file_argument, help="write the results here")
    parser.add_argument("--once", choices=SIDES, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    if options.once:
        print(json.dumps(start_once(options.once)))
        return
    sys.path.append(str(ROOT))
    from tests.support.real_api import find_programs

    programs = find_programs()
    if programs is None or programs.controller_manager is None:
        print("nothing is measured: kube-apiserver, kube-controller-manager or etcd is not on the PATH")
        return
    medians = measure(options.rounds)
    for name, figures in medians.items():
        print(name, *(f"{figure} {value}" for figure, value in figures.items()), sep="  ")
    if options.json:
        options.json.write_text(json.dumps(medians, indent=2))


if __name__ == "__main__":
    main()
