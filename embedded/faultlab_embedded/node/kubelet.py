"""The kubelet: admits every pod, runs it and reports its status.

The package's docstring lists its features.
"""

import asyncio
import shutil
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Sequence
from datetime import datetime
from functools import partial
from typing import Any

from faultlab_embedded.kinds.podspec import list_container_statuses
from faultlab_embedded.node import logs
from faultlab_embedded.node.container import ContainerRunner
from faultlab_embedded.node.context import NodeContext
from faultlab_embedded.node.node_object import NodeObject
from faultlab_embedded.node.paths import NODE_NAME
from faultlab_embedded.node.pod import PodWorker
from faultlab_embedded.node.runtime.launch import StartFailed
from faultlab_embedded.node.scheduler import schedule
from faultlab_embedded.node.static import StaticPods
from faultlab_embedded.remote.sessions import Program
from faultlab_embedded.store.errors import BadRequest, InternalError, ServiceUnavailable
from faultlab_embedded.store.log import Record
from faultlab_embedded.store.registry import Registry
from faultlab_embedded.tasks import start_task
from faultlab_kube.objects import Object, get_phase

Handler = Callable[[str, Object], Awaitable[None] | None]
_FINAL_PHASES = ("Succeeded", "Failed")
_FORCED_GRACE_S = 2.0


async def watch_with(registry: Registry, resource: str, handler: Handler) -> None:
    """Passes every watch event of a resource to `handler`, until cancelled."""
    async for event, obj in registry.watch(resource):
        result = handler(event, obj)
        if result is not None:
            await result


class Kubelet:
    """Runs all pods of the registry, and serves as the API server's `NodeBackend`.

    Call `start` and `shut_down` once each.
    """

    def __init__(self, context: NodeContext, static_pods: Sequence[Object]) -> None:
        self._context = context
        self._registry = context.registry
        self._workers: dict[str, PodWorker] = {}
        self._worker_tasks: dict[str, asyncio.Task[None]] = {}
        self._tasks: list[asyncio.Task[None]] = []
        self._static = StaticPods(context.registry, static_pods)
        self._node = NodeObject(context.registry, context.address)
        self._stopping = False

    # Lifecycle

    def start(self) -> None:
        """Removes the previous run's leftovers, registers the node, and creates the static pods.

        Starts the watches, the Service proxy and the heartbeat in the background.
        """
        self._sweep()
        self._node.register()
        self._static.create()
        self._spawn(
            watch_with(self._registry, "services", partial(self._context.proxy.on_service_event, "services"))
        )
        self._spawn(watch_with(self._registry, "endpoints", self._on_endpoints_event))
        self._spawn(self._context.proxy.run())
        self._spawn(watch_with(self._registry, "persistentvolumeclaims", self._context.claims.on_claim_event))
        for resource in ("configmaps", "secrets"):
            self._spawn(watch_with(self._registry, resource, self._make_source_handler(resource)))
        self._spawn(watch_with(self._registry, "pods", self._on_pod_event))
        self._spawn(self._node.run_heartbeat())

    async def wait_for_static_pods(self) -> None:
        """Waits until every static pod has begun; see `PodWorker.has_begun`."""
        if self._have_static_pods_begun():
            return
        async for _ in self._registry.watch("pods"):  # every change of a container changes its pod
            if self._have_static_pods_begun():
                return

    async def shut_down(self, grace_s: float) -> None:
        """Stops all pods within about `grace_s` seconds. Their objects remain for the world's next start."""
        self._stopping = True
        for task in self._tasks:
            task.cancel()
        for worker in self._workers.values():
            worker.stop(grace_s, keep_object=True)
        if self._worker_tasks:
            await asyncio.wait(self._worker_tasks.values(), timeout=grace_s + 1.0)

    def _spawn(self, work: Coroutine[Any, Any, None]) -> None:
        """Starts the coroutine as a background task, and adds the task to the node's tasks."""
        self._tasks.append(start_task(work, "a task of the node"))

    def _have_static_pods_begun(self) -> bool:
        """Returns whether every static pod has a worker that has begun."""
        running = {(worker.namespace, worker.name) for worker in self._workers.values() if worker.has_begun()}
        return self._static.names <= running

    def _sweep(self) -> None:
        """Cleans up after the world's previous run: files of pods that no longer exist, and pods that had
        ended and were being deleted."""
        for pod in self._registry.list("pods"):
            meta = pod["metadata"]
            if "deletionTimestamp" in meta and get_phase(pod) in _FINAL_PHASES:
                self._registry.delete("pods", meta["namespace"], meta["name"], grace_seconds=0)
        pod_uids = {pod["metadata"]["uid"] for pod in self._registry.list("pods")}
        self._context.claims.sweep()
        for folder in ("pods", "logs"):
            root = self._context.home / folder
            if root.is_dir():
                for directory in root.iterdir():
                    if directory.name.rpartition("_")[2] not in pod_uids:
                        shutil.rmtree(directory, ignore_errors=True)

    # Events

    def _on_endpoints_event(self, event: str, obj: Object) -> None:
        """Passes a change of Endpoints on to the hosts files and to the Service proxy."""
        self._context.hosts.on_endpoints_event(event, obj)
        self._context.proxy.on_service_event("endpoints", event, obj)

    def _make_source_handler(self, resource: str) -> Handler:
        """Returns a watch handler that tells a namespace's pods when a `resource` is added or changed."""

        def on_change(event: str, obj: Object) -> None:
            if event == "DELETED":
                return
            for worker in list(self._workers.values()):
                if worker.namespace == obj["metadata"]["namespace"]:
                    worker.on_source_changed(resource, obj["metadata"]["name"])

        return on_change

    def _on_pod_event(self, event: str, pod: Object) -> None:
        """Informs the Service proxy, and then stops, updates, schedules or admits the pod."""
        meta = pod["metadata"]
        worker = self._workers.get(meta["uid"])
        self._context.proxy.on_pod_event(event, pod)
        if event == "DELETED":
            self._on_pod_deleted(pod, worker)
        elif worker is not None:
            worker.update(pod)
        elif not pod["spec"].get("nodeName"):
            schedule(self._registry, self._context.recorder, self._node, pod)
        elif pod["spec"]["nodeName"] == NODE_NAME:
            self._admit(pod)

    def _on_pod_deleted(self, pod: Object, worker: PodWorker | None) -> None:
        """Stops a deleted pod's worker or else removes its logs, and lets a static pod be recreated."""
        if worker is not None:
            # Even after a forced deletion, kubelet gives the containers a moment to act on SIGTERM.
            worker.stop(min(_FORCED_GRACE_S, pod["spec"].get("terminationGracePeriodSeconds", 30)))
        else:
            self._remove_logs(pod)
        self._static.on_pod_deleted(pod)

    def _remove_logs(self, pod: Object) -> None:
        """Deletes the pod's log directory in a background thread."""
        meta = pod["metadata"]
        directory = self._context.get_log_directory(meta["namespace"], meta["name"], meta["uid"])
        asyncio.get_running_loop().run_in_executor(None, shutil.rmtree, directory, True)

    def _admit(self, pod: Object) -> None:
        """Starts a worker for a pod that is bound to this node, unless the pod has already finished."""
        if self._stopping or get_phase(pod) in _FINAL_PHASES:
            return
        uid = pod["metadata"]["uid"]
        worker = self._workers[uid] = PodWorker(self._context, pod)
        task = self._worker_tasks[uid] = asyncio.create_task(worker.run())
        task.add_done_callback(lambda _: self._on_worker_done(worker))
        if "deletionTimestamp" in pod["metadata"]:
            worker.stop(0)

    def _on_worker_done(self, worker: PodWorker) -> None:
        """Forgets a finished worker, and removes its pod's logs unless the node is stopping."""
        self._worker_tasks.pop(worker.uid, None)
        self._workers.pop(worker.uid, None)
        if not self._stopping:
            self._remove_logs(
                {"metadata": {"namespace": worker.namespace, "name": worker.name, "uid": worker.uid}}
            )

    # NodeBackend

    async def stream_logs(
        self,
        namespace: str,
        name: str,
        container: str,
        *,
        follow: bool,
        tail_lines: int | None,
        previous: bool,
        timestamps: bool,
        since: datetime | None,
    ) -> AsyncIterator[bytes]:
        """Yields the output of a container's current or previous run; see `NodeBackend.logs`.

        Raises BadRequest if there is no such run yet.
        """
        record = self._registry.get_record("pods", namespace, name)
        directory = self._context.get_log_directory(namespace, name, record.uid) / container
        runs = sorted(int(file.stem) for file in directory.glob("*.log"))
        worker = self._workers.get(record.uid)
        runner = worker.find_runner(container) if worker else None
        if runner:
            # A run's log file exists before the status counts the run, and clients rely on the status.
            runs = [run for run in runs if run <= runner.state.restarts]
        if len(runs) < (2 if previous else 1):
            subject = (
                f'previous terminated container "{container}"' if previous else f'container "{container}"'
            )
            raise BadRequest(
                f'{subject} in pod "{name}" is waiting to start: {_get_waiting_reason(record, container)}'
            )
        path = directory / f"{runs[-2 if previous else -1]}.log"
        open_log = runner.log if runner and runner.log and runner.log.path == path else None
        lines = logs.read(
            path, open_log, follow=follow, tail_lines=tail_lines, timestamps=timestamps, since=since
        )
        async for chunk in lines:
            yield chunk

    def get_container(self, namespace: str, pod: str, container: str) -> ContainerAccess:
        """Returns access to a running container. Raises BadRequest with the reason if it is not running."""
        record = self._registry.get_record("pods", namespace, pod)
        worker = self._workers.get(record.uid)
        runner = worker.find_runner(container) if worker else None
        if runner is None or not runner.state.running:
            raise BadRequest(
                f'container "{container}" in pod "{pod}" is not running: '
                f"{_get_not_running_reason(record, container)}"
            )
        return ContainerAccess(runner)

    def get_pod(self, namespace: str, pod: str) -> PodWorker:
        """Returns a running pod's worker, to reach its ports. Raises NotFound or ServiceUnavailable."""
        found = self._registry.get("pods", namespace, pod)
        worker = self._workers.get(found["metadata"]["uid"])
        if worker is None or not worker.reachable:
            raise ServiceUnavailable(
                f'pod "{pod}" in namespace "{namespace}" has no address: it is not running'
            )
        return worker

    def get_pod_address(self, namespace: str, pod: str) -> str:
        """Returns the pod's address. Raises NotFound, or ServiceUnavailable if it currently has none."""
        return self.get_pod(namespace, pod).address


def _get_waiting_reason(record: Record, container: str) -> str:
    """Returns the reason in a container's status for why it has not run yet."""
    waiting = _get_container_state(record, container).get("waiting") or {}
    return str(waiting.get("reason") or "it has not run before")


def _get_not_running_reason(record: Record, container: str) -> str:
    """Returns the reason in a container's status for why it is not running now."""
    state = _get_container_state(record, container)
    return str((state.get("waiting") or state.get("terminated") or {}).get("reason") or "it is being started")


def _get_container_state(record: Record, container: str) -> Object:
    """Returns the named container's state in the pod's status, or PodInitializing if it has none."""
    for container_status in list_container_statuses(record.decode()):
        if container_status["name"] == container:
            return dict(container_status["state"])
    return {"waiting": {"reason": "PodInitializing"}}


class ContainerAccess:
    """Implements exec and attach for one running container."""

    def __init__(self, runner: ContainerRunner) -> None:
        self._runner = runner

    async def execute(self, command: Sequence[str], *, stdin: bool, terminal: bool) -> Program:
        """Starts a command in the container. Raises InternalError, worded as by a container runtime."""
        try:
            return await self._runner.execute_interactive(list(command), stdin=stdin, terminal=terminal)
        except (StartFailed, OSError) as error:
            raise _make_error("executing command in", error) from error

    async def attach(self) -> Program:
        """Attaches to the container's main process. Raises InternalError."""
        try:
            return self._runner.attach()
        except StartFailed as error:
            raise _make_error("attaching to", error) from error


def _make_error(action: str, error: Exception) -> InternalError:
    """Returns an InternalError that says "error <action> container", followed by the cause."""
    message = f"error {action} container: {error}"
    return InternalError(f"Internal error occurred: {message}", details={"causes": [{"message": message}]})
