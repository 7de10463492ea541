"""Who directs the store: it founds shards first, and then sees moves through."""

import msgspec
import pytest

from faultlab.contract.member import PeerAddress
from faultlab.contract.sharding import NodeSettings, Partitioning, ShardsConfig, StoreSettings
from faultlab.systems.sharding.directory import changes
from faultlab.systems.sharding.directory.controller import Controller
from faultlab.systems.sharding.directory.maps import MapCache, encode_map
from faultlab.systems.sharding.placement.partition import make_initial_map
from faultlab.systems.sharding.placement.shard_map import DIRECTORY, Scattered
from faultlab.systems.sharding.store.steps import Step

from tests.support.sentences import Mentioning


class EventEmitter:
    def emit(self, *_, **__):
        """Discards the event."""


class Groups:
    """Fake groups that take commands, and reply only when the test says so."""

    def __init__(self):
        self.waiting = {}

    def ask(self, group, _kind, command, reply):
        self.waiting[group] = (msgspec.msgpack.decode(command)[0], reply)

    def asked(self):
        return {group: step for group, (step, _) in self.waiting.items()}

    def answer(self, group, result):
        self.waiting.pop(group)[1](result)


@pytest.fixture
def store():
    nodes = tuple(NodeSettings(PeerAddress(name, name)) for name in ("a", "b", "c"))
    config = ShardsConfig("store", StoreSettings(nodes), ("a",), shards=3)
    maps, groups = MapCache({}, ("a",), lambda _: None), Groups()
    first = make_initial_map(config.partitioning, 3, 3, nodes)
    maps.adopt(encode_map(changes.begin_merge(first, 1, 2, "a test")))
    return Controller(config, maps, groups.ask, EventEmitter()), groups


def test_no_group_takes_part_in_a_move_before_it_has_its_first_tokens(store):
    controller, groups = store
    controller.advance()
    assert groups.asked() == dict.fromkeys((1, 2, 3), Step.FOUND)
    groups.answer(1, "+OK")
    groups.answer(2, "-UNKNOWN whether it happened")
    controller.advance()
    assert groups.asked() == {2: Step.FOUND, 3: Step.FOUND}
    groups.answer(2, "+OK")
    controller.advance()
    assert groups.asked() == {1: Step.BEGIN, 3: Step.FOUND}


@pytest.fixture
def ranges():
    nodes = tuple(NodeSettings(PeerAddress(name, name)) for name in ("a", "b", "c"))
    by_range = Partitioning("range", ("g", "order:5"))
    config = ShardsConfig("store", StoreSettings(nodes), ("a",), shards=3, partitioning=by_range)
    maps, groups = MapCache({}, ("a",), lambda _: None), Groups()
    maps.adopt(encode_map(make_initial_map(by_range, 3, 3, nodes)))
    return Controller(config, maps, groups.ask, EventEmitter()), groups, maps


SCATTERED = Scattered(b"order:", b"order:100", 16)


def test_new_keys_are_scattered_where_none_of_them_is_there(ranges):
    controller, groups, maps = ranges
    problems = []
    controller.scatter(SCATTERED, problems.append)
    assert groups.asked() == {2: Step.COUNT, 3: Step.COUNT}, "those that could have such keys"
    groups.answer(2, 0)
    assert not problems
    groups.answer(3, 0)
    groups.answer(DIRECTORY, 1)
    assert problems == [""]
    assert maps.current.rules == (SCATTERED,)


@pytest.mark.parametrize("answer", [1, "-UNKNOWN whether it happened"])
def test_keys_that_may_be_there_are_not_scattered(ranges, answer):
    controller, groups, maps = ranges
    problems = []
    controller.scatter(SCATTERED, problems.append)
    groups.answer(2, answer)
    groups.answer(3, 0)
    assert problems == [Mentioning("keys", "there already")]
    assert not groups.waiting
    assert maps.current.rules == ()


def test_keys_are_not_scattered_while_their_shard_moves(ranges):
    controller, groups, maps = ranges
    maps.adopt(encode_map(changes.begin_merge(maps.current, 3, 1, "a test")))
    problems = []
    controller.scatter(SCATTERED, problems.append)
    assert problems == [Mentioning("shard", "move")]
    assert not groups.waiting
