"""The catalogue of fault shapes, from which `faultlab try`, `faultlab find` and the nemesis draw. Pure.

A shape is one fault, or a few that belong together, without a target or a length. `Shape.build` adds both.
`SHAPES` has the shapes defined here, and `collect_declared_shapes` returns those that kinds of fault add.

To give `find` a new shape, add one entry with a `scope` to `_DECLARED`, which says all that `find` needs.
"""

import random
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, Final, Literal, NamedTuple

from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.contract import NemesisFault

Spec = dict[str, Any]

QUICK_RESTART: Final = "500ms"
"""Shorter than the usual failure detector, so that a killed member returns before it is missed."""
HANG: Final = "60s"
"""Longer than the usual timeout. The heal releases the calls that still wait."""
UNSYNCED_S: Final = 4
"""How long writes pile up before a power failure."""
SECOND_FAULT_DELAY_S: Final = 3
"""How long a partition lasts before its member is killed."""
CATCH_UP_S: Final = 6
"""The time between the heal of a partition and the kill of its member."""
RESUME_S: Final = 1
"""The time between the end of a worker's pause and its kill."""
SLOW_DELAY: Final = "750ms"
"""The delay of a slow dependency in each direction. A round trip still fits into the usual timeout."""
RETRY_AFTER_S: Final = 3
MAX_AMPLIFICATION: Final = "4.5"
"""Three retries of each call are an ordinary policy. More calls than that are a retry storm."""
CLOCK_SKEW: Final = "3s"
"""More than the rounding of a token's times to seconds, and less than the usual leeway of its verifier."""
NO_ERRORS: Final = {"check": "errorRate", "during": "fault", "atMost": "0", "ignoreKeepAliveRaces": True}
POD_START_S: Final = 60
"""The time allowed for a new pod to be scheduled, and to pull its image."""


@dataclass(frozen=True)
class Aim:
    """What a shape is applied to."""

    target: Mapping[str, Any]
    """A fault's `target`. For a link, it is the side that is called."""
    duration_s: float
    caller: Mapping[str, Any] | None = None
    """The other side of a link. Without it, a network fault affects all links of the target."""
    container: str | None = None
    http_port: int | None = None
    """The target's port, if it speaks HTTP or gRPC without TLS."""
    is_grpc: bool = False
    percent: int | None = None
    """The share of the calls that an HTTP fault affects; all by default."""
    data_path: str | None = None
    """The folder with the target's data; all files by default."""
    only_clients: bool = False
    """Whether a NetworkFault without a `caller` affects only the target's links to the load."""
    whole_zone: bool = False
    """Whether a partition cuts off the target's zone, and not only the target."""
    is_minority: bool = False
    """Whether the target names a minority of the members. A partition then leaves them connected to each
    other."""
    keeps_running: bool = False
    """Whether an outage cuts the target off instead of killing it, so that it keeps its data."""
    start_s: float = 0
    """How long a new pod may take to become ready, where a shape with several faults deletes a pod."""
    rng: random.Random | None = None
    """Draws the fault's parameters, such as the length of a delay. Without it, they have fixed values."""


class Step(NamedTuple):
    """One fault of a shape."""

    kind: str
    spec: Spec
    """The fault's spec without its duration."""
    duration_s: float
    at_s: float = 0
    """The time since the shape's first fault."""
    follows_first: bool = False
    """Whether the fault must hit the members that the shape's first fault hit, whatever their role is by
    then."""
    only_prepares: bool = False
    """Whether the fault has no effect without the next one."""

    def to_manifest(self) -> Spec:
        """Returns the `fault` of an entry of a Scenario's timeline."""
        return {"kind": self.kind, "spec": {**self.spec, "duration": f"{self.duration_s:g}s"}}


class Explanation(NamedTuple):
    """Why a result counts as a failure, and what usually repairs it. Each is one or two sentences."""

    rule: str
    remedy: str


@dataclass(frozen=True, eq=False)
class Shape:
    """An entry of the catalogue, with all that its users need to know about it."""

    name: str
    title: str = ""
    """An imperative sentence without a full stop, in which `{}` stands for the target."""
    build: Callable[[Aim], list[Step]] = lambda _aim: []
    scope: Literal["link", "httpLink", "pod", "special"] | None = None
    """Where `find` applies it in a service: to each link, to each link with HTTP or gRPC, or to one pod of
    each workload. A `special` shape has conditions of its own in `find/services.py`."""
    found: int = 0
    """How many bugs of services it reveals in the benchmarks and blind tests. It decides the order."""
    symptom: Literal["errors", "silence", "slowness"] | None = None
    """What the caller on a link sees."""
    kills: bool = False
    """Whether it kills a container of its target."""
    partitions: bool = False
    pauses: bool = False
    has_spike: bool = False
    """Whether the load grows while its faults last."""
    is_severe: bool = False
    """Whether it is an outage that reveals a weakness of its own, besides those that milder faults reveal."""
    percent: int | None = None
    """The share of a link's calls that `find` lets it affect; all by default."""
    bounds: Sequence[Spec] = ()
    """What `find` expects of a service under it, beyond what it expects under any fault."""
    explanation: Explanation | None = None
    """Explains a broken bound on errors under it. For a shape without a `scope`, it explains any failure."""
    recovery_remedy: str = ""
    """What usually repairs a service that does not recover from it."""
    needs_checksums: bool = False
    """Whether it corrupts stored data, which only a store with checksums can be expected to survive."""
    needs_minority: bool = False
    """Whether the target must be a minority of the members."""
    needs_healthy_start: bool = False
    """Whether it may stay unproven if it begins during another fault, as a disk fault without writes does."""


def _target_container(aim: Aim) -> Spec:
    """Returns the fields `target` and `container` of a fault that acts in a container."""
    return {"target": dict(aim.target), **({"container": aim.container} if aim.container else {})}


def _build_partition(aim: Aim) -> list[Step]:
    topology: Spec = {"type": "zones" if aim.whole_zone else "isolate", "with": dict(aim.target)}
    if aim.caller:
        topology["towards"] = dict(aim.caller)
    elif aim.is_minority:
        topology |= {"type": "minority", "size": len(aim.target["members"]), "direction": "both"}
    return [Step("NetworkPartition", {"topology": topology}, aim.duration_s)]


def _build_one_way_partition(aim: Aim) -> list[Step]:
    (partition,) = _build_partition(aim)
    partition.spec["topology"]["direction"] = aim.rng.choice(("in", "out")) if aim.rng else "out"
    return [partition]


def _build_flapping_partition(aim: Aim) -> list[Step]:
    (partition,) = _build_partition(aim)
    partition.spec["flapping"] = {}
    return [partition]


def _build_pause(aim: Aim) -> list[Step]:
    return [Step("ProcessFault", {**_target_container(aim), "action": "pause"}, aim.duration_s)]


def _build_kill(aim: Aim) -> list[Step]:
    return [Step("ProcessFault", {**_target_container(aim), "action": "kill"}, aim.duration_s)]


def _build_child_kill(aim: Aim) -> list[Step]:
    return [Step("ProcessFault", {**_target_container(aim), "action": "killChild"}, aim.duration_s)]


def _build_kill_and_restart(aim: Aim) -> list[Step]:
    spec = {**_target_container(aim), "action": "kill", "restartAfter": QUICK_RESTART}
    return [Step("ProcessFault", spec, aim.duration_s)]


def _build_power_failure(aim: Aim) -> list[Step]:
    spec = {**_target_container(aim), "action": {"loseUnsynced": True}}
    if aim.data_path:
        spec["path"] = aim.data_path
    (kill,) = _build_kill_and_restart(aim)
    return [
        Step("DiskFault", spec, UNSYNCED_S + aim.duration_s, only_prepares=True),
        kill._replace(at_s=UNSYNCED_S, follows_first=True),
    ]


def _build_kill_during_partition(aim: Aim) -> list[Step]:
    (partition,) = _build_partition(aim)
    (kill,) = _build_kill_and_restart(aim)
    return [
        partition._replace(duration_s=SECOND_FAULT_DELAY_S + aim.duration_s),
        kill._replace(at_s=SECOND_FAULT_DELAY_S, follows_first=True),
    ]


def _build_kill_with_backlog(aim: Aim) -> list[Step]:
    """Returns a kill while the caller is paused. The heal of a cut could not be probed on a dead broker."""
    workers = {**(aim.caller or aim.target), "mode": "all"}
    (pause,) = _build_pause(Aim(workers, SECOND_FAULT_DELAY_S + aim.duration_s))
    (kill,) = _build_kill_and_restart(aim)
    return [pause, kill._replace(at_s=SECOND_FAULT_DELAY_S)]


def _build_kill_while_busy(aim: Aim) -> list[Step]:
    """Returns a pause, and a kill while the target works off the jobs that have piled up meanwhile."""
    (kill,) = _build_kill(aim)
    return [*_build_pause(aim), kill._replace(at_s=aim.duration_s + RESUME_S, follows_first=True)]


def _build_kill_after_partition(aim: Aim) -> list[Step]:
    (kill,) = _build_kill_and_restart(aim)
    return [*_build_partition(aim), kill._replace(at_s=aim.duration_s + CATCH_UP_S, follows_first=True)]


def _build_clock_jump(aim: Aim) -> list[Step]:
    # The heal sets the clock back, so one fault tests both directions.
    jump = aim.rng.choice(("-1h", "-5s", "5s", "1h")) if aim.rng else "1h"
    return [Step("ClockFault", {**_target_container(aim), "jump": jump}, aim.duration_s)]


def _build_clock_skew(aim: Aim) -> list[Step]:
    # Each workload gets its turn at being ahead, so none needs to be set back.
    return [Step("ClockFault", {**_target_container(aim), "jump": CLOCK_SKEW}, aim.duration_s)]


def _build_cpu_starvation(aim: Aim) -> list[Step]:
    percent = aim.rng.randint(30, 80) if aim.rng else 70
    return [Step("StressFault", {**_target_container(aim), "cpu": {"percent": percent}}, aim.duration_s)]


def _build_network_fault(aim: Aim, **effect: Any) -> list[Step]:
    """Returns a NetworkFault with the effect, on one link or on all links of the target."""
    links = {"between": [dict(aim.target), dict(aim.caller)]} if aim.caller else {"of": dict(aim.target)}
    peers = {"peers": "clients"} if aim.only_clients and not aim.caller else {}
    return [Step("NetworkFault", {**links, **peers, **effect}, aim.duration_s)]


def _build_delay(aim: Aim) -> list[Step]:
    delays = ({"time": "20ms"}, {"time": "50ms", "jitter": "20ms"}, {"time": "200ms"})
    return _build_network_fault(aim, delay=aim.rng.choice(delays) if aim.rng else {"time": "50ms"})


def _build_reset(aim: Aim) -> list[Step]:
    reset: Spec = {"percent": aim.rng.choice(("1", "10"))} if aim.rng else {"idle": True}
    return _build_network_fault(aim, reset=reset)


def _build_http_fault(aim: Aim, **effect: Any) -> list[Step]:
    """Returns an HttpFault with the effect. Callers can only be told apart by their labels."""
    spec: Spec = {"target": dict(aim.target), "port": aim.http_port}
    if aim.caller and "labels" in aim.caller:
        spec["callers"] = {"labels": aim.caller["labels"]}
    if aim.percent is not None:
        spec["percent"] = aim.percent
    return [Step("HttpFault", {**spec, **effect}, aim.duration_s)]


def _build_error(aim: Aim) -> list[Step]:
    if aim.is_grpc:
        return _build_http_fault(aim, grpcStatus="UNAVAILABLE")
    return _build_http_fault(aim, statusCode=503)


def _build_rate_limit(aim: Aim) -> list[Step]:
    if aim.is_grpc:
        pushback = {"grpc-retry-pushback-ms": str(1000 * RETRY_AFTER_S)}
        return _build_http_fault(aim, grpcStatus="RESOURCE_EXHAUSTED", headers=pushback)
    return _build_http_fault(aim, statusCode=429, headers={"Retry-After": str(RETRY_AFTER_S)})


def _build_lost_response(aim: Aim) -> list[Step]:
    if aim.http_port is not None:
        return _build_http_fault(aim, stage="response", reset=True)
    # Requests on open connections still arrive, and the caller gives up waiting for their answers.
    (partition,) = _build_partition(aim)
    partition.spec["topology"] |= {"type": "oneWay", "direction": "out"}
    return [partition]


def _build_pod_fault(aim: Aim, action: str) -> list[Step]:
    """Returns a PodFault. Its duration is the longest wait for the successors."""
    return [Step("PodFault", {"target": dict(aim.target), "action": action}, aim.duration_s)]


def _build_outage(aim: Aim) -> list[Step]:
    return _build_partition(replace(aim, caller=None)) if aim.keeps_running else _build_kill(aim)


def _build_sudden_deletion(aim: Aim, target: Mapping[str, Any]) -> Step:
    """Returns a deletion that follows the shape's first fault, and is over well before that fault is."""
    # With 0s, a successor could open the volume while the old container still writes to it.
    spec = {"target": dict(target), "action": "delete", "gracePeriod": "1s"}
    return Step("PodFault", spec, POD_START_S + aim.start_s + aim.duration_s, at_s=1)


def _build_vanishing(aim: Aim) -> list[Step]:
    """Returns a deletion behind a partition, which swallows the packets that close the connections."""
    deletion = _build_sudden_deletion(aim, aim.target)
    return [*_build_partition(aim), deletion._replace(follows_first=True)]


def _build_cold_start(aim: Aim) -> list[Step]:
    return [*_build_outage(aim), _build_sudden_deletion(aim, {**(aim.caller or aim.target), "mode": "all"})]


_build_slowdown = partial(_build_network_fault, delay={"time": SLOW_DELAY})

_DECLARED: Final = (
    Shape(
        "fail",
        "Answer the calls of {} with errors",
        _build_error,
        scope="httpLink",
        found=2,
        symptom="errors",
        bounds=[{"check": "amplification", "atMost": MAX_AMPLIFICATION}],
    ),
    Shape("reset", "Reset the connections of {}", _build_reset, scope="link", found=4, symptom="errors"),
    Shape(
        "kill",
        "Kill {}",
        _build_kill,
        scope="special",
        found=3,
        kills=True,
        explanation=Explanation(
            "The other replicas must take over when one pod dies.",
            "Add a readiness probe, and keep no state that only one pod has.",
        ),
    ),
    # A worker that keeps up is often idle, so a plain kill would meet a job only by chance.
    Shape("killWhileBusy", "Kill {} while it is busy", _build_kill_while_busy, scope="special", kills=True),
    Shape(
        "hang",
        "Let the calls of {} hang",
        partial(_build_http_fault, delay={"time": HANG}),
        scope="httpLink",
        symptom="silence",
    ),
    Shape(
        "partition", "Cut off {}", _build_partition, scope="link", found=3, symptom="silence", partitions=True
    ),
    Shape(
        "loseResponse",
        "Lose the responses of {}",
        _build_lost_response,
        scope="link",
        found=1,
        symptom="silence",
        # Some calls must get through, or nothing that an audit could check would be acknowledged.
        percent=50,
    ),
    # Only a fault that lets a request's earlier calls through reaches the retry of its later ones.
    Shape(
        "flaky",
        "Reset some of the connections of {}",
        partial(_build_network_fault, reset={"percent": "10"}),
        scope="link",
        found=1,
    ),
    # A broker whose worker keeps up holds no messages, so a plain kill cannot lose any.
    Shape(
        "killWithBacklog",
        "Kill {} while its worker is paused, and messages wait",
        _build_kill_with_backlog,
        scope="special",
        found=1,
    ),
    Shape(
        "coldStart",
        "Start the caller of {} while its dependency is down",
        _build_cold_start,
        scope="special",
        found=1,
        is_severe=True,
        recovery_remedy="Retry the first connection, or exit so that Kubernetes restarts the container.",
    ),
    Shape(
        "longOutage",
        "Take {} down for longer than clients retry",
        _build_outage,
        scope="special",
        found=1,
        is_severe=True,
        recovery_remedy="Reconnect without a limit on the attempts, and with a limit on the delay.",
    ),
    Shape(
        "vanish",
        "Let {} vanish without closing its connections, and come back",
        _build_vanishing,
        scope="special",
        found=4,
        is_severe=True,
        recovery_remedy="Give each call a deadline, and detect dead connections with keepalives.",
    ),
    Shape(
        "rollout",
        "Roll out {}",
        partial(_build_pod_fault, action="restart"),
        scope="special",
        found=1,
        explanation=Explanation(
            "A rolling update must lose no request.",
            "Add a readiness probe and a preStop sleep, and finish open requests after SIGTERM.",
        ),
    ),
    Shape(
        "killChild",
        "Kill a worker process of {}",
        _build_child_kill,
        scope="special",
        found=1,
        recovery_remedy="Replace a worker or a pool that has died, or exit so that the container restarts.",
    ),
    Shape(
        "rateLimit",
        "Rate-limit the calls of {}",
        _build_rate_limit,
        scope="httpLink",
        bounds=[{"check": "retryAfterHonored"}],
    ),
    Shape("slow", "Slow {} by 750 ms each way", _build_slowdown, scope="link", symptom="slowness"),
    Shape(
        "slowSpike",
        "Slow {} by 750 ms each way, under a spike of load",
        _build_slowdown,
        scope="link",
        symptom="slowness",
        found=1,
        has_spike=True,
        recovery_remedy="Bound the queues, and drop work whose client has given up.",
    ),
    Shape(
        "replace",
        "Replace {}",
        partial(_build_pod_fault, action="delete"),
        scope="special",
        recovery_remedy="Give each call a deadline, and resolve the name again for each new connection.",
    ),
    Shape("pause", "Pause {}", _build_pause, scope="special", pauses=True),
    Shape(
        "clockSkew",
        f"Set the clock of {{}} {CLOCK_SKEW} ahead",
        _build_clock_skew,
        scope="pod",
        bounds=[NO_ERRORS],
        explanation=Explanation(
            "The clocks of healthy machines differ by a few seconds, so no request may fail.",
            "Allow some leeway when you check a time from another machine, such as a token's iat or nbf.",
        ),
    ),
    Shape("clock", "Move the clock of {} an hour ahead, and back", _build_clock_jump, scope="pod"),
    Shape("killAndRestart", "Kill {} and restart it at once", _build_kill_and_restart, kills=True),
    Shape("powerFailure", "Cut the power of {}", _build_power_failure, kills=True),
    Shape(
        "killDuringPartition",
        "Cut off {}, and kill it meanwhile",
        _build_kill_during_partition,
        kills=True,
        partitions=True,
    ),
    Shape(
        "killAfterPartition",
        "Cut off {}, and kill it after the heal",
        _build_kill_after_partition,
        kills=True,
        partitions=True,
    ),
    Shape("oneWay", "Cut off {} in one direction", _build_one_way_partition, partitions=True),
    Shape("flapping", "Cut off {} again and again", _build_flapping_partition, partitions=True),
    Shape("cpu", "Take 70 % of the CPU time from {}", _build_cpu_starvation),
    Shape("delay", "Slow {} by 50 ms each way", _build_delay),
    Shape("evict", "Evict {}", partial(_build_pod_fault, action="evict")),
)
"""A link or a workload of a service begins with the first of these shapes that applies to it."""
SHAPES: Final[Mapping[str, Shape]] = {shape.name: shape for shape in _DECLARED}
SERVICE_SHAPES: Final = tuple(shape for shape in _DECLARED if shape.scope)


def collect_declared_shapes() -> dict[str, Shape]:
    """Returns a shape for each fault in a kind's `nemesis`, by name. Its target must name `members`."""
    shapes: dict[str, Shape] = {}
    for kind_name, kind in FAULTS.items():
        for fault in kind.nemesis:
            shapes[fault.name] = Shape(
                fault.name,
                f"Apply {fault.name} to {{}}",
                partial(_build_declared_fault, kind_name, fault),
                needs_checksums=fault.needs_checksums,
                needs_minority=fault.needs_minority or fault.needs_checksums,
                # Probes bring their own traffic. Any other proof may depend on the member's work.
                needs_healthy_start=not kind.probes_links,
            )
    return shapes


def _build_declared_fault(kind: str, fault: NemesisFault, aim: Aim) -> list[Step]:
    spec = fault.spec(list(aim.target["members"]), aim.rng or random.Random(0))
    return [Step(kind, dict(spec), aim.duration_s)]


def is_graceful_replacement(fault: Any) -> bool:
    """Returns whether an unvalidated fault replaces pods, and gives them time to finish their requests."""
    match fault:
        case {"kind": "PodFault", "spec": {"gracePeriod": str(period)}}:
            return bool(period.strip("0.hms"))
        case {"kind": "PodFault"}:
            return True
    return False
