"""An embedded world whose operator and containers can be made to crash."""

import json
import os
import re
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any

from faultlab_cli.cluster.kube import build_pod_proxy_path
from faultlab_cli.errors import CliError
from faultlab_cli.world.lab_manifests import ARTIFACTS, OPERATOR, OPERATOR_PORT, RUNTIME_ROOT
from faultlab_embedded import world

from tests.e2e.embedded_lab import EmbeddedLab
from tests.e2e.lab import ROOT, SYSTEM_NAMESPACE
from tests.e2e.model import crashing_operator

UP = """
import sys
from faultlab_cli.world import lab_manifests
from faultlab_cli.main import main

program = sys.argv.pop(1)
build_pod = lab_manifests.build_operator_pod

def build_crashing_pod(pages_url):
    pod = build_pod(pages_url)
    pod["spec"]["containers"][0]["command"] = ["python", "-c", program]
    return pod

lab_manifests.build_operator_pod = build_crashing_pod
sys.argv[1:] = ["up"]
main()
"""
"""`faultlab up`, with the operator's program replaced by the one in the first argument."""


class World(EmbeddedLab):
    """A world that runs `crashing_operator.py` as its operator."""

    def up(self) -> None:
        """Starts the world with whatever it held when it stopped, unless it runs."""
        if world.status(self.home) is not None:
            return
        program = Path(crashing_operator.__file__).read_text()
        command = [sys.executable, "-c", UP, program]
        started = subprocess.run(
            command, env=self.environment, cwd=ROOT, capture_output=True, text=True, timeout=240, check=False
        )
        assert started.returncode == 0, started.stderr
        claim = self.object("persistentvolumeclaim", ARTIFACTS, SYSTEM_NAMESPACE)
        assert claim is not None
        self._crash_request = self.home / "claims" / claim["metadata"]["uid"] / crashing_operator.REQUEST.name

    def down(self, *options: str) -> None:
        stopped = self.faultlab("down", *options)
        assert stopped.returncode == 0, stopped.stderr

    def crash_operator_after(self, writes: int) -> None:
        """Makes the operator crash when it has made so many more writes, and is about to make another."""
        draft = self._crash_request.with_suffix(".tmp")
        draft.write_text(str(writes))
        draft.chmod(0o666)
        draft.replace(self._crash_request)

    def is_crash_pending(self) -> bool:
        return self._crash_request.exists()

    def is_operator_ready(self) -> bool:
        try:
            self.kube().request(
                "GET", build_pod_proxy_path(SYSTEM_NAMESPACE, OPERATOR, OPERATOR_PORT, "/readyz")
            )
        except CliError:
            return False
        return True

    def read_log(self, pod: str, namespace: str, container: str, lines: int) -> str:
        """Returns the end of a container's log, or why there is none."""
        path = f"/api/v1/namespaces/{namespace}/pods/{pod}/log"
        try:
            return self.kube().request("GET", path, params={"container": container, "tailLines": lines}).text
        except CliError as error:
            return str(error)

    def kill_container(self, status: dict[str, Any]) -> bool:
        """Kills the first process of the container with this status. Returns False if it has ended."""
        container_id = status["containerID"].rpartition("/")[2]
        containers = Path(f"/proc/{self.info().world_pid}/root{RUNTIME_ROOT}")
        try:
            state = json.loads((containers / container_id / "state.json").read_text())
        except FileNotFoundError:
            return False
        # A process has a PID in each namespace, of which the last two are the world's and the container's.
        first_process = re.compile(rf"^NSpid:.*\t{state['init_process_pid']}\t1$", re.MULTILINE)
        for pid in self.descendants():
            with suppress(FileNotFoundError, ProcessLookupError):
                if first_process.search(Path(f"/proc/{pid}/status").read_text()):
                    os.kill(pid, signal.SIGKILL)
                    return True
        return False
