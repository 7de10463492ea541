"""The operator outlives its tokens: kopf's watches and the operator's own client take the newer one."""

import asyncio
import json
import re
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, Mock

import kopf
import pytest
from aiohttp import web

from faultlab_embedded.apiserver.credentials import make_certificates
from faultlab_kube.credentials import Credential
from faultlab_kube.kubeconfig import KubeContext, build_service_account_context
from faultlab_operator import handlers
from faultlab_operator.core import Cache
from faultlab_operator.errors import LeadershipLost, Unavailable
from faultlab_operator.kinds import RESOURCES, WATCHED
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.kube.connection import KubeConnection, find_connection

from tests.support.polling import MAX_WAIT_S, until


class ApiServer:
    """Knows the kinds, has no object, and ends each watch at once; `valid` are the tokens that it takes."""

    def __init__(self) -> None:
        self.valid = {"first"}
        self.watches: list[str] = []
        """The tokens of the watches that it served."""
        self.refused = 0
        self.address = ""
        self.impersonated: set[tuple[str, ...]] = set()

    async def answer(self, request: web.Request) -> web.StreamResponse:
        self.impersonated.add(tuple(v for k, v in request.headers.items() if k.startswith("Impersonate-")))
        token = request.headers.get("Authorization", "").removeprefix("Bearer ")
        if token not in self.valid:
            self.refused += 1
            return web.json_response({"kind": "Status", "code": 401, "reason": "Unauthorized"}, status=401)
        if request.query.get("watch"):
            self.watches.append(token)
            response = web.StreamResponse()
            await response.prepare(request)
            await asyncio.sleep(0.05)
            return response
        return web.json_response(
            _discovery(request.path) or {"metadata": {"resourceVersion": "1"}, "items": []}
        )


def _discovery(path: str) -> dict[str, Any] | None:
    by_version: dict[str, list[dict[str, Any]]] = {"apiextensions.k8s.io/v1": []}
    for kind in WATCHED:
        info = RESOURCES[kind]
        described = {
            "name": info.plural,
            "kind": kind,
            "namespaced": info.namespaced,
            "verbs": ["list", "watch"],
        }
        by_version.setdefault(info.api_version, []).append({"singularName": "", **described})
    if path == "/api":
        return {"versions": ["v1"]}
    if path == "/apis":
        groups = [api_version.split("/") for api_version in by_version if "/" in api_version]
        served = [(group, {"version": version}) for group, version in groups]
        return {"groups": [{"name": g, "versions": [v], "preferredVersion": v} for g, v in served]}
    found = re.fullmatch("/apis?/(.+)", path)
    return {"resources": by_version[found[1]]} if found and found[1] in by_version else None


@pytest.fixture
async def api(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[ApiServer]:
    monkeypatch.setattr(handlers, "LOGIN_RETRY_S", 0.05)
    server = ApiServer()
    app = web.Application()
    app.router.add_route("*", "/{path:.*}", server.answer)
    runner = web.AppRunner(app, shutdown_timeout=0.1)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    server.address = f"http://127.0.0.1:{runner.addresses[0][1]}"
    yield server
    await runner.cleanup()


@pytest.mark.slow
async def test_watches_and_requests_go_on_with_the_newer_token(
    api: ApiServer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    file = tmp_path / "token"
    file.write_text("first")
    user = {"tokenFile": str(file), "as": "ann", "as-groups": ["dev", "ops"]}
    connection = KubeConnection(KubeContext("tests", "", {"server": api.address}, user, lambda: user))
    monkeypatch.setattr(handlers, "Operator", Mock(return_value=AsyncMock(connection=connection)))
    running = asyncio.create_task(kopf.operator(clusterwide=True, identity="tests"))
    try:
        await until(lambda: "first" in api.watches)
        api.valid = set()
        await until(lambda: api.refused > 5)  # as while an API server starts: good tokens are refused as well
        api.valid = {"first"}
        api.watches.clear()
        await until(lambda: "first" in api.watches or running.done())
        file.write_text("second")
        api.valid = {"second"}
        await until(lambda: "second" in api.watches or running.done())
        async with KubeClient(connection, Cache()) as kube:
            file.write_text("third")
            api.valid = {"third"}
            assert await kube.list("Pod") == []
            api.valid = set()
            with pytest.raises(Unavailable, match="401"):  # of which no object is to be blamed
                await kube.list("Pod")
        assert not running.done()
        assert api.impersonated == {("ann", "dev", "ops")}, "every request of kopf and of our client"
    finally:
        running.cancel()
        await asyncio.wait([running], timeout=MAX_WAIT_S)


async def test_a_write_whose_token_was_refused_is_not_sent_again_without_the_leader_lock(
    api: ApiServer, tmp_path: Path
) -> None:
    file = tmp_path / "token"
    file.write_text("old")
    user = {"tokenFile": str(file)}
    connection = KubeConnection(KubeContext("tests", "", {"server": api.address}, user, lambda: user))
    assert connection.authorization().header == "Bearer old"
    file.write_text("first")
    held = iter([True, False])
    async with KubeClient(connection, Cache(), may_write=lambda: next(held)) as kube:
        with pytest.raises(LeadershipLost):
            await kube.patch("Pod", "lab", "a", {})
    assert api.refused == 1


def test_a_kubeconfig_is_read_again_once_its_token_is_refused(tmp_path: Path) -> None:
    file = tmp_path / "config"

    def write(token: str) -> None:
        named = {"name": "a"}
        document = {
            "current-context": "a",
            "contexts": [{**named, "context": {"cluster": "a", "user": "a"}}],
            "clusters": [{**named, "cluster": {"server": "http://a"}}],
            "users": [{**named, "user": {"token": token}}],
        }
        file.write_text(json.dumps(document))

    write("first")
    connection = find_connection({"KUBECONFIG": str(file)})
    write("second")
    first, second = Credential("Bearer first"), Credential("Bearer second")
    assert connection.authorization() == first
    assert connection.authorization(first) == connection.authorization() == second
    file.write_text("{half writ")
    assert connection.authorization(second) == second


def test_without_a_service_account_and_a_kubeconfig_it_is_reported_what_was_searched_for(
    tmp_path: Path,
) -> None:
    with pytest.raises(Unavailable, match=r"service account.*KUBECONFIG.*/none"):
        find_connection({"KUBECONFIG": str(tmp_path / "none")})


@pytest.mark.parametrize(("host", "server"), [("10.0.0.1", "10.0.0.1"), ("fd00::1", "[fd00::1]")])
def test_a_pod_asks_as_its_service_account(tmp_path: Path, host: str, server: str) -> None:
    environ = {"KUBERNETES_SERVICE_HOST": host, "KUBERNETES_SERVICE_PORT": "6443"}
    assert build_service_account_context(environ, tmp_path) is None
    (tmp_path / "token").write_text("mounted\n")
    (tmp_path / "ca.crt").write_bytes(make_certificates([]).ca)
    found = build_service_account_context(environ, tmp_path)
    assert found is not None
    connection = KubeConnection(found)
    assert connection.server == f"https://{server}:6443"
    assert connection.authorization().header == "Bearer mounted"
