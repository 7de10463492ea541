"""`faultlab connect`: a prompt on a store, by way of an API server that forwards ports over WebSocket."""

import asyncio
import io
import struct
from collections.abc import AsyncIterator
from typing import Any

import hiredis
import httpx
import pytest
from aiohttp import WSMsgType, web
from rich.console import Console

from faultlab_cli.cluster.kube import Kube
from faultlab_cli.cluster.remote import Forwarder
from faultlab_cli.connect.prompt import StoreConnection, format_raw_reply, format_reply, run_prompt
from faultlab_cli.errors import CliError
from faultlab_kube.remote.client import ApiServer

from tests.support.sentences import Mentioning

PODS = "/api/v1/namespaces/shop/pods"


class Members:
    """Pods of a store whose values are all one dict; the members named in `dead` close after a command."""

    def __init__(self) -> None:
        self.values: dict[bytes, bytes] = {}
        self.dead: set[str] = set()
        self.url = ""
        self.kind = "RaftCluster"
        self.containers = {"demo-0": "member", "demo-1": "member"}
        """The container that listens for clients, by pod."""
        self.ports: dict[str, dict[str, Any]] = {}
        """The port of each pod that has another one than the clients' usual."""
        self.objects: dict[str, dict[str, Any]] = {}
        """The resource `demo`, by its kind's plural."""
        self.greeting = b""
        """What servers of another protocol answer."""
        self.asked: list[str] = []

    async def resource(self, request: web.Request) -> web.Response:
        found = self.objects.get(request.match_info["plural"])
        return web.json_response(found or {}, status=200 if found else 404)

    async def pods(self, request: web.Request) -> web.Response:
        assert request.query["labelSelector"] == "faultlab.dev/system-name=demo"
        usual = {"containerPort": 7000}
        items = [
            {
                "metadata": {"name": name, "labels": {"faultlab.dev/system-kind": self.kind}},
                "spec": {
                    "containers": [
                        {"name": container, "image": "a:1", "ports": [self.ports.get(name, usual)]}
                    ]
                },
                "status": {"phase": "Running"},
            }
            for name, container in self.containers.items()
            if name not in self.dead
        ]
        return web.json_response({"items": items})

    async def forward(self, request: web.Request) -> web.StreamResponse:
        assert request.query["ports"] == "7000"
        name = request.match_info["pod"]
        self.asked.append(name)
        socket = web.WebSocketResponse(protocols=("v4.channel.k8s.io",))
        await socket.prepare(request)
        for channel in (0, 1):
            await socket.send_bytes(bytes((channel,)) + struct.pack("<H", 7000))
        reader = hiredis.Reader()
        async for message in socket:
            if message.type is not WSMsgType.BINARY:
                break
            assert message.data[0] == 0
            reader.feed(message.data[1:])
            while (command := reader.gets()) is not False:
                if command[0] == b"GET" and name == "demo-0" and self.values.get(b"kill") == b"it":
                    self.dead.add(name)
                    await socket.close()
                    return socket
                answer = self.answer(command)
                meta = b"*2\r\n%s*2\r\n$%d\r\n%s\r\n:3\r\n" % (answer, len(name), name.encode())
                data = b"+OK\r\n" if command[0] == b"CLIENT" else meta
                data = self.greeting or data
                # In two messages, as a network may cut it.
                await socket.send_bytes(b"\0" + data[:3])
                await socket.send_bytes(b"\0" + data[3:])
        return socket

    def answer(self, command: list[bytes]) -> bytes:
        if command[0] == b"SET":
            self.values[command[1]] = command[2]
            return b"+OK\r\n"
        if command == [b"COMMAND", b"DOCS"] and self.kind == "OrderProcessing":
            summary = b"*2\r\n+summary\r\n+Does it.\r\n"
            return b"*4\r\n+ping\r\n%s+order\r\n%s" % (summary, summary)
        value = self.values.get(command[1])
        return b"$-1\r\n" if value is None else b"$%d\r\n%s\r\n" % (len(value), value)


@pytest.fixture
async def members() -> AsyncIterator[Members]:
    made = Members()
    app = web.Application()
    app.router.add_get(PODS, made.pods)
    app.router.add_get(PODS + "/{pod}/portforward", made.forward)
    app.router.add_get("/apis/faultlab.dev/v1alpha1/namespaces/shop/{plural}/demo", made.resource)
    runner = web.AppRunner(app, shutdown_timeout=0.1)
    await runner.setup()
    site = web.TCPSite(runner, "127.0.0.1", 0)
    await site.start()
    made.url = f"http://127.0.0.1:{runner.addresses[0][1]}"
    yield made
    await runner.cleanup()


async def talk(
    members: Members, lines: list[str], *command: str, member: str | None = None
) -> tuple[int, str]:
    """Feeds the lines to the prompt, and returns its output and exit code."""
    out = io.StringIO()

    def run() -> int:
        server = ApiServer(members.url, dict)
        with httpx.Client(base_url=members.url) as client, Forwarder(server) as forwarder:
            store = StoreConnection(Kube(client, "shop"), forwarder, "shop", "demo", member)
            return run_prompt(store, command, Console(file=out, width=80), lines=iter(lines))

    return await asyncio.to_thread(run), out.getvalue()


async def test_lines_are_commands_and_replies_come_in_their_order(members: Members) -> None:
    lines = [
        'SET greeting "hello world"',
        "",
        "GET greeting",
        "GET nothing",
        'SET "x',
        "quit",
        "GET greeting",
    ]
    code, output = await talk(members, lines)
    assert code == 0
    assert output.splitlines() == ["OK", "hello world", "", Mentioning("not sent", "quotes")]
    assert members.values == {b"greeting": b"hello world"}


async def test_one_command_may_appear_on_the_command_line(members: Members) -> None:
    members.values[b"greeting"] = b"hello"
    assert await talk(members, [], "GET", "greeting") == (0, "hello\n")


async def test_a_member_that_dies_is_followed_by_another_and_nothing_is_sent_twice(members: Members) -> None:
    code, output = await talk(members, ["SET kill it", "GET kill", "GET kill"])
    assert code == 0
    ok, lost, value = output.splitlines()
    assert (ok, value) == ("OK", "it")
    assert lost.startswith("(no answer)")
    assert lost.endswith("it may have happened")


async def test_who_is_asked_for_must_be_there(members: Members) -> None:
    with pytest.raises(CliError, match=r"demo-7.*running: demo-0, demo-1"):
        await talk(members, [], member="demo-7")
    members.dead |= {"demo-0", "demo-1"}
    with pytest.raises(CliError, match=r"no store demo.*shop"):
        await talk(members, [])


def test_replies_read_as_in_redis_cli() -> None:
    assert format_reply(b"hello") == ['"hello"']
    assert format_reply(7) == ["(integer) 7"]
    assert format_reply(None) == ["(nil)"]
    assert format_reply(hiredis.ReplyError("ERR no")) == ["(error) ERR no"]
    assert format_reply([b"a", [1, None], []]) == [
        '1) "a"',
        "2) 1) (integer) 1",
        "   2) (nil)",
        "3) (empty array)",
    ]


@pytest.mark.parametrize(
    ("sent", "on_terminal", "in_pipe"),
    [
        (b",1.5\r\n", ["(double) 1.5"], ["1.5"]),
        (b",0\r\n", ["(double) 0"], ["0"]),
        (b",-inf\r\n", ["(double) -inf"], ["-inf"]),
        (b"%1\r\n$1\r\na\r\n,2\r\n", ['1) "a"', "2) (double) 2"], ["a", "2"]),
        (b"~1\r\n$1\r\na\r\n", ['1) "a"'], ["a"]),
    ],
)
def test_the_types_of_resp3_are_printed(sent: bytes, on_terminal: list[str], in_pipe: list[str]) -> None:
    reader = hiredis.Reader()
    reader.feed(sent)
    reply = reader.gets()
    assert (format_reply(reply), list(format_raw_reply(reply))) == (on_terminal, in_pipe)


@pytest.mark.parametrize("line", ["help", "HELP set", "?"])
async def test_help_is_answered_by_the_prompt(members: Members, line: str) -> None:
    code, output = await talk(members, [line])
    assert code == 0
    assert "COMMAND LIST" in output


async def test_a_pipe_gets_values_unchanged(members: Members) -> None:
    members.values[b"k"] = b"a\tb:key:\x07[/x]"
    assert await talk(members, [], "GET", "k") == (0, "a\tb:key:\x07[/x]\n")


def shop(members: Members) -> None:
    members.kind = "OrderProcessing"
    members.containers = {
        "demo-broker-0": "server",
        "demo-coordinator-0": "member",
        "demo-orders-0": "member",
    }


def resource(kind: str, spec: dict[str, Any], **status: Any) -> dict[str, Any]:
    metadata = {"name": "demo", "namespace": "shop", "uid": "1"}
    return {
        "apiVersion": "faultlab.dev/v1alpha1",
        "kind": kind,
        "metadata": metadata,
        "spec": spec,
        "status": status,
    }


async def test_of_several_roles_the_one_that_serves_clients_is_asked_and_lists_its_commands(
    members: Members,
) -> None:
    shop(members)
    code, output = await talk(members, ["help"])
    assert (code, members.asked) == (0, ["demo-orders-0"])
    assert "ORDER " in output
    assert "PING" not in output
    assert "SET greeting" not in output


async def test_a_server_with_its_own_protocol_is_not_spoken_to(members: Members) -> None:
    shop(members)
    with pytest.raises(CliError, match=r"runs a:1.*\n  faultlab exec demo-broker-0 -c server -- sh"):
        await talk(members, [], member="demo-broker-0")
    assert not members.asked


async def test_for_postgres_it_names_psql(members: Members) -> None:
    members.kind, members.containers = "ReplicatedStore", {"demo-db-0": "server"}
    members.objects["replicatedstores"] = resource("ReplicatedStore", {})
    with pytest.raises(CliError, match="faultlab exec demo-db-0 -c server -- psql -h /tmp -p 7000"):
        await talk(members, [])


@pytest.mark.parametrize(
    ("spec", "advice"),
    [
        ({"speaks": "redis"}, "port-forward a-0 17000:6379\n  redis-cli -p 17000"),
        ({"speaks": "etcd", "port": 99}, "port-forward a-0 17000:99\n  etcdctl"),
        ({"speaks": "http", "service": {"name": "web", "port": 80}}, r"\(a-0\).*\n.*POD 17000:PORT\n  curl"),
    ],
)
@pytest.mark.parametrize("is_loaded", [False, True])
async def test_for_an_existing_system_it_names_the_forward_and_the_client(
    members: Members, spec: dict[str, Any], advice: str, is_loaded: bool
) -> None:
    members.containers, members.ports = {}, {}
    if is_loaded:
        members.containers["demo-load"], members.ports["demo-load"] = "load", {"containerPort": 8089}
    spec = {"selector": {"matchLabels": {"app": "a"}}, **spec}
    found = [{"name": "a-0", "address": "192.0.2.1", "reachable": True}]
    members.objects["existingsystems"] = resource("ExistingSystem", spec, members=found)
    with pytest.raises(CliError, match=advice):
        await talk(members, [])


async def test_the_forward_to_an_existing_system_leads_to_the_member_that_was_asked_for(
    members: Members,
) -> None:
    members.containers = {}
    spec = {"selector": {"matchLabels": {"app": "a"}}, "speaks": "redis"}
    found = [{"name": name, "address": "192.0.2.1", "reachable": True} for name in ("a-0", "a-1")]
    members.objects["existingsystems"] = resource("ExistingSystem", spec, members=found)
    with pytest.raises(CliError, match="port-forward a-1 17000:6379"):
        await talk(members, [], member="a-1")
    with pytest.raises(CliError, match=r"a-7.*demo.*running: a-0, a-1"):
        await talk(members, [], member="a-7")


async def test_of_a_lock_comparison_the_guard_is_asked_and_its_servers_get_a_forward(
    members: Members,
) -> None:
    members.kind = "LockComparison"
    members.containers = {"demo-etcd-0": "server", "demo-etcd-holder": "clients", "demo-guard-0": "member"}
    members.ports = {
        "demo-etcd-0": {"name": "client", "containerPort": 2379},
        "demo-etcd-holder": {"name": "web", "containerPort": 8089},
    }
    await talk(members, [])
    with pytest.raises(CliError, match="port-forward demo-etcd-0 17000:2379"):
        await talk(members, [], member="demo-etcd-0")
    with pytest.raises(CliError, match="demo-etcd-holder serves no clients"):
        await talk(members, [], member="demo-etcd-holder")
    assert members.asked == ["demo-guard-0"]


@pytest.mark.parametrize("greeting", [b"AMQP\0\0\t\1", b"HTTP/1.1 400 Bad Request\r\n\r\n"])
async def test_an_answer_in_another_protocol_is_an_error_with_advice(
    members: Members, greeting: bytes
) -> None:
    members.greeting = greeting
    with pytest.raises(CliError, match=r"demo-0.*Redis.*\n.*port-forward demo-0"):
        await talk(members, [])
