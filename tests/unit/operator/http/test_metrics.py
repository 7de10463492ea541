"""What Prometheus learns from the operator."""

import aiohttp
from prometheus_client.parser import text_string_to_metric_families

from faultlab.contract.member import MemberEvent
from faultlab.contract.web_ui import Fault, Hold, Holds, NodeLoad, Spread, System
from faultlab_operator.common.times import format_time
from faultlab_operator.http.metrics import FAMILIES, iter_samples

from tests.support.polling import until
from tests.unit.operator.http.pages_lab import Lab

Metrics = dict[str, list[tuple[dict[str, str], float]]]


async def fetch_metrics(page: aiohttp.ClientSession) -> Metrics:
    answer = await page.get("/metrics")
    assert answer.status == 200
    families = text_string_to_metric_families(await answer.text())
    metrics: Metrics = {}
    for family in families:
        for sample in family.samples:
            metrics.setdefault(sample.name, []).append((sample.labels, sample.value))
    return metrics


async def test_systems_loads_and_verdicts_are_shown(page: aiohttp.ClientSession, lab: Lab) -> None:
    about = {"kind": "RaftCluster", "name": "demo"}
    for kind, spec in (("RaftCluster", {}), ("LoadTest", {"system": about})):
        lab.cache.put({"kind": kind, "metadata": {"namespace": "lab", "name": "demo"}, "spec": spec})
    lab.scenario("cut", "uid-1", "Done", verdict="Fail")
    lab.unready = "the leader lock is not held"
    before = await fetch_metrics(page)
    lab.unready = None
    lab.hub.lead("demo-0", term=3)
    lab.hub.load(ok=7)

    after = await fetch_metrics(page)

    assert (before["faultlab_operator_ready"], after["faultlab_operator_ready"]) == ([({}, 0)], [({}, 1)])
    system = {"namespace": "lab", "kind": "RaftCluster", "system": "demo"}
    assert "faultlab_system_has_leader" not in before
    assert after["faultlab_system_has_leader"] == [(system, 1)]
    assert after["faultlab_system_members_reachable"] == [(system, 1)]
    load = {"namespace": "lab", "system": "demo", "load": "demo"}
    assert (load | {"outcome": "ok"}, 7) in after["faultlab_load_operations_total"]
    assert (load | {"percentile": "99"}, 0.002) in after["faultlab_load_latency_seconds"]
    buckets = {labels["le"]: number for labels, number in after["faultlab_load_operation_seconds_bucket"]}
    assert [buckets[bound] for bound in ("0.001", "0.0025", "10.0", "+Inf")] == [0, 7, 7, 7]
    assert after["faultlab_load_operation_seconds_sum"] == [(load, 0.014)]
    verdict = {"namespace": "lab", "scenario": "cut", "verdict": "Fail"}
    assert after["faultlab_run_verdict"] == [(verdict, 1)]


async def test_an_invariant_that_a_member_found_broken_is_counted(
    page: aiohttp.ClientSession, lab: Lab
) -> None:
    lab.cache.put({"kind": "RaftCluster", "metadata": {"namespace": "lab", "name": "demo"}, "spec": {}})
    await until(lambda: lab.hub._hearing)
    now = format_time(lab.services.clock.now())
    for weight in ("news", "alarm"):
        lab.hub.tell(MemberEvent(1, "demo-0", "Broken", 3, now, 1, "i", message=weight, weight=weight))  # type: ignore[arg-type]
    system = {"namespace": "lab", "kind": "RaftCluster", "system": "demo"}
    assert (await fetch_metrics(page))["faultlab_violations_total"] == [(system, 1)]


def test_two_who_hold_one_lock_and_faults_that_are_active_are_shown() -> None:
    holds = Holds(
        0, "LockComparison/lab/locks", (Hold("redis", "a", 1), Hold("redis", "b", 1), Hold("etcd", "a", 2))
    )
    cut = Fault(0, "NetworkPartition/lab/cut", "NetworkPartition", "standing", system="RaftCluster/lab/demo")

    samples = {(name, *labels): value for name, labels, value in iter_samples([holds, cut], {}, {})}

    assert samples == {
        ("lock_holders", "lab", "locks", "redis"): 2,
        ("lock_holders", "lab", "locks", "etcd"): 1,
        ("fault_standing", "lab", "NetworkPartition", "cut", "demo"): 1,
    }


def test_every_sample_has_the_labels_that_its_description_names() -> None:
    system = System(0, "RaftCluster/lab/demo", "RaftCluster", "lab", "demo", term=1)
    states = [system, Spread(0, "ShardedStore/lab/store", (NodeLoad("store-0", 12.5, 3.0),), max_to_mean=1.5)]
    samples = [*iter_samples(states, {}, {})]
    assert len(samples) == 9
    assert ("shard_node_refusals_per_second", ("lab", "store", "store-0"), 3.0) in samples
    assert all(len(labels) == len(FAMILIES[name].labels) for name, labels, _ in samples)
