"""The settings of one core. Time is in ticks, whose length the host chooses."""

from faultlab.contract.member import RaftSettings
from faultlab.systems.raft.core.messages import NodeId
from faultlab.systems.raft.rules import Rule


class CoreConfig(RaftSettings, frozen=True, kw_only=True):
    """The settings of one member's core. All members of a cluster have the same settings, except for `id`."""

    id: NodeId
    election_ticks: int
    """A follower campaigns after a random number of ticks in [election_ticks, 2 * election_ticks)."""
    heartbeat_ticks: int
    """Ticks between a leader's heartbeats; less than election_ticks."""
    votes_unconfigured: bool = True
    """Whether to grant votes before knowing a configuration. A host that promotes only caught-up members
    (membership.py) turns this off, so that a member that lost its data cannot help elect anybody."""
    tick_ns: int = 10_000_000
    """The length of a tick, which converts election_ticks into the lease duration."""
    max_inflight_messages: int = 64
    """The limit on unacknowledged appends with entries, per follower."""
    max_inflight_bytes: int = 16 * 1024 * 1024
    """The limit on unacknowledged payload bytes, per follower. One append is always allowed."""
    snapshot_chunk_bytes: int = 256 * 1024
    """Bytes of a snapshot file sent in one message."""
    max_inflight_chunks: int = 4
    """The limit on unacknowledged snapshot chunks, per follower."""
    max_entries_bytes_per_message: int = 512 * 1024
    """The limit on the payload bytes of one append. A larger entry is sent alone."""
    max_waiting_reads: int = 65536
    """The limit on reads that wait for confirmation. Beyond it `read_index` raises Busy."""
    max_committed_per_ready: int = 4096
    """The limit on committed entries in one Ready; the rest come with the next."""
    log_version: int = 1
    """The latest log format version that the host's state machine supports. The core only exchanges versions
    with its peers; the host acts on them (version_gate.py)."""
    break_rule: Rule | None = None
    """A deliberate bug for teaching: the rule of Raft that is switched off (rules.py)."""

    def __post_init__(self) -> None:
        if not 0 < self.heartbeat_ticks < self.election_ticks:
            raise ValueError(
                f"heartbeat_ticks {self.heartbeat_ticks} must be at least 1 and less than"
                f" election_ticks {self.election_ticks}"
            )
        self.check_settings()
        for name in (
            "tick_ns",
            "max_inflight_messages",
            "max_inflight_bytes",
            "snapshot_chunk_bytes",
            "max_inflight_chunks",
            "max_entries_bytes_per_message",
            "max_waiting_reads",
            "max_committed_per_ready",
        ):
            if getattr(self, name) < 1:
                raise ValueError(f"{name} {getattr(self, name)} must be at least 1")
