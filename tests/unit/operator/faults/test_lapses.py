"""When a fault was out of effect because its lease ran out: in its status, its record and its band."""

from collections.abc import AsyncIterator

import pytest

from faultlab.contract.web_ui import BandGap
from faultlab_operator.common.times import format_time, parse_unix_ms
from faultlab_operator.core import Key
from faultlab_operator.faults.leases import LEASE_S
from faultlab_operator.faults.reconciler import FaultReconciler
from faultlab_operator.faults.state import parse_fault
from faultlab_operator.replay.view_model import build_gap_documents
from faultlab_operator.scenario.observation import observe_fault

from tests.unit.operator.faults.stepping import SteppedLab


@pytest.fixture
async def lab() -> AsyncIterator[SteppedLab]:
    made = SteppedLab()
    yield made
    await made.reconciler.close()


async def replace_operator(lab: SteppedLab, key: Key, away_s: float) -> tuple[BandGap, ...]:
    """Lets a new operator take over, and returns the gaps of the fault's band."""
    await lab.reconciler.close()
    lab.reconciler = FaultReconciler(lab.services, lab.agents)  # type: ignore[arg-type]
    if away_s > LEASE_S:
        lab.agents.held.clear()
    await lab.step(key, after_s=away_s)
    await lab.step(key)
    obj = lab.cache.get(*key)
    assert obj is not None
    fault = parse_fault(obj)
    assert fault is not None
    gaps = build_gap_documents(fault.status)
    assert build_gap_documents(observe_fault(fault).record) == gaps
    return gaps


async def test_each_lapse_lasts_from_the_end_of_the_lease_to_the_operators_return(lab: SteppedLab) -> None:
    key = lab.fault()
    await lab.step(key)
    assert await replace_operator(lab, key, away_s=1) == ()
    expected: list[BandGap] = []
    for _ in range(2):
        lease_ends_ms = parse_unix_ms(lab.status(key)["vouchedUntil"]) or 0
        gaps = await replace_operator(lab, key, away_s=8)
        expected.append(BandGap(lease_ends_ms, parse_unix_ms(format_time(lab.clock.now())), lapsed=True))
        assert list(gaps) == expected


async def test_a_lapse_has_no_end_if_the_operator_returns_after_the_fault(lab: SteppedLab) -> None:
    key = lab.fault(duration="10s")
    lease_ends_ms = parse_unix_ms((await lab.step(key))["vouchedUntil"]) or 0
    assert await replace_operator(lab, key, away_s=20) == (BandGap(lease_ends_ms, lapsed=True),)
