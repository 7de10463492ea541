"""The exceptions of this package, all derived from `RaftError`."""


class RaftError(Exception):
    """The base class of this package's exceptions."""


class NotLeader(RaftError):
    """This member does not lead, so nothing happened; `leader` is whom it follows, None if unknown."""

    def __init__(self, leader: str | None) -> None:
        super().__init__(
            f"this member does not lead; ask {leader}" if leader else "this member knows no leader; try again"
        )
        self.leader = leader


class Busy(RaftError):
    """A limit is reached (uncommitted bytes, waiting reads), so nothing happened. Try again later."""


class MalformedMessage(RaftError):
    """A peer sent something that no correct member sends. Drop it, and close the connection."""


class BadState(RaftError):
    """The member's state is inconsistent, or its leader contradicts a committed entry. It must exit.

    At start-up this means that the member's data is unusable (EXIT_DATA).
    """


class NewerVersion(RaftError):
    """The log or a snapshot needs a newer version of this program.

    The member must exit; its data is intact.
    """


class UnsuitableTarget(RaftError):
    """The leadership cannot be handed over to this member; nothing happened."""
