"""One HTTP/2 connection, to the caller or to the server: frames, header compression and flow control.

hyperframe parses the frames and hpack the headers. It is left to the peers to validate a message's content. A
leg checks only what it needs to stay synchronized with its peer, and within its own limits.
"""

import struct
from collections.abc import Iterator
from enum import IntEnum
from typing import Final

import hpack
from hyperframe.exceptions import HyperframeError
from hyperframe.frame import (
    ContinuationFrame,
    DataFrame,
    Frame,
    HeadersFrame,
    PingFrame,
    PushPromiseFrame,
    RstStreamFrame,
    SettingsFrame,
    WindowUpdateFrame,
)

from faultlab_chaos.relay.http2.headers import NO_TABLE, Decoder, encode
from faultlab_chaos.relay.link import MAX_HEAD_BYTES, Peer
from faultlab_chaos.relay.matching import Headers

PREFACE: Final = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
FRAME_HEADER_BYTES: Final = 9
MAX_STREAM_ID: Final = 2**31 - 1
STREAM_WINDOW: Final = 256 * 1024
_CONNECTION_WINDOW: Final = 32 * 1024 * 1024
"""The connection's flow-control window. It is large, so that delayed streams do not block the others."""
_DEFAULT_WINDOW: Final = 65_535
_MAX_WINDOW: Final = 2**31 - 1
_MAX_FRAME: Final = 16_384
_HEADER_OVERHEAD: Final = 128
"""About what Python needs for a header, besides its name and value."""
_END_STREAM: Final = 0x1
_END_HEADERS: Final = 0x4
_pack_frame_header: Final = struct.Struct(">IBI").pack


class Code(IntEnum):
    NO_ERROR = 0
    PROTOCOL_ERROR = 1
    INTERNAL_ERROR = 2
    FLOW_CONTROL_ERROR = 3
    FRAME_SIZE_ERROR = 6
    REFUSED_STREAM = 7
    CANCEL = 8
    COMPRESSION_ERROR = 9
    ENHANCE_YOUR_CALM = 11


class ProtocolViolation(Exception):
    """A peer broke the protocol. With ENHANCE_YOUR_CALM, it exceeded a limit of the relay."""

    def __init__(self, code: Code) -> None:
        self.code = code


def starts_with_settings(data: bytes) -> bool:
    """Returns whether the bytes can be the beginning of a server's first frame, which is SETTINGS."""
    expected = b"\0" + data[1:3] + b"\x04\0\0\0\0\0"
    return expected.startswith(data[:FRAME_HEADER_BYTES])


class Stream:
    """One HTTP/2 stream of a leg: what has arrived and is not passed on yet, and how much may be sent."""

    def __init__(self, leg: Leg, number: int) -> None:
        self.leg = leg
        self.number = number
        self.head: Headers | None = None
        self.data = bytearray()
        self.trailers: Headers | None = None
        self.ended = False
        self.reset_code: int | None = None
        """Set once either side has reset the stream."""
        self.finished = False
        """Whether the relay has sent its END_STREAM."""
        self.abandoned = False
        """Whether the peer has cancelled the stream while its call continues.

        Anything sent on it is discarded.
        """
        self.window = leg.initial_window
        self._discarding = False
        self._unreturned_credit = 0
        self._header_bytes = 0

    @property
    def closed(self) -> bool:
        """Whether the stream has been reset, or both sides have ended it."""
        return self.reset_code is not None or (self.ended and self.finished)

    @property
    def receiving(self) -> bool:
        """Whether the peer may send more."""
        return not self.ended and self.reset_code is None and not self.abandoned

    def receive_headers(self, headers: Headers, *, end: bool) -> None:
        """Stores a header block as the head or the trailers. Raises ProtocolViolation for any other block."""
        if self.head is None:
            self.head = headers
        elif end:
            self.trailers = headers
        else:
            raise ProtocolViolation(Code.PROTOCOL_ERROR)
        self.ended = end
        size = sum(len(name) + len(value) + _HEADER_OVERHEAD for name, value in headers)
        self._header_bytes += size
        self.leg.buffered += size

    def receive(self, data: bytes, padding: int) -> None:
        """Buffers the payload of a DATA frame, or drops it if the body is being discarded."""
        self.data += data
        self.leg.buffered += len(data)
        self._unreturned_credit += padding
        self.consume(len(self.data) if self._discarding else 0)

    def consume(self, count: int) -> None:
        """Drops the first bytes of `data`, and lets the peer send as many more."""
        del self.data[:count]
        self.leg.buffered -= count
        self.leg.credit(count)
        self._unreturned_credit += count
        if self._unreturned_credit >= STREAM_WINDOW // 4:
            self.widen_window(self._unreturned_credit)
            self._unreturned_credit = 0

    def widen_window(self, count: int) -> None:
        """Sends a WINDOW_UPDATE for `count` more bytes, unless the peer can send no more on this stream."""
        if self.receiving:
            self.leg.send(WindowUpdateFrame(self.number, count))

    def discard(self) -> None:
        """Drops the body, including what is still to come."""
        self._discarding = True
        self.consume(len(self.data))

    def close(self) -> None:
        """Discards the stream's body, and subtracts its headers from the leg's buffered bytes."""
        self.discard()
        self.leg.buffered -= self._header_bytes

    def reset(self, code: int) -> None:
        """Resets the stream with this error code, unless it is closed or abandoned."""
        if not self.closed and not self.abandoned:
            self.reset_code = code
            self.leg.send_reset(self.number, code)

    def send_headers(self, headers: Headers, *, end: bool) -> None:
        """Sends a header block unless the peer has abandoned the stream; `end` finishes the stream."""
        if not self.abandoned:
            self.leg.send_headers(self.number, headers, end=end)
        self.finished = end

    def send_data(self, data: bytearray, *, end: bool) -> int:
        """Sends as much as flow control allows, and returns the byte count.

        `end` applies only if all was sent. An abandoned stream drops the data, and reports all of it as sent.
        """
        if self.abandoned:
            self.finished = end
            return len(data)
        leg = self.leg
        sent = 0
        while True:
            room = 0 if leg.peer.full else max(min(self.window, leg.window, _MAX_FRAME), 0)
            piece = data[sent : sent + room]
            sent += len(piece)
            self.finished = end and sent == len(data)
            if piece or self.finished:
                leg.sent_data = True
                self.window -= len(piece)
                leg.window -= len(piece)
                leg.write_frame(DataFrame.type, _END_STREAM if self.finished else 0, self.number, piece)
            if not piece or sent == len(data):
                return sent


class Leg:
    """The relay's side of one HTTP/2 connection, to the caller or to the server."""

    def __init__(self, peer: Peer) -> None:
        self.peer = peer
        self.buffered = 0
        """The number of bytes that the leg's streams have buffered."""
        self.start_connection()

    def start_connection(self, leftover_bytes: int = 0) -> None:
        """Resets the protocol's state. `leftover_bytes` is the data that streams of the previous connection
        still hold, for which the new connection gets no flow-control credit."""
        self.output = bytearray()
        """Frames wait here until `greet` has sent the settings, which must come first."""
        self.greeted = False
        self.window = _DEFAULT_WINDOW
        self.initial_window = _DEFAULT_WINDOW
        self.max_streams = MAX_STREAM_ID
        self.sent_data = self.received_data = False
        """Whether DATA has passed in that direction since the caller's last ping."""
        self.pending_pings: list[bytes] = []
        """The payloads of the peer's pings that were forwarded and are not acknowledged yet."""
        self._receive_window = _CONNECTION_WINDOW
        self._unreturned_credit = -leftover_bytes
        self._decoder = Decoder()
        self._block_prefix = NO_TABLE
        self._unfinished: HeadersFrame | None = None
        self._block = bytearray()

    def greet(self, settings: dict[int, int]) -> None:
        """Sends the initial SETTINGS and window, followed by the frames that were waiting for them."""
        waiting = self.output
        self.output = self.peer.outbox
        self.greeted = True
        self.send(SettingsFrame(0, {**settings, SettingsFrame.INITIAL_WINDOW_SIZE: STREAM_WINDOW}))
        self.send(WindowUpdateFrame(0, _CONNECTION_WINDOW - _DEFAULT_WINDOW))
        self.output += waiting

    def read_frames(self) -> Iterator[tuple[Frame, Headers]]:
        """Consumes the inbox's complete frames, and yields each with a list of headers, which is empty except
        for a HEADERS frame. CONTINUATION frames are merged into that list. Raises ProtocolViolation for an
        invalid frame.
        """
        inbox = memoryview(self.peer.inbox)
        position = 0
        try:
            while len(inbox) - position >= FRAME_HEADER_BYTES:
                start = position + FRAME_HEADER_BYTES
                frame, length = Frame.parse_frame_header(inbox[position:start])
                if length > _MAX_FRAME:
                    raise ProtocolViolation(Code.FRAME_SIZE_ERROR)
                if start + length > len(inbox):
                    break
                position = start + length
                frame.parse_body(inbox[start:position])
                if self._unfinished is not None or isinstance(frame, HeadersFrame):
                    if complete := self._add_to_block(frame):
                        yield complete
                elif isinstance(frame, ContinuationFrame | PushPromiseFrame):
                    raise ProtocolViolation(Code.PROTOCOL_ERROR)
                else:
                    yield frame, []
        except HyperframeError:
            raise ProtocolViolation(Code.PROTOCOL_ERROR) from None
        self.peer.take(position)

    def receive_data(self, frame: DataFrame, stream: Stream | None) -> None:
        """Charges a DATA frame to the connection's window, and passes it to `stream` or drops it if None.

        Raises ProtocolViolation if the window is exceeded.
        """
        self.received_data = True
        self._receive_window -= frame.body_len
        if self._receive_window < 0:
            raise ProtocolViolation(Code.FLOW_CONTROL_ERROR)
        if stream is None:
            self.credit(frame.body_len)
        else:
            padding = frame.body_len - len(frame.data)
            self.credit(padding)
            stream.receive(frame.data, padding)

    def credit(self, count: int) -> None:
        """Returns `count` bytes of connection window to the peer, in batches."""
        self._unreturned_credit += count
        if self._unreturned_credit >= STREAM_WINDOW:
            self.send(WindowUpdateFrame(0, self._unreturned_credit))
            self._receive_window += self._unreturned_credit
            self._unreturned_credit = 0

    def apply_settings(self, settings: dict[int, int]) -> int:
        """Stores the peer's stream limit and initial window, and acknowledges its settings.

        Returns by how much the window of each stream grows. Raises ProtocolViolation if the window is too
        large.
        """
        self.max_streams = settings.get(SettingsFrame.MAX_CONCURRENT_STREAMS, self.max_streams)
        before = self.initial_window
        self.initial_window = settings.get(SettingsFrame.INITIAL_WINDOW_SIZE, before)
        if self.initial_window > _MAX_WINDOW:
            raise ProtocolViolation(Code.FLOW_CONTROL_ERROR)
        self.send(SettingsFrame(0, flags=["ACK"]))
        return self.initial_window - before

    def send(self, frame: Frame) -> None:
        """Serializes the frame, and appends it to the leg's output."""
        self.output += frame.serialize()

    def acknowledge_ping(self, payload: bytes) -> None:
        """Sends a PING frame with the ACK flag that echoes `payload`."""
        self.send(PingFrame(0, payload, flags=["ACK"]))

    def send_reset(self, number: int, code: int) -> None:
        """Sends RST_STREAM with the error code for the stream `number`."""
        self.write_frame(RstStreamFrame.type, 0, number, code.to_bytes(4, "big"))

    def send_headers(self, number: int, headers: Headers, *, end: bool) -> None:
        """Sends headers on the stream `number`, as a HEADERS frame and any CONTINUATION frames needed."""
        block = self._block_prefix + encode(headers)
        self._block_prefix = b""
        kind = HeadersFrame.type
        flags = _END_STREAM if end else 0
        while len(block) > _MAX_FRAME:
            self.write_frame(kind, flags, number, block[:_MAX_FRAME])
            block = block[_MAX_FRAME:]
            kind = ContinuationFrame.type
            flags = 0
        self.write_frame(kind, flags | _END_HEADERS, number, block)

    def write_frame(self, kind: int, flags: int, number: int, payload: bytes | bytearray) -> None:
        """Writes a frame without building a `Frame`.

        Much cheaper than `send`, for the frames that every call has.
        """
        self.output += _pack_frame_header(len(payload) << 8 | kind, flags, number)
        self.output += payload

    def _add_to_block(self, frame: Frame) -> tuple[Frame, Headers] | None:
        """Adds a frame to the current header block.

        Returns the block's first frame and its headers once it is complete, and None before. Raises
        ProtocolViolation for a misplaced frame, or a block that is too long or invalid.
        """
        first = self._unfinished
        if first is None and isinstance(frame, HeadersFrame):
            first = self._unfinished = frame
        elif first is None or not isinstance(frame, ContinuationFrame) or frame.stream_id != first.stream_id:
            raise ProtocolViolation(Code.PROTOCOL_ERROR)
        self._block += frame.data
        if len(self._block) > MAX_HEAD_BYTES:
            raise ProtocolViolation(Code.ENHANCE_YOUR_CALM)
        if "END_HEADERS" not in frame.flags:
            return None
        block = bytes(self._block)
        self._block = bytearray()
        self._unfinished = None
        try:
            return first, self._decoder.decode(block)
        except hpack.OversizedHeaderListError:
            raise ProtocolViolation(Code.ENHANCE_YOUR_CALM) from None
        except hpack.HPACKError:
            raise ProtocolViolation(Code.COMPRESSION_ERROR) from None
