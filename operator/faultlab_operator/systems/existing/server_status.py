"""What a server says of itself, before members' names are put to it."""

from typing import NamedTuple


class Login(NamedTuple):
    """A user and its password."""

    name: str
    password: str


class Seen(NamedTuple):
    """One server's answer, in its own words."""

    version: str
    role: str
    leads: bool
    group: str
    """By which those that follow the same leader are known, and the leader itself with them; empty where this
    one follows nobody."""
    ready: bool
    applied_index: int | None = None
    term: int | None = None
