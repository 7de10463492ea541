"""The failover agents' reports to each other, their observations of their servers, and their actions."""

from typing import Literal

import msgspec

Role = Literal["replica", "candidate", "leader"]


class Epoch(msgspec.Struct, frozen=True):
    """One leader's section of a log, like a line in PostgreSQL's timeline history, but with a unique name."""

    term: int
    leader: str
    start: int
    """The end of the log when the leader was promoted."""


History = tuple[Epoch, ...]


class Server(msgspec.Struct, frozen=True):
    """A running server, as its failover agent sees it."""

    history: History
    """The history of the leader whose log this server's log is a prefix of. It is stored with the log."""
    lsn: int
    primary: bool = False
    attached: bool = False
    """Whether it is set to stream from the last leader of `history`."""
    streaming: bool = False
    settled: bool = False
    """Whether it is a detached standby that has replayed all it has, so that `lsn` stays as it is."""

    @property
    def written(self) -> History:
        """The epochs of which the server has any records."""
        return tuple(epoch for epoch in self.history if epoch.start < self.lsn)

    @property
    def position(self) -> tuple[int, int]:
        """The (term, LSN) by which logs are ranked: a later leader's log is ahead, and then the longer."""
        return max((epoch.term for epoch in self.written), default=0), self.lsn


class DurableState(msgspec.Struct, frozen=True):
    """A failover agent's promises. They are on disk before anybody hears of them."""

    term: int = 0
    backs: str | None = None
    """The member that it voted for or follows in `term`."""
    suspects: tuple[str, ...] = ()
    """The members that may be leading: the last leader that it followed, and those it voted for since."""


class Report(msgspec.Struct, frozen=True):
    """The only message: each agent sends its state to all others, several times a second."""

    member: str
    role: Role
    kept: DurableState
    """The sender's durable state."""
    server: Server | None
    """None while the server is down."""
    empty: bool
    """Whether the member has no data at all."""
    silence_s: float
    """The time since it last heard the member that it backs."""
    beat: float
    """The sender's clock."""
    echo: float | None
    """The latest `beat` of the member that it backs."""


class Create(msgspec.Struct, frozen=True):
    """Create a new, empty database."""


class Clone(msgspec.Struct, frozen=True):
    """Replace the data and its history by a copy of this primary's."""

    leader: str


class Follow(msgspec.Struct, frozen=True):
    """Store the history, then stream from its last leader, for as long as that one leads in that term."""

    history: History


class Detach(msgspec.Struct, frozen=True):
    """Stop streaming."""


class Promote(msgspec.Struct, frozen=True):
    """Store the history, then become the primary."""

    history: History


Action = Create | Clone | Follow | Detach | Promote
