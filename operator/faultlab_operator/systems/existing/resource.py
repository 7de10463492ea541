"""ExistingSystem: pods that the lab did not make, as a system that it can load, cut and judge."""

from typing import Annotated, ClassVar, Final, Literal

from pydantic import Field

from faultlab_operator.resources.base import (
    DNS_LABEL,
    SYSTEM_NAME,
    SYSTEM_NAME_ADVICE,
    Column,
    Model,
    Resource,
    Rule,
    pattern_field,
)
from faultlab_operator.resources.containers import SecretName
from faultlab_operator.resources.system import SYSTEM_COLUMNS, LocatedMember, SystemStatus

ClientProtocol = Literal["redis", "etcd", "postgres", "http", "tcp", "client"]

PORTS: Final[dict[ClientProtocol, int]] = {"redis": 6379, "etcd": 2379, "postgres": 5432}
"""The default client port of each store's protocol."""

MAX_MEMBERS: Final = 250
"""The most pods of an ExistingSystem. Its status lists them all, in about 200 kB."""

LabelKey = Annotated[str, Field(min_length=1, max_length=317)]
LabelValue = Annotated[
    str,
    pattern_field("^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$", "write a label's value, such as etcd", 63),
]
PodName = Annotated[str, pattern_field(DNS_LABEL, "write the name of one of the pods, such as redis-0", 63)]
ServiceName = Annotated[str, pattern_field(DNS_LABEL, "write the name of a Service, such as shop", 63)]
SecretKey = Annotated[
    str, pattern_field("^[-._a-zA-Z0-9]+$", "write a key of the Secret, such as ca.crt", 253)
]
HostName = Annotated[
    str,
    pattern_field(
        r"^[-a-zA-Z0-9]{1,63}(\.[-a-zA-Z0-9]{1,63})*$", "write a host name, such as db.shop.svc", 253
    ),
]


class Requirement(Model):
    """One condition on a label, as in a Deployment's selector."""

    key: LabelKey = Field(description="The label's key.")
    operator: Literal["In", "NotIn", "Exists", "DoesNotExist"] = Field(
        description="How the label is compared with `values`, or whether it must exist."
    )
    values: list[LabelValue] = Field(default_factory=list, max_length=16, description="For In and NotIn.")

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "(self.operator in ['In', 'NotIn']) == (self.values.size() > 0)",
            "In and NotIn compare with values, Exists and DoesNotExist have none: write for example "
            "{key: app, operator: In, values: [etcd]}",
        ),
    )


class PodSelector(Model):
    """Which pods of this namespace are the members, as in a Deployment's selector."""

    match_labels: dict[str, LabelValue] = Field(
        default_factory=dict, max_length=16, description="Labels that every member has."
    )
    match_expressions: list[Requirement] = Field(
        default_factory=list, max_length=8, description="Further conditions on every member's labels."
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "self.matchLabels.size() + self.matchExpressions.size() > 0",
            "an empty selector would take every pod of the namespace for a member: write for example "
            "selector: {matchLabels: {app: etcd}}",
        ),
    )


class Credentials(Model):
    """Whom the lab logs in as, to ask the members how they are, and for the loads that name nobody else."""

    secret_name: SecretName = Field(
        description="A Secret in this namespace with the keys `username` and `password`, and the label "
        "`faultlab.dev/load: enabled`."
    )


class CaSecret(Model):
    """Where the certificate of the CA is that signed the servers'."""

    name: SecretName = Field(description="A Secret in this namespace.")
    key: SecretKey = Field(default="ca.crt", description="Its key with the certificate, as PEM.")


class TlsSettings(Model):
    """How the lab verifies the servers. It has no client certificate."""

    ca_secret: CaSecret
    server_name: HostName | None = Field(
        default=None,
        description="A name that every server's certificate has. When left out, a store's certificates must "
        "have their pods' IP addresses, at which the lab connects.",
    )


class ServiceReference(Model):
    """The Service through which clients reach the system."""

    name: ServiceName = Field(description="A Service in this namespace.")
    port: int = Field(ge=1, le=65535, description="The Service's own port, not its targetPort.")


class ExistingSystemSpec(Model):
    """Which pods are the members, and how to connect to them."""

    selector: PodSelector
    speaks: ClientProtocol = Field(
        description="redis: redis-server and what is compatible with it: a primary with its replicas, or a "
        "cluster. etcd: version 3.4 or later. postgres: a primary with its streaming replicas. http, tcp: "
        "any service; its members are all pods that faults may hit, such as web servers, database and cache. "
        "client: any other store or queue, for which a load brings your own client."
    )
    service: ServiceReference | None = Field(
        default=None, description="For http and tcp: where the load sends its requests."
    )
    port: int | None = Field(
        default=None,
        ge=1,
        le=65535,
        description="The pods' port for clients; when left out 6379 for redis, 2379 for etcd and 5432 for "
        "postgres. Required for client.",
    )
    database: str | None = Field(
        default=None,
        min_length=1,
        max_length=63,
        description="For postgres: the database in which the load keeps its table; postgres when left out.",
    )
    tls: TlsSettings | None = Field(default=None, description="For servers that speak TLS.")
    credentials: Credentials | None = Field(
        default=None, description="For servers that ask for a password; none when left out."
    )
    leader: PodName | None = Field(
        default=None,
        description="The leader's pod, for members that do not report it. Trusted until it is changed here.",
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "has(self.service) || !(self.speaks in ['http', 'tcp'])",
            "http and tcp are reached through a Service: write for example service: {name: shop, port: 80}",
        ),
        Rule(
            "!has(self.service) || self.speaks in ['http', 'tcp']",
            "the clients of a store connect to its pods: leave service out, or write speaks: http or tcp",
        ),
        Rule(
            "!has(self.service) || !(has(self.port) || has(self.leader) || has(self.credentials))",
            "port, leader and credentials are for stores: leave them out, and write the Service's port in "
            "service.port",
        ),
        Rule(
            "self.speaks != 'client' || (has(self.port) && !has(self.tls))",
            "speaks: client needs the pods' port, and leaves TLS to your client: write for example "
            "port: 4222, and leave tls out",
        ),
        Rule(
            "!has(self.database) || self.speaks == 'postgres'",
            "database is for speaks: postgres: leave it out",
        ),
    )

    @property
    def database_name(self) -> str:
        """The PostgreSQL database to connect to: `database`, or by default `postgres`."""
        return self.database or "postgres"

    @property
    def client_port(self) -> int:
        """The port at which clients reach each member of a store; 0 behind a Service."""
        return self.port or PORTS.get(self.speaks, 0)


class WorkloadReference(Model):
    """The controller that keeps a pod running; a Deployment rather than its ReplicaSet."""

    kind: str = Field(
        max_length=63,
        description="Deployment, StatefulSet, DaemonSet, an operator's own kind such as Cluster, or Pod for "
        "a pod without a controller.",
    )
    name: str = Field(max_length=253, description="Its name.")


class ExternalMemberStatus(LocatedMember):
    """One member as the operator last saw it."""

    address: str | None = Field(default=None, max_length=45, description="The pod's IP address.")
    part: str | None = Field(
        default=None,
        max_length=63,
        description="What a fault's `part` calls it: its shard in a Redis Cluster; behind a Service, its "
        "Deployment or StatefulSet.",
    )
    workload: WorkloadReference | None = None
    reachable: bool = Field(
        description="Whether it answered when it was last asked; behind a Service, whether it runs."
    )
    ready: bool = Field(default=False, description="Whether it reports that it can serve clients.")
    role: str | None = Field(
        default=None,
        max_length=32,
        description="In the server's own words: master or slave; leader, follower or learner; primary or "
        "replica.",
    )
    term: int | None = Field(
        default=None, ge=0, description="The term that it reports, if its protocol has terms."
    )
    leader: str | None = Field(default=None, max_length=63, description="Whom it follows.")
    version: str | None = Field(default=None, max_length=64, description="The server's version.")


class ExistingSystemStatus(SystemStatus):
    """What the operator sees of the members.

    Conditions: Accepted (the pods are there, speak the configured protocol and may be tested), Ready (all
    serve; a store's follow one leader, and a Service has ready endpoints), Available and
    SurvivesNodeLoss.
    """

    ready_members: str | None = Field(
        default=None, max_length=16, description="As `kubectl get` shows it: 3/3."
    )
    leader: str | None = Field(
        default=None, max_length=63, description="The leader that most members follow; none with shards."
    )
    shards: int | None = Field(default=None, ge=0, description="The number of shards of a Redis Cluster.")
    term: int | None = Field(default=None, ge=0, description="That leader's term; Redis has none.")
    members: list[ExternalMemberStatus] = Field(
        default_factory=list,
        max_length=MAX_MEMBERS,
        description="The selected pods as the operator last saw them.",
    )
    sticky_members: list[Annotated[str, Field(max_length=253)]] | None = Field(
        default=None,
        max_length=MAX_MEMBERS,
        description="The members behind the Service, if its sessionAffinity keeps each client on one pod.",
    )


class ExistingSystem(Resource):
    """Your own pods, as a system to test. The lab applies load and faults, but does not manage the pods."""

    kind_name: ClassVar[str] = "ExistingSystem"
    plural: ClassVar[str] = "existingsystems"
    short_names: ClassVar[tuple[str, ...]] = ("existing",)
    columns: ClassVar[tuple[Column, ...]] = (
        Column(
            "Ready",
            '.status.conditions[?(@.type=="Ready")].status',
            description="All members serve, and those of a store follow one leader.",
        ),
        Column("Reason", '.status.conditions[?(@.type=="Ready")].reason', description="Why, or why not."),
        Column("Protocol", ".spec.speaks", description="How clients talk to it."),
        Column("Leader", ".status.leader", description="The leader that most members follow."),
        Column("Term", ".status.term", "integer", "That leader's.", wide=True),
        Column("Members", ".status.readyMembers", description="Ready members out of all members."),
        Column("Message", '.status.conditions[?(@.type=="Ready")].message', wide=True),
        *SYSTEM_COLUMNS,
    )
    root_rules: ClassVar[tuple[Rule, ...]] = (
        Rule("size(self.metadata.name) <= 52", "metadata.name is too long: write at most 52 characters"),
        Rule(f"self.metadata.name.matches('{SYSTEM_NAME}')", SYSTEM_NAME_ADVICE),
    )

    spec: ExistingSystemSpec
    status: ExistingSystemStatus = Field(default_factory=ExistingSystemStatus)
