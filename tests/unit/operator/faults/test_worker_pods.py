"""Faults on links cover all pods of a load, and a partition can put its worker pods on different sides."""

from typing import Any

import pytest

from faultlab.contract.run import CutEdge, FaultRecord
from faultlab_operator.common.load_pods import list_load_pod_names
from faultlab_operator.core.nodes import ZONE_LABEL
from faultlab_operator.faults.errors import NotYet
from faultlab_operator.faults.partition.resource import NetworkPartitionSpec
from faultlab_operator.faults.partition.selection import Selection, select
from faultlab_operator.faults.roles import Members
from faultlab_operator.scenario.run_record import compute_client_sides

from tests.support.fake_clocks import ManualClock
from tests.support.polling import until
from tests.support.sentences import assert_mentions
from tests.unit.operator.faults.driving import driven
from tests.unit.operator.faults.fakes import MEMBERS, NAMESPACE, Lab, make_lab

PODS = list_load_pod_names("demo", 3)
MASTER, *WORKERS = PODS
MINORITY = {"type": "minority", "with": {"members": ["demo-0", "demo-1"]}, "size": 2}
SMALL = {"demo-0", "demo-1"}
LARGE = {"demo-2", "demo-3", "demo-4"}


def cut(topology: dict[str, Any], pods: list[str] = PODS, **spec: Any) -> Selection:
    parsed = NetworkPartitionSpec.model_validate({"topology": topology, "duration": "10s", **spec})
    return select(parsed, Members(tuple(MEMBERS), "demo-2"), pods, 7)


def list_reached(selection: Selection, pods: list[str] = PODS) -> list[set[str]]:
    """Returns the members that each pod reaches. Asserts that no link is cut one way, or within a load."""
    for pod in pods:
        unheard = selection.grudge.get(pod, frozenset())
        assert unheard == {name for name, sources in selection.grudge.items() if pod in sources}
        assert unheard <= set(MEMBERS)
    return [set(MEMBERS) - selection.grudge.get(pod, frozenset()) for pod in pods]


def test_worker_pods_are_dealt_to_the_sides_from_the_largest() -> None:
    assert list_reached(cut(MINORITY, clients="split")) == [set(MEMBERS), LARGE, SMALL, LARGE]


def test_each_of_three_groups_gets_a_worker_pod() -> None:
    selection = cut({"type": "groups", "groups": [["demo-0"], ["demo-1"]]}, clients="split")
    assert list_reached(selection)[1:] == [LARGE, {"demo-0"}, {"demo-1"}]


def test_a_load_without_worker_pods_cannot_be_split() -> None:
    with pytest.raises(NotYet, match="workerPods"):
        cut(MINORITY, [MASTER], clients="split")


def test_one_side_for_the_clients_applies_to_all_pods() -> None:
    assert list_reached(cut(MINORITY, clients="majority")) == [LARGE] * 4


def test_a_named_load_is_cut_off_with_all_its_pods() -> None:
    pods = [*PODS, *list_load_pod_names("other", 1)]
    selection = cut({"type": "clients", "with": MINORITY["with"], "loads": ["demo"]}, pods)
    assert list_reached(selection, pods) == [LARGE] * 4 + [set(MEMBERS)] * 2


@pytest.mark.parametrize(("clients", "sides"), [("split", [SMALL, LARGE]), ("majority", [LARGE])])
def test_a_run_expects_operations_on_each_side_that_has_clients(clients: str, sides: list[set[str]]) -> None:
    selection = cut(MINORITY, clients=clients)
    edges = tuple(CutEdge(*edge) for edge in selection.edges)
    fault = FaultRecord("f", "NetworkPartition", *[None] * 4, cut_off=selection.cut_off, cut_edges=edges)
    assert list(map(set, compute_client_sides(fault, tuple(MEMBERS)))) == sides


@pytest.fixture
def lab(loop_clock: ManualClock) -> Lab:
    lab = make_lab(loop_clock)
    load = lab.cache.get("LoadTest", NAMESPACE, "demo")
    lab.kube.put({**load, "spec": {**load["spec"], "workerPods": 3}})
    for index, name in enumerate(WORKERS):
        lab.pod(name, f"10.0.0.{20 + index}", f"node-{(index + 1) % 2}", component="load-worker")
    return lab


async def test_a_split_is_injected_and_proven(lab: Lab) -> None:
    key = await lab.partition(topology=MINORITY, clients="split")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
        assert {name for name in (MASTER, *MEMBERS) if lab.agents.is_cut(name, WORKERS[1])} == LARGE


async def test_a_worker_pod_stays_with_its_zone(lab: Lab) -> None:
    for node in ("node-0", "node-1"):
        lab.kube.put(
            {"kind": "Node", "metadata": {"name": node, "namespace": "", "labels": {ZONE_LABEL: node}}}
        )
    key = await lab.partition(topology={"type": "zones"}, clients="split")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
        reached = [{name for name in MEMBERS if not lab.agents.is_cut(name, pod)} for pod in WORKERS]
    assert reached == [{"demo-1", "demo-3"}, {"demo-0", "demo-2", "demo-4"}, {"demo-1", "demo-3"}]


@pytest.mark.parametrize("clients", ["split", "majority", "both"])
async def test_a_fault_on_a_loads_links_names_the_pod_that_scaling_has_added(lab: Lab, clients: str) -> None:
    key = await lab.partition(topology=MINORITY, clients=clients, duration="3s")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
        assert "CoversLoad" not in lab.conditions(key)
        load = lab.cache.get("LoadTest", NAMESPACE, "demo")
        lab.kube.put({**load, "spec": {**load["spec"], "workerPods": 4}})
        lab.pod("demo-load-worker-3", "10.0.0.23", "node-0", component="load-worker")
        await until(lambda: lab.status(key).get("healVerifiedAt"))
    assert lab.conditions(key).get("CoversLoad") == (None if clients == "both" else "False")
    if clients != "both":
        assert_mentions(lab.message(key, "CoversLoad"), "demo-load-worker-3", absent=WORKERS[0])
