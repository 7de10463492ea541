"""Reads the messages that one peer of an HTTP/1 connection sends, and passes, collects or discards them."""

import math
from collections.abc import Generator

from faultlab_chaos.contract.http import MAX_PATCHED_BODY
from faultlab_chaos.relay.http1.framing import Body, Head, HeadReader, NotHttp
from faultlab_chaos.relay.link import MAX_HOLDBACK_S, Alarm, Link, Peer, Steps
from faultlab_chaos.relay.matching import Headers


class InputEnded(Exception):
    """The peer's bytes ended inside a message, or before one."""


class Direction:
    """One direction of an HTTP/1 connection, from the `source` peer to the `sink` peer."""

    def __init__(self, link: Link, source: Peer, sink: Peer) -> None:
        self.source = source
        self.sink = sink
        self.alarm = Alarm(link)
        self.held = bytearray()
        """The original bytes of the current message that have been read, but not passed on."""
        self._link = link
        self._reader: HeadReader | None = None

    def pass_empty_lines(self) -> None:
        """Passes on the empty lines that some programs send between messages."""
        inbox = self.source.inbox
        if inbox and inbox[0] in b"\r\n" and not self.sink.full:
            self.sink.outbox += self.source.take(len(inbox) - len(inbox.lstrip(b"\r\n")))

    def read_head(self) -> Head | None:
        """Returns the next message head, or None while it is incomplete or the sink is full.

        Raises InputEnded if the source has ended, and NotHttp for invalid bytes.
        """
        source = self.source
        if self.sink.full:
            return None
        if self._reader is None:
            self.pass_empty_lines()
            if source.inbox and not self.sink.full:
                self._reader = HeadReader(is_request=source is self._link.caller)
        if self._reader is not None and source.inbox:
            self.held += source.take(self._reader.feed(source.inbox))
            if (head := self._reader.head).complete:
                self._reader = None
                return head
        if source.ended and not source.inbox:
            raise InputEnded
        return None

    def release(self) -> None:
        """Passes on the held bytes unchanged."""
        self.sink.outbox += self.held
        self.held.clear()

    def release_changed(self, head: Head, headers: Headers, new_body: bytes | None) -> None:
        """Passes on the held message with these headers, and with `new_body` if that is not None."""
        if new_body is not None:
            self.held[:] = head.with_headers(headers) + new_body
        elif headers is not head.headers:
            self.held[: len(head.raw)] = head.with_headers(headers)
        self.release()

    def pass_body(self, body: Body) -> Steps:
        """Moves a body unchanged from the source to the sink. Raises InputEnded if it is cut short."""
        source = self.source
        sink = self.sink
        while not body.done:
            if source.inbox and not sink.full:
                sink.outbox += source.take(body.feed(source.inbox))
            elif source.ended and not source.inbox:
                raise InputEnded
            else:
                yield

    def collect_body(self, body: Body) -> Generator[None, None, bytes | None]:
        """Reads the whole body into `held` without passing it on.

        Returns its content, or None if it is too long or too slow. Raises InputEnded if it is cut short.
        """
        source = self.source
        content = bytearray()
        deadline = self._link.now() + MAX_HOLDBACK_S
        while not body.done:
            if len(content) > MAX_PATCHED_BODY or len(self.held) > 2 * MAX_PATCHED_BODY:
                return None
            if source.inbox:
                self.held += source.take(body.feed(source.inbox, content))
            elif source.ended:
                if source.broken or not body.until_close:
                    raise InputEnded
                body.done = True
            elif self.alarm.is_due(deadline):
                return None
            else:
                yield
        return bytes(content)

    def discard_body(self, body: Body, deadline: float = math.inf) -> Steps:
        """Drops the held bytes, and reads and drops the body.

        Stops early at the deadline, or if its bytes end or become invalid.
        """
        source = self.source
        self.held.clear()
        while not body.done:
            if source.inbox:
                try:
                    source.take(body.feed(source.inbox))
                except NotHttp:
                    return
            elif source.ended or (deadline < math.inf and self.alarm.is_due(deadline)):
                return
            else:
                yield
