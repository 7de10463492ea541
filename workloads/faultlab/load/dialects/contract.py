"""What a dialect is: how workloads' commands reach one kind of store, and what its answers prove.

Workloads ask in the words of Redis (`GET key`), whatever the members speak. A dialect translates, sends each
command at most once, and says definitely whether something may have happened. It knows nothing of histories.
"""

from collections.abc import Callable
from typing import Any, Final, NamedTuple, Protocol

from faultlab.contract.load import LoadConfig, Reads
from faultlab.contract.member import PeerAddress
from faultlab.load.login import Login


class ClientError(Exception):
    """What can go wrong with one command."""


class NotSent(ClientError):
    """Nothing was sent: the connection could not be made. The operation certainly did not happen."""


class Unanswered(NotSent):
    """The member took the connection and then closed it, or said nothing, before anything was asked for."""


class NotAsSaid(NotSent):
    """The member is not what the load was told, or wants another login. Asking again is no use."""


WANTS_LOGIN: Final = (
    "wants a login: name a Secret with username and password in the load's clientAuth, or in the "
    "ExistingSystem's credentials"
)
REFUSES_LOGIN: Final = "refuses the login: correct username and password in its Secret"


class Gone(NotSent):
    """Nobody knows the member's name: it is being made anew, or there is none any more."""


class Indefinite(ClientError):
    """It was sent, at least in part, and no answer came: it may have happened or may yet."""


class Reply(NamedTuple):
    """An answer, with the member and the term that it names, where it does."""

    value: Any
    """As hiredis parses what Redis would say: bytes, int, None, a list of them, or a ReplyError. After that
    it certainly did not happen, unless the error's code is `UNKNOWN`."""
    member: str | None = None
    term: int | None = None


class Connected(Protocol):
    """A way to one member."""

    def request(self, command: tuple[str, ...], timeout_s: float) -> Reply:
        """Sends it once; raises Indefinite, and then the way is closed."""
        ...

    def close(self) -> None: ...


Connect = Callable[[PeerAddress, float], Connected]
"""Makes a way to a member within so many seconds; raises NotSent."""


class Guide(Protocol):
    """Knows whom one client sends to, where that is not the member that it is at home at."""

    def whom(self, home: PeerAddress) -> PeerAddress:
        """One of the load's members. Takes a bounded time and raises nothing."""
        ...

    def close(self) -> None: ...


class Dialect(NamedTuple):
    """What the load has to know of one kind of store."""

    operations: tuple[str, ...]
    """Of a LoadTest's `mix`."""
    connect: Callable[[LoadConfig, Login | None], Connect]
    guide: Callable[[LoadConfig, Connect], Guide] | None = None
    """For each client its own. None: clients send to where they are at home, or are redirected."""
    sessions: bool = False
    """Whether writes have a session and a number. Without, none is sent twice: it might be applied twice."""
    sent_again: tuple[str, ...] = ()
    """Codes of refusals that are soon over. They are definite, so whatever met one may be sent again; it goes
    where a `MOVED` says, and the next operation begins at home."""
    reads: tuple[Reads, ...] = ("linearizable",)
    protocol: str = "RESP"
    """As Locust's page calls it."""
