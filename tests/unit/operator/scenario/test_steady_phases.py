"""The phases of a run on a service: its warm-up, its settling, and abort conditions."""

from collections.abc import Callable
from dataclasses import replace
from typing import Any

import msgspec
import pytest
import yaml

from faultlab.contract.load import LoadPace
from faultlab_operator.common.times import format_time
from faultlab_operator.runs.early_end import EarlyEnd
from faultlab_operator.scenario.environment import CreateFault, HealFault, OfferAtMost
from faultlab_operator.scenario.resource import ScenarioSpec
from faultlab_operator.scenario.steady.validation import find_steady_state_errors

from tests.support.sentences import assert_mentions
from tests.unit.operator.scenario.simulated_world import SimulatedWorld, spec

RECOVERED = {"check": "recovered", "atMost": "4s"}
HEALTHY = LoadPace(3.0, 20.0, 10.0, 30.0)


def run(
    scenario: ScenarioSpec, status: Callable[[SimulatedWorld], dict[str, Any]] = lambda _: {}
) -> SimulatedWorld:
    """Runs the scenario with a load of 20 requests a second. `status` changes what the load reports."""

    def bend(world: SimulatedWorld) -> None:
        load, faults = world.observed.load, world.observed.faults
        if load.status is not None:
            fields = {"ok": 20 * load.status.monotonic_ns // 10**9, "pace": HEALTHY, **status(world)}
            load = replace(load, status=msgspec.structs.replace(load.status, **fields), is_request_load=True)
        for name, fault in faults.items():
            record = msgspec.structs.replace(fault.record, injected_at=format_time(world.fault_at[name]))
            faults = {**faults, name: replace(fault, record=record)}
        world.observed = replace(world.observed, load=load, faults=faults)

    return SimulatedWorld(scenario, bend=bend).run()


def lasted(world: SimulatedWorld, phase: Any, following: Any) -> float:
    began, ended = world.progress.started_at(phase), world.progress.started_at(following)
    assert began is not None
    assert ended is not None
    return (ended - began).total_seconds()


def test_the_load_settles_long_enough_to_decide_recovered() -> None:
    assert lasted(run(spec(expect=[RECOVERED])), "Settle", "FinalRead") == pytest.approx(9, abs=0.3)


def test_the_warm_up_waits_for_the_requests_that_a_bound_needs() -> None:
    world = run(spec(expect=[{"check": "errorRate", "during": "before", "atMost": "0.005"}]))
    assert 10 < lasted(world, "WarmUp", "Fault") < 15


@pytest.mark.parametrize(("per_second", "warms_up_s"), [(2, 10), (0, 20)])
def test_the_requests_of_the_start_up_do_not_shorten_the_warm_up(per_second: int, warms_up_s: int) -> None:
    def after_a_burst(world: SimulatedWorld) -> dict[str, Any]:
        assert world.observed.load.status is not None
        later = per_second * world.observed.load.status.monotonic_ns // 10**9
        return {"ok": 30 + later, "past_start_up": later}

    world = run(spec(expect=[RECOVERED], warmUp={"duration": "5s"}), after_a_burst)
    assert lasted(world, "WarmUp", "Fault") == pytest.approx(warms_up_s, abs=1)


def test_a_slow_service_is_not_offered_less() -> None:
    slow = {"offered_per_second": 1000.0, "pace": LoadPace(3.0, 20.0, 900.0)}
    world = run(spec(expect=[RECOVERED]), lambda _: slow)
    assert (world.actions(OfferAtMost), world.progress.reasons) == ([], ())


@pytest.mark.parametrize("status", [{"ok": 0, "fail": 99}, {"ok": 0, "running_since_monotonic_ns": None}])
def test_a_service_that_does_not_work_gets_no_fault(status: dict[str, Any]) -> None:
    world = run(spec(expect=[RECOVERED]), lambda _: status)
    assert "already unhealthy before any fault" in world.progress.reasons[0]
    assert not world.actions(CreateFault)


@pytest.mark.parametrize(
    ("status", "why"),
    [
        ({"pace": LoadPace(3.0, 20.0, 10.0, 30.0, 10.0)}, "50% of the requests failed"),
        ({"pace": LoadPace(3.0, 20.0, 10.0, 1200.0)}, "p99 reached 1,200 ms"),
        ({"longest_wait_ms": 1500.0}, "p99 reached 1,500 ms"),
        ({"pace": LoadPace(3.0, 0.0, None), "longest_wait_ms": 3000.0}, "requests hung"),
        ({"pace": LoadPace(3.0, 20.0, 10.0, 30.0, 9.0)}, ""),
        ({"pace": LoadPace(3.0, 0.0, None)}, ""),
        ({"pace": LoadPace(3.0, 1 / 3, None, None, 1 / 3)}, ""),
    ],
)
def test_an_abort_condition_heals_at_once_and_ends_the_run(status: dict[str, Any], why: str) -> None:
    scenario = spec(expect=[RECOVERED], abortWhen={"errorRate": 0.5, "p99": "1s"})
    world = run(scenario, lambda world: status if world.fault_at else {})
    if not why:
        assert world.progress.reasons == ()
        return
    (reason,) = world.progress.reasons
    assert_mentions(reason, "aborted", "healed", why)
    assert world.progress.early_end == EarlyEnd("aborted", reason)
    assert world.actions(HealFault)
    assert lasted(world, "Fault", "Heal") < 3
    assert "Settle" not in world.phases()


def test_an_abort_condition_that_is_met_from_the_start_prevents_the_fault() -> None:
    world = run(spec(expect=[RECOVERED], abortWhen={"p99": "20ms"}))
    assert "aborted before any fault" in world.progress.reasons[0]
    assert not world.actions(CreateFault)


@pytest.mark.parametrize(
    ("changes", "of_requests", "error"),
    [
        ("expect: null", True, ""),
        ("{expect: null, timeline: []}", True, ""),
        ("expect: null", False, "only for a service"),
        ("expect: [{check: linearizable}]", True, "linearizable is about a store"),
        ("expect: [{anomaly: staleRead}]", True, "freshReads is about a store"),
        ("expect: [{check: invariants}]", True, "nothing is expected"),
        ("{expect: [{check: recovered, atMost: 1s}], timeline: []}", True, "has no fault"),
        ('expect: [{check: availability, during: fault, atLeast: "99"}]', False, "between 0 and 1"),
        ('expect: [{check: voters, during: after, atLeast: "3"}]', False, "measured during warmUp"),
        ("expect: [{check: p99, during: after, atMost: 1s}]", False, ""),
        ('expect: [{check: readyEndpoints, during: fault, atLeast: "2"}]', True, ""),
        ('expect: [{check: readyEndpoints, atLeast: "2"}]', False, "and this is a store"),
        ('expect: [{check: restarts, during: after, atMost: "0"}]', False, ""),
        ('{expect: [{check: restarts, during: fault, atMost: "0"}], timeline: []}', True, "has no fault"),
        ("load: {system: {kind: RaftCluster, name: demo}, reconnectEvery: 1s}", False, "users of a service"),
    ],
)
def test_what_a_run_could_not_answer_is_refused(changes: str, of_requests: bool, error: str) -> None:
    errors = list(find_steady_state_errors(spec(**yaml.safe_load(changes)), of_requests=of_requests))
    assert error in errors[0] if error else not errors
