"""How unlike the loads of shards are, by way of partitioning and by which keys are used.

16 shards, and 16 nodes of what others use: uhashring's ring as it comes, and Redis Cluster's slots as
`redis-cli --cluster create` deals them out.
"""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from itertools import accumulate
from random import Random

from redis.crc import REDIS_CLUSTER_HASH_SLOTS, key_slot
from uhashring import HashRing

from faultlab.contract.member import PeerAddress
from faultlab.contract.sharding import NodeSettings, Partitioning
from faultlab.systems.sharding.placement.assign import assign
from faultlab.systems.sharding.placement.partition import make_initial_map

from .findings import Figures, Findings

SHARDS, NODES, REPLICAS = 16, 4, 3
KEYS, OPERATIONS = 100_000, 1_000_000
ZIPF = 0.99

type Use = tuple[Sequence[bytes], Mapping[bytes, int]]
"""Keys that were there before, and how often each key is used now."""
type Finder = Callable[[bytes], object]


def measure(seed: int) -> Findings:
    """The busiest shard's operations relative to the mean; then the busiest node's."""
    uses = {"uniform": _uniform(seed), f"zipfian {ZIPF}": _zipfian(seed), "sequential ids": _sequential()}
    by_shard: Figures = {name: {} for name in FINDERS}
    by_node: Figures = {name: {} for name in OURS}
    for use, (before, operations) in uses.items():
        for name, finder in FINDERS.items():
            loads = _loads(finder(before), operations)
            by_shard[name][use] = max(loads.values()) * SHARDS / sum(loads.values())
            if name in OURS:
                by_node[name][use] = _busiest_node(loads)
    return Findings(
        {
            f"Busiest of {SHARDS} shards or nodes, relative to the mean": by_shard,
            f"Busiest of {NODES} nodes, once these shards are placed by their loads": by_node,
        }
    )


def _loads(find: Finder, operations: Mapping[bytes, int]) -> Counter[object]:
    loads = Counter[object]()
    for key, number in operations.items():
        loads[find(key)] += number
    return loads


def _busiest_node(loads: Mapping[object, int]) -> float:
    nodes = make_initial_map(Partitioning(), SHARDS, REPLICAS, _nodes(NODES)).nodes
    fresh = {name: type(node)(node.address) for name, node in nodes.items()}
    weights = {shard: float(loads.get(shard, 0)) for shard in range(1, SHARDS + 1)}
    led = Counter[str]()
    for shard, members in assign(weights, fresh, REPLICAS, loads=weights).items():
        led[members[0]] += int(weights[shard])
    return max(led.values()) * NODES / sum(led.values())


def _uniform(seed: int) -> Use:
    keys = [b"user:%06d" % number for number in range(KEYS)]
    return keys, Counter(Random(seed).choices(keys, k=OPERATIONS))


def _zipfian(seed: int) -> Use:
    """Which keys are the hot ones has nothing to do with their order."""
    random = Random(seed)
    keys = [b"user:%06d" % number for number in range(KEYS)]
    shuffled = random.sample(keys, KEYS)
    weights = list(accumulate(1 / rank**ZIPF for rank in range(1, KEYS + 1)))
    return keys, Counter(random.choices(shuffled, cum_weights=weights, k=OPERATIONS))


def _sequential() -> Use:
    """New orders, behind all that there are."""
    ids = [b"order:%08d" % number for number in range(2 * KEYS)]
    return ids[:KEYS], dict.fromkeys(ids[KEYS:], 1)


def _nodes(number: int) -> list[NodeSettings]:
    return [NodeSettings(PeerAddress(f"demo-{index}", "127.0.0.1")) for index in range(number)]


def split_at_quantiles(sample: Sequence[bytes], shards: int) -> Partitioning:
    """The split points that a user would write who knows a sample of the keys."""
    keys = sorted(sample)
    points = tuple(keys[len(keys) * part // shards].decode() for part in range(1, shards))
    return Partitioning(type="range", split_points=points)


def _ours(partitioning: Partitioning, sampled: bool = False) -> Callable[[Sequence[bytes]], Finder]:
    def finder(before: Sequence[bytes]) -> Finder:
        chosen = split_at_quantiles(before[::100], SHARDS) if sampled else partitioning
        return make_initial_map(chosen, SHARDS, 1, _nodes(1)).make_shard_finder()

    return finder


def _uhashring(_: Sequence[bytes]) -> Finder:
    ring = HashRing([f"demo-{number}" for number in range(SHARDS)])
    return lambda key: ring.get_node(key.decode())


def _redis(_: Sequence[bytes]) -> Finder:
    each = REDIS_CLUSTER_HASH_SLOTS // SHARDS
    return lambda key: key_slot(key) // each


OURS = {
    "range, split points guessed": _ours(Partitioning(type="range")),
    "range, from a sample": _ours(Partitioning(type="range"), sampled=True),
    "hash": _ours(Partitioning(type="hash")),
    "consistentHash, 64 virtual nodes": _ours(Partitioning(type="consistentHash")),
    "directory": _ours(Partitioning(type="directory")),
}
FINDERS = OURS | {"uhashring, 160 virtual nodes": _uhashring, "Redis Cluster's slots": _redis}
