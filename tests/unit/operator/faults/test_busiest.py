"""`mode: busiest`, in a run and by itself."""

import pytest

from faultlab_chaos.contract.metering import Count, Flow, MeterReading, MeterReadings
from faultlab_operator.core import Key
from faultlab_operator.faults import target_selection

from tests.unit.operator.faults.fakes import NAMESPACE
from tests.unit.operator.faults.stepping import SteppedLab

SYSTEM = Key("RaftCluster", NAMESPACE, "demo")


@pytest.fixture
async def lab():
    lab = SteppedLab()
    yield lab
    await lab.reconciler.close()


def meters(lab, monkeypatch, reading_of):
    """Lets the agents answer with `reading_of(name)`, and everything else as before."""
    post = getattr(lab.agents, "post", None)

    async def answer(node, path, body, *more):
        if path != "/v1/meter":
            return await post(node, path, body, *more)
        return MeterReadings({pod.name: reading_of(pod.name) for pod in body.pods})

    monkeypatch.setattr(target_selection, "BUSIEST_MEASURE_S", 0.001)
    monkeypatch.setattr(lab.agents, "post", answer, raising=False)
    monkeypatch.setattr(lab.agents, "get_address", lambda _node: "127.0.0.1", raising=False)


async def test_in_a_run_it_takes_the_first_candidate_of_the_ranking_and_stays_with_it(lab: SteppedLab):
    ranking = ["demo-2", "demo-4", "demo-0"]
    lab.services.traffic_rankings[SYSTEM] = lambda: ranking
    key = lab.fault(target={"role": "followers", "mode": "busiest", "follow": True})
    assert (await lab.step(key))["targets"] == ["demo-4"]
    ranking.reverse()  # A paused pod is never the busiest.
    status = await lab.step(key, 0.5)
    assert (status["targets"], status["byTraffic"]) == (["demo-4"], ["demo-2", "demo-4", "demo-0"])


async def test_by_itself_it_measures_and_leaves_out_what_comes_from_the_node(lab: SteppedLab, monkeypatch):
    flows = {"demo-1": ("", 500), "demo-3": ("10.0.0.9", 20), "demo-0": ("10.0.0.9", 5)}

    def reading_of(name):
        peer, messages = flows.get(name, ("", 1))
        return MeterReading((Flow(peer, 6379, False, (Count(False, 30, messages),)),))

    meters(lab, monkeypatch, reading_of)
    assert (await lab.step(lab.fault(target=None, mode="busiest")))["targets"] == ["demo-3"]


@pytest.mark.parametrize(
    ("reading", "state"), [(MeterReading(), "Active"), (MeterReading(problem="no packet sockets"), "Refused")]
)
async def test_any_idle_pod_will_do_but_it_is_refused_without_a_measurement(lab, monkeypatch, reading, state):
    meters(lab, monkeypatch, lambda _name: reading)
    key = lab.fault(target={"role": "any", "mode": "busiest"})
    await lab.step(key)
    status = await lab.step(key)
    assert status["state"] == state
    assert reading.problem in status.get("message", "")
