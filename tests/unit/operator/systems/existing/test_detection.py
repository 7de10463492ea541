"""How a server that the lab did not make is recognised and asked: recorded replies, and real servers."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import aiohttp
import pytest
from aiohttp import test_utils, web

from faultlab.contract.member import MemberStatus
from faultlab.contract.run import MemberView, find_leader
from faultlab_embedded.world.credentials import make_certificates
from faultlab_operator.members.resp import send_commands
from faultlab_operator.systems.existing import etcd, redis
from faultlab_operator.systems.existing.poller import StatusPoller
from faultlab_operator.systems.existing.problem import Unsuitable
from faultlab_operator.systems.existing.protocol_detection import detect_protocol
from faultlab_operator.systems.existing.resource import ExistingSystemSpec
from faultlab_operator.systems.existing.selection import ExternalPod
from faultlab_operator.systems.existing.server_status import Login, ServerStatus

from tests.support.platforms import needs_linux
from tests.support.polling import MAX_WAIT_S
from tests.unit.operator.systems.existing.stores import Stores, free_port, stores_in

HERE = "127.78.0.1"

CUT_OFF = {
    "header": {"cluster_id": "1", "member_id": "15040257874464598068", "raft_term": "3"},
    "version": "3.6.8",
    "raftIndex": "41",
    "raftTerm": "3",
    "raftAppliedIndex": "40",
    "errors": ["etcdserver: no leader"],
}
"""What an etcd member says that has lost its majority."""

REPLICA = """# Server\r
redis_version:7.0.15\r
redis_mode:standalone\r
# Replication\r
role:slave\r
master_host:redis-0.redis\r
master_port:6379\r
master_link_status:{link}\r
slave_read_repl_offset:1400\r
master_replid:8a6f387c3d4f498accc7a9cc8e22d44013987fbb\r
master_repl_offset:1400\r
"""


@pytest.fixture
async def stores(tmp_path: Path) -> AsyncIterator[Stores]:
    async with stores_in(tmp_path) as made:
        yield made


def test_an_etcd_member_without_a_majority_follows_nobody() -> None:
    assert etcd.parse_status("etcd-0", CUT_OFF) == ServerStatus(
        "etcd", "3.6.8", "follower", False, "", False, 40, 3
    )


def test_an_etcd_learner_says_so_and_whom_it_follows() -> None:
    learner = CUT_OFF | {"leader": "7", "isLearner": True, "errors": []}
    assert etcd.parse_status("etcd-0", learner) == ServerStatus(
        "etcd", "3.6.8", "learner", False, "7", True, 40, 3
    )


@pytest.mark.parametrize(
    ("link", "ping", "ready"), [("up", "PONG", True), ("down", "PONG", False), ("up", "-LOADING", False)]
)
def test_a_redis_replica_is_ready_once_it_has_its_data_and_its_link(
    link: str, ping: str, ready: bool
) -> None:
    seen = redis.parse_status("redis-1", ping, REPLICA.format(link=link))
    assert seen == ServerStatus(
        "redis", "7.0.15", "slave", False, "8a6f387c3d4f498accc7a9cc8e22d44013987fbb", ready, 1400
    )


def test_a_sentinel_is_no_store() -> None:
    with pytest.raises(Unsuitable, match=r"Sentinel.*Redis servers' port"):
        redis.parse_status("redis-0", "PONG", "redis_mode:sentinel\r\n")


def test_valkey_is_read_by_its_own_field_names() -> None:
    info = "redis_version:7.2.4\r\nvalkey_version:8.1.1\r\nserver_mode:{}\r\nrole:master\r\n"
    assert redis.parse_status("valkey-0", "PONG", info.format("standalone")).version == "8.1.1"
    assert redis.parse_status("valkey-0", "PONG", info.format("cluster")).shard is not None
    with pytest.raises(Unsuitable, match="is a Sentinel"):
        redis.parse_status("valkey-0", "PONG", info.format("sentinel"))


async def test_an_etcd_without_its_gateway_is_refused_with_the_flag_to_set(
    http: aiohttp.ClientSession,
) -> None:
    async with test_utils.TestServer(web.Application()) as server:
        with pytest.raises(Unsuitable, match="--enable-grpc-gateway=true"):
            await etcd.EtcdClient(http, server.port, None).fetch_status("etcd-0", server.host)


def make_poller(
    http: aiohttp.ClientSession, speaks: str, port: int, login: Login | None = None
) -> StatusPoller:
    whole = {"speaks": speaks, "port": port, "selector": {"matchLabels": {"app": "x"}}}
    return StatusPoller(http, ExistingSystemSpec.model_validate(whole), login)


async def agreed(
    asked: StatusPoller, addresses: dict[str, str], leader: str | None = None
) -> dict[str, MemberStatus]:
    """Returns the members' statuses once all are ready and one leads, which must be `leader` if given."""
    async with asyncio.timeout(MAX_WAIT_S):
        while True:
            found = {name: await asked.fetch_status(name, at) for name, at in addresses.items()}
            leads = find_leader({name: MemberView(name, True, status) for name, status in found.items()})
            if all(status.ready for status in found.values()) and leads and leads == (leader or leads):
                return found
            await asyncio.sleep(0.02)


async def test_a_primary_leads_those_that_replicate_it_until_another_is_promoted(
    stores: Stores, http: aiohttp.ClientSession
) -> None:
    addresses = {f"redis-{index}": f"127.78.0.{index + 1}" for index in range(3)}
    port = free_port()
    await stores.redis(HERE, port)
    for name in ("redis-1", "redis-2"):
        await stores.redis(addresses[name], port, "--replicaof", HERE, str(port))
    asked = make_poller(http, "redis", port)
    found = await agreed(asked, addresses, "redis-0")
    assert [status.role for status in found.values()] == ["master", "slave", "slave"]
    assert {status.leader for status in found.values()} == {"redis-0"}
    # The old primary gets no command, like one that is cut off.
    await send_commands(addresses["redis-2"], port, ("REPLICAOF", "NO", "ONE"))
    await send_commands(addresses["redis-1"], port, ("REPLICAOF", addresses["redis-2"], str(port)))
    old = (await agreed(asked, addresses, "redis-2"))["redis-0"]
    assert (old.role, old.leads) == ("master", True)
    by_hand = ExistingSystemSpec.model_validate(asked.spec.wire() | {"leader": "redis-1"})
    reported = await StatusPoller(http, by_hand, None).fetch_status("redis-1", addresses["redis-1"])
    assert (reported.role, reported.leads) == ("slave", True), "whatever the members say"


@pytest.mark.slow
async def test_etcd_members_agree_on_their_leader_and_its_term(
    stores: Stores, http: aiohttp.ClientSession
) -> None:
    addresses = {f"etcd-{index}": f"127.78.1.{index + 1}" for index in range(3)}
    port = free_port()
    await stores.etcd(list(addresses.values()), port)
    asked = make_poller(http, "etcd", port)
    await agreed(asked, addresses)
    statuses = (await agreed(asked, addresses)).values()  # by now it is known under which id each leads
    assert sorted(str(status.role) for status in statuses) == ["follower", "follower", "leader"]
    assert len({(status.term, status.leader) for status in statuses}) == 1
    assert all(status.term and status.version.startswith("3.") for status in statuses)


@pytest.mark.slow
async def test_an_etcd_that_wants_a_user_is_asked_as_that_user(
    stores: Stores, http: aiohttp.ClientSession
) -> None:
    port = free_port()
    await stores.etcd([HERE], port)
    external = ExternalPod("etcd-0", HERE, ready=True)
    await make_poller(http, "etcd", port).verify(external)
    for what, body in (
        ("user/add", {"name": "root", "password": "right"}),
        ("role/add", {"name": "root"}),
        ("user/grant", {"user": "root", "role": "root"}),
        ("enable", {}),
    ):
        async with http.post(f"http://{HERE}:{port}/v3/auth/{what}", json=body) as response:
            assert response.status == 200, await response.text()
    with pytest.raises(Unsuitable, match=r"user.*spec"):
        await make_poller(http, "etcd", port).verify(external)
    with pytest.raises(Unsuitable, match="rejects the username and password"):
        await make_poller(http, "etcd", port, Login("root", "wrong")).verify(external)
    asked = make_poller(http, "etcd", port, Login("root", "right"))
    await asked.verify(external)
    assert (await asked.fetch_status("etcd-0", HERE)).leads


async def test_a_redis_that_wants_a_password_says_which_is_missing_or_wrong(
    stores: Stores, http: aiohttp.ClientSession
) -> None:
    port = free_port()
    await stores.redis(HERE, port, "--requirepass", "right")
    external = ExternalPod("redis-0", HERE, ready=True)
    with pytest.raises(Unsuitable, match=r"password.*spec"):
        await make_poller(http, "redis", port).verify(external)
    with pytest.raises(Unsuitable, match="rejects the username and password"):
        await make_poller(http, "redis", port, Login("default", "wrong")).verify(external)
    await make_poller(http, "redis", port, Login("default", "right")).verify(external)


@pytest.mark.slow
async def test_what_speaks_something_else_is_named_with_what_to_write(
    stores: Stores, http: aiohttp.ClientSession
) -> None:
    port = free_port()
    await stores.redis(HERE, port)
    external = ExternalPod("x-0", HERE, ready=True, ports=("6379 (redis)",))
    with pytest.raises(Unsuitable, match=r"Redis.*speaks: redis"):
        await make_poller(http, "etcd", port).verify(external)
    await stores.stop(HERE)
    with pytest.raises(Unsuitable, match=r"connection refused.*its containers name 6379 \(redis\)"):
        await make_poller(http, "redis", port).verify(external)
    await stores.etcd([HERE], port)
    with pytest.raises(Unsuitable, match=r"etcd.*speaks: etcd"):
        await make_poller(http, "redis", port).verify(external)


@needs_linux
async def test_http_and_tls_are_recognised(http: aiohttp.ClientSession, tmp_path: Path) -> None:
    async def answer(_reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n")
        writer.close()

    async def hang_up(_reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.close()

    certificates = make_certificates([])
    certificates.write(tmp_path)
    tls = certificates.make_server_context(tmp_path)
    for serve, context, found in ((answer, None, "http"), (answer, tls, "tls"), (hang_up, None, "unknown")):
        async with await asyncio.start_server(serve, HERE, 0, ssl=context) as server:
            assert await detect_protocol(http, HERE, server.sockets[0].getsockname()[1]) == found


def test_a_redis_that_evicts_keys_gets_no_load() -> None:
    info = "role:master\r\nmaxmemory:{}\r\nmaxmemory_policy:{}\r\n"
    assert redis.parse_status("redis-0", "PONG", info.format(0, "allkeys-lru")).ready
    assert redis.parse_status("redis-0", "PONG", info.format(1024, "noeviction")).ready
    for policy in ("allkeys-lru", "volatile-ttl"):
        with pytest.raises(Unsuitable, match="maxmemory-policy noeviction"):
            redis.parse_status("redis-0", "PONG", info.format(1024, policy))
