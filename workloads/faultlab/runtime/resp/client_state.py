"""Per-connection client state: protocol version, login, open transaction and watched keys."""

import time

from .acl import DEFAULT_USER, Permissions
from .transaction import Transaction


class ClientState:
    """One client's settings on one connection."""

    def __init__(self) -> None:
        self.id = 0
        self.peer = ""
        """The client's address, HOST:PORT."""
        self.local = ""
        """The address that it has connected to."""
        self.began_s = time.monotonic()
        self.quitting = False
        self.failed_logins = 0
        self.reset()

    def reset(self) -> None:
        """Restores the settings of a new connection: RESP2, no name, no login, no transaction, no watches."""
        self.resp3 = False
        self.meta = False
        """Whether each reply comes with the member and the term that answered (`CLIENT META ON`)."""
        self.name = b""
        self.library = b""
        self.library_version = b""
        self.user: Permissions | None = None
        """The logged-in user, if a login is required."""
        self.transaction: Transaction | None = None
        """The open transaction, between MULTI and EXEC."""
        self.watches: list[tuple[bytes, int]] = []
        """The keys that the next transaction watches, each with the system's result for its WATCH."""

    def describe(self) -> str:
        """Returns the line of `CLIENT INFO`, with constants for the fields that are not tracked here."""
        age_s = int(time.monotonic() - self.began_s)
        return (
            f"id={self.id} addr={self.peer} laddr={self.local} fd=-1 name={_decode_name(self.name)} "
            f"age={age_s}"
            " idle=0 flags=N db=0 sub=0 psub=0 multi=-1 qbuf=0 qbuf-free=0 argv-mem=0 obl=0 oll=0 omem=0"
            " tot-mem=0 events=r cmd=client redir=-1"
            f" user={self.user.name if self.user is not None else DEFAULT_USER}"
            f" resp={3 if self.resp3 else 2} meta={'on' if self.meta else 'off'}"
            f" lib-name={_decode_name(self.library)} lib-ver={_decode_name(self.library_version)}\n"
        )


def _decode_name(name: bytes) -> str:
    """Decodes a name as UTF-8, and replaces invalid bytes."""
    return name.decode("utf-8", "replace")
