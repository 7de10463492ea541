"""The failover agent's side of a real PostgreSQL server under `server.sh`."""

import os
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from importlib.resources import files
from pathlib import Path

import psycopg
import pytest

from faultlab.contract.member import PeerAddress
from faultlab.contract.postgres import FailoverAgentSettings, Progress
from faultlab.systems.postgres.messages import Create, Epoch, Promote, Server
from faultlab.systems.postgres.server import LocalServer
from faultlab_operator.systems.postgres.plan import build_server_settings
from faultlab_operator.systems.postgres.resource import SERVER_IMAGE, ReplicatedStoreSpec

from tests.support.platforms import without_root
from tests.support.polling import until
from tests.support.programs import executable

pytestmark = pytest.mark.slow


@pytest.fixture
def server(unused_tcp_port: int) -> Iterator[LocalServer]:
    with tempfile.TemporaryDirectory() as folder:  # The path of a socket must be short.
        Path(folder, "key").write_text("secret")
        path = f"{Path(executable(SERVER_IMAGE)).parent}:{os.environ['PATH']}"
        script = files("faultlab_operator.systems.postgres") / "server.sh"
        smallest = ReplicatedStoreSpec(replicas=2, replication="sync", max_connections=10)
        settings = build_server_settings(smallest, "demo") | {
            "listen_addresses": "127.0.0.1",
            "port": unused_tcp_port,
            "fsync": "off",
        }
        process = subprocess.Popen(
            [
                *without_root(),
                "bash",
                str(script),
                *(f"--{name}={value}" for name, value in settings.items()),
            ],
            env={"PATH": path, "VOLUME": folder, "RUN_DIR": folder, "PASSWORD_FILE": f"{folder}/key"},
        )
        member = PeerAddress("a", "127.0.0.1", client_port=unused_tcp_port)
        yield LocalServer(member, [member], Path(folder), FailoverAgentSettings(run_dir=folder), b"secret")
        process.terminate()
        assert process.wait(30) == 0


async def once(server: LocalServer, condition: Callable[[Server], bool]) -> Server:
    return await until(
        server.observe,
        within_s=20,
        holds=lambda seen: seen and condition(seen),
        ignoring=psycopg.OperationalError,
    )


async def test_a_primary_whose_failover_agent_falls_silent_restarts_as_a_standby(server: LocalServer) -> None:
    assert server.empty
    await server.perform(Create())
    fresh = await once(server, lambda seen: seen.settled)
    assert (server.empty, fresh.primary, server.version[:2]) == (False, False, "18")
    server.grant(60)
    await server.perform(Promote((Epoch(1, "a", fresh.lsn),)))
    leading = await once(server, lambda seen: seen.primary)
    assert server.describe_progress(leading) == Progress(0, "1/a", None, 0)
    await server._execute("SET synchronous_commit = local")
    for statement in ("CREATE TABLE t (n int)", "INSERT INTO t VALUES (1), (2)", "TABLE t"):
        await server._execute(statement)
    server.grant(0.2)
    after = await once(server, lambda seen: seen.settled)
    assert not after.primary
    assert server.describe_progress(after) == Progress(2, "1/a")
    assert after.position >= leading.position > (1, fresh.lsn)
    await server.close()


async def test_a_primary_takes_a_new_key_as_its_password(server: LocalServer, unused_tcp_port: int) -> None:
    def log_in(password: str) -> None:
        psycopg.connect(host="127.0.0.1", port=unused_tcp_port, user="postgres", password=password).close()

    await server.perform(Create())
    fresh = await once(server, lambda seen: seen.settled)
    server.grant(60)
    await server.perform(Promote((Epoch(1, "a", fresh.lsn),)))
    await once(server, lambda seen: seen.primary)
    await server.close()
    log_in("secret")

    member = PeerAddress("a", "127.0.0.1", client_port=unused_tcp_port)
    folder = server._run_dir
    successor = LocalServer(member, [member], folder, FailoverAgentSettings(run_dir=str(folder)), b"another")
    await once(successor, lambda seen: seen.primary)
    await successor.close()
    log_in("another")
    with pytest.raises(psycopg.OperationalError, match="password"):
        log_in("secret")
