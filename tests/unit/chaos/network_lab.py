"""Drives a test node's real agent with the operator's own code for network faults."""

import itertools
import socket
from pathlib import Path
from typing import Any

import msgspec

from faultlab_chaos.contract import wire
from faultlab_chaos.contract.traffic import Arrival
from faultlab_operator.core import Key
from faultlab_operator.faults.agents import Agents
from faultlab_operator.faults.contract import Proof, Scope
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.faults.network import FAULT, probes
from faultlab_operator.faults.network.resource import NetworkFault
from faultlab_operator.faults.pods import PodLocation

from tests.support.fake_cluster_addresses import cluster
from tests.unit.chaos.pod_lab import Node, Pod

_uids = itertools.count()


def located(pod: Pod) -> PodLocation:
    return PodLocation(pod.ref, "node", (pod.address, pod.ipv6))


def interfaces(pod: Pod) -> set[str]:
    return {name for _, name in pod.inside(socket.if_nameindex) if name.startswith("faultlab")}


class NetworkLab:
    """A lab for network faults, which also serves as the operator's `Agents`."""

    def __init__(self, node: Node) -> None:
        self.node = node

    async def post[T](self, _node: str, path: str, body: Any, answer: type[T], _wait_ms: int = 0) -> T:
        status, content = await self.node.call("POST", path, body)
        if status != 200:
            raise AgentError(content.decode())
        return msgspec.json.decode(content, type=answer)

    async def fetch_active_injections(self, _node: str) -> wire.InjectionsStatus:
        return wire.InjectionsStatus(tuple(await self.node.active()))

    fetch_states = Agents.fetch_states

    @property
    def scope(self) -> Scope:
        pods = {pod.ref.name: located(pod) for pod in self.node.pods}
        return Scope(Key("RaftCluster", "faultlab", "demo"), tuple(pods), (), pods)

    @property
    def shaper(self) -> int:
        """Returns the shaper's pid."""
        assert self.node.agent is not None
        lists = Path(f"/proc/{self.node.agent.pid}/task").glob("*/children")
        children = [int(pid) for pid_file in lists for pid in pid_file.read_text().split()]
        (pid,) = (pid for pid in children if b"shaper" in Path(f"/proc/{pid}/cmdline").read_bytes())
        return pid

    def fault(self, **spec: Any) -> NetworkFault:
        """Unless the spec has `of`, the fault is on the edge from the first pod to the second."""
        edge = {} if "of" in spec else {"of": {"members": ["demo-0"]}, "towards": {"members": ["demo-1"]}}
        metadata = {"name": "fault", "namespace": "faultlab", "uid": str(next(_uids))}
        fault = NetworkFault.parse({"metadata": metadata, "spec": {"duration": "1m", **edge, **spec}})
        FAULT.choose(fault, self.scope, ())
        return fault

    async def external_fault(self, *hosts: str, **spec: Any) -> NetworkFault:
        """A fault in the first pod. The cluster's own addresses are those of the pods."""
        fault = self.fault(of={"members": ["demo-0"]}, externalHosts=list(hosts), **spec)
        await self.look_up(fault)
        return fault

    async def look_up(self, fault: NetworkFault) -> None:
        services = cluster(pods=[address for pod in self.node.pods for address in (pod.address, pod.ipv6)])
        await FAULT.look_up(services, self, fault, self.scope)  # type: ignore[arg-type,misc]

    def injection(self, fault: NetworkFault, lease_ms: int = 60_000) -> wire.AnyInjection:
        return msgspec.structs.replace(FAULT.injections(fault, self.scope.pods)["node"], lease_ms=lease_ms)

    async def inject(self, *faults: NetworkFault, lease_ms: int = 60_000) -> None:
        """Repeats the request as the operator would, in case the shaper is slow to start."""
        for _ in range(12):
            states = await self.node.put("network", *(self.injection(fault, lease_ms) for fault in faults))
            if bool(states) == bool(faults) and all(state.applied for state in states):
                return
        raise AssertionError(states)

    async def prove(self, fault: NetworkFault, active: bool = True) -> Proof:
        return await FAULT.prove(self, fault, self.scope, active)  # type: ignore[arg-type]

    async def proven(self, fault: NetworkFault, active: bool = True) -> str:
        """Repeats the proof as the operator would, and returns its finding."""
        for _ in range(5):
            if (proof := await self.prove(fault, active)).holds:
                return proof.said
        raise AssertionError(proof.said)

    async def measure(self, fault: NetworkFault) -> str | None:
        await FAULT.measure(self, fault, self.scope)  # type: ignore[arg-type,misc]
        return fault.status.measured

    async def datagrams(self, source: Pod, target: Pod, count: int, **more: Any) -> list[Arrival]:
        """Sends ordinary traffic, which no fault recognizes as a probe, and waits until it has arrived."""
        path = probes.Path(located(source), located(target), target.address)
        probe = probes.Probe(path, b"", count, count)._replace(**more)
        return (await probes.send(self, [probe], 10_000))[0]  # type: ignore[arg-type]
