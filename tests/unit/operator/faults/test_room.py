"""A fault for which a node has no room, or that cannot be built, leaves the others alone."""

import pytest

from faultlab_operator.core import Key
from faultlab_operator.faults import FAULTS, state

from tests.support.fake_clocks import ManualClock
from tests.support.polling import until
from tests.unit.operator.faults.driving import MINORITY, driven
from tests.unit.operator.faults.fakes import NAMESPACE, Lab, make_lab


def add_delay(lab: Lab) -> Key:
    spec = {"selector": {"system": {"kind": "RaftCluster", "name": "demo"}}, "mode": "all"}
    spec |= {"delay": {"time": "1ms"}, "duration": "1h"}
    metadata = {"name": "delay", "namespace": NAMESPACE, "uid": "delay"}
    lab.kube.put(
        {"apiVersion": "faultlab.dev/v1alpha1", "kind": "NetworkFault", "metadata": metadata, "spec": spec}
    )
    return Key("NetworkFault", NAMESPACE, "delay")


def change_kind(monkeypatch: pytest.MonkeyPatch, **changes: object) -> None:
    monkeypatch.setitem(FAULTS, "NetworkFault", FAULTS["NetworkFault"]._replace(**changes))


@pytest.fixture
def lab(monkeypatch: pytest.MonkeyPatch, loop_clock: ManualClock) -> Lab:
    """Returns a lab whose fake agents are not asked whether they can delay packets."""
    change_kind(monkeypatch, needs="", probes_links=False)
    return make_lab(loop_clock)


@pytest.mark.parametrize("limit", ["MAX_INJECTIONS_PER_OWNER", "_MAX_BYTES_PER_NODE"])
async def test_a_fault_waits_for_room_and_the_others_stay(
    lab: Lab, monkeypatch: pytest.MonkeyPatch, limit: str
) -> None:
    cut = await lab.partition(topology=MINORITY, duration="1h")
    async with driven(lab, cut) as reconciler:
        await until(lambda: lab.status(cut).get("observedAt"))
        monkeypatch.setattr(state, limit, 1)
        delay = add_delay(lab)
        assert await reconciler.reconcile(delay) is not None
        assert (lab.status(delay)["state"], lab.status(delay)["reason"]) == ("Refused", "NodeFull")
        assert all(len(held) == 1 for held in lab.agents.held.values())
        monkeypatch.setattr(state, limit, 10**6 if "BYTES" in limit else 1)
        await lab.kube.delete(*cut)
        await reconciler.reconcile(delay)
    assert lab.conditions(delay)["Selected"] == "True"


async def test_a_fault_whose_injections_cannot_be_built_stops_no_renewal(
    lab: Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    change_kind(monkeypatch, injections=lambda *_: 1 / 0)
    cut = await lab.partition(topology=MINORITY, duration="1h")
    delay = add_delay(lab)
    async with driven(lab, delay) as reconciler:
        await until(lambda: lab.conditions(delay).get("Selected") == "True")
        await reconciler.reconcile(cut)
        assert lab.agents.cut_on("node-0")
