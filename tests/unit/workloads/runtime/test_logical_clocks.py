"""The clocks say exactly what happened before what."""

from itertools import permutations

import msgspec
import pytest

from faultlab.contract.member import MemberEvent
from faultlab.runtime.errors import ProtocolError
from faultlab.runtime.events import EventRing
from faultlab.runtime.logical_clocks import (
    MAX_HOSTS,
    LogicalClocks,
    decode_clocks,
    encode_clocks,
    start_clocks,
)
from faultlab_operator.systems.raft.children import build_initial_membership, build_raft_config
from faultlab_operator.systems.raft.resource import RaftCluster

from tests.support.executions import execute


@pytest.mark.parametrize("seed", range(10))
def test_vectors_are_happened_before_and_lamport_time_respects_it(seed: int) -> None:
    stamps, pasts = execute(seed)
    for (a, first), (b, second) in permutations(enumerate(stamps), 2):
        assert first.happened_before(second) == (a in pasts[b])
        assert first.concurrent_with(second) == (a not in pasts[b] and b not in pasts[a])
        assert first.lamport < second.lamport or a not in pasts[b]


def test_a_restarted_member_is_a_new_host_and_its_first_event_is_stamped_too() -> None:
    hosts = set()
    for _ in range(2):
        ring = EventRing[MemberEvent]()
        ring.add(MemberEvent(1, "a", "Started", None, "then", 0, "x"))
        hosts.add(start_clocks("a", ring).host)
        ring.add(MemberEvent(2, "a", "Other", None, "now", 0, "x"))
        assert [(event.clocks.step, event.clocks.wall_time) for event in ring] == [(1, "then"), (2, "now")]
    assert len(hosts) == 2


def test_a_full_vector_forgets_the_oldest_processes_that_have_a_successor() -> None:
    clocks = LogicalClocks("a@0000")
    clocks.receive((1, {"quiet@0000": 1}))
    for life in range(1, 2 * MAX_HOSTS):
        clocks.receive((1, {"looping@0001": 1, f"looping@{life:04}": 1}))
    _, vector = decode_clocks(encode_clocks(clocks.tick()))
    assert len(vector) == MAX_HOSTS
    assert {"a@0000", "quiet@0000", f"looping@{2 * MAX_HOSTS - 1:04}"} <= vector.keys()
    assert "looping@0001" not in vector


@pytest.mark.parametrize(
    "bad", ["text", (-1, {}), (1, {"a": "b"}), (1, {str(n): 1 for n in range(MAX_HOSTS + 1)})]
)
def test_what_is_no_clock_is_refused(bad: object) -> None:
    with pytest.raises(ProtocolError, match="not logical clocks"):
        decode_clocks(msgspec.msgpack.encode(bad))


@pytest.mark.parametrize("spec", [{}, {"logicalClocks": False}, {"logicalClocks": True}])
def test_the_configuration_has_clocks_only_if_they_are_asked_for(spec: dict[str, bool]) -> None:
    cluster = RaftCluster.parse({"metadata": {"name": "demo", "namespace": "lab"}, "spec": spec})
    config = msgspec.to_builtins(build_raft_config(cluster, build_initial_membership(cluster, 3)))
    assert config["logicalClocks"] is spec.get("logicalClocks", False)
