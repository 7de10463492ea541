"""How long the embedded world and a RaftCluster of five in it take to start, and to end.

    python benchmarks/startup.py --rounds 5 --json results/benchmarks/startup.json

Each round is a world of its own, with nothing kept from the last. Expected: up within 2 s, Ready
within 5 s. After SIGTERM a member ends within 1.5 s and the operator within 3 s. A killed container runs
again within 3 s, and the world is down within 5 s. A killed agent listens again within 2 s, which is
the least that remains of a lease, so its partitions are not interrupted.
"""

import argparse
import json
import os
import re
import statistics
import tempfile
import time
from contextlib import suppress
from pathlib import Path

import psutil

from faultlab.runtime.child_cleanup import end_descendants_with_me
from faultlab_chaos.contract.wire import AGENT_PORT
from faultlab_cli.cluster.kube import Kube, connect
from faultlab_cli.world import lab
from faultlab_cli.world.lab_manifests import SYSTEM_NAMESPACE

from common.arguments import file_argument

NAMESPACE = "faultlab"
CLUSTER = {
    "apiVersion": "faultlab.dev/v1alpha1",
    "kind": "RaftCluster",
    "metadata": {"name": "bench"},
    "spec": {"replicas": 5},
}
READY_TIMEOUT_S = 60.0


def one_round() -> dict[str, float]:
    """Seconds until the world answered, and from `apply` until the cluster was Ready, and for each end."""
    begun = time.monotonic()
    info = lab.start(persist=True)
    up = time.monotonic()
    kube = connect(Path(info.kubeconfig), None)
    _await_pod(kube, "faultlab-operator")
    operator = time.monotonic()
    kube.apply(CLUSTER, NAMESPACE)
    applied = time.monotonic()
    path = kube.find_resource("raftclusters").build_path(NAMESPACE, "bench")
    while not _ready(kube, path):
        if time.monotonic() - applied > READY_TIMEOUT_S:
            raise SystemExit(f"the cluster was not Ready within {READY_TIMEOUT_S:.0f} s")
        time.sleep(0.02)
    ready = time.monotonic()
    seconds = {"worldUpS": up - begun, "operatorReadyS": operator - begun, "clusterReadyS": ready - applied}

    world = psutil.Process(info.world_pid)
    seconds["memberEndS"] = _time_end(_await_program(world, "bench-0"))
    seconds["restartS"] = _time_restart(world, "bench-1")
    seconds["agentRestartS"] = _time_agent_restart(world)
    seconds["operatorEndS"] = _time_end(_await_program(world, "faultlab-operator"))
    stopping = time.monotonic()
    lab.stop(purge=True)
    seconds["worldDownS"] = time.monotonic() - stopping
    return seconds


def _time_end(program: psutil.Process) -> float:
    started = time.monotonic()
    program.terminate()
    program.wait(READY_TIMEOUT_S)
    return time.monotonic() - started


def _time_restart(world: psutil.Process, name: str) -> float:
    program = _await_program(world, name)
    started = time.monotonic()
    program.kill()
    program.wait(READY_TIMEOUT_S)
    _await_program(world, name)
    return time.monotonic() - started


def _time_agent_restart(world: psutil.Process) -> float:
    started = time.monotonic()
    _time_restart(world, "faultlab-agent")
    agent = _await_program(world, "faultlab-agent")
    while not _is_listening(agent, AGENT_PORT):
        if time.monotonic() - started > READY_TIMEOUT_S:
            raise SystemExit(f"the agent did not listen within {READY_TIMEOUT_S:.0f} s")
        time.sleep(0.02)
    return time.monotonic() - started


def _is_listening(process: psutil.Process, port: int) -> bool:
    """Whether the port is open in the process's network namespace, which psutil cannot look into."""
    tables = Path(f"/proc/{process.pid}/net").glob("tcp*")
    return any(re.search(rf":{port:04X} 0+:0000 0A ", table.read_text()) for table in tables)


def _await_program(world: psutil.Process, name: str) -> psutil.Process:
    """Returns the process of Faultlab's program in the pod `name`."""
    deadline = time.monotonic() + READY_TIMEOUT_S
    while time.monotonic() < deadline:
        for process in world.children(recursive=True):
            with suppress(psutil.Error):
                is_program = any(Path(word).name.startswith("faultlab-") for word in process.cmdline()[:2])
                if is_program and process.environ().get("HOSTNAME") == name:
                    return process
        time.sleep(0.02)
    raise SystemExit(f"{name} did not run within {READY_TIMEOUT_S:.0f} s")


def _await_pod(kube: Kube, name: str) -> None:
    path = f"/api/v1/namespaces/{SYSTEM_NAMESPACE}/pods/{name}"
    deadline = time.monotonic() + READY_TIMEOUT_S
    while time.monotonic() < deadline:
        pod = kube.find(path) or {}
        conditions = pod.get("status", {}).get("conditions", [])
        if any(c["type"] == "Ready" and c["status"] == "True" for c in conditions):
            return
        time.sleep(0.02)
    raise SystemExit(f"pod {name} was not Ready within {READY_TIMEOUT_S:.0f} s")


def _ready(kube: Kube, path: str) -> bool:
    conditions = (kube.find(path) or {}).get("status", {}).get("conditions", [])
    return any(c["type"] == "Ready" and c["status"] == "True" for c in conditions)


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--json", type=file_argument, help="write the results here")
    options = parser.parse_args()
    end_descendants_with_me()
    rounds = []
    for number in range(options.rounds):
        with tempfile.TemporaryDirectory() as home:
            os.environ["FAULTLAB_HOME"] = home
            rounds.append(one_round())
        print(f"round {number + 1}: " + ", ".join(f"{k} {v:.2f}" for k, v in rounds[-1].items()), flush=True)
    medians = {key: statistics.median(r[key] for r in rounds) for key in rounds[0]}
    print("median:  " + ", ".join(f"{key} {value:.2f}" for key, value in medians.items()))
    if options.json:
        options.json.parent.mkdir(parents=True, exist_ok=True)
        options.json.write_text(json.dumps({"rounds": rounds, "medians": medians}, indent=1))


if __name__ == "__main__":
    main()
