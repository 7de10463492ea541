"""What the directory's leader reports about hot spots and mitigations."""

from types import SimpleNamespace

from msgspec.structs import replace

from faultlab.contract.facts import with_facts
from faultlab.contract.facts.sharding import HotSpotNotice, LoadSample, MitigationNotice
from faultlab.contract.member import PeerAddress
from faultlab.contract.sharding import Mitigation, NodeSettings, Partitioning
from faultlab.runtime.clock import SystemClock
from faultlab.systems.sharding.directory.loads import LoadSamples
from faultlab.systems.sharding.directory.rebalancer import Rebalancer
from faultlab.systems.sharding.events import EventEmitter
from faultlab.systems.sharding.mitigator.contract import (
    Decision,
    HotSpot,
    KeySample,
    NodeSample,
    ShardSample,
    TransferLeadership,
)
from faultlab.systems.sharding.placement.partition import make_initial_map


class FindsAHotNode:
    hot_spots = ()

    def configure(self, _settings):
        pass

    def evaluate(self, *_):
        spot = HotSpot("node", "b", 2.0, "b")
        self.hot_spots = (spot,)
        return [Decision(spot, "move", TransferLeadership(2, "c"), "c takes over")]


def test_the_facts_of_a_hot_spot_and_its_mitigation_name_node_and_shard():
    nodes = tuple(NodeSettings(PeerAddress(name, name)) for name in "abc")
    current = replace(make_initial_map(Partitioning(), 3, 3, nodes), mitigation=Mitigation("observe"))
    emitter, loads = EventEmitter("a", SystemClock(), "first"), LoadSamples()
    loads.add(1.0, NodeSample("b", 30.0, 0.0, ()))
    Rebalancer(SimpleNamespace(), loads, emitter, lambda *_: FindsAHotNode()).advance(1.0, current)

    (snapshot,), (spot,), (mitigation,) = (
        [facts for _, facts in with_facts(emitter.events, kind)]
        for kind in (LoadSample, HotSpotNotice, MitigationNotice)
    )
    assert snapshot.nodes == {"b": 30.0}
    assert (spot.node, spot.shard) == ("b", None)
    assert mitigation == MitigationNotice("move", description="c takes over", shard=2, node="b")


def test_a_load_sample_has_refusals_capacities_hot_keys_and_the_mode():
    nodes = tuple(NodeSettings(PeerAddress(name, name), capacity=40.0) for name in "abc")
    emitter, loads = EventEmitter("a", SystemClock(), "first"), LoadSamples()
    keys = (KeySample(b"star", 30.0, 0.0), KeySample(b"other", 2.0, 0.0))
    loads.add(1.0, NodeSample("a", 10.0, 0.0, ()))
    loads.add(1.0, NodeSample("b", 40.0, 25.0, (ShardSample(2, 40.0, 0.0, 0.0, 0.0, 9, keys),)))
    current = make_initial_map(Partitioning(), 3, 3, nodes)
    Rebalancer(SimpleNamespace(), loads, emitter, lambda *_: FindsAHotNode()).advance(1.0, current)

    ((_, sample),) = with_facts(emitter.events, LoadSample)
    assert (sample.refused, sample.hot_keys, sample.mitigator) == ({"b": 25.0}, {"star": 0.6}, "off")
    assert sample.capacities == dict.fromkeys("abc", 40.0)
