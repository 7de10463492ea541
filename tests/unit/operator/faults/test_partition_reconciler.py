"""A partition from its resource to the proven heal, against agents whose kernel the test can look into."""

import asyncio
from typing import Any

import pytest

from faultlab_operator.common.times import parse_time
from faultlab_operator.faults.gaps import LIFT_WINDOW_S
from faultlab_operator.faults.state import HEAL_NOW
from faultlab_operator.systems import SYSTEMS

from tests.support.fake_clocks import ManualClock
from tests.support.polling import until
from tests.support.sentences import Fact, assert_mentions
from tests.unit.operator.faults.driving import MINORITY, driven
from tests.unit.operator.faults.fakes import MEMBERS, NAMESPACE, Lab, loop_time, make_lab


@pytest.fixture
def lab(loop_clock: ManualClock) -> Lab:
    return make_lab(loop_clock)


async def test_leader_is_cut_off_proven_healed_and_proven_again(lab: Lab) -> None:
    key = await lab.partition(topology=MINORITY, duration="700ms", maxAffected=2)
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
        cut_off = lab.status(key)["cutOff"]
        assert "demo-2" in cut_off
        assert len(cut_off) == 2
        for inside in cut_off:
            for outside in set(MEMBERS) - set(cut_off):
                assert lab.agents.is_cut(inside, outside)
                assert lab.agents.is_cut(outside, inside)
            assert not lab.agents.is_cut("demo-load", inside)
        await until(lambda: lab.status(key).get("healVerifiedAt"))
    assert not any(lab.agents.is_cut(a, b) for a in MEMBERS for b in MEMBERS)
    status = lab.status(key)
    times = [parse_time(status[name]) for name in ("injectedAt", "observedAt", "healedAt", "healVerifiedAt")]
    assert times == sorted(times)
    assert (times[2] - times[0]).total_seconds() == pytest.approx(0.7, abs=0.5)
    assert set(lab.conditions(key).items()) >= {
        ("Selected", "True"), ("Injected", "True"), ("EffectObserved", "True"), ("Healed", "True"),
        ("HealVerified", "True"),
    }  # fmt: skip
    assert [reason for reason, _ in lab.kube.events] == [
        "Selected", "Injected", "EffectObserved", "Healed", "HealVerified",
    ]  # fmt: skip


async def test_leases_are_renewed_for_as_long_as_the_cut_is_active(lab: Lab) -> None:
    key = await lab.partition(topology=MINORITY, duration="4200ms")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
        cut_off = lab.status(key)["cutOff"]
        other = next(name for name in MEMBERS if name not in cut_off)
        deadline = loop_time() + 3.5
        while loop_time() < deadline:
            assert lab.agents.is_cut(cut_off[0], other)
            await asyncio.sleep(0.1)
        assert "Interrupted" not in lab.conditions(key)


async def test_without_an_operator_the_cut_ends_with_its_lease(lab: Lab) -> None:
    key = await lab.partition(topology=MINORITY, duration="60s")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
    before = lab.status(key)["cutOff"]
    inside = before[0]
    outside = next(name for name in MEMBERS if name not in before)
    await until(lambda: not lab.agents.is_cut(inside, outside), within_s=4.0)

    # The next operator makes it again for the rest of its time, and says that it was interrupted.
    async with driven(lab, key):
        await until(lambda: lab.conditions(key).get("Interrupted") == "True")
        await until(lambda: lab.agents.is_cut(inside, outside))
        await until(lambda: lab.conditions(key).get("EffectObserved") == "True")
    assert lab.status(key)["cutOff"] == before


async def test_an_operator_that_is_back_within_the_lease_goes_on_as_if_nothing_had_happened(lab: Lab) -> None:
    key = await lab.partition(topology=MINORITY, duration="3s")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
    before = lab.status(key)["cutEdges"]
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("healVerifiedAt"))
    assert "Interrupted" not in lab.conditions(key)
    assert lab.status(key)["cutEdges"] == before


async def test_an_agent_that_is_away_for_longer_than_the_lease_interrupts_the_fault(lab: Lab) -> None:
    key = await lab.partition(topology=MINORITY, duration="60s")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
        lab.agents.down = {"node-0"}
        await until(lambda: lab.conditions(key).get("Renewed") == "False")
        assert "node-0 cannot be reached" in lab.message(key, "Renewed")
        assert lab.conditions(key)["EffectObserved"] == "True"
        await until(lambda: not lab.agents.cut_on("node-0"), within_s=4.0)
        await until(lambda: lab.conditions(key).get("Interrupted") == "True", within_s=1.0)
        assert_mentions(lab.message(key, "Interrupted"), "agent", "node-0", "back")
        assert lab.conditions(key)["EffectObserved"] == "Unknown"
        lab.agents.down = set()
        await until(lambda: lab.agents.cut_on("node-0") and lab.conditions(key)["Renewed"] == "True")
        await until(lambda: lab.conditions(key)["EffectObserved"] == "True")


async def test_an_agent_that_is_away_at_the_heal_is_waited_for_until_its_lease_has_ended(lab: Lab) -> None:
    key = await lab.partition(topology=MINORITY, duration="1s")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
        lab.agents.down = {"node-1"}
        await until(lambda: lab.status(key).get("healedAt"), within_s=6.0)
        assert not any(lab.agents.is_cut(a, b) for a in MEMBERS for b in MEMBERS)
        await until(lambda: lab.conditions(key).get("HealVerified") == "Unknown")
        lab.agents.down = set()
        await until(lambda: lab.status(key).get("healVerifiedAt"))


async def test_an_operator_that_finds_an_expired_fault_heals_it(lab: Lab) -> None:
    key = await lab.partition(topology=MINORITY, duration="400ms")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("injectedAt"))
    await asyncio.sleep(0.5)
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("healVerifiedAt"))
    assert "Interrupted" not in lab.conditions(key), "its first lease outlasted it"


async def test_an_operator_that_is_back_after_the_end_says_that_the_cut_may_have_ended_early(
    lab: Lab,
) -> None:
    key = await lab.partition(topology=MINORITY, duration="4s")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
    inside = lab.status(key)["cutOff"][0]
    await until(lambda: not any(lab.agents.is_cut(inside, name) for name in MEMBERS), within_s=4.0)
    await asyncio.sleep(1.5)  # until the fault's own end
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("healVerifiedAt"))
    assert lab.conditions(key)["Interrupted"] == "True"


async def test_deleting_a_partition_heals_it_at_once(lab: Lab) -> None:
    key = await lab.partition(topology=MINORITY, duration="60s")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
        await lab.kube.delete(*key)
        await until(lambda: not any(lab.agents.held.values()), within_s=0.5)


async def test_a_restarted_pod_is_put_under_the_fault_again(lab: Lab) -> None:
    key = await lab.partition(topology=MINORITY, duration="60s")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
        inside = lab.status(key)["cutOff"][0]
        outside = next(name for name in MEMBERS if name not in lab.status(key)["cutOff"])
        lab.pod(inside, "10.0.0.77", "node-1", uid="2")
        await until(
            lambda: lab.agents.is_cut(inside, outside) and lab.agents.is_cut(outside, inside), within_s=2.0
        )
        pods = {
            rule.pod.container_id
            for faults in lab.agents.held.values()
            for _, injection in faults.values()
            for rule in injection.drop_rules
        }
        assert f"embedded://{inside}-2" in pods
        await until(lambda: lab.conditions(key)["EffectObserved"] == "True")
        lab.agents.ineffective = True
        lab.pod(inside, "10.0.0.78", "node-1", uid="3")
        await until(lambda: lab.conditions(key)["EffectObserved"] != "True")


async def test_clients_kept_to_one_side_do_not_reach_the_other(lab: Lab) -> None:
    key = await lab.partition(topology=MINORITY, clients="majority")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
        for name in MEMBERS:
            assert lab.agents.is_cut("demo-load", name) == (name in lab.status(key)["cutOff"])
            assert lab.agents.is_cut(name, "demo-load") == (name in lab.status(key)["cutOff"])


async def test_dry_run_says_what_it_would_cut_and_cuts_nothing(lab: Lab) -> None:
    key = await lab.partition(topology=MINORITY, dryRun=True)
    async with driven(lab, key):
        await until(lambda: lab.conditions(key).get("Injected") == "False")
        assert len(lab.status(key)["cutEdges"]) == 12
        await asyncio.sleep(0.1)
    assert not lab.agents.puts


@pytest.mark.parametrize(
    ("topology", "shown"),
    [
        (
            {"type": "minority", "with": {"members": ["demo-1", "demo-3"]}},
            "demo-1,demo-3 | demo-0,demo-2,demo-4",
        ),
        (
            {"type": "groups", "groups": [["demo-0", "demo-4"], ["demo-1", "demo-2"], ["demo-3"]]},
            "demo-0,demo-4 | demo-1,demo-2 | demo-3",
        ),
        ({"type": "isolate", "with": {"role": "followers"}}, "demo-0 | demo-1 | demo-2 | demo-3 | demo-4"),
        ({"type": "majoritiesRing"}, "each | some others"),
    ],
)
async def test_a_cut_is_shown_as_the_groups_that_it_leaves(
    lab: Lab, topology: dict[str, Any], shown: str
) -> None:
    key = await lab.partition(topology=topology, dryRun=True)
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("cut"))
    assert lab.status(key)["cut"] == f"{shown} ({topology['type']})"


async def test_a_cut_that_has_no_effect_is_not_called_observed(lab: Lab) -> None:
    lab.agents.ineffective = True
    key = await lab.partition(topology=MINORITY, duration="5s")
    async with driven(lab, key):
        await until(lambda: lab.conditions(key).get("EffectObserved") == "False", within_s=5.0)
    assert "not cut: demo-" in lab.message(key, "EffectObserved")
    assert not lab.status(key).get("observedAt")


async def test_probes_that_come_to_nothing_leave_no_sockets_behind(lab: Lab) -> None:
    lab.agents.gone = {"demo-1"}
    key = await lab.partition(topology=MINORITY, duration="5s")
    async with driven(lab, key):
        await until(lambda: "demo-1" in str(lab.status(key).get("conditions")))
        await until(lambda: not lab.agents.mail)
        lab.agents.gone = set()
        await until(lambda: lab.conditions(key).get("EffectObserved") == "True")


async def test_a_pod_that_waits_to_be_started_again_is_no_doubt_about_the_cut_of_others(lab: Lab) -> None:
    pod = next(pod for pod in lab.cache.list("Pod") if pod["metadata"]["name"] == "demo-1")
    pod["status"]["containerStatuses"][0]["state"] = {"waiting": {"reason": "CrashLoopBackOff"}}
    lab.agents.gone = {"demo-1"}
    one_way = {"type": "oneWay", "with": {"members": ["demo-0"]}, "towards": {"members": ["demo-2"]}}
    key = await lab.partition(topology=one_way, duration="600ms")
    async with driven(lab, key):
        await until(lambda: lab.conditions(key).get("EffectObserved") == "True")
        await until(lambda: lab.conditions(key).get("HealVerified") == "True")


async def test_an_agent_that_is_away_makes_the_fault_give_up_and_undo_the_rest(
    lab: Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("faultlab_operator.faults.reconciler.INJECT_WINDOW_S", 0.3)
    monkeypatch.setattr("faultlab_operator.faults.reconciler.AGENT_WAIT_S", 0.2)
    lab.agents.down = {"node-1"}
    key = await lab.partition(topology=MINORITY)
    async with driven(lab, key):
        await until(lambda: lab.conditions(key).get("Injected") == "False")
        await until(lambda: not lab.agents.held.get("node-0"))
    assert "node-1 cannot be reached" in lab.message(key, "Injected")


async def test_the_heal_annotation_ends_a_fault_before_its_time(lab: Lab) -> None:
    key = await lab.partition(topology=MINORITY, duration="60s")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
        await lab.kube.patch(*key, {"metadata": {"annotations": {"faultlab.dev/heal": "now"}}})
        await until(lambda: lab.status(key).get("healVerifiedAt"))


async def test_a_followed_role_takes_the_cut_with_it(lab: Lab) -> None:
    topology = {"type": "isolate", "with": {"role": "leader", "follow": True}}
    key = await lab.partition(topology=topology, duration="60s")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
        assert lab.status(key)["cutOff"] == ["demo-2"]
        lab.members.lead("demo-4", MEMBERS, term=4)
        await until(lambda: lab.status(key)["cutOff"] == ["demo-4"])
        await until(
            lambda: lab.agents.is_cut("demo-0", "demo-4") and not lab.agents.is_cut("demo-0", "demo-2")
        )


@pytest.mark.parametrize(
    ("spec", "says"),
    [
        ({"topology": {"type": "isolate", "with": {"members": ["demo-9"]}}}, ["write one of demo-0"]),
        ({"topology": MINORITY, "maxAffected": 1}, ["write maxAffected: 2"]),
        ({"topology": {**MINORITY, "size": 3}}, ['minority', '5 nodes', '1 to 2']),
        ({"topology": {"type": "majoritiesRing"}, "clients": "majority"}, ["write clients: both"]),
        (
            {
                "topology": {
                    "type": "oneWay", "with": {"role": "leader"}, "towards": {"members": ["demo-2"]},
                }
            },
            ['from itself']
        ),
    ],
)  # fmt: skip
async def test_what_cannot_be_is_refused_with_what_to_write(
    lab: Lab, spec: dict[str, Any], says: list[Fact]
) -> None:
    key = await lab.partition(**spec)
    async with driven(lab, key):
        await until(lambda: lab.conditions(key).get("Selected") == "False")
    assert_mentions(lab.message(key, "Selected"), *says)
    assert not lab.agents.puts


async def test_a_namespace_that_does_not_allow_chaos_is_refused_until_it_does(lab: Lab) -> None:
    def allow(labels: dict[str, str]) -> None:
        metadata = {"name": NAMESPACE, "namespace": "", "labels": labels}
        lab.kube.put({"kind": "Namespace", "metadata": metadata})

    allow({})
    key = await lab.partition(topology=MINORITY)
    async with driven(lab, key):
        await until(lambda: lab.conditions(key).get("Selected") == "False")
        message = lab.message(key, "Selected")
        assert f"`kubectl label namespace {NAMESPACE} faultlab.dev/chaos=enabled`" in message
        assert "tried again" in message
        refused = len(lab.kube.events)
        await asyncio.sleep(0.2)
        assert len(lab.kube.events) == refused, "the same is said once"
        allow({"faultlab.dev/chaos": "enabled"})
        await until(lambda: lab.status(key).get("observedAt"))
        assert "message" not in lab.status(key)


async def test_a_node_that_cannot_do_it_is_named_before_anything_is_cut(lab: Lab) -> None:
    lab.agents.unable = {"node-1"}
    key = await lab.partition(topology=MINORITY)
    async with driven(lab, key):
        await until(lambda: lab.conditions(key).get("Selected") == "False")
        assert_mentions(lab.message(key, "Selected"), "node-1", "demo-1", "not in this kernel")
        assert not lab.agents.puts
        lab.agents.unable = set()
        await until(lambda: lab.status(key).get("observedAt"))


async def test_members_that_only_a_systems_status_names_are_cut_off(
    lab: Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    def members(manifest: Any) -> tuple[str, ...]:
        return tuple((manifest.get("status") or {}).get("names", ()))

    raft = SYSTEMS["RaftCluster"]
    monkeypatch.setitem(SYSTEMS, "Found", raft._replace(topology=raft.topology._replace(members=members)))
    key = await lab.partition(topology=MINORITY, selector={"system": {"kind": "Found", "name": "web"}})
    found = {"kind": "Found", "metadata": {"name": "web", "namespace": NAMESPACE}}
    lab.kube.put(found)
    async with driven(lab, key):
        await until(lambda: lab.conditions(key).get("Selected") == "Unknown")
        assert_mentions(lab.message(key, "Selected"), "Found web", "no members")
        lab.kube.put({**found, "status": {"names": MEMBERS}})
        await until(lambda: lab.status(key).get("observedAt"))
    assert "demo-2" in lab.status(key)["cutOff"]


async def test_a_second_partition_of_one_system_is_refused_while_the_first_is_active(lab: Lab) -> None:
    first = await lab.partition("first", topology=MINORITY, duration="500ms")
    second = await lab.partition("second", topology=MINORITY)
    of_a_run = await lab.partition("of-a-run", topology=MINORITY)
    owner = {"kind": "Scenario", "name": "run", "uid": "run"}
    await lab.kube.patch(*of_a_run, {"metadata": {"ownerReferences": [owner]}})
    async with driven(lab, first, second, of_a_run):
        await until(lambda: lab.conditions(second).get("Selected") == "False")
        assert "first partitions demo already" in lab.message(second, "Selected")
        await until(lambda: lab.conditions(of_a_run).get("Selected") == "False")
        await until(lambda: lab.status(second).get("observedAt"))
        # Not before either: the second cut would look as if the first had not healed.
        assert lab.status(first)["healVerifiedAt"] <= lab.status(second)["injectedAt"]
    assert lab.conditions(of_a_run)["Selected"] == "False", "its run has counted it as refused"
    assert "tried again" not in lab.message(of_a_run, "Selected")


async def test_a_fault_that_an_agent_begins_to_refuse_is_suspended_everywhere_with_that_reason(
    lab: Lab,
) -> None:
    key = await lab.partition(topology=MINORITY, duration="1h")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
        lab.agents.refusing.add("node-0")
        await until(lambda: lab.conditions(key).get("Interrupted") == "True")
        assert_mentions(lab.message(key, "Interrupted"), "node-0", "too large")
        await until(lambda: not lab.agents.cut_on("node-1"))


async def test_a_fault_that_an_agent_refuses_at_first_begins_later_without_an_interruption(lab: Lab) -> None:
    lab.agents.refusing.add("node-0")
    key = await lab.partition(topology=MINORITY)
    async with driven(lab, key):
        await until(lambda: lab.conditions(key).get("Injected") == "Unknown")
        assert_mentions(lab.message(key, "Injected"), "node-0", "too large")
        lab.agents.refusing.clear()
        await until(lambda: lab.status(key).get("healVerifiedAt"), within_s=20)
    assert "Interrupted" not in lab.conditions(key)


async def test_pods_that_are_no_members_are_named_with_what_they_lack(lab: Lab) -> None:
    labels = {"app": "web", "app.kubernetes.io/component": "member"}
    lab.kube.strangers = [{"metadata": {"name": "web-0", "namespace": NAMESPACE, "labels": labels}}]
    key = await lab.partition(topology=MINORITY, selector={"labelSelectors": {"app": "web"}})
    async with driven(lab, key):
        await until(lambda: lab.conditions(key).get("Selected") == "False")
    message = lab.message(key, "Selected")
    assert_mentions(message, "web-0", "app=web")
    assert "it lacks app.kubernetes.io/managed-by=faultlab)" in message


async def test_a_partition_waits_for_a_leader_and_then_cuts_it_off(lab: Lab) -> None:
    lab.members.lead(None, MEMBERS)
    key = await lab.partition(topology=MINORITY)
    async with driven(lab, key):
        await until(lambda: lab.conditions(key).get("Selected") == "Unknown")
        assert "no member leads" in lab.message(key, "Selected")
        lab.members.lead("demo-1", MEMBERS)
        await until(lambda: lab.status(key).get("observedAt"))
    assert "demo-1" in lab.status(key)["cutOff"]
    assert lab.status(key)["leaderAtInjection"] == "demo-1"


async def test_a_second_lapse_is_reported_like_the_first(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("faultlab_operator.faults.leases.LEASE_S", 0.4)
    monkeypatch.setattr("faultlab_operator.faults.leases.RENEW_EVERY_S", 0.1)
    key = await lab.partition(topology=MINORITY, duration="60s")
    async with driven(lab, key):
        for _ in range(2):
            await until(lambda: lab.conditions(key).get("EffectObserved") == "True")
            lab.agents.down = {"node-0"}
            await until(lambda: lab.conditions(key)["EffectObserved"] == "Unknown")
            assert "node-0" in lab.message(key, "EffectObserved")
            lab.agents.down = set()
        await until(lambda: lab.conditions(key).get("EffectObserved") == "True")
    assert [reason for reason, _ in lab.kube.events].count("Interrupted") == 4, "away and back, twice"


async def test_a_cut_that_cannot_be_lifted_interrupts_a_flapping_partition(lab: Lab) -> None:
    key = await lab.partition(topology=MINORITY, flapping={}, duration="60s")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
        lab.agents.is_cut = lambda *_, **__: True
        await until(lambda: lab.conditions(key).get("Interrupted") == "True", within_s=LIFT_WINDOW_S + 5)
    assert lab.status(key)["reason"] == "NotLifted"
    assert len(lab.status(key)["gaps"]) == 1


async def test_a_partition_that_is_ended_while_half_injected_is_rolled_back(lab: Lab) -> None:
    lab.agents.down = {"node-1"}
    key = await lab.partition(topology=MINORITY)
    async with driven(lab, key):
        await until(lambda: lab.agents.cut_on("node-0"))
        await lab.kube.patch(*key, {"metadata": {"annotations": {HEAL_NOW: "now"}}})
        await until(lambda: lab.status(key).get("healedAt"), within_s=10)
    assert not lab.agents.held["node-0"]
    assert lab.conditions(key)["Injected"] == "False"


async def test_a_partition_waits_until_the_heal_of_the_last_one_is_proven(lab: Lab) -> None:
    first = await lab.partition("first", topology=MINORITY, duration="1s")
    async with driven(lab, first) as reconciler:
        await until(lambda: lab.status(first).get("observedAt"))
        lab.agents.gone = {"demo-1"}
        await until(lambda: lab.status(first).get("healedAt"))
        second = await lab.partition("second", topology=MINORITY)
        await reconciler.reconcile(second)
        assert lab.conditions(second) == {"Selected": "Unknown"}
        lab.agents.gone = set()
        await until(lambda: lab.status(first).get("healVerifiedAt"))
        await reconciler.reconcile(second)
        assert "injectedAt" in lab.status(second)
