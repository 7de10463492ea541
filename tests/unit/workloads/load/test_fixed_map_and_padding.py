"""The load's `fixedMap` and `keys.valueBytes`."""

from unittest.mock import Mock

import hiredis
import pytest

from faultlab.contract.load import LoadConfig
from faultlab.contract.member import PeerAddress
from faultlab.load.drivers import find_config_problem
from faultlab.load.drivers.contract import NotSent, Reply
from faultlab.load.drivers.fixed_map import FixedSlotMap
from faultlab.load.workloads.contract import Keyspace
from faultlab.load.workloads.registers import Registers

MEMBERS = (PeerAddress("m-0", "a"), PeerAddress("m-1", "b"))


def test_the_first_map_that_arrives_is_kept() -> None:
    slots = [[0, 12_181, [b"a", 17_000]], [12_182, 12_182, [b"b", 17_000]]]
    connection = Mock(request=Mock(side_effect=[Reply(hiredis.ReplyError("ERR not yet")), Reply(slots)]))
    routes = FixedSlotMap(LoadConfig("demo", MEMBERS), lambda *_: connection)
    with pytest.raises(NotSent, match="not yet"):
        routes.owner("foo", MEMBERS[0])
    assert routes.owner("foo", MEMBERS[0]) == PeerAddress("m-1", "b", 17_000)
    assert routes.owner("bar", MEMBERS[0]).name == "m-0"


def test_only_a_sharded_store_has_a_map() -> None:
    assert "sharded store" in str(find_config_problem(LoadConfig("demo", MEMBERS, fixed_map=True)))


def test_values_are_padded_on_the_wire_and_truncation_shows() -> None:
    registers = Registers(Keyspace(1, worker=0, value_bytes=6))
    channel = Mock(request=Mock(side_effect=[b"OK", 1, b"0-2...", b"0-2"]))
    values = [
        registers.perform(channel, registers.draw(f, 0), 1).value for f in ("write", "cas", "read", "read")
    ]
    assert values == ["0-1", ["0-1", "0-2"], "0-2", "0-2 (3 bytes)"]
    assert [call.args[0][2:] for call in channel.request.call_args_list[:2]] == [
        ("0-1...",),
        ("0-1...", "0-2..."),
    ]
