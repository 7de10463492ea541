"""Chooses the few experiments that reveal most about a service and its dependencies. Does no I/O.

Each asks a different question, so that the list does not grow with the number of workloads. The mildest come
first: a fault that leaves the service broken spoils the runs after it.
"""

import math
from collections.abc import Collection, Iterator, Sequence
from typing import Final, NamedTuple

from faultlab.text import join_names
from faultlab_operator.common.containers import MESH_SIDECARS
from faultlab_operator.faults.roles import MAX_TARGETS
from faultlab_operator.faults.shapes import NO_ERRORS, POD_START_S, SHAPES, Aim, Step
from faultlab_operator.systems.existing.resource import MAX_MEMBERS
from faultlab_search.discovery.documents import FAULT_S, Document, Proposal, choose_container
from faultlab_search.discovery.inventory import Inventory
from faultlab_search.discovery.replicas import derive_store_name, group_stores
from faultlab_search.discovery.selectors import build_target
from faultlab_search.discovery.service_ports import ServicePort
from faultlab_search.discovery.settings import parse_service_name
from faultlab_search.discovery.workloads import Workload

_FEW_ERRORS: Final = {"check": "errorRate", "atMost": "0.05", "during": "fault"}
_STAYS_FAST: Final = {"check": "p99", "atMost": "1s", "during": "fault"}
_SOME_READY: Final = {"check": "readyEndpoints", "atLeast": "1", "during": "fault"}
_RECOVERY_S: Final = 10
"""The bound on `recovered`, unless the fault makes a pod start again or a store fail over."""
_FAILOVER_S: Final = 30
"""The bound on `recovered` after a kill in a store with replicas, where another member has to take over."""
_DNS_TTL_S: Final = 30
"""How long a cluster's DNS usually goes on answering with the address of a pod that is gone."""
_UNPROBED_START_S: Final = 30
"""The time allowed for a container to start, if no readiness probe says how long that takes."""
_MAX_PER_CATEGORY: Final = 2
"""How many databases, brokers, workers or backends get the same experiment."""


class Component(NamedTuple):
    """What an experiment hits: one workload, or all workloads of a store with the primary first."""

    name: str
    workloads: Sequence[Workload]
    target: Document
    """A fault's target for all the component's pods."""

    @property
    def first(self) -> Workload:
        """The component's only workload, or the primary of a store."""
        return self.workloads[0]

    @property
    def pods(self) -> int:
        """The total number of replicas of the component's workloads."""
        return sum(workload.replicas for workload in self.workloads)

    def build_limited_target(self, limit: int) -> tuple[Document, str]:
        """Returns a target for all pods, or for `limit` of them if there are more, and a phrase that names
        it.
        """
        if self.pods <= limit:
            return self.target, self.name
        return {**self.target, "mode": "fixed", "value": str(limit)}, f"{limit} of the pods of {self.name}"

    @property
    def one_pod_target(self) -> Document:
        """A target for one pod, the busiest. Users keep their connections, so another pod may be idle."""
        return {**self.target, "mode": "busiest" if self.pods > 1 else "one"}


class ServiceExperiments:
    """Proposes the experiments for one service.

    `members` are the workloads of the system. The front is the workload behind the Service's `port`.
    `optional` names those without which requests must succeed. They may need any other.
    """

    def __init__(
        self, inventory: Inventory, port: ServicePort, members: Sequence[Workload], optional: Collection[str]
    ) -> None:
        front = port.workload
        self._endpoints = port.endpoints
        self._inventory = inventory
        self._members = members
        self._distances = inventory.compute_distances(front)
        self._pods = sum(member.replicas for member in members)
        self.remarks: list[str] = []
        self.hit: set[Workload] = set()
        """The workloads that a proposed experiment hits."""
        components = sorted(self._find_components(), key=self._rank_by_importance)
        # If no target tells the front from another member, such as its canary, either may be hit.
        loose_target = {"labels": dict(list((front.selector or front.labels).items())[:8])}
        front_only = Component(front.name, [front], build_target([front], members) or loose_target)
        self._front = next(
            (component for component in components if front in component.workloads), front_only
        )
        self._others = [component for component in components if component is not self._front]
        named = {member for member in members if member.name in optional}
        self._optional = [other for other in self._others if named.intersection(other.workloads)]

    def propose_all(self) -> list[Proposal]:
        """Returns the experiments in the order in which they should run. Also fills `hit` and `remarks`."""
        services = [
            other
            for other in self._others
            if other.first.purpose == "service" and not self._inventory.is_worker(other.first)
        ]
        needed = [service for service in services if service not in self._optional]
        core = self._find_core_service(needed)
        stores = [other for other in self._others if other.first.store and other not in self._optional]
        brokers = [store for store in stores if store.first.may_be_broker][:_MAX_PER_CATEGORY]
        engines = self._group_by_engine([store for store in stores if not store.first.may_be_broker])
        remote = self._find_remote_service([service for service in needed if service not in core])
        silenced = [*brokers, *remote]

        proposals = [self._propose_slowdown(component) for component in self._choose_to_slow(core, engines)]
        proposals += self._propose_failed_calls(services)
        proposals.append(self._propose_starvation())
        proposals += map(self._propose_cut_of_optional, self._optional)
        proposals += map(self._propose_cut_of_needed, silenced)
        proposals += self._propose_zone_cut(needs_stand_in=not silenced)
        proposals += self._propose_replacements()
        for component in self._choose_services_to_kill(core):
            proposals += self._propose_kill(component)
        for component in self._find_headless_backends()[:_MAX_PER_CATEGORY]:
            proposals += self._propose_move(component)
        # The first database of an engine is slowed. Killing the second one covers two of them.
        killed = [of_engine[1] if len(of_engine) > 1 else of_engine[0] for of_engine in engines]
        for component in (*brokers, *killed):
            proposals += self._propose_kill(component)
        return proposals

    def _find_core_service(self, services: Sequence[Component]) -> list[Component]:
        """Returns the most important service that calls or is called by another, if there is one.

        Nearly every request crosses its links, or those of its store.
        """
        return [
            service
            for service in services
            if self._list_callers(service) or self._inventory.calls[service.first]
        ][:1]

    def _choose_to_slow(
        self, core: Sequence[Component], engines: Sequence[Sequence[Component]]
    ) -> list[Component]:
        """Returns the components to delay: the front if it is a store, the first database of each engine, and
        the core services that have callers.
        """
        components = [self._front] if self._front.first.store else []
        components += [databases[0] for databases in engines]
        return components + [service for service in core if self._list_callers(service)]

    def _choose_services_to_kill(self, core: Sequence[Component]) -> list[Component]:
        """Returns the front, the core services, one pooler and some workers."""
        poolers = [other for other in self._others if other.first.purpose == "pooler"]
        workers = [other for other in self._others if self._inventory.is_worker(other.first)]
        return [self._front, *core, *poolers[:1], *workers[:_MAX_PER_CATEGORY]]

    def _find_headless_backends(self) -> list[Component]:
        """Returns the components that requests reach through a headless Service, those without data first."""
        inventory = self._inventory
        headless = {port.service for port in inventory.service_ports if port.type == "Headless"}
        backends = []
        for component in self._others:
            services = {name for name, behind in inventory.services.items() if component.first in behind}
            for caller in inventory.list_callers(component.first):
                named = {parse_service_name(host, inventory.namespace) for host in caller.hosts}
                if caller in self._distances and (services & named & headless or services <= headless):
                    backends.append(component)
                    break
        return sorted(backends, key=lambda backend: backend.first.store is not None)

    def _find_components(self) -> Iterator[Component]:
        """Yields the system's stores, workers and workloads behind a Service, if a fault can target them."""
        stores = [
            [part for part in store if part in self._members] for store in group_stores(self._inventory)
        ]
        served = [
            [member]
            for member in self._members
            if not member.store and (self._inventory.is_served(member) or self._inventory.is_worker(member))
        ]
        for group in filter(None, (*stores, *served)):
            if target := build_target(group, self._members):
                yield Component(derive_store_name(group, self._inventory), group, target)
            elif target := build_target(group[:1], self._members):
                yield Component(group[0].name, group[:1], target)

    def _list_callers(self, component: Component) -> list[Workload]:
        """Returns the system's workloads that call any workload of the component, each once."""
        calls = self._inventory.calls
        return [member for member in self._members if set(calls.get(member, ())) & set(component.workloads)]

    def _rank_by_importance(self, component: Component) -> tuple[float, ...]:
        """Returns a sort key that puts the components that the front reaches first.

        Among those, the most called come first, then the nearest to the front, then the least protected
        (fewest pods, no readiness probe).
        """
        distance = min(self._distances.get(workload, math.inf) for workload in component.workloads)
        callers = len(self._list_callers(component))
        return (
            distance == math.inf,
            -callers if distance < math.inf else not callers,
            distance,
            component.pods,
            component.first.ready_after_s is not None,
        )

    @staticmethod
    def _group_by_engine(databases: Sequence[Component]) -> list[list[Component]]:
        """Returns the databases of the first few engines, a list for each engine.

        Databases of one engine have the same client library, and tend to fail alike.
        """
        by_engine: dict[object, list[Component]] = {}
        for database in databases:
            by_engine.setdefault(database.first.store, []).append(database)
        return list(by_engine.values())[:_MAX_PER_CATEGORY]

    def _find_remote_service(self, services: Sequence[Component]) -> list[Component]:
        """Returns the service that is furthest from the front, unless the front calls it directly."""
        deep = [service for service in services if self._distances.get(service.first, 0) > 1]
        return sorted(deep, key=lambda service: -self._distances[service.first])[:1]

    def _propose(
        self,
        verb: str,
        component: Component,
        title: str,
        why: str,
        steps: Sequence[Step],
        *expect: Document,
        after_s: int = 0,
    ) -> Proposal:
        """Builds a proposal.

        Each also expects recovery: within `after_s`, if that is more than the usual time.
        """
        self.hit.update(component.workloads)
        seconds = max(_RECOVERY_S, after_s)
        recovers = {"check": "recovered", "atMost": f"{seconds}s"}
        return Proposal(f"{verb}-{component.name}", title, why, steps, (*expect, recovers), seconds)

    def _expect_ready(self, *, may_lose: int = 0) -> list[Document]:
        """Returns the expectation on the Service's endpoints, if a fault may take `may_lose` of them.

        The list is empty if that leaves none. Among many pods some come and go anyway, so a further tenth may
        be missing.
        """
        minimum = self._endpoints - may_lose - self._endpoints // 10
        return (
            [{"check": "readyEndpoints", "atLeast": str(minimum), "during": "fault"}] if minimum > 0 else []
        )

    def _describe_callers(self, component: Component) -> str:
        """Returns a sentence that names or counts the component's callers, or "" if there are none."""
        callers = [caller.name for caller in self._list_callers(component)]
        subject = join_names(callers) if 0 < len(callers) <= 3 else f"{len(callers)} workloads"
        return f"It is called by {subject}. " if callers else ""

    def _propose_slowdown(self, component: Component) -> Proposal:
        """Returns an experiment that delays the component's network by 50 ms each way, and expects few errors
        and fast responses.
        """
        calls = "queries" if component.first.store else "calls"
        why = (
            f"{self._describe_callers(component)}Latency adds up over the {calls} of a request, "
            "and fills connection pools."
        )
        shape = SHAPES["delay"]
        # The front's links to other members may be idle.
        steps = shape.build(Aim(component.target, FAULT_S, only_clients=component is self._front))
        expect = (_FEW_ERRORS, _STAYS_FAST, *self._expect_ready(), _expect_restarts(0))
        return self._propose("slow", component, shape.title.format(component.name), why, steps, *expect)

    def _propose_failed_calls(self, services: Sequence[Component]) -> Iterator[Proposal]:
        """Yields one HTTP fault, on the nearest service that the front is known to reach by HTTP or gRPC.

        An HttpFault that affects no request proves nothing, so a service without such evidence gets none.
        """
        reached = [
            service
            for service in services
            if service.first in self._distances and self._list_callers(service)
        ]
        reached.sort(key=lambda service: self._distances[service.first])
        for service in reached:
            if not self._explain_no_http_fault(service.first):
                (port,) = self._list_caller_ports(service.first)
                is_grpc = port.protocol == "gRPC"
                target, victim = service.build_limited_target(MAX_TARGETS)
                aim = Aim(target, FAULT_S, http_port=port.pod_port, is_grpc=is_grpc, percent=30)
                title = f"Answer 30 % of the calls to {victim} with {'UNAVAILABLE' if is_grpc else 503}"
                why = self._describe_callers(service)
                why += "It never sees these calls, so a retry or a fallback can hide them."
                expect = (_FEW_ERRORS, *self._expect_ready(), _expect_restarts(0))
                yield self._propose("fail", service, title, why, SHAPES["fail"].build(aim), *expect)
                return
        if reached:
            nearest = reached[0]
            self.remarks.append(
                f"failing calls to {nearest.name}: {self._explain_no_http_fault(nearest.first)}"
            )

    def _list_caller_ports(self, workload: Workload) -> list[ServicePort]:
        """Returns the workload's ports that callers may use, without those for metrics."""
        ports = (port for port in self._inventory.service_ports if port.workload is workload)
        return list({port.pod_port: port for port in ports if port.protocol != "metrics"}.values())

    def _explain_no_http_fault(self, workload: Workload) -> str:
        """Returns why the workload gets no HttpFault; empty if its only port has plain HTTP or gRPC."""
        if MESH_SIDECARS.intersection(workload.containers):
            return "it has a mesh's sidecar, which may encrypt them"
        ports = self._list_caller_ports(workload)
        if len(ports) > 1:
            return (
                "it has several ports, and its callers may use any: write an HttpFault with the right `port`"
            )
        if not ports or not ports[0].pod_port or ports[0].protocol not in ("HTTP", "gRPC"):
            return "it has no port that is known to speak HTTP or gRPC without TLS"
        return ""

    def _propose_starvation(self) -> Proposal:
        """Returns an experiment that takes most of the CPU time of one of the front's pods."""
        component = self._front
        why = "Every request passes through it; a busy node does this."
        shape = SHAPES["cpu"]
        steps = shape.build(
            Aim(component.one_pod_target, FAULT_S, container=choose_container(component.workloads))
        )
        title = shape.title.format(f"one pod of {component.name}")
        # The starved pod may fail its own probes.
        expect = (_FEW_ERRORS, *self._expect_ready(may_lose=1), _expect_restarts(1))
        return self._propose("starve", component, title, why, steps, *expect)

    def _propose_cut(self, component: Component, why: str, *expect: Document) -> Proposal:
        """Returns an experiment that isolates the component with a NetworkPartition, adding a bound on
        restarts to `expect`.
        """
        shape = SHAPES["partition"]
        steps = shape.build(Aim(component.target, FAULT_S))
        # A service that is cut off may fail its own liveness probe. A store needs nobody else for that.
        expect = (*expect, _expect_restarts(0 if component.first.store else component.pods))
        return self._propose("cut", component, shape.title.format(component.name), why, steps, *expect)

    def _propose_cut_of_optional(self, component: Component) -> Proposal:
        """Returns an experiment that isolates an optional component, and expects few errors and fast
        responses.
        """
        why = "--optional names it. Without a timeout, requests hang when it falls silent."
        return self._propose_cut(component, why, _FEW_ERRORS, _STAYS_FAST, *self._expect_ready())

    def _propose_cut_of_needed(self, component: Component) -> Proposal:
        """Returns an experiment that isolates a component which every request may need."""
        why = (
            f"{self._describe_callers(component)}Requests may fail meanwhile, but must succeed again "
            f"afterwards. If they should not need it, add --optional {component.first.name}."
        )
        return self._propose_cut(component, why)

    def _propose_zone_cut(self, *, needs_stand_in: bool) -> Iterator[Proposal]:
        """Yields the cut of one zone. Without zones, one pod stands in for a zone if `needs_stand_in`.

        That only shows recovery from a cut that fails requests, which other experiments may show already.
        """
        front = self._front
        has_zones = len(frozenset().union(*(member.zones for member in self._members))) > 1
        if self._pods < 2 or not (has_zones or needs_stand_in):
            return
        why = "" if has_zones else "No second zone is known, so one pod stands in for a zone. "
        why += "Requests may fail meanwhile, but must succeed again afterwards."
        shape = SHAPES["partition"]
        title = shape.title.format(f"{'the zone of ' if has_zones else ''}one pod of {front.name}")
        steps = shape.build(Aim(front.one_pod_target, FAULT_S, whole_zone=has_zones))
        # A zone may have any number of the pods.
        expect = () if has_zones else (*self._expect_ready(may_lose=1), _expect_restarts(1))
        yield self._propose("cut", front, title, why, steps, *expect)._replace(name="cut-zone")

    def _propose_replacements(self) -> Iterator[Proposal]:
        """Yields the experiments that replace the front's pods, as a deployment and a node's drain do.

        Yields nothing for a store or a bare pod, and adds remarks for experiments that cannot apply.
        """
        component = self._front
        front = self._front.first
        if front.store:
            return
        if front.kind == "Pod":
            self.remarks.append(f"replacing pod {front.name}: it has no controller that would make another")
            return
        unprobed = " It has no readiness probe." if front.ready_after_s is None else ""
        why = f"New pods must get requests only once they are ready, and old ones finish theirs.{unprobed}"
        if self._can_roll_out(front):
            workload_target = {**component.target, "mode": "one"}  # Any one pod stands for its workload.
            title = f"Restart {component.name} as a deployment does"
            yield self._propose_replacement("restart", workload_target, title, why, _count_rounds(front))
        elif front.replicas > 1:
            yield self._propose_replacement(
                "delete", component.one_pod_target, f"Delete one pod of {component.name}", why, 1
            )
        else:
            reason = (
                f"a {front.owner} owns it"
                if front.owner
                else "`kubectl rollout restart` would not replace its pod"
            )
            self.remarks.append(f"restarting {front.title}: {reason}")
        if front.kind == "DaemonSet":
            return  # A drain leaves its pods alone.
        if front.replicas == 1:
            self.remarks.append(f"evicting {component.name}: with one replica, a drain is an outage or hangs")
            return
        target, victim = component.build_limited_target(MAX_TARGETS)
        why = (
            "Its PodDisruptionBudget must keep enough pods serving."
            if front.has_budget
            else "It has no PodDisruptionBudget, so nothing makes a drain wait for their successors."
        )
        title = f"Evict {victim} as a drain of its nodes does"
        yield self._propose_replacement(
            "evict", target, title, why, min(front.replicas, MAX_TARGETS) if front.has_budget else 1
        )

    def _can_roll_out(self, workload: Workload) -> bool:
        """Returns whether a rollout would replace the workload's pods, and its surge fits the system."""
        return workload.rolls and self._pods + math.ceil(workload.replicas / 4) <= MAX_MEMBERS

    def _propose_replacement(
        self, action: str, target: Document, title: str, why: str, rounds: int
    ) -> Proposal:
        """Returns an experiment whose PodFault replaces pods of the front with `action`.

        The run gets extra time for `rounds` successive replacements.
        """
        front = self._front.first
        steps = _build_replacement(action, target, front)
        if action == "delete":
            ready = self._expect_ready(may_lose=1)
        elif action == "evict" and not front.has_budget:
            ready = self._expect_ready(may_lose=MAX_TARGETS)
        else:  # The strategy or the budget says how many may go at a time.
            ready = [_SOME_READY] if self._endpoints > 1 else []
        proposal = self._propose(
            action, self._front, title, why, steps, NO_ERRORS, *ready, _expect_restarts(0)
        )
        # Users keep their connections, so too few of them may all miss the pods that go.
        if action == "evict":
            proposal = proposal._replace(users=max(proposal.users, math.ceil(front.replicas / MAX_TARGETS)))
        return proposal._replace(extra_s=_estimate_replacement_s(front, rounds), reconnects=False)

    def _propose_move(self, component: Component) -> Iterator[Proposal]:
        """Yields an experiment that gives a backend new addresses by replacing its pods.

        Adds a remark instead if the pods would not come back, or belong to a store without a volume.
        """
        first = component.first
        target = build_target([first], self._members)
        if first.store and not first.has_volume:
            self.remarks.append(
                f"replacing the pods of {first.name}: it has no persistent volume for its data"
            )
            return
        if first.kind == "Pod" or target is None:
            lack = "controller that would make another" if target else "label of its own"
            self.remarks.append(f"replacing a pod of {first.name}: it has no {lack}")
            return
        if self._can_roll_out(first):
            action = "restart"
            mode = "one"
            rounds = _count_rounds(first)
            title = f"Restart {first.name} as a deployment does"
        else:
            action = "delete"
            mode = "busiest" if first.replicas > 1 else "one"
            rounds = 1
            title = f"Delete one pod of {first.name}"
        why = (
            f"{self._describe_callers(component)}Its Service is headless, so callers must look up the "
            "addresses of new pods."
        )
        # Requests may fail while a store or an only pod is replaced. A stale address prevents the recovery.
        expect = (NO_ERRORS, *self._expect_ready()) if first.replicas > 1 and not first.store else ()
        steps = _build_replacement(action, {**target, "mode": mode}, first)
        proposal = self._propose(
            action,
            component,
            title,
            why,
            steps,
            *expect,
            _expect_restarts(0),
            after_s=_DNS_TTL_S + _RECOVERY_S,
        )
        yield proposal._replace(extra_s=proposal.extra_s + _estimate_replacement_s(first, rounds))

    def _propose_kill(self, component: Component) -> Iterator[Proposal]:
        """Yields an experiment that kills the process in one pod, preferably a store's primary.

        Adds a remark instead if the container would not restart.
        """
        first = component.first
        if not first.restarts_containers:
            self.remarks.append(f"killing {first.title}: its restartPolicy would not start it again")
            return
        target = component.one_pod_target
        victim = f"one pod of {component.name}"
        probed_s = first.ready_after_s
        after_s = _UNPROBED_START_S if probed_s is None else 5 * math.ceil(probed_s / 5) + 5
        expect: Sequence[Document] = (_FEW_ERRORS,)
        is_worker = self._inventory.is_worker(first)
        if first.store and component.pods > 1:
            target, victim = self._find_primary_target(component) or (target, victim)
            why = "Requests may fail until a primary serves again, but its clients must find it."
            expect = ()
            after_s = max(after_s, _FAILOVER_S)
        elif first.store:
            why = "Requests may fail while it is down, but its clients must reconnect."
            expect = ()
        elif is_worker:
            why = "Requests should not notice, and the jobs that it had taken must still be done, once."
        elif component.pods > 1:
            why = f"It has {component.pods} replicas, so the loss of one should hardly be noticed."
        elif component is self._front:
            why = "It has a single replica. If requests need it, every crash is an outage."
        else:
            why = "It has a single replica, so requests may fail, but its callers must reconnect."
            expect = ()
        if probed_s is None and not first.store and not is_worker:
            why += " It has no readiness probe, so it gets requests while it starts."
        shape = SHAPES["kill"]
        steps = shape.build(Aim(target, FAULT_S, container=choose_container([first])))
        is_front = component is self._front
        # Where all requests may fail, the front may as well say that it is not ready.
        ready = self._expect_ready(may_lose=1 if is_front else 0) if expect else []
        proposal = self._propose(
            "kill",
            component,
            shape.title.format(victim),
            why,
            steps,
            *expect,
            *ready,
            _expect_restarts(0),
            after_s=after_s,
        )
        # More new connections would only reach the dead pod, in the moment before it leaves the Service.
        yield proposal._replace(reconnects=not is_front)

    def _find_primary_target(self, store: Component) -> tuple[Document, str] | None:
        """Returns a target for the store's primary and a phrase that names it.

        If no label shows the primary, targets one pod of the first of several workloads, or else returns
        None.
        """
        labels = next((workload.primary for workload in store.workloads if workload.primary), None)
        if labels and "labels" in store.target:
            target = {"labels": {**store.target["labels"], **labels}, "mode": "one"}
            return target, f"the primary of {store.name}"
        if len(store.workloads) > 1 and (first_target := build_target([store.first], self._members)):
            mode = "busiest" if store.first.replicas > 1 else "one"
            return {**first_target, "mode": mode}, f"one pod of {store.first.name}"
        return None


def _expect_restarts(limit: int) -> Document:
    """Returns a bound on restarts for the whole run, since a liveness probe may outlast the fault."""
    return {"check": "restarts", "atMost": str(limit)}


def _build_replacement(action: str, target: Document, workload: Workload) -> list[Step]:
    """Returns the PodFault with the action. It lasts long enough for a new pod to become ready."""
    shape = SHAPES[{"restart": "rollout", "delete": "replace", "evict": "evict"}[action]]
    ready_s = workload.ready_after_s or 0
    return shape.build(Aim(target, min(3600, POD_START_S + 10 * (ready_s // 10))))


def _count_rounds(workload: Workload) -> int:
    """Returns how many successive replacements a rollout takes."""
    # A Deployment replaces a quarter of its pods at a time, and the others one.
    return min(workload.replicas, 8) if workload.kind == "Deployment" else workload.replicas


def _estimate_replacement_s(workload: Workload, rounds: int) -> int:
    """Returns how long that many successive replacements of the workload's pods may take."""
    return POD_START_S + rounds * ((workload.ready_after_s or 0) + workload.grace_s)
