"""The mitigator against simulated_store.py. Nothing here is a matter of luck: chance has seeds."""

from itertools import count, pairwise

import pytest
from msgspec.structs import replace

from faultlab.contract.sharding import Mitigation
from faultlab.systems.sharding.mitigator.rate_limiter import REVERSAL_WINDOW_S
from faultlab.systems.sharding.placement.shard_map import Cached, SubSharded

from tests.support.sentences import assert_mentions
from tests.unit.workloads.systems.sharding.mitigator.simulated_store import (
    ACT,
    SimulatedStore,
    make_map,
    zipf,
)

pytestmark = pytest.mark.slow

CAPACITIES = {f"demo-{number}": 300.0 for number in range(4)}
KEYS = 10_000
OVER_USERS = [b"user:%06d" % (KEYS * index // 16) for index in range(16)]
OVER_LETTERS = [bytes([letter]) for letter in b"acegikmoqsuw"]
ONSET_S = 6


def evenly(_now_s, chance):
    return b"user:%06d" % chance.randrange(KEYS), chance.random() < 0.8


def celebrity(share, *, key=b"user:000007", reads=True, until_s=1e9):
    """Returns a workload in which, from ONSET_S on, `key` gets `share` of all operations."""

    def draw(now_s, chance):
        if ONSET_S < now_s <= until_s and chance.random() < share:
            return key, reads
        return evenly(now_s, chance)

    return draw


def in_order():
    """New keys, each behind the last."""
    numbers = count(100_000)
    return lambda _now_s, _chance: (b"order:%08d" % next(numbers), False)


def mitigations(store):
    return [decision.mitigation for _, decision in store.decisions]


@pytest.mark.parametrize("starts", [None, OVER_USERS], ids=["hash", "range"])
def test_zipf_comes_to_an_even_load_within_30_seconds(starts):
    before = SimulatedStore(
        make_map(CAPACITIES, starts=starts), zipf(KEYS), rate=1_000, settings=Mitigation()
    )
    assert before.run(6).max_to_mean() > 1.4
    store = SimulatedStore(make_map(CAPACITIES, starts=starts), zipf(KEYS), rate=1_000).run(30)
    assert store.found_s() <= 3
    assert store.max_to_mean() <= 1.25
    assert store.share_served() > 0.99
    assert {*mitigations(store)} == {"move"}


def test_reads_of_a_celebrity_are_answered_by_all():
    before = SimulatedStore(make_map(CAPACITIES), celebrity(0.7), rate=1_100, settings=Mitigation()).run(14)
    assert before.share_served() < 0.55
    store = SimulatedStore(make_map(CAPACITIES), celebrity(0.7), rate=1_100).run(ONSET_S + 12)
    assert ONSET_S < store.found_s() <= ONSET_S + 3
    assert store.share_served() >= 0.95
    assert mitigations(store) == ["cache"]
    what = store.decisions[0][1].explanation
    assert "times the mean; " in what
    assert_mentions(what, "reads of user:000007", "any node", "cache", "invalidates")


def test_writes_of_a_counter_go_to_several_sub_shards_where_that_is_allowed():
    draw = celebrity(0.6, key=b"hits", reads=False)
    allowed = replace(ACT, allow=("move", "subShard"), sub_shardable_keys=("hit",))
    store = SimulatedStore(make_map(CAPACITIES), draw, rate=1_000, settings=allowed).run(30)
    assert mitigations(store)[0] == "subShard"
    assert store.max_to_mean() <= 1.25
    assert store.share_served() > 0.95


def refusals(store):
    return [decision.explanation for _, decision in store.decisions if decision.action is None]


def configure(store, **changes):
    store.settings = replace(store.settings, **changes)
    store.mitigator.configure(store.settings)


def test_a_refusal_names_the_key_and_the_settings_and_is_repeated_when_they_change():
    draw = celebrity(0.6, key=b"096c179b-c0", reads=False)
    store = SimulatedStore(make_map(CAPACITIES), draw, rate=1_000).run(20)
    configure(store, allow=("move", "subShard"), sub_shardable_keys=("c",))
    assert len(refusals(store.run(2))) == 1
    first, second = refusals(store.run(2))
    assert_mentions(first, "`subShard` for 096c179b-c0", "`allow`", "`subShardableKeys`")
    assert_mentions(second, "`subShard` for 096c179b-c0", "`subShardableKeys`")
    assert "`allow`" not in second
    configure(store, sub_shardable_keys=("096c",))
    assert store.run(1).map.rules == (SubSharded(b"096c179b-c0", 16),)


@pytest.mark.parametrize("mode", ["act", "observe"])
def test_a_refusal_does_not_wait_for_a_budget_of_no_moves(mode):
    settings = Mitigation(mode, allow=("move", "cache"), moves_per_minute=0, linearizable_keys=("user:",))
    store = SimulatedStore(make_map(CAPACITIES), celebrity(0.5), rate=600, settings=settings).run(15)
    (refusal,) = refusals(store)
    assert_mentions(refusal, "`cache` for user:000007", "`linearizableKeys`", "`movesPerMinute`")
    assert "`mode`" not in refusal


def test_a_rule_that_was_withdrawn_before_it_could_help_returns_as_soon_as_it_is_permitted():
    store = SimulatedStore(
        make_map(CAPACITIES), celebrity(0.7), rate=600, settings=replace(ACT, allow=("cache",))
    )
    while not store.map.rules:
        assert store.run(0.5).now_s < 20
    store.run(0.5)
    configure(store, linearizable_keys=("user:",))
    store.use(replace(store.map, rules=()))
    assert store.run(10).map.rules == ()
    configure(store, linearizable_keys=())
    assert store.run(1).map.rules == (Cached(b"user:000007", 500),)


def test_new_keys_in_order_are_scattered():
    settings = replace(ACT, allow=("move", "split", "scatter"))
    store = SimulatedStore(make_map(CAPACITIES, starts=OVER_LETTERS), in_order(), rate=800, settings=settings)
    assert store.run(6).max_to_mean(3) > 3.9
    assert mitigations(store) == ["scatter"]
    store.run(39)
    assert store.max_to_mean() <= 1.5
    assert store.share_served() > 0.99


def test_a_hot_range_is_split_and_not_again_before_that_is_done():
    def draw(now_s, chance):
        if chance.random() < 0.4:
            return b"user:%06d" % chance.randrange(500), False
        return evenly(now_s, chance)

    settings = replace(ACT, allow=("split",))
    store = SimulatedStore(
        make_map(CAPACITIES, starts=OVER_USERS), draw, rate=800, settings=settings, copying_s=10
    )
    store.run(11)
    assert mitigations(store) == ["split"]
    assert store.max_to_mean() > 1.6
    store.run(24)
    assert store.max_to_mean() <= 1.25


def test_a_slow_node_gets_less():
    store = SimulatedStore(make_map(CAPACITIES), evenly, rate=800).run(ONSET_S)
    assert store.decisions == []
    slow = replace(store.map.nodes["demo-2"], capacity=100.0)
    store.use(replace(store.map, nodes=store.map.nodes | {"demo-2": slow}))
    assert store.run(5).found_s() <= ONSET_S + 3
    store.run(15)
    assert store.max_to_mean() <= 1.25
    assert store.share_served() > 0.99


@pytest.mark.parametrize(("rate", "seconds"), [(1_000, 40), (40, 400), (4, 400)])
def test_nothing_is_done_for_noise(rate, seconds):
    store = SimulatedStore(make_map(CAPACITIES), evenly, rate=rate).run(seconds)
    assert (store.decisions, store.found_s()) == ([], None)


def test_a_moving_hot_spot_is_followed_with_one_reversal_in_five_minutes_at_most():
    def draw(now_s, chance):
        if chance.random() < 0.5:
            return b"user:%06d" % (
                (int(now_s / 20) * 1_777 + chance.randrange(300)) % KEYS
            ), chance.random() < 0.5
        return evenly(now_s, chance)

    capacities = dict.fromkeys(CAPACITIES, 150.0)
    store = SimulatedStore(make_map(capacities, starts=OVER_USERS), draw, rate=400)
    heats = [store.run(20).max_to_mean() for _ in range(16)]
    assert sum(heats) / len(heats) < 1.25
    assert len(store.decisions) > 20
    reversals = store.reversals(REVERSAL_WINDOW_S)
    assert all(later - earlier >= REVERSAL_WINDOW_S for earlier, later in pairwise(reversals))


def test_all_goes_back_to_normal_when_the_heat_has_gone():
    capacities = dict.fromkeys(CAPACITIES, 100.0)
    hot = celebrity(0.6, until_s=30)
    store = SimulatedStore(make_map(capacities), hot, rate=300).run(30)
    assert [type(rule) for rule in store.map.rules] == [Cached]
    store.rate = 40
    store.run(REVERSAL_WINDOW_S + 10)
    assert store.map.rules == ()
    assert store.decisions[-1][1].spot is None
    assert_mentions(store.decisions[-1][1].explanation, "cache", "dropped")
    assert store.reversals(REVERSAL_WINDOW_S) == []


def test_a_cache_that_writes_have_made_useless_ends_although_the_node_stays_hot():
    def draw(now_s, chance):
        return b"user:000007", now_s < 10 or chance.random() < 0.5

    store = SimulatedStore(make_map(CAPACITIES), draw, rate=60, settings=replace(ACT, allow=("cache",)))
    assert store.run(10).map.rules == (Cached(b"user:000007", 500),)
    assert store.run(REVERSAL_WINDOW_S).map.rules == ()
    assert store.mitigator.hot_spots


def test_what_still_helps_stays():
    store = SimulatedStore(make_map(dict.fromkeys(CAPACITIES, 100.0)), celebrity(0.7), rate=150)
    store.run(REVERSAL_WINDOW_S + 70)
    assert mitigations(store) == ["cache"]
    assert store.max_to_mean() < 1.25


def test_what_was_split_is_merged_and_followers_read_no_longer_when_the_heat_has_gone():
    def draw(now_s, chance):
        if now_s < 40 and chance.random() < 0.7:
            return b"user:%06d" % chance.randrange(500), chance.random() < 0.3
        return evenly(now_s, chance)

    capacities = dict.fromkeys(CAPACITIES, 100.0)
    settings = replace(ACT, allow=("split", "readReplicas"))
    store = SimulatedStore(make_map(capacities, starts=OVER_USERS), draw, rate=300, settings=settings).run(40)
    assert {"split"} <= {*mitigations(store)}
    assert len(store.map.shards) > 16
    store.rate = 40
    store.run(REVERSAL_WINDOW_S + 60)
    assert store.map.shards.keys() == {*range(1, 17)}
    assert {shard.readers for shard in store.map.shards.values()} == {0}


def test_a_counter_that_is_no_longer_hot_is_handed_over_to_be_folded():
    capacities = dict.fromkeys(CAPACITIES, 100.0)
    settings = replace(ACT, allow=("subShard",), sub_shardable_keys=("hits",))
    draw = celebrity(0.6, key=b"hits", reads=False, until_s=30)
    store = SimulatedStore(make_map(capacities), draw, rate=300, settings=settings).run(30)
    assert store.map.rules == (SubSharded(b"hits", 16),)
    store.rate = 40
    store.run(REVERSAL_WINDOW_S + 10)
    assert store.map.rules == ()


def test_observe_mode_reports_the_same_decisions_and_repeats_them():
    act = SimulatedStore(make_map(CAPACITIES), celebrity(0.7), rate=1_100).run(ONSET_S + 4)
    observe = replace(ACT, mode="observe")
    store = SimulatedStore(make_map(CAPACITIES), celebrity(0.7), rate=1_100, settings=observe).run(
        ONSET_S + 4
    )
    assert store.decisions == act.decisions
    assert store.map.version == 1
    store.run(70)
    assert mitigations(store) == ["cache", "cache"]


def test_a_mitigation_that_does_not_help_is_left_alone_for_longer_each_time():
    class Stubborn(SimulatedStore):
        """A store whose rules change nothing, and are forgotten."""

        def use(self, shard_map):
            super().use(replace(shard_map, rules=()) if self.now_s % 5 == 0 else shard_map)
            self.rules = {}

        def evaluate(self):
            super().evaluate()
            self.use(self.map)

    settings = replace(ACT, allow=("cache",))
    capacities = dict.fromkeys(CAPACITIES, 50.0)
    store = Stubborn(make_map(capacities), celebrity(0.7), rate=150, settings=settings).run(220)
    tried = [now_s for now_s, decision in store.decisions if decision.mitigation == "cache"]
    pauses = [later - earlier for earlier, later in pairwise(tried)]
    assert len(tried) == 3
    assert 60 <= pauses[0] < 80
    assert 120 <= pauses[1] < 140


def test_what_the_directory_refused_is_soon_decided_again():
    class Busy(SimulatedStore):
        """A store that loses its first change to a concurrent one."""

        def begin(self, action):
            if len(self.decisions) > 1:
                super().begin(action)

    store = Busy(make_map(CAPACITIES), celebrity(0.7), rate=1_100).run(ONSET_S + 10)
    assert mitigations(store) == ["cache", "cache"]
    assert store.map.rules == (Cached(b"user:000007", 500),)


def test_a_hot_spot_keeps_its_name_until_it_is_over():
    store = SimulatedStore(make_map(CAPACITIES), celebrity(0.7), rate=1_100).run(ONSET_S + 8)
    names = [spot.label for _, spots in store.spots for spot in spots]
    assert {*names} == {"key user:000007"}
    assert store.mitigator.hot_spots == ()


def test_the_budget_of_moves_is_kept():
    settings = replace(ACT, allow=("move",), moves_per_minute=2)
    capacities = {"demo-0": 100.0, "demo-1": 100.0, "demo-2": 100.0}
    shard_map = make_map(capacities, shards=24)
    shards = {
        id: replace(shard, nodes=("demo-0", "demo-1", "demo-2")) for id, shard in shard_map.shards.items()
    }
    store = SimulatedStore(replace(shard_map, shards=shards), evenly, rate=200, settings=settings)
    store.run(59)
    assert mitigations(store) == ["move"] * 2
    store.run(10)
    assert mitigations(store) == ["move"] * 4


def test_switched_off_it_says_nothing():
    store = SimulatedStore(make_map(CAPACITIES), celebrity(0.7), rate=1_000, settings=Mitigation())
    assert store.run(10).decisions == []
