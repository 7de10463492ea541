"""Carries a connection that the relay cannot read."""

from typing import Literal

from faultlab_chaos.relay.link import Link, Session, pass_on
from faultlab_chaos.relay.rules import UnreadableCounter


class Tunnel(Session):
    """A session that passes bytes on unchanged, for TLS and for protocols other than HTTP."""

    def __init__(self, link: Link, kind: Literal["tls", "other"]) -> None:
        self._link = link
        self._unreadable = UnreadableCounter(link.rules, link.address, kind)

    def step(self) -> None:
        """Passes waiting bytes on in both directions, and counts the connection as unreadable."""
        caller = self._link.caller
        server = self._link.server
        if caller.inbox or server.inbox:
            self._unreadable.record_traffic()
        pass_on(caller, server)
        pass_on(server, caller)

    def is_idle(self) -> bool:
        """Returns whether the relay has stopped sending to the caller."""
        return self._link.caller.finished

    def close(self) -> None:
        """Does nothing, because a tunnel has no timers or other resources."""
        pass
