"""The fields that all faults have: mode, schedule, repeat and paused; and the pods that none may affect."""

import random
from collections.abc import AsyncIterator
from datetime import UTC, datetime, timedelta
from typing import Any
from unittest.mock import AsyncMock

import pytest

from faultlab.contract.member import MemberStatus
from faultlab.contract.run import MemberView
from faultlab_operator.common.times import format_time
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.errors import NotYet, Refusal
from faultlab_operator.faults.reconciler import LOOK_UP_EVERY_S, SELECT_WINDOW_S, FaultReconciler
from faultlab_operator.faults.resource import Side
from faultlab_operator.faults.roles import Members, members_of
from faultlab_operator.faults.rounds import compute_next_time
from faultlab_operator.faults.state import BEGIN_AT, HEAL_NOW

from tests.support.polling import until
from tests.support.sentences import assert_mentions
from tests.unit.operator.faults.fakes import MEMBERS, NAMESPACE
from tests.unit.operator.faults.stepping import SteppedLab


@pytest.fixture
async def lab() -> AsyncIterator[SteppedLab]:
    lab = SteppedLab()
    yield lab
    await lab.reconciler.close()


def injected(lab: SteppedLab) -> bool:
    return any(lab.agents.held.values())


@pytest.mark.parametrize(
    ("mode", "value", "counts"),
    [
        ("one", None, {1}),
        ("all", None, {4}),
        ("fixed", "2", {2}),
        ("fixed", "9", {4}),
        ("fixed-percent", "70", {2}),
        ("random-max-percent", "75", {1, 2, 3}),
    ],
)
def test_a_mode_chooses_among_the_members_with_the_role(mode: str, value: str, counts: set[int]) -> None:
    side = Side(role="follower", mode=mode, value=value)
    choices = [members_of(side, Members(MEMBERS, "demo-2"), random.Random(seed)) for seed in range(40)]
    assert {len(set(choice)) for choice in choices} == counts
    assert set().union(*choices) == set(MEMBERS) - {"demo-2"}


def test_a_percentage_of_less_than_one_member_is_refused() -> None:
    with pytest.raises(Refusal, match=r"10 %.*5 members.*less than one"):
        members_of(
            Side(role="any", mode="fixed-percent", value="10"), Members(MEMBERS, None), random.Random()
        )


async def test_a_system_without_a_leader_is_refused_at_once_but_an_election_is_awaited(
    lab: SteppedLab,
) -> None:
    key = lab.fault(target={"role": "leader"})
    lab.members.lead(None, MEMBERS)
    assert (await lab.step(key))["state"] == "Waiting"
    lab.members.views = {
        name: MemberView(name, True, MemberStatus(system="quorum", member=name, ready=True))
        for name in MEMBERS
    }
    status = await lab.step(key)
    assert (status["state"], status["reason"]) == ("Refused", "Leaderless")


@pytest.mark.parametrize(
    ("schedule", "expected"),
    [("*/5 * * * *", "01 10:05:00"), ("@daily", "02 00:00:00"), ("@every 50s", "01 10:02:30")],
)
def test_schedules(schedule: str, expected: str) -> None:
    origin = datetime(2030, 1, 1, 10, tzinfo=UTC)
    assert f"{compute_next_time(schedule, origin.replace(minute=2), origin):%d %T}" == expected


@pytest.mark.parametrize("dry_run", [False, True])
@pytest.mark.parametrize("schedule", ["often", "61 * * * *", "0 0 30 2 *", "@every 0s", "@every day"])
async def test_an_invalid_schedule_is_refused(lab: SteppedLab, schedule: str, dry_run: bool) -> None:
    status = await lab.step(lab.fault(schedule=schedule, dryRun=dry_run))
    assert (status["state"], status["reason"]) == ("Refused", "BadSchedule")


async def test_each_round_resolves_its_role_again_after_the_gap(lab: SteppedLab) -> None:
    key = lab.fault(target={"role": "leader"}, duration="1s", repeat={"times": 2, "gap": "5s"})
    await lab.step(key)
    assert (await lab.step(key))["targets"] == ["demo-2"]
    lab.members.lead("demo-4", MEMBERS)
    for seconds in (1, 0, 4.9):
        assert (await lab.step(key, seconds))["state"] == "Scheduled"
        assert not injected(lab)
    await lab.step(key, 0.2)
    status = await lab.step(key)
    assert (status["round"], status["state"], status["targets"]) == (2, "Active", ["demo-4"])
    assert [fault_round["does"] for fault_round in status["rounds"]] == ["pauses demo-2"]
    for seconds in (1, 60):
        assert (await lab.step(key, seconds))["state"] == "Healed"


async def test_a_schedule_skips_missed_times_and_ends_when_asked(lab: SteppedLab) -> None:
    key = lab.fault(schedule="@every 10m", duration="1s")
    for seconds in (0, 900):
        assert (await lab.step(key, seconds))["state"] == "Scheduled"
    await lab.step(key, 320)
    assert (await lab.step(key))["state"] == "Active"
    await lab.step(key, 1)
    assert "nextAt" in await lab.step(key)
    await lab.kube.patch(*key, {"metadata": {"annotations": {HEAL_NOW: "now"}}})
    status = await lab.step(key, 590)
    assert (status["state"], status["round"], status.get("nextAt")) == ("Healed", 1, None)


async def test_paused_lifts_a_fault_and_keeps_its_targets_and_end_across_operators(lab: SteppedLab) -> None:
    key = lab.fault(target={"role": "leader"}, paused=True)

    async def set_paused(paused: bool) -> dict[str, Any]:
        await lab.kube.patch(*key, {"spec": {"paused": paused}})
        status = await lab.step(key, 1)
        assert (status["state"], status.get("reason")) == ("Paused" if paused else "Active", None)
        assert injected(lab) != paused
        return status

    await set_paused(True)
    first = await set_paused(False)
    await set_paused(True)
    await lab.reconciler.close()
    lab.reconciler = FaultReconciler(lab.services, lab.agents)
    lab.members.lead("demo-4", MEMBERS)
    again = await set_paused(False)
    assert (again["targets"], again["healsAt"]) == (["demo-2"], first["healsAt"])
    assert lab.conditions(key)["EffectObserved"] == "True"


async def test_pausing_the_fault_of_a_scenario_interrupts_it(lab: SteppedLab) -> None:
    key = lab.fault()
    await lab.step(key)
    await lab.kube.patch(
        *key, {"spec": {"paused": True}, "metadata": {"ownerReferences": [{"kind": "Scenario"}]}}
    )
    await lab.step(key)
    assert_mentions(lab.message(key, "Interrupted"), "paused")


@pytest.mark.parametrize(
    "patch",
    [
        {"spec": {"hostNetwork": True}},
        {"spec": {"hostPID": True}},
        {"spec": {"priorityClassName": "system-node-critical"}},
        {"metadata": {"labels": {"app.kubernetes.io/name": "faultlab-agent"}}},
        {"metadata": {"labels": {"app.kubernetes.io/name": "faultlab-operator"}}},
    ],
)
async def test_protected_pods_are_refused(lab: SteppedLab, patch: dict[str, Any]) -> None:
    await lab.kube.patch("Pod", NAMESPACE, "demo-1", patch)
    assert (await lab.step(lab.fault()))["reason"] == "Protected"
    assert not injected(lab)


async def test_a_fault_on_everything_is_refused(lab: SteppedLab) -> None:
    assert (await lab.step(lab.fault(selector={"labelSelectors": {}})))["reason"] == "SelectsEverything"


@pytest.mark.slow
async def test_a_fault_ends_on_time_while_no_reconcile_runs(lab: SteppedLab) -> None:
    await lab.step(lab.fault(duration="2s"))
    assert injected(lab)
    lab.clock.elapsed_s += 2
    await until(lambda: not injected(lab))


async def test_a_fault_that_is_created_early_waits_for_its_time(lab: SteppedLab) -> None:
    key, begin = lab.fault(), lab.clock.now() + timedelta(seconds=2)
    await lab.kube.patch(*key, {"metadata": {"annotations": {BEGIN_AT: begin.isoformat()}}})
    assert not await lab.step(key, 1)
    assert (await lab.step(key, 1))["state"] == "Active"


async def test_a_fault_that_is_ended_before_it_begins_injects_nothing(lab: SteppedLab) -> None:
    key = lab.fault()
    await lab.kube.patch(*key, {"metadata": {"annotations": {HEAL_NOW: "now"}}})
    assert (await lab.step(key))["reason"] == "Cancelled"
    assert lab.conditions(key)["Selected"] == "False"
    assert not lab.agents.puts


async def test_a_fault_does_not_wait_for_a_leader_forever(lab: SteppedLab) -> None:
    key = lab.fault(target={"role": "leader"})
    await lab.kube.patch(*key, {"metadata": {"creationTimestamp": format_time(lab.clock.now())}})
    lab.members.lead(None, MEMBERS)
    assert (await lab.step(key, SELECT_WINDOW_S - 1))["state"] == "Waiting"
    status = await lab.step(key, 2)
    assert (status["state"], status["reason"]) == ("Refused", "NoLeader")


async def test_a_fault_that_follows_the_leader_stays_in_place_during_an_election(lab: SteppedLab) -> None:
    key = lab.fault(target={"role": "leader", "follow": True})
    await lab.step(key)
    lab.members.lead(None, MEMBERS)
    status = await lab.step(key, 1)
    assert (status["state"], status["targets"]) == ("Active", ["demo-2"])
    assert injected(lab)


async def test_a_paused_schedule_begins_no_round(lab: SteppedLab) -> None:
    key = lab.fault(schedule="@every 10m", duration="1s")
    assert "nextAt" in await lab.step(key)
    await lab.kube.patch(*key, {"spec": {"paused": True}})
    assert not {"nextAt", "round"} & (await lab.step(key, 600)).keys()


async def test_lookups_are_repeated_and_a_failed_one_does_not_end_the_fault(
    lab: SteppedLab, monkeypatch: pytest.MonkeyPatch
) -> None:
    look_up = AsyncMock(side_effect=[None, NotYet("NameNotFound", "no answer")])
    monkeypatch.setitem(FAULTS, "ProcessFault", FAULTS["ProcessFault"]._replace(look_up=look_up))
    key = lab.fault()
    for seconds, lookups in ((0, 1), (0, 1), (LOOK_UP_EVERY_S + 0.1, 2), (0, 2)):
        assert (await lab.step(key, seconds))["state"] == "Active"
        assert look_up.await_count == lookups


async def test_a_pause_that_no_agent_reports_is_not_proven(lab: SteppedLab) -> None:
    lab.agents.fetch_states = AsyncMock(return_value={})
    status = await lab.step(lab.fault())
    assert "injectedAt" in status
    assert "observedAt" not in status
