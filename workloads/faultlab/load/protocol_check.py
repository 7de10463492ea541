"""Checks that the members speak the configured protocol.

Most servers close a connection without a reply if it speaks another protocol, but so does a server that is
shutting down. So a member that replies wrongly ends the load at once, and one that hangs up gets some time.
Once a member has accepted a client, its protocol counts as verified, and later failures belong to the run.
"""

from collections.abc import Callable
from typing import Final

from faultlab.contract.member import PeerAddress
from faultlab.load.drivers.contract import Connect, MemberConnection, Misconfigured, NotSent, Unanswered

MAX_SILENCE_NS: Final = 3_000_000_000
"""How long a member may hang up on every client from the load's start."""


class ProtocolCheck:
    """Opens the connections of one load process and detects protocol mismatches."""

    def __init__(
        self,
        connect: Connect,
        give_up: Callable[[str], None],
        clock: Callable[[], int],
        *,
        allows_silence: bool = False,
    ) -> None:
        """`give_up` receives the reason for aborting the load; `clock` returns nanoseconds.

        `allows_silence` is for a load that may start while a member is paused or hangs.
        """
        self._allows_silence = allows_silence
        self._connect = connect
        self._give_up = give_up
        self._clock = clock
        self._verified: set[str] = set()
        self._silent_since: dict[str, int] = {}

    def connect(self, member: PeerAddress, timeout_s: float) -> MemberConnection:
        """Connects to a member, or raises NotSent.

        A failure at a member that never accepted a connection is checked for a protocol mismatch, which
        aborts the load.
        """
        try:
            connection = self._connect(member, timeout_s)
        except NotSent as error:
            if member.name not in self._verified:
                self._check_failure(member.name, error)
            raise
        self._verified.add(member.name)
        return connection

    def _check_failure(self, member: str, error: NotSent) -> None:
        """Gives the load up if a failed connection shows a wrong configuration, or if the member has left
        handshakes unanswered for `MAX_SILENCE_NS`.
        """
        if self._allows_silence or not isinstance(error, Unanswered):
            self._silent_since.pop(member, None)
        elif self._clock() - self._silent_since.setdefault(member, self._clock()) >= MAX_SILENCE_NS:
            self._give_up(str(error))
        if isinstance(error, Misconfigured):
            self._give_up(str(error))
