"""The rules in force follow the settings: in whole nodes, in their status, and at `POST /settings`."""

import asyncio
from datetime import datetime
from types import SimpleNamespace

import msgspec
import pytest
from msgspec.structs import replace

from faultlab.contract.member import PeerAddress
from faultlab.contract.sharding import Location, Mitigation, NodeSettings, StoreSettings
from faultlab.systems.sharding.directory import changes
from faultlab.systems.sharding.directory.admin_commands import AdminCommands
from faultlab.systems.sharding.directory.maps import encode_map
from faultlab.systems.sharding.directory.rebalancer import apply_action
from faultlab.systems.sharding.mitigator.policy import find_corrections, find_objections, list_rules_in_force
from faultlab.systems.sharding.mitigator.rate_limiter import REVERSAL_WINDOW_S
from faultlab.systems.sharding.placement.shard_map import Cached, Scattered, SubSharded
from faultlab.systems.sharding.status import build_status
from faultlab.systems.sharding.versions import NODE_VERSION

from tests.support.fake_clocks import LoopClock
from tests.support.sentences import assert_mentions
from tests.unit.workloads.systems.sharding.mitigator.samples import shard_map
from tests.unit.workloads.systems.sharding.router.shard_world import World

ALL = ("cache", "subShard", "scatter", "readReplicas")
PERMISSIVE = Mitigation("act", allow=ALL, hot_at=100.0, sub_shardable_keys=("hit",))
RULES = (Cached(b"star", 500), SubSharded(b"hits", 4), Scattered(b"order:", b"order:100", 16))


def with_rules(old, rules=RULES, **settings):
    """Returns the map with these rules, an extra read replica, and a change of the permissive settings."""
    for rule in rules:
        old = changes.set_rule(old, rule)
    return replace(changes.set_readers(old, [1], old.readers + 1), mitigation=replace(PERMISSIVE, **settings))


def correct(current):
    for correction in list(find_corrections(current)):
        current = apply_action(current, correction.action, "")
    assert not list(find_corrections(current))
    return current


@pytest.mark.parametrize(
    ("settings", "withdrawn", "named"),
    [
        ({}, set(), ""),
        ({"cache_mode": "ttl"}, set(), ""),
        ({"moves_per_minute": 0, "linearizable_keys": ("stars", "hits")}, set(), ""),
        ({"mode": "off"}, {"cache", "subShard", "readReplicas"}, "`mode`"),
        ({"mode": "observe"}, {"cache", "subShard", "readReplicas"}, "`mode`"),
        ({"allow": ("cache",)}, {"subShard", "readReplicas"}, "`allow`"),
        ({"allow": ALL[1:]}, {"cache"}, "`allow`"),
        ({"linearizable_keys": ("st",)}, {"cache"}, "`linearizableKeys`"),
        ({"stale_reads_ms": 0}, {"cache"}, "`staleReads`"),
        ({"sub_shardable_keys": ("hits:",)}, {"subShard"}, "`subShardableKeys`"),
    ],
)
def test_exactly_the_forbidden_rules_are_withdrawn_and_scattering_stays(settings, withdrawn, named):
    before = with_rules(shard_map(readers=1), **settings)
    after = correct(before)
    staying = {rule.mitigation for rule in list_rules_in_force(after) if rule.undo or rule.is_permanent}
    assert staying == {*ALL} - withdrawn
    assert after.shards[1].readers == (1 if "readReplicas" in withdrawn else 2)
    for correction in find_corrections(before):
        assert_mentions(correction.explanation, named)


@pytest.mark.parametrize("age_ms", [1, 2_000])
def test_a_cached_key_gets_the_current_stale_reads(age_ms):
    assert Cached(b"star", age_ms) in correct(with_rules(shard_map(), stale_reads_ms=age_ms)).rules


def test_a_key_that_is_split_or_scattered_is_no_longer_cached():
    cached = [Cached(key, 500) for key in (b"hits", b"order:100", b"order:099")]
    after = correct(with_rules(shard_map(), (*cached, *RULES[1:])))
    assert [rule for rule in cached if rule in after.rules] == cached[2:]


def test_a_scatter_rule_is_not_in_force_while_it_may_still_be_abandoned():
    assert list_rules_in_force(shard_map(rules=(replace(RULES[2], pending=True),))) == []


def test_every_setting_in_the_way_is_named():
    settings = Mitigation("off", allow=("move",), stale_reads_ms=0, linearizable_keys=("s",))
    assert [*find_objections(settings, "cache", b"star")] == [
        "mode",
        "allow",
        "staleReads",
        "linearizableKeys",
    ]


def find_leader(world):
    return next(
        (node for name, node in world.nodes.items() if node.leads_directory and name not in world.down), None
    )


def list_rules(world):
    return build_status(find_leader(world), "t", "n", "").rules


@pytest.mark.slow
def test_a_new_leader_withdraws_what_its_predecessor_had_no_time_to():
    world = World(shards=2)
    world.ask("SET", "hits", 7)
    world.order(lambda old: with_rules(old, RULES[:2]))
    first = find_leader(world)
    first.rebalancer.advance = lambda *_: None
    world.order(lambda old: changes.next_version(old, mitigation=Mitigation("observe")))
    assert [(rule.undone, rule.forbidden_by[0]) for rule in list_rules(world)] == [("now", "mode")] * 3
    world.down |= {name for name, node in world.nodes.items() if node is first}

    world.wait(lambda: find_leader(world), 10)
    world.wait(lambda: not list_rules(world), 3)
    assert world.ask("GET", "hits", at="n3") == b"7"


@pytest.mark.slow
def test_a_rule_is_withdrawn_before_a_leaving_node_is_drained():
    world = World(shards=8)
    world.order(lambda old: with_rules(old, RULES[:1]))
    leader = find_leader(world)
    staying = tuple(NodeSettings(node.address) for node in leader.maps.current.nodes.values())[:3]
    world.order(lambda old: changes.apply_settings(old, StoreSettings(staying)))
    world.wait(lambda: not list_rules(world), 0.2)
    assert leader.maps.current.last_move == 0


@pytest.mark.slow
def test_the_status_says_when_a_rule_may_be_undone_and_does_not_vary_with_the_load():
    world = World(shards=2)
    world.order(lambda old: with_rules(old, RULES[2:], hot_at=1.25, allow=("cache", "readReplicas")))

    def read_for(seconds):
        for _ in range(seconds * 10):
            for name in world.names * 5:
                world.send(name, "GET", "star")
            end_s = world.loop.now_s + 0.1
            world.wait(lambda end_s=end_s: world.loop.now_s >= end_s)

    read_for(5)
    scattered, cached, *_ = listed = list_rules(world)
    assert (scattered.key, scattered.forbidden_by) == ("order:", ("allow",))
    assert_mentions(scattered.undone, "never")
    assert (cached.cure, cached.key, cached.forbidden_by) == ("cache", "star", ())
    # The key was cached between 1.5 s after the reads began and now.
    left_s = datetime.fromisoformat(cached.not_before).timestamp() - LoopClock(world.loop).wall_ms() / 1000
    assert REVERSAL_WINDOW_S - 5 < left_s < REVERSAL_WINDOW_S
    read_for(2)
    assert list_rules(world) == listed


def post_settings(maps, mitigation, version=NODE_VERSION, location=msgspec.UNSET):
    """Posts the settings to a leader whose peers have this version, and whose rebalancer does not run."""

    def change(new, on_done):
        maps.current = new
        on_done(True)
        return True

    nodes = tuple(NodeSettings(PeerAddress(name, name, 1), None, location) for name in maps.current.nodes)
    commands = AdminCommands(
        SimpleNamespace(change=change), maps, lambda: True, lambda: None, lambda _: version
    )
    return asyncio.run(commands.handle_settings(msgspec.json.encode(StoreSettings(nodes, mitigation))))


def test_settings_are_reached_only_once_the_forbidden_rules_are_gone():
    maps = SimpleNamespace(current=changes.finish_rebalancing(with_rules(shard_map(), RULES[::2])))
    status, reply = post_settings(maps, Mitigation("off"))
    assert status == 202
    assert_mentions(reply.waiting_for, "star")
    maps.current = correct(maps.current)
    assert post_settings(maps, Mitigation("off"))[0] == 200


def test_a_cache_mode_enters_the_map_only_once_every_node_can_decode_it():
    maps = SimpleNamespace(current=changes.finish_rebalancing(shard_map()))
    assert post_settings(maps, Mitigation("act"), version=1)[0] == 200
    status, reply = post_settings(maps, Mitigation("act", cache_mode="ttl"), version=1)
    assert (status, maps.current.mitigation) == (202, Mitigation("act"))
    assert_mentions(reply.waiting_for, "`cacheMode`", "older version")
    assert post_settings(maps, Mitigation("act", cache_mode="ttl"))[0] == 200
    assert post_settings(maps, Mitigation("off", cache_mode="ttl"), version=None)[0] == 200


@pytest.mark.parametrize("version", [2, None])
def test_locations_enter_the_map_only_once_every_node_keeps_them_and_hold_up_no_other_setting(version):
    maps = SimpleNamespace(current=changes.finish_rebalancing(shard_map()))
    assert post_settings(maps, Mitigation("act"), version, Location("worker"))[0] == 202
    assert maps.current.mitigation == Mitigation("act")
    assert b"location" not in encode_map(maps.current)
    assert post_settings(maps, Mitigation("act"), location=Location("worker"))[0] == 200
    assert post_settings(maps, Mitigation("act"), None, Location("other"))[0] == 200
    assert maps.current.nodes["demo-0"].location == Location("other")
