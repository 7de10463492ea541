"""How long it takes to plan 1,000 shards for 1,000,000 keys: far more than a store has, so that it shows."""

import statistics
import time
from collections import Counter
from collections.abc import Sequence
from random import Random

import msgspec
from side_by_side.targets import Verdict

from faultlab.contract.member import PeerAddress
from faultlab.contract.sharding import Partitioning, PartitioningType
from faultlab.systems.sharding.placement.assign import assign
from faultlab.systems.sharding.placement.partition import make_initial_regions, make_token_space
from faultlab.systems.sharding.placement.plan import rebalance
from faultlab.systems.sharding.placement.shard_map import Node, Shard, ShardMap

from .balance import split_at_quantiles
from .findings import Figures, Findings

KEYS, SHARDS, NODES, REPLICAS = 1_000_000, 1000, 100, 3
ROUNDS = 5
WANTED_S = 1.0
TYPES: tuple[PartitioningType, ...] = ("range", "hash", "consistentHash", "directory")


def measure(seed: int) -> Findings:
    """Seconds of CPU time, medians: nothing here waits, and others on the machine do not count."""
    keys = [b"user:%07d" % number for number in Random(seed).sample(range(KEYS), KEYS)]
    figures: Figures = {}
    for kind in TYPES:
        rounds = [_round(Partitioning(type=kind), keys) for _ in range(ROUNDS)]
        figures[kind] = {step: statistics.median(round_[step] for round_ in rounds) for step in rounds[0]}
        figures[kind]["all"] = statistics.median(sum(round_.values()) for round_ in rounds)
    title = f"{KEYS:,} keys, {SHARDS:,} shards with {REPLICAS} replicas, {NODES} nodes: CPU seconds"
    return Findings(
        {title: figures},
        [
            Verdict(
                f"planned: {kind}", f"< {WANTED_S:g} s", f"{seconds['all']:.2f} s", seconds["all"] < WANTED_S
            )
            for kind, seconds in figures.items()
        ],
    )


def _round(partitioning: Partitioning, keys: Sequence[bytes]) -> dict[str, float]:
    names = [f"demo-{number}" for number in range(NODES + 1)]
    nodes = {name: Node(PeerAddress(name, "127.0.0.1")) for name in names}
    joins = {names[-1]: nodes.pop(names[-1])}
    took: dict[str, float] = {}
    begun = time.process_time()

    def lap(step: str) -> None:
        nonlocal begun
        took[step] = time.process_time() - begun
        begun = time.process_time()

    if partitioning.type == "range":
        partitioning = split_at_quantiles(keys[:10_000], SHARDS)
    regions = make_initial_regions(partitioning, SHARDS)
    lap("divide")
    store = ShardMap(1, make_token_space(partitioning), regions, {}, nodes)
    loads = Counter(map(store.make_shard_finder(), keys))
    lap("count the keys")
    placed = assign(range(1, SHARDS + 1), nodes, REPLICAS, loads=loads)
    lap("place the shards")
    settled = {name: msgspec.structs.replace(node, settled=True) for name, node in nodes.items()}
    shards = {shard: Shard(shard, members) for shard, members in placed.items()}
    store = msgspec.structs.replace(store, shards=shards, nodes=settled | joins)
    if len(rebalance(store, loads)) != SHARDS * REPLICAS // (NODES + 1):
        raise SystemExit("the plan for a node that joins is not as short as it can be")
    lap("a node joins")
    return took
