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
from faultlab_cli.compose.translation import SERVICE_LABEL, Translation, list_published_ports, may_exit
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
ONE_OFF_S: Final = 30
"""A service without a readiness probe counts as long-running once it has run for this long."""
_FIRST_REVISION: Final = "first"
_PERMANENT_REASONS: Final = ("ImagePullBackOff", "InvalidImageName")


class Startup:
    """Creates the objects of a translation in a namespace. Its methods raise CliError."""

    def __init__(self, kube: Kube, namespace: str, translation: Translation, console: Console) -> None:
        self.kube = kube
        self.namespace = namespace
        self.translation = translation
        self._console = console
        self._pods_path = f"/api/v1/namespaces/{namespace}/pods"
        self._started_at: dict[str, float] = {}
        self._ready: set[str] = set()
        self._ended: set[str] = set()
        self._unmanaged: set[str] = set()
        """The services that may turn out to be one-off, and whose pods have no Deployment yet."""

    def run(self) -> None:
        """Returns when every service is ready, or has ended successfully."""
        translation = self.translation
        volumes = self.translation.volumes
        for manifest in (*volumes.secrets.values(), *volumes.claims.values(), *translation.services):
            self.kube.apply(manifest, self.namespace)
        self._store_masked_values()
        created: list[str] = []
        deadline = time.monotonic() + START_TIMEOUT_S
        while waiting := [name for name in translation.workloads if not self._is_settled(name)]:
            if time.monotonic() > deadline:
                raise self.build_error(waiting[0], f"is not ready after {START_TIMEOUT_S // 60} minutes")
            for name in waiting:
                if name not in created and self._can_start(name):
                    self._console.print(f"Starting {name}", highlight=False)
                    self._create(name)
                    created.append(name)
            time.sleep(POLL_INTERVAL_S)
            self.observe()
        for name in sorted(self._unmanaged - self._ended):
            self._adopt(name)

    def _is_settled(self, name: str) -> bool:
        """Returns whether the service has ended, or is ready and not expected to end."""
        if name in self._ready and name in self._unmanaged - self._ended:
            (container,) = self.translation.workloads[name]["spec"]["template"]["spec"]["containers"]
            return "readinessProbe" in container or time.monotonic() - self._started_at[name] >= ONE_OFF_S
        return name in self._ready

    def _create(self, name: str) -> None:
        """Starts a service. One that may end gets only a pod, because a Deployment would run it again."""
        workload = self.translation.workloads[name]
        service = self.translation.project.services[name]
        if workload["spec"].get("replicas") != 1 or list_published_ports(service) or not may_exit(service):
            self.kube.apply(workload, self.namespace)
            return
        spec = workload["spec"]["template"]["spec"] | {"restartPolicy": "OnFailure"}
        pod = build_manifest("Pod", f"{to_label(name)}-{_FIRST_REVISION}-0", spec=spec)
        pod["metadata"]["labels"] = _build_revision_labels(name)
        self.kube.apply(pod, self.namespace)
        self._unmanaged.add(name)

    def _adopt(self, name: str) -> None:
        """Creates a ReplicaSet that adopts the running pod, and the Deployment that adopts the ReplicaSet."""
        deployment = self.translation.workloads[name]
        labels = _build_revision_labels(name)
        template = deployment["spec"]["template"] | {"metadata": {"labels": labels}}
        replica_set = deployment | {
            "kind": "ReplicaSet",
            "metadata": {"name": f"{to_label(name)}-{_FIRST_REVISION}", "labels": labels},
            "spec": {"replicas": 1, "selector": {"matchLabels": labels}, "template": template},
        }
        # A Deployment whose controller has not seen the ReplicaSet yet would create another.
        deadline = time.monotonic() + START_TIMEOUT_S
        for manifest in (replica_set, deployment):
            self.kube.apply(manifest, self.namespace)
            collection = f"/apis/apps/v1/namespaces/{self.namespace}/{manifest['kind'].lower()}s"
            path = f"{collection}/{manifest['metadata']['name']}"
            while not self.kube.get(path).get("status", {}).get("replicas"):
                if time.monotonic() > deadline:
                    raise self.build_error(name, f"was not adopted by its {manifest['kind']}")
                time.sleep(POLL_INTERVAL_S)
        self._unmanaged.remove(name)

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
                self._started_at.setdefault(name, time.monotonic())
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
                self._started_at.setdefault(name, time.monotonic())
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
            satisfied = self._started_at if dependency["condition"] == "service_started" else self._ready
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


def _build_revision_labels(name: str) -> dict[str, str]:
    """Returns the labels of a service's first pod and of its ReplicaSet."""
    return {SERVICE_LABEL: to_label(name), "pod-template-hash": _FIRST_REVISION}
