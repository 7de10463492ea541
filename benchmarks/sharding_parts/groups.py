"""Small writes of many clients: a store of 16 groups on three nodes beside one Raft group, and beside etcd.

Shards make nothing faster where all nodes share one machine: this measures what they cost.
"""

import shutil
import statistics
import tempfile
from contextlib import ExitStack
from pathlib import Path
from typing import Protocol

from side_by_side import etcd_binaries
from side_by_side.etcd_cluster import EtcdCluster
from side_by_side.faultlab_cluster import FaultlabCluster
from side_by_side.load import LoadDriver, Round, Workload
from side_by_side.processes import BenchmarkError
from side_by_side.targets import Verdict

from .clients import StoreDriver
from .findings import Figures, Findings
from .store_cluster import StoreCluster

WRITES = Workload("write", 64, 800)
ROUNDS = 5
ROUND_S = 2.0
ONE_GROUP, ETCD = "one Raft group", "etcd"
OF_ONE_GROUP, OF_ETCD = 0.5, 2.0


class _Driver(Protocol):
    def run(self, workload: Workload) -> Round: ...


def measure(_: int) -> Findings:
    """Medians of rounds that alternate between the systems."""
    if shutil.which("redis-benchmark") is None:
        raise BenchmarkError(
            "redis-benchmark is not in PATH; on Debian and Ubuntu: apt-get install redis-tools"
        )
    binaries = etcd_binaries.find_or_build()
    with tempfile.TemporaryDirectory() as name, ExitStack() as stack:
        folder = Path(name)
        store = stack.enter_context(StoreCluster(folder, shards=16))
        one = stack.enter_context(FaultlabCluster(folder))
        etcd = stack.enter_context(EtcdCluster(folder, binaries=binaries))
        drivers: dict[str, _Driver] = {
            ONE_GROUP: LoadDriver(one, ROUND_S),
            ETCD: LoadDriver(etcd, ROUND_S),
            "16 groups, clients with a map": StoreDriver(store, "map", ROUND_S),
            "16 groups, any node": StoreDriver(store, "any", ROUND_S),
        }
        rounds: dict[str, list[Round]] = {system: [] for system in drivers}
        for _round in range(ROUNDS):
            for system, driver in drivers.items():
                rounds[system].append(driver.run(WRITES))
    figures = {system: _figures(measured) for system, measured in rounds.items()}
    return Findings({f"{WRITES.name}: three members each": figures}, _verdicts(figures))


def _figures(rounds: list[Round]) -> dict[str, float]:
    return {
        "op/s": statistics.median(round_.per_second for round_ in rounds),
        "p50 ms": statistics.median(round_.p50_ms for round_ in rounds),
        "p99 ms": statistics.median(round_.p99_ms for round_ in rounds),
        "us/op": statistics.median(round_.server_cpu_s / round_.operations * 1e6 for round_ in rounds),
        "client's share": statistics.median(round_.client_share for round_ in rounds),
        "elections": sum(round_.elections for round_ in rounds),
    }


def _verdicts(figures: Figures) -> list[Verdict]:
    verdicts = []
    for system, figure in figures.items():
        for other, wanted in ((ONE_GROUP, OF_ONE_GROUP), (ETCD, OF_ETCD)):
            if system not in (ONE_GROUP, ETCD):
                ratio = figure["op/s"] / figures[other]["op/s"]
                what = f"{system}: times the writes of {other}"
                verdicts.append(Verdict(what, f">= {wanted:g}", f"{ratio:.2f}", ratio >= wanted))
    return verdicts
