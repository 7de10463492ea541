"""The shapes for a service. Each says where it applies, which faults it has, and what it expects. Pure.

To give `find` a new shape, add one entry to `SERVICE_SHAPES`. With a `proposal`, `try` writes it too.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, Final

from faultlab_cli.cluster.kube import Document
from faultlab_operator.faults.roles import MAX_TARGETS
from faultlab_operator.faults.shapes import SECOND_FAULT_DELAY_S, SHAPES, Aim, Step, build_network_fault
from faultlab_search.discovery.workloads import Workload, choose_container
from faultlab_search.find.experiments import (
    CLOCK_SKEW,
    NO_ERRORS,
    OUTAGE,
    Experiment,
    Explanation,
    Proposal,
    Shape,
)
from faultlab_search.find.trials import RECOVERY_S

UNPROBED_START_S: Final = 10
"""The time allowed for a container to start, if no readiness probe says how long that takes."""
POD_START_S: Final = 60
"""The time allowed for a new pod to be scheduled, and to pull its image."""
LONG_OUTAGE_S: Final = 40
"""Many clients give up reconnecting after 30 s."""
VANISH_S: Final = 6
"""Long enough for a deleted pod to be gone before its packets can pass again."""
RESUME_S: Final = 1
"""The time between the end of a worker's pause and its kill."""
HANG: Final = "60s"
"""Longer than the usual timeout. The heal releases the calls that still wait."""
SLOW_DELAY: Final = "750ms"
"""The delay of a slow dependency in each direction. A round trip still fits into the usual timeout."""
RETRY_AFTER_S: Final = 3
MAX_AMPLIFICATION: Final = "4.5"
"""Three retries of each call are an ordinary policy. More calls than that are a retry storm."""
_FEW_ERRORS: Final = {"check": "errorRate", "during": "fault", "atMost": "0.05"}


@dataclass(frozen=True, kw_only=True)
class Site:
    """A workload of a service, or with a `caller` the link from that one to this one."""

    workload: Workload
    target: Document
    """A fault's target for the workload's pods."""
    duration_s: float
    dependents: Sequence[Workload]
    """The workloads that call this one, directly or not."""
    is_front: bool
    is_called: bool
    is_dependency: bool
    """Whether another workload calls it, or before any measurement, whether one could."""
    is_optional: bool
    may_restart: bool
    has_audit: bool
    may_spike: bool
    has_zones: bool
    """Whether the service's pods are in several zones."""
    is_proposal: bool
    """Whether the user reads the Scenario before it runs, so that it may have bounds to adjust."""
    caller: Site | None = None
    http_port: int | None = None
    """The link's port, if it speaks HTTP or gRPC without TLS."""
    is_grpc: bool = False

    @property
    def start_s(self) -> int:
        """How long a new container of the workload may take to serve."""
        return UNPROBED_START_S if self.workload.ready_after_s is None else self.workload.ready_after_s

    @property
    def is_worker(self) -> bool:
        """Whether the workload has to fetch its work, as nothing calls it."""
        return not (self.is_front or self.is_called)

    @property
    def aim(self) -> Aim:
        """The aim at the link, or at the workload."""
        caller = self.caller.target if self.caller else None
        return Aim(self.target, self.duration_s, caller, choose_container([self.workload]))

    @property
    def one_pod(self) -> Aim:
        """The aim at the workload's busiest pod. Another one may be idle."""
        mode = "busiest" if self.workload.replicas > 1 else "one"
        return replace(self.aim, target={**self.target, "mode": mode})


@dataclass(frozen=True, eq=False)
class ServiceShape(Shape):
    """A shape for the links or the workloads of a service."""

    title: str
    """An imperative sentence without a full stop. It may name the `{link}`, its `{caller}`, the `{workload}`
    or one `{pod}` of that."""
    applies: Callable[[Site], bool]
    build: Callable[[Site], list[Step]]
    bounds: Sequence[Document] = ()
    adjust: Callable[[Site, Experiment], Experiment] = lambda _site, experiment: experiment
    """Changes what the planner has concluded from the faults, such as the number of restarts."""


def _is_link(site: Site) -> bool:
    return site.caller is not None


def _is_http_link(site: Site) -> bool:
    return site.http_port is not None


def _is_workload(site: Site) -> bool:
    return site.caller is None


def _is_killable(site: Site) -> bool:
    return _is_workload(site) and site.workload.restarts_containers


def _is_audited_worker(site: Site) -> bool:
    """Returns whether an audit would show a lost job, and a pause would not restart the worker."""
    return site.has_audit and site.is_worker and not site.workload.has_liveness_probe


def _is_link_to_broker(site: Site) -> bool:
    """Returns whether a worker fetches from a broker. One without a volume need not keep its messages."""
    broker = site.workload
    keeps_messages = broker.may_be_broker and broker.has_volume and broker.restarts_containers
    return site.caller is not None and site.caller.is_worker and keeps_messages


def _is_dependency(site: Site) -> bool:
    return _is_workload(site) and site.is_dependency


def _is_replaceable_dependency(site: Site) -> bool:
    return _is_dependency(site) and site.workload.kind != "Pod"


def _can_move(site: Site) -> bool:
    """Returns whether to give a dependency a new address. A store that comes back empty spoils a series."""
    is_harmless = site.is_called and (site.workload.has_volume or not site.workload.store)
    return _is_replaceable_dependency(site) and (is_harmless or not site.is_proposal)


def _can_roll_out(site: Site) -> bool:
    workload = site.workload
    return _is_workload(site) and bool(workload.rolls or workload.owner) and not workload.store


def _is_proposed_front(site: Site) -> bool:
    return site.is_proposal and _is_workload(site) and site.is_front


def _is_proposed_dependency(site: Site) -> bool:
    """Returns whether `try` has a sign that requests depend on the workload."""
    is_used = bool(site.workload.store) or site.is_called or site.is_optional
    return site.is_proposal and _is_workload(site) and is_used


def _can_slow_down(site: Site) -> bool:
    """Returns whether requests are likely to wait for the workload, and cannot do without it."""
    return _is_proposed_dependency(site) and not (site.is_optional or site.workload.may_be_broker)


def _can_cut_off(site: Site) -> bool:
    """Returns whether to cut a dependency off. A database's kill shows the same, and more."""
    is_covered = site.workload.is_database and not site.is_optional
    return _is_proposed_dependency(site) and not (site.is_front or is_covered)


def _can_evict(site: Site) -> bool:
    """Returns whether a drain would replace the front's pods. With one replica it is an outage, or hangs."""
    front = site.workload
    return _is_proposed_front(site) and front.replicas > 1 and not (front.store or front.kind == "DaemonSet")


def _build_on_all(name: str, site: Site) -> list[Step]:
    """Returns the faults of the lab's shape on a link, or on all pods of a workload."""
    return SHAPES[name].build(site.aim)


def _build_on_one(name: str, site: Site, **changes: str) -> list[Step]:
    """Returns the fault of the lab's shape on one pod, with these fields changed."""
    (step,) = SHAPES[name].build(site.one_pod)
    return [step._replace(spec=step.spec | changes)]


def _build_http_fault(site: Site, **effect: Any) -> list[Step]:
    """Returns an HttpFault with the effect. Callers can only be told apart by their labels."""
    spec: Document = {"target": dict(site.target), "port": site.http_port}
    if site.caller and "labels" in site.caller.target:
        spec["callers"] = {"labels": site.caller.target["labels"]}
    return [Step("HttpFault", spec | effect, site.duration_s)]


def _build_error(site: Site) -> list[Step]:
    if site.is_grpc:
        return _build_http_fault(site, grpcStatus="UNAVAILABLE")
    return _build_http_fault(site, statusCode=503)


def _build_rate_limit(site: Site) -> list[Step]:
    if site.is_grpc:
        pushback = {"grpc-retry-pushback-ms": str(1000 * RETRY_AFTER_S)}
        return _build_http_fault(site, grpcStatus="RESOURCE_EXHAUSTED", headers=pushback)
    return _build_http_fault(site, statusCode=429, headers={"Retry-After": str(RETRY_AFTER_S)})


def _build_lost_response(site: Site) -> list[Step]:
    if _is_http_link(site):
        # Some calls must get through, or nothing that an audit could check would be acknowledged.
        return _build_http_fault(site, percent=50, stage="response", reset=True)
    # Requests on open connections still arrive, and the caller gives up waiting for their answers.
    (partition,) = _build_on_all("oneWay", site)
    partition.spec["topology"]["type"] = "oneWay"
    return [partition]


def _build_slowdown(site: Site) -> list[Step]:
    return build_network_fault(site.aim, delay={"time": SLOW_DELAY})


def _build_delay(site: Site) -> list[Step]:
    (delay,) = _build_on_all("delay", site)
    if site.is_front:  # Its links to other members may be idle.
        delay.spec["peers"] = "clients"
    return [delay]


def _build_zone_cut(site: Site) -> list[Step]:
    (partition,) = _build_on_one("partition", site)
    partition.spec["topology"]["type"] = "zones"
    return [partition]


def _build_kill_while_busy(site: Site) -> list[Step]:
    """Returns a pause, and a kill while the worker works off the jobs that have piled up meanwhile."""
    (kill,) = _build_on_one("kill", site)
    return [*_build_on_one("pause", site), kill._replace(at_s=site.duration_s + RESUME_S, follows_first=True)]


def _build_kill_with_backlog(site: Site) -> list[Step]:
    """Returns a kill while the caller is paused. The heal of a cut could not be probed on a dead broker."""
    assert site.caller is not None
    workers = Aim({**site.caller.target, "mode": "all"}, SECOND_FAULT_DELAY_S + site.duration_s)
    (kill,) = _build_on_all("killAndRestart", site)
    return [*SHAPES["pause"].build(workers), kill._replace(at_s=SECOND_FAULT_DELAY_S)]


def _build_outage(site: Site, duration_s: float = LONG_OUTAGE_S) -> list[Step]:
    """Returns a kill of all the workload's pods, or a partition if they have to keep their data."""
    name = "kill" if site.workload.restarts_containers and site.may_restart else "partition"
    all_pods = {**site.target, "mode": "all"}
    return _build_on_all(name, replace(site, target=all_pods, duration_s=duration_s, caller=None))


def _build_pod_fault(site: Site, action: str, **choice: str) -> list[Step]:
    """Returns a PodFault on the pods that `choice` selects. Its duration is the wait for the successors."""
    return [Step("PodFault", {"target": site.target | choice, "action": action}, POD_START_S + site.start_s)]


def _build_replacement(site: Site) -> list[Step]:
    return _build_pod_fault(site, "delete", mode=site.one_pod.target["mode"])


def _build_eviction(site: Site) -> list[Step]:
    return _build_pod_fault(site, "evict", mode="fixed", value=str(min(site.workload.replicas, MAX_TARGETS)))


def _delete_during(outage: Step, deletion: Step) -> list[Step]:
    """Returns the outage, and a sudden deletion that follows it and is over well before the outage is."""
    # With 0s, a successor could open the volume while the old container still writes to it.
    deletion.spec["gracePeriod"] = "1s"
    return [outage, deletion._replace(duration_s=deletion.duration_s + outage.duration_s, at_s=1)]


def _build_vanishing(site: Site) -> list[Step]:
    """Returns a deletion behind a partition, which swallows the packets that close the connections."""
    (partition,) = _build_on_one("partition", replace(site, duration_s=VANISH_S))
    (deletion,) = _build_replacement(site)
    return _delete_during(partition, deletion._replace(follows_first=True))


def _build_cold_start(site: Site) -> list[Step]:
    assert site.caller is not None
    (outage,) = _build_outage(site, max(site.caller.start_s, UNPROBED_START_S))
    (deletion,) = _build_pod_fault(site.caller, "delete", mode="all")
    return _delete_during(outage, deletion)


def _bound_kill(site: Site, kill: Experiment) -> Experiment:
    """Bounds the errors under a kill of the front. `find` calls a single replica advice, and no finding."""
    if not (site.is_front and (site.workload.replicas > 1 or (site.is_proposal and not site.workload.store))):
        return kill
    bound = _FEW_ERRORS if site.is_proposal else _FEW_ERRORS | {"atMost": OUTAGE}
    # The errors of the first moment would be a larger share of a shorter fault.
    return replace(kill, bounds=[bound], build_shorter=None)


def _bound_rollout(site: Site, rollout: Experiment) -> Experiment:
    """Allows no errors unless the strategy makes an outage certain, and refuses an operator's workload."""
    workload = site.workload
    if not (workload.recreates or (workload.kind != "Deployment" and workload.replicas == 1)):
        rollout = replace(rollout, bounds=[NO_ERRORS])
    if workload.owner:
        return replace(rollout, refusal=f"a {workload.owner} owns it, whose operator may undo a rollout")
    return rollout


def _allow_for_probes(site: Site, experiment: Experiment) -> Experiment:
    """Allows one pod to fail its probes."""
    workload = site.workload
    return replace(experiment, restarts=int(workload.has_liveness_probe), start_s=workload.ready_after_s or 0)


def _allow_all_to_restart(site: Site, experiment: Experiment) -> Experiment:
    """Allows each pod of the workload, or of the link's caller, to fail its liveness probe."""
    stalled = (site.caller or site).workload
    return replace(experiment, restarts=stalled.replicas * stalled.has_liveness_probe)


def _allow_for_outage(site: Site, outage: Experiment) -> Experiment:
    # A client that doubles its delays may by now wait for as long as the outage has lasted.
    return replace(outage, start_s=site.start_s + max(0, LONG_OUTAGE_S - RECOVERY_S))


def _allow_for_cold_start(site: Site, experiment: Experiment) -> Experiment:
    assert site.caller is not None
    # To exit and be restarted is a sound way of waiting for a dependency.
    return replace(experiment, restarts=None, start_s=site.start_s + max(0, site.caller.start_s - RECOVERY_S))


def _spare_callers(_site: Site, experiment: Experiment) -> Experiment:
    """Records that the pod goes on serving, so that no caller loses it."""
    return replace(experiment, dependents=())


SERVICE_SHAPES: Final = (
    ServiceShape(
        "fail",
        "Answer the calls of {link} with errors",
        _is_http_link,
        _build_error,
        [{"check": "amplification", "atMost": MAX_AMPLIFICATION}],
        found=2,
        symptom="errors",
        proposal=Proposal("fail", "The caller must not multiply its calls, and must recover."),
    ),
    ServiceShape(
        "reset",
        "Reset the connections of {link}",
        _is_link,
        partial(_build_on_all, "reset"),
        found=4,
        symptom="errors",
    ),
    ServiceShape(
        "kill",
        "Kill {pod}",
        lambda site: _is_killable(site) and not _is_audited_worker(site),
        partial(_build_on_one, "kill"),
        adjust=_bound_kill,
        found=3,
        explanation=Explanation(
            "The other replicas must take over when one pod dies.",
            "Add a readiness probe, and keep no state that only one pod has.",
        ),
        proposal=Proposal("kill", "Another pod must take over, and clients must reconnect.", limit=6),
    ),
    # A worker that keeps up is often idle, so a plain kill would meet a job only by chance.
    ServiceShape(
        "killWhileBusy",
        "Kill {pod} while it is busy",
        lambda site: _is_killable(site) and _is_audited_worker(site),
        _build_kill_while_busy,
    ),
    ServiceShape(
        "hang",
        "Let the calls of {link} hang",
        _is_http_link,
        partial(_build_http_fault, delay={"time": HANG}),
        symptom="silence",
    ),
    ServiceShape(
        "partition",
        "Cut off {link}",
        _is_link,
        partial(_build_on_all, "partition"),
        found=3,
        symptom="silence",
    ),
    ServiceShape(
        "loseResponse",
        "Lose the responses of {link}",
        _is_link,
        _build_lost_response,
        found=1,
        symptom="silence",
    ),
    # Only a fault that lets a request's earlier calls through reaches the retry of its later ones.
    ServiceShape(
        "flaky",
        "Reset some of the connections of {link}",
        _is_link,
        lambda site: build_network_fault(site.aim, reset={"percent": "10"}),
        found=1,
    ),
    # A broker whose worker keeps up holds no messages, so a plain kill cannot lose any.
    ServiceShape(
        "killWithBacklog",
        "Kill {workload} while {caller} is paused, and messages wait",
        _is_link_to_broker,
        _build_kill_with_backlog,
        adjust=_allow_all_to_restart,
        found=1,
    ),
    ServiceShape(
        "coldStart",
        "Start {caller} while {workload} is down",
        lambda site: site.caller is not None and site.caller.workload.kind != "Pod",
        _build_cold_start,
        adjust=_allow_for_cold_start,
        found=1,
        is_severe=True,
        recovery_remedy="Retry the first connection, or exit so that Kubernetes restarts the container.",
    ),
    ServiceShape(
        "longOutage",
        "Take {workload} down for longer than clients retry",
        _is_dependency,
        _build_outage,
        adjust=_allow_for_outage,
        found=1,
        is_severe=True,
        recovery_remedy="Reconnect without a limit on the attempts, and with a limit on the delay.",
    ),
    ServiceShape(
        "vanish",
        "Let {pod} vanish without closing its connections, and come back",
        _is_replaceable_dependency,
        _build_vanishing,
        found=4,
        is_severe=True,
        recovery_remedy="Give each call a deadline, and detect dead connections with keepalives.",
    ),
    ServiceShape(
        "rollout",
        "Roll out {workload}",
        _can_roll_out,
        partial(_build_pod_fault, action="restart", mode="one"),
        adjust=_bound_rollout,
        found=1,
        explanation=Explanation(
            "A rolling update must lose no request.",
            "Add a readiness probe and a preStop sleep, and finish open requests after SIGTERM.",
        ),
        proposal=Proposal(
            "restart", "New pods must get requests only once they are ready, and old ones finish theirs."
        ),
    ),
    ServiceShape(
        "killChild",
        "Kill a worker process of {pod}",
        # A store recovers from the loss of one process as it does from a kill.
        lambda site: _is_killable(site) and not site.workload.store,
        partial(_build_on_one, "kill", action="killChild"),
        # To exit and be restarted is a sound way of replacing a worker.
        adjust=lambda site, experiment: replace(experiment, restarts=1, start_s=site.start_s),
        found=1,
        recovery_remedy="Replace a worker or a pool that has died, or exit so that the container restarts.",
    ),
    ServiceShape(
        "rateLimit",
        "Rate-limit the calls of {link}",
        _is_http_link,
        _build_rate_limit,
        [{"check": "retryAfterHonored"}],
    ),
    ServiceShape("slow", "Slow {link} by 750 ms each way", _is_link, _build_slowdown, symptom="slowness"),
    ServiceShape(
        "slowSpike",
        "Slow {link} by 750 ms each way, under a spike of load",
        lambda site: _is_link(site) and site.may_spike,
        _build_slowdown,
        symptom="slowness",
        found=1,
        has_spike=True,
        recovery_remedy="Bound the queues, and drop work whose client has given up.",
    ),
    ServiceShape(
        "replace",
        "Replace {pod}",
        _can_move,
        _build_replacement,
        recovery_remedy="Give each call a deadline, and resolve the name again for each new connection.",
        proposal=Proposal("delete", "Its successor has another address, which its callers must find."),
    ),
    ServiceShape(
        "pause",
        "Pause {pod}",
        _is_workload,
        partial(_build_on_one, "pause"),
        adjust=_allow_for_probes,
        symptom="silence",
    ),
    # Each workload gets its turn at being ahead, so none needs to be set back.
    ServiceShape(
        "clockSkew",
        f"Set the clock of {{pod}} {CLOCK_SKEW} ahead",
        _is_workload,
        partial(_build_on_one, "clock", jump=CLOCK_SKEW),
        [NO_ERRORS],
        _spare_callers,
        explanation=Explanation(
            "The clocks of healthy machines differ by a few seconds, so no request may fail.",
            "Allow some leeway when you check a time from another machine, such as a token's iat or nbf.",
        ),
    ),
    ServiceShape(
        "clock",
        "Move the clock of {pod} an hour ahead, and back",
        _is_workload,
        partial(_build_on_one, "clock"),
        adjust=_spare_callers,
    ),
    # Only `try` plans the rest. A sound service may break their bounds, or `find` aims at measured links.
    ServiceShape(
        "delay",
        "Slow {workload} by 50 ms each way",
        _can_slow_down,
        _build_delay,
        [_FEW_ERRORS, {"check": "p99", "during": "fault", "atMost": "1s"}],
        proposal=Proposal(
            "slow", "Latency adds up over the calls of a request, and fills connection pools.", limit=2
        ),
    ),
    ServiceShape(
        "cpu",
        "Take 70 % of the CPU time from {pod}",
        _is_proposed_front,
        partial(_build_on_one, "cpu"),
        [_FEW_ERRORS],
        _allow_for_probes,
        proposal=Proposal("starve", "Every request passes through it; a busy node does this."),
    ),
    ServiceShape(
        "isolate",
        "Cut off {workload}",
        _can_cut_off,
        partial(_build_on_all, "partition"),
        adjust=_allow_all_to_restart,
        symptom="silence",
        proposal=Proposal("cut", "Without a timeout, requests hang when it falls silent.", limit=3),
    ),
    ServiceShape(
        "zoneCut",
        "Cut off the zone of {pod}",
        lambda site: _is_proposed_front(site) and site.has_zones,
        _build_zone_cut,
        # A zone may have any number of the pods.
        adjust=lambda _site, experiment: replace(experiment, restarts=None),
        symptom="silence",
        proposal=Proposal("cut-zone", "Requests may fail meanwhile, but must succeed again afterwards."),
    ),
    ServiceShape(
        "evict",
        "Evict {workload} as a drain of its nodes does",
        _can_evict,
        _build_eviction,
        [NO_ERRORS],
        proposal=Proposal("evict", "A PodDisruptionBudget must keep enough pods serving."),
    ),
)
"""A link or a workload begins with the first of these shapes that applies to it."""
