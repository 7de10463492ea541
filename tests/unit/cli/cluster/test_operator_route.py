"""The operator behind an API server whose pod proxy is blocked: a stand-in on real sockets."""

import asyncio
import json
import threading
from collections.abc import Iterator
from pathlib import Path

import httpx
import pytest
from aiohttp import web

from faultlab_cli.cluster import operator_route
from faultlab_cli.cluster.kube import ApiError, connect
from faultlab_cli.cluster.operator_pod import OperatorPod, OperatorUnavailable
from faultlab_kube.remote.channels import V4

from tests.unit.cli.cli_cluster import SYSTEM_PODS, operator

HANGS = 0


class ApiServer:
    """Has one operator pod, which answers each request with its name and the path."""

    def __init__(self) -> None:
        self.pod = "op-1"
        self.proxy_status = 200
        self.allows_port_forward = True
        self.proxied = 0
        self.forwarded = 0
        app = web.Application()
        app.router.add_get(SYSTEM_PODS, self._list_pods)
        app.router.add_get(SYSTEM_PODS + "/{pod}:8080/proxy/{path:.*}", self._proxy)
        app.router.add_get(SYSTEM_PODS + "/{pod}/portforward", self._port_forward)
        self.runner = web.AppRunner(app, handler_cancellation=True, shutdown_timeout=0.01)

    async def start(self) -> int:
        await self.runner.setup()
        await web.TCPSite(self.runner, "127.0.0.1", 0).start()
        return int(self.runner.addresses[0][1])

    async def _list_pods(self, _request: web.Request) -> web.Response:
        return web.json_response({"items": [operator(self.pod)]})

    async def _proxy(self, request: web.Request) -> web.Response:
        self.proxied += 1
        if self.proxy_status == HANGS:
            await asyncio.Event().wait()
        if self.proxy_status != 200:
            return web.json_response({"message": "error trying to reach service"}, status=self.proxy_status)
        return web.Response(text=f"{self.pod} /{request.match_info['path']}")

    async def _port_forward(self, request: web.Request) -> web.StreamResponse:
        self.forwarded += 1
        pod = request.match_info["pod"]
        if not self.allows_port_forward or pod != self.pod:
            return web.json_response({"message": "jane cannot get pods/portforward"}, status=403)
        socket = web.WebSocketResponse(protocols=[V4])
        await socket.prepare(request)
        await socket.send_bytes(b"\x00" + int(request.query["ports"]).to_bytes(2, "little"))
        async for message in socket:
            if pod != self.pod:
                break
            body = f"{pod} {message.data.split()[1].decode()}"
            await socket.send_bytes(
                f"\0HTTP/1.1 200 OK\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()
            )
        return socket


@pytest.fixture
def server() -> ApiServer:
    return ApiServer()


@pytest.fixture
def pod(server: ApiServer, tmp_path: Path) -> Iterator[OperatorPod]:
    loop = asyncio.new_event_loop()
    port = loop.run_until_complete(server.start())
    thread = threading.Thread(target=loop.run_forever)
    thread.start()
    config = {
        "current-context": "test",
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        "clusters": [{"name": "test", "cluster": {"server": f"http://127.0.0.1:{port}"}}],
        "users": [{"name": "test", "user": {}}],
    }
    (tmp_path / "kubeconfig").write_text(json.dumps(config))
    kube = connect(tmp_path / "kubeconfig", None)
    pod = OperatorPod(kube)
    yield pod
    pod.close()
    kube.close()
    asyncio.run_coroutine_threadsafe(server.runner.cleanup(), loop).result()
    loop.call_soon_threadsafe(loop.stop)
    thread.join()
    loop.close()


@pytest.mark.parametrize("status", [HANGS, 503, 504])
def test_a_blocked_proxy_is_tried_once_and_then_all_requests_are_forwarded(
    server: ApiServer, pod: OperatorPod, status: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(operator_route, "PROXY_TIMEOUT_S", 0.05)
    server.proxy_status = status
    assert pod.get("/v1/runs?name=a").text == "op-1 /v1/runs?name=a"
    with pod.stream("/v1/events", headers={}, timeout=httpx.Timeout(30)) as response:
        assert response.read() == b"op-1 /v1/events"
    pod.fetch("/v1/report.html", tmp_path / "report.html")
    assert (tmp_path / "report.html").read_text() == "op-1 /v1/report.html"
    assert server.proxied <= 1


def test_a_working_proxy_needs_no_port_forward(
    server: ApiServer, pod: OperatorPod, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(operator_route, "PROXY_TIMEOUT_S", 30)
    assert (pod.get("/v1/runs").text, server.forwarded) == ("op-1 /v1/runs", 0)


def test_a_missing_right_to_the_proxy_is_reported_and_not_worked_around(
    server: ApiServer, pod: OperatorPod, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(operator_route, "PROXY_TIMEOUT_S", 30)
    server.proxy_status = 403
    with pytest.raises(ApiError, match="HTTP 403"):
        pod.get("/v1/runs")
    assert server.forwarded == 0


def test_the_port_forward_follows_a_new_operator_pod(server: ApiServer, pod: OperatorPod) -> None:
    server.proxy_status = 503
    pod.get("/v1/runs")
    server.pod = "op-2"
    with pytest.raises(OperatorUnavailable, match=r"port-forward.*op-1.*failed"):
        pod.get("/v1/runs")
    assert pod.get("/v1/runs").text == "op-2 /v1/runs"


def test_if_both_routes_fail_the_firewall_and_the_right_are_named(
    server: ApiServer, pod: OperatorPod
) -> None:
    server.proxy_status, server.allows_port_forward = 503, False
    with pytest.raises(
        OperatorUnavailable, match=r"jane cannot get pods/portforward.*firewall.*TCP port 8080"
    ):
        pod.get("/v1/runs")
    server.proxy_status = 200
    assert pod.get("/v1/runs").text == "op-1 /v1/runs"


def test_a_port_forward_that_failed_once_is_tried_again(server: ApiServer, pod: OperatorPod) -> None:
    server.proxy_status, server.allows_port_forward = 503, False
    with pytest.raises(OperatorUnavailable):
        pod.get("/v1/runs")
    server.allows_port_forward = True
    assert pod.get("/v1/runs").text == "op-1 /v1/runs"
