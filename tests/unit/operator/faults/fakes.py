"""A cluster without Kubernetes: the operator's cache as the API server, agents with a kernel of their own."""

import asyncio
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from faultlab.contract.member import RaftStatus
from faultlab.contract.run import MemberView
from faultlab_chaos.contract.wire import (
    Capabilities,
    Capability,
    CollectedProbes,
    CollectProbes,
    InjectionsStatus,
    InjectionState,
    OpenedProbes,
    PodRef,
    ProbeDatagram,
    ProbeSocket,
    WantedInjections,
)
from faultlab_operator.common.times import format_time
from faultlab_operator.core import Cache, Key, Settings, SystemClock
from faultlab_operator.core.clock import Clock
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.services import Services

from tests.support.fake_kube import CachedKube

NAMESPACE = "lab"


def loop_time() -> float:
    """Returns the machine's monotonic time, unless the test uses `loop_clock`."""
    return asyncio.get_running_loop().time()


class FakeKube(CachedKube):
    """Records events, and finds pods that are not in the cache."""

    def __init__(self, cache: Cache) -> None:
        super().__init__(cache)
        self.events: list[tuple[str, str]] = []
        self.pod_events: list[tuple[str, str]] = []
        """The pod's name and the message."""
        self.strangers: list[dict[str, Any]] = []
        """Pods that are not the lab's, as a selector by labels finds them."""

    async def list(self, kind: str, namespace: str, labels: Mapping[str, str]) -> list[Mapping[str, Any]]:
        return [*self.cache.list(kind, namespace, labels), *self.strangers]

    async def create_event(self, involved: Mapping[str, Any], _kind: str, reason: str, message: str) -> None:
        if involved["kind"] == "Pod":
            self.pod_events.append((involved["metadata"]["name"], message))
        else:
            self.events.append((reason, message))


@dataclass
class FakeAgents:
    """All nodes' agents: injections with leases in a kernel that drops datagrams for as long as they last."""

    addresses: dict[str, str] = field(default_factory=dict)
    """Pod name -> IP."""
    ipv6: dict[str, str] = field(default_factory=dict)
    """Pod name -> its IPv6 address, if it has one beside."""
    outdated: set[str] = field(default_factory=set)
    """Nodes whose agent has another version."""
    unable: set[str] = field(default_factory=set)
    """Nodes that cannot drop packets."""
    down: set[str] = field(default_factory=set)
    """Nodes whose agent does not answer."""
    gone: set[str] = field(default_factory=set)
    """Pods whose container does not run."""
    ineffective: bool = False
    """The agents say that they applied it, and nothing is cut."""
    held: dict[str, dict[str, tuple[float, Any]]] = field(default_factory=dict)
    """node -> fault -> (until, injection)"""
    refusing: set[str] = field(default_factory=set)
    """Nodes whose agent refuses every injection."""
    puts: list[tuple[str, float]] = field(default_factory=list)
    mail: dict[str, list[str]] = field(default_factory=dict)

    async def put(self, node: str, wanted: WantedInjections) -> InjectionsStatus:
        await self._asked(node)
        now = loop_time()
        self.puts.append((node, now))
        if node in self.refusing:
            self.held[node] = {}
            return InjectionsStatus(
                (), refused={injection.id: "too large" for injection in wanted.injections}
            )
        self.held[node] = {
            injection.id: (now + injection.lease_ms / 1000, injection) for injection in wanted.injections
        }
        return await self.fetch_active_injections(node)

    async def fetch_active_injections(self, node: str) -> InjectionsStatus:
        await self._asked(node)
        now = loop_time()
        states: list[InjectionState] = []
        for id_, (until, injection) in self.held.get(node, {}).items():
            if until > now:
                remaining_ms = int((until - now) * 1000)
                states += [
                    InjectionState(id_, "faultlab-operator", rule.pod, True, lease_remaining_ms=remaining_ms)
                    for rule in injection.drop_rules
                ]
        return InjectionsStatus(tuple(states))

    async def find_version_mismatch(self, nodes: Iterable[str]) -> str:
        return "".join(f"{node} has another version" for node in self.outdated.intersection(nodes))

    async def fetch_capabilities(self, node: str) -> Capabilities:
        await self._asked(node)
        return Capabilities(
            "0.2.0", "6.1", (Capability("nftables", node not in self.unable, "not in this kernel"),)
        )

    async def open_probes(self, node: str, pods: tuple[PodRef, ...]) -> OpenedProbes:
        await self._asked(node)
        here = [pod for pod in pods if pod.name not in self.gone]
        for pod in here:
            self.mail[pod.name] = []
        return OpenedProbes(
            tuple(
                ProbeSocket(pod, 9, pod.name) if pod in here else ProbeSocket(pod, 0, "", "no such container")
                for pod in pods
            )
        )

    async def send_probes(self, node: str, datagrams: tuple[ProbeDatagram, ...]) -> None:
        await self._asked(node)
        names = {address: name for known in (self.addresses, self.ipv6) for name, address in known.items()}
        for datagram in datagrams:
            target = names[datagram.address]
            if not self.is_cut(datagram.source.name, target, ipv6=":" in datagram.address):
                self.mail[target].append(datagram.nonce)

    async def collect_probes(self, node: str, wanted: CollectProbes) -> CollectedProbes:
        await self._asked(node)
        return CollectedProbes({name: tuple(self.mail.pop(name)) for name in wanted.socket_ids})

    def cut_on(self, node: str) -> bool:
        """Returns whether any injection is still active in the node's kernel."""
        return any(until > loop_time() for until, _ in self.held.get(node, {}).values())

    def is_cut(self, source: str, target: str, *, ipv6: bool = False) -> bool:
        """Returns whether the target now drops the source's packets of one address family."""
        now = loop_time()
        address = self.ipv6.get(source, self.addresses[source]) if ipv6 else self.addresses[source]
        if self.ineffective:
            return False
        for faults in self.held.values():
            for until, injection in faults.values():
                if until > now and any(
                    rule.pod.name == target and address in rule.sources for rule in injection.drop_rules
                ):
                    return True
        return False

    async def _asked(self, node: str) -> None:
        await asyncio.sleep(0)
        if node in self.down:
            raise AgentError(f"the agent of node {node} cannot be reached")


class FakeMembers:
    """A hub whose members report the views that the test sets."""

    def __init__(self) -> None:
        self.views: dict[str, MemberView] = {}

    def get_views(self, _system: Key) -> dict[str, MemberView]:
        return self.views

    async def refresh(self, _system: Key) -> None:
        """Does nothing, because the views are always fresh."""

    def lead(self, leader: str | None, members: tuple[str, ...], term: int = 3) -> None:
        self.views = {
            name: MemberView(
                name,
                True,
                RaftStatus(
                    system="raft",
                    cluster="demo",
                    member=name,
                    role="leader" if name == leader else "follower",
                    term=term,
                    leader=leader,
                    commit_index=0,
                    applied_index=0,
                    last_index=0,
                    peers={},
                    version="0.1.0",
                    started_at="",
                ),
            )
            for name in members
        }


@dataclass
class Lab:
    """The operator's services around the fakes, with a cluster `demo` of five and a load on it."""

    services: Services
    cache: Cache
    kube: FakeKube
    agents: FakeAgents
    members: FakeMembers

    def pod(
        self, name: str, address: str, node: str, component: str = "member", uid: str = "1", ipv6: str = ""
    ) -> None:
        """Puts a pod into the cache. `ipv6` is its second address."""
        self.agents.addresses[name] = address
        if ipv6:
            self.agents.ipv6[name] = ipv6
        self.kube.put(
            {
                "apiVersion": "v1",
                "kind": "Pod",
                "metadata": {
                    "name": name,
                    "namespace": NAMESPACE,
                    "uid": f"{name}-{uid}",
                    "labels": {
                        "app.kubernetes.io/component": component,
                        "faultlab.dev/system-kind": "RaftCluster",
                        "faultlab.dev/system-name": "demo",
                    },
                },
                "spec": {"nodeName": node},
                "status": {
                    "phase": "Running",
                    "podIP": address,
                    "podIPs": [{"ip": ip} for ip in (address, ipv6) if ip],
                    "containerStatuses": [{"containerID": f"embedded://{name}-{uid}"}],
                },
            }
        )

    async def partition(self, name: str = "cut", **spec: Any) -> Key:
        spec.setdefault("selector", {"system": {"kind": "RaftCluster", "name": "demo"}})
        spec.setdefault("duration", "10s")
        await self.kube.apply(
            {
                "apiVersion": "faultlab.dev/v1alpha1",
                "kind": "NetworkPartition",
                "metadata": {"name": name, "namespace": NAMESPACE},
                "spec": spec,
            }
        )
        return Key("NetworkPartition", NAMESPACE, name)

    def install_policy(
        self,
        created: str = "2020-01-01T00:00:00Z",
        action: str = "Deny",
        name: str = "faultlab-cross-namespace",
    ) -> None:
        """Installs the chart's admission policy, as the operator sees it."""
        metadata = {"name": name, "namespace": "", "creationTimestamp": created}
        spec = {"validationActions": [action]}
        self.kube.put({"kind": "ValidatingAdmissionPolicy", "metadata": metadata})
        self.kube.put({"kind": "ValidatingAdmissionPolicyBinding", "metadata": metadata, "spec": spec})

    def status(self, key: Key) -> dict[str, Any]:
        obj = self.cache.get(*key)
        assert obj is not None
        return obj.get("status") or {}

    def conditions(self, key: Key) -> dict[str, str]:
        return {
            condition["type"]: condition["status"] for condition in self.status(key).get("conditions", ())
        }

    def message(self, key: Key, condition: str) -> str:
        return next(
            candidate["message"]
            for candidate in self.status(key)["conditions"]
            if candidate["type"] == condition
        )


MEMBERS = tuple(f"demo-{index}" for index in range(5))


def make_lab(clock: Clock | None = None) -> Lab:
    """Returns a lab whose members are on two nodes, and in which demo-2 leads."""
    cache = Cache()
    kube = FakeKube(cache)
    members = FakeMembers()
    services = Services(
        settings=Settings(),
        clock=clock or SystemClock(),
        cache=cache,
        kube=kube,  # type: ignore[arg-type]
        members=members,  # type: ignore[arg-type]
        loads=None,  # type: ignore[arg-type]
        http=None,  # type: ignore[arg-type]
        wake=lambda _key, _after: None,
    )
    lab = Lab(services, cache, kube, FakeAgents(), members)
    labels = {"faultlab.dev/chaos": "enabled"}
    kube.put({"kind": "Namespace", "metadata": {"name": NAMESPACE, "namespace": "", "labels": labels}})
    system = {"kind": "RaftCluster", "name": "demo"}
    for kind, spec in (("RaftCluster", {"replicas": 5}), ("LoadTest", {"system": system})):
        created = format_time(services.clock.now())
        metadata = {"name": "demo", "namespace": NAMESPACE, "creationTimestamp": created}
        kube.put({"kind": kind, "metadata": metadata, "spec": spec})
    for index, name in enumerate(MEMBERS):
        lab.pod(name, f"10.0.0.{index + 1}", f"node-{index % 2}")
    lab.pod("demo-load", "10.0.0.9", "node-0", component="load")
    members.lead("demo-2", MEMBERS)
    return lab
