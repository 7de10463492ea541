"""With `endWhenRecovered`, the load stops soon after the service looks healthy, and not before."""

from dataclasses import replace

import pytest

from faultlab.contract.load import LoadPace, LoadStatus, LoadWindow
from faultlab_operator.scenario.steady.early_settling import RecoveryMonitor

from tests.unit.operator.scenario.simulated_world import SimulatedWorld, spec
from tests.unit.operator.scenario.test_steady_phases import lasted

RECOVERED = {"check": "recovered", "atMost": "20s"}


def build_status(second, *, ok=None, fail=0, p50_ms=10.0, longest_wait_ms=0.0):
    """The status of a load of 20 requests a second, which has run for 10 s at the heal."""
    window = LoadWindow(20, 0, 20, 0, 0, p50_ms, p50_ms)
    served = 200 + (20 * second if ok is None else ok)
    return LoadStatus(
        "load", "running", served, fail, 0, 0, 10, window, (10 + second) * 10**9, "", 0,
        pace=LoadPace(3, 20, 10, 30), longest_wait_ms=longest_wait_ms,
    )  # fmt: skip


def find_end(symptoms=lambda _: {}, **fields):
    """Returns the second after the heal at which the settling may end, or None."""
    scenario = spec(**{"expect": [RECOVERED], "endWhenRecovered": True, "settle": "3s", **fields})
    monitor = RecoveryMonitor()
    monitor.observe(scenario, "WarmUp", build_status(-5))
    for second in range(25):
        if monitor.observe(scenario, "Settle", build_status(second, **symptoms(second))):
            return second
    return None


SYMPTOMS = {
    "none": (lambda _: {}, 4),
    "errors for 6 s": (lambda second: {"fail": min(second, 6)}, 10),
    "slow for 6 s": (lambda second: {"p50_ms": 400 if second <= 6 else 10}, 10),
    "one request hangs": (lambda second: {"longest_wait_ms": 1000 * (second + 1)}, None),
    "half of the users are silent": (lambda second: {"ok": 10 * second}, None),
}


@pytest.mark.parametrize("case", SYMPTOMS)
def test_the_settling_outlasts_each_symptom(case):
    symptoms, end = SYMPTOMS[case]
    assert find_end(symptoms) == end


def test_the_scenarios_own_demands_on_the_settling_hold():
    assert find_end(settle="9s") == 9
    assert find_end(endWhenRecovered=False) is None
    assert find_end(expect=[RECOVERED, {"check": "p99", "during": "after", "atMost": "1s"}]) is None


def test_a_run_that_looks_recovered_does_not_wait_for_its_bound():
    def bend(world):
        world.observed = replace(world.observed, looks_recovered=True)

    assert lasted(SimulatedWorld(spec(expect=[RECOVERED]), bend=bend).run(), "Settle", "FinalRead") < 1
