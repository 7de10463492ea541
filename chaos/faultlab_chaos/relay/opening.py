"""Detects a connection's protocol from its first bytes."""

import re
from typing import Final

from faultlab_chaos.relay.http1.session import Http1
from faultlab_chaos.relay.http2.leg import FRAME_HEADER_BYTES, PREFACE, starts_with_settings
from faultlab_chaos.relay.http2.session import Http2
from faultlab_chaos.relay.link import MAX_HOLDBACK_S, Alarm, Link, Session
from faultlab_chaos.relay.tunnel import Tunnel

_TLS_HANDSHAKE: Final = b"\x16"
_METHOD_PREFIX: Final = re.compile(rb"[A-Z_-]{0,16}")


class ProtocolDetector(Session):
    """The first session of a connection, which hands over to HTTP/1, HTTP/2 or a tunnel."""

    def __init__(self, link: Link) -> None:
        self._link = link
        self._alarm = Alarm(link)
        self._deadline: float | None = None

    def step(self) -> Session | None:
        """Returns the session for the protocol that the first bytes reveal, or None if more are needed.

        Returns a tunnel for TLS, for other protocols, and if the bytes are still ambiguous after
        `MAX_HOLDBACK_S`.
        """
        link = self._link
        request = link.caller.inbox
        greeting = link.server.inbox
        if request.startswith(PREFACE):
            return Http2(link)
        if request.startswith(_TLS_HANDSHAKE):
            return Tunnel(link, "tls")
        # An HTTP/2 server may speak first, too. A server of HTTP/1 does so only to say that it gives up.
        if not starts_with_settings(greeting):
            return Http1(link) if greeting.startswith(b"HTTP/1.") else Tunnel(link, "other")
        if not PREFACE.startswith(request) and not _METHOD_PREFIX.fullmatch(request):
            return Http1(link)
        if link.caller.ended or link.server.ended:
            return Http1(link)  # It passes on what there is, and then the end.
        if request or 0 < len(greeting) < FRAME_HEADER_BYTES:
            # These few bytes may be a whole message of another protocol, whose sender now waits.
            self._deadline = self._deadline or link.now() + MAX_HOLDBACK_S
            if self._alarm.is_due(self._deadline):
                return Tunnel(link, "other")
        return None

    def is_idle(self) -> bool:
        """Returns whether no bytes from the caller are waiting."""
        return not self._link.caller.inbox

    def close(self) -> None:
        """Cancels the detector's timer."""
        self._alarm.cancel()
