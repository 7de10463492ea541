"""Redis Cluster, and Valkey in cluster mode: each key is in a slot, and each slot has one primary.

Each client routes by the slot map of its home member. So where a primary is cut off, the clients at home on
its side stay with it, and the others go on with the replica that was promoted. Nobody sends to a server that
is not among the load's members.

Error replies are definite, as with a plain Redis. After `MOVED` or `TRYAGAIN` a command is resent; `ASK` is
followed at once. `CLUSTERDOWN` is a failure: it is the outage that a run measures.
"""

import time
from bisect import bisect_right
from collections.abc import Callable, Sequence
from contextlib import closing
from functools import lru_cache, partial
from typing import Any, Final

import hiredis
from msgspec.structs import replace

from faultlab.contract.load import LoadConfig
from faultlab.contract.member import PeerAddress
from faultlab.load.drivers import redis
from faultlab.load.drivers.addresses import get_current_address
from faultlab.load.drivers.contract import (
    ClientError,
    Connect,
    Driver,
    Indefinite,
    MemberConnection,
    NotSent,
    Reply,
)
from faultlab.load.drivers.slots import slot_of
from faultlab.load.drivers.tls import TlsSettings, get_tls_settings
from faultlab.load.login import Login

RETURN_HOME_AFTER_S: Final = 5.0
"""How long a client whose home did not answer takes its map from another member."""


def _find_announced_member(
    host: str, port: int, members: tuple[PeerAddress, ...], reporter_host: str
) -> PeerAddress | None:
    """Returns the member at an address that a node announced, or None if no member has the address.

    An empty `host` means the announcing node's own.
    """
    valid_for = (
        time.monotonic() // redis.RESOLVE_EVERY_S,
        *(get_current_address(member.host) for member in members),
    )
    return _find_member_cached(
        host or get_current_address(reporter_host) or reporter_host, port, members, valid_for
    )


@lru_cache(maxsize=256)
def _find_member_cached(
    host: str, port: int, members: tuple[PeerAddress, ...], _valid_for: object
) -> PeerAddress | None:
    """Caches the lookup until `_valid_for` changes: nodes may announce host names, and resolving one can take
    seconds.
    """
    return redis.find_member(host, port, members)


class ClusterConnection(redis.RedisConnection):
    """A connection to one node."""

    in_cluster = True

    def __init__(
        self,
        member: PeerAddress,
        timeout_s: float,
        members: tuple[PeerAddress, ...],
        login: Login | None = None,
        tls: TlsSettings | None = None,
    ) -> None:
        """Connects to one node and logs in. Raises NotSent."""
        super().__init__(member, timeout_s, login, tls)
        self._host = member.host
        self._members = members
        self._open = partial(ClusterConnection, members=members, login=login, tls=tls)

    def request(self, command: tuple[str, ...], timeout_s: float) -> Reply:
        """Runs `command` on at most one node: follows an ASK redirect, and returns a MOVED redirect as an
        error reply with the member's address. Raises ClientError, after closing the connection.
        """
        deadline = time.monotonic() + timeout_s
        reply = super().request(command, timeout_s)
        if not isinstance(reply.value, hiredis.ReplyError):
            return reply
        code, _, rest = str(reply.value).partition(" ")
        slot, _, endpoint = rest.partition(" ")
        host, _, port = endpoint.rpartition(":")
        if code not in ("MOVED", "ASK") or not port.isdigit():
            return reply
        target = _find_announced_member(host, int(port), self._members, self._host)
        if target is None:
            return Reply(hiredis.ReplyError(f"NOTMEMBER slot {slot} is at {endpoint}, which is not a member"))
        if code == "MOVED":
            return Reply(hiredis.ReplyError(f"MOVED {slot} {target.host}:{target.client_port}"))
        try:
            return self._send_to_importer(target, command, deadline)
        except ClientError:
            self.close()
            raise

    def _send_to_importer(self, target: PeerAddress, command: tuple[str, ...], deadline: float) -> Reply:
        """Sends ASKING and then the command to the node that imports its slot, over a temporary connection,
        and returns the reply. Raises NotSent if ASKING gets no answer.
        """
        with closing(self._open(target, _compute_remaining_s(deadline))) as importer:
            try:
                importer.exchange(("ASKING",), deadline)
            except Indefinite as error:
                raise NotSent(f"{target.name} did not answer ASKING: {error}") from error
            # A second redirect is not followed from here, or two nodes could pass it back and forth.
            reply = redis.RedisConnection.request(importer, command, _compute_remaining_s(deadline))
        return replace(reply, answered_by=target)


def _compute_remaining_s(deadline: float) -> float:
    """Returns the seconds until the deadline, but at least a millisecond."""
    return max(deadline - time.monotonic(), 0.001)


class SlotMap:
    """One client's `KeyRouter`. It keeps the last map while no member replies."""

    def __init__(
        self,
        members: Sequence[PeerAddress],
        connect: Connect,
        timeout_s: float,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        """`clock` counts seconds."""
        self._members = tuple(members)
        self._connect = connect
        self._timeout_s = min(timeout_s, redis.POLL_EVERY_S)
        self._clock = clock
        self._source: PeerAddress | None = None
        """The member that is asked for the map."""
        self._connection: MemberConnection | None = None
        self._poll_at = self._back_home_at = 0.0
        self._ranges: list[tuple[int, int, PeerAddress | None]] = []

    def target(self, home: PeerAddress) -> PeerAddress:
        """Refreshes the map if it is old, and always returns `home`; `owner` then says where an operation
        goes. After a failed refresh, the next member is asked next time.
        """
        if self._clock() < self._poll_at:
            return home
        if self._source is None or (self._source != home and self._clock() >= self._back_home_at):
            self.close()
            self._source = home
        source = self._source
        try:
            self._connection = self._connection or self._connect(source, self._timeout_s)
            self._store_slots(source, self._connection.request(("CLUSTER", "SLOTS"), self._timeout_s).value)
        except ClientError:
            self.close()
            self._source = self._members[(self._members.index(source) + 1) % len(self._members)]
            self._back_home_at = self._clock() + RETURN_HOME_AFTER_S
        self._poll_at = self._clock() + redis.POLL_EVERY_S
        return home

    def owner(self, key: str, home: PeerAddress) -> PeerAddress:
        """Returns the primary of the key's slot, or `home`, which redirects or says what is wrong."""
        slot = slot_of(key)
        index = bisect_right(self._ranges, slot, key=lambda slot_range: slot_range[0])
        _, last, primary = self._ranges[index - 1] if index else (0, -1, None)
        return primary if primary is not None and slot <= last else home

    def close(self) -> None:
        if self._connection:
            self._connection.close()
            self._connection = None

    def _store_slots(self, source: PeerAddress, slots: Any) -> None:
        """Replaces the map with the ranges in a reply to `CLUSTER SLOTS`. Ignores an error reply."""
        if isinstance(slots, list):
            ranges = (
                (
                    first,
                    last,
                    _find_announced_member(host.decode() if host else "", port, self._members, source.host),
                )
                for first, last, (host, port, *_), *_ in slots
            )
            self._ranges = sorted(ranges, key=lambda slot_range: slot_range[0])


def _make_connect(config: LoadConfig, login: Login | None) -> Connect:
    """Returns a function that opens a `ClusterConnection` with the login and the load's TLS settings."""
    return partial(ClusterConnection, members=config.members, login=login, tls=get_tls_settings(config))


def _make_selector(config: LoadConfig, connect: Connect) -> SlotMap:
    """Returns one client's slot map, which routes each key to the primary of its slot."""
    return SlotMap(config.members, connect, config.operation_timeout_ms / 1000)


DRIVER: Final = Driver(
    redis.DRIVER.operations, _make_connect, guide=_make_selector, transient_errors=("MOVED", "TRYAGAIN")
)
