"""The exceptions of this package, all derived from `RaftError`."""


class RaftError(Exception):
    """Anything that the Raft package refuses."""


class NotLeader(RaftError):
    """This member does not lead, so nothing happened; `leader` is whom it follows, None if unknown."""

    def __init__(self, leader: str | None) -> None:
        super().__init__(
            f"this member does not lead; ask {leader}" if leader else "this member knows no leader; try again"
        )
        self.leader = leader


class Busy(RaftError):
    """A bound is reached (uncommitted bytes, waiting reads), so nothing happened; try again later."""


class MalformedMessage(RaftError):
    """Bytes or a message from a peer that no correct member sends; drop it, close its connection."""


class BadState(RaftError):
    """The member's state is inconsistent, or its leader contradicts a committed entry. It must exit.

    At a start its data is as good as lost (EXIT_DATA)."""


class NewerVersion(RaftError):
    """The log or a snapshot holds what only a newer version of this program knows: this one must end, and its
    data is whole."""


class UnsuitableTarget(RaftError):
    """The leadership cannot be handed over to this member; nothing happened."""
