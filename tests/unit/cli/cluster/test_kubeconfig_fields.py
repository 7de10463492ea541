"""Impersonation, tls-server-name, credential plugins and older certificates work as they do in kubectl."""

import asyncio
import base64
import json
import ssl
from collections.abc import AsyncIterator
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from aiohttp import web
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from faultlab_cli.cluster.kube import Kube, connect
from faultlab_cli.cluster.remote import build_api_server
from faultlab_cli.errors import CliError
from faultlab_kube.remote.client import RemoteError
from faultlab_operator.core import Cache
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.kube.connection import find_connection

from tests.support.polling import until

Document = dict[str, Any]
UNUSED = {"server": "http://127.0.0.1:1"}
"""A cluster entry for tests that never connect."""
PRINT_TOKEN = """echo '{"status": {"token": "secret"}}'"""


class Server(NamedTuple):
    cluster: Document
    requests: list[web.Request]


def write_certificates(folder: Path) -> None:
    """Writes certificates for `localhost` only.

    They have no key identifiers (as in older EKS) and no key usage (as in MicroK8s).
    """
    ca_key, key = (ec.generate_private_key(ec.SECP256R1()) for _ in range(2))
    issuer, subject = map(x509.Name.from_rfc4514_string, ("CN=kubernetes", "CN=apiserver"))
    validity = datetime.now(UTC) - timedelta(days=1), datetime.now(UTC) + timedelta(days=1)
    for file, name, owner, extension in (
        ("ca.crt", issuer, ca_key, x509.BasicConstraints(ca=True, path_length=None)),
        ("tls.crt", subject, key, x509.SubjectAlternativeName([x509.DNSName("localhost")])),
    ):
        builder = x509.CertificateBuilder(issuer, name, owner.public_key(), x509.random_serial_number())
        builder = builder.not_valid_before(validity[0]).not_valid_after(validity[1])
        certificate = builder.add_extension(extension, critical=False).sign(ca_key, hashes.SHA256())
        (folder / file).write_bytes(certificate.public_bytes(Encoding.PEM))
    (folder / "tls.key").write_bytes(key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))


@pytest.fixture
async def server(tmp_path: Path) -> AsyncIterator[Server]:
    requests = []

    async def answer(request: web.Request) -> web.StreamResponse:
        requests.append(request)
        if request.path == "/version":
            return web.json_response({"gitVersion": "v1"})
        return web.json_response({"message": "exec is forbidden"}, status=403)

    write_certificates(tmp_path)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "tls.crt", tmp_path / "tls.key")
    app = web.Application()
    app.router.add_get("/{path}", answer)
    runner = web.AppRunner(app, shutdown_timeout=0.1)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0, ssl_context=tls).start()
    url = f"https://127.0.0.1:{runner.addresses[0][1]}"
    yield Server({"server": url, "certificate-authority": "ca.crt", "tls-server-name": "localhost"}, requests)
    await runner.cleanup()


def client(folder: Path, cluster: Document, user: Document) -> Kube:
    config = {
        "current-context": "c",
        "contexts": [{"name": "c", "context": {"cluster": "c", "user": "c"}}],
        "clusters": [{"name": "c", "cluster": cluster}, {"name": "unused", "cluster": None}],
        "users": [{"name": "c", "user": user}],
    }
    (folder / "config").write_text(json.dumps(config))
    return connect(folder / "config", None)


def plugin(folder: Path, script: str, **fields: Any) -> Document:
    return {"exec": {"command": "sh", "args": ["-c", f"cd {folder}; {script}; {PRINT_TOKEN}"], **fields}}


async def test_requests_and_websockets_impersonate(server: Server, tmp_path: Path) -> None:
    user = {"as": "zoë", "as-uid": "7", "as-groups": ["dev", "ops"], "as-user-extra": {"a.io/x": ["1", "2"]}}
    kube = client(tmp_path, server.cluster, user)
    await asyncio.to_thread(kube.get, "/version")
    with pytest.raises(RemoteError, match="exec is forbidden"):
        await build_api_server(kube).open_websocket("/exec", (), ()).__aenter__()
    assert len(server.requests) == 3
    for request in server.requests:
        sent = [
            request.headers.getall(f"Impersonate-{name}")
            for name in ("User", "Uid", "Group", "Extra-a.io%2Fx")
        ]
        assert sent == [["zoë"], ["7"], ["dev", "ops"], ["1", "2"]]


async def test_the_certificate_is_verified_against_tls_server_name(server: Server, tmp_path: Path) -> None:
    for name in ("", "other"):
        kube = client(tmp_path, {**server.cluster, "tls-server-name": name}, {})
        with pytest.raises(CliError, match="set tls-server-name"):
            await asyncio.to_thread(kube.get, "/version")
    client(tmp_path, server.cluster, {})
    async with KubeClient(find_connection({"KUBECONFIG": str(tmp_path / "config")}), Cache()) as operator:
        assert await operator.get_version() == "v1"


async def test_older_certificates_pass_and_foreign_ones_do_not(
    server: Server, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    create = ssl.create_default_context

    def as_in_python_313(**options: Any) -> ssl.SSLContext:
        context = create(**options)
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        return context

    monkeypatch.setattr(ssl, "create_default_context", as_in_python_313)
    url = server.cluster["server"].replace("127.0.0.1", "localhost")
    cluster = {"server": url, "certificate-authority": "ca.crt"}
    assert await asyncio.to_thread(client(tmp_path, cluster, {}).get, "/version")
    write_certificates(tmp_path)
    for cluster_entry in (cluster, server.cluster):
        with pytest.raises(CliError, match="does not trust"):
            await asyncio.to_thread(client(tmp_path, cluster_entry, {}).get, "/version")


async def test_a_plugin_gets_the_cluster_if_it_asks(server: Server, tmp_path: Path) -> None:
    extension = {"name": "client.authentication.k8s.io/exec", "extension": {"audience": "lab"}}
    expected = {
        "server": server.cluster["server"],
        "tls-server-name": "localhost",
        "certificate-authority-data": base64.b64encode((tmp_path / "ca.crt").read_bytes()).decode(),
        "config": {"audience": "lab"},
    }
    for asks in (True, False):
        user = plugin(tmp_path, 'echo "$KUBERNETES_EXEC_INFO" >> info', provideClusterInfo=asks)
        kube = client(tmp_path, {**server.cluster, "extensions": [extension]}, user)
        await asyncio.to_thread(kube.get, "/version")
        build_api_server(kube)
    specs = [json.loads(line)["spec"] for line in (tmp_path / "info").read_text().splitlines()]
    assert [spec.get("cluster") for spec in specs] == [expected, expected, None, None]


async def test_a_plugin_prompt_appears_while_the_plugin_waits(
    tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    user = plugin(tmp_path, "until [ -e answered ]; do printf 'Code: ' >&2; sleep 0.02; done")
    with ThreadPoolExecutor() as pool:
        login = pool.submit(build_api_server, client(tmp_path, UNUSED, user))
        try:
            await until(lambda: "Code: " in capfd.readouterr().err)
        finally:
            (tmp_path / "answered").touch()
    assert login.result().headers() == {"Authorization": "Bearer secret"}


@pytest.mark.parametrize(
    ("cluster", "user", "expected"),
    [
        ({}, {"as-groups": ["dev"]}, "need `as`"),
        ({}, {"as": "ann", "as-groups": "dev"}, "user.as-groups must be a list"),
        ({}, {"as": "a\nb"}, "cannot impersonate"),
        ({}, {"token": "sécret"}, "one line of ASCII"),
        ({}, {"exec": {"args": ["a"]}}, "command is missing"),
        ({}, {"exec": {"command": "true", "args": [1]}}, r"args\[0\] must be text"),
        ({}, {"exec": {"command": "./none", "installHint": "Install it\nfirst"}}, "Install it first"),
        ({}, {"exec": {"command": "true", "interactiveMode": "Always"}}, "not a terminal"),
        ({}, {"exec": {"command": "yes"}}, "more than 1 MiB"),
        ({"insecure-skip-tls-verify": "false"}, {}, "must be true or false"),
        ({"server": "https://127.0.0.1:port"}, {}, "Port"),
        ({"server": None}, {}, "must be a URL"),
        ({"tls-server-name": ".a"}, {}, "not a host name"),
        ({"certificate-authority": "missing.crt"}, {}, "missing.crt"),
    ],
)
def test_a_mistake_is_named(tmp_path: Path, cluster: Document, user: Document, expected: str) -> None:
    with pytest.raises(CliError, match=expected):
        build_api_server(client(tmp_path, {**UNUSED, **cluster}, user))
