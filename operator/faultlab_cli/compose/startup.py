"""Starts a copy's services in the order of `depends_on`. As in Compose, a later restart waits for nothing."""

import json
import time
from contextlib import suppress
from typing import Final

from rich.console import Console

from faultlab.contract.labels import LOAD
from faultlab.masking import Masker
from faultlab_cli.cluster.kube import ApiError, Document, Kube
from faultlab_cli.compose.names import to_label
from faultlab_cli.compose.translation import SERVICE_LABEL, Translation, may_exit
from faultlab_cli.compose.volumes import build_manifest
from faultlab_cli.errors import CliError
from faultlab_cli.runs.secrets import COPY_SECRET
from faultlab_operator.common.readiness import is_pod_ready

START_TIMEOUT_S: Final = 600
POLL_INTERVAL_S: Final = 0.5
MAX_RESTARTS: Final = 4
"""A service may exit a few times until its dependencies are ready."""
MAX_MASKED_BYTES: Final = 60_000
"""The list of secrets must fit into one environment variable."""
_PERMANENT_REASONS: Final = ("ImagePullBackOff", "InvalidImageName")


class Startup:
    """Creates the objects of a translation in a namespace. Its methods raise CliError."""

    def __init__(self, kube: Kube, namespace: str, translation: Translation, console: Console) -> None:
        self.kube = kube
        self.namespace = namespace
        self.translation = translation
        self._console = console
        self._pods_path = f"/api/v1/namespaces/{namespace}/pods"
        self._started: set[str] = set()
        self._ready: set[str] = set()
        self._ended: set[str] = set()

    def run(self) -> None:
        """Returns when every service is ready, or has ended successfully."""
        translation = self.translation
        volumes = self.translation.volumes
        for manifest in (*volumes.secrets.values(), *volumes.claims.values(), *translation.services):
            self.kube.apply(manifest, self.namespace)
        self._store_masked_values()
        created: list[str] = []
        deadline = time.monotonic() + START_TIMEOUT_S
        while waiting := [name for name in translation.workloads if name not in self._ready]:
            if time.monotonic() > deadline:
                raise self.build_error(waiting[0], f"is not ready after {START_TIMEOUT_S // 60} minutes")
            for name in waiting:
                if name not in created and self._can_start(name):
                    self._console.print(f"Starting {name}", highlight=False)
                    self.kube.apply(translation.workloads[name], self.namespace)
                    created.append(name)
            time.sleep(POLL_INTERVAL_S)
            self.observe()

    def _store_masked_values(self) -> None:
        """Creates `COPY_SECRET`. If not all values fit, the longest are left out."""
        values = sorted(self.translation.secret_finder.values, key=len)
        while len(json.dumps(values)) > MAX_MASKED_BYTES:
            values.pop()
        secret = build_manifest("Secret", COPY_SECRET, stringData={"COMPOSE_SECRETS": json.dumps(values)})
        secret["metadata"]["labels"] = {LOAD: "enabled"}
        self.kube.apply(secret, self.namespace)

    def list_pods(self, name: str) -> list[Document]:
        """Returns the pods of a service."""
        selector = f"{SERVICE_LABEL}={to_label(name)}"
        return self.kube.list_objects(self._pods_path, params={"labelSelector": selector})

    def observe(self) -> None:
        """Notes which services have started, are ready or have ended. Raises CliError if one cannot start."""
        for name, workload in self.translation.workloads.items():
            pods = [] if name in self._ended else self.list_pods(name)
            for pod in pods:
                self._observe_pod(name, workload, pod.get("status", {}))
            if name in self._ended or sum(map(is_pod_ready, pods)) == workload["spec"].get("replicas"):
                self._ready.add(name)
                self._started.add(name)
            else:
                self._ready.discard(name)

    def _observe_pod(self, name: str, workload: Document, status: Document) -> None:
        for container in (*status.get("initContainerStatuses", ()), *status.get("containerStatuses", ())):
            if container.get("state", {}).get("waiting", {}).get("reason") in _PERMANENT_REASONS:
                raise self.build_error(name, "cannot get its image")
            # While a container waits for its restart, its log is that of the run that failed.
            if container.get("restartCount", 0) >= MAX_RESTARTS and "waiting" in container.get("state", {}):
                raise self.build_error(name, "keeps exiting")
        for container in status.get("containerStatuses", ()):
            state = container.get("lastState", {}) | container.get("state", {})
            if "running" in state:
                self._started.add(name)
            if state.get("terminated", {}).get("exitCode") != 0:
                continue
            if workload["kind"] == "Job":
                self._ended.add(name)
            elif may_exit(self.translation.project.services[name]):
                self._console.print(f"{name} has ended, and stays stopped.", highlight=False)
                self.kube.delete(f"/apis/apps/v1/namespaces/{self.namespace}/deployments/{to_label(name)}")
                self._ended.add(name)

    def _can_start(self, name: str) -> bool:
        services = self.translation.project.services
        for other, dependency in services[name].get("depends_on", {}).items():
            satisfied = self._started if dependency["condition"] == "service_started" else self._ready
            if other in services and other not in satisfied:
                return False
        return True

    def build_error(self, name: str, problem: str) -> CliError:
        """Returns an error with the last warning and log lines of the service, without secrets."""
        lines: list[str] = []
        for pod in self.list_pods(name)[:1]:
            with suppress(ApiError):  # A container that has not started has no log.
                selector = {"fieldSelector": f"involvedObject.name={pod['metadata']['name']},type=Warning"}
                events = self.kube.list_objects(
                    f"/api/v1/namespaces/{self.namespace}/events", params=selector
                )
                lines += [event.get("message", "") for event in events[-3:]]
                path = f"{self._pods_path}/{pod['metadata']['name']}/log"
                lines += self.kube.request("GET", path, params={"tailLines": 15}).text.splitlines()
        masker = Masker(self.translation.secret_finder.values)
        details = "".join(f"\n  {masker.mask(line)[:500]}" for line in lines)
        return CliError(
            f"{name} {problem}. --keep lets you look inside, and --without leaves it out.{details}"
        )
