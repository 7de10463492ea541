"""`faultlab get` and `delete` against a server that answers from a table."""

import io
import json
from pathlib import Path
from typing import Any

import httpx
import pytest
import yaml
from rich.console import Console

from faultlab_cli.cluster.kube import Kube
from faultlab_cli.errors import CliError
from faultlab_cli.resources import objects

RESOURCES = {
    "resources": [
        {"name": name, "singularName": name[:-1], "kind": kind, "namespaced": True, "categories": ["all"]}
        for name, kind in (("pods", "Pod"), ("services", "Service"))
    ]
}
TABLE = {
    "metadata": {"resourceVersion": "7"},
    "columnDefinitions": [{"name": "Name"}, {"name": "Node", "priority": 1}],
    "rows": [{"cells": ["web-0", "n1"], "object": {"metadata": {"name": "web-0", "namespace": "shop"}}}],
}
POD = "/api/v1/namespaces/shop/pods/web-0"


class Server:
    """A server with one pod, whose successor appears as soon as it is deleted."""

    def __init__(self) -> None:
        self.asked: list[httpx.URL] = []
        self.uid = "first"

    def __call__(self, request: httpx.Request) -> httpx.Response:
        self.asked.append(request.url)
        path = request.url.path
        answers: dict[str, Any] = {"/api/v1": RESOURCES, "/apis": {"groups": []}}
        if path in answers:
            return httpx.Response(200, json=answers[path])
        if path.endswith("/pods/gone"):
            return httpx.Response(404, json={"kind": "Status", "reason": "NotFound", "message": "not found"})
        if path != POD:
            return httpx.Response(200, json=TABLE)
        pod = {"kind": "Pod", "metadata": {"name": "web-0", "uid": self.uid}}
        if request.method == "DELETE":
            self.uid = "second"
        return httpx.Response(200, json=pod)


@pytest.fixture
def server() -> Server:
    return Server()


@pytest.fixture
def kube(server: Server) -> Kube:
    return Kube(httpx.Client(transport=httpx.MockTransport(server), base_url="https://api"), "shop")


def printed(run: Any) -> str:
    out = io.StringIO()
    run(Console(file=out, width=80))
    return out.getvalue()


def test_objects_of_all_namespaces_are_shown_with_theirs(kube: Kube) -> None:
    text = printed(lambda c: objects.get(kube, c, ["pods"], namespace=None, output="table"))
    assert [line.split() for line in text.splitlines()] == [["NAMESPACE", "NAME"], ["shop", "web-0"]]
    text = printed(lambda c: objects.get(kube, c, ["pods"], namespace="shop", output="wide"))
    assert [line.split() for line in text.splitlines()] == [["NAME", "NODE"], ["web-0", "n1"]]


def test_a_label_selector_goes_to_the_server(kube: Kube, server: Server) -> None:
    printed(lambda c: objects.get(kube, c, ["pods"], namespace="shop", output="table", selector="app=web"))
    assert server.asked[-1].params["labelSelector"] == "app=web"


def test_a_successor_under_the_same_name_does_not_keep_the_deletion_waiting(kube: Kube) -> None:
    text = printed(lambda c: objects.delete(kube, c, ["pod", "web-0"], namespace="shop", wait_s=60))
    assert text == "pods/web-0 deleted\n"


def test_several_kinds_are_distinguished_by_their_names(kube: Kube) -> None:
    for words in (["pods,services"], ["all"]):
        text = printed(lambda c, words=words: objects.get(kube, c, words, namespace="shop", output="table"))
        assert text.split() == ["NAME", "pod/web-0", "NAME", "service/web-0"]


def test_several_objects_are_one_list(kube: Kube) -> None:
    words = ["pod/web-0", "pod/web-0"]
    text = printed(lambda c: objects.get(kube, c, words, namespace="shop", output="json"))
    assert json.loads(text)["kind"] == "List"
    assert [resource["metadata"]["name"] for resource in json.loads(text)["items"]] == ["web-0", "web-0"]


def test_what_manifests_describe_is_deleted_from_the_last_to_the_first(
    kube: Kube, server: Server, tmp_path: Path
) -> None:
    manifest = "apiVersion: v1\nkind: Pod\nmetadata: {name: %s}\n"
    (tmp_path / "a.yaml").write_text("---\n".join(manifest % name for name in ("web-0", "gone", "left")))

    def skips(document: dict[str, Any]) -> bool:
        return document["metadata"]["name"] == "left"

    with pytest.raises(CliError, match=r"no Pod gone.*shop"):
        printed(
            lambda c: objects.delete_files(kube, c, [str(tmp_path)], namespace="shop", wait_s=5, skips=skips)
        )
    paths = [url.path.rpartition("/")[2] for url in server.asked if "/pods/" in url.path]
    assert paths[0] == "gone"
    assert server.uid == "second"


def test_a_deletion_needs_a_name(kube: Kube) -> None:
    with pytest.raises(CliError, match="which one"):
        printed(lambda c: objects.delete(kube, c, ["pod"], namespace="shop", wait_s=0))


def test_a_kind_without_a_name_is_described_whole_and_secrets_by_their_sizes(
    capsys: pytest.CaptureFixture[str],
) -> None:
    def answer(request: httpx.Request) -> httpx.Response:
        name = request.url.path.rpartition("/")[2]
        answers = {
            "v1": {"resources": [{"name": "secrets", "kind": "Secret", "namespaced": True}]},
            "secrets": {"items": [{"metadata": {"name": "first"}}, {"metadata": {"name": "second"}}]},
            "events": {"items": []},
        }
        secret = {"kind": "Secret", "metadata": {"name": name}, "data": {"key": "c2VzYW1l"}}
        return httpx.Response(200, json=answers.get(name, secret))

    kube = Kube(httpx.Client(transport=httpx.MockTransport(answer), base_url="https://api"), "shop")
    objects.describe(kube, Console(), ["secrets"], namespace="shop")
    described = list(yaml.safe_load_all(capsys.readouterr().out))
    assert [(secret["metadata"]["name"], secret["data"]) for secret in described] == [
        ("first", {"key": "6 bytes"}),
        ("second", {"key": "6 bytes"}),
    ]


@pytest.mark.parametrize(
    ("words", "expected"),
    [
        (["pod/"], "is not KIND/NAME"),
        (["pod", "service/web"], "is not KIND/NAME"),
        ([","], "no resource is named"),
        (["pots"], "there is no resource 'pots'"),
    ],
)
def test_words_that_point_at_nothing_say_what_to_write(kube: Kube, words: list[str], expected: str) -> None:
    with pytest.raises(CliError, match=expected):
        objects.describe(kube, Console(file=io.StringIO()), words, namespace="shop")
