"""A small store for the mitigator: nodes with capacities, keys by some distribution, and a map that follows
each decision at once, or never."""

import zlib
from collections import Counter, defaultdict
from itertools import accumulate
from random import Random

from msgspec.structs import replace

from faultlab.contract.member import PeerAddress
from faultlab.contract.sharding import Mitigation
from faultlab.systems.sharding.mitigator.contract import (
    DropRule,
    MergeShard,
    MoveShard,
    SetReaders,
    SetRule,
    SplitShard,
    TransferLeadership,
)
from faultlab.systems.sharding.mitigator.meter import Meter
from faultlab.systems.sharding.mitigator.mitigator import Mitigator
from faultlab.systems.sharding.placement.shard_map import (
    Cached,
    Move,
    Node,
    Region,
    Scattered,
    Shard,
    ShardMap,
    SubSharded,
)
from faultlab.systems.sharding.placement.space import SLOTS, TokenSpace

TICK_S = 0.1
BURST_S = 0.5
ACT = Mitigation(mode="act")


def make_map(capacities, *, starts=None, shards=16, replicas=3):
    """Returns a map of key ranges if `starts` is given, and else of slots. Leaders rotate."""
    names = list(capacities)
    if starts is None:
        space, starts = TokenSpace(), [(SLOTS * index // shards).to_bytes(2) for index in range(shards)]
    else:
        space = TokenSpace("keys")
    return ShardMap(
        version=1,
        space=space,
        regions=tuple(Region(b"" if not at else start, at + 1) for at, start in enumerate(starts)),
        shards={
            at + 1: Shard(at + 1, tuple((names * 2)[at % len(names) :][: min(replicas, len(names))]))
            for at in range(len(starts))
        },
        nodes={name: Node(PeerAddress(name, name, 1), capacity) for name, capacity in capacities.items()},
        last_shard=len(starts),
    )


def carry_out(action, shard_map):
    """The map after an action."""
    shards, version = dict(shard_map.shards), shard_map.version + 1
    match action:
        case TransferLeadership(shard, to):
            others = [node for node in shards[shard].nodes if node != to]
            assert len(others) < len(shards[shard].nodes)
            shards[shard] = replace(shards[shard], nodes=(to, *others))
        case MoveShard(shard, nodes):
            assert len({*nodes}) == len(shards[shard].nodes)
            shards[shard] = replace(shards[shard], nodes=nodes)
        case SetReaders(shard, readers):
            shards[shard] = replace(shards[shard], readers=readers)
        case SplitShard(shard, at, nodes):
            assert len({*nodes}) == len(shards[shard].nodes)
            new = shard_map.last_shard + 1
            shards[new] = Shard(new, nodes)
            ends = [*(region.start for region in shard_map.regions[1:]), None]
            regions = []
            for region, end in zip(shard_map.regions, ends, strict=True):
                if region.shard != shard or (end is not None and end <= at):
                    regions.append(region)
                elif region.start >= at:
                    regions.append(Region(region.start, new))
                else:
                    regions += [region, Region(at, new)]
            assert len(regions) > len(shard_map.regions)
            return replace(shard_map, version=version, regions=tuple(regions), shards=shards, last_shard=new)
        case MergeShard(shard, into):
            del shards[shard]
            regions = tuple(
                Region(region.start, into) if region.shard == shard else region
                for region in shard_map.regions
            )
            return replace(shard_map, version=version, regions=regions, shards=shards)
        case SetRule(rule):
            others = [other for other in shard_map.rules if _about(other) != _about(rule)]
            return replace(shard_map, version=version, rules=(*others, rule))
        case DropRule(rule):
            assert rule in shard_map.rules
            rules = tuple(other for other in shard_map.rules if other != rule)
            return replace(shard_map, version=version, rules=rules)
    return replace(shard_map, version=version, shards=shards)


def _about(rule):
    return type(rule), rule.prefix if isinstance(rule, Scattered) else rule.key


def _facts(shard_map):
    """What the mitigator can change."""
    facts = {("rule", _about(rule)): rule for rule in shard_map.rules}
    for id, shard in shard_map.shards.items():
        facts |= {("leader", id): shard.nodes[0], ("readers", id): shard.readers}
    return facts


class SimulatedStore:
    """`draw(now_s, chance)` gives the next operation: a key, and whether it is read."""

    def __init__(self, shard_map, draw, *, rate, settings=ACT, seed=1, copying_s=0):
        self.chance = Random(seed)
        self.draw, self.rate, self.settings = draw, rate, settings
        self.now_s = 0.0
        self.mitigator = Mitigator(settings)
        self.meters = {name: Meter(name, now_s=0.0, rng=self.chance) for name in shard_map.nodes}
        self.tokens = dict.fromkeys(shard_map.nodes, 0.0)
        self.came, self.served = defaultdict(Counter), defaultdict(Counter)
        """The operations that arrived and that were served, by second and node."""
        self.copying_s, self.under_way = copying_s, []
        self.decisions = []
        self.spots = []
        self.maps = []
        self.use(shard_map)

    def use(self, shard_map):
        """Makes `shard_map` the current map."""
        self.map = shard_map
        self.maps.append((self.now_s, shard_map))
        self.find = shard_map.make_shard_finder()
        self.shard_and_token = {}
        self.rules = {rule.key: rule for rule in shard_map.rules if not isinstance(rule, Scattered)}
        self.scattered = [rule for rule in shard_map.rules if isinstance(rule, Scattered)]

    def run(self, seconds):
        """Lets time pass."""
        for _ in range(round(seconds / TICK_S)):
            self.now_s = round(self.now_s + TICK_S, 3)
            for name, node in self.map.nodes.items():
                capacity = node.capacity or 1e9
                self.tokens[name] = min(capacity * BURST_S, self.tokens[name] + capacity * TICK_S)
            mean = self.rate * TICK_S
            for _ in range(round(self.chance.gauss(mean, mean**0.5))):
                self.serve(*self.draw(self.now_s, self.chance))
            if round(self.now_s / TICK_S) % 5 == 0:
                self.evaluate()
        return self

    def serve(self, key, reads):
        """Serves an operation where the rules and the map route it."""
        rule = self.rules.get(key)
        if isinstance(rule, Cached) and reads:
            self.count(self.chance.choice(list(self.map.nodes)), key, key, reads)
        elif isinstance(rule, SubSharded) and reads:
            for part in range(rule.parts):
                self.at_leader(key, b"%s#%d" % (key, part), reads)
        elif isinstance(rule, SubSharded) and rule.written:
            self.at_leader(key, b"%s#%d" % (key, self.chance.randrange(rule.parts)), reads)
        else:
            name = key
            for scatter in self.scattered:
                if key.startswith(scatter.prefix) and key >= scatter.first:
                    name = b"%x:%s" % (zlib.crc32(key) % scatter.parts, key)
            self.at_leader(key, name, reads)

    def token_of(self, name):
        """Returns the shard and the token of a key."""
        if name not in self.shard_and_token:
            self.shard_and_token[name] = self.find(name), self.map.space.token_of(name)
        return self.shard_and_token[name]

    def at_leader(self, key, name, reads):
        """Serves an operation at the leader, or at a follower that also serves reads."""
        shard = self.map.shards[self.token_of(name)[0]]
        node = self.chance.choice(shard.nodes[: 1 + shard.readers]) if reads else shard.nodes[0]
        self.count(node, key, name, reads)

    def count(self, node, key, name, reads):
        """Counts an operation, and serves it if the node has capacity."""
        second = int(self.now_s)
        self.came[second][node] += 1
        if self.tokens[node] < 1:
            self.meters[node].count_refusal()
            return
        self.tokens[node] -= 1
        self.served[second][node] += 1
        shard, token = self.token_of(name)
        self.meters[node].count(shard, key, token, reads, 20)

    def evaluate(self):
        """The mitigator decides, and the map follows."""
        for done_s, action, move in list(self.under_way):
            if self.now_s >= done_s:
                self.under_way.remove((done_s, action, move))
                moves = tuple(other for other in self.map.moves if other != move)
                self.use(replace(carry_out(action, self.map), moves=moves))
        samples = []
        for name, meter in self.meters.items():
            led_shards = {id: 1_000 for id, shard in self.map.shards.items() if shard.nodes[0] == name}
            samples.append(meter.sample(self.now_s, led_shards))
        for decision in self.mitigator.evaluate(self.now_s, self.map, samples):
            self.decisions.append((self.now_s, decision))
            if decision.action is not None and self.settings.mode == "act":
                self.begin(decision.action)
        self.spots.append((self.now_s, self.mitigator.hot_spots))

    def begin(self, action):
        """Begins an action. An action that copies keys takes time."""
        if not self.copying_s or not isinstance(action, MoveShard | SplitShard | MergeShard):
            self.use(carry_out(action, self.map))
            return
        assert action.shard not in {move.source for move in self.map.moves}
        kind = {MoveShard: "move", SplitShard: "split", MergeShard: "merge"}[type(action)]
        number = self.map.last_move + 1
        move = Move(number, kind, action.shard, action.shard, 0, 0, getattr(action, "nodes", ()), ())
        self.under_way.append((self.now_s + self.copying_s, action, move))
        self.use(replace(self.map, moves=(*self.map.moves, move), last_move=number))

    def max_to_mean(self, seconds=5):
        """Returns the highest node load over the mean in the last `seconds`, relative to capacities."""
        now = int(self.now_s)
        loads = {}
        for name, node in self.map.nodes.items():
            arrived = sum(self.came[second][name] for second in range(now - seconds, now))
            loads[name] = arrived / (node.capacity or 1)
        capacity = sum(node.capacity or 1 for node in self.map.nodes.values())
        total = sum(loads[name] * (node.capacity or 1) for name, node in self.map.nodes.items())
        return max(loads.values()) / (total / capacity)

    def share_served(self, seconds=5):
        """Returns the share of the operations of the last `seconds` that were served."""
        now = int(self.now_s)
        came, served = (
            sum(counts[second].total() for second in range(now - seconds, now))
            for counts in (self.came, self.served)
        )
        return served / came

    def reversals(self, within_s):
        """Returns the times at which a change was undone within `within_s`."""
        left, found, before = {}, [], _facts(self.maps[0][1])
        for now_s, shard_map in self.maps[1:]:
            after = _facts(shard_map)
            for what in before.keys() | after.keys():
                old, new = before.get(what), after.get(what)
                if old != new:
                    if now_s - left.get((what, new), -within_s) < within_s:
                        found.append(now_s)
                    left[what, old] = now_s
            before = after
        return found

    def found_s(self):
        """Returns the time of the first hot spot."""
        return next((now_s for now_s, spots in self.spots if spots), None)


def zipf(count, exponent=0.99, reads=0.8, name=b"user:%06d"):
    """Keys of which a few are asked for most, mixed so that neighbours are not alike."""
    order = list(range(count))
    Random(0).shuffle(order)
    keys = [name % number for number in order]
    weights = list(accumulate((rank + 1) ** -exponent for rank in range(count)))
    return lambda _now_s, chance: (
        chance.choices(keys, cum_weights=weights)[0],
        chance.random() < reads,
    )
