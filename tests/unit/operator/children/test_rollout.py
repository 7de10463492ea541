"""The rule by which the operator replaces the outdated pods of any system."""

from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from faultlab_operator.children.rollout import (
    STUCK_AFTER_S,
    MemberPod,
    get_update_revision,
    observe_pod,
    pick_next_to_restart,
)
from faultlab_operator.common.times import format_time

NOW = datetime(2026, 1, 1, tzinfo=UTC)
RUNNING: dict[str, Any] = {"running": {}}
NO_IMAGE = {"waiting": {"reason": "ImagePullBackOff"}}
CRASHING = {"waiting": {"reason": "CrashLoopBackOff"}}
OUT_OF_MEMORY = {"terminated": {"reason": "OOMKilled", "exitCode": 137}}

Pod = dict[str, Any] | None


def pod(template: str, *states: dict[str, Any], was_ready: bool = False, age_s: float = 10) -> dict[str, Any]:
    """Returns an unready pod whose containers have these states. Without any, it is not scheduled."""
    created = format_time(NOW - timedelta(seconds=age_s))
    since = format_time(NOW) if was_ready else created
    return {
        "metadata": {
            "uid": "1",
            "creationTimestamp": created,
            "labels": {"controller-revision-hash": template},
        },
        "status": {
            "conditions": [{"type": "Ready", "status": "False", "lastTransitionTime": since}],
            "containerStatuses": [{"state": state} for state in states],
        },
    }


def ready(template: str) -> dict[str, Any]:
    made = pod(template, RUNNING)
    made["status"]["conditions"][0]["status"] = "True"
    return made


def terminating(template: str) -> dict[str, Any]:
    made = ready(template)
    made["metadata"]["deletionTimestamp"] = format_time(NOW)
    return made


def observe(pods: list[Pod]) -> list[MemberPod]:
    return [observe_pod(str(ordinal), found, "new") for ordinal, found in enumerate(pods)]


def pick(*pods: Pod, leader: str | None = None) -> str | None:
    """Returns the ordinal of the pod to restart."""
    member = pick_next_to_restart(observe(list(pods)), leader, NOW)
    return None if member is None else member.name


def test_healthy_pods_restart_from_the_highest_and_the_leader_last() -> None:
    assert pick(ready("old"), ready("old"), ready("old")) == "2"
    assert pick(ready("old"), ready("old"), ready("old"), leader="2") == "1"
    assert pick(ready("new"), ready("new"), ready("old"), leader="2") == "2"
    assert pick(ready("new"), ready("new"), ready("new")) is None


@pytest.mark.parametrize(
    "states", [[NO_IMAGE], [CRASHING], [OUT_OF_MEMORY], [], [RUNNING, NO_IMAGE]], ids=str
)
def test_a_pod_that_cannot_start_is_replaced_while_the_others_wait_for_it(states: list[Any]) -> None:
    assert pick(pod("old", *states), pod("old", *states), pod("new", RUNNING)) == "1"
    assert pick(pod("old", *states), None, terminating("old")) == "0"


@pytest.mark.parametrize(
    "first",
    [
        None,
        terminating("old"),
        pod("new", NO_IMAGE),
        pod("new", RUNNING),
        pod("old", RUNNING, was_ready=True),
    ],
    ids=["missing", "terminating", "cannot start", "starting", "cut off"],
)
def test_no_second_pod_goes_down_while_the_first_is_out(first: Pod) -> None:
    assert pick(first, ready("old"), ready("old")) is None


def test_a_server_is_left_running_while_the_container_beside_it_restarts() -> None:
    assert pick(pod("old", RUNNING, CRASHING, was_ready=True), ready("old"), ready("old")) is None


def test_servers_whose_agents_refuse_their_command_are_replaced_together() -> None:
    refusing = pod("old", RUNNING, {"terminated": {"exitCode": 2}}, was_ready=True)
    assert pick(refusing, refusing, pod("new", RUNNING)) == "1"


def test_unready_nodes_that_may_still_serve_some_shards_wait_for_those_that_are_down() -> None:
    unready = pod("old", RUNNING, was_ready=True)
    assert pick(pod("new", CRASHING), pod("new", CRASHING), unready, unready) is None


def test_pods_that_run_a_useless_template_are_replaced_though_their_successors_need_them() -> None:
    useless = pod("old", RUNNING)
    assert pick(useless, useless, useless) == "2"
    assert pick(useless, useless, pod("new", RUNNING)) is None
    assert pick(useless, useless, pod("new", RUNNING, age_s=STUCK_AFTER_S + 1)) == "1"
    assert pick(useless, useless, ready("new"), ready("new"), ready("new")) == "1"


def test_the_revision_is_unknown_until_the_controller_has_seen_the_template() -> None:
    status = {"observedGeneration": 1, "updateRevision": "first"}
    assert get_update_revision({"metadata": {"generation": 1}, "status": status}) == "first"
    assert get_update_revision({"metadata": {"generation": 2}, "status": status}) is None


ANY_POD: list[Pod] = [None]
for revision in ("older", "old", "new"):
    ANY_POD += [ready(revision), terminating(revision), pod(revision, RUNNING), pod(revision, NO_IMAGE)]


@pytest.mark.slow
@given(st.lists(st.sampled_from(ANY_POD), min_size=1, max_size=5))
def test_a_restart_never_costs_a_second_member(pods: list[Pod]) -> None:
    members = observe(pods)
    chosen = pick_next_to_restart(members, "0", NOW)
    if chosen is not None:
        assert chosen.template != "new"
        assert not chosen.running or all(member.running for member in members)
        assert not chosen.ready or all(member.ready for member in members)
