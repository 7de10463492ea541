"""The mitigator's actions on the hot keys, made by the directory's leader as its rebalancer makes them.

An action is started by `apply` and `withdraw`, which return at once. `is_applied` and `is_withdrawn` say
whether a node's map shows the result. `count_served` is the evidence that the action served commands.
"""

from msgspec.structs import replace

from faultlab.contract.sharding import Mitigation
from faultlab.systems.sharding.directory import changes
from faultlab.systems.sharding.directory.rebalancer import apply_action
from faultlab.systems.sharding.mitigator.contract import (
    DropRule,
    MergeShard,
    MoveShard,
    SetReaders,
    SetRule,
    SplitShard,
    TransferLeadership,
)
from faultlab.systems.sharding.placement.shard_map import Cached, Scattered, SubSharded
from faultlab.systems.sharding.router.stored_names import is_derived_name, to_client_key

from tests.unit.workloads.runtime.resp.test_random import KEYS
from tests.unit.workloads.systems.sharding.differential.commands import HOT
from tests.unit.workloads.systems.sharding.router.shard_world import DELAY_S

SETTINGS = Mitigation(
    "act",
    allow=("move", "split", "cache", "readReplicas", "subShard", "scatter"),
    hot_at=100.0,
    sub_shardable_keys=("hot",),
)
"""Everything is allowed, and no node gets hot enough for the mitigator to act by itself."""


class Action:
    traffic = ("GET k", "INCR k")
    """The templates of the commands that make the key hot."""
    partitionings = ("hash", "range")
    warm_up = ()
    """If a write can suspend the action: what each node is sent until the action serves again."""
    reset = ()
    """What is sent once before the warm-up."""
    only_key = None
    """The key that all commands go to, whatever its type, if the action applies to just one."""

    def __init__(self, world, comparison, rng):
        self.world = world
        self.comparison = comparison
        self.rng = rng
        self.hot = HOT.format("")
        self.failed = False
        """Whether the store declined the latest `apply`."""

    @property
    def keys(self):
        return [f"{self.hot}{key}".encode() for key in KEYS]

    @property
    def director(self):
        return next(node for node in self.world.nodes.values() if node.leads_directory)

    def prepare(self):
        """Chooses what the next `apply` does."""
        self.shard = self.director.maps.shard_of(f"{self.hot}k".encode())
        self.nodes = self.director.maps.current.shards[self.shard].nodes

    def change(self, change_map):
        """Changes the map in the background, as soon as nothing else changes it."""

        def on_done(changed):
            if not changed:
                self.world.loop.call_later(DELAY_S, self.change, change_map)

        if not self.director.controller.change(change_map(self.director.maps.current), on_done):
            on_done(False)

    def order(self, *actions):
        def apply_all(current):
            current = replace(current, mitigation=SETTINGS)
            for action in actions:
                current = apply_action(current, action, "it is hot")
            return current

        self.change(apply_all)

    def revert_or_forbid(self, kind, *reverts):
        """Withdraws the action as if the key had cooled, or by settings that no longer allow it."""
        if self.rng.random() < 0.5:
            self.order(*reverts)
        else:
            self.forbid(kind)

    def forbid(self, kind):
        settings = replace(SETTINGS, allow=tuple(other for other in SETTINGS.allow if other != kind))
        self.change(lambda current: changes.next_version(current, mitigation=settings))

    def list_samples(self, shard):
        """Returns what each node reported about its load on the shard."""
        samples = self.director.loads.get_recent(self.world.loop.now_s)
        return {sample.node: load for sample in samples for load in sample.shards if load.shard == shard}


class Move(Action):
    def apply(self):
        (self.target,) = set(self.world.names) - set(self.nodes)
        self.order(MoveShard(self.shard, (self.target, *self.nodes[1:])))

    def withdraw(self):
        self.order(MoveShard(self.shard, self.nodes))

    def is_applied(self, current):
        return current.shards[self.shard].nodes[0] == self.target

    def is_withdrawn(self, current):
        return current.shards[self.shard].nodes == self.nodes

    def count_served(self):
        load = self.list_samples(self.shard).get(self.target)
        return load.writes if load else 0


class Leadership(Move):
    def apply(self):
        self.target = self.rng.choice(self.nodes[1:])
        self.order(TransferLeadership(self.shard, self.target))

    def withdraw(self):
        self.order(TransferLeadership(self.shard, self.nodes[0]))

    def is_applied(self, current):
        return self._leads(current, self.target)

    def is_withdrawn(self, current):
        return self._leads(current, self.nodes[0])

    def _leads(self, current, name):
        placement = current.shards[self.shard]
        return placement.nodes[0] == name and self.world.nodes[name].groups[placement.group].is_leader


class Split(Action):
    def apply(self):
        current = self.director.maps.current
        self.new_shard = current.last_shard + 1
        at = current.space.token_of(f"{self.hot}k".encode())
        self.order(SplitShard(self.shard, at, tuple(self.rng.sample(self.world.names, 3))))

    def withdraw(self):
        self.order(MergeShard(self.new_shard, self.shard))

    def is_applied(self, current):
        return self.new_shard in current.shards

    def is_withdrawn(self, current):
        return self.new_shard not in current.shards

    def count_served(self):
        return sum(load.writes for load in self.list_samples(self.new_shard).values())


class ReadReplicas(Action):
    traffic = ("GET k", "GET k", "MGET k l", "INCR k")

    def apply(self):
        self.order(*(SetReaders(shard, 2) for shard in self.director.maps.current.shards))

    def withdraw(self):
        shards = self.director.maps.current.shards
        self.revert_or_forbid("readReplicas", *(SetReaders(shard, 0) for shard in shards))

    def is_applied(self, current):
        return current.shards[self.shard].readers == 2

    def is_withdrawn(self, current):
        return not any(placement.readers for placement in current.shards.values())

    def count_served(self):
        return sum(load.reads for load in self.list_samples(self.shard).values() if not load.led)


class Cache(Action):
    traffic = (*["GET k"] * 8, "MGET k l", "STRLEN k", "TTL k", "LRANGE l 0 -1")
    warm_up = ("GET k", "EXISTS k")  # GET fails for other types, and errors are not cached.

    def apply(self):
        self.rules = [Cached(key, SETTINGS.stale_reads_ms) for key in self.keys]
        self.hits = self.comparison.counts["cache hits"]
        self.order(*map(SetRule, self.rules))

    def withdraw(self):
        self.revert_or_forbid("cache", *map(DropRule, self.rules))

    def is_applied(self, current):
        return set(self.rules) <= set(current.rules)

    def is_withdrawn(self, current):
        return not any(isinstance(rule, Cached) for rule in current.rules)

    def count_served(self):
        return self.comparison.counts["cache hits"] - self.hits


class SubShard(Action):
    traffic = (*["INCR k"] * 6, "DECR k", "INCRBY k i", "GET k", "GET k")
    warm_up = ("INCR k",)
    reset = ("SET k i",)
    only_key = "k"

    def apply(self):
        """The key may hold anything by now: the mitigator only knows how often it is written."""
        self.rule = SubSharded(f"{self.hot}k".encode(), 4)
        self.parts = self.comparison.counts["parts"]
        self.order(SetRule(self.rule))

    def withdraw(self):
        self.revert_or_forbid("subShard", DropRule(self.rule))

    def is_applied(self, current):
        return any(isinstance(rule, SubSharded) for rule in current.rules)

    def is_withdrawn(self, current):
        return not self.is_applied(current)

    def count_served(self):
        return self.comparison.counts["parts"] - self.parts


class Scatter(Action):
    """Scatters keys that do not exist yet, while clients begin to write them.

    The rule stays when it is forbidden, because the keys are stored under its names.
    """

    partitionings = ("range",)

    def prepare(self):
        self.world.order(lambda current: changes.next_version(current, mitigation=SETTINGS))
        self.hot = HOT.format(self.director.maps.version)
        self.rule = Scattered(self.hot.encode(), f"{self.hot}a".encode(), 4)

    def apply(self):
        def on_done(failure):
            self.failed = bool(failure)

        self.director.controller.scatter(self.rule, on_done)

    def withdraw(self):
        self.forbid("scatter")

    def is_applied(self, current):
        return self.rule in current.rules

    def is_withdrawn(self, current):
        return "scatter" not in current.mitigation.allow

    def count_served(self):
        """Returns how many of the keys are stored under a scattered name."""
        members = (member for node in self.world.nodes.values() for member in node.groups.values())
        names = {name for member in members if member.group for name in member.store.data}
        return sum(is_derived_name(name) and to_client_key(name) in self.keys for name in names)
