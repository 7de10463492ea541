"""A load in many pods, as processes on loopback. Each pod has a folder of its own."""

import json
import os
import secrets
import socket
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import psutil

from faultlab.contract.load import JOIN_KEY, MASTER_HOST

from tests.support.fork_server import ForkServer, Process
from tests.support.free_ports import free_port
from tests.unit.workloads.load.program import AFTER_FORK, LOAD, MAIN, TIMEOUT_S, fetch, wait_for_status

HOUR_NS = 3600 * 10**9
IMPORTS = "import faultlab.load.main, locust.main"
SHORTEN = "from faultlab.load import roster; roster.LOST_AFTER_S = 3"
IMPATIENT = ForkServer(f"{IMPORTS}; {SHORTEN}", f"{AFTER_FORK}; {MAIN}")
"""A load that takes a worker for lost sooner."""
SHIFT = (
    "import time; monotonic, wall = time.monotonic_ns, time.time_ns; "
    f"time.monotonic_ns = lambda: monotonic() + {HOUR_NS}; time.time_ns = lambda: wall() + 2 * {HOUR_NS}"
)
SHIFTED = ForkServer(f"{SHIFT}; {IMPORTS}", f"{AFTER_FORK}; {MAIN}")
"""A load on a node whose clocks are hours ahead."""


class Pods:
    """Starts the pods of one load. `config` is a LoadConfig without its `dataDir`."""

    def __init__(self, folder: Path, config: dict[str, Any], program: ForkServer) -> None:
        self.folder = folder
        self.key = secrets.token_hex(32)
        self.master_port = free_port()
        self.processes: dict[str, Process] = {}
        self._page_port = free_port()
        self.base = f"http://127.0.0.1:{self._page_port}"
        self._config = config
        self._program = program

    def start_master(self) -> Process:
        return self._start("master", self._program, self.master_port, {})

    def start_worker(
        self, name: str, *, port: int | None = None, program: ForkServer | None = None, **variables: str
    ) -> Process:
        """Starts a worker pod. `port` is for a relay to the master."""
        variables = {MASTER_HOST: "127.0.0.1", **variables}
        return self._start(name, program or self._program, port or self.master_port, variables)

    def kill(self, name: str) -> None:
        """Ends all processes of a pod at once, as the end of its container does."""
        if self.processes[name].poll() is None:
            with suppress(psutil.NoSuchProcess):
                first = psutil.Process(self.processes[name].pid)
                for process in (first, *first.children(recursive=True)):
                    with suppress(psutil.NoSuchProcess):
                        process.kill()
        self.processes[name].wait(TIMEOUT_S)

    def post(self, route: str, document: object = None) -> None:
        fetch(f"{self.base}/faultlab/{route}", "POST", json.dumps(document).encode())

    def wait_for(self, condition: Callable[[dict[str, Any]], bool]) -> dict[str, Any]:
        return wait_for_status(self.base, condition)

    def read_log(self, name: str) -> str:
        return (self.folder / name / "load.log").read_text()

    def _start(self, name: str, program: ForkServer, port: int, variables: dict[str, str]) -> Process:
        folder = self.folder / name
        folder.mkdir()
        config = folder / "config.json"
        config.write_text(json.dumps(self._config | {"dataDir": str(folder)}))
        arguments = ["--config", str(config), "--listen", "127.0.0.1", "--port", str(self._page_port)]
        environment = os.environ | {JOIN_KEY: self.key, "POD_NAME": name, "NO_PROXY": "127.0.0.1"} | variables
        with (folder / "load.log").open("wb") as log:
            process = program.start([*arguments, "--master-port", str(port)], log, log, env=environment)
        self.processes[name] = process
        return process


@contextmanager
def pods_of(folder: Path, config: dict[str, Any], program: ForkServer = LOAD) -> Iterator[Pods]:
    """Yields the pods of a load, of which none is started yet. Kills all at the end."""
    pods = Pods(folder, config, program)
    try:
        yield pods
    finally:
        for name in pods.processes:
            pods.kill(name)


@contextmanager
def relay(port: int) -> Iterator[tuple[int, threading.Event]]:
    """Yields a port that leads to `port`, and a switch. While that is off, the bytes wait."""
    is_open = threading.Event()
    is_open.set()

    def pump(source: socket.socket, target: socket.socket) -> None:
        with suppress(OSError), source:
            while (data := source.recv(65536)) and is_open.wait():
                target.sendall(data)
        with suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)

    def accept() -> None:
        while server.fileno() >= 0:
            with suppress(OSError):
                near, _ = server.accept()
                far = socket.create_connection(("127.0.0.1", port))
                for ends in ((near, far), (far, near)):
                    threading.Thread(target=pump, args=ends, daemon=True).start()

    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(0.2)
        threading.Thread(target=accept, daemon=True).start()
        try:
            yield server.getsockname()[1], is_open
        finally:
            is_open.set()
