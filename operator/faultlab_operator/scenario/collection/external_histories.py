"""Treats the members that record their own histories as the run's load."""

import asyncio
import contextlib
from pathlib import Path

from faultlab.contract.load import LoadStatus
from faultlab.history.events import HistoryError
from faultlab.masking.runs import RunMasker
from faultlab_kube.objects import get_status, has_ended
from faultlab_operator.children.load_token import derive_token
from faultlab_operator.children.ownership import get_controller_uid
from faultlab_operator.errors import MemberUnreachable, StorageError
from faultlab_operator.loads.dashboards import list_dashboards
from faultlab_operator.members import LoadsHub
from faultlab_operator.members.loads import make_hub_name
from faultlab_operator.scenario.collection.history_merge import (
    align_histories,
    merge_histories,
    merge_statuses,
)
from faultlab_operator.scenario.collection.locust_files import save_locust_files
from faultlab_operator.scenario.environment import ObservedLoad
from faultlab_operator.services import Services
from faultlab_operator.systems import SYSTEMS


def get_writer_statuses(hub: LoadsHub, namespace: str, pods: tuple[str, ...]) -> dict[str, LoadStatus | None]:
    """Returns each writer's latest status by pod, or None for a writer whose status is not known."""
    return {pod: hub.get_status(namespace, make_hub_name(pod)) for pod in pods}


class HistoryWriters:
    """The pods of one run that write their own histories. Close it when the run is over."""

    def __init__(self, services: Services, namespace: str) -> None:
        self._services = services
        self._namespace = namespace
        self._fast_polling: dict[str, contextlib.ExitStack] = {}
        self._ended: set[str] = set()

    def refresh(self, pods: tuple[str, ...]) -> ObservedLoad:
        """Polls the pods that are running from now on, and returns their combined state as that of one load.

        The load counts as failed once any of the pods has ended.
        """
        hub = self._services.loads
        for pod in pods:
            manifest = self._services.cache.get("Pod", self._namespace, pod) or {}
            status = get_status(manifest)
            if has_ended(manifest):
                self._ended.add(pod)
            elif status.get("podIP"):
                token = derive_token(self._services.key(), get_controller_uid(manifest) or "")
                hub.follow(self._namespace, make_hub_name(pod), status["podIP"], token=token, notify=False)
                if pod not in self._fast_polling:
                    self._fast_polling[pod] = contextlib.ExitStack()
                    self._fast_polling[pod].enter_context(hub.poll_fast(self._namespace, make_hub_name(pod)))
        merged_status = merge_statuses(get_writer_statuses(hub, self._namespace, pods))
        failed = f"{', '.join(sorted(self._ended))} ended, and the history with it" if self._ended else ""
        return ObservedLoad(exists=True, status=merged_status, failed=failed)

    async def finish(self) -> None:
        """Tells all writers to finish. Raises MemberUnreachable."""
        hub = self._services.loads
        await asyncio.gather(*(hub.finish(self._namespace, make_hub_name(pod)) for pod in self._live_pods))

    @property
    def _live_pods(self) -> list[str]:
        """The names of the polled pods that have not ended."""
        return [pod for pod in self._fast_polling if pod not in self._ended]

    async def fetch(
        self, path: Path, masker: RunMasker, *, max_bytes: int, timeout_s: float
    ) -> tuple[int, int]:
        """Merges all histories into `path`, and saves Locust's masked files beside it.

        Returns the merged history's size in bytes, and the wall time of its 0 in nanoseconds. Raises what
        `LoadsHub.fetch_history` raises.
        """
        if not self._live_pods:
            raise MemberUnreachable("no pod with a history is left")
        hub = self._services.loads
        bytes_per_pod = max_bytes // max(1, len(self._live_pods))
        paths = {pod: path.with_name(f"{path.name}.{pod}") for pod in self._live_pods}
        try:
            for pod, pod_path in paths.items():
                name = make_hub_name(pod)
                await hub.fetch_history(
                    self._namespace, name, pod_path, max_bytes=bytes_per_pod, timeout_s=timeout_s
                )
            statuses = get_writer_statuses(hub, self._namespace, tuple(paths))
            await self._save_locust_files(path.parent, masker)
            alignment = align_histories(
                {pod: status for pod, status in statuses.items() if status is not None}
            )
            try:
                return await asyncio.to_thread(merge_histories, paths, alignment, path), alignment.first_ns
            except HistoryError as error:
                raise MemberUnreachable(f"a history cannot be read: {error}") from error
            except OSError as error:
                raise StorageError.from_os_error(error, "the history could not be kept") from error
        finally:
            for pod_path in paths.values():
                pod_path.unlink(missing_ok=True)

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

    def close(self) -> None:
        """Stops the fast polling of the pods, and makes the load hub forget them."""
        for pod, polling in self._fast_polling.items():
            polling.close()
            self._services.loads.forget(self._namespace, make_hub_name(pod))
