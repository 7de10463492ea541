"""redis-benchmark against all nodes of a store, by clients that keep a map of the shards and by others."""

import resource
import subprocess
from typing import Literal

from side_by_side.load import KEY_SPACE, Round, Workload, read_redis

from .store_cluster import StoreCluster

type Way = Literal["any", "map"]
"""Connections spread over the nodes, which forward requests; or each request to its shard's leader, as
clients of Redis Cluster do."""

_TIMEOUT_S = 120
_FIRST_OPERATIONS = 20_000


class StoreDriver:
    """Writes for about `seconds` each round, learning from one how many operations fit in the next."""

    def __init__(self, cluster: StoreCluster, way: Way, seconds: float) -> None:
        self._cluster = cluster
        self._way = way
        self._seconds = seconds
        self._operations = 0

    def run(self, workload: Workload) -> Round:
        """One round; the first one comes after a short one that does not count."""
        if not self._operations:
            self._operations = _FIRST_OPERATIONS
            self._round(workload)
        return self._round(workload)

    def _round(self, workload: Workload) -> Round:
        commands = self._commands(workload)
        term, servers_s, clients_s = self._cluster.term(), self._cluster.cpu_s(), _children_cpu_s()
        running = [subprocess.Popen(command, stdout=subprocess.PIPE, text=True) for command in commands]
        results = [read_redis(client.communicate(timeout=_TIMEOUT_S)[0]) for client in running]
        measured = Round(
            operations=self._operations,
            per_second=sum(result.per_second for result in results),
            p50_ms=max(result.p50_ms for result in results),
            p99_ms=max(result.p99_ms for result in results),
            p999_ms=max(result.p999_ms for result in results),
            client_cpu_s=_children_cpu_s() - clients_s,
            server_cpu_s=self._cluster.cpu_s() - servers_s,
            resident_mb=self._cluster.resident_mb(),
            elections=self._cluster.term() - term,
        )
        self._operations = round(measured.per_second * self._seconds)
        return measured

    def _commands(self, workload: Workload) -> list[list[str]]:
        if self._way == "map":
            # {tag} becomes what makes the key one of the node that the connection leads to.
            write = ["--cluster", "SET", "{tag}__rand_int__"]
            endpoints, parts = [self._cluster.map_address(0)], 1
        else:
            write = ["SET", "key:__rand_int__"]
            parts = len(self._cluster.locations)
            endpoints = [self._cluster.client_address(index) for index in range(parts)]
        command = ["redis-benchmark", "-c", str(workload.connections // parts), "--precision", "3"]
        command += ["-n", str(self._operations // parts), "-r", str(KEY_SPACE)]
        value = "x" * workload.value_bytes
        return [[*command, "-h", host, "-p", str(port), *write, value] for host, port in endpoints]


def _children_cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime
