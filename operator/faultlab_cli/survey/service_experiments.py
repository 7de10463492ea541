"""Chooses the few experiments that say most about a service and what it depends on. Pure.

Each asks a different question, so that the list does not grow with the number of workloads. The mildest come
first: a fault that leaves the service broken spoils the runs after it.
"""

import math
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from faultlab_cli.survey import vocabulary
from faultlab_cli.survey.documents import Document, Proposal, container_field, fault
from faultlab_cli.survey.entrances import Entrance
from faultlab_cli.survey.inventory import Inventory
from faultlab_cli.survey.replicas import name_of, stores_in
from faultlab_cli.survey.selectors import target_of
from faultlab_cli.survey.workloads import Workload
from faultlab_operator.common.containers import MESH_SIDECARS
from faultlab_operator.common.formatting import names
from faultlab_operator.faults.roles import MOST
from faultlab_operator.systems.existing.resource import MOST_MEMBERS

_NO_ERRORS: Final = {"check": "errorRate", "atMost": "0", "during": "fault"}
_FEW_ERRORS: Final = {"check": "errorRate", "atMost": "0.05", "during": "fault"}
_CONTAINED: Final = {"check": "errorRate", "atMost": "0.5", "during": "fault"}
_STAYS_FAST: Final = {"check": "p99", "atMost": "1s", "during": "fault"}
_SOME_READY: Final = {"check": "readyEndpoints", "atLeast": "1", "during": "fault"}
_RECOVERY_S: Final = 10
_FAILOVER_S: Final = 30
_UNPROBED_S: Final = 30
"""For a container to start, where no readiness probe says how long that takes."""
_START_S: Final = 60
"""For a new pod to be scheduled, and to pull its image."""
_MOST_OF_A_KIND: Final = 2
"""How many caches, databases, brokers or optional features get the same experiment."""


class Part(NamedTuple):
    """What an experiment hits: a workload, or all workloads of a store, the primary's first."""

    name: str
    workloads: Sequence[Workload]
    target: Document
    """For all its pods."""

    @property
    def first(self) -> Workload:
        return self.workloads[0]

    @property
    def pods(self) -> int:
        return sum(each.replicas for each in self.workloads)

    def some(self, most: int) -> tuple[Document, str]:
        """A target for all its pods or, if they are too many, for `most` of them; and what to call it."""
        if self.pods <= most:
            return self.target, self.name
        return {**self.target, "mode": "fixed", "value": str(most)}, f"{most} of the pods of {self.name}"

    @property
    def one(self) -> Document:
        """A target for one of its pods. Users keep their connections, so another one may be idle."""
        return {**self.target, "mode": "busiest" if self.pods > 1 else "one"}


class Experiments:
    """`members` are the workloads of the system; the front is the one behind the `entrance`."""

    def __init__(self, inventory: Inventory, entrance: Entrance, members: Sequence[Workload]) -> None:
        front, self._endpoints = entrance.workload, entrance.endpoints
        self._inventory, self._members = inventory, members
        self._distances = inventory.distances(front)
        self._pods = sum(each.replicas for each in members)
        self.remarks: list[str] = []
        self.hit: set[Workload] = set()
        parts = sorted(self._parts(), key=self._importance)
        # If no target tells the front from another member, such as its canary, either may be hit.
        loose = {"labels": dict(list((front.selector or front.labels).items())[:8])}
        alone = Part(front.name, [front], target_of([front], members) or loose)
        self._front = next((each for each in parts if front in each.workloads), alone)
        self._others = [each for each in parts if each is not self._front]

    def proposals(self) -> list[Proposal]:
        """Returns the experiments in the order in which they should run. Also fills `hit` and `remarks`."""
        optional, needed = self._optional_and_needed_services()
        core = self._core(needed)
        caches, stateful_caches = self._plain_and_stateful_caches()
        engines = self._by_engine(self._stores("database"))
        remote = self._remote([each for each in needed if each not in core])
        silenced = [*self._stores("broker")[:_MOST_OF_A_KIND], *remote]

        proposals = [self._slow(each) for each in self._to_slow(core, engines)]
        proposals += self._fail_calls([*needed, *optional])
        proposals.append(self._starve(needed))
        proposals += map(self._cut_optional, caches[:_MOST_OF_A_KIND])
        proposals += map(self._cut_optional, optional[:_MOST_OF_A_KIND])
        proposals += map(self._cut_needed, silenced)
        proposals += self._zone(needs_stand_in=not silenced)
        proposals += self._replacements()
        for part in self._to_kill(core, stateful_caches, engines):
            proposals += self._kill(part)
        return proposals

    def _optional_and_needed_services(self) -> tuple[list[Part], list[Part]]:
        """Returns the services that users can do without, judging by their names, and the others."""
        services = [each for each in self._others if each.first.purpose == "service"]
        optional = [each for each in services if vocabulary.OPTIONAL.search(each.name)]
        return optional, [each for each in services if each not in optional]

    def _plain_and_stateful_caches(self) -> tuple[list[Part], list[Part]]:
        """Returns the caches that requests can do without, and those that have the only copy of some data."""
        caches = self._stores("cache")
        stateful = [each for each in caches if _holds_state(each)]
        return [each for each in caches if each not in stateful], stateful

    def _core(self, services: Sequence[Part]) -> list[Part]:
        """Returns the most important service that calls or is called by another, if there is one.

        Nearly every request crosses its links, or those of its store.
        """
        return [each for each in services if self._callers(each) or self._inventory.calls[each.first]][:1]

    def _to_slow(self, core: Sequence[Part], engines: Sequence[Sequence[Part]]) -> list[Part]:
        parts = [self._front] if self._front.first.store else []
        parts += [databases[0] for databases in engines]
        return parts + [each for each in core if self._callers(each)]

    def _to_kill(
        self, core: Sequence[Part], stateful_caches: Sequence[Part], engines: Sequence[Sequence[Part]]
    ) -> list[Part]:
        poolers = [each for each in self._others if each.first.purpose == "pooler"]
        # The first database of an engine is slowed. Killing the second one covers two of them.
        databases = [same[1] if len(same) > 1 else same[0] for same in engines]
        return [self._front, *core, *poolers[:1], *stateful_caches[:_MOST_OF_A_KIND], *databases]

    def _parts(self) -> Iterator[Part]:
        stores = [[each for each in group if each in self._members] for group in stores_in(self._inventory)]
        served = [[each] for each in self._members if not each.store and self._inventory.is_served(each)]
        for group in filter(None, (*stores, *served)):
            if target := target_of(group, self._members):
                yield Part(name_of(group, self._inventory), group, target)
            elif target := target_of(group[:1], self._members):
                yield Part(group[0].name, group[:1], target)

    def _callers(self, part: Part) -> list[Workload]:
        callers = (caller for each in part.workloads for caller in self._inventory.callers(each))
        return [each for each in dict.fromkeys(callers) if each in self._members]

    def _importance(self, part: Part) -> tuple[float, ...]:
        """The most called come first, then the nearest to the front, then those with the worst safeguards."""
        distance = min(self._distances.get(each, math.inf) for each in part.workloads)
        callers = len(self._callers(part)) if distance < math.inf else min(1, len(self._callers(part)))
        return distance == math.inf, -callers, distance, part.pods, part.first.ready_after_s is not None

    def _stores(self, use: str) -> list[Part]:
        return [each for each in self._others if each.first.store and each.first.store.use == use]

    @staticmethod
    def _by_engine(databases: Sequence[Part]) -> list[list[Part]]:
        """Returns the databases of the first few engines, a list for each engine.

        Databases of one engine have the same client library, and tend to fail alike.
        """
        engines = list(dict.fromkeys(each.first.store for each in databases))[:_MOST_OF_A_KIND]
        return [[each for each in databases if each.first.store == engine] for engine in engines]

    def _remote(self, services: Sequence[Part]) -> list[Part]:
        """A service that only some requests need: payment, or else the last of the longest chain."""
        payment = [each for each in services if vocabulary.PAYMENT.search(each.name)]
        deep = [each for each in services if self._distances.get(each.first, 0) > 1]
        return payment[:1] or sorted(deep, key=lambda each: -self._distances[each.first])[:1]

    def _propose(
        self, verb: str, part: Part, title: str, why: str, made: Document, *expect: Document, after_s: int = 0
    ) -> Proposal:
        """Every proposal expects recovery: within `after_s`, if that is more than the usual time."""
        self.hit.update(part.workloads)
        seconds = max(_RECOVERY_S, after_s)
        recovers = {"check": "recovered", "atMost": f"{seconds}s"}
        return Proposal(f"{verb}-{part.name}", title, why, made, (*expect, recovers), seconds)

    def _stays_ready(self, *, but: int = 0) -> list[Document]:
        """The bound on the Service's endpoints if a fault may take `but` of them; none if that is all.

        Among many pods some come and go anyway, so a tenth of them are spared.
        """
        least = self._endpoints - but - self._endpoints // 10
        return [{"check": "readyEndpoints", "atLeast": str(least), "during": "fault"}] if least > 0 else []

    def _called(self, part: Part) -> str:
        callers = [each.name for each in self._callers(part)]
        who = names(callers) if 0 < len(callers) <= 3 else f"{len(callers)} workloads"
        return f"It is called by {who}. " if callers else ""

    def _slow(self, part: Part) -> Proposal:
        peers = {"peers": "clients"} if part is self._front else {}  # Its links to other members may be idle.
        calls = "queries" if part.first.store else "calls"
        why = (
            f"{self._called(part)}Latency adds up over the {calls} of a request, and fills connection pools."
        )
        made = fault("NetworkFault", of=part.target, **peers, delay={"time": "50ms"})
        expect = (_FEW_ERRORS, _STAYS_FAST, *self._stays_ready(), _restarts(0))
        return self._propose("slow", part, f"Slow {part.name} by 50 ms each way", why, made, *expect)

    def _fail_calls(self, services: Sequence[Part]) -> Iterator[Proposal]:
        """Yields one HTTP fault, on the nearest service that the front is known to reach by HTTP or gRPC.

        An HttpFault that affects no request proves nothing, so a service without such evidence gets none.
        """
        reached = [each for each in services if each.first in self._distances and self._callers(each)]
        reached.sort(key=lambda each: self._distances[each.first])
        for part in reached:
            if not self._why_no_http_fault(part.first):
                (entrance,) = self._ports(part.first)
                is_grpc = entrance.protocol == "gRPC"
                status = {"grpcStatus": "UNAVAILABLE"} if is_grpc else {"statusCode": 503}
                target, whom = part.some(MOST)
                made = fault("HttpFault", target=target, port=entrance.pod_port, percent=30, **status)
                title = f"Answer 30 % of the calls to {whom} with {'UNAVAILABLE' if is_grpc else 503}"
                why = (
                    f"{self._called(part)}It never sees these calls, so a retry or a fallback can hide them."
                )
                expect = (_FEW_ERRORS, *self._stays_ready(), _restarts(0))
                yield self._propose("fail", part, title, why, made, *expect)
                return
        if reached:
            nearest = reached[0]
            self.remarks.append(f"failing calls to {nearest.name}: {self._why_no_http_fault(nearest.first)}")

    def _ports(self, workload: Workload) -> list[Entrance]:
        """Returns the ports for its callers."""
        own = (each for each in self._inventory.entrances if each.workload is workload)
        return list({each.pod_port: each for each in own if each.protocol != "metrics"}.values())

    def _why_no_http_fault(self, workload: Workload) -> str:
        """Empty if it has only one port for its callers, and that speaks HTTP or gRPC without TLS."""
        if MESH_SIDECARS.intersection(workload.containers):
            return "it has a mesh's sidecar, which may encrypt them"
        ports = self._ports(workload)
        if len(ports) > 1:
            return (
                "it has several ports, and its callers may use any: write an HttpFault with the right `port`"
            )
        if not ports or not ports[0].pod_port or ports[0].protocol not in ("HTTP", "gRPC"):
            return "it has no port that is known to speak HTTP or gRPC without TLS"
        return ""

    def _starve(self, services: Sequence[Part]) -> Proposal:
        part, why = self._front, "Every request passes through it"
        largest = max(services, key=lambda each: each.first.cores, default=part)
        if largest.first.cores > 2 * part.first.cores:
            part, why = largest, "It requests by far the most CPU"
        made = fault("StressFault", target=part.one, **container_field(part.workloads), cpu={"percent": 70})
        title = f"Take 70 % of the CPU time from one pod of {part.name}"
        # The starved pod may fail its own probes.
        expect = (_FEW_ERRORS, *self._stays_ready(but=1 if part is self._front else 0), _restarts(1))
        return self._propose("starve", part, title, f"{why}; a busy node does this.", made, *expect)

    def _cut(self, part: Part, why: str, *expect: Document) -> Proposal:
        made = fault("NetworkPartition", topology={"type": "isolate", "with": part.target})
        # A service that is cut off may fail its own liveness probe. A store needs nobody else for that.
        expect = (*expect, *self._stays_ready(), _restarts(0 if part.first.store else part.pods))
        return self._propose("cut", part, f"Cut {part.name} off", why, made, *expect)

    def _cut_optional(self, part: Part) -> Proposal:
        what = "A cache should be optional" if part.first.store else "By its name, users can do without it"
        why = f"{what}. Without a timeout, requests hang when it falls silent."
        return self._cut(part, why, _FEW_ERRORS, _STAYS_FAST)

    def _cut_needed(self, part: Part) -> Proposal:
        why = f"{self._called(part)}Requests that need it may fail, but must not hang or take the rest along."
        return self._cut(part, why, _CONTAINED)

    def _zone(self, *, needs_stand_in: bool) -> Iterator[Proposal]:
        """Yields the cut of one zone. Without zones, one pod stands in for a zone if `needs_stand_in`.

        That only shows recovery from a cut that fails requests, which other experiments may show already.
        """
        front = self._front
        has_zones = len(frozenset().union(*(each.zones for each in self._members))) > 1
        if self._pods < 2 or not (has_zones or needs_stand_in):
            return
        why = "" if has_zones else "No second zone is known, so one pod stands in for a zone. "
        why += "Requests may fail meanwhile, but must succeed again afterwards."
        title = f"Cut {'the zone of ' if has_zones else ''}one pod of {front.name} off"
        made = fault(
            "NetworkPartition", topology={"type": "zones" if has_zones else "isolate", "with": front.one}
        )
        # A zone may have any number of the pods.
        expect = () if has_zones else (*self._stays_ready(but=1), _restarts(1))
        yield self._propose("cut", front, title, why, made, *expect)._replace(name="cut-zone")

    def _replacements(self) -> Iterator[Proposal]:
        """Yields the experiments that replace the front's pods, as a deployment and a node's drain do."""
        part, front = self._front, self._front.first
        if front.store:
            return
        if front.kind == "Pod":
            self.remarks.append(f"replacing pod {front.name}: it has no controller that would make another")
            return
        unprobed = " It has no readiness probe." if front.ready_after_s is None else ""
        why = f"New pods must get requests only once they are ready, and old ones finish theirs.{unprobed}"
        has_room = self._pods + math.ceil(front.replicas / 4) <= MOST_MEMBERS  # for the pods of the surge
        if front.rolls and has_room:
            # A Deployment replaces a quarter of its pods at a time, and the others one.
            steps = min(front.replicas, 8) if front.kind == "Deployment" else front.replicas
            whole = {**part.target, "mode": "one"}  # Any one pod stands for its workload.
            yield self._replace("restart", whole, f"Restart {part.name} as a deployment does", why, steps)
        elif front.replicas > 1:
            yield self._replace("delete", part.one, f"Delete one pod of {part.name}", why, 1)
        else:
            self.remarks.append(
                f"restarting {front.title}: `kubectl rollout restart` would not replace its pod"
            )
        if front.kind == "DaemonSet":
            return  # A drain leaves its pods alone.
        if front.replicas == 1 and not front.has_budget:
            self.remarks.append(
                f"evicting {part.name}: with one replica and no PodDisruptionBudget, every drain is an outage"
            )
            return
        target, whom = part.some(MOST)
        why = (
            "Its PodDisruptionBudget must keep enough pods serving."
            if front.has_budget
            else "It has no PodDisruptionBudget, so nothing makes a drain wait for their successors."
        )
        title = f"Evict {whom} as a drain of its nodes does"
        yield self._replace("evict", target, title, why, min(front.replicas, MOST) if front.has_budget else 1)

    def _replace(self, action: str, target: Document, title: str, why: str, steps: int) -> Proposal:
        front = self._front.first
        ready_s = front.ready_after_s or 0
        made = fault("PodFault", min(3600, _START_S + 10 * (ready_s // 10)), target=target, action=action)
        bound = _FEW_ERRORS if action == "evict" else _NO_ERRORS
        if action == "delete":
            ready = self._stays_ready(but=1)
        elif action == "evict" and not front.has_budget:
            ready = self._stays_ready(but=MOST)
        else:  # The strategy or the budget says how many may go at a time.
            ready = [_SOME_READY] if self._endpoints > 1 else []
        proposal = self._propose(action, self._front, title, why, made, bound, *ready, _restarts(0))
        # Users keep their connections, so too few of them may all miss the pods that go.
        users = max(proposal.users, math.ceil(front.replicas / MOST)) if action == "evict" else proposal.users
        extra_s = _START_S + steps * (ready_s + front.grace_s)
        return proposal._replace(extra_s=extra_s, users=users, reconnects=False)

    def _kill(self, part: Part) -> Iterator[Proposal]:
        first = part.first
        if not first.restarts_containers:
            self.remarks.append(f"killing {first.title}: its restartPolicy would not start it again")
            return
        target, whom = part.one, f"one pod of {part.name}"
        probed_s = first.ready_after_s
        after_s = _UNPROBED_S if probed_s is None else 5 * math.ceil(probed_s / 5) + 5
        expect: Sequence[Document] = (_FEW_ERRORS,)
        if first.store and part.pods > 1:
            target, whom = self._primary(part) or (target, whom)
            why = "Requests may fail until a primary serves again, but its clients must find it."
            expect, after_s = (), max(after_s, _FAILOVER_S)
        elif first.store:
            why, expect = "Requests may fail while it is down, but its clients must reconnect.", ()
        elif part.pods > 1:
            why = f"It has {part.pods} replicas, so the loss of one should hardly be noticed."
        elif part is self._front:
            why = "It has a single replica. If requests need it, every crash is an outage."
        else:
            why, expect = "It has a single replica, so requests may fail, but its callers must reconnect.", ()
        if probed_s is None and not first.store:
            why += " It has no readiness probe, so it gets requests while it starts."
        if first.store and not first.has_volume:
            why += " It has no persistent volume, so it may come back empty."
        made = fault("ProcessFault", target=target, **container_field([first]), action="kill")
        is_front = part is self._front
        # Where all requests may fail, the front may as well say that it is not ready.
        ready = self._stays_ready(but=1 if is_front else 0) if expect else []
        proposal = self._propose(
            "kill", part, f"Kill {whom}", why, made, *expect, *ready, _restarts(0), after_s=after_s
        )
        # More new connections would only reach the dead pod, in the moment before it leaves the Service.
        yield proposal._replace(reconnects=not is_front)

    def _primary(self, store: Part) -> tuple[Document, str] | None:
        """A target for the pod that leads, and what to call it; None if no label shows which it is."""
        labels = next((each.primary for each in store.workloads if each.primary), None)
        if labels and "labels" in store.target:
            return {
                "labels": {**store.target["labels"], **labels},
                "mode": "one",
            }, f"the primary of {store.name}"
        if len(store.workloads) > 1 and (own := target_of([store.first], self._members)):
            return {
                **own,
                "mode": "busiest" if store.first.replicas > 1 else "one",
            }, f"one pod of {store.first.name}"
        return None


def _restarts(most: int) -> Document:
    """For the whole run, since a liveness probe may take longer than the fault."""
    return {"check": "restarts", "atMost": str(most)}


def _holds_state(store: Part) -> bool:
    """Whether a Redis is the only home of its data. Requests cannot do without such a one."""
    return not vocabulary.CACHE.search(store.name) and vocabulary.STATE.search(store.name) is not None
