"""A scenario's fault goes on after its duration until it is released, and never beyond its limit."""

from collections.abc import AsyncIterator
from datetime import timedelta

import pytest

from faultlab_operator.core import Key
from faultlab_operator.faults.state import HEAL_NOW, is_wanted, parse_fault
from faultlab_operator.scenario.environment import ObservedFault
from faultlab_operator.scenario.observation import observe_fault

from tests.unit.operator.faults.driving import allow_extension
from tests.unit.operator.faults.stepping import SteppedLab


@pytest.fixture
async def lab() -> AsyncIterator[SteppedLab]:
    lab = SteppedLab()
    yield lab
    await lab.reconciler.close()


async def inject(lab: SteppedLab, limit: str = "1m", owner: str = "Scenario") -> Key:
    key = lab.fault(duration="6s")
    await allow_extension(lab, key, limit, owner)
    await lab.step(key)
    assert (await lab.step(key))["injectedAt"]
    return key


async def is_on_after(lab: SteppedLab, key: Key, seconds: float) -> bool:
    is_healed = "healedAt" in await lab.step(key, seconds)
    assert any(lab.agents.held.values()) != is_healed
    return not is_healed


def observe(lab: SteppedLab, key: Key) -> ObservedFault:
    return observe_fault(parse_fault(lab.cache.get(*key)))


async def test_a_fault_that_is_released_in_time_ends_as_written(lab: SteppedLab) -> None:
    key = await inject(lab)
    heals_at = (await lab.step(key, 2))["healsAt"]
    assert observe(lab, key).awaits_release
    await allow_extension(lab, key, None)
    assert not observe(lab, key).awaits_release
    assert await is_on_after(lab, key, 3.9)
    assert not await is_on_after(lab, key, 0.2)
    assert (lab.status(key)["healsAt"], observe(lab, key).record.spec["duration"]) == (heals_at, "6s")


async def test_an_extended_fault_ends_at_the_next_second_after_its_release(lab: SteppedLab) -> None:
    key = await inject(lab)
    assert await is_on_after(lab, key, 6.5)
    assert await is_on_after(lab, key, 2)
    await allow_extension(lab, key, None)
    assert await is_on_after(lab, key, 0)
    assert not await is_on_after(lab, key, 0.6)
    assert observe(lab, key).record.spec["duration"] == "9s"


async def test_a_fault_that_nobody_releases_ends_at_its_limit(lab: SteppedLab) -> None:
    key = await inject(lab, "7500ms")
    assert await is_on_after(lab, key, 7.4)
    assert not await is_on_after(lab, key, 0.2)
    assert observe(lab, key).record.spec["duration"] == "7500ms"


async def test_an_aborted_run_ends_an_extended_fault_at_once(lab: SteppedLab) -> None:
    key = await inject(lab)
    assert await is_on_after(lab, key, 6.5)
    await lab.kube.patch(*key, {"metadata": {"annotations": {HEAL_NOW: "now"}}})
    assert not await is_on_after(lab, key, 0)
    assert observe(lab, key).record.spec["duration"] == "7s"


async def test_the_lease_is_renewed_while_the_reconcile_that_extends_is_late(lab: SteppedLab) -> None:
    fault = parse_fault(lab.cache.get(*await inject(lab)))
    assert is_wanted(fault, lab.clock.now() + timedelta(seconds=59))
    assert not is_wanted(fault, lab.clock.now() + timedelta(seconds=60))


@pytest.mark.parametrize(
    "arguments",
    [{"owner": "Job"}, {"limit": "soon"}, {"limit": "2h"}, {"limit": "3s"}],
    ids=str,
)
async def test_other_faults_end_as_written(lab: SteppedLab, arguments: dict[str, str]) -> None:
    key = await inject(lab, **arguments)
    assert await is_on_after(lab, key, 5.9)
    assert not await is_on_after(lab, key, 0.2)
