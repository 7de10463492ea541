"""One pod on the node: volumes, sandbox, init containers, sidecars, containers, and cleanup."""

import asyncio
import logging
from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from faultlab_embedded.kinds.podspec import is_sidecar
from faultlab_embedded.network import names
from faultlab_embedded.network.bridge import NetworkError, Sandbox
from faultlab_embedded.network.dial import dial
from faultlab_embedded.node.container import ContainerRunner
from faultlab_embedded.node.context import NodeContext
from faultlab_embedded.node.environment import ConfigError
from faultlab_embedded.node.runtime.rootfs import Bind
from faultlab_embedded.node.status import DEADLINE_EXCEEDED, ContainerState, build_pod_status
from faultlab_embedded.node.storage.volumes import PodVolumes
from faultlab_embedded.schema.times import now_rfc3339
from faultlab_embedded.store.errors import ApiError
from faultlab_kube.objects import Object

_RETRY_S = 1.0
log = logging.getLogger(__name__)


class PodWorker:
    """Runs one pod (one uid) from start to end. `run` never raises.

    Invariants: a uid has one worker, and no container outlives its worker.
    """

    def __init__(self, context: NodeContext, pod: Object) -> None:
        self._context = context
        self._pod: dict[str, Any] = dict(pod)
        meta = pod["metadata"]
        self.namespace = meta["namespace"]
        self.name = meta["name"]
        self.uid = meta["uid"]
        self._volumes = PodVolumes(
            context.home,
            context.run / "memory",
            pod,
            self.lookup,
            lambda claim: context.claims.acquire(self.namespace, claim, self.uid),
            context.access,
        )
        self._sandbox: Sandbox | None = None
        self._etc_binds: list[Bind] = []
        spec = pod["spec"]
        policy = spec.get("restartPolicy") or "Always"
        init_policy = "Never" if policy == "Never" else "OnFailure"
        self._init = [
            ContainerRunner(
                context, self, container, "Always" if is_sidecar(container) else init_policy, init=True
            )
            for container in spec.get("initContainers") or ()
        ]
        self._main = [ContainerRunner(context, self, container, policy) for container in spec["containers"]]
        self._stop_requested = asyncio.Event()
        """Set once no further container may start."""
        self._deleted = asyncio.Event()
        self._deadline: asyncio.TimerHandle | None = None
        self._expired = False
        self._network_removed = asyncio.Event()
        self._sources_changed = asyncio.Event()
        self._is_source_missing = False
        """Whether a volume's source does not exist yet."""
        self._keep_object = False
        self._start_time = (pod.get("status") or {}).get("startTime") or now_rfc3339()
        self._last_written: tuple[dict[str, Any], str] | None = None
        """The last status, and the pod's version after it was written."""
        self._publishing = False
        self._pod_ip = ""
        self._more_ips: Sequence[str] = ()

    # The interface for containers

    @property
    def pod(self) -> Object:
        """The pod with its address, which its stored status may not have yet."""
        status = {**(self._pod.get("status") or {}), "podIP": self._pod_ip, "hostIP": self._context.address}
        status["podIPs"] = [{"ip": address} for address in (self._pod_ip, *self._more_ips)]
        return {**self._pod, "status": status}

    @property
    def namespaces(self) -> Mapping[str, int]:
        """The descriptors of the sandbox's namespaces; empty with hostNetwork."""
        return self._sandbox.namespaces if self._sandbox else {}

    @property
    def address(self) -> str:
        """The pod's address; empty until it has a sandbox."""
        return self._pod_ip

    @property
    def reachable(self) -> bool:
        """Whether the pod currently has its address."""
        return bool(self._pod_ip) and not self._network_removed.is_set()

    async def connect(self, port: int) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        """Connects to a port on the loopback that the pod's containers share. Raises OSError."""
        if not self.reachable:
            raise ConnectionError("the pod is not running")
        network = self._sandbox.namespaces["net"] if self._sandbox else None
        return await asyncio.open_connection(sock=await dial(network, port))

    async def wait_until_gone(self) -> None:
        """Waits until the pod has lost its network."""
        await self._network_removed.wait()

    def lookup(self, resource: str, name: str) -> Object | None:
        """Returns an object from the pod's namespace, or None."""
        found = self._context.registry.find(resource, self.namespace, name)
        return found.decode() if found else None

    def build_binds(self, container: Object, env: Mapping[str, str]) -> list[Bind]:
        """Returns the bind mounts for a container's volumes and for the pod's files in /etc."""
        volumes = self._volumes.build_binds(self._pod, container, env)
        mounted_paths = {bind.target.rstrip("/") for bind in volumes}
        return [*(bind for bind in self._etc_binds if bind.target not in mounted_paths), *volumes]

    def image_directory(self, container: str) -> Path:
        """Returns the directory on the node for the files that the container's image provides."""
        return self._volumes.image_directory(container)

    def termination_log(self, container: str) -> Path:
        """Returns the path on the node of the file that holds the container's termination message."""
        return self._volumes.termination_log(container)

    def schedule_status_update(self) -> None:
        """Writes the status soon; changes that come together are written together."""
        if not self._publishing:
            self._publishing = True
            asyncio.get_running_loop().call_soon(self._write_status)

    # Calls from the node

    def update(self, pod: Object) -> None:
        """Adopts a newer version of the pod's object, and schedules a status update.

        Stops the pod if it is being deleted, and otherwise refreshes its volumes.
        """
        if int(pod["metadata"]["resourceVersion"]) < int(self._pod["metadata"]["resourceVersion"]):
            return  # Writing the status has already shown a later state.
        self._pod = dict(pod)
        self.schedule_status_update()  # Also follows the spec and the readiness gates.
        if "deletionTimestamp" in pod["metadata"]:
            self.stop(float(pod["metadata"].get("deletionGracePeriodSeconds") or 0))
        elif self._etc_binds:
            self._volumes.refresh(self.pod)

    def on_source_changed(self, resource: str, name: str) -> None:
        """Refreshes the volumes after a ConfigMap or Secret of the pod's namespace has changed."""
        self._sources_changed.set()
        if self._etc_binds and self._volumes.refers_to(self._pod, resource, name):
            self._volumes.refresh(self.pod)

    def stop(self, grace_s: float, *, keep_object: bool = False) -> None:
        """Stops the pod: SIGTERM now, SIGKILL after the grace period. A later call can only shorten the
        period.

        `keep_object` is for a shutdown of the world: the pod stays in the API, and runs again on the next
        start.
        """
        self._keep_object = self._keep_object or keep_object
        self._stop_requested.set()
        self._deleted.set()
        self._stop_containers(grace_s)

    def find_runner(self, container: str) -> ContainerRunner | None:
        """Returns the object that runs the pod's container or init container with this name, or None if there
        is no such container.
        """
        for runner in (*self._init, *self._main):
            if runner.state.name == container:
                return runner
        return None

    def has_begun(self) -> bool:
        """Returns whether every container is running (not necessarily ready), or a volume's source is
        missing.

        The missing source may be a Secret that another pod creates.
        """
        return self._is_source_missing or all(runner.state.running for runner in self._main)

    # Lifecycle

    async def run(self) -> None:
        """Runs the pod's containers, waits until the pod is deleted, and then removes its sandbox, volumes
        and object. An internal error is logged and kills the containers.
        """
        try:
            await self._start_and_run()
            await self._remove_sandbox()
            self._write_status()
            await self._deleted.wait()
        except Exception:
            log.exception("pod %s/%s", self.namespace, self.name)
            self._context.recorder.warning(
                self._pod, "Failed", "the node stopped the pod after an internal error; see the world's log"
            )
            for runner in (*self._init, *self._main):
                runner.kill()
            await self._deleted.wait()
        finally:
            try:
                await self._remove_sandbox()
                await asyncio.to_thread(self._volumes.remove)
                await self._context.claims.release(self.uid)
            finally:
                # Delete the object even if cleanup failed, or it would stay Terminating for ever.
                self._delete_object()

    async def _start_and_run(self) -> None:
        """Sets up the volumes and the sandbox, and runs the containers until they finish or are stopped."""
        self._resume()
        self._write_status()
        self._set_deadline()
        await self._make_volumes()
        if self._stop_requested.is_set():
            return
        await self._make_sandbox()
        if self._stop_requested.is_set():
            return
        self._write_status()
        async with asyncio.TaskGroup() as sidecars:
            if await self._initialize(sidecars):
                await asyncio.gather(*(runner.run() for runner in self._main if not runner.state.final))
            if not self._stop_requested.is_set():
                self._stop_containers(self._grace_s)

    async def _initialize(self, sidecars: asyncio.TaskGroup) -> bool:
        """Runs each init container to completion, or until it has started if it is a sidecar.

        Returns False if one failed for good, or if the pod is stopping.
        """
        for runner in self._init:
            if runner.state.sidecar:
                sidecars.create_task(runner.run())
                await runner.wait_until_started()
            elif not runner.state.final:
                await runner.run()
            if self._stop_requested.is_set() or (runner.state.final and not runner.state.succeeded):
                return False
        return True

    def _stop_containers(self, grace_s: float) -> None:
        """Tells all containers to stop, without waiting for them.

        Sidecars stop after the others, in reverse order.
        """
        stopped_earlier = [runner for runner in (*self._init, *self._main) if not runner.state.sidecar]
        for runner in stopped_earlier:
            runner.stop(grace_s)
        for runner in reversed(self._init):
            if runner.state.sidecar:
                runner.stop(grace_s, after=tuple(stopped_earlier))
                stopped_earlier.append(runner)

    @property
    def _grace_s(self) -> float:
        """The pod's `terminationGracePeriodSeconds`, which defaults to 30."""
        return float(self._pod["spec"].get("terminationGracePeriodSeconds", 30))

    def _follow_spec(self) -> None:
        """Applies changes to the images and the deadline, the only changes that affect a running pod."""
        spec = self._pod["spec"]
        containers = (*(spec.get("initContainers") or ()), *spec["containers"])
        for runner, container in zip((*self._init, *self._main), containers, strict=True):
            runner.update(container)
        self._set_deadline()

    def _set_deadline(self) -> None:
        """Restarts the timer for the pod's `activeDeadlineSeconds`, unless the pod is already ending."""
        if self._deadline:
            self._deadline.cancel()
        seconds = self._pod["spec"].get("activeDeadlineSeconds")
        if seconds is not None and not self._stop_requested.is_set() and not self._network_removed.is_set():
            active_s = (datetime.now(UTC) - datetime.fromisoformat(self._start_time)).total_seconds()
            self._deadline = asyncio.get_running_loop().call_later(seconds - active_s, self._expire)

    def _expire(self) -> None:
        """Marks the pod as past its active deadline, records an event and stops the containers."""
        self._context.recorder.normal(self._pod, *DEADLINE_EXCEEDED)
        self._expired = True
        self._stop_requested.set()
        self._stop_containers(self._grace_s)

    def _resume(self) -> None:
        """Restores the containers' states from the pod's status, after a restart of the world.

        Init containers run again, as in any new sandbox, since what they put into an emptyDir is gone.
        """
        status = self._pod.get("status") or {}
        for runners, key in ((self._main, "containerStatuses"), (self._init, "initContainerStatuses")):
            rerun = runners is self._init and not all(runner.state.final for runner in self._main)
            previous = {
                container_status["name"]: container_status for container_status in status.get(key) or ()
            }
            for runner in runners:
                runner.resume(previous.get(runner.state.name, {}), rerun=rerun)

    async def _make_volumes(self) -> None:
        """Prepares the pod's volumes, retrying when a source changes, until it succeeds or the pod stops."""
        last_error = ""
        while not self._stop_requested.is_set():
            try:
                self._sources_changed.clear()
                self._volumes.prepare(self.pod)
                self._is_source_missing = False
                return
            except ConfigError as error:
                self._is_source_missing = True
                if str(error) != last_error:
                    last_error = str(error)
                    self._context.recorder.warning(self._pod, "FailedMount", f"MountVolume failed: {error}")
            await self._wait(self._stop_requested, self._sources_changed)

    async def _make_sandbox(self) -> None:
        """Gives the pod its network and IP addresses, and writes its files for /etc, such as `hosts`."""
        hostname = self._pod["spec"].get("hostname") or self.name
        if self._pod["spec"].get("hostNetwork"):
            self._pod_ip = self._context.address
        else:
            self._sandbox = await self._create_sandbox(hostname)
            if self._sandbox is None:
                return
            await self._context.proxy.add(self._sandbox)
            self._pod_ip = self._sandbox.address
            self._more_ips = self._sandbox.addresses[1:]
        hosts = self._volumes.write_file("hosts", "")
        self._context.hosts.add(self._pod, hosts, self._pod_ip)
        files = {
            "/etc/hosts": hosts,
            "/etc/hostname": self._volumes.write_file("hostname", f"{hostname}\n"),
            "/etc/resolv.conf": self._volumes.write_file("resolv.conf", ""),
            "/etc/host.conf": self._volumes.write_file("host.conf", names.HOST_CONF),
        }
        self._etc_binds = [_make_etc_bind(path, target) for target, path in files.items()]
        self._volumes.refresh(self.pod)  # downward files may show the address

    async def _create_sandbox(self, hostname: str) -> Sandbox | None:
        """Creates the pod's Linux namespaces and connects them to the bridge.

        After a network error, records a warning event and retries. Returns None if the pod is stopped first.
        """
        while not self._stop_requested.is_set():
            try:
                return await self._context.bridge.create(hostname)
            except NetworkError as error:
                text = f"Failed to create pod sandbox: {error}"
                self._context.recorder.warning(self._pod, "FailedCreatePodSandBox", text)
                await self._wait(self._stop_requested)
        return None

    async def _wait(self, *events: asyncio.Event) -> None:
        """Waits for one of the events or for the retry delay."""
        waits = [asyncio.create_task(event.wait()) for event in events]
        await asyncio.wait(waits, timeout=_RETRY_S, return_when=asyncio.FIRST_COMPLETED)
        for task in waits:
            task.cancel()

    async def _remove_sandbox(self) -> None:
        """Removes the pod's network, NAT rules and hosts entry, and cancels the deadline timer."""
        self._network_removed.set()
        if self._deadline:
            self._deadline.cancel()
        self._context.hosts.remove(self.uid)
        sandbox = self._sandbox
        self._sandbox = None
        if sandbox is not None:
            try:
                await self._context.proxy.remove(sandbox)
            finally:
                await self._context.bridge.remove(sandbox)

    # Status

    def _get_states(self, runners: list[ContainerRunner]) -> list[ContainerState]:
        return [runner.state for runner in runners]

    def _write_status(self) -> None:
        """Computes the pod's status from its containers and stores it, unless nothing has changed."""
        self._publishing = False
        found = self._context.registry.find("pods", self.namespace, self.name)
        if self._keep_object or found is None or found.uid != self.uid:
            return
        # The watch may lag, and others write conditions too.
        self._pod = found.decode()
        self._follow_spec()
        status = build_pod_status(
            self._pod,
            self._get_states(self._init),
            self._get_states(self._main),
            pod_ip=self._pod_ip,
            host_ip=self._context.address,
            more_ips=self._more_ips,
            start_time=self._start_time,
            expired=self._expired and self._network_removed.is_set(),
        )
        if self._last_written == (status, self._pod["metadata"]["resourceVersion"]):
            return
        try:
            stored = self._context.registry.modify(
                "pods", self.namespace, self.name, lambda pod: {**pod, "status": status}, "status"
            )
        except ApiError as error:
            log.warning("status of pod %s/%s was refused: %s", self.namespace, self.name, error)
            return
        self._pod = stored
        self._last_written = (status, stored["metadata"]["resourceVersion"])

    def _delete_object(self) -> None:
        """Deletes the Pod from the API without a grace period, unless it is to be kept or was replaced."""
        found = self._context.registry.find("pods", self.namespace, self.name)
        if self._keep_object or found is None or found.uid != self.uid:
            return
        with suppress(ApiError):
            self._context.registry.delete("pods", self.namespace, self.name, grace_seconds=0)


def _make_etc_bind(source: Path, target: str) -> Bind:
    """Returns a writable bind mount of a single file, such as the pod's /etc/hosts."""
    return Bind(str(source), target, directory=False, read_only=False)
