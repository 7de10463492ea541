"""The shaper's data path: reads diverted packets, runs the pipeline, and sends them back to their pods.

Packets are read from a ring shared with the kernel (packet(7), TPACKET_V2). Without root, a socket's buffer
may hold only some hundred packets, which would turn any burst into loss. The ring also has each packet's
time of arrival, so the time until this process is scheduled counts towards its delay.
"""

import mmap
import os
import select
import socket
import struct
import time
from collections.abc import Mapping, Sequence
from functools import partial
from typing import Final, NamedTuple

from faultlab_chaos.shaping.detour import POD_END_MAC
from faultlab_chaos.shaping.pipeline import Filter, Pipeline

_FRAME_BYTES: Final = 2048
_BLOCK_BYTES: Final = 1 << 16
_RING_BYTES: Final = 8 << 20
_BATCH: Final = 64
_MAX_AGE_S: Final = 1.0
"""Limits the error when the wall clock, which stamps arrivals, is stepped."""
_FRAME: Final = struct.Struct("=IIIH2xII12xi2xB")
"""Unpacks from tpacket2_hdr and sockaddr_ll: status, length, captured length, offset, seconds, nanoseconds,
interface and packet type.
"""

_SOL_PACKET: Final = 263
_RX_RING = 5
_STATISTICS = 6
_COPY_THRESH = 7
_VERSION = 10
_QDISC_BYPASS = 20
_SO_SNDBUFFORCE = 32
_SO_RCVBUFFORCE = 33
_TPACKET_V2: Final = 1
_STATUS_USER = 0x1
_STATUS_COPY = 0x2
_ETH_P_ALL: Final = 0x0003
_MAC_BYTES = 6
_HEADER_BYTES = 14


class Destination(NamedTuple):
    filters: Sequence[Filter]
    interface: str
    outgoing: bool


def enlarge_buffers(connection: socket.socket) -> None:
    """Gives the socket buffers as large as the ring, for the packets that are too long for a frame.

    Only the machine's own root may exceed `net.core.rmem_max` and `wmem_max`. Others get these limits.
    """
    for forced, capped in ((_SO_RCVBUFFORCE, socket.SO_RCVBUF), (_SO_SNDBUFFORCE, socket.SO_SNDBUF)):
        try:
            connection.setsockopt(socket.SOL_SOCKET, forced, _RING_BYTES)
        except PermissionError:
            connection.setsockopt(socket.SOL_SOCKET, capped, _RING_BYTES)


class Forwarder:
    """Forwards the diverted packets of all interfaces in the current network.

    Call `run` in a thread of its own.
    """

    def __init__(self) -> None:
        self._socket = socket.socket(
            socket.AF_PACKET, socket.SOCK_RAW | socket.SOCK_NONBLOCK, socket.htons(_ETH_P_ALL)
        )
        for option, value in ((_VERSION, _TPACKET_V2), (_COPY_THRESH, 1), (_QDISC_BYPASS, 1)):
            self._socket.setsockopt(_SOL_PACKET, option, value)
        enlarge_buffers(self._socket)
        shape = (_BLOCK_BYTES, _RING_BYTES // _BLOCK_BYTES, _FRAME_BYTES, _RING_BYTES // _FRAME_BYTES)
        self._socket.setsockopt(_SOL_PACKET, _RX_RING, struct.pack("=4I", *shape))
        self._ring = mmap.mmap(self._socket.fileno(), _RING_BYTES)
        self._position = 0
        self._wake = os.eventfd(0)
        self._pipeline = Pipeline()
        self._destinations: Mapping[int, Destination] = {}
        self._dropped = 0
        self._stopping = False

    def attach(self, index: int, destination: Destination) -> None:
        """Sets an interface's filters, and releases the packets that healed filters still delay."""
        self._destinations = {**self._destinations, index: destination}
        os.eventfd_write(self._wake, 1)

    def detach(self, index: int) -> None:
        """Stops forwarding the packets of the interface with this index."""
        self._destinations = {
            other_index: destination
            for other_index, destination in self._destinations.items()
            if other_index != index
        }

    def take_dropped(self) -> int:
        """Returns the number of packets that were lost by accident since the last call."""
        _, ring_full = struct.unpack("=II", self._socket.getsockopt(_SOL_PACKET, _STATISTICS, 8))
        dropped = self._dropped
        self._dropped = 0
        return int(dropped + ring_full)

    def stop(self) -> None:
        """Asks `run` to return, and wakes its thread. Does not wait."""
        self._stopping = True
        os.eventfd_write(self._wake, 1)

    def run(self) -> None:
        """Reads packets and releases those that are due until `stop`, and then empties the receive ring."""
        pipeline = self._pipeline
        watched = [self._socket.fileno(), self._wake]
        while not self._stopping:
            due = pipeline.next_due
            timeout = None if due is None else max(0.0, due - time.monotonic())
            if self._wake in select.select(watched, (), (), timeout)[0]:
                os.eventfd_read(self._wake)
                pipeline.release_healed(time.monotonic())
            pipeline.release(time.monotonic, 4 * _BATCH)
            self._read(_BATCH)
        pipeline.release_healed(time.monotonic())
        self._read(_RING_BYTES // _FRAME_BYTES)

    def _read(self, at_most: int) -> None:
        """Takes up to `at_most` frames from the ring, and hands the diverted packets to the pipeline."""
        ring = self._ring
        for _ in range(at_most):
            start = self._position
            if not ring[start] & _STATUS_USER:
                return
            status, length, captured, offset, seconds, ns, index, kind = _FRAME.unpack_from(ring, start)
            if status & _STATUS_COPY:  # Too long for a frame: the whole packet is in the socket's queue.
                frame = self._socket.recv(length)
            else:
                frame = ring[start + offset : start + offset + captured]
            ring[start : start + 4] = bytes(4)
            self._position = (start + _FRAME_BYTES) % _RING_BYTES
            destination = self._destinations.get(index)
            # A diverted packet is still addressed to eth0 or its gateway. Others are the pod's background
            # traffic.
            if destination is None or kind != socket.PACKET_OTHERHOST or len(frame) <= _HEADER_BYTES:
                continue
            if len(frame) < length:
                self._dropped += 1
                continue
            age = min(max(time.time() - seconds - ns / 1e9, 0.0), _MAX_AGE_S)
            # A leaving packet keeps its next hop, and an arriving one is now for the pod's end of the detour.
            receiver = frame[:_MAC_BYTES] if destination.outgoing else POD_END_MAC
            deliver = partial(self._send, destination.interface, receiver + frame[_MAC_BYTES:_HEADER_BYTES])
            self._pipeline.admit(frame[_HEADER_BYTES:], time.monotonic() - age, destination.filters, deliver)

    def _send(self, interface: str, header: bytes, packet: bytes) -> None:
        """Sends an Ethernet frame out of the interface, and counts it as dropped if that fails."""
        try:
            self._socket.sendto(header + packet, (interface, int.from_bytes(header[-2:])))
        except OSError:
            self._dropped += 1
