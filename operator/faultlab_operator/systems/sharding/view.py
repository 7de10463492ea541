"""A store's load distribution, for the web UI. Pure."""

from collections import Counter
from collections.abc import Mapping
from typing import Any, Final

from faultlab.contract.facts import facts_of
from faultlab.contract.run import MemberView, RunEvent, find_leader
from faultlab.contract.sharding import LoadSample, ShardsStatus
from faultlab.contract.web_ui import HotKey, Mitigation, Move, NodeLoad, ShardLoad, Spread
from faultlab.contract.web_ui.drawing import Drawing, Key, Titles
from faultlab_operator.common.times import parse_time

DRAWING: Final = Drawing(
    picture="sharding",
    titles=Titles(
        led="Each shard has its own leader; {leader} directs moves",
        unled="Nobody leads the directory, so no shard can move",
        leads="leads the directory",
        leader="directs moves",
        member="node",
    ),
    legend=(
        Key("request", "dot", "good"),
        Key("refused or lost", "ring", "bad"),
        Key("In the circle: the directory's term."),
    ),
    help=(
        "The keys are divided into shards, and each shard has one node as its leader. Each row of the chart "
        "is a node. It refuses what exceeds its capacity, even while the other nodes are idle.",
        "The mitigator looks for such a hot spot. It caches a hot key on every node, or moves or splits a "
        "shard. A purple line marks each of its actions.",
        "Among the nodes and their links, the one with the crown leads the directory of shards and runs the "
        "mitigator. The numbers in the circles are the directory's terms.",
    ),
)


def build_live_views(
    system: str, at_ms: int, views: Mapping[str, MemberView], store_status: Mapping[str, Any]
) -> tuple[Spread, ...]:
    """Returns the load that the directory's leader reports, and the mitigations; empty without a leader."""
    view = views.get(find_leader(views) or "")
    if view is None or not isinstance(view.status, ShardsStatus):
        return ()
    status = view.status
    nodes = tuple(
        NodeLoad(
            node.name,
            node.operations_per_second,
            node.refused_per_second,
            node.capacity,
            node.leads,
            node.holds,
            node.silent,
        )
        for node in status.nodes
    )
    shards = tuple(
        ShardLoad(
            f"shard {shard.id}",
            shard.leader,
            shard.nodes,
            shard.operations_per_second,
            shard.keys,
            shard.places,
        )
        for shard in status.shards
    )
    moves = tuple(
        Move(
            move.id,
            move.kind,
            f"shard {move.source}",
            f"shard {move.target}",
            move.nodes,
            move.copied,
            move.reason,
        )
        for move in status.moves
    )
    hot = tuple(HotKey(hot_key.key, hot_key.share) for hot_key in status.hot_keys)
    rules = tuple(map(_build_mitigation, store_status.get("rulesInForce") or ()))
    return (Spread(at_ms, system, nodes, shards, moves, hot, status.max_to_mean, status.mitigator, rules),)


def _build_mitigation(rule: Mapping[str, Any]) -> Mitigation:
    not_before = rule.get("notBefore")
    not_before_ms = round(parse_time(not_before).timestamp() * 1000) if not_before else None
    return Mitigation(rule["what"], rule["undone"], not_before_ms)


def build_replay_view(system: str, at_ms: int, event: RunEvent) -> Spread | None:
    """Reads the load distribution from a `LoadSeen` event, which comes once a second; None for any other."""
    snapshot = facts_of(event, LoadSample)
    if snapshot is None:
        return None
    led = Counter(snapshot.led.values())
    return Spread(
        at_ms,
        system,
        tuple(
            NodeLoad(name, rate, snapshot.refused.get(name, 0.0), snapshot.capacities.get(name), led[name])
            for name, rate in snapshot.nodes.items()
        ),
        tuple(
            ShardLoad(name, snapshot.led.get(name), per_second=rate) for name, rate in snapshot.shards.items()
        ),
        hot_keys=tuple(HotKey(key, share) for key, share in snapshot.hot_keys.items()),
        mitigator=snapshot.mitigator,
    )
