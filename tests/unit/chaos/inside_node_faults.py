"""Isolating and powering off a node. Run by test_in_namespaces.py inside namespaces of its own.

The node is a throwaway network that routes between two pods and the outside, and its kubelet is a shell.
"""

import itertools
import json
import os
import select
import shutil
import signal
import socket
import subprocess
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from functools import partial
from pathlib import Path

import pytest
from msgspec.structs import replace
from pyroute2 import IPRoute

from faultlab_chaos.agent.containers import ContainerFinder
from faultlab_chaos.agent.limits import MAX_LEASE_MS, MIN_LEASE_MS
from faultlab_chaos.agent.namespaces import NetworkNamespace, enter_new_network
from faultlab_chaos.contract.wire import AGENT_PORT, InjectionState, NodeInjection
from faultlab_chaos.errors import RequestRefused
from faultlab_chaos.injectors.node.injector import ENABLING_VARIABLE, NodeInjector
from faultlab_chaos.injectors.subject import NAME, TIMEOUT_S
from faultlab_chaos.sockets import get_family, open_bound_socket
from faultlab_chaos.tracing.attachments import read_process_state

from tests.support.polling import wait_until
from tests.unit.chaos.pod_lab import add_addresses

ADDRESSES = {
    "outside": ("10.78.0.2", "fd78::2"),
    "pod-a": ("10.78.1.2", "fd78:1::2"),
    "pod-b": ("10.78.2.2", "fd78:2::2"),
    "node": ("10.78.0.1", "fd78::1"),
}
ALL_LINKS = {*itertools.product(ADDRESSES, ADDRESSES)}
LINKS_IN_A_CUT = {(a, b) for a, b in ALL_LINKS if a == b or ("node" in (a, b) and "outside" not in (a, b))}
VICTIM = "11111111-1111-1111-1111-111111111111"
SPARED = "22222222-2222-2222-2222-222222222222"
ISOLATE = NodeInjection("lab/lose/uid", MAX_LEASE_MS, (*ADDRESSES["pod-a"], *ADDRESSES["pod-b"]))
POWER_OFF = replace(ISOLATE, power_off=True, killed_pods=(VICTIM,))


class Lab:
    """The networks, each held by a thread, with the node's processes and its injector."""

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self._folder = folder
        self._stack = stack
        self._threads = {
            name: stack.enter_context(ThreadPoolExecutor(1, initializer=enter_new_network))
            for name in ADDRESSES
        }
        self.run("node", self._set_up_node)
        for name in ("outside", "pod-a", "pod-b"):
            self._connect(name)
        (folder / "proc").mkdir()
        (folder / "kubelet").symlink_to(shutil.which("sh") or "")
        self.start_agent()

    def run[T](self, network: str, work: Callable[[], T]) -> T:
        return self._threads[network].submit(work).result()

    def start_agent(self) -> None:
        finder = ContainerFinder([self._folder], self._folder / "proc")
        self.injector = self._stack.enter_context(closing(NodeInjector(finder, TIMEOUT_S)))

    def apply(self, *injections: NodeInjection, owner: str = "operator") -> list[InjectionState]:
        return self.run("node", lambda: self.injector.apply(owner, injections))

    def active(self) -> list[InjectionState]:
        return self.run("node", self.injector.active)

    def inject(self, injection: NodeInjection) -> InjectionState:
        self.apply(injection)
        wait_until(lambda: self.active()[0].applied, "the fault is applied")
        return self.active()[0]

    def start_kubelet(self, network: str = "node") -> subprocess.Popen[bytes]:
        process = self._start(network, self._folder / "kubelet")
        wait_until(lambda: Path(f"/proc/{process.pid}/comm").read_text() == "kubelet\n", "it has its name")
        return process

    def start_container(self, uid: str, *, sandbox: bool = False) -> subprocess.Popen[bytes]:
        """Starts a process that the finder's /proc shows in the pod's cgroup."""
        process = self._start("pod-a", Path("sh"))
        container_id = f"{process.pid:064x}"
        entry = self._folder / "proc" / str(process.pid)
        entry.mkdir()
        (entry / "stat").symlink_to(f"/proc/{process.pid}/stat")
        (entry / "cgroup").write_text(f"0::/kubepods/pod{uid}/{container_id}\n")
        keys = ["sandbox-namespace", "sandbox-name", *([] if sandbox else ["container-name"])]
        state = {"config": {"labels": [f"io.kubernetes.cri.{key}=demo" for key in keys]}}
        (self._folder / container_id).mkdir()
        (self._folder / container_id / "state.json").write_text(json.dumps(state))
        return process

    def open_socket(self, network: str, make: Callable[[], socket.socket]) -> socket.socket:
        return self._stack.enter_context(self.run(network, make))

    def has_links(self, expected: set[tuple[str, str]], timeout_s: float = TIMEOUT_S) -> bool:
        """Returns whether datagrams of both families get through on exactly these links (from, to)."""
        with ExitStack() as stack:
            make = partial(open_bound_socket, socket.SOCK_DGRAM)
            sockets = {name: stack.enter_context(self.run(name, make)) for name in ADDRESSES}
            for (source, target), family in itertools.product(ALL_LINKS, (0, 1)):
                address = (ADDRESSES[target][family], sockets[target].getsockname()[1])
                self.run(source, partial(_send, f"{source} {target} {family}", address))
            wanted = {f"{source} {target} {family}" for source, target in expected for family in (0, 1)}
            arrived: set[str] = set()
            while ready := select.select(sockets.values(), [], [], 0.02 if wanted <= arrived else timeout_s)[
                0
            ]:
                arrived |= {receiver.recv(99).decode() for receiver in ready}
            return arrived == wanted

    def _start(self, network: str, program: Path) -> subprocess.Popen[bytes]:
        process = self.run(network, lambda: subprocess.Popen([program], stdin=subprocess.PIPE))
        self._stack.enter_context(process)
        self._stack.callback(process.kill)
        return process

    def _set_up_node(self) -> None:
        for setting in ("ipv4/ip_forward", "ipv6/conf/all/forwarding"):
            Path("/proc/sys/net", setting).write_text("1")
        # Or the node could not ask for its neighbours until its link-local addresses have been checked.
        Path("/proc/sys/net/ipv6/conf/default/accept_dad").write_text("0")
        with IPRoute() as route:
            route.link("set", index=1, state="up")

    def _connect(self, name: str) -> None:
        gateways = [address[:-1] + "1" for address in ADDRESSES[name]]

        def add_link(peer: NetworkNamespace) -> None:
            with IPRoute() as route:
                route.link(
                    "add", ifname=name, kind="veth", peer={"ifname": "up", "net_ns_fd": peer.descriptor}
                )
                link = route.link_lookup(ifname=name)[0]
                add_addresses(route, link, *gateways)
                route.link("set", index=link, state="up")

        def configure() -> None:
            with IPRoute() as route:
                link = route.link_lookup(ifname="up")[0]
                add_addresses(route, link, *ADDRESSES[name])
                route.link("set", index=link, state="up")
                route.link("set", index=1, state="up")
                for gateway in gateways:
                    route.route("add", family=get_family(gateway), gateway=gateway)

        with self.run(name, lambda: NetworkNamespace("/proc/thread-self/ns/net")) as peer:
            self.run("node", lambda: add_link(peer))
        self.run(name, configure)


def _send(text: str, address: tuple[str, int]) -> None:
    # The kernel tells a local sender that the output chain has dropped its datagram.
    with socket.socket(get_family(address[0]), socket.SOCK_DGRAM) as sender, suppress(PermissionError):
        sender.sendto(text.encode(), address)


def is_paused(process: subprocess.Popen[bytes]) -> bool:
    return read_process_state(process.pid) == "t"


@pytest.fixture
def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Lab]:
    assert os.getpid() == 1, "run this through test_in_namespaces.py"
    monkeypatch.setenv(ENABLING_VARIABLE, "true")
    with ExitStack() as stack:
        made = Lab(tmp_path, stack)
        wait_until(lambda: made.has_links(ALL_LINKS, 0.05), "the links are up")
        yield made


async def test_an_isolated_node_reaches_only_its_pods_until_every_owner_has_healed_it(lab: Lab) -> None:
    kubelet = lab.start_kubelet()
    lab.inject(ISOLATE)
    long_named = replace(ISOLATE, id=NAME)
    lab.apply(long_named, owner="other")
    lab.apply()
    assert [(state.id, state.owner) for state in lab.active()] == [(long_named.id, "other")]
    assert lab.has_links(LINKS_IN_A_CUT)
    assert not is_paused(kubelet)

    lab.apply(owner="other")
    assert lab.has_links(ALL_LINKS)
    assert not lab.active()
    assert not lab.run("node", lab.injector.leftovers)


@pytest.mark.parametrize("address", ADDRESSES["node"])
async def test_a_cut_stops_established_connections_and_spares_the_agents_port(lab: Lab, address: str) -> None:
    def listen(port: int) -> socket.socket:
        return lab.open_socket(
            "node", lambda: socket.create_server((address, port), family=get_family(address))
        )

    def connect(port: int) -> socket.socket:
        return lab.open_socket("outside", lambda: socket.create_connection((address, port), TIMEOUT_S))

    agent = listen(AGENT_PORT)
    kubelet = listen(10250)
    client = connect(10250)
    with kubelet.accept()[0] as established:
        lab.inject(ISOLATE)
        client.send(b"in")
        established.send(b"out")
        connect(AGENT_PORT).send(b"lease")
        with agent.accept()[0] as request:
            assert request.recv(9) == b"lease"
        assert not select.select([client, established], [], [], 0.02)[0]


async def test_a_power_off_kills_only_the_named_pods_and_holds_the_kubelet_until_the_end(lab: Lab) -> None:
    of_another_node = lab.start_kubelet("outside")
    kubelet = lab.start_kubelet()
    victims = [lab.start_container(VICTIM), lab.start_container(VICTIM)]
    spared = [lab.start_container(VICTIM, sandbox=True), lab.start_container(SPARED)]
    first = lab.inject(POWER_OFF)
    assert [victim.wait(TIMEOUT_S) for victim in victims] == [-signal.SIGKILL] * 2
    assert lab.has_links(LINKS_IN_A_CUT)
    assert [process.poll() for process in spared] == [None, None]
    assert is_paused(kubelet)
    assert not is_paused(of_another_node)

    late = lab.start_container(VICTIM)
    assert lab.active()[0].message == f"process {late.pid} of a killed pod is still alive"
    assert lab.inject(POWER_OFF).series == first.series
    assert late.wait(TIMEOUT_S) == -signal.SIGKILL

    lab.apply()
    assert not is_paused(kubelet)
    assert lab.has_links(ALL_LINKS)


async def test_a_power_off_ends_with_its_lease_although_the_agent_does_nothing(lab: Lab) -> None:
    kubelet = lab.start_kubelet()
    lab.inject(POWER_OFF)
    lab.apply(replace(POWER_OFF, lease_ms=MIN_LEASE_MS))
    wait_until(lambda: not is_paused(kubelet) and not lab.active(), "the lease has expired")
    assert lab.has_links(ALL_LINKS)

    lab.start_agent()
    [leftover] = lab.run("node", lab.injector.leftovers)
    assert "of a node fault" in leftover.description
    lab.run("node", lab.injector.tidy)
    assert not lab.run("node", lab.injector.leftovers)


async def test_a_restarted_agent_shows_that_the_power_off_was_interrupted(lab: Lab) -> None:
    kubelet = lab.start_kubelet()
    first = lab.inject(POWER_OFF)
    lab.injector.close()
    assert not is_paused(kubelet)

    lab.start_agent()
    lab.run("node", lab.injector.tidy)
    assert [state.applied for state in lab.active()] == [False]
    assert lab.inject(POWER_OFF).series != first.series
    assert is_paused(kubelet)


async def test_a_replaced_kubelet_is_paused_too_and_the_cut_lasts_meanwhile(lab: Lab) -> None:
    kubelet = lab.start_kubelet()
    first = lab.inject(POWER_OFF)
    kubelet.kill()
    kubelet.wait(TIMEOUT_S)
    wait_until(lambda: lab.active()[0].message == "the kubelet is not paused", "the pause has ended")
    assert not lab.apply(replace(POWER_OFF, lease_ms=MAX_LEASE_MS // 2))[0].applied
    assert lab.active()[0].lease_remaining_ms < MAX_LEASE_MS // 2 + 100

    successor = lab.start_kubelet()
    assert lab.inject(POWER_OFF).series != first.series
    assert is_paused(successor)


async def test_without_a_kubelet_a_power_off_does_nothing_and_says_why(lab: Lab) -> None:
    container = lab.start_container(VICTIM)
    [state] = lab.apply(POWER_OFF)
    assert not state.applied
    assert "no process named kubelet" in state.message
    assert lab.has_links(ALL_LINKS)
    assert container.poll() is None


async def test_only_an_enabled_agent_accepts_a_node_fault_and_only_a_valid_one(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    with pytest.raises(RequestRefused, match=r"nodeFaults\.enabled"):
        NodeInjector(ContainerFinder(())).check(ISOLATE)
    monkeypatch.setenv(ENABLING_VARIABLE, "true")
    injector = NodeInjector(ContainerFinder(()))
    injector.check(POWER_OFF)
    for address in ("pod-a", "fe80::1%eth0"):
        with pytest.raises(RequestRefused, match=address):
            injector.check(replace(ISOLATE, pod_addresses=(address,)))
