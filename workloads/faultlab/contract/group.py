"""How one member of a small protocol's group is configured (runtime/hosted), and its `GET /status`.

The configuration is one JSON file, the same for all members; which of them a process is, it learns from
`--member`, else from the environment variable `POD_NAME`.
"""

from typing import Any

import msgspec

from .member import MemberStatus, PeerAddress


class GroupMember(PeerAddress, frozen=True, rename="camel", kw_only=True):
    """One member, and its role in the protocol."""

    role: str
    """`proposer`, `acceptor` or `learner` of a PaxosGroup."""


class GroupConfig(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """The settings of one group, as `faultlab-node paxos --config FILE` reads them."""

    cluster: str
    """The group's name; peers from another group are rejected."""
    members: tuple[GroupMember, ...]
    data_dir: str = "/data"
    """Each member has a directory of its own in it."""
    tick_ms: int = 10
    """The interval between ticks, by which the protocol measures timeouts."""
    peer_key_file: str | None = None
    """The key that authenticates members to each other; None disables authentication."""
    break_rule: str | None = None
    """A safety rule that all members break, for tests."""
    seed: int | None = None
    """Seeds the protocol's random numbers; None draws a seed and logs it."""
    settings: dict[str, Any] = {}
    """The protocol's own settings."""
    member_rules: dict[str, str] = {}
    """The rule that a single member breaks instead of `break_rule`, by member, for tests."""
    logical_clocks: bool = False
    """Whether messages and events carry logical clocks."""


class GroupStatus(MemberStatus, frozen=True, rename="camel", kw_only=True):
    """`GET /status` of a member of a group."""

    cluster: str
    latest: str = ""
    """The message of the member's latest event."""
    shows: dict[str, Any] = msgspec.field(default_factory=dict)
    """The protocol's own counters, if any."""
