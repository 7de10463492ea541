"""A member that joins its system during a partition."""

from typing import Any

import pytest

from faultlab_operator.core import Key

from tests.support.fake_clocks import ManualClock
from tests.support.polling import until
from tests.support.sentences import assert_mentions
from tests.unit.operator.faults.driving import MINORITY, driven
from tests.unit.operator.faults.fakes import MEMBERS, NAMESPACE, Lab, make_lab

NEW = ("demo-5", "demo-6")


@pytest.fixture
def lab(loop_clock: ManualClock) -> Lab:
    return make_lab(loop_clock)


async def grow(lab: Lab, key: Key) -> None:
    """Adds two members once the partition is proven, and waits until it is proven with them."""
    await until(lambda: lab.status(key).get("observedAt"))
    metadata = {"name": "demo", "namespace": NAMESPACE}
    lab.kube.put({"kind": "RaftCluster", "metadata": metadata, "spec": {"replicas": 7}})
    for index, name in enumerate(NEW):
        lab.pod(name, f"10.0.2.{index + 1}", f"node-{index}")
    await until(lambda: lab.status(key).get("joined") == list(NEW))


@pytest.mark.slow
@pytest.mark.parametrize(
    "spec",
    [
        {"topology": MINORITY},
        {"topology": MINORITY, "clients": "minority"},
        {"topology": {"type": "isolate", "with": {"members": ["demo-0"]}}},
        {"topology": {"type": "oneWay", "with": {"members": ["demo-0"]}}},
        {"topology": {"type": "bridge", "with": {"members": ["demo-0"]}}},
        {"topology": {"type": "groups", "groups": [["demo-0"], ["demo-1"]]}},
    ],
    ids=str,
)
async def test_it_is_cut_off_from_the_same_pods_as_the_largest_side(lab: Lab, spec: dict[str, Any]) -> None:
    key = await lab.partition(duration="3s", **spec)
    async with driven(lab, key):
        await grow(lab, key)
        cut_off = lab.status(key)["cutOff"]
        peer = next(name for name in reversed(MEMBERS) if name not in cut_off)

        def list_cuts(name: str) -> list[tuple[bool, bool]]:
            others = (*MEMBERS, *NEW, "demo-load")
            return [(lab.agents.is_cut(name, other), lab.agents.is_cut(other, name)) for other in others]

        await until(lambda: all(list_cuts(name) == list_cuts(peer) for name in NEW))
        assert any(map(any, list_cuts(peer)))
        await until(lambda: lab.status(key).get("healVerifiedAt"))
    status = lab.status(key)
    assert status["cutOff"] == cut_off
    assert_mentions(status["cut"], *NEW)
    assert_mentions(lab.message(key, "Joined"), *NEW)
    assert "Interrupted" not in lab.conditions(key)
    assert lab.conditions(key)["EffectObserved"] == "True"


async def test_it_is_reported_as_uncut_if_only_clients_are_cut_off(lab: Lab) -> None:
    key = await lab.partition(topology={"type": "clients", "with": {"members": ["demo-0"]}})
    async with driven(lab, key):
        await grow(lab, key)
    assert {edge["source"] for edge in lab.status(key)["cutEdges"]} == {"demo-0", "demo-load"}
    assert lab.status(key)["conditions"][-1]["reason"] == "Uncut"
