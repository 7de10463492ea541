"""Members are reached by either family of addresses, and reach others by whichever works."""

import asyncio
import random
import socket
from collections.abc import Mapping
from types import MappingProxyType
from typing import Any

import msgspec
import pytest

from faultlab.contract.addresses import format_host_port, format_url_host
from faultlab.contract.member import PeerAddress
from faultlab.load.main import choose_page_host
from faultlab.runtime.admin import AdminServer
from faultlab.runtime.peers import link
from faultlab.runtime.peers.transport import PeerTransport
from faultlab.runtime.resp.server import RespServer
from faultlab.systems.raft.kv.commands import COMMANDS

from tests.support.polling import until
from tests.unit.workloads.runtime.peers.helpers import TIMES, Members, free_port


class Nobody:
    """What servers ask for before anybody has connected."""

    commands = COMMANDS
    actions: Mapping[str, Any] = MappingProxyType({})


async def listening(host: str, port: int) -> bool:
    try:
        _, writer = await asyncio.open_connection(host, port)
    except OSError:
        return False
    writer.close()
    return True


@pytest.mark.skipif(not socket.has_dualstack_ipv6(), reason="this kernel has no IPv6")
@pytest.mark.parametrize(
    ("listen", "families"),
    [("::", {"127.0.0.1", "::1"}), ("0.0.0.0", {"127.0.0.1"}), ("[::1]", {"::1"})],
)
async def test_all_ports_of_a_member_listen_on_the_families_asked_for(
    listen: str, families: set[str]
) -> None:
    nobody: Any = Nobody()
    resp = RespServer(nobody, software="s", version="1")
    admin: AdminServer[Any] = AdminServer(nobody)
    ignore = lambda *_: None  # noqa: E731
    peers = PeerTransport("demo", "a", {}, TIMES, random.Random(1), ignore, ignore, ignore)
    try:
        for server in (resp, admin, peers):
            port = free_port()
            await server.start(listen, port)
            assert {host for host in ("127.0.0.1", "::1") if await listening(host, port)} == families
    finally:
        resp.stop()
        await admin.stop()
        await peers.stop()


async def test_a_peer_whose_first_address_is_dead_is_reached_at_its_next(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """This happens when a name has an address in each family, and its member listens on only one."""
    pair = Members("a", "b")
    dead = free_port()

    async def two(_host: str, port: int, **_: Any) -> list[Any]:
        addresses = [("127.0.0.1", dead), ("127.0.0.1", port)]
        return [(socket.AF_INET, socket.SOCK_STREAM, 6, "", address) for address in addresses]

    monkeypatch.setattr(asyncio.get_running_loop(), "getaddrinfo", two)
    try:
        a, b = await pair.start("a"), await pair.start("b")
        await until(lambda: a.connected("b") and b.connected("a"))
    finally:
        await pair.stop()


async def test_a_peer_that_cannot_be_reached_is_not_looked_up_for_each_attempt(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """But often enough to find it at its new address."""
    monkeypatch.setattr(link, "_DNS_CACHE_S", 3600)
    pair = Members("a", "b")
    dead, lookups, attempts = free_port(), [], []

    async def moves(_host: str, port: int, **_: Any) -> list[Any]:
        lookups.append(port)
        address = ("127.0.0.1", dead if lookups.count(port) == 1 else port)
        return [(socket.AF_INET, socket.SOCK_STREAM, 6, "", address)]

    monkeypatch.setattr(asyncio.get_running_loop(), "getaddrinfo", moves)
    monkeypatch.setattr(link.PeerLink, "_log_failure", lambda self, _error: attempts.append(self.peer))
    try:
        a, _ = await pair.start("a"), await pair.start("b")
        await until(lambda: attempts.count("b") >= 3 or a.connected("b"))
        assert len(lookups) == len(set(lookups))

        monkeypatch.setattr(link, "_DNS_CACHE_S", 0)
        await until(lambda: a.connected("b"))
    finally:
        await pair.stop()


@pytest.mark.parametrize(
    ("both", "given", "host"), [(True, "::", "::"), (False, "::", "0.0.0.0"), (False, "[::1]", "::1")]
)
def test_locusts_page_listens_on_ipv4_where_the_kernel_has_no_ipv6(
    monkeypatch: pytest.MonkeyPatch, both: bool, given: str, host: str
) -> None:
    monkeypatch.setattr(socket, "has_dualstack_ipv6", lambda: both)
    assert choose_page_host(given) == host


def test_a_configured_host_may_have_the_brackets_of_a_url() -> None:
    document = b'{"name": "demo-0", "host": "[fd00::1]"}'
    assert msgspec.json.decode(document, type=PeerAddress).host == "fd00::1"


def test_ipv6_is_bracketed_before_a_port_and_in_a_url() -> None:
    assert [format_host_port(host, 7000) for host in ("demo-0.demo", "10.0.0.1", "fd00::1")] == [
        "demo-0.demo:7000",
        "10.0.0.1:7000",
        "[fd00::1]:7000",
    ]
    assert format_url_host("fe80::1%eth0") == "[fe80::1%25eth0]"
    assert format_url_host("demo-0") == "demo-0"
