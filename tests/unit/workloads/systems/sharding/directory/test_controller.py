"""Who directs the store: it founds shards first, and then sees moves through."""

import msgspec
import pytest

from faultlab.contract.member import PeerAddress
from faultlab.contract.sharding import NodeSettings, ShardsConfig, StoreSettings
from faultlab.systems.sharding.directory import changes
from faultlab.systems.sharding.directory.controller import Controller
from faultlab.systems.sharding.directory.maps import MapCache, encode_map
from faultlab.systems.sharding.placement.partition import make_initial_map
from faultlab.systems.sharding.store.steps import Step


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
