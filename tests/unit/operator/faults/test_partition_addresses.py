"""Whose packets a partition drops: pods elsewhere of the same name, addresses that moved, both families."""

import pytest

from faultlab_operator.core import Key
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.partition.resource import NetworkPartition
from faultlab_operator.faults.scope import find_scope

from tests.support.fake_clocks import ManualClock
from tests.support.polling import until
from tests.support.sentences import assert_mentions
from tests.unit.operator.faults.driving import MINORITY, driven
from tests.unit.operator.faults.fakes import MEMBERS, NAMESPACE, Lab, make_lab


@pytest.fixture
def lab(loop_clock: ManualClock) -> Lab:
    return make_lab(loop_clock)


def _pod_elsewhere(lab: Lab, name: str, address: str) -> None:
    status = {"phase": "Running", "podIP": address, "containerStatuses": [{"containerID": f"x://{name}"}]}
    metadata = {"name": name, "namespace": "else", "uid": name}
    lab.kube.put({"kind": "Pod", "metadata": metadata, "spec": {"nodeName": "node-0"}, "status": status})


def _elsewhere(lab: Lab) -> None:
    """Adds a namespace in which pods of another system have the same names."""
    labels = {"faultlab.dev/chaos": "enabled"}
    lab.kube.put({"kind": "Namespace", "metadata": {"name": "else", "namespace": "", "labels": labels}})
    for name in MEMBERS:
        pod = lab.cache.get("Pod", NAMESPACE, name)
        assert pod is not None
        labels = {"app.kubernetes.io/component": "member", "faultlab.dev/system-name": "other"}
        metadata = {"name": name, "namespace": "else", "uid": f"else-{name}", "labels": labels}
        lab.kube.put({**pod, "metadata": metadata})
    lab.install_policy()


BY_NAME = {"faultlab.dev/system-name": "demo"}
BY_LABEL = {"labelSelectors": BY_NAME, "namespaces": [NAMESPACE, "else"]}


async def test_pods_of_the_same_names_in_another_namespace_are_left_alone(lab: Lab) -> None:
    _elsewhere(lab)
    key = await lab.partition(topology=MINORITY, selector=BY_LABEL)
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
        injections = [injection for faults in lab.agents.held.values() for _, injection in faults.values()]
        assert {rule.pod.namespace for injection in injections for rule in injection.drop_rules} == {
            NAMESPACE
        }
    assert lab.status(key)["namespace"] == NAMESPACE


async def test_another_kind_of_system_of_the_same_name_is_another(lab: Lab) -> None:
    one = NetworkPartition.parse(lab.cache.get(*await lab.partition("one", topology=MINORITY)) or {})
    scope = find_scope(one, lab.cache)
    other = {"faultlab.dev/system-kind": "AnotherKind", "faultlab.dev/system-name": "demo"}
    labels = {"app.kubernetes.io/component": "member", **other}
    lab.kube.put({"kind": "Pod", "metadata": {"name": "x", "namespace": NAMESPACE, "labels": labels}})
    spec = {"system": {"kind": "AnotherKind", "name": "demo"}}
    lab.kube.put({"kind": "LoadTest", "metadata": {"name": "x", "namespace": NAMESPACE}, "spec": spec})
    assert find_scope(one, lab.cache) == scope
    assert scope.load_pods
    key = await lab.partition("both", topology=MINORITY, selector={"labelSelectors": BY_NAME})
    both = NetworkPartition.parse(lab.cache.get(*key) or {})
    with pytest.raises(Refusal, match=r"AnotherKind lab/demo, RaftCluster lab/demo.*system-kind"):
        find_scope(both, lab.cache)


async def test_a_partition_from_another_namespace_meets_the_one_that_is_active(lab: Lab) -> None:
    _elsewhere(lab)
    first = await lab.partition("first", topology=MINORITY)
    second = Key("NetworkPartition", "else", "second")
    async with driven(lab, first, second):
        await until(lambda: lab.status(first).get("observedAt"))
        await lab.kube.apply(
            {
                "apiVersion": "faultlab.dev/v1alpha1",
                "kind": "NetworkPartition",
                "metadata": {"name": "second", "namespace": "else"},
                "spec": {"selector": BY_LABEL, "topology": MINORITY, "duration": "5s"},
            }
        )
        await until(lambda: lab.cache.get(*second) and lab.conditions(second).get("Selected") == "False")
    assert "first partitions demo already" in lab.message(second, "Selected")


async def test_an_address_that_went_to_a_pod_of_another_system_is_not_cut_any_more(lab: Lab) -> None:
    key = await lab.partition(topology=MINORITY, duration="60s")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
        cut_off = lab.status(key)["cutOff"]
        outside = next(name for name in MEMBERS if name not in cut_off)
        address = lab.agents.addresses[outside]
        gone = lab.cache.get("Pod", NAMESPACE, outside)
        assert gone is not None

        def sources() -> set[str]:
            held = [injection for faults in lab.agents.held.values() for _, injection in faults.values()]
            return {source for injection in held for rule in injection.drop_rules for source in rule.sources}

        assert address in sources()
        lab.cache.drop(gone)
        _pod_elsewhere(lab, "stranger", address)
        await until(lambda: address not in sources(), within_s=0.5)
        lab.pod(outside, "10.0.0.99", "node-1", uid="2")
        await until(lambda: "10.0.0.99" in sources(), within_s=0.5)
        assert address not in sources()


async def test_a_pod_that_ended_and_kept_its_address_in_the_status_is_not_cut_any_more(lab: Lab) -> None:
    key = await lab.partition(topology=MINORITY, duration="60s")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
        inside = lab.status(key)["cutOff"][0]
        assert any(lab.agents.is_cut(inside, name) for name in MEMBERS)
        pod = lab.cache.get("Pod", NAMESPACE, inside)
        assert pod is not None
        lab.kube.put({**pod, "status": {**pod["status"], "phase": "Failed"}})
        await until(lambda: not any(lab.agents.is_cut(inside, name) for name in MEMBERS), within_s=0.5)


def _readdress(lab: Lab, first: str, second: str = "") -> None:
    """Gives all pods other addresses."""
    for number, name in enumerate((*MEMBERS, "demo-load"), 1):
        component = "load" if name == "demo-load" else "member"
        lab.pod(
            name, f"{first}{number}", f"node-{number % 2}", component, ipv6=second and f"{second}{number}"
        )


@pytest.mark.parametrize("second", ["", "fd00::"])
async def test_pods_are_cut_and_probed_in_every_family_that_they_have(lab: Lab, second: str) -> None:
    _readdress(lab, "10.0.0." if second else "fd00::", second)
    key = await lab.partition(topology=MINORITY, duration="700ms")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
        inside = lab.status(key)["cutOff"][0]
        outside = next(name for name in MEMBERS if name not in lab.status(key)["cutOff"])
        assert lab.agents.is_cut(inside, outside)
        assert lab.agents.is_cut(inside, outside, ipv6=True)
        await until(lambda: lab.status(key).get("healVerifiedAt"))


async def test_pods_without_a_common_family_are_refused(lab: Lab) -> None:
    lab.pod("demo-0", "fd00::7", "node-0")
    key = await lab.partition(topology=MINORITY)
    async with driven(lab, key):
        await until(lambda: lab.conditions(key).get("Selected") == "False")
    assert_mentions(lab.message(key, "Selected"), "demo-0", "only", "fd00::7")
    assert not lab.agents.puts
