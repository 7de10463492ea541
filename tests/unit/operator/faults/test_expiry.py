"""A fault that could not begin in time expires, and never strikes later."""

from collections.abc import AsyncIterator
from datetime import timedelta
from typing import Any

import pytest

from faultlab_operator.common.times import format_time
from faultlab_operator.core import Key
from faultlab_operator.faults.reconciler import FaultReconciler
from faultlab_operator.faults.state import BEGIN_AT, is_wanted, parse_fault
from faultlab_operator.scenario.observation import observe_fault

from tests.support.sentences import assert_mentions
from tests.unit.operator.faults.fakes import MEMBERS
from tests.unit.operator.faults.stepping import SteppedLab


@pytest.fixture
async def lab() -> AsyncIterator[SteppedLab]:
    lab = SteppedLab()
    yield lab
    await lab.reconciler.close()


async def apply(lab: SteppedLab, name: str = "hit", **spec: Any) -> Key:
    key = lab.fault(name, **spec)
    await lab.kube.patch(*key, {"metadata": {"creationTimestamp": format_time(lab.clock.now())}})
    return key


async def attend(lab: SteppedLab, key: Key, seconds: int) -> dict[str, Any]:
    """Reconciles every 20 s, each time with another operator."""
    for _ in range(seconds // 20):
        await lab.reconciler.close()
        lab.reconciler = FaultReconciler(lab.services, lab.agents)
        await lab.step(key, 20)
    return lab.status(key)


def read(lab: SteppedLab, key: Key) -> Any:
    return parse_fault(lab.cache.get(*key) or {})


@pytest.mark.parametrize("spec", [{}, {"repeat": {"times": 3}}])
async def test_a_fault_applied_while_the_operator_is_away_never_strikes(
    lab: SteppedLab, spec: dict[str, Any]
) -> None:
    key = await apply(lab, **spec)
    await lab.step(key, 61)
    status = await attend(lab, key, 60)
    assert (status["state"], status["reason"]) == ("Refused", "Expired")
    assert_mentions(status["message"], "operator was away", "delete")
    assert [event for event in lab.kube.events if "Expired" in event] == lab.kube.events
    assert len(lab.kube.events) == 1
    assert not lab.agents.puts
    assert observe_fault(read(lab, key)).refused, "which makes a run Inconclusive"


async def test_a_fault_outlasts_a_restart_of_the_operator(lab: SteppedLab) -> None:
    assert (await lab.step(await apply(lab), 59))["state"] == "Active"


async def test_a_dry_run_does_not_expire(lab: SteppedLab) -> None:
    assert (await lab.step(await apply(lab, dryRun=True), 600))["state"] == "DryRun"


@pytest.mark.parametrize(("late_s", "state"), [(59, "Active"), (61, "Refused")])
async def test_a_fault_that_is_created_early_is_due_at_its_time(
    lab: SteppedLab, late_s: int, state: str
) -> None:
    key = await apply(lab)
    begin_at = format_time(lab.clock.now() + timedelta(seconds=100))
    await lab.kube.patch(*key, {"metadata": {"annotations": {BEGIN_AT: begin_at}}})
    assert (await lab.step(key, 100 + late_s))["state"] == state


@pytest.mark.parametrize(
    ("attended_s", "away_s", "cause"), [(300, 0, None), (420, 0, "leader"), (60, 61, "operator was away")]
)
async def test_a_fault_waits_for_its_system_for_minutes_while_the_operator_is_there(
    lab: SteppedLab, attended_s: int, away_s: int, cause: str | None
) -> None:
    lab.members.lead(None, MEMBERS)
    key = await apply(lab, target={"role": "leader"})
    await attend(lab, key, attended_s)
    lab.members.lead("demo-2", MEMBERS)
    status = await lab.step(key, away_s)
    assert bool(lab.agents.puts) == (cause is None)
    if cause:
        assert status["reason"] == "Expired"
        assert_mentions(status["message"], cause)
        assert "tried again" not in status["message"]


async def test_a_fault_waits_for_an_earlier_one_however_long_that_lasts(lab: SteppedLab) -> None:
    first = await apply(lab, "first", duration="10m")
    await lab.step(first)
    second = await apply(lab, "second", action="kill")
    assert (await attend(lab, second, 580))["reason"] == "AlreadyHit"
    await lab.step(first, 20)
    await lab.step(second)
    assert lab.conditions(second)["Injected"] == "True"


@pytest.mark.parametrize("spec", [{}, {"repeat": {"times": 3}}])
@pytest.mark.parametrize(("away_s", "state"), [(0, "Active"), (61, "Refused")])
async def test_a_paused_fault_begins_only_if_the_operator_sees_it_unpaused_in_time(
    lab: SteppedLab, spec: dict[str, Any], away_s: int, state: str
) -> None:
    key = await apply(lab, paused=True, **spec)
    assert (await lab.step(key, 3600))["state"] == "Paused"
    assert await lab.reconciler.reconcile(key) is not None, "its deadline must be postponed again"
    await attend(lab, key, 400)
    await lab.kube.patch(*key, {"spec": {"paused": False}})
    await lab.step(key, away_s)
    assert (await lab.step(key))["state"] == state


async def test_a_fault_whose_operator_left_after_choosing_is_not_injected_later(lab: SteppedLab) -> None:
    key = await apply(lab)
    chosen = {
        "conditions": [{"type": "Selected", "status": "True", "reason": "Chosen"}],
        "targets": ["demo-1"],
    }
    await lab.kube.patch(*key, {"status": chosen})
    assert is_wanted(read(lab, key), lab.clock.now())
    lab.clock.elapsed_s += 61
    assert not is_wanted(read(lab, key), lab.clock.now())
    status = await lab.step(key)
    assert (status["state"], status["reason"]) == ("Failed", "Expired")
    assert not lab.agents.puts


async def test_a_schedule_goes_on_after_a_round_that_expired(lab: SteppedLab) -> None:
    key = await apply(lab, schedule="@every 10m")
    await lab.step(key)
    assert (await lab.step(key, 600))["round"] == 1
    status = await lab.step(key, 61)
    assert (status["state"], status["reason"]) == ("Scheduled", "Expired")
    assert not lab.agents.puts
    await lab.step(key, 539)
    status = await lab.step(key)
    assert (status["state"], status["round"], status["rounds"][0]["reason"]) == ("Active", 2, "Expired")
