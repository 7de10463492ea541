"""LoadTest: clients that load a system and record every operation."""

from typing import Annotated, Any, ClassVar, Final, Literal

from pydantic import Field

from faultlab.contract.load import MAX_SEQUENTIAL_KEYS, MAX_USERS_PER_PROCESS
from faultlab.contract.own_client import CLIENT_WORKLOADS, WorkloadName
from faultlab_operator.common.load_pods import list_worker_pod_names
from faultlab_operator.loads.client import CLIENT_RULES, Client, resolve_weights
from faultlab_operator.loads.limit import LIMIT_RULES, FindLimit, Limit
from faultlab_operator.loads.locustfile import LOCUSTFILE_RULES
from faultlab_operator.loads.transactions import TRANSACTION_RULES, Transactions
from faultlab_operator.resources.base import (
    AGE,
    Column,
    Model,
    RecordingResource,
    Rule,
    Status,
    Text,
    pattern_field,
)
from faultlab_operator.resources.containers import SecretName
from faultlab_operator.resources.duration import Duration, get_cel_pattern
from faultlab_operator.resources.scheduling import SCHEDULING_FIELDS, Scheduling
from faultlab_operator.resources.user_code import Locustfile
from faultlab_operator.systems.reference import SystemReference, list_history_writing_kinds


class Arrival(Model):
    """When operations start."""

    mode: Literal["closedLoop", "constantRate"] = Field(
        default="closedLoop",
        description="closedLoop: each user sends its next operation when the last was answered. "
        "constantRate: operations start on a schedule that slow replies do not delay, and latency counts "
        "from there.",
    )
    operations_per_second: float | None = Field(
        default=None, ge=1, le=100_000, description="The rate of all users together; for constantRate."
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "self.mode != 'constantRate' || has(self.operationsPerSecond)",
            "constantRate needs a rate: write for example arrival: {mode: constantRate, "
            "operationsPerSecond: 400}",
        ),
        Rule(
            "self.mode != 'closedLoop' || !has(self.operationsPerSecond)",
            "closedLoop has no rate of its own: write mode: constantRate, or leave operationsPerSecond out",
        ),
    )


def _make_weight_field(workload: str, f: str, action: str) -> Any:
    """Returns the field of the mix for an operation `f` that only one workload of a user's own client has."""
    default = CLIENT_WORKLOADS[workload].weights[f]
    description = f"For the workload {workload}: {action}. {default} when left out."
    return Field(default=None, ge=0, le=1000, description=description)


class Mix(Model):
    """Relative weights of the operations. Reads are spread over the types of keys that are written."""

    read: int = Field(default=50, ge=0, le=1000, description="Reads a key.")
    write: int = Field(default=50, ge=0, le=1000, description="Writes a value to a register.")
    cas: int = Field(default=0, ge=0, le=1000, description="Compare and set.")
    append: int = Field(default=0, ge=0, le=1000, description="Appends a value to a list.")
    incr: int = Field(default=0, ge=0, le=1000, description="Adds one to a counter.")
    propose: int = Field(default=0, ge=0, le=1000, description="Proposes a value for the one decision.")
    delete: int = Field(default=0, ge=0, le=1000, description="Deletes a register.")
    update: int = Field(
        default=0, ge=0, le=1000, description="Writes a key with siblings, replacing the values last read."
    )
    txn: int = Field(
        default=0, ge=0, le=1000, description="A transaction that reads and writes several keys."
    )
    order: int = Field(default=0, ge=0, le=1000, description="A shop's customer places an order.")
    cancel: int = Field(default=0, ge=0, le=1000, description="She cancels one of her orders.")
    add: int | None = _make_weight_field("set", "add", "adds a value")
    enqueue: int | None = _make_weight_field("queue", "enqueue", "publishes a message")
    dequeue: int | None = _make_weight_field("queue", "dequeue", "takes a message")
    send: int | None = _make_weight_field("log", "send", "appends a message")
    poll: int | None = _make_weight_field("log", "poll", "reads from an offset on")

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "self.read + self.write + self.cas + self.append + self.incr + self.propose + self.delete + "
            "self.update + self.txn + self.order + self.cancel > 0 || "
            "has(self.add) || has(self.enqueue) || has(self.send)",
            "a mix of nothing is no load: write for example mix: {read: 50, write: 35, cas: 15}",
        ),
    )


_REST_DESCRIPTION: Final = "The rest is spread evenly over all keys."
FIXED_KEY_FIELDS: Final = ("prefix", "ordered", "valueBytes", "hotItems")
"""The fields of `keys` that a running load cannot follow: they decide what is stored under which name."""
KeyPrefix = Annotated[
    str,
    pattern_field(
        "^[a-z0-9]([a-z0-9-]*[a-z0-9])?$", "write lower-case letters, digits and -, as in shop", 32
    ),
]


class Keys(Model):
    """Which keys are used, and how often each. Each load has keys of its own."""

    count: int = Field(
        default=50,
        ge=1,
        le=100_000,
        description="The number of keys. For sequential: the sequence wraps around after this many.",
    )
    distribution: Literal["uniform", "zipfian", "hotspot", "moving", "latest", "sequential"] = Field(
        default="uniform",
        description="uniform: all keys alike. zipfian: a few often, most of them rarely, as words in a text. "
        "hotspot: hotKeys get a part of all operations, or one key does, as a celebrity. moving: a hotspot "
        "that goes to other keys after a while. latest: all are written alike, and reads favour what was "
        "written last, as in a news feed. sequential: each write takes the next new key, as a database gives "
        "ids, and reads go to any of those before it.",
    )
    exponent: float = Field(
        default=0.99, ge=0.01, le=5, description="For zipfian and latest: the higher, the more skewed."
    )
    hot_keys: int | None = Field(
        default=None,
        ge=1,
        le=100_000,
        description="For hotspot and moving: how many keys are hot at a time, neighbours in their order. 1 "
        "when left out.",
    )
    first_hot_key: int | None = Field(
        default=None,
        ge=0,
        le=100_000,
        description="For hotspot and moving: the number of the first hot key. Change it to move the hot "
        "spot. 0 when left out.",
    )
    hot_reads: float | None = Field(
        default=None,
        ge=0,
        le=1,
        description="For hotspot and moving: the share of reads that goes to the hot keys. "
        f"{_REST_DESCRIPTION} 0.5 when left out.",
    )
    hot_writes: float | None = Field(
        default=None,
        ge=0,
        le=1,
        description="For hotspot and moving: the share of writes, and of whatever else changes keys, that "
        f"goes to the hot keys. {_REST_DESCRIPTION} 0.5 when left out.",
    )
    move_every: Duration | None = Field(
        default=None, description="For moving: how long the same keys are hot. 10s when left out."
    )
    value_bytes: int | None = Field(
        default=None,
        ge=1,
        le=1_000_000,
        description="Pads the values of write and cas to this size. The history omits the padding.",
    )
    hot_items: int | None = Field(
        default=None, ge=1, le=9, description="For a shop: customers order only so many of its nine items."
    )
    ordered: bool | None = Field(
        default=None,
        description="Name the keys so that they sort in the order of their numbers (k000007-ID, not ID-k7), "
        "for stores that keep neighbours together. hotspot, moving and latest always do, and sequential with "
        "the number at the end (ID-k000007).",
    )
    prefix: KeyPrefix | None = Field(
        default=None,
        description="The ID in the keys' names, so that you know them beforehand. The load overwrites keys "
        "of these names. A Scenario takes it only for one of the lab's systems that it creates itself.",
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "!has(self.hotKeys) || self.hotKeys <= self.count",
            "there are more hot keys than keys: write hotKeys no greater than count",
        ),
        Rule(
            "!has(self.firstHotKey) || self.firstHotKey < self.count",
            "keys are numbered from 0: write a firstHotKey less than count",
        ),
        Rule(
            (
                "self.distribution != 'sequential' || (self.count >= 1000 && self.count <= "
                f"{MAX_SEQUENTIAL_KEYS})"
            ),
            "sequential makes a new key with each write, and all are read again in the end: write for how "
            f"many there is room, from 1000 to {MAX_SEQUENTIAL_KEYS}, for example count: "
            f"{MAX_SEQUENTIAL_KEYS}",
        ),
        Rule(
            f"!has(self.moveEvery) || !self.moveEvery.matches('{get_cel_pattern()}') || "
            "duration(self.moveEvery) >= duration('100ms')",
            "the hot spot moves too fast to be followed: write at least moveEvery: 100ms",
        ),
    )


Times = Annotated[float, Field(ge=0, le=50)]
"""A multiplier for the number of users or the rate. `_MIN_TIMES_RULE` has the lower bound."""
_MIN_TIMES_RULE: Final = Rule(
    # Not a `minimum` in the schema: to check a whole number, the API server truncates a fractional bound.
    "self.times >= 0.05",
    "a load of nothing proves nothing: write times of at least 0.05",
)
_MAX_STAGES: Final = 32


def _require_min_duration(field: str, minimum: str, message: str) -> Rule:
    """Returns a CEL validation rule that rejects a duration in `field` that is shorter than `minimum`.

    A missing or malformed duration passes this rule.
    """
    return Rule(
        f"!has(self.{field}) || !self.{field}.matches('{get_cel_pattern()}') || "
        f"duration(self.{field}) >= duration('{minimum}')",
        message,
    )


class Stage(Model):
    """One step."""

    times: Times = Field(description="The load's multiplier.")
    duration: Duration | None = Field(
        default=None, description="Until the next step; only the last step may omit it."
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        _MIN_TIMES_RULE,
        _require_min_duration("duration", "1s", "a load cannot follow so fast: write at least duration: 1s"),
    )


class Spikes(Model):
    """Short, repeated bursts of load."""

    times: Times = Field(description="The load's multiplier during a spike.")
    every: Duration = Field(description="From one spike's start to the next; also the delay of the first.")
    duration: Duration = Field(description="How long a spike lasts.")

    rules: ClassVar[tuple[Rule, ...]] = (
        _MIN_TIMES_RULE,
        _require_min_duration("duration", "1s", "a load cannot follow so fast: write at least duration: 1s"),
        Rule(
            f"!self.every.matches('{get_cel_pattern()}') || !self.duration.matches('{get_cel_pattern()}') || "
            "duration(self.duration) < duration(self.every)",
            "a spike must end before the next one begins: write a duration shorter than every",
        ),
    )


class Waves(Model):
    """Load that rises and falls smoothly, like day and night."""

    times: Times = Field(description="The load's multiplier at the crest; below 1 it is a trough.")
    every: Duration = Field(description="The period of one wave.")

    rules: ClassVar[tuple[Rule, ...]] = (
        _MIN_TIMES_RULE,
        _require_min_duration("every", "4s", "a load cannot follow so fast: write at least every: 4s"),
    )


class Shape(Model):
    """Steps, spikes or waves instead of an even load. They multiply the rate if it is constant, otherwise the
    users; a simulation needs a constant rate. In a Scenario they begin with its timeline."""

    steps: Annotated[list[Stage], Field(min_length=1, max_length=_MAX_STAGES)] | None = Field(
        default=None, description="Steps, applied in order."
    )
    spikes: Spikes | None = None
    waves: Waves | None = None

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "(has(self.steps) ? 1 : 0) + (has(self.spikes) ? 1 : 0) + (has(self.waves) ? 1 : 0) == 1",
            "a load has one shape: write one of steps, spikes and waves, for example spikes: {times: 5, "
            "every: 30s, duration: 3s}",
        ),
        Rule(
            "!has(self.steps) || self.steps.filter(s, !has(s.duration)).size() == 0 || "
            "(self.steps.filter(s, !has(s.duration)).size() == 1 && "
            "!has(self.steps[self.steps.size() - 1].duration))",
            "no step can follow an endless one: write a duration for each step but the last",
        ),
    )


class Stop(Model):
    """The load ends at the first of these that is met; else it goes on until it is deleted. In a Scenario
    this counts from the end of the warm-up. Active faults are then healed, the rest are skipped, and the run
    is judged. It is Inconclusive if no fault had begun."""

    after: Duration | None = Field(default=None, description="This long after its first answer.")
    operations: int | None = Field(
        default=None,
        ge=1,
        le=10**9,
        description="This many operations have completed, whatever their outcome.",
    )
    error_rate: float | None = Field(
        default=None,
        ge=0.001,
        le=1,
        description="This share of the operations of the last three seconds failed, or had an unknown "
        "outcome.",
    )
    p99: Duration | None = Field(
        default=None,
        description="One in a hundred operations of the last three seconds took at least this long.",
    )
    long_fork: bool | None = Field(default=None, description="Two reads saw two commits in opposite orders.")

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "has(self.after) || has(self.operations) || has(self.errorRate) || has(self.p99) || "
            "(has(self.longFork) && self.longFork)",
            "nothing would ever end this load: write for example stop: {after: 5m, errorRate: 0.2}",
        ),
        _require_min_duration(
            "after", "1s", "the load would be over before it began: write at least after: 1s"
        ),
        _require_min_duration("p99", "1ms", "every load would end at once: write at least p99: 1ms"),
    )


class LoginSecret(Model):
    """A user and its password. The load's keys have no fixed prefix, so the user needs access to all."""

    secret_name: SecretName = Field(
        description="A Secret in this namespace with the keys `username` and `password`, and the label "
        "`faultlab.dev/load: enabled`."
    )


MAX_WORKERS: Final = 100
"""The most processes of one load, in all its worker pods. They take half of the master's one core."""
MAX_NAME_WITH_WORKER_PODS: Final = 63 - len(list_worker_pod_names("", MAX_WORKERS)[-1])
_PROCESSES: Final = "self.workers * (has(self.workerPods) ? self.workerPods : 1)"
_TIMES_FITS: Final = f"times * double(self.users) <= {MAX_USERS_PER_PROCESS}.0 * double({_PROCESSES})"
_SHAPE_FITS: Final = (
    f"(!has(self.shape.spikes) || self.shape.spikes.{_TIMES_FITS}) && "
    f"(!has(self.shape.waves) || self.shape.waves.{_TIMES_FITS}) && "
    f"(!has(self.shape.steps) || self.shape.steps.all(s, s.{_TIMES_FITS}))"
)


class LoadTestSpec(Scheduling):
    """What load is wanted. Users, arrival, mix and keys are followed while it runs, and a standing load also
    follows workerPods. Other changes restart a standing load, and are refused for one that records a history.
    """

    system: SystemReference
    locustfile: Locustfile | None = Field(
        default=None,
        description="Your own Locust file, for a system that speaks http or tcp, or a store of the lab's "
        "that redis-py can use. Without one, each user of a service asks for /, or connects and hangs up.",
    )
    client: Client | None = None
    workload: WorkloadName | None = Field(
        default=None,
        description="For your own client: its operations and their checks. Without a `mix`, the workload's "
        "own applies.",
    )
    users: int = Field(
        default=20,
        ge=1,
        le=MAX_USERS_PER_PROCESS * MAX_WORKERS,
        description=f"Concurrent clients, at most {MAX_USERS_PER_PROCESS} for each process. User i is pinned "
        "to member i modulo their number, so that every side of a partition has clients.",
    )
    workers: int = Field(
        default=1, ge=1, le=16, description="Processes in each pod. All share the users and the rate evenly."
    )
    worker_pods: int | None = Field(
        default=None,
        ge=1,
        description=f"Pods that run the users, with at most {MAX_WORKERS} processes together. The load's "
        "first pod is then only Locust's master. `kubectl scale` sets this. When left out, one pod does all.",
    )
    arrival: Arrival = Field(default_factory=Arrival)
    mix: Mix | None = Field(
        default=None,
        description="Relative weights of the operations. When left out, half are reads. The others are "
        "appends, which overwrite nothing, if the store has lists, the load is recorded, and `keys` sets no "
        "more than `count`. Otherwise, and with `findLimit`, they are writes.",
    )
    keys: Keys = Field(default_factory=Keys)
    transactions: Transactions | None = None
    roam: bool = Field(
        default=False,
        description="Each user sends each operation to the next member, as behind a load balancer. This "
        "exposes violations of session guarantees that a pinned user never sees.",
    )
    fixed_map: bool | None = Field(
        default=None,
        description="For a sharded store: clients route by their first slot map, and neither follow "
        "redirects nor retry. Keys that move become unavailable to them.",
    )
    operation_timeout: Duration = Field(
        default=Duration("1s"),
        description="How long to wait for an answer, each time that an operation is sent.",
    )
    reconnect_every: Duration | None = Field(
        default=None,
        description="For a service: the users replace a connection before it gets older than this, between "
        "two requests, as a stream of new users would. With 0s each request has its own. It applies to the "
        "default users, HttpUser, FastHttpUser and `requests`, and not to other clients, such as gRPC's or a "
        "WebSocket. By default, connections are kept.",
    )
    connection_probe: bool | None = Field(
        default=None,
        description="For a service, in a Scenario: five times a second, open a connection to the Service and "
        "close it, to see whether a new user could get in. By default it is on only for HTTP, because "
        "other servers may ban a host for that, as MySQL does.",
    )
    retries: bool = Field(
        default=True,
        description="Send a write whose outcome is unknown again, at other members too, for up to three "
        "seconds. Otherwise its outcome counts as unknown at once.",
    )
    sessions: bool = Field(
        default=True,
        description="Send writes within a session and under a number, so that one sent again is applied "
        "once. Without sessions retries apply some writes twice, which the checks of a Scenario find. Stores "
        "that the lab did not make have none: there no write is sent again.",
    )
    reads: Literal["linearizable", "serializable"] = Field(
        default="linearizable",
        description="The read mode for etcd and PostgreSQL, yours or the lab's. linearizable: reads "
        "see every write that was acknowledged before them. serializable: any member answers from its local "
        "state. The lab's other systems set their read mode in their own spec.",
    )
    client_auth: LoginSecret | None = Field(
        default=None,
        description="The clients' login, if the system requires one; defaults to the user that the system "
        "names, if any. A locustfile or a client gets it as `FAULTLAB_USERNAME` and `FAULTLAB_PASSWORD`.",
    )
    shape: Shape | None = None
    stop: Stop | None = None
    find_limit: FindLimit | None = None
    converge_for: Duration | None = Field(
        default=None,
        description="After the load, wait this long and then read every key at every member. A Scenario "
        "that checks eventual consistency defaults to 2s.",
    )
    record: bool = Field(
        default=True,
        description="Keep every operation in the history that is checked. Such a load runs once. "
        "With false, a LoadTest is a standing load, which gets a new pod when it loses one.",
    )
    seed: int | None = Field(
        default=None, ge=0, le=2**53 - 1, description="Seeds keys, values and the order of operations."
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            f"!(self.system.kind in {list_history_writing_kinds()})",
            "this kind of system brings its own Locust users, and takes no other load: leave this load out, "
            "and write their number in the system's spec.clients",
        ),
        Rule(
            f"{_PROCESSES} <= {MAX_WORKERS}",
            f"one master can serve at most {MAX_WORKERS} processes, and this load has workers times "
            "workerPods: write fewer of either",
        ),
        Rule(
            f"{_PROCESSES} <= self.users",
            "a worker without a user does nothing: write more users, or fewer workers or workerPods",
        ),
        Rule(
            f"self.users <= {MAX_USERS_PER_PROCESS} * {_PROCESSES}",
            f"a process runs at most {MAX_USERS_PER_PROCESS} users: write fewer users, or more workers or "
            "workerPods",
        ),
        Rule(
            f"!self.operationTimeout.matches('{get_cel_pattern()}') || "
            "(duration(self.operationTimeout) >= duration('10ms') && "
            "duration(self.operationTimeout) <= duration('10s'))",
            "operationTimeout must be at least 10ms and at most 10s: write for example operationTimeout: 1s",
        ),
        Rule(
            f"!has(self.convergeFor) || !self.convergeFor.matches('{get_cel_pattern()}') || "
            "(duration(self.convergeFor) >= duration('1s') && duration(self.convergeFor) <= duration('15s'))",
            "convergeFor must be at least 1s and at most 15s: write for example convergeFor: 2s",
        ),
        Rule(
            f"!has(self.shape) || self.arrival.mode == 'constantRate' || ({_SHAPE_FITS})",
            f"the shape would need more than {MAX_USERS_PER_PROCESS} users in a process: write fewer users, "
            "lower times, or more workers",
        ),
        *LIMIT_RULES,
        Rule(
            "!has(self.keys.prefix) || !has(self.mix) || self.mix.order == 0",
            "a shop refuses the ids of an earlier load's orders: leave keys.prefix out",
        ),
        *LOCUSTFILE_RULES,
        *TRANSACTION_RULES,
        *CLIENT_RULES,
    )

    @property
    def processes(self) -> int:
        """The number of processes that run users, in all pods."""
        return self.workers * (self.worker_pods or 1)

    @property
    def own_code(self) -> Locustfile | None:
        """The user's own code, whether it is a Locust file or a client."""
        return self.locustfile if self.client is None else self.client.as_locustfile()

    @property
    def own_field(self) -> str:
        """The name of the spec field that holds `own_code`: `client` if that is set, else `locustfile`."""
        return "locustfile" if self.client is None else "client"

    def probes_connections(self, speaks: str) -> bool:
        """Returns whether the load of a Scenario probes a system that speaks this protocol."""
        return speaks != "tcp" if self.connection_probe is None else self.connection_probe

    @property
    def weights(self) -> dict[str, int]:
        """The weights of the operations, from the mix or else from the workload."""
        mix = (self.mix or Mix()).model_dump(exclude_none=True)
        if self.workload is None:
            return mix
        return resolve_weights(self.workload, mix) or dict(CLIENT_WORKLOADS[self.workload].weights)


class LoadTestStatus(Status):
    """What the load pod reports."""

    phase: (
        Literal["Waiting", "Starting", "Running", "Unknown", "Stopped", "Finishing", "Finished", "Failed"]
        | None
    ) = Field(
        default=None,
        description="Waiting: the system is not Ready yet. Unknown: a standing load's pod does not answer. "
        "Stopped: on Locust's page, where it can be started again.",
    )
    users: int | None = Field(default=None, ge=0, description="Clients that are active now.")
    operations: int | None = Field(default=None, ge=0, description="Completed: ok, fail and info together.")
    ok: int | None = Field(default=None, ge=0, description="Operations that succeeded.")
    fail: int | None = Field(default=None, ge=0, description="Operations that certainly did not happen.")
    info: int | None = Field(default=None, ge=0, description="Operations with an unknown outcome.")
    busy: int | None = Field(
        default=None,
        ge=0,
        description="Failed operations that were refused because the system was at its capacity.",
    )
    missed: int | None = Field(
        default=None, ge=0, description="Scheduled operations that no user was free to start in time."
    )
    operations_per_second: float | None = Field(default=None, ge=0, description="In the last second.")
    offered_per_second: float | None = Field(
        default=None, ge=0, description="For constantRate: the operations that are due each second now."
    )
    times: float | None = Field(
        default=None, ge=0, description="For a load with a shape: the current multiplier."
    )
    ended: Text | None = Field(default=None, description="Which condition of `stop` was met.")
    limit: Limit | None = None
    p50_ms: float | None = Field(
        default=None, ge=0, description="The median latency in the last second, in ms."
    )
    p99_ms: float | None = Field(
        default=None, ge=0, description="The 99th percentile of the latency in the last second, in ms."
    )
    started_at: Text | None = Field(default=None, description="When the first operation completed.")
    restarts: int | None = Field(
        default=None, ge=0, description="For a standing load: how often its pod was replaced."
    )
    url: Text | None = Field(default=None, description="The URL of Locust's page.")
    pod: str | None = Field(default=None, max_length=63, description="The name of the load's pod, or master.")
    worker_pods: int | None = Field(
        default=None,
        ge=0,
        description="The worker pods that are connected to the master. Set once all have been created.",
    )


_HAS_BEGUN: Final = "has(oldSelf.status) && has(oldSelf.status.pod)"
_IS_OVER: Final = (
    f"{_HAS_BEGUN} && has(oldSelf.status.phase) && oldSelf.status.phase in ['Finished', 'Failed']"
)


_FOLLOWS_TRAFFIC: Final = "!has(self.spec.client) && !has(self.spec.locustfile) && !has(self.spec.findLimit)"


def _freeze_after_start(field: str, *, optional: bool = False, unless: str = "") -> Rule:
    """Returns the rule that a spec field cannot change once the load has begun, since the history relies on
    it. A standing load is restarted instead, unless the field says what kind of load it is.

    `unless` is a CEL condition under which the field may change all the same.
    """
    same = f"self.spec.{field} == oldSelf.spec.{field}"
    if optional:
        both = f"has(self.spec.{field}) == has(oldSelf.spec.{field})"
        same = f"({both} && (!has(self.spec.{field}) || {same}))"
    if unless:
        same = f"({unless}) || {same}"
    if field not in ("system", "record"):
        same = f"has(oldSelf.status.restarts) || {same}"
    return Rule(
        f"!({_HAS_BEGUN}) || {same}",
        f"spec.{field} is fixed once the load has begun: write it as it was, or delete the LoadTest and "
        "apply it again; users and arrival can be changed while it runs, and the lab's own clients also "
        "follow mix and most of keys",
    )


class LoadTest(RecordingResource):
    """Clients that load a system and record every operation."""

    kind_name: ClassVar[str] = "LoadTest"
    plural: ClassVar[str] = "loadtests"
    short_names: ClassVar[tuple[str, ...]] = ("load", "loads")
    columns: ClassVar[tuple[Column, ...]] = (
        Column("Phase", ".status.phase"),
        Column("Users", ".status.users", "integer", "Clients that are active now.", wide=True),
        Column("Workers", ".status.workerPods", "integer", "Worker pods that are connected to the master."),
        Column("Ops", ".status.operations", "integer", "Operations completed."),
        Column("Rate", ".status.operationsPerSecond", "number", "Operations per second just now."),
        Column("Limit", ".status.limit.rate", "integer", "The highest rate that findLimit found.", wide=True),
        Column("Restarts", ".status.restarts", "integer", "Pods that were replaced.", wide=True),
        Column("URL", ".status.url", description="Locust's own page."),
        Column("System", ".spec.system.name", wide=True),
        AGE,
    )
    scale: ClassVar[dict[str, str] | None] = {
        "specReplicasPath": ".spec.workerPods",
        "statusReplicasPath": ".status.workerPods",
    }
    root_rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            f"!has(self.spec.workerPods) || size(self.metadata.name) <= {MAX_NAME_WITH_WORKER_PODS}",
            "metadata.name is too long for the worker pods' names to be derived from it: write at most "
            f"{MAX_NAME_WITH_WORKER_PODS} characters",
        ),
        Rule(
            "size(self.metadata.name) <= 52",
            "metadata.name is too long for the pod's name to be derived from it: write at most 52 characters",
        ),
        Rule(
            f"!({_IS_OVER}) || self.spec == oldSelf.spec",
            "this load is over, and does not start again: delete the LoadTest and apply it again",
        ),
        _freeze_after_start("system"),
        _freeze_after_start("locustfile", optional=True),
        _freeze_after_start("client", optional=True),
        _freeze_after_start("workload", optional=True),
        _freeze_after_start("workers"),
        _freeze_after_start("workerPods", optional=True),
        _freeze_after_start("mix", optional=True, unless=_FOLLOWS_TRAFFIC),
        _freeze_after_start("keys", unless=_FOLLOWS_TRAFFIC),
        *(_freeze_after_start(f"keys.{field}", optional=True) for field in FIXED_KEY_FIELDS),
        _freeze_after_start("transactions", optional=True),
        _freeze_after_start("roam"),
        _freeze_after_start("fixedMap", optional=True),
        _freeze_after_start("convergeFor", optional=True),
        _freeze_after_start("operationTimeout"),
        _freeze_after_start("reconnectEvery", optional=True),
        _freeze_after_start("connectionProbe", optional=True),
        _freeze_after_start("retries"),
        _freeze_after_start("sessions"),
        _freeze_after_start("clientAuth", optional=True),
        _freeze_after_start("record"),
        _freeze_after_start("reads"),
        _freeze_after_start("seed", optional=True),
        _freeze_after_start("shape", optional=True),
        _freeze_after_start("stop", optional=True),
        _freeze_after_start("findLimit", optional=True),
        *(_freeze_after_start(field, optional=True) for field in SCHEDULING_FIELDS),
    )

    spec: LoadTestSpec
    status: LoadTestStatus = Field(default_factory=LoadTestStatus)
