"""One key asked of one member from the page: what is shown of the answer, and of none."""

from collections.abc import AsyncIterator, Callable

import aiohttp
import pytest
import pytest_asyncio
from aiohttp import web

from faultlab_operator.http.web_ui import keys
from faultlab_operator.http.web_ui.keys import (
    KeyRequest,
    MemberAddress,
    format_command,
    send_key_request,
)

from tests.unit.workloads.load.fake_member import serving, store


def at(port: int) -> MemberAddress:
    return MemberAddress("lab", "demo", "demo-1", "127.0.0.1", port)


@pytest_asyncio.fixture
async def http() -> AsyncIterator[aiohttp.ClientSession]:
    async with aiohttp.ClientSession() as session:
        yield session


async def test_what_was_written_is_read_and_says_who_answered(http: aiohttp.ClientSession) -> None:
    with serving(store()) as member:
        where = at(member.port)
        assert (await send_key_request(http, "faultlab", where, KeyRequest("k"))).value is None
        written = await send_key_request(http, "faultlab", where, KeyRequest("k", "ä b"))
        assert (written.value, written.member, written.term) == ("OK", "m-0", 3)
        read = await send_key_request(http, "sharded", where, KeyRequest("k"))
    assert (read.value, read.error) == ("ä b", "")


@pytest.mark.parametrize(
    ("reply", "expected"),
    [
        (lambda _: b"-NOAUTH Authentication required.\r\n", "NOAUTH"),
        (lambda _: None, "the connection was closed"),
        (lambda _: b"HTTP/1.1 400 Bad Request\r\n\r\n", "Redis protocol"),
        (lambda _: b"$9999999\r\n" + b"x" * 200_000, "too long"),
    ],
)
async def test_no_answer_is_reported_to_be_none(
    http: aiohttp.ClientSession, reply: Callable[[list[bytes]], bytes | None], expected: str
) -> None:
    with serving(reply) as member:
        found = await send_key_request(http, "redis", at(member.port), KeyRequest("k", "v"))
    assert found.value is None
    assert expected in found.error
    assert found.member == "demo-1"


async def test_a_member_that_says_nothing_is_not_waited_for(
    http: aiohttp.ClientSession, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(keys, "TIMEOUT_S", 0.1)
    with serving(lambda _: b"") as member:
        found = await send_key_request(http, "redis", at(member.port), KeyRequest("k", "v"))
    assert "may have been written" in found.error


async def test_etcd_is_asked_by_its_gateway(http: aiohttp.ClientSession) -> None:
    kept: dict[str, str] = {}

    async def put(request: web.Request) -> web.Response:
        body = await request.json()
        kept[body["key"]] = body["value"]
        return web.json_response({"header": {"raft_term": "4"}})

    async def get(request: web.Request) -> web.Response:
        found = kept.get((await request.json())["key"])
        return web.json_response(
            {"header": {"raft_term": "4"}, **({"kvs": [{"value": found}]} if found else {})}
        )

    app = web.Application()
    app.add_routes([web.post("/v3/kv/put", put), web.post("/v3/kv/range", get)])
    runner = web.AppRunner(app, shutdown_timeout=0.1)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    where = at(runner.addresses[0][1])
    assert (await send_key_request(http, "etcd", where, KeyRequest("k"))).value is None
    assert (await send_key_request(http, "etcd", where, KeyRequest("k", "v"))).term == 4
    assert (await send_key_request(http, "etcd", where, KeyRequest("k"))).value == "v"
    await runner.cleanup()


def test_the_same_can_be_typed() -> None:
    assert format_command("faultlab", at(7000), KeyRequest("a key", "it's")) == (
        "faultlab connect demo --member demo-1 -n lab SET 'a key' 'it'\"'\"'s'"
    )
    assert format_command("etcd", at(2379), KeyRequest("k")).endswith(
        "-- etcdctl --endpoints 127.0.0.1:2379 get k"
    )
