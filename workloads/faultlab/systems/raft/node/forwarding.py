"""Forwards requests from a follower to the leader, and the leader's replies back.

One frame carries all requests, or all replies, of one iteration of the event loop. A request is sent at most
once. If no reply arrives, a write gets `-UNKNOWN` because the leader may have proposed it, and a read gets
`-NOTLEADER`. A request that was never sent gets `-NOTLEADER` or `-BUSY`.
"""

from collections.abc import Callable, Mapping
from typing import Any

import msgspec

from faultlab.runtime.errors import ProtocolError
from faultlab.runtime.resp.encoder import Result, error_line, is_result
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.systems.raft.core.configuration import name_of
from faultlab.systems.raft.kv.command_validation import is_read
from faultlab.systems.raft.node.host import Link, Scheduler

REQUEST_CHANNEL = 17
REPLY_CHANNEL = 18

MAX_OUTSTANDING = 16_384
"""The limit on forwarded requests without a reply. Further requests are refused with -BUSY."""
MAX_FRAME_REQUEST_BYTES = 8 * 1024 * 1024
"""The limit on the commands in one frame. Further requests go into another frame."""

_BUSY = error_line(f"BUSY {MAX_OUTSTANDING} requests wait for the leader; nothing happened, try again later")
_LOST_WRITE = error_line(
    "UNKNOWN the leader was lost after the write was passed on; it may or may not happen"
)
_LOST_READ = error_line("NOTLEADER the leader was lost before it answered the read; nothing happened")

Request = tuple[Kind, bytes, Slot]
type _ReplyTuple = tuple[int, Result, int | None] | tuple[int, Result, int | None, str]
"""The tuple form in which a `_Reply` is sent."""

_encode = msgspec.msgpack.Encoder().encode
_decode_requests = msgspec.msgpack.Decoder(tuple[int, list[bytes]]).decode


class _Reply(msgspec.Struct, array_like=True, gc=False):
    """One reply to a forwarded request, encoded as an array."""

    request_id: int
    result: Any
    term: int | None
    """The term of the leader that proposed or served the request; None if no leader did."""
    member: str | None = None
    """The member that replied; omitted in the usual case that it also sent the frame."""


_decode_replies = msgspec.msgpack.Decoder(list[_Reply]).decode


class _Outstanding(msgspec.Struct):
    """A forwarded request that waits for its reply."""

    kind: Kind
    slot: Slot
    leader: str
    deadline_s: float


class Forwarder:
    """Forwards a follower's requests to the leader, and passes the replies to the waiting clients."""

    def __init__(self, links: Mapping[str, Link], after_id: int = 0) -> None:
        """Request ids start after `after_id`. They must differ across restarts, or a late reply would be
        matched to a new request."""
        self._links = links
        self._outstanding: dict[int, _Outstanding] = {}
        self._last_id = after_id

    def __len__(self) -> int:
        return len(self._outstanding)

    def forward(self, leader: str, requests: list[Request], deadline_s: float) -> None:
        """Sends requests to `leader`.

        Each request's slot is resolved by `deadline_s` at the latest, and at once with an error if too many
        requests are outstanding or it cannot be sent.
        """
        if len(self._outstanding) + len(requests) > MAX_OUTSTANDING:
            _resolve_all(requests, _BUSY)
            return
        link = self._links.get(leader)
        for chunk in _split_into_frames(requests):
            first_id = self._last_id + 1
            payload = _encode((first_id, [command for _, command, _ in chunk]))
            if link is None or not link.send_request(REQUEST_CHANNEL, payload):
                _resolve_all(chunk, _explain_not_sent(leader, link))
                continue
            for kind, _, slot in chunk:
                self._last_id += 1
                self._outstanding[self._last_id] = _Outstanding(kind, slot, leader, deadline_s)

    def handle_replies(self, leader: str, payload: bytes) -> None:
        """Resolves the requests that a frame of replies from `leader` is for; raises ProtocolError if
        malformed.
        """
        try:
            replies = _decode_replies(payload)
        except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
            raise ProtocolError(f"malformed answers: {error}") from error
        for reply in replies:
            request_id = reply.request_id
            term = reply.term
            if not is_result(reply.result):
                raise ProtocolError(f"the answer to request {request_id} is not a valid reply")
            waiting = self._outstanding.get(request_id)
            if waiting is not None and waiting.leader == leader:
                del self._outstanding[request_id]
                member = None if term is None else reply.member or name_of(leader)
                waiting.slot.resolve(reply.result, member, term)

    def on_disconnected(self, leader: str) -> None:
        """Fails the requests sent to `leader`, whose connection was lost."""
        self._fail(
            [request_id for request_id, waiting in self._outstanding.items() if waiting.leader == leader]
        )

    def expire(self, now_s: float) -> None:
        """Fails the requests that have timed out."""
        self._fail(
            [request_id for request_id, waiting in self._outstanding.items() if waiting.deadline_s <= now_s]
        )

    def abandon(self) -> None:
        """Fails all pending requests at shutdown."""
        self._fail(list(self._outstanding))

    def _fail(self, request_ids: list[int]) -> None:
        """Ends forwarded requests whose leader was lost: reads get NOTLEADER, and writes get UNKNOWN."""
        for request_id in request_ids:
            waiting = self._outstanding.pop(request_id)
            waiting.slot.resolve(_LOST_READ if waiting.kind is Kind.READ else _LOST_WRITE, None, None)


class _RemoteSlot:
    """The reply slot of a forwarded request."""

    __slots__ = ("_peer", "_receiver", "_request_id")

    def __init__(self, receiver: ForwardReceiver, peer: str, request_id: int) -> None:
        self._receiver = receiver
        self._peer = peer
        self._request_id = request_id

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Sends the result back to the peer that forwarded the request."""
        self._receiver.reply(self._peer, self._request_id, result, member, term)


def _classify_command(command: bytes) -> Kind:
    """Returns whether an encoded command is a read or a write, as a `Kind`."""
    return Kind.READ if is_read(command) else Kind.WRITE


class ForwardReceiver:
    """Receives forwarded requests on the leader, and sends their replies back."""

    def __init__(
        self,
        member: str,
        links: Mapping[str, Link],
        scheduler: Scheduler,
        submit: Callable[[Kind, bytes, Slot], None],
        kind_of: Callable[[bytes], Kind] = _classify_command,
    ) -> None:
        """Creates the receiver of the member with the name `member`.

        `submit` handles a request like a client's, but forwards it again only if the leadership has just
        moved. `kind_of` classifies a command as read or write, and raises ValueError for an invalid command.
        """
        self._kind_of = kind_of
        self._member = member
        self._links = links
        self._scheduler = scheduler
        self._submit = submit
        self._replies: dict[str, list[_ReplyTuple]] = {}

    def handle_requests(self, peer: str, payload: bytes) -> None:
        """Submits the requests in a frame from `peer`; raises ProtocolError if the frame is malformed."""
        try:
            request_id, commands = _decode_requests(payload)
            kinds = list(map(self._kind_of, commands))
        except (msgspec.MsgspecError, ValueError, RecursionError) as error:
            raise ProtocolError(f"malformed requests: {error}") from error
        for kind, command in zip(kinds, commands, strict=True):
            self._submit(kind, command, _RemoteSlot(self, peer, request_id))
            request_id += 1

    def reply(self, peer: str, request_id: int, result: Result, member: str | None, term: int | None) -> None:
        """Queues a reply for the end of this loop iteration. If it cannot be sent, the follower times out."""
        if not self._replies:
            self._scheduler.call_soon(self._flush)
        replies = self._replies.setdefault(peer, [])
        if member == self._member:
            replies.append((request_id, result, term))
        elif member is None:
            replies.append((request_id, result, None))
        else:
            replies.append((request_id, result, term, member))

    def _flush(self) -> None:
        """Sends the queued replies to each peer."""
        for peer, replies in self._replies.items():
            link = self._links.get(peer)
            if link is not None:
                for payload in _encode_reply_frames(replies):
                    link.send_request(REPLY_CHANNEL, payload)
        self._replies = {}


def _encode_reply_frames(replies: list[_ReplyTuple]) -> list[bytes]:
    """Encodes replies as one frame, or as several if one would exceed `MAX_FRAME_REQUEST_BYTES`."""
    payload = _encode(replies)
    if len(payload) <= MAX_FRAME_REQUEST_BYTES or len(replies) == 1:
        return [payload]
    middle = len(replies) // 2
    return _encode_reply_frames(replies[:middle]) + _encode_reply_frames(replies[middle:])


def _split_into_frames(requests: list[Request]) -> list[list[Request]]:
    """Splits requests into batches of at most `MAX_FRAME_REQUEST_BYTES`, but at least one request each."""
    chunks: list[list[Request]] = [[]]
    size = 0
    for request in requests:
        size += len(request[1])
        if size > MAX_FRAME_REQUEST_BYTES and chunks[-1]:
            chunks.append([])
            size = len(request[1])
        chunks[-1].append(request)
    return chunks


def _explain_not_sent(leader: str, link: Link | None) -> str:
    """Returns the error reply for a request that could not be sent to the leader."""
    name = name_of(leader)
    if link is not None and link.connected:
        return error_line(
            f"BUSY the connection to the leader {name} is full; nothing happened, try again later"
        )
    return error_line(f"NOTLEADER the leader {name} cannot be reached from here; nothing happened, try again")


def _resolve_all(requests: list[Request], reply: str) -> None:
    """Answers every request with the same reply."""
    for _, _, slot in requests:
        slot.resolve(reply, None, None)
