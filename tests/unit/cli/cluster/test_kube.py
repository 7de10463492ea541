"""The small client: discovery by any name, refusals as sentences, apply that tells what it did."""

import json
from pathlib import Path
from typing import Any

import httpx
import pytest

from faultlab_cli.cluster.kube import ApiError, Kube, build_pod_proxy_path
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import read_manifests
from faultlab_cli.resources import objects
from faultlab_cli.terminal.plain import PlainPrinter

DISCOVERY: dict[str, Any] = {
    "/api/v1": {"resources": [{"name": "pods", "singularName": "pod", "kind": "Pod", "namespaced": True}]},
    "/apis": {"groups": [{"name": "faultlab.dev", "preferredVersion": {"version": "v1alpha1"}}]},
    "/apis/faultlab.dev/v1alpha1": {
        "resources": [
            {
                "name": "raftclusters",
                "singularName": "raftcluster",
                "kind": "RaftCluster",
                "namespaced": True,
                "shortNames": ["raft", "rafts"],
            },
            {"name": "raftclusters/status", "singularName": "", "kind": "RaftCluster", "namespaced": True},
        ]
    },
}


class Server:
    """Answers discovery, and one object with optimistic versions."""

    def __init__(self) -> None:
        self.stored: dict[str, Any] | None = None
        self.version = 0

    def __call__(self, request: httpx.Request) -> httpx.Response:
        path = request.url.path
        if path in DISCOVERY:
            return httpx.Response(200, json=DISCOVERY[path])
        if request.method == "PATCH":
            assert request.url.params["fieldValidation"] == "Strict", "unknown fields would be dropped unseen"
            wanted = json.loads(request.content)
            if self.stored is None or self.stored["spec"] != wanted["spec"]:
                self.version += 1
            self.stored = {**wanted, "metadata": {**wanted["metadata"], "resourceVersion": str(self.version)}}
            return httpx.Response(200, json=self.stored)
        if request.method == "GET" and self.stored is not None:
            return httpx.Response(200, json=self.stored)
        return httpx.Response(
            404, json={"kind": "Status", "message": f"{path} not found", "reason": "NotFound"}
        )


@pytest.fixture
def server() -> Server:
    return Server()


@pytest.fixture
def kube(server: Server) -> Kube:
    return Kube(httpx.Client(transport=httpx.MockTransport(server), base_url="https://test"), "default")


@pytest.mark.parametrize(
    "name", ["raft", "rafts", "RaftCluster", "raftclusters", "raftclusters.faultlab.dev"]
)
def test_a_kind_is_found_by_every_name_it_has(kube: Kube, name: str) -> None:
    assert (
        kube.find_resource(name).build_path("ns", "demo")
        == "/apis/faultlab.dev/v1alpha1/namespaces/ns/raftclusters/demo"
    )


def test_an_unknown_kind_is_answered_with_those_that_exist(kube: Kube) -> None:
    with pytest.raises(CliError, match="pods, raftclusters"):
        kube.find_resource("zebras")


def test_apply_distinguishes_created_configured_and_unchanged(kube: Kube) -> None:
    manifest = {
        "apiVersion": "faultlab.dev/v1alpha1",
        "kind": "RaftCluster",
        "metadata": {"name": "demo"},
        "spec": {"replicas": 3},
    }
    outcomes = [kube.apply(manifest)[1], kube.apply(manifest)[1]]
    outcomes.append(kube.apply({**manifest, "spec": {"replicas": 5}})[1])
    assert outcomes == ["created", "unchanged", "configured"]


def test_what_was_applied_is_given_back_as_the_server_has_it(kube: Kube, tmp_path: Path) -> None:
    file = tmp_path / "demo.yaml"
    file.write_text(
        "{apiVersion: faultlab.dev/v1alpha1, kind: RaftCluster, metadata: {name: demo}, spec: {}}"
    )
    found = objects.apply(kube, PlainPrinter(), list(read_manifests(str(file))), namespace="ns")
    assert found["kind"] == "List"
    assert [resource["metadata"]["resourceVersion"] for resource in found["items"]] == ["1"]


def test_a_manifest_of_an_unknown_kind_names_the_missing_crds(kube: Kube) -> None:
    with pytest.raises(CliError, match="CRDs"):
        kube.apply({"apiVersion": "faultlab.dev/v9", "kind": "Nope", "metadata": {"name": "x"}})


def test_a_refusal_carries_the_servers_own_message(kube: Kube) -> None:
    with pytest.raises(ApiError, match="not found") as refused:
        kube.get("/api/v1/namespaces/default/pods/none")
    assert (refused.value.http_status, refused.value.reason) == (404, "NotFound")


def test_a_server_that_is_not_there_is_a_sentence_not_a_traceback() -> None:
    def refuse(request: httpx.Request) -> httpx.Response:
        raise httpx.ConnectError("refused", request=request)

    client = httpx.Client(transport=httpx.MockTransport(refuse), base_url="https://test")
    with pytest.raises(CliError, match="does not answer"):
        Kube(client, "default").get("/api/v1")


@pytest.mark.parametrize(
    ("retry_after", "refusals", "waits", "succeeds"),
    [("2", 2, [2, 2], True), ("600", 99, [10] * 10, False), ("", 1, [], False), ("-1", 1, [], False)],
)
def test_a_429_is_retried_after_the_time_that_it_names(
    monkeypatch: pytest.MonkeyPatch, retry_after: str, refusals: int, waits: list[int], succeeds: bool
) -> None:
    slept: list[int] = []
    monkeypatch.setattr("faultlab_cli.cluster.kube.time.sleep", slept.append)

    def answer(request: httpx.Request) -> httpx.Response:
        code = 429 if len(slept) < refusals else 200
        return httpx.Response(code, headers={"Retry-After": retry_after}, content=request.content)

    kube = Kube(httpx.Client(transport=httpx.MockTransport(answer), base_url="https://test"), "default")
    if succeeds:
        assert kube.request("POST", "/api/v1/pods", json={"a": 1}).json() == {"a": 1}
    else:
        with pytest.raises(ApiError):
            kube.get("/api/v1/pods")
    assert slept == waits


@pytest.mark.parametrize("answer", [{}, [], "ok"])
def test_json_that_is_no_list_of_objects_is_a_sentence_too(answer: object) -> None:
    transport = httpx.MockTransport(lambda _: httpx.Response(200, json=answer))
    with pytest.raises(CliError, match="is it an API server"):
        Kube(httpx.Client(transport=transport, base_url="https://test"), "default").list_objects(
            "/api/v1/pods"
        )


def test_a_pods_port_is_reached_through_the_api_server() -> None:
    assert (
        build_pod_proxy_path("ns", "demo-load", 8089, "/x")
        == "/api/v1/namespaces/ns/pods/demo-load:8089/proxy/x"
    )
