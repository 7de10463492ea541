"""Carries an HTTP/2 connection: hands each frame to its call, and passes on what concerns the connection.

Pings travel from end to end, so a server that hangs still fails its callers' keepalives. Priorities and
unknown frames are dropped, and the server gets a setting that disables push.

A fault can make a busy connection look idle to the server, which must not become a second fault. So the relay
answers the pings that the server would count as abuse, and reconnects if the server closes the connection.

Reconnecting also hides a close for the connection's age. If the server shuts down, or sends GOAWAY while it
serves other calls, the requests that are still delayed get REFUSED_STREAM. Callers can safely retry those.
"""

from collections.abc import Generator
from typing import Final

from hyperframe.frame import (
    DataFrame,
    Frame,
    GoAwayFrame,
    HeadersFrame,
    PingFrame,
    RstStreamFrame,
    SettingsFrame,
    WindowUpdateFrame,
)

from faultlab_chaos.relay.http2.call import Call
from faultlab_chaos.relay.http2.leg import (
    FRAME_HEADER_BYTES,
    MAX_STREAM_ID,
    PREFACE,
    Code,
    Leg,
    ProtocolViolation,
    Stream,
    starts_with_settings,
)
from faultlab_chaos.relay.link import MAX_HOLDBACK_S, Close, Link, Reset, Session
from faultlab_chaos.relay.matching import Headers
from faultlab_chaos.relay.tunnel import Tunnel

MAX_STREAMS: Final = 4096
MAX_CANCELLED_CALLS: Final = 1024
"""The limit for each connection on delayed calls that still go to the server after their cancellation."""
MAX_CANCELLED_BYTES: Final = 8 * 1024 * 1024
"""A delayed call is dropped at its cancellation if the connection already holds this much."""
_MAX_PENDING_PINGS: Final = 256
"""The maximum number of forwarded pings without an acknowledgement.

The relay answers further pings itself.
"""
_MIN_IDLE_TIMEOUT_S: Final = 0.1
"""A server that closes a new connection sooner is shutting down, and the relay does not reconnect again."""
_IDLE_CODES: Final = (Code.NO_ERROR, Code.INTERNAL_ERROR)
"""The codes of a GOAWAY for an idle connection. grpcio sends INTERNAL_ERROR."""
_MAX_OUTPUT: Final = 1024 * 1024
"""Frames without flow control can fill an outbox further than bodies do. At this size, reading stops."""
_MIRRORED_SETTINGS: Final = (
    SettingsFrame.MAX_CONCURRENT_STREAMS,
    SettingsFrame.MAX_HEADER_LIST_SIZE,
    SettingsFrame.ENABLE_CONNECT_PROTOCOL,
)
"""The server's settings that the caller must know."""


class Http2(Session):
    """The session of an HTTP/2 connection, which joins the caller's leg and the server's leg."""

    def __init__(self, link: Link, *, upgraded: bool = False) -> None:
        self._link = link
        self._caller = Leg(link.caller)
        self._server = Leg(link.server)
        self._calls: dict[Leg, dict[int, Call]] = {self._caller: {}, self._server: {}}
        self._ready: dict[Call, None] = {}
        self._blocked: dict[Leg, dict[Call, None]] = {self._caller: {}, self._server: {}}
        """Calls that wait for the connection's window or for room in its outbox, in order."""
        self._queued: dict[Call, None] = {}
        """Calls that wait for a stream to the server, in order."""
        self._cancelled: dict[Call, int] = {}
        """Delayed calls whose cancellation the server has yet to get, with its error code."""
        self._caller_busy_until = 0.0
        """The time until which the caller counts as busy, because a call with a fault has just ended."""
        self._reconnecting = False
        self._next_reconnect_at = 0.0
        self._awaits_preface = True
        self._awaits_server = True
        self._latest_number = 0
        self._next_number = 1
        self._server_takes_more = True
        self._announced_last: int | None = None
        """The last stream id in the GOAWAY that the relay sent to the caller, or None if it sent none."""
        self._generation = link.rules.generation
        self._greet_server()
        if upgraded:
            call = self._new_call(1)
            call.adopt(self._new_server_stream(call))

    def step(self) -> Session | None:
        """Reads both legs' frames and advances the calls.

        Returns a tunnel if the server does not speak HTTP/2, and raises Close after a protocol violation.
        """
        link = self._link
        if self._awaits_server and link.server.inbox:
            if not starts_with_settings(link.server.inbox) and not self._caller.greeted:
                return Tunnel(link, "other")  # The caller gets the server's complaint.
            self._awaits_server = len(link.server.inbox) < FRAME_HEADER_BYTES
        congested = max(len(self._caller.output), len(self._server.output)) > _MAX_OUTPUT
        try:
            if not congested:
                if self._has_preface():
                    self._read(self._caller)
                self._read(self._server)
                self._handle_disconnects()
        except ProtocolViolation as violation:
            if violation.code == Code.ENHANCE_YOUR_CALM:
                link.rules.counts.refused_connections += 1
            else:
                link.rules.counts.other_connections += 1
            self._send_goaway(self._latest_number, violation.code)
            raise Close from None
        self._step_calls()
        if link.draining and self._announced_last is None and self._caller.greeted:
            self._send_goaway(MAX_STREAM_ID)
        self.buffered = self._caller.buffered + self._server.buffered
        if not congested:
            self._propagate_disconnects()
        return None

    def is_idle(self) -> bool:
        """Returns whether the caller has no call in progress."""
        return not self._calls[self._caller]

    def has_delayed_request(self) -> bool:
        """Returns whether the request of any call in progress has been given a delay."""
        return any(call.delay is not None for call in self._calls[self._caller].values())

    def close(self) -> None:
        """Removes all calls, after sending the final GOAWAY if the connection is draining."""
        if self._link.draining and self._announced_last == MAX_STREAM_ID:
            self._send_goaway(self._latest_number)
        for call in list(self._calls[self._caller].values()):
            self._remove(call)

    def _has_preface(self) -> bool:
        """Consumes the caller's connection preface once complete, and returns whether it has arrived.

        Raises ProtocolViolation for a wrong preface.
        """
        caller = self._link.caller
        if self._awaits_preface and len(caller.inbox) >= len(PREFACE):
            if caller.take(len(PREFACE)) != PREFACE:
                raise ProtocolViolation(Code.PROTOCOL_ERROR)
            self._awaits_preface = False
        return not self._awaits_preface

    def _greet_server(self) -> None:
        """Sends the server the connection preface, and settings that disable server push."""
        self._link.server.outbox += PREFACE
        self._server.greet({SettingsFrame.ENABLE_PUSH: 0})

    def _handle_disconnects(self) -> None:
        """Reconnects if a fault made the server close, and cancels all calls if the caller has left during a
        delayed request.
        """
        if self._link.server.ended and self._server_takes_more:
            if self._reconnecting:
                self._on_server_going_away(GoAwayFrame(0))
            elif self._should_reconnect():
                self._reconnect()
        if self._link.caller.ended and self.has_delayed_request():
            for call in list(self._calls[self._caller].values()):
                self._cancel(call, Code.CANCEL)

    def _fault_keeps_server_idle(self) -> bool:
        """Returns whether the server has no open stream only because the relay delays or answers calls."""
        for call in self._calls[self._server].values():
            if not self._get_stream(call, self._server).closed:
                return False
        if self._link.now() < self._caller_busy_until:
            return True
        return any(call.has_fault for call in self._calls[self._caller].values())

    def _should_reconnect(self) -> bool:
        """Returns whether to replace the server's connection now, which only a fault has kept idle."""
        server = self._link.server
        if server.broken or server.finished or not self._server_takes_more or not self._caller.greeted:
            return False
        return self._link.now() >= self._next_reconnect_at and self._fault_keeps_server_idle()

    def _reconnect(self) -> None:
        """Replaces a server connection that has no open stream by a new one, and acknowledges the caller's
        pending pings. Delayed responses are kept.
        """
        self._link.reconnect()
        self._link.server.outbox.clear()
        calls = self._calls[self._server]
        leftover_bytes = sum(len(self._get_stream(call, self._server).data) for call in calls.values())
        self._server.start_connection(leftover_bytes)
        calls.clear()
        self._next_number = 1
        self._reconnecting = True
        self._next_reconnect_at = self._link.now() + _MIN_IDLE_TIMEOUT_S
        self._greet_server()
        for payload in self._caller.pending_pings:
            self._caller.acknowledge_ping(payload)
        self._caller.pending_pings.clear()

    def _propagate_disconnects(self) -> None:
        """Passes the end of one peer's connection on to the other.

        If the caller has ended, finishes sending to the server. If the server has ended, raises Close or
        Reset once no complete response is left to deliver.
        """
        caller = self._link.caller
        server = self._link.server
        calls = self._calls[self._caller].values()
        if caller.ended and not self._cancelled:
            # A caller that only shuts down its sending side still gets the answers that need nothing more.
            server.finished = not any(call.server and call.caller.data for call in calls)
        if server.ended:
            for call in calls:
                complete = call.answers_itself or (call.server is not None and call.server.ended)
                if complete and not call.caller.finished and not caller.ended:
                    return
            raise Reset if server.broken and not self._reconnecting else Close

    def _read(self, leg: Leg) -> None:
        """Reads the frames that have arrived on one leg, and dispatches each to its call or to the
        connection. New HEADERS from the caller begin a call. A server's GOAWAY that looks like an idle
        timeout may cause a reconnect instead.
        """
        if not leg.peer.inbox:
            return
        calls = self._calls[leg]
        for frame, headers in leg.read_frames():
            if frame.stream_id == 0:
                may_be_idle_timeout = isinstance(frame, GoAwayFrame) and frame.error_code in _IDLE_CODES
                if may_be_idle_timeout and leg is self._server and self._should_reconnect():
                    self._reconnect()
                    return
                self._on_connection_frame(leg, frame)
            elif (call := calls.get(frame.stream_id)) is not None:
                self._on_stream_frame(leg, call, frame, headers)
            elif isinstance(frame, DataFrame):
                leg.receive_data(frame, None)
            elif isinstance(frame, HeadersFrame) and leg is self._caller:
                self._on_request(frame, headers)

    def _on_request(self, frame: HeadersFrame, headers: Headers) -> None:
        """Begins a call for the caller's new stream, or refuses the stream beyond `MAX_STREAMS`."""
        number = frame.stream_id
        if number % 2 == 0:
            raise ProtocolViolation(Code.PROTOCOL_ERROR)
        if number <= self._latest_number:
            return  # The trailers of a call that is over.
        if self._announced_last is not None and number > self._announced_last:
            return
        if len(self._calls[self._caller]) - len(self._cancelled) >= MAX_STREAMS:
            self._latest_number = number
            self._link.rules.counts.refused_streams += 1
            self._caller.send_reset(number, Code.REFUSED_STREAM)
            return
        call = self._new_call(number)
        call.caller.receive_headers(headers, end="END_STREAM" in frame.flags)
        call.begin()

    def _on_stream_frame(self, leg: Leg, call: Call, frame: Frame, headers: Headers) -> None:
        """Applies a DATA, HEADERS, WINDOW_UPDATE or RST_STREAM frame to its stream, and wakes the call."""
        stream = self._get_stream(call, leg)
        self._ready[call] = None
        is_open = stream.receiving
        if isinstance(frame, DataFrame):
            if is_open and stream.head is None:
                raise ProtocolViolation(Code.PROTOCOL_ERROR)
            leg.receive_data(frame, stream if is_open else None)
            stream.ended = stream.ended or (is_open and "END_STREAM" in frame.flags)
        elif isinstance(frame, HeadersFrame) and is_open:
            if stream.head is None and _is_interim(headers):
                call.caller.send_headers(headers, end=False)
            else:
                stream.receive_headers(headers, end="END_STREAM" in frame.flags)
        elif isinstance(frame, WindowUpdateFrame):
            stream.window += frame.window_increment
        elif isinstance(frame, RstStreamFrame):
            if leg is self._caller:
                self._cancel(call, frame.error_code)
            elif stream.reset_code is None:
                stream.reset_code = frame.error_code

    def _cancel(self, call: Call, code: int) -> None:
        """Passes the caller's cancellation on to the server and removes the call: at once, or later if the
        request was delayed and there is room for another cancelled call.
        """
        if call in self._cancelled:
            return
        call.caller.abandoned = True
        is_over = call.step()  # What came before the cancellation still reaches the server.
        is_full = len(self._cancelled) >= MAX_CANCELLED_CALLS or self._caller.buffered > MAX_CANCELLED_BYTES
        if call.delay is None or is_over or is_full:
            self._remove(call, code)
            return
        call.delay.record_cancellation()
        self._cancelled[call] = code
        self._wake(call)

    def _on_ping(self, leg: Leg, other: Leg, frame: PingFrame) -> None:
        """Forwards a PING or its ACK, but answers a PING itself if a fault caused it or too many wait."""
        payload = frame.opaque_data
        if "ACK" in frame.flags:
            if payload in other.pending_pings:
                other.pending_pings.remove(payload)
                other.send(frame)
            return
        is_due_to_fault = False
        if leg is self._caller:
            # gRPC clients ping after DATA to measure bandwidth, and during calls as a keepalive. A server
            # that knows of neither closes the connection with "too_many_pings".
            self._step_calls()
            follows_own_data = leg.sent_data and not other.received_data
            is_due_to_fault = follows_own_data or (self._fault_keeps_server_idle() and not self._queued)
            leg.sent_data = other.received_data = False
        if is_due_to_fault or len(leg.pending_pings) >= _MAX_PENDING_PINGS:
            leg.acknowledge_ping(payload)
        else:
            leg.pending_pings.append(payload)
            other.send(frame)

    def _on_connection_frame(self, leg: Leg, frame: Frame) -> None:
        """Handles a WINDOW_UPDATE, PING, SETTINGS or GOAWAY frame that concerns the whole connection."""
        other = self._server if leg is self._caller else self._caller
        if isinstance(frame, WindowUpdateFrame):
            leg.window += frame.window_increment
        elif isinstance(frame, PingFrame):
            self._on_ping(leg, other, frame)
        elif isinstance(frame, SettingsFrame) and "ACK" not in frame.flags:
            if growth := leg.apply_settings(frame.settings):
                for call in self._calls[leg].values():
                    self._get_stream(call, leg).window += growth
                    self._ready[call] = None
            if leg is self._server:
                self._reconnecting = False
                self._send_settings_to_caller(
                    {key: frame.settings[key] for key in _MIRRORED_SETTINGS if key in frame.settings}
                )
        elif isinstance(frame, GoAwayFrame):
            if leg is self._server:
                self._on_server_going_away(frame)
            else:
                self._step_calls()
                if not self.has_delayed_request():
                    other.send(GoAwayFrame(0, 0, frame.error_code, frame.additional_data))

    def _send_settings_to_caller(self, settings: dict[int, int]) -> None:
        """Greets the caller with `settings` or sends them as an update, capping streams at `MAX_STREAMS`."""
        limit = SettingsFrame.MAX_CONCURRENT_STREAMS
        if limit in settings or not self._caller.greeted:
            settings[limit] = min(settings.get(limit, MAX_STREAMS), MAX_STREAMS)
        if not self._caller.greeted:
            self._caller.greet(settings)
        elif settings:
            self._caller.send(SettingsFrame(0, settings))

    def _on_server_going_away(self, frame: GoAwayFrame) -> None:
        """Passes the server's GOAWAY on to the caller.

        The two legs number their streams differently, so each call that the server did not process is refused
        separately. That tells the caller the same thing: it may safely send the call again.
        """
        if frame.last_stream_id == MAX_STREAM_ID:
            self._send_goaway(MAX_STREAM_ID, frame.error_code, frame.additional_data)
            return
        self._server_takes_more = False
        self._send_goaway(self._latest_number, frame.error_code, frame.additional_data)
        for call in list(self._calls[self._caller].values()):
            server = call.server
            unprocessed = server is None or (server.number > frame.last_stream_id and not server.closed)
            if unprocessed and not call.answers_itself:
                call.caller.reset(Code.REFUSED_STREAM)
                self._remove(call)

    def _send_goaway(self, last: int, code: int = Code.NO_ERROR, explanation: bytes = b"") -> None:
        """Sends the caller a GOAWAY, whose last stream number never exceeds one announced before."""
        self._send_settings_to_caller({})
        self._announced_last = last if self._announced_last is None else min(last, self._announced_last)
        self._caller.send(GoAwayFrame(0, self._announced_last, code, explanation))

    def _step_calls(self) -> None:
        """Advances every call that is ready, no longer blocked, or able to open its queued server stream."""
        if self._generation != self._link.rules.generation:
            self._generation = self._link.rules.generation
            self._ready.update(dict.fromkeys(self._calls[self._caller].values()))
        for leg, blocked in self._blocked.items():
            while blocked and leg.window > 0 and not leg.peer.full:
                call = next(iter(blocked))
                del blocked[call]
                self._step_call(call)
        while self._ready or (self._queued and self._server_has_room()):
            if not self._ready:
                self._wake(next(iter(self._queued)))
            ready = self._ready
            self._ready = {}
            for call in ready:
                self._step_call(call)

    def _step_call(self, call: Call) -> None:
        """Advances one call, removes the call if it is over, and records which legs block it."""
        if call.caller.number not in self._calls[self._caller]:
            return
        if call.step():
            self._remove(call, self._cancelled.get(call, Code.CANCEL))
        for stream in call.blocked:
            if stream.window > 0:
                self._blocked[stream.leg][call] = None
        if call.answers_itself and not self._caller.greeted:
            self._send_settings_to_caller({})

    def _new_call(self, number: int) -> Call:
        """Creates and registers the call for the caller's stream `number`, and marks the call as ready."""
        call = Call(self._link, Stream(self._caller, number), self._open_stream, self._wake)
        self._latest_number = number
        self._calls[self._caller][number] = call
        self._ready[call] = None
        return call

    def _server_has_room(self) -> bool:
        """Returns whether another stream to the server may be opened now.

        The caller alone cannot keep to the server's limit, because it does not count cancelled calls.
        """
        if self._reconnecting:
            return False
        return not self._cancelled or len(self._calls[self._server]) < self._server.max_streams

    def _open_stream(self, call: Call) -> Generator[None, None, Stream | None]:
        """Waits for room at the server and returns a new stream, or None if the server takes no more."""
        while self._server_takes_more and not self._server_has_room():
            self._queued[call] = None
            yield
        self._queued.pop(call, None)
        if not self._server_takes_more or self._link.server.finished:
            return None
        return self._new_server_stream(call)

    def _new_server_stream(self, call: Call) -> Stream:
        """Returns a stream to the server with the next odd number, registered for the call."""
        stream = Stream(self._server, self._next_number)
        self._next_number += 2
        self._calls[self._server][stream.number] = call
        return stream

    def _wake(self, call: Call) -> None:
        """Marks the call as ready, so that `_step_calls` advances it."""
        self._ready[call] = None

    def _remove(self, call: Call, code: int = Code.CANCEL) -> None:
        """Closes the call with the error code, and removes it from both legs and the waiting queues."""
        call.close(code)
        del self._calls[self._caller][call.caller.number]
        if call.server is not None and self._calls[self._server].get(call.server.number) is call:
            del self._calls[self._server][call.server.number]
        if call.has_fault:
            self._caller_busy_until = self._link.now() + MAX_HOLDBACK_S
        self._queued.pop(call, None)
        self._cancelled.pop(call, None)
        for blocked in self._blocked.values():
            blocked.pop(call, None)

    def _get_stream(self, call: Call, leg: Leg) -> Stream:
        """Returns the HTTP/2 stream that carries a request on one of the relay's two connections: to the
        caller or to the server.
        """
        stream = call.caller if leg is self._caller else call.server
        assert stream is not None
        return stream


def _is_interim(headers: Headers) -> bool:
    """Returns whether the headers are an interim (1xx) response."""
    return bool(headers) and headers[0][0] == b":status" and headers[0][1].startswith(b"1")
