"""What a locustfile costs in a LoadTest, which records every request, beside the same file in Locust alone.

    python benchmarks/own_locustfile.py --json results/benchmarks/own_locustfile.json

Both run with their page, against one web server on loopback, without wait time. They take turns: one is
paused while the other is measured, so that a busy machine slows both alike. The server counts the requests.
"""

import argparse
import json
import os
import signal
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable
from contextlib import ExitStack, suppress
from pathlib import Path
from statistics import median, quantiles

from side_by_side.processes import BenchmarkError, Process, await_that, free_ports

from faultlab.runtime.child_cleanup import end_descendants_with_me

from common.arguments import file_argument

CLIENTS = ("HttpUser", "FastHttpUser")
LOAD = [sys.executable, "-c", "from faultlab.load.main import main; main()"]
WARM_UP_ROUNDS = 4
LOCUSTFILE = """
from locust import {client}, task


class Visitor({client}):
    def on_start(self):
        self.client.get("{first}")

    @task
    def front_page(self):
        self.client.get("/")

    @task(3)
    def product(self):
        self.client.get("/product?id=7", name="/product")
"""


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--clients", nargs="+", choices=CLIENTS, default=CLIENTS)
    parser.add_argument("--users", type=int, default=40)
    parser.add_argument("--cookie", action="store_true", help="each user has a session cookie")
    parser.add_argument("--rounds", type=int, default=30)
    parser.add_argument("--seconds", type=float, default=0.5, help="of each turn")
    parser.add_argument("--json", type=file_argument, help="write the results here")
    arguments = parser.parse_args()
    if arguments.rounds < 2:
        parser.error("--rounds must be at least 2")
    end_descendants_with_me()
    results = {}
    for client in arguments.clients:
        try:
            with tempfile.TemporaryDirectory(prefix="locustfile-bench-") as name:
                alone, lab = zip(*_measure(client, arguments, Path(name)), strict=True)
        except BenchmarkError as error:
            sys.exit(f"own_locustfile.py: {error}")
        low, middle, high = quantiles(ours / plain for plain, ours in zip(alone, lab, strict=True))
        results[client] = {
            "locust_cpu_us": round(median(alone), 1),
            "loadtest_cpu_us": round(median(lab), 1),
            "ratio": round(middle, 3),
            "ratio_quartiles": [round(low, 3), round(high, 3)],
        }
        print(f"{client:>12}: CPU for a request: Locust alone {median(alone):.0f} us, a LoadTest "
              f"{median(lab):.0f} us; ratio {middle:.2f} (quartiles {low:.2f} to {high:.2f})")  # fmt: skip
    if arguments.json:
        arguments.json.parent.mkdir(parents=True, exist_ok=True)
        arguments.json.write_text(json.dumps({"rounds": arguments.rounds, "medians": results}))


def _measure(client: str, arguments: argparse.Namespace, folder: Path) -> list[list[float]]:
    """Each round's microseconds of CPU for a request: in Locust alone, and in a LoadTest."""
    port, plain_page, lab_page = free_ports(3)
    file = folder / "own" / "visitor.py"
    file.parent.mkdir()
    file.write_text(LOCUSTFILE.format(client=client, first="/login" if arguments.cookie else "/"))
    config = {
        "name": "bench",
        "speaks": "http",
        "members": [{"name": "web", "host": "127.0.0.1", "clientPort": port}],
        "users": arguments.users,
        "dataDir": str(folder),
        "locustfile": {"path": str(file)},
    }
    (folder / "config.json").write_text(json.dumps(config))
    plain = [sys.executable, "-m", "locust", "-f", str(file), "--host", f"http://127.0.0.1:{port}"]
    plain += ["--users", str(arguments.users), "--spawn-rate", str(arguments.users), "--autostart"]
    plain += ["--web-host", "127.0.0.1", "--web-port", str(plain_page)]
    lab = [*LOAD, "--config", str(folder / "config.json"), "--listen", "127.0.0.1", "--port", str(lab_page)]
    server = [sys.executable, str(Path(__file__).parent / "load_parts" / "web_server.py"), str(port)]

    def answered() -> int:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/count", timeout=10) as answer:
            return int(answer.read())

    with ExitStack() as stack:
        stack.callback(Process(server, folder / "server.log").stop)
        _await_more(answered, -1, "the web server")
        loads = []
        for name, command in (("Locust", plain), ("the LoadTest", lab)):
            before = answered()
            loads.append(load := Process(command, folder / f"{name}.log"))
            stack.callback(load.kill)
            _await_more(answered, before + 10 * arguments.users, f"the requests of {name}")
            os.kill(load.pid, signal.SIGSTOP)
        rounds = [
            [_turn(load, answered, arguments.seconds) for load in loads]
            for _ in range(WARM_UP_ROUNDS + arguments.rounds)
        ]
    return rounds[WARM_UP_ROUNDS:]


def _await_more(answered: Callable[[], int], than: int, what: str) -> None:
    def probe() -> bool:
        with suppress(OSError):
            return answered() > than
        return False

    await_that(probe, what, 60, 0.1)


def _turn(load: Process, answered: Callable[[], int], seconds: float) -> float:
    requests = answered()
    cpu_ns = _cpu_ns(load)
    os.kill(load.pid, signal.SIGCONT)
    time.sleep(seconds)
    os.kill(load.pid, signal.SIGSTOP)
    requests = answered() - requests
    if not requests:
        raise BenchmarkError(f"a load made no request: {load.read_log_tail()}")
    return (_cpu_ns(load) - cpu_ns) / 1000 / requests


def _cpu_ns(load: Process) -> int:
    """Returns the CPU time of all the load's threads.

    `Process.cpu_s` counts in steps of 10 ms, which is too coarse.
    """
    return sum(
        int(file.read_text().split()[0]) for file in Path(f"/proc/{load.pid}/task").glob("*/schedstat")
    )


if __name__ == "__main__":
    main()
