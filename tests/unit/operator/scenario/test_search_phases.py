"""A scenario whose load searches for the highest rate."""

from dataclasses import replace
from datetime import timedelta

import msgspec
import pytest

from faultlab.contract.load import LoadPace, LoadWindow
from faultlab_operator.scenario.environment import BeginPlan, OfferAtMost

from tests.unit.operator.scenario.simulated_world import WAYS, SimulatedWorld, spec

LOAD = {"system": {"kind": "RaftCluster", "name": "demo"}, "findLimit": {"p99": "50ms"}}
SEARCH_S = 200
"""Longer than the default `timeout`."""


def search_while_overloaded(world: SimulatedWorld) -> None:
    """Lets the load complete a tenth of its rate from the start, and ends its search after SEARCH_S."""
    status = world.observed.load.status
    if status is None or status.phase != "running":
        return
    slow = {"pace": LoadPace(3, 100, 900), "window": LoadWindow(100, 50, 100, 0, 0, 900, 990)}
    status = msgspec.structs.replace(status, offered_per_second=1000, **slow)
    began = world.progress.started_at("Fault")
    if began is not None and world.now >= began + timedelta(seconds=SEARCH_S):
        status = msgspec.structs.replace(status, phase="finishing", ended="as its search was over")
    world.observed = replace(world.observed, load=replace(world.observed.load, status=status))


@pytest.mark.parametrize("faults", [{}, {"timeline": []}])
def test_the_run_waits_for_the_search_and_never_caps_its_rate(faults: dict[str, list[object]]) -> None:
    world = SimulatedWorld(spec(load=LOAD, **faults), bend=search_while_overloaded).run()
    assert (world.phases(), world.progress.reasons) == (WAYS, ())
    assert world.actions(BeginPlan)
    assert not world.actions(OfferAtMost)
    began, ended = world.progress.started_at("Fault"), world.progress.started_at("Heal")
    assert began is not None
    assert ended is not None
    assert (ended - began).total_seconds() >= SEARCH_S


@pytest.mark.parametrize(
    ("expect", "checks"),
    [
        (None, [("highestRate", None)]),
        ([{"check": "linearizable"}], [("highestRate", None), ("linearizable", None)]),
        ([{"check": "highestRate", "atLeast": "5"}], [("highestRate", "5")]),
    ],
)
def test_a_search_is_checked_once(expect: object, checks: list[object]) -> None:
    expectations = spec(load=LOAD, expect=expect).expectations
    assert [(expectation.check, expectation.at_least) for expectation in expectations] == checks
