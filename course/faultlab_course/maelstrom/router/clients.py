"""Clients: each stays with one node, has one request open, and records it in the history.

A malformed reply ends the run, since a rare one would otherwise go unnoticed.
"""

from collections.abc import Callable, Generator, Mapping
from typing import Any, Final, NamedTuple

import msgspec

from faultlab.history import Event
from faultlab.sim.loop import Loop
from faultlab_course.maelstrom.errors import NodeError
from faultlab_course.maelstrom.formatting import SECOND, excerpt, format_seconds, format_value
from faultlab_course.maelstrom.protocol import Reply, Rpc, read_body, read_reply
from faultlab_course.maelstrom.router.journal import Message
from faultlab_course.maelstrom.router.network import Network

GRACE_NS: Final = SECOND
"""How long a client waits for a proper reply after one without the request's number. Some working nodes send
both."""


class Request(NamedTuple):
    """A request that a client sends, with the value and key that the history records for it."""

    rpc: Rpc
    fields: Mapping[str, Any] = {}
    value: Any = None
    key: str | None = None
    convert_reply: Callable[[Reply], Reply] | None = None
    """Converts a reply to what the history should record. Raises `ReplyMismatch`."""


class ReplyMismatch(Exception):
    """A well-formed reply that does not belong to its request. The message says why, as a clause."""


class Wait(NamedTuple):
    duration_ns: int


ClientScript = Generator[Request | Wait, Reply]
"""A generator for one operation of a client. It yields requests and waits, and is sent the replies."""


class History:
    """The events of all clients, with the messages and error codes that the history's format lacks."""

    def __init__(self) -> None:
        self.events: list[Event] = []
        self.messages: dict[int, list[Message]] = {}
        """Maps an operation's index to its request, followed by its reply if there was one."""
        self.codes: dict[int, int] = {}
        """Maps an operation's index to the code of the error that answered it."""
        self.reply_bytes = 0

    def add(self, event: Event) -> int:
        """Appends an event and returns its index.

        Times are made unique, so that they alone give the order.
        """
        if self.events:
            event.time = max(event.time, self.events[-1].time + 1)
        self.events.append(event)
        return len(self.events)


class Client:
    """A client of one node, which runs one script at a time."""

    def __init__(
        self, number: int, node: str, network: Network, loop: Loop, timeout_ns: int, history: History | None
    ) -> None:
        """A client without a `history` sets its node up, and reaches the node before all others."""
        self.number = number
        self.name = f"c{number}"
        self.node = node
        self.timeout_ns = timeout_ns
        self.on_free: Callable[[Client], None] | None = None
        self.request: Message | None = None
        """The last request that the client sent."""
        self.unanswered = False
        """Whether its last request got no reply."""
        self._network = network
        self._loop = loop
        self._history = history
        self._process = number
        self._script: ClientScript | None = None
        self._open_request: Request | None = None
        self._msg_id = 0
        self._index = 0
        self._reply_without_id: Message | None = None
        """A message that would answer the open request if it had the right in_reply_to."""
        self._gets_extras = False
        """Whether the node has sent such a message in addition to a proper reply."""
        network.clients[self.name] = self._receive

    @property
    def busy(self) -> bool:
        """Whether the client is running a script."""
        return self._script is not None

    @property
    def now(self) -> int:
        """The run's current time in nanoseconds."""
        return self._loop.now

    def start(self, script: ClientScript) -> None:
        """Starts a script, and abandons the current one if there is any."""
        self._script = script
        self._open_request = None
        self._resume_script(script, None)

    def _resume_script(self, script: ClientScript, reply: Reply | None) -> None:
        """Resumes the script with a reply, and carries out the request or wait that it yields next.

        When the script ends, frees the client and calls `on_free`. Ignores an abandoned script.
        """
        if script is not self._script:
            return
        try:
            step = next(script) if reply is None else script.send(reply)
        except StopIteration:
            self._script = None
            if self.on_free:
                self.on_free(self)
            return
        if isinstance(step, Wait):
            self._loop.after(step.duration_ns, self._resume_script, script, None)
        else:
            self._send(step)

    def _send(self, request: Request) -> None:
        """Sends a request to this client's node, records it if there is a history, and starts its timeout.

        If the node is down, the request fails without being sent.
        """
        self._open_request = request
        self._reply_without_id = None
        self._msg_id += 1
        kind = request.rpc.type
        history = self._history
        if history:
            event = Event(
                self._process, "invoke", kind, request.key, request.value, self.now, member=self.node
            )
            self._index = history.add(event)
        if self._network.is_down(self.node):
            self._loop.after(0, self._give_up, self._msg_id, Reply("fail", None, None, "node is down", False))
            return
        body = msgspec.json.encode({"type": kind, "msg_id": self._msg_id, **request.fields})
        message = self.request = self._network.request(self.name, self.node, body, jump_queue=history is None)
        if history:
            history.messages[self._index] = [message]
        self._loop.after(self.timeout_ns, self._give_up, self._msg_id, None)

    def _give_up(self, msg_id: int, reply: Reply | None) -> None:
        """Completes a request that is still open, with `reply` or else as timed out: `info` if it may have
        changed something, and otherwise `fail`. Raises NodeError if only a reply without its id came.
        """
        self._raise_if_reply_lacks_id(msg_id)
        if self._open_request and msg_id == self._msg_id:
            error = f"no answer in {format_seconds(self.timeout_ns)}"
            timeout = Reply("info" if self._open_request.rpc.changes else "fail", None, None, error, False)
            self._complete(self._open_request, reply or timeout)

    def _receive(self, message: Message) -> None:
        """Completes the open request if the message replies to it.

        Replies to earlier requests are ignored, and other messages go to `_receive_stray`. Raises NodeError
        for a malformed reply.
        """
        body = read_body(message.origin, message.body)
        in_reply_to = body.get("in_reply_to")
        if type(in_reply_to) is not int or not 1 <= in_reply_to <= self._msg_id:
            self._receive_stray(message, body.get("type"))
            return
        request = self._open_request
        if request is None or in_reply_to != self._msg_id:
            return
        if self._history:
            self._history.messages[self._index].append(message)
            self._history.reply_bytes += len(message.body)
        self._gets_extras |= self._reply_without_id is not None
        try:
            reply = self._parse_reply(request, message, body)
        except NodeError as error:
            error.messages = self._with_request(message)
            raise
        self._complete(request, reply)

    def _receive_stray(self, message: Message, kind: object) -> None:
        """Handles a message that names none of this client's requests. If it looks like the reply to the open
        request, schedules a NodeError for the case that no proper reply follows within `GRACE_NS`.

        A node that is known to send extra replies is spared that error.
        """
        if self._open_request is None:
            self._gets_extras |= not self.unanswered and str(kind).endswith("_ok")
        elif kind in (f"{self._open_request.rpc.type}_ok", "error") and not (
            self._reply_without_id or self._gets_extras
        ):
            self._reply_without_id = message
            self._loop.after(GRACE_NS, self._raise_if_reply_lacks_id, self._msg_id)

    def _raise_if_reply_lacks_id(self, msg_id: int) -> None:
        """Raises NodeError if the request `msg_id` is still open, and has only a reply without its id."""
        if self._open_request and msg_id == self._msg_id and (reply := self._reply_without_id):
            raise NodeError(
                reply.origin,
                f"{reply.origin} answered {self._open_request.rpc.type} with `{excerpt(reply.body)}`, but "
                f"in_reply_to must be the request's msg_id, {msg_id}",
                messages=self._with_request(reply),
            )

    def _with_request(self, reply: Message) -> list[Message]:
        """Returns the client's latest request message, followed by the reply."""
        assert self.request
        return [self.request, reply]

    def _parse_reply(self, request: Request, message: Message, body: dict[str, Any]) -> Reply:
        """Validates a reply and converts it for the history.

        Raises NodeError if it does not match the request.
        """
        reply = read_reply(message.origin, request.rpc, body)
        try:
            return request.convert_reply(reply) if request.convert_reply else reply
        except ReplyMismatch as mismatch:
            request_text = f"{request.rpc.type} {format_value(request.value)}"
            sentence = (
                f"{message.origin} answered {request_text} with {format_value(reply.value)}, but {mismatch}"
            )
            raise NodeError(message.origin, sentence) from None

    def _complete(self, request: Request, reply: Reply) -> None:
        """Records the request's outcome in the history, and resumes the script with the reply.

        After an `info`, the client takes a new process number.
        """
        self._open_request = None
        self.unanswered = not reply.answered
        if history := self._history:
            kind = request.rpc.type
            key = request.key
            value = reply.value if reply.outcome == "ok" and request.rpc.answer else request.value
            history.add(Event(self._process, reply.outcome, kind, key, value, self.now, error=reply.error))
            if reply.code is not None:
                history.codes[self._index] = reply.code
            if reply.outcome == "info":
                # Its operation may still happen, so the client goes on as a new process.
                self._process += len(self._network.clients)
        if self._script:
            self._resume_script(self._script, reply)
