"""How one member of a small protocol's group is configured (runtime/hosted), and its `GET /status`.

The configuration is one JSON file, the same for all members; which of them a process is, it learns from
`--member`, else from the environment variable `POD_NAME`.
"""

from typing import Any

import msgspec

from .member import MemberStatus, PeerAddress


class GroupMember(PeerAddress, frozen=True, rename="camel", kw_only=True):
    """One member, and its part in the protocol."""

    role: str
    """`proposer`, `acceptor` or `learner` of a PaxosGroup."""


class GroupConfig(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """The settings of one group, as `faultlab-node paxos --config FILE` reads them."""

    cluster: str
    """The group's name: members of another one are turned away."""
    members: tuple[GroupMember, ...]
    data_dir: str = "/data"
    """Each member has a directory of its own in it."""
    tick_ms: int = 10
    """By which the protocol measures its patience."""
    peer_key_file: str | None = None
    """The key by which members prove themselves to each other; None: no proof is asked for."""
    break_rule: str | None = None
    """Tests of the lab only: a guard that is switched off."""
    seed: int | None = None
    """Seeds the protocol's chance; None draws one from the system and logs it."""


class GroupStatus(MemberStatus, frozen=True, rename="camel", kw_only=True):
    """`GET /status` of a member of a group."""

    cluster: str
    latest: str = ""
    """The message of the member's latest event."""
    shows: dict[str, Any] = msgspec.field(default_factory=dict)
    """The protocol's own counters, if any."""
