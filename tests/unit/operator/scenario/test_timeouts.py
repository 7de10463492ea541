"""What long timeouts change in a run's validation, its load and its phases."""

from typing import Any

import pytest

from faultlab.contract.load import LoadPace
from faultlab.contract.timeouts import Timeouts
from faultlab_operator.loads.pod import build_load_config
from faultlab_operator.loads.resource import LoadTest
from faultlab_operator.scenario.manifests import build_load_manifest
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.scenario.steady.timeouts import find_timeout_errors

from tests.unit.operator.scenario.simulated_world import SimulatedWorld, spec
from tests.unit.operator.scenario.test_steady_phases import lasted, run

POLL = {"endpoint": "GET /changes", "timeout": "40s"}
ERRORS = [{"check": "errorRate", "during": "fault", "atMost": "0.05"}]


def age_s(world: SimulatedWorld) -> float:
    assert world.observed.load.status is not None
    return world.observed.load.status.monotonic_ns / 1e9


def open_since_the_fault(world: SimulatedWorld, answered_after_s: float) -> dict[str, Any]:
    waited_s = max(((world.now - at).total_seconds() for at in world.fault_at.values()), default=0)
    return {"oldest_request_ms": 1000 * waited_s if waited_s < answered_after_s else 100}


@pytest.mark.parametrize(
    ("fields", "answered_after_s", "settles_s"),
    [
        ({}, 999, 3),
        ({"endpointTimeouts": [POLL]}, 4, 3),
        ({"endpointTimeouts": [POLL]}, 30, 20),
        ({"endpointTimeouts": [POLL]}, 999, 42),
        ({"requestTimeout": "40s"}, 999, 42),
    ],
)
def test_the_load_goes_on_until_a_long_request_is_answered_or_late(
    fields: dict[str, Any], answered_after_s: float, settles_s: float
) -> None:
    world = run(spec(expect=ERRORS, **fields), lambda world: open_since_the_fault(world, answered_after_s))
    assert lasted(world, "Settle", "FinalRead") == pytest.approx(settles_s, abs=1.5)


@pytest.mark.parametrize(("answered_after_s", "warms_up_s"), [(25, 25), (999, 42)])
def test_the_warm_up_waits_for_the_first_poll(answered_after_s: float, warms_up_s: float) -> None:
    def status(world: SimulatedWorld) -> dict[str, Any]:
        return {"oldest_request_ms": 1000 * (age_s(world) % answered_after_s)}

    world = run(spec(expect=ERRORS, endpointTimeouts=[POLL]), status)
    assert lasted(world, "WarmUp", "Fault") == pytest.approx(warms_up_s, abs=2)


def test_a_load_of_polls_alone_may_be_silent_until_their_timeout() -> None:
    def status(world: SimulatedWorld) -> dict[str, Any]:
        return {"ok": 0, "running_since_monotonic_ns": None} if age_s(world) < 35 else {}

    assert run(spec(expect=ERRORS, endpointTimeouts=[POLL]), status).progress.reasons == ()
    assert "raise requestTimeout" in run(spec(expect=ERRORS), status).progress.reasons[0]


@pytest.mark.parametrize(
    ("setup_s", "first_answer_s", "reason"),
    [(35, 37, ""), (35, 1, ""), (35, 999, "no request was answered"), (999, 999, "setup did not end")],
)
def test_the_warm_up_waits_for_the_setup_of_the_load(setup_s: int, first_answer_s: int, reason: str) -> None:
    def status(world: SimulatedWorld) -> dict[str, Any]:
        fields = {"setup_ns": min(world.observed.load.status.monotonic_ns, setup_s * 10**9)}
        if age_s(world) < first_answer_s:
            return {**fields, "ok": 0, "running_since_monotonic_ns": None}
        return {**fields, "running_since_monotonic_ns": first_answer_s * 10**9}

    world = run(spec(expect=ERRORS, warmUp={"duration": "5s"}), status)
    if reason:
        assert reason in world.progress.reasons[0]
    else:
        assert world.progress.reasons == ()
        assert lasted(world, "WarmUp", "Fault") >= setup_s + 5


def test_requests_do_not_hang_before_their_timeout() -> None:
    waiting = {"pace": LoadPace(3.0, 0.0, None), "longest_wait_ms": 4000.0}
    scenario = spec(expect=ERRORS, abortWhen={"errorRate": 0.5}, requestTimeout="5s")
    assert run(scenario, lambda _: waiting).progress.reasons == ()


@pytest.mark.parametrize(
    ("entries", "of_requests", "error"),
    [
        ([POLL], False, "only a service has endpoints"),
        ([POLL, POLL], True, "endpointTimeouts[1]: an earlier entry"),
        ([{**POLL, "timeout": "3m"}], True, "the run would end before"),
    ],
)
def test_mistakes_are_refused(entries: list[dict[str, str]], of_requests: bool, error: str) -> None:
    (found,) = find_timeout_errors(spec(endpointTimeouts=entries), of_requests=of_requests)
    assert error in found


@pytest.mark.parametrize(
    ("fields", "timeouts"),
    [
        ({}, Timeouts()),
        ({"requestTimeout": "9s"}, Timeouts(9000)),
        ({"endpointTimeouts": [POLL]}, Timeouts(2000, {"GET /changes": 40_000})),
    ],
)
def test_the_load_gets_the_timeouts_only_if_there_are_any(fields: dict[str, Any], timeouts: Any) -> None:
    metadata = {"name": "poll", "namespace": "shop", "uid": "1"}
    scenario = Scenario.parse({"metadata": metadata, "spec": spec(**fields).wire()})
    assert build_load_config(LoadTest.parse(build_load_manifest(scenario, 1)), (), 1).timeouts == timeouts
