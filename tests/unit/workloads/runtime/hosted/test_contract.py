"""The contract for hosted systems on real sockets, files and clocks."""

import asyncio
import time
from contextlib import AsyncExitStack, asynccontextmanager

import pytest
from redis.asyncio import Redis
from redis.exceptions import ResponseError

from faultlab.contract.group import GroupConfig, GroupMember
from faultlab.runtime.errors import ConfigError
from faultlab.runtime.hosted.member import HostedMember
from faultlab.runtime.hosted.settings import check_config
from faultlab.runtime.hosted.signing import Signer

from tests.example_system import services
from tests.example_system.member.system import SYSTEM
from tests.support.free_ports import free_ports


def config_of(directory, *roles, **fields):
    ports = free_ports(3 * len(roles))
    members = [
        GroupMember(role, "127.0.0.1", *ports[n :: len(roles)], role=role) for n, role in enumerate(roles)
    ]
    return GroupConfig("demo", tuple(members), str(directory), **fields)


@asynccontextmanager
async def running(system, config, *names):
    """Yields the first member and a function that sends it a command."""
    async with AsyncExitStack() as stack:
        members = [HostedMember(system, config, name, "127.0.0.1") for name in names]
        for member in members:
            stack.push_async_callback(member.stop)
            await member.start()
        client = await stack.enter_async_context(Redis(port=config.members[0].client_port, socket_timeout=30))
        yield members[0], lambda command: client.execute_command(*command.split())


@pytest.mark.slow
@pytest.mark.parametrize(("faulty", "values"), [("backup", [b"1", b"2"]), ("primary", [b"1", None])])
async def test_the_table_survives_a_restart_and_a_rule_breaks_only_its_member(tmp_path, faulty, values):
    config = config_of(tmp_path, "primary", "backup", member_rules={faulty: "tearWrites"})
    system = SYSTEM._replace(patience_s=20)
    async with running(system, config, "primary", "backup") as (primary, ask):
        assert await ask("TXN SET a 1 SET b 2") == [b"OK", b"OK"]
        assert primary.not_ready() is None
    async with running(system, config, "primary", "backup") as (_, ask):
        await ask("CLIENT META ON")
        before_us = time.time_ns() // 1000
        result, (_, _, version) = await ask("TXN GET a GET b")
    assert result == values
    assert before_us <= version <= time.time_ns() // 1000


async def test_the_system_decides_on_readiness_and_on_the_clients_timeout(tmp_path):
    config = config_of(tmp_path, "primary", "backup")
    async with running(SYSTEM._replace(patience_s=0.05), config, "primary") as (primary, ask):
        assert primary.not_ready() == "reaches too few backups"
        with pytest.raises(ResponseError, match=r"UNKNOWN no answer within 0\.05 s"):
            await ask("TXN SET a 1")


async def test_a_call_returns_the_servers_result_or_the_drivers_error(tmp_path):
    async def serve(reader, writer):
        writer.write((await reader.readline()).upper())
        writer.close()

    config = config_of(tmp_path, "service", "database")
    async with running(services.SYSTEM._replace(patience_s=20), config, "service") as (_, ask):
        with pytest.raises(ResponseError, match="ConnectionRefusedError"):
            await ask("UPPER tea")
        async with await asyncio.start_server(serve, "127.0.0.1", config.members[1].client_port):
            assert await ask("UPPER tea") == b"TEA"


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"settings": {"acks": 2}}, "settings: acks is 2"),
        ({"member_rules": {"nobody": "tearWrites"}}, "not among the members"),
        ({"member_rules": {"backup": "gravity"}}, "must be one of tearWrites"),
    ],
)
def test_bad_settings_and_rules_are_refused_at_the_start(tmp_path, fields, message):
    with pytest.raises(ConfigError, match=message):
        check_config(SYSTEM, config_of(tmp_path, "primary", "backup", **fields), "primary")


def test_a_signature_binds_the_signer_and_the_data():
    signature, other = Signer(b"secret", "a").sign(b"yes"), Signer(b"secret", "b")
    assert other.verify("a", b"yes", signature)
    assert not other.verify("a", b"no", signature)
    assert not other.verify("a", b"no", other.sign(b"no"))
