"""Proves, before a copy's first pod starts, that it cannot reach systems of the user's.

Searching the settings for hosts would miss an address in code or in an image. Silence alone could have any
cause, so one pod calls one listener before and after the policy. The listener is in the copy's namespace, so
the proof sends nothing to anybody else's address.
"""

import time
from collections.abc import Callable
from contextlib import ExitStack
from typing import Final

from faultlab.contract.labels import SCENARIO
from faultlab.text import join_names
from faultlab_cli.cluster.kube import Document, Kube
from faultlab_cli.errors import CliError
from faultlab_operator.common.readiness import is_pod_ready
from faultlab_operator.faults.pods import get_addresses
from faultlab_operator.kube.resources import MANAGED_BY
from faultlab_search.compose.pods import Pods, get_container_status
from faultlab_search.compose.translation import SERVICE_LABEL
from faultlab_search.compose.volumes import build_manifest

COPY_LABEL: Final = "faultlab.dev/copy"
"""Marks the namespace of a copy."""
LISTENER_LABEL: Final = "faultlab.dev/outside"
"""Marks the one pod of a copy's namespace that the policy treats as the outside."""
LISTENER: Final = "faultlab-listener"
CALLER: Final = "faultlab-caller"
PORT: Final = 8000
START_TIMEOUT_S: Final = 180
ENFORCEMENT_TIMEOUT_S: Final = 30
"""How long a network plugin may take to apply a new policy."""
POLL_INTERVAL_S: Final = 0.5
SILENT_CALLS: Final = 3
CALL_SCRIPT: Final = """
import http.client, sys, time
def answers(address):
    try:
        connection = http.client.HTTPConnection(address, int(sys.argv[1]), timeout=1)
        connection.request("HEAD", "/")
        return connection.getresponse().status == 200
    except (OSError, http.client.HTTPException):
        return False
for _ in range(2000):
    print("answered" if any(map(answers, sys.argv[2:])) else "silent", flush=True)
    time.sleep(0.25)
"""
"""Calls a port at some addresses. A handshake would not do, because a mesh's proxy accepts every one."""


class NotIsolated(CliError):
    """The copy might reach real systems, and the user has not permitted that."""

    def __init__(self, reason: str) -> None:
        super().__init__(
            f"the copy was not started, because {reason}. Add --allow-outside if its services may reach "
            "every system that their settings and code name, such as a real database"
        )


def build_egress_policy(lab_namespace: str) -> Document:
    """Returns the NetworkPolicy for a copy's services.

    It restricts no other pod, because the manifests may be applied beside other workloads.
    """
    # The load and the receivers of the faults' probes are in the copy's namespace too.
    copy = {"podSelector": {"matchExpressions": [{"key": LISTENER_LABEL, "operator": "DoesNotExist"}]}}
    lab = {
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": lab_namespace}},
        "podSelector": {"matchLabels": {"app.kubernetes.io/part-of": "faultlab"}},
    }
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": {"name": "compose-egress"},
        "spec": {
            "podSelector": {"matchExpressions": [{"key": SERVICE_LABEL, "operator": "Exists"}]},
            "policyTypes": ["Egress"],
            "egress": [
                {"to": [copy, lab]},
                # A resolver may be a pod, or a cache on the node.
                {"ports": [{"protocol": "UDP", "port": 53}, {"protocol": "TCP", "port": 53}]},
            ],
        },
    }


def check_world_is_unshared(kube: Kube, lab_namespace: str) -> None:
    """Raises NotIsolated if the embedded world, which enforces no policy, has pods of the user's."""
    exempt = {lab_namespace}
    for namespace in kube.list_objects("/api/v1/namespaces"):
        metadata = namespace["metadata"]
        if COPY_LABEL in metadata.get("labels", {}) or "deletionTimestamp" in metadata:
            exempt.add(metadata["name"])
    reachable = []
    for pod in kube.list_objects("/api/v1/pods"):
        metadata = pod["metadata"]
        labels = metadata.get("labels", {})
        is_labs = (
            metadata["namespace"] in exempt or SCENARIO in labels or labels.get(MANAGED_BY) == "faultlab"
        )
        if not is_labs and pod.get("status", {}).get("phase") not in ("Succeeded", "Failed"):
            reachable.append(f"{metadata['namespace']}/{metadata['name']}")
    if reachable:
        raise NotIsolated(
            f"it could reach your other pods in the embedded world ({join_names(reachable, limit=3)}). "
            "An empty folder as FAULTLAB_HOME gives it a world of its own"
        )


def enforce_policy(pods: Pods, policy: Document, lab_image: str) -> None:
    """Applies the policy, and proves that it cuts a pod off from a listener that has answered that pod.

    Raises NotIsolated without that proof, and CliError.
    """
    kube = pods.kube
    with ExitStack() as cleanup:

        def start(name: str, label: str, *arguments: str, **fields: object) -> Document:
            container = {"name": name, "image": lab_image, "command": ["python", *arguments], **fields}
            spec = {
                "containers": [container | {"imagePullPolicy": "IfNotPresent"}],
                "restartPolicy": "Never",
                "terminationGracePeriodSeconds": 1,
                "automountServiceAccountToken": False,
            }
            manifest = build_manifest("Pod", name, spec=spec)
            manifest["metadata"]["labels"] = {label: name}
            kube.apply(manifest, pods.namespace)
            cleanup.callback(kube.delete, f"{pods.path}/{name}")
            if not _wait_for(lambda: is_pod_ready(kube.get(f"{pods.path}/{name}")), START_TIMEOUT_S):
                status = get_container_status(kube.get(f"{pods.path}/{name}")).get("state", "it has no node")
                raise NotIsolated(f"the pod {name}, which tests its isolation, does not start ({status})")
            return dict(kube.get(f"{pods.path}/{name}"))

        probe = {"httpGet": {"port": PORT}, "periodSeconds": 1, "failureThreshold": 1}
        listener = start(LISTENER, LISTENER_LABEL, "-m", "http.server", str(PORT), readinessProbe=probe)
        caller = start(CALLER, SERVICE_LABEL, "-c", CALL_SCRIPT, str(PORT), *get_addresses(listener))

        def await_calls(*outcomes: str) -> bool:
            return _wait_for(
                lambda: tuple(pods.read_log(caller, CALLER)[-len(outcomes) :]) == outcomes,
                ENFORCEMENT_TIMEOUT_S,
            )

        if not await_calls("answered"):
            raise NotIsolated("the lab's listener gives no answer even without the copy's NetworkPolicy")
        kube.apply(policy, pods.namespace)
        if not await_calls(*["silent"] * SILENT_CALLS):
            raise NotIsolated("the cluster does not enforce its NetworkPolicy")
        if not is_pod_ready(kube.get(f"{pods.path}/{LISTENER}")):
            raise NotIsolated("the lab's listener failed while it tested the copy's NetworkPolicy")
    # Policies add up, and some clusters put their own into each new namespace.
    for other in kube.list_objects(f"/apis/networking.k8s.io/v1/namespaces/{pods.namespace}/networkpolicies"):
        if other["spec"].get("egress") and other["metadata"]["name"] != policy["metadata"]["name"]:
            raise NotIsolated(f"the cluster's NetworkPolicy {other['metadata']['name']} permits more egress")


def _wait_for(condition: Callable[[], bool], timeout_s: float) -> bool:
    """Returns whether the condition came true in time."""
    deadline = time.monotonic() + timeout_s
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(POLL_INTERVAL_S)
    return True
