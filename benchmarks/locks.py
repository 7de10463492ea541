"""Distributed locks side by side in one run: ours against other libraries, then many clients of one lock.

    python benchmarks/locks.py --json results/benchmarks/locks.json
    python benchmarks/locks.py --quick                              a smoke run

`uncontended`: acquire and release by one client, on one Redis server, on five (Redlock) and on an etcd of
three members. Rounds alternate between the clients; p50 and p99 are of all of them. `contention`: 1, 10, 50
and 200 clients that all want the same lock, all the time. Libraries that are not installed are left out.
"""

import argparse
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path

import msgspec
from rich import box
from rich.console import Console
from rich.table import Table
from side_by_side import lock_clients
from side_by_side.cluster import Cluster
from side_by_side.etcd_cluster import EtcdCluster
from side_by_side.faultlab_cluster import FaultlabCluster
from side_by_side.lock_contention import Contention, contend
from side_by_side.processes import (
    BenchmarkError,
    Process,
    free_ports,
    median_sync_ms,
    signals_as_interrupts,
)
from side_by_side.servers import executable

from faultlab.percentiles import percentile
from faultlab.runtime.child_cleanup import end_descendants_with_me

from common.arguments import file_argument

WARM_UP = 50


class Timing(msgspec.Struct, frozen=True, rename="camel"):
    """Times one client's acquisition and release, in milliseconds."""

    count: int
    p50_ms: float
    p99_ms: float


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--only", choices=("uncontended", "contention"), help="this part alone")
    parser.add_argument("--quick", action="store_true", help="a smoke run: its numbers say nothing")
    parser.add_argument("--rounds", type=int, default=10, help="of each client without contention")
    parser.add_argument("--count", type=int, default=200, help="acquisitions in a round")
    parser.add_argument("--clients", type=int, nargs="+", default=[1, 10, 50, 200], help="of one lock")
    parser.add_argument("--seconds", type=float, default=5.0, help="of each number of clients")
    parser.add_argument("--json", type=file_argument, help="write the results here")
    arguments = parser.parse_args()
    if arguments.quick:
        arguments.rounds = 1
        arguments.count = 20
        arguments.clients = [1, 5]
        arguments.seconds = 0.5
    end_descendants_with_me()
    console = Console(width=140, highlight=False)
    document: dict[str, object] = {}
    try:
        with signals_as_interrupts(), tempfile.TemporaryDirectory(prefix="locks-bench-") as name:
            console.print(
                f"{os.cpu_count()} CPUs, load average {os.getloadavg()[0]:.1f};"
                f" append and fdatasync {median_sync_ms(Path(name)):.2f} ms (median)"
            )
            with _servers(name) as ports:
                if arguments.only != "contention":
                    timings = _uncontended(console, ports, arguments.rounds, arguments.count)
                    _show_timings(console, timings)
                    document["uncontended"] = timings
                if arguments.only != "uncontended":
                    crowds = _contention(ports, arguments.clients, arguments.seconds)
                    _show_contention(console, crowds)
                    document["contention"] = crowds
    except (BenchmarkError, subprocess.SubprocessError) as error:
        sys.exit(f"locks.py: {error}")
    except KeyboardInterrupt:
        sys.exit(130)
    if arguments.json:
        arguments.json.parent.mkdir(parents=True, exist_ok=True)
        arguments.json.write_bytes(msgspec.json.format(msgspec.json.encode(document), indent=1))


@contextmanager
def _servers(name: str) -> Iterator[dict[str, list[int]]]:
    """The client ports of each kind of lock, the leader's first."""
    redis = executable("redis")
    etcd = executable("etcd")
    ports = free_ports(5)
    directory = Path(name)
    with ExitStack() as stack:
        for port in ports:
            options = ["--port", str(port), "--bind", "127.0.0.1", "--save", "", "--dir", name]
            stack.callback(Process([redis, *options], directory / f"redis-{port}.log").kill)
        yield {
            "redis": ports[:1],
            "redlock": ports,
            "etcd": _members(stack.enter_context(EtcdCluster(directory, binaries={"etcd": etcd}))),
            "raft": _members(stack.enter_context(FaultlabCluster(directory))),
        }


def _members(cluster: Cluster) -> list[int]:
    leader = cluster.await_leader()
    return [location.ports[0] for location in cluster.locations[leader:] + cluster.locations[:leader]]


def _uncontended(
    console: Console, ports: Mapping[str, list[int]], rounds: int, count: int
) -> dict[str, dict[str, Timing]]:
    found: dict[str, dict[str, Timing]] = {}
    for lock in lock_clients.CLIENTS:
        taken: dict[str, list[float]] = {}
        with lock_clients.started(lock, ports[lock]) as clients:
            for name, client in clients.items():
                try:
                    client.measure(WARM_UP)
                    taken[name] = []
                except lock_clients.ClientError as error:
                    console.print(f"{lock} without {name}: {error}")
            for _ in range(rounds):
                for name, durations in taken.items():
                    durations += clients[name].measure(count)
        found[lock] = {name: _timing(durations) for name, durations in taken.items()}
    return found


def _timing(taken: list[float]) -> Timing:
    ranked = sorted(taken)
    return Timing(len(ranked), percentile(ranked, 50) * 1000, percentile(ranked, 99) * 1000)


def _contention(
    ports: Mapping[str, list[int]], crowds: list[int], seconds: float
) -> dict[str, list[Contention]]:
    results: dict[str, list[Contention]] = {}
    for lock, lock_ports in ports.items():
        addresses = ",".join(f"127.0.0.1:{port}" for port in lock_ports)
        results[lock] = [contend(f"{lock}://{addresses}", clients, seconds) for clients in crowds]
    return results


def _show_timings(console: Console, timings: Mapping[str, Mapping[str, Timing]]) -> None:
    table = _table("acquire and release", "client", "p50 ms", "p99 ms", "times ours")
    for lock, by_client in timings.items():
        ours = by_client["faultlab"]
        for name, timing in by_client.items():
            ratio = f"{timing.p50_ms / ours.p50_ms:.2f}, {timing.p99_ms / ours.p99_ms:.2f}"
            table.add_row(lock, name, f"{timing.p50_ms:.3f}", f"{timing.p99_ms:.3f}", ratio)
    console.print(table)


def _show_contention(console: Console, crowds: Mapping[str, list[Contention]]) -> None:
    table = _table(
        "lock", "clients", "acquisitions/s", "acquire p50 ms", "p99 ms", "fairness", "wakes a release"
    )
    for lock, rows in crowds.items():
        for row in rows:
            table.add_row(
                lock,
                str(row.clients),
                f"{row.holds_per_second:.0f}",
                f"{row.acquire_p50_ms:.1f}",
                f"{row.acquire_p99_ms:.1f}",
                f"{row.fairness:.2f}",
                f"{row.wakes_per_release:.1f}",
            )
    console.print(table)


def _table(*headings: str) -> Table:
    table = Table(box=box.MARKDOWN)
    for location, heading in enumerate(headings):
        table.add_column(heading, justify="left" if location == 0 else "right", no_wrap=True)
    return table


if __name__ == "__main__":
    main()
