"""Partitions between zones, between clients and members, and partitions that flap."""

from typing import Any

import pytest

from faultlab_chaos.contract import grudges
from faultlab_operator.faults.errors import NotYet, Refusal
from faultlab_operator.faults.reconciler import FaultReconciler

from tests.support.polling import until
from tests.unit.operator.faults.driving import driven
from tests.unit.operator.faults.fakes import MEMBERS, make_lab
from tests.unit.operator.faults.stepping import ManualClock
from tests.unit.operator.faults.test_selection import chosen

ZONES = {"type": "zones", "zones": {"a": ["demo-0"], "b": ["demo-1", "demo-2"]}}


@pytest.mark.parametrize("which", [{"zone": "b"}, {"with": {"role": "leader"}}])
def test_one_zone_is_cut_off_from_the_rest(which: dict[str, Any]) -> None:
    assert chosen(ZONES | which).grudge == grudges.separate(MEMBERS[1:3], ["demo-0", *MEMBERS[3:]])


def test_without_a_zone_all_are_cut_apart() -> None:
    assert chosen(ZONES).grudge == grudges.groups(MEMBERS, [MEMBERS[:1], MEMBERS[1:3], MEMBERS[3:]])


@pytest.mark.parametrize(
    ("wrong", "message"),
    [
        ({"zone": "c"}, "write one of a, b"),
        ({"zones": {"a": list(MEMBERS)}}, "one zone"),
        ({"zones": {"a": ["demo-7"]}}, "demo-7"),
        ({"zones": {"a": ["demo-1"], "b": ["demo-1"]}}, "demo-1"),
    ],
)
def test_wrong_zones_are_refused(wrong: dict[str, Any], message: str) -> None:
    with pytest.raises(Refusal, match=message):
        chosen(ZONES | wrong)


@pytest.mark.usefixtures("short_waits")
async def test_zones_come_from_the_labels_of_nodes_and_follow_a_role() -> None:
    lab = make_lab()
    for node in ("node-0", "node-1"):
        lab.kube.put({"kind": "Node", "metadata": {"name": node, "namespace": ""}})
    key = await lab.partition(topology={"type": "zones", "with": {"role": "leader", "follow": True}})
    async with driven(lab, key):
        await until(lambda: "has no label topology.kubernetes.io/zone" in lab.status(key).get("message", ""))
        for node in ("node-0", "node-1"):
            await lab.kube.patch(
                "Node", "", node, {"metadata": {"labels": {"topology.kubernetes.io/zone": node}}}
            )
        await until(lambda: lab.status(key).get("observedAt"))
        assert lab.status(key)["cutOff"] == ["demo-0", "demo-2", "demo-4"]
        lab.members.lead("demo-1", MEMBERS)
        await until(lambda: lab.status(key)["cutOff"] == ["demo-1", "demo-3"])


def test_clients_are_cut_off_from_named_members_and_nothing_else_is() -> None:
    topology = {"type": "clients", "with": {"members": ["demo-3"]}}
    assert chosen(topology).grudge == {"demo-3": {"demo-load"}, "demo-load": {"demo-3"}}
    assert chosen(topology | {"loads": ["demo"], "direction": "out"}).grudge == {"demo-load": {"demo-3"}}
    with pytest.raises(NotYet, match="no LoadTest other"):
        chosen(topology | {"loads": ["other"]})


def test_the_mode_of_the_spec_applies_to_the_cut_off_side() -> None:
    topology = {"type": "isolate", "with": {"role": "any"}}
    assert len(chosen(topology, mode="fixed", value="2").cut_off) == 2
    with pytest.raises(Refusal, match="maxAffected allows 2"):
        chosen(topology, mode="all", maxAffected=2)


async def test_a_flapping_partition_is_down_two_seconds_and_up_one() -> None:
    clock = ManualClock()
    lab = make_lab(clock)
    key = await lab.partition(
        topology={"type": "isolate", "with": {"role": "leader"}}, flapping={}, duration="7s"
    )
    reconciler, seen = FaultReconciler(lab.services, lab.agents), ""
    for _ in range(16):
        await reconciler.reconcile(key)
        seen += "x" if lab.agents.is_cut("demo-2", "demo-0") else "."
        clock.elapsed_s += 0.5
    await reconciler.close()
    assert seen == "xxxx..xxxx..xx.."
    status = lab.status(key)
    assert (status["state"], status.get("reason"), len(status["gaps"])) == ("Healed", None, 2)
