"""Faults on the pods of somebody's service: targets by labels, cluster IPs, and replaced pods."""

from typing import Any

import pytest

from faultlab_chaos.contract import traffic
from faultlab_operator.core import Key
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.scope import find_scope
from faultlab_operator.faults.target_selection import choose_now, record_services

from tests.support.polling import until
from tests.support.sentences import assert_mentions
from tests.unit.operator.faults.driving import driven
from tests.unit.operator.faults.fakes import NAMESPACE, Lab, make_lab

pytestmark = pytest.mark.usefixtures("short_waits")

SHOP = {"system": {"kind": "ExistingSystem", "name": "shop"}}
WEB, CACHE = {"labels": {"app": "web"}}, {"labels": {"app": "cache"}}
BETWEEN = {"type": "isolate", "with": CACHE, "towards": WEB}
CLUSTER_IPS = {"web": "10.96.0.1", "cache": "10.96.0.2"}


def run_pods(lab: Lab, *names: str) -> None:
    """Makes the shop consist of exactly the given pods."""
    for name in names:
        lab.pod(name, lab.agents.addresses.get(name, f"10.0.1.{len(lab.agents.addresses)}"), "node-0")
        pod = lab.cache.get("Pod", NAMESPACE, name)
        assert pod is not None
        lab.kube.put({**pod, "metadata": {**pod["metadata"], "labels": {"app": name.split("-")[0]}}})
    metadata, members = {"name": "shop", "namespace": NAMESPACE}, [{"name": name} for name in names]
    lab.kube.put({"kind": "ExistingSystem", "metadata": metadata, "spec": {}, "status": {"members": members}})


def shop(handshake: traffic.ProbeOutcome = "timeout") -> Lab:
    lab = make_lab()
    run_pods(lab, "web-a", "web-b", "cache-x", "database-0")
    for name, address in CLUSTER_IPS.items():
        spec = {"clusterIP": address, "selector": {"app": name}, "ports": [{"port": 80}]}
        lab.kube.put({"kind": "Service", "metadata": {"name": name, "namespace": NAMESPACE}, "spec": spec})

    async def post(*_: Any) -> traffic.Opened:
        return traffic.Opened(handshake, 0.2)

    lab.agents.post = post  # type: ignore[attr-defined]
    return lab


async def chosen(lab: Lab, kind: str, **spec: Any) -> Any:
    metadata = {"name": "fault", "namespace": NAMESPACE}
    spec = {"selector": SHOP, "duration": "1s", "seed": 1, **spec}
    fault = FAULTS[kind].resource.parse({"metadata": metadata, "spec": spec})
    scope = find_scope(fault, lab.cache)
    fault.status = choose_now(lab.services, fault, scope)
    await record_services(lab.services, fault.status, scope)
    return fault


@pytest.mark.parametrize(
    ("kind", "spec"),
    [
        ("ProcessFault", {"action": "kill"}),
        ("ClockFault", {"jump": "1h"}),
        ("StressFault", {"cpu": {"percent": 50}}),
    ],
)
async def test_labels_choose_all_their_pods_or_with_a_mode_one(kind: str, spec: dict[str, Any]) -> None:
    assert (await chosen(shop(), kind, target=WEB, **spec)).status.targets == ["web-a", "web-b"]
    (one,) = (await chosen(shop(), kind, target=WEB | {"mode": "one"}, **spec)).status.targets
    assert one.startswith("web-")


async def test_labels_that_no_member_has_are_refused_with_those_that_exist() -> None:
    with pytest.raises(Refusal, match=r"app: wbe.*app: cache, app: database, app: web"):
        await chosen(shop(), "ProcessFault", target={"labels": {"app": "wbe"}}, action="kill")


@pytest.mark.parametrize(("web", "at_cache"), [(WEB, (("10.96.0.1",),)), ({"members": ["web-a"]}, ())])
async def test_a_delay_matches_a_service_only_if_it_affects_all_its_pods(web: Any, at_cache: Any) -> None:
    lab = shop()
    fault = await chosen(lab, "NetworkFault", between=[web, CACHE], delay={"time": "50ms"})
    injection: Any = FAULTS["NetworkFault"].injections(fault, find_scope(fault, lab.cache).pods)["node-0"]
    services = {shaped_pod.pod.name: shaped_pod.services for shaped_pod in injection.pods}
    assert (services["web-a"], services["cache-x"]) == ((("10.96.0.2",),), at_cache)


async def observed(lab: Lab, key: Key) -> str:
    await until(lambda: lab.conditions(key).get("EffectObserved") == "True")
    return lab.message(key, "EffectObserved")


async def test_a_cut_between_two_workloads_covers_their_services_and_spares_the_rest() -> None:
    lab = shop()
    key = await lab.partition(selector=SHOP, topology=BETWEEN)
    async with driven(lab, key):
        assert_mentions(await observed(lab, key), "Service cache", "times out")
        ((_, injection),) = lab.agents.held["node-0"].values()
        unheard = {rule.pod.name: rule.services for rule in injection.drop_rules}
        assert unheard == {"cache-x": ("10.96.0.1",), "web-a": ("10.96.0.2",), "web-b": ("10.96.0.2",)}
        assert lab.status(key)["cut"] == "cache-x | web-a,web-b (isolate)"


async def test_a_connection_that_gets_through_a_service_disproves_the_cut() -> None:
    lab = shop(handshake="ok")
    key = await lab.partition(selector=SHOP, topology=BETWEEN)
    async with driven(lab, key):
        await until(lambda: "EffectObserved" in lab.conditions(key))
        assert lab.conditions(key)["EffectObserved"] != "True"
        assert "still connects through Service" in lab.message(key, "EffectObserved")


async def test_replies_that_escape_are_named() -> None:
    lab = shop()
    one_way = {"type": "oneWay", "with": {"members": ["web-a"]}, "towards": CACHE}
    key = await lab.partition(selector=SHOP, topology=one_way)
    async with driven(lab, key):
        assert_mentions(await observed(lab, key), "replies", "Service web", "not affected")


@pytest.mark.parametrize("follow", [False, True])
async def test_a_replaced_pod_interrupts_the_fault_unless_it_follows(follow: bool) -> None:
    lab = shop()
    key = await lab.partition(selector=SHOP, topology=BETWEEN | {"with": CACHE | {"follow": follow}})
    async with driven(lab, key):
        await observed(lab, key)
        run_pods(lab, "web-a", "web-b", "cache-y", "database-0")
        if follow:
            await until(lambda: lab.agents.is_cut("web-a", "cache-y"))
            assert "Interrupted" not in lab.conditions(key)
        else:
            await until(lambda: lab.status(key).get("reason") == "PodReplaced")
            assert lab.message(key, "Interrupted").startswith("cache-x left the system")
