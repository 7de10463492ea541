"""Finds the primary of a PostgreSQL cluster by polling every member's role.

A client stays at home while its home is a primary, and otherwise goes to the primary with the latest
timeline. So where an old primary goes on beside a promoted replica, both have clients.
"""

import threading
from collections.abc import Sequence
from typing import Final

from faultlab.contract.member import PeerAddress
from faultlab.load.drivers.contract import ClientError, Connect, MemberConnection

POLL_EVERY_S: Final = 0.2


class PrimaryTracker:
    """Tracks which members are primaries, for all clients of a process, since each connection costs a server
    process.

    Members are polled in the background while there are clients, so that a silent member delays nobody.
    """

    def __init__(self, members: Sequence[PeerAddress], connect: Connect, timeout_s: float) -> None:
        self._members = members
        self._connect = connect
        self._timeout_s = timeout_s
        self._timelines: dict[PeerAddress, int | None] = {}
        """Each member's timeline; None for a member that is a replica or does not reply."""
        self._answered = threading.Condition()
        self._clients = 0
        self._stopped = threading.Event()

    def join(self) -> None:
        """Registers a client. The first one starts the polling."""
        with self._answered:
            self._clients += 1
            if self._clients == 1:
                self._timelines, self._stopped = {}, threading.Event()
                for member in self._members:
                    threading.Thread(
                        target=self._poll_member, args=(member, self._stopped), daemon=True
                    ).start()

    def leave(self) -> None:
        """Unregisters a client. The last one stops the polling."""
        with self._answered:
            self._clients -= 1
            if not self._clients:
                self._stopped.set()

    def target(self, home: PeerAddress) -> PeerAddress:
        """Returns `home` if it is a primary or there is none, and otherwise the primary with the highest
        timeline. First waits, for up to two timeouts, until every member has been polled.
        """
        with self._answered:
            self._answered.wait_for(lambda: len(self._timelines) == len(self._members), 2 * self._timeout_s)
            primaries = {
                member: timeline for member, timeline in self._timelines.items() if timeline is not None
            }
        return home if home in primaries else max(primaries, key=primaries.__getitem__, default=home)

    def _poll_member(self, member: PeerAddress, stopped: threading.Event) -> None:
        """Keeps recording the member's timeline until `stopped`: None for a replica or a silent member."""
        connection: MemberConnection | None = None
        while not stopped.is_set():
            try:
                connection = connection or self._connect(member, self._timeout_s)
                timeline = connection.request(("TIMELINE",), self._timeout_s).value
            except ClientError:
                connection = timeline = None
            with self._answered:
                if not stopped.is_set():
                    self._timelines[member] = timeline if isinstance(timeline, int) else None
                    self._answered.notify_all()
            stopped.wait(POLL_EVERY_S)
        if connection:
            connection.close()


class PrimarySelector:
    """One client's `MemberSelector`, which picks the primary that the shared tracker knows."""

    def __init__(self, primaries: PrimaryTracker) -> None:
        self._primaries = primaries
        self._joined = False

    def target(self, home: PeerAddress) -> PeerAddress:
        """Returns the primary for a client of `home`. It waits only for the members' first replies."""
        if not self._joined:
            self._joined = True
            self._primaries.join()
        return self._primaries.target(home)

    def close(self) -> None:
        """Leaves the shared tracker, if this selector has joined it."""
        if self._joined:
            self._joined = False
            self._primaries.leave()
