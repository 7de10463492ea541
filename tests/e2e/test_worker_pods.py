"""A load in three pods gives one verdict: it passes a sound store, and fails a broken one despite a gap."""

import json
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from faultlab.contract.load import PROCESSES_PER_WORKER
from faultlab.history.reading import read_events

from tests.e2e.lab import NAMESPACE, NEEDS_A_CORE, ROOT, Lab
from tests.e2e.proof import RUN_TIMEOUT_S, passes
from tests.support.polling import wait_until

pytestmark = [pytest.mark.e2e, NEEDS_A_CORE, pytest.mark.timeout(RUN_TIMEOUT_S + 60)]

SCENARIO = ROOT / "chaos" / "scenarios" / "raft-distributed-load.yaml"
STALE_READS = ("--set", "testing.breakRule=staleReads")
WORKERS = [f"demo-load-worker-{index}" for index in range(3)]


def get_result(verdict: dict[str, Any], check: str) -> str:
    return next(record["result"] for record in verdict["checks"] if record["name"] == check)


def run_and_kill(lab: Lab, out: Path, stage: str, *options: str) -> dict[str, Any]:
    """Kills a worker on the majority's side once the partition's status has `stage`. Returns the verdict."""
    fault = f"{SCENARIO.stem}-fault-1"
    lab.faultlab("delete", "scenario", SCENARIO.stem)  # Its fault's status would be taken for this run's.
    wait_until(lambda: not lab.object("networkpartition", fault), "no earlier partition is left")
    with lab.begin("run", str(SCENARIO), "--out", str(out), "--set", "settle=15s", *options) as process:
        try:
            wait_until(lambda: lab.status_of("networkpartition", fault).get(stage), f"it has {stage}", 120)
            lab.kill_load_pod(WORKERS[0], NAMESPACE)
            printed, _ = process.communicate(timeout=RUN_TIMEOUT_S)
        finally:
            process.kill()
    verdict: dict[str, Any] = json.loads((out / "verdict.json").read_text())
    assert [gap["pod"] for gap in verdict.get("gaps", ())] == WORKERS[:1], printed
    return verdict


@pytest.mark.smoke
def test_a_sound_store_passes_with_clients_on_both_sides(world_lab: Lab, tmp_path: Path) -> None:
    verdict = passes(world_lab, SCENARIO, tmp_path)
    (fault,) = verdict["faults"]
    unreached = [{edge["target"] for edge in fault["cutEdges"] if edge["source"] == pod} for pod in WORKERS]
    assert [len(members) for members in unreached] == [2, 3, 2]
    processes = {event.process for event in read_events(tmp_path / "out" / "history.ndjson")}
    assert len({process // PROCESSES_PER_WORKER for process in processes if isinstance(process, int)}) >= 3


@pytest.mark.soak
def test_stale_reads_fail(world_lab: Lab, tmp_path: Path) -> None:
    code, verdict = world_lab.run(SCENARIO, tmp_path / "out", *STALE_READS, timeout_s=RUN_TIMEOUT_S)
    assert (code, get_result(verdict, "linearizable")) == (1, "fail"), (tmp_path / "out.log").read_text()


@pytest.mark.soak
def test_a_killed_worker_does_not_fail_a_sound_store(world_lab: Lab, tmp_path: Path) -> None:
    verdict = run_and_kill(world_lab, tmp_path / "out", "observedAt")
    assert verdict["verdict"] == "Inconclusive"
    assert "historyGap" in verdict["doubts"]


@pytest.mark.soak
def test_a_violation_before_the_gap_still_fails(world_lab: Lab, tmp_path: Path) -> None:
    verdict = run_and_kill(world_lab, tmp_path / "out", "healedAt", *STALE_READS)
    assert (verdict["verdict"], get_result(verdict, "linearizable")) == ("Fail", "fail")


@pytest.mark.soak
def test_a_standing_load_spreads_scales_and_replaces_a_worker(world_lab: Lab, namespace: str) -> None:
    def await_workers(count: int) -> None:
        def is_serving(status: dict[str, Any]) -> bool:
            return (status.get("workerPods"), status.get("users")) == (count, 24) and status["ok"] > before

        before = world_lab.status_of("loadtest", "wide", namespace).get("ok", 0)
        status = partial(world_lab.status_of, "loadtest", "wide", namespace)
        wait_until(status, f"{count} worker pods run all users", 90, holds=is_serving)

    def scale(count: int) -> None:
        path = f"/apis/faultlab.dev/v1alpha1/namespaces/{namespace}/loadtests/wide/scale"
        headers = {"Content-Type": "application/merge-patch+json"}
        world_lab.kube().request("PATCH", path, json={"spec": {"replicas": count}}, headers=headers)
        await_workers(count)

    def list_workers() -> list[dict[str, Any]]:
        return world_lab.objects("pods", namespace, "app.kubernetes.io/component=load-worker")

    applied = world_lab.faultlab("apply", "-f", "examples/distributed-load.yaml", "-n", namespace)
    assert applied.returncode == 0, applied.stdout + applied.stderr
    await_workers(2)
    scale(3)
    nodes = world_lab.kube().get("/api/v1/nodes")["items"]
    assert len({pod["spec"]["nodeName"] for pod in list_workers()}) == min(3, len(nodes))
    scale(1)
    (worker,) = wait_until(list_workers, "one worker pod is left", 30, holds=lambda pods: len(pods) == 1)
    world_lab.kill_load_pod(worker["metadata"]["name"], namespace)
    wait_until(
        lambda: any(pod["metadata"]["uid"] != worker["metadata"]["uid"] for pod in list_workers()),
        "it has a successor",
        30,
    )
    await_workers(1)
    assert world_lab.status_of("loadtest", "wide", namespace)["restarts"] == 0
