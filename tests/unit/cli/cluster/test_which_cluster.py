"""Which cluster is meant, and with which credentials. Errors list the available choices."""

import contextlib
import json
import ssl
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import httpx
import pytest
import yaml
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from faultlab_cli.cluster.kube import Kube, connect
from faultlab_cli.cluster.refusals import explain_refusal
from faultlab_cli.cluster.transport import choose_proxy, create_http_client
from faultlab_cli.errors import CliError
from faultlab_cli.options import World
from faultlab_cli.world import contexts as where
from faultlab_cli.world import lab
from faultlab_embedded.apiserver.credentials import make_certificates
from faultlab_kube.credentials import create_credential_provider, create_ssl_context
from faultlab_kube.kubeconfig import KubeconfigFiles

PLUGIN = """#!/bin/sh
echo "$KUBERNETES_EXEC_INFO" > "$0.asked"
echo '{"kind": "ExecCredential", "status": {"token": "secret"}}'
"""


def write(file: Path, *contexts: str, current: str = "", user: dict[str, Any] | None = None) -> Path:
    """A kubeconfig with a cluster and a user for each context."""
    document = {
        "clusters": [{"name": c, "cluster": {"server": f"https://{c}"}} for c in contexts],
        "users": [{"name": c, "user": user or {}} for c in contexts],
        "contexts": [{"name": c, "context": {"cluster": c, "user": c}} for c in contexts],
        "current-context": current,
    }
    file.write_text(yaml.safe_dump(document))
    return file


@pytest.mark.parametrize(
    ("world", "kubeconfig", "context", "meant"),
    [
        (None, None, None, World.embedded),
        (World.embedded, None, None, World.embedded),
        (World.kubernetes, None, None, World.kubernetes),
        (None, Path("f"), None, World.kubernetes),
        (None, None, "c", World.kubernetes),
        (World.kubernetes, Path("f"), "c", World.kubernetes),
    ],
)
def test_a_named_cluster_is_meant_and_else_the_embedded_world(
    world: World | None, kubeconfig: Path | None, context: str | None, meant: World
) -> None:
    assert where.choose_world(world, kubeconfig, context) is meant


def test_two_worlds_at_once_are_refused() -> None:
    with pytest.raises(CliError, match="--world embedded and --kubeconfig and --context"):
        where.choose_world(World.embedded, Path("f"), "c")


def test_a_command_that_finds_no_embedded_world_says_how_to_mean_the_cluster(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(lab, "find_running", lambda: None)
    with pytest.raises(CliError, match=r"faultlab up.*--world kubernetes") as refused:
        where.connect_existing(None, None, None)
    assert refused.value.code == 1


def test_an_unknown_context_is_answered_with_those_there_are(tmp_path: Path) -> None:
    file = write(tmp_path / "config", "kind-faultlab", "prod", current="prod")
    with pytest.raises(CliError, match=r"context 'kind'.*kind-faultlab, prod"):
        connect(file, "kind")


def test_without_a_current_context_one_has_to_be_chosen(tmp_path: Path) -> None:
    with pytest.raises(CliError, match=r"no current context.*--context.*prod"):
        connect(write(tmp_path / "config", "prod"), None)


def test_no_kubeconfig_at_all_says_where_it_was_searched_for(tmp_path: Path) -> None:
    with pytest.raises(CliError, match=r"no kubeconfig at .*/none; `make kind-up`"):
        connect(tmp_path / "none", None)


@pytest.mark.parametrize("text", ["- a", "clusters: 5", "clusters: [{name: x}]", "a: ["])
def test_a_file_that_is_no_kubeconfig_is_refused_with_its_name(tmp_path: Path, text: str) -> None:
    file = tmp_path / "config"
    file.write_text(text)
    with pytest.raises(CliError, match=str(file)):
        connect(file, "x")


def test_several_files_are_one_and_the_first_wins(tmp_path: Path) -> None:
    first = write(tmp_path / "a", "one", current="one", user={"token": "first"})
    second = write(tmp_path / "b", "one", "two", current="two", user={"token": "second"})
    configured = KubeconfigFiles(environ={"KUBECONFIG": f"{first}:{tmp_path / 'missing'}:{second}"})
    assert configured.select_context(None).name == "one"
    users = [configured.select_context(name).user for name in ("one", "two")]
    assert [user["token"] for user in users] == ["first", "second"]


def test_paths_in_a_kubeconfig_are_relative_to_it(tmp_path: Path) -> None:
    file = write(tmp_path / "config", "one", current="one", user={"tokenFile": "keys/token"})
    user = KubeconfigFiles(file).select_context(None).user
    assert user["tokenFile"] == str(tmp_path / "keys" / "token")


def test_commands_that_messages_advise_mean_the_same_cluster(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    file = write(tmp_path / "config", "one", "two", current="one")
    kube = connect(file, "two")
    assert kube.kubectl == f"kubectl --kubeconfig {file} --context two"
    assert kube.options == f" --kubeconfig {file} --context two"
    monkeypatch.setenv("KUBECONFIG", str(file))
    assert (connect(None, None).kubectl, connect(None, None).options) == ("kubectl", " --world kubernetes")
    monkeypatch.setattr(lab, "find_running", lambda: SimpleNamespace(kubeconfig=str(file)))
    embedded = where.connect_existing(None, None, None)
    assert (embedded.kubectl, embedded.options) == (f"kubectl --kubeconfig {file}", "")


def test_credentials_of_a_kind_cluster_are_renewed_by_a_command_that_names_it() -> None:
    """Without the name, kind looks for a cluster called kind."""
    assert "`kind export kubeconfig --name faultlab`" in explain_refusal(401, {}, "context kind-faultlab")
    assert "kind" not in explain_refusal(401, {}, "context prod")


def test_the_contexts_namespace_is_the_default_and_else_faultlab(tmp_path: Path) -> None:
    file = write(tmp_path / "config", "one", current="one")
    assert connect(file, None).namespace == "faultlab"
    document = yaml.safe_load(file.read_text())
    document["contexts"][0]["context"]["namespace"] = "mine"
    file.write_text(yaml.safe_dump(document))
    assert connect(file, None).namespace == "mine"


@pytest.mark.parametrize(
    ("server", "no_proxy", "is_direct"),
    [
        ("192.0.2.7:8443", "a.test, 192.0.2.0/24", True),
        ("192.0.2.7:8443", "fd00::/8,198.51.100.0/24", False),
        ("[fd00::1]:8443", "192.0.2.0/24,fd00::/8", True),
        ("api.a.test:8443", "fd00::/8,.a.test", True),
        ("api.a.test", "*", True),
        ("api.a.test", "", False),
        ("127.0.0.1:8443", "", True),
    ],
)
def test_no_proxy_may_have_address_ranges(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, server: str, no_proxy: str, is_direct: bool
) -> None:
    monkeypatch.setenv("https_proxy", "proxy.test:3128")
    monkeypatch.setenv("no_proxy", no_proxy)
    context = KubeconfigFiles(write(tmp_path / "config", server, current=server)).select_context(None)
    assert choose_proxy(context) == (None if is_direct else "http://proxy.test:3128")
    with create_http_client(context) as client:
        assert bool(client._mounts) != is_direct


def _plugin(tmp_path: Path, version: str, script: str) -> Kube:
    """A cluster whose credentials come from a program beside the kubeconfig."""
    (tmp_path / "plugin").write_text(script)
    (tmp_path / "plugin").chmod(0o755)
    user = {"exec": {"apiVersion": f"client.authentication.k8s.io/{version}", "command": "./plugin"}}
    client = create_http_client(
        KubeconfigFiles(write(tmp_path / "config", "one", current="one", user=user)).select_context(None)
    )
    client._transport = httpx.MockTransport(
        lambda request: httpx.Response(200, json={"token": request.headers["Authorization"]})
    )
    client._mounts = {}
    return Kube(client, "ns", "context one")


@pytest.mark.parametrize("version", ["v1", "v1beta1"])
def test_an_exec_plugin_gives_the_token(tmp_path: Path, version: str) -> None:
    assert _plugin(tmp_path, version, PLUGIN).get("/x") == {"token": "Bearer secret"}
    asked = (tmp_path / "plugin.asked").read_text().strip()
    if version == "v1":
        assert json.loads(asked)["apiVersion"] == "client.authentication.k8s.io/v1"


@pytest.mark.parametrize(
    ("script", "expected"),
    [
        ("#!/bin/sh\necho log in first >&2\nexit 3", "with 3: log in first"),
        ("#!/bin/sh\necho {}", "no token"),
    ],
)
def test_an_exec_plugin_that_fails_is_a_sentence(tmp_path: Path, script: str, expected: str) -> None:
    with pytest.raises(CliError, match=rf"credentials.*context one.*{expected}"):
        _plugin(tmp_path, "v1", script).get("/x")


def test_an_exec_plugin_may_give_a_certificate_instead(tmp_path: Path) -> None:
    """The plugins of Teleport and Pinniped do this."""
    made = make_certificates([])
    made.write(tmp_path)
    key, name = ec.generate_private_key(ec.SECP256R1()), x509.Name([])
    today = datetime.now(UTC)
    own = (
        x509.CertificateBuilder(name, name, key.public_key(), x509.random_serial_number())
        .not_valid_before(today - timedelta(days=1))
        .not_valid_after(today + timedelta(days=1))
        .sign(key, hashes.SHA256())
    )
    pem = serialization.Encoding.PEM
    secret = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    status = {"clientCertificateData": own.public_bytes(pem).decode(), "clientKeyData": secret.decode()}
    (tmp_path / "said").write_text(json.dumps({"kind": "ExecCredential", "status": status}))
    plugin = {"exec": {"command": "sh", "args": ["-c", f"cd {tmp_path}; echo asked >> log; cat said"]}}
    context = create_ssl_context({"certificate-authority": str(tmp_path / "ca.crt")}, plugin)
    credential = create_credential_provider(plugin, dict, context)
    assert (credential().header, credential().header) == (None, None)
    assert (tmp_path / "log").read_text().split() == ["asked"]
    server = made.make_server_context(tmp_path)
    server.verify_mode = ssl.CERT_REQUIRED
    server.load_verify_locations(cadata=own.public_bytes(pem).decode())
    there, back = ssl.MemoryBIO(), ssl.MemoryBIO()
    client = context.wrap_bio(back, there, server_hostname="localhost")
    asked = server.wrap_bio(there, back, server_side=True)
    for side in (client, asked, client, asked):
        with contextlib.suppress(ssl.SSLWantReadError):
            side.do_handshake()
    assert asked.getpeercert(binary_form=True) == own.public_bytes(serialization.Encoding.DER)


def test_credentials_that_ran_out_are_had_anew(tmp_path: Path) -> None:
    """Whatever kind they are of: a run may last longer than a token."""
    plugin = tmp_path / "plugin"
    users: list[dict[str, Any]] = [
        {"token": "first"},
        {"tokenFile": "token"},
        {"exec": {"apiVersion": "client.authentication.k8s.io/v1", "command": "./plugin"}},
    ]
    for user in users:
        valid = "first"

        def renew(token: str, user: dict[str, Any] = user) -> None:
            (tmp_path / "token").write_text(token)
            plugin.write_text(PLUGIN.replace("secret", token))
            plugin.chmod(0o755)
            now = {"token": token} if "token" in user else user
            write(tmp_path / "config", "one", current="one", user=now)

        def answer(request: httpx.Request) -> httpx.Response:
            right = request.headers["Authorization"] == f"Bearer {valid}"  # noqa: B023
            return httpx.Response(200 if right else 401, json={})

        renew("first")
        client = create_http_client(KubeconfigFiles(tmp_path / "config").select_context(None))
        client._transport, client._mounts = httpx.MockTransport(answer), {}
        assert client.get("/x").status_code == 200
        valid = "second"
        assert client.get("/x").status_code == 401, f"{user}: nobody has a newer one yet"
        renew("second")
        assert client.get("/x").status_code == 200, user
