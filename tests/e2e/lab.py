"""What a person does with the lab and sees of it, whichever world it runs in."""

import contextlib
import json
import os
import subprocess
import sys
from abc import ABC, abstractmethod
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any

import pytest
import yaml

from faultlab_cli.cluster.kube import Kube, Resource, build_pod_proxy_path
from faultlab_cli.errors import CliError

from tests.support import ROOT
from tests.support.kernel import skip_if_scenario_cannot_run

FAULTLAB = [sys.executable, "-c", "from faultlab_cli.main import main; main()"]
NAMESPACE = "faultlab"
SYSTEM_NAMESPACE = "faultlab-system"
CHAOS_NAMESPACE_LABELS = {
    "faultlab.dev/chaos": "enabled",
    "pod-security.kubernetes.io/enforce": "restricted",
}
ABOUT_A_CLUSTER = frozenset({"run", "get", "apply", "delete", "describe", "logs", "report", "try", "find"})
"""The commands that say which cluster they mean."""

EFFECTS = """
address=$1; shift
for process in ${@:-/proc/[0-9]*}; do
  grep -qs faultlab-node $process/cmdline && grep -qsFw $address $process/net/fib_trie || continue
  echo $process
  grep -qs '^TracerPid:.[1-9]' $process/task/*/status && echo traced
  grep -qs '^State:.[tT]' $process/status && echo stopped
  grep -qs faultlab $process/net/dev && echo shaped
done
true
"""
"""Given a member's IPv4 address and directories in /proc, prints its processes and what affects them."""

NEEDS_A_CORE = pytest.mark.xdist_group("needs a core")
"""Marks tests that fail if they have to wait for a CPU, since a starved run is Inconclusive.

One worker runs them all, one after the other, and gets half of the machine's CPU for them. Other tests only
take longer.
"""


class Lab(ABC):
    """One installed lab. The worlds differ only in how their components are killed."""

    def __init__(self, environment: dict[str, str]) -> None:
        self.environment = environment
        """The environment variables of every command."""
        self._resources: dict[str, Resource] = {}
        self._going: list[str] = []

    @abstractmethod
    def kube(self) -> Kube:
        """Returns the world's one client. Tests poll, and a new client would connect and discover anew."""

    @abstractmethod
    def cluster_options(self) -> list[str]:
        """Returns the command-line options that select this world."""

    @abstractmethod
    def kill_operator(self) -> None:
        """Kills the operator's process. The world restarts it by itself."""

    @abstractmethod
    def operator_away(self) -> AbstractContextManager[None]:
        """Kills the operator, and keeps it down for the duration of the block."""

    @abstractmethod
    def kill_load_pod(self, pod: str, namespace: str) -> None:
        """Kills the processes of a load's pod without a warning, which even a forced deletion would give."""

    @abstractmethod
    def kill_agent(self, pod: str, namespace: str) -> None:
        """Kills the agent of the pod's node. The world restarts it by itself."""

    @abstractmethod
    def agent_frozen(self, pod: str, namespace: str) -> AbstractContextManager[None]:
        """The agent of the pod's node neither runs nor dies within the block."""

    @abstractmethod
    def in_volume(self, pod: str, namespace: str, script: str) -> None:
        """Runs a Python script in the directory of the running pod's volume `data`."""

    @abstractmethod
    def api_server_frozen(self) -> AbstractContextManager[None]:
        """The API server answers nobody within the block."""

    @abstractmethod
    def crash_node(self, node: str) -> None:
        """Kills the node with all its processes, and starts it again."""

    @abstractmethod
    def effects(self, pod: dict[str, Any]) -> set[str]:
        """Which of `traced`, `stopped`, `shaped` and `cut` the kernel shows for the pod. Needs neither the
        lab nor the API server."""

    @abstractmethod
    def tables(self) -> list[str]:
        """The lab's nftables tables in all network namespaces of pods, as `NETNS TABLE`."""

    def faultlab(self, *arguments: str, timeout_s: float = 60) -> subprocess.CompletedProcess[str]:
        """Runs the command to its end. If time runs out, the test's report has what it printed so far."""
        with subprocess.Popen(
            self._command(arguments),
            env=self.environment,
            cwd=ROOT,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        ) as process:
            try:
                output, errors = process.communicate(timeout=timeout_s)
            except BaseException:
                process.kill()
                with contextlib.suppress(subprocess.TimeoutExpired):  # A child may hold the pipes open.
                    print(*process.communicate(timeout=5), sep="\n")
                raise
        return subprocess.CompletedProcess(process.args, process.returncode, output, errors)

    def begin(self, *arguments: str) -> subprocess.Popen[str]:
        """Starts the command; the caller ends it."""
        return subprocess.Popen(
            self._command(arguments),
            env=self.environment,
            cwd=ROOT,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )

    def _command(self, arguments: tuple[str, ...]) -> list[str]:
        options = self.cluster_options() if arguments[0] in ABOUT_A_CLUSTER else []
        return [*FAULTLAB, *arguments, *options]

    def run(
        self, scenario: Path, out: Path, *more: str, timeout_s: float = 150
    ) -> tuple[int, dict[str, Any]]:
        """`faultlab run`; its exit code and its verdict.json ({} where there is none)."""
        skip_if_scenario_cannot_run(scenario)
        ended = self.faultlab("run", str(scenario), "--out", str(out), *more, timeout_s=timeout_s)
        (out.parent / f"{out.name}.log").write_text(ended.stdout + ended.stderr)
        verdict = out / "verdict.json"
        return ended.returncode, json.loads(verdict.read_text()) if verdict.exists() else {}

    def object(self, kind: str, name: str, namespace: str = NAMESPACE) -> dict[str, Any] | None:
        return self.kube().find(self._resource(kind).build_path(namespace, name))

    def objects(self, kind: str, namespace: str, selector: str = "") -> list[dict[str, Any]]:
        found = self.kube().get(
            self._resource(kind).build_path(namespace), params={"labelSelector": selector}
        )
        items: list[dict[str, Any]] = found["items"]
        return items

    def _resource(self, kind: str) -> Resource:
        """Looks up a kind's resource and caches it.

        A miss is not cached, since the kind may be installed later.
        """
        if kind not in self._resources:
            self.kube().forget_kinds()
            self._resources[kind] = self.kube().find_resource(kind)
        return self._resources[kind]

    def status_of(self, kind: str, name: str, namespace: str = NAMESPACE) -> dict[str, Any]:
        found = self.object(kind, name, namespace)
        return found.get("status", {}) if found else {}

    def member(self, name: str, namespace: str = NAMESPACE) -> dict[str, Any] | None:
        """A member's own /status, or None where it does not answer."""
        try:
            answer: dict[str, Any] = self.kube().get(build_pod_proxy_path(namespace, name, 7002, "/status"))
        except CliError:
            return None
        return answer

    def condition(
        self, kind: str, name: str, condition: str, namespace: str = NAMESPACE
    ) -> dict[str, Any] | None:
        conditions = self.status_of(kind, name, namespace).get("conditions", [])
        return next((c for c in conditions if c["type"] == condition), None)

    def holds(self, kind: str, name: str, condition: str, namespace: str = NAMESPACE) -> bool:
        """Whether the condition is True."""
        found = self.condition(kind, name, condition, namespace)
        return bool(found and found["status"] == "True")

    def apply(
        self, folder: Path, namespace: str, *documents: dict[str, Any]
    ) -> subprocess.CompletedProcess[str]:
        """`faultlab apply -f` of the documents, by way of a file in the folder."""
        file = folder / "manifest.yaml"
        file.write_text(yaml.safe_dump_all(documents))
        return self.faultlab("apply", "-f", str(file), "-n", namespace)

    def put(self, namespace: str, *documents: dict[str, Any]) -> None:
        """Applies the documents as `faultlab apply` does, without starting a command. Raises CliError."""
        for document in documents:
            self.kube().apply(document, namespace)

    def make_namespace(self, name: str, labels: dict[str, str]) -> None:
        document = {
            "apiVersion": "v1",
            "kind": "Namespace",
            "metadata": {"name": name, "labels": labels},
        }
        self.kube().request("POST", "/api/v1/namespaces", json=document)

    def begin_to_delete_namespace(self, name: str) -> None:
        """Requests the namespace's deletion. `await_namespaces_gone` waits for all requested deletions."""
        self.kube().delete(f"/api/v1/namespaces/{name}")
        self._going.append(name)

    def await_namespaces_gone(self, timeout_s: float = 60) -> None:
        while self._going:
            self.delete_namespace(self._going.pop(), timeout_s)

    def delete_namespace(self, name: str, timeout_s: float = 60) -> None:
        """Deletes the namespace and waits until it is gone."""
        path = f"/api/v1/namespaces/{name}"
        self.kube().delete(path, wait_s=timeout_s)
        assert self.kube().find(path) is None, f"namespace {name} is still there after {timeout_s} s"


def plain_environment() -> dict[str, str]:
    """The environment of commands: this process' own, with a width that no line is folded at."""
    return os.environ | {"COLUMNS": "160"}
