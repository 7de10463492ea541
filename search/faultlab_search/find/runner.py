"""Runs the Scenarios of a search in one world, and restarts workloads that a fault has left broken."""

import time
from collections.abc import Callable, Collection, Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Final

from rich.console import Console

from faultlab.text import join_names
from faultlab_cli.alternatives.variants import record_invocation
from faultlab_cli.cluster.kube import ApiError, Document, Kube
from faultlab_cli.cluster.operator_pod import OperatorPod
from faultlab_cli.cluster.preflight import prepare
from faultlab_cli.errors import CliError
from faultlab_cli.runs.run import SCENARIOS_PATH, RunningScenario, was_refused_in_dry_run
from faultlab_cli.runs.secrets import with_copy_secret
from faultlab_operator.common.readiness import is_pod_ready
from faultlab_operator.common.times import parse_time
from faultlab_operator.faults.pod.workloads import RESTARTED_AT
from faultlab_operator.judge import doubts
from faultlab_operator.runs.diagnostics import read_logs
from faultlab_operator.runs.errors import RecordError
from faultlab_operator.scenario.raw.manifests import describe_pending_rollout
from faultlab_operator.systems.existing.selection import find_workload
from faultlab_search.find.lease import SearchLease
from faultlab_search.find.observations import Observation
from faultlab_search.find.observer import observe
from faultlab_search.find.subject import Subject

RUNS_FOLDER: Final = "runs"
RESET_TIMEOUT_S: Final = 180
BACKOFF_RESET: Final = timedelta(minutes=10)
"""The kubelet forgets the restarts of a container that has run for this long."""


class ClusterRunner:
    """Runs one Scenario after another under the same name, so that each replaces the one before."""

    def __init__(
        self,
        kube: Kube,
        operator: OperatorPod,
        subject: Subject,
        folder: Path,
        console: Console,
        show_progress: Callable[[str], None],
        *,
        open_page: bool | None,
    ) -> None:
        self._kube = kube
        self._operator = operator
        self._subject = subject
        self._folder = folder
        self._console = console
        self._show_progress = show_progress
        self._open_page = open_page
        self.invocation: Document = {"options": (), "files": ()}
        """What each run records of the search's call, for the commands and the link in its report."""
        self._latest: list[RunningScenario] = []
        """The last two runs. The earlier one's Scenario exists until the later one has replaced it."""
        numbers = [run.name.partition("-")[0] for run in folder.glob(f"{RUNS_FOLDER}/*")]
        self._count = max(map(int, filter(str.isdecimal, numbers)), default=0)
        self._lease: SearchLease | None = None
        self._routine_lines: set[str] = set()
        """What the system logged before it got any fault."""
        self._forgotten_restarts: dict[tuple[str, str], int] = {}
        """The restarts that no longer cause a back-off, by the pod's UID and the container's name."""

    def claim(self, search: str) -> None:
        """Reserves the subject for the search of this name. Raises CliError if it cannot."""
        subject = self._subject
        self._show_progress("Make sure that no other search tests these pods")
        prepare(self._kube, self._operator, subject.namespace, self._show_progress)
        targets = [member.name for member in subject.members] or [subject.load["system"]["name"]]
        self._lease = SearchLease(self._kube, subject.namespace, search, targets)
        self._lease.acquire(self._remove_leftover)

    def _remove_leftover(self, search: str) -> None:
        """Deletes the Scenario of a search that was killed, which heals its faults."""
        namespace = self._subject.namespace
        if scenario := self._kube.find(f"{SCENARIOS_PATH.format(namespace=namespace)}/find-{search}"):
            RunningScenario(self._kube, self._operator, scenario, namespace, self._console).delete_earlier(
                scenario
            )

    def _check_lease(self) -> None:
        """Raises CliError if the search no longer has the subject to itself, as after a long suspension."""
        if self._lease is not None and not self._lease.renew():
            raise CliError("its Lease is gone, so another search may be testing these pods")

    def run(self, scenario: Document, label: str, limit_s: float) -> Observation | None:
        """Runs the Scenario, and returns what it showed; None if it had to be abandoned after `limit_s`.

        Raises CliError if the search cannot go on.
        """
        self._check_lease()
        self._count += 1
        folder = self._folder / RUNS_FOLDER / f"{self._count:02}-{label}"
        title = scenario["spec"]["title"]
        scenario = {**scenario, "spec": {**scenario["spec"]}}
        record_invocation(scenario["spec"], self.invocation)
        is_first = not self._latest
        # The same page shows all runs, so only the first one announces it.
        running = RunningScenario(
            self._kube,
            self._operator,
            with_copy_secret(scenario) if self._subject.is_copy else scenario,
            self._subject.namespace,
            self._console if is_first else Console(quiet=True),
            open_page=self._open_page if is_first else False,
        )
        started = time.monotonic()
        self._show_progress(title)
        self._latest = [*self._latest[-1:], running]
        running.start()
        for view in running.poll_views():
            self._show_progress(f"{title}: {view.phase}")
            if time.monotonic() - started > limit_s and view.phase not in ("Check", "Done"):
                running.remove(self._console)
                return None
        try:
            verdict = running.fetch(view, folder)
            if label == "control" and verdict.verdict == "Pass":
                for log in read_logs(folder).containers:
                    self._routine_lines.update(line.text for line in log.lines)
            return observe(verdict, folder, time.monotonic() - started, self._routine_lines)
        except (CliError, RecordError) as error:
            if is_first:
                raise CliError(str(error)) from error
            # A fault that the operator refuses for this system says nothing about the other faults.
            names = [doubts.NOT_INJECTED.name] if was_refused_in_dry_run(view) else []
            return Observation(
                "Inconclusive", folder, time.monotonic() - started, reasons=(str(error),), doubts=names
            )

    def close(self) -> None:
        """Deletes the latest Scenario, which heals its faults and removes its systems, and the Lease."""
        if self._lease is not None and not self._lease.renew():
            return  # Its successor has deleted the Scenario, and may have one of the same name.
        for running in self._latest:
            running.remove(self._console)
        if self._lease is not None:
            self._lease.release()

    def _list_pods(self) -> dict[str, list[Document]]:
        """Returns the pods of each of the subject's workloads, without those that have ended."""
        pods: dict[str, list[Document]] = {
            member.name: [] for member in self._subject.build_data_rule().members
        }
        for pod in self._kube.list_objects(f"/api/v1/namespaces/{self._subject.namespace}/pods"):
            has_ended = pod["status"].get("phase") in ("Succeeded", "Failed")
            if (name := find_workload(pod).name) in pods and not (
                has_ended or "deletionTimestamp" in pod["metadata"]
            ):
                pods[name].append(pod)
        return pods

    def count_recent_restarts(self) -> dict[str, int]:
        """Returns by workload how many restarts the kubelet still holds against one of its containers."""
        restarts: dict[str, int] = {}
        for name, pods in self._list_pods().items():
            for pod in pods:
                for status in pod["status"].get("containerStatuses") or ():
                    container = (pod["metadata"]["uid"], status["name"])
                    started_at = (status["state"].get("running") or {}).get("startedAt")
                    if started_at and datetime.now(UTC) - parse_time(started_at) > BACKOFF_RESET:
                        self._forgotten_restarts[container] = status["restartCount"]
                    recent = status["restartCount"] - self._forgotten_restarts.get(container, 0)
                    restarts[name] = max(restarts.get(name, 0), recent)
        return restarts

    def await_ready(self, names: Collection[str]) -> bool:
        """Waits for a limited time until each workload has a ready pod, and returns whether each has."""
        deadline = time.monotonic() + RESET_TIMEOUT_S
        while time.monotonic() < deadline:
            pods = self._list_pods()
            if all(any(map(is_pod_ready, pods[name])) for name in pods.keys() & names):
                return True
            self._show_progress(f"Wait for {join_names(list(names))}")
            time.sleep(0.5)
        return False

    def reset(self, names: Sequence[str]) -> str:
        """Restarts these Deployments. Returns why it could not, or an empty string."""
        self._check_lease()
        self._show_progress(f"Restart {join_names(names)}")
        paths = [f"/apis/apps/v1/namespaces/{self._subject.namespace}/deployments/{name}" for name in names]
        annotations = {RESTARTED_AT: datetime.now(UTC).isoformat(timespec="seconds")}
        patch = {"spec": {"template": {"metadata": {"annotations": annotations}}}}
        try:
            for path in paths:
                self._kube.request(
                    "PATCH", path, json=patch, headers={"Content-Type": "application/merge-patch+json"}
                )
        except ApiError as error:
            return f"{join_names(names)} could not be restarted: {error}"
        deadline = time.monotonic() + RESET_TIMEOUT_S
        while any(describe_pending_rollout(self._kube.get(path)) for path in paths):
            if time.monotonic() > deadline:
                return f"the restart of {join_names(names)} did not end within {RESET_TIMEOUT_S} s"
            time.sleep(0.25)
        return ""
