"""A nemesis leaves out the faults that its nodes cannot do, and says which."""

from itertools import pairwise
from pathlib import Path
from typing import Any

import msgspec
import pytest

from faultlab.contract.run import MemberView, VerdictDocument
from faultlab_chaos.contract.wire import Capabilities, Capability
from faultlab_operator.core import Key
from faultlab_operator.faults import FAULTS
from faultlab_operator.scenario.nemesis.abilities import find_impossible_faults
from faultlab_operator.scenario.nemesis.plan import plan_faults
from faultlab_operator.scenario.nemesis.spec import list_nemesis_faults
from faultlab_operator.scenario.nemesis.targets import draw_spec
from faultlab_operator.scenario.reconciler import ScenarioReconciler

from tests.support.sentences import assert_mentions
from tests.unit.operator.scenario.surroundings import LEADS, NAMESPACE, JudgeHere, Lab, events_of, run
from tests.unit.operator.scenario.test_nemesis import system, with_nemesis

pytestmark = pytest.mark.usefixtures("short_waits")

NOTE = "the nemesis left out slowDisk, fullDisk, because node node-2 cannot do this: its kernel is too old"


class Agents:
    """Fake agents whose third node cannot intercept system calls."""

    def list_nodes(self) -> list[str]:
        return []

    async def find_version_mismatch(self, _nodes: list[str]) -> str:
        return ""

    async def fetch_capabilities(self, node: str) -> Capabilities:
        disk = Capability("disk", node != "node-2", "its kernel is too old")
        return Capabilities(
            version="",
            kernel="",
            capabilities=(disk, *(Capability(name, True, "") for name in ("nftables", "ptrace"))),
        )


async def run_nemesis(lab: Lab, monkeypatch: pytest.MonkeyPatch, *faults: str) -> dict[str, Any]:
    async def refresh(_system: Key) -> dict[str, MemberView]:
        return {f"demo-{index}": MemberView(f"demo-{index}", True, LEADS) for index in range(3)}

    monkeypatch.setattr("faultlab_operator.scenario.run.JudgeProcess", JudgeHere)
    monkeypatch.setattr(lab.hub, "refresh", refresh, raising=False)
    nemesis = {"faults": list(faults), "interval": "1s", "duration": "2s", "seed": 1}
    store = {"kind": "RaftCluster", "metadata": {"name": "demo"}, "spec": {"replicas": 3}}
    key = await lab.scenario(systems=[store], timeline=[], nemesis=nemesis)
    reconciler = ScenarioReconciler(lab.services, lab.store, Agents())  # type: ignore[arg-type]
    await run(lab, key, reconciler, until="WarmUp")
    for index in range(3):
        metadata = {"name": f"demo-{index}", "namespace": NAMESPACE}
        lab.kube.put({"kind": "Pod", "metadata": metadata, "spec": {"nodeName": f"node-{index}"}})
    status = await run(lab, key, reconciler)
    await reconciler.close()
    return status


@pytest.mark.slow
async def test_another_fault_replaces_it_and_the_verdict_says_so(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    lab, faults = Lab(tmp_path), ("slowDisk", "fullDisk", "partition")
    assert plan_faults(with_nemesis(faults=list(faults), seed=1), 0)[0].kind == "DiskFault"
    status = await run_nemesis(lab, monkeypatch, *faults)
    assert [fault["kind"] for fault in status["faults"]] == ["NetworkPartition"]
    assert not status.get("brokenOff")
    stored = (lab.store.get_run_path(NAMESPACE, "run", "one") / "verdict.json").read_bytes()
    assert msgspec.json.decode(stored, type=VerdictDocument).substitutions == (NOTE,)
    assert [event.message for event in events_of(lab)].count(NOTE) == 1


@pytest.mark.slow
async def test_a_run_with_no_fault_left_is_inconclusive(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    status = await run_nemesis(Lab(tmp_path), monkeypatch, "slowDisk", "fullDisk")
    assert (status["verdict"], status.get("faults") or []) == ("Inconclusive", [])
    assert_mentions(status["reasons"][0], "no fault", NOTE)
    assert "the nemesis started no fault" in status["reasons"]


def test_the_other_faults_and_all_times_stay_as_the_seed_has_them() -> None:
    spec = with_nemesis(faults=["slowDisk", "pause", "kill"], duration="10m")
    pairs = list(zip(plan_faults(spec, 1), plan_faults(spec, 1, {"slowDisk"}), strict=True))
    assert all(full == less for full, less in pairs if full.name != "slowDisk")
    assert all((full.rest_ms, full.duration_ms) == (less.rest_ms, less.duration_ms) for full, less in pairs)
    assert {less.name for full, less in pairs if full.name == "slowDisk"} == {"pause", "kill"}


def test_no_drawn_fault_needs_more_of_a_node_than_its_kind_does() -> None:
    """Only that is asked for."""
    scenario = with_nemesis(faults=list(list_nemesis_faults()), duration="30m")
    for planned in plan_faults(scenario, 1):
        kind, spec = FAULTS[planned.kind], draw_spec(scenario.nemesis, planned, system(replicas=5))
        spec["selector"] = {"system": {"kind": "RaftCluster", "name": "demo"}}
        fault = kind.resource.parse({"metadata": {"name": "f"}, "spec": spec})
        assert kind.capabilities_for(fault) == [kind.needs]


async def test_a_shape_is_left_out_if_a_node_cannot_do_one_of_its_steps() -> None:
    nemesis = with_nemesis(faults=["powerFailure", "partition"]).nemesis
    assert list(await find_impossible_faults(Agents(), nemesis, ["node-2"])) == ["powerFailure"]


@pytest.mark.parametrize("left_out", ["powerFailure", "pause", "partition"])
def test_the_number_of_faults_does_not_depend_on_what_is_left_out(left_out: str) -> None:
    spec = with_nemesis(faults=["powerFailure", "pause", "partition"], overlap=True, duration="10m")
    planned = plan_faults(spec, 1, {left_out})
    assert len(planned) == len(plan_faults(spec, 1))
    assert left_out not in {fault.name for fault in planned}
    assert all(fault.follows in (None, previous) for previous, fault in pairwise(planned))
