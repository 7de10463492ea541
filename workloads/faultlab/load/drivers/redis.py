"""A plain Redis, 6.2 or later: one server, or a primary with replicas that Sentinel watches over.

**Clients** behave like Sentinel's. Each has a home member, asks it periodically which server it takes for
the primary (ROLE), and sends everything there. So if a primary is cut off, the clients whose home it is stay
with it, and the others go on with the replica that was promoted. No client sends to a server that is not
among the load's members. A replica may name its primary by an address that is no member's, such as a
Service's. Its clients then go to the member that says it is a primary.

**Replicas answer no operations.** Redis would serve reads there, and with `replica-read-only no` writes too.
Stale or lost data would then be the fault of the lab's routing, so the client refuses them.

**An error reply is definite.** Redis refuses a command before it runs - `READONLY`, `MASTERDOWN`, `LOADING`,
`NOREPLICAS`, `MISCONF`, `OOM`, `BUSY` - or the command finds out that it cannot do its work before it changes
anything. The one script writes last, so the same is true of it. A missing reply proves nothing.
"""

import socket
import time
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, ClassVar, Final

import hiredis

from faultlab.contract.load import LoadConfig
from faultlab.contract.member import PeerAddress
from faultlab.load.drivers.addresses import get_current_address
from faultlab.load.drivers.contract import (
    REFUSES_LOGIN,
    WANTS_LOGIN,
    ClientError,
    Connect,
    Driver,
    Indefinite,
    MemberConnection,
    Misconfigured,
    NotSent,
    Reply,
    Unanswered,
)
from faultlab.load.drivers.resp import NotResp, RespConnection
from faultlab.load.drivers.tls import TlsSettings, get_tls_settings
from faultlab.load.login import Login

COMPARE_AND_SET: Final = (
    "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end redis.call('SET', KEYS[1], ARGV[2]) return 1"
)

POLL_EVERY_S: Final = 0.25
"""How often a client asks its home member which server is the primary."""

RESOLVE_EVERY_S: Final = 10.0
"""How often the name of the same primary is resolved again. An unknown name can take 5 s to fail."""

REPLICA_ERROR: Final = "READONLY this server is a replica, and no primary is known"

_READS: Final = ("GET", "LRANGE")
_WRITES: Final = ("SET", "EVAL", "DEL", "RPUSH", "INCR")
_LOGIN_ERRORS: Final = {
    "NOAUTH": WANTS_LOGIN,
    "WRONGPASS": REFUSES_LOGIN,
    "NOPERM": "does not let this user do what the load does: allow it ~* +@read +@write +@scripting +role",
    "DENIED": "is in protected mode: give it a password, or protected-mode no",
}
"""Error codes that persist until the configuration changes."""


class RedisConnection(RespConnection):
    """A connection to one Redis server."""

    in_cluster: ClassVar[bool] = False

    def __init__(
        self,
        member: PeerAddress,
        timeout_s: float,
        login: Login | None = None,
        tls: TlsSettings | None = None,
    ) -> None:
        """Connects, logs in and verifies the kind of server within `timeout_s`; raises NotSent."""
        deadline = time.monotonic() + timeout_s
        super().__init__(member.host, member.client_port, timeout_s, tls)
        self._name = f"{member.name} ({self.address})"
        self._was_replica = False
        try:
            self._handshake(login, deadline)
        except ClientError:
            self.close()
            raise

    def request(self, command: tuple[str, ...], timeout_s: float) -> Reply:
        """Sends `command` once, a CAS as a Lua script, and returns its reply.

        Outside a cluster, a read or write at a replica gets an error reply. Raises ClientError, after closing
        the connection.
        """
        if command[0] == "CAS":
            _, key, expected, new = command
            command = ("EVAL", COMPARE_AND_SET, "1", key, expected, new)
        try:
            deadline = time.monotonic() + timeout_s
            # A cluster's replicas redirect by themselves.
            return Reply((self.exchange if self.in_cluster else self._exchange_if_primary)(command, deadline))
        except ClientError:
            self.close()
            raise

    def _exchange_if_primary(self, command: tuple[str, ...], deadline: float) -> Any:
        """Sends the command and returns the reply, but returns an error for a read or write at a replica."""
        if command[0] in _READS:
            # In one packet, so that the role is the one in which the server answered the read.
            reply, role = self.pipeline((command, ("ROLE",)), deadline)
            self._was_replica = _is_replica(role)
            return hiredis.ReplyError(REPLICA_ERROR) if self._was_replica else reply
        if command[0] in _WRITES and self._was_replica:
            self._was_replica = _is_replica(self._request_list(("ROLE",), deadline))
            if self._was_replica:
                return hiredis.ReplyError(REPLICA_ERROR)
        return self.exchange(command, deadline)

    def _handshake(self, login: Login | None, deadline: float) -> None:
        """Logs in with HELLO, and notes whether the server is a replica.

        Raises Misconfigured if the server is a Sentinel, or if its cluster mode does not fit the driver.
        """
        user = ("AUTH", login.name or "default", login.password) if login else ()
        facts = self._request_list(("HELLO", "2", *user), deadline)
        mode = dict(zip(facts[::2], facts[1::2], strict=False)).get(b"mode")
        if mode == b"sentinel":
            raise Misconfigured(
                f"{self._name} is a Sentinel: write the port of the Redis server that it watches"
            )
        if mode == b"cluster" and not self.in_cluster:
            raise Misconfigured(f"{self._name} belongs to a Redis Cluster: write speaks: redis-cluster")
        if mode != b"cluster" and self.in_cluster:
            raise Misconfigured(f"{self._name} belongs to no Redis Cluster: write speaks: redis")
        self._was_replica = _is_replica(self._request_list(("ROLE",), deadline))

    def _request_list(self, command: tuple[str, ...], deadline: float) -> list[Any]:
        """Sends a command to which every Redis replies with a list, and returns the list.

        Raises Misconfigured if the login is refused or the server is not Redis 6.2 or later, Unanswered
        without a reply, and NotSent for any other reply.
        """
        try:
            reply = self.exchange(command, deadline)
        except NotResp as error:
            raise Misconfigured(
                f"{self._name} is not Redis: it answers {error.received!r}; correct port or speaks"
            ) from error
        except Indefinite as error:
            raise Unanswered(f"{self._name} does not answer as Redis does: {error}") from error
        if isinstance(reply, list):
            return reply
        code = str(reply).partition(" ")[0]
        if code in _LOGIN_ERRORS:
            raise Misconfigured(f"{self._name} {_LOGIN_ERRORS[code]} ({reply})")
        if "unknown command" in str(reply):
            raise Misconfigured(f"{self._name} is not Redis 6.2 or later: {reply}")
        raise NotSent(f"{self._name} refuses {command[0]}: {reply}")


def _is_replica(role: Any) -> bool:
    """Returns whether a reply to ROLE says that the server is a replica."""
    return isinstance(role, list) and role[0] == b"slave"


class PrimarySelector:
    """A `MemberSelector` that follows the primary reported by the client's home member.

    While the home member does not reply, it keeps the primary that it last knew.
    """

    def __init__(
        self,
        members: Sequence[PeerAddress],
        connect: Connect,
        timeout_s: float,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        """`clock` counts seconds."""
        self._members = members
        self._connect = connect
        self._timeout_s = min(timeout_s, POLL_EVERY_S)
        self._clock = clock
        self._home: PeerAddress | None = None
        self._connections: dict[PeerAddress, MemberConnection] = {}
        self._poll_at = 0.0
        self._reported_address: tuple[bytes, int] | None = None
        """The primary's address as the home member reports it, if that is a replica."""
        self._resolve_at = 0.0
        self._hosts: list[str | None] = []
        """The members' addresses when the primary was last looked up."""
        self._reported_member: PeerAddress | None = None
        self._primary: PeerAddress

    def target(self, home: PeerAddress) -> PeerAddress:
        """Returns the primary, asking `home` again if the last answer is old.

        If `home` does not reply, returns the last known primary, which at first is `home` itself.
        """
        if home is not self._home:
            self.close()
            self._home = self._primary = home
            self._poll_at = self._clock()
            self._reported_address = None
        if self._clock() >= self._poll_at:
            role = self._query_role(home)
            if role is not None:
                self._primary = self._find_primary(home, role) if _is_replica(role) else home
            self._poll_at = self._clock() + POLL_EVERY_S
        return self._primary

    def close(self) -> None:
        """Closes all the selector's connections to members."""
        while self._connections:
            self._connections.popitem()[1].close()

    def _query_role(self, member: PeerAddress) -> list[Any] | None:
        """Returns the member's reply to ROLE; None if it gives none."""
        try:
            if member not in self._connections:
                self._connections[member] = self._connect(member, self._timeout_s)
            role = self._connections[member].request(("ROLE",), self._timeout_s).value
        except ClientError:
            if connection := self._connections.pop(member, None):
                connection.close()
            return None
        return role if isinstance(role, list) else None

    def _find_primary(self, replica: PeerAddress, role: list[Any]) -> PeerAddress:
        """Returns the member that a replica names as its primary or, failing that, a primary found by asking
        the other members. If none is found it returns the replica, where operations are refused.
        """
        _, host, port, link, *_ = role
        named = self._resolve(host, port)
        if named is not None and not _is_replica(self._query_role(named)):
            return named
        # Of several primaries, the replica's own is the one that lists it.
        primaries: list[PeerAddress] = []
        for member in dict.fromkeys((self._primary, *self._members)):
            member_role = None if member in (replica, named) else self._query_role(member)
            if member_role is not None and member_role[0] == b"master":
                listed = {
                    (address.decode(), int(replica_port)) for address, replica_port, _ in member_role[2]
                }
                if link != b"connected" or (get_current_address(replica.host), replica.client_port) in listed:
                    return member
                primaries.append(member)
        return next(iter(primaries), replica)

    def _resolve(self, host: bytes, port: int) -> PeerAddress | None:
        """Returns the member at a reported address, or None. Caches the result for `RESOLVE_EVERY_S`."""
        named = (host, port)
        hosts = [get_current_address(member.host) for member in self._members]
        if (named, hosts) != (self._reported_address, self._hosts) or self._clock() >= self._resolve_at:
            self._reported_member = find_member(host.decode(), port, self._members)
            self._reported_address, self._hosts, self._resolve_at = (
                named,
                hosts,
                self._clock() + RESOLVE_EVERY_S,
            )
        return self._reported_member


def find_member(host: str, port: int, members: Sequence[PeerAddress]) -> PeerAddress | None:
    """Returns the member that others know under this host name or address; None if it is not one of the
    load's.
    """
    by_address = {
        address: member
        for member in members
        if member.client_port == port and (address := get_current_address(member.host))
    }
    if host in by_address:
        return by_address[host]
    host_addresses = _resolve_addresses(host)
    return next(
        (member for address, member in by_address.items() if host_addresses & _resolve_addresses(address)),
        None,
    )


def _resolve_addresses(host: str) -> set[Any]:
    """Returns the IP addresses of a host, or an empty set if the lookup fails."""
    try:
        return {address[0] for *_, address in socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)}
    except OSError:
        return set()


def _make_connect(config: LoadConfig, login: Login | None) -> Connect:
    """Returns a function that opens a `RedisConnection` with the login and the load's TLS settings."""
    return partial(RedisConnection, login=login, tls=get_tls_settings(config))


def _make_selector(config: LoadConfig, connect: Connect) -> PrimarySelector:
    """Returns one client's selector, which follows the primary that its home member reports."""
    return PrimarySelector(config.members, connect, config.operation_timeout_ms / 1000)


DRIVER: Final = Driver(
    ("read", "write", "cas", "delete", "append", "incr"), _make_connect, guide=_make_selector
)
