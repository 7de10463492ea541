"""Who loses contact heals: faults while operator, agent and members are killed."""

import time
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.lab import NEEDS_A_CORE, ROOT, Lab
from tests.support.polling import MAX_WAIT_S, wait_until

pytestmark = pytest.mark.e2e
LONG = ROOT / "tests" / "e2e" / "scenarios" / "long.yaml"
CLUSTER = {
    "apiVersion": "faultlab.dev/v1alpha1",
    "kind": "RaftCluster",
    "metadata": {"name": "held"},
    "spec": {"replicas": 3, "electionTimeout": "300ms"},
}
LEASE_S = 3.0
SURELY_LEFT_S = LEASE_S - 1.0 - 0.1
"""The time that is certainly left of a lease that is renewed every second."""


def _cut(duration: str) -> dict[str, Any]:
    return {
        "apiVersion": "faultlab.dev/v1alpha1",
        "kind": "NetworkPartition",
        "metadata": {"name": "cut"},
        "spec": {
            "selector": {"system": {"kind": "RaftCluster", "name": "held"}},
            "topology": {"type": "isolate", "with": {"role": "leader"}},
            "duration": duration,
        },
    }


def _begin_cut(lab: Lab, namespace: str, duration: str) -> str:
    """Starts a cluster, cuts off its leader, waits for the proof, and returns the leader's name."""
    lab.put(namespace, CLUSTER)
    wait_until(lambda: lab.holds("raft", "held", "Ready", namespace), "the cluster is Ready", 60)
    leader = wait_until(lambda: lab.status_of("raft", "held", namespace).get("leader"), "a leader")
    lab.put(namespace, _cut(duration))
    observed = lambda: lab.holds("networkpartition", "cut", "EffectObserved", namespace)  # noqa: E731
    wait_until(observed, "the cut is proven", 10)
    wait_until(lambda: _alone(lab, leader, namespace), "the leader steps down", 10)
    return str(leader)


def _alone(lab: Lab, member: str, namespace: str) -> bool:
    status = lab.member(member, namespace)
    return status is not None and status["leader"] is None


def _joined(lab: Lab, member: str, namespace: str) -> bool:
    status = lab.member(member, namespace)
    return status is not None and status["leader"] not in (None, member)


def _stays_alone(lab: Lab, member: str, namespace: str, for_s: float) -> bool:
    deadline = time.monotonic() + for_s
    while time.monotonic() < deadline:
        if _joined(lab, member, namespace):
            return False
        time.sleep(0.1)
    return True


def test_a_dead_operators_cut_heals_within_its_lease_and_one_second(world_lab: Lab, namespace: str) -> None:
    leader = _begin_cut(world_lab, namespace, "60s")
    with world_lab.operator_away():
        away = time.monotonic()
        wait_until(lambda: _joined(world_lab, leader, namespace), "the member hears the others", 10)
        assert time.monotonic() - away <= LEASE_S + 1.0
    wait_until(
        lambda: world_lab.holds("networkpartition", "cut", "Interrupted", namespace),
        "the operator is back and says that the fault was interrupted",
        30,
    )


@pytest.mark.extended
def test_a_scenario_whose_operator_was_away_ends_inconclusive_and_says_so(
    world_lab: Lab, namespace: str, tmp_path: Path
) -> None:
    shorter = "--set=timeline.0.fault.spec.duration=10s"
    run = world_lab.begin("run", str(LONG), "-n", namespace, "--out", str(tmp_path / "out"), shorter)
    try:
        wait_until(
            lambda: world_lab.holds("networkpartition", "long-fault-1", "EffectObserved", namespace),
            "the cut is proven",
            90,
        )
        with world_lab.operator_away():
            time.sleep(LEASE_S + 2)  # longer than its leases: this is the fault that the test injects
        output, _ = run.communicate(timeout=120)
    finally:
        if run.poll() is None:
            run.kill()
    assert run.returncode == 2, output
    assert "interrupted" in output.lower()


@NEEDS_A_CORE
@pytest.mark.embedded
def test_a_restarted_agent_keeps_the_cut_unless_its_lease_ran_out(world_lab: Lab, namespace: str) -> None:
    """Whether the agent is back within the lease depends on the machine: see `benchmarks/startup.py`."""
    leader = _begin_cut(world_lab, namespace, "5m")
    world_lab.kill_agent(leader, namespace)
    if _stays_alone(world_lab, leader, namespace, LEASE_S + 2):
        return
    wait_until(
        lambda: world_lab.holds("networkpartition", "cut", "Interrupted", namespace),
        "the cut was lost, so the operator has seen its lease run out",
    )
    _await_held(world_lab, leader, namespace, for_s=LEASE_S + 1, within_s=MAX_WAIT_S)


@pytest.mark.extended
def test_a_killed_agents_cut_is_active_until_its_lease_and_its_successor_takes_it_up(
    world_lab: Lab, namespace: str
) -> None:
    leader = _begin_cut(world_lab, namespace, "30s")
    cut = time.monotonic()
    world_lab.kill_agent(leader, namespace)
    assert _stays_alone(world_lab, leader, namespace, cut + SURELY_LEFT_S - time.monotonic())
    _await_held(world_lab, leader, namespace, for_s=LEASE_S + 1, within_s=25)
    assert time.monotonic() - cut < 28, "too slow to tell whether it was taken up or never lost"
    healed = lambda: world_lab.holds("networkpartition", "cut", "HealVerified", namespace)  # noqa: E731
    wait_until(healed, "the heal is proven", 30)
    wait_until(lambda: _joined(world_lab, leader, namespace), "the member hears the others", 5)


def _await_held(lab: Lab, member: str, namespace: str, *, for_s: float, within_s: float) -> None:
    """Waits until the member has been cut off for longer than a lease, so the lease was renewed."""
    since: float | None = None
    deadline = time.monotonic() + within_s
    while (now := time.monotonic()) < deadline:
        if not _alone(lab, member, namespace):
            since = None
        elif since is None:
            since = now
        elif now - since >= for_s:
            return
        time.sleep(0.1)
    raise AssertionError(f"nobody took the cut up within {within_s} s")


@pytest.mark.extended
def test_an_unreachable_agent_is_reported_and_nothing_stays_cut(world_lab: Lab, namespace: str) -> None:
    leader = _begin_cut(world_lab, namespace, "15s")
    with world_lab.agent_frozen(leader, namespace):
        frozen = time.monotonic()
        wait_until(lambda: _joined(world_lab, leader, namespace), "the member hears the others", 10)
        assert time.monotonic() - frozen <= LEASE_S + 1.0
        wait_until(lambda: _says_unreachable(world_lab, namespace), "the fault says so", 5)
    wait_until(lambda: _ended(world_lab, namespace), "the fault ends", 60)


def _says_unreachable(lab: Lab, namespace: str) -> bool:
    conditions = lab.status_of("networkpartition", "cut", namespace).get("conditions", [])
    return any("agent" in c.get("message", "").lower() and "node" in c["message"] for c in conditions)


def _ended(lab: Lab, namespace: str) -> bool:
    return lab.condition("networkpartition", "cut", "HealVerified", namespace) is not None


@NEEDS_A_CORE
def test_a_deleted_pods_successor_is_put_under_the_same_cut(world_lab: Lab, namespace: str) -> None:
    leader = _begin_cut(world_lab, namespace, "5m")
    before = world_lab.object("pod", leader, namespace)
    assert before is not None
    world_lab.kube().delete(f"/api/v1/namespaces/{namespace}/pods/{leader}")

    def successor() -> bool:
        pod = world_lab.object("pod", leader, namespace)
        return bool(
            pod
            and pod["metadata"]["uid"] != before["metadata"]["uid"]
            and world_lab.member(leader, namespace)
        )

    wait_until(successor, "the successor runs", 15)
    covered = time.monotonic() + 2
    while (now := time.monotonic()) < covered + 1:
        if now > covered:
            assert _alone(world_lab, leader, namespace), "it is not under the cut within 2 s"
        time.sleep(0.1)
    world_lab.kube().delete(f"/apis/faultlab.dev/v1alpha1/namespaces/{namespace}/networkpartitions/cut")
    wait_until(lambda: _joined(world_lab, leader, namespace), "it joins after the heal", 25)


def test_a_deleted_partition_heals_at_once(world_lab: Lab, namespace: str) -> None:
    leader = _begin_cut(world_lab, namespace, "60s")
    deleted = world_lab.faultlab("delete", "networkpartition", "cut", "-n", namespace)
    assert deleted.returncode == 0, deleted.stderr
    deleted_at = time.monotonic()
    wait_until(lambda: _joined(world_lab, leader, namespace), "the member hears the others")
    assert time.monotonic() - deleted_at <= 2.5, "the cut may have ended only with its lease"
