"""Helpers for tests that change a cluster while it serves: start it, load it, inspect it and judge it."""

import base64
import hashlib
import hmac
from pathlib import Path
from typing import Any

from faultlab.checker import check
from faultlab.contract.web_ui import TOKEN_HEADER
from faultlab.history import Event, read_events
from faultlab_cli.cluster.kube import build_pod_proxy_path
from faultlab_cli.cluster.operator_pod import CLI_HEADERS, SELECTOR, OperatorPod
from faultlab_cli.world.lab_manifests import SYSTEM_NAMESPACE

from tests.e2e.lab import Lab
from tests.support.polling import wait_until

API = "faultlab.dev/v1alpha1"
NAME = "demo"
LOAD_PORT = 8089
BRISK = 400
"""Operations a second, for tests that wait for a number of them."""

LOAD: dict[str, Any] = {
    "apiVersion": API,
    "kind": "LoadTest",
    "metadata": {"name": NAME},
    "spec": {
        "system": {"kind": "RaftCluster", "name": NAME},
        "users": 12,
        "mix": {"read": 40, "write": 35, "cas": 10, "append": 10, "incr": 5},
        "keys": {"count": 25},
        "record": True,
    },
}


def cluster(**spec: Any) -> dict[str, Any]:
    return {
        "apiVersion": API,
        "kind": "RaftCluster",
        "metadata": {"name": NAME},
        "spec": {"replicas": 3, **spec},
    }


def start(lab: Lab, namespace: str, **spec: Any) -> None:
    """Makes the cluster and waits until it serves."""
    lab.put(namespace, cluster(**spec))
    wait_until(lambda: lab.holds("raft", NAME, "Ready", namespace), "the cluster is Ready", 60)
    wait_until(lambda: lab.holds("raft", NAME, "RolledOut", namespace), "its rollout is done", 10)


def scale(lab: Lab, namespace: str, replicas: int) -> None:
    """`kubectl scale raft/demo --replicas=N`: a patch of the scale subresource."""
    kube = lab.kube()
    kube.request(
        "PATCH",
        f"{kube.find_resource('raft').build_path(namespace, NAME)}/scale",
        headers={"Content-Type": "application/merge-patch+json"},
        json={"spec": {"replicas": replicas}},
    )


def hand_over(lab: Lab, namespace: str, to: str, name: str = NAME) -> None:
    """Asks the leader to hand over to `to`, using the key that members and operator share."""
    kube = lab.kube()
    secret = kube.get(f"/api/v1/namespaces/{namespace}/secrets/{name}-peers")
    key = base64.b64decode(secret["data"]["key"])
    proof = hmac.new(key, f"admin {name}".encode(), hashlib.sha256).hexdigest()
    leader = lab.status_of("raft", name, namespace)["leader"]
    kube.request(
        "POST",
        build_pod_proxy_path(namespace, leader, 7002, "/transfer"),
        headers={"X-Faultlab-Key": proof},
        json={"to": to},
    )
    wait_until(lambda: lab.status_of("raft", name, namespace).get("leader") == to, f"{to} leads", 10)


def status(lab: Lab, namespace: str) -> dict[str, Any]:
    return lab.status_of("raft", NAME, namespace)


def read_condition(lab: Lab, namespace: str, condition: str) -> tuple[str, str, str]:
    """A condition's status, reason and message."""
    found = lab.condition("raft", NAME, condition, namespace) or {}
    return found.get("status", ""), found.get("reason", ""), found.get("message", "")


def holds_now(lab: Lab, namespace: str, *conditions: str) -> bool:
    """Returns whether all these conditions are True for the newest spec."""
    found = lab.object("raft", NAME, namespace)
    assert found is not None
    known = {condition["type"]: condition for condition in found["status"]["conditions"]}
    return all(
        known[kind]["status"] == "True"
        and known[kind]["observedGeneration"] == found["metadata"]["generation"]
        for kind in conditions
    )


def is_settled(lab: Lab, namespace: str, members: int) -> bool:
    """Returns whether the cluster has `members` voters, all of them serve, and no change is under way."""
    return (
        holds_now(lab, namespace, "MembershipSettled", "Ready", "RolledOut")
        and status(lab, namespace)["readyMembers"] == f"{members}/{members}"
    )


def pods(lab: Lab, namespace: str) -> dict[str, dict[str, Any]]:
    """Returns the members' pods that are not terminating, by name."""
    found = lab.objects("pods", namespace, f"app.kubernetes.io/name=raft,app.kubernetes.io/instance={NAME}")
    return {pod["metadata"]["name"]: pod for pod in found if not pod["metadata"].get("deletionTimestamp")}


def uids(lab: Lab, namespace: str) -> dict[str, str]:
    """Returns the UID of each member's pod, by the pod's name."""
    return {name: pod["metadata"]["uid"] for name, pod in pods(lab, namespace).items()}


def claims(lab: Lab, namespace: str) -> dict[str, str]:
    """Returns the UID of each volume claim, by its name."""
    found = lab.objects("persistentvolumeclaims", namespace)
    return {claim["metadata"]["name"]: claim["metadata"]["uid"] for claim in found}


def events(lab: Lab, namespace: str, reason: str = "") -> list[str]:
    """Returns the messages of the cluster's Events with this reason.

    Without a reason, returns all Events' reasons.
    """
    found = [
        event
        for event in lab.objects("events", namespace)
        if event["involvedObject"]["kind"] == "RaftCluster"
    ]
    if not reason:
        return [event["reason"] for event in found]
    return [event["message"] for event in found if event["reason"] == reason]


def begin_load(lab: Lab, namespace: str, operations_per_second: int = 150) -> None:
    """Starts clients whose every operation is recorded, and waits until they have been served."""
    arrival = {"mode": "constantRate", "operationsPerSecond": operations_per_second}
    lab.put(namespace, LOAD | {"spec": LOAD["spec"] | {"arrival": arrival}})
    running = lambda: lab.status_of("loadtest", NAME, namespace).get("phase") == "Running"  # noqa: E731
    wait_until(running, "the load runs", 60)
    wait_until(lambda: load_status(lab, namespace)["ok"] > 300, "it has written", 30)


def load_status(lab: Lab, namespace: str) -> dict[str, Any]:
    found: dict[str, Any] = lab.kube().get(_load(namespace, "/faultlab/status"))
    return found


def more_load(lab: Lab, namespace: str, operations: int) -> None:
    """Waits until `operations` more operations of the load have been served."""
    wanted = load_status(lab, namespace)["ok"] + operations
    wait_until(lambda: load_status(lab, namespace)["ok"] > wanted, "the load goes on", 60)


def history(lab: Lab, namespace: str, file: Path) -> list[Event]:
    """Ends the load, with the final reads, and fetches what its clients saw."""
    operator = OperatorPod(lab.kube())
    operator.await_ready(print)
    headers = CLI_HEADERS | {TOKEN_HEADER: operator.read_token()}
    pods = lab.kube().list_objects(
        f"/api/v1/namespaces/{SYSTEM_NAMESPACE}/pods", params={"labelSelector": SELECTOR}
    )
    (pod,) = (pod["metadata"]["name"] for pod in pods if "deletionTimestamp" not in pod["metadata"])
    # A load answers only the operator, so these requests go through its proxy.
    routes = build_pod_proxy_path(SYSTEM_NAMESPACE, pod, LOAD_PORT, f"/{namespace}/{NAME}-load/faultlab")
    lab.kube().request("POST", f"{routes}/finish", headers=headers)
    wait_until(lambda: load_status(lab, namespace)["phase"] == "finished", "the load is done", 60)
    with (
        lab.kube().stream(f"{routes}/history", headers=headers, timeout=60) as answer,
        file.open("wb") as out,
    ):
        for chunk in answer.iter_bytes():
            out.write(chunk)
    return list(read_events(file))


def assert_nothing_was_lost(lab: Lab, namespace: str, folder: Path, acknowledged: int) -> None:
    """Ends the load, and asserts that its history is long enough and has an order in which no acknowledged
    write is missing.
    """
    seen = history(lab, namespace, folder / "history.ndjson")
    found = load_status(lab, namespace)
    assert found["unread"] == 0, "every key was read once more"
    written = sum(event.type == "ok" and event.f != "read" for event in seen)
    assert written > acknowledged, found
    result = check(seen, "mixed", time_limit_s=60)
    assert result.result == "valid", result.message


def _load(namespace: str, path: str) -> str:
    return build_pod_proxy_path(namespace, f"{NAME}-load", LOAD_PORT, path)
