"""Rollouts: who is restarted next, and what the status says of it. Functions of their inputs."""

from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from faultlab.contract.member import PeerProgress, RaftStatus
from faultlab.contract.run import MemberView
from faultlab_operator.children.rollout import STUCK_AFTER_S, pick_next_to_restart
from faultlab_operator.common.times import format_time
from faultlab_operator.systems.raft.children import build_initial_membership
from faultlab_operator.systems.raft.membership import MembershipResult
from faultlab_operator.systems.raft.resource import RaftCluster, RaftClusterStatus
from faultlab_operator.systems.raft.rollout import MAX_LAG_ENTRIES, observe_members
from faultlab_operator.systems.raft.status import build_cluster_status, derive_rollout_event, is_rolled_out
from faultlab_operator.systems.raft.summary import summarize

from tests.e2e.model.history import MAX_MESSAGE_LENGTH
from tests.support.sentences import Mentioning, assert_mentions
from tests.unit.operator.fake_members import configured

NOW = datetime(2026, 1, 1, tzinfo=UTC)
NAMES = ("demo-0", "demo-1", "demo-2")
LEADER = "demo-0"
NEW, OLD = "new", "old"
COMMIT = 5000
RUNNING = {"state": {"running": {}}}
IMAGE_PULL = {"state": {"waiting": {"reason": "ImagePullBackOff", "message": "no such image " * 50}}}


def pod(
    name: str,
    template: str = OLD,
    *,
    ready: bool = True,
    going: bool = False,
    container: dict[str, Any] | None = RUNNING,
    age_s: float = 10,
) -> dict[str, Any]:
    metadata: dict[str, Any] = {
        "name": name,
        "uid": f"{name}-{template}",
        "labels": {"controller-revision-hash": template},
        "creationTimestamp": format_time(NOW - timedelta(seconds=age_s)),
    }
    if going:
        metadata["deletionTimestamp"] = format_time(NOW)
    status: dict[str, Any] = {"conditions": [{"type": "Ready", "status": str(ready)}]}
    if container is not None:
        status["containerStatuses"] = [container]
    return {"metadata": metadata, "status": status}


def view(
    name: str, *, reachable: bool = True, ready: bool = True, leader: str | None = LEADER, behind: int = 0
) -> MemberView:
    """Returns a member's view in a cluster that `demo-0` leads.

    `behind` is how far the leader knows `demo-1` to lag.
    """
    role = "leader" if name == leader else "follower"
    peers = {
        "demo-1": PeerProgress(COMMIT - behind, 0, "replicate"),
        "demo-2": PeerProgress(COMMIT, 0, "replicate"),
    }
    status = RaftStatus(
        system="raft",
        cluster="demo",
        member=name,
        role=role,  # type: ignore[arg-type]
        term=1,
        leader=leader,
        commit_index=COMMIT,
        applied_index=COMMIT,
        last_index=COMMIT,
        peers=peers if role == "leader" else {},
        version="t",
        started_at="t",
        ready=ready,
    )
    return MemberView(name=name, reachable=reachable, status=status)


def views(*changed: MemberView) -> dict[str, MemberView]:
    return {name: view(name) for name in NAMES} | {
        changed_view.name: changed_view for changed_view in changed
    }


def pods(*changed: dict[str, Any], template: str = OLD) -> list[dict[str, Any]]:
    found = {name: pod(name, template) for name in NAMES} | {
        changed_pod["metadata"]["name"]: changed_pod for changed_pod in changed
    }
    return list(found.values())


def turn(found: list[dict[str, Any]], seen: dict[str, MemberView]) -> str | None:
    member = pick_next_to_restart(observe_members(NAMES, found, NEW, seen), summarize(seen).leader, NOW)
    return None if member is None else member.name


def test_followers_first_and_the_leader_last() -> None:
    assert turn(pods(), views()) == "demo-2"
    assert turn(pods(pod("demo-2", NEW)), views()) == "demo-1"
    assert turn(pods(pod("demo-2", NEW), pod("demo-1", NEW)), views()) == LEADER
    assert turn(pods(template=NEW), views()) is None


@pytest.mark.parametrize(
    ("found", "seen"),
    [
        (pods(pod("demo-2", NEW, ready=False)), views()),
        (pods(pod("demo-2", NEW, container=None, ready=False)), views(view("demo-2", reachable=False))),
        (pods(pod("demo-2", going=True)), views()),
        (pods()[:2], views()),
        (pods(pod("demo-2", NEW)), views(view("demo-2", reachable=False))),
        (pods(pod("demo-2", NEW)), views(view("demo-2", ready=False))),
        (pods(pod("demo-2", NEW)), views(view("demo-2", leader="demo-1"))),
        (pods(pod("demo-1", NEW)), views(view(LEADER, behind=MAX_LAG_ENTRIES + 1))),
        (pods(), views(*(view(name, leader=None) for name in NAMES))),
        (pods(pod("demo-2", NEW, ready=False, container=IMAGE_PULL)), views(view("demo-2", reachable=False))),
    ],
    ids=[
        "a pod is not Ready",
        "a pod is starting",
        "a pod is being ended",
        "a pod is missing",
        "one does not answer",
        "one knows no leader",
        "one follows another",
        "one is behind",
        "no leader",
        "the new template does not start",
    ],
)
def test_nobody_is_restarted_while_another_is_missing(
    found: list[dict[str, Any]], seen: dict[str, MemberView]
) -> None:
    assert turn(found, seen) is None


def test_a_member_that_is_nearly_there_has_caught_up() -> None:
    assert turn(pods(pod("demo-1", NEW)), views(view(LEADER, behind=MAX_LAG_ENTRIES))) == "demo-2"


def test_the_pod_of_a_wrong_template_is_replaced_although_it_is_not_well() -> None:
    stuck = pod("demo-2", "wrong", ready=False, container=IMAGE_PULL)
    assert turn(pods(stuck), views(view("demo-2", reachable=False))) == "demo-2"


def test_the_same_holds_when_it_runs_and_never_becomes_ready() -> None:
    useless = pod("demo-2", "wrong", ready=False)
    assert turn(pods(useless), views(view("demo-2", ready=False))) == "demo-2"


def test_all_of_a_cluster_that_never_started_are_replaced_one_after_the_other() -> None:
    stuck = [pod(name, "wrong", ready=False, container=IMAGE_PULL) for name in NAMES]
    silent = views(*(view(name, reachable=False) for name in NAMES))
    assert turn(stuck, silent) == "demo-2"
    assert turn([stuck[0], stuck[1], pod("demo-2", NEW, ready=False, container=None)], silent) == "demo-1"


def test_all_of_a_cluster_that_runs_and_never_served_are_replaced() -> None:
    useless = [pod(name, "wrong", ready=False) for name in NAMES]
    silent = views(*(view(name, reachable=False) for name in NAMES))
    assert turn(useless, silent) == "demo-2"


def test_a_member_that_is_cut_off_is_not_taken_for_one_of_a_wrong_template() -> None:
    assert turn(pods(pod("demo-2", ready=False)), views(view("demo-2", ready=False, leader=None))) is None


def test_a_leader_whose_pod_is_not_ready_yet_is_not_taken_for_broken() -> None:
    assert turn(pods(pod(LEADER, ready=False)), views()) is None


def test_two_that_run_and_are_not_well_are_left_alone() -> None:
    found = pods(pod("demo-1", ready=False), pod("demo-2", ready=False))
    assert turn(found, views(view("demo-1", ready=False), view("demo-2", ready=False))) is None


CLUSTER = RaftCluster.parse({"metadata": {"name": "demo", "generation": 1}, "spec": {"replicas": 3}})


class Story:
    """A cluster whose status is written again and again."""

    def __init__(self) -> None:
        self.cluster = CLUSTER.model_copy(deep=True)
        self.events: list[str] = []

    def then(
        self, found: list[dict[str, Any]], seen: dict[str, MemberView], wanted: str = NEW
    ) -> RaftClusterStatus:
        before = self.cluster.status
        outcome = MembershipResult(
            configured(0, NAMES), seen[LEADER].status, build_initial_membership(self.cluster, 3)
        )
        members = observe_members(NAMES, found, wanted, seen)
        after = build_cluster_status(self.cluster, summarize(seen), members, outcome, now=NOW)
        event = derive_rollout_event(before, after)
        if event is not None:
            self.events.append(event.reason)
        self.cluster.status = after
        return after

    def condition(self, kind: str) -> tuple[str, str, str]:
        condition = next(candidate for candidate in self.cluster.status.conditions if candidate.type == kind)
        return condition.status, condition.reason, condition.message


def test_a_rollout_from_beginning_to_end_is_reported() -> None:
    story = Story()
    story.then(pods()[:1], views(*(view(name, reachable=False) for name in NAMES)), OLD)
    assert story.condition("RolledOut")[:2] == ("False", "Creating")
    assert_mentions(story.condition("Progressing")[2], "1 of 3", "exist")
    story.then(pods(), views(), OLD)
    assert is_rolled_out(story.cluster.status)
    assert story.condition("Progressing")[:2] == ("False", "Complete")
    assert story.events == [], "a first start is no rollout"

    story.then(pods(), views())
    assert story.condition("RolledOut")[1:] == ("RollingOut", Mentioning("0 of 3", "template"))
    behind = views(view(LEADER, behind=MAX_LAG_ENTRIES + 31))
    status = story.then(pods(pod("demo-2", NEW), pod("demo-1", NEW)), behind)
    assert status.updated_replicas == 2
    assert story.condition("Progressing") == (
        "True",
        "RollingOut",
        Mentioning("2 of 3", "demo-1", "catch up", f"{MAX_LAG_ENTRIES + 31} entries"),
    )
    story.then(pods(template=NEW)[1:], views(view(LEADER, reachable=False)))
    assert not is_rolled_out(story.cluster.status), "the last one's new pod is not there yet"
    story.then(pods(template=NEW), views())
    assert is_rolled_out(story.cluster.status)
    assert story.events == ["RolloutStarted", "RolledOut"]


def test_a_rollout_that_is_done_stays_done_whatever_befalls_a_member() -> None:
    story = Story()
    story.then(pods(template=NEW), views())
    story.then(pods(template=NEW)[:2], views(view("demo-2", reachable=False)))
    assert is_rolled_out(story.cluster.status)
    assert story.condition("Ready")[0] == "False"
    assert story.condition("Progressing")[:2] == ("True", "Creating")


def test_an_image_that_cannot_be_fetched_is_reported_with_what_to_do_and_a_corrected_one_goes_on() -> None:
    story = Story()
    story.then(pods(), views(), OLD)
    story.then(pods(), views())
    story.then(
        pods(pod("demo-2", NEW, ready=False, container=IMAGE_PULL)), views(view("demo-2", reachable=False))
    )
    status, reason, message = story.condition("Progressing")
    assert (status, reason) == ("False", "RolloutStuck")
    assert_mentions(message, "0 of 3", "demo-2", "ImagePullBackOff: no such image")
    assert "until the spec is corrected" in message
    assert len(message) <= MAX_MESSAGE_LENGTH
    story.then(pods(), views(), OLD)
    assert is_rolled_out(story.cluster.status)
    assert story.events == ["RolloutStarted", "RolloutStuck", "RolledOut"]


def test_a_member_that_runs_and_does_not_become_ready_holds_the_rollout_up_after_a_while() -> None:
    story = Story()
    story.then(pods(), views(), OLD)
    story.then(pods(pod("demo-2", NEW, ready=False)), views(view("demo-2", ready=False)))
    assert story.condition("RolledOut")[1] == "RollingOut"
    old = pod("demo-2", NEW, ready=False, age_s=STUCK_AFTER_S + 1)
    story.then(pods(old), views(view("demo-2", ready=False)))
    assert story.condition("RolledOut")[1] == "RolloutStuck"


@pytest.mark.parametrize(
    ("found", "seen"),
    [
        (pods(pod("demo-2", going=True, age_s=999)), views(view("demo-2", reachable=False))),
        (pods(pod("demo-2", age_s=999)), views(view("demo-2", reachable=False))),
        (pods(pod("demo-2", NEW, age_s=999)), views(view("demo-2", reachable=False))),
    ],
    ids=["the old pod is being ended", "an old pod does not answer", "a Ready one was not asked yet"],
)
def test_an_old_pod_does_not_make_a_rollout_stuck(
    found: list[dict[str, Any]], seen: dict[str, MemberView]
) -> None:
    story = Story()
    story.then(pods(), views(), OLD)
    story.then(found, seen)
    assert story.condition("RolledOut")[1] == "RollingOut"


def test_a_cluster_is_not_ready_before_its_pods_are() -> None:
    story = Story()
    story.then(pods(pod("demo-1", NEW, ready=False), template=NEW), views())
    assert story.condition("Ready")[:2] == ("False", "PodsNotReady")
    assert "demo-1" in story.condition("Ready")[2]
