"""What a DiskFault with `loseUnsynced` dropped, and which files it had to leave alone."""

import msgspec


class FileLeftAlone(msgspec.Struct, frozen=True, rename="camel"):
    """A file that may hold data, and of which the lab dropped nothing."""

    path: str
    """The path as the container names it. It is the user's text."""
    reason: str
    """`mapped`, `ioUring`, `unreadable` or `outsidePath`; a later release may add others."""


class PowerFailure(msgspec.Struct, frozen=True, rename="camel"):
    """The totals of one pod, over all restarts of its container."""

    pod: str
    crashes: int = 0
    dropped_writes: int = 0
    dropped_bytes: int = 0
    unfollowed: tuple[FileLeftAlone, ...] = ()
    """The first few of the files that the lab left alone."""
