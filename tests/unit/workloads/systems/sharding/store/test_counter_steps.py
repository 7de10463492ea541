"""The steps of a split counter keep its sum, in whichever order and however often they arrive."""

import random

import pytest

from faultlab.systems.raft.kv.data.instruction import encode
from faultlab.systems.sharding.placement.intervals import EVERYTHING
from faultlab.systems.sharding.placement.space import TokenSpace
from faultlab.systems.sharding.store import steps
from faultlab.systems.sharding.store.counters import parse_split
from faultlab.systems.sharding.store.shard_store import LEASED
from faultlab.systems.sharding.store.steps import Step

from tests.unit.workloads.systems.sharding.store.test_moves import Group, command

KEY = b"hits"
PARTS = (b"first", b"second")


class Shard(Group):
    def __init__(self):
        super().__init__(1, TokenSpace())
        self.write(steps.encode_found(EVERYTHING))

    def step(self, *args):
        return self.write(encode(args))

    def find_split(self):
        return parse_split(self.store.read(command("GET", KEY)))

    def fold(self, epoch):
        """Yields after each step of a fold, and returns its last step."""
        total = 0
        for name in PARTS:
            total += self.step(Step.SEAL, name, epoch)
            yield
        for _ in range(2):
            self.step(Step.FOLD, KEY, epoch, total)
            yield

    def withdraw(self, version):
        """Yields after each step of a withdrawal."""
        while split := parse_split(self.step(Step.FORGET, KEY, version)):
            yield from self.fold(split.epoch)
        for name in PARTS:
            yield
            self.step(Step.FORGET, name, version)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(10))
def test_the_sum_is_exact_whatever_arrives_late(seed):
    rng, shard = random.Random(seed), Shard()
    shard.write(command("SET", KEY, 0))
    total, rule_versions, epochs, under_way = 0, [1], [], []
    for _ in range(1500):
        draw = rng.random()
        if draw < 0.1:
            shard.step(Step.OPEN, KEY, 3, rng.choice(rule_versions[-2:]))
        elif draw < 0.12:
            under_way.append(shard.withdraw(rule_versions[-1] + 1))
            rule_versions.append(rule_versions[-1] + 2)
        elif draw < 0.13:
            shard.restart()
        elif draw < 0.17 and epochs:
            under_way.append(shard.fold(rng.choice(epochs[-3:])))
        elif draw < 0.45 and under_way:
            task = rng.choice(under_way)
            if next(task, "done") == "done":
                under_way.remove(task)
        elif epochs:
            step = rng.randint(-5, 9)
            if shard.step(Step.ADD, rng.choice(PARTS), rng.choice(epochs[-3:]), step) is not None:
                total += step
        split = shard.find_split()
        if split is None:
            assert shard.store.value(KEY) == b"%d" % total
            continue
        if split.epoch not in epochs:
            epochs.append(split.epoch)
        values = shard.store.read(encode((Step.PARTS, PARTS[0], split.epoch, PARTS[1], split.epoch)))
        assert None in values or split.base + sum(values) == total
    assert len(epochs) > 10


def test_a_key_is_either_leased_or_split():
    shard = Shard()
    shard.write(command("SET", KEY, 0))
    assert shard.write(encode((Step.LEASE, KEY, "n1", 100, 1))) == 100
    lease_id = shard.index
    assert shard.step(Step.OPEN, KEY, 3, 1) == LEASED
    shard.write(steps.encode_release(KEY, [lease_id]))
    shard.step(Step.OPEN, KEY, 3, 1)
    assert shard.write(encode((Step.LEASE, KEY, "n1", 100, 1))) == 0


def test_the_parts_of_an_unmigrated_counter_are_absorbed_once():
    shard = Shard()
    shard.write(command("SET", KEY, 5))
    for _ in range(2):
        shard.step(Step.ABSORB, KEY, b"70")
    shard.step(Step.FORGET, KEY, 9)
    shard.step(Step.ABSORB, KEY, b"70")
    assert shard.store.value(KEY) == b"75"
