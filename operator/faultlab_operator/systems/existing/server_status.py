"""The status that a server reports, before it is mapped to member names."""

from typing import NamedTuple


class Login(NamedTuple):
    """A user and its password."""

    name: str
    password: str


class Shard(NamedTuple):
    """A member's shard in a store with several shards, as that member sees it."""

    name: str | None
    """The shard's name; None for a member that has no share of the keys."""
    total: int
    """The number of shards."""


class ServerStatus(NamedTuple):
    """What one server reports about itself. `role` uses the server's own terms."""

    program: str
    """`redis`, `valkey`, `etcd` or `postgres`."""
    version: str
    role: str
    leads: bool
    group: str
    """An identifier shared by a leader and its followers; empty if this server follows nobody."""
    ready: bool
    applied_index: int | None = None
    term: int | None = None
    shard: Shard | None = None
