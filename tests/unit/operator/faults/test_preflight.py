"""What is said before a fault when the network drops the probes, and what is never taken for that."""

import asyncio
from collections.abc import Callable
from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from faultlab_chaos.contract import traffic
from faultlab_chaos.contract.wire import DropRule, PartitionInjection, ProbeDatagram, WantedInjections
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.preflight import MAX_PROBED_PODS, check_network, find_faulted_pods
from faultlab_operator.faults.scope import find_scope
from faultlab_operator.faults.state import BEGIN_AT, FaultIndex

from tests.support.fake_clocks import ManualClock
from tests.support.polling import until
from tests.unit.operator.faults.driving import driven
from tests.unit.operator.faults.fakes import NAMESPACE, Lab
from tests.unit.operator.faults.relay_lab import SPEC, relay_lab
from tests.unit.operator.faults.test_services import BETWEEN, CACHE, SHOP, WEB, chosen, run_pods, shop

pytestmark = pytest.mark.usefixtures("loop_clock")

CUT = {"topology": BETWEEN}
DELAY = {"between": [WEB, CACHE], "delay": {"time": "50ms"}}


def drop_probes(lab: Lab, drops: Callable[[str, str], bool]) -> list[tuple[str, str]]:
    """Puts a firewall between the pods. Returns the list to which each probe's edge is added."""
    send, sent = lab.agents.send_probes, []

    async def filter_probes(node: str, datagrams: tuple[ProbeDatagram, ...]) -> None:
        names = {address: name for name, address in lab.agents.addresses.items()}
        for datagram in datagrams:
            sent.append((datagram.source.name, names[datagram.address]))
            if not drops(*sent[-1]):
                await send(node, (datagram,))

    lab.agents.send_probes = filter_probes  # type: ignore[method-assign]
    return sent


async def check(lab: Lab, kind: str = "NetworkPartition", spec: dict[str, Any] = CUT) -> str:
    fault = await chosen(lab, kind, **spec)
    return await check_network(lab.agents, fault.status, find_scope(fault, lab.cache), ())  # type: ignore[arg-type]


async def test_a_partition_whose_probes_are_dropped_is_refused_before_anything_is_cut() -> None:
    lab = shop()
    drop_probes(lab, lambda _source, target: target == "database-0")
    key = await lab.partition(selector=SHOP, **CUT)
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("state") == "Refused")
    assert (lab.status(key)["reason"], any(lab.agents.held.values())) == ("ProbesBlocked", False)
    for words in ("cache-x to database-0", "NetworkPolicies", "security groups", "allow UDP ports"):
        assert words in lab.status(key)["message"]


async def test_a_network_fault_needs_only_the_edges_of_its_own_pods() -> None:
    lab = shop()
    run_pods(lab, "web-a", "cache-x", "database-0", "database-1")
    blocked = {("database-0", "database-1")}
    drop_probes(lab, lambda *edge: edge in blocked)
    assert await check(lab, "NetworkFault", DELAY) == ""
    blocked.add(("web-a", "cache-x"))
    with pytest.raises(Refusal, match=r"\(web-a to cache-x over IPv4\)"):
        await check(lab, "NetworkFault", DELAY)


async def test_an_open_network_gets_one_round_among_a_few_pods_of_each_node() -> None:
    lab = shop()
    run_pods(lab, "cache-x", *(f"web-{number}" for number in range(40)))
    lab.pod("web-9", "10.0.2.9", "node-1")
    fault = await chosen(lab, "NetworkPartition", topology={"type": "isolate", "with": CACHE})
    sent = drop_probes(lab, lambda *_: False)
    await check_network(lab.agents, fault.status, find_scope(fault, lab.cache), ())  # type: ignore[arg-type]
    assert len(sent) == MAX_PROBED_PODS * (MAX_PROBED_PODS - 1)
    assert ("cache-x", "web-9") in sent


@pytest.mark.parametrize("lost_rounds", [1, 3])
async def test_probes_that_are_lost_for_a_while_are_no_policy(lost_rounds: int) -> None:
    lab = shop()
    sent: list[tuple[str, str]] = drop_probes(lab, lambda *edge: sent.count(edge) <= lost_rounds)
    assert await check(lab) == ""


async def test_a_dead_pod_is_no_policy() -> None:
    lab = shop()
    lab.agents.gone.add("cache-x")
    assert await check(lab) == ""


async def test_an_agent_that_hangs_does_not_hold_up_the_fault() -> None:
    lab = shop()

    async def hang(*_: Any) -> Any:
        await asyncio.sleep(60)
        raise AssertionError("the check has waited for the agent")

    lab.agents.open_probes = hang  # type: ignore[method-assign,assignment]
    assert await check(lab) == ""


async def test_the_lease_of_a_deleted_partition_is_no_policy() -> None:
    lab = shop()
    cache = find_scope(await chosen(lab, "NetworkPartition", **CUT), lab.cache).pods["cache-x"]
    rule = DropRule(cache.ref, (lab.agents.addresses["web-a"],))
    await lab.agents.put("node-0", WantedInjections("operator", (PartitionInjection("old", 3000, (rule,)),)))
    assert await check(lab) == ""


async def test_the_pods_of_an_active_fault_are_left_out() -> None:
    lab = shop()
    key = await lab.partition(selector=SHOP, **CUT)
    async with driven(lab, key):
        await until(lambda: lab.conditions(key).get("EffectObserved") == "True")
    faulted = find_faulted_pods(FaultIndex(lab.cache).all(), NAMESPACE, lab.services.clock.now())
    assert faulted == {"cache-x", "web-a", "web-b"}
    sent, fault = drop_probes(lab, lambda *_: True), await chosen(lab, "NetworkFault", **DELAY)
    await check_network(lab.agents, fault.status, find_scope(fault, lab.cache), faulted)  # type: ignore[arg-type]
    assert sent == []


@pytest.mark.parametrize("blocked", [False, True])
async def test_a_fault_that_waits_for_its_time_is_checked_meanwhile(blocked: bool) -> None:
    clock = ManualClock()
    lab = shop()
    lab.services = replace(lab.services, clock=clock)
    sent = drop_probes(lab, lambda *_: blocked)
    key = await lab.partition(selector=SHOP, dryRun=True, **CUT)
    begin = clock.now() + timedelta(seconds=1)
    await lab.kube.patch(*key, {"metadata": {"annotations": {BEGIN_AT: begin.isoformat()}}})
    async with driven(lab) as reconciler:
        await reconciler.reconcile(key)
        assert sent
        sent.clear()
        clock.elapsed_s += 1
        await reconciler.reconcile(key)
    assert (lab.status(key)["state"], bool(sent)) == ("Refused" if blocked else "DryRun", blocked)


async def test_a_mesh_is_reported_before_the_fault_and_left_out_of_the_proof() -> None:
    lab = shop()

    async def answer_locally(*_: Any) -> traffic.Opened:
        return traffic.Opened("ok", 0.1, is_local=True)

    lab.agents.post = answer_locally  # type: ignore[attr-defined]
    key = await lab.partition(selector=SHOP, **CUT)
    async with driven(lab, key):
        await until(lambda: lab.conditions(key).get("EffectObserved") == "True")
    assert [reason for reason, _ in lab.kube.events][:3] == ["ProxyDetected", "Selected", "Injected"]
    assert "service mesh" in lab.message(key, "ProxyDetected")
    assert "service mesh" in lab.status(key)["message"]
    assert "leaves out these handshakes" in lab.message(key, "EffectObserved")


@pytest.mark.parametrize(
    ("container", "spec", "problem"),
    [
        ({}, {"callers": {"members": ["web-a"]}}, "`callers` would match none"),
        ({"livenessProbe": {"exec": {"command": ["true"]}}}, {}, "has an exec probe"),
    ],
)
async def test_an_http_fault_that_would_miss_a_sidecars_calls_is_refused(
    container: dict[str, Any], spec: dict[str, Any], problem: str
) -> None:
    lab = relay_lab(**container)
    await chosen(lab, "HttpFault", **SPEC | spec)
    pod: Any = lab.cache.get("Pod", NAMESPACE, "payments-a")
    sidecar = {"name": "istio-proxy", "restartPolicy": "Always"}
    lab.kube.put({**pod, "spec": {**pod["spec"], "initContainers": [sidecar]}})
    with pytest.raises(Refusal, match=problem):
        await chosen(lab, "HttpFault", **SPEC | spec)
