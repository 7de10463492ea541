"""The settings, status and admin command of the failover agent beside each PostgreSQL server of a
ReplicatedStore.
"""

from typing import Final, Literal

import msgspec

from .group import GroupStatus

FailoverMode = Literal["none", "timeout", "quorum", "fenced"]

UNREPLICATED: Final = "UNKNOWN the wait for a replica was cancelled: committed, but perhaps not replicated"
"""The `error` of such a write in a history. Checks compare with it, so it is never reworded."""


class FailoverAgentSettings(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """`GroupConfig.settings` of `faultlab-node failover-agent`."""

    mode: FailoverMode = "none"
    after_ms: int = 3000
    """How long a leader must be silent before it is replaced."""
    acks: int = 0
    """The number of replicas that a commit waits for."""
    retry_ms: int = 500
    """The server's `wal_retrieve_retry_interval`."""
    run_dir: str = "/tmp"
    """The directory that the failover agent shares with its server: socket, orders and lease."""

    @property
    def by_majority(self) -> bool:
        """Whether a leader needs a majority, to be elected and to go on."""
        return self.mode in ("quorum", "fenced")


class Fence(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The members whose pods must be ended before the winner of `term` is promoted.

    A failover agent requests this in its status. `POST /fenced` with the same document says that it is done.
    """

    term: int
    members: tuple[str, ...]


class Progress(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    """What the lab's page draws of a server: `picture` in its agent's status and in `ReplicaState` events."""

    writes: int | None = None
    """The write transactions in its log, committed or not."""
    epoch: str | None = None
    """`TERM/LEADER` of the last section of the server's log."""
    parent: str | None = None
    """`TERM/LEADER` of the section before that."""
    writes_at_promotion: int | None = None
    """The number of writes when this primary was promoted.

    Up to there its log is that of `parent`. None for a replica.
    """


class FailoverAgentStatus(GroupStatus, frozen=True, rename="camel", kw_only=True):
    """`GET /status` of a failover agent.

    `version` is the server's, and `applied_index` its log position in bytes.
    """

    fence: Fence | None = None

    def urgent_fields(self) -> tuple[object, ...]:
        """Adds the request for fencing, which a failover waits for."""
        return *super().urgent_fields(), self.fence
