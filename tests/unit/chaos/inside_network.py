"""Network faults against a real kernel. Run by test_in_namespaces.py inside namespaces of its own."""

import asyncio
import os
import random
import select
import signal
import socket
import subprocess
import threading
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

import aiohttp
import msgspec
import pytest
import pytest_asyncio
from pyroute2 import IPRoute

from faultlab_chaos.contract import traffic, wire
from faultlab_chaos.traffic import dns
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.resource import ServiceAt

from tests.support.kernel import skip_without_shaping
from tests.support.polling import until
from tests.unit.chaos.network_lab import NetworkLab, interfaces
from tests.unit.chaos.pod_lab import NODE_ADDRESS, NODE_IPV6, Node, Pod, drop_rule, injection

EVERYTHING = {"percent": "100"}
EFFECTS = {
    "delay": {"time": "20ms", "jitter": "5ms"},
    "loss": {"percent": "0.1"},
    "duplicate": {"percent": "1"},
    "reorder": {"percent": "1"},
    "corrupt": {"percent": "0.1"},
    "rate": "1Mbit",
    "reset": {"percent": "1"},
}


@pytest.fixture(scope="module")
def machine(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    skip_without_shaping()
    node = Node(tmp_path_factory.mktemp("node"))
    try:
        for pod in node.add_pods(3):  # Many distributions filter strictly, which the detour has to survive.
            pod.inside(lambda: Path("/proc/sys/net/ipv4/conf/all/rp_filter").write_text("1"))
        yield node
    finally:
        node.end()


@pytest_asyncio.fixture
async def lab(machine: Node) -> AsyncIterator[NetworkLab]:
    async with aiohttp.ClientSession() as machine.http:
        await machine.start_agent()
        await machine.call("GET", "/v1/capabilities")  # Waits for the checks, which have their own shaper.
        await machine.put("network")
        yield NetworkLab(machine)
        await asyncio.to_thread(machine.tidy)


@contextmanager
def connected(client: Pod, server: Pod, ipv6: bool = False) -> Iterator[tuple[socket.socket, socket.socket]]:
    address, family = (server.ipv6, socket.AF_INET6) if ipv6 else (server.address, socket.AF_INET)
    with (
        server.inside(lambda: socket.create_server((address, 0), family=family)) as listener,
        client.inside(lambda: socket.create_connection(listener.getsockname()[:2], 20)) as near,
        listener.accept()[0] as far,
    ):
        far.settimeout(20)
        yield near, far


def passes(source: Pod, target: Pod) -> bool:
    with source.datagram_socket() as sender, target.datagram_socket() as receiver:
        sender.sendto(b"hello", receiver.getsockname())
        return bool(select.select([receiver], [], [], 0.05)[0])


async def test_the_node_reports_that_it_can_shape_packets(lab: NetworkLab) -> None:
    found = await lab.node.ask(wire.Capabilities, "GET", "/v1/capabilities")
    problems = {
        capability.name: "" if capability.available else capability.message
        for capability in found.capabilities
    }
    assert [problems[name] for name in ("shaping", "external", "egress")] == ["", "", ""]


@pytest.mark.parametrize("effect", EFFECTS)
async def test_an_effect_is_proven_only_while_it_is_injected(lab: NetworkLab, effect: str) -> None:
    fault = lab.fault(**{effect: EFFECTS[effect]})
    await lab.proven(fault, active=False)
    assert not all([(await lab.prove(fault)).holds for _ in range(1 + (effect == "rate"))])
    await lab.inject(fault)
    assert f"{effect} on 1 edge" in await lab.proven(fault)
    await lab.inject()
    await lab.proven(fault, active=False)


async def test_a_fault_that_is_too_wide_or_not_healed_fails_its_proof(lab: NetworkLab) -> None:
    fault, wider = lab.fault(rate="1Mbit"), lab.fault(rate="1Mbit", direction="both")
    wider.metadata.uid = fault.metadata.uid
    await lab.inject(wider)
    assert "unexpected effect from demo-1 to demo-0 over IPv6" in (await lab.prove(fault)).said
    assert "unexpected effect from demo-0 to demo-1" in (await lab.prove(fault, active=False)).said


async def test_only_the_chosen_edge_and_port_are_affected(lab: NetworkLab) -> None:
    a, b, c = lab.node.pods
    fault = lab.fault(corrupt=EVERYTHING, ports=[7000])
    await lab.inject(fault)
    await lab.proven(fault)
    sent = [(a, b, 7000), (a, b, 7001), (b, a, 7000), (c, b, 7000), (a, c, 7000)]
    intact = [
        (await lab.datagrams(sender, receiver, 1, source_port=port))[0].intact
        for sender, receiver, port in sent
    ]
    assert intact == [False, True, True, True, True]


async def test_replies_from_the_address_of_a_service_are_affected(lab: NetworkLab) -> None:
    """The first pod answers from a second address, as it seems to do behind kube-proxy."""
    a, b, _ = lab.node.pods
    cluster_ip = "10.77.0.200"

    def change_address(how: str) -> None:
        with IPRoute() as netlink:
            netlink.addr(how, index=netlink.link_lookup(ifname="eth0")[0], address=cluster_ip, prefixlen=32)

    a.inside(lambda: change_address("add"))
    with a.inside(lambda: socket.create_server((cluster_ip, 80))):
        fault = lab.fault(delay={"time": "200ms"})
        await lab.inject(fault)
        fault.status.services = [ServiceAt(name="web", addresses=[cluster_ip], port=80, pods=["demo-0"])]
        assert not (await lab.prove(fault)).holds, "only the pod's own address is matched so far"
        await lab.inject(fault)
        assert "through Service web takes" in await lab.proven(fault)
        await lab.inject()
        await lab.node.put("network", injection("cut", wire.DropRule(b.ref, (), (cluster_ip,))))
        handshake = traffic.Handshake(b.ref, cluster_ip, 80, 200)
        assert (
            await lab.post("node", "/v1/traffic/handshake", handshake, traffic.Opened)
        ).outcome == "timeout"
    a.inside(lambda: change_address("del"))


async def test_counters_agree_with_the_receiver_and_outlive_the_heal(lab: NetworkLab) -> None:
    a, b, _ = lab.node.pods
    fault = lab.fault(corrupt={"percent": "50"})
    await lab.inject(fault)
    await lab.proven(fault)
    corrupted = sum(not datagram.intact for datagram in await lab.datagrams(a, b, 200))
    await lab.inject()
    assert 80 < corrupted < 120
    assert (await lab.measure(fault) or "").startswith(f"{corrupted / 2:g} % of 200 packets corrupted")


async def test_overlapping_faults_add_up_and_healing_one_leaves_the_other(lab: NetworkLab) -> None:
    a, b, c = lab.node.pods
    slow = lab.fault(delay={"time": "30ms"}, of={"members": ["demo-1"]})
    broken = lab.fault(delay={"time": "20ms"}, corrupt=EVERYTHING)
    await lab.inject(slow, broken)
    await lab.proven(broken)
    assert [(datagram.transit_ms > 49, datagram.intact) for datagram in await lab.datagrams(a, b, 1)] == [
        (True, False)
    ]
    assert await lab.node.probe([(a, b)], 5000) == {(a, b)}, "a partition's probes pass"
    await lab.inject(slow)
    await lab.proven(broken, active=False)
    assert [(datagram.transit_ms > 29, datagram.intact) for datagram in await lab.datagrams(a, b, 1)] == [
        (True, True)
    ]
    await lab.node.put("other", injection("cut", drop_rule(b, c)))
    assert "1 edge cut by another fault" in await lab.proven(slow)
    assert not passes(c, b)
    await lab.node.put("other")


@pytest.mark.parametrize("ipv6", [False, True])
async def test_a_tcp_stream_stays_intact_under_every_effect_but_reset(lab: NetworkLab, ipv6: bool) -> None:
    a, b, _ = lab.node.pods
    some = {"percent": "2"}
    fault = lab.fault(loss=some, corrupt=some, duplicate=some, reorder={**some, "by": "1ms"}, rate="100Mbit")
    await lab.inject(fault)
    for pod in (a, b):
        pod.forget_neighbours()
    # At 2 %, an effect misses all of 1,400 packets less than once in 10^12 runs.
    data = random.Random(1).randbytes(2_100_000)
    with connected(a, b, ipv6) as (client, server), server.makefile("rb") as stream:
        threading.Thread(target=client.sendall, args=(data,)).start()
        assert stream.read(len(data)) == data
    await lab.measure(fault)
    assert all(count.seen > len(data) / 1500 for count in fault.status.counts), "packets have the wire's size"
    assert all(count.hit for count in fault.status.counts if count.effect != "rate")


@pytest.mark.parametrize("ipv6", [False, True])
async def test_a_reset_reaches_both_ends_of_an_open_connection(lab: NetworkLab, ipv6: bool) -> None:
    with connected(*lab.node.pods[:2], ipv6) as (client, server):
        await lab.inject(lab.fault(reset={}))
        client.sendall(b"never delivered")
        for end in (client, server):
            with pytest.raises(ConnectionResetError):
                end.recv(100)


async def test_the_heal_delivers_held_packets_at_once_and_in_order(lab: NetworkLab) -> None:
    a, b, _ = lab.node.pods
    await lab.inject(lab.fault(delay={"time": "10s"}))
    with a.datagram_socket() as sender, b.datagram_socket() as receiver:
        for number in range(100):
            sender.sendto(bytes([number]), receiver.getsockname())
        assert not select.select([receiver], [], [], 0.05)[0]
        await lab.inject()
        receiver.settimeout(5)
        assert [receiver.recv(1)[0] for _ in range(100)] == list(range(100))


@pytest.mark.parametrize("ipv6", [False, True])
async def test_only_matching_names_fail_to_resolve(lab: NetworkLab, ipv6: bool) -> None:
    a, b, _ = lab.node.pods
    fault = lab.fault(of={"members": ["demo-0"]}, dns={"names": ["*.test"], "failure": "servfail"})
    await lab.inject(fault)
    with (
        a.datagram_socket(ipv6=ipv6) as client,
        b.inside(lambda: socket.socket(client.family, socket.SOCK_DGRAM)) as server,
    ):
        server.bind(("", dns.PORT))
        client.settimeout(5)
        for name, outcome in (("DB.test", "servfail"), ("db.invalid", "ok")):
            server.sendto(b"id\x81\x80" + dns.encode_query(b"id", name, dns.TYPE_A)[4:], client.getsockname())
            assert dns.parse_response(client.recv(512))[:4] == (b"id", name.lower(), dns.TYPE_A, outcome)
    assert await lab.measure(fault) == "100 % of 1 lookup failed"


class NameServer(asyncio.DatagramProtocol):
    """Resolves every name under cluster.test to 192.0.2.7."""

    def connection_made(self, transport: Any) -> None:
        self.transport = transport

    def datagram_received(self, data: bytes, client: Any) -> None:
        answer = b"\xc0\x0c\0\1\0\1\0\0\0\0\0\4" + socket.inet_aton("192.0.2.7")
        known = b"\x07cluster\x04test" in data
        header = data[:2] + (b"\x81\x80\0\1\0\1" if known else b"\x81\x83\0\1\0\0")
        question = data[12 : data.index(0, 12) + 5]
        self.transport.sendto(header + bytes(4) + question + answer * known, client)


@pytest.fixture
def resolv_conf(tmp_path: Path) -> Iterator[None]:
    """The mount exists only in the tests' own mount namespace."""
    (tmp_path / "conf").write_text(f"nameserver {NODE_ADDRESS}\nsearch svc.cluster.test\n")
    subprocess.run(["mount", "--bind", tmp_path / "conf", "/etc/resolv.conf"], check=True)
    yield
    subprocess.run(["umount", "/etc/resolv.conf"], check=True)


@pytest.mark.usefixtures("resolv_conf")
async def test_a_short_name_fails_in_one_pod_and_the_fault_is_proven(lab: NetworkLab) -> None:
    a, b, _ = lab.node.pods
    loop = asyncio.get_running_loop()
    server, _ = await loop.create_datagram_endpoint(NameServer, (NODE_ADDRESS, dns.PORT))
    fault = lab.fault(of={"members": ["demo-0"]}, dns={"names": ["db"]})
    with closing(server):
        assert not (await lab.prove(fault)).holds
        await lab.inject(fault)
        assert "nxdomain in demo-0" in await lab.proven(fault)
        asked = ((a, "db"), (a, "cache"), (b, "db"))
        queries = tuple(traffic.Query(pod.ref, f"{name}.svc.cluster.test") for pod, name in asked)
        got = await lab.post("", "/v1/traffic/resolve", traffic.Resolve(queries, 5000), traffic.Outcomes)
        assert got == traffic.Outcomes(("nxdomain", "ok", "ok"), ("", "192.0.2.7", "192.0.2.7"))
        await lab.inject()
        await lab.proven(fault, active=False)


async def test_the_nodes_own_network_and_addresses_are_refused(lab: NetworkLab) -> None:
    a, b, _ = lab.node.pods
    wanted = lab.injection(lab.fault(loss=EVERYTHING))
    from_node = msgspec.structs.replace(wanted, id="node", pods=(wire.ShapedPod(a.ref, ((NODE_ADDRESS,),)),))
    b.write_state(init_process_pid=os.getpid())
    on_host, on_address = await lab.node.put("network", wanted, from_node)
    assert (on_host.applied, on_address.applied) == (False, False)
    assert "hostNetwork" in on_host.message
    assert "an address of this node" in on_address.message


@pytest.mark.parametrize(
    "effects", [[], [{"effect": "loss", "chance": 2}], [{"effect": "rate", "bitsPerS": 0}]]
)
async def test_invalid_effects_are_refused(lab: NetworkLab, effects: list[Any]) -> None:
    wanted = msgspec.to_builtins(lab.injection(lab.fault(rate="1Mbit"))) | {"effects": effects}
    assert await lab.node.is_refused(wanted)


async def test_a_recreated_pod_comes_under_its_fault_again(lab: NetworkLab) -> None:
    await asyncio.to_thread(lab.node.add_pods, 1)
    fault = lab.fault(of={"members": ["demo-3"]}, loss=EVERYTHING)
    await lab.inject(fault)
    await asyncio.to_thread(lab.node.pods.pop().end)
    await asyncio.to_thread(lab.node.add_pods, 1)
    await lab.inject(fault)
    assert "loss on 6 edges" in await lab.proven(fault)


async def test_a_neighbour_that_another_fault_keeps_down_does_not_prevent_the_proof(lab: NetworkLab) -> None:
    (victim,) = await asyncio.to_thread(lab.node.add_pods, 1)
    fault = lab.fault(loss=EVERYTHING)
    await lab.inject(fault)
    await lab.node.put("other", wire.ProcessInjection("kill", 60_000, killed=(victim.ref,), unseen=True))
    try:
        await until(lambda: not os.path.exists(f"/proc/{victim.process.pid}/ns/net"), "it is dead")
        assert "none on 5 edges nearby" in await lab.proven(fault)
    finally:
        await lab.node.put("other")


async def test_random_injections_and_heals_leave_nothing_behind(lab: NetworkLab) -> None:
    def descriptors() -> int:
        return len(os.listdir(f"/proc/{lab.shaper}/fd"))

    chance, pods = random.Random(7), lab.node.pods
    await lab.inject(lab.fault(rate="1Mbit"))
    before = descriptors()
    for _ in range(2):
        drawn = [(chance.choice(pods).ref.name, chance.choice(list(EFFECTS))) for _ in range(20)]
        await lab.inject(*(lab.fault(of={"members": [pod]}, **{name: EFFECTS[name]}) for pod, name in drawn))
    assert (await lab.node.ask(wire.Leftovers, "GET", "/v1/leftovers")).leftovers == ()
    await lab.inject()
    await until(lambda: not any(map(interfaces, pods)) and descriptors() < before, "all is gone")


@pytest.mark.parametrize("stopped", ["agent", "shaper", "agent shaper"])
async def test_the_lease_ends_the_fault_while_processes_are_stopped(lab: NetworkLab, stopped: str) -> None:
    a, b, _ = lab.node.pods
    fault = lab.fault(loss=EVERYTHING)
    await lab.inject(fault)
    assert not passes(a, b)
    assert lab.node.agent is not None
    pids = {"agent": lab.node.agent.pid, "shaper": lab.shaper}
    await lab.inject(fault, lease_ms=500)
    try:
        for name in stopped.split():
            os.kill(pids[name], signal.SIGSTOP)
        await until(lambda: passes(a, b), "packets pass", 2.5)
        if stopped == "agent shaper":
            os.kill(pids["agent"], signal.SIGCONT)
        await until(lambda: not interfaces(b), "the interface is gone")
    finally:
        os.kill(pids["agent"], signal.SIGCONT)


async def test_a_killed_shaper_or_agent_ends_the_fault_long_before_its_lease(lab: NetworkLab) -> None:
    a, b, _ = lab.node.pods
    fault = lab.fault(loss=EVERYTHING)
    for kill in (lambda: os.kill(lab.shaper, signal.SIGKILL), lambda: lab.node.end_agent(signal.SIGKILL)):
        await lab.inject(fault)
        assert not passes(a, b)
        measured = await lab.measure(fault)
        kill()
        await until(lambda: passes(a, b) and not interfaces(b), "nothing is left")
    assert "shaper was restarted" in (measured or "")
    assert fault.status.as_requested is False


HOST, OTHER_HOST, HOST_IPV6 = "192.0.2.7", "192.0.2.8", "2001:db8::7"


@pytest.fixture(scope="module")
def outside(machine: Node) -> Pod:
    """The third pod plays the hosts outside the cluster. The first reaches them through it as its gateway."""
    a, _, c = machine.pods

    def add_addresses() -> None:
        with IPRoute() as route:
            for address in (HOST, OTHER_HOST, HOST_IPV6):
                route.addr("add", index=1, address=address, prefixlen=128 if ":" in address else 32)

    def add_routes() -> None:
        with IPRoute() as route:
            route.route("add", dst="192.0.2.0/24", gateway=c.address)
            route.route("add", dst="2001:db8::/64", gateway=c.ipv6)

    c.inside(add_addresses)
    a.inside(add_routes)
    return c


@contextmanager
def datagram_pair(
    client: Pod, server: Pod | None, address: str
) -> Iterator[tuple[socket.socket, socket.socket]]:
    """Two sockets that are connected to each other. Without a `server`, the second is the node's."""

    def make() -> socket.socket:
        return socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM)

    with client.inside(make) as near, server.inside(make) if server else make() as far:
        far.bind((address, 0))
        near.connect(far.getsockname())
        far.connect(near.getsockname())
        yield near, far


def arrives(sender: socket.socket, receiver: socket.socket, wait_s: float) -> bool:
    sender.send(b"hello")
    return bool(select.select([receiver], [], [], wait_s)[0] and receiver.recv(64))


def reaches(client: Pod, server: Pod | None, address: str, wait_s: float = 10) -> bool:
    with datagram_pair(client, server, address) as (near, far):
        return arrives(near, far, wait_s)


@pytest.mark.parametrize("address", [HOST, HOST_IPV6])
@pytest.mark.parametrize("direction", ["out", "in", "both"])
async def test_a_cut_to_a_host_is_proven_by_real_packets_alone(
    lab: NetworkLab, outside: Pod, address: str, direction: str
) -> None:
    a = lab.node.pods[0]
    fault = await lab.external_fault(address, loss=EVERYTHING, direction=direction)
    assert (await lab.prove(fault)).said == "its rule is missing in demo-0"
    with datagram_pair(a, outside, address) as (near, far):
        await lab.inject(fault)
        assert (await lab.prove(fault)).pending
        assert arrives(near, far, 10 if direction == "in" else 0.1) == (direction == "in")
        assert arrives(far, near, 10 if direction == "out" else 0.1) == (direction == "out")
        assert reaches(a, outside, OTHER_HOST), "by then the shaper has also counted the others"
        packets = "2 real packets" if direction == "both" else "1 real packet "
        assert packets in await eventually_proven(lab, fault, active=True)
        assert (await lab.prove(fault, active=False)).said == "its rule is still in demo-0"
        await lab.inject()
        await eventually_proven(lab, fault, active=False)
        assert not interfaces(a)
        assert arrives(near, far, 10)
        assert arrives(far, near, 10)


async def eventually_proven(lab: NetworkLab, fault: Any, active: bool) -> str:
    proof = await until(lambda: lab.prove(fault, active), holds=lambda proof: proof.holds)
    return proof.said


async def test_a_cut_to_everything_spares_pods_the_node_and_a_new_pod(lab: NetworkLab, outside: Pod) -> None:
    a, b, _ = lab.node.pods
    fault = await lab.external_fault("0.0.0.0/0", "::/0", loss=EVERYTHING, direction="both")
    await lab.inject(fault)
    a.forget_neighbours()
    assert not reaches(a, outside, HOST, 0.1)
    assert not reaches(a, outside, HOST_IPV6, 0.1)
    for server, address in ((b, b.address), (b, b.ipv6), (None, NODE_ADDRESS), (None, NODE_IPV6)):
        with datagram_pair(a, server, address) as (near, far):
            assert arrives(near, far, 10), address
            assert arrives(far, near, 10), address
    (new,) = await asyncio.to_thread(lab.node.add_pods, 1)
    await lab.look_up(fault)
    await lab.inject(fault)
    assert reaches(a, new, new.address)


@pytest.mark.parametrize("address", [HOST, HOST_IPV6])
async def test_an_open_connection_to_a_host_is_delayed_and_stays_intact(
    lab: NetworkLab, outside: Pod, address: str
) -> None:
    a, data = lab.node.pods[0], random.Random(1).randbytes(300_000)
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    with (
        outside.inside(lambda: socket.create_server((address, 0), family=family)) as listener,
        a.inside(lambda: socket.create_connection(listener.getsockname()[:2], 20)) as near,
        listener.accept()[0] as far,
    ):
        await lab.inject(await lab.external_fault(address, delay={"time": "50ms"}))
        far.settimeout(20)
        began = time.monotonic()
        assert arrives(near, far, 20)
        assert time.monotonic() - began >= 0.049
        sending = threading.Thread(target=near.sendall, args=(data,))
        sending.start()
        with far.makefile("rb") as stream:
            assert stream.read(len(data)) == data
        sending.join()


@pytest.mark.usefixtures("resolv_conf")
async def test_a_name_is_resolved_as_its_pod_would(lab: NetworkLab, outside: Pod) -> None:
    loop = asyncio.get_running_loop()
    server, _ = await loop.create_datagram_endpoint(NameServer, (NODE_ADDRESS, dns.PORT))
    with closing(server):
        failing = lab.fault(of={"members": ["demo-0"]}, dns={"names": ["*"]})
        await lab.inject(failing)
        fault = await lab.external_fault("db", loss=EVERYTHING)
        assert await lab.measure(failing) == "no matching traffic", "the lab's own lookups are not traffic"
        await lab.inject(fault)
        assert not reaches(lab.node.pods[0], outside, HOST, 0.1)
        await eventually_proven(lab, fault, active=True)
        assert await lab.measure(fault) == f"100 % of 1 packet lost; db was {HOST}"
        with pytest.raises(Refusal, match=r"db\. does not resolve in demo-0"):
            await lab.external_fault("db.", loss=EVERYTHING)


async def test_a_cut_to_a_host_ends_without_anybodys_help(lab: NetworkLab, outside: Pod) -> None:
    a = lab.node.pods[0]
    fault = await lab.external_fault("192.0.2.0/24", loss=EVERYTHING)
    await lab.inject(fault)
    assert not reaches(a, outside, HOST, 0.1)
    assert lab.node.agent is not None
    pids = (lab.node.agent.pid, lab.shaper)
    await lab.inject(fault, lease_ms=500)
    try:
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        await until(lambda: reaches(a, outside, HOST, 0.05), "the lease has ended")
    finally:
        os.kill(pids[0], signal.SIGCONT)
    await until(lambda: not interfaces(a), "the agent has replaced the stopped shaper")
    await lab.inject(fault)
    assert not reaches(a, outside, HOST, 0.1)
    lab.node.end_agent(signal.SIGKILL)
    await until(lambda: reaches(a, outside, HOST, 0.05) and not interfaces(a), "nothing is left")


async def test_the_longest_lists_of_hosts_fit_and_invalid_ones_are_refused(
    lab: NetworkLab, outside: Pod
) -> None:
    wanted = lab.injection(await lab.external_fault(HOST, loss=EVERYTHING))
    networks = (HOST, "2001:db8:1::/48", *(f"2001:db8:2::{2 * n:x}" for n in range(wire.MAX_EXTERNAL - 2)))
    exempt = tuple(f"2001:db8:1::{2 * n:x}" for n in range(wire.MAX_EXEMPT))
    await lab.inject(await lab.external_fault(OTHER_HOST, loss=EVERYTHING))
    longest = msgspec.structs.replace(wanted, external=wire.ExternalHosts(networks, exempt))
    for _ in range(2):
        assert [state.message for state in await lab.node.put("network", longest)] == [""]
    assert not reaches(lab.node.pods[0], outside, HOST, 0.1)
    invalid = msgspec.structs.replace(wanted, external=wire.ExternalHosts(("db",)))
    assert await lab.node.is_refused(invalid)


@pytest.mark.parametrize("cut", [False, True])
async def test_a_pods_own_connections_show_a_delay_or_a_cut(lab: NetworkLab, outside: Pod, cut: bool) -> None:
    a = lab.node.pods[0]
    effect = {"loss": EVERYTHING} if cut else {"delay": {"time": "100ms"}}
    await lab.inject(await lab.external_fault(HOST, **effect))
    with (
        outside.inside(lambda: socket.create_server((HOST, 0))) as listener,
        a.inside(socket.socket) as client,
    ):
        client.setblocking(False)
        client.connect_ex(listener.getsockname())
        request = traffic.WatchConnections(a.ref, 700)

        async def watch_connection():
            seen = await lab.post("", "/v1/traffic/connections", request, traffic.SeenConnections)
            (own,) = (
                connection for connection in seen.connections if connection.port == listener.getsockname()[1]
            )
            return own

        own = await until(watch_connection, holds=lambda own: own.unanswered if cut else own.round_trip_ms)
    assert (own.address, own.round_trip_ms >= 99) == (HOST, not cut)


@pytest.mark.parametrize(
    ("answer", "expected"),
    [
        (b"HTTP/1.1 503 No\r\nX: y\r\nContent-Length: 2\r\n\r\nno", ("ok", 503, b"no")),
        (b"", ("aborted", 0, b"")),
        (b"-ERR unknown command\r\n", ("notHttp", 0, b"")),
        (None, ("timeout", 0, b"")),
    ],
)
async def test_a_request_is_sent_from_a_pod(lab: NetworkLab, answer: bytes | None, expected: Any) -> None:
    a, b, _ = lab.node.pods
    with b.inside(lambda: socket.create_server((b.address, 0))) as listener:

        def serve() -> None:
            with listener.accept()[0] as connection:
                assert connection.recv(4096).startswith(b"GET /a HTTP/1.1")
                connection.sendall(answer or b"")

        listener.settimeout(20)
        wait_ms = 200 if answer is None else 10_000
        request = traffic.Fetch(a.ref, b.address, listener.getsockname()[1], "GET", "/a", {}, wait_ms)
        serving = asyncio.sleep(0) if answer is None else asyncio.to_thread(serve)
        got, _ = await asyncio.gather(lab.post("", "/v1/traffic/fetch", request, traffic.Fetched), serving)
    assert (got.outcome, got.status, got.body) == expected
