"""A healed fault says whether its targets have come back."""

from collections.abc import AsyncIterator
from typing import Any
from unittest.mock import AsyncMock

import pytest

from faultlab_operator.common.times import format_time
from faultlab_operator.core import Key
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.faults.reconciler import FaultReconciler

from tests.support.sentences import assert_mentions
from tests.unit.operator.faults.fakes import NAMESPACE
from tests.unit.operator.faults.stepping import SteppedLab


@pytest.fixture
async def lab() -> AsyncIterator[SteppedLab]:
    made = SteppedLab()
    yield made
    await made.reconciler.close()


def set_container(lab: SteppedLab, *, running: bool, ready: bool = False, exit_code: int = 137) -> None:
    """Reports that the container of demo-1 has just ended, and perhaps that its successor runs."""
    pod, now = lab.cache.get("Pod", NAMESPACE, "demo-1"), format_time(lab.clock.now())
    assert pod is not None
    ended = {"terminated": {"exitCode": exit_code, "startedAt": now, "finishedAt": now, "message": "a\nlog"}}
    states = {"state": {"running": {"startedAt": now}}, "lastState": ended} if running else {"state": ended}
    container = {**pod["status"]["containerStatuses"][0], "name": "main", **states}
    status = {"containerStatuses": [container], "conditions": [{"type": "Ready", "status": str(ready)}]}
    spec = {**pod["spec"], "containers": [{"name": "main"}]}
    lab.kube.put({**pod, "spec": spec, "status": {**pod["status"], **status}})


async def run_until_healed(lab: SteppedLab, action: str = "kill", **spec: Any) -> Key:
    """Runs a fault on demo-1, whose container ends under it."""
    key = lab.fault(action=action, duration="2s", **spec)
    await lab.step(key)
    if "repeat" in spec:
        await lab.step(key)
    set_container(lab, running=False)
    assert "healVerifiedAt" in await lab.step(key, 2)
    await lab.step(key)
    return key


@pytest.mark.parametrize("action", ["kill", "pause"])
async def test_a_target_that_stays_down_is_reported_until_it_is_back(lab: SteppedLab, action: str) -> None:
    key = await run_until_healed(lab, action)
    assert lab.conditions(key)["Recovered"] == "Unknown", "a kubelet needs a moment"
    await lab.reconciler.close()
    lab.reconciler = FaultReconciler(lab.services, lab.agents)  # type: ignore[arg-type]
    status = await lab.step(key, 3600)
    assert (status["state"], status["reason"]) == ("Healed", "TargetDown")
    assert_mentions(status["message"], "demo-1", "137")
    assert "log" not in lab.message(key, "Recovered")
    assert await lab.reconciler.reconcile(key) is not None, "it has to look again"

    set_container(lab, running=True, ready=True)
    status = await lab.step(key, 6)
    assert (lab.conditions(key)["Recovered"], status.get("reason")) == ("True", None)
    assert_mentions(status["message"], "demo-1", "back")
    assert [reason for reason, _ in lab.kube.events][-2:] == ["TargetDown", "TargetsBack"]

    set_container(lab, running=False)
    assert await lab.step(key, 6) == status, "a later crash is not this fault's doing"
    assert await lab.reconciler.reconcile(key) is None


async def test_a_new_system_of_the_same_name_is_no_target(lab: SteppedLab) -> None:
    key = await run_until_healed(lab)
    assert (await lab.step(key, 60))["reason"] == "TargetDown"
    system = lab.cache.get("RaftCluster", NAMESPACE, "demo")
    assert system is not None
    metadata = {**system["metadata"], "creationTimestamp": format_time(lab.clock.now())}
    lab.kube.put({**system, "metadata": metadata})
    set_container(lab, running=True, ready=True)
    await lab.step(key, 60)
    assert lab.conditions(key)["Recovered"] == "Unknown"
    assert_mentions(lab.message(key, "Recovered"), "left")


async def test_a_target_in_a_crash_loop_is_not_back_although_it_is_ready_between_crashes(
    lab: SteppedLab,
) -> None:
    key = await run_until_healed(lab)
    for _ in range(5):
        set_container(lab, running=True, ready=True, exit_code=1)
        await lab.step(key, 3)
        assert lab.conditions(key)["Recovered"] != "True"
    assert lab.status(key)["reason"] == "TargetDown"


async def test_a_killed_target_that_runs_but_is_not_ready_is_not_back(lab: SteppedLab) -> None:
    key = await run_until_healed(lab)
    set_container(lab, running=True)
    assert (await lab.step(key, 60))["reason"] == "TargetDown"


async def test_a_target_that_is_down_is_the_reason_also_if_it_keeps_the_heal_from_being_verified(
    lab: SteppedLab, monkeypatch: pytest.MonkeyPatch
) -> None:
    key = lab.fault(action="kill", duration="2s")
    await lab.step(key)
    set_container(lab, running=False)
    monkeypatch.setattr(lab.agents, "fetch_states", AsyncMock(side_effect=AgentError("no such pod")))
    await lab.step(key, 2)
    status = await lab.step(key, 1) and await lab.step(key, 60)
    assert (lab.conditions(key)["HealVerified"], status["reason"]) == ("False", "TargetDown")


async def test_a_fault_that_waits_for_its_next_round_reports_its_target(lab: SteppedLab) -> None:
    key = await run_until_healed(lab, repeat={"times": 2, "gap": "10m"})
    status = await lab.step(key, 6)
    assert (status["state"], status["reason"]) == ("Scheduled", "TargetDown")


@pytest.mark.parametrize(("restarted", "verified"), [(True, "True"), (False, "False")])
async def test_a_heal_after_a_restart_of_everything_waits_for_the_agents(
    lab: SteppedLab, monkeypatch: pytest.MonkeyPatch, restarted: bool, verified: str
) -> None:
    key = lab.fault(duration="2s")
    await lab.step(key)
    lab.clock.elapsed_s += 2
    if restarted:
        await lab.reconciler.close()
        lab.reconciler = FaultReconciler(lab.services, lab.agents)  # type: ignore[arg-type]
    with monkeypatch.context() as away:
        away.setattr(lab.agents, "fetch_states", AsyncMock(side_effect=AgentError("it is starting")))
        assert "healedAt" in await lab.step(key)
        await lab.step(key, 60)
    await lab.step(key, 1)
    assert lab.conditions(key)["HealVerified"] == verified


async def test_a_target_whose_system_was_deleted_is_not_missed(lab: SteppedLab) -> None:
    key = await run_until_healed(lab)
    lab.cache.drop(lab.cache.get("RaftCluster", NAMESPACE, "demo") or {})
    assert "reason" not in await lab.step(key, 60)
    assert await lab.reconciler.reconcile(key) is None


async def test_a_fault_that_ended_no_container_is_not_blamed_for_a_later_crash(lab: SteppedLab) -> None:
    key = lab.fault(duration="2s")
    for after_s in (0, 2, 0):
        await lab.step(key, after_s)
    lab.clock.elapsed_s += 60
    set_container(lab, running=False)
    await lab.step(key)
    assert "Recovered" not in lab.conditions(key)
