"""The link to the lab's page."""

import sys
from contextlib import suppress
from typing import Any
from unittest.mock import Mock

import pytest
import typer

from faultlab_cli.cluster.operator_pod import OperatorPod
from faultlab_cli.cluster.page import get_page_url
from faultlab_cli.commands.embedded import status, up
from faultlab_cli.errors import CliError
from faultlab_cli.terminal.documents import Output
from faultlab_operator.kube.shared_key import build_key_secret, extract_key_text

from tests.unit.cli.cli_cluster import Cluster, operator, proxied, refusal

SECRET = "/api/v1/namespaces/faultlab-system/secrets/faultlab-token"


@pytest.fixture
def cluster() -> Cluster:
    cluster = Cluster()
    cluster.has_pods(operator())
    cluster.answers[proxied("v1/lab")] = {"type": "lab", "atMs": 1, "page": "http://localhost:8080/"}
    return cluster


def page(cluster: Cluster) -> str | None:
    kube = cluster.kube()
    return get_page_url(OperatorPod(kube))


def test_it_has_the_token_that_the_operator_expects(cluster: Cluster) -> None:
    secret = build_key_secret({"name": "faultlab-token"})
    cluster.answers[SECRET] = secret
    key = extract_key_text(secret)
    assert key is not None
    assert page(cluster) == f"http://localhost:8080/#token={key}"


def test_an_account_that_may_not_read_the_token_learns_that_before_it_creates_anything(
    cluster: Cluster,
) -> None:
    cluster.answers[SECRET] = refusal(403, "Forbidden", "no")
    with pytest.raises(CliError, match="Secret faultlab-token"):
        OperatorPod(cluster.kube()).await_ready(print)


@pytest.mark.parametrize("reply", [None, {"type": "lab", "atMs": 1}, {"runs": []}])
def test_an_operator_that_does_not_know_its_page_is_not_an_error(cluster: Cluster, reply: Any) -> None:
    cluster.answers[proxied("v1/lab")] = reply
    assert page(cluster) is None


@pytest.mark.parametrize("command", [up, status])
@pytest.mark.parametrize(
    ("is_terminal", "ci", "output", "printed"),
    [
        (True, "", Output.table, True),
        (True, "true", Output.table, False),
        (False, "", Output.table, False),
        (False, "true", Output.json, True),
    ],
)
def test_the_token_is_not_printed_into_a_log(monkeypatch, capsys, command, is_terminal, ci, output, printed):
    world = Mock(kubeconfig="kubeconfig", api_url="API", pid=1, started_at="now")
    monkeypatch.setenv("CI", ci)
    monkeypatch.setattr(sys.stdout, "isatty", lambda: is_terminal)
    monkeypatch.setattr("faultlab_cli.world.lab.start", lambda **_: world)
    monkeypatch.setattr("faultlab_cli.world.lab.find_running", lambda: world)
    monkeypatch.setattr(
        "faultlab_cli.cluster.page.get_embedded_page_url", lambda *_: "http://here/#token=abc"
    )
    with suppress(typer.Exit):
        command(output)
    text = capsys.readouterr().out
    assert "http://here/" in text
    assert ("token=abc" in text) is printed
