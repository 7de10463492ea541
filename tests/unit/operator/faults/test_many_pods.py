"""Faults on the links of a system of 250 pods: small statuses, and proofs that leave out no pod."""

import json
import random
from itertools import permutations
from typing import Any

import pytest

from faultlab.contract.run import CutEdge
from faultlab_chaos.contract import grudges
from faultlab_chaos.contract.wire import ProbeDatagram, WantedInjections
from faultlab_operator.common import edges
from faultlab_operator.common.workloads import abbreviate_names, summarize_pods
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.network import proof as network_proof
from faultlab_operator.faults.scope import find_scope
from faultlab_operator.faults.target_selection import choose_now, record_services

from tests.support.sentences import assert_mentions
from tests.unit.operator.faults.fakes import NAMESPACE, Lab, make_lab

HALVES = {"type": "halves"}
SIDES = [{"labels": {"app": "web"}}, {"labels": {"app": "api"}}]


def large_lab(pods: int = 250) -> Lab:
    """Returns a lab whose pods have the longest names. Half of them are behind a Service."""
    lab = make_lab()
    names = [f"{'web' if number % 2 else 'api'}-{number:059}" for number in range(pods)]
    for number, name in enumerate(names):
        lab.pod(name, f"10.1.0.{number + 1}", f"node-{number % 3}")
        pod = lab.cache.get("Pod", NAMESPACE, name)
        assert pod is not None
        lab.kube.put({**pod, "metadata": {**pod["metadata"], "labels": {"app": name[:3]}}})
    metadata = {"name": "shop", "namespace": NAMESPACE}
    members = [{"name": name, "workload": {"kind": "Deployment", "name": name[:3]}} for name in names]
    lab.kube.put({"kind": "ExistingSystem", "metadata": metadata, "spec": {}, "status": {"members": members}})
    service = {"clusterIP": "10.96.0.1", "selector": {"app": "web"}}
    lab.kube.put({"kind": "Service", "metadata": metadata, "spec": service})
    return lab


async def chosen(lab: Lab, kind: str, **spec: Any) -> Any:
    """Returns the fault as it is read back from the API server."""
    selector = {"system": {"kind": "ExistingSystem", "name": "shop"}}
    spec = {"selector": selector, "duration": "1s", "seed": 1, **spec}
    manifest = {"metadata": {"name": "fault", "namespace": NAMESPACE}, "spec": spec}
    fault = FAULTS[kind].resource.parse(manifest)
    scope = find_scope(fault, lab.cache)
    status = choose_now(lab.services, fault, scope)
    await record_services(lab.services, status, scope)
    return FAULTS[kind].resource.parse({**manifest, "status": status.wire()})


async def inject(lab: Lab, partition: Any, except_in: str = "") -> None:
    pods = find_scope(partition, lab.cache).pods
    for node, injection in FAULTS["NetworkPartition"].injections(partition, pods).items():
        rules = tuple(rule for rule in injection.drop_rules if rule.pod.name != except_in)  # type: ignore[union-attr]
        await lab.agents.put(node, WantedInjections("test", (type(injection)(partition.id, 60_000, rules),)))  # type: ignore[arg-type,call-arg]


async def prove(lab: Lab, partition: Any, *, active: bool = True) -> Any:
    scope = find_scope(partition, lab.cache)
    return await FAULTS["NetworkPartition"].prove(lab.agents, partition, scope, active)  # type: ignore[arg-type]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "spec", "count"),
    [
        ("NetworkPartition", {"topology": HALVES}, 2 * 125 * 125),
        ("NetworkPartition", {"topology": {"type": "majoritiesRing"}}, 250 * 123),
        ("NetworkFault", {"between": SIDES, "delay": {"time": "10ms"}}, 2 * 125 * 125),
    ],
)
async def test_a_status_holds_every_edge_in_little_space(kind: str, spec: dict[str, Any], count: int) -> None:
    status = (await chosen(large_lab(), kind, **spec)).status
    assert len({*status.severed, *status.degraded}) == count
    assert len(status.services[0].pods) == 125
    assert len(json.dumps(status.wire())) < 100_000
    assert " of web" in status.shown or "some others" in status.shown


async def test_a_delay_between_halves_is_injected_and_probed_in_every_pod() -> None:
    lab = large_lab()
    fault = await chosen(lab, "NetworkFault", between=SIDES, delay={"time": "10ms"})
    pods = find_scope(fault, lab.cache).pods
    injections: Any = FAULTS["NetworkFault"].injections(fault, pods)
    shaped = [shaped_pod for injection in injections.values() for shaped_pod in injection.pods]
    assert [len(shaped_pod.peers) for shaped_pod in shaped] == [125] * 250
    assert {shaped_pod.pod.name[:3] for shaped_pod in shaped if shaped_pod.services} == {"api"}
    paths = network_proof._sample_paths(fault.status.sources, pods)
    assert len(paths) == 250
    assert {path.source.ref.name for path in paths} == {path.target.ref.name for path in paths} == set(pods)


async def test_halves_are_proven_by_two_probes_a_pod_and_the_proof_says_so() -> None:
    lab = large_lab(100)
    partition = await chosen(lab, "NetworkPartition", topology=HALVES)
    await inject(lab, partition)
    sent: list[ProbeDatagram] = []
    send = lab.agents.send_probes

    async def counting(node: str, datagrams: tuple[ProbeDatagram, ...]) -> None:
        sent.extend(datagrams)
        await send(node, datagrams)

    lab.agents.send_probes = counting  # type: ignore[method-assign]
    proof = await prove(lab, partition)
    assert proof.holds
    assert len(sent) == 200
    assert_mentions(proof.said, "100 of the 5,000", "drop", "100 of the 4,900", "deliver")
    assert not (await prove(lab, partition, active=False)).holds
    lab.agents.held.clear()
    assert (await prove(lab, partition, active=False)).holds


async def test_a_single_pod_without_its_rule_refutes_a_sampled_proof() -> None:
    lab = large_lab(33)
    partition = await chosen(lab, "NetworkPartition", topology=HALVES)
    for pod in find_scope(partition, lab.cache).members:
        await inject(lab, partition, except_in=pod)
        proof = await prove(lab, partition)
        assert not proof.holds
        assert f"to {pod} over IPv4" in proof.said


async def test_up_to_32_members_every_edge_is_listed_and_probed() -> None:
    lab = large_lab(32)
    partition = await chosen(lab, "NetworkPartition", topology=HALVES)
    await inject(lab, partition)
    assert (len(partition.status.cut_edges), partition.status.cut_matrix) == (512, None)
    assert_mentions((await prove(lab, partition)).said, "512 edges", "drop", "all others")


@pytest.mark.parametrize("seed", range(20))
def test_any_edges_survive_the_matrix_and_their_sample_leaves_out_no_pod(seed: int) -> None:
    chance = random.Random(seed)
    pods, share = [f"p{number}" for number in range(chance.randint(2, 40))], chance.random()
    every = {grudges.Edge(*pair) for pair in permutations(sorted(pods), 2) if chance.random() < share}
    sources = edges.group_sources_by_target(CutEdge(*edge) for edge in every)
    names, rows = edges.to_matrix(sources)
    assert edges.from_matrix(tuple(names), tuple(rows)) == sources
    sample = edges.choose_covering_sample(sources)
    assert set(sample) <= every
    assert {source for source, _ in sample} == {source for source, _ in every}
    assert {target for _, target in sample} == {target for _, target in every}
    assert len(sample) <= 4 * len(pods)


def test_many_pods_are_counted_by_workload_and_few_are_named() -> None:
    workloads = {f"{name}-{number}": name for name in ("web", "api") for number in range(20)}
    pods = list(workloads)
    assert summarize_pods(pods[:2], workloads) == "web-0 and web-1"
    assert summarize_pods(pods[:20], workloads) == "20 pods of web"
    assert_mentions(
        summarize_pods([*pods[:25], "lone"], workloads), "26 pods", "5 of api", "20 of web", "1 more"
    )
    assert summarize_pods(pods, {}) == "web-0, web-1, web-2 and 37 more"
    assert abbreviate_names(pods[:12]) == pods[:12]
