"""Compares placement algorithms: data moved when a node joins or leaves, and balance."""

from collections.abc import Sequence
from statistics import median

from side_by_side.targets import Verdict

from faultlab.contract.member import PeerAddress
from faultlab.contract.sharding import NodeSettings, Partitioning
from faultlab.systems.sharding.placement.assign import assign
from faultlab.systems.sharding.placement.partition import make_initial_map
from faultlab.systems.sharding.placement.plan import get_placement
from faultlab.systems.sharding.placement.shard_map import Node

from .findings import Figures, Findings
from common.textbook_schemes import SCHEMES, hash_ring, max_to_mean, share_moved

NODES = [f"demo-{number}" for number in range(10)]
JOINED = [*NODES, "demo-10"]
LEFT = [*NODES[:3], *NODES[4:]]
KEYS, SHARDS = 50_000, 64
RINGS = 9
VIRTUAL_NODES = (1, 4, 16, 64, 256, 1024)


def measure(_: int) -> Findings:
    """Shares of all keys; the keys are always the same."""
    keys = [b"user:%d" % number for number in range(KEYS)]
    figures: Figures = {}
    for name, way in SCHEMES.items():
        figures[name] = _figures(*(way(keys, nodes) for nodes in (NODES, JOINED, NODES[:-1], LEFT)))
    figures[f"this store, {SHARDS} shards"] = _figures(*_store(keys))
    by_points = {str(number): {"max/mean": _ring_spread(keys, number)} for number in VIRTUAL_NODES}
    least = 1 / len(JOINED)
    verdicts = [
        Verdict(
            f"moves when a node joins: {name}",
            f"<= {1.25 * least:.3f}",
            f"{shares['one joins']:.3f}",
            shares["one joins"] <= 1.25 * least,
        )
        for name, shares in figures.items()
        if name != "modulo"
    ]
    return Findings(
        {f"{len(NODES)} nodes: share of keys that move": figures, "Ring, by virtual nodes": by_points},
        verdicts,
    )


def _ring_spread(keys: Sequence[bytes], virtual_nodes: int) -> float:
    """The median of several rings, as chance makes one good and the next one bad."""
    spreads = []
    for number in range(RINGS):
        names = [f"{name} of ring {number}" for name in NODES]
        spreads.append(max_to_mean(hash_ring(keys, names, virtual_nodes), names))
    return median(spreads)


def _figures(
    placed: Sequence[str], joined: Sequence[str], last_left: Sequence[str], left: Sequence[str]
) -> dict[str, float]:
    return {
        "one joins": share_moved(placed, joined),
        "the last leaves": share_moved(placed, last_left),
        "another leaves": share_moved(placed, left),
        "max/mean": max_to_mean(placed, NODES),
    }


def _store(keys: Sequence[bytes]) -> list[list[str]]:
    """Shards move as a whole."""
    settings = [NodeSettings(PeerAddress(name, "127.0.0.1")) for name in NODES]
    store = make_initial_map(Partitioning(), SHARDS, 1, settings)
    before, shard_of = get_placement(store), list(map(store.make_shard_finder(), keys))
    known = store.nodes | {name: Node(PeerAddress(name, "127.0.0.1")) for name in {*JOINED} - {*NODES}}
    placements = [before]
    for names in (JOINED, NODES[:-1], LEFT):
        nodes = {name: known[name] for name in names}
        placements.append(assign(before, nodes, 1, before))
    return [[placement[shard][0] for shard in shard_of] for placement in placements]
