"""A store's load distribution, for the web UI. Pure."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from faultlab.contract.facts import with_facts
from faultlab.contract.run import MemberView, RunEvent, find_leader
from faultlab.contract.sharding import LoadSample, ShardsStatus
from faultlab.contract.web_ui import HotKey, Mitigation, Move, NodeLoad, ShardLoad, Spread
from faultlab.contract.web_ui.drawing import Drawing, Key, Titles
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S, parse_time, parse_wall_ns
from faultlab_operator.systems.sharding.load_series import LoadSeries

STEP_NS: Final = NS_PER_S // 2
"""The time between two views of a replay, about that between two reports of a node."""
LIVE_LAG_MS: Final = 1250
"""A status has the rates of the second before each node's report, and reaches the page about a quarter of
a second later."""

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
    mitigator_modes={"off": "Off", "observe": "Observe", "act": "On"},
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
    ratio = status.max_to_mean
    return (Spread(at_ms, system, nodes, shards, moves, hot, ratio, status.mitigator, rules, LIVE_LAG_MS),)


def _build_mitigation(rule: Mapping[str, Any]) -> Mitigation:
    not_before = rule.get("notBefore")
    not_before_ms = round(parse_time(not_before).timestamp() * 1000) if not_before else None
    return Mitigation(rule["what"], rule["undone"], not_before_ms)


def iter_replay_views(system: str, events: Sequence[RunEvent]) -> Iterator[Spread]:
    """Yields the load distribution for each step of a past run, from its `LoadSeen` events."""
    samples = with_facts(events, LoadSample)
    series = LoadSeries(
        ((parse_wall_ns(event.wall_time), sample) for event, sample in samples), is_drawn=True
    )
    if not series.samples:
        return
    first_ns = (series.samples[0][0] - NS_PER_S) // STEP_NS * STEP_NS
    for start_ns in range(first_ns, series.samples[-1][0] + STEP_NS, STEP_NS):
        at_ms = start_ns // NS_PER_MS
        sample = series.get_sample(start_ns)
        # The interval in the step's middle: a mean of two would blur when an overload began and ended.
        middle_ns = start_ns + STEP_NS // 2
        load = series.measure(middle_ns, middle_ns + 1)
        if load is None:
            yield Spread(at_ms, system, mitigator=sample.mitigator)
            continue
        led = Counter(load.led.values())
        nodes = tuple(
            NodeLoad(name, rate, load.refused[name], sample.capacities.get(name), led[name])
            for name, rate in load.nodes.items()
        )
        shards = tuple(ShardLoad(name, load.led.get(name), (), rate) for name, rate in load.shards.items())
        hot_keys = _measure_hot_keys(series, middle_ns) if any(load.nodes.values()) else ()
        yield Spread(at_ms, system, nodes, shards, hot_keys=hot_keys, mitigator=sample.mitigator)


def _measure_hot_keys(series: LoadSeries, at_ns: int) -> tuple[HotKey, ...]:
    """Returns the keys' shares in the second before this time, largest first. One interval is too noisy."""
    load = series.measure(at_ns - NS_PER_S, at_ns)
    if load is None or load.keys is None:
        # Only means over three seconds were recorded. A later one would show load that was yet to come.
        shares = series.get_sample(at_ns - STEP_NS).hot_keys
    else:
        total = sum(load.nodes.values())
        shares = {key: round(rate / total, 2) for key, rate in load.keys.items() if total}
    return tuple(HotKey(key, share) for key, share in Counter(shares).most_common())
