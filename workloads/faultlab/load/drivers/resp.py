"""RESP, the protocol of Redis, over one connection.

redis-py retries by default, so that one INCR against a server that drops its replies goes out many
times; a history is worthless then. Here nothing is retried, nothing reconnects behind the caller's
back, and every failure says whether a byte may have reached the server.
"""

from collections.abc import Sequence
from typing import Any

import hiredis

from faultlab.load.drivers.contract import Indefinite
from faultlab.load.drivers.tcp import TcpConnection
from faultlab.load.drivers.tls import TlsSettings


class NotResp(Indefinite):
    """The reply is not RESP; `received` holds its first bytes."""

    def __init__(self, received: bytes, error: Exception) -> None:
        super().__init__(f"{type(error).__name__}: {error}")
        self.received = received


class RespConnection(TcpConnection):
    """A connection that sends one RESP command at a time and waits for the reply."""

    def __init__(self, host: str, port: int, timeout_s: float, tls: TlsSettings | None = None) -> None:
        super().__init__(host, port, timeout_s, tls)
        self._reader = hiredis.Reader(replyError=hiredis.ReplyError)

    def exchange(self, command: tuple[str, ...], deadline: float) -> Any:
        """Sends a command and parses the reply; an error reply is returned, not raised. Raises Indefinite."""
        self.send(hiredis.pack_command(command), deadline)
        return self._read_reply(deadline)

    def pipeline(self, commands: Sequence[tuple[str, ...]], deadline: float) -> list[Any]:
        """Sends several commands together, and returns their replies in order. Fails as `exchange` does."""
        self.send(b"".join(map(hiredis.pack_command, commands)), deadline)
        return [self._read_reply(deadline) for _ in commands]

    def _read_reply(self, deadline: float) -> Any:
        """Receives until one whole reply is parsed, and returns it. Raises NotResp for another protocol."""
        received = b""
        try:
            while (reply := self._reader.gets()) is False:
                received = self.receive(deadline)
                self._reader.feed(received)
        except hiredis.ProtocolError as error:
            raise NotResp(received[:40], error) from error
        return reply
