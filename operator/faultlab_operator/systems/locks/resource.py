"""LockComparison: one critical section, guarded by several locks side by side."""

from typing import Annotated, Any, ClassVar, Final, Literal

from pydantic import Field

from faultlab_operator.resources.base import (
    SYSTEM_NAME,
    Column,
    Model,
    RecordingResource,
    Rule,
    StatusName,
    Time,
    build_system_name_rules,
    build_unchanged_expression,
    pattern_field,
)
from faultlab_operator.resources.duration import Duration, get_cel_pattern
from faultlab_operator.resources.scheduling import SCHEDULING_FIELDS, Scheduling
from faultlab_operator.resources.system import SYSTEM_COLUMNS, SystemStatus
from faultlab_operator.resources.user_code import ClientCode

BackendType = Literal["redis", "redlock", "etcd", "raft"]
DEFAULT_SERVER_COUNTS: Final[dict[str, int]] = {"redis": 1, "redlock": 5, "etcd": 3, "raft": 3}
"""The number of servers of each type of backend, unless the spec gives one."""

MAX_BACKENDS: Final = 8
MAX_NAME_LENGTH: Final = 20
TAKEN_NAMES: Final = (*DEFAULT_SERVER_COUNTS, "redis-py", "etcd3", "guard", "locust")
"""The names of the lab's own locks, and of a comparison's other pods."""
_MAX_STATEFUL_SET_NAME: Final = 52

_NAME: Final = "(has(X.lockClass) ? X.lockClass.name : has(X.client) ? X.client : X.type)"
"""`Backend.name` of the backend X, in CEL."""
_BACKEND_SETTINGS: Final = (
    f"backends.map(b, [b.type, {_NAME.replace('X', 'b')}, "
    "has(b.persistence) ? b.persistence : 'none', has(b.restarts) ? b.restarts : 'atOnce'])",
    "backends.map(b, [has(b.servers) ? b.servers : 0, has(b.members) ? b.members : 0])",
)
"""The backends in CEL with their defaults filled in, so that to write or omit a default is no change."""
_CLIENT_SETTINGS: Final = ("lease", "clients", "workPerHold", "rest", "holder")
_LOCK_CLASSES: Final = "backends.filter(b, has(b.lockClass)).map(b, b.lockClass)"


def _omit_default(schema: dict[str, Any]) -> None:
    """Leaves a field's default to the operator.

    If the API server filled it into a list's item, the stored list would differ from the manifest's. Every
    `kubectl apply` would then be a change, and a server-side one a conflict.
    """
    del schema["default"]


def _require_unchanged(*paths: str) -> str:
    """Returns a CEL expression that holds if an edit changes the value of none of the paths."""
    return " && ".join(f"self.{path} == oldSelf.{path}" for path in paths)


class LockClass(ClientCode):
    """Your own lock: a Python file whose class `Lock` has `acquire` and `release`. It gets the addresses of
    the backend's servers. `faultlab run --client FILE` adds such a backend."""

    name: Annotated[
        str,
        pattern_field(
            SYSTEM_NAME, "write lowercase letters, digits and '-', such as my-lock", MAX_NAME_LENGTH
        ),
    ] = Field(description="The lock's name in tables, pods, faults and expectations.")

    rules: ClassVar[tuple[Rule, ...]] = (
        *ClientCode.rules,
        Rule(
            f"!(self.name in {list(TAKEN_NAMES)})",
            f"the names {', '.join(TAKEN_NAMES)} are the lab's: write another, such as my-lock",
        ),
    )


class Backend(Model):
    """One way to have a lock."""

    type: BackendType = Field(
        description="redis: a key on one server. redlock: the same key on a majority of independent servers. "
        "etcd: a place in its queue. raft: a key in a RaftCluster."
    )
    client: Literal["redis-py", "etcd3"] | None = Field(
        default=None,
        description="A library whose Lock is judged in place of the lab's own client: redis-py on redis, "
        "etcd3 on etcd. It gets its own servers, and tables, pods and expectations use its name.",
    )
    lock_class: LockClass | None = None
    servers: int | None = Field(
        default=None, ge=1, le=9, description="For redlock: the number of servers; 5 by default."
    )
    members: int | None = Field(
        default=None, ge=1, le=9, description="For etcd and raft: the number of members; 3 by default."
    )
    persistence: Literal["none", "everysec", "always"] = Field(
        default="none",
        description="For redis and redlock: what a server retains after it was killed. none, the default: "
        "nothing. everysec or always: everything. A power failure takes the last second from everysec.",
        json_schema_extra=_omit_default,
    )
    restarts: Literal["atOnce", "delayed"] = Field(
        default="atOnce",
        description="For redlock: when a restarted server takes part again; atOnce by default. delayed: "
        "after one lease, when every lock that it may have forgotten has expired.",
        json_schema_extra=_omit_default,
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "(!has(self.servers) || self.servers % 2 == 1) && (!has(self.members) || self.members % 2 == 1)",
            "servers and members must be odd: write 3, 5, 7 or 9 (an even number adds one but tolerates no "
            "further failure)",
        ),
        Rule(
            "!has(self.servers) || self.type == 'redlock'",
            "servers belong to redlock: redis is one server, and etcd and raft have members",
        ),
        Rule(
            "!has(self.members) || self.type in ['etcd', 'raft']",
            "members belong to etcd and raft: redis is one server, and redlock has servers",
        ),
        Rule(
            "self.type in ['redis', 'redlock'] || !has(self.persistence) || self.persistence == 'none'",
            "persistence belongs to redis and redlock: etcd and raft keep everything; leave it out",
        ),
        Rule(
            "self.type == 'redlock' || !has(self.restarts) || self.restarts == 'atOnce'",
            "restarts: delayed belongs to redlock, whose other servers go on meanwhile: leave it out",
        ),
        Rule(
            "!has(self.client) || self.type == (self.client == 'etcd3' ? 'etcd' : 'redis')",
            "client: redis-py needs type: redis, and client: etcd3 needs type: etcd",
        ),
        Rule(
            "!has(self.lockClass) || !has(self.client) && (!has(self.restarts) || self.restarts == 'atOnce')",
            "a lockClass is the backend's client, and decides which servers count: leave client and "
            "restarts out",
        ),
    )

    @property
    def name(self) -> str:
        """The lock's name in the comparison: that of its class, or its `client`, or else its `type`."""
        return self.lock_class.name if self.lock_class else self.client or self.type

    @property
    def count(self) -> int:
        """The number of the backend's servers: `servers`, `members`, or the default for its type."""
        return self.servers or self.members or DEFAULT_SERVER_COUNTS[self.type]


class Holder(Model):
    """The client that faults aim at, in a pod of its own for each backend."""

    after: Duration = Field(
        default=Duration("0s"), description="How long after its start it first takes the lock."
    )
    work_per_hold: Duration = Field(default=Duration("50ms"), description="How long it holds the lock.")
    rest: Duration = Field(default=Duration("200ms"), description="Between two holds.")
    extend: bool = Field(default=True, description="Whether it renews its lease while it holds the lock.")


class Steps(Model):
    """More and more clients. The locks take turns: none is measured while another keeps the machine busy."""

    clients: Annotated[list[Annotated[int, Field(ge=1, le=200)]], Field(min_length=1, max_length=6)] = Field(
        description="The number of clients at each step, such as [1, 10, 50]. Backends take turns going "
        "through the steps."
    )
    every: Duration = Field(default=Duration("10s"), description="The duration of a step.")

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "[0, 1, 2, 3, 4].all(i, i + 1 >= size(self.clients) || self.clients[i] < self.clients[i + 1])",
            "steps.clients must grow from step to step: write them in ascending order and "
            "each once, such as [1, 10, 50]",
        ),
    )


class LockComparisonSpec(Scheduling):
    """The same clients on every backend. The scheduling fields are the servers'."""

    backends: Annotated[list[Backend], Field(min_length=1, max_length=MAX_BACKENDS)] = Field(
        default_factory=lambda: [
            Backend(type="redis"),
            Backend(type="redlock"),
            Backend(type="etcd"),
            Backend(type="raft"),
        ],
        description="The locks to compare; each gets its own servers and clients.",
    )
    lease: Duration = Field(
        default=Duration("3s"),
        description="How long a lock lasts without renewal; at least 2s. A client renews it for at most its "
        "expected work time plus one lease, so a hung client cannot keep the lock. If a renewal fails, the "
        "client leaves while a twentieth of the lease is left.",
    )
    clients: int = Field(
        default=5, ge=1, le=200, description="Clients per backend, in addition to the holder."
    )
    steps: Steps | None = Field(
        default=None,
        description="More and more clients, in place of `clients`; a run reports how each lock performed "
        "at each step.",
    )
    work_per_hold: Duration = Field(default=Duration("50ms"), description="How long a client holds the lock.")
    rest: Duration = Field(
        default=Duration("200ms"),
        description="The pause between a client's holds. With 0s one client may keep winning a Redis lock, "
        "which has no queue.",
    )
    holder: Holder = Field(default_factory=Holder)
    record: bool | None = Field(
        default=None,
        description="Keep every operation in the history that a Scenario checks. On unless it is false. "
        "Turn it off for a comparison that runs for hours: the clients then keep only their counts, come "
        "back after a restart and can be edited, and etcd compacts its old revisions.",
    )
    load: Scheduling | None = Field(
        default=None, description="Where the clients, the guard and the dashboard run, and their resources."
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            f"{_require_unchanged(*_BACKEND_SETTINGS)} && "
            "(has(self.record) && !self.record) == (has(oldSelf.record) && !oldSelf.record)",
            "backends and record cannot be changed: delete this resource and apply it again",
        ),
        Rule(
            "(has(self.record) && !self.record) || "
            f"({_require_unchanged(*_CLIENT_SETTINGS, _LOCK_CLASSES)} && "
            f"{build_unchanged_expression(('steps', 'load', *SCHEDULING_FIELDS))})",
            "a comparison that records a history is made once: delete this resource and apply it again, "
            "with record: false if you want to edit it later",
        ),
        Rule(
            f"self.backends.all(b, self.backends.exists_one(o, {_NAME.replace('X', 'o')} == "
            f"{_NAME.replace('X', 'b')}))",
            "a backend is there twice: write each type once for each client, and give each lockClass a name "
            "of its own",
        ),
        Rule(
            f"!self.lease.matches('{get_cel_pattern()}') || (duration(self.lease) >= duration('2s') && "
            "duration(self.lease) <= duration('5m'))",
            "lease must be at least 2s, which is the least that etcd grants, and at most 5m",
        ),
        Rule(
            f"!self.lease.matches('{get_cel_pattern()}') || "
            f"!self.workPerHold.matches('{get_cel_pattern()}') || "
            "duration(self.workPerHold) <= duration('1h')",
            "workPerHold must be at most 1h",
        ),
        Rule(
            f"self.holder.extend || !self.lease.matches('{get_cel_pattern()}') || "
            f"!self.holder.workPerHold.matches('{get_cel_pattern()}') || "
            "duration(self.holder.workPerHold) < duration(self.lease)",
            "the holder's lease is over before its work is: write holder.extend: true, or a lease that is "
            "longer than holder.workPerHold",
        ),
    )


class Counts(Model):
    """The counters of one lock."""

    holds: int | None = Field(default=None, ge=0, description="How often the lock was acquired.")
    overlaps: int | None = Field(
        default=None, ge=0, description="Tenures that began while another could still rely on its lease."
    )
    stale_writes: int | None = Field(
        default=None, ge=0, description="Writes that arrived after a later holder had entered."
    )
    stale_refused: int | None = Field(
        default=None, ge=0, description="Of these, how many a register that compares tokens refused."
    )


class BackendStatus(Counts):
    """What was seen of one lock."""

    type: str = Field(
        max_length=MAX_NAME_LENGTH, description="The name of the backend's class or client, or else its type."
    )
    before_restart: Counts | None = Field(
        default=None, description="The part of the counters that dates from before the guard's last start."
    )
    acquire_p50_ms: float | None = Field(
        default=None, ge=0, description="The median time to acquire it, in ms."
    )
    acquire_p99_ms: float | None = Field(
        default=None, ge=0, description="The 99th percentile of that time, in ms."
    )
    available_percent: float | None = Field(
        default=None,
        ge=0,
        le=100,
        description="The share of the time in which the lock was available, since the first hold after the "
        "guard's last start. It is unavailable whenever a client waits and nobody gets it for more than a "
        "second, even if somebody holds it.",
    )
    longest_outage_ms: int | None = Field(
        default=None,
        ge=0,
        description="The longest time that it was unavailable, in ms. Only a standing comparison has it.",
    )


ByBackend = Annotated[str, Field(max_length=320)]
"""A value for each backend in one string, `redis 9, etcd 7`, because a printer column cannot show a list."""


class LockComparisonStatus(SystemStatus):
    """The locks side by side."""

    backends: list[BackendStatus] = Field(
        default_factory=list, max_length=MAX_BACKENDS, description="What was seen of each lock."
    )
    ready_members: str | None = Field(
        default=None, max_length=16, description="Ready members out of all, as `kubectl get` shows it."
    )
    started_clients: list[StatusName] = Field(
        default_factory=list,
        max_length=2 * MAX_BACKENDS,
        description="The client pods that have been created. Those that record a history are created once.",
    )
    etcd_volumes: dict[str, Annotated[list[StatusName], Field(max_length=9)]] = Field(
        default_factory=dict,
        max_length=MAX_BACKENDS,
        description="The uids of the volume claims of etcd's members, by backend.",
    )
    guard_started_at: Time | None = Field(default=None, description="When the guard last started; RFC 3339.")
    overlaps: ByBackend | None = Field(default=None, description="By backend, for `kubectl get`.")
    stale_writes: ByBackend | None = Field(
        default=None, description="Late writes that a register without fencing accepted, by backend."
    )
    stale_accepted: ByBackend | None = Field(
        default=None, description="Late writes that even a register with fencing accepted, by backend."
    )
    stale_refused: ByBackend | None = Field(
        default=None, description="Late writes that a register with fencing refused, by backend."
    )
    holds: ByBackend | None = Field(default=None, description="By backend.")
    acquire_p50: ByBackend | None = Field(default=None, description="In ms, by backend.")
    acquire_p99: ByBackend | None = Field(default=None, description="In ms, by backend.")
    available: ByBackend | None = Field(
        default=None, description="The percentage of the time in which the lock was available, by backend."
    )


class LockComparison(RecordingResource):
    """One critical section, guarded by several locks side by side."""

    kind_name: ClassVar[str] = "LockComparison"
    plural: ClassVar[str] = "lockcomparisons"
    short_names: ClassVar[tuple[str, ...]] = ("locks",)
    columns: ClassVar[tuple[Column, ...]] = (
        Column("Ready", '.status.conditions[?(@.type=="Ready")].status'),
        Column("Members", ".status.readyMembers"),
        Column("Overlaps", ".status.overlaps", description="Times that two held the lock at once."),
        Column("StaleAccepted", ".status.staleAccepted", description="Late writes that were accepted."),
        Column("StaleRefused", ".status.staleRefused", description="Late writes refused for their token."),
        Column("StaleWrites", ".status.staleWrites", wide=True, description="All late writes."),
        Column("Holds", ".status.holds", wide=True),
        Column("P50(ms)", ".status.acquireP50", wide=True, description="To acquire the lock."),
        Column("P99(ms)", ".status.acquireP99", wide=True, description="To acquire the lock."),
        Column("Available(%)", ".status.available", wide=True, description="Of the time."),
        Column("Message", '.status.conditions[?(@.type=="Ready")].message', wide=True),
        *SYSTEM_COLUMNS,
    )
    root_rules: ClassVar[tuple[Rule, ...]] = (
        *build_system_name_rules(40),
        Rule(
            "!has(self.spec) || self.spec.backends.all(b, !has(b.lockClass) || "
            f"size(self.metadata.name) + size(b.lockClass.name) < {_MAX_STATEFUL_SET_NAME})",
            "metadata.name and a lockClass's name are too long for pod names to be derived from them: "
            f"write at most {_MAX_STATEFUL_SET_NAME - 1} characters together",
        ),
    )

    spec: LockComparisonSpec = Field(default_factory=LockComparisonSpec)
    status: LockComparisonStatus = Field(default_factory=LockComparisonStatus)
