"""Members' status and events, and the configuration and admin commands of a RaftCluster member.

The configuration is one JSON file, the same for all members of a cluster (a ConfigMap); which of
them a process is, it learns from `--member`, else from the environment variable `POD_NAME`.
"""

from typing import Any, Literal

import msgspec

from faultlab.contract.addresses import strip_host_brackets
from faultlab.contract.clocks import Stamp

RaftRole = Literal["follower", "preCandidate", "candidate", "leader"]


ReadMode = Literal["linearizable", "lease", "follower", "stale"]

EXIT_CONFIG = 2
"""A member refuses its configuration or its command line."""
EXIT_DATA = 65
"""EX_DATAERR of sysexits.h: a member's acknowledged state is missing or corrupt.

Starting it again does not help: it has to be replaced (`POST /membership` with `replace`)."""

MEMORY_LIMIT_VARIABLE = "FAULTLAB_MEMORY_LIMIT"
"""The environment variable with a store's memory limit in bytes."""

EXPIRED_HEADER = "X-Faultlab-Expired"
"""On `/events`: the highest id of the events that were delivered long ago, and have been dropped since."""
KEY_HEADER = "X-Faultlab-Key"
"""On POSTs to the admin port of a cluster with a peer key: the hex digits of
HMAC-SHA256(key, "admin " + cluster)."""


class PeerAddress(msgspec.Struct, frozen=True, rename="camel"):
    """One member's name and the host name or address under which the others and clients reach it."""

    name: str
    host: str
    client_port: int = 7000
    peer_port: int = 7001
    admin_port: int = 7002
    id: str | None = None
    """`name#N` for a member that joined a running cluster; None for an initial member, whose id is its
    name."""

    def __post_init__(self) -> None:
        msgspec.structs.force_setattr(self, "host", strip_host_brackets(self.host))


class RaftSettings(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    """The settings of a RaftCluster that reach the protocol unchanged.

    The members' `RaftConfig`, the core's `CoreConfig` and the simulator's `Options` all inherit these fields.
    The two timers are not among them, because each of the three has its own unit of time.
    """

    reads: ReadMode = "linearizable"
    """`linearizable`: the leader asks a majority first (ReadIndex). `lease`: it answers at once while its
    lease lasts, which needs clocks that drift by less than `max_clock_drift_percent`. `follower`: any
    member answers, after asking the leader how far it must have applied. `stale`: any member, at once."""
    on_follower: Literal["forward", "redirect"] = "forward"
    pre_vote: bool = True
    """Ask whether an election could be won before raising the term for it (thesis, 9.6)."""
    check_quorum: bool = True
    """A leader that has not heard from a majority for an election timeout steps down (thesis, 6.2)."""
    max_clock_drift_percent: int = 10
    """How much faster one member's clock may run than another's; shortens the leases of `reads: lease`."""
    priorities: dict[str, int] = {}
    """The members' priorities by name.

    A leader hands over to a member of higher priority that has caught up, and members of lower priority
    campaign later. The default is 0.
    """
    snapshot_log_bytes: int = 64 * 1024 * 1024
    """The log growth that triggers a snapshot and log compaction."""
    max_uncommitted_bytes: int = 64 * 1024 * 1024
    """The limit on uncommitted entries, each counted as its payload plus ENTRY_OVERHEAD_BYTES (core/log.py).
    Further writes are refused with -BUSY. One batch is always accepted when nothing is pending."""

    def get_settings(self) -> dict[str, Any]:
        """Returns the fields of this base class, as keyword arguments for any of its subclasses."""
        return {name: getattr(self, name) for name in RaftSettings.__struct_fields__}

    def check_settings(self) -> None:
        """Raises ValueError for an invalid drift or size, or for lease reads without `check_quorum`."""
        if not 0 <= self.max_clock_drift_percent < 100:
            raise ValueError(
                f"maxClockDriftPercent is {self.max_clock_drift_percent}; it must be from 0 to 99"
            )
        if self.reads == "lease" and not self.check_quorum:
            raise ValueError(
                "reads: lease needs checkQuorum: without it a leader cut off would keep its lease"
            )
        for name, value in (
            ("snapshotLogBytes", self.snapshot_log_bytes),
            ("maxUncommittedBytes", self.max_uncommitted_bytes),
        ):
            if value < 1:
                raise ValueError(f"{name} is {value}; it must be at least 1")


class RaftConfig(RaftSettings, frozen=True, rename="camel", forbid_unknown_fields=True):
    """The settings of one Raft cluster, as `faultlab-node raft --config FILE` reads them."""

    cluster: str
    members: tuple[PeerAddress, ...]
    """The voters of a new cluster. In a running cluster the log takes precedence, and a member reads only its
    own ports and id here."""
    data_dir: str = "/data"
    """Each id has a directory of its own in it."""
    initial_state: Literal["new", "existing"] = "existing"
    """`existing`: the cluster may have served already, so a member whose directory is empty may have lost its
    data, and must not start under its old id. `new`: such a member bootstraps the cluster."""
    election_timeout_ms: int = 500
    """A follower waits between this and twice this, at random, before it campaigns."""
    heartbeat_interval_ms: int = 50
    peer_key_file: str | None = None
    """The key that authenticates peers and admin POST requests; None disables authentication."""
    client_auth_file: str | None = None
    """Users, passwords and their permissions; None allows everything."""
    break_rule: str | None = None
    """Tests of the lab only: a guard that is switched off, one of raft/rules.py."""
    seed: int | None = None
    """Seeds the election jitter; None draws one from the system and logs it."""
    logical_clocks: bool = False
    """Whether messages and events carry logical clocks."""


class PeerProgress(msgspec.Struct, frozen=True, rename="camel"):
    """A leader's view of one follower."""

    match_index: int
    in_flight: int
    state: Literal["probe", "replicate", "snapshot"]
    learner: bool = False
    """Whether it is a non-voting member."""
    language: int | None = None
    """The log format version that it supports; 1 if it announces none, None if unknown."""


class MemberIdentity(msgspec.Struct, frozen=True, rename="camel"):
    """A member of a configuration: the name that people know, and the id that is never used again."""

    name: str
    id: str


class ConfigurationStatus(msgspec.Struct, frozen=True, rename="camel"):
    """The membership in the latest configuration of a member's log, committed or not."""

    index: int
    """The index of its entry; 0 for the configuration that the cluster began with."""
    voters: tuple[MemberIdentity, ...] = ()
    outgoing: tuple[MemberIdentity, ...] = ()
    """Not empty while a change is under way (joint consensus): the voters before it, whose majority
    is needed as well."""
    learners: tuple[MemberIdentity, ...] = ()


class MemberStatus(msgspec.Struct, frozen=True, rename="camel", kw_only=True):
    """The status fields common to all systems; a system adds its own in a subclass.

    The lab's own members serve it at `GET /status`; for other servers it is assembled from their replies.
    """

    system: str
    """The system that the member runs: `raft`, `paxos`, `redis`, `etcd`."""
    member: str
    version: str = ""
    role: str | None = None
    """The system's own name for the role; None if it has no roles."""
    term: int | None = None
    """The latest term that the member knows; it grows with each leader. None if the system has no terms."""
    leader: str | None = None
    """The leader according to this member, which may be itself."""
    ready: bool = False
    """Whether the member considers itself able to serve clients."""
    started_at: str = ""
    """RFC 3339, UTC; empty where it is not known."""
    applied_index: int | None = None
    """The member's replication position; it grows with every write."""

    @property
    def software(self) -> str:
        """The program and its version, for the verdict."""
        return f"{self.system} {self.version}"

    @property
    def shard(self) -> str | None:
        """The shard in which it leads or follows, if the system has a leader for each; None otherwise."""
        return None

    @property
    def leads(self) -> bool:
        """Whether the member takes itself for the leader; one that was cut off may be wrong for a while."""
        return self.leader == self.member

    def sample(self) -> dict[str, float]:
        """Returns the counters that a run records for its figures (docs/reference/checks.md)."""
        return {}

    def positions(self) -> dict[str, int]:
        """Returns how far the member has applied each replicated log that it holds, by the log's name."""
        return {} if self.applied_index is None else {"the log": self.applied_index}

    def urgent_fields(self) -> tuple[object, ...]:
        """Returns the fields whose change is reported at once; indexes change too often for that."""
        return self.role, self.term, self.leader, self.ready, self.started_at


class RaftStatus(MemberStatus, frozen=True, rename="camel", kw_only=True):
    """`GET /status` of a member of a RaftCluster."""

    system: Literal["raft"]
    cluster: str
    member: str
    role: RaftRole
    term: int
    leader: str | None
    commit_index: int
    applied_index: int
    last_index: int
    peers: dict[str, PeerProgress]
    """Other members' progress; empty unless this member leads."""
    version: str
    started_at: str
    """RFC 3339, UTC."""
    ready: bool = False
    """The log is replayed and a leader is known: what `/readyz` answers."""
    id: str = ""
    """`member`, or `member#N` of one that joined later."""
    configuration: ConfigurationStatus | None = None
    snapshot_index: int = 0
    """The last entry in the latest snapshot; 0 without one."""
    first_index: int = 1
    """The first entry in memory; a follower that lacks earlier ones gets a snapshot."""
    log_bytes: int = 0
    """The bytes of the log on disk."""
    language: int = 1
    """The log format version that this member supports."""
    language_needed: int = 1
    """The log format version needed to apply the log so far. While it is 1, the cluster can be rolled back to
    a program that knows only that version."""
    peer_bytes: int | None = None
    """The size of all messages received from peers since the start, without framing."""
    cpu_ms: float | None = None
    """The CPU time of the process."""
    digest: str = ""
    """A hash of the log up to `applied_index`."""

    def sample(self) -> dict[str, float]:
        """Returns the applied index and the costs so far. Only a leader also reports `lag` and `voters`."""
        counters: dict[str, float] = {"applied": self.applied_index}
        if self.peer_bytes is not None and self.cpu_ms is not None:
            counters |= {"peerBytes": self.peer_bytes, "cpuMs": self.cpu_ms}
        if self.leads and self.configuration is not None:
            counters["lag"] = max(
                [0, *(self.commit_index - peer.match_index for peer in self.peers.values())]
            )
            counters["voters"] = len({*self.configuration.voters, *self.configuration.outgoing})
        return counters

    def urgent_fields(self) -> tuple[object, ...]:
        """Adds the membership to the fields reported at once."""
        return *super().urgent_fields(), self.configuration


class TransferRequest(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """`POST /transfer`: transfers leadership to the named member, or to the best candidate."""

    to: str | None = None


class MembershipRequest(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """`POST /membership`: the complete desired set of voters. Idempotent."""

    members: tuple[PeerAddress, ...]
    """The voters, which are identified by name. An `id` in them is ignored."""
    replace: tuple[str, ...] = ()
    """The ids that have lost their data; an initial member's id is its name.

    Each is removed first, and then its name is added under a new id. An id that is no longer in the
    configuration needs nothing, so repeating a completed request does nothing.
    """


class TransferReply(msgspec.Struct, frozen=True, rename="camel"):
    """The reply to `POST /transfer`: 200 once another member leads; 409 if this member does not lead, or the
    transfer timed out."""

    leader: str | None
    """The leader according to this member; on 409, the one to ask."""


class MembershipReply(msgspec.Struct, frozen=True, rename="camel"):
    """The reply to `POST /membership`: 200 once the membership is reached, 202 until then. Repeat the
    request: what cannot be begun yet is not remembered."""

    reached: bool
    configuration: ConfigurationStatus
    waiting_for: str | None = None
    """A description of the pending step."""
    committed: bool = False
    """Whether `configuration` is committed.

    An uncommitted one may be lost with its leader, along with the ids that it assigned, so no member may
    start under them yet.
    """


Weight = Literal["alarm", "news", "detail", "checkpoint"]
"""The importance of an event. `alarm`: an invariant is violated. `news`: shown in live views. `detail`: shown
in files and reports. `checkpoint`: only for the judge; there are hundreds a minute."""


class MemberEvent(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    """One line of `GET /events` (the `data:` of a server-sent event whose `id:` is `id`).

    Types and what else they carry:

    - `Started`: a process began; ids start again at 1, `incarnation` tells processes apart.
    - `RoleChanged`: `role`, `term`.
    - `LeaderLost`: a follower stopped hearing its leader, or a leader its quorum (`detail` says which).
    - `ElectionStarted`: this member campaigns in `term`; `detail` is `preVote` or `vote`.
    - `LeaderElected`: this member has won `term`.
    - `LeaderKnown`: this member follows `leader` in `term`.
    - `Applied`: a checkpoint of the applied log: `index`, `term` of that entry, and `digest`, a hash
      chained over every applied entry, so that two members that applied different logs differ
      at every later equal index.
    - `ConfigurationChanged`: a configuration of `index` counts from now on; `detail` says who is in it.
    - `SnapshotTaken`: everything up to `index` is in a snapshot, on disk.
    - `SnapshotInstalled`: this member went on from a snapshot of its leader's that ends at `index`.
    - `SnapshotRefused`: what `leader` sent as its snapshot up to `index` is not what it had announced; this
      member asks for it again.
    - `LeadershipTransfer`: the leader hands over to `leader`; `detail` says why, or that it failed.
    - `InvariantViolated`: the core detected a broken invariant; `detail` says which and where.

    Every system with leaders emits `Started`, `RoleChanged`, `LeaderElected`, `LeaderKnown` and `LeaderLost`,
    which the lab itself understands. All others are between a system and its checks.
    """

    id: int
    member: str
    type: str
    term: int | None
    """None where the system has no terms."""
    wall_time: str
    """RFC 3339, UTC, with microseconds."""
    monotonic_ns: int
    incarnation: str
    role: str | None = None
    leader: str | None = None
    index: int | None = None
    digest: str | None = None
    detail: str | None = None
    """Free text. Programs read `facts`."""
    message: str = ""
    """A self-contained one-line description, written by the member."""
    weight: Weight = "news"
    clocks: Stamp | None = None
    """Only where the system has `logicalClocks`, and in the simulator."""
    facts: dict[str, Any] | None = None
    """What the event says, as data; read it with `faultlab.contract.facts.facts_of`."""
