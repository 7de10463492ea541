"""NodeFault's `drain`. node-1 runs demo-1 and demo-4, and node-2 runs demo-2."""

import asyncio
from collections.abc import AsyncIterator
from typing import Any

import pytest

from faultlab.contract.labels import CHAOS
from faultlab_operator.core import Key
from faultlab_operator.errors import Refused
from faultlab_operator.faults.node import cordon
from faultlab_operator.faults.state import HEAL_NOW

from tests.support.fake_clocks import ManualClock
from tests.support.polling import until
from tests.support.sentences import assert_mentions
from tests.unit.operator.faults.driving import allow_extension, driven
from tests.unit.operator.faults.fakes import NAMESPACE
from tests.unit.operator.faults.test_node_fault import NodeLab

pytestmark = pytest.mark.slow


class DrainLab(NodeLab):
    def __init__(self, clock: ManualClock) -> None:
        super().__init__(clock)
        self.protected: set[str] = set()
        self.slow: set[str] = set()
        """The pods that stay after their eviction."""
        self.evicted: list[str] = []
        self.kube.evict = self._evict  # type: ignore[attr-defined]
        for pod in self.cache.list("Pod"):
            labels = {**pod["metadata"]["labels"], "app.kubernetes.io/managed-by": "faultlab"}
            self.change("Pod", pod["metadata"]["name"], labels=labels)

    async def _list_pods(self, kind: str, *, fields: str) -> list[Any]:
        if kind == "Node":
            return [self.cache.get("Node", "", fields.removeprefix("metadata.name="))]
        return await super()._list_pods(kind, fields=fields)

    async def _evict(self, namespace: str, name: str, *, uid: str) -> str | None:
        assert self.cordoned
        if name in self.protected:
            return "demo"
        self.evicted.append(name)
        if name not in self.slow:
            await self.kube.delete("Pod", namespace, name, uid=uid)
        return None

    @property
    def cordoned(self) -> list[str]:
        return [node["metadata"]["name"] for node in self.cache.list("Node") if cordon.is_cordoned(node)]

    @property
    def marked(self) -> bool:
        return any(map(cordon.get_mark, self.cache.list("Node")))

    def drain(self, node: str = "node-1", **spec: Any) -> Key:
        return self.fault(**{"action": "drain", "nodes": [node], "duration": "10s", **spec})

    async def reach(self, key: Key, condition: str, status: str = "True") -> None:
        await until(lambda: self.conditions(key).get(condition) == status, within_s=20)


@pytest.fixture
async def lab(loop_clock: ManualClock) -> AsyncIterator[DrainLab]:
    lab = DrainLab(loop_clock)
    sweeping = asyncio.create_task(cordon.sweep(lab.services))
    yield lab
    sweeping.cancel()


async def test_a_drain_cordons_and_evicts_and_lifts_the_cordon_after_its_duration(lab: DrainLab) -> None:
    key = lab.drain()
    async with driven(lab, key):
        await lab.reach(key, "EffectObserved")
        assert lab.evicted == ["demo-1", "demo-4"]
        await asyncio.sleep(8)
        assert lab.cordoned == ["node-1"]
    async with driven(lab, key):  # Another operator.
        await lab.reach(key, "HealVerified")
    assert not lab.cordoned
    assert not lab.marked
    assert lab.evicted == ["demo-1", "demo-4"]
    assert not lab.agents.puts


async def test_a_budget_is_reported_and_obeyed_until_it_allows_the_eviction(lab: DrainLab) -> None:
    lab.protected = {"demo-4"}
    key = lab.drain()
    async with driven(lab, key):
        await lab.reach(key, "EffectObserved")
        await asyncio.sleep(3)
        assert_mentions(lab.status(key)["message"], "PodDisruptionBudget demo", "demo-4")
        assert lab.kube.deleted == [("Pod", "demo-1")]
        lab.protected = set()
        await lab.reach(key, "HealVerified")
    assert lab.evicted == ["demo-1", "demo-4"]
    assert "message" not in lab.status(key)
    assert [reason for reason, _ in lab.kube.events].count("EvictionRefused") == 1


@pytest.mark.parametrize(("cause", "reason"), [("protected", "BudgetRefuses"), ("slow", "PodNotGone")])
async def test_a_drain_that_removes_no_pod_is_not_proven(lab: DrainLab, cause: str, reason: str) -> None:
    setattr(lab, cause, {"demo-2"})
    key = lab.drain("node-2")
    async with driven(lab, key):
        await lab.reach(key, "HealVerified")
    assert lab.conditions(key)["EffectObserved"] == "False"
    assert lab.status(key)["reason"] == reason
    assert not lab.cordoned


@pytest.mark.parametrize(
    ("controller", "volume", "reason"),
    [(False, "configMap", "NoController"), (True, "emptyDir", "LocalStorage"), (True, "configMap", None)],
)
async def test_it_refuses_what_kubectl_refuses(
    lab: DrainLab, controller: bool, volume: str, reason: str | None
) -> None:
    lab.kube.put({"kind": "Namespace", "metadata": {"name": "bank", "labels": {CHAOS: "enabled"}}})
    lab.stranger("logs", owner="DaemonSet", volumes=[{"emptyDir": {}}])
    lab.stranger("ledger", volumes=[{volume: {}}])
    lab.others[-1]["metadata"]["ownerReferences"][0]["controller"] = controller
    status = await lab.decide(action="drain", nodes=["node-2"])
    assert status.get("reason") == reason
    assert "bank/ledger" in status["message" if reason else "does"]
    assert not lab.cordoned


async def test_an_earlier_cordon_of_somebody_else_stays(lab: DrainLab) -> None:
    await lab.kube.patch("Node", "", "node-1", {"spec": {"unschedulable": True}})
    key = lab.drain()
    async with driven(lab, key):
        await lab.reach(key, "HealVerified")
    await asyncio.sleep(2)
    assert (lab.cordoned, lab.marked) == (["node-1"], False)
    assert_mentions(lab.message(key, "HealVerified"), "somebody else", "node-1")


async def test_an_uncordon_by_hand_ends_the_drain(lab: DrainLab) -> None:
    lab.protected = {"demo-4"}
    key = lab.drain(duration="1h")
    async with driven(lab, key):
        await lab.reach(key, "EffectObserved")
        await lab.kube.patch("Node", "", "node-1", {"spec": {"unschedulable": None}})
        await lab.reach(key, "HealVerified")
    assert lab.status(key)["reason"] == "Uncordoned"
    await until(lambda: not lab.marked)
    assert not lab.cordoned


@pytest.mark.parametrize("end", ["deleted", "replaced", "annotated", "without consent"])
async def test_the_cordon_is_lifted_however_the_fault_ends(lab: DrainLab, end: str) -> None:
    key = lab.drain(duration="1h")
    async with driven(lab, key):
        await lab.reach(key, "EffectObserved")
        if end == "annotated":
            await lab.kube.patch(*key, {"metadata": {"annotations": {HEAL_NOW: "now"}}})
        elif end == "without consent":
            await lab.kube.patch("Node", "", "node-1", {"metadata": {"labels": {CHAOS: None}}})
        else:
            await lab.kube.delete(*key)
        if end == "replaced":
            lab.drain(dryRun=True)
        await until(lambda: not lab.cordoned and not lab.marked)


async def test_an_extended_drain_keeps_its_cordon_until_the_release(lab: DrainLab) -> None:
    list_objects = lab.kube.list

    async def list_slowly(*arguments: Any, **options: Any) -> list[Any]:
        await asyncio.sleep(0.3)  # The duration ends in the middle of a pass.
        return await list_objects(*arguments, **options)

    lab.kube.list = list_slowly
    consent = {"faultlab.dev/node-faults": "enabled"}
    await lab.kube.patch("Namespace", "", NAMESPACE, {"metadata": {"labels": consent}})
    key = lab.drain(duration="200ms")
    await allow_extension(lab, key, "1h")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("extendedTo") == "1h")
        assert lab.cordoned
        await allow_extension(lab, key, None)
        await lab.reach(key, "HealVerified")
    assert not lab.cordoned


async def test_a_pause_lifts_the_cordon_until_it_ends(lab: DrainLab) -> None:
    key = lab.drain(duration="1h")
    async with driven(lab, key):
        await lab.reach(key, "EffectObserved")
        for paused, state, cordoned in ((True, "Paused", []), (False, "Active", ["node-1"])):
            await lab.kube.patch(*key, {"spec": {"paused": paused}})
            await until(lambda state=state: lab.status(key)["state"] == state)
            assert lab.cordoned == cordoned


async def refuse(*_: Any) -> None:
    raise Refused(403, "Forbidden", "nodes is forbidden")


async def test_a_cordon_that_cannot_be_lifted_is_not_called_healed(
    lab: DrainLab, monkeypatch: pytest.MonkeyPatch
) -> None:
    key = lab.drain(duration="2s")
    async with driven(lab, key):
        await lab.reach(key, "EffectObserved")
        with monkeypatch.context() as forbidden:
            forbidden.setattr(lab.kube, "patch", refuse)
            await lab.reach(key, "Healed", "Unknown")
            assert_mentions(lab.message(key, "Healed"), "forbidden", "kubectl uncordon node-1")
        await lab.reach(key, "HealVerified")


async def test_nothing_is_evicted_if_the_cordon_is_refused(
    lab: DrainLab, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(lab.kube, "patch", refuse)
    key = lab.drain()
    async with driven(lab, key):
        await lab.reach(key, "Injected", "False")
    assert not lab.evicted
