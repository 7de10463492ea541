"""A real PostgreSQL primary and its replica, asked as CloudNativePG's application user would ask them."""

import asyncio
import os
import shutil
import signal
import subprocess
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import aiohttp
import psycopg
import pytest

from faultlab_embedded.world.credentials import make_certificates
from faultlab_operator.systems.existing.poller import StatusPoller
from faultlab_operator.systems.existing.postgres import PostgresClient, StatusRow
from faultlab_operator.systems.existing.problem import Unsuitable
from faultlab_operator.systems.existing.resource import ExistingSystemSpec
from faultlab_operator.systems.existing.selection import ExternalPod, check_selector
from faultlab_operator.systems.existing.server_status import Login

from tests.support.platforms import without_root
from tests.support.polling import until
from tests.support.programs import executable
from tests.unit.operator.systems.existing.stores import POSTGRES, Stores, free_port, stores_in

PRIMARY, REPLICA = "127.78.5.1", "127.78.5.2"
APP = Login("app", "right")
SESSIONS = "SELECT pid FROM pg_stat_activity WHERE application_name = 'faultlab-operator'"


@pytest.fixture
async def stores(tmp_path: Path) -> AsyncIterator[Stores]:
    async with stores_in(tmp_path) as made:
        yield made


def spec_of(**settings: Any) -> ExistingSystemSpec:
    whole = {"speaks": "postgres", "selector": {"matchLabels": {"app": "x"}}, **settings}
    return ExistingSystemSpec.model_validate(whole)


def sql(address: str, port: int, statement: str) -> list[Any]:
    """Returns the statement's rows, or an empty list while the server starts."""
    try:
        with psycopg.connect(host=address, port=port, user="postgres", autocommit=True) as session:
            cursor = session.execute(statement)
            return [row[0] for row in cursor] if cursor.description else []
    except psycopg.OperationalError:
        return []


async def start(stores: Stores, folder: Path, port: int) -> str:
    """Returns the CA's certificate."""
    data = folder / "primary"
    initdb = [
        *without_root(),
        executable(POSTGRES, "initdb"),
        "-NU",
        "postgres",
        "--wal-segsize=1",
        str(data),
    ]
    await asyncio.to_thread(subprocess.run, initdb, check=True, capture_output=True)
    rules = "host all,replication postgres all trust\nhost all app all scram-sha-256\n"
    (data / "pg_hba.conf").write_text(rules)
    certificates = make_certificates([], ["db-rw"])
    certificates.write(data)
    shutil.copytree(data, folder / "replica")
    (folder / "replica/standby.signal").touch()
    await stores.postgres(
        PRIMARY, port, data, "--ssl=on", "--ssl_cert_file=tls.crt", "--ssl_key_file=tls.key"
    )
    follows = f"--primary_conninfo=host={PRIMARY} port={port} user=postgres"
    await stores.postgres(REPLICA, port, folder / "replica", follows, "--wal_retrieve_retry_interval=50ms")
    return certificates.ca.decode()


@pytest.mark.slow
async def test_a_primary_and_its_replica(stores: Stores, http: aiohttp.ClientSession, tmp_path: Path) -> None:
    """One test, because starting the servers takes longer than all of it."""
    port = free_port()
    ca = await start(stores, tmp_path, port)
    await until(lambda: sql(PRIMARY, port, "SELECT 1 FROM pg_stat_replication"), within_s=30)
    sql(PRIMARY, port, "CREATE USER app PASSWORD 'right'")
    await until(lambda: sql(REPLICA, port, "SELECT 1 FROM pg_roles WHERE rolname = 'app'"))

    async def refusal(login: Login, trusted: str | None = None, at: str = PRIMARY, **spec: Any) -> str | None:
        try:
            poller = StatusPoller(http, spec_of(port=port, **spec), login, trusted)
            await poller.verify(ExternalPod("db-1", at, ready=True))
        except Unsuitable as problem:
            return problem.reason
        return None

    tls = {"caSecret": {"name": "db-ca"}, "serverName": "db-rw"}
    assert await refusal(APP, ca, tls=tls) is None
    assert await refusal(APP, ca, tls=tls | {"serverName": None}) == "CertificateName"
    assert await refusal(APP, make_certificates([]).ca.decode(), tls=tls) == "CertificateUntrusted"
    assert await refusal(APP, ca, REPLICA, tls=tls) == "NoTLS"
    assert await refusal(Login("app", "")) == "PasswordMissing"
    assert await refusal(Login("app", "wrong")) == "PasswordWrong"
    assert await refusal(Login("stranger", "any")) == "NotPermitted"
    assert await refusal(APP, database="shop") == "NoDatabase"
    assert await refusal(APP, speaks="redis") == "NotSpoken"
    await until(lambda: not sql(PRIMARY, port, SESSIONS))  # No idle session stays.

    poller = StatusPoller(http, spec_of(port=port), APP)
    first, second = await poller.fetch_status("db-1", PRIMARY), await poller.fetch_status("db-2", REPLICA)
    assert (first.role, first.leads, first.ready) == ("primary", True, True)
    assert (second.role, second.leader, second.ready) == ("replica", "db-1", True)

    await poller.fetch_status("db-1", PRIMARY)
    (backend,) = sql(PRIMARY, port, SESSIONS)
    os.kill(backend, signal.SIGSTOP)
    try:
        poll = asyncio.create_task(asyncio.wait_for(poller.fetch_status("db-1", PRIMARY), 0.1))
        for _ in range(40):  # Four seconds in steps, so that a stall of the machine uses up only one step.
            await asyncio.wait([poll], timeout=0.1)
        assert isinstance(poll.exception(), TimeoutError), "a paused server holds no poll up"
    finally:
        os.kill(backend, signal.SIGCONT)

    assert sql(REPLICA, port, "SELECT pg_promote()") == [True]
    assert (await poller.fetch_status("db-2", REPLICA)).leads
    assert (await poller.fetch_status("db-1", PRIMARY)).leads, "nobody has told the old one"
    for address in (PRIMARY, REPLICA):
        await until(lambda address=address: not sql(address, port, SESSIONS))


def test_a_replica_follows_the_primary_of_its_timeline_or_the_latest_that_has_a_replica() -> None:
    servers = PostgresClient(5432, "app", None, None)

    def primary(timeline: int, *, sends: bool) -> str:
        return servers.to_status(StatusRow(False, "18.1", "7", timeline, False, sends, 0)).group

    def replica(timeline: int | None, *, receives: bool = True) -> str:
        return servers.to_status(StatusRow(True, "18.1", "7", timeline, receives, False, 0)).group

    old, new = primary(1, sends=True), primary(2, sends=False)
    assert replica(None) == old != new
    primary(2, sends=True), primary(1, sends=True)
    assert (replica(None), replica(1), replica(None, receives=False)) == (new, old, "")


@pytest.mark.parametrize("label", ["role", "spilo-role", "cnpg.io/instanceRole"])
def test_a_label_that_moves_at_a_failover_is_refused(label: str) -> None:
    check_selector(spec_of(selector={"matchLabels": {label: "database"}}))
    with pytest.raises(Unsuitable, match="moves at a failover"):
        check_selector(spec_of(selector={"matchLabels": {label: "primary"}}))
