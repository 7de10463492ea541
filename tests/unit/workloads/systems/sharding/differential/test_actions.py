"""No action of the mitigator changes an answer: a store and a real Redis get the same seeded commands.

Each action is applied and withdrawn until every command has been sent in each of its three stages. Only a
split counter may differ, and only in that an increment may return its part. No command may be refused.

FAULTLAB_TEST_SEED is the first seed, and FAULTLAB_FUZZ multiplies their number.
"""

import os
import random
import re
import time
from collections import Counter
from contextlib import closing
from itertools import product
from pathlib import Path

import pytest

from faultlab.contract.sharding import Partitioning
from faultlab.runtime.resp.handler import Kind
from faultlab.systems.sharding.commands import COMMANDS

from tests.support.budget import seeds
from tests.unit.workloads.runtime.resp.test_random import KEYS, is_modern
from tests.unit.workloads.runtime.resp.test_redis import redis as redis
from tests.unit.workloads.systems.sharding.differential import actions, commands
from tests.unit.workloads.systems.sharding.differential.comparison import ENDS_PIPELINE, Comparison, list_keys
from tests.unit.workloads.systems.sharding.differential.reference import Reference
from tests.unit.workloads.systems.sharding.router.shard_world import World
from tests.unit.workloads.systems.sharding.router.test_rules import rest

STAGES = ("being applied", "in force", "being withdrawn")
SPLIT_POINTS = {"hash": (), "range": ("g", "hot:l", "t")}
MAX_CYCLES = 100
MAX_MAP_DELAY_S = 0.3
MAX_STAGE_S = 20
MAX_WARM_UPS = 60
MAX_PIPELINE_S = 2.5
MAX_READ_S = 0.3
"""A read replica may wait for a heartbeat."""
LOAD_REPORT_S = 0.5
EXPIRY_TICK_S = 0.05
"""A follower may see an expired key until its leader's next tick."""


def is_write(template):
    spec = COMMANDS.get(template.split()[0])
    return spec is not None and spec.kind is Kind.WRITE


class Run:
    """One store, whose clients send commands while an action comes and goes."""

    def __init__(self, reference, partitioning, seed, templates):
        self.rng = random.Random(seed)
        self.world = World(
            shards=4,
            seed=seed,
            partitioning=Partitioning(partitioning, SPLIT_POINTS[partitioning]),
            epoch_ms=round(time.time() * 1000),
        )
        self.world.wait(lambda: len({node.maps.version for node in self.world.nodes.values()}) == 1)
        self.reference = reference
        self.comparison = Comparison(self.world, reference)
        self.templates = templates
        self.unsent = {stage: self.rng.sample(templates, len(templates)) for stage in STAGES}
        self.served = Counter()
        self.map_delays_s = {}
        self.expiry_s = None
        """The earliest and latest time of the deadline that is about to pass, if there is one."""
        for name in self.world.names:
            self._delay_maps(name)

    def _delay_maps(self, name):
        node = self.world.nodes[name]
        adopt = node.maps.adopt

        def adopt_later(encoded, *, broadcast=False):
            if node.leads_directory:
                adopt(encoded, broadcast=broadcast)
            else:
                self.world.loop.call_later(self.map_delays_s.get(name, 0), adopt, encoded)

        node.maps.adopt = adopt_later

    def cycle(self, action, beside):
        """Applies and withdraws the action; `beside`, if any, is in force meanwhile."""
        self.action = action
        self.traffic = action.traffic + (beside.traffic if beside else ())
        action.prepare()
        if beside:
            beside.hot = action.hot
            beside.prepare()
            self._change(beside, None, beside.apply, beside.is_applied)
            self._warm_up(beside)
        self._change(action, "being applied", action.apply, action.is_applied)
        if not action.failed:
            self.comparison.note("in force")
            for _ in range(20 if self.unsent["in force"] else 4):
                self._warm_up(action)
                self._send_some("in force")
            if not self.served[action] and self.expiry_s is None:
                rest(self.world, LOAD_REPORT_S)
            self.served[action] += action.count_served()
            if self.expiry_s is None and not self.comparison.counts["expired keys"]:
                self._warm_up(action)
                self._set_deadline("PEXPIRE k soon")
                self._send(action.traffic)
                self._pass_deadline()
            self._warm_up(action)
            self._change(action, "being withdrawn", action.withdraw, action.is_withdrawn)
        if beside:
            self.served[beside] += beside.count_served()
            self._change(beside, None, beside.withdraw, beside.is_withdrawn)
        for _ in range(5):
            self._send_some(None)
        self._read_everything()

    def _change(self, action, stage, start, is_done):
        """Starts a change, and sends commands until it has reached every node."""
        late = self.rng.sample(self.world.names, self.rng.randint(1, 3))
        self.map_delays_s = {name: round(self.rng.uniform(0, MAX_MAP_DELAY_S), 3) for name in late}
        self.comparison.note(
            f"{type(action).__name__}.{start.__name__}, maps are late by {self.map_delays_s}"
        )
        # After clients have beaten the action to its keys, it gets a head start.
        pause_s = MAX_MAP_DELAY_S if action.failed else self.rng.choice((0, self.rng.uniform(0, 0.02)))
        action.failed = False
        start()
        rest(self.world, pause_s)
        end_s = self.world.loop.now_s + MAX_STAGE_S
        while not action.failed and not all(is_done(node.maps.current) for node in self.world.nodes.values()):
            assert self.world.loop.now_s < end_s, f"{type(action).__name__}.{start.__name__} does not end"
            self._send_some(stage)

    def _warm_up(self, action):
        """Sends the action's traffic to every node until the action has served some of it."""
        served = action.count_served()
        for attempt in range(MAX_WARM_UPS if action.warm_up else 0):
            self._pass_deadline_if_near()
            if attempt % 20 == 1:
                self._send(action.reset + action.warm_up, first_key="k")
            for name, template in product(self.world.names, action.warm_up):
                self._send([template], name, first_key="k")
            if action.count_served() > served:
                return
            rest(self.world, 0.1)
        assert not action.warm_up, f"{type(action).__name__} is in force, but serves nothing"

    def _send_some(self, stage):
        """Sends one command or a pipeline to any node."""
        rng = self.rng
        self._pass_deadline_if_near()
        if self.expiry_s is None and rng.random() < 0.01:
            self._set_deadline(rng.choice(commands.EXPIRING))
            return
        if rng.random() < 0.1:
            line = commands.fill(rng.choice(self.templates), rng, self.action.hot, self.action.only_key)
            if list_keys(line.split()):
                self.comparison.send_to_cluster_port(line)
            return
        unsent = self.unsent.get(stage, [])
        templates = []
        for _ in range(rng.choice((1, 1, 3, 8))):
            if rng.random() < 0.4:
                templates.append(rng.choice(self.traffic))
                continue
            templates.append(unsent.pop() if unsent else rng.choice(self.templates))
            if templates[-1].startswith(ENDS_PIPELINE):
                break
            if stage == "in force" and self.action.warm_up and is_write(templates[-1]):
                unsent = []  # The commands behind it may find the action suspended, so they do not count.
        self._send(templates)

    def _send(self, templates, node=None, first_key=None):
        first_key = first_key or self.action.only_key
        lines = [commands.fill(template, self.rng, self.action.hot, first_key) for template in templates]
        self.comparison.send(node or self.rng.choice(self.world.names), *lines)

    def _set_deadline(self, template):
        loop = self.world.loop
        earliest_s = loop.now_s + commands.SOON_MS / 1000
        self._send([template])
        self.expiry_s = (earliest_s, loop.now_s + commands.SOON_MS / 1000)

    def _pass_deadline_if_near(self):
        if self.expiry_s is not None and self.world.loop.now_s >= self.expiry_s[0] - MAX_PIPELINE_S:
            self._pass_deadline()

    def _pass_deadline(self):
        """Reads at every node shortly before the deadline, which fills its cache, and again right after."""
        loop = self.world.loop
        earliest_s, latest_s = self.expiry_s
        self.expiry_s = None
        reads = [f"{name} {self.action.hot}{key}" for name in ("GET", "EXISTS") for key in "klh"]
        rest(self.world, earliest_s - MAX_READ_S - 0.05 - loop.now_s)
        for name in self.world.names:
            if loop.now_s < earliest_s - MAX_READ_S:
                self.comparison.send(name, *reads)
        has_readers = any(shard.readers for shard in self.action.director.maps.current.shards.values())
        rest(self.world, latest_s + (EXPIRY_TICK_S if has_readers else 0.001) - loop.now_s)
        expired = self.reference.expire()
        self.comparison.note(f"{expired} expired")
        self.comparison.counts["expired keys"] += len(expired)
        for name in self.world.names:
            self.comparison.send(name, *reads)

    def _read_everything(self):
        """Compares all that is stored, in case no command has read what a write left."""
        reads = (
            "GET {}",
            "PTTL {}",
            "LRANGE {} 0 -1",
            "SMEMBERS {}",
            "HGETALL {}",
            "ZRANGE {} 0 -1 WITHSCORES",
        )
        keys = [prefix + key for prefix in (self.action.hot, commands.COLD) for key in KEYS]
        lines = [read.format(key) for key in keys for read in reads]
        self.comparison.send(self.rng.choice(self.world.names), *lines, "KEYS *")


def compare(redis, seed, kind, kind_beside=None):
    modern = is_modern(redis)
    partitionings = kind.partitionings
    partitioning = partitionings[seed % len(partitionings)]
    with closing(Reference(redis, modern=modern, has_slots=partitioning == "hash")) as reference:
        run = Run(reference, partitioning, seed, commands.list_templates(modern))
        action = kind(run.world, run.comparison, run.rng)
        beside = kind_beside and kind_beside(run.world, run.comparison, run.rng)
        for _ in range(MAX_CYCLES):
            run.cycle(action, beside)
            has_served = run.served[action] and (not beside or run.served[beside])
            if has_served and run.comparison.counts["expired keys"] and not any(run.unsent.values()):
                print(f"seed {seed}: {dict(run.comparison.counts)}")
                return
    pytest.fail(f"too little was tried: served {run.served}, {run.comparison.counts}, unsent {run.unsent}")


FIRST_SEED = int(os.environ.get("FAULTLAB_TEST_SEED", "0"))
RULES = (actions.Cache, actions.SubShard, actions.ReadReplicas)
ACTIONS = (actions.Move, actions.Leadership, actions.Split, actions.Scatter, *RULES)
PAIRS = [(kind, rule) for kind in ACTIONS for rule in RULES if kind is not rule]
PAIRS.remove((actions.Scatter, actions.SubShard))  # A counter exists, so its key cannot be scattered.
PAIRS.remove((actions.Cache, actions.SubShard))  # A split counter cannot be cached.


@pytest.mark.slow
@pytest.mark.seeds
@pytest.mark.parametrize("seed", [FIRST_SEED + seed for seed in seeds(1)])
@pytest.mark.parametrize("kind", ACTIONS)
def test_an_action_changes_no_answer(redis, kind, seed):
    compare(redis, seed, kind)


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(FIRST_SEED, FIRST_SEED + 2))
@pytest.mark.parametrize(("kind", "beside"), PAIRS)
def test_an_action_changes_no_answer_while_another_is_in_force(redis, kind, beside, seed):
    compare(redis, seed, kind, beside)


def test_every_command_of_the_store_and_every_documented_option_is_sent():
    page = (Path(__file__).parents[6] / "docs" / "systems" / "commands.md").read_text()
    table = page.partition("Not supported")[0]
    rows = re.findall(r"^\| ([a-z ]+) \| (`[A-Z].*) \|$", table, re.M)
    syntax = re.findall(r"^    ((?:RANGE|COUNT|SUM) [^#\n]*)", page, re.M)
    text = " ".join([*(names for group, names in rows if group != "transactions"), *syntax])
    documented = set(re.findall(r"[A-Z]{2,}", text)) - {"START", "END"}
    assert {"KEEPTTL", "WITHSCORES", "QUIT", "STATS"} <= documented
    templates = [template.split() for template in commands.list_templates(modern=True)]
    assert documented <= {word for words in templates for word in words}
    assert set(COMMANDS) <= {words[0] for words in templates}
