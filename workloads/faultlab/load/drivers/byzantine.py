"""A group whose members may lie: each command goes to all of them, and a reply counts once enough agree."""

import queue
import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

import hiredis

from faultlab.contract.byzantine import is_convincing
from faultlab.contract.load import LoadConfig
from faultlab.contract.member import PeerAddress
from faultlab.load.drivers import faultlab
from faultlab.load.drivers.contract import ClientError, Connect, Driver, Indefinite, MemberConnection, Reply
from faultlab.load.login import Login


class _MemberConnection:
    """The connection to one member, which takes one command at a time."""

    def __init__(self, member: PeerAddress, connect: Connect) -> None:
        self._member = member
        self._connect = connect
        self._connection: MemberConnection | None = None
        # Not imported by name: gevent patches threading later, and a native lock would block all users.
        self._lock = threading.Lock()
        self._closed = False

    def send(
        self,
        command: tuple[str, ...],
        deadline: float,
        finished: threading.Event,
        out: queue.Queue[Reply | None],
    ) -> None:
        """Sends the command, connecting if needed, and puts the reply into `out`, or None if there is none.

        Sends nothing once `finished` is set or the deadline has passed.
        """
        reply = None
        with self._lock:
            try:
                if not finished.is_set() and (left_s := deadline - time.monotonic()) > 0:
                    self._connection = self._connection or self._connect(self._member, left_s)
                    reply = self._connection.request(command, max(0.001, deadline - time.monotonic()))
            except ClientError:
                self._connection = None
            if self._closed:
                self._disconnect()
        out.put(reply)

    def close(self) -> None:
        """Closes now, or else when the pending command ends."""
        self._closed = True
        if not self._lock.locked():
            self._disconnect()

    def _disconnect(self) -> None:
        connection = self._connection
        self._connection = None
        if connection is not None:
            connection.close()


class BroadcastConnection:
    """One client's connections to all members. A slow or silent member delays nothing."""

    def __init__(self, members: Sequence[PeerAddress], connect: Connect) -> None:
        self._connections = [_MemberConnection(member, connect) for member in members]

    def request(self, command: tuple[str, ...], timeout_s: float) -> Reply:
        """Sends the command to all members at once, and returns the first reply on which enough agree, or an
        error if all refuse. Otherwise closes the connections and raises Indefinite.
        """
        deadline = time.monotonic() + timeout_s
        finished = threading.Event()
        member_count = len(self._connections)
        replies: queue.Queue[Reply | None] = queue.Queue()
        for connection in self._connections:
            threading.Thread(
                target=connection.send, args=(command, deadline, finished, replies), daemon=True
            ).start()
        values: list[object] = []
        refusals = 0
        try:
            with suppress(queue.Empty):
                for _ in self._connections:
                    reply = replies.get(timeout=max(0.0, deadline - time.monotonic()))
                    if reply is None:
                        continue
                    if not isinstance(reply.value, hiredis.ReplyError):
                        values.append(reply.value)
                        if is_convincing(reply.value, values, member_count):
                            return reply
                    elif (
                        not str(reply.value).startswith("UNKNOWN")
                        and (refusals := refusals + 1) == member_count
                    ):
                        return reply
        finally:
            finished.set()
        self.close()
        raise Indefinite(f"too few members agree: {len(values)} of {member_count} answered")

    def close(self) -> None:
        for connection in self._connections:
            connection.close()


def _make_connect(config: LoadConfig, login: Login | None) -> Connect:
    """Returns a function that creates a connection to all members, whatever the home member is."""
    connect = faultlab.DRIVER.connect(config, login)
    return lambda _home, _timeout_s: BroadcastConnection(config.members, connect)


DRIVER: Final = Driver(("read", "propose"), _make_connect)
