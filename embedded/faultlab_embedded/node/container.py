"""One container of a pod: started, probed, restarted with back-off, stopped."""

import asyncio
import logging
import os
import secrets
import signal
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from faultlab_embedded.images.cache import lock_in_use
from faultlab_embedded.images.errors import ImageError
from faultlab_embedded.images.image import Image
from faultlab_embedded.images.versions import get_tag
from faultlab_embedded.kinds.conditions import get_condition
from faultlab_embedded.kinds.podspec import is_sidecar
from faultlab_embedded.node import logs
from faultlab_embedded.node.attachment import Attachment, OutputBroadcaster
from faultlab_embedded.node.backoff import BackOff
from faultlab_embedded.node.context import NodeContext
from faultlab_embedded.node.environment import ConfigError, build_container_environment
from faultlab_embedded.node.pod_context import PodContext, prepare_launch
from faultlab_embedded.node.runtime import commands, hooks, probes, state_file
from faultlab_embedded.node.runtime.launch import ContainerLaunch, ExecSpec, Process, StartFailed
from faultlab_embedded.node.static import is_static
from faultlab_embedded.node.status import IMAGE_SUBSTITUTED, ContainerState, build_waiting_state
from faultlab_embedded.node.storage.image_files import copy_contents
from faultlab_embedded.schema.times import now_rfc3339
from faultlab_kube.labels import REPLACEABLE_TAG
from faultlab_kube.objects import Object

_RETRY_DELAYS_S = (0.2, 0.5, 1.0, 2.0, 5.0)
_PULL_RETRY_DELAYS_S = (2.0, 5.0, 10.0, 20.0, 60.0)
_MAX_MESSAGE_BYTES = 4096
_MIN_GRACE_S = 2.0
"""The time from stop signal to SIGKILL, if a hook or earlier containers have used up the grace period."""
_STATIC_POD_PROBE_REST_S = 10.0
"""The pause after a successful probe of the lab's own pods, whose probes would keep an idle world busy."""
log = logging.getLogger(__name__)


LOG_DRAIN_TIMEOUT_S = 1.0
"""The timeout for draining the log after the process exits.

Other processes may still hold its output open.
"""


class ContainerRunner:
    """Runs and restarts one container until it terminates for good or is stopped; see `run` and `stop`."""

    def __init__(
        self,
        context: NodeContext,
        pod_context: PodContext,
        container: Object,
        restart_policy: str,
        *,
        init: bool = False,
    ) -> None:
        self._context = context
        self._pod_context = pod_context
        self._container = container
        self._restart_policy = restart_policy
        self._stopping = asyncio.Event()
        self._woken = asyncio.Event()
        self._killed = False
        self._image_changed = False
        """Whether the spec names a different image than the one that was pulled."""
        self._run_number = 0
        self._container_id = ""
        self._user = (0, 0)
        self._field_path = f"spec.{'initContainers' if init else 'containers'}{{{container['name']}}}"
        self._started = asyncio.Event()
        self._idle = asyncio.Event()
        """Set except while `run` is in progress."""
        self._idle.set()
        self._termination: asyncio.Task[None] | None = None
        self._process: Process | None = None
        self._image: Image | None = None
        """The image, resolved once so that a restart runs the same version."""
        self._resumed_substitution = ""
        """The image, if the stored pod ran a substitute. It may do so again, to reach its data."""
        self._env: Mapping[str, str] = {}
        self._backoff = BackOff()
        self._exec_sessions: set[commands.ExecSession] = set()
        self._broadcaster: OutputBroadcaster | None = None
        self.log: logs.ContainerLog | None = None
        self.state = ContainerState(container["name"], container.get("image", ""))
        self.state.sidecar = init and is_sidecar(container)

    # Lifecycle

    async def run(self) -> None:
        """Starts the container, and restarts it as its policy says, until it is final or stopped."""
        self._idle.clear()
        with ExitStack() as cleanup:
            cleanup.callback(self._idle.set)
            cleanup.callback(self._started.set)
            while launch := await self._prepare(cleanup):
                began = asyncio.get_running_loop().time()
                code = await self._run_once(launch)
                if self._stopping.is_set() or not (self._image_changed or self._should_restart(code)):
                    break
                self._run_number += 1
                if not self._image_changed:
                    await self._back_off(asyncio.get_running_loop().time() - began)
        self.state.final = True
        self.state.ready = self.state.started = False
        if "terminated" not in self.state.state:
            terminated = {
                "exitCode": 137,
                "reason": "ContainerStatusUnknown",
                "message": "stopped before it ran",
            }
            self.state.state = self.state.last or {"terminated": terminated}
        self._pod_context.schedule_status_update()

    async def wait_until_started(self) -> None:
        """Waits until the container has started and passed its startup probe, or `run` has returned."""
        await self._started.wait()

    def resume(self, previous: Object, *, rerun: bool = False) -> None:
        """Restores the container's state from its status in the world's previous run.

        With `rerun`, the container runs again regardless of its restart policy.
        """
        if not previous.get("containerID"):
            return
        if get_condition(self._pod_context.pod, IMAGE_SUBSTITUTED):
            self._resumed_substitution = previous.get("image", "")
        terminated = (previous.get("state") or {}).get("terminated") or {
            "exitCode": 137,
            "reason": "ContainerStatusUnknown",
            "message": "the embedded world was stopped",
            "startedAt": ((previous.get("state") or {}).get("running") or {}).get("startedAt"),
            "finishedAt": now_rfc3339(),
            "containerID": previous["containerID"],
        }
        self.state.restarts = int(previous.get("restartCount") or 0)
        if not rerun and not self._should_restart(int(terminated.get("exitCode") or 0)):
            self.state.state = {"terminated": terminated}
            self.state.final = True
            self.state.container_id = str(previous["containerID"]).removeprefix("embedded://")
            return
        self.state.last = {"terminated": terminated}
        self._run_number = self.state.restarts = self.state.restarts + 1

    def stop(self, grace_s: float, after: Sequence[ContainerRunner] = ()) -> None:
        """Begins a graceful stop. A later call can only shorten the grace period.

        Runs the preStop hook, waits for the containers in `after` to exit, and sends the image's stop signal.
        SIGKILL follows when the grace period ends.
        """
        delayed = after or "preStop" in (self._container.get("lifecycle") or {})
        latest_s = grace_s + _MIN_GRACE_S if delayed and grace_s else grace_s
        asyncio.get_running_loop().call_later(latest_s, self.kill)
        if not self._stopping.is_set():
            self._stopping.set()
            self._woken.set()
            message = f"Stopping container {self.state.name}"
            self._termination = asyncio.create_task(self._terminate(grace_s, message, after))

    def update(self, container: Object) -> None:
        """Restarts the container if its spec now names another image.

        Ignores other changes, and does nothing while the container is stopping.
        """
        if container.get("image") == self._container.get("image") or self._stopping.is_set():
            return
        self._container = container
        self._image_changed = True
        if not self.state.container_id:
            self.state.image = container.get("image", "")
        self._woken.set()
        self._set_ready(False)
        message = f"Container {self.state.name} definition changed, will be restarted"
        self._termination = asyncio.create_task(self._terminate(self._get_grace_s(), message))

    def kill(self) -> None:
        """Stops the container for good with SIGKILL, now or as soon as a start in progress has completed."""
        self._killed = True
        self._stopping.set()
        self._woken.set()
        if self._process is not None:
            self._process.signal(signal.SIGKILL)

    # One run

    async def _prepare(self, cleanup: ExitStack) -> ContainerLaunch | None:
        """Pulls the image and builds the launch, retrying on errors. Returns None if stopped first."""
        attempt = 0
        while not self._stopping.is_set():
            if self._image_changed:
                self._image = None
                self._image_changed = False
                self._backoff = BackOff()
                attempt = 0
            try:
                self._image = self._image or await self._pull(cleanup)
                if self._image and self._image.contents:
                    directory = self._pod_context.image_directory(self.state.name)
                    await asyncio.to_thread(copy_contents, self._image, directory)
                if self._image and not self._image_changed and not self._stopping.is_set():
                    return prepare_launch(self._context, self._pod_context, self._container, self._image)
            except (ImageError, ConfigError, ValueError, OSError) as error:
                self._record_not_startable(error, attempt)
                delays = _PULL_RETRY_DELAYS_S if isinstance(error, ImageError) else _RETRY_DELAYS_S
                await self._pause(delays[min(attempt, len(delays) - 1)])
                attempt += 1
        return None

    async def _pull(self, cleanup: ExitStack) -> Image | None:
        """Pulls the image and protects it from pruning. Returns None if the container is stopped first."""
        pod_context = self._pod_context
        env = build_container_environment(pod_context.pod, self._container, {}, pod_context.lookup)
        volumes = [
            bind.source
            for bind in pod_context.build_binds(self._container, env)
            if bind.directory and not bind.read_only
        ]
        name = self._container.get("image", "")
        any_version = name == self._resumed_substitution or self._is_replaceable(name)
        pulling = asyncio.create_task(
            self._context.images.pull(name, volumes, self._record_event, env, any_version=any_version)
        )
        stopping = asyncio.create_task(self._stopping.wait())
        await asyncio.wait((pulling, stopping), return_when=asyncio.FIRST_COMPLETED)
        stopping.cancel()
        if pulling.cancel():
            return None
        image = pulling.result()
        for entry in filter(None, (image.cache_entry, *image.more_cache_entries)):
            cleanup.enter_context(lock_in_use(Path(entry)))
        if image.substitution:
            self.state.substitution = image.substitution
            self._warn(IMAGE_SUBSTITUTED, image.substitution)
        return image

    def _is_replaceable(self, image: str) -> bool:
        """Returns whether the pod or its StatefulSet allows another version than the image's tag."""
        pod = self._pod_context.pod
        owners = [
            self._pod_context.lookup("statefulsets.apps", owner["name"])
            for owner in pod["metadata"].get("ownerReferences") or ()
            if owner["kind"] == "StatefulSet"
        ]
        return any(
            (obj["metadata"].get("labels") or {}).get(REPLACEABLE_TAG) == get_tag(image)
            for obj in (pod, *owners)
            if obj
        )

    async def _run_once(self, launch: ContainerLaunch) -> int:
        """Starts and probes the container once, waits for it to exit, and returns its exit code.

        Opens a new log, and records the Events and the termination, or the failure to start.
        """
        container_id = self._container_id = secrets.token_hex(32)
        self._env = launch.env
        self._user = launch.user or (0, 0)
        self.log = self._open_log()
        self._broadcaster = OutputBroadcaster(self.log)
        self._record_event("Created", f"Created container: {self.state.name}")
        directory = state_file.prepare(self._context.run, container_id)
        created = partial(state_file.write, directory, self._pod_context.pod["metadata"], self.state.name)
        feed = self._broadcaster.feed
        try:
            process = self._process = await self._context.priorities.start(
                self._pod_context.pod,
                lambda niceness: self._context.launcher.run(
                    replace(launch, niceness=niceness), feed, created
                ),
            )
        except StartFailed as error:
            state_file.remove(self._context.run, container_id)
            self.log.close()
            return self._record_start_failure(str(error))
        self._record_event("Started", f"Started container {self.state.name}")
        started_at = now_rfc3339()
        if self._stopping.is_set() or self._image_changed:  # It happened while the container was starting.
            process.signal(
                self._stop_signal if self._stopping.is_set() and not self._killed else signal.SIGKILL
            )
        supervision = asyncio.create_task(self._supervise({"running": {"startedAt": started_at}}))
        code = await process.exited
        supervision.cancel()
        if process.input is not None:
            process.input.close()
        if not launch.own_pids:
            process.kill_group()
            await asyncio.gather(*(command.hang_up() for command in self._exec_sessions))
        state_file.remove(self._context.run, container_id)
        message = self._read_termination_message() or await self._read_fallback_message(code)
        self._record_termination(code, started_at, "Completed" if code == 0 else "Error", message)
        return code

    def _read_termination_message(self) -> str:
        """Returns the last 4 KiB that the container wrote to its terminationMessagePath, or "" if it is
        unreadable.
        """
        with suppress(OSError), self._pod_context.termination_log(self.state.name).open("rb") as file:
            file.seek(max(0, file.seek(0, os.SEEK_END) - _MAX_MESSAGE_BYTES))
            return file.read(_MAX_MESSAGE_BYTES).decode(errors="replace")
        return ""

    async def _read_fallback_message(self, code: int) -> str:
        """Returns the tail of a failed container's log if its policy is FallbackToLogsOnError, else ""."""
        falls_back = self._container.get("terminationMessagePolicy") == "FallbackToLogsOnError"
        if not code or not falls_back or self.log is None:
            return ""
        # The end of a process may be known before its last output has been read.
        with suppress(TimeoutError):
            async with asyncio.timeout(LOG_DRAIN_TIMEOUT_S):
                while not self.log.closed:
                    await self.log.wait_for_more()
        return logs.read_termination_message(self.log.path)

    def _record_start_failure(self, message: str) -> int:
        """Records a warning and a StartError termination, and returns the exit code 128."""
        self._warn("Failed", f"Error: failed to start container {self.state.name!r}: {message}")
        self._record_termination(128, now_rfc3339(), "StartError", message)
        return 128

    def _record_termination(self, code: int, started_at: str, reason: str, message: str) -> None:
        """Sets the container's state to terminated, and marks it as neither started nor ready."""
        terminated = {
            "exitCode": code,
            "reason": reason,
            "startedAt": started_at,
            "finishedAt": now_rfc3339(),
            "containerID": f"embedded://{self._container_id}",
        }
        if message:
            terminated["message"] = message
        self.state.ready = self.state.started = False
        if self.state.running:
            self.state.state = {"terminated": terminated}
            self._pod_context.schedule_status_update()
        else:
            self._set_state({"terminated": terminated})

    def _should_restart(self, code: int) -> bool:
        """Returns whether the restart policy restarts a container that exited with this code."""
        return self._restart_policy == "Always" or (self._restart_policy == "OnFailure" and code != 0)

    async def _back_off(self, ran_s: float) -> None:
        """Waits out the restart delay, if any, while the container shows CrashLoopBackOff."""
        delay = self._backoff.next_delay_s(ran_s)
        if delay:
            self.state.last = self.state.state
            pod = self._pod_context.pod["metadata"]
            where = f"container={self.state.name} pod={pod['name']}_{pod['namespace']}({pod['uid']})"
            text = f"back-off {_format_duration(delay)} restarting failed {where}"
            self.state.state = build_waiting_state("CrashLoopBackOff", text)
            self._warn(
                "BackOff", f"Back-off restarting failed container {self.state.name} in pod {pod['name']}"
            )
            self._pod_context.schedule_status_update()
            await self._pause(delay)

    def _record_not_startable(self, error: Exception, attempt: int) -> None:
        """Shows the container as waiting because of an image or config error, and warns the first time."""
        reason = "CreateContainerConfigError"
        if isinstance(error, ImageError):
            reason = "ImagePullBackOff" if attempt else "ErrImagePull"
        if not attempt:
            self._warn("Failed", f"Error: {reason}: {error}")
        if "terminated" in self.state.state:
            self.state.last = self.state.state
        self.state.state = build_waiting_state(reason, str(error))
        self._pod_context.schedule_status_update()

    async def _pause(self, seconds: float) -> None:
        """Sleeps, but wakes early if the container is stopped or gets another image."""
        self._woken.clear()
        if not self._stopping.is_set() and not self._image_changed:
            with suppress(TimeoutError):
                async with asyncio.timeout(seconds):
                    await self._woken.wait()

    @property
    def _stop_signal(self) -> signal.Signals:
        """The signal that stops the container: the image's stop signal, or SIGTERM without an image."""
        return signal.Signals[self._image.stop_signal] if self._image else signal.SIGTERM

    async def _terminate(self, grace_s: float, message: str, after: Sequence[ContainerRunner] = ()) -> None:
        """Runs the preStop hook, waits for the containers `after` within the grace period, and sends the stop
        signal. Schedules SIGKILL for the end of that period, and returns without waiting for the exit. Does
        nothing if no process is running.
        """
        process = self._process
        loop = asyncio.get_running_loop()
        if process is None or process.exited.done():
            return
        self._record_event("Killing", message)
        deadline = loop.time() + grace_s
        if grace_s > 0 and (failure := await hooks.run("preStop", self._make_probe_target(), grace_s)):
            self._warn("FailedPreStopHook", f"PreStopHook failed: {failure}")
        with suppress(TimeoutError):
            async with asyncio.timeout_at(deadline):
                for other in after:
                    await other._idle.wait()
        process.signal(self._stop_signal)
        loop.call_at(max(deadline, loop.time() + _MIN_GRACE_S), process.signal, signal.SIGKILL)

    # Hooks and probes

    def _make_probe_target(self) -> probes.ProbeTarget:
        """Returns what a probe needs to reach this container over the network or to run a command in it."""
        return probes.ProbeTarget(
            self._container, self._pod_context.address, self._context.http, self._execute
        )

    async def _supervise(self, running: dict[str, Any]) -> None:
        """Runs the postStart hook, marks the container as running, and then runs its probes.

        Terminates the container if the hook or the startup probe fails.
        """
        if failure := await hooks.run("postStart", self._make_probe_target(), hooks.POST_START_TIMEOUT_S):
            self._warn("FailedPostStartHook", f"PostStartHook failed: {failure}")
            await self._terminate(self._get_grace_s(), "FailedPostStartHook")
            return
        self._set_state(running)
        if "startupProbe" in self._container and not await anext(self._iter_probe_results("Startup")):
            await self._terminate_for_probe("startup")
            return
        self._set_started()
        await asyncio.gather(self._follow_liveness(), self._follow_readiness())

    async def _iter_probe_results(self, kind: str) -> AsyncIterator[bool]:
        """Yields the results of the container's Startup, Liveness or Readiness probe, if it has one."""

        def on_failure(reason: str) -> None:
            self._warn("Unhealthy", f"{kind} probe failed: {reason}")

        if probe := self._container.get(f"{kind.lower()}Probe"):
            # No eager probing after a restart: the recovery time is part of what a fault shows.
            is_first_readiness = kind == "Readiness" and self._run_number == 0
            is_eager = is_first_readiness and self._image is not None and self._image.probed_eagerly
            eager_lock = self._context.eager_probes if is_eager else None
            rest_s = _STATIC_POD_PROBE_REST_S if is_static(self._pod_context.pod) else 0.0
            async for result in probes.run_probe_loop(
                probe, self._make_probe_target(), on_failure, eager_lock, rest_s
            ):
                yield result

    async def _follow_liveness(self) -> None:
        """Runs the liveness probe until it reports failure, and then terminates the container."""
        async for alive in self._iter_probe_results("Liveness"):
            if not alive:
                await self._terminate_for_probe("liveness")
                return

    async def _follow_readiness(self) -> None:
        """Updates the container's readiness from its readiness probe. A changed image keeps it unready."""
        async for ready in self._iter_probe_results("Readiness"):
            self._set_ready(ready and not self._image_changed)

    async def _terminate_for_probe(self, kind: str) -> None:
        """Terminates the container for a failed probe, unless the container is already being stopped."""
        if not self._stopping.is_set():
            grace_s = (
                self._container[f"{kind}Probe"].get("terminationGracePeriodSeconds") or self._get_grace_s()
            )
            message = f"Container {self.state.name} failed {kind} probe, will be restarted"
            await self._terminate(grace_s, message)

    def _get_grace_s(self) -> float:
        """Returns the pod's `terminationGracePeriodSeconds`, which defaults to 30."""
        return float(self._pod_context.pod["spec"].get("terminationGracePeriodSeconds", 30))

    def _set_state(self, state: dict[str, Any]) -> None:
        """Sets the first state of a new run. The previous run's termination becomes the last state."""
        if "terminated" in self.state.state:
            self.state.last = self.state.state
        self.state.state = state
        self.state.restarts = self._run_number
        self.state.image = self._container.get("image", "")
        self.state.user = self._user
        # Not earlier: a fault that found the id in the pod's status would hit the shim, not the program.
        self.state.container_id = self._container_id
        self._pod_context.schedule_status_update()

    def _set_started(self) -> None:
        """Marks the container as started, and as ready unless it has a readiness probe or a new image."""
        self.state.started = True
        self.state.ready = "readinessProbe" not in self._container and not self._image_changed
        self._started.set()
        self._pod_context.schedule_status_update()

    def _set_ready(self, ready: bool) -> None:
        """Sets the container's readiness, and schedules a status update if the readiness changed."""
        if ready != self.state.ready:
            self.state.ready = ready
            self._pod_context.schedule_status_update()

    async def _execute(self, command: list[str], timeout_s: float) -> tuple[int, str]:
        """Runs a command in the container. Returns (exit code, tail of its output).

        Raises StartFailed or TimeoutError.
        """
        return await commands.run(
            self._context.launcher, self._get_pid(), self._build_exec_spec(command), timeout_s
        )

    async def execute_interactive(
        self, command: list[str], *, stdin: bool, terminal: bool
    ) -> commands.ExecSession:
        """Starts a command in the container, with its streams connected to the caller.

        Raises StartFailed or OSError.
        """
        extra = self._build_exec_spec(command, {"TERM": "xterm"} if terminal else {})
        launcher = self._context.launcher
        started = await commands.start(launcher, self._get_pid(), extra, stdin=stdin, terminal=terminal)
        self._exec_sessions.add(started)
        started.exited.add_done_callback(lambda _: self._exec_sessions.discard(started))
        return started

    def attach(self) -> Attachment:
        """Attaches to the container's main process. Raises StartFailed if it is not running."""
        if self._process is None or self._broadcaster is None or self._process.exited.done():
            raise StartFailed("the container is not running")
        terminal = bool(self._container.get("tty"))
        once = bool(self._container.get("stdinOnce"))
        return Attachment(self._process, self._broadcaster, terminal=terminal, once=once)

    def _get_pid(self) -> int:
        """Returns the pid of the container's main process. Raises StartFailed if it is not running."""
        if self._process is None or self._process.exited.done():
            raise StartFailed("the container is not running")
        return self._process.pid

    def _build_exec_spec(self, command: list[str], extra_env: Mapping[str, str] | None = None) -> ExecSpec:
        """Returns how to run a command with the container's environment, directory and privileges.

        Raises StartFailed if the container has no image yet.
        """
        security = self._container.get("securityContext") or {}
        if self._image is None:
            raise StartFailed("the container is not running")
        return ExecSpec(
            argv=[*map(self._image.local_program, command[:1]), *command[1:]],
            env={**self._env, **(extra_env or {})},
            cwd=self._container.get("workingDir") or self._image.working_dir,
            no_new_privileges=security.get("allowPrivilegeEscalation") is False,
            niceness=self._context.priorities.choose_niceness(self._pod_context.pod),
        )

    # Files

    def _open_log(self) -> logs.ContainerLog:
        """Opens the log file of this run of the container, and deletes the log from two runs ago."""
        meta = self._pod_context.pod["metadata"]
        directory = self._context.get_log_directory(meta["namespace"], meta["name"], meta["uid"])
        directory = directory / self.state.name
        logs.remove(directory / f"{self._run_number - 2}.log")
        return logs.ContainerLog(directory / f"{self._run_number}.log")

    def _record_event(self, reason: str, message: str) -> None:
        """Records a Normal event about this container on the pod."""
        self._context.recorder.normal(self._pod_context.pod, reason, message, self._field_path)

    def _warn(self, reason: str, message: str) -> None:
        """Records a Warning event about this container on the pod."""
        self._context.recorder.warning(self._pod_context.pod, reason, message, self._field_path)


def _format_duration(seconds: float) -> str:
    """Returns whole seconds in Go's style, such as "40s" or "2m40s"."""
    minutes, rest = divmod(int(seconds), 60)
    return f"{minutes}m{rest}s" if minutes else f"{rest}s"
