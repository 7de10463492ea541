"""The driver interface: how workloads' commands reach one kind of store, and what its replies prove.

Workloads use Redis' commands (`GET key`), whatever the members speak. A driver translates them, sends each
command at most once, and says definitely whether it may have taken effect. It knows nothing of histories.
"""

from collections.abc import Callable
from typing import Any, Final, NamedTuple, Protocol, runtime_checkable

import msgspec

from faultlab.contract.load import LoadConfig, Reads
from faultlab.contract.member import PeerAddress
from faultlab.load.login import Login


class ClientError(Exception):
    """The base class for failures of a command."""


class NotSent(ClientError):
    """Nothing was sent: the connection could not be made. The operation certainly did not happen."""


class Unanswered(NotSent):
    """The member accepted the connection, then closed it or timed out before any request was sent."""


class Misconfigured(NotSent):
    """The member's protocol or login does not match the configuration. Retrying is useless."""


WANTS_LOGIN: Final = (
    "wants a login: name a Secret with username and password in the load's clientAuth, or in the "
    "ExistingSystem's credentials"
)
REFUSES_LOGIN: Final = "refuses the login: correct username and password in its Secret"


class Gone(NotSent):
    """The member's name does not resolve: it is being recreated or was removed."""


class Indefinite(ClientError):
    """The command was sent, at least in part, and no reply came. It may have taken effect, or may yet."""


class Reply(msgspec.Struct, frozen=True, gc=False):
    """A reply, with the metadata that the protocol provides."""

    value: Any
    """The value as hiredis parses it: bytes, int, None, a list of them, or a ReplyError. An error means that
    the command had no effect, unless its code is `UNKNOWN`."""
    member: str | None = None
    term: int | None = None
    version: int | None = None
    """The version of the key that was read or written; later versions are greater."""
    answered_by: PeerAddress | None = None
    """The member that answered, if the connection passed the command to another one than its own."""


class MemberConnection(Protocol):
    """A connection to one member.

    A transaction, like any other state of a session, ends with its connection. So a connection never
    reconnects by itself between the commands of an operation: its user opens another for the next one.
    """

    def request(self, command: tuple[str, ...], timeout_s: float) -> Reply:
        """Sends the command once; closes the connection if it raises Indefinite."""
        ...

    def close(self) -> None: ...


Connect = Callable[[PeerAddress, float], MemberConnection]
"""Connects to a member within a timeout in seconds; raises NotSent."""


class MemberSelector(Protocol):
    """Picks the member that a client sends to instead of its home member."""

    def target(self, home: PeerAddress) -> PeerAddress:
        """Returns one of the load's members. Takes a bounded time and raises nothing."""
        ...

    def close(self) -> None:
        """Releases the connections and whatever else the selector holds."""


@runtime_checkable
class KeyRouter(MemberSelector, Protocol):
    """A `MemberSelector` for a store whose members have different keys."""

    def owner(self, key: str, home: PeerAddress) -> PeerAddress:
        """Returns the member that has the key, without waiting."""
        ...


class Driver(NamedTuple):
    """Describes how the load talks to one kind of store."""

    operations: tuple[str, ...]
    """The supported operations of a LoadTest's `mix`."""
    connect: Callable[[LoadConfig, Login | None], Connect]
    guide: Callable[[LoadConfig, Connect], MemberSelector] | None = None
    """Creates a `MemberSelector` for each client.

    If None, clients send to their home member, or are redirected.
    """
    sessions: bool = False
    """Whether writes carry a session and a sequence number.

    Without them no write is resent: it might be applied twice.
    """
    transient_errors: tuple[str, ...] = ()
    """Error codes of transient refusals.

    They are definite, so the refused command may be sent again. It goes where a `MOVED` says, and the next
    operation begins at home.
    """
    reads: tuple[Reads, ...] = ("linearizable",)
    protocol: str = "RESP"
    """The protocol's name on Locust's page."""
