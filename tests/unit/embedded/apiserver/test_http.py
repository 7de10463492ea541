"""The HTTP face: who gets in, what there is, how things fail; objects and their subresources."""

import asyncio
from datetime import UTC, datetime, timedelta
from typing import Any

import aiohttp
import pytest

from tests.support.sentences import assert_mentions

CONFIGS = "/api/v1/namespaces/default/configmaps"
POD = {
    "metadata": {"name": "p"},
    "spec": {"containers": [{"name": "c", "image": "i"}]},
}


@pytest.fixture
def pod(api: Any) -> Any:
    return api.registry.create("pods", POD)


# Who gets in


@pytest.mark.parametrize("header", ["", "Bearer wrong", "Basic YTpi", "Bearer ", "Bearer"])
async def test_without_a_valid_token_there_is_401(api: Any, header: str) -> None:
    status, answer = await api.call("GET", "/api/v1/pods", headers={"Authorization": header})
    assert (status, answer["reason"], answer["kind"]) == (401, "Unauthorized", "Status")


async def test_the_scheme_is_read_without_case(api: Any) -> None:
    token = api.http.headers["Authorization"].split()[1]
    assert (await api.call("GET", "/api/v1/pods", headers={"Authorization": f"bearer {token}"}))[0] == 200


@pytest.mark.parametrize("path", ["/healthz", "/readyz", "/livez", "/version"])
async def test_health_and_version_need_no_token(api: Any, path: str) -> None:
    assert (await api.call("GET", path, headers={"Authorization": ""}))[0] == 200


# Discovery


async def test_a_request_for_endpoints_gets_a_warning_about_slices(api: Any) -> None:
    async with api.http.get(f"{api.url}/api/v1/endpoints") as answer:
        assert "EndpointSlice" in answer.headers["Warning"]
    async with api.http.get(f"{api.url}/api/v1/pods") as answer:
        assert "Warning" not in answer.headers


async def test_openapi_names_each_kind_and_its_patch_takes_field_validation(api: Any) -> None:
    index = await api.ok("GET", "/openapi/v3")
    assert {"api/v1", "apis/apps/v1"} <= set(index["paths"])
    for path in index["paths"].values():
        document = await api.ok("GET", path["serverRelativeURL"])
        text = str(document)
        for name in {part.split("'")[0] for part in text.split("#/components/schemas/")[1:]}:
            assert name in document["components"]["schemas"], name
    document = await api.ok("GET", "/openapi/v3/apis/apps/v1")
    patch = document["paths"]["/apis/apps/v1/namespaces/{namespace}/statefulsets/{name}"]["patch"]
    assert patch["x-kubernetes-group-version-kind"] == {
        "group": "apps",
        "kind": "StatefulSet",
        "version": "v1",
    }
    assert "fieldValidation" in [parameter["name"] for parameter in patch["parameters"]]
    containers = document["components"]["schemas"]["io.k8s.api.core.v1.PodSpec"]["properties"]["containers"]
    assert containers["x-kubernetes-patch-merge-key"] == "name"


# How things fail


@pytest.mark.parametrize(
    ("method", "path", "code"),
    [
        ("GET", "/api/v1/namespaces/default/pods/none", 404),
        ("GET", "/api/v1/namespaces/default/unicorns", 404),
        ("GET", "/apis/apps/v2/statefulsets", 404),
        ("GET", "/api/v1/pods/p", 404),
        ("GET", "/api/v1/namespaces/default/configmaps/c/status", 404),
        ("PUT", CONFIGS, 405),
        ("POST", f"{CONFIGS}/c", 405),
        ("PUT", "/api/v1/namespaces/default/pods/p/exec", 405),
    ],
)
async def test_what_is_not_there_is_a_status(api: Any, method: str, path: str, code: int) -> None:
    status, answer = await api.call(method, path)
    assert (status, answer["code"], answer["kind"]) == (code, code, "Status")
    assert answer["message"]


async def test_bodies_and_answers_in_other_formats_are_415_and_406(api: Any) -> None:
    headers = {"Content-Type": "application/vnd.kubernetes.protobuf"}
    unknown = b"k8s\x00\x0a\x0a\x0a\x02v1\x12\x04Lamp"
    status, answer = await api.call("POST", CONFIGS, unknown, headers=headers)
    assert (status, answer["reason"]) == (415, "UnsupportedMediaType")
    assert_mentions(answer["message"], "Lamp", "protobuf")
    status, answer = await api.call("GET", CONFIGS, headers={"Accept": headers["Content-Type"]})
    assert (status, answer["reason"]) == (406, "NotAcceptable")
    both = {"Accept": "application/vnd.kubernetes.protobuf,application/json"}
    assert (await api.call("GET", CONFIGS, headers=both))[0] == 200


@pytest.mark.parametrize(
    ("body", "says"),
    [
        ("{", "json parse error: unexpected end of JSON input"),
        ("[]", "must be of type ConfigMap"),
        ('{"kind":"Secret","apiVersion":"v1"}', "cannot be handled as a ConfigMap"),
        ('{"metadata":{"name":"c","namespace":"other"}}', "does not match the namespace"),
        ('{"metadata":3}', "metadata"),
        ('{"metadata":{"name":3}}', "metadata.name"),
        ('{"metadata":{"name":"c","labels":"x"}}', "metadata.labels"),
    ],
)
async def test_a_body_that_makes_no_sense_is_400(api: Any, body: str, says: str) -> None:
    headers = {"Content-Type": "application/json"}
    status, answer = await api.call("POST", CONFIGS, body, headers=headers)
    assert (status, answer["reason"]) == (400, "BadRequest")
    assert says in answer["message"]


@pytest.mark.parametrize(
    "query",
    ["labelSelector=a%20b%20c", "fieldSelector=x", "limit=x", "continue=%21"],
)
async def test_parameters_that_make_no_sense_are_400(api: Any, query: str) -> None:
    status, answer = await api.call("GET", f"{CONFIGS}?{query}")
    assert (status, answer["reason"]) == (400, "BadRequest"), answer


@pytest.mark.parametrize(
    ("method", "query", "says"),
    [
        ("POST", "dryRun=Some", 'CreateOptions.meta.k8s.io "" is invalid: dryRun: Unsupported value'),
        ("POST", "fieldValidation=Some", 'supported values: "", "Ignore", "Strict", "Warn"'),
        ("DELETE", "dryRun=Some", "DeleteOptions.meta.k8s.io"),
    ],
)
async def test_options_that_make_no_sense_are_422(api: Any, method: str, query: str, says: str) -> None:
    status, answer = await api.call(method, f"{CONFIGS}?{query}", {"metadata": {"name": "c"}})
    assert (status, answer["reason"]) == (422, "Invalid"), answer
    assert says in answer["message"]


async def test_a_body_that_is_too_large_is_413(serve: Any) -> None:
    api = await serve(max_body_bytes=1000)
    status, answer = await api.call("POST", CONFIGS, {"metadata": {"name": "c"}, "data": {"a": "x" * 2000}})
    assert (status, answer["kind"]) == (413, "Status")


# Objects


# Subresources


async def test_an_eviction_respects_the_budget(api: Any) -> None:
    for name, ready in (("p", "True"), ("q", "True"), ("unready", "False")):
        api.registry.create("pods", {**POD, "metadata": {"name": name, "labels": {"a": "b"}}})
        running = {"phase": "Running", "conditions": [{"type": "Ready", "status": ready}]}
        api.registry.patch("pods", "default", name, {"status": running}, subresource="status")
    budget = {"metadata": {"name": "b"}, "spec": {"minAvailable": 1, "selector": {"matchLabels": {"a": "b"}}}}
    api.registry.create("poddisruptionbudgets.policy", budget)
    status = {"status": {"disruptionsAllowed": 1, "currentHealthy": 2, "desiredHealthy": 1}}
    api.registry.patch("poddisruptionbudgets.policy", "default", "b", status, subresource="status")
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "p"}}
    assert (await api.call("POST", "/api/v1/namespaces/default/pods/p/eviction", eviction))[0] == 201
    assert api.registry.find("pods", "default", "p") is None
    code, answer = await api.call("POST", "/api/v1/namespaces/default/pods/q/eviction", eviction)
    assert (code, answer["message"]) == (400, "name in URL does not match name in Eviction object")
    eviction["metadata"] = {"name": "q"}
    code, answer = await api.call("POST", "/api/v1/namespaces/default/pods/q/eviction", eviction)
    assert (code, answer["reason"]) == (429, "TooManyRequests")
    assert "disruption budget" in answer["message"]
    cause = answer["details"]["causes"][0]["message"]
    assert cause == "The disruption budget b needs 1 healthy pods and has 2 currently"

    # An unready pod needs no allowance, but by default it stays while too few are healthy.
    path, eviction["metadata"] = "/api/v1/namespaces/default/pods/unready/eviction", {"name": "unready"}
    budget_key = ("poddisruptionbudgets.policy", "default", "b")
    api.registry.patch(*budget_key, {"status": {"currentHealthy": 0}}, subresource="status")
    assert (await api.call("POST", path, eviction))[0] == 429
    api.registry.patch(*budget_key, {"spec": {"unhealthyPodEvictionPolicy": "AlwaysAllow"}})
    assert (await api.call("POST", path, eviction))[0] == 201


async def test_only_an_eviction_that_happens_takes_from_the_budget(api: Any) -> None:
    budgets, path = "poddisruptionbudgets.policy", "/api/v1/namespaces/default/pods/p/eviction"
    spec = {**POD["spec"], "nodeName": "n"}
    pod = api.registry.create("pods", {**POD, "metadata": {"name": "p"}, "spec": spec})
    running = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
    api.registry.patch("pods", "default", "p", {"status": running}, subresource="status")
    for name in ("b", "second"):
        api.registry.create(
            budgets, {"metadata": {"name": name}, "spec": {"minAvailable": 1, "selector": {}}}
        )
    api.registry.patch(budgets, "default", "b", {"status": {"disruptionsAllowed": 1}}, subresource="status")

    async def evict(query: str = "", **options: Any) -> tuple[int, int, int | None]:
        body = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "p"}}
        code, _ = await api.call("POST", path + query, {**body, "deleteOptions": options})
        left = api.registry.get(budgets, "default", "b")["status"]["disruptionsAllowed"]
        return (
            code,
            left,
            api.registry.get("pods", "default", "p")["metadata"].get("deletionGracePeriodSeconds"),
        )

    assert await evict() == (500, 1, None), "two budgets select it"
    api.registry.delete(budgets, "default", "second")
    assert await evict(preconditions={"uid": "another"}) == (409, 1, None)
    assert await evict(dryRun=["All"]) == await evict("?dryRun=All") == (201, 1, None)
    assert await evict(preconditions={"uid": pod["metadata"]["uid"]}, gracePeriodSeconds=7) == (201, 0, 7)
    assert await evict() == (201, 0, 7), "a pod that is going needs no allowance"


@pytest.mark.usefixtures("pod")
async def test_logs_follow_and_are_cut(api: Any) -> None:
    api.node.lines["p"] = [b"one\n", b"two\n"]
    path = "/api/v1/namespaces/default/pods/p/log"
    assert await api.ok("GET", path) == "one\ntwo\n"
    assert await api.ok("GET", f"{path}?tailLines=1&timestamps=true") == "2026-01-01T00:00:00Z two\n"
    assert await api.ok("GET", f"{path}?limitBytes=5") == "one\nt"
    status, answer = await api.call("GET", f"{path}?previous=true")
    assert (status, answer["reason"]) == (400, "BadRequest")
    status, answer = await api.call("GET", f"{path}?container=x")
    assert "container x is not valid for pod p" in answer["message"]
    async with api.http.get(f"{api.url}{path}?follow=true") as following:
        assert await following.content.readline() == b"one\n"
        assert await following.content.readline() == b"two\n"
        api.node.more.set()
        assert await following.content.read() == b"and more\n"


@pytest.mark.usefixtures("pod")
async def test_logs_begin_where_they_are_asked_to(api: Any) -> None:
    path = "/api/v1/namespaces/default/pods/p/log"
    await api.ok("GET", path)
    assert api.node.since is None
    await api.ok("GET", f"{path}?sinceTime=2026-01-01T01:00:00%2B01:00")
    assert api.node.since == datetime(2026, 1, 1, tzinfo=UTC)
    before = datetime.now(UTC)
    await api.ok("GET", f"{path}?sinceSeconds=60")
    assert before <= api.node.since + timedelta(seconds=60) <= datetime.now(UTC)
    for query in ("sinceTime=yesterday", "sinceSeconds=0", "sinceSeconds=1&sinceTime=2026-01-01T00:00:00Z"):
        code, answer = await api.call("GET", f"{path}?{query}")
        assert (code, answer["reason"]) == (400, "BadRequest"), query


async def test_the_namespaces_that_kubernetes_needs_stay(api: Any) -> None:
    code, answer = await api.call("DELETE", "/api/v1/namespaces/default")
    assert (code, answer["reason"]) == (403, "Forbidden")
    assert "may not be deleted" in answer["message"]
    assert (await api.ok("GET", "/api/v1/namespaces/default"))["status"]["phase"] == "Active"


@pytest.mark.usefixtures("api")
async def test_reviews_are_answered(api: Any) -> None:
    review = {"spec": {"resourceAttributes": {"verb": "get", "resource": "pods"}}}
    path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
    assert (await api.ok("POST", path, review))["status"]["allowed"] is True
    token = api.http.headers["Authorization"].split()[1]
    reviewed = await api.ok("POST", "/apis/authentication.k8s.io/v1/tokenreviews", {"spec": {"token": token}})
    assert reviewed["status"]["user"]["username"] == "admin"


# Safety


@pytest.mark.slow
async def test_concurrent_writers_lose_no_update(api: Any) -> None:
    await api.ok("POST", CONFIGS, {"metadata": {"name": "c"}, "data": {"n": "0"}})

    async def add_one() -> None:
        while True:
            found = await api.ok("GET", f"{CONFIGS}/c")
            found["data"]["n"] = str(int(found["data"]["n"]) + 1)
            status, _ = await api.call("PUT", f"{CONFIGS}/c", found)
            if status == 200:
                return
            assert status == 409

    await asyncio.gather(*(add_one() for _ in range(20)))
    assert (await api.ok("GET", f"{CONFIGS}/c"))["data"] == {"n": "20"}


async def test_the_certificate_is_for_loopback_and_the_service_name(api: Any) -> None:
    import ssl

    trust = ssl.create_default_context(cafile=str(api.ca))
    connector = aiohttp.TCPConnector(ssl=trust)
    async with aiohttp.ClientSession(connector=connector) as client:
        url = api.url.replace("127.0.0.1", "localhost")
        async with client.get(f"{url}/healthz", server_hostname="kubernetes.default.svc") as answer:
            assert answer.status == 200
    assert api.kubeconfig.stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("path", ["/api/v1/pods", "/api/v1/configmaps"])
@pytest.mark.parametrize("method", ["POST", "DELETE"])
async def test_nothing_is_written_across_namespaces(api: Any, method: str, path: str) -> None:
    status, answer = await api.call(method, path, {"metadata": {"name": "x"}})
    assert (status, answer["reason"]) == (405, "MethodNotAllowed")


@pytest.mark.parametrize(
    ("body", "media", "says"),
    [
        ("a: &x [1]\nb: *x\n", "application/yaml", "aliases"),
        ("a: .inf", "application/yaml", "not a finite number"),
        ("a: !!bool maybe", "application/yaml", "maybe"),
        ("a: " + "[" * 200, "application/yaml", "more than 128 levels"),
        ('{"a":' * 129 + "1" + "}" * 129, "application/json", "more than 128 levels"),
        ("a: [", "application/yaml", "must be of type ConfigMap): yaml"),
        ('{"a":' * 5000 + "1" + "}" * 5000, "application/json", ""),
        ("[" * 200_000, "application/json", ""),
    ],
)
async def test_a_body_made_to_hurt_is_400(api: Any, body: str, media: str, says: str) -> None:
    status, answer = await api.call("POST", CONFIGS, body, headers={"Content-Type": media})
    assert (status, answer["kind"]) == (400, "Status"), answer
    assert says in answer["message"]
    assert (await api.call("GET", CONFIGS))[0] == 200


async def test_only_openapi_v3_is_offered(api: Any) -> None:
    status, answer = await api.call("GET", "/openapi/v2")
    assert status == 406
    assert "kubectl 1.27" in answer["message"]


async def test_a_reader_of_a_silent_log_who_leaves_is_noticed(
    api: Any, pod: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    del pod
    monkeypatch.setattr("faultlab_embedded.apiserver.streams.LIVENESS_CHECK_S", 0.02)
    closed = asyncio.Event()

    async def silent(*_: Any, **__: Any) -> Any:
        try:
            yield b"first\n"
            await asyncio.Event().wait()
        finally:
            closed.set()

    api.node.stream_logs = silent
    answer = await api.http.get(f"{api.url}/api/v1/namespaces/default/pods/p/log?follow=true")
    assert await answer.content.readline() == b"first\n"
    answer.close()
    await asyncio.wait_for(closed.wait(), 10)


async def test_a_huge_quantity_is_400(api: Any) -> None:
    claim = {"metadata": {"name": "a"}, "spec": {"resources": {"requests": {"storage": "1e30"}}}}
    status, answer = await api.call("POST", "/api/v1/namespaces/default/persistentvolumeclaims", claim)
    assert status == 400
    assert "less than 10E" in answer["message"]
