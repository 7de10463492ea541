"""A Redis on loopback, and the loads that benchmarks/load.py sends to it: stock Locust's and the lab's."""

import json
import secrets
import sys
import tempfile
import time
import urllib.request
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

import psutil
import redis
from side_by_side.processes import BenchmarkError, Process, await_that, free_ports
from side_by_side.servers import executable

from faultlab.contract.load import JOIN_KEY, MASTER_HOST

HOST = "127.0.0.1"
LOAD = [sys.executable, "-c", "from faultlab.load.main import main; main()"]
SETTLE_S = 1.0
TIMEOUT_S = 120.0


class Usage(NamedTuple):
    """What a load did and used in some span of time."""

    seconds: float
    operations: int
    cpu_s: float
    """Of all its processes."""
    master_cpu_s: float

    def since(self, earlier: Usage) -> Usage:
        return Usage._make(now - before for now, before in zip(self, earlier, strict=True))


@dataclass
class Load:
    """A running load. The server counts its operations, because a master hears of them seconds late."""

    server: redis.Redis
    master: Process
    pods: Sequence[Process]
    users: int
    page: str = ""
    """The URL of the lab's routes; empty for stock Locust."""

    def read_usage(self) -> Usage:
        """Returns the totals so far."""
        calls: Any = self.server.info("commandstats")
        operations = sum(calls.get(f"cmdstat_{name}", {}).get("calls", 0) for name in ("get", "set"))
        cpu_s = 0.0
        for program in (self.master, *self.pods):
            if not program.alive():
                raise BenchmarkError(f"a process of the load has ended:\n{program.read_log_tail()}")
            parent = psutil.Process(program.pid)
            cpu_s += sum(sum(process.cpu_times()[:4]) for process in (parent, *parent.children(True)))
        return Usage(time.monotonic(), operations, cpu_s, self.master.cpu_s())

    def measure(self, seconds: float) -> Usage:
        """Waits until all users have connected and the load has settled, and then measures for `seconds`."""

        def is_at_work() -> bool:
            return self.read_usage().operations > 0 and len(self.server.client_list()) > self.users

        try:
            await_that(is_at_work, "the first operation of each user", TIMEOUT_S, pause_s=0.2)
        except BenchmarkError as error:
            raise BenchmarkError(
                f"{error}; the master's last words:\n{self.master.read_log_tail()}"
            ) from error
        time.sleep(SETTLE_S)
        before = self.read_usage()
        time.sleep(seconds)
        return self.read_usage().since(before)

    def offer(self, rate: float) -> None:
        """Changes the constant rate of the lab's load."""
        offer = {"arrival": {"mode": "constantRate", "operationsPerSecond": rate}}
        urllib.request.urlopen(f"{self.page}/offer", json.dumps(offer).encode(), TIMEOUT_S).close()

    def finish(self) -> Usage:
        """Ends the lab's load and downloads its merged history. Returns what that took.

        `operations` are all that the load ever did. Raises BenchmarkError if the history lacks any.
        """
        urllib.request.urlopen(f"{self.page}/finish", b"", TIMEOUT_S).close()
        before = self.read_usage()
        await_that(lambda: self._read_phase() == "finished", "the load's end", TIMEOUT_S, pause_s=0.2)
        with urllib.request.urlopen(f"{self.page}/history", timeout=TIMEOUT_S) as history:
            events = sum(chunk.count(b"\n") for chunk in iter(lambda: history.read(1 << 20), b""))
        total = self.read_usage()
        if events < 2 * total.operations:
            raise BenchmarkError(f"the history has {events} events for {total.operations} operations")
        return total.since(before)._replace(operations=total.operations)

    def _read_phase(self) -> str:
        with urllib.request.urlopen(f"{self.page}/status", timeout=TIMEOUT_S) as status:
            return str(json.load(status)["phase"])


class _Site(NamedTuple):
    """A new Redis and a folder for one load. The processes that it starts end with it."""

    folder: Path
    port: int
    stack: ExitStack

    def start(self, name: str, command: Sequence[str], **variables: object) -> Process:
        settings = [f"{variable}={value}" for variable, value in variables.items()]
        process = Process(["env", *settings, *command], self.folder / f"{name}.log")
        self.stack.callback(process.stop)
        return process

    def connect(self) -> redis.Redis:
        return self.stack.enter_context(redis.Redis(HOST, self.port))


@contextmanager
def _open_site() -> Iterator[_Site]:
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="load-bench-")))
        site = _Site(folder, free_ports(1)[0], stack)
        options = ["--bind", HOST, "--port", str(site.port), "--save", "", "--dir", str(folder)]
        server = site.start("redis", [executable("redis"), *options])
        await_that(lambda: b"Ready to accept" in server.log.read_bytes(), "redis-server")
        yield site


@contextmanager
def run_stock(users: int, workers: int | None = None) -> Iterator[Load]:
    """Runs Locust with redis-py: in one process, or as a master with this many workers."""
    page, port = map(str, free_ports(2))
    command = [
        sys.executable, "-m", "locust", "--locustfile", str(Path(__file__).with_name("redis_py.py")),
        "--autostart", "--users", str(users), "--spawn-rate", str(users),
        "--web-host", HOST, "--web-port", page,
    ]  # fmt: skip
    if workers is not None:
        command += ["--processes", str(workers), "--master-bind-host", HOST]
        command += ["--master-bind-port", port, "--master-port", port]
    with _open_site() as site:
        yield Load(site.connect(), site.start("locust", command, REDIS_PORT=site.port), (), users)


@contextmanager
def run_lab(users: int, workers: int = 1, pods: int | None = None, rate: int | None = None) -> Iterator[Load]:
    """Runs the lab's load, with a history. Each pod is a `faultlab-load` with a data folder of its own."""
    page, port = map(str, free_ports(2))
    key = {JOIN_KEY: secrets.token_hex(32)}
    with _open_site() as site:

        def start_pod(name: str, **variables: str) -> Process:
            config = {
                "name": "bench",
                "members": [{"name": "redis", "host": HOST, "clientPort": site.port}],
                "speaks": "redis",
                "users": users,
                "workers": workers,
                "workerPods": pods,
                "arrival": {"mode": "constantRate", "operationsPerSecond": rate} if rate else {},
                "dataDir": str(site.folder / name),
            }
            (site.folder / name).mkdir()
            file = site.folder / f"{name}.json"
            file.write_text(json.dumps(config))
            options = ["--config", str(file), "--listen", HOST, "--port", page, "--master-port", port]
            return site.start(name, [*LOAD, *options], POD_NAME=name, **key, **variables)

        master = start_pod("master")
        joined = [start_pod(f"worker-{index}", **{MASTER_HOST: HOST}) for index in range(pods or 0)]
        yield Load(site.connect(), master, joined, users, f"http://{HOST}:{page}/faultlab")
