"""Sends and receives trains of numbered datagrams.

They have no UDP checksum, so that a corrupted one is delivered and not mistaken for a lost one. Each carries
its record twice, with a CRC: one flipped bit leaves one of them readable.
"""

import socket
import struct
import time
import zlib
from collections import defaultdict
from contextlib import ExitStack
from typing import Final

from faultlab_chaos.contract.traffic import MARKING_BYTES, MAX_DATAGRAM_BYTES, Arrival, Train
from faultlab_chaos.sockets import get_family, open_bound_socket

MAX_ARRIVALS: Final = 16_384
"""The maximum number of datagrams that one receiver records. Further datagrams are ignored."""
_RECORD: Final = struct.Struct("!HHQ")
_SEALED_BYTES: Final = _RECORD.size + 2
_UDP: Final = struct.Struct("!4H")
_TIMESPEC: Final = struct.Struct("@ll")
_SO_TIMESTAMPNS: Final = 35
_UDP_NO_CHECK6_RX: Final = 102
_BUFFER_BYTES: Final = 4 << 20


def encode(train: Train, sequence: int, sent_ns: int) -> bytes:
    """Returns one datagram of a train: its marking, two copies of its record, padding and a CRC-32."""
    record = _append_crc(_RECORD.pack(train.number, sequence, sent_ns))
    body = (train.marking.ljust(MARKING_BYTES) + record * 2).ljust(train.size_bytes - 4)
    return body + zlib.crc32(body).to_bytes(4)


def decode(datagram: bytes, received_ns: int) -> tuple[int, Arrival] | None:
    """Returns the train's number and the arrival, or None for a stray datagram."""
    for start in (MARKING_BYTES, MARKING_BYTES + _SEALED_BYTES):
        record = datagram[start : start + _SEALED_BYTES]
        if len(record) == _SEALED_BYTES and _append_crc(record[: _RECORD.size]) == record:
            number, sequence, sent_ns = _RECORD.unpack_from(record)
            intact = zlib.crc32(datagram[:-4]).to_bytes(4) == datagram[-4:]
            return number, Arrival(sequence, sent_ns, received_ns, intact)
    return None


def _append_crc(record: bytes) -> bytes:
    """Returns the record followed by the first two bytes of its CRC-32."""
    return record + zlib.crc32(record).to_bytes(4)[:2]


def send(trains: list[Train]) -> None:
    """Sends the trains from the calling thread's network.

    Raw sockets let a train use a source port that is taken.
    """
    with ExitStack() as stack:
        families = {get_family(train.address) for train in trains}
        senders = {
            family: stack.enter_context(socket.socket(family, socket.SOCK_RAW, socket.IPPROTO_UDP))
            for family in families
        }
        for sender in senders.values():
            sender.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, _BUFFER_BYTES)
            sender.settimeout(1)
        for train in trains:
            sender = senders[get_family(train.address)]
            header = _UDP.pack(train.source_port or train.port, train.port, _UDP.size + train.size_bytes, 0)
            for sequence in range(train.count):
                sender.sendto(header + encode(train, sequence, time.time_ns()), (train.address, 0))
                if train.gap_us:
                    time.sleep(train.gap_us / 1e6)


class Inbox:
    """A non-blocking UDP socket for both families in the calling thread's network, and what it received."""

    def __init__(self) -> None:
        self.socket = open_bound_socket(socket.SOCK_DGRAM)
        self.socket.setsockopt(socket.SOL_SOCKET, _SO_TIMESTAMPNS, 1)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, _BUFFER_BYTES)
        self.socket.setsockopt(socket.IPPROTO_UDP, _UDP_NO_CHECK6_RX, 1)
        self.trains: defaultdict[int, list[Arrival]] = defaultdict(list)
        self._count = 0

    def read(self) -> None:
        """Adds the waiting datagrams to `trains` with their arrival times, up to `MAX_ARRIVALS` in total."""
        for _ in range(MAX_ARRIVALS):
            try:
                datagram, stamps, _, _ = self.socket.recvmsg(MAX_DATAGRAM_BYTES, 64)
            except OSError:
                return
            seconds, nanoseconds = _TIMESPEC.unpack(stamps[0][2])
            decoded = decode(datagram, seconds * 1_000_000_000 + nanoseconds)
            if decoded is not None and self._count < MAX_ARRIVALS:
                self._count += 1
                self.trains[decoded[0]].append(decoded[1])
