"""Starts a copy's services in the order of `depends_on`. As in Compose, a later restart waits for nothing."""

import json
import math
import time
from collections.abc import Collection, Sequence
from contextlib import suppress
from typing import Any, Final

from rich.console import Console

from faultlab.contract.labels import LOAD
from faultlab.contract.run_files import COPY_SECRET
from faultlab_cli.cluster.kube import ApiError, Document
from faultlab_cli.errors import CliError
from faultlab_kube.wire import delete_options
from faultlab_operator.common.readiness import is_pod_ready
from faultlab_search.compose.failures import Circumstances, Failure, FailureDetector, StartError
from faultlab_search.compose.names import to_label
from faultlab_search.compose.pods import (
    SHORT_TAIL_LINES,
    TAIL_LINES,
    Pods,
    get_container_status,
    list_unfinished_containers,
)
from faultlab_search.compose.setup import STEP_TIMEOUT_S, SetupStep, run_step
from faultlab_search.compose.stores import identify_server
from faultlab_search.compose.translation import SERVICE_LABEL, list_published_ports, may_exit, parse_seconds
from faultlab_search.compose.volumes import build_manifest

START_TIMEOUT_S: Final = 600
POLL_INTERVAL_S: Final = 0.5
PATIENCE_S: Final = 40
"""After this long without progress, the user sees what is awaited, and the setup is tried."""
MAX_MASKED_BYTES: Final = 60_000
"""The list of secrets must fit into one environment variable."""
ONE_OFF_S: Final = 30
"""A service without a readiness probe counts as long-running once it has run for this long."""
_FIRST_REVISION: Final = "first"


class Startup:
    """Creates the objects of a translation in a namespace, and runs the setup. Its methods raise CliError.

    The setup runs once all services are ready. If one does not get ready, it is tried earlier.
    """

    def __init__(self, pods: Pods, setup: Sequence[SetupStep], console: Console) -> None:
        self.pods = pods
        self.kube = pods.kube
        self.namespace = pods.namespace
        self.translation = pods.translation
        self._console = console
        self.watched = list(self.translation.workloads)
        """The services that `observe` looks at."""
        self.ended: set[str] = set()
        """The services that have exited with 0, and stay stopped."""
        self.exits: dict[str, int] = {}
        """How often each service's container has ended."""
        self._setup = list(setup)
        """The steps that have not succeeded yet."""
        self._may_set_up_early = True
        services = self.translation.project.services
        self._stores = {name for name, service in services.items() if identify_server(service)}
        self._created: set[str] = set()
        self._started_at: dict[str, float] = {}
        self._ready: set[str] = set()
        self._restarted: set[str] = set()
        self._backing_off: set[str] = set()
        self._detectors: dict[tuple[str, str], FailureDetector] = {}
        """Each container's detector, by the pod's uid and the container's name."""
        self._unmanaged: set[str] = set()
        """The services that may turn out to be one-off, and whose pods have no Deployment yet."""
        self._long_running: Collection[str] = ()
        """The services that an earlier start has shown not to be one-off."""
        self._deadline = math.inf

    def run(self) -> None:
        """Returns when the setup has run, and every service is ready or has ended successfully."""
        translation = self.translation
        volumes = self.translation.volumes
        for manifest in (*volumes.secrets.values(), *volumes.claims.values(), *translation.services):
            self.kube.apply(manifest, self.namespace)
        self._store_masked_values()
        self._await_services()
        if self._setup:
            if error := self._run_setup():
                raise error
            self.observe()
            self._await_services()
        for name in sorted(self._unmanaged - self.ended):
            self._adopt(name)

    def start_afresh(self, setup: Sequence[SetupStep], limit_s: float) -> Startup:
        """Deletes the workloads and their volumes, and returns the Startup that has created them again."""
        successor = Startup(self.pods, setup, Console(quiet=True))
        successor._long_running = self.translation.workloads.keys() - self.ended
        successor._deadline = time.monotonic() + limit_s
        for manifest in self.translation.workloads.values():
            self.kube.delete(self._build_path(manifest))
        for pod in self.kube.list_objects(self.pods.path, params={"labelSelector": SERVICE_LABEL}):
            with suppress(ApiError):  # Its data goes anyway, so it needs no time to shut down.
                path = f"{self.pods.path}/{pod['metadata']['name']}"
                self.kube.request("DELETE", path, json=delete_options(grace_seconds=1))
        claims = list(map(self._build_path, self.translation.volumes.claims.values()))
        for path in claims:
            self.kube.delete(path)
        deadline = min(successor._deadline, time.monotonic() + START_TIMEOUT_S)
        while self.kube.list_objects(self.pods.path, params={"labelSelector": SERVICE_LABEL}) or any(
            map(self.kube.find, claims)
        ):
            if time.monotonic() > deadline:
                raise CliError("its pods and volumes were not removed in time")
            time.sleep(POLL_INTERVAL_S)
        successor.run()
        return successor

    def _build_path(self, manifest: Document) -> str:
        resource = self.kube.find_manifest_resource(manifest)
        return resource.build_path(self.namespace, manifest["metadata"]["name"])

    def _await_services(self) -> None:
        """Starts each service once its dependencies allow it, and returns when all have settled."""
        workloads = self.translation.workloads
        deadline = min(self._deadline, time.monotonic() + START_TIMEOUT_S)
        progress = set[str]()
        report_at = time.monotonic() + PATIENCE_S
        while waiting := [name for name in workloads if not self._is_settled(name)]:
            if time.monotonic() > deadline:
                raise self.build_error(waiting[0], f"is not ready after {START_TIMEOUT_S // 60} minutes")
            if not progress.issuperset(self._ready):
                progress |= self._ready
                report_at = time.monotonic() + PATIENCE_S
            elif time.monotonic() > report_at:
                report_at = deadline
                for name in sorted(self._created - self._ready):
                    self.report(name, f"Still waiting for {name}.")
                self._set_up_early()
            for name in waiting:
                if name not in self._created and self._can_start(name):
                    self._print(f"Starting {name}")
                    self._create(name)
                    self._created.add(name)
            time.sleep(POLL_INTERVAL_S)
            self.observe()

    def _run_setup(self) -> StartError | None:
        """Runs the remaining steps, and returns the error of the first one that fails."""
        while self._setup:
            step = self._setup[0]
            self._print(f"Setting up {self.pods.quote([str(step)]).strip()}")
            exit_code, lines = run_step(
                self.pods, step, min(STEP_TIMEOUT_S, self._deadline - time.monotonic())
            )
            if exit_code != 0:
                ending = f", with exit code {exit_code}" if exit_code else ""
                return StartError(step.service, f"failed its setup{ending}", self.pods.quote(lines))
            del self._setup[0]
        return None

    def _set_up_early(self) -> bool:
        """Tries the setup once, because a service may need it to start. Returns whether a step succeeded."""
        count = len(self._setup)
        if self._may_set_up_early and self._stores & self._created <= self._ready:
            self._may_set_up_early = False
            if error := self._run_setup():  # It may need a service that is only slow, so it gets another try.
                self._print(f"Before all services were ready, {error}")
        return len(self._setup) < count

    def _is_settled(self, name: str) -> bool:
        """Returns whether the service has ended, or is ready and not expected to end."""
        if name in self._ready and name in self._unmanaged - self.ended:
            return self._has_probe(name) or time.monotonic() - self._started_at[name] >= ONE_OFF_S
        return name in self._ready

    def _create(self, name: str) -> None:
        """Starts a service. One that may end gets only a pod, because a Deployment would run it again."""
        workload = self.translation.workloads[name]
        service = self.translation.project.services[name]
        may_end = may_exit(service) and name not in self._long_running
        if workload["spec"].get("replicas") != 1 or list_published_ports(service) or not may_end:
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
        replica_set: dict[str, Any] = deployment | {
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

    def observe(self, silent: Collection[str] = ()) -> None:
        """Notes which services have started, are ready or have ended. Raises StartError if one has failed.

        The services in `silent` should answer HTTP and do not, so their readiness proves nothing.
        """
        examined = {}
        for name in self.watched:
            workload = self.translation.workloads[name]
            pods = [] if name in self.ended else self.pods.list_by_service(name)
            for pod in pods:
                self._observe_pod(name, workload, pod)
            if name in self.ended or sum(map(is_pod_ready, pods)) == workload["spec"].get("replicas"):
                self._ready.add(name)
                self._started_at.setdefault(name, time.monotonic())
            else:
                self._ready.discard(name)
            if name not in self.ended:
                examined[name] = [pod for pod in pods if name in silent or not is_pod_ready(pod)]
        for name, pods in examined.items():
            for pod in pods:
                if failure := self._find_failure(name, pod):
                    self._handle_failure(name, pod, failure)
                    return

    def _observe_pod(self, name: str, workload: Document, pod: Document) -> None:
        container = get_container_status(pod)
        state = container.get("lastState", {}) | container.get("state", {})
        has_exited = "terminated" in state and "running" not in state
        self.exits[name] = container.get("restartCount", 0) + has_exited
        self._backing_off.discard(name)
        if has_exited:
            self._backing_off.add(name)
        if "running" in state:
            self._started_at.setdefault(name, time.monotonic())
        if state.get("terminated", {}).get("exitCode") != 0:
            return
        if workload["kind"] == "Job":
            self.ended.add(name)
        elif may_exit(self.translation.project.services[name]):
            self.report(name, f"{name} has ended, and stays stopped.")
            self.kube.delete(f"/apis/apps/v1/namespaces/{self.namespace}/deployments/{to_label(name)}")
            self.ended.add(name)

    def _find_failure(self, name: str, pod: Document) -> Failure | None:
        """Examines the containers of a pod that is not up."""
        workloads = self.translation.workloads
        service = self.translation.project.services[name]
        awaited = workloads.keys() & service.get("depends_on", ())
        if name not in self._stores:
            awaited |= self._stores
        unprobed = any(workloads[other]["kind"] != "Job" and not self._has_probe(other) for other in awaited)
        unready = self._created - self._ready - {name}
        if name not in self._stores and workloads[name]["kind"] != "Job":
            awaited |= {other for other in unready if workloads[other]["kind"] == "Job"}
        circumstances = Circumstances(
            # One that keeps exiting too may be waiting for this one, so it is no excuse for ever.
            is_waiting=any(self.exits.get(other, 0) < 2 for other in awaited & unready),
            may_be_waiting=unprobed or bool(unready - self._backing_off),
            may_get_new_pod=name not in self._stores | self._restarted and workloads[name]["kind"] != "Job",
            start_period_s=parse_seconds(service.get("healthcheck", {}).get("start_period", "0s")),
        )
        for container in list_unfinished_containers(pod):
            key = (pod["metadata"]["uid"], container["name"])
            detector = self._detectors.setdefault(key, FailureDetector(self.pods))
            if failure := detector.examine(pod, container, circumstances):
                return failure
        return None

    def _handle_failure(self, name: str, pod: Document, failure: Failure) -> None:
        """Raises StartError, unless the setup or a first restart may help."""
        if name not in self._stores and self._set_up_early():
            # New pods count their exits anew, and do not wait out a back-off.
            for other in sorted(self._created - self._ready | {name}):
                self._restart(other)
        elif failure.may_be_early:
            self._restarted.add(name)
            self._restart(name)
        else:
            raise StartError(name, failure.problem, self.pods.describe(pod))

    def _restart(self, name: str) -> None:
        """Replaces the pods of a service."""
        self._print(f"Starting {name} again")
        self._ready.discard(name)
        if self.translation.workloads[name]["kind"] == "Job":
            path = f"/apis/batch/v1/namespaces/{self.namespace}/jobs/{to_label(name)}"
            self.kube.delete(path, wait_s=START_TIMEOUT_S)
        for pod in self.pods.list_by_service(name):
            self.kube.delete(f"{self.pods.path}/{pod['metadata']['name']}", wait_s=START_TIMEOUT_S)
        if name in self._unmanaged or self.translation.workloads[name]["kind"] == "Job":
            self._create(name)

    def _has_probe(self, name: str) -> bool:
        return (
            "readinessProbe" in self.translation.workloads[name]["spec"]["template"]["spec"]["containers"][0]
        )

    def _can_start(self, name: str) -> bool:
        services = self.translation.project.services
        for other, dependency in services[name].get("depends_on", {}).items():
            satisfied = self._started_at if dependency["condition"] == "service_started" else self._ready
            if other in services and other not in satisfied:
                return False
        return True

    def build_error(self, name: str, problem: str) -> StartError:
        """Returns an error with the state and the last log lines of the service."""
        return StartError(name, problem, self._describe(name, TAIL_LINES))

    def report(self, name: str, sentence: str) -> None:
        """Prints the sentence, and then the state and the last few log lines of the service."""
        self._print(sentence + self._describe(name, SHORT_TAIL_LINES))

    def _describe(self, name: str, log_lines: int) -> str:
        """Returns `Pods.describe` for a pod of the service, preferably one that is not ready."""
        pods = self.pods.list_by_service(name)
        return self.pods.describe(min(pods, key=is_pod_ready), log_lines) if pods else ""

    def _print(self, text: str) -> None:
        self._console.print(text, markup=False, highlight=False, soft_wrap=True)


def _build_revision_labels(name: str) -> dict[str, str]:
    """Returns the labels of a service's first pod and of its ReplicaSet."""
    return {SERVICE_LABEL: to_label(name), "pod-template-hash": _FIRST_REVISION}
