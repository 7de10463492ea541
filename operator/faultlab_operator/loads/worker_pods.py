"""Keeps the worker pods of a LoadTest, and says what is wrong with them.

A worker pod is a copy of its running master, so both have the same image, files and Secrets, whatever has
changed since. It belongs to that master and ends with it. A standing load replaces a worker pod that it
loses. Any other load creates them once, because the history must show what was lost with each.
"""

from collections.abc import Collection
from typing import Final, NamedTuple

from faultlab.contract.load import MASTER_HOST, TOKEN_DIGEST, LoadStatus
from faultlab.contract.ports import MASTER_PORT
from faultlab_kube.objects import get_annotations, get_status, has_ended
from faultlab_operator.children.common import (
    CONFIG_HASH,
    Object,
    build_child_labels,
    build_child_metadata,
    build_selector_labels,
    compute_digest,
)
from faultlab_operator.children.ownership import get_controller_uid, is_terminating
from faultlab_operator.children.scheduling import schedule_pod, spread_members
from faultlab_operator.children.standing_pod import delete_if_node_lost, delete_if_obsolete, keep_pod
from faultlab_operator.common.containers import get_container_spec
from faultlab_operator.common.load_pods import list_worker_pod_names
from faultlab_operator.common.pod_problems import find_pod_problem
from faultlab_operator.core import cache
from faultlab_operator.errors import Blocked, Refused
from faultlab_operator.loads.pod import APP, build_load_resources
from faultlab_operator.loads.resource import LoadTest
from faultlab_operator.loads.status import describe_pod_end, get_termination, has_exited_by_itself
from faultlab_operator.services import Services

COMPONENT: Final = "load-worker"
WORKER_LOST: Final = "WorkerLost"
TERMINATION_GRACE_S: Final = 30
"""Enough for the longest operation to end, and for the master to collect the rest of the history."""
_SHARED_FIELDS: Final = (
    "automountServiceAccountToken",
    "enableServiceLinks",
    "restartPolicy",
    "securityContext",
)
_MESH_ANNOTATIONS: Final = {
    "traffic.sidecar.istio.io/excludeOutboundPorts": str(MASTER_PORT),
    "config.linkerd.io/skip-outbound-ports": str(MASTER_PORT),
}
"""The link to the master is encrypted already, and a proxy would distort the measurement of the clocks."""


class WorkerProblem(NamedTuple):
    """Why a load lacks a worker pod, as the reason and message of its Ready condition."""

    reason: str
    message: str
    is_final: bool = False
    """Whether a load that has not begun must give up."""


def build_worker_pod(load: LoadTest, master: cache.Object, name: str) -> Object:
    """Returns the manifest of a worker pod for this running master, with the load's own scheduling fields."""
    spec = load.spec
    original = get_container_spec(master, "load")
    container = {key: value for key, value in original.items() if key not in ("ports", "readinessProbe")}
    env = [variable for variable in original["env"] if variable["name"] != TOKEN_DIGEST]
    container["env"] = [*env, {"name": MASTER_HOST, "value": get_status(master)["podIP"]}]
    container["resources"] = build_load_resources(spec, spec.workers)
    # A webhook that has added a sidecar and its volumes to the master adds them here too.
    mounted = {mount["name"] for mount in container["volumeMounts"]}
    pod = {field: master["spec"][field] for field in _SHARED_FIELDS}
    pod["terminationGracePeriodSeconds"] = TERMINATION_GRACE_S
    pod["containers"] = [container]
    pod["volumes"] = [volume for volume in master["spec"]["volumes"] if volume["name"] in mounted]
    selector = build_selector_labels(APP, COMPONENT, load.metadata.name)
    labels = build_child_labels(APP, COMPONENT, load.metadata.name, spec.system.kind, spec.system.name)
    metadata = build_child_metadata(name, "LoadTest", load.metadata, labels)
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {**metadata, "annotations": dict(_MESH_ANNOTATIONS)},
        "spec": spread_members(schedule_pod(pod, spec, selector), selector),
    }


async def keep_worker_pods(
    services: Services, load: LoadTest, master: cache.Object, status: LoadStatus | None
) -> WorkerProblem | None:
    """Creates, replaces and deletes worker pods as the spec demands, and sets `load.status.worker_pods`.

    `status` is the master's, if it has answered. Returns the worst problem, if any. Raises KubeError.
    """
    names = list_worker_pod_names(load.metadata.name, load.spec.worker_pods)
    if not names or not get_status(master).get("podIP"):
        return None
    pods = await delete_worker_pods(services, load, keep=names)
    revision = compute_digest(master["metadata"]["uid"], get_status(master)["podIP"])
    problems: list[WorkerProblem | None] = []
    for name in names:
        if name in pods:
            problems.append(await _follow_worker_pod(services, load, pods[name], revision))
        elif load.status.worker_pods is not None and not load.is_standing:
            problems.append(WorkerProblem(WORKER_LOST, f"the worker pod {name} was deleted", is_final=True))
        elif problem := await _create_worker_pod(services, load, master, name, revision):
            return problem
    processes = [worker.pod for worker in status.workers if not worker.is_lost] if status else []
    joined = sum(processes.count(name) >= load.spec.workers for name in names)
    load.status.worker_pods = joined
    if status is not None and joined < len(names):
        message = f"{joined} of {len(names)} worker pods are connected to the master"
        problems.append(WorkerProblem("WorkersMissing", message))
    return max(filter(None, problems), key=lambda problem: problem.is_final, default=None)


async def delete_worker_pods(
    services: Services, load: LoadTest, keep: Collection[str] = ()
) -> dict[str, cache.Object]:
    """Deletes the load's worker pods, and returns those that it has kept, by name. Raises KubeError.

    Besides those in `keep`, a load that has failed keeps the pods that have ended, for their logs.
    """
    namespace = load.metadata.namespace
    selector = build_selector_labels(APP, COMPONENT, load.metadata.name)
    kept: dict[str, cache.Object] = {}
    for pod in services.cache.list("Pod", namespace, selector):
        metadata = pod["metadata"]
        if get_controller_uid(pod) != load.metadata.uid:
            continue
        if metadata["name"] in keep or (load.status.phase == "Failed" and has_ended(pod)):
            kept[metadata["name"]] = pod
        elif not await delete_if_node_lost(services, pod) and not is_terminating(pod):
            await services.kube.delete("Pod", namespace, metadata["name"], uid=metadata["uid"])
    return kept


async def _create_worker_pod(
    services: Services, load: LoadTest, master: cache.Object, name: str, revision: str
) -> WorkerProblem | None:
    """Creates a worker pod, or returns what prevents that."""
    if services.cache.get("Pod", load.metadata.namespace, name) is not None:
        return WorkerProblem(
            "WaitingForPredecessor", f"an earlier pod {name} is still there; it must go first"
        )
    try:
        await keep_pod(services, build_worker_pod(load, master, name), revision, is_standing=load.is_standing)
    except Refused as error:
        return WorkerProblem("ChildRefused", f"the API server refused a worker pod: {error}")
    except Blocked as error:
        return WorkerProblem(error.reason, str(error), is_final=load.metadata.belongs_to_scenario)
    return None


async def _follow_worker_pod(
    services: Services, load: LoadTest, pod: cache.Object, revision: str
) -> WorkerProblem | None:
    """Deletes a standing load's worker pod if it needs a successor, and returns the pod's problem, if any."""
    name = pod["metadata"]["name"]
    # A worker that has lost its master exits with 0.
    has_failed = has_exited_by_itself(pod) and get_termination(pod)["exitCode"] != 0
    if has_failed and get_annotations(pod).get(CONFIG_HASH) == revision:
        return WorkerProblem("WorkerFailed", f"worker pod {name}: {describe_pod_end(pod)}", is_final=True)
    if load.is_standing and (
        await delete_if_node_lost(services, pod) or await delete_if_obsolete(services, pod, revision)
    ):
        return WorkerProblem(WORKER_LOST, f"the worker pod {name} is replaced")
    if has_ended(pod) or is_terminating(pod):
        ending = describe_pod_end(pod) if has_ended(pod) else "it was deleted"
        return WorkerProblem(WORKER_LOST, f"worker pod {name}: {ending}", is_final=not load.is_standing)
    if problem := find_pod_problem(pod):
        # Somebody may still repair it, but a run must not wait for that.
        is_final = problem.is_permanent(services.clock.now()) and load.metadata.belongs_to_scenario
        return WorkerProblem("PodCannotStart", f"a worker pod cannot start: {problem.message}", is_final)
    return None
