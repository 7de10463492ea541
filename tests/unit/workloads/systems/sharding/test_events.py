"""A node's events say which group they are about, and what the mitigator does."""

from typing import get_args

import pytest

from faultlab.contract.sharding import MitigationKind
from faultlab.sim.streams import RandomStreams
from faultlab.sim.trace import TraceEvent
from faultlab.systems.raft.core.ready import CoreEvent, CoreEventType
from faultlab.systems.sharding.directory.rebalancer import summarize_decision
from faultlab.systems.sharding.events import EventEmitter, make_directory_reporter
from faultlab.systems.sharding.mitigator.contract import Decision, HotSpot
from faultlab.systems.sharding.simulation.cluster import ShardsSimulation
from faultlab.systems.sharding.simulation.options import Options

from tests.support.sentences import assert_mentions
from tests.unit.workloads.systems.raft.node.test_events import FakeClock

SPOT = HotSpot("key", "key star", 3.0, "demo-2", 7, b"star")


@pytest.mark.parametrize("type_", get_args(CoreEventType))
def test_every_event_of_the_directory_names_it(type_) -> None:
    emitter = EventEmitter("demo-0", FakeClock(), "a")
    reporter = make_directory_reporter(emitter, 0.01)
    reporter.report_core_event(CoreEvent(type=type_, term=3, role="leader", leader="demo-1", index=7))
    (event,) = emitter.events
    assert_mentions(event.message, "demo-0", "the directory")


def test_the_election_of_a_shards_leader_names_the_shard_and_not_its_raft_group() -> None:
    trace: list[TraceEvent] = []
    simulation = ShardsSimulation(RandomStreams(1), Options(nodes=3, shards=2), None, trace.append)
    for name in ("n1", "n2", "n3"):
        simulation.start(name)
    simulation.loop.run(2 * 10**9)

    messages = [event.text for event in trace if event.kind == "told"]
    for shard in (1, 2):
        assert any(f"elected leader of shard {shard} " in message for message in messages)


@pytest.mark.parametrize("mitigation", get_args(MitigationKind))
def test_a_decision_names_the_hot_node_and_says_whether_it_is_applied(mitigation) -> None:
    decision = Decision(SPOT, mitigation, None, "the long reasons")
    assert_mentions(summarize_decision(decision, acted=True), "mitigator", "relieves demo-2")
    assert_mentions(summarize_decision(decision, acted=False), "mitigator", "would relieve demo-2")


@pytest.mark.parametrize("spot", [SPOT, None], ids=["nothing helps", "a mitigation ends"])
def test_a_decision_without_a_mitigation_keeps_its_explanation(spot) -> None:
    assert "the reasons" in summarize_decision(Decision(spot, None, None, "the reasons"), acted=False)
