"""Runs the real worker with a client in its real process, and gives its history to the real judge."""

import socket
import textwrap
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from faultlab.contract.load import Keys, LoadConfig, Locustfile, OwnClient
from faultlab.contract.member import PeerAddress
from faultlab.contract.own_client import CLIENT_WORKLOADS
from faultlab.contract.run import CheckRecord, PhaseRecord, VerdictDocument
from faultlab.load.final_read import run_sequentially
from faultlab.load.own_client.worker import WAIT_S, OwnClientWorker
from faultlab_operator.judge_run import judge_directory
from faultlab_operator.runs.record import HISTORY_FILE, RunRecord, write_record

from tests.unit.operator.judge.sample import S, at

PRELUDE = "import asyncio, os, threading, time\nfrom memory_store import *\n"
TIMEOUT_S = 90
"""A generous timeout, which only a failing test reaches."""


def client_file(folder: Path, body: str) -> Path:
    """Writes a client that is sound but for the methods in `body`."""
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "memory_store.py").write_text(Path(__file__).with_name("memory_store.py").read_text())
    methods = textwrap.indent(textwrap.dedent(body).strip() or "pass", "    ")
    (folder / "client.py").write_text(f"{PRELUDE}class Client(Sound):\n{methods}\n")
    return folder / "client.py"


@contextmanager
def members(count: int = 2) -> Iterator[tuple[PeerAddress, ...]]:
    """Yields members whose ports are open, which is all that the load itself needs of them."""
    with ExitStack() as stack:
        ports = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(count)]
        yield tuple(
            PeerAddress(f"store-{number}", "127.0.0.1", client_port=port.getsockname()[1])
            for number, port in enumerate(ports)
        )


class Clock:
    """A clock that advances only when it is read or slept on, so the final reads do not use real time."""

    def __init__(self) -> None:
        self._now_ns = 0

    def __call__(self) -> int:
        self._now_ns += 100_000
        return self._now_ns

    def sleep(self, seconds: float) -> None:
        if threading.current_thread() is threading.main_thread() and seconds != WAIT_S:
            self._now_ns += int(seconds * S)
        else:  # It waits for the client's process.
            time.sleep(0.01)


@contextmanager
def worker_for(
    folder: Path,
    workload: str,
    body: str,
    *,
    timeout_ms: int = 10_000,
    left_behind: str | None = None,
    **settings: Any,
) -> Iterator[OwnClientWorker]:
    file = client_file(folder / "locustfile", body)
    client = OwnClient(Locustfile(str(file), left_behind=left_behind), workload, **settings)
    before = set(threading.enumerate())
    with members() as addresses:
        config = LoadConfig(
            "store",
            addresses,
            speaks="client",
            client=client,
            keys=Keys(count=2),
            data_dir=str(folder),
            key_prefix="run-",
            quiet_ms=2000,
            operation_timeout_ms=timeout_ms,
        )
        clock = Clock()
        worker = OwnClientWorker(
            config, number=0, workers=1, start_ns=0, sleep=clock.sleep, clock=clock, together=run_sequentially
        )
        try:
            yield worker
        finally:
            worker.give_up("the test is over")
            worker._process.stop(0)
            worker._reader.stop(0)
            worker.recorder.close()
            for thread in set(threading.enumerate()) - before:
                thread.join(TIMEOUT_S)


def run(
    folder: Path,
    workload: str,
    body: str = "",
    *,
    expect: Sequence[str] = (),
    operations: int = 200,
    before_the_end: Callable[[], object] = lambda: None,
    before_final_reads: Callable[[], object] = lambda: None,
    **settings: Any,
) -> VerdictDocument:
    """Two users take turns, so the order of the operations is the same in every run."""
    with worker_for(folder, workload, body, **settings) as worker:
        clients = [worker.create_next_client(), worker.create_next_client()]
        assert worker.phase == "running", worker.problem
        for number in range(operations):
            worker.run_one(clients[number % 2])
        before_the_end()
        for client in clients:
            worker.retire(client)
        worker.drain()
        before_final_reads()
        worker.finish()
    return judged(folder, (folder / "history-0.ndjson").read_bytes(), workload, expect)


def record_of(workload: str, expect: Sequence[str] = ()) -> RunRecord:
    spec = {
        "systems": [{"kind": "ExistingSystem", "metadata": {"name": "store"}, "spec": {"speaks": "client"}}],
        "load": {"system": {"kind": "ExistingSystem", "name": "store"}, "workload": workload},
        "expect": [{"check": name} for name in expect or CLIENT_WORKLOADS[workload].checks],
    }
    return RunRecord(
        scenario="mine",
        namespace="faultlab",
        world="embedded",
        seed=1,
        started_at=at(-S),
        spec=spec,
        phases=(PhaseRecord("WarmUp", at(0), at(S)), PhaseRecord("Fault", at(S), at(S))),
        members={"store": ("store-0", "store-1")},
        kinds={"store": "ExistingSystem"},
        load_started_at=at(0),
        history_complete=True,
    )


def judged(folder: Path, history: bytes, workload: str, expect: Sequence[str] = ()) -> VerdictDocument:
    """Judges the history and renders the report, which must cope with these operations."""
    write_record(folder, record_of(workload, expect))
    (folder / HISTORY_FILE).write_bytes(history)
    return judge_directory(folder)


def check(verdict: VerdictDocument, name: str) -> CheckRecord:
    return next(result for result in verdict.checks if result.check == name)


def failed(verdict: VerdictDocument) -> set[str]:
    return {result.check for result in verdict.checks if result.result == "fail"}
