"""Half of all operations go to one key, and one in a hundred of those is a write.

The other half is spread over many keys, with one write in ten. Each cache mode gets three loads. Nodes with a
capacity are saturated, which shows the balance. Nodes without a capacity first get a light load, which shows
a write's latency, and then as much as the machine can serve.
"""

import asyncio
import tempfile
import time
from pathlib import Path
from random import Random
from statistics import mean

import hiredis
from side_by_side.targets import Verdict

from faultlab.contract.sharding import Mitigation
from faultlab.percentiles import percentile

from .connection import Connection
from .findings import Figures, Findings
from .store_cluster import StoreCluster

NODES, SHARDS, CLIENTS, KEYS = 4, 16, 48, 2000
CAPACITY, LIGHT_PER_SECOND = 300, 1000
MODES = {
    "no cache": Mitigation("off"),
    "lease": Mitigation("act"),
    "ttl": Mitigation("act", cache_mode="ttl"),
}
MAX_HEAT, MIN_SHARE = 1.25, 0.8
_WARM_UP_S = 10.0
_MEASURED_S = 10.0


def measure(seed: int) -> Findings:
    """One store for each mode, with and without a capacity."""
    limited: Figures = {}
    light: Figures = {}
    unlimited: Figures = {}
    for name, mitigation in MODES.items():
        (limited[name],) = _measure_store(seed, mitigation, CAPACITY, [None])
        light[name], unlimited[name] = _measure_store(seed, mitigation, None, [LIGHT_PER_SECOND, None])
    verdicts = []
    for load, figures in (("at capacity", limited), ("unlimited", unlimited)):
        heat = figures["lease"]["busiest / mean"]
        share = figures["lease"]["operations/s"] / figures["ttl"]["operations/s"]
        verdicts += [
            Verdict(f"busiest node with leases, {load}", f"<= {MAX_HEAT}", f"{heat:.2f}", heat <= MAX_HEAT),
            Verdict(f"served, lease / ttl, {load}", f">= {MIN_SHARE}", f"{share:.2f}", share >= MIN_SHARE),
        ]
    tables = {
        f"{NODES} nodes with a capacity of {CAPACITY} operations/s, saturated": limited,
        f"No capacity, {LIGHT_PER_SECOND} operations/s": light,
        "No capacity, saturated": unlimited,
    }
    return Findings(tables, verdicts)


def _measure_store(
    seed: int, mitigation: Mitigation, capacity: float | None, rates: list[int | None]
) -> list[dict[str, float]]:
    """Gives the mitigator time to act, and then measures each rate in turn. None saturates the store."""
    with (
        tempfile.TemporaryDirectory() as folder,
        StoreCluster(Path(folder), NODES, shards=SHARDS, capacity=capacity, mitigation=mitigation) as cluster,
    ):
        rng = Random(seed)
        asyncio.run(_run_load(cluster, rng, rates[0], _WARM_UP_S))
        return [asyncio.run(_run_load(cluster, rng, rate, _MEASURED_S)) for rate in rates]


async def _run_load(cluster: StoreCluster, rng: Random, rate: int | None, seconds: float) -> dict[str, float]:
    """Each client sends one request at a time, to a random node. The nodes report their own loads."""
    end_s = time.monotonic() + seconds
    served = 0
    hot_writes_ms: list[float] = []

    async def run_client() -> None:
        nonlocal served
        connections = [await Connection.to(*cluster.client_address(index)) for index in range(NODES)]
        while time.monotonic() < end_s:
            if rate is not None:
                await asyncio.sleep(rng.expovariate(rate / CLIENTS))
            is_hot = rng.random() < 0.5
            is_write = rng.random() < (0.01 if is_hot else 0.1)
            key = "star" if is_hot else f"key:{rng.randrange(KEYS)}"
            command = ("SET", key, f"{served:064}") if is_write else ("GET", key)
            sent_s = time.monotonic()
            answer = await rng.choice(connections).ask(*command)
            served += not isinstance(answer, hiredis.ReplyError)
            if is_hot and is_write:
                hot_writes_ms.append((time.monotonic() - sent_s) * 1000)
        for connection in connections:
            connection.close()

    async def sample_heat() -> float:
        await asyncio.sleep(seconds / 2)
        samples = []
        while time.monotonic() < end_s - 1:
            status = await asyncio.to_thread(cluster.directory_status)
            samples.append([node.operations_per_second + node.refused_per_second for node in status.nodes])
            await asyncio.sleep(0.5)
        loads = [mean(column) for column in zip(*samples, strict=True)]
        return max(loads) / mean(loads)

    heat = asyncio.create_task(sample_heat())
    await asyncio.gather(*(run_client() for _ in range(CLIENTS)))
    hot_writes_ms.sort()
    return {
        "operations/s": served / seconds,
        "busiest / mean": await heat,
        "write of the hot key, p50 ms": percentile(hot_writes_ms, 50),
        "p90 ms": percentile(hot_writes_ms, 90),
    }
