"""Socket options and TCP statistics that detect an unresponsive peer quickly."""

import contextlib
import socket
import struct

_USER_TIMEOUT_MS = 1000
_NOT_SENT_LOW_WATER_BYTES = 128 * 1024
_TCP_INFO_BYTES = 104
_UNACKED = struct.Struct("=24xI")
_LAST_ACK_RECEIVED = struct.Struct("=56xI")
_MIN_ROUND_TRIP = struct.Struct("=148xI")
_NOT_MEASURED = 2**32 - 1


def prepare_peer_socket(sock: socket.socket) -> None:
    """Tunes a socket for low latency and for giving up early on a dead peer.

    It keeps little unsent data in the kernel, because a heartbeat queues behind all of it. Options that a
    kernel does not know are left out: they only make recovery quicker.
    """
    for level, option, value in (
        (socket.IPPROTO_TCP, socket.TCP_NODELAY, 1),
        (socket.IPPROTO_TCP, getattr(socket, "TCP_USER_TIMEOUT", None), _USER_TIMEOUT_MS),
        (socket.IPPROTO_TCP, getattr(socket, "TCP_NOTSENT_LOWAT", None), _NOT_SENT_LOW_WATER_BYTES),
        (socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1),
        (socket.IPPROTO_TCP, getattr(socket, "TCP_KEEPIDLE", None), 2),
        (socket.IPPROTO_TCP, getattr(socket, "TCP_KEEPINTVL", None), 1),
        (socket.IPPROTO_TCP, getattr(socket, "TCP_KEEPCNT", None), 3),
    ):
        if option is not None:
            with contextlib.suppress(OSError):
                sock.setsockopt(level, option, value)


class SilenceDetector:
    """Says how long a connection has had segments in flight of which none was acknowledged.

    Reads the kernel's `struct tcp_info` (linux/tcp.h): `tcpi_unacked`, segments, at byte 24, and
    `tcpi_last_ack_recv`, milliseconds since the last acknowledgement, at byte 56. Where it cannot be read
    nothing is ever silent, and TCP_USER_TIMEOUT is what ends the connection.
    """

    def __init__(self, sock: socket.socket) -> None:
        self._socket = sock
        self._waiting_since: float | None = None

    def silent_for(self, now_s: float) -> float:
        """Returns for how many seconds data has been in flight unacknowledged, or 0 if none is in flight.

        Call it regularly, because it only sees the state at the time of each call.
        """
        try:
            info = self._socket.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _TCP_INFO_BYTES)
        except OSError, AttributeError:
            return 0.0
        if len(info) < _LAST_ACK_RECEIVED.size or not _UNACKED.unpack_from(info)[0]:
            self._waiting_since = None
            return 0.0
        last_ack_at = now_s - _LAST_ACK_RECEIVED.unpack_from(info)[0] / 1000
        # What is in flight after an acknowledgement may have been sent just now. Counting from that
        # acknowledgement would make a sender that waited for a CPU take its own pause for the peer's silence.
        if self._waiting_since is None or last_ack_at > self._waiting_since:
            self._waiting_since = now_s
        return now_s - self._waiting_since

    def round_trip_s(self) -> float:
        """Returns the connection's shortest round-trip time, or 0 if it is unknown.

        That is `tcpi_min_rtt`, which delayed acknowledgements do not inflate.
        """
        try:
            info = self._socket.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _MIN_ROUND_TRIP.size)
            (microseconds,) = _MIN_ROUND_TRIP.unpack_from(info)
        except OSError, AttributeError, struct.error:
            return 0.0
        return 0.0 if microseconds == _NOT_MEASURED else float(microseconds) / 1e6
