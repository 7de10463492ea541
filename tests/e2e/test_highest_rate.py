"""The search for the highest rate finds a known capacity, and does not mistake its own limits for one."""

from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.e2e.clusters import API
from tests.e2e.lab import Lab
from tests.support.polling import wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.soak, pytest.mark.timeout(600)]
WITH_REDIS = Path(__file__).parents[2] / "chaos" / "scenarios" / "redis-power-failure.yaml"
NODES = 3
CAPACITY = 100
SHARDS = {
    "apiVersion": API,
    "kind": "ShardedStore",
    "metadata": {"name": "demo"},
    "spec": {"nodes": NODES, "shards": 2 * NODES, "capacity": {"operationsPerSecond": CAPACITY}},
}
RAFT = {"apiVersion": API, "kind": "RaftCluster", "metadata": {"name": "demo"}, "spec": {"replicas": 1}}
COMPUTING_CLIENT = """
import time
import redis

class Client:
    def open(self, member, members):
        host, _, port = member.rpartition(":")
        self.store = redis.Redis(host, int(port))

    def get(self, key):
        value = self.store.get(key)
        return None if value is None else int(value)

    def put(self, key, value):
        until = time.thread_time() + 0.01
        while time.thread_time() < until:
            pass
        self.store.set(key, value)
"""


def run_search(
    lab: Lab, namespace: str, folder: Path, systems: list[Any], load: dict[str, Any], at_least: int
) -> dict[str, Any]:
    """Runs a Scenario that only searches for the limit of the last system, and returns its verdict."""
    spec = {
        "systems": systems,
        "load": {"system": {"kind": systems[-1]["kind"], "name": systems[-1]["metadata"]["name"]}, **load},
        "warmUp": {"duration": "2s"},
        "expect": [{"check": "highestRate", "atLeast": str(at_least)}],
    }
    file = folder / "scenario.yaml"
    file.write_text(
        yaml.safe_dump({"apiVersion": API, "kind": "Scenario", "metadata": {"name": "limit"}, "spec": spec})
    )
    _, verdict = lab.run(file, folder / "out", "-n", namespace, timeout_s=500)
    print((folder / "out.log").read_text())
    return verdict


def test_under_even_keys_the_limit_of_a_sharded_store_is_its_capacity(
    world_lab: Lab, namespace: str, tmp_path: Path
) -> None:
    load = {"users": 200, "keys": {"count": 1500}, "findLimit": {"p99": "500ms"}}
    verdict = run_search(world_lab, namespace, tmp_path, [SHARDS], load, at_least=CAPACITY)
    assert verdict["limit"]["limitedBy"] == "system"
    assert verdict["limit"]["rate"] == pytest.approx(NODES * CAPACITY, rel=0.15)
    assert verdict["verdict"] == "Pass"


@pytest.mark.parametrize("speaks", ["redis", "client"])
def test_a_starved_generator_is_named_and_leaves_the_check_undecided(
    world_lab: Lab, namespace: str, tmp_path: Path, speaks: str
) -> None:
    """Redis answers several times as many operations as one process of Python can send."""
    systems = yaml.safe_load(WITH_REDIS.read_text())["spec"]["systems"]
    systems = [
        *systems[:-1],
        {**systems[-1], "spec": {**systems[-1]["spec"], "speaks": speaks, "port": 6379}},
    ]
    load: dict[str, Any] = {"users": 100, "arrival": {"mode": "constantRate", "operationsPerSecond": 2000}}
    if speaks == "client":
        load = {"users": 20, "workload": "register", "client": {"inline": COMPUTING_CLIENT}}
    load["findLimit"] = {"p99": "200ms", "stepDuration": "2s"}
    verdict = run_search(world_lab, namespace, tmp_path, systems, load, at_least=90_000)
    assert verdict["limit"]["limitedBy"] == "generator"
    assert (verdict["verdict"], verdict["checks"][0]["result"]) == ("Inconclusive", "unknown")


def test_a_load_test_by_itself_reports_its_limit_and_finishes(world_lab: Lab, namespace: str) -> None:
    spec = {
        "system": {"kind": "RaftCluster", "name": "demo"},
        "record": False,
        "workers": 2,
        "findLimit": {"p99": "2s", "maxRate": 150},
    }
    world_lab.put(
        namespace, RAFT, {"apiVersion": API, "kind": "LoadTest", "metadata": {"name": "search"}, "spec": spec}
    )
    status = wait_until(
        lambda: world_lab.status_of("LoadTest", "search", namespace),
        within_s=120,
        holds=lambda status: status.get("phase") == "Finished",
    )
    assert (status["limit"]["rate"], status["limit"]["limitedBy"]) == (150, "maxRate")
    assert status["limit"]["steps"][-1]["throughput"] == pytest.approx(150, rel=0.15)
