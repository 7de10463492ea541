"""What a fault's status and Events say about each pod: onset, restarts, and until when it is vouched for."""

from collections.abc import AsyncIterator
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from faultlab_operator.common.times import format_time
from faultlab_operator.core import Key
from faultlab_operator.faults.reconciler import FaultReconciler
from faultlab_operator.faults.state import parse_fault
from faultlab_operator.scenario.observation import observe_fault

from tests.support.sentences import assert_mentions
from tests.unit.operator.faults.driving import MINORITY
from tests.unit.operator.faults.fakes import NAMESPACE
from tests.unit.operator.faults.stepping import SteppedLab


@pytest.fixture
async def lab() -> AsyncIterator[SteppedLab]:
    made = SteppedLab()
    yield made
    await made.reconciler.close()


def restart(lab: SteppedLab, name: str, count: int) -> None:
    pod: Any = lab.cache.get("Pod", NAMESPACE, name)
    containers = [{"containerID": f"embedded://{name}-restart-{count}", "restartCount": count}]
    lab.kube.put({**pod, "status": {**pod["status"], "containerStatuses": containers}})


async def test_a_fault_begins_when_it_is_sent_and_not_when_the_agent_has_answered(lab: SteppedLab) -> None:
    sent = lab.clock.now()
    lab.agents.answers_after_s = 0.3
    status = await lab.step(lab.fault())
    assert status["onsets"] == [{"name": "demo-1", "beganAt": format_time(sent)}]
    assert status["beganAt"] == format_time(sent)
    assert status["injectedAt"] == format_time(sent + timedelta(seconds=0.3))


async def test_a_pause_before_a_write_begins_when_each_member_reaches_its_mark(lab: SteppedLab) -> None:
    key = lab.fault(when="beforeWrite", target={"members": ["demo-1", "demo-2"]})
    status = await lab.step(key)
    assert_mentions(status["does"], "pauses demo-1, demo-2", "before", "write")
    assert "beganAt" not in status
    lab.agents.marked["demo-2"] = int(datetime(2030, 1, 1, tzinfo=UTC).timestamp()) * 10**9 + 250_000_000
    status = await lab.step(key)
    assert status["onsets"] == [{"name": "demo-2", "beganAt": "2030-01-01T00:00:00.250000Z"}]
    assert status["beganAt"] == "2030-01-01T00:00:00.250000Z"
    record = observe_fault(parse_fault(lab.cache.get(*key))).record
    assert (record.began_at, record.onsets) == (status["beganAt"], {"demo-2": status["beganAt"]})
    assert (record.action, record.when) == ("pause", "beforeWrite")


async def test_a_fault_that_follows_the_leader_begins_later_on_the_next_one(lab: SteppedLab) -> None:
    key = lab.fault(target={"role": "leader", "follow": True})
    first = (await lab.step(key))["beganAt"]
    lab.members.lead("demo-4", tuple(lab.members.views), term=4)
    await lab.step(key, after_s=1)
    onsets = {onset["name"]: onset["beganAt"] for onset in (await lab.step(key))["onsets"]}
    assert onsets == {"demo-2": first, "demo-4": format_time(lab.clock.now())}
    assert [pod for pod, _ in lab.kube.pod_events] == ["demo-2", "demo-4"]


async def test_each_pod_that_is_hit_gets_one_event_that_names_the_fault(lab: SteppedLab) -> None:
    await lab.step(lab.fault("dry", dryRun=True))
    key = lab.fault(action="kill")
    await lab.step(key)
    await lab.step(key)
    assert lab.kube.pod_events == [("demo-1", "ProcessFault lab/hit kills demo-1 (duration 60s)")]


async def test_restarts_under_a_pause_are_reported_even_if_the_operator_was_away(lab: SteppedLab) -> None:
    key = lab.fault()
    await lab.step(key)
    await lab.reconciler.close()
    restart(lab, "demo-1", 2)
    restart(lab, "demo-0", 1)
    lab.reconciler = FaultReconciler(lab.services, lab.agents)  # type: ignore[arg-type]
    await lab.step(key)
    status = await lab.step(key)
    assert (status["restarts"], status["reason"]) == ([{"name": "demo-1", "count": 2}], "ContainerRestarted")
    assert "demo-1 (2 times)" in lab.message(key, "Restarted")
    assert observe_fault(parse_fault(lab.cache.get(*key))).record.restarts == {"demo-1": 2}


async def test_the_restart_that_a_kill_intends_is_not_reported_but_the_next_one_is(lab: SteppedLab) -> None:
    key = lab.fault(action="kill")
    await lab.step(key)
    restart(lab, "demo-1", 1)
    assert not (await lab.step(key)).get("restarts")
    restart(lab, "demo-1", 2)
    assert (await lab.step(key))["restarts"] == [{"name": "demo-1", "count": 1}]


@pytest.mark.parametrize(
    ("after_s", "killed", "reported"), [(2, False, True), (2, True, False), (11, False, False)]
)
async def test_a_restart_right_after_a_pause_counts_unless_another_fault_caused_it(
    lab: SteppedLab, after_s: int, killed: bool, reported: bool
) -> None:
    key = lab.fault(duration="1s")
    await lab.step(key)
    assert (await lab.step(key, after_s=1))["state"] == "Healed"
    if killed:
        await lab.step(lab.fault("next", action="kill"))
    restart(lab, "demo-1", 1)
    assert bool((await lab.step(key, after_s=after_s)).get("restarts")) is reported


async def test_a_fault_is_vouched_for_as_far_as_its_confirmed_lease_reaches(lab: SteppedLab) -> None:
    key = lab.fault(duration="4s")
    lease_ends = format_time(lab.clock.now() + timedelta(seconds=3))
    assert (await lab.step(key))["vouchedUntil"] == lease_ends
    lab.agents.down.add("node-1")
    assert (await lab.step(key, after_s=2))["vouchedUntil"] == lease_ends
    lab.agents.down.clear()
    restart(lab, "demo-1", 1)  # Makes the operator renew at once.
    status = await lab.step(key)
    assert status["vouchedUntil"] == status["healsAt"]
    assert "vouchedUntil" not in await lab.step(key, after_s=2)


async def test_waiting_refused_and_active_faults_differ_in_their_columns(lab: SteppedLab) -> None:
    async def columns(key: Key) -> tuple[str, str | None]:
        status = await lab.step(key)
        return status["state"], status.get("reason")

    nobody = {"system": {"kind": "RaftCluster", "name": "nobody"}}
    assert await columns(await lab.partition(topology=MINORITY, selector=nobody)) == ("Waiting", "NoSystem")
    assert await columns(lab.fault("typo", target={"members": ["demo-7"]})) == ("Refused", "UnknownMember")
    assert await columns(lab.fault()) == ("Active", None)


async def test_the_member_that_bridges_two_halves_is_listed_in_neither(lab: SteppedLab) -> None:
    lab.agents.down |= {"node-0", "node-1"}  # A dry run needs no agent.
    key = await lab.partition(topology={"type": "bridge", "with": {"role": "leader"}}, dryRun=True, seed=1)
    halves, _, middle = (await lab.step(key))["cut"].partition(" (")
    assert sorted(halves.replace(" | ", ",").split(",")) == ["demo-0", "demo-1", "demo-3", "demo-4"]
    assert middle == "bridge: demo-2 hears both)"
