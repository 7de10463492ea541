"""ReplicatedStore: PostgreSQL with one leader and its replicas."""

from typing import ClassVar, Final, Literal

from pydantic import Field

from faultlab_operator.resources.base import Column, Model, Rule
from faultlab_operator.resources.containers import Image, ResourceList, Resources
from faultlab_operator.resources.duration import Duration
from faultlab_operator.resources.group import Group, GroupSpec, require_duration_between

SERVER_IMAGE: Final = "postgres:18-bookworm"


class Failover(Model):
    """How a leader is replaced. The failover agents beside the servers decide it among themselves."""

    mode: Literal["none", "timeout", "quorum", "fenced"] = Field(
        default="none",
        description="none: never; the leader resumes when it is back. timeout: the lowest-numbered of the "
        "replicas that hear each other, but not the leader, promotes itself, and the old leader keeps "
        "leading. quorum: a majority elects the member with the most log, and a leader without a majority "
        "stops before that. fenced: as quorum, and the old leader's pod is ended first.",
    )
    after: Duration = Field(
        default=Duration("3s"),
        description="How long the leader must be silent. With quorum and fenced, a leader without a majority "
        "stops after two thirds of it.",
    )

    rules: ClassVar[tuple[Rule, ...]] = (require_duration_between("after", "2s", "10m"),)


class Clients(Model):
    """How the clients of a LoadTest behave."""

    cancel_after: Duration = Field(
        default=Duration("0s"),
        description="Cancel a write after this time, as drivers with a query timeout do; 0s never does. It "
        "must be shorter than the load's operationTimeout to have an effect.",
    )
    wait_for_position: bool = Field(
        default=False,
        description="Read at a replica only once it has replayed the client's last write. Applies to loads "
        "with reads: serializable, which read at replicas.",
    )

    rules: ClassVar[tuple[Rule, ...]] = (require_duration_between("cancelAfter", "0s", "1m"),)


class ReplicatedStoreSpec(GroupSpec):
    """The servers, what a commit waits for, and how the leader is replaced."""

    replicas: int = Field(default=3, ge=1, le=7, description="The number of servers, including the leader.")
    replication: Literal["async", "sync", "quorum"] = Field(
        default="async",
        description="What a commit waits for. async: no replica. sync: one (FIRST 1). quorum: as many as "
        "make a majority with the leader (ANY n).",
    )
    synchronous_commit: Literal["remote_flush", "remote_apply"] = Field(
        default="remote_flush",
        description="Whether those replicas must have the commit on disk (PostgreSQL's `on`), or show it to "
        "readers as well.",
    )
    failover: Failover = Field(default_factory=Failover)
    clients: Clients = Field(default_factory=Clients)
    wal_sender_timeout: Duration = Field(
        default=Duration("2s"), description="When the leader drops a silent replica; PostgreSQL's own is 60s."
    )
    wal_receiver_timeout: Duration = Field(
        default=Duration("2s"), description="When a replica drops a silent leader; PostgreSQL's own is 60s."
    )
    wal_retrieve_retry_interval: Duration = Field(
        default=Duration("500ms"), description="How soon a replica connects again; PostgreSQL's own is 5s."
    )
    max_connections: int = Field(
        default=300,
        ge=10,
        le=2000,
        description="A client that gives up on a waiting commit leaves its server process behind, so allow "
        "one for each attempt during a fault.",
    )
    server_image: Image = Field(
        default=SERVER_IMAGE,
        description="PostgreSQL's image: an official one, Debian or Alpine. `image` is for the "
        "failover agent.",
    )
    server_resources: Resources = Field(
        default_factory=lambda: Resources(limits=ResourceList(memory="1Gi")),
        description="PostgreSQL's requests and limits; `resources` are for the failover agent.",
    )

    editable: ClassVar[tuple[str, ...]] = (*GroupSpec.editable, "serverImage", "serverResources")
    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "self.replication == 'async' || self.replicas >= 2",
            "a commit would wait for a replica that does not exist: write replicas: 2 or replication: async",
        ),
        Rule(
            "!(self.failover.mode in ['quorum', 'fenced']) || self.replicas >= 3",
            "fewer than three members have no majority without the leader: write replicas: 3, or "
            "failover.mode: timeout or none",
        ),
        Rule(
            "self.synchronousCommit != 'remote_apply' || self.replication != 'async'",
            "remote_apply has no effect while commits wait for no replica: write replication: sync or quorum",
        ),
        require_duration_between("walSenderTimeout", "1s", "10m"),
        require_duration_between("walReceiverTimeout", "1s", "10m"),
        require_duration_between("walRetrieveRetryInterval", "100ms", "5s"),
    )

    @property
    def acks(self) -> int:
        """How many replicas a commit waits for: 0 if async, 1 if sync, else enough for a majority."""
        return {"async": 0, "sync": 1, "quorum": self.replicas // 2}[self.replication]


class ReplicatedStore(Group):
    """PostgreSQL servers with streaming replication: one leader, and replicas that can take over."""

    kind_name: ClassVar[str] = "ReplicatedStore"
    plural: ClassVar[str] = "replicatedstores"
    short_names: ClassVar[tuple[str, ...]] = ("replicated",)
    columns: ClassVar[tuple[Column, ...]] = (
        *Group.columns[:3],
        Column("Replication", ".spec.replication", description="What a commit waits for."),
        Column("Failover", ".spec.failover.mode", description="How the leader is replaced."),
        *Group.columns[3:],
    )

    spec: ReplicatedStoreSpec = Field(default_factory=ReplicatedStoreSpec)
