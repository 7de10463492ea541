"""The agent against a real kernel. Run by test_in_namespaces.py inside namespaces of its own."""

import asyncio
import os
import select
import signal
import socket
import time
from collections.abc import AsyncIterator, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path

import aiohttp
import msgspec
import pytest
import pytest_asyncio

from faultlab_chaos.agent.containers import ContainerFinder
from faultlab_chaos.agent.limits import MAX_PROBE_SOCKETS
from faultlab_chaos.agent.probes import Probes
from faultlab_chaos.contract import wire
from faultlab_chaos.injectors.partition.injector import PartitionInjector

from tests.support.deadlines import assert_in_time, retry_if_late_async
from tests.support.polling import MAX_WAIT_S, until
from tests.unit.chaos.pod_lab import NODE_ADDRESS, NODE_IPV6, Node, drop_rule, injection

OWNER = "operator"
ARRIVAL_S = 0.1


@pytest.fixture(scope="module")
def machine(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    """Not async: pyroute2 wants a thread without a running loop."""
    node = Node(tmp_path_factory.mktemp("node"))
    try:
        node.add_pods(3)
        yield node
    finally:
        node.end()


@pytest_asyncio.fixture
async def node(machine: Node) -> AsyncIterator[Node]:
    """Provides three pods without faults, and an agent. The last test's agent is reused if it is alive."""
    async with aiohttp.ClientSession() as machine.http:
        await machine.start_agent()
        try:
            yield machine
        finally:
            await asyncio.to_thread(machine.tidy)


async def test_a_cut_edge_loses_datagrams_and_the_opposite_edge_does_not(node: Node) -> None:
    a, b, c = node.pods
    for pod in node.pods:
        pod.forget_neighbours()  # A pod must still resolve the peers whose packets it drops.
    states = await node.put(OWNER, injection("one-way", drop_rule(b, a)))
    assert [(state.applied, state.pod, state.lease_remaining_ms) for state in states] == [(True, b.ref, 5000)]
    assert await node.probe([(a, b), (b, a), (c, b), (a, c)]) == {(b, a), (c, b), (a, c)}


async def test_an_empty_request_heals_at_once_and_leaves_no_table(node: Node) -> None:
    a, b, c = node.pods
    await node.put(OWNER, injection("both", drop_rule(a, b, c), drop_rule(b, a), drop_rule(c, a)))
    assert await node.probe([(a, b), (b, a), (c, a), (b, c)]) == {(b, c)}
    assert await node.put(OWNER) == []
    assert await node.probe([(a, b), (b, a), (c, a), (b, c)]) == {(a, b), (b, a), (c, a), (b, c)}
    assert [pod.tables() for pod in node.pods] == [set(), set(), set()]
    assert await node.active() == []


async def test_a_table_that_the_agent_does_not_track_is_a_leftover(node: Node) -> None:
    a, b, _ = node.pods
    await node.put(OWNER, injection("tracked", drop_rule(a, b)))
    assert (await node.ask(wire.Leftovers, "GET", "/v1/leftovers")).leftovers == ()
    with closing(PartitionInjector(ContainerFinder([node.roots]))) as other:
        await asyncio.to_thread(other.apply, "other", [injection("stray", drop_rule(b, a))])
    (found,) = (await node.ask(wire.Leftovers, "GET", "/v1/leftovers")).leftovers
    assert b.ref.container_id.endswith(found.container_id)


async def test_an_established_connection_is_cut_and_goes_on_after_the_heal(node: Node) -> None:
    a, b, _ = node.pods
    listener = b.inside(lambda: socket.create_server((b.address, 0)))
    client = a.inside(lambda: socket.create_connection(listener.getsockname(), timeout=MAX_WAIT_S))
    server, _address = listener.accept()
    with listener, client, server:
        server.settimeout(MAX_WAIT_S)
        client.sendall(b"before")
        assert server.recv(100) == b"before"
        await node.put(OWNER, injection("cut", drop_rule(b, a)))
        client.sendall(b"during")
        server.settimeout(0.6)
        with pytest.raises(TimeoutError):
            server.recv(100)
        await node.put(OWNER)
        server.settimeout(MAX_WAIT_S)
        assert server.recv(100) == b"during"


async def test_the_node_still_reaches_a_pod_that_hears_nobody(node: Node) -> None:
    a, b, c = node.pods
    listener = a.inside(lambda: socket.create_server((a.address, 0)))
    with listener:
        await node.put(OWNER, injection("isolate", drop_rule(a, b, c), drop_rule(b, a), drop_rule(c, a)))
        with socket.create_connection(listener.getsockname(), timeout=MAX_WAIT_S):
            pass


async def test_the_kernel_ends_an_unrenewed_cut_within_its_lease_though_the_agent_is_dead(node: Node) -> None:
    a, b, _ = node.pods
    asked = time.monotonic()
    await node.put(OWNER, injection("leased", drop_rule(b, a), lease_ms=1000))
    answered = time.monotonic()
    node.end_agent(signal.SIGKILL)
    with (
        a.datagram_socket(ipv6=True) as sender6,
        b.datagram_socket(ipv6=True) as receiver6,
        a.datagram_socket() as sender,
        b.datagram_socket() as receiver,
    ):
        # Judged by when a lost datagram was sent: a stall of the test is no long cut.
        sent = time.monotonic()
        while not arrives(sender, receiver):
            assert sent - answered < 2.0, "the cut outlasts its lease"
            sent = time.monotonic()
        assert time.monotonic() - asked > 0.8
        assert arrives(sender6, receiver6)


async def test_renewals_keep_a_cut_for_longer_than_its_lease_and_not_one_datagram_slips_through(
    node: Node,
) -> None:
    a, b, _ = node.pods

    async def attempt(scale: int) -> None:
        wanted = injection("renewed", drop_rule(b, a), lease_ms=1800 * scale)
        renewals = [time.monotonic()]
        await node.put(OWNER, wanted)
        sent = 0
        with a.datagram_socket() as sender, b.datagram_socket() as receiver:
            ends = time.monotonic() + 6.0 * scale
            while time.monotonic() < ends or sent <= 100:  # A busy machine needs longer for them.
                renewals.append(time.monotonic())
                await node.put(OWNER, wanted)
                pause = time.monotonic() + 0.1
                while time.monotonic() < pause:
                    sender.sendto(b"cut", receiver.getsockname())
                    sent += 1
                    await asyncio.sleep(0.001)
            renewals.append(time.monotonic())
            # A lease begins after its request was sent, and the next renewal is done before the one after it.
            longest_s = max(later - sent_at for sent_at, later in zip(renewals, renewals[2:], strict=False))
            assert_in_time(longest_s < wanted.lease_ms / 1000, "every renewal")
            await asyncio.sleep(ARRIVAL_S)
            assert drain(receiver) == 0
            await node.put(OWNER)
            assert arrives(sender, receiver)

    await retry_if_late_async(attempt)


async def test_a_renewal_after_the_lease_has_ended_cuts_again(node: Node) -> None:
    a, b, _ = node.pods
    await node.put(OWNER, injection("late", drop_rule(b, a), lease_ms=1000))
    with a.datagram_socket() as sender, b.datagram_socket() as receiver:
        await until(lambda: arrives(sender, receiver), "b hears a again")
        await node.put(OWNER, injection("late", drop_rule(b, a), lease_ms=60_000))
        assert not arrives(sender, receiver)


async def test_an_empty_table_is_swept_after_its_lease(node: Node) -> None:
    a, b, _ = node.pods
    await node.put(OWNER, injection("forgotten", drop_rule(b, a), lease_ms=60_000))
    assert len(b.tables()) == 1
    await node.put(OWNER, injection("forgotten", drop_rule(b, a), lease_ms=500))
    await until(lambda: not b.tables(), "the table is gone", within_s=6)


async def test_a_changed_injection_replaces_the_sources(node: Node) -> None:
    a, b, c = node.pods
    await node.put(OWNER, injection("moves", drop_rule(b, a)))
    await node.put(OWNER, injection("moves", drop_rule(b, c)))
    assert await node.probe([(a, b), (c, b)]) == {(a, b)}
    await node.put(OWNER, injection("moves", drop_rule(c, a)))
    assert await node.probe([(a, b), (c, b), (a, c)]) == {(a, b), (c, b)}
    assert b.tables() == set()


async def test_an_injection_that_loses_a_family_is_healed_in_that_family_at_once(node: Node) -> None:
    a, b, _ = node.pods
    both = drop_rule(b, a)
    await node.put(OWNER, injection("families", both))
    with (
        a.datagram_socket(ipv6=True) as sender6,
        b.datagram_socket(ipv6=True) as receiver6,
        a.datagram_socket() as sender,
        b.datagram_socket() as receiver,
    ):
        for wanted, hears, hears6 in (
            (wire.DropRule(b.ref, (a.address,)), False, True),
            (wire.DropRule(b.ref, (a.ipv6,)), True, False),
            (both, False, False),
        ):
            await node.put(OWNER, injection("families", wanted))
            assert (arrives(sender, receiver), arrives(sender6, receiver6)) == (hears, hears6)


async def test_overlapping_injections_add_up_and_removing_one_leaves_the_other(node: Node) -> None:
    a, b, c = node.pods
    await node.put("first", injection("x", drop_rule(b, a)), injection("y", drop_rule(b, a, c)))
    await node.put("second", injection("x", drop_rule(b, a)))
    edges = [(a, b), (c, b)]
    assert await node.probe(edges) == set()
    await node.put("first", injection("x", drop_rule(b, a)))
    assert await node.probe(edges) == {(c, b)}
    await node.put("first")
    assert await node.probe(edges) == {(c, b)}
    assert [state.owner for state in await node.active()] == ["second"]
    await node.put("second")
    assert await node.probe(edges) == {(a, b), (c, b)}


async def test_a_restarted_agent_adopts_what_is_active_and_its_owner_can_end_it(node: Node) -> None:
    a, b, _ = node.pods
    wanted = injection("adopted", drop_rule(b, a), lease_ms=60_000)
    asked = time.monotonic()
    await node.put(OWNER, wanted)
    node.end_agent(signal.SIGKILL)
    await node.start_agent()
    (state,) = await node.active()
    assert (state.id, state.owner, state.pod.name, state.applied) == (wanted.id, OWNER, "demo-1", True)
    passed_ms = (time.monotonic() - asked) * 1000
    assert 59_000 - passed_ms < state.lease_remaining_ms <= 60_000
    assert await node.probe([(a, b)]) == set()
    await node.put("somebody-else")
    assert await node.probe([(a, b)]) == set()
    await node.put(OWNER)
    assert await node.probe([(a, b)]) == {(a, b)}
    assert b.tables() == set()


async def test_a_new_agent_removes_the_expired_tables_of_a_dead_one(node: Node) -> None:
    a, b, _ = node.pods
    await node.put(OWNER, injection("expired", drop_rule(b, a), lease_ms=500))
    node.end_agent(signal.SIGKILL)
    with a.datagram_socket() as sender, b.datagram_socket() as receiver:
        await until(lambda: arrives(sender, receiver), "b hears a again")
    assert len(b.tables()) == 1
    await node.start_agent()
    assert b.tables() == set()


async def test_sigterm_heals(node: Node) -> None:
    a, b, _ = node.pods
    await node.put(OWNER, injection("clean", drop_rule(b, a), lease_ms=30_000))
    node.end_agent(signal.SIGTERM)
    assert b.tables() == set()


async def test_sigterm_leaves_the_cut_to_its_lease_if_configured(node: Node) -> None:
    a, b, _ = node.pods
    node.end_agent(signal.SIGTERM)
    await node.start_agent("--at-end", "leave")
    await node.put(OWNER, injection("left", drop_rule(b, a), lease_ms=30_000))
    node.end_agent(signal.SIGTERM)
    with a.datagram_socket() as sender, b.datagram_socket() as receiver:
        assert not arrives(sender, receiver)


@pytest.mark.parametrize("valid_ms", [200, 0])
async def test_a_request_to_a_stopped_agent_is_applied_later_only_if_still_valid(
    node: Node, valid_ms: int
) -> None:
    a, b, _ = node.pods
    clock_ms = (await node.ask(wire.InjectionsStatus, "GET", "/v1/injections")).clock_ms
    assert node.agent is not None
    node.agent.send_signal(signal.SIGSTOP)
    valid_until_ms = clock_ms + valid_ms if valid_ms else 0
    wanted = wire.WantedInjections(OWNER, (injection("ghost", drop_rule(b, a)),), valid_until_ms)
    asked = asyncio.create_task(node.call("PUT", "/v1/injections", wanted))
    await until(lambda: time.monotonic() * 1000 > clock_ms + 400, "it is too late")
    assert not asked.done()
    node.agent.send_signal(signal.SIGCONT)
    status, answer = await asked
    assert (status, bool(b.tables())) == ((409, False) if valid_ms else (200, True)), answer


async def test_a_pod_that_is_not_here_is_not_applied_and_the_others_are(node: Node) -> None:
    a, b, _ = node.pods
    stranger = wire.DropRule(wire.PodRef("faultlab", "demo-9", "containerd://" + "f" * 64), (a.address,))
    states = await node.put(OWNER, injection("partly", drop_rule(b, a), stranger))
    by_name = {state.pod.name: state for state in states}
    assert by_name["demo-1"].applied
    assert not by_name["demo-9"].applied
    assert "not running" in by_name["demo-9"].message


async def test_a_pid_that_was_given_to_another_process_is_not_the_container(node: Node) -> None:
    a, b, _ = node.pods
    b.write_state(init_process_start=1)
    (state,) = await node.put(OWNER, injection("stale", drop_rule(b, a)))
    assert not state.applied
    assert b.tables() == set()


async def test_the_network_of_the_node_is_never_cut(node: Node) -> None:
    a, b, _ = node.pods
    b.write_state(init_process_pid=os.getpid())
    (state,) = await node.put(OWNER, injection("host", drop_rule(b, a)))
    assert not state.applied
    assert "node's own network" in state.message


@pytest.mark.parametrize(
    "address",
    [
        NODE_ADDRESS,
        NODE_IPV6,
        "fd77:0::0001",
        "::1",
        "fe80::1",
        "fe80::1%eth0",
        "::ffff:10.77.0.10",
        "a::b::c",
    ],
)
async def test_the_address_of_the_node_or_of_no_pod_is_never_among_the_sources(
    node: Node, address: str
) -> None:
    b = node.pods[1]
    wanted = injection("kubelet", wire.DropRule(b.ref, (node.pods[0].address, address)))
    (state,) = await node.put(OWNER, wanted)
    assert not state.applied
    assert address in state.message
    assert b.tables() == set()


async def test_the_node_may_have_the_address_of_a_service_as_under_ipvs(node: Node) -> None:
    rule = wire.DropRule(node.pods[1].ref, (node.pods[0].address,), services=(NODE_ADDRESS,))
    (state,) = await node.put(OWNER, injection("ipvs", rule))
    assert state.applied


async def test_a_cut_is_healed_though_the_container_that_it_was_asked_for_has_ended(node: Node) -> None:
    """The pod's network outlives its containers: here the sleeper stands for the pod's sandbox."""
    a, b, _ = node.pods
    with b.second_process() as container:
        b.write_state(init_process_pid=container.pid)
        await node.put(OWNER, injection("restart", drop_rule(b, a)))
        assert await node.probe([(a, b)]) == set()
        container.kill()
    (b.roots / b.container_id / "state.json").unlink()
    assert len(b.tables()) == 1
    assert await node.put(OWNER) == []
    assert b.tables() == set()


async def test_a_restarted_container_is_under_the_same_cut_without_a_second_table(node: Node) -> None:
    a, b, _ = node.pods
    wanted = injection("restart", drop_rule(b, a))
    await node.put(OWNER, wanted)
    with b.second_process() as container:
        b.write_state(init_process_pid=container.pid)
        assert [state.applied for state in await node.put(OWNER, wanted)] == [True]
        assert len(b.tables()) == 1
        container.kill()


async def test_a_dead_pods_network_goes_though_it_was_cut_and_probed(node: Node) -> None:
    (b,) = await asyncio.to_thread(node.add_pods, 1)
    a = node.pods[0]
    await node.put(OWNER, injection("dies", drop_rule(b, a), lease_ms=30_000))
    await node.probe([(a, b)])
    b.process.kill()
    b.process.wait()
    await until(lambda: b.veth not in {name for _, name in socket.if_nameindex()}, "the veth is gone")
    assert await node.active() == []


async def test_no_thread_of_the_agent_stays_in_a_pods_network(node: Node) -> None:
    """Such a thread would keep the network alive after the pod has ended."""
    a, b, _ = node.pods
    await node.put(OWNER, injection("visited", drop_rule(b, a)))
    await node.probe([(a, b)])

    def networks() -> set[str]:
        found = set()
        for thread in Path(f"/proc/{node.agent.pid}/task").iterdir():
            with suppress(FileNotFoundError):  # The thread has ended.
                found.add(os.readlink(thread / "ns/net"))
        return found

    await until(lambda: networks() == {os.readlink("/proc/self/ns/net")}, "all threads are at home")


async def test_datagrams_that_cannot_be_sent_are_reported(node: Node) -> None:
    a = node.pods[0]
    unknown = wire.PodRef("faultlab", "gone", "containerd://" + "e" * 64)
    request = wire.SendProbes(
        (
            wire.ProbeDatagram(a.ref, "192.0.2.1", 9, "no-route"),
            wire.ProbeDatagram(a.ref, "2001:db8::1", 9, "no-route-6"),
            wire.ProbeDatagram(a.ref, "nonsense", 9, "no-address"),
            wire.ProbeDatagram(unknown, a.address, 9, "no-pod"),
            wire.ProbeDatagram(a.ref, a.address, 9, "fine"),
        )
    )
    sent = await node.ask(wire.SentProbes, "POST", "/v1/probes/send", request)
    assert set(sent.errors) == {"no-route", "no-route-6", "no-address", "no-pod"}


async def test_probe_sockets_are_bounded_in_number_and_a_socket_is_collected_once(node: Node) -> None:
    a = node.pods[0]
    request = wire.OpenProbes((a.ref,) * 400)
    first = await node.ask(wire.OpenedProbes, "POST", "/v1/probes/open", request)
    second = await node.ask(wire.OpenedProbes, "POST", "/v1/probes/open", request)
    sockets = [*first.sockets, *second.sockets]
    assert sum(1 for opened in sockets if not opened.error) == MAX_PROBE_SOCKETS
    ids = tuple(opened.socket_id for opened in sockets if not opened.error)
    for expected in (MAX_PROBE_SOCKETS, 0):
        collect = wire.CollectProbes(ids, 0)
        answer = await node.ask(wire.CollectedProbes, "POST", "/v1/probes/collect", collect)
        assert len(answer.received) == expected


async def test_a_probe_socket_that_nobody_collects_is_closed_after_its_lifetime(node: Node) -> None:
    a = node.pods[0]
    with ThreadPoolExecutor(1) as worker:
        probes = Probes(ContainerFinder([node.roots]), worker, lifetime_s=2.0)
        (opened,) = (await probes.open(wire.OpenProbes((a.ref,)))).sockets
        assert not opened.error
        await asyncio.sleep(0.1)
        before = set(os.listdir("/proc/self/fd"))
        await until(lambda: set(os.listdir("/proc/self/fd")) < before, "the socket is closed")
        late = await probes.collect(wire.CollectProbes((opened.socket_id,), 0))
        assert late.received == {}


async def test_prometheus_needs_no_key_and_learns_what_is_active(node: Node) -> None:
    a, b, _ = node.pods
    await node.put(OWNER, injection("counted", drop_rule(b, a)))
    assert (await node.call("GET", "/nothing", b"", key="wrong"))[0] == 401
    status, text = await node.call("GET", "/metrics", b"", key="wrong")
    assert status == 200
    assert b'faultlab_agent_injections{type="partition"} 1.0' in text
    assert b'faultlab_agent_requests_total{code="401"} 1.0' in text


@pytest.mark.parametrize("key", ["", "wrong", "a-key-for-tests-onl\xff"])
async def test_without_the_key_nothing_is_answered(node: Node, key: str) -> None:
    for method, path in [("PUT", "/v1/injections"), ("GET", "/v1/capabilities"), ("GET", "/nothing")]:
        status, answer = await node.call(method, path, b"{}", key=key)
        assert status == 401
        assert "key" in msgspec.json.decode(answer, type=wire.Problem).error


@pytest.mark.parametrize(
    ("body", "complaint"),
    [
        (b"\xff\xfe", ""),
        (b"[]", "object"),
        (b'{"owner": "x"}', "injections"),
        (b'{"owner": "", "injections": []}', "owner"),
        pytest.param(b" " * (wire.MAX_BODY_BYTES + 1), "longer", id="too long"),
    ],
)
async def test_garbage_is_refused_with_a_reason(node: Node, body: bytes, complaint: str) -> None:
    status, answer = await node.call("PUT", "/v1/injections", body)
    assert status in (400, 413)
    assert complaint in msgspec.json.decode(answer, type=wire.Problem).error


async def test_what_the_kernel_can_do_is_reported_with_a_message_each(node: Node) -> None:
    answer = await node.ask(wire.Capabilities, "GET", "/v1/capabilities")
    assert all(capability.message for capability in answer.capabilities)
    able = {capability.name: capability.available for capability in answer.capabilities}
    assert able["setns"]
    assert able["nftables"]
    assert able["nftables-ipv6"]
    assert {"netem", "ptrace"} <= set(able)


async def test_repeated_puts_for_five_pods_leave_the_agent_under_64_mb_and_40_descriptors(
    node: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    if "COVERAGE_PROCESS_CONFIG" in os.environ:  # coverage.py would add its own memory to the agent's.
        monkeypatch.delenv("COVERAGE_PROCESS_CONFIG")
        node.end_agent(signal.SIGKILL)
        await node.start_agent()
    await asyncio.to_thread(node.add_pods, 2)
    pods = node.pods
    wanted = injection(
        "quick", *(drop_rule(pod, *(other for other in pods if other is not pod)) for pod in pods)
    )
    for _ in range(30):
        await node.put(OWNER, wanted)
    await node.probe([(pods[0], pods[1])])
    await node.ask(wire.Capabilities, "GET", "/v1/capabilities")
    resident_kb, descriptors = node.agent_size()
    assert resident_kb < 63_400
    assert descriptors < 40


def arrives(sender: socket.socket, receiver: socket.socket) -> bool:
    """Whether a datagram sent now arrives. It takes microseconds, but a busy kernel may put it off."""
    drain(receiver)
    sender.sendto(b"now", receiver.getsockname())
    return bool(select.select([receiver], [], [], ARRIVAL_S)[0]) and drain(receiver) > 0


def drain(receiver: socket.socket) -> int:
    """How many datagrams were waiting."""
    arrived = 0
    while arrived < 10_000:
        try:
            receiver.recv(100)
        except BlockingIOError:
            break
        arrived += 1
    return arrived
