"""The lab's own store: RESP in META mode, where every reply names its member and term, and sessions.

Its members understand `CAS` and, for the rest, what Redis does.
"""

import time
from functools import partial
from typing import Final

from faultlab.contract.load import LoadConfig
from faultlab.contract.member import PeerAddress
from faultlab.load.drivers.contract import (
    ClientError,
    Connect,
    Driver,
    Indefinite,
    MemberConnection,
    NotSent,
    Reply,
)
from faultlab.load.drivers.resp import RespConnection
from faultlab.load.login import Login


class MetaConnection(RespConnection):
    """A RESP connection in META mode."""

    def __init__(self, host: str, port: int, timeout_s: float, login: Login | None = None) -> None:
        """Connects, logs in and switches META mode on within `timeout_s`; raises NotSent where that fails."""
        deadline = time.monotonic() + timeout_s
        super().__init__(host, port, timeout_s)
        try:
            reply = self.exchange(("AUTH", *login), deadline) if login else None
            if not isinstance(reply, Exception):
                reply = self.exchange(("CLIENT", "META", "ON"), deadline)
        except ClientError as error:
            self.close()
            raise NotSent(f"handshake with {self.address}: {error}") from error
        if isinstance(reply, Exception):
            self.close()
            raise NotSent(f"{self.address} refuses AUTH or CLIENT META ON: {reply}")

    def request(self, command: tuple[str, ...], timeout_s: float) -> Reply:
        """Sends `command` once and returns its reply, with the member and term that the reply names.

        Closes the connection and raises Indefinite if no reply in META format arrives.
        """
        try:
            reply = self.exchange(command, time.monotonic() + timeout_s)
        except Indefinite:
            self.close()
            raise
        if not isinstance(reply, list) or len(reply) != 2 or not isinstance(reply[1], list):
            self.close()
            raise Indefinite(f"not a META reply: {reply!r}"[:200])
        value, (member, term, *version) = reply
        return Reply(value, member.decode() if isinstance(member, bytes) else None, term, *version[:1])


def connect_over_tcp(member: PeerAddress, timeout_s: float, login: Login | None = None) -> MemberConnection:
    """Opens a connection to the member's client port."""
    return MetaConnection(member.host, member.client_port, timeout_s, login)


def _make_connect(_config: LoadConfig, login: Login | None) -> Connect:
    """Returns a function that opens a TCP connection to a member, with the given login."""
    return partial(connect_over_tcp, login=login)


DRIVER: Final = Driver(("read", "write", "cas", "delete", "append", "incr"), _make_connect, sessions=True)
