"""Stores behind TLS, as the operator's polls and the load's clients see them."""

import asyncio
import base64
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import aiohttp
import msgspec
import pytest

from faultlab.contract.load import LoadConfig
from faultlab.contract.member import PeerAddress
from faultlab.load.drivers import DRIVERS
from faultlab.load.drivers.contract import Misconfigured, Unanswered
from faultlab_embedded.world.credentials import Certificates, make_certificates
from faultlab_operator.systems.existing.poller import StatusPoller
from faultlab_operator.systems.existing.problem import Unsuitable
from faultlab_operator.systems.existing.resource import ExistingSystemSpec
from faultlab_operator.systems.existing.selection import ExternalPod

from tests.support.polling import until
from tests.unit.operator.lab import NAMESPACE, running_lab
from tests.unit.operator.systems.existing.stores import Stores, free_port, stores_in
from tests.unit.operator.systems.existing.test_reconcile import apply, make_pod, read_condition

pytestmark = pytest.mark.slow

HERE = "127.78.4.1"
NAME = "store.lab.svc"
POD = ExternalPod("store-0", HERE, ready=True)


@pytest.fixture
async def stores(tmp_path: Path) -> AsyncIterator[Stores]:
    async with stores_in(tmp_path) as made:
        yield made


@pytest.fixture
def certificates(tmp_path: Path) -> Certificates:
    made = make_certificates([], [NAME])
    made.write(tmp_path)
    return made


async def serve(stores: Stores, speaks: str, *, client_certificates: bool = False) -> int:
    port = free_port()
    if speaks == "etcd":
        await stores.etcd_with_tls(
            HERE, port, "--cert-file=tls.crt", "--key-file=tls.key", "--unsafe-no-fsync"
        )
        return port
    files = ("--tls-cert-file", "tls.crt", "--tls-key-file", "tls.key", "--tls-ca-cert-file", "ca.crt")
    clients = ("--tls-auth-clients", "yes" if client_certificates else "no")
    await stores.redis(HERE, port, "--port", "0", "--tls-port", str(port), *files, *clients)
    return port


async def refusal(
    http: aiohttp.ClientSession, speaks: str, port: int, ca: bytes | None, name: str | None = NAME
) -> str | None:
    spec = {"speaks": speaks, "port": port, "selector": {"matchLabels": {"app": "x"}}}
    spec |= {"tls": {"caSecret": {"name": "ca"}, "serverName": name}} if ca else {}
    try:
        await StatusPoller(
            http, ExistingSystemSpec.model_validate(spec), None, ca.decode() if ca else None
        ).verify(POD)
    except Unsuitable as problem:
        return problem.reason
    return None


async def write_and_read(speaks: str, port: int, ca_file: Path, name: str | None = NAME) -> Any:
    member = PeerAddress(POD.name, HERE, client_port=port)
    config = LoadConfig("load", (member,), ca_file=str(ca_file), server_name=name)

    def work() -> Any:
        connection = DRIVERS[speaks].connect(config, None)(member, 10)
        try:
            connection.request(("SET", "k", "v" * 40_000), 10)  # Several TLS records.
            return connection.request(("GET", "k"), 10).value
        finally:
            connection.close()

    return await asyncio.to_thread(work)


@pytest.mark.parametrize("speaks", ["redis", "etcd"])
async def test_certificate_and_name_are_verified(
    speaks: str, stores: Stores, http: aiohttp.ClientSession, certificates: Certificates, tmp_path: Path
) -> None:
    port, other = await serve(stores, speaks), make_certificates([], [NAME])
    other.write(tmp_path / "other")
    # etcd listens before it serves.
    await until(lambda: refusal(http, speaks, port, certificates.ca), holds=lambda reason: reason is None)
    assert await refusal(http, speaks, port, other.ca) == "CertificateUntrusted"
    assert await refusal(http, speaks, port, certificates.ca, "another.lab.svc") == "CertificateName"
    assert await refusal(http, speaks, port, certificates.ca, None) == "CertificateName"
    assert await refusal(http, speaks, port, None) == "TLS"

    assert await write_and_read(speaks, port, tmp_path / "ca.crt") == b"v" * 40_000
    for ca_file, name in (("other/ca.crt", NAME), ("ca.crt", "another.lab.svc"), ("ca.crt", None)):
        with pytest.raises(Misconfigured, match=r"certificate.*verification"):
            await write_and_read(speaks, port, tmp_path / ca_file, name)
    with pytest.raises(Misconfigured, match="cannot read a CA's certificate"):
        await write_and_read(speaks, port, tmp_path / "missing.crt")


async def test_a_server_without_tls_or_that_wants_a_client_certificate_is_named(
    stores: Stores, http: aiohttp.ClientSession, certificates: Certificates, tmp_path: Path
) -> None:
    port = await serve(stores, "redis", client_certificates=True)
    assert await refusal(http, "redis", port, certificates.ca) == "ClientCertificate"
    await stores.stop(HERE)
    assert await refusal(http, "redis", port, certificates.ca) == "NoAnswer"
    await stores.redis(HERE, port)
    assert await refusal(http, "redis", port, certificates.ca) == "NoTLS"
    member = PeerAddress(POD.name, HERE, client_port=port)
    connect = DRIVERS["redis"].connect(LoadConfig("load", (member,), ca_file=str(tmp_path / "ca.crt")), None)
    with pytest.raises(Unanswered, match="does not answer in TLS"):
        await asyncio.to_thread(connect, member, 0.3)


async def test_the_ca_comes_from_a_secret_and_reaches_the_load(
    members: list[Any], stores: Stores, certificates: Certificates
) -> None:
    port = await serve(stores, "redis")
    keys = {"ca.crt": certificates.ca, "both": certificates.ca + certificates.key, "text": b"hello"}
    data = {key: base64.b64encode(value).decode() for key, value in keys.items()}
    async with running_lab(members) as lab:
        lab.registry.create("secrets", {"metadata": {"name": "ca", "namespace": NAMESPACE}, "data": data})
        make_pod(lab, "redis-0", HERE)
        for key, says in (("both", "a private key"), ("text", "no certificate"), ("none", "key none of")):
            apply(lab, port=port, tls={"caSecret": {"name": "ca", "key": key}})
            await until(
                lambda says=says: says in lab.condition("ExistingSystem", "guest", "Ready").get("message", "")
            )
        apply(lab, port=port, tls={"caSecret": {"name": "ca"}, "serverName": NAME})
        await until(lambda: read_condition(lab) == ("True", "AllMembersReady"))
        lab.apply("LoadTest", "load", {"system": {"kind": "ExistingSystem", "name": "guest"}})
        made = await until(lambda: lab.get("ConfigMap", "load-load-config"))
    config = msgspec.json.decode(made["data"]["config.json"], type=LoadConfig)
    assert (bool(config.ca_file), config.server_name) == (True, NAME)
    assert made["data"]["ca.crt"].encode() == certificates.ca
