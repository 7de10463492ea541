"""What the lab itself costs with a user's own client: in the load, and in the judge.

    python benchmarks/own_client.py --json results/benchmarks/own_client.json

One worker runs a closed loop with a client that does nothing. Then `faultlab judge` gets a set of a million
values, of which a kill has lost a thousand.
"""

import argparse
import json
import sys
import tempfile
import time
import urllib.request
from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import msgspec
from long_run import measure
from side_by_side.processes import BenchmarkError, Process, await_that, free_ports

from faultlab.contract.load import LoadConfig, Locustfile, OwnClient
from faultlab.contract.member import PeerAddress
from faultlab.contract.own_client import CLIENT_WORKLOADS, FINAL_READS, FinalReads, SetRead
from faultlab.contract.run import FaultRecord, PhaseRecord
from faultlab.history.events import Event, write_events
from faultlab.intervals import Intervals
from faultlab.load.own_client.workloads import derive_first_value
from faultlab.runtime.child_cleanup import end_descendants_with_me
from faultlab_operator.judge.verdict_file import read_verdict
from faultlab_operator.runs.record import HISTORY_FILE, RunRecord, write_record

from common.arguments import file_argument

LOAD = [sys.executable, "-c", "from faultlab.load.main import main; main()"]
CLIENT = """
class Client:
    saved = 0  # The load does not start unless a new process can read the first two writes.

    def open(self, member, members):
        pass

    def add(self, value):
        if self.saved < 2:
            self.saved += 1
            with open("values", "a") as file:
                print(value, file=file)

    def read(self):
        with open("values") as file:
            return [int(line) for line in file]
"""
STEP_NS = 200_000
"""The time from one operation of the generated history to the next."""
ADDS_PER_READ = 49
LOST_SHARE = 0.001
SECOND = 10**9


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--users", type=int, default=20)
    parser.add_argument("--seconds", type=float, default=20, help="of load")
    parser.add_argument("--values", type=int, default=1_000_000, help="in the set that is judged")
    parser.add_argument("--json", type=file_argument, help="write the results here")
    arguments = parser.parse_args()
    if arguments.users < 1 or arguments.seconds <= 0 or arguments.values < 1 / LOST_SHARE:
        parser.error(f"--users and --seconds must be above 0, and --values at least {1 / LOST_SHARE:.0f}")
    end_descendants_with_me()
    try:
        with tempfile.TemporaryDirectory(prefix="client-bench-") as name:
            results = {"operationsPerSecond": load(Path(name), arguments.users, arguments.seconds)}
            print(f"one worker: {results['operationsPerSecond']:,} operations/s")
            results |= judge(Path(name) / "run", arguments.values)
    except BenchmarkError as error:
        sys.exit(f"own_client.py: {error}")
    print(f"{arguments.values:,} values: {results['cpuSeconds']} CPU seconds, {results['peakMb']} MB")
    if arguments.json:
        arguments.json.write_text(json.dumps(results, indent=2) + "\n")


def load(folder: Path, users: int, seconds: float) -> int:
    """Returns the successful operations a second."""
    (folder / "given").mkdir()
    (folder / "given/client.py").write_text(CLIENT)
    page, unused = free_ports(2)
    config = LoadConfig(
        "bench",
        (PeerAddress("nobody", "127.0.0.1", client_port=unused),),
        users=users,
        speaks="client",
        client=OwnClient(Locustfile(str(folder / "given/client.py")), "set"),
        data_dir=str(folder),
    )
    (folder / "config.json").write_bytes(msgspec.json.encode(config))
    options = ["--config", str(folder / "config.json"), "--listen", "127.0.0.1", "--port", str(page)]
    process = Process([*LOAD, *options], folder / "console.log")

    def running() -> Any:
        with (
            suppress(OSError),
            urllib.request.urlopen(f"http://127.0.0.1:{page}/faultlab/status", timeout=30) as reply,
        ):
            status = json.load(reply)
            return status if status["ok"] else None
        return None

    try:
        before = await_that(running, "the load's first operation", 120)
        time.sleep(seconds)
        after = await_that(running, "the load's status")
    finally:
        process.stop()
    return int((after["ok"] - before["ok"]) * SECOND / (after["monotonicNs"] - before["monotonicNs"]))


def judge(folder: Path, values: int) -> dict[str, Any]:
    folder.mkdir()
    lost = range(values // 2, values // 2 + int(values * LOST_SHARE))
    write_events(folder / HISTORY_FILE, history(values, lost))
    start = wall_time(0)
    killed_ns = lost.stop * (ADDS_PER_READ + 1) // ADDS_PER_READ * STEP_NS
    killed = wall_time(killed_ns)
    healed = wall_time(killed_ns + values * STEP_NS // 10)
    asked = {"target": {"members": ["store-0"]}, "action": "kill"}
    kill = FaultRecord("kill", "ProcessFault", killed, killed, healed, healed, action="kill", spec=asked)
    spec = {
        "load": {"system": {"kind": "ExistingSystem", "name": "store"}, "workload": "set"},
        "expect": [{"check": name} for name in (*CLIENT_WORKLOADS["set"].checks, "freshReads")],
    }
    record = RunRecord(
        "bench",
        "faultlab",
        "embedded",
        1,
        start,
        spec,
        phases=(PhaseRecord("WarmUp", start, killed), PhaseRecord("Fault", killed, healed)),
        faults=(kill,),
        members={"store": ("store-0",)},
        load_started_at=start,
        history_complete=True,
    )
    write_record(folder, record)
    measured = measure("judge", str(folder))
    verdict = read_verdict(folder)
    if verdict is None or verdict.lost_writes != len(lost):
        raise BenchmarkError(f"the judge did not find the {len(lost):,} lost values")
    return measured


def wall_time(history_ns: int) -> str:
    timestamp = datetime(2026, 1, 1, tzinfo=UTC) + timedelta(seconds=history_ns / SECOND)
    return timestamp.strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def history(values: int, lost: range) -> Iterator[Event]:
    """The workload's own mix, and two final reads."""
    first = derive_first_value("bench")
    stored = Intervals()
    now_ns = 0

    def operation(f: str, value: int | None) -> Iterator[Event]:
        nonlocal now_ns
        now_ns += STEP_NS
        result = value or SetRead(count=len(stored), ranges=stored.ranges(), repeated=[])
        process = now_ns // STEP_NS % 20
        yield Event(process, "invoke", f, "set", value, now_ns, member="store-0")
        yield Event(process, "ok", f, "set", result, now_ns + STEP_NS // 2, member="store-0")

    for number in range(values):
        yield from operation("add", first + number)
        if number not in lost:
            stored.add(first + number)
        if number % ADDS_PER_READ == 0:
            yield from operation("read", None)
    began_ns = now_ns + STEP_NS
    yield from operation("read", None)
    now_ns += 29 * SECOND
    yield from operation("read", None)
    final_reads = msgspec.to_builtins(FinalReads(began_ns, began_ns + 20 * SECOND))
    yield Event("nemesis", "info", FINAL_READS, None, final_reads, now_ns + SECOND)


if __name__ == "__main__":
    main()
