"""A load that speaks to a real Redis Cluster of two primaries, between which a slot moves."""

import time
from collections.abc import Iterator
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any

import pytest

from faultlab.checker import check
from faultlab.contract.load import Keys, Mix
from faultlab.contract.member import PeerAddress
from faultlab.load.drivers.contract import Misconfigured, NotSent
from faultlab.load.drivers.redis_cluster import ClusterConnection, SlotMap
from faultlab.load.drivers.resp import RespConnection
from faultlab.load.drivers.slots import slot_of

from tests.support.free_ports import free_ports
from tests.support.polling import wait_until
from tests.unit.workloads.load.stores import Load, members, redis

Nodes = tuple[PeerAddress, ...]


def ask(node: PeerAddress, *command: object) -> Any:
    with closing(RespConnection(node.host, node.client_port, 5)) as connection:
        return connection.exchange(tuple(map(str, command)), time.monotonic() + 5)


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Nodes]:
    buses = free_ports(2)
    with ExitStack() as servers:
        settings = ("--cluster-enabled", "yes", "--cluster-node-timeout", "2000", "--cluster-port")
        ports = [
            servers.enter_context(redis(tmp_path_factory.mktemp("node"), *settings, str(bus)))
            for bus in buses
        ]
        low, high = made = members(*ports)
        ask(low, "CLUSTER", "ADDSLOTSRANGE", 0, 8191)
        ask(high, "CLUSTER", "ADDSLOTSRANGE", 8192, 16383)
        ask(low, "CLUSTER", "MEET", high.host, high.client_port, buses[1])
        wait_until(lambda: all(b"cluster_state:ok" in ask(node, "CLUSTER", "INFO") for node in made))
        yield made


@pytest.mark.slow
def test_slots_are_those_of_redis(nodes: Nodes) -> None:
    for key in ("plain", "{user}.name", "a{}b{c}", "a{b", "a{{b}}", "}a{b}"):
        assert slot_of(key) == ask(nodes[0], "CLUSTER", "KEYSLOT", key)


@pytest.mark.slow
def test_each_operation_goes_straight_to_the_primary_of_its_key(nodes: Nodes, tmp_path: Path) -> None:
    mix = Mix(read=40, write=20, cas=15, append=15, incr=10)
    load = Load(tmp_path, nodes, speaks="redis-cluster", mix=mix, keys=Keys(10), operation_timeout_ms=5000)
    load.each(100)
    events = load.finish()
    assert {event.f for event in events if event.type == "ok"} == {"read", "write", "cas", "append", "incr"}
    owners = {(event.member, slot_of(event.key) // 8192) for event in events if event.type == "ok"}
    assert owners == {("m-0", 0), ("m-1", 1)}
    assert check(events, "mixed").result == "valid"
    assert not [event for event in events if "MOVED" in (event.error or "")]


def test_redirects_are_followed_among_the_members_only(nodes: Nodes) -> None:
    (low, high), key = nodes, "{b}moving"
    slot = slot_of(key)
    ids = [ask(node, "CLUSTER", "MYID").decode() for node in nodes]
    with (
        closing(ClusterConnection(high, 5, nodes)) as wrong,
        closing(ClusterConnection(high, 5, (high,))) as alone,
    ):
        assert str(wrong.request(("GET", key), 5).value) == f"MOVED {slot} {low.host}:{low.client_port}"
        assert "which is not a member" in str(alone.request(("GET", key), 5).value)
    assert ask(high, "CLUSTER", "SETSLOT", slot, "IMPORTING", ids[0]) == b"OK"
    assert ask(low, "CLUSTER", "SETSLOT", slot, "MIGRATING", ids[1]) == b"OK"
    with closing(ClusterConnection(low, 5, nodes)) as source:
        written, read = source.request(("SET", key, "v"), 5), source.request(("GET", key), 5)
    assert (written.value, written.answered_by, read.value) == (b"OK", high, b"v")
    assert [ask(node, "CLUSTER", "COUNTKEYSINSLOT", slot) for node in nodes] == [0, 1]


def test_a_client_whose_home_is_down_takes_the_map_from_another_member(nodes: Nodes) -> None:
    low, high = nodes
    now = 0.0

    def connect(member: PeerAddress, _timeout_s: float) -> ClusterConnection:
        if member is low:
            raise NotSent("down")
        return ClusterConnection(member, 5, nodes)

    with closing(SlotMap(nodes, connect, 5, lambda: now)) as slots:
        assert slots.owner("a", slots.target(low)) is low, "without a map, home redirects"
        now += 1
        assert slots.owner("a", slots.target(low)) is high


def test_a_plain_redis_is_no_cluster(tmp_path: Path) -> None:
    with redis(tmp_path) as port, pytest.raises(Misconfigured, match="belongs to no Redis Cluster"):
        ClusterConnection(members(port)[0], 5, members(port))
