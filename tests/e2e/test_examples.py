"""The README's path: the manifests of examples/ and their faults, applied as they are."""

import json
import urllib.request
from functools import partial
from typing import Any

import pytest
import yaml

from tests.e2e.lab import Lab
from tests.support import ROOT
from tests.support.polling import wait_until
from tests.support.sentences import assert_mentions
from tests.support.yaml_files import read_yaml

pytestmark = pytest.mark.e2e

START_S = 90
WITHIN_S = 30


def apply(lab: Lab, namespace: str, path: str) -> None:
    done = lab.faultlab("apply", "-f", path, "-n", namespace)
    assert done.returncode == 0, done.stdout + done.stderr


def inject(lab: Lab, namespace: str, name: str) -> None:
    """Applies a fault of the library, and waits until its effect has been measured."""
    path = f"chaos/faults/{name}.yaml"
    apply(lab, namespace, path)
    kind = read_yaml(ROOT / path)["kind"].lower()
    wait_until(lambda: lab.holds(kind, name, "EffectObserved", namespace), f"{name} is proven", WITHIN_S)


def await_more_successes(lab: Lab, namespace: str, load: str) -> None:
    def count_successes() -> int:
        return lab.status_of("loadtest", load, namespace).get("ok", 0)

    before = count_successes()
    wait_until(lambda: count_successes() > before + 20, f"operations of {load} succeed", START_S)


def test_the_raft_store_elects_another_leader_under_its_load(world_lab: Lab, namespace: str) -> None:
    def get_leader() -> str | None:
        return world_lab.status_of("raftcluster", "my-raft", namespace).get("leader")

    apply(world_lab, namespace, "examples/raft.yaml")
    await_more_successes(world_lab, namespace, "my-raft")
    inject(world_lab, namespace, "raft-partition")
    cut_off = world_lab.status_of("networkpartition", "raft-partition", namespace)["cutOff"]
    assert len(cut_off) == 2
    wait_until(lambda: get_leader() not in (None, "", *cut_off), "the majority has a leader", WITHIN_S)
    await_more_successes(world_lab, namespace, "my-raft")


@pytest.mark.embedded
def test_the_embedded_world_links_to_locusts_dashboard(world_lab: Lab) -> None:
    link = json.loads(world_lab.faultlab("status", "-o", "json").stdout)["locust"]
    assert link in world_lab.faultlab("up").stdout
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"{link}loads.json") as response:
        assert isinstance(json.load(response), list), "only the port of the loads has their list"


@pytest.mark.soak
def test_scenarios_judge_the_raft_store_beside_its_load(world_lab: Lab, namespace: str) -> None:
    apply(world_lab, namespace, "examples/raft.yaml")
    await_more_successes(world_lab, namespace, "my-raft")
    scenario = read_yaml(ROOT / "chaos/scenarios/raft-leader-partition.yaml")
    del scenario["spec"]["systems"]
    scenario["spec"].pop("alternatives", None)
    scenario["spec"]["load"]["system"]["name"] = "my-raft"
    for name in ("first", "second"):
        world_lab.put(namespace, {**scenario, "metadata": {"name": name}})
        wait_until(partial(world_lab.holds, "scenario", name, "Complete", namespace), "a verdict", 180)
        status = world_lab.status_of("scenario", name, namespace)
        assert (status["verdict"], status["loadName"]) == ("Pass", f"{name}-run"), status.get("reasons")
        await_more_successes(world_lab, namespace, "my-raft")


def test_only_etcd_fences_the_paused_holder_and_both_locks_outlive_a_partition(
    world_lab: Lab, namespace: str
) -> None:
    def count(field: str) -> dict[str, int]:
        backends = world_lab.status_of("lockcomparison", "my-locks", namespace).get("backends", [])
        return {"redlock": 0, "etcd": 0} | {backend["type"]: backend[field] for backend in backends}

    def await_more_holds() -> None:
        before = count("holds")
        wait_until(
            lambda: all(holds > before[lock] + 5 for lock, holds in count("holds").items()),
            "both locks are taken",
            START_S,
        )

    apply(world_lab, namespace, "examples/locks.yaml")
    wait_until(lambda: world_lab.holds("lockcomparison", "my-locks", "Ready", namespace), "Ready", START_S)
    await_more_holds()
    inject(world_lab, namespace, "locks-pause-holder")
    wait_until(lambda: all(count("staleWrites").values()), "both holders have written late", WITHIN_S)
    assert count("staleRefused") == {"redlock": 0, "etcd": count("staleWrites")["etcd"]}

    inject(world_lab, namespace, "locks-partition")
    wait_until(
        lambda: world_lab.holds("networkpartition", "locks-partition", "HealVerified", namespace),
        "the cut has healed",
        WITHIN_S,
    )
    await_more_holds()
    assert count("overlaps") == {"redlock": 0, "etcd": 0}

    # The example keeps no history, so a Scenario cannot judge it.
    fault = read_yaml(ROOT / "chaos/faults/locks-pause-holder.yaml")
    scenario = {
        "apiVersion": fault["apiVersion"],
        "kind": "Scenario",
        "metadata": {"name": "unrecorded"},
        "spec": {
            "timeline": [{"at": "0s", "fault": {"kind": fault["kind"], "spec": fault["spec"]}}],
            "expect": [{"check": "mutualExclusion"}],
        },
    }
    world_lab.put(namespace, scenario)
    wait_until(
        lambda: world_lab.status_of("scenario", "unrecorded", namespace).get("verdict"), "a verdict", 60
    )
    status = world_lab.status_of("scenario", "unrecorded", namespace)
    assert status["verdict"] == "Inconclusive"
    assert_mentions(str(status), "my-locks", "record: false")
    await_more_holds()


@pytest.mark.soak
def test_the_comparison_outlives_a_killed_holder_and_deleted_pods(world_lab: Lab, namespace: str) -> None:
    holds = {"redlock": 0, "etcd": 0}

    def get_status() -> dict[str, Any]:
        status = world_lab.status_of("lockcomparison", "my-locks", namespace)
        for backend in status.get("backends", []):
            assert backend["holds"] >= holds[backend["type"]]
            holds[backend["type"]] = backend["holds"]
        return status

    def await_recovery() -> None:
        wait_until(lambda: get_status().get("readyMembers") == "13/13", "all members are ready", START_S)
        before = dict(holds)
        wait_until(
            lambda: get_status() and all(holds[lock] > before[lock] + 20 for lock in holds),
            "both locks are taken",
            START_S,
        )

    def await_damage() -> None:
        wait_until(lambda: get_status()["readyMembers"] != "13/13", "a member is missing", WITHIN_S)

    apply(world_lab, namespace, "examples/locks.yaml")
    await_recovery()
    inject(world_lab, namespace, "locks-kill-holder")
    await_damage()
    await_recovery()
    pods = ["guard-0", "locust-0", "etcd-2", "redlock-0", "etcd-holder", "redlock-clients"]
    for doomed in (pods, [f"etcd-{index}" for index in range(3)]):
        names = [f"my-locks-{pod}" for pod in doomed]
        deleted = world_lab.faultlab("delete", "pod", *names, "--wait=0", "-n", namespace)
        assert deleted.returncode == 0, deleted.stderr
        await_damage()
        await_recovery()
    status = get_status()
    assert (status["overlaps"], status["staleAccepted"]) == ("0", "0")


def test_the_mitigator_relieves_the_hot_node_while_it_is_switched_on(world_lab: Lab, namespace: str) -> None:
    def get_status() -> dict[str, Any]:
        return world_lab.status_of("shardedstore", "my-shards", namespace)

    def count_refused_per_second() -> float:
        return sum(node.get("refusedPerSecond", 0) for node in get_status()["nodes"])

    def switch_mitigator(mode: str) -> None:
        store, _ = yaml.safe_load_all((ROOT / "examples/sharding.yaml").read_text())
        store["spec"]["mitigator"]["mode"] = mode
        world_lab.put(namespace, store)

    apply(world_lab, namespace, "examples/sharding.yaml")
    await_more_successes(world_lab, namespace, "my-shards")
    apply(world_lab, namespace, "examples/sharding-hot-key.yaml")
    wait_until(
        lambda: world_lab.holds("shardedstore", "my-shards", "Overloaded", namespace), "Overloaded", START_S
    )
    wait_until(lambda: count_refused_per_second() > 10, "the hot node refuses the excess", START_S)
    assert not get_status().get("decisions")

    switch_mitigator("act")
    wait_until(
        lambda: any(rule["cure"] == "cache" for rule in get_status()["rulesInForce"]),
        "the hot key is cached",
        WITHIN_S,
    )
    wait_until(lambda: count_refused_per_second() < 2, "the hot node has cooled down", WITHIN_S)
    assert any(decision.get("cure") == "cache" for decision in get_status()["decisions"])
    switch_mitigator("observe")
    wait_until(lambda: not get_status()["rulesInForce"], "the rules are withdrawn", WITHIN_S)
    wait_until(lambda: count_refused_per_second() > 10, "the hot spot is back", WITHIN_S)

    inject(world_lab, namespace, "sharding-partition")
    wait_until(
        lambda: all(shard.get("leader") not in (None, "my-shards-3") for shard in get_status()["shards"]),
        "the other nodes lead all shards",
        WITHIN_S,
    )
