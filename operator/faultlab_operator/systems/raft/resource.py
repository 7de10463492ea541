"""RaftCluster: a replicated key-value store under Raft, one pod a member."""

from typing import Annotated, ClassVar, Final, Literal

from pydantic import Field

from faultlab.contract.member import RaftSettings
from faultlab_kube.quantities import parse_quantity
from faultlab_operator.resources.base import (
    NO_LOAD_SUFFIX_RULE,
    Column,
    Model,
    Resource,
    Rule,
    StatusName,
    build_system_name_rules,
)
from faultlab_operator.resources.containers import Image, Resources, SecretName
from faultlab_operator.resources.duration import Duration, get_cel_pattern
from faultlab_operator.resources.group import LogicalClocks
from faultlab_operator.resources.quantity import Quantity
from faultlab_operator.resources.scheduling import Scheduling
from faultlab_operator.resources.system import SYSTEM_COLUMNS, LocatedMember, SystemStatus

DEFAULT_LOG_BYTES: Final = 64 * 2**20
VOLUME_TO_LOG_RATIO: Final = 8
"""The volume must be this many times the log's growth between two snapshots.

If snapshots are late, the log grows to four times that before writes are refused. The other half of the
volume is for two stored snapshots and an incoming one.
"""


def _cel_are_durations(*names: str) -> str:
    """Returns a CEL expression that is true if these durations are well-formed.

    Another rule reports if not.
    """
    return " && ".join(f"self.{name}.matches('{get_cel_pattern()}')" for name in names)


class Storage(Model):
    """The volume under a member's log."""

    size: Quantity = Field(default="256Mi", description="Size of each member's volume claim.")
    storage_class_name: str | None = Field(
        default=None, max_length=253, description="Defaults to the cluster's default storage class."
    )


class Snapshot(Model):
    """When a member puts what it holds into a snapshot and drops the log before it."""

    log_size: Quantity | None = Field(
        default=None,
        description="Log growth between two snapshots. Defaults to 64Mi or an eighth of storage.size, "
        "whichever is less. A snapshot comes earlier if the log would not fit into the memory limit.",
    )


class ClientAuth(Model):
    """Client authentication: users, their passwords and what each may read and write."""

    secret_name: SecretName = Field(
        description="A Secret in this namespace with the label `faultlab.dev/load: enabled`, whose key "
        "`users.json` contains "
        '{"users": [{"name", "passwordSha256", "rules": [{"prefix", "access": "read|write|all"}]}]}.'
    )


class Testing(Model):
    """For testing the lab: disables a safety rule, to verify that the violation is detected."""

    break_rule: Literal["staleReads", "commitWithoutMajority", "forgetVote"] | None = Field(
        default=None,
        description="Disables one safety rule of the protocol. staleReads: a leader answers reads without "
        "asking a majority (no ReadIndex). commitWithoutMajority: an entry counts as committed "
        "once the leader has it. forgetVote: a member grants any vote in its current term.",
    )


class RaftClusterSpec(Scheduling):
    """The desired state of a Raft cluster."""

    replicas: int = Field(
        default=3,
        ge=1,
        le=9,
        description="The number of members: odd, from 1 to 9. Can be changed while the cluster is serving: "
        "new members catch up before they vote, and a leader transfers leadership before it is "
        "removed.",
    )
    election_timeout: Duration = Field(
        default=Duration("500ms"),
        description="A follower without contact to a leader starts an election after a random time between "
        "this and twice this.",
    )
    heartbeat_interval: Duration = Field(
        default=Duration("50ms"),
        description="How often an idle leader contacts its followers; at most a third of electionTimeout.",
    )
    reads: Literal["linearizable", "lease", "follower", "stale"] = Field(
        default="linearizable",
        description="linearizable: reads see every write that was acknowledged before them; the leader "
        "asks a majority first. lease: the same guarantee, based on the leader's clock, as "
        "long as no clock drifts by more than maxClockDriftPercent. follower: the same "
        "guarantee, served by any member once it has applied what the leader had committed. "
        "stale: any member answers from memory, and the history is checked against that weaker "
        "model.",
    )
    max_clock_drift_percent: int = Field(
        default=10,
        ge=0,
        le=50,
        description="The maximum drift between members' clocks; with `reads: lease`, leases are shortened "
        "by it.",
    )
    on_follower: Literal["forward", "redirect"] = Field(
        default="forward",
        description="What a follower does with a client's command: forward it to the leader, or answer "
        "-MOVED with the leader's address.",
    )
    pre_vote: bool = Field(
        default=True, description="Check that an election can be won before starting it (Pre-Vote)."
    )
    check_quorum: bool = Field(
        default=True,
        description="A leader that has no contact with a majority for an election timeout steps down. "
        "`reads: lease` needs it.",
    )
    leader_priority: dict[str, Annotated[int, Field(ge=0, le=100)]] = Field(
        default_factory=dict,
        max_length=9,
        description="By member name, 0 to 100: a leader hands over to a member of higher priority once that "
        "has caught up and can win an election. The default is 0.",
    )
    max_uncommitted: Quantity = Field(
        default="64Mi",
        description="The maximum size of a leader's uncommitted writes; further writes are refused with "
        "-BUSY. Each write counts with 160 bytes of overhead.",
    )
    snapshot: Snapshot = Field(default_factory=Snapshot)
    client_auth: ClientAuth | None = Field(
        default=None,
        description="Client authentication. If omitted, every client has full access. The Secret is read "
        "again when it changes.",
    )
    logical_clocks: LogicalClocks = None
    image: Image | None = Field(
        default=None,
        description="The members' image; defaults to the operator's setting. A change is rolled out one "
        "member at a time.",
    )
    storage: Storage = Field(default_factory=Storage)
    resources: Resources = Field(default_factory=Resources)
    testing: Testing | None = Field(
        default=None, description="For testing the lab only; makes the system unsafe."
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "self.replicas % 2 == 1",
            "replicas must be odd: write 1, 3, 5, 7 or 9 (an even number adds a member but tolerates no "
            "further failure)",
        ),
        Rule(
            "self.storage == oldSelf.storage",
            "storage cannot be changed: delete this RaftCluster and create it again with the new storage",
        ),
        Rule(
            f"!({_cel_are_durations('heartbeatInterval', 'electionTimeout')}) || "
            "duration(self.heartbeatInterval) + duration(self.heartbeatInterval) + "
            "duration(self.heartbeatInterval) <= duration(self.electionTimeout)",
            "heartbeatInterval must be at most a third of electionTimeout, or followers campaign against a "
            "healthy leader: write for example electionTimeout: 500ms with heartbeatInterval: 50ms",
        ),
        Rule(
            f"!({_cel_are_durations('heartbeatInterval', 'electionTimeout')}) || "
            "(duration(self.heartbeatInterval) >= duration('5ms') && "
            "duration(self.electionTimeout) <= duration('60s'))",
            "heartbeatInterval must be at least 5ms and electionTimeout at most 60s: write for example "
            "electionTimeout: 500ms with heartbeatInterval: 50ms",
        ),
        Rule(
            "self.reads != 'lease' || self.checkQuorum",
            "reads: lease needs checkQuorum: true (a leader without a majority must notice): write "
            "checkQuorum: true, or reads: linearizable",
        ),
        Rule(
            "self.leaderPriority.all(member, member.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?-[0-8]$'))",
            "leaderPriority is keyed by member name, which is the cluster's name, '-' and a number from 0 "
            "to 8: write for example leaderPriority: {demo-0: 10}",
        ),
    )

    def build_settings(self) -> RaftSettings:
        """Returns the fields that reach the protocol, in pods and in the simulation."""
        return RaftSettings(
            reads=self.reads,
            max_clock_drift_percent=self.max_clock_drift_percent,
            on_follower=self.on_follower,
            pre_vote=self.pre_vote,
            check_quorum=self.check_quorum,
            priorities=self.leader_priority,
            snapshot_log_bytes=self.compute_snapshot_log_bytes(),
            max_uncommitted_bytes=int(parse_quantity(self.max_uncommitted)),
        )

    def compute_snapshot_log_bytes(self) -> int:
        """Returns the log size that triggers a snapshot. The default is capped to fit the volume."""
        if self.snapshot.log_size is not None:
            return int(parse_quantity(self.snapshot.log_size))
        return min(DEFAULT_LOG_BYTES, int(parse_quantity(self.storage.size)) // VOLUME_TO_LOG_RATIO)


class MemberStatus(LocatedMember):
    """One member as the operator last saw it."""

    id: str | None = Field(
        default=None,
        max_length=96,
        description="Its id in the configuration, never reused: `name`, or `name#N` for a member that "
        "joined later.",
    )
    part: Literal["voter", "joining", "leaving", "none"] | None = Field(
        default=None,
        description="voter: counts towards the quorum. joining: a learner that is catching up. leaving: "
        "still votes until the current change completes. none: not in the configuration.",
    )
    reachable: bool = Field(description="Whether the operator reached its admin port at the last poll.")
    ready: bool = Field(default=False, description="Its log is replayed and it knows a leader.")
    role: str | None = Field(
        default=None, max_length=32, description="The role that it reports, such as leader or follower."
    )
    term: int | None = Field(default=None, ge=0, description="The term that it reports.")
    leader: str | None = Field(default=None, max_length=63, description="Whom it follows.")


class ConfigurationMember(Model):
    """A member of a configuration."""

    name: StatusName = Field(description="The member's pod.")
    id: str = Field(max_length=96, description="Its id in the configuration, never reused.")


class Configuration(Model):
    """The membership according to the leader's log."""

    index: int = Field(ge=0, description="The index of its log entry; 0 for the initial configuration.")
    voters: list[ConfigurationMember] = Field(
        default_factory=list, max_length=16, description="The members that count towards the quorum."
    )
    outgoing: list[ConfigurationMember] = Field(
        default_factory=list,
        max_length=16,
        description="During joint consensus: the previous voters, whose majority is also required.",
    )
    learners: list[ConfigurationMember] = Field(
        default_factory=list, max_length=16, description="The members that get the log and do not vote."
    )
    joint: bool = Field(default=False, description="A change of voters is under way.")


class RaftClusterStatus(SystemStatus):
    """The observed state of a Raft cluster."""

    replicas: int | None = Field(default=None, ge=0, description="Member pods that exist.")
    ready_replicas: int | None = Field(default=None, ge=0, description="Members that are ready.")
    updated_replicas: int | None = Field(default=None, ge=0, description="Members that run the current spec.")
    ready_members: str | None = Field(
        default=None, max_length=16, description="As `kubectl get` shows it: 5/5."
    )
    selector: str | None = Field(
        default=None, max_length=512, description="Label selector of the member pods."
    )
    leader: str | None = Field(
        default=None, max_length=63, description="The leader of the highest term that a member reports."
    )
    term: int | None = Field(default=None, ge=0, description="The highest term that a member reports.")
    members: list[MemberStatus] = Field(
        default_factory=list, max_length=16, description="The members as the operator last saw them."
    )
    initial_replicas: int | None = Field(
        default=None,
        ge=1,
        le=9,
        description="The initial number of members; a member that has never started bootstraps with it.",
    )
    configuration: Configuration | None = Field(
        default=None, description="The configuration of the last leader that the operator saw."
    )
    voters: int | None = Field(default=None, ge=0, description="Members that decide.")
    learners: int | None = Field(default=None, ge=0, description="Members still catching up with the log.")


class RaftCluster(Resource):
    """A replicated key-value store under Raft that Redis clients can talk to."""

    kind_name: ClassVar[str] = "RaftCluster"
    plural: ClassVar[str] = "raftclusters"
    short_names: ClassVar[tuple[str, ...]] = ("raft", "rafts")
    columns: ClassVar[tuple[Column, ...]] = (
        Column(
            "Ready", '.status.conditions[?(@.type=="Ready")].status', description="All members are ready."
        ),
        Column("Leader", ".status.leader", description="The member that leads the highest term."),
        Column("Term", ".status.term", "integer", "The highest term known."),
        Column("Members", ".status.readyMembers", description="Ready members out of the desired number."),
        Column("Voters", ".status.voters", "integer", "Members that decide.", wide=True),
        Column("Learners", ".status.learners", "integer", "Members that have no vote yet.", wide=True),
        Column(
            "Membership",
            '.status.conditions[?(@.type=="MembershipSettled")].reason',
            description="The membership change in progress.",
            wide=True,
        ),
        Column(
            "Updated", ".status.updatedReplicas", "integer", "Members that run the current spec.", wide=True
        ),
        Column("Reads", ".spec.reads", description="What reads promise.", wide=True),
        *SYSTEM_COLUMNS,
    )
    scale: ClassVar[dict[str, str] | None] = {
        "specReplicasPath": ".spec.replicas",
        "statusReplicasPath": ".status.replicas",
        "labelSelectorPath": ".status.selector",
    }
    root_rules: ClassVar[tuple[Rule, ...]] = (
        *build_system_name_rules(52),
        NO_LOAD_SUFFIX_RULE,
        Rule(
            "!has(self.spec) || !has(self.spec.leaderPriority) || "
            "self.spec.leaderPriority.all(member, member.startsWith(self.metadata.name + '-'))",
            "leaderPriority names a member of another cluster: members are called metadata.name, '-' and a "
            "number",
        ),
    )

    spec: RaftClusterSpec = Field(default_factory=RaftClusterSpec)
    status: RaftClusterStatus = Field(default_factory=RaftClusterStatus)
