"""How TCP segments become messages."""

import socket
import struct

from faultlab_chaos.contract.metering import MAX_SIZES, OTHER_SIZE
from faultlab_chaos.metering.messages import MAX_CONNECTIONS, MessageCounter
from faultlab_chaos.metering.tap import SYN, Packet


def segment(time_s, sequence, size, port=40_000):
    """Returns a TCP segment from a client to the pod's port 80."""
    ip = struct.pack("!B8xB2x4s4s", 0x45, socket.IPPROTO_TCP, bytes([10, 0, 0, 2]), bytes([10, 0, 0, 1]))
    return Packet(time_s, False, 40 + size, ip + struct.pack("!HHI4xBB6x", port, 80, sequence, 5 << 4, 0x18))


def sizes(counter, packets, now_s=100):
    flows = counter.count(packets, now_s)
    return {size: count for flow in flows.values() for (_, size), count in flow.sizes.items()}


def test_segments_sent_in_one_go_are_one_message_also_across_readings():
    counter = MessageCounter()
    assert sizes(counter, [segment(1, 0, 100)], now_s=1.01) == {}
    assert sizes(counter, [segment(1.04, 100, 20), segment(2, 120, 5)]) == {120: 1, 5: 1}


def test_retransmissions_are_not_counted_also_where_sequence_numbers_wrap():
    last = 2**32 - 4
    packets = [segment(1, last, 6), segment(2, last, 6), segment(3, 2, 6), segment(4, last, 12)]
    assert sizes(MessageCounter(), packets) == {6: 2}


def test_many_sizes_and_connections_lose_no_message():
    count = 2 * MAX_CONNECTIONS
    found = sizes(MessageCounter(), [segment(1, 0, 1 + n, 33_000 + n) for n in range(count)])
    assert (len(found), found[OTHER_SIZE]) == (MAX_SIZES + 1, count - MAX_SIZES)


def test_a_flow_knows_how_many_connections_carried_it():
    packets = [segment(second, 6 * second, 6, port) for second in (1, 2) for port in (40_000, 40_001, 40_002)]
    (flow,) = MessageCounter().count(packets, 100).values()
    assert (flow.sizes.total(), len(flow.connections)) == (6, 3)


def test_a_packet_that_was_cut_short_is_skipped():
    whole = segment(1, 0, 9)
    cut = [whole._replace(head=whole.head[:length]) for length in range(34)]
    assert sizes(MessageCounter(), [*cut, whole]) == {9: 1}


def test_bytes_are_counted_also_beyond_the_limit_of_sizes():
    lengths = range(1, 3 * MAX_SIZES)
    (flow,) = MessageCounter().count([segment(1, 0, n, 40_000 + n) for n in lengths], 100).values()
    assert flow.payload_bytes == sum(lengths)


def test_the_server_is_the_side_that_listens_or_is_connected_to_whatever_the_port_numbers():
    def sides(listening_ports, *packets):
        return [(key.port, key.is_client) for key in MessageCounter(listening_ports).count(packets, 100)]

    data = segment(1, 1, 9, port=70)
    syn = data._replace(length=40, head=data.head[:33] + bytes([SYN]) + data.head[34:])
    assert sides([80], data) == sides([], syn, data) == [(80, False)]
    assert sides([], segment(1, 1, 9, port=5432)) == [(5432, True)]
