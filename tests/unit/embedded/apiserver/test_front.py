"""The world's pages: they lead to the front, and to no other pod."""

from collections.abc import AsyncIterator
from typing import Any

import pytest
from aiohttp import web
from aiohttp.test_utils import TestClient, TestServer

from faultlab_embedded.world.pages import build_pages


@pytest.fixture
async def pod() -> AsyncIterator[int]:
    """The port of a program that says what it was asked."""

    async def say(request: web.Request) -> web.Response:
        if request.path == "/stream":
            stream = web.Response(text="data: 1\n\n", content_type="text/event-stream")
            stream.enable_chunked_encoding()
            return stream
        body = await request.text()
        return web.json_response(
            [request.method, request.path_qs, body, request.headers.get("X-Forwarded-Host")]
        )

    app = web.Application()
    app.router.add_route("*", "/{any:.*}", say)
    async with TestServer(app, host="127.0.0.1") as server:
        assert server.port is not None
        yield server.port


@pytest.fixture
async def pages(api: Any, pod: int) -> AsyncIterator[TestClient[Any, Any]]:
    container = {"name": "c", "image": "i", "ports": [{"containerPort": 8080, "name": "web"}]}
    api.registry.create("pods", {"metadata": {"name": "p"}, "spec": {"containers": [container]}})
    api.registry.patch("pods", "default", "p", {"status": {"phase": "Running"}}, subresource="status")
    app = build_pages(api.registry, api.node, f"default/p:{pod}")
    async with TestClient(TestServer(app, host="127.0.0.1")) as client:
        yield client


async def test_all_short_paths_are_the_fronts(api: Any, pages: TestClient[Any, Any]) -> None:
    api.node.reachable.add("p")
    here = f"127.0.0.1:{pages.port}"
    assert await (await pages.get("/")).json() == ["GET", "/", "", here]
    assert await (await pages.get("/v1/a%20b?x=1")).json() == ["GET", "/v1/a%20b?x=1", "", here]
    assert await (await pages.post("/v1/x", data="do")).json() == ["POST", "/v1/x", "do", here]


async def test_a_browser_is_told_to_try_again_while_the_front_is_away(
    api: Any, pages: TestClient[Any, Any]
) -> None:
    unreachable = await pages.get("/", headers={"Accept": "text/html"})
    assert (unreachable.status, "reload" in await unreachable.text()) == (503, True)
    api.registry.delete("pods", "default", "p")
    assert (await pages.get("/v1/lab")).status == 503


@pytest.mark.usefixtures("pages")
@pytest.mark.parametrize("is_stopping", [False, True])
async def test_a_stream_ends_with_an_event_only_if_the_world_stops(
    api: Any, pod: int, is_stopping: bool
) -> None:
    api.node.reachable.add("p")
    app = build_pages(api.registry, api.node, f"default/p:{pod}", lambda: is_stopping)
    async with TestClient(TestServer(app, host="127.0.0.1")) as client:
        assert ("event: stopped" in await (await client.get("/stream")).text()) == is_stopping
        assert await (await client.get("/")).json()


async def test_the_api_is_not_reached_by_it(api: Any, pages: TestClient[Any, Any]) -> None:
    api.node.reachable.add("p")
    for path in ("/api/v1/namespaces/default/secrets", "/apis/apps/v1/deployments", "/api/"):
        assert (await pages.get(path)).status == 404


async def test_other_sites_do_not_reach_it(api: Any, pages: TestClient[Any, Any]) -> None:
    api.node.reachable.add("p")
    for headers in ({"Host": "evil.example"}, {"Origin": "http://evil.example"}):
        assert (await pages.post("/v1/lab/actions", headers=headers)).status == 403
        assert (await pages.get("/", headers=headers)).status == 403


async def test_no_other_pod_and_no_service_is_reached(
    api: Any, pod: int, pages: TestClient[Any, Any]
) -> None:
    api.registry.create("namespaces", {"metadata": {"name": "private"}})
    for namespace, name in (("default", "web"), ("private", "p")):
        metadata = {"name": name, "namespace": namespace}
        api.registry.create(
            "pods", {"metadata": metadata, "spec": {"containers": [{"name": "c", "image": "i"}]}}
        )
    api.node.reachable.update(("p", "web"))
    assert (await pages.post(f"/api/v1/namespaces/default/pods/p:{pod}/proxy/")).status == 200
    for target in ("default/pods/web", "private/pods/p", "default/services/p"):
        assert (await pages.post(f"/api/v1/namespaces/{target}:{pod}/proxy/")).status == 403
