"""How a load pod is configured, and the documents it serves beside Locust's page.

Beside Locust's own routes on LOCUST_PORT, a load pod serves these. `may_serve` guards them all.

- `GET /faultlab/status`: a `LoadStatus`.
- `POST /faultlab/finish`: stop offering load, let open operations end, read every key once more
  (the final read, part of the history), close the history. Answers 202 at once; `LoadStatus.phase`
  becomes `finished`. Safe to repeat.
- `POST /faultlab/offer` with a `LoadOffer`: offer this from now on. Answers 202, or 409 once the load ends.
- `POST /faultlab/addresses` with new `LoadStatus.addresses`: connect there from now on. Answers 202.
- `GET /faultlab/history`: the history so far as NDJSON, time-ordered; complete once `finished`. Whatever
  changed the load while it ran is recorded in it as well, as an `info` of the process `nemesis` whose value
  is a `LoadChange`. A service's history ends with a report on its users: see `faultlab.contract.users`.
- `GET /faultlab/form`: the current users and rate, for the Edit form of the page.
- `GET /faultlab/responses`: a list of `ResponseSample`, which is empty until the load has ended.
- `GET /faultlab/log`: the masked log of a load with the user's own client; 404 for other loads.
- `POST /faultlab/lab`, `GET /faultlab/timeline`: what the Faults tab of the page shows (`load_timeline`).
"""

import hashlib
import os
from datetime import datetime
from typing import Any, Final, Literal

import msgspec

from faultlab import __version__
from faultlab.contract.limit import FindLimit, Limit
from faultlab.contract.member import PeerAddress
from faultlab.contract.timeouts import Timeouts
from faultlab.percentiles import percentile

TOKEN_DIGEST: Final = "FAULTLAB_LOAD_TOKEN_SHA256"
"""The environment variable with the digest of the load's bearer token. The operator sets it in each pod."""
REFUSAL: Final = "only the operator may call a load's pod: use port 8089 of the Service faultlab-pages\n"
PROGRESS: Final = "FAULTLAB_LOAD_PROGRESS"
"""The environment variable with a `LoadProgress` as JSON. The operator sets it in each load's pod."""
MASTER_HOST: Final = "FAULTLAB_LOAD_MASTER_HOST"
"""The environment variable with the master's address. The operator sets it in each worker pod."""
JOIN_KEY: Final = "FAULTLAB_LOAD_JOIN_KEY"
"""The environment variable with the secret that a worker pod needs to join its master: 32 bytes, as hex."""
FOLLOW_MEMBERS = "faultlab.dev/follow-members"
"""The annotation of a LoadTest that sets `LoadConfig.follows_members`."""
PLANNED_MIXES: Final = "faultlab.dev/planned-mixes"
"""The annotation of a LoadTest with `LoadConfig.planned_mixes` as JSON."""


class Arrival(msgspec.Struct, frozen=True, rename="camel"):
    """When operations start: as fast as replies come, or on a schedule that replies do not slow."""

    mode: Literal["closedLoop", "constantRate"] = "closedLoop"
    operations_per_second: float | None = None

    @property
    def rate(self) -> float | None:
        """The scheduled operations per second; None for a closed loop."""
        return self.operations_per_second if self.mode == "constantRate" else None


class Mix(msgspec.Struct, frozen=True, rename="camel"):
    """Relative weights of the operations. Reads are spread over the workloads as their writes are."""

    read: int = 50
    write: int = 50
    cas: int = 0
    append: int = 0
    incr: int = 0
    propose: int = 0
    delete: int = 0
    update: int = 0
    txn: int = 0
    order: int = 0
    cancel: int = 0


Distribution = Literal["uniform", "zipfian", "hotspot", "moving", "latest", "sequential"]


class Keys(msgspec.Struct, frozen=True, rename="camel"):
    """How many keys there are, and how often each is chosen. `faultlab.load.distributions` has the table."""

    count: int = 50
    """The number of keys; `sequential` wraps around after this many."""
    distribution: Distribution = "uniform"
    exponent: float = 0.99
    """Applies to `zipfian` and `latest`."""
    hot_keys: int = 1
    """The number of hot keys of `hotspot` and `moving`. They are adjacent, starting at `first_hot_key`."""
    hot_reads: float = 0.5
    """The share of the reads that goes to the hot keys. The rest is spread over all keys, these included."""
    hot_writes: float = 0.5
    """Like `hot_reads`, for writes."""
    move_every_ms: int = 10_000
    """Applies to `moving`."""
    ordered: bool = False
    """Whether numbers are padded and come first in keys' names, so that the order of names is that of
    numbers.
    """
    value_bytes: int = 0
    """The size to which the values of registers are padded."""
    hot_items: int | None = None
    """How many of a shop's items its customers order; None for all."""
    first_hot_key: int = 0

    @property
    def in_order(self) -> bool:
        """Whether key names sort by number. The first release's two distributions keep their key names."""
        return self.ordered or self.distribution not in ("uniform", "zipfian")


MAX_SEQUENTIAL_KEYS = 20_000
"""The most keys of `sequential`. Each is read once more when the load has ended, in bounded time."""


Reads = Literal["linearizable", "serializable"]
"""The read mode, for stores that have both. Any member answers `serializable` reads from local state."""


Isolation = Literal["readCommitted", "repeatableRead", "serializable"]
Pattern = Literal["random", "deposits", "transfers", "onCall", "independent"]

LIST_APPEND: Final = "list-append"
"""The model that the events of these transactions name."""
ENTRY_DOLLARS: Final = 10
"""What one entry in an account's list is worth."""
NOT_SERIALIZABLE: Final = "aborted by a serialization failure (SQLSTATE 40001)"
DEADLOCK: Final = "aborted by a deadlock (SQLSTATE 40P01)"
ABORTS: Final = {"40001": NOT_SERIALIZABLE, "40P01": DEADLOCK}
"""The errors of transactions that the database aborted because of another, by SQLSTATE."""


class TransactionSettings(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """Makes a load's `txn` and `read` transactions of several statements on lists."""

    isolation: Isolation = "readCommitted"
    pattern: Pattern = "random"
    pause_ms: int = 0
    """The client's wait before a transaction's last statement."""
    for_update: bool = False
    """Whether a transaction that may write locks the rows that it reads."""
    read_everywhere: bool = False
    """Whether each client sends every second read-only transaction to a replica."""
    mixed_durability: bool = False
    """Whether each client commits every second writing transaction without waiting for disk or replica."""


def is_long_fork(one: frozenset[str], other: frozenset[str]) -> bool:
    """Returns whether neither snapshot's entries contain the other's, which is impossible if commits have one
    order.
    """
    return not (one <= other or other <= one)


class Stage(msgspec.Struct, frozen=True, rename="camel"):
    """A load multiplier and its duration; without a duration it lasts to the end."""

    times: float
    duration_ms: int | None = None


class Spikes(msgspec.Struct, frozen=True, rename="camel"):
    """Periodically multiplies the load by `times`. The first spike comes after `every_ms`."""

    times: float
    every_ms: int
    duration_ms: int


class Waves(msgspec.Struct, frozen=True, rename="camel"):
    """Varies the load sinusoidally between its base and `times` its base."""

    times: float
    every_ms: int


class Shape(msgspec.Struct, frozen=True, rename="camel"):
    """Varies the load over time by multiplying a constant rate, or else the users. Set only one field."""

    steps: tuple[Stage, ...] = ()
    spikes: Spikes | None = None
    waves: Waves | None = None


class Stop(msgspec.Struct, frozen=True, rename="camel"):
    """Conditions that end the load; the first one reached applies."""

    after_ms: int | None = None
    operations: int | None = None
    """The number of completed operations, whatever their outcome."""
    error_rate: float | None = None
    """The share of the last seconds' operations that failed or have an unknown outcome."""
    p99_ms: float | None = None
    """The 99th percentile of the last seconds."""
    long_fork: bool = False
    """Whether to stop once one process has had two reads of which each shows an append that the other lacks.
    """


SERVICE_PROTOCOLS: Final = frozenset({"http", "tcp"})
"""The values of `LoadConfig.speaks` whose load is Locust's users and their requests, not keys and values."""


class Locustfile(msgspec.Struct, frozen=True, rename="camel"):
    """The user's own Locust file."""

    path: str
    """The file's path.

    The files beside it are available to it, as modules and as data. The file may also be in `files`, at
    `place`.
    """
    requirements: tuple[str, ...] = ()
    """The packages that it imports, as pip names them."""
    index_url: str | None = None
    env: dict[str, str] = {}
    """Environment variables, which are set before the file is imported."""
    settings: dict[str, str] = {}
    """Locust's settings, as locust.conf has them."""
    files: str | None = None
    """A JSON file with more files: see `faultlab.contract.locustfile.files.Files`."""
    place: str | None = None
    """The Locust file's path among them; by default its name."""
    working_directory: str | None = None
    """A folder among them; by default their root."""
    left_behind: str | None = None
    """The names of the files that were not sent: see `faultlab.contract.locustfile.left_behind`."""


class OwnClient(msgspec.Struct, frozen=True, rename="camel"):
    """The user's own client of a store: see `faultlab.contract.own_client`."""

    code: Locustfile
    """The client's file, which is sent to the load in the same way as a Locust file."""
    workload: str
    weights: dict[str, int] | None = None
    """None for the workload's own mix, without the operations that the client has no method for."""
    setup_timeout_ms: int = 60_000
    final_read_timeout_ms: int = 30_000


OTHER_VERSION: Final = "this load has version"
"""Begins the last words of a load that refuses the configuration of another version."""


class LoadConfig(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """The JSON file of `faultlab-load --config FILE`."""

    name: str
    members: tuple[PeerAddress, ...]
    """The members. User i's home is member i modulo their number, so that every side of a partition has
    clients. A redirect leads a user elsewhere until that member fails it.
    """
    version: str = __version__
    """The operator's version. A load of another version does not start. It comes before the settings, so that
    it is also the first thing refused by a load that does not compare versions."""
    users: int = 20
    workers: int = 1
    """Processes in each pod. The users and the rate are divided among all processes."""
    worker_pods: int | None = None
    """The pods that join this one, which is then only Locust's master. None: this pod runs the users."""
    arrival: Arrival = Arrival()
    mix: Mix = Mix()
    keys: Keys = Keys()
    operation_timeout_ms: int = 1000
    """The reply timeout of each attempt."""
    retries: bool = True
    """Whether to retry a write with an unknown outcome, at other members too, for up to `retry_limit_ms`. On
    members without sessions it might be applied twice, so only refused writes are retried, a few times."""
    retry_limit_ms: int = 3000
    sessions: bool = True
    """Whether writes carry a session and a sequence number, so that a retry is applied once. Turn it off to
    show how retries duplicate writes, as they do in many client libraries."""
    record: bool = True
    seed: int = 1
    data_dir: str = "/data"
    login_dir: str | None = None
    """The directory with the clients' `username` and `password` files; None disables login."""
    key_prefix: str = ""
    speaks: str = "faultlab"
    """The members' protocol; `faultlab` is RESP with the lab's own extensions. `faultlab.load` has the
    table."""
    reads: Reads = "linearizable"
    shape: Shape | None = None
    stop: Stop | None = None
    find_limit: FindLimit | None = None
    """Searches for the highest rate, beginning at that of `arrival`, and then ends like a stop condition."""
    held_back: bool = False
    """Whether the shape and the stop conditions count only from `LoadOffer.begin`.

    A stop condition then only drains the load, and the caller must finish it. Otherwise they count from the
    first reply.
    """
    roam: bool = False
    """Each user sends each operation to the next member instead of staying with one."""
    read_every_member: bool = False
    """The final read asks every member for every key, instead of one."""
    quiet_ms: int = 0
    """The pause between the load's last operation and the final read."""
    fixed_map: bool = False
    """Clients route by the first slot map that they get, and follow no redirect."""
    follows_members: bool = False
    """Clients spread over members that join the store, and leave those that have no pod."""
    ca_file: str | None = None
    """The certificate of the CA that signed the servers'; None: clients connect without TLS."""
    server_name: str | None = None
    """The name that the servers' certificates must have; None for the host that is dialled."""
    options: dict[str, str] = {}
    """Settings that only the driver knows, such as a database's name."""
    locustfile: Locustfile | None = None
    """The Locust file for SERVICE_PROTOCOLS.

    Without one, each user requests `/`, or connects and hangs up.
    """
    transactions: TransactionSettings | None = None
    client: OwnClient | None = None
    """The user's own client, for `speaks: client`. It replaces `mix`."""
    connection_probe: bool = True
    """False turns off the probe of new connections: see `faultlab.contract.connections`."""
    reconnect_every_ms: int | None = None
    """The age at which Locust's HTTP clients replace a connection to a service."""
    timeouts: Timeouts = Timeouts()
    """The Scenario's timeouts that concern the load."""
    response_bodies: bool = True
    """False keeps a Scenario's load from sampling error responses."""
    planned_mixes: tuple[Mix, ...] = ()
    """The mixes that the Scenario's changes will ask for. A load does not start if it would refuse one."""

    @property
    def processes(self) -> int:
        """The number of processes that run users, in all pods together."""
        return self.workers * (self.worker_pods or 1)

    @property
    def longest_operation_s(self) -> float:
        """How long one operation can take: a session, a connection and an answer, and then the retries."""
        return 4 * self.operation_timeout_ms / 1000 + self.retries * self.retry_limit_ms / 1000


class LoadProgress(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    """What the earlier pods of a standing load have done. Its shape and stop conditions continue from here.

    The counts of a `LoadStatus` do not include these.
    """

    restarts: int = 0
    """The number of earlier pods."""
    started_at: datetime | None = None
    """When the load's first operation completed."""
    ok: int = 0
    fail: int = 0
    info: int = 0
    busy: int = 0
    missed: int = 0


class LoadOffer(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """A change to the offered load; fields that are None stay unchanged."""

    users: int | None = None
    arrival: Arrival | None = None
    at_most: float | None = None
    """A cap on the constant rate of `arrival`, in operations per second, for slow machines."""
    begin: bool | None = None
    """Starts the shape and stop conditions of a load with `held_back`."""
    worker_pods: int | None = None
    """The number of worker pods, after a standing load was scaled."""
    mix: Mix | None = None
    keys: Keys | None = None
    """Which keys are drawn. Their names and padding stay as they were when the load started."""
    phase: str | None = None
    """The Scenario's change that this offer carries out. Changes without a new one come from outside."""

    def find_changes(self, earlier: LoadOffer) -> dict[str, Any]:
        """Returns the fields that are set and differ from `earlier`, by their names in Python."""
        fields = msgspec.structs.asdict(self).items()
        return {name: value for name, value in fields if value not in (None, getattr(earlier, name))}


class Blocker(msgspec.Struct, frozen=True, rename="camel"):
    """The line of the user's code that kept gevent from running the other users. Its text is not recorded,
    since it may hold a secret."""

    file: str
    line: int
    library: str
    """The top-level package in which the line's call was, such as `grpc`; empty if that is not known."""
    blocked_ns: int
    """The time of all lines that blocked, of which this one had most."""
    computed: bool
    """Whether it used the CPU. Otherwise it waited."""
    repeated: bool
    """Whether short blocks added up, with the other users running in between."""


class LoadChange(msgspec.Struct, frozen=True, rename="camel"):
    """A change to a running load or to its statistics."""

    what: Literal["stopped", "started", "users", "rate", "statistics", "heldUp", "ended", "traffic", "phase"]
    """`heldUp`: the process stalled and offered no load. `ended`: a stop condition was met. `traffic`: the
    mix or the keys changed. `phase`: the next of the Scenario's changes of the load took effect."""
    by: Literal["page", "locust", "spec", "lab", "machine", "plan", "file", "scenario"]
    """`page`: somebody on Locust's page. `locust`: Locust by itself. `spec`: a change of the LoadTest. `lab`:
    a scenario's warm-up, which offers less where the machine does not manage what is wanted. `plan`: the
    load's own shape or stop conditions. `file`: the user's Locust file, as when its LoadTestShape ends.
    `scenario`: one of the Scenario's `changes`."""
    time_ns: int
    """On the history's clock."""
    wall_time: str
    message: str
    """One line that says what, by whom and when."""
    lasted_ns: int = 0
    """The duration of a change that ended by itself."""
    blocker: Blocker | None = None
    """The line that caused a `heldUp` change, if its `by` is `file`."""
    old_rate: float | None = None
    new_rate: float | None = None
    """Operations per second, for a `rate`. None for a closed loop."""

    @property
    def from_outside(self) -> bool:
        """Whether the change came from outside the current run: not from the lab, the machine, the plan, the
        Locust file or the Scenario.
        """
        return self.by not in ("lab", "machine", "plan", "file", "scenario")


class LoadPace(msgspec.Struct, frozen=True, rename="camel"):
    """The load's recent results, over a period with a constant offer."""

    seconds: float
    """The length of the period."""
    operations_per_second: float
    """The rate of completed operations, whatever their outcome."""
    p50_ms: float | None
    p99_ms: float | None = None
    errors_per_second: float = 0.0
    """The rate of operations that failed or whose outcome is unknown. A cas that lost its race is no
    error."""


START_UP_NS: Final = 1_000_000_000
"""The time after the load's first request that is not judged, while connections are opened and caches filled.
"""

MAX_USERS_PER_PROCESS: Final = 2000

PROCESSES_PER_WORKER: Final = 10_000_000
"""The size of each worker's block of process numbers: worker N's clients start at N times this."""

LATENCY_BOUNDS_S: Final = (
    0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0,
)  # fmt: skip
"""Histogram bounds, ranging from an in-memory reply to waiting out an election."""


class LoadWindow(msgspec.Struct, frozen=True, rename="camel"):
    """The statistics of the last second. Latencies in milliseconds, from the intended start."""

    operations_per_second: float
    writes_offered_per_second: float
    """Writes and cas whose intended start fell into the window."""
    ok: int
    fail: int
    info: int
    p50_ms: float | None
    p99_ms: float | None


LoadPhase = Literal["starting", "running", "stopped", "finishing", "finished", "failed"]


class MemberOutcomes(msgspec.Struct, rename="camel"):
    """How the operations at one member of a store have ended. Times are CLOCK_MONOTONIC, or 0 for never."""

    served: int = 0
    failed: int = 0
    """The number of operations that were refused or have an unknown outcome."""
    served_ns: int = 0
    """When the latest served operation ended."""
    failed_ns: int = 0
    error: str = ""
    """The error of the latest failed operation."""
    is_addressed: bool = False
    """Whether the load still sends operations to the member."""


class WorkerStatus(msgspec.Struct, frozen=True, rename="camel"):
    """One process of a worker pod, as its master sees it."""

    pod: str
    users: int
    is_lost: bool
    """Whether Locust's master has stopped hearing from the process."""


class LoadStatus(msgspec.Struct, frozen=True, rename="camel"):
    """`GET /faultlab/status`."""

    name: str
    phase: LoadPhase
    """`stopped`: Locust runs no users, and can be resumed."""
    ok: int
    fail: int
    info: int
    missed: int
    """Scheduled operations that no user was free to start within one second of their time."""
    users: int
    window: LoadWindow
    monotonic_ns: int
    """CLOCK_MONOTONIC now: the history's clock, shared by all processes of one kernel."""
    wall_time: str
    started_at_monotonic_ns: int
    """The CLOCK_MONOTONIC value at which the history's `time` is 0."""
    running_since_monotonic_ns: int | None = None
    """When the first operation completed; the load generator itself takes about a second to start."""
    message: str = ""
    unread: int = 0
    """Once finished: keys that could not be read once more in the final read's time."""
    users_wanted: int | None = None
    """The number of users last requested; `users` is the number running."""
    offered_per_second: float | None = None
    """The constant rate at which operations are due now; None where replies set the pace."""
    told: LoadOffer | None = None
    """The lab's latest offer; initially the configuration."""
    pace: LoadPace | None = None
    changes: tuple[LoadChange, ...] = ()
    """The first hundred changes, in order."""
    busy: int = 0
    """The number of `fail` operations that were refused with `-BUSY` for lack of capacity."""
    latencies: tuple[int, ...] = ()
    """A histogram of `ok` over LATENCY_BOUNDS_S, not cumulative; the last bucket exceeds all bounds. Measured
    from the intended start. Empty if not recorded."""
    latency_sum_s: float = 0.0
    times: float | None = None
    """The shape's current load multiplier; None without a shape."""
    ended: str = ""
    """Which stop condition was met, in words; empty while none is."""
    write_problem: str = ""
    """The error of the latest write, as long as no write has succeeded."""
    shaped_by: str = ""
    """The locustfile's LoadTestShape, which sets the number of users; empty without one."""
    longest_wait_ms: float = 0.0
    """How long the oldest open request to a service has waited. Statistics know of it only once it ends.
    Requests within their endpoint's longer timeout are left out, here and from `pace`'s latencies."""
    oldest_request_ms: float = 0.0
    """Like `longest_wait_ms`, of all requests."""
    addresses: dict[str, str | None] = {}
    """The members' IP addresses or host names; None for a member that has no pod or was removed."""
    set_aside: tuple[str, ...] = ()
    """The user's Locust settings and variables that have no effect, because the lab controls them."""
    may_audit: bool = False
    """Whether the Locust file may have an audit, for which the service should first recover."""
    secret_settings: tuple[str, ...] | None = None
    """The names of the locustfile's options with `is_secret=True`; None without a locustfile."""
    leaders: dict[str, str | None] | None = None
    """The leader that the `leader` method of the user's client names at each member; None without that
    method.
    """
    past_start_up: int | None = None
    """The completed requests to a service that began after the load's start-up, so that a verdict counts
    them. None if not measured."""
    setup_ns: int = 0
    """How long a load on a service took until its first users were past `on_start`. That includes the Locust
    file's own setup, and grows while it lasts. 0 from other loads."""
    members: dict[str, MemberOutcomes] = {}
    """The outcomes at each member of a store, by pod name. Empty for a service."""
    workers: tuple[WorkerStatus, ...] = ()
    """The processes that have joined from worker pods."""
    limit: Limit | None = None
    """What the search for the highest rate has found so far; None unless one has begun."""
    mistake: str = ""
    """What is wrong with the user's own lock class, whose clients have therefore stopped."""

    @property
    def since_setup_ns(self) -> int:
        """The time since the load's setup ended; 0 while it lasts."""
        return self.monotonic_ns - self.started_at_monotonic_ns - self.setup_ns


def round_percentile(sorted_values: list[float], percent: int) -> float | None:
    """Returns a percentile to three decimal places, or None for an empty list."""
    if not sorted_values:
        return None
    return round(percentile(sorted_values, percent), 3)


def may_serve(path: str, authorization: str) -> bool:
    """Returns whether a load serves a request with this Authorization header.

    The status is the readiness probe, and needs no token. A load that was started by hand has none.
    """
    digest = hashlib.sha256(authorization.removeprefix("Bearer ").encode(errors="replace")).hexdigest()
    return path == "/faultlab/status" or os.environ.get(TOKEN_DIGEST, digest) == digest
