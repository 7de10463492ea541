"""The table. Each row makes its scenario for the weak subject and for the repaired twin, which differ in the
weakness alone. That is usually in the system, and sometimes in the test: in its load or its fault."""

from collections.abc import Callable
from typing import NamedTuple

from .manifests import (
    PYTHON,
    Document,
    app,
    fault,
    feed,
    idler,
    journal,
    of_example,
    of_service,
    of_store,
    redis,
)
from tests.support.programs import REDIS

FEW_ERRORS = {"check": "errorRate", "during": "fault", "atMost": "0.05"}
SOME_ERRORS = {"check": "errorRate", "during": "fault", "atMost": "0.2"}
NO_ERRORS = {"check": "errorRate", "during": "fault", "atMost": "0"}
FAST = {"check": "p99", "during": "fault", "atMost": "800ms"}
RECOVERS = {"check": "recovered", "atMost": "6s"}
STOCK, WEB, CACHE = ({"labels": {"app": name}} for name in ("stock", "web", "cache"))
ONE_WEB = {**WEB, "mode": "one"}
PAUSE_STOCK = fault("ProcessFault", target=STOCK, action="pause")
KILL_STOCK = fault("ProcessFault", target=STOCK, action="kill")
KILL_CACHE = fault("ProcessFault", target=CACHE, action="kill")
POWER_FAILURE = (
    fault(
        "DiskFault",
        duration="10s",
        target=CACHE,
        action={"loseUnsynced": True},
        path="/data",
        exclude=["/data/index"],
    ),
    fault("ProcessFault", "4s", "7s", target=CACHE, action="kill", restartAfter="500ms"),
)
PROXY = (idler("proxy", PYTHON, 15001),)
LOG_SHIPPER = [idler("logs", PYTHON, 2020, restartPolicy="Always")]
ONE_POD_IDLE = r"hit an idle target: web-\d carried no traffic.* went to web-\d \(100%\)"
APPENDS = {"mix": {"read": 20, "write": 0, "append": 80}}
DURABLE = ("--dir", "/data", "--appendonly", "yes", "--appendfsync", "always")


class Row(NamedTuple):
    scenario: Callable[[bool], Document]
    """Returns the spec, given whether the subject is the weak one."""
    shows: str
    """A regular expression for the first reason of the weak one's verdict."""
    verdict: str
    """The weak one's verdict. It is Inconclusive where the run cannot show whether the subject is sound."""


ROWS: dict[str, Row] = {}


def row(shows: str, verdict: str = "Fail") -> Callable[[Callable[[bool], Document]], None]:
    def register(scenario: Callable[[bool], Document]) -> None:
        ROWS[scenario.__name__.replace("_", "-")] = Row(scenario, shows, verdict)

    return register


def shop(weakness: str, weak: bool, **settings: object) -> list[Document]:
    return [*app("web", weakness if weak else "", **settings), *app("stock")]


@row("^errorRate .*no answer")
def no_timeout(weak: bool) -> Document:
    return of_service(shop("no-timeout", weak), "plain", "/items", PAUSE_STOCK, FEW_ERRORS)


@row("^errorRate .*requests for GET /items hung")
def hang_on_one_route(weak: bool) -> Document:
    systems = [*app("web", "no-timeout" if weak else ""), *app("stock", beside=PROXY)]
    return of_service(systems, "two_kinds", "/items", PAUSE_STOCK, FEW_ERRORS)


@row("^errorRate .*rejected")
def error_page_with_status_200(weak: bool) -> Document:
    return of_service(shop("error-page", weak), "asserts", "/items", PAUSE_STOCK, FEW_ERRORS)


@row(r"^p99 .*was 1\.\d s")
def timeout_longer_than_the_clients(weak: bool) -> Document:
    return of_service(shop("long-timeout", weak), "catches", "/items", PAUSE_STOCK, FAST)


@row("^p99 of GET / ")
def one_lock_for_all_routes(weak: bool) -> Document:
    home = {**FAST, "endpoint": "GET /", "atMost": "400ms"}
    return of_service(shop("one-lock", weak, timeout_s=0.5), "two_kinds", "/items", PAUSE_STOCK, home)


@row("^p99 ")
def one_call_for_each_item(weak: bool) -> Document:
    slow = fault("NetworkFault", of=WEB, towards=STOCK, delay={"time": "70ms"})
    return of_service(shop("chatty", weak, timeout_s=2), "plain", "/items", slow, FAST)


@row("^errorRate .*connection error")
def crash_on_a_refused_connection(weak: bool) -> Document:
    systems = shop("crash", weak, timeout_s=0.5, initContainers=LOG_SHIPPER)
    return of_service(systems, "catches", "/items", KILL_STOCK, FEW_ERRORS)


@row("^errorRate .*connection error")
def single_replica(weak: bool) -> Document:
    systems = app("web", replicas=1 if weak else 3, beside=PROXY)
    kill = fault("ProcessFault", target=ONE_WEB, action="kill")
    return of_service(systems, "raises_for_status", "/", kill, SOME_ERRORS)


@row("^errorRate .*no answer")
def probe_that_a_frozen_pod_passes(weak: bool) -> Document:
    systems = app("web", kind="StatefulSet", replicas=2, probe="tcpSocket" if weak else "httpGet")
    pause = fault("ProcessFault", duration="10s", target=ONE_WEB, action="pause")
    return of_service(systems, "passers_by", "/", pause, SOME_ERRORS)


@row("^errorRate .*connection error")
def no_graceful_shutdown(weak: bool) -> Document:
    """Most users are in the middle of a request at any moment."""
    systems = app("web", "no-drain" if weak else "", drain_s=6, replicas=2)
    rollout = fault("PodFault", duration="60s", target=WEB, action="restart")
    return of_service(systems, "plain", "/checkout", rollout, NO_ERRORS)


@row("^recovered: .*requests failed")
def no_reconnect(weak: bool) -> Document:
    cache = redis("--save", "", after=(idler("metrics", REDIS, 9121),))
    systems = [*app("web", "no-reconnect" if weak else "", timeout_s=1), *cache]
    return of_service(systems, "raises_for_status", "/visits", KILL_CACHE, RECOVERS)


@row("^recovered: .*requests failed")
def pool_that_leaks(weak: bool) -> Document:
    return of_service(shop("leak", weak, timeout_s=1), "asserts", "/pooled", KILL_STOCK, RECOVERS)


@row("^recovered: .*requests failed")
def breaker_that_never_closes(weak: bool) -> Document:
    return of_service(shop("stuck-breaker", weak, timeout_s=1), "catches", "/guarded", PAUSE_STOCK, RECOVERS)


@row("^GET /guarded failed once after the fault had ended .* did not succeed again", "Inconclusive")
def rare_endpoint_that_stays_broken(weak: bool) -> Document:
    """The endpoint's last request fails within the time for recovering. All others are served again."""
    systems = shop("stuck-breaker", weak, timeout_s=1)
    return of_service(systems, "rare_report", "/pooled", PAUSE_STOCK, {**RECOVERS, "atMost": "8s"})


@row("^recovered: .*requests failed")
def sessions_in_memory(weak: bool) -> Document:
    systems = app("web", "sessions-in-memory" if weak else "", kind="StatefulSet", initContainers=LOG_SHIPPER)
    kill = fault("ProcessFault", target=WEB, action="kill")
    return of_service(systems, "raises_for_status", "/account", kill, RECOVERS)


@row(r"^audit nothing_is_charged_twice: \d+ orders were charged twice")
def charged_twice(weak: bool) -> Document:
    return of_example("payments", f"env.IDEMPOTENT={'no' if weak else 'yes'}")


@row(r"^audit every_accepted_job_is_done: \d+ of \d+ accepted jobs were never done")
def jobs_acknowledged_too_early(weak: bool) -> Document:
    return of_example("jobs", f"env.ACK={'early' if weak else 'late'}")


@row("succeeded after up to .* later than requestTimeout", "Inconclusive")
def long_poll(weak: bool) -> Document:
    spec = of_service(shop("", weak), "polls", "/items", PAUSE_STOCK, FEW_ERRORS, RECOVERS)
    return spec if weak else {**spec, "endpointTimeouts": [{"endpoint": "GET /changes", "timeout": "10s"}]}


@row(r"^locustfile.py, line \d+ blocked the load .*init_gevent", "Inconclusive")
def grpc_blocks_the_load(weak: bool) -> Document:
    spec = of_service(shop("", weak), "blocks", "/items", PAUSE_STOCK, FEW_ERRORS)
    spec["load"]["locustfile"]["env"] |= {"BLOCKS": "yes"} if weak else {}
    return spec


@row("^SSE prices was in steady use until the fault, and never again", "Inconclusive")
def push_that_never_resumes(weak: bool) -> Document:
    systems = [*feed("events", "subscribes-once" if weak else ""), *redis("--save", "")]
    return of_service(systems, "subscribers", "/", KILL_CACHE, FEW_ERRORS, RECOVERS)


@row("^errorRate .*no answer")
def grpc_deadline_exceeded(weak: bool) -> Document:
    """The calls' deadline is shorter than `requestTimeout`, so only their error shows that they timed out."""
    systems = [*feed("grpc", "no-timeout" if weak else ""), *app("stock")]
    spec = of_service(systems, "grpc_callers", "/Shop/Items", PAUSE_STOCK, FEW_ERRORS)
    return {**spec, "failures": ["5..", "timeout", "connection"]}


@row("^acknowledgedWritesKept")
def no_persistence(weak: bool) -> Document:
    """A kubelet lists the exporter's status first."""
    options = ("--save", "") if weak else DURABLE
    systems = redis(*options, after=(idler("metrics", REDIS, 9121),), kind="StatefulSet")
    return of_store(systems, APPENDS, KILL_CACHE)


@row("^acknowledgedWritesKept")
def hourly_snapshots(weak: bool) -> Document:
    """The default load overwrites what was lost."""
    options = ("--dir", "/data", "--save", "3600 1") if weak else DURABLE
    return of_store(redis(*options, before=(idler("proxy", REDIS, 15001),)), {}, KILL_CACHE)


@row("^acknowledgedWritesKept")
def log_beside_the_volume(weak: bool) -> Document:
    options = (*DURABLE, "--dir", "/tmp") if weak else DURABLE
    return of_store(redis(*options), APPENDS, KILL_CACHE)


@row("^acknowledgedWritesKept")
def no_fsync(weak: bool) -> Document:
    sidecar = [idler("backup", REDIS, 8000, restartPolicy="Always")]
    systems = redis(
        *DURABLE, "--appendfsync", "no" if weak else "always", kind="StatefulSet", initContainers=sidecar
    )
    return of_store(systems, APPENDS, *POWER_FAILURE)


@row("^acknowledgedWritesKept")
def msync_of_another_file(weak: bool) -> Document:
    return of_store(journal("no-fsync" if weak else ""), APPENDS, *POWER_FAILURE)


@row(r"cannot follow the writes to .*/data/journal \(mapped", "Inconclusive")
def writes_through_a_mapping(weak: bool) -> Document:
    return of_store(journal("mapped" if weak else ""), APPENDS, *POWER_FAILURE)


def one_of_two_frozen(weak: bool, systems: list[Document], locustfile: str, page: str) -> Document:
    """The weak test freezes each pod in turn, so that one fault misses the load's only connection."""
    targets = [{"members": ["web-0"]}, {"members": ["web-1"]}] if weak else [{**WEB, "mode": "busiest"}]
    timeline = [
        fault("ProcessFault", f"{1 + 10 * index}s", "2s", target=target, action="pause")
        for index, target in enumerate(targets)
    ]
    return {**of_service(systems, locustfile, page, timeline[0], RECOVERS), "timeline": timeline}


@row(ONE_POD_IDLE, "Inconclusive")
def shared_connection(weak: bool) -> Document:
    return one_of_two_frozen(weak, app("web", kind="StatefulSet", replicas=2), "one_connection", "/")


@row(ONE_POD_IDLE, "Inconclusive")
def grpc_one_connection(weak: bool) -> Document:
    """Each user has a channel of its own, and gRPC still puts them all on one connection."""
    systems = feed("grpc", "", kind="StatefulSet", replicas=2)
    return one_of_two_frozen(weak, systems, "grpc_callers", "/Shop/Home")


@row("hit an idle target: stock-.* carried no traffic.* Send requests that need the target", "Inconclusive")
def backend_that_no_request_needs(weak: bool) -> Document:
    systems = [*app("web"), *app("stock", probe="httpGet")]
    return of_service(systems, "plain", "/" if weak else "/items", PAUSE_STOCK, FEW_ERRORS)


def probed_through_stock(weak: bool, probe: str, *expect: Document) -> Document:
    """Requests can do without the stock, but the weak one's probe cannot."""
    systems = shop("probe-needs-stock", weak, timeout_s=0.5, replicas=2, health_for=probe)
    kill = fault("ProcessFault", duration="8s", target=STOCK, action="kill")
    return of_service(systems, "plain", "/items", kill, *expect)


@row("^new users could not get in .* had no ready endpoint for .* new connections failed", "Inconclusive")
def readiness_needs_a_backend(weak: bool) -> Document:
    return probed_through_stock(weak, "readinessProbe", FEW_ERRORS)


@row("^errorRate .*(connection error|no answer)")
def readiness_needs_a_backend_and_users_reconnect(weak: bool) -> Document:
    spec = probed_through_stock(weak, "readinessProbe", FEW_ERRORS)
    return {**spec, "load": {**spec["load"], "reconnectEvery": "1s"}}


@row("^readyEndpoints .*had no ready endpoint")
def all_pods_turn_unready(weak: bool) -> Document:
    both_ready = {"check": "readyEndpoints", "during": "fault", "atLeast": "2"}
    return probed_through_stock(weak, "readinessProbe", both_ready, FEW_ERRORS)


@row("^restarts: containers restarted .*app of web-")
def liveness_needs_a_backend(weak: bool) -> Document:
    """The twin passes although the fault's kill restarts the stock."""
    return probed_through_stock(weak, "livenessProbe", {"check": "restarts", "atMost": "0"}, FEW_ERRORS)
