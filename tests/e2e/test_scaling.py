"""Members come and go while clients write: nothing is lost, and a leader that is to go hands over first."""

import json
import time
from pathlib import Path
from typing import Any

import pytest

from faultlab_cli.cluster.kube import build_pod_proxy_path

from tests.e2e.clusters import (
    API,
    BRISK,
    NAME,
    assert_nothing_was_lost,
    begin_load,
    claims,
    cluster,
    events,
    hand_over,
    is_settled,
    more_load,
    read_condition,
    scale,
    start,
    status,
    uids,
)
from tests.e2e.lab import Lab
from tests.support.polling import wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]
SETTLES_WITHIN_S = 90
"""Some seconds where the machine has nothing else to do."""
ACKNOWLEDGED = 1000
THREE = {"data-demo-0", "data-demo-1", "data-demo-2"}


def _settles(lab: Lab, namespace: str, members: int) -> None:
    began = time.monotonic()

    def is_done() -> bool:
        return is_settled(lab, namespace, members)

    try:
        wait_until(is_done, f"{members} members decide", SETTLES_WITHIN_S)
    except AssertionError as error:
        raise AssertionError(f"{error}; {read_condition(lab, namespace, 'MembershipSettled')}") from error
    print(f"{members} members decide after {time.monotonic() - began:.1f} s")


def _ids(lab: Lab, namespace: str) -> dict[str, str]:
    return {member["name"]: member["id"] for member in status(lab, namespace)["configuration"]["voters"]}


def _member_events(lab: Lab, namespace: str, member: str, changes: int) -> list[dict[str, Any]]:
    """Returns a member's events, until it has reported `changes` changes of configuration."""
    seen = []
    with lab.kube().stream(build_pod_proxy_path(namespace, member, 7002, "/events"), timeout=10) as answer:
        for line in answer.iter_lines():
            if line.startswith("data:"):
                seen.append(json.loads(line[5:]))
                changes -= seen[-1]["type"] == "ConfigurationChanged"
            if changes == 0:
                break
    return seen


def _led_each_configuration(seen: list[dict[str, Any]]) -> list[str]:
    """Returns who led when each configuration took effect, in order."""
    leader, led = "", []
    for event in seen:
        if event["type"] == "LeaderElected":
            leader = event["member"]
        elif event["type"] == "LeaderKnown":
            leader = event["leader"]
        elif event["type"] == "ConfigurationChanged":
            led.append(leader)
    return led


def test_three_become_five_and_five_three_under_load_and_nothing_is_lost(
    world_lab: Lab, namespace: str, tmp_path: Path
) -> None:
    start(world_lab, namespace)
    first = uids(world_lab, namespace)
    begin_load(world_lab, namespace, BRISK)
    scale(world_lab, namespace, 5)
    _settles(world_lab, namespace, 5)
    joined = _ids(world_lab, namespace)
    assert {name for name, member_id in joined.items() if "#" in member_id} == {"demo-3", "demo-4"}
    assert any("joined as a learner" in text for text in events(world_lab, namespace, "ScalingUp"))
    budget = world_lab.object("poddisruptionbudget", NAME, namespace)
    assert budget is not None
    assert budget["spec"]["maxUnavailable"] == 2
    more_load(world_lab, namespace, 600)

    hand_over(world_lab, namespace, "demo-4")
    scale(world_lab, namespace, 3)
    _settles(world_lab, namespace, 3)
    # Two learners, five and three voters by way of joint ones.
    led = _led_each_configuration(_member_events(world_lab, namespace, "demo-0", changes=5))
    assert set(led[-2:]) <= set(first), (
        "the leader that was to go handed over before the configuration changed"
    )
    wait_until(lambda: set(claims(world_lab, namespace)) == THREE, "volumes of the removed are gone", 30)
    assert uids(world_lab, namespace) == first, "nobody else was restarted"
    assert not [text for text in events(world_lab, namespace, "LeaderLost") if text.split()[0] not in first]
    more_load(world_lab, namespace, 600)
    assert_nothing_was_lost(world_lab, namespace, tmp_path, ACKNOWLEDGED)


@pytest.mark.soak
def test_one_becomes_three_by_an_edit_and_three_one_again(world_lab: Lab, namespace: str) -> None:
    start(world_lab, namespace, replicas=1)
    world_lab.put(namespace, cluster(replicas=3))
    _settles(world_lab, namespace, 3)
    first = _ids(world_lab, namespace)
    world_lab.put(namespace, cluster(replicas=1))
    _settles(world_lab, namespace, 1)
    wait_until(lambda: set(claims(world_lab, namespace)) == {"data-demo-0"}, "volumes are gone", 30)
    world_lab.put(namespace, cluster(replicas=3))
    _settles(world_lab, namespace, 3)
    again = _ids(world_lab, namespace)
    assert again["demo-0"] == first["demo-0"]
    assert not {first["demo-1"], first["demo-2"]} & set(again.values()), "an id is never used again"


def _cut(groups: list[list[str]]) -> dict[str, Any]:
    return {
        "apiVersion": API,
        "kind": "NetworkPartition",
        "metadata": {"name": "cut"},
        "spec": {
            "selector": {"system": {"kind": "RaftCluster", "name": NAME}},
            "topology": {"type": "groups", "groups": groups},
            "duration": "5m",
        },
    }


def _begin_cut(lab: Lab, namespace: str, groups: list[list[str]]) -> None:
    lab.put(namespace, _cut(groups))
    observed = lambda: lab.holds("networkpartition", "cut", "EffectObserved", namespace)  # noqa: E731
    wait_until(observed, "the cut is proven", 20)


def _heal(lab: Lab, namespace: str) -> None:
    kube = lab.kube()
    kube.delete(kube.find_resource("networkpartition").build_path(namespace, "cut"), wait_s=20)


def test_scaling_waits_while_nobody_has_a_majority_and_finishes_after_the_heal(
    world_lab: Lab, namespace: str
) -> None:
    start(world_lab, namespace)
    before = uids(world_lab, namespace)
    _begin_cut(world_lab, namespace, [["demo-0"], ["demo-1"], ["demo-2"]])
    wait_until(lambda: not status(world_lab, namespace).get("leader"), "nobody leads", 20)
    scale(world_lab, namespace, 5)

    def is_blocked() -> bool:
        return "no leader has a majority" in read_condition(world_lab, namespace, "MembershipSettled")[2]

    wait_until(is_blocked, "it says what it waits for", 20)
    assert uids(world_lab, namespace) == before
    _heal(world_lab, namespace)
    _settles(world_lab, namespace, 5)
    assert {name: uid for name, uid in uids(world_lab, namespace).items() if name in before} == before


@pytest.mark.extended
def test_members_that_nobody_reaches_are_removed_by_the_majority_of_the_others(
    world_lab: Lab, namespace: str, tmp_path: Path
) -> None:
    start(world_lab, namespace, replicas=5)
    begin_load(world_lab, namespace, BRISK)
    _begin_cut(world_lab, namespace, [["demo-0", "demo-1", "demo-2"], ["demo-3", "demo-4"]])
    scale(world_lab, namespace, 3)
    _settles(world_lab, namespace, 3)
    _heal(world_lab, namespace)
    more_load(world_lab, namespace, 300)
    assert_nothing_was_lost(world_lab, namespace, tmp_path, 300)


@pytest.mark.soak
def test_a_change_of_members_goes_on_where_an_operator_left_it(world_lab: Lab, namespace: str) -> None:
    start(world_lab, namespace)
    before = uids(world_lab, namespace)
    scale(world_lab, namespace, 5)

    def knows_five() -> bool:
        status_now = world_lab.member("demo-0", namespace) or {}
        configuration = status_now.get("configuration") or {}
        return sum(len(configuration.get(group, ())) for group in ("voters", "learners")) >= 5

    wait_until(knows_five, "the leader was told", 20)
    with world_lab.operator_away():
        scale(world_lab, namespace, 3)
    _settles(world_lab, namespace, 3)
    assert uids(world_lab, namespace) == before
    wait_until(lambda: set(claims(world_lab, namespace)) == THREE, "no volume is left over", 30)
