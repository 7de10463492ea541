"""The end of a load with audits: it waits for the service to recover, and then for the audits."""

from collections.abc import Callable
from dataclasses import replace
from typing import Any

import pytest

from faultlab.contract.audits import TIMEOUT_VARIABLE
from faultlab.contract.load import LoadPace
from faultlab_operator.scenario.manifests import build_load_manifest
from faultlab_operator.scenario.resource import Scenario, ScenarioSpec
from faultlab_operator.scenario.steady.validation import find_steady_state_errors

from tests.unit.operator.scenario.simulated_world import DEMO, SimulatedWorld, spec
from tests.unit.operator.scenario.test_steady_phases import HEALTHY, RECOVERED, lasted, run

FAILING = {"pace": LoadPace(3.0, 20.0, 10.0, errors_per_second=8.0)}
HANGING = {"pace": LoadPace(3.0, 0.0, None), "longest_wait_ms": 5000.0}


def scenario(workers: int = 1, env: dict[str, str] | None = None, **fields: Any) -> ScenarioSpec:
    system = {"kind": "RaftCluster", "name": "demo"}
    load = {"system": system, "workers": workers, "locustfile": {"inline": "...", "env": env}}
    return spec(load=load, expect=[RECOVERED], **fields)


def at_the_end(seconds: float, fields: dict[str, Any]) -> Callable[[SimulatedWorld], dict[str, Any]]:
    """Returns a function that gives the load's status these fields for the first `seconds` of FinalRead."""

    def status(world: SimulatedWorld) -> dict[str, Any]:
        began = world.progress.started_at("FinalRead")
        if began is None:
            return {}
        return {"may_audit": True, **fields} if (world.now - began).total_seconds() < seconds else {}

    return status


@pytest.mark.parametrize(
    ("fields", "for_s", "settings", "waits_s"),
    [
        ({"pace": HEALTHY}, 12, {}, 0),
        (FAILING, 12, {}, 12),
        (HANGING, 12, {}, 12),
        (FAILING | {"may_audit": False}, 12, {}, 0),
        (FAILING, 500, {}, 30),
        (FAILING, 500, {"auditTimeout": "2m"}, 120),
    ],
)
def test_a_load_with_audits_goes_on_until_the_service_has_recovered(
    fields: dict[str, Any], for_s: float, settings: dict[str, str], waits_s: float
) -> None:
    world = run(scenario(**settings), at_the_end(for_s, fields))
    assert lasted(world, "FinalRead", "Check") == pytest.approx(waits_s, abs=1.1)
    assert world.progress.reasons == ()


def test_audits_wait_for_pods_that_the_load_does_not_reach() -> None:
    def status(world: SimulatedWorld) -> dict[str, Any]:
        is_down = bool(at_the_end(7, {})(world))
        world.observed = replace(
            world.observed, systems={DEMO: replace(world.observed.systems[DEMO], ready=not is_down)}
        )
        return {"may_audit": True}

    assert lasted(run(scenario(), status), "FinalRead", "Check") == pytest.approx(7, abs=1.1)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("workers", "takes_s", "is_late"), [(1, 250, False), (1, 380, True), (2, 380, False)]
)
def test_the_run_waits_as_long_as_its_audits_may_take(workers: int, takes_s: float, is_late: bool) -> None:
    def status(world: SimulatedWorld) -> dict[str, Any]:
        if world.progress.phase != "FinalRead":
            return {}
        return {"phase": "finished"} | at_the_end(takes_s, {"phase": "finishing"})(world)

    world = run(scenario(workers, auditTimeout="2m"), status)
    assert bool(world.progress.reasons) == is_late


def test_the_load_gets_the_time_for_audits_in_a_variable() -> None:
    whole = Scenario.model_validate(
        {
            "metadata": {"name": "run", "namespace": "lab", "uid": "1"},
            "spec": scenario(env={"PAGE": "/"}, auditTimeout="2m").wire(),
        }
    )
    assert build_load_manifest(whole, 1)["spec"]["locustfile"]["env"] == {
        "PAGE": "/",
        TIMEOUT_VARIABLE: "120",
    }


def test_a_timeout_that_cannot_reach_an_audit_is_refused() -> None:
    without_file = spec(expect=[RECOVERED], auditTimeout="2m")
    crowded = scenario(env={f"V{number}": "" for number in range(64)}, auditTimeout="2m")
    for scenario_spec, advice in ((without_file, "give one with --locustfile"), (crowded, "write fewer")):
        (error,) = find_steady_state_errors(scenario_spec, of_requests=True)
        assert advice in error
