"""The life of faults with two kinds in its table: what it does for one it does for the other."""

from collections.abc import Mapping
from typing import Any, ClassVar

import pytest
from pydantic import Field

from faultlab_chaos.contract.wire import DropRule, PartitionInjection
from faultlab_operator.core import Key
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.contract import LEASE_MS, FaultKind, Proof, Scope, Verb
from faultlab_operator.faults.pods import PodLocation
from faultlab_operator.faults.resource import FaultResource, FaultSpec, FaultStatus

from tests.support.fake_clocks import ManualClock
from tests.support.polling import until
from tests.unit.operator.faults.driving import MINORITY, driven
from tests.unit.operator.faults.fakes import NAMESPACE, Lab, make_lab


class _Status(FaultStatus):
    target: str = ""

    @property
    def shown(self) -> str:
        return self.target


class Nap(FaultResource):
    """A fault in which the leader sleeps. The agents get an injection of a known kind that cuts nothing."""

    kind_name: ClassVar[str] = "Nap"
    spec: FaultSpec
    status: _Status = Field(default_factory=_Status)


def _choose(nap: Nap, scope: Scope, _others: tuple[Nap, ...]) -> None:
    nap.status.target = scope.leader or ""


def _injections(nap: Nap, pods: Mapping[str, PodLocation]) -> dict[str, Any]:
    return {at.node: PartitionInjection(nap.id, LEASE_MS, (DropRule(at.ref, ()),)) for at in pods.values()}


async def _prove(agents: Any, nap: Nap, scope: Scope, stands: bool) -> Proof:
    active = (await agents.fetch_active_injections(scope.pods[nap.status.target].node)).injections
    return Proof(any(state.id == nap.id for state in active) == stands, "it was looked at")


NAP = FaultKind(
    resource=Nap,
    verb=Verb("put to sleep", "puts to sleep", "put to sleep"),
    needs="nftables",
    choose=_choose,
    touches=lambda nap: frozenset({nap.status.target}),
    injections=_injections,
    prove=_prove,
)


@pytest.fixture
def lab(monkeypatch: pytest.MonkeyPatch, loop_clock: ManualClock) -> Lab:
    monkeypatch.setitem(FAULTS, "Nap", NAP)
    return make_lab(loop_clock)


async def test_faults_of_two_kinds_are_active_side_by_side_and_end_each_at_its_own_time(lab: Lab) -> None:
    spec = {"selector": {"system": {"kind": "RaftCluster", "name": "demo"}}, "duration": "600ms"}
    nap, cut = Key("Nap", NAMESPACE, "nap"), await lab.partition(topology=MINORITY, duration="60s")
    lab.kube.put({"kind": "Nap", "metadata": {"name": "nap", "namespace": NAMESPACE}, "spec": spec})
    async with driven(lab, nap, cut):
        await until(lambda: lab.status(nap).get("observedAt") and lab.status(cut).get("observedAt"))
        assert lab.message(nap, "Selected") == "puts to sleep demo-2"
        assert len(lab.agents.held["node-0"]) == 2, "an agent is told of both at once"
        await until(lambda: lab.status(nap).get("healVerifiedAt"))
        assert lab.agents.is_cut(
            "demo-2", next(m for m in ("demo-0", "demo-1", "demo-3") if m not in lab.status(cut)["cutOff"])
        )
        assert lab.conditions(cut)["EffectObserved"] == "True"
    assert "Interrupted" not in lab.conditions(cut)
