"""A run says at once why its pods do not start, and ends early only where waiting cannot help."""

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from faultlab_operator.common.times import format_time
from faultlab_operator.core import Cache, Key
from faultlab_operator.scenario.environment import ApplyLoad, Observation, ObservedSystem
from faultlab_operator.scenario.observation import PlainObject
from faultlab_operator.scenario.obstacles import add_obstacles
from faultlab_operator.scenario.resource import ScenarioSpec
from faultlab_operator.scenario.wait_reasons import explain_timeout

from tests.support.sentences import assert_mentions, mentions
from tests.unit.operator.scenario.simulated_world import DEMO, EPOCH, SimulatedWorld

SHOP = Key("ExistingSystem", "lab", "shop")
UNREADY = ObservedSystem(exists=True, message="not ready")
Pod = dict[str, Any]


def at(seconds: float) -> str:
    """Returns the wall time `seconds` after the run began to wait."""
    return format_time(EPOCH + timedelta(seconds=seconds))


def pod(name: str, created_s: float = 0, **status: Any) -> Pod:
    metadata = {"name": name, "namespace": "lab", "uid": name, "creationTimestamp": at(created_s)}
    return {"kind": "Pod", "metadata": metadata, "status": status}


def waiting(reason: str, message: str = "", name: str = "web", created_s: float = 0) -> Pod:
    state = {"waiting": {"reason": reason, "message": message}}
    return pod(name, created_s, containerStatuses=[{"name": "app", "state": state}])


def crashing(restarts: int, last_start_s: float, created_s: float = 0, name: str = "web", **how: Any) -> Pod:
    made = waiting("CrashLoopBackOff", "back-off 10s", name, created_s)
    ended = {"exitCode": 1, "reason": "Error", "startedAt": at(last_start_s), **how}
    made["status"]["containerStatuses"][0] |= {"restartCount": restarts, "lastState": {"terminated": ended}}
    return made


def ready(since_s: float) -> Pod:
    return pod("db", conditions=[{"type": "Ready", "status": "True", "lastTransitionTime": at(since_s)}])


def of_replica_set(made: Pod, template_hash: str) -> Pod:
    owner = {"kind": "ReplicaSet", "name": f"web-{template_hash}", "controller": True}
    made["metadata"] |= {"ownerReferences": [owner], "labels": {"pod-template-hash": template_hash}}
    return made


def system(cache: Cache, **status: Any) -> None:
    metadata = {"name": "shop", "namespace": "lab", "uid": "shop"}
    cache.put({"kind": "ExistingSystem", "metadata": metadata, "status": status})


def seen(pods: list[Pod], now_s: float) -> ObservedSystem:
    cache = Cache()
    system(cache, members=[{"name": member_pod["metadata"]["name"]} for member_pod in pods])
    for member_pod in pods:
        cache.put(member_pod)
    return add_obstacles({SHOP: UNREADY}, cache, {}, EPOCH, EPOCH + timedelta(seconds=now_s))[SHOP]


UNSCHEDULABLE = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "no CPU"}
CASES = {
    "invalid name": ([waiting("InvalidImageName")], 4, True),
    "just after the run began": ([waiting("InvalidImageName", created_s=-900)], 1, False),
    "never pulled": ([waiting("ErrImageNeverPull")], 4, True),
    "no such tag": ([waiting("ErrImagePull", "docker.io/library/redis:99: not found")], 4, True),
    "a registry that is slow": ([waiting("ImagePullBackOff", "i/o timeout")], 170, False),
    "a registry that has failed for long": ([waiting("ImagePullBackOff", created_s=-900)], 4, True),
    "a Secret that may come": ([waiting("CreateContainerConfigError")], 20, False),
    "a Secret that did not come": ([waiting("CreateContainerConfigError")], 31, True),
    "a busy runtime": ([waiting("CreateContainerError", "context deadline exceeded")], 170, False),
    "no node yet": ([pod("web", conditions=[UNSCHEDULABLE])], 170, False),
    "crashes alone": ([crashing(4, 75)], 76, True),
    "has crashed for an hour": ([crashing(16, 5, created_s=-3600)], 6, True),
    "runs out of memory": ([crashing(4, 75, exitCode=137, reason="OOMKilled")], 76, True),
    "crashes twice after a slow pull": ([crashing(1, 100)], 101, False),
    "its database still starts": ([crashing(4, 75), waiting("ContainerCreating", name="db")], 76, False),
    "its database has just come": ([crashing(4, 75), ready(70)], 76, False),
    "its database has long been there": ([crashing(4, 75), ready(5)], 76, True),
    "crashed under an earlier fault": ([crashing(6, -2, created_s=-900)], 170, False),
    "was killed": ([crashing(6, 2, created_s=-900, exitCode=137)], 170, False),
    "its database backs off after a kill": (
        [crashing(6, 75, created_s=-900), crashing(6, -2, created_s=-900, name="db", exitCode=137)],
        76,
        False,
    ),
}


@pytest.mark.parametrize(("pods", "now_s", "hopeless"), CASES.values(), ids=CASES)
def test_the_reason_shows_at_once_and_is_hopeless_only_if_it_cannot_pass(
    pods: list[Pod], now_s: float, hopeless: bool
) -> None:
    found = seen(pods, now_s)
    assert found.complaint.startswith("web: ")
    assert found.message == f"not ready; {found.complaint}"
    assert found.hopeless is hopeless


def test_a_crash_is_reported_with_its_exit_code_and_its_log() -> None:
    assert_mentions(
        seen([crashing(1, 2, exitCode=3, message="Traceback\nKeyError: 'DB'\n")], 3).complaint,
        "web: CrashLoopBackOff",
        "container app",
        "code 3",
        "KeyError: 'DB'",
        "`faultlab logs web -n lab -c app --previous`",
    )


def test_a_broken_pod_that_a_rollout_replaces_is_no_obstacle() -> None:
    broken = of_replica_set(waiting("InvalidImageName", created_s=-900), "a")
    repaired = of_replica_set(waiting("ContainerCreating", name="web-new"), "b")
    assert seen([broken], 10).hopeless
    assert seen([broken, repaired], 10) == UNREADY


def test_the_pods_of_the_labs_own_systems_count_too() -> None:
    cache, key = Cache(), Key("RaftCluster", "lab", "demo")
    cache.put(
        {
            "kind": key.kind,
            "metadata": {"name": "demo", "namespace": "lab", "uid": "u"},
            "spec": {"replicas": 3},
        }
    )
    cache.put(waiting("ErrImageNeverPull", name="demo-1"))
    found = add_obstacles({key: UNREADY}, cache, {}, EPOCH, EPOCH + timedelta(seconds=4))[key]
    assert (found.complaint, found.hopeless) == ("demo-1: ErrImageNeverPull", True)


@pytest.mark.parametrize(
    ("reason", "now_s", "deployed", "hopeless"),
    [
        ("TooManyMembers", 4, True, True),
        ("TLS", 4, True, True),
        ("NothingSelected", 20, True, False),
        ("NothingSelected", 31, True, True),
        ("NothingSelected", 170, False, False),
        ("NoAnswer", 170, True, False),
    ],
)
def test_a_refused_system_is_waited_for_as_long_as_it_may_change(
    reason: str, now_s: float, deployed: bool, hopeless: bool
) -> None:
    cache, web = Cache(), Key("Deployment", "lab", "web")
    refusal = {"type": "Accepted", "status": "False", "reason": reason, "message": "why"}
    system(cache, conditions=[refusal | {"lastTransitionTime": at(0)}])
    systems = {SHOP: UNREADY, web: ObservedSystem(exists=True, ready=deployed)}
    found = add_obstacles(systems, cache, {web: PlainObject({})}, EPOCH, EPOCH + timedelta(seconds=now_s))[
        SHOP
    ]
    assert found.hopeless is hopeless
    assert found.complaint == "shop: why" or not hopeless


def test_a_system_whose_pods_are_invalid_is_hopeless() -> None:
    cache = Cache()
    ready = {"type": "Ready", "status": "False", "reason": "InvalidPod", "message": "why"}
    system(cache, conditions=[ready | {"lastTransitionTime": at(0)}])
    found = add_obstacles({SHOP: UNREADY}, cache, {}, EPOCH, EPOCH + timedelta(seconds=5))[SHOP]
    assert (found.hopeless, found.complaint) == (True, "shop: why")


def test_a_hopeless_run_ends_at_once_with_the_reason() -> None:
    def bad_image(world: SimulatedWorld) -> None:
        stuck = ObservedSystem(exists=bool(world.done), complaint="demo-0: InvalidImageName", hopeless=True)
        world.observed = replace(world.observed, systems={DEMO: stuck})

    world = SimulatedWorld(bend=bad_image).run()
    assert world.progress.reasons == ("cannot become healthy: demo-0: InvalidImageName",)
    assert world.now - EPOCH < timedelta(seconds=10)
    assert not world.actions(ApplyLoad)


def test_a_pull_that_fails_again_is_one_complaint() -> None:
    pulls = {seen([waiting(reason)], 1).cause for reason in ("ErrImagePull", "ImagePullBackOff")}
    assert len(pulls) == 1
    assert seen([crashing(1, 0)], 1).cause not in pulls


@pytest.mark.parametrize(("started", "is_ready"), [(True, False), (False, False), (True, True)])
def test_a_timeout_names_a_failing_readiness_probe(started: bool, is_ready: bool) -> None:
    state = {"running": {"startedAt": at(1)}}
    container = {"name": "app", "state": state, "started": started, "ready": is_ready}
    shop = seen([pod("web", containerStatuses=[container])], 180)
    assert (shop.complaint, shop.hopeless) == ("", False)
    reason = explain_timeout(ScenarioSpec.model_construct(), "Healthy", Observation(systems={SHOP: shop}))
    assert mentions(reason, "app of web", "readiness probe") == (started and not is_ready)
