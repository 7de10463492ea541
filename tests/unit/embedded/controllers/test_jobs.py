"""Jobs: suspension, failure policies, and which pods count as failed."""

from typing import Any

import pytest

from faultlab_embedded.controllers.job_pods import match_failure_policy
from faultlab_embedded.store.errors import Invalid

JOBS = "jobs.batch"
LONG_AGO = "2024-01-01T00:00:00Z"


def run(cluster: Any, policy: str = "Never", **spec: Any) -> None:
    template = {"spec": {"containers": [{"name": "c", "image": "i"}], "restartPolicy": policy}}
    job = {"metadata": {"name": "j", "namespace": "default"}, "spec": {"template": template, **spec}}
    cluster.registry.create(JOBS, {"apiVersion": "batch/v1", "kind": "Job", **job})


def change(cluster: Any, **spec: Any) -> None:
    cluster.registry.patch(JOBS, "default", "j", {"spec": spec})


def conditions(cluster: Any) -> dict[str, tuple[str, str]]:
    return {c["type"]: (c["status"], c["reason"]) for c in cluster.status(JOBS, "j").get("conditions", ())}


def container_status(name: str, **fields: Any) -> dict[str, Any]:
    return {"name": name, "image": "i", "imageID": "", "ready": False, "restartCount": 0, **fields}


def exited(code: int, name: str = "c") -> dict[str, Any]:
    return container_status(name, state={"terminated": {"exitCode": code, "finishedAt": LONG_AGO}})


async def report(cluster: Any, **status: Any) -> None:
    """Gives the running pod that status, and lets the controller answer."""
    await cluster.settle()
    (pod,) = [pod for pod in cluster.pods() if pod["status"]["phase"] == "Running"]
    cluster.registry.patch("pods", "default", pod["metadata"]["name"], {"status": status}, "status")
    await cluster.settle()


def on_codes(action: str, operator: str, *values: int, **more: Any) -> dict[str, Any]:
    return {"action": action, "onExitCodes": {"operator": operator, "values": list(values), **more}}


async def test_a_suspended_job_has_no_pods_and_its_deadline_waits(cluster: Any) -> None:
    run(cluster, suspend=True, activeDeadlineSeconds=0)
    await cluster.settle()
    assert conditions(cluster) == {"Suspended": ("True", "JobSuspended")}
    assert not cluster.created
    change(cluster, suspend=False)
    await cluster.until(lambda: conditions(cluster).get("Failed") == ("True", "DeadlineExceeded"))


@pytest.mark.slow
async def test_pods_that_a_suspension_takes_away_have_not_failed(cluster: Any) -> None:
    run(cluster, backoffLimit=0)
    await cluster.until(cluster.pods)
    change(cluster, suspend=True)
    await cluster.until(lambda: not cluster.pods())
    change(cluster, suspend=False)
    await report(cluster, phase="Succeeded")
    assert conditions(cluster)["Suspended"] == ("False", "JobResumed")
    assert "Complete" in conditions(cluster)


async def test_a_queue_may_place_a_job_only_before_it_starts(cluster: Any) -> None:
    run(cluster, suspend=True)
    with pytest.raises(Invalid, match="immutable"):
        change(cluster, template={"spec": {"hostname": "other"}})
    change(cluster, suspend=False, template={"spec": {"nodeSelector": {"pool": "a"}}})
    with pytest.raises(Invalid, match="immutable"):
        change(cluster, template={"spec": {"nodeSelector": {"pool": "b"}}})


@pytest.mark.slow
async def test_a_failure_policy_ignores_counts_and_ends(cluster: Any) -> None:
    run(cluster, podFailurePolicy={"rules": [on_codes("Ignore", "In", 75), on_codes("FailJob", "In", 42)]})
    for code, failed in ((75, 0), (1, 1), (42, 2)):
        assert not conditions(cluster)
        await report(cluster, phase="Failed", containerStatuses=[exited(code)])
        assert cluster.status(JOBS, "j").get("failed", 0) == failed
    assert conditions(cluster)["Failed"] == ("True", "PodFailurePolicy")
    message = cluster.status(JOBS, "j")["conditions"][-1]["message"]
    assert message.endswith("failed with exit code 42 matching FailJob rule at index 1")
    assert len(cluster.pods()) == 3


@pytest.mark.parametrize(
    ("rule", "matches"),
    [
        (on_codes("Ignore", "In", 3), True),
        (on_codes("Ignore", "In", 3, containerName="c"), False),
        (on_codes("Ignore", "NotIn", 3), False),  # The 0 of the other container is no failure.
        (on_codes("Ignore", "NotIn", 4), True),
        ({"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]}, True),
        ({"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget", "status": "False"}]}, False),
    ],
)
def test_rules_match_exit_codes_of_any_container_and_conditions(rule: Any, matches: bool) -> None:
    status = {
        "containerStatuses": [exited(0)],
        "initContainerStatuses": [exited(3, "init")],
        "conditions": [{"type": "DisruptionTarget", "status": "True"}],
    }
    pod = {"metadata": {"namespace": "default", "name": "p"}, "status": status}
    assert match_failure_policy({"rules": [rule]}, pod)[0] == ("Ignore" if matches else "Count")


@pytest.mark.parametrize(
    ("policy", "rule", "complaint"),
    [
        ("OnFailure", on_codes("Ignore", "In", 1), 'only "Never"'),
        ("Never", on_codes("Retry", "In", 1), "action: Unsupported value"),
        ("Never", on_codes("Ignore", "In"), "at least one value"),
        ("Never", {"action": "Ignore"}, "one of OnExitCodes and OnPodConditions"),
    ],
)
async def test_a_policy_that_cannot_work_is_refused(
    cluster: Any, policy: str, rule: Any, complaint: str
) -> None:
    with pytest.raises(Invalid, match=complaint):
        run(cluster, policy, podFailurePolicy={"rules": [rule]})


async def test_every_deleted_pod_counts_against_the_limit(cluster: Any) -> None:
    run(cluster, backoffLimit=1)
    for failed in (1, 2):
        await cluster.settle()
        cluster.registry.delete("pods", "default", *cluster.names(), grace_seconds=0)
        await cluster.until(lambda failed=failed: cluster.status(JOBS, "j").get("failed") == failed)
    assert conditions(cluster)["Failed"] == ("True", "BackoffLimitExceeded")


@pytest.mark.slow
async def test_restarts_in_place_count_against_the_limit(cluster: Any) -> None:
    run(cluster, "OnFailure", backoffLimit=2)
    await report(cluster, containerStatuses=[container_status("c", restartCount=1)])
    assert not conditions(cluster)
    await report(cluster, containerStatuses=[container_status("c", restartCount=2)])
    assert conditions(cluster)["Failed"] == ("True", "BackoffLimitExceeded")


@pytest.mark.slow
@pytest.mark.parametrize(("policy", "pods"), [("TerminatingOrFailed", 2), ("Failed", 1)])
async def test_a_terminating_pod_is_replaced_as_the_policy_says(cluster: Any, policy: str, pods: int) -> None:
    run(cluster, podReplacementPolicy=policy)
    await cluster.settle()
    (name,) = cluster.names()
    cluster.registry.patch("pods", "default", name, {"metadata": {"finalizers": ["example.org/hold"]}})
    cluster.registry.delete("pods", "default", name)
    await cluster.settle()
    assert len(cluster.pods()) == pods


async def test_less_parallelism_takes_pods_away(cluster: Any) -> None:
    run(cluster, parallelism=3, backoffLimit=0)
    await cluster.until(lambda: len(cluster.pods()) == 3)
    change(cluster, parallelism=1)
    await cluster.settle()
    assert (len(cluster.pods()), conditions(cluster)) == (1, {})


async def test_a_job_of_another_controller_is_left_alone(cluster: Any) -> None:
    run(cluster, managedBy="example.org/queue")
    await cluster.settle()
    assert (cluster.pods(), cluster.status(JOBS, "j")) == ([], {})
