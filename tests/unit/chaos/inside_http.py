"""HTTP faults on real connections. Run by test_in_namespaces.py inside namespaces of its own."""

import http.client
import http.server
import os
import signal
import socket
import threading
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import ExitStack, closing
from pathlib import Path

import aiohttp
import msgspec
import pytest
import pytest_asyncio

from faultlab_chaos.contract import wire
from faultlab_chaos.contract.effects import Delay
from faultlab_chaos.contract.http import HttpEffects, HttpMatch, HttpRule
from faultlab_chaos.contract.metering import MeterReadings, ReadMeters
from faultlab_chaos.contract.traffic import LOAD_PROBE_PORTS
from faultlab_chaos.contract.wire import HttpInjection, RelayedPod
from faultlab_chaos.injectors.http.diversion import Diversion, list_table_names
from faultlab_chaos.injectors.subject import TIMEOUT_S

from tests.support.deadlines import assert_in_time, retry_if_late_async
from tests.support.kernel import skip_without_shaping
from tests.support.polling import until
from tests.unit.chaos.pod_lab import Node, Pod

PORT = 8080
OWNER = "test"


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Server

    def do_GET(self) -> None:
        self.server.callers.append(self.client_address[0].removeprefix("::ffff:"))
        if self.path == "/held":
            self.server.release.wait(TIMEOUT_S)
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


class Server(http.server.ThreadingHTTPServer):
    address_family = socket.AF_INET6

    def __init__(self) -> None:
        super().__init__(("::", PORT), Handler)
        self.callers: list[str] = []
        self.release = threading.Event()

    def handle_error(self, *_: object) -> None:
        """Ignores errors, because the server's connections are reset on purpose."""


class Lab:
    """A server in one pod, and callers in two others."""

    def __init__(self, node: Node) -> None:
        self.node, (self.pod, self.caller, self.other) = node, node.pods
        self.stack = ExitStack()
        self.server = self.start_server()

    def start_server(self) -> Server:
        self.server = self.stack.enter_context(self.pod.inside(Server))
        threading.Thread(target=self.server.serve_forever, args=(0.01,), daemon=True).start()
        self.stack.callback(self.server.shutdown)
        self.stack.callback(self.server.release.set)
        return self.server

    def connect(self, source: Pod | None = None, address: str = "", port: int = 0):
        connection = http.client.HTTPConnection(address or self.pod.address, PORT, TIMEOUT_S, ("", port))
        connection.auto_open = 0
        (source or self.caller).inside(connection.connect)
        return self.stack.enter_context(closing(connection))

    def is_refused(self, source: Pod | None = None, address: str = "") -> bool:
        try:
            self.connect(source, address).close()
        except ConnectionRefusedError:
            return True
        except ConnectionResetError:
            pass  # The relay has accepted the connection, and found no server.
        return False

    def fault(self, name="f", *, status=503, lease_ms=60_000, with_loopback=True, match=None, **fields):
        rule = HttpRule(name, HttpEffects(status_code=status), match or HttpMatch())
        return HttpInjection(name, lease_ms, (RelayedPod(self.pod.ref, PORT, with_loopback),), rule, **fields)

    async def inject(self, *injections: wire.AnyInjection, owner: str = OWNER) -> None:
        await until(
            lambda: self.node.put(owner, *injections),
            holds=lambda states: all(state.applied for state in states),
            within_s=20,
        )

    async def state(self, condition=lambda _: True, name="f") -> wire.InjectionState:
        """Waits for a state with this property, also of an injection that has ended."""

        async def read_state() -> wire.InjectionState:
            status = await self.node.ask(wire.InjectionsStatus, "GET", "/v1/injections")
            return [state for state in (*status.ended, *status.injections) if state.id == name][-1]

        return await until(read_state, holds=condition)

    async def leftovers(self) -> list[str]:
        found = await self.node.ask(wire.Leftovers, "GET", "/v1/leftovers")
        return [leftover.description for leftover in found.leftovers]

    def relays(self) -> list[int]:
        network, found = os.readlink(f"/proc/{self.pod.process.pid}/ns/net"), []
        for process in Path("/proc").glob("[0-9]*"):
            try:
                is_relay = b"faultlab_chaos.relay" in (process / "cmdline").read_bytes()
                if is_relay and os.readlink(process / "ns" / "net") == network:
                    found.append(int(process.name))
            except OSError:
                continue
        return found


def get(connection: http.client.HTTPConnection, path: str = "/", **headers: str) -> int:
    connection.request("GET", path, headers=headers)
    return answer(connection)


def answer(connection: http.client.HTTPConnection) -> int:
    response = connection.getresponse()
    response.read()
    return response.status


@pytest.fixture(scope="module")
def machine(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    node = Node(tmp_path_factory.mktemp("node"), "tests.unit.chaos.limited_kernel")
    try:
        node.add_pods(3)
        yield node
    finally:
        node.end()


@pytest_asyncio.fixture
async def lab(machine: Node) -> AsyncIterator[Lab]:
    async with aiohttp.ClientSession() as machine.http:
        await machine.start_agent()
        made = Lab(machine)
        with made.stack:
            yield made
        if machine.agent is not None:
            await machine.put(OWNER)
            await machine.put("run")
        await until(lambda: not made.relays(), "the relay has ended")
        assert not made.pod.inside(list_table_names)


async def test_new_connections_meet_an_http_fault_until_it_heals(lab: Lab) -> None:
    await lab.inject(lab.fault(match=HttpMatch(path="/charge")))
    for source, address in ((None, ""), (None, lab.pod.ipv6), (lab.pod, "127.0.0.1"), (lab.pod, "::1")):
        connection = lab.connect(source, address)
        assert (get(connection, "/charge"), get(connection, "/")) == (503, 200), address
    assert get(lab.connect(), "/charge", **{"User-Agent": "kube-probe/1.30"}) == 200
    assert lab.server.callers[:4] == [lab.pod.address, lab.pod.ipv6, "127.0.0.1", "::1"]
    assert await lab.leftovers() == []

    held = lab.connect()
    held.request("GET", "/held")
    await until(lambda: len(lab.server.callers) == 6, "the server has the request")
    await lab.node.put(OWNER)
    report = (await lab.state(lambda state: not state.applied)).relay
    assert (report.seen, report.matched, report.affected, report.local) == (9, 4, 4, 4)
    assert (report.listening, report.lost, report.bypassed_bytes) == (True, False, 0)
    assert get(lab.connect(), "/charge") == 200
    assert lab.server.callers[-1] == lab.caller.address
    lab.server.release.set()
    assert answer(held) == 200, "a request in flight outlasts the heal"


async def test_older_connections_are_ended_between_requests_or_else_after_a_grace(lab: Lab) -> None:
    idle, local, busy = lab.connect(), lab.connect(lab.pod, "127.0.0.1"), lab.connect(address=lab.pod.ipv6)
    assert get(idle) == get(local) == 200
    busy.request("GET", "/held")
    await lab.inject(lab.fault())
    relayed = lab.connect()
    assert get(relayed) == 503
    report = (await lab.state(lambda state: not state.relay.direct_connections)).relay
    assert (report.ended_connections, report.ended_in_use, report.bypassed_bytes) == (3, 1, 0)
    for ended in (lambda: get(idle), lambda: get(local), lambda: answer(busy)):
        with pytest.raises(ConnectionError):
            ended()
    assert get(relayed) == 503


async def test_older_connections_that_are_kept_are_measured(lab: Lab) -> None:
    older = lab.connect()
    assert get(older) == 200
    await lab.inject(lab.fault(ends_connections=False, with_loopback=False))
    assert (get(lab.connect()), get(lab.connect(lab.pod, "127.0.0.1"))) == (503, 200)
    request = b"GET / HTTP/1.1\r\nHost: x\r\n\r\n"
    older.sock.sendall(request)
    assert older.sock.recv(1000).startswith(b"HTTP/1.1 200")
    report = (await lab.state(lambda state: state.relay.bypassed_bytes)).relay
    assert (report.bypassed_bytes, report.direct_connections) == (len(request), 1)
    assert report.ended_connections == 0


async def test_a_server_that_is_down_refuses_through_the_relay_and_is_hit_after_its_restart(lab: Lab) -> None:
    await lab.inject(lab.fault())
    assert get(lab.connect()) == 503
    lab.server.shutdown()
    lab.server.socket.close()
    await until(lab.is_refused, "callers are refused")
    lab.pod.write_state(init_process_pid=2**22 + 1)  # The container is being restarted.
    assert [state.applied for state in await lab.node.put(OWNER, lab.fault())] == [True]
    lab.pod.write_state()
    lab.start_server()
    await until(lambda: not lab.is_refused(), "callers are admitted")
    assert get(lab.connect()) == 503
    assert lab.caller.address not in lab.server.callers


async def test_a_restarted_server_refuses_until_the_agent_sees_it_or_has_been_silent_for_too_long(
    lab: Lab,
) -> None:
    port = PORT + 1

    def connects(address: str) -> bool:
        try:
            lab.caller.inside(lambda: socket.create_connection((address, port), TIMEOUT_S)).close()
        except ConnectionRefusedError:
            return False
        return True

    with (
        closing(lab.pod.inside(lambda: Diversion(port, with_loopback=True))) as diversion,
        lab.pod.inside(
            lambda: socket.create_server(("::", port), family=socket.AF_INET6, dualstack_ipv6=True)
        ),
    ):
        for address in (lab.pod.address, lab.pod.ipv6):
            assert connects(address)

        def refuses_after_a_renewal() -> bool:
            diversion.renew(60_000, (), ())
            return not connects(lab.pod.address) and not connects(lab.pod.ipv6)

        await until(refuses_after_a_renewal, "both families are refused")
        await until(lambda: connects(lab.pod.address), "the refusal ends long before the lease")


@pytest.mark.parametrize(
    ("bound", "served"),
    [
        ("127.0.0.1", {"127.0.0.1"}),
        ("0.0.0.0", {"127.0.0.1", "127.0.0.2"}),
        ("::", {"::1"}),
        ("::1", {"::1"}),
    ],
)
async def test_only_the_addresses_on_which_the_server_listens_are_diverted(lab: Lab, bound, served) -> None:
    """A client that tries both addresses of `localhost` relies on the refusal."""
    lab.server.shutdown()
    lab.server.socket.close()
    family = socket.AF_INET6 if ":" in bound else socket.AF_INET
    with lab.pod.inside(lambda: socket.create_server((bound, PORT), family=family)):
        await lab.inject(lab.fault())
        for address in ("127.0.0.1", "127.0.0.2", "::1"):
            if address in served:
                assert get(lab.connect(lab.pod, address)) == 503
            else:
                assert lab.is_refused(lab.pod, address), address


async def test_faults_share_a_relay_whose_connections_outlast_them(lab: Lab) -> None:
    watch = msgspec.structs.replace(lab.fault("watch"), rule=HttpRule("watch", HttpEffects(), percent=0))
    await lab.inject(watch, owner="run")
    pooled, other = lab.connect(), lab.connect(lab.other)
    assert get(pooled) == 200
    of_caller = lab.fault(match=HttpMatch(callers=(lab.caller.address,)))
    await lab.inject(of_caller, lab.fault("g", status=429, match=HttpMatch(callers=(lab.other.address,))))
    assert (get(pooled), get(other), len(lab.relays())) == (503, 429, 1)
    await lab.node.put(OWNER)
    report = (await lab.state(lambda state: not state.applied)).relay
    assert (report.seen, report.affected, report.ended_connections) == (2, 1, 0)
    assert get(pooled) == 200
    await lab.state(lambda state: state.relay.matched == 4, "watch")


async def test_only_the_loads_probe_goes_past_the_relay(lab: Lab) -> None:
    await lab.inject(lab.fault(loads=(lab.caller.address, lab.caller.ipv6), ends_connections=False))
    port = LOAD_PROBE_PORTS[5]
    assert get(lab.connect(port=port)) == get(lab.connect(address=lab.pod.ipv6, port=port + 1)) == 200
    assert get(lab.connect()) == get(lab.connect(lab.other, port=port)) == 503


async def test_the_meter_and_a_network_fault_see_the_callers_packets_through_the_relay(lab: Lab) -> None:
    fault = lab.fault(match=HttpMatch(path="/charge"))
    await lab.inject(fault)
    read = ReadMeters("test", (lab.pod.ref,))
    await lab.node.ask(MeterReadings, "POST", "/v1/meter", read)
    assert get(lab.connect()) == 200
    (reading,) = (await lab.node.ask(MeterReadings, "POST", "/v1/meter", read)).pods.values()
    assert [(flow.peer, flow.port) for flow in reading.flows] == [(lab.caller.address, PORT)]

    skip_without_shaping()
    shaped = (wire.ShapedPod(lab.pod.ref, ((lab.caller.address,),)),)
    await lab.inject(fault, wire.NetworkInjection("slow", 60_000, shaped, (Delay(100, 0, 1),)))
    connection, began = lab.connect(), time.monotonic()
    assert get(connection, "/charge") == 503
    assert time.monotonic() - began >= 0.1


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGSTOP])
async def test_without_its_relay_a_pod_is_reached_directly_and_the_fault_says_so(lab: Lab, number) -> None:
    await lab.inject(lab.fault())
    os.kill(lab.relays()[0], number)
    state = await lab.state(lambda state: state.relay.lost)
    assert (state.applied, "straight to the server" in state.message) == (False, True)
    assert get(lab.connect()) == 200
    assert [state.applied for state in await lab.node.put(OWNER, lab.fault())] == [False]
    await lab.inject(lab.fault("next"))
    assert get(lab.connect()) == 503


async def test_an_http_fault_ends_with_its_lease_while_the_agent_is_stopped_and_with_the_agent(
    lab: Lab,
) -> None:
    async def attempt(scale: int) -> None:
        asked, lease_s = time.monotonic(), 4 * scale
        await lab.inject(lab.fault(lease_ms=lease_s * 1000))
        lab.node.agent.send_signal(signal.SIGSTOP)
        try:
            pooled = lab.connect()
            status = get(pooled)
            assert_in_time(time.monotonic() - asked < lease_s, "a request during the lease")
            assert status == 503
            await until(lambda: get(pooled) == 200, "the rule ends")
            await until(
                lambda: get(lab.connect()) and lab.server.callers[-1] == lab.caller.address,
                "the diversion ends",
            )
        finally:
            lab.node.agent.send_signal(signal.SIGCONT)

    await retry_if_late_async(attempt)

    await lab.inject(lab.fault("next"))
    assert get(lab.connect()) == 503
    lab.node.end_agent(signal.SIGKILL)
    await until(lambda: not lab.pod.inside(list_table_names), "the table is gone")
    assert get(lab.connect()) == 200


async def test_the_node_reports_its_http_capabilities_its_bounds_and_a_strangers_table(lab: Lab) -> None:
    found = await lab.node.ask(wire.Capabilities, "GET", "/v1/capabilities")
    assert {"http", "endConnections"} <= {
        capability.name for capability in found.capabilities if capability.available
    }, found
    assert await lab.node.is_refused(lab.fault(loads=("load",)))
    with closing(lab.pod.inside(lambda: Diversion(PORT, with_loopback=False))) as stray:
        assert await lab.leftovers() == [f"nftables table {stray.name}"]
