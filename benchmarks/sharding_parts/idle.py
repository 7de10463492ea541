"""The CPU use of an idle node with 64 groups."""

import statistics
import tempfile
import time
from pathlib import Path

from side_by_side.targets import Verdict

from .findings import Findings
from .store_cluster import StoreCluster

SHARDS = 64
WANTED = 0.12
ROUNDS = 3
ROUND_S = 5.0
_SETTLING_S = 5.0


def measure(_: int) -> Findings:
    """CPU time, so that others on the machine count for little; medians over rounds, of the busiest node."""
    with tempfile.TemporaryDirectory() as folder, StoreCluster(Path(folder), shards=SHARDS) as cluster:
        time.sleep(_SETTLING_S)
        rounds = [_busiest(cluster) for _ in range(ROUNDS)]
    share = statistics.median(rounds)
    return Findings(
        {"A node of three at rest": {f"{SHARDS} groups": {"of a core": share, "at most": max(rounds)}}},
        [Verdict(f"{SHARDS} groups at rest", f"<= {WANTED:.0%}", f"{share:.1%}", share <= WANTED)],
    )


def _busiest(cluster: StoreCluster) -> float:
    nodes = [cluster.process(index) for index in range(len(cluster.locations))]
    begun_s, before = time.monotonic(), [node.cpu_s() for node in nodes]
    time.sleep(ROUND_S)
    used = [node.cpu_s() - used for node, used in zip(nodes, before, strict=True)]
    return max(used) / (time.monotonic() - begun_s)
