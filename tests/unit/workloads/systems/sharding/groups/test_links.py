"""What the groups of a node send in one turn goes to each peer as one frame."""

import pytest

from faultlab.runtime.errors import ProtocolError
from faultlab.systems.sharding.groups import links
from faultlab.systems.sharding.groups.links import GroupLinks, read_group_payloads


class Wire:
    def __init__(self):
        self.frames, self.connected, self.soon = [], True, []
        self.links = {"demo-1": self}

    def send_urgent(self, _channel, payload):
        self.frames.append(("urgent", [*read_group_payloads(payload)]))

    def send_bulk(self, _channel, payload):
        self.frames.append(("bulk", [*read_group_payloads(payload)]))

    def call_soon(self, callback):
        self.soon.append(callback)


def test_one_frame_for_all_groups_and_what_is_urgent_first():
    wire = Wire()
    shared = GroupLinks(wire, wire)
    for group in (3, 5):
        link = shared.peers_for(group, "demo-0").links["demo-1"]
        link.send_bulk(16, b"entries")
        link.send_urgent(16, b"beat")
        assert link.connected
        assert not shared.peers_for(group, "demo-0").links["demo-2"].connected
    assert len(wire.soon) == 1
    wire.soon[0]()
    assert wire.frames == [
        ("urgent", [(3, b"beat"), (5, b"beat")]),
        ("bulk", [(3, b"entries"), (5, b"entries")]),
    ]


def test_what_is_too_long_for_one_frame_comes_in_several(monkeypatch):
    monkeypatch.setattr(links, "MAX_FRAME_BYTES", 10)
    wire = Wire()
    link = GroupLinks(wire, wire).peers_for(1, "demo-0").links["demo-1"]
    for data in (b"12345678", b"12", b"3", b"12345678901234567890", b"4"):
        link.send_bulk(16, data)
    wire.soon[0]()
    assert [[data for _, data in parts] for _, parts in wire.frames] == [
        [b"12345678", b"12"],
        [b"3"],
        [b"12345678901234567890"],
        [b"4"],
    ]


@pytest.mark.parametrize("payload", [b"", b"\xc1", b"\x91\x01", b"\x92\xc4\x01a\x01"])
def test_frames_that_no_node_sends_are_refused(payload):
    with pytest.raises(ProtocolError):
        list(read_group_payloads(payload))
