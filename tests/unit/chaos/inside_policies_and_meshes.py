"""The checks before a fault, against a real kernel with a firewall or a mesh's redirect in a pod.

Run by test_in_namespaces.py inside namespaces of its own.
"""

import os
import shutil
import signal
import socket
import subprocess
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import Any

import aiohttp
import pytest
import pytest_asyncio

from faultlab_operator.faults.agents import Agents
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.network.resource import NetworkFault
from faultlab_operator.faults.preflight import check_network
from faultlab_operator.faults.resource import ServiceAt

from tests.unit.chaos.network_lab import NetworkLab
from tests.unit.chaos.pod_lab import Node, Pod, drop_rule, injection

NFT = shutil.which("nft") or shutil.which("nft", path="/usr/sbin:/sbin")
pytestmark = pytest.mark.skipif(NFT is None, reason="needs the program nft")


class ProbingLab(NetworkLab):
    open_probes = Agents.open_probes
    send_probes = Agents.send_probes
    collect_probes = Agents.collect_probes

    async def _request(
        self, _method: str, node: str, path: str, body: Any, answer: Any, _timeout_s: float
    ) -> Any:
        return await self.post(node, path, body, answer)

    async def check(self, fault: NetworkFault) -> str:
        return await check_network(self, fault.status, self.scope, ())  # type: ignore[arg-type]


@pytest.fixture
def node(tmp_path: Path) -> Iterator[Node]:
    node = Node(tmp_path)
    try:
        node.add_pods(3)
        yield node
    finally:
        node.end()


@pytest_asyncio.fixture
async def lab(node: Node, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[ProbingLab]:
    monkeypatch.setattr("faultlab_operator.faults.preflight.MAX_DELAY_S", 60)
    monkeypatch.setattr("faultlab_operator.faults.cluster_ips._PROXY_WAIT_MS", 5000)
    async with aiohttp.ClientSession() as node.http:
        await node.start_agent()
        yield ProbingLab(node)


def add_rule(pod: Pod, hook: str, rule: str) -> None:
    table = f"table inet cluster {{\nchain rules {{\n{hook}\n{rule}\n}}\n}}\n"
    command = ["nsenter", f"--net=/proc/{pod.process.pid}/ns/net", str(NFT), "-f", "-"]
    subprocess.run(command, input=table, text=True, check=True)


async def test_a_firewall_and_a_mesh_are_distinguished_from_a_healthy_or_faulted_network(
    lab: ProbingLab,
) -> None:
    server, client, bystander = lab.node.pods
    fault = lab.fault(delay={"time": "50ms"})
    fault.status.services = [ServiceAt(name="web", addresses=[server.address], port=80, pods=["demo-0"])]
    with server.inside(lambda: socket.create_server(("", 80))):
        os.kill(bystander.process.pid, signal.SIGSTOP)
        await lab.node.put("network", injection("cut", drop_rule(server, bystander)))
        assert await lab.check(fault) == ""
        await lab.node.put("network")

    add_rule(client, "type nat hook output priority -100", "tcp dport != 15001 redirect to :15001")
    for dual_stack, family in ((False, socket.AF_INET), (True, socket.AF_INET6)):
        options: dict[str, Any] = {"family": family, "dualstack_ipv6": dual_stack}
        with client.inside(lambda: socket.create_server(("", 15001), **options)):  # noqa: B023
            assert "from demo-1 to Service web" in await lab.check(fault)
    with client.inside(lambda: socket.create_server(("", 15001))):
        await lab.inject(fault)
        assert "leaves out these handshakes" in await lab.proven(fault)
        await lab.inject()

    add_rule(bystander, "type filter hook input priority 0", "meta l4proto udp drop")
    with pytest.raises(Refusal, match=r"demo-0 to demo-2 over IPv4.*NetworkPolicies"):
        await lab.check(fault)
