"""A node with pods for the agent's tests: a bridge, sleeping processes in networks of their own, state files.

Runs only inside namespaces made for it (see test_in_namespaces.py): everything goes with them.
"""

import json
import os
import shutil
import signal
import socket
import subprocess
import sys
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

import aiohttp
import msgspec
from pyroute2 import IPRoute
from pyroute2.netlink.exceptions import NetlinkError

from faultlab_chaos.agent.namespaces import NetworkNamespace
from faultlab_chaos.contract import wire
from faultlab_chaos.contract.signing import Signer
from faultlab_chaos.contract.wire import DropRule, PartitionInjection, PodRef, WantedInjections
from faultlab_chaos.injectors import nftables
from faultlab_chaos.injectors.partition.tables import Partitions
from faultlab_chaos.injectors.subject import TIMEOUT_S

from tests.support.agents import KEY, NODE, send_signed
from tests.support.polling import until, wait_until

STOP_SIGNAL = signal.SIGTERM if "COVERAGE_PROCESS_CONFIG" in os.environ else signal.SIGKILL
"""A killed agent ends sooner, but saves no coverage data."""
URL = "http://127.0.0.1:7010"
NODE_ADDRESS = "10.77.0.1"
NODE_IPV6 = "fd77::1"
_PREFIX_LENGTH = 24
_IPV6_PREFIX_LENGTH = 64
_NO_DUPLICATES = 0x02
"""IFA_F_NODAD: the address is used at once, not after a second in which another might claim it."""


class Pod:
    """A process in a network of its own, on the node's bridge, with an address of each family."""

    def __init__(self, index: int, roots: Path) -> None:
        self.index = index
        self.address = f"10.77.0.{10 + index}"
        self.ipv6 = f"fd77::{10 + index}"
        self.veth = f"veth{index}"
        self.container_id = f"{index:x}" * 64
        self.roots = roots
        self.process = subprocess.Popen(["unshare", "--net", "sleep", "infinity"])
        self._thread = ThreadPoolExecutor(1)
        own = os.stat("/proc/self/ns/net").st_ino
        wait_until(lambda: os.stat(f"/proc/{self.process.pid}/ns/net").st_ino != own, "a new network")
        self._connect()
        self.write_state()

    @property
    def ref(self) -> PodRef:
        return PodRef("faultlab", f"demo-{self.index}", f"containerd://{self.container_id}")

    def write_state(self, **changed: Any) -> None:
        directory = self.roots / self.container_id
        directory.mkdir(exist_ok=True)
        state = {"id": self.container_id, "init_process_pid": self.process.pid, "namespace_paths": {}}
        (directory / "state.json").write_text(json.dumps(state | changed))

    def inside[T](self, work: Callable[[], T]) -> T:
        """Runs `work` in this pod's network."""

        def enter() -> T:
            with NetworkNamespace(f"/proc/{self.process.pid}/ns/net") as namespace:
                return namespace.run(work)

        return self._thread.submit(enter).result()

    def second_process(self) -> subprocess.Popen[bytes]:
        """Another process in this pod's network. The caller ends it."""
        network = f"/proc/{self.process.pid}/ns/net"
        made = subprocess.Popen(["nsenter", f"--net={network}", "sleep", "infinity"])
        wait_until(lambda: os.path.samefile(f"/proc/{made.pid}/ns/net", network), "nsenter has entered")
        return made

    def tables(self) -> set[str]:
        """Returns the lab's tables in this pod's kernel, expired or not."""

        def read() -> set[str]:
            with closing(nftables.Kernel()) as kernel:
                return Partitions(kernel).tables()

        return self.inside(read)

    def heal(self) -> None:
        """Removes everything of ours from this pod's kernel tables, behind the agent's back."""

        def remove() -> None:
            with closing(nftables.Kernel()) as kernel:
                partitions = Partitions(kernel)
                partitions.heal(partitions.tables())

        self.inside(remove)

    def datagram_socket(self, *, ipv6: bool = False) -> socket.socket:
        def make() -> socket.socket:
            family = socket.AF_INET6 if ipv6 else socket.AF_INET
            made = socket.socket(family, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
            made.bind((self.ipv6 if ipv6 else self.address, 0))
            return made

        return self.inside(make)

    def forget_neighbours(self) -> None:
        """Flushes the neighbour cache, so that the pod has to ask for link addresses again."""

        def flush() -> None:
            with IPRoute() as route:
                link = route.link_lookup(ifname="eth0")[0]
                for family in (socket.AF_INET, socket.AF_INET6):
                    for known in list(route.get_neighbours(family, ifindex=link)):
                        with suppress(NetlinkError):  # It has been forgotten meanwhile.
                            route.neigh("del", family=family, ifindex=link, dst=known.get_attr("NDA_DST"))

        self.inside(flush)

    def end(self) -> None:
        """Ends the pod. The veth goes first: the kernel is slow to remove a dead process's network."""
        with IPRoute() as route, suppress(NetlinkError):
            route.link("del", ifname=self.veth)
        shutil.rmtree(self.roots / self.container_id)
        self.process.kill()
        self.process.wait()
        self._thread.shutdown()

    def _connect(self) -> None:
        with IPRoute() as route:
            peer = {"ifname": "eth0", "net_ns_pid": self.process.pid}
            route.link("add", ifname=self.veth, kind="veth", peer=peer)
            link = route.link_lookup(ifname=self.veth)[0]
            route.link("set", index=link, state="up", master=route.link_lookup(ifname="bridge")[0])

        def configure() -> None:
            with IPRoute() as route:
                link = route.link_lookup(ifname="eth0")[0]
                add_addresses(route, link, self.address, self.ipv6)
                route.link("set", index=link, state="up")
                route.link("set", index=1, state="up")

        self.inside(configure)


def add_addresses(route: IPRoute, link: int, ipv4: str, ipv6: str) -> None:
    route.addr("add", index=link, address=ipv4, prefixlen=_PREFIX_LENGTH)
    route.addr("add", index=link, address=ipv6, prefixlen=_IPV6_PREFIX_LENGTH, flags=_NO_DUPLICATES)


class Node:
    """The bridge, the pods and the agent, with a client of it."""

    def __init__(self, directory: Path, agent_module: str = "faultlab_chaos.main") -> None:
        self._agent_module = agent_module
        self.roots = directory / "containers"
        self.roots.mkdir()
        self.key_file = directory / "key"
        self.key_file.write_text(KEY + "\n")
        self.pods: list[Pod] = []
        self.agent: subprocess.Popen[bytes] | None = None
        self._options: tuple[str, ...] = ()
        self.http: aiohttp.ClientSession
        self._signer = Signer()
        with IPRoute() as route:
            route.link("set", index=1, state="up")
            if not route.link_lookup(ifname="bridge"):
                route.link("add", ifname="bridge", kind="bridge")
                bridge = route.link_lookup(ifname="bridge")[0]
                add_addresses(route, bridge, NODE_ADDRESS, NODE_IPV6)
                route.link("set", index=bridge, state="up")

    def add_pods(self, count: int) -> list[Pod]:
        made = [Pod(len(self.pods) + index, self.roots) for index in range(count)]
        self.pods += made
        return made

    def tidy(self) -> None:
        """Resets the node to three pods without faults."""
        while len(self.pods) > 3:
            self.pods.pop().end()
        for pod in self.pods:
            pod.heal()
            pod.write_state()

    async def start_agent(self, *options: str) -> None:
        """Starts the agent and waits until it answers; nothing if one runs with the same options."""
        if self.agent is not None and self._options == options:
            return
        if self.agent is not None:
            self.end_agent(STOP_SIGNAL)
        self._options = options
        self._spawn_agent()
        status = await until(self._fetch_health, "the agent answers", ignoring=aiohttp.ClientError)
        assert status == 200

    async def _fetch_health(self) -> int:
        assert self.agent is not None
        assert self.agent.poll() is None, "the agent ended at its start"
        async with self.http.get(f"{URL}/healthz") as answer:
            return answer.status

    def agent_size(self) -> tuple[int, int]:
        """Returns the agent's resident memory in kB, and its open descriptors."""
        assert self.agent is not None
        status = Path(f"/proc/{self.agent.pid}/status").read_text()
        resident_kb = next(int(line.split()[1]) for line in status.splitlines() if line.startswith("VmRSS"))
        return resident_kb, len(os.listdir(f"/proc/{self.agent.pid}/fd"))

    def _spawn_agent(self) -> None:
        command = [sys.executable, "-m", self._agent_module, "--key-file", str(self.key_file), "--node", NODE]
        command += ["--listen", "127.0.0.1:7010", "--runtime-root", str(self.roots), *self._options]
        self.agent = subprocess.Popen(command)

    def end_agent(self, number: signal.Signals) -> None:
        assert self.agent is not None
        self.agent.send_signal(number)
        self.agent.wait(TIMEOUT_S)
        self.agent = None

    async def call(self, method: str, path: str, body: Any = None, *, key: str = KEY) -> tuple[int, bytes]:
        data = body if isinstance(body, bytes | None) else msgspec.json.encode(body)
        response = await send_signed(self.http, method, path, data or b"", self._signer, key=key, origin=URL)
        return response.status, response.content

    async def ask[T](self, kind: type[T], method: str, path: str, body: Any = None) -> T:
        status, answer = await self.call(method, path, body)
        assert status == 200, answer
        return msgspec.json.decode(answer, type=kind)

    async def put(self, owner: str, *injections: wire.AnyInjection) -> list[wire.InjectionState]:
        wanted = WantedInjections(owner=owner, injections=injections)
        status = await self.ask(wire.InjectionsStatus, "PUT", "/v1/injections", wanted)
        assert not status.refused
        return list(status.injections)

    async def is_refused(self, injection: Any) -> bool:
        """Sends one injection for a new owner, and returns whether the agent refuses it."""
        wanted = {"owner": "other", "injections": [injection]}
        return bool((await self.ask(wire.InjectionsStatus, "PUT", "/v1/injections", wanted)).refused)

    async def active(self) -> list[wire.InjectionState]:
        return list((await self.ask(wire.InjectionsStatus, "GET", "/v1/injections")).injections)

    async def probe(self, pairs: Sequence[tuple[Pod, Pod]], wait_ms: int = 300) -> set[tuple[Pod, Pod]]:
        """Returns the pairs (from, to) whose datagrams arrived. Both address families must agree."""
        opened = await self.ask(
            wire.OpenedProbes, "POST", "/v1/probes/open", wire.OpenProbes(tuple(to.ref for _, to in pairs))
        )
        assert not any(result.error for result in opened.sockets), opened
        nonces = {}
        datagrams = []
        for (a, b), result in zip(pairs, opened.sockets, strict=True):
            for address in (b.address, b.ipv6):
                nonce = f"{a.index}-{address}"
                nonces[nonce] = (a, b)
                datagrams.append(wire.ProbeDatagram(a.ref, address, result.port, nonce))
        sent = await self.ask(wire.SentProbes, "POST", "/v1/probes/send", wire.SendProbes(tuple(datagrams)))
        assert not sent.errors
        ids = tuple(result.socket_id for result in opened.sockets)
        collect = wire.CollectProbes(ids, wait_ms, tuple(nonces))
        collected = await self.ask(wire.CollectedProbes, "POST", "/v1/probes/collect", collect)
        arrived = {nonce for some in collected.received.values() for nonce in some}
        heard = {pair for nonce, pair in nonces.items() if nonce in arrived}
        assert not {pair for nonce, pair in nonces.items() if nonce not in arrived} & heard, arrived
        return heard

    def end(self) -> None:
        if self.agent is not None:
            self.end_agent(STOP_SIGNAL)
        for pod in self.pods:
            pod.end()


def drop_rule(pod: Pod, *sources: Pod) -> DropRule:
    """Returns a rule by which `pod` drops packets from `sources`, in both address families."""
    return DropRule(pod.ref, (*(source.address for source in sources), *(source.ipv6 for source in sources)))


def injection(name: str, *rules: DropRule, lease_ms: int = 5000) -> PartitionInjection:
    return PartitionInjection(id=f"faultlab/{name}/uid", lease_ms=lease_ms, drop_rules=rules)
