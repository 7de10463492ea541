"""What a DiskFault with `loseUnsynced` dropped, and which files it had to leave alone."""

import msgspec


class FileLeftAlone(msgspec.Struct, frozen=True, rename="camel"):
    """A file whose writes or syncs the lab cannot see."""

    path: str
    """The path as the container names it. It is the user's text."""
    reason: str
    """`mapped`, `ioUring` or `unreadable`; a later release may add others."""


class PowerFailure(msgspec.Struct, frozen=True, rename="camel"):
    """The totals of one pod, over all restarts of its container."""

    pod: str
    crashes: int = 0
    dropped_writes: int = 0
    dropped_bytes: int = 0
    followed_none: bool = False
    """Whether it had files that the lab left alone, and no other that a crash could have damaged."""
    unfollowed: tuple[FileLeftAlone, ...] = ()
    """The first few of those files."""
