"""One client connection: dispatches pipelined requests and replies in order.

Requests are dispatched on arrival, so that one loop iteration forms one batch. Only requests of the same
kind overlap: reads wait for earlier writes and vice versa, which preserves Redis' pipeline semantics. The
socket is not read at MAX_IN_FLIGHT requests or MAX_IN_FLIGHT_BYTES, or while the client does not read its
replies. As in Redis, a client with more than MAX_OUTPUT_BYTES of pending replies is disconnected.
"""

import asyncio
import time
from collections import deque
from functools import partial
from typing import Final, Protocol, cast

from faultlab.contract.addresses import format_host_port
from faultlab.runtime.resp.client_state import ClientState
from faultlab.runtime.resp.local_commands import ServerInfo, run_local

from ..durations import DurationHistogram
from ..errors import ProtocolError
from .encoder import Result, Versioned, encode, encode_meta, error_line
from .handler import CommandSpec, Kind, PerConnection, Shape, Slot
from .parser import MAX_REQUEST_BYTES, RequestParser
from .shapes import ShapedSlot, get_reply_shape
from .transaction import (
    EXEC_ABORT,
    NOT_INSIDE,
    UNSUPPORTED,
    WATCH_INSIDE,
    DiscardedSlot,
    ExecSlot,
    Transaction,
    WatchSlot,
)

MAX_IN_FLIGHT = {Kind.LOCAL: 1, Kind.READ: 64, Kind.WRITE: 1024}
"""The limit on a connection's requests in flight, by kind. Reads get fewer, as their replies may be long."""
MAX_IN_FLIGHT_BYTES = 8 * 1024 * 1024
MAX_OUTPUT_BYTES = 64 * 1024 * 1024
_FLUSH_BYTES = 256 * 1024
"""More pending output than this is written at once, without waiting for the next iteration of the loop, so
that the socket can push back.
"""
MAX_REQUEST_BYTES_BEFORE_LOGIN = 64 * 1024
"""The maximum size of one request from a client that still has to log in."""
_MAX_WRITTEN_KEYS = 16_384
"""The limit on tracked keys.

Beyond it a pipeline of writes that may overtake each other is drained before it continues.
"""
_READ_AHEAD_BYTES = 64 * 1024
"""A stalled connection buffers this much before its socket is no longer read."""
TIMING_INTERVAL: Final = 17
"""One in this many requests of a connection is timed. Prime, so that alternating patterns are covered."""


class TimedSlot:
    """A reply slot that measures the time from the complete request to its result."""

    __slots__ = ("_began_s", "_durations", "_slot")

    def __init__(self, slot: Slot, durations: DurationHistogram) -> None:
        self._slot = slot
        self._durations = durations
        self._began_s = time.perf_counter()

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Records the request's duration and passes the result on."""
        self._durations.observe(time.perf_counter() - self._began_s)
        self._slot.resolve(result, member, term)


class Server(ServerInfo, Protocol):
    """The part of the server that a connection uses."""

    commands: dict[bytes, CommandSpec]
    durations: dict[Kind, DurationHistogram]

    @property
    def connections(self) -> int:
        """The number of connected clients."""

    def admit(self, connection: RespConnection) -> bool:
        """Registers a new connection; returns False at the connection limit."""

    def forget(self, connection: RespConnection) -> None:
        """Unregisters a closed connection."""

    def flush_soon(self, connection: RespConnection) -> None:
        """Schedules a flush for the next iteration of the event loop."""


class ReplySlot:
    """A reply's slot in the pipeline. Each is resolved once, in any order."""

    __slots__ = ("_connection", "cost", "reply")

    def __init__(self, connection: RespConnection, cost: int) -> None:
        self._connection = connection
        self.cost = cost
        self.reply: bytes | None = None

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Hands the result, with the member and term that produced it, to the slot's connection."""
        self._connection.on_resolved(self, result, member, term)


class RespConnection(asyncio.Protocol):
    """The protocol of one client's socket."""

    def __init__(self, server: Server) -> None:
        self._server = server
        handler = server.handler
        self._handler = handler.for_connection() if isinstance(handler, PerConnection) else handler
        self._access = server.access
        self._commands = server.commands
        self._parser = RequestParser()
        self._transport: asyncio.Transport | None = None
        self.client = ClientState()
        self._update_request_limit()
        self._slots: deque[ReplySlot] = deque()
        self._out: list[bytes] = []
        self._in_flight_bytes = 0
        self._out_bytes = 0
        self._kind = Kind.LOCAL
        self._max_slots = MAX_IN_FLIGHT[Kind.LOCAL]
        self._waiting: tuple[CommandSpec, list[bytes]] | None = None
        self._written_key_hashes: set[int] = set()
        """Hashes of the keys of `may_overtake` writes since the last time that nothing was in flight."""
        self._read_ahead = 0
        self._until_timed = 1 + server.connections % TIMING_INTERVAL
        """Requests until the next timing sample; staggered, because connections often run in lockstep."""
        self._reading = True
        self._writable = True
        self._dispatching = False
        self._stalled = False
        """Whether a complete request is waiting to be dispatched."""
        self._closing = False
        self._refused = False
        """Whether invalid input has arrived. Everything after it is ignored."""
        self._eof = False

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Records both addresses and registers with the server, or refuses the client if it is full."""
        self._transport = transport = cast(asyncio.Transport, transport)
        self.client.peer = _format_address(transport.get_extra_info("peername"))
        self.client.local = _format_address(transport.get_extra_info("sockname"))
        if not self._server.admit(self):
            transport.write(b"-ERR max number of clients reached\r\n")
            self._closing = True
            transport.close()

    def connection_lost(self, _exc: Exception | None) -> None:
        """Unregisters the connection from the server, and drops the client's watches."""
        self._closing = True
        self._server.forget(self)
        self._forget_watches(self.client.watches)

    def eof_received(self) -> bool:
        """Keeps a half-closed connection open while replies are pending, since the client may still read."""
        self._eof = True
        return bool(self._slots)

    def pause_writing(self) -> None:
        """Marks the connection as not writable, because the socket's send buffer is full."""
        self._writable = False

    def resume_writing(self) -> None:
        """Marks the connection as writable again, and dispatches the requests that have waited."""
        self._writable = True
        self._dispatch()

    def data_received(self, data: bytes) -> None:
        """Parses and dispatches requests, and pauses reading if too many bytes are waiting."""
        if self._closing or self._refused:
            return
        self._parser.feed(data)
        self._read_ahead += len(data)
        self._dispatch()
        if self._reading and self._read_ahead > _READ_AHEAD_BYTES and self._transport is not None:
            self._reading = False
            self._transport.pause_reading()

    def on_resolved(self, slot: ReplySlot, result: Result, member: str | None, term: int | None) -> None:
        """Encodes the result of a slot, and sends it once the earlier replies are complete.

        Adds the member, term and version if the client has turned META on. Does nothing if the connection is
        closing.
        """
        if self._closing:
            return
        client = self.client
        version: Result = None
        if type(result) is Versioned:
            result, version = result
        reply = encode(result, client.resp3)
        if client.meta:
            reply = b"*2\r\n" + reply + encode_meta(member, term, client.resp3, version)
        self._fill_slot(slot, reply)

    def _fill_slot(self, slot: ReplySlot, reply: bytes) -> None:
        """Stores a reply in its slot, and queues the complete replies at the pipeline's front for sending.

        Also resumes requests that had to wait.
        """
        slot.reply = reply
        slots = self._slots
        flush_is_due = bool(self._out)
        while slots and (reply_ready := slots[0].reply) is not None:
            self._in_flight_bytes -= slots.popleft().cost
            self._out.append(reply_ready)
            self._out_bytes += len(reply_ready)
        if self._out_bytes > _FLUSH_BYTES:
            self.flush()
        elif self._out and not flush_is_due:
            self._server.flush_soon(self)
        if self._stalled and (not slots or self._waiting is None):
            self._dispatch()

    def flush(self) -> None:
        """Writes the replies that are ready, in one piece, and closes the connection if it is finished.

        Aborts the connection if the client has left more than `MAX_OUTPUT_BYTES` unread.
        """
        out = self._out
        transport = self._transport
        if out and transport is not None and not transport.is_closing():
            transport.write(out[0] if len(out) == 1 else b"".join(out))
            if not self._writable and transport.get_write_buffer_size() > MAX_OUTPUT_BYTES:
                self._closing = True
                transport.abort()
        out.clear()
        self._out_bytes = 0
        finished = self._closing or ((self._eof or self._refused) and not self._slots)
        if finished and transport is not None:
            transport.close()

    def close(self) -> None:
        """Writes the replies that are ready, and closes the connection."""
        self._closing = True
        self.flush()

    def _dispatch(self) -> None:
        """Starts as many requests as may start now, and resumes reading if none has to wait.

        A malformed request gets an error reply, and closes the connection.
        """
        if self._dispatching or self._closing or self._refused:
            return
        self._dispatching = True
        try:
            self._stalled = not self._dispatch_ready()
        except ProtocolError as error:
            self._refuse(error)
            return
        finally:
            self._dispatching = False
        if not self._stalled:
            self._read_ahead = 0
            if not self._reading and self._transport is not None:
                self._reading = True
                self._transport.resume_reading()

    def _dispatch_ready(self) -> bool:
        """Starts requests in order.

        Returns True if all complete ones were started, and False if one has to wait.
        """
        while not self._closing:
            if (
                not self._writable
                or len(self._slots) >= self._max_slots
                or self._in_flight_bytes >= MAX_IN_FLIGHT_BYTES
            ):
                return False
            if self._waiting is None:
                args = self._parser.next()
                if args is None:
                    return True
                spec = self._find_command(args)
                if spec is None:
                    if self.client.transaction is not None:
                        self.client.transaction.broken = True
                    continue
            else:
                spec, args = self._waiting
                self._waiting = None
            other_kind = self._slots and (spec.kind is not self._kind or spec.kind is Kind.LOCAL)
            if other_kind or (spec.may_overtake and not self._reserve_keys(spec.extract_keys(args))):
                self._waiting = (spec, args)
                return False
            self._start(spec, args)
        return True

    def _reserve_keys(self, keys: list[bytes]) -> bool:
        """Reserves the keys of a write and returns True, or returns False if the write must wait.

        A write waits if an earlier write of the pipeline has one of its keys, or too many keys are reserved.
        """
        written = self._written_key_hashes
        if not self._slots:
            written.clear()
        elif len(written) > _MAX_WRITTEN_KEYS or not written.isdisjoint(map(hash, keys)):
            return False
        written.update(map(hash, keys))
        return True

    def _find_command(self, args: list[bytes]) -> CommandSpec | None:
        """Returns the command that a request names.

        If the command is unknown, has the wrong arity or is forbidden, replies with an error and returns
        None.
        """
        spec = self._commands.get(args[0]) or self._commands.get(args[0].upper())
        if spec is None:
            name = args[0][:64].decode("utf-8", "replace")
            self._reply_with_error(
                f"ERR unknown command '{name}'; COMMAND lists what this member knows", len(args[0])
            )
        elif not spec.accepts_arg_count(len(args)):
            self._reply_with_error(f"ERR wrong number of arguments for '{spec.name.lower()}' command", 0)
            return None
        elif self._access is not None:
            problem = self._access.check_command(self.client.user, spec, args, self._handler.unwrap)
            if problem is not None:
                self._open_slot(0).resolve(problem, None, None)
                return None
        return spec

    def _update_request_limit(self) -> None:
        """Sets the request size limit, which is lower before login."""
        needs_login = self._access is not None and self.client.user is None
        self._parser.max_request_bytes = MAX_REQUEST_BYTES_BEFORE_LOGIN if needs_login else MAX_REQUEST_BYTES

    def _start(self, spec: CommandSpec, args: list[bytes]) -> None:
        """Starts one request: queues it in the open transaction, answers it locally, or submits it to the
        handler.
        """
        if spec.kind is not self._kind:
            self._kind = spec.kind
            self._max_slots = MAX_IN_FLIGHT[spec.kind]
        if self.client.transaction is not None and self._queue_in_transaction(
            self.client.transaction, spec, args
        ):
            return
        if spec.kind is Kind.LOCAL:
            self._answer_locally(spec, args)
            if self.client.quitting:
                self.close()
            return
        user = self.client.user
        command = self._handler.prepare(spec, args, "" if user is None else user.name)
        if spec.names_keys and user is not None and isinstance(command, bytes):
            command = self._handler.confine(command, user.readable)
        if isinstance(command, str):
            self._open_slot(0).resolve(command, None, None)
        elif spec.name == "WATCH":
            watch_slot = WatchSlot(self._open_slot(len(command)), args[1:], self.client.watches)
            self._handler.submit(spec.kind, command, watch_slot)
        else:
            slot: Slot = self._open_slot(len(command))
            if (shape := self._get_reply_shape(spec, args)) is not None:
                slot = ShapedSlot(slot, shape, self.client.resp3)
            self._until_timed -= 1
            if not self._until_timed:
                self._until_timed = TIMING_INTERVAL
                if "blocking" not in spec.flags:
                    slot = TimedSlot(slot, self._server.durations[spec.kind])
            self._handler.submit(spec.kind, command, slot)

    def _get_reply_shape(self, spec: CommandSpec, args: list[bytes]) -> Shape | None:
        """Returns the shape of the reply. A command without keys may carry another one, whose reply it
        returns."""
        if spec.first_key:
            return spec.shape and get_reply_shape(spec, args)
        carried = self._handler.unwrap(spec, args)
        return None if isinstance(carried, str) else get_reply_shape(*carried)

    def _queue_in_transaction(self, transaction: Transaction, spec: CommandSpec, args: list[bytes]) -> bool:
        """Queues or refuses a command between MULTI and EXEC, or submits the transaction for its EXEC.

        Returns False, and does nothing, for a local command that has to run at once, such as DISCARD or QUIT.
        """
        if spec.kind is not Kind.LOCAL:
            carried = self._handler.unwrap(spec, args)
            if not isinstance(carried, str) and carried[0].name == "EXEC":
                self._submit_transaction(transaction, spec, args)
                return True
        elif spec.name in ("MULTI", "EXEC", "DISCARD", "RESET", "QUIT"):
            return False
        result: Result
        if "EXEC" not in self._handler.commands:
            result = UNSUPPORTED
        elif spec.name == "WATCH":
            result = WATCH_INSIDE
        elif "no_multi" in spec.flags:
            result = NOT_INSIDE
            transaction.broken = True
        elif spec.kind is Kind.LOCAL:
            result = transaction.add(partial(run_local, self.client, self._server, spec, args))
        else:
            command = self._handler.prepare(spec, args, self._user_name())
            transaction.broken |= isinstance(command, str)
            result = (
                command if isinstance(command, str) else transaction.add(command, get_reply_shape(spec, args))
            )
        self._open_slot(0).resolve(result, None, None)
        return True

    def _submit_transaction(self, transaction: Transaction, spec: CommandSpec, args: list[bytes]) -> None:
        """Ends the client's transaction and watches, and submits the queued commands as one request.

        If any command was refused, replies with an error instead.
        """
        client = self.client
        watches = client.watches
        client.watches = []
        client.transaction = None
        command: bytes | str = EXEC_ABORT
        if not transaction.broken:
            command = self._handler.prepare_transaction(
                spec, args, self._user_name(), transaction.commands, watches
            )
        if isinstance(command, str):
            self._open_slot(0).resolve(command, None, None)
            self._forget_watches(watches)
        else:
            slot = ExecSlot(self._open_slot(len(command)), transaction, self.client)
            self._handler.submit(Kind.WRITE, command, slot)

    def _forget_watches(self, watches: list[tuple[bytes, int]]) -> None:
        """Releases watches by submitting an empty transaction."""
        if watches:
            spec = self._handler.commands["EXEC"]
            command = self._handler.prepare_transaction(spec, [b"EXEC"], self._user_name(), [], watches)
            if isinstance(command, bytes):
                self._handler.submit(Kind.WRITE, command, DiscardedSlot())

    def _user_name(self) -> str:
        """Returns the name of the logged-in user, or an empty string if nobody is logged in."""
        return "" if self.client.user is None else self.client.user.name

    def _answer_locally(self, spec: CommandSpec, args: list[bytes]) -> None:
        """Runs a command that the server answers itself, and queues its reply.

        Releases any watches that the command dropped. The reply is in the protocol version in force after the
        command; META's own replies have no metadata.
        """
        meta_before = self.client.meta
        watches = self.client.watches
        result = run_local(self.client, self._server, spec, args)
        if self.client.watches is not watches:
            self._forget_watches(watches)
        if self._access is not None:
            self._update_request_limit()
        reply = encode(result, self.client.resp3)
        if meta_before and self.client.meta:
            reply = b"*2\r\n" + reply + encode_meta(None, None, self.client.resp3)
        self._fill_slot(self._open_slot(0), reply)

    def _open_slot(self, cost: int) -> ReplySlot:
        """Appends a slot for the next reply.

        `cost` is the bytes that count as in flight until the reply is sent.
        """
        slot = ReplySlot(self, cost)
        self._slots.append(slot)
        self._in_flight_bytes += cost
        return slot

    def _reply_with_error(self, message: str, cost: int) -> None:
        """Queues an error as the next reply in the pipeline."""
        self._open_slot(cost).resolve(error_line(message), None, None)

    def _refuse(self, error: ProtocolError) -> None:
        """Reports a protocol error after the pending replies, and closes the connection."""
        self._refused = True
        self._fill_slot(self._open_slot(0), encode(error_line(f"ERR Protocol error: {error}"), False))


def _format_address(socket_address: object) -> str:
    """Returns HOST:PORT for one end of a socket, or "" if it has no such address."""
    match socket_address:
        case (str(host), int(port), *_):
            return format_host_port(host, port)
        case _:
            return ""
