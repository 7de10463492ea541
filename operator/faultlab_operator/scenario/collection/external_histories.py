"""Treats the members that record their own histories as the run's load."""

import asyncio
import contextlib
import shutil
from collections.abc import Iterable, Mapping
from itertools import chain
from pathlib import Path
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from faultlab.contract.load import LoadStatus, LoadWindow
from faultlab.masking.runs import RunMasker
from faultlab_kube.objects import get_status, has_ended
from faultlab_operator.children.load_token import derive_token
from faultlab_operator.children.ownership import get_controller_uid
from faultlab_operator.common.containers import list_container_statuses
from faultlab_operator.errors import MemberUnreachable
from faultlab_operator.loads.dashboards import list_dashboards
from faultlab_operator.members import LoadsHub
from faultlab_operator.members.loads import make_hub_name, translate_disk_errors
from faultlab_operator.scenario.collection.locust_files import save_locust_files
from faultlab_operator.scenario.collection.pod_history import PodHistory, merge_pods
from faultlab_operator.scenario.collection.status_merge import merge_statuses
from faultlab_operator.scenario.environment import ObservedLoad
from faultlab_operator.services import Services
from faultlab_operator.systems import SYSTEMS

FOLDER: Final = "collected"
"""Where a run keeps its pods' histories until they are merged."""
_SILENCE: Final = LoadWindow(0.0, 0.0, 0, 0, 0, None, None)


def get_writer_statuses(hub: LoadsHub, namespace: str, pods: tuple[str, ...]) -> dict[str, LoadStatus | None]:
    """Returns each writer's latest status by pod, or None for a writer whose status is not known.

    A writer that has fallen silent has no operations in its window.
    """
    statuses: dict[str, LoadStatus | None] = {}
    for pod in pods:
        status = statuses[pod] = hub.get_status(namespace, make_hub_name(pod))
        if status is not None and hub.is_silent(namespace, make_hub_name(pod)):
            statuses[pod] = replace(status, window=_SILENCE)
    return statuses


class HistoryWriters:
    """The pods of one run that write their own histories. Close it when the run is over."""

    def __init__(self, services: Services, namespace: str, directory: Path, max_bytes: int) -> None:
        """`directory` is the run's, and `max_bytes` the limit of all histories together."""
        self._services = services
        self._namespace = namespace
        self._folder = directory / FOLDER
        self._max_bytes = max_bytes
        self._histories: dict[str, PodHistory] = {}
        self._collectors: dict[str, asyncio.Task[None]] = {}
        self._fast_polling = contextlib.ExitStack()
        self._live_pods: list[str] = []

    def refresh(self, pods: tuple[str, ...]) -> ObservedLoad:
        """Follows the running pods from now on, and returns their combined state as that of one load.

        A pod that is lost leaves a gap in the history. The load fails if it loses all pods, or one that has
        never answered.
        """
        lost: list[str] = []
        self._live_pods = []
        for pod in pods:
            if pod not in self._histories:
                self._histories[pod] = PodHistory(
                    self._services.loads, self._namespace, pod, self._folder, self._max_bytes // len(pods)
                )
            manifest = self._services.cache.get("Pod", self._namespace, pod) or {}
            has_answered = self._histories[pod].journal.exists()
            if get_status(manifest).get("podIP") and not has_ended(manifest):
                self._follow(pod, manifest)
            elif has_answered or has_ended(manifest):
                lost.append(pod)
                if collector := self._collectors.pop(pod, None):
                    collector.cancel()  # Another pod may get its address, and must not get its token.
        statuses = get_writer_statuses(self._services.loads, self._namespace, pods)
        last_statuses = [status for pod in lost if (status := statuses.pop(pod))]
        status = merge_statuses(statuses, last_statuses)
        fatal = [pod for pod in lost if not (statuses and self._histories[pod].journal.exists())]
        failed = f"{', '.join(fatal)} ended" if fatal else ""
        mistakes = [writer.mistake for writer in (*statuses.values(), *last_statuses) if writer]
        mistake = next(filter(None, mistakes), "")
        return ObservedLoad(exists=True, status=status, failed=failed, mistake=mistake)

    def awaits_restart(self) -> bool:
        """Returns whether a writer's container is down, and will come back with the rest of its history."""
        manifests = (self._services.cache.get("Pod", self._namespace, pod) or {} for pod in self._live_pods)
        containers = chain.from_iterable(map(list_container_statuses, manifests))
        return any("running" not in (container.get("state") or {}) for container in containers)

    def _follow(self, pod: str, manifest: Mapping[str, Any]) -> None:
        """Polls the running pod's status at its current address, and collects its history."""
        hub = self._services.loads
        name = make_hub_name(pod)
        token = derive_token(self._services.key(), get_controller_uid(manifest) or "")
        hub.follow(self._namespace, name, get_status(manifest)["podIP"], token=token, notify=False)
        self._live_pods.append(pod)
        if pod not in self._collectors:
            self._fast_polling.enter_context(hub.poll_fast(self._namespace, name))
            self._collectors[pod] = asyncio.create_task(self._histories[pod].collect_forever())

    async def finish(self) -> None:
        """Tells all writers to finish. Raises MemberUnreachable."""
        hub = self._services.loads
        await asyncio.gather(*(hub.finish(self._namespace, make_hub_name(pod)) for pod in self._live_pods))

    async def fetch(self, path: Path, masker: RunMasker) -> tuple[int, int]:
        """Collects the rest of the histories, merges them into `path`, and saves Locust's files beside it.

        Returns the merged history's size in bytes, and the wall time of its 0 in nanoseconds. Raises
        MemberUnreachable and StorageError.
        """
        # All attempts end first, or one might still write after the run is over.
        for result in await asyncio.gather(
            *map(self._catch_up, self._histories.values()), return_exceptions=True
        ):
            if result is not None:
                raise result
        if self._live_pods:
            await self._save_locust_files(path.parent, masker)
        try:
            with translate_disk_errors():
                chunks, start_ns = merge_pods(list(self._histories.values()))
                return await asyncio.to_thread(_write_chunks, path, chunks), start_ns
        except msgspec.DecodeError as error:
            raise MemberUnreachable(f"a history cannot be read: {error}") from error

    async def _catch_up(self, history: PodHistory) -> None:
        """Collects the rest of a history. Raises MemberUnreachable only if a retry may complete it."""
        await history.restore()
        if history.pod not in self._live_pods:
            return
        try:
            await history.catch_up()
        except MemberUnreachable:
            status = self._services.loads.get_status(self._namespace, make_hub_name(history.pod))
            if status is not None and status.phase == "finished" and not history.is_complete:
                raise

    async def _save_locust_files(self, directory: Path, masker: RunMasker) -> None:
        """Saves the Locust files of the first system with a dashboard, since a run has only one set."""
        cache = self._services.cache
        for dashboard in list_dashboards(cache):
            system = dashboard.system
            histories = SYSTEMS[system.kind].clients.histories
            manifest = cache.get(*system)
            if system.namespace != self._namespace or histories is None or manifest is None:
                continue
            if self._live_pods[0] in histories(manifest):
                await save_locust_files(
                    self._services.loads, self._namespace, dashboard.hub_name, directory, masker
                )
                return

    def close(self, *, is_over: bool) -> None:
        """Stops following the pods. Unless the run `is_over`, the next operator needs what was collected."""
        for collector in self._collectors.values():
            collector.cancel()
        self._fast_polling.close()
        for pod in self._histories:
            self._services.loads.forget(self._namespace, make_hub_name(pod))
        if is_over:
            shutil.rmtree(self._folder, ignore_errors=True)


def _write_chunks(path: Path, chunks: Iterable[bytes]) -> int:
    """Writes the file, and returns its size."""
    with path.open("wb") as file:
        return sum(map(file.write, chunks))
