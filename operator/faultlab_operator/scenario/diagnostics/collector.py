"""Follows a run's pods in the background, and stores their logs and terminations when the run ends.

Except for `errorsStop`, diagnostics only explain a verdict. So no error in here reaches the run, and every
wait has a deadline.
"""

import asyncio
import logging
import time
from collections import defaultdict
from collections.abc import Callable, Collection, Coroutine, Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from faultlab.contract.responses import ResponseSample
from faultlab.masking.manifests import ManifestSecrets
from faultlab.masking.runs import RunMasker
from faultlab_operator.children.ownership import is_terminating
from faultlab_operator.common.containers import list_container_statuses
from faultlab_operator.common.controllers import find_workload
from faultlab_operator.common.load_pods import get_load_pod_name
from faultlab_operator.common.times import parse_wall_ns
from faultlab_operator.core import Key
from faultlab_operator.core.cache import Object
from faultlab_operator.errors import KubeError, Refused
from faultlab_operator.runs.diagnostics import (
    ContainerLog,
    Containers,
    Logs,
    Termination,
    WithheldLogs,
    WithheldReason,
    read_containers,
    read_logs,
    write_containers,
    write_logs,
)
from faultlab_operator.runs.errors import RecordError
from faultlab_operator.scenario.diagnostics.log_buffer import BLOCK_OVERHEAD_BYTES, MAX_RUN_BYTES
from faultlab_operator.scenario.diagnostics.log_masking import build_mask, mask_lines
from faultlab_operator.scenario.diagnostics.log_reader import LogReader, ReaderContext
from faultlab_operator.scenario.diagnostics.pod_secrets import PodSecrets
from faultlab_operator.scenario.diagnostics.responses import fetch_samples, save_responses
from faultlab_operator.scenario.diagnostics.scope import DiagnosticsScope
from faultlab_operator.scenario.diagnostics.terminations import TerminationLog, find_ended_instances
from faultlab_operator.scenario.diagnostics.tracked_pod import TrackedPod
from faultlab_operator.scenario.environment import ObservedFault
from faultlab_operator.scenario.manifests import get_load_name
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.services import Services

log = logging.getLogger(__name__)

MAX_PODS: Final = 1000
MAX_READERS: Final = 1000
"""The container instances of a run whose logs are read. The pods of further ones are listed as withheld."""
MAX_ACTIVE_READERS: Final = 128
MAX_CANCEL_ATTEMPTS: Final = 5
FINISH_TIMEOUT_S: Final = 5.0
"""How long the last read may delay the end of a run. A log that takes longer ends with a cut."""
RETRY_INTERVAL_S: Final = 1.0


class DiagnosticsCollector:
    """Collects the logs, terminations and error responses of one run.

    Call `observe` at each reconcile, `finish` before the judge starts, and `close` in any case.
    """

    def __init__(self, services: Services, scenario: Scenario, directory: Path) -> None:
        started_at = scenario.status.started_at
        since_ns = parse_wall_ns(started_at) if started_at else time.time_ns()
        self._services = services
        self._scenario = scenario
        self._namespace = scenario.metadata.namespace
        self._directory = directory
        self._scope = DiagnosticsScope(services, scenario)
        self._context = ReaderContext(services.kube, since_ns, self._is_permitted)
        self._terminations = TerminationLog(since_ns)
        self._pods: dict[str, TrackedPod] = {}
        self._responders: set[str] = set()
        """The uids of the pods that may have responded to the load."""
        self._readers: dict[tuple[str, str, int], LogReader] = {}
        self._following: dict[LogReader, asyncio.Task[None]] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        self._withheld: defaultdict[WithheldReason, set[str]] = defaultdict(set)
        self._load_pod: Object | None = None
        self._secrets = PodSecrets(services.kube, self._namespace)
        self._responses: list[ResponseSample] | WithheldReason = []
        self._listed_systems: set[Key] | None = None
        self._explained_count = 0
        self._changed = asyncio.Event()
        self._is_started = False
        self._is_closed = False

    def observe(self, systems: Mapping[Key, Object], faults: Collection[ObservedFault]) -> None:
        """Notes the run's current systems, the times of its faults and the containers that they killed.

        The first call starts the collection, and calls after `close` do nothing.
        """
        if self._is_closed:
            return
        self._scope.systems = systems
        times: list[str] = []
        for fault in faults:
            times.extend(filter(None, (fault.record.onset, fault.record.healed_at)))
        self._context.buffer.fault_times_ns = sorted(map(parse_wall_ns, times))
        for fault in faults:
            self._terminations.killed_by_faults |= fault.kills
        if not self._is_started:
            self._is_started = True
            self._services.cache.pod_watchers.append(self._on_pod)
            self._spawn(self._sync_forever())
        if self._listed_systems != set(systems):
            self._changed.set()

    async def check_responses(self) -> WithheldReason | None:
        """Returns why the bodies of the load's responses must not be kept, or None if they may."""
        if not self._scenario.spec.keeps_response_bodies:
            return "disabled"
        if self._scope.has_consent():
            return None
        try:
            async with asyncio.timeout(FINISH_TIMEOUT_S):
                await self._find_pods()
        except KubeError, TimeoutError:
            return "unavailable"
        owns_all = len(self._pods) < MAX_PODS and all(self._pods[uid].is_owned for uid in self._responders)
        return None if owns_all and self._scope.owns_load_route() else "noConsent"

    def list_pods(self) -> list[Object]:
        """Returns every pod that the run's systems have had so far."""
        return [pod.manifest for pod in self._pods.values()]

    def list_secret_values(self) -> list[str]:
        """Returns the values of the Secrets that the run's pods and its load use, as far as known."""
        return list(self._secrets.values)

    def read_unmasked_logs(self) -> list[ContainerLog]:
        """Returns the logs so far, which must not be stored or shown. Another thread may call this."""
        return [_build_log(reader, str) for reader in list(self._readers.values())]

    async def collect_responses(self, masker: RunMasker) -> None:
        """Fetches the error responses of a finished load, if that is permitted. `finish` stores them."""
        withheld = await self.check_responses()
        name = get_load_name(self._scenario)
        self._responses = withheld or await fetch_samples(self._services, self._namespace, name, masker)

    async def finish(self, secrets: ManifestSecrets, *, read_rest: bool = True) -> None:
        """Ends the collection, reads the rest of the logs if `read_rest`, and writes the masked files.

        A failure to write is only logged. Does nothing if the collection has ended or never began.
        """
        if self._is_closed or not self._is_started:
            return
        unfinished = list(self._following)
        await self.close()
        if read_rest:
            final_reads = [self._spawn(reader.read_rest()) for reader in unfinished]
            self._explained_count = 0  # An Event may have arrived after the termination that it explains.
            await asyncio.wait([*final_reads, self._spawn(self._sync())], timeout=FINISH_TIMEOUT_S)
            await self.close()
        try:
            await asyncio.to_thread(self._save, secrets)
        except Exception:
            log.exception("cannot store the diagnostics of %s", self._scenario.metadata.name)

    async def close(self) -> None:
        """Ends the collection without writing anything."""
        self._is_closed = True
        with suppress(ValueError):
            self._services.cache.pod_watchers.remove(self._on_pod)
        # An HTTP client's timeout can swallow a cancellation that arrives at the same moment.
        for _ in range(MAX_CANCEL_ATTEMPTS):
            if not self._tasks:
                break
            for task in self._tasks:
                task.cancel()
            await asyncio.wait(self._tasks, timeout=RETRY_INTERVAL_S)

    def _spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Starts a background task, which is tracked until it ends and whose exception is only logged."""
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._reap)
        return task

    def _reap(self, task: asyncio.Task[None]) -> None:
        """Forgets a finished task, and logs a warning if it raised an exception."""
        self._tasks.discard(task)
        if not task.cancelled() and (error := task.exception()):
            log.warning("the diagnostics of %s are incomplete", self._scenario.metadata.name, exc_info=error)

    def _is_permitted(self, pod: TrackedPod) -> bool:
        """Returns whether the pod's diagnostics may be kept: the run owns the pod, or has consent."""
        return bool(pod.is_owned) or self._scope.has_consent()

    def _is_leftover(self, pod: TrackedPod) -> bool:
        """Returns whether the pod belongs to an earlier run of the same name."""
        return pod.is_owned is False and self._scope.has_own_labels(pod.manifest)

    def _on_pod(self, manifest: Object, is_gone: bool) -> None:
        """Tracks a new, changed or deleted pod of the run, records terminations, and starts readers."""
        metadata = manifest["metadata"]
        if metadata.get("namespace") != self._namespace:
            return
        if metadata["name"] == get_load_pod_name(get_load_name(self._scenario)):
            self._on_load_pod(manifest)
        if metadata["uid"] not in self._pods:
            if is_gone or is_terminating(manifest) or not self._scope.includes(manifest):
                return
            if len(self._pods) >= MAX_PODS:
                self._withheld.setdefault("limit", {metadata["name"]})
                return
        pod = self._pods.setdefault(metadata["uid"], TrackedPod(manifest))
        pod.update(manifest)
        pod.is_gone |= is_gone
        if is_terminating(pod.manifest) and self._load_pod is None:
            self._responders.discard(pod.uid)
        elif not is_terminating(pod.manifest) and self._scope.may_serve_load(manifest):
            self._responders.add(pod.uid)
        self._terminations.add_pod(time.time_ns(), pod.manifest, is_gone=is_gone)
        self._start_readers(pod)
        self._changed.set()

    def _on_load_pod(self, manifest: Object) -> None:
        """Remembers a new load pod that is not terminating, so that its Secrets are read."""
        is_new = self._load_pod is None or self._load_pod["metadata"]["uid"] != manifest["metadata"]["uid"]
        if is_new and not is_terminating(manifest):
            self._load_pod = manifest
            self._changed.set()

    def _start_readers(self, pod: TrackedPod) -> None:
        """Starts a log reader for each running or ended container of the pod, and wakes existing readers.

        Does nothing until the pod's ownership is known, or if the scenario keeps no logs.
        """
        if pod.is_owned is None or self._is_leftover(pod):
            return
        if not self._scenario.spec.keeps_logs:
            self._withheld["disabled"].add(pod.name)
            return
        for reader in self._following:
            if reader.pod is pod:
                reader.pod_changed.set()
        for status in list_container_statuses(pod.manifest):
            for instance, _ in find_ended_instances(status, self._context.since_ns):
                self._start_reader(pod, status["name"], instance)
            if "running" in (status.get("state") or {}):
                self._start_reader(pod, status["name"], status.get("restartCount", 0))

    def _start_reader(self, pod: TrackedPod, container: str, instance: int) -> None:
        """Starts reading one container instance's log, unless it has a reader or a limit is reached."""
        key = (pod.uid, container, instance)
        if key in self._readers:
            return
        if len(self._readers) >= MAX_READERS or len(self._following) >= MAX_ACTIVE_READERS:
            self._withheld["limit"].add(pod.name)
            return
        reader = self._readers[key] = LogReader(self._context, pod, container, instance)
        self._following[reader] = self._spawn(reader.read_rest() if self._is_closed else reader.follow())
        self._following[reader].add_done_callback(lambda _: self._following.pop(reader))

    async def _sync_forever(self) -> None:
        """Syncs with the API server after every change, and retries after an error."""
        while True:
            self._changed.clear()
            try:
                await self._sync()
            except KubeError as error:
                log.debug("cannot look up the pods of %s: %s", self._scenario.metadata.name, error)
                await asyncio.sleep(RETRY_INTERVAL_S)
            else:
                await self._changed.wait()

    async def _sync(self) -> None:
        """Reads what the watch does not deliver: pods, their Secrets and Events of failed probes.

        After `close`, also waits for the logs still being followed. Raises KubeError.
        """
        kube = self._services.kube
        await self._find_pods()
        await self._secrets.fetch(filter(None, (*self.list_pods(), self._load_pod)))
        if (count := self._terminations.probed_count) > self._explained_count:
            # An Event keeps only its first and last time, so it is read after each termination.
            with suppress(Refused):
                self._terminations.add_events(
                    await kube.list("Event", self._namespace, fields="reason=Killing")
                )
            self._explained_count = count
        if self._is_closed and self._following:
            await asyncio.wait(self._following.values())

    async def _find_pods(self) -> None:
        """Lists the namespace's pods if the run's systems changed, and checks the ownership of new pods."""
        if (systems := set(self._scope.systems)) != self._listed_systems:
            for manifest in await self._services.kube.list("Pod", self._namespace):
                self._on_pod(manifest, False)
            self._listed_systems = systems
        for pod in list(self._pods.values()):
            if pod.is_owned is None:
                pod.is_owned = await self._scope.check_ownership(pod.manifest)
                self._start_readers(pod)

    def _save(self, secrets: ManifestSecrets) -> None:
        """Writes the terminations, responses and masked logs to the run's directory, and lists the withheld
        logs.
        """
        self._context.buffer.trim()
        pods = {uid: pod for uid, pod in self._pods.items() if not self._is_leftover(pod)}
        mask = build_mask(secrets, (pod.manifest for pod in pods.values()), self._secrets.values)
        # Any server may repeat what the load has sent it.
        knows_load = self._load_pod is None or self._secrets.covers(self._load_pod)
        maskable = {
            uid for uid, pod in self._pods.items() if knows_load and self._secrets.covers(pod.manifest)
        }
        if not (isinstance(self._responses, str) or maskable >= self._responders):
            self._responses = "secretUnreadable"
        logs: list[ContainerLog] = []
        for reader in self._readers.values():
            pod = reader.pod
            if not self._is_permitted(pod):
                self._withheld["noConsent"].add(pod.name)
            elif problem := reader.problem or (None if pod.uid in maskable else "secretUnreadable"):
                self._withheld[problem].add(pod.name)
            elif reader.raw.blocks or reader.raw.cut_after:
                logs.append(_build_log(reader, mask))
        terminations = [record for record in self._terminations.build_records() if record.pod_uid in pods]
        save_containers(self._directory, terminations, self._withheld)
        save_responses(self._directory, self._responses, mask)
        save_logs(self._directory, logs)


def _build_log(reader: LogReader, mask: Callable[[str], str]) -> ContainerLog:
    """Returns what the reader has read so far, with `mask` applied to each line."""
    pod = reader.pod
    lines = mask_lines(reader.raw, mask)
    is_cut = reader.raw.cut_after or not reader.is_complete
    workload = find_workload(pod.manifest).name
    return ContainerLog(pod.name, reader.container, reader.instance, lines, is_cut, workload, pod.uid)


def save_containers(
    directory: Path, terminations: Iterable[Termination], withheld: Mapping[WithheldReason, set[str]]
) -> None:
    """Writes `containers.json`, merged with its earlier content. Raises OSError.

    `withheld` has the names of the pods whose logs are missing.
    """
    merged = {_identify(termination): termination for termination in terminations}
    with suppress(RecordError):
        merged |= {_identify(earlier): earlier for earlier in read_containers(directory).terminations}
    in_order = sorted(merged.values(), key=lambda termination: termination.time_ns)
    reasons = [WithheldLogs(reason, tuple(sorted(pods))) for reason, pods in withheld.items()]
    write_containers(directory, Containers(tuple(in_order), tuple(reasons)))


def save_logs(directory: Path, logs: Iterable[ContainerLog]) -> None:
    """Writes the logs to `logs.json`, merged with those already there, unless there are none at all.

    An earlier log is kept only if it could not be read again, like that of a removed pod. Raises OSError.
    """
    merged = {_identify(log): log for log in logs}
    room = MAX_RUN_BYTES
    with suppress(RecordError):
        for earlier in read_logs(directory).containers:
            if _identify(earlier) not in merged and room > 0:
                merged[_identify(earlier)] = earlier
                room -= sum(len(line.text) + BLOCK_OVERHEAD_BYTES for line in earlier.lines)
    if merged:
        write_logs(directory, Logs(tuple(sorted(merged.values(), key=lambda log: (log.pod, log.container)))))


def _identify(record: ContainerLog | Termination) -> tuple[str, str, int]:
    """Returns the key of the record's container instance: pod uid, container name and instance number."""
    return record.pod_uid, record.container, record.instance
